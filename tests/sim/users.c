/* Authentication is switched on, and an administrator gives one guest after another a range of keys
 * and takes it away again. Each guest keeps reading and writing at any member, also afterwards. */
#include "life.h"

#include "etcd/api/access.h"
#include "etcd/api/fake_etcd.h"
#include "wire/pb/pb.h"

#define CASE(name)  STEADPB__RAFT_REQUEST__REQUEST_##name
#define PATIENCE_NS (3 * NS_PER_S)
#define GUEST_KEY   "guest/key"
#define GUEST_END   "guest0"
#define FOREIGN_KEY "foreign"

/* The steps up to ENABLE are repeated until they succeed. After a failure of a later one, which may
 * still be applied at any time, nothing is known of that guest, and the next one begins. */
enum step {
    ROOT_ADD,
    ROOT_GRANT,
    ENABLE,
    ROLE_ADD,
    ROLE_GRANT,
    USER_ADD,
    USER_GRANT,
    LOGIN,
    REVOKE
};

struct guest {
    char name[24], token[64];             /* The role has the same name. */
    uint64_t revoke_asked_at, revoked_at; /* 0: not yet */
};

struct users {
    enum step step;
    uint64_t asking; /* The number of the administrator's request under way, or 0. */
    struct guest *next, *admitted[2]; /* The last two that have logged in, the newest first. */
};

/* --- the administrator --- */

struct order {
    struct life *life;
    uint64_t number;
};

static void on_admin(struct life *l, struct event *e);

static void end_step(struct life *l, bool done)
{
    struct users *u = l->users;

    u->asking = 0;
    if (done && u->step == LOGIN) {
        u->admitted[1] = u->admitted[0];
        u->admitted[0] = u->next;
    }
    if (done && u->step == REVOKE) {
        u->next->revoked_at = l->now;
        l->counts->revoked++;
        life_trace(l, "%s has lost its rights", u->next->name);
    }
    if (done || u->step > ENABLE)
        u->step = done && u->step < REVOKE ? u->step + 1 : ROLE_ADD;
    event_add(l, l->now + between(l, 1, u->step == REVOKE ? 1500 : 50) * NS_PER_MS, on_admin, NULL);
}

static void on_ordered(void *ctx, int code, const ProtobufCMessage *response)
{
    cleanup_free struct order *o = ctx;
    struct users *u = o->life->users;

    if (u->asking != o->number)
        return;
    if (code == 0 && u->step == LOGIN)
        snprintf(u->next->token, sizeof u->next->token, "%s",
                 ((const Etcdserverpb__AuthenticateResponse *)response)->token);
    end_step(o->life, code == 0 || (u->step == ROOT_ADD && code == ERR_USER_EXISTS));
}

static void on_patience(struct life *l, struct event *e)
{
    if (l->users->asking == e->a)
        end_step(l, false);
}

static int order(struct life *l, struct server *s, struct order *o)
{
    struct users *u = l->users;
    ProtobufCBinaryData name = PB_BYTES(u->step <= ENABLE ? AUTH_ROOT : slice_str(u->next->name));
    Steadpb__AuthNewUser user = STEADPB__AUTH_NEW_USER__INIT;
    Steadpb__AuthUserRole both = STEADPB__AUTH_USER_ROLE__INIT;
    Steadpb__AuthName named = STEADPB__AUTH_NAME__INIT;
    Steadpb__AuthGrant grant = STEADPB__AUTH_GRANT__INIT;
    Steadpb__AuthRevoke revoke = STEADPB__AUTH_REVOKE__INIT;
    Steadpb__AuthLogin login = STEADPB__AUTH_LOGIN__INIT;
    Authpb__Permission perm = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    char letters[TOKEN_LETTERS + 1];
    const struct {
        Steadpb__RaftRequest__RequestCase what;
        const ProtobufCMessage *msg;
    } steps[] = {[ROOT_ADD] = {CASE(USER_ADD), &user.base},
                 [ROOT_GRANT] = {CASE(USER_GRANT), &both.base},
                 [ENABLE] = {CASE(AUTH_ENABLE), &enable.base},
                 [ROLE_ADD] = {CASE(ROLE_ADD), &named.base},
                 [ROLE_GRANT] = {CASE(ROLE_GRANT), &grant.base},
                 [USER_ADD] = {CASE(USER_ADD), &user.base},
                 [USER_GRANT] = {CASE(USER_GRANT), &both.base},
                 [LOGIN] = {CASE(LOGIN), &login.base},
                 [REVOKE] = {CASE(USER_DELETE), &named.base}, /* or one of the following */
                 {CASE(USER_REVOKE), &both.base},
                 {CASE(ROLE_DELETE), &named.base},
                 {CASE(ROLE_REVOKE), &revoke.base}};
    size_t i = u->step == REVOKE ? between(l, REVOKE, ARRAY_LEN(steps) - 1) : u->step;

    user.name = both.user = both.role = named.name = grant.role = revoke.role = login.name = name;
    user.hashed_password = PB_BYTES(SLICE_LIT("aGFzaA==")); /* No password is checked here. */
    perm.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    perm.key = revoke.key = PB_BYTES(SLICE_LIT(GUEST_KEY));
    perm.range_end = revoke.range_end = PB_BYTES(SLICE_LIT(GUEST_END));
    grant.perm = &perm;
    snprintf(letters, sizeof letters, "%016" PRIx64, o->number);
    login.simple_token = PB_BYTES(slice_str(letters));
    return propose_as_root(s, steps[i].what, steps[i].msg, on_ordered, o);
}

