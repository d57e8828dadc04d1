/*
 * election: the thread that keeps this node's lease, follows the log, and takes and gives up the
 * lock.
 *
 * It works in rounds, and each round reads the whole state anew. A watch only makes the next round
 * begin sooner, so an event that is lost costs time and nothing else.
 */
#include <poll.h>
#include <sys/eventfd.h>

#include "base/backoff.h"
#include "base/log.h"
#include "vault/cluster/etcd_internal.h"

#define STEP_DOWN_NS (10 * NS_PER_S) /* Other nodes get this long to take over, as in Vault. */
/* The other nodes have this long to take over after this node has failed to become active. */
#define FAILED_NS    NS_PER_S
#define FULL_NS      NS_PER_S /* A full etcd is probed for free space at this interval. */
#define LOG_AGAIN_NS (60 * NS_PER_S)
/* A standby waits this long for more entries, so that following a busy log takes few requests. */
#define GATHER_MS 10

struct election {
    struct etcd_node *n;
    struct cluster *c;    /* The cluster of the node n. */
    int64_t lease, ttl_s; /* The lease is 0 while there is none. */
    int64_t old_lease;    /* A lease that was given up, but that etcd has not revoked yet. */
    uint64_t renew_ns, campaign_ns;
    uint64_t keyring_stamp; /* The stamp of the last write that may have changed the key ring. */
    struct client_stream *watch;
    int64_t revision; /* The etcd revision of the state that was read last. */
    uint64_t retry_ms, logged_ns;
    bool logged_missing; /* The last failure that was logged is a missing journal. */
    bool cannot_audit;   /* The value that this node has published in its key in etcd. */
    struct err e;
};

/* Only this thread changes the role and the lock's revision, so it reads them without the mutex. */
static void set_role(struct election *el, enum cluster_role role, int64_t lock_revision)
{
    cluster_set_role(el->c, role, lock_revision);
    /* The watch is reopened, because a standby watches more keys than a leader. */
    client_stream_close(take_ptr(&el->watch));
}

/*
 * The lease.
 */

static void hand_over(struct election *el, const char *why)
{
    struct cluster *c = el->c;

    set_role(el, ROLE_HANDING_OVER, c->term);
    cluster_deactivate(c);
    pthread_mutex_lock(&c->mutex);
    if (c->stepping_down && c->nnodes > 1)
        el->campaign_ns = cluster_now_ns() + STEP_DOWN_NS;
    pthread_mutex_unlock(&c->mutex);
    set_role(el, ROLE_STANDBY, 0);
    log_info("core", "this node is no longer active", LOG_STR("reason", why));
}

/* Gives up the lease, which the next round revokes. The lock and the node's key in etcd are deleted
 * with it. */
static void resign(struct election *el, const char *why)
{
    if (el->c->role != ROLE_STANDBY)
        hand_over(el, why);
    if (el->lease)
        el->old_lease = el->lease;
    el->lease = 0;
    cluster_wake(el->c);
}

/* Resigns and ends the lease at once. Another node may be active already, so running requests must
 * not act on external services any more. */
static void resign_deposed(struct election *el, const char *why)
{
    pthread_mutex_lock(&el->c->mutex);
    el->c->lease_until_ns = 0;
    pthread_mutex_unlock(&el->c->mutex);
    resign(el, why);
}

static int revoke_old_lease(struct election *el)
{
    int r = el->old_lease ? etcd_lease_revoke(&el->n->keeper, el->old_lease, &el->e) : 0;

    if (r == 0)
        el->old_lease = 0;
    return r;
}

/* Why the lease has to be given up, or NULL. */
static const char *reason_to_resign(struct election *el)
{
    struct cluster *c = el->c;

    if (vault_sealed(c->vault))
        return "it was sealed";
    pthread_mutex_lock(&c->mutex);
    const char *why = cluster_now_ns() >= c->lease_until_ns ? "it could not renew its lease in time"
                      : c->stepping_down                    ? "it was asked to step down"
                      : c->must_resign                      ? "it was sealed, or a write failed"
                                                            : NULL;
    pthread_mutex_unlock(&c->mutex);
    return why;
}

/* etcd counts from when it gets the request, which is later than sent_ns. The last tenth of the
 * time is left for a clock that runs slower than etcd's. */
static void lease_renewed(struct election *el, uint64_t sent_ns)
{
    uint64_t ttl_ns = (uint64_t)el->ttl_s * NS_PER_S;

    el->renew_ns = sent_ns + ttl_ns / 4;
    pthread_mutex_lock(&el->c->mutex);
    el->c->lease_until_ns = sent_ns + ttl_ns - ttl_ns / 10;
    pthread_mutex_unlock(&el->c->mutex);
}

