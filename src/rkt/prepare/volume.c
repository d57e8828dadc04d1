#include "rkt/prepare/volume.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/hex.h"
#include "net/ip.h"
#include "rkt/appc/expect.h"
#include "rkt/prepare/mounts.h"

/* One "KEY=VALUE" at a time. */
struct words {
    struct arena *a;
    const char *flag, *text; /* for errors */
    const char *rest;
    struct err *e;
};

static int full(struct err *e)
{
    return err_say(e, ERR_LIMIT, "the flags are too long");
}

/* %XX is one byte. */
static char *decode(struct arena *a, const char *p, size_t n)
{
    char *out = arena_dup(a, p, n);
    size_t to = 0;

    for (size_t i = 0; out && i < n; i++) {
        uint8_t byte;
        if (p[i] == '%' && i + 2 < n && hex_decode(slice_of(p + i + 1, 2), &byte) == 0 && byte) {
            out[to++] = (char)byte;
            i += 2;
        } else {
            out[to++] = p[i];
        }
    }
    if (out)
        out[to] = 0;
    return out;
}

/* 1: *key and *value are set, value "" without a '='; 0 at the end. */
static int next(struct words *w, char **key, char **value)
{
    size_t n = strcspn(w->rest, ","), k = strcspn(w->rest, ",=");

    if (n == 0 && !*w->rest)
        return 0;
    *key = decode(w->a, w->rest, k);
    *value = k < n ? decode(w->a, w->rest + k + 1, n - k - 1) : arena_dup(w->a, "", 0);
    w->rest += n + (w->rest[n] != 0);
    return *key && *value ? 1 : full(w->e);
}

PRINTF_LIKE(2, 3) static int wrong(const struct words *w, const char *fmt, ...)
{
    char text[256];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    return err_say(w->e, ERR_CONFIG, "--%s=%.200s: %s", w->flag, w->text, text);
}

static int check_name(const struct words *w, const char *name)
{
    const char *expected = expect_name(slice_str(name));

    return expected ? wrong(w, "expected %s as the name", expected) : 0;
}

static int read_bool(const struct words *w, const char *key, const char *value, bool *ret)
{
    *ret = strcmp(value, "true") == 0;
    return *ret || strcmp(value, "false") == 0 ? 0 : wrong(w, "%s is true or false", key);
}

static int read_number(const struct words *w, const char *key, const char *value, int base,
                       uint32_t max, uint32_t *ret)
{
    char *end;
    unsigned long v = strtoul(value, &end, base);

    if (*value < '0' || *value > '9' || *end || v > max)
        return wrong(w, base == 8 ? "%s is an octal number like 0755" : "%s is a number", key);
    *ret = (uint32_t)v;
    return 0;
}

static int volume_member(const struct words *w, const char *key, const char *value,
                         struct ac_volume *v)
{
    if (strcmp(key, "kind") == 0) {
        v->empty = strcmp(value, "empty") == 0;
        return v->empty || strcmp(value, "host") == 0 ? 0 : wrong(w, "kind is host or empty");
    }
    if (strcmp(key, "source") == 0) {
        v->source = value;
        return *value == '/' ? 0 : wrong(w, "source is an absolute path");
    }
    if (strcmp(key, "readOnly") == 0) {
        v->read_only_given = true;
        return read_bool(w, key, value, &v->read_only);
    }
    if (strcmp(key, "recursive") == 0) {
        v->recursive_given = true;
        return read_bool(w, key, value, &v->recursive);
    }
    if (strcmp(key, "recursiveReadOnly") == 0) {
        v->recursive_read_only_given = true;
        return read_bool(w, key, value, &v->recursive_read_only);
    }
    if (strcmp(key, "propagation") == 0) {
        const char *expected = expect_propagation(slice_str(v->propagation = value));
        return expected ? wrong(w, "propagation is %s", expected) : 0;
    }
    if (strcmp(key, "mode") == 0)
        return read_number(w, key, value, 8, 07777, &v->mode);
    if (strcmp(key, "uid") == 0)
        return read_number(w, key, value, 10, UINT32_MAX - 1, &v->uid);
    if (strcmp(key, "gid") == 0)
        return read_number(w, key, value, 10, UINT32_MAX - 1, &v->gid);
    return wrong(w, "unknown volume parameter \"%.64s\"", key);
}

/* With a mount, the name and the target are among the words. */
static int read_volume(struct words *w, struct ac_volume *v, struct ac_mount *mount)
{
    char *key, *value;
    bool kind = false;
    int r = mount ? 0 : check_name(w, v->name);

    while (r == 0 && (r = next(w, &key, &value)) > 0) {
        kind |= strcmp(key, "kind") == 0;
        if (mount && strcmp(key, "name") == 0)
            r = check_name(w, v->name = value);
        else if (mount && strcmp(key, "target") == 0)
            r = mount_path_clean(w->a, value, &mount->path) < 0
                    ? wrong(w, "target is a path in the app's root, without \"..\"")
                    : 0;
        else
            r = volume_member(w, key, value, v);
    }
    if (r < 0)
        return r;
    if (mount && (!v->name || !mount->path))
        return wrong(w, "expected name=NAME,kind=KIND,target=PATH");
    if (!kind)
        return wrong(w, "kind=host or kind=empty is missing");
    if (v->empty == !!v->source)
        return wrong(w, v->empty ? "an empty volume has no source" : "source=PATH is missing");
    return 0;
}

