/* The kinds of configuration files: what each may say, and where it goes. */
#include "rkt/fetch/config_internal.h"

#include "base/clock.h"
#include "base/duration.h"

#define HOSTS_MAX          10000            /* domains or registries in all */
#define TPM_TIMEOUT_MAX_NS (600 * NS_PER_S) /* The kernel gives up on a TPM sooner. */

static int refuse(struct err *e, const char *member, const char *expected)
{
    return err_set(e, ERR_CONFIG, "\"%s\": expected %s", member, expected);
}

/* Strict: a misspelt member would otherwise be a setting that silently does not hold. */
static int only_members(const struct json *v, const char *const *known, struct err *e)
{
    json_each (m, v) {
        bool found = slice_eq_str(m->key, "rktKind") || slice_eq_str(m->key, "rktVersion");
        for (size_t i = 0; known[i] && !found; i++)
            found = slice_eq_str(m->key, known[i]);
        if (!found)
            return err_set(e, ERR_CONFIG, "unknown member \"%.*s\" in line %u",
                           (int)MIN(m->key.n, (size_t)64), (const char *)m->key.p, m->line);
    }
    return 0;
}

/* A string member that is not empty, NUL-terminated. need: it has to be there. */
static int take_text(struct config *c, const struct json *obj, const char *member, bool need,
                     const char **ret, struct err *e)
{
    const struct json *v = json_get(obj, member);

    *ret = NULL;
    if (!v && !need)
        return 0;
    if (!v || v->kind != JSON_STR || !v->text.n)
        return refuse(e, member, "a text that is not empty");
    for (size_t i = 0; i < v->text.n; i++) /* a line end would become a header of its own */
        if (v->text.p[i] < ' ')
            return refuse(e, member, "a text without control characters");
    *ret = arena_dup(&c->arena, v->text.p, v->text.n);
    return *ret ? 0 : err_set(e, -ENOMEM, "\"%s\"", member);
}

static int put_auth(struct config *c, struct auths *list, const struct auth *auth, struct err *e)
{
    for (size_t i = 0; i < list->n; i++) {
        if (strcasecmp(list->v[i].host, auth->host) != 0)
            continue;
        if (list->v[i].origin == auth->origin)
            return err_set(e, ERR_CONFIG, "credentials for \"%s\" are already specified beside it",
                           auth->host);
        list->v[i] = *auth;
        return 0;
    }
    if (list->n == HOSTS_MAX)
        return err_set(e, ERR_CONFIG, "more than %d hosts with credentials", HOSTS_MAX);
    if ((list->n & (list->n - 1)) == 0) { /* full at each power of two */
        struct auth *v = arena_alloc(&c->arena, MAX(list->n * 2, (size_t)1) * sizeof(*v));
        if (!v)
            return err_set(e, -ENOMEM, "keep credentials");
        if (list->n)
            memcpy(v, list->v, list->n * sizeof(*v));
        list->v = v;
    }
    list->v[list->n++] = *auth;
    return 0;
}

/* One row a host, as `rkt config` shows them. */
static int put_hosts(struct config *c, struct auths *list, const struct json *v, const char *member,
                     struct auth auth, struct err *e)
{
    const struct json *hosts = json_get(v, member);

    if (!hosts || hosts->kind != JSON_ARR || !hosts->n)
        return refuse(e, member, "a list of host names");
    json_each (h, hosts) {
        if (h->kind != JSON_STR || !h->text.n || memchr(h->text.p, 0, h->text.n))
            return refuse(e, member, "only texts in the list");
        auth.host = arena_dup(&c->arena, h->text.p, h->text.n);
        int r = auth.host ? put_auth(c, list, &auth, e) : err_set(e, -ENOMEM, "keep a host");
        if (r < 0)
            return r;
    }
    return 0;
}

static int credentials(struct config *c, const struct json *v, const char *first,
                       const char *second, const char **ret_first, const char **ret_second,
                       struct err *e)
{
    const struct json *obj = json_get(v, "credentials");

    if (!obj || obj->kind != JSON_OBJ)
        return refuse(e, "credentials", "an object");
    int r = take_text(c, obj, first, true, ret_first, e);
    if (r == 0 && second)
        r = take_text(c, obj, second, true, ret_second, e);
    return r < 0 ? err_wrap(e, r, "\"credentials\"") : 0;
}

static int take_auth(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const known[] = {"domains", "type", "credentials", NULL};
    struct auth auth = {.origin = origin};
    struct slice type = json_get_str(v, "type");
    int r = only_members(v, known, e);

    if (r < 0)
        return r;
    if (slice_eq_str(type, "basic")) {
        auth.type = AUTH_BASIC;
        r = credentials(c, v, "user", "password", &auth.user, &auth.password, e);
    } else if (slice_eq_str(type, "oauth")) {
        auth.type = AUTH_OAUTH;
        r = credentials(c, v, "token", NULL, &auth.token, NULL, e);
    } else if (slice_eq_str(type, "aws")) {
        auth.type = AUTH_AWS;
        r = credentials(c, v, "accessKeyID", "secretAccessKey", &auth.user, &auth.password, e);
        if (r == 0)
            r = take_text(c, json_get(v, "credentials"), "awsRegion", false, &auth.region, e);
    } else {
        return refuse(e, "type", "\"basic\", \"oauth\" or \"aws\"");
    }
    return r < 0 ? r : put_hosts(c, &c->domains, v, "domains", auth, e);
}