static int renew_lease(struct election *el)
{
    uint64_t now_ns = cluster_now_ns();

    if (now_ns < el->renew_ns)
        return 0;
    int r =
        etcd_lease_renew(&el->n->keeper, el->lease, etcd_keeper_timeout_ns(el->n->conf), &el->e);
    if (r == 0)
        lease_renewed(el, now_ns);
    if (r != ERR_LEASE_NOT_FOUND)
        return r;
    resign_deposed(el, "its lease has ended");
    return 0;
}

/* Gets a lease, but only if the node is unsealed. must_resign is cleared first, so that a later
 * seal sets it again. */
static int begin_lease(struct election *el)
{
    struct cluster *c = el->c;

    pthread_mutex_lock(&c->mutex);
    c->must_resign = c->stepping_down = false;
    pthread_mutex_unlock(&c->mutex);
    if (vault_sealed(c->vault))
        return 0;
    /* The unseal may have read the key ring just before a batch changed it. */
    int r = vault_follow_keys(c->vault, &el->e);
    uint64_t now_ns = cluster_now_ns();
    int64_t lease = 0;
    if (r == 0)
        r = etcd_lease_grant(&el->n->keeper, el->n->conf->lock_timeout_s, &lease, &el->ttl_s,
                             &el->e);
    if (r < 0)
        return r;
    el->lease = lease;
    lease_renewed(el, now_ns);
    r = nodes_register(el->n, lease, el->cannot_audit, &el->e);
    if (r < 0)
        resign(el, NULL);
    return r == ERR_SEALED ? 0 : r;
}

/* Publishes in etcd whether this node can audit. A failure must not keep the round from following
 * the log, so the next round just tries again. */
static void publish_audit(struct election *el)
{
    const bool cannot = el->c->cannot_audit;

    if (el->lease && cannot != el->cannot_audit &&
        nodes_register(el->n, el->lease, cannot, &(struct err){0}) == 0)
        el->cannot_audit = cannot;
}

/* Gives a head start to the nodes that can audit, if this one cannot. Returns whether it did. Only
 * this thread changes the list of nodes. */
static bool give_way(struct election *el)
{
    const struct cluster *c = el->c;

    for (size_t i = 0; c->ha_enabled && c->cannot_audit && i < c->nnodes; i++) {
        if (c->nodes[i].is_self || c->nodes[i].cannot_audit)
            continue;
        el->campaign_ns = cluster_now_ns() + STEP_DOWN_NS;
        return true;
    }
    return false;
}

static int keep_lease(struct election *el)
{
    const char *why = el->lease ? reason_to_resign(el) : NULL;

    if (why)
        resign(el, why);
    int r = revoke_old_lease(el);
    compaction_reap(el->n, el->c->role == ROLE_STANDBY);
    if (r < 0)
        return r;
    return el->lease ? renew_lease(el) : begin_lease(el);
}

/*
 * A standby.
 */

/* The key ring is followed batch by batch, because each change is encrypted under the last. */
static int applied(void *ctx, const struct log_entry *entry, bool is_snapshot)
{
    struct election *el = ctx;
    struct store *s = el->c->store;
    uint64_t stamp = store_changed_at(s, store_hash(s, SLICE_LIT(BARRIER_KEYRING_PATH)));
    int r = stamp == el->keyring_stamp ? 0 : vault_follow_keys(el->c->vault, &el->e);

    if (!is_snapshot)
        compaction_count(el->n, entry->bytes);
    if (r < 0) {
        resign(el, NULL); /* Following the key ring is tried again when the next lease begins. */
        return r;
    }
    el->keyring_stamp = stamp;
    return atomic_load(&el->n->stopping) ? ERR_CANCELED : 0;
}

static void take_over(struct election *el, int64_t lock_revision)
{
    struct err e = {0};

    set_role(el, ROLE_TAKING_OVER, lock_revision);
    if (vault_activate(el->c->vault, &e) == 0) {
        set_role(el, ROLE_ACTIVE, lock_revision);
        log_info("core", "this node is active");
        return;
    }
    log_error("core", "this node cannot become active", LOG_STR("error", e.msg));
    resign(el, "it could not take over");
    el->campaign_ns = cluster_now_ns() + FAILED_NS;
}

/* Tries to take the lock. That succeeds only if the store has the whole log, and no journal is
 * pending. */
