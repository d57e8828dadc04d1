/* objects: the commands ls, show, upsert and rm, for every kind of object. */
#include "base/base64.h"
#include "base/duration.h"
#include "base/percent.h"
#include "vulcand/ctl/ctl.h"
#include "vulcand/expr/request.h"
#include "vulcand/model/htpasswd.h"

static struct model_key key_of(const struct ctl *c)
{
    enum model_kind kind = c->command->kind, parent = model_kinds[kind].parent;

    return (struct model_key){
        kind, slice_str(flag_text(c, kind == MODEL_HOST ? "name" : "id")),
        slice_str(parent == MODEL_KINDS ? "" : flag_text(c, model_kinds[parent].name))};
}

/* Returns the first word of the command: the kind, or the type of a middleware. */
static struct slice noun(const struct ctl *c)
{
    return slice_of(c->command->name, strcspn(c->command->name, " "));
}

/* Sends a request for one object, or for the collection that it is in. */
static int request(struct ctl *c, const char *method, const struct model_key *key, bool collection,
                   struct slice body, struct json **ret)
{
    enum model_kind parent = model_kinds[key->kind].parent;
    cleanup_buf struct buf path = {.max = SIZE_MAX}, target = {.max = SIZE_MAX};

    if ((parent != MODEL_KINDS && model_id_check(parent, key->parent, &c->error) < 0) ||
        (!collection && model_id_check(key->kind, key->id, &c->error) < 0))
        return c->error.code;
    model_key_directory(&path, key);
    if (collection)
        path.n--;
    else
        buf_append_slice(&path, key->id);
    percent_encode(&target, buf_slice(&path), "/");
    return ctl_request(c, method, buf_cstr(&target), body, ret);
}

static int fetch_list(struct ctl *c, const struct model_key *key, struct json **ret)
{
    int r = request(c, "GET", key, true, SLICE_EMPTY, ret);

    *ret = r < 0 ? NULL : json_get(*ret, model_kinds[key->kind].plural);
    return r;
}

int run_ls(struct ctl *c)
{
    const struct model_key key = key_of(c);
    struct json *objects;
    int r = fetch_list(c, &key, &objects);

    if (r == 0)
        print_objects(&c->arena, model_kinds[key.kind].plural, key.kind, objects);
    return r;
}

int run_show(struct ctl *c)
{
    const struct model_key key = key_of(c);
    const struct model_kind_info *k = &model_kinds[key.kind];
    struct model_key children = {.parent = key.id};
    struct json *object, *list = json_arr(&c->arena), *child_list = NULL;

    while (children.kind < MODEL_KINDS && model_kinds[children.kind].parent != key.kind)
        children.kind++;
    if (request(c, "GET", &key, false, SLICE_EMPTY, &object) < 0 ||
        (children.kind < MODEL_KINDS && fetch_list(c, &children, &child_list) < 0))
        return c->error.code;
    json_add(list, object);
    print_objects(&c->arena, key.kind == MODEL_LISTENER ? k->plural : k->title, key.kind, list);
    if (children.kind < MODEL_KINDS)
        print_objects(&c->arena, model_kinds[children.kind].plural, children.kind, child_list);
    return 0;
}

int run_rm(struct ctl *c)
{
    const struct model_key key = key_of(c);
    struct json *response;
    /* With v3 keys, the API also reports success for an object that is not there. */
    const bool absent = request(c, "GET", &key, false, SLICE_EMPTY, &response) == ERR_NOT_FOUND;
    int r = request(c, "DELETE", &key, false, SLICE_EMPTY, &response);

    if (r == 0 && absent)
        fprintf(stderr, "WARNING: there was no such %s\n", model_kinds[key.kind].name);
    if (r == 0 && key.kind == MODEL_SERVER)
        print_ok("Server %s deleted", flag_text(c, "id"));
    else if (r == 0)
        print_ok("%.*s deleted", (int)noun(c).n, c->command->name);
    return r;
}

static struct json *json_base64(struct arena *a, struct slice bytes)
{
    char *text = arena_alloc(a, base64_encoded_len(bytes.n));

    if (!text)
        return NULL;
    base64_encode(bytes.p, bytes.n, text);
    return json_str(a, slice_of(text, base64_encoded_len(bytes.n)));
}

/* Adds the lines of an htpasswd file, but not its comments. */
static int add_users(struct ctl *c, struct json *object)
{
    const struct slice byte_order_mark = SLICE_LIT("\xef\xbb\xbf");
    struct json *users = json_arr(&c->arena);
    struct slice rest;

    if (read_flag_file(c, "users", &rest) < 0)
        return c->error.code;
    if (slice_starts(rest, byte_order_mark))
        rest = slice_skip(rest, byte_order_mark.n);
    for (size_t number = 1; rest.n; number++) {
        const struct slice text = slice_trim(request_cut(&rest, '\n'), " \t\r");
        cleanup_free char *line = xasprintf("%.*s", SLICE_ARG(text));

        if (!line[0] || line[0] == '#')
            continue;
        if (htpasswd_check(line, &c->error) < 0)
            return err_wrap(&c->error, ERR_USAGE, "%s:%zu", flag_text(c, "users"), number);
        json_add(users, json_str(&c->arena, text));
    }
    member_set(&c->arena, object, "Middleware.Users", users);
    return 0;
}

