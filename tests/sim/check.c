/* What must hold at every moment, whatever happens. */
#include "life.h"

/* Dissertation 3.4: a term has one leader; 3.6: who has all that was committed before. That those
 * are the same entries shows when it applies them. */
static void check_leader(struct node *n, const struct raft_status *st)
{
    struct life *l = n->life;

    l->terms = grown(l->terms, &l->terms_cap, st->term, sizeof *l->terms);
    struct term *t = &l->terms[st->term];
    if (t->leader && t->leader != n->id)
        life_fail(l, "term %" PRIu64 " has two leaders", st->term);
    for (const struct term *old = l->terms; !t->leader && old < t; old++)
        if (old->commit > st->last)
            life_fail(l, "%s leads without entry %" PRIu64 ", which was committed", n->name,
                      old->commit);
    l->counts->elections += !t->leader;
    *t = (struct term){n->id, st->commit};
}

static void check_v2(struct node *n, uint64_t index, struct v2_hash *known)
{
    struct table_reader r = rows_reader(n->server->mvcc);
    struct v2_hash now;

    if (v2_hash_make(&r, index, &now) < 0)
        life_fail(n->life, "%s cannot read its v2 tree", n->name);
    if (known->applied && (known->hash != now.hash || known->index != now.index))
        life_fail(n->life,
                  "after entry %" PRIu64 ", %s has another v2 tree than was seen there before",
                  index, n->name);
    *known = now;
    n->checked_start = n->start;
    n->checked_index = index;
}

/* Equal logs make equal stores. */
static void check_state(struct node *n)
{
    struct life *l = n->life;
    const struct cluster *c = server_cluster(n->server);
    const struct auth *auth = server_auth(n->server);
    struct state now = {.revision = mvcc_revision(n->server->mvcc)};
    uint64_t index;

    mvcc_applied(n->server->mvcc, &index, &now.term);
    now.users = (auth_revision(auth) << 32) + 2 * auth_bytes(auth) + auth_enabled(auth);
    for (size_t i = 0; i < c->n; i++)
        now.members = 31 * now.members + c->members[i].id + c->members[i].is_learner;
    l->states = grown(l->states, &l->states_cap, index, sizeof *l->states);
    struct state *known = &l->states[index];
    l->nstates = MAX(l->nstates, index + 1);
    l->counts->applied += !known->revision;
    if (!known->revision)
        *known = now;
    const char *other = known->revision != now.revision ? "another revision"
                        : known->term != now.term       ? "another term"
                        : known->members != now.members ? "other members"
                        : known->users != now.users     ? "other users or roles"
                                                        : NULL;
    if (other)
        life_fail(l, "after entry %" PRIu64 ", %s has %s than was seen there before", index,
                  n->name, other);
    if (l->weather.v2 && (n->checked_start != n->start || n->checked_index != index))
        check_v2(n, index, &known->v2);
}

void check_node(struct node *n)
{
    struct raft_status st;

    raft_status(n->server->raft, &st);
    if (st.state == RAFT_LEADER)
        check_leader(n, &st);
    if (st.term < n->vote_term || (st.term == n->vote_term && st.vote != n->vote)) /* 3.8 */
        life_fail(n->life, "%s has forgotten its vote of term %" PRIu64, n->name, n->vote_term);
    if (alarm_stands(server_alarms(n->server), ETCDSERVERPB__ALARM_TYPE__CORRUPT))
        life_fail(n->life, "the alarm CORRUPT stands at %s", n->name);
    check_state(n);
    steady_check(n, &st);
}

struct probe {
    struct read_wait wait;
    struct node *node;
    int64_t rev;
};

static void on_probe_read(struct read_wait *w, int code)
{
    cleanup_free struct probe *p = container_of(w, struct probe, wait);
    const struct node *n = p->node;

    if (code == 0 && mvcc_revision(n->server->mvcc) < p->rev)
        life_fail(n->life, "%s reads at revision %" PRId64 " after %" PRId64 " was acknowledged",
                  n->name, mvcc_revision(n->server->mvcc), p->rev);
}

