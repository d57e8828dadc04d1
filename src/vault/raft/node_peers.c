/*
 * node_peers: Raft's messages between the nodes (docs/formats/vault-raft.md). To each node one
 * request is under way at a time, with all messages that have gathered. Its response has no body.
 *
 * A follower probes a silent leader, because a refused connection starts an election sooner than a
 * timeout does.
 */
#include "base/file.h"
#include "base/log.h"
#include "raft/message_wire.h"
#include "vault/raft/node_internal.h"
#include "vault/store/metrics.h"

#define PATH "/raft/messages"
/* The limit on a peer's queue. Raft's window is far smaller, so only a stuck node fills it. */
#define QUEUE_BYTES (16U << 20)
#define QUEUE_KEPT  (64U << 10)
/* The arena limit for decoding the entries of one message, without their data. */
#define ARENA_BYTES (32U << 20)
#define FORGET_NS   (60 * NS_PER_S) /* A node that is no member is forgotten after this silence. */
/* A leader that is silent for this many ticks is probed, to see whether it still runs. */
#define PROBE_TICKS 2

#define OTHER_KEYS_ADVICE                                                                          \
    "; the nodes have different keys. One that has missed a restore must join again with an "      \
    "empty directory"

enum {
    STATUS_TAKEN = 204,
    STATUS_STRANGER = 409,
    STATUS_REMOVED = 410,
    STATUS_SUPERSEDED = 412,
    STATUS_NOT_NOW = 503,
};

struct raft_peer *peers_find(struct raft_node *n, uint64_t id)
{
    list_for_each (it, &n->peers)
        if (container_of(it, struct raft_peer, node)->id == id)
            return container_of(it, struct raft_peer, node);
    return NULL;
}

/* A node that lags may not know the leader as a member yet, so it uses the address that the leader
 * gives. */
static struct raft_peer *find_or_add(struct raft_node *n, uint64_t id, const char *cluster_addr)
{
    struct raft_peer *p = peers_find(n, id);
    const struct cluster_member *m = p ? NULL : membership_find(replica_membership(n->replica), id);

    if (p || (!m && !cluster_addr))
        return p;
    p = xcalloc(1, sizeof *p);
    p->owner = n;
    p->id = id;
    (void)snprintf(p->cluster_addr, sizeof p->cluster_addr, "%s%s", m ? "https://" : "",
                   m ? m->address : cluster_addr);
    buf_init(&p->queue, QUEUE_BYTES);
    list_add_tail(&n->peers, &p->node);
    return p;
}

static void peer_free(struct raft_peer *p)
{
    link_cancel(p->call);
    link_cancel(p->transfer_call);
    buf_deinit(&p->queue);
    list_del(&p->node);
    free(p);
}

void peers_drop_all(struct raft_node *n)
{
    list_for_each (it, &n->peers)
        peer_free(container_of(it, struct raft_peer, node));
}

bool peer_is_silent(const struct raft_peer *p, uint64_t now_ns)
{
    return !p->heard_ns || now_ns >= p->heard_ns + node_election_ns(p->owner);
}

bool peer_responds(const struct raft_peer *p, uint64_t now_ns)
{
    return !p->failing && !peer_is_silent(p, now_ns);
}

static void measure(struct raft_peer *p, const struct raft_message *m, bool sent)
{
    const struct cluster_member *member =
        p ? membership_find(replica_membership(p->owner->replica), p->id) : NULL;

    if (member)
        rpc_metrics_note(&p->timers, member->name, m, sent);
}

/*
 * Sending.
 */

void peers_send(void *node, const struct raft_message *m)
{
    struct raft_node *n = node;
    struct raft_peer *p = find_or_add(node, m->to, NULL);

    if (m->type == RAFT_MSG_VOTE && m->term != n->candidate_term) {
        n->candidate_term = m->term;
        metric_add(COUNT_RAFT_CANDIDATE);
    }
    if (!p)
        return;
    measure(p, m, true);
    size_t start = p->queue.n;
    struct pack out = {&p->queue};
    pack_u64(&out, 0);
    if (out.result == 0 && raft_message_encode(m, SLICE_EMPTY, &p->queue) == 0)
        put_le64(p->queue.p + start, p->queue.n - start - sizeof(uint64_t));
    else
        p->queue.n = start; /* The message is dropped, which Raft tolerates. */
}

void peers_greet(const struct raft_peer *p, struct pack *out)
{
    struct raft_node *n = p->owner;
    const struct membership *m = replica_membership(n->replica);
    struct greeting g = {.cluster_id = m->cluster_id,
                         .epoch = m->epoch,
                         .from = n->status.id,
                         .to = p->id,
                         .election_ticks = node_election_ticks(n),
                         .term = n->status.term,
                         .applied = n->status.applied,
                         .keys = {link_keys_of(n->link).newest, link_keys_of(n->link).shown},
                         .node = n->description,
                         .needed_bytes = p->needed_bytes,
                         .staged_index = store_staged_index(n->cluster.store),
                         .missing_index = n->missing_index,
                         .upgraded = n->upgraded,
                         .oldest_key_term = link_keys_of(n->link).oldest};

    pthread_mutex_lock(&n->cluster.mutex);
    g.low_on_space = disk_is_low(n) || n->cluster.cannot_audit || n->missing_index;
    g.can_stage = n->can_stage;
    g.free_bytes = n->free_bytes;
    g.wants_lead = n->wants_lead;
    g.node.leads = n->cluster.role == ROLE_ACTIVE;
    pthread_mutex_unlock(&n->cluster.mutex);
    greeting_pack(out, &g);
}