int volume_parse(struct arena *a, const char *text, struct ac_volume *ret, struct err *e)
{
    struct words w = {a, "volume", text, text, e};
    char *key, *value;
    int r = next(&w, &key, &value);

    *ret = (struct ac_volume){.mode = 0755};
    if (r < 0)
        return r;
    if (r == 0 || *value)
        return wrong(&w, "expected NAME,kind=host,source=PATH or NAME,kind=empty");
    ret->name = key;
    return read_volume(&w, ret, NULL);
}

int mnt_volume_parse(struct arena *a, const char *text, struct ac_volume *ret_volume,
                     struct ac_mount *ret_mount, struct err *e)
{
    struct words w = {a, "mnt-volume", text, text, e};

    *ret_volume = (struct ac_volume){.mode = 0755};
    *ret_mount = (struct ac_mount){0};
    const int r = read_volume(&w, ret_volume, ret_mount);
    ret_mount->volume = ret_volume->name;
    return r;
}

int mount_parse(struct arena *a, const char *text, struct ac_mount *ret, struct err *e)
{
    struct words w = {a, "mount", text, text, e};
    char *key, *value;
    int r;

    *ret = (struct ac_mount){0};
    while ((r = next(&w, &key, &value)) > 0) {
        if (strcmp(key, "volume") == 0)
            ret->volume = value;
        else if (strcmp(key, "target") != 0)
            return wrong(&w, "unknown mount parameter \"%.64s\"", key);
        else if (mount_path_clean(a, value, &ret->path) < 0)
            return wrong(&w, "target is a path in the app's root, without \"..\"");
    }
    if (r < 0)
        return r;
    if (!ret->volume || !ret->path)
        return wrong(&w, "expected volume=NAME,target=PATH");
    return check_name(&w, ret->volume);
}

/* "IP" without its brackets. */
static int read_ip(const struct words *w, const char *text, size_t n, const char **ret)
{
    struct ip address;
    bool brackets = n >= 2 && text[0] == '[' && text[n - 1] == ']';
    const char *ip = arena_dup(w->a, text + brackets, n - 2U * brackets);

    if (!ip)
        return full(w->e);
    if (ip_parse(slice_str(ip), &address) < 0 || address.family != (brackets ? AF_INET6 : AF_INET))
        return wrong(w, "\"%.64s\" is no address", ip);
    *ret = ip;
    return 0;
}

/* Reads "PROTOCOL:PODPORT:" if the text begins so, and returns its length, 0 or a negative code. */
static int read_pod_port(const struct words *w, const char *text, struct ac_exposed_port *port)
{
    const size_t n = strcspn(text, ":");
    const char *protocol;

    if (strncasecmp(text, "tcp:", 4) == 0)
        protocol = "tcp";
    else if (strncasecmp(text, "udp:", 4) == 0)
        protocol = "udp";
    else if (strncasecmp(text, "sctp:", 5) == 0)
        protocol = "sctp";
    else
        return 0;
    const size_t digits = strcspn(text + n + 1, ":");
    const char *number = arena_dup(w->a, text + n + 1, digits);
    const struct ac_port own = {port->name, protocol, .count = 1};
    port->pod_port = arena_dup(w->a, &own, sizeof own);
    if (!number || !port->pod_port)
        return full(w->e);
    if (!text[n + 1 + digits])
        return wrong(w, "expected NAME:PROTOCOL:PODPORT:[HOSTIP]:HOSTPORT");
    const int r = read_number(w, "PODPORT", number, 10, 65535, &port->pod_port->port);
    if (r == 0 && port->pod_port->port == 0)
        return wrong(w, "PODPORT is from 1 to 65535");
    return r ?: (int)(n + digits + 2);
}

int port_parse(struct arena *a, const char *text, struct ac_exposed_port *ret, struct err *e)
{
    struct words w = {a, "port", text, text, e};
    size_t n = strcspn(text, ":");
    const char *port = strrchr(text, ':');
    int r = 0;

    *ret = (struct ac_exposed_port){0};
    if (!port)
        return wrong(&w, "expected NAME:[HOSTIP:]HOSTPORT");
    ret->name = arena_dup(a, text, n);
    if (!ret->name)
        return full(e);
    r = check_name(&w, ret->name) ?: read_pod_port(&w, text + n + 1, ret);
    if (r < 0)
        return r;
    n += (size_t)r;
    r = 0;
    if (port > text + n + (ret->pod_port != NULL))
        r = read_ip(&w, text + n + 1, (size_t)(port - text) - n - 1, &ret->host_ip);
    if (r == 0)
        r = read_number(&w, "HOSTPORT", port + 1, 10, 65535, &ret->host_port);
    return r == 0 && ret->host_port == 0 ? wrong(&w, "HOSTPORT is from 1 to 65535") : r;
}