static int take_docker_auth(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const known[] = {"registries", "credentials", NULL};
    struct auth auth = {.type = AUTH_BASIC, .origin = origin};
    int r = only_members(v, known, e);

    if (r == 0)
        r = credentials(c, v, "user", "password", &auth.user, &auth.password, e);
    return r < 0 ? r : put_hosts(c, &c->registries, v, "registries", auth, e);
}

static int put_value(struct config *c, const struct json *v, const char *member,
                     struct config_value *value, unsigned origin, struct err *e)
{
    const char *text;
    int r = take_text(c, v, member, false, &text, e);

    if (r < 0 || !text)
        return r;
    if (value->text && value->origin == origin)
        return err_set(e, ERR_CONFIG, "\"%s\" is already specified beside it", member);
    *value = (struct config_value){text, origin};
    return 0;
}

static int put_path(struct config *c, const struct json *v, const char *member,
                    struct config_value *value, unsigned origin, struct err *e)
{
    struct slice text = json_get_str(v, member);

    if (text.n && text.p[0] != '/')
        return refuse(e, member, "an absolute path");
    return put_value(c, v, member, value, origin, e);
}

static int take_paths(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const known[] = {"data", "stage1-images", NULL};
    int r = only_members(v, known, e);

    if (r == 0)
        r = put_path(c, v, "data", &c->data, origin, e);
    return r < 0 ? r : put_path(c, v, "stage1-images", &c->stage1_images, origin, e);
}

static bool is_location(struct slice s)
{
    static const char *const starts[] = {"/", "file://", "docker://", "http://", "https://"};

    for (size_t i = 0; i < ARRAY_LEN(starts); i++)
        if (slice_starts(s, slice_str(starts[i])))
            return true;
    return false;
}

static int take_stage1(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const known[] = {"name", "version", "location", NULL};
    struct slice location = json_get_str(v, "location");
    int r = only_members(v, known, e);

    if (r < 0)
        return r;
    if (!json_get(v, "name") != !json_get(v, "version"))
        return err_set(e, ERR_CONFIG,
                       "\"name\" and \"version\" go together: expected both or none");
    if (location.n && !is_location(location))
        return refuse(e, "location",
                      "an absolute path, or a file://, docker://, http:// or https:// URL");
    r = put_value(c, v, "name", &c->stage1_name, origin, e);
    if (r == 0)
        r = put_value(c, v, "version", &c->stage1_version, origin, e);
    return r < 0 ? r : put_value(c, v, "location", &c->stage1_location, origin, e);
}

static int take_log_mode(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const names[] = {"off", "try", "require"};

    if (!json_get(v, "mode"))
        return 0;
    for (enum runlog_mode mode = RUNLOG_OFF; mode <= RUNLOG_REQUIRE; mode++)
        if (slice_eq_str(json_get_str(v, "mode"), names[mode])) {
            c->log_mode = mode;
            return put_value(c, v, "mode", &c->log_mode_name, origin, e);
        }
    return refuse(e, "mode", "\"off\", \"try\" or \"require\"");
}

static int take_log(struct config *c, const struct json *v, unsigned origin, struct err *e)
{
    static const char *const known[] = {"mode", "file", "tpm", "timeout", NULL};
    int r = only_members(v, known, e) ?: take_log_mode(c, v, origin, e);
    uint64_t ns;

    r = r ?: put_path(c, v, "file", &c->log_file, origin, e);
    r = r ?: put_path(c, v, "tpm", &c->log_tpm, origin, e);
    r = r ?: put_value(c, v, "timeout", &c->log_timeout, origin, e);
    if (r < 0 || !c->log_timeout.text)
        return r;
    if (duration_parse(c->log_timeout.text, &ns) < 0 || ns < NS_PER_MS || ns > TPM_TIMEOUT_MAX_NS)
        return refuse(e, "timeout", "a duration from \"1ms\" to \"10m\"");
    c->log_timeout_ms = (unsigned)(ns / NS_PER_MS);
    return 0;
}

static const struct {
    const char *folder, *kind;
    int (*take)(struct config *c, const struct json *v, unsigned origin, struct err *e);
} kinds[] = {
    {"auth.d", "auth", take_auth},    {"auth.d", "dockerAuth", take_docker_auth},
    {"paths.d", "paths", take_paths}, {"stage1.d", "stage1", take_stage1},
    {"log.d", "log", take_log},
};

int config_take(struct config *c, const char *folder, const struct json *v, unsigned origin,
                struct err *e)
{
    struct slice kind = json_get_str(v, "rktKind");

    if (v->kind != JSON_OBJ)
        return err_set(e, ERR_CONFIG, "expected an object");
    if (!kind.n)
        return err_set(e, ERR_CONFIG, "no rktKind specified");
    if (!json_get_str(v, "rktVersion").n)
        return err_set(e, ERR_CONFIG, "no rktVersion specified");
    if (!slice_eq_str(json_get_str(v, "rktVersion"), "v1"))
        return refuse(e, "rktVersion", "\"v1\"");
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (strcmp(kinds[i].folder, folder) == 0 && slice_eq_str(kind, kinds[i].kind))
            return kinds[i].take(c, v, origin, e);
    return err_set(e, ERR_CONFIG, "files of rktKind \"%.*s\" do not belong into %s",
                   (int)MIN(kind.n, (size_t)64), (const char *)kind.p, folder);
}
