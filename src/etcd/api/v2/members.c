/* /v2/members and /v2/machines: the same members, and the same changes of them, as the Cluster
 * service has. */
#include "etcd/api/v2/call.h"

#include <inttypes.h>

#include "etcd/cluster/member_id.h"
#include "etcd/server/conf.h"

#define BODY_BYTES_MAX (16u * 1024) /* no more URLs fit into what members tell each other */

static struct json *urls_json(struct arena *a, char *const *urls)
{
    struct json *list = json_arr(a);

    for (; urls && *urls; urls++)
        json_add(list, json_cstr(a, *urls));
    return list;
}

static struct json *member_json(struct arena *a, const struct member *m)
{
    struct json *v = json_obj(a);

    json_set_cstr(v, "id", json_fmt(a, "%" PRIx64, m->id));
    json_set_cstr(v, "name", json_cstr(a, m->name ? m->name : ""));
    json_set_cstr(v, "peerURLs", urls_json(a, m->peer_urls));
    json_set_cstr(v, "clientURLs", urls_json(a, m->client_urls));
    return v;
}

static void show(struct v2_call *c, struct slice name)
{
    const struct cluster *all = server_cluster(c->server);
    struct json *v = json_obj(&c->arena), *list = json_arr(&c->arena);
    struct raft_status st;

    server_raft_status(c->server, &st);
    const struct member *leader = cluster_member(all, st.leader);
    for (size_t i = 0; i < all->n; i++)
        json_add(list, member_json(&c->arena, &all->members[i]));
    json_set_cstr(v, "members", list);
    if (!name.n)
        v2_reply_json(c, 200, v);
    else if (!slice_eq_str(name, "leader"))
        v2_reply_message(c, 404, "Not found");
    else if (leader)
        v2_reply_json(c, 200, member_json(&c->arena, leader));
    else
        v2_reply_message(c, 503, "During election");
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void v2_serve_machines(struct v2_call *c)
{
    const struct cluster *all = server_cluster(c->server);
    struct buf *out = &c->api->text;
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++)
        n += urls_count(all->members[i].client_urls);
    cleanup_free char **urls = xcalloc(n + 1, sizeof *urls);
    n = 0;
    for (size_t i = 0; i < all->n; i++)
        for (char **url = all->members[i].client_urls; *url; url++)
            urls[n++] = *url;
    qsort(urls, n, sizeof *urls, by_text);
    buf_clear(out);
    for (size_t i = 0; i < n; i++)
        buf_printf(out, "%s%s", i ? ", " : "", urls[i]);
    v2_reply(c, &(struct v2_head){200, "text/plain; charset=utf-8"}, buf_slice(out));
}

/* --- changes --- */

static void on_changed(void *ctx, int code, const ProtobufCMessage *response)
{
    struct v2_call *c = ctx;
    const struct member_change *x = c->state;
    uint64_t id = x->member.id;

    c->proposal = NULL;
    if (code == 0 && x->type == RAFT_ADD_VOTER)
        v2_reply_json(c, 201, member_json(&c->arena, &x->member));
    else if (code == 0)
        v2_reply_json(c, 204, NULL);
    else if (code == ERR_PEER_URL_EXISTS || code == ERR_MEMBER_EXISTS)
        v2_reply_message(c, 409, "membership: %s exists",
                         code == ERR_MEMBER_EXISTS ? "ID" : "peerURL");
    else if (code == ERR_MEMBER_NOT_FOUND && cluster_removed(server_cluster(c->server), id))
        v2_reply_message(c, 410, "Member permanently removed: %" PRIx64, id);
    else if (code == ERR_MEMBER_NOT_FOUND)
        v2_reply_message(c, 404, "No such member: %" PRIx64, id);
    else if (code == ERR_BAD_URLS)
        v2_reply_message(c, 400, "%s", err_text(code));
    else
        v2_fail(c, code);
}

/* False, as of the next: it has answered. */
static bool read_id(struct v2_call *c, struct slice name, uint64_t *ret)
{
    bool good = name.n <= 16;

    *ret = 0;
    for (size_t i = 0; i < name.n && (good &= http_hex_digit(name.p[i]) >= 0); i++)
        *ret = *ret << 4 | (uint64_t)http_hex_digit(name.p[i]);
    if (!name.n)
        v2_refuse_method(c, "GET,POST");
    else if (!good)
        v2_reply_message(c, 404, "No such member: %.*s", (int)name.n, (const char *)name.p);
    return good && name.n;
}

static bool read_urls(struct v2_call *c, char ***ret)
{
    const struct http_request *req = c->x->req;
    struct slice type = http_header_get(req, "Content-Type");
    const uint8_t *semicolon = type.n ? memchr(type.p, ';', type.n) : NULL;
    struct err e = {0};
    struct json *v = NULL;
    size_t n = 0;

    type.n = semicolon ? (size_t)(semicolon - type.p) : type.n;
    if (!http_token_is(slice_trim(type, " "), "application/json")) {
        v2_reply_message(c, 415, "Bad Content-Type %.*s, accept application/json", (int)type.n,
                         type.n ? (const char *)type.p : "");
        return false;
    }
    int r = req->body.n > BODY_BYTES_MAX ? err_say(&e, ERR_LIMIT, "too many URLs")
                                         : json_parse_object(&c->arena, req->body, &v, &e);
    const struct json *list = r == 0 ? json_get(v, "peerURLs") : NULL;
    char **urls = *ret = arena_alloc(&c->arena, ((list ? list->n : 0) + 1) * sizeof *urls);
    json_each (it, list)
        if (r == 0 && urls && (urls[n] = arena_dup(&c->arena, it->text.p, it->text.n)))
            r = etcd_peer_url_check(urls[n++], &e);
    if (r == 0 && n) {
        urls[n] = NULL;
        qsort(urls, n, sizeof *urls, by_text);
        return true;
    }
    v2_reply_message(c, 400, "%s", r < 0 ? e.msg : "no valid URLs given");
    return false;
}

static void change(struct v2_call *c, struct slice name, struct member_change *x)
{
    *x = (struct member_change){.type = v2_is_method(c, "POST")  ? RAFT_ADD_VOTER
                                        : v2_is_method(c, "PUT") ? RAFT_UPDATE
                                                                 : RAFT_REMOVE};
    if ((x->type != RAFT_ADD_VOTER && !read_id(c, name, &x->member.id)) ||
        (x->type != RAFT_REMOVE && !read_urls(c, &x->member.peer_urls)))
        return;
    if (x->type == RAFT_ADD_VOTER)
        x->member.id = member_id_make_joining(x->member.peer_urls,
                                              (uint64_t)server_wall_ns(c->server) / NS_PER_S);
    struct err e;
    if (server_check_reachable(c->server, x, &e) < 0) {
        v2_reply_message(c, 400, "%s", e.msg);
        return;
    }
    c->state = x;
    int r = server_may_change(c->server, x);
    if (r == 0)
        r = server_propose_change(c->server, x, on_changed, c, &c->proposal);
    if (r < 0)
        on_changed(c, r, NULL);
}

void v2_serve_members(struct v2_call *c)
{
    struct member_change *x = arena_alloc(&c->arena, sizeof *x);
    struct slice name = v2_rest_name(c);

    if (!name.p || !x)
        v2_reply_message(c, 404, "Not found");
    else if (v2_is_method(c, "GET"))
        show(c, name);
    else
        change(c, name, x);
}
