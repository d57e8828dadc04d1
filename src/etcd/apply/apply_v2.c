#include "etcd/apply/apply_v2.h"

#include "etcd/apply/apply_internal.h"
#include "etcd/cluster/version.h"

#define SWEEP_ROWS 64 /* a small directory leaves no garbage behind */

static int begin(struct apply_ctx *x, struct v2_tree *t)
{
    uint64_t applied, term;
    int r = v2_begin(t, x->mvcc);

    mvcc_applied(x->mvcc, &applied, &term);
    t->s.counted |= r > 0 && applied == 0;
    return MIN(r, 0);
}

static int count(struct v2_tree *t, unsigned changes)
{
    int r = 0;

    while (changes-- && r == 0)
        r = v2_history_add(t, NULL);
    return r < 0 ? r : v2_end(t);
}

int apply_v2_count(struct apply_ctx *x)
{
    struct v2_tree t;
    int r = begin(x, &t);

    return r < 0 ? r : count(&t, 1);
}

int apply_member_change(struct apply_ctx *x, const struct member_change *change)
{
    bool is_new = !cluster_member(x->cluster, change->member.id);
    struct v2_tree t;
    uint64_t before, term;
    int r = begin(x, &t);

    /* Who joins after the first election gets a snapshot: older entries may be in a form that stops
     * its release. Nor might the log bring it to our tree, index and learners. */
    mvcc_applied(x->mvcc, &before, &term);
    if (is_new &&
        (term > 1 || t.s.used || change->learners_max || (x->cluster->n == 1 && !t.s.counted)))
        x->cluster->begun = before + 1;
    t.s.counted |= is_new && x->cluster->n == 1;
    cluster_apply(x->cluster, change);
    if (r == 0)
        r = count(&t, change->type == RAFT_REMOVE ? 2 : 1);
    return r < 0 ? r : apply_store_cluster(x);
}

int apply_v2_agree(struct mvcc *m)
{
    struct v2_tree t;
    int r = v2_begin(&t, m);

    t.s.counted = true;
    return r < 0 ? r : v2_end(&t);
}

static int change_tree(struct apply_ctx *x, const struct v2_request *r, struct v2_change *io)
{
    struct v2_tree t;
    int rc = begin(x, &t);

    if (rc < 0 || !(t.s.counted || r->since))
        return rc < 0 ? rc : 1;
    if (!t.s.used && r->since && (r->among_ours || !t.s.counted)) {
        t.s.index = r->since;
        t.s.history_first = r->since - MIN(r->since - 1, (uint64_t)V2_HISTORY_INDEXES - 1);
    }
    t.s.used = t.s.counted = true;
    io->tree = &t;
    io->arena = x->arena;
    io->like_3_5 =
        !r->among_ours && version_cmp(version_of(x->cluster->version), (struct version){3, 5}) == 0;
    rc = v2_change(io, r);
    io->tree = NULL;
    if (rc == 0 && io->outcome.event.prev.dir)
        rc = MIN(v2_sweep(x->mvcc, SWEEP_ROWS), 0);
    return rc < 0 ? rc : v2_end(&t);
}

int apply_v2(struct apply_ctx *x, const struct v2_request *r, struct v2_change *io)
{
    if (v2_path_within(r->path, SLICE_LIT(V2_CLUSTER)))
        return r->method == V2_PUT ? apply_about_cluster_v2(x, r->path, r->value) : 0;
    return r->method == V2_QGET ? 0 : change_tree(x, r, io);
}
