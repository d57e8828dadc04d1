#include "etcd/snapshot/users.h"

#include "etcd/apply/records.h"
#include "etcd/store/mvcc_view.h"
#include "etcd/v2/tree.h"
#include "wire/pb/pb.h"

/* --- out of the store --- */

struct gathering {
    struct facts *facts;
    struct arena *arena;
};

static int count(void *ctx, struct slice record)
{
    (*(size_t *)ctx)++;
    return 0;
}

static int gather_user(void *ctx, struct slice record)
{
    struct gathering *x = ctx;
    void *user = pb_unpack(&authpb__user__descriptor, x->arena, record);

    x->facts->users[x->facts->n_users++] = user;
    return user ? 0 : ERR_LIMIT;
}

static int gather_role(void *ctx, struct slice record)
{
    struct gathering *x = ctx;
    void *role = pb_unpack(&authpb__role__descriptor, x->arena, record);

    x->facts->roles[x->facts->n_roles++] = role;
    return role ? 0 : ERR_LIMIT;
}

static int gather_state(void *ctx, struct slice record)
{
    struct gathering *x = ctx;

    return auth_state_decode(record, &x->facts->auth_enabled, &x->facts->auth_revision);
}

int users_gather(struct db *db, MDB_txn *view, struct arena *a, struct facts *io_facts,
                 struct err *e)
{
    static mvcc_meta_fn *const gather[AUTH_KINDS] = {
        [AUTH_USER] = gather_user, [AUTH_ROLE] = gather_role, [AUTH_STATE] = gather_state};
    struct gathering x = {io_facts, a};
    size_t values = 0; /* room enough for either kind */
    int r = mvcc_view_metas(db, view, "", count, &values, e);

    io_facts->users = arena_alloc(a, values * sizeof *io_facts->users);
    io_facts->roles = arena_alloc(a, values * sizeof *io_facts->roles);
    if (r == 0 && (!io_facts->users || !io_facts->roles))
        r = ERR_LIMIT;
    for (enum auth_kind kind = 0; kind < AUTH_KINDS && r == 0; kind++)
        r = mvcc_view_metas(db, view, records_prefix(kind), gather[kind], &x, e);
    return r < 0 && !e->msg[0] ? err_set(e, r, "read the users and roles") : r;
}

/* --- into the store --- */

static int keep(struct mvcc *m, enum auth_kind kind, ProtobufCBinaryData name,
                const ProtobufCMessage *message)
{
    cleanup_free uint8_t *bytes = xmalloc(protobuf_c_message_get_packed_size(message) + 1);

    return records_keep(m, kind, pb_slice(name),
                        slice_of(bytes, protobuf_c_message_pack(message, bytes)));
}

int users_keep(struct mvcc *m, const struct facts *f, struct err *e)
{
    uint8_t state[AUTH_STATE_BYTES];
    int r = 0;

    auth_state_encode(f->auth_enabled, MAX(f->auth_revision, 1u), state);
    if (f->auth_enabled || f->auth_revision > 1)
        r = records_keep(m, AUTH_STATE, SLICE_EMPTY, slice_of(state, sizeof state));
    for (size_t i = 0; i < f->n_users && r == 0; i++)
        r = keep(m, AUTH_USER, f->users[i]->name, &f->users[i]->base);
    for (size_t i = 0; i < f->n_roles && r == 0; i++)
        r = keep(m, AUTH_ROLE, f->roles[i]->name, &f->roles[i]->base);
    return r < 0 ? err_set(e, r, "write the users and roles") : 0;
}

static int drop_kind(struct mvcc *m, const struct auth *a, enum auth_kind kind, size_t *ret_n)
{
    cleanup_free struct slice *names = auth_names(a, kind, ret_n);
    int r = 0;

    for (size_t i = 0; i < *ret_n && r == 0; i++)
        r = records_keep(m, kind, names[i], SLICE_EMPTY);
    return r;
}

static int drop_v2_accounts(struct mvcc *m)
{
    struct v2_tree t;
    struct v2_found all;
    int r = v2_begin(&t, m);

    if (r >= 0)
        r = v2_find(&t.r, SLICE_LIT(V2_ACCOUNTS), &all);
    return r ? MIN(r, 0) : v2_remove(&t, &all);
}

/* The revision goes on, so that no signed token of before holds for a new user of the same name. */
int users_drop(struct mvcc *m, size_t *ret_users, size_t *ret_roles, struct err *e)
{
    struct auth *a = auth_new((const uint64_t[2]){0});
    int r = records_load(m, a);

    if (r == 0)
        r = drop_kind(m, a, AUTH_USER, ret_users);
    if (r == 0)
        r = drop_kind(m, a, AUTH_ROLE, ret_roles);
    if (r == 0)
        r = auth_disable(&(struct auth_edit){a, records_keep, m});
    if (r == 0)
        r = drop_v2_accounts(m);
    auth_free(a);
    return r < 0 ? err_set(e, r, "remove the users and roles") : 0;
}
