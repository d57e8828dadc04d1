#include "etcd/snapshot/members.h"

#include "etcd/store/mvcc_view.h"

#define SCRATCH_BYTES_MAX (16u << 20)

/* --- out of the store --- */

static bool urls_to_facts(struct arena *a, char *const *urls, struct facts_urls *ret)
{
    ret->n = urls_count(urls);
    ret->v = arena_alloc(a, ret->n * sizeof *ret->v);
    for (size_t i = 0; ret->v && i < ret->n; i++)
        ret->v[i] = slice_str(urls[i]);
    return ret->v != NULL;
}

static bool members_to_facts(struct arena *a, const struct cluster *c, struct facts *f)
{
    uint64_t *ids = arena_alloc(a, 2 * c->n * sizeof *ids);

    f->members = arena_alloc(a, c->n * sizeof *f->members);
    if (!ids || !f->members)
        return false;
    f->voters = (struct facts_ids){ids, 0, c->n};
    f->learners = (struct facts_ids){ids + c->n, 0, c->n};
    for (; f->n_members < c->n; f->n_members++) {
        const struct member *m = &c->members[f->n_members];
        struct facts_member *to = &f->members[f->n_members];
        struct facts_ids *role = m->is_learner ? &f->learners : &f->voters;
        *to = (struct facts_member){
            .id = m->id, .name = slice_str(m->name), .is_learner = m->is_learner};
        if (!urls_to_facts(a, m->peer_urls, &to->peer_urls) ||
            !urls_to_facts(a, m->client_urls, &to->client_urls))
            return false;
        role->v[role->n++] = m->id;
    }
    f->has_conf_state = c->n > 0;
    return true;
}

int members_gather(struct db *db, MDB_txn *view, struct arena *a, struct facts *io_facts,
                   struct cluster *ret, struct err *e)
{
    struct slice raw;
    int r = mvcc_view_meta(db, view, MEMBERS_VALUE, a, &raw, e);

    *ret = (struct cluster){0};
    if (r < 0)
        return r == ERR_KEY_NOT_FOUND ? 0 : r;
    if (cluster_decode(raw, ret) < 0)
        return err_set(e, ERR_DATA_DAMAGED, "the store's list of members makes no sense");
    if (!members_to_facts(a, ret, io_facts))
        return err_set(e, ERR_LIMIT, "too many members");
    io_facts->removed = (struct facts_ids){ret->removed, ret->nremoved, ret->nremoved};
    io_facts->cluster_version = slice_str(ret->version ? ret->version : "");
    io_facts->downgrade_enabled = ret->downgrade != NULL;
    io_facts->downgrade_target = slice_str(ret->downgrade ? ret->downgrade : "");
    return 0;
}

/* --- into the store --- */

static char *text(struct arena *a, struct slice s)
{
    return arena_dup(a, s.p, s.n);
}

static char **urls_of_facts(struct arena *a, const struct facts_urls *urls)
{
    char **ret = arena_alloc(a, (urls->n + 1) * sizeof *ret);

    for (size_t i = 0; ret && i <= urls->n; i++)
        ret[i] = i < urls->n ? text(a, urls->v[i]) : NULL;
    return ret;
}

/* What lies in the arena is only read. */
static int members_of_facts(struct arena *a, const struct facts *f, struct cluster *c)
{
    for (size_t i = 0; i < f->n_members; i++) {
        const struct facts_member *m = &f->members[i];
        struct member_change x = {.type = m->is_learner ? RAFT_ADD_LEARNER : RAFT_ADD_VOTER,
                                  .member = {.id = m->id,
                                             .name = text(a, m->name),
                                             .peer_urls = urls_of_facts(a, &m->peer_urls),
                                             .client_urls = urls_of_facts(a, &m->client_urls),
                                             .is_learner = m->is_learner}};
        if (arena_failed(a) || f->n_members > RAFT_MEMBERS_MAX)
            return ERR_LIMIT;
        cluster_apply(c, &x);
    }
    return 0;
}

static int encode(struct arena *a, const struct facts *f, struct buf *out)
{
    struct cluster c = {0};
    int r = members_of_facts(a, f, &c);

    if (r == 0) {
        /* Copies of its own only where cluster_deinit frees them. */
        struct cluster whole = c;
        whole.removed = f->removed.v;
        whole.nremoved = f->removed.n;
        whole.version = f->cluster_version.n ? text(a, f->cluster_version) : NULL;
        whole.downgrade = f->downgrade_enabled ? text(a, f->downgrade_target) : NULL;
        r = cluster_encode(&whole, out);
    }
    cluster_deinit(&c);
    return r == 0 && arena_failed(a) ? ERR_LIMIT : r;
}

int members_keep(struct mvcc *m, const struct facts *facts, struct err *e)
{
    cleanup_buf struct buf out = {.max = CLUSTER_STORED_MAX};
    struct arena a;

    arena_init(&a, SCRATCH_BYTES_MAX);
    int r = encode(&a, facts, &out);
    arena_deinit(&a);
    if (r == 0)
        r = mvcc_meta_put(m, MEMBERS_VALUE, buf_slice(&out));
    return r < 0 ? err_set(e, r, "write the list of %zu members", facts->n_members) : 0;
}
