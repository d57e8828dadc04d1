#include "check/fleet_store.h"

#include "base/client_env.h"
#include "base/clock.h"
#include "base/file.h"
#include "etcd-client/kv.h"

#define STATE_DIR      "/var/lib/stead-fleet"
#define STATE_MAX      ((size_t)16 << 20) /* A machine takes under a kilobyte of the roster. */
#define RECORD_PREFIX  "/stead/checks/"
#define MACHINE_PREFIX "/stead/fleet/machines/"
#define REQUEST_NS     (10 * NS_PER_S)

static void cleanup_kv_p(struct kv **kv)
{
    kv_free(*kv);
}
#define cleanup_kv __attribute__((cleanup(cleanup_kv_p)))

static const char *copy_member(struct arena *a, const struct json *obj, const char *key)
{
    const struct slice text = json_get_str(obj, key);

    return arena_dup(a, text.p, text.n) ?: "";
}

static int parse_copy(struct arena *a, struct slice text, struct json **ret, struct err *e)
{
    const char *copy = arena_dup(a, text.p, text.n);

    if (!copy)
        return err_say(e, ERR_LIMIT, "it is too large");
    return json_parse_object(a, slice_of(copy, text.n), ret, e);
}

static int read_state(struct arena *a, const char *path, struct json **ret, struct err *e)
{
    cleanup_buf struct buf text = {.max = STATE_MAX};
    int r = file_read(AT_FDCWD, path, &text);

    if (r == -ENOENT)
        return err_say(e, r, "--fleet works on a server of a fleet, and this machine is in none");
    if (r < 0)
        return err_set(e, r, "%sread %s", r == -EACCES ? "--fleet needs root: " : "", path);
    r = parse_copy(a, buf_slice(&text), ret, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

int fleet_store_read_roster(struct fleet_store *s, struct err *e)
{
    struct arena *a = s->arena;
    struct json *state = NULL, *roster = NULL;
    const int r = read_state(a, STATE_DIR "/machine.json", &state, e)
                      ?: read_state(a, STATE_DIR "/roster.json", &roster, e);

    if (r < 0)
        return r;
    const struct json *self = json_get(state, "machine"), *all = json_get(roster, "machines");
    if (!slice_eq_str(json_get_str(self, "role"), "server"))
        return err_say(e, ERR_CONFIG, "this machine is a worker: type this on a server");
    s->machines = all ? arena_alloc(a, all->n * sizeof *s->machines) : NULL;
    json_each (item, s->machines ? all : NULL) {
        if (json_get_bool(item, "removing", false))
            continue;
        if (slice_eq(json_get_str(item, "key"), json_get_str(self, "key")))
            s->self = &s->machines[s->n];
        s->machines[s->n++] =
            (struct fleet_machine){copy_member(a, item, "name"), copy_member(a, item, "address"),
                                   copy_member(a, item, "key")};
    }
    if (!s->self || !slice_eq_str(json_get_str(state, "stage"), "member"))
        return err_say(e, ERR_CONFIG,
                       "this machine is not a full member of its fleet; 'stead doctor' says why");
    return 0;
}

static int connect_etcd(struct kv **ret, struct err *e)
{
    struct client_env env = {0};
    int r = client_env_read(&(struct client_env_given){CLIENT_ENV_ETCD}, &env, e);

    if (r == 0 && !env.addresses)
        r = err_say(e, ERR_CONFIG, "%s names no etcd", client_env_path() ?: CLIENT_ENV_PATH);
    if (r == 0)
        r = kv_new(&(struct client_conf){.endpoints = (const char *const *)env.addresses,
                                         .command_timeout_ns = REQUEST_NS,
                                         .cacert = env.ca,
                                         .cert = env.cert,
                                         .key = env.key},
                   KV_V3, ret, e);
    client_env_deinit(&env);
    return r;
}

/* A record that is damaged, or is that of an earlier machine of this name, counts as none. */
static int take_record(struct arena *a, struct fleet_machine *m, const struct key_entry *entry,
                       struct err *e)
{
    struct json *record = NULL;

    m->revision = entry->mod_revision;
    if (parse_copy(a, key_entry_value(entry), &record, NULL) < 0)
        return arena_failed(a) ? err_say(e, ERR_LIMIT, "they are too large") : 0;
    if (json_get_i64(record, "version", 0) > FLEET_RECORD_VERSION)
        return err_say(e, ERR_FORMAT, "a newer release of stead has written that of %s", m->name);
    if (slice_eq_str(json_get_str(record, "key"), m->key))
        m->previous = record;
    return 0;
}

int fleet_store_load(struct fleet_store *s, struct err *e)
{
    __attribute__((cleanup(key_tree_deinit))) struct key_tree keys = {0};
    cleanup_free char *directory = xasprintf(RECORD_PREFIX "%s/", s->name);
    cleanup_kv struct kv *kv = NULL;
    struct map by_name;
    int r = connect_etcd(&kv, e) ?: kv_list(kv, slice_str(directory), &keys, e);

    map_init(&by_name, (const uint64_t[2]){0});
    for (size_t i = 0; i < s->n; i++)
        map_put(&by_name, slice_str(s->machines[i].name), &s->machines[i]);
    s->strangers = json_arr(s->arena);
    key_tree_for_prefix (entry, &keys, slice_str(directory)) {
        const struct slice name = slice_skip(key_entry_key(entry), strlen(directory));
        struct fleet_machine *m = map_get(&by_name, name);
        if (m)
            r = r ?: take_record(s->arena, m, entry, e);
        else
            json_add(s->strangers, json_fmt(s->arena, "%.*s", (int)name.n, (const char *)name.p));
    }
    map_deinit(&by_name);
    return r < 0 ? err_wrap(e, r, "read the previous results") : 0;
}

/* The copy of the roster may lack a machine that has just joined, so etcd decides. */
static int delete_if_removed(const struct fleet_store *s, struct kv *kv, const char *name,
                             struct err *e)
{
    cleanup_free char *machine_key = xasprintf(MACHINE_PREFIX "%s", name);
    cleanup_free char *key = xasprintf(RECORD_PREFIX "%s/%s", s->name, name);
    cleanup_free struct key_entry *entry = NULL;
    const int r = kv_get(kv, slice_str(machine_key), &entry, e);

    return r == KV_ABSENT ? MIN(kv_delete(kv, slice_str(key), KV_ANY, e), 0) : r;
}

int fleet_store_save(const struct fleet_store *s, struct err *e)
{
    cleanup_kv struct kv *kv = NULL;
    size_t conflicts = 0;
    int r = connect_etcd(&kv, e);

    for (const struct fleet_machine *m = s->machines; r >= 0 && m < s->machines + s->n; m++) {
        cleanup_free char *key = xasprintf(RECORD_PREFIX "%s/%s", s->name, m->name);
        const struct kv_write put = {slice_str(key), json_text(s->arena, m->record),
                                     .when = m->revision ?: KV_CREATE};
        r = put.value.p ? kv_put(kv, &put, NULL, e) : err_say(e, ERR_LIMIT, "they are too large");
        conflicts += r == KV_CONFLICT;
    }
    json_each (name, s->strangers)
        if (r >= 0)
            r = delete_if_removed(s, kv, (const char *)name->text.p, e);
    if (r < 0)
        return err_wrap(e, r, "store the results");
    if (conflicts)
        return err_say(
            e, -EAGAIN,
            "another run has stored results for %zu of the machines meanwhile, and those are kept",
            conflicts);
    return 0;
}