static int campaign(struct election *el, const struct etcd_state *state)
{
    struct etcd_txn t = {.etcd = &el->n->keeper};
    struct position_text last, journal;
    int64_t revision = 0;

    /* The others' head start begins when this node first sees the free lock. */
    if (state->lock_revision)
        el->campaign_ns = 0;
    else if (!el->campaign_ns)
        (void)give_way(el);
    if (state->lock_revision || !el->lease || cluster_now_ns() < el->campaign_ns)
        return 0;
    if (etcd_journal_is_pending(state))
        return 0;
    etcd_journal_begin(&t, state, &journal);
    etcd_if_last(&t, state->last, &last);
    /* KEY_END is written here, because a previous leader of release 0.4 did not maintain it. */
    etcd_put(&t, KEY_END, slice_str(last.text), 0);
    etcd_put(&t, KEY_LOCK, SLICE_EMPTY, el->lease);
    int r = etcd_txn_run(&t, &revision, &el->e);
    /* A failed request may still reach etcd later, and this node would then hold the lock without
     * leading. */
    if (r < 0)
        resign(el, NULL);
    if (r == 1)
        take_over(el, revision);
    return MIN(r, 0);
}

static bool has_key_of_lease(const struct etcd_state *state, int64_t lease)
{
    for (size_t i = 0; i < state->response->n_kvs; i++)
        if (state->response->kvs[i]->lease == lease)
            return true;
    return false;
}

static int follow(struct election *el, struct log_position at, const struct etcd_state *state)
{
    const struct log_follower follower = {&el->n->reader, el->c->store, applied, el};
    /* A formerly active node may be ahead of the log, with batches from the journal that the log
     * has yet to get. */
    const bool is_ahead = etcd_journal_is_pending(state) && at.index > state->last.index;
    int r = is_ahead ? 0 : etcd_log_follow(&follower, at, state, &el->e);

    /* The node list is updated even after a failure, because this node still has to redirect
     * clients. */
    nodes_update(el->n, state, el->lease);
    /* A restored etcd can have the lease without the node's key. Nobody could find such a leader,
     * so the node gives the lease up. */
    if (el->lease && !has_key_of_lease(state, el->lease))
        resign(el, NULL);
    if (r == 0)
        r = journal_follow(el->n, state, &el->e);
    return r < 0 ? r : campaign(el, state);
}

/*
 * Rounds.
 */

/* Runs one round as the leader. logged_index is an index that the log had reached before the state
 * was read. */
static void lead(struct election *el, uint64_t logged_index, const struct etcd_state *state)
{
    struct cluster *c = el->c;

    nodes_update(el->n, state, el->lease);
    if (state->lock_revision != c->term)
        resign_deposed(el, "it has lost the lock");
    else if (state->last.index < logged_index)
        resign(el, "etcd has gone back to an earlier state");
    else if (give_way(el))
        resign(el, "it cannot write its audit log");
    if (c->role == ROLE_STANDBY)
        return;
    journal_lead(el->n, state);
    if (c->journal == JOURNAL_EMPTY)
        compaction_start_if_due(el->n, c->term);
}

static int run_round(struct election *el)
{
    struct cluster *c = el->c;
    cleanup_state struct etcd_state state = {0};
    struct log_position at;
    const int kept = keep_lease(el);

    /* A full etcd grants no lease, but a node without one still has to know of a journal. */
    if (kept < 0 && kept != ERR_NO_SPACE)
        return kept;
    publish_audit(el);
    journal_save_received(el->n);
    /* The store's position and the journal's base are read before etcd's state, and in this order,
     * so that they are never ahead of it. */
    int r = store_position(c->store, &at);
    const uint64_t base_index = el->n->journal.base_index;
    if (r == 0)
        r = etcd_state_read(&el->n->keeper, &state, &el->e);
    if (r != 0)
        return r;
    /* After a restore of etcd, the watch may wait for a revision that lies far ahead. */
    if (state.response->header->revision < el->revision)
        client_stream_close(take_ptr(&el->watch));
    el->revision = state.response->header->revision;
    compaction_observe(el->n, &state);
    if (c->role == ROLE_STANDBY)
        return follow(el, at, &state) ?: kept;
    lead(el, base_index ? MIN(base_index, at.index) : at.index, &state);
    return 0;
}

static void report(struct election *el, int r)
{
    static const struct backoff retry = {.first = 20, .max = 500, .factor = 2};
    uint64_t now_ns = cluster_now_ns();

    if (r == 0 && el->logged_ns)
        log_info("storage", "etcd works again");
    if (r == 0 || (r == -ENODATA && !el->logged_missing))
        el->logged_ns = 0;
    el->retry_ms = r < 0 ? backoff_next(&retry, el->retry_ms) : 0;
    if (r == 0 || r == -EAGAIN || r == ERR_CANCELED ||
        (el->logged_ns && now_ns < el->logged_ns + LOG_AGAIN_NS))
        return;
    el->logged_ns = now_ns;
    el->logged_missing = r == -ENODATA;
    log_error("storage", "cannot follow etcd, and will keep trying",
              LOG_STR("error", el->e.msg[0] ? el->e.msg : err_text(r)));
}

