#include "runner/target.h"

#include <ctype.h>

#include "base/slice.h"

#define PORT_MAX 65535

/* Copies a part that consists of letters, digits and the given punctuation. */
static int copy_part(char out[TARGET_NAME_SIZE], struct slice part, const char *punctuation,
                     const char *what, struct err *e)
{
    if (part.n == 0 || part.n >= TARGET_NAME_SIZE)
        return err_say(e, ERR_USAGE, "the target's %s is %s", what,
                       part.n ? "too long" : "missing");
    if (part.p[0] == '-')
        return err_say(e, ERR_USAGE, "the target's %s must not begin with '-'", what);
    for (size_t i = 0; i < part.n; i++)
        if (!isalnum(part.p[i]) && !strchr(punctuation, part.p[i]))
            return err_say(e, ERR_USAGE, "the target's %s may have only letters, digits and \"%s\"",
                           what, punctuation);
    memcpy(out, part.p, part.n);
    return 0;
}

static int parse_port(const char *text, struct runner_target *t, struct err *e)
{
    char *end = NULL;
    const unsigned long port = strtoul(text, &end, 10);

    if (!isdigit((uint8_t)*text) || port == 0 || port > PORT_MAX || (*end && strcmp(end, "/") != 0))
        return err_say(e, ERR_USAGE, "the target's port must be a number from 1 to %d", PORT_MAX);
    snprintf(t->port, sizeof t->port, "%lu", port);
    return 0;
}

static int parse_ssh(const char *rest, struct runner_target *t, struct err *e)
{
    const char *at = strrchr(rest, '@'), *host = at ? at + 1 : rest;
    const bool bracketed = *host == '[';

    if (at && memchr(rest, ':', (size_t)(at - rest)))
        return err_say(e, ERR_USAGE, "a target cannot have a password: use a key or ssh's agent");
    int r = at ? copy_part(t->user, slice_of(rest, (size_t)(at - rest)), "._-@+", "user", e) : 0;
    if (r < 0)
        return r;
    host += bracketed;
    const size_t n = strcspn(host, bracketed ? "]" : ":/");
    if (bracketed && !host[n])
        return err_say(e, ERR_USAGE, "the target's host lacks its ']'");
    r = copy_part(t->name, slice_of(host, n), bracketed ? "._-:%" : "._-", "host", e);
    const char *after = host + n + bracketed;
    if (r < 0 || !*after || strcmp(after, "/") == 0)
        return r;
    if (*after != ':')
        return err_say(e, ERR_USAGE, "the target must have the form ssh://[USER@]HOST[:PORT]");
    return parse_port(after + 1, t, e);
}

static int parse_local(const char *rest, struct runner_target *t, struct err *e)
{
    return *rest ? err_say(e, ERR_USAGE, "nothing may follow local://") : 0;
}

static int parse_docker(const char *rest, struct runner_target *t, struct err *e)
{
    return copy_part(t->name, slice_str(rest), "._-", "container", e);
}

static int parse_rkt(const char *rest, struct runner_target *t, struct err *e)
{
    const size_t n = strcspn(rest, "/");
    const int r = copy_part(t->name, slice_of(rest, n), "._-", "pod", e);

    return r < 0 || !rest[n] ? r : copy_part(t->app, slice_str(rest + n + 1), "._-", "app", e);
}

static int parse_dir(const char *rest, struct runner_target *t, struct err *e)
{
    t->path = rest;
    return *rest ? 0 : err_say(e, ERR_USAGE, "the target's directory is missing");
}

static const struct {
    const char *scheme;
    int (*parse)(const char *rest, struct runner_target *t, struct err *e);
} kinds[] = {
    [TARGET_LOCAL] = {"local://", parse_local},    [TARGET_SSH] = {"ssh://", parse_ssh},
    [TARGET_DOCKER] = {"docker://", parse_docker}, [TARGET_RKT] = {"rkt://", parse_rkt},
    [TARGET_DIR] = {"dir://", parse_dir},
};

int runner_target_parse(const char *text, struct runner_target *ret, struct err *e)
{
    assert(text);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        const size_t n = strlen(kinds[i].scheme);
        if (strncmp(text, kinds[i].scheme, n) != 0)
            continue;
        *ret = (struct runner_target){.kind = (enum target_kind)i, .path = ""};
        return kinds[i].parse(text + n, ret, e);
    }
    return err_say(e, ERR_USAGE,
                   "a target is local://, ssh://[USER@]HOST[:PORT], docker://CONTAINER, "
                   "rkt://POD[/APP] or dir://PATH");
}