static int seal_removed(struct node_job *j)
{
    log_warn("storage", "this node was removed from the cluster and is sealed; to use it again, "
                        "stop it, empty its directory, and join it again");
    vault_seal(j->node->cluster.vault);
    return 0;
}

/* Seals a node that a recovery has left out, and writes a marker file. Without that file, the old
 * cluster could come back while the recovered one is unreachable. */
static int seal_superseded(struct node_job *j)
{
    cleanup_free char *path = xasprintf("%s/" SUPERSEDED_FILE, j->node->conf->dir);
    int r = file_write(AT_FDCWD, path, SLICE_EMPTY, 0600);

    if (r < 0)
        log_error("storage", "cannot write " SUPERSEDED_FILE, LOG_STR("error", err_text(r)));
    log_error("storage",
              "the cluster was recovered by peers.json or -recovery without this node, which is "
              "sealed now; " SUPERSEDED_ADVICE);
    vault_seal(j->node->cluster.vault);
    return 0;
}

static void sealed(struct node_job *j)
{
    j->node->sealing = false;
}

/* Leaves the cluster by sealing this node. The data stays, and only the keys are dropped. */
static void leave(struct raft_node *n, int (*seal)(struct node_job *j))
{
    if (n->sealing || (n->cluster.removed && vault_sealed(n->cluster.vault)))
        return;
    pthread_mutex_lock(&n->cluster.mutex);
    n->cluster.removed = n->cluster.must_resign = true;
    pthread_mutex_unlock(&n->cluster.mutex);
    n->sealing = true;
    node_job_new(n, sizeof(struct node_job), seal, sealed);
}

static void note_failure(struct raft_peer *p, const struct link_response *response)
{
    const struct cluster_member *m = membership_find(replica_membership(p->owner->replica), p->id);
    char why[512];

    if (response->status < 0)
        (void)snprintf(why, sizeof why, "%s%s", response->why,
                       strstr(response->why, "not trusted") ? OTHER_KEYS_ADVICE : "");
    else
        (void)snprintf(why, sizeof why, "%.*s", SLICE_ARG(response->body));
    if (!p->failing && m && response->status != ERR_CANCELED)
        log_warn("storage", "cannot reach a member, which may be stopped or sealed",
                 LOG_STR("node_id", m->name), LOG_STR("address", m->address),
                 LOG_STR("error", why));
    p->failing = true;
    p->timers = (struct rpc_timers){0};
    p->retry_ns = cluster_now_ns() + REPLICA_TICK_NS / 2;
    buf_clear(&p->queue);
    replica_unreachable(p->owner->replica, p->id, cluster_now_ns());
}

static void on_response(void *peer, const struct link_response *response)
{
    struct raft_peer *p = peer;
    struct raft_node *n = p->owner;

    p->call = NULL;
    if (response->status == STATUS_REMOVED)
        leave(n, seal_removed);
    if (response->status == STATUS_SUPERSEDED)
        leave(n, seal_superseded);
    if (response->status != STATUS_TAKEN)
        note_failure(p, response);
    else if (p->failing)
        log_info("storage", "a member can be reached again", LOG_STR("address", p->cluster_addr));
    p->failing &= response->status != STATUS_TAKEN;
    node_turn(n);
}

static void flush(struct raft_peer *p, uint64_t now_ns)
{
    struct raft_node *n = p->owner;
    cleanup_buf struct buf body = {.max = LINK_BODY_MAX};
    struct pack out = {&body};

    peers_greet(p, &out);
    if (out.result == 0 && buf_append_slice(&body, buf_slice(&p->queue)) == 0) {
        const struct link_request request = {.cluster_addr = p->cluster_addr,
                                             .path = PATH,
                                             .body = buf_slice(&body),
                                             .timeout_ms =
                                                 (uint32_t)(2 * node_election_ns(n) / NS_PER_MS),
                                             .waits_for_handshake = true,
                                             .done = on_response,
                                             .ctx = p};
        p->call = link_send(n->link, &request);
    }
    buf_shrink(&p->queue, QUEUE_KEPT);
    p->due = false;
    p->sent_ns = now_ns;
}

void peers_flush(struct raft_node *n, uint64_t now_ns)
{
    list_for_each (it, &n->peers) {
        struct raft_peer *p = container_of(it, struct raft_peer, node);
        if ((p->queue.n || p->due) && !p->call && now_ns >= p->retry_ns)
            flush(p, now_ns);
    }
}

void peers_announce(struct raft_node *n)
{
    list_for_each (it, &n->peers)
        container_of(it, struct raft_peer, node)->due = true;
}