static int counted_round(struct election *el)
{
    struct cluster *c = el->c;
    eventfd_t unused;

    (void)eventfd_read(el->n->wake_fd, &unused);
    el->e = (struct err){0};
    pthread_mutex_lock(&c->mutex);
    el->n->rounds_begun++;
    pthread_mutex_unlock(&c->mutex);
    int r = run_round(el);
    if (r == ERR_NO_SPACE)
        c->log_is_full = true;
    else if (c->log_is_full && !etcd_is_away(r) && etcd_space_has_room(&el->n->keeper))
        c->log_is_full = false;
    pthread_mutex_lock(&c->mutex);
    el->n->rounds_ended = el->n->rounds_begun;
    c->hopeless = r < 0 && r != -EAGAIN;
    if (r == 0)
        etcd_node_heard(el->n);
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->mutex);
    report(el, r);
    return r;
}

static uint64_t time_to_next_round(const struct election *el)
{
    uint64_t now_ns = cluster_now_ns();
    uint64_t next_ns = el->lease ? el->renew_ns : now_ns + etcd_keeper_timeout_ns(el->n->conf);

    if (el->c->log_is_full || el->c->journal != JOURNAL_EMPTY)
        next_ns = MIN(next_ns, now_ns + FULL_NS);
    if (el->campaign_ns > now_ns)
        next_ns = MIN(next_ns, el->campaign_ns);
    return next_ns > now_ns ? next_ns - now_ns : 0;
}

/* Receives one watch response. Returns 1 if it calls for a new round, 0 if not, or a negative code.
 * The creation of a watch calls for a round, because etcd may have been restored since the last
 * connection. */
static int take_response(struct election *el, uint64_t timeout_ns)
{
    ProtobufCMessage *m = NULL;
    int r = client_stream_recv(el->watch, timeout_ns, el->n->wake_fd, &m, &el->e);
    const Etcdserverpb__WatchResponse *response = (void *)m;

    if (r == 1 || (r == 0 && response->canceled))
        r = ERR_WATCH_CANCELED;
    else if (r == 0)
        r = response->n_events > 0 || response->created;
    client_response_free(m);
    return r;
}

/* Returns false if the watch has failed. */
static bool wait_for_change(struct election *el)
{
    struct cluster *c = el->c;
    const char *from = c->role == ROLE_STANDBY ? KEY_LAST : KEY_LOCK;
    int r = el->watch
                ? 0
                : etcd_watch(&el->n->keeper, from, KEY_NODES_END, el->revision, &el->watch, &el->e);

    while (r == 0)
        r = take_response(el, time_to_next_round(el));
    if (r == 1)
        poll(&(struct pollfd){.fd = el->n->wake_fd, .events = POLLIN}, 1, GATHER_MS);
    for (uint64_t end_ns = cluster_now_ns() + GATHER_MS * NS_PER_MS;
         r >= 0 && cluster_now_ns() < end_ns;)
        r = take_response(el, 0);
    return r >= 0 || r == ERR_DEADLINE || r == -EINTR;
}

static void *run(void *cluster)
{
    struct election el = {.n = etcd_node_of(cluster), .c = cluster};

    while (!atomic_load(&el.n->stopping)) {
        if (counted_round(&el) == 0 && wait_for_change(&el))
            continue;
        client_stream_close(take_ptr(&el.watch));
        poll(NULL, 0, el.retry_ms ? (int)el.retry_ms : 10 * GATHER_MS);
    }
    resign(&el, "the server is stopping");
    (void)revoke_old_lease(&el); /* If the revocation fails, the lease expires by itself. */
    compaction_reap(el.n, true);
    client_stream_close(el.watch);
    return NULL;
}

int election_thread_start(struct cluster *c, struct err *e)
{
    struct etcd_node *n = etcd_node_of(c);

    if (c->link)
        journal_listen(n, c->link);
    int r = -pthread_create(&n->thread, NULL, run, c);
    n->has_thread = r == 0;
    return r < 0 ? err_set(e, r, "start the thread that follows etcd") : 0;
}

void election_thread_stop(struct cluster *c)
{
    struct etcd_node *n = etcd_node_of(c);

    if (!n->has_thread)
        return;
    atomic_store(&n->stopping, true);
    cluster_wake(c);
    pthread_join(n->thread, NULL);
    n->has_thread = false;
}