/* Any TLS flag makes a tcp listener terminate TLS. An http listener ignores them, as the original
 * does. */
static void complete_listener(struct ctl *c, struct json *object)
{
    const char *protocol = flag_text(c, "proto");
    bool has_tls = strcasecmp(protocol, "https") == 0;

    for (const struct opt *row = c->rows; row->name; row++)
        has_tls |= strncmp(row->name, "tls", 3) == 0 && opt_given(&c->set, row->name);
    if (!has_tls || strcasecmp(protocol, "http") == 0)
        json_remove(object, SLICE_LIT("Settings"));
    if (strcasecmp(protocol, "udp") == 0 && !opt_given(&c->set, "net"))
        member_set(&c->arena, object, "Address.Network", json_cstr(&c->arena, "udp"));
}

/* Completes the object of an upsert with the members that do not come directly from one flag. */
static int complete(struct ctl *c, struct json *object)
{
    struct arena *a = &c->arena;
    enum model_kind kind = c->command->kind;
    struct model_key_pair pair;
    struct slice ca;

    if (!json_get(object, "Type"))
        json_set_cstr(object, "Type",
                      kind == MODEL_MIDDLEWARE ? json_str(a, noun(c)) : json_cstr(a, "http"));
    if (kind == MODEL_HOST && flag(c, "autoCert")->truth)
        member_set(a, object, "Settings.AutoCert", json_obj(a));
    if (strcmp(flag_text(c, "tlsSessionCache"), "LRU") == 0)
        member_set(a, object, "Settings.TLS.SessionCache.Settings.Capacity",
                   json_i64(a, flag(c, "tlsSessionCacheCapacity")->number));
    if (kind == MODEL_SERVER && json_get_i64(object, "Weight", 1) == 0)
        return err_say(&c->error, ERR_USAGE, "-weight must be positive, or -1 to drain the server");
    if (kind == MODEL_LISTENER)
        complete_listener(c, object);
    if (flag_text(c, "users")[0] && add_users(c, object) < 0)
        return c->error.code;
    if (kind == MODEL_HOST && opt_given(&c->set, "clientCA")) {
        if (read_flag_file(c, "clientCA", &ca) < 0)
            return c->error.code;
        member_set(a, object, "Settings.ClientAuth.CA", json_str(a, ca));
    }
    if (!flag_text(c, "cert")[0] && !flag_text(c, "privateKey")[0])
        return 0;
    if (read_key_pair(c, &pair) < 0)
        return c->error.code;
    struct json *owner =
        member_get(object, slice_str(kind == MODEL_HOST ? "Settings" : "Settings.TLS"));

    member_set(a, owner, "KeyPair.Key", json_base64(a, pair.key));
    member_set(a, owner, "KeyPair.Cert", json_base64(a, pair.cert));
    return 0;
}

static int write_upsert(struct ctl *c, const struct model_object *o, struct buf *out)
{
    char ttl[DURATION_CHARS];
    struct json_writer w;

    json_write_init(&w, out, 0);
    json_write_object(&w);
    json_write_key(&w, slice_str(model_kinds[o->kind].title));
    model_write(&w, o, SLICE_EMPTY);
    if (model_kinds[o->kind].has_ttl) {
        json_write_key(&w, SLICE_LIT("TTL"));
        json_write_str(&w, slice_str(duration_format(flag(c, "ttl")->ns, ttl)));
    }
    json_write_object_end(&w);
    return json_write_finish(&w) < 0 ? err_set(&c->error, ERR_LIMIT, "the object is too large") : 0;
}

int run_upsert(struct ctl *c)
{
    const struct model_key key = key_of(c);
    struct json *object = flags_json(c), *response;
    cleanup_model struct model_object *o = NULL;
    cleanup_buf struct buf body = {.max = MODEL_VALUE_MAX};

    if (complete(c, object) < 0 || overlay_apply(c, object) < 0 ||
        model_parse_tree(key.kind, object, &o, &c->error) < 0 || overlay_check(c, o) < 0 ||
        write_upsert(c, o, &body) < 0 ||
        request(c, "POST", &key, true, buf_slice(&body), &response) < 0)
        return c->error.code;
    if (key.kind == MODEL_HOST)
        print_ok("host added");
    else if (key.kind == MODEL_BACKEND)
        print_ok("Backend(id=%s) upserted", o->id);
    else
        print_ok("%.*s upserted", (int)noun(c).n, c->command->name);
    return 0;
}
