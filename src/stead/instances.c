#include "stead/instances.h"

#include <fcntl.h>

#include "base/buf.h"
#include "base/file.h"
#include "stead/port.h"
#include "stead/tool.h"

static bool is_wanted(const struct up_conf *c, const char *name)
{
    if (!c->services)
        return true;
    for (char **s = c->services; *s; s++)
        if (!strcmp(*s, name))
            return true;
    return false;
}

static int check_services(const struct up_conf *c, struct err *e)
{
    for (char **s = c->services; s && *s; s++) {
        size_t i = 0;
        while (i < SERVICES && strcmp(*s, service_table[i].program) != 0)
            i++;
        if (i == SERVICES)
            return err_set(e, ERR_USAGE, "--services: there is no '%s'; there are etcd and vault",
                           *s);
    }
    return 0;
}

/* Whether it can serve where it is told to. Looked at before anything is made or started: another
 * etcd on the same port would answer in place of ours, and be written into. */
static int check_place(struct instance *x, struct err *e)
{
    struct place at;
    int r = x->row->url(&x->conf, x->data_dir, &x->url, e);

    if (r == 0 && (r = place_parse(x->url, &at, e)) < 0)
        return err_wrap(e, r, "%s cannot serve there", x->row->program);
    if (r == 0 && (r = port_check(&at, e)) < 0)
        return err_wrap(e, r, "%s cannot serve at %s (%s)", x->row->program, x->url, x->row->move);
    return r;
}

static int add_instance(struct instances *u, const struct service_row *row,
                        const struct up_conf *conf, const char *dir, uint64_t now_ms, struct err *e)
{
    struct instance *x = &u->all[u->n++];

    *x = (struct instance){
        .row = row, .conf = *conf, .data_dir = xasprintf("%s/%s", conf->dir, dir)};
    service_init(&x->service, row->program, now_ms);
    int r = tool_find(row->program, &x->path, e);
    return r == 0 ? check_place(x, e) : r;
}

/* ---- the members of etcd ---- */

/* The URL of a member: two ports above that of the one before it. */
static int member_url(const char *first, uint64_t i, char **ret, struct err *e)
{
    struct place at;
    int r = place_parse(first, &at, e);
    unsigned long port = r == 0 ? strtoul(at.port, NULL, 10) + 2 * i : 0;

    if (r < 0)
        return r;
    if (port > UINT16_MAX)
        return err_set(e, ERR_USAGE, "'%s' leaves no ports for that many members", first);
    const char *scheme = strstr(first, "://");
    *ret = i == 0 ? xstrdup(first)
                  : xasprintf(strchr(at.host, ':') ? "%.*s[%s]:%lu" : "%.*s%s:%lu",
                              (int)(scheme + 3 - first), first, at.host, port);
    return 0;
}

static char *member_dir(uint64_t i)
{
    return i == 0 ? xstrdup("etcd") : xasprintf("etcd-%" PRIu64, i + 1);
}

/* Data that was begun by fewer or more members goes on only as it began. All get their directories
 * before the first one starts, and a member whose first start failed has left its own empty. */
static int check_members(const struct up_conf *c, struct err *e)
{
    uint64_t there = 0, dirs = 0;

    for (uint64_t i = 0; i < MEMBERS_MAX; i++) {
        cleanup_free char *name = member_dir(i);
        cleanup_free char *dir = xasprintf("%s/%s", c->dir, name);
        cleanup_free char *path = xasprintf("%s/member", dir);
        there += access(path, F_OK) == 0;
        dirs += access(dir, F_OK) == 0;
    }
    for (uint64_t i = c->members; there == 0 && i < MEMBERS_MAX; i++) {
        cleanup_free char *name = member_dir(i);
        cleanup_free char *dir = xasprintf("%s/%s", c->dir, name);
        (void)rmdir(dir); /* only if empty: left by a start with more members that failed */
    }
    if (there == 0 || there == c->members || dirs == c->members)
        return 0;
    return err_set(e, ERR_USAGE,
                   "'%s' holds an etcd of %" PRIu64 " member%s: give --members %" PRIu64
                   ", or another --dir",
                   c->dir, there, there == 1 ? "" : "s", there);
}

/* A member alone does without its peer port; one of several does not. */
static int check_peer_port(const char *url, struct err *e)
{
    struct place at;
    int r = place_parse(url, &at, e);

    if (r == 0)
        r = port_check(&at, e);
    return r < 0 ? err_wrap(e, r, "etcd cannot listen at %s (give another --peer-url)", url) : 0;
}

static int add_members(struct instances *u, const struct service_row *row,
                       const struct up_conf *conf, uint64_t now_ms, struct err *e)
{
    struct up_conf each = *conf;
    cleanup_buf struct buf list;
    int r = check_members(conf, e);

    buf_init(&list, 64u * 1024);
    for (uint64_t i = 0; i < conf->members && r == 0; i++) {
        u->names[i] = i == 0 ? xstrdup("default") : xasprintf("member%" PRIu64, i + 1);
        r = member_url(conf->client_url, i, &u->client_urls[i], e);
        if (r == 0)
            r = member_url(conf->peer_url, i, &u->peer_urls[i], e);
        if (r == 0)
            r = buf_printf(&list, "%s%s=%s", i ? "," : "", u->names[i], u->peer_urls[i]);
    }
    u->cluster = each.cluster = xstrdup(buf_cstr(&list) ? buf_cstr(&list) : "");
    for (uint64_t i = 0; i < conf->members && r == 0; i++) {
        cleanup_free char *dir = member_dir(i);
        each.name = u->names[i];
        each.client_url = u->client_urls[i];
        each.peer_url = u->peer_urls[i];
        r = add_instance(u, row, &each, dir, now_ms, e);
        if (r == 0 && conf->members > 1)
            r = check_peer_port(each.peer_url, e);
    }
    return r;
}

int instances_choose(const struct up_conf *conf, uint64_t now_ms, struct instances *ret,
                     struct err *e)
{
    int r = check_services(conf, e);

    *ret = (struct instances){0};

    for (size_t i = 0; r == 0 && i < SERVICES; i++) {
        const struct service_row *row = &service_table[i];
        if (!is_wanted(conf, row->program))
            continue;
        r = strcmp(row->program, "etcd") == 0
                ? add_members(ret, row, conf, now_ms, e)
                : add_instance(ret, row, conf, row->program, now_ms, e);
    }
    return r;
}

int instances_prepare(struct instances *u, struct err *e)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < u->n; i++) {
        struct instance *x = &u->all[i];
        r = file_make_dirs(AT_FDCWD, x->data_dir, 0700);
        if (r < 0)
            r = err_set(e, r, "make directory '%s'", x->data_dir);
        else if (x->row->prepare)
            r = x->row->prepare(&x->conf, x->data_dir, e);
    }
    return r;
}

void instances_free(struct instances *x)
{
    for (size_t i = 0; i < x->n; i++) {
        free(x->all[i].path);
        free(x->all[i].data_dir);
        free(x->all[i].url);
    }
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        free(x->names[i]);
        free(x->client_urls[i]);
        free(x->peer_urls[i]);
    }
    free(x->cluster);
}
