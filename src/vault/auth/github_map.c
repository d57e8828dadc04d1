/* github_map: map/teams/SLUG and map/users/LOGIN: the policies of each. */
#include "vault/auth/github.h"

static struct slice key_of(struct request *rq, const char *map, struct slice name)
{
    struct slice lower = arena_lower(rq->arena, name);

    return view_keyf(&rq->view, "map/%s/%.*s", map, (int)lower.n, (const char *)lower.p);
}

/* "teams" or "users"; anything else is no map. */
static const char *map_of(struct request *rq)
{
    const char *map = req_cstr(rq, "map");

    if (!strcmp(map, "teams") || !strcmp(map, "users"))
        return map;
    req_fail(rq, 404, "1 error occurred:\n\t* unsupported path\n\n");
    return NULL;
}

static int read_entry(struct request *rq)
{
    const char *map = map_of(rq);
    const struct json *entry;
    int r =
        map ? memo_get_json(&rq->view, key_of(rq, map, req_str(rq, "key")), &entry) : REQ_FAILED;

    if (r == -ENOENT) { /* Vault responds with null for data, and hvac relies on it. */
        rq->resp.data = json_null(rq->arena);
        return 0;
    }
    if (r < 0)
        return r;
    /* Terraform compares the name with the one that it wrote, and takes an empty value for a
     * policy. */
    out_str(rq, "key", json_get(entry, "key") ? json_get_str(entry, "key") : req_str(rq, "key"));
    if (json_get(entry, "value"))
        out_str(rq, "value", json_get_str(entry, "value"));
    return 0;
}

static int write_entry(struct request *rq)
{
    const char *map = map_of(rq);
    struct json *entry = json_obj(rq->arena);

    if (!map)
        return REQ_FAILED;
    const uint8_t *slash = memrchr(rq->path.p, '/', rq->path.n); /* The field is in lower case. */
    json_set_cstr(entry, "key",
                  json_str(rq->arena, slice_skip(rq->path, (size_t)(slash + 1 - rq->path.p))));
    if (req_given(rq, "value"))
        json_set_cstr(entry, "value", json_str(rq->arena, req_str(rq, "value")));
    return view_put_json(&rq->view, key_of(rq, map, req_str(rq, "key")), entry);
}

static int delete_entry(struct request *rq)
{
    const char *map = map_of(rq);

    return map ? view_delete(&rq->view, key_of(rq, map, req_str(rq, "key"))) : REQ_FAILED;
}

static int list_map(struct request *rq)
{
    const char *map = map_of(rq);
    struct json *keys;

    if (!map)
        return REQ_FAILED;
    int r = view_list(&rq->view, view_keyf(&rq->view, "map/%s/", map), SLICE_EMPTY, 0, &keys);
    return r < 0 ? r : out_keys(rq, keys);
}

/*
 * What the maps say of somebody.
 */

static void add_words(struct request *rq, struct slice list, struct json *to)
{
    while (list.n) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct slice word = slice_of(list.p, comma ? (size_t)(comma - list.p) : list.n);
        list = slice_skip(list, comma ? word.n + 1 : word.n);
        if (word.n) /* blanks around it go when the token is made */
            json_add(to, json_str(rq->arena, word));
    }
}

static bool can_be_key(struct slice name)
{
    return name.n && name.n <= 200 && !memchr(name.p, '/', name.n) && !memchr(name.p, 0, name.n);
}

static int add_policies(struct request *rq, const char *map, struct slice name, struct json *to)
{
    const struct json *entry;

    if (!can_be_key(name))
        return 0; /* a team with a name in words has its slug beside it */
    int r = memo_get_json(&rq->view, key_of(rq, map, name), &entry);
    if (r == 0)
        add_words(rq, json_get_str(entry, "value"), to);
    return r == -ENOENT ? 0 : r;
}

int github_policies(struct request *rq, const struct github_user *u, struct slice **ret,
                    size_t *ret_n)
{
    struct json *all = json_arr(rq->arena);
    int r = add_policies(rq, "users", u->login, all);

    if (r == 0)
        r = add_policies(rq, "users", slice_str("default"), all);
    if (r == 0)
        r = add_policies(rq, "teams", slice_str("default"), all);
    for (size_t i = 0; r == 0 && i < u->nteams; i++)
        r = add_policies(rq, "teams", u->teams[i], all);
    if (r < 0)
        return r;
    *ret = arena_alloc(rq->arena, (all->n + 1) * sizeof **ret);
    *ret_n = 0;
    json_each (p, *ret ? all : NULL)
        (*ret)[(*ret_n)++] = p->text;
    return *ret ? 0 : -ENOMEM;
}

static const struct field map_fields[] = {{"key", F_LOWER, NULL, "A team's slug, a user's login"},
                                          {"value", F_WORDS, NULL, "Policies, divided by commas"},
                                          {NULL, F_END, NULL, NULL}};

const struct route github_map_routes[] = {
    {"map/:map/?", .read = list_map, .list = list_map, .help = "Every name of a map"},
    {"map/:map/:key", .read = read_entry, .write = write_entry, .del = delete_entry,
     .fields = map_fields, .help = "The policies of a team or a user"},
    {NULL}};
