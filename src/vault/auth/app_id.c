#include "vault/auth/app_id.h"

#include "crypto/digest.h"
#include "net/ip.h"
#include "vault/auth/params.h"
#include "vault/core/mount.h"

/* Ids are secrets of a kind: they lie under their hashes, the name itself encrypted beside the
 * rest. */
static struct slice key_of(struct request *rq, const char *map, struct slice id)
{
    uint8_t sum[SHA256_BYTES];
    struct slice salted =
        arena_fmt(rq->arena, "%.*s:%s:%.*s", (int)rq->mount->uuid.n,
                  (const char *)rq->mount->uuid.p, map, (int)id.n, (const char *)id.p);
    char hex[2 * SHA256_BYTES + 1];

    sha256(salted, sum);
    for (size_t i = 0; i < sizeof sum; i++)
        snprintf(hex + 2 * i, 3, "%02x", sum[i]);
    return view_keyf(&rq->view, "%s/%s", map, hex);
}

/* "app-id" or "user-id"; anything else is no map. */
static const char *map_of(struct request *rq)
{
    const char *map = req_cstr(rq, "map");

    if (!strcmp(map, "app-id") || !strcmp(map, "user-id"))
        return map;
    req_fail(rq, 404, "1 error occurred:\n\t* unsupported path\n\n");
    return NULL;
}

static int read_map(struct request *rq)
{
    const char *map = map_of(rq);
    struct json *entry;
    int r =
        map ? view_get_json(&rq->view, key_of(rq, map, req_str(rq, "key")), &entry) : REQ_FAILED;

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    json_each (m, entry)
        if (!slice_eq_str(m->key, "id"))
            json_set(out(rq), m->key, json_clone(rq->arena, m));
    out_str(rq, "key", req_str(rq, "key"));
    return 0;
}

static int write_map(struct request *rq)
{
    const char *map = map_of(rq);
    struct json *entry = json_obj(rq->arena);

    if (!map)
        return REQ_FAILED;
    if (req_str(rq, "cidr_block").n && !cidr_valid(req_str(rq, "cidr_block")))
        return req_fail(rq, 400, "cidr_block: expected a network such as 10.0.0.0/8");
    json_set_cstr(entry, "id", json_str(rq->arena, req_str(rq, "key")));
    json_set_cstr(entry, "value", json_str(rq->arena, req_str(rq, "value")));
    if (req_given(rq, "display_name"))
        json_set_cstr(entry, "display_name", json_str(rq->arena, req_str(rq, "display_name")));
    if (req_given(rq, "cidr_block"))
        json_set_cstr(entry, "cidr_block", json_str(rq->arena, req_str(rq, "cidr_block")));
    return view_put_json(&rq->view, key_of(rq, map, req_str(rq, "key")), entry);
}

static int delete_map(struct request *rq)
{
    const char *map = map_of(rq);

    return map ? view_delete(&rq->view, key_of(rq, map, req_str(rq, "key"))) : REQ_FAILED;
}

static int add_name(void *ctx, struct slice key, struct slice value)
{
    struct request *rq = ctx;
    struct json *entry, *keys = json_get(rq->resp.data, "keys");

    if (json_parse_object(rq->arena, slice_of(arena_dup(rq->arena, value.p, value.n), value.n),
                          &entry, NULL) == 0)
        json_add(keys, json_str(rq->arena, json_get_str(entry, "id")));
    return 0;
}

static int list_map(struct request *rq)
{
    const char *map = map_of(rq);

    if (!map)
        return REQ_FAILED;
    json_set_cstr(out(rq), "keys", json_arr(rq->arena));
    int r = view_scan(&rq->view, view_keyf(&rq->view, "%s/", map), SLICE_EMPTY, 0, add_name, rq);
    if (r == 0 && !json_get(rq->resp.data, "keys")->n) {
        rq->resp.data = NULL;
        return REQ_NOTHING;
    }
    return r;
}

/*
 * Login.
 */

static int bad_ids(struct request *rq)
{
    return req_fail(rq, 400, "invalid user ID or app ID");
}

/* Whether a comma-separated list holds the word. */
static bool names(struct slice list, struct slice word)
{
    while (list.n) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct slice item = slice_of(list.p, comma ? (size_t)(comma - list.p) : list.n);
        list = slice_skip(list, comma ? item.n + 1 : item.n);
        while (item.n && *item.p == ' ')
            item = slice_skip(item, 1);
        while (item.n && item.p[item.n - 1] == ' ')
            item.n--;
        if (crypto_equal(item, word))
            return true;
    }
    return false;
}

static struct slice *split(struct arena *a, struct slice list, size_t *n)
{
    struct slice *s = arena_alloc(a, (list.n + 1) * sizeof *s);

    *n = 0;
    while (s && list.n) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct slice item = slice_of(list.p, comma ? (size_t)(comma - list.p) : list.n);
        list = slice_skip(list, comma ? item.n + 1 : item.n);
        while (item.n && *item.p == ' ')
            item = slice_skip(item, 1);
        if (item.n)
            s[(*n)++] = item;
    }
    return s;
}