/* Probes the peers. A refused connection shows sooner than a timeout that the leader is gone. A
 * node without a leader also has to contact the others, or it would never learn that it was
 * removed. */
void peers_tick(struct raft_node *n, uint64_t now_ns)
{
    const struct membership *m = replica_membership(n->replica);

    for (size_t i = 0; i < m->n; i++)
        if (m->members[i].id != n->status.id)
            (void)find_or_add(n, m->members[i].id, NULL);
    list_for_each (it, &n->peers) {
        struct raft_peer *p = container_of(it, struct raft_peer, node);
        bool leader_is_silent = now_ns > n->leader_heard_ns + PROBE_TICKS * REPLICA_TICK_NS;
        if (n->status.leader != n->status.id && leader_is_silent)
            p->due |= p->id == n->status.leader || now_ns > p->sent_ns + node_election_ns(n);
        if (n->status.ready && peer_responds(p, now_ns))
            metric_observe(TIME_RAFT_CONTACT, now_ns - p->heard_ns);
        if (!membership_find(m, p->id) && !p->call && now_ns > p->heard_ns + FORGET_NS)
            peer_free(p);
    }
}

/*
 * Receiving.
 */

static int refuse(struct http_exchange *x, int status, const char *why)
{
    http_reply(x, status, "text/plain", slice_str(why));
    return status;
}

/* Handles a request from another epoch. The older side gives way, but only to a recovery that has
 * produced a leader. A peers.json that reached too few nodes therefore stops nobody else. Nor does
 * recovery mode, which serves no client. */
static int refuse_epoch(struct raft_node *n, struct http_exchange *x, const struct greeting *g)
{
    const bool is_newer = replica_membership(n->replica)->epoch > g->epoch;
    const bool serves = n->status.leader && !n->conf->recovery_mode;

    if (!is_newer && g->node.leads)
        leave(n, seal_superseded);
    return refuse(x, is_newer && serves ? STATUS_SUPERSEDED : STATUS_STRANGER,
                  "only one of the two nodes was recovered by peers.json or -recovery");
}

/* Only a leader with a lease knows for certain that a node is no member. */
int peers_admit(struct raft_node *n, struct http_exchange *x, struct unpack *u, uint64_t *ret_from)
{
    uint64_t now_ns = cluster_now_ns();
    struct greeting g;

    greeting_unpack(u, &g);
    if (u->result)
        return refuse(x, 400, "the request cannot be read");
    if (!node_runs(n))
        return refuse(x, STATUS_NOT_NOW, "that node is not running Raft at the moment");
    const struct membership *m = replica_membership(n->replica);
    if (g.cluster_id != m->cluster_id)
        return refuse(x, STATUS_STRANGER, "that node belongs to another cluster");
    if (g.epoch != m->epoch)
        return refuse_epoch(n, x, &g);
    if (g.to != n->status.id || g.from == n->status.id)
        return refuse(x, STATUS_STRANGER, "another member has that address");
    if (now_ns < n->status.lease_until_ns && !membership_find(m, g.from))
        return refuse(x, STATUS_REMOVED, "this node is no member of the cluster");
    struct raft_peer *p = find_or_add(n, g.from, g.node.cluster_addr);
    n->nodes_changed |= !p->heard_ns || p->greeting.node.leads != g.node.leads;
    if (g.needed_bytes && !p->greeting.needed_bytes)
        log_warn("storage", "this node cannot catch up until its disk has room for a snapshot",
                 LOG_STR("node_id", n->self.name), LOG_U64("needed_bytes", g.needed_bytes));
    p->greeting = g;
    p->heard_ns = now_ns;
    if (g.from == n->status.leader)
        n->leader_heard_ns = now_ns;
    replica_heard(n->replica, g.from, g.election_ticks, now_ns);
    *ret_from = g.from;
    return 0;
}

static int take_messages(struct raft_node *n, struct unpack *u, uint64_t from)
{
    struct raft_message m;
    struct slice data;
    struct arena a;
    int r = 0;

    arena_init(&a, ARENA_BYTES);
    while (r == 0 && u->rest.n) {
        struct slice bytes = unpack_bytes(u);
        r = u->result ? u->result : raft_message_decode(bytes, &a, &m, &data);
        if (r == 0)
            measure(peers_find(n, from), &m, false);
        if (r == 0)
            r = m.from == from ? replica_step(n->replica, &m, cluster_now_ns()) : ERR_MALFORMED;
        arena_reset(&a);
    }
    arena_deinit(&a);
    return r;
}

static void handle(void *node, struct http_exchange *x)
{
    struct raft_node *n = node;
    struct unpack u = {x->req->body};
    uint64_t from;

    if (peers_admit(n, x, &u, &from) != 0)
        return;
    if (take_messages(n, &u, from) == 0)
        http_reply(x, STATUS_TAKEN, NULL, SLICE_EMPTY);
    else
        refuse(x, 400, "a message cannot be read");
    node_turn(n);
}

void peers_add_route(struct raft_node *n)
{
    link_add_route(n->link, (struct link_route){PATH, handle, n});
}
