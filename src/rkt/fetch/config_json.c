/* The settings that hold, as the files that would say them. */
#include "rkt/fetch/config.h"

static void set_text(struct arena *a, struct json *v, const char *member, const char *text)
{
    if (text)
        json_set_cstr(v, member, json_cstr(a, text));
}

static struct json *entry(struct arena *a, const char *kind)
{
    struct json *v = json_obj(a);

    set_text(a, v, "rktVersion", "v1");
    set_text(a, v, "rktKind", kind);
    return v;
}

static struct json *credentials(struct arena *a, const struct auth *auth)
{
    struct json *v = json_obj(a);

    set_text(a, v, "token", auth->token);
    set_text(a, v, auth->type == AUTH_AWS ? "accessKeyID" : "user", auth->user);
    set_text(a, v, auth->type == AUTH_AWS ? "secretAccessKey" : "password", auth->password);
    set_text(a, v, "awsRegion", auth->region);
    return v;
}

static int by_host(const void *a, const void *b)
{
    return strcmp((*(const struct auth *const *)a)->host, (*(const struct auth *const *)b)->host);
}

static void add_auths(struct arena *a, struct json *all, const struct auths *list, const char *kind,
                      const char *hosts)
{
    static const char *const types[] = {"basic", "oauth", "aws"};
    const struct auth **sorted = arena_alloc(a, list->n * sizeof(*sorted));

    if (!sorted || !list->n)
        return;
    for (size_t i = 0; i < list->n; i++)
        sorted[i] = &list->v[i];
    qsort(sorted, list->n, sizeof(*sorted), by_host);
    for (size_t i = 0; i < list->n; i++) {
        struct json *v = entry(a, kind);
        struct json *names = json_arr(a);
        json_add(names, json_cstr(a, sorted[i]->host));
        json_set_cstr(v, hosts, names);
        if (strcmp(kind, "auth") == 0)
            set_text(a, v, "type", types[sorted[i]->type]);
        json_set_cstr(v, "credentials", credentials(a, sorted[i]));
        json_add(all, v);
    }
}

/* Upstream shows these two kinds even when nobody has set them. */
static void set_or_empty(struct arena *a, struct json *to, const char *key, const char *text)
{
    json_set_cstr(to, key, json_cstr(a, text ? text : ""));
}

struct json *config_json(struct arena *a, const struct config *c)
{
    struct json *v = json_obj(a), *all = json_arr(a);

    json_set_cstr(v, "stage0", all);
    add_auths(a, all, &c->domains, "auth", "domains");
    add_auths(a, all, &c->registries, "dockerAuth", "registries");
    struct json *paths = entry(a, "paths"), *stage1 = entry(a, "stage1");
    set_or_empty(a, paths, "data", c->data.text);
    set_or_empty(a, paths, "stage1-images", c->stage1_images.text);
    set_or_empty(a, stage1, "name", c->stage1_name.text);
    set_or_empty(a, stage1, "version", c->stage1_version.text);
    set_or_empty(a, stage1, "location", c->stage1_location.text);
    json_add(all, paths);
    json_add(all, stage1);
    if (c->log_mode_name.text) {
        struct json *log = entry(a, "log");
        set_text(a, log, "mode", c->log_mode_name.text);
        set_text(a, log, "file", c->log_file.text);
        set_text(a, log, "tpm", c->log_tpm.text);
        set_text(a, log, "timeout", c->log_timeout.text);
        json_add(all, log);
    }
    return v;
}