/* Ids in answers and logs only as their hash. */
static struct json *sha1_text(struct arena *a, struct slice id)
{
    uint8_t sum[20];
    char hex[41];

    digest_sum(DIGEST_SHA1, id, sum);
    for (size_t i = 0; i < sizeof sum; i++)
        snprintf(hex + 2 * i, 3, "%02x", sum[i]);
    return json_fmt(a, "sha1:%s", hex);
}

/* Where the two ids lie: a renewal looks whether they still do. */
static struct json *places(struct request *rq, struct slice app_id, struct slice user_id)
{
    struct json *o = json_obj(rq->arena);

    json_set_cstr(o, "app", json_str(rq->arena, key_of(rq, "app-id", app_id)));
    json_set_cstr(o, "user", json_str(rq->arena, key_of(rq, "user-id", user_id)));
    return o;
}

static int fill_auth(struct request *rq, struct slice app_id, struct slice user_id,
                     const struct json *app)
{
    struct auth *a = arena_alloc(rq->arena, sizeof *a);
    struct slice name = json_get_str(app, "display_name");

    if (!a)
        return -ENOMEM;
    *a = (struct auth){.display_name = name.n ? name : slice_str("app"),
                       .metadata = json_obj(rq->arena),
                       .internal = places(rq, app_id, user_id)};
    a->policies = split(rq->arena, json_get_str(app, "value"), &a->npolicies);
    json_set_cstr(a->metadata, "app-id", sha1_text(rq->arena, app_id));
    json_set_cstr(a->metadata, "user-id", sha1_text(rq->arena, user_id));
    rq->resp.auth = a;
    return 0;
}

/* Whether this user id, from where the client is, goes with this app id. */
static int check_pair(struct request *rq, const struct json *app, const struct json *user)
{
    struct slice block = json_get_str(user, "cidr_block");

    if (block.n && (!rq->peer || !cidr_matches(block, rq->peer->addr)))
        return req_fail(rq, 400, "unauthorized source address");
    return names(json_get_str(user, "value"), json_get_str(app, "id")) ? 0 : bad_ids(rq);
}

static int login(struct request *rq)
{
    struct slice app_id = req_str(rq, "app_id"), user_id = req_str(rq, "user_id");
    const struct json *app, *user;

    if (!app_id.n)
        return req_fail(rq, 400, "missing 'app_id'");
    if (!user_id.n)
        return req_fail(rq, 400, "missing 'user_id'");
    int r = memo_get_json(&rq->view, key_of(rq, "user-id", user_id), &user);
    if (r == 0)
        r = memo_get_json(&rq->view, key_of(rq, "app-id", app_id), &app);
    if (r == -ENOENT)
        return bad_ids(rq);
    if (r < 0)
        return r;
    r = check_pair(rq, app, user);
    if (r < 0)
        return r;
    return fill_auth(rq, app_id, user_id, app);
}

static int renew(struct request *rq, struct auth *a)
{
    const struct json *app, *user;
    size_t n;
    int r = memo_get_json(&rq->view, json_get_str(a->internal, "user"), &user);

    if (r == 0)
        r = memo_get_json(&rq->view, json_get_str(a->internal, "app"), &app);
    if (r == -ENOENT)
        return bad_ids(rq);
    if (r == 0)
        r = check_pair(rq, app, user);
    if (r < 0)
        return r;
    struct slice *now = split(rq->arena, json_get_str(app, "value"), &n);
    return auth_policies_unchanged(rq, a, now, n);
}

static const struct field map_fields[] = {
    {"key", F_SECRET, NULL, "The id, which logs in"},
    {"value", F_WORDS, NULL, "Policies of an app id; app ids of a user id"},
    {"display_name", F_STR, NULL, "How its tokens are shown"},
    {"cidr_block", F_STR, NULL, "Where a user id may log in from"},
    {NULL, F_END, NULL, NULL}};
static const struct field login_fields[] = {{"app_id", F_SECRET, NULL, "The application's id"},
                                            {"user_id", F_STR, NULL, "The machine's id"},
                                            {NULL, F_END, NULL, NULL}};

static const struct route routes[] = {
    {"login", .write = login, .fields = login_fields, .anon = true, .help = "A token for two ids"},
    {"login/*app_id", .write = login, .fields = login_fields, .anon = true,
     .help = "The same, the application's id in the path"},
    {"map/:map/?", .list = list_map, .help = "Every id of a map"},
    {"map/:map/*key", .read = read_map, .write = write_map, .del = delete_map, .fields = map_fields,
     .help = "What an id stands for"},
    {NULL}};

const struct engine app_id_engine = {.type = "app-id",
                                     .auth = true,
                                     .description = "Application and machine ids (2016)",
                                     .routes = routes,
                                     .renew_auth = renew};