static void on_probe(struct life *l, struct event *e)
{
    struct probe *p = take_ptr(&e->p);
    int r = server_read(e->node->server, &p->wait);

    if (r <= 0)
        on_probe_read(&p->wait, r);
    server_turn(e->node->server);
}

void check_visible(struct life *l, int64_t rev)
{
    for (struct node *n = l->nodes; n < l->nodes + NODES_MAX; n++) {
        if (!n->up || n->left)
            continue;
        struct probe *p = xmalloc(sizeof *p);
        *p = (struct probe){.wait.done = on_probe_read, .node = n, .rev = rev};
        event_add(l, l->now, on_probe, n)->p = p;
    }
}

static void compare_hash(struct node *n, const struct hash *h)
{
    struct life *l = n->life;

    for (size_t i = 0; i < l->nhashes; i++) {
        const struct hash *x = &l->hashes[i];
        if (x->rev != h->rev || x->compacted != h->compacted)
            continue;
        if (x->hash != h->hash)
            life_fail(
                l, "%s and %s hold different keys at revision %" PRId64 " (compacted: %" PRId64 ")",
                n->name, l->nodes[x->node].name, h->rev, h->compacted);
        return;
    }
    l->hashes = grown(l->hashes, &l->hashes_cap, l->nhashes, sizeof *l->hashes);
    l->hashes[l->nhashes++] = *h;
}

/* Of the last checkpoint, at its own revision and at one that others may have been asked for. */
void check_hash(struct node *n)
{
    struct life *l = n->life;
    struct server *s = n->server;
    MDB_txn *view;

    if (server_is_installing(s) || server_view_begin(s, &view) < 0)
        return;
    int64_t revs[2] = {0, mvcc_revision(s->mvcc) / 50 * 50};
    for (size_t i = 0; i < (revs[1] ? ARRAY_LEN(revs) : 1); i++) {
        struct hash h = {.node = n->place};
        int r = mvcc_hash_kv(s->db, view, revs[i], &h.hash, &h.compacted, &h.rev);
        if (r == 0 && i)
            h.rev = revs[i];
        if (r == 0)
            compare_hash(n, &h);
        else if (r != ERR_COMPACTED && r != ERR_FUTURE_REV && r != -EBUSY)
            life_fail(l, "%s cannot hash revision %" PRId64 ": %s", n->name, revs[i], err_text(r));
    }
    server_view_end(s, view);
}

/* Whether it has applied as much as any, and nothing is left to end. */
static bool is_equal(struct node *n, uint64_t newest, bool must)
{
    struct life *l = n->life;
    uint64_t index = 0, term;

    if (n->up)
        mvcc_applied(n->server->mvcc, &index, &term);
    if (must && !n->up)
        life_fail(l, "%s did not come back", n->name);
    if (must && index != newest)
        life_fail(l, "%s has applied %" PRIu64 " of %" PRIu64 " entries", n->name, index, newest);
    if (must && lease_count(n->server->leases))
        life_fail(l, "%s keeps leases that nobody renews", n->name);
    if (must && v2_tree_expiring(n))
        life_fail(l, "%s keeps nodes of the v2 API that have expired", n->name);
    return node_runs(n) && !box_backend_is_busy(n->box) && index == newest &&
           !mvcc_expanding(n->server->mvcc) && !lease_count(n->server->leases) &&
           !v2_tree_expiring(n);
}

bool check_equal(struct life *l, bool must)
{
    const struct cluster *c = life_cluster(l);
    uint64_t newest = 0, index, term;

    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->nodes[i].up) {
            mvcc_applied(l->nodes[i].server->mvcc, &index, &term);
            newest = MAX(newest, index);
        }
    for (size_t i = 0; i < NODES_MAX; i++) {
        struct node *n = &l->nodes[i];
        if (!c || !node_in(n, c))
            continue;
        if (!is_equal(n, newest, must))
            return false;
        if (!must)
            continue;
        full_disks_check(n);
        server_checkpoint_now(n->server);
        check_hash(n);
    }
    return true;
}