static void on_order(struct life *l, struct event *e)
{
    struct users *u = l->users;

    if (u->asking != e->a)
        return;
    struct order *o = xmalloc(sizeof *o);
    *o = (struct order){l, e->a};
    if (u->step == ROLE_ADD) {
        u->next = xcalloc(1, sizeof *u->next);
        snprintf(u->next->name, sizeof u->next->name, "u%" PRIu64, e->a);
    }
    if (u->step == REVOKE)
        u->next->revoke_asked_at = l->now;
    int r = order(l, e->node->server, o);
    if (r < 0)
        on_ordered(o, r, NULL);
    server_turn(e->node->server);
}

static void on_admin(struct life *l, struct event *e)
{
    struct node *n = node_any(l);

    if (l->calm)
        return;
    l->users->asking = ++l->numbers;
    event_add(l, l->now + PATIENCE_NS, on_patience, NULL)->a = l->users->asking;
    if (n)
        event_add(l, l->now, on_order, n)->a = l->users->asking;
}

/* --- the guests --- */

/* It stays to the end of the life, because its member may crash. */
struct visit {
    struct node *node;
    const struct guest *guest;
    bool writes, forbidden; /* forbidden: the guest had no right to the key when it began */
    struct grpc_call *call;
    Etcdserverpb__RangeRequest range;
    Etcdserverpb__PutRequest put;
};

static void judge(const struct visit *v, bool served, bool denied)
{
    struct life *l = v->node->life;
    const char *verb = v->writes ? "write" : "read";

    if (served && v->forbidden)
        life_fail(l, "%s let %s %s without the right to", v->node->name, v->guest->name, verb);
    if (denied && !v->forbidden && !v->guest->revoke_asked_at)
        life_fail(l, "%s did not let %s %s, which has the right to", v->node->name, v->guest->name,
                  verb);
}

static void on_visited(struct life *l, struct event *e)
{
    struct visit *v = (void *)(uintptr_t)e->a;

    if (!fake_finished(v->call)) {
        event_add(l, l->now + 200 * NS_PER_MS, on_visited, v->node)->a = e->a;
        return;
    }
    judge(v, fake_status(v->call) == GRPC_OK, fake_status(v->call) == GRPC_PERMISSION_DENIED);
    fake_call_free(v->call);
    free(v);
}

static void on_visit(struct life *l, struct event *e)
{
    struct server *s = e->node->server;
    const struct guest *g = l->users->admitted[e->a];
    bool foreign = chance(l, 100);
    struct visit *v = xmalloc(sizeof *v);

    *v = (struct visit){.node = e->node,
                        .guest = g,
                        .writes = chance(l, 400),
                        .forbidden = foreign || g->revoked_at,
                        .range = ETCDSERVERPB__RANGE_REQUEST__INIT,
                        .put = ETCDSERVERPB__PUT_REQUEST__INIT};
    v->range.key = v->put.key = PB_BYTES(slice_str(foreign ? FOREIGN_KEY : GUEST_KEY));
    v->put.lease = l->weather.evict && chance(l, 500) ? l->leases[0].id : 0;
    v->call =
        fake_call(s, kv_methods, v->writes ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range");
    fake_call_metadata(v->call, "token", g->token);
    const ProtobufCMessage *msg = v->writes ? &v->put.base : &v->range.base;
    /* The gate would catch up before it refuses, so its first refusal proves nothing. */
    if (!auth_enabled(server_auth(s)) || access_check(v->call, msg) < 0) {
        fake_call_free(v->call);
        free(v);
        return;
    }
    fake_message(v->call, msg);
    server_turn(s);
    event_add(l, l->now + 20 * NS_PER_MS, on_visited, v->node)->a = (uintptr_t)v;
}

static void on_guests(struct life *l, struct event *e)
{
    struct node *n = node_any(l);
    size_t which = chance(l, 400);

    if (l->calm)
        return;
    if (n && l->users->admitted[which])
        event_add(l, l->now, on_visit, n)->a = which;
    event_add(l, l->now + between(l, 1, 100) * NS_PER_MS, on_guests, NULL);
}

void users_start(struct life *l)
{
    if (!l->weather.users)
        return;
    l->users = xcalloc(1, sizeof *l->users);
    event_add(l, between(l, 1000, 4000) * NS_PER_MS, on_admin, NULL);
    event_add(l, 0, on_guests, NULL);
}
