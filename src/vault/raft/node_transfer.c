/*
 * node_transfer: sends all records to a member, without a copy on this node's disk.
 *
 * A job writes them into a socket pair, from which the link reads the request's body. Its read
 * transaction keeps LMDB from reusing pages, so other writes make the store's file grow. The
 * transfer is cut off before that growth takes the space that they need.
 */
#include <poll.h>
#include <sys/socket.h>

#include "base/log.h"
#include "vault/raft/node_internal.h"
#include "vault/store/record.h"
#include "vault/store/spool.h"

#define WRITE_BYTES (256U << 10) /* Records are gathered into writes of this size. */
/* After this many bytes, the pages that were read are dropped from memory. */
#define CHECK_BYTES (4U << 20)
/* How often the store file's growth is checked while the member reads nothing. */
#define CHECK_MS 50
/* During a transfer, the store's file may grow by a quarter of the spare disk space. */
#define GROWTH_PART 4
#define TIMEOUT_MS  30000
/* How long to wait for the store to commit a batch that the log has confirmed. */
#define OWN_COMMIT_MS 5000
/* The pause after a failed transfer, since each attempt reads the whole store. */
#define FAILED_MS 5000

/* The state of one transfer, which spans two jobs. The first measures the records, and the second
 * writes them. */
struct sender {
    struct raft_node *node;
    uint64_t to, number;
    struct transfer what;
    struct buf head, pending;
    struct arena arena;
    struct store_txn *txn;
    uint64_t bytes, unchecked_bytes, file_bytes_max;
    int fds[2]; /* The ends of the socket pair for the link and for the job. */
};

struct sender_job {
    struct node_job job;
    struct sender *sender;
};

static struct sender *sender_of(struct node_job *j)
{
    return container_of(j, struct sender_job, job)->sender;
}

static void sender_free(struct sender *s)
{
    for (size_t i = 0; i < ARRAY_LEN(s->fds); i++)
        if (s->fds[i] >= 0)
            close(s->fds[i]);
    s->node->batch_senders -= s->what.batch != NULL;
    store_abort(s->txn);
    arena_deinit(&s->arena);
    buf_deinit(&s->head);
    buf_deinit(&s->pending);
    free(s);
}

static uint64_t file_bytes(const struct raft_node *n)
{
    struct store_stats stats;

    store_stats(n->cluster.store, &stats);
    return stats.bytes;
}

static int check_growth(struct sender *s)
{
    s->unchecked_bytes = 0;
    if (s->what.batch)
        return 0;
    store_drop_pages(s->node->cluster.store);
    return file_bytes(s->node) > s->file_bytes_max ? -ENOSPC : 0;
}

static int count_bytes(struct sender *s, size_t n)
{
    s->unchecked_bytes += n;
    return s->unchecked_bytes < CHECK_BYTES ? 0 : check_growth(s);
}

/*
 * Writing.
 */

/* The link closes its end when the request fails or is cancelled, which ends the wait. */
static int send_bytes(struct sender *s, struct slice bytes)
{
    struct pollfd writable = {s->fds[1], POLLOUT};
    int r = 0;

    while (r == 0 && bytes.n) {
        const ssize_t n = send(s->fds[1], bytes.p, bytes.n, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (n >= 0) {
            bytes = slice_skip(bytes, (size_t)n);
            r = count_bytes(s, (size_t)n);
        } else if (errno != EAGAIN) {
            r = -errno;
        } else if (poll(&writable, 1, CHECK_MS) == 0) {
            r = check_growth(s);
        }
    }
    return r;
}

static int send_record(void *sender, struct slice key, struct slice value)
{
    struct sender *s = sender;
    int r = batch_add(&s->pending, &(struct change){key, value});

    if (r < 0 || s->pending.n < WRITE_BYTES)
        return r;
    r = send_bytes(s, buf_slice(&s->pending));
    buf_clear(&s->pending);
    return r;
}

static int write_batch(struct node_job *j)
{
    struct sender *s = sender_of(j);
    int r = 0;

    for (struct slice rest = s->what.batch->changes; r == 0 && rest.n;) {
        const struct slice step = slice_of(rest.p, MIN(rest.n, (size_t)SPOOL_STEP_BYTES));
        r = send_bytes(s, step);
        if (s->what.batch->mapped)
            spool_drop(s->what.batch->changes, step);
        rest = slice_skip(rest, step.n);
    }
    return r;
}

static int write_store(struct node_job *j)
{
    struct sender *s = sender_of(j);
    int r = store_scan(s->txn, SLICE_EMPTY, SLICE_EMPTY, 0, send_record, s);

    store_abort(take_ptr(&s->txn));
    store_drop_pages(s->node->cluster.store);
    return r < 0 ? r : send_bytes(s, buf_slice(&s->pending));
}

/* A failure cuts the request's body short, so the request itself reports it. */
static void records_written(struct node_job *j)
{
    if (j->result == -ENOSPC)
        log_warn("storage", "a snapshot for a member was cut off, because the writes during it "
                            "would fill this node's disk; free some space, or pause the writes");
    sender_free(sender_of(j));
}

/*
 * The request.
 */

static void end_transfer(struct raft_peer *p, const char *failure)
{
    void (*ended)(struct raft_peer *p, bool ok) = p->transfer_ended;

    if (failure) {
        log_warn("storage", "cannot send a snapshot to a member",
                 LOG_STR("address", p->cluster_addr), LOG_STR("error", failure));
        p->transfer_retry_ns = cluster_now_ns() + FAILED_MS * NS_PER_MS;
    }
    p->transfer_call = NULL;
    p->transfer_ended = NULL;
    ended(p, !failure);
}

static void on_response(void *peer, const struct link_response *response)
{
    struct raft_peer *p = peer;
    cleanup_free char *refusal = xasprintf("%.*s", SLICE_ARG(response->body));

    end_transfer(p, response->status == 204 ? NULL
                    : response->status < 0  ? response->why
                                            : refusal);
    node_turn(p->owner);
}

static int await_batch(struct store *s, uint64_t index)
{
    struct log_position at;

    for (unsigned ms = 0; ms < OWN_COMMIT_MS; ms++) {
        int r = store_position(s, &at);
        if (r < 0 || at.index >= index)
            return r;
        poll(NULL, 0, 1);
    }
    return -ETIMEDOUT;
}

static int measure_record(void *sender, struct slice key, struct slice value)
{
    struct sender *s = sender;

    s->bytes += RECORD_HEAD_BYTES + key.n + value.n;
    return count_bytes(s, key.n + value.n);
}

static int measure_store(struct sender *s, struct log_position *ret)
{
    struct store *store = s->node->cluster.store;
    int r = await_batch(store, s->what.batch_index);

    s->file_bytes_max = file_bytes(s->node) + disk_spare_bytes(s->node) / GROWTH_PART;
    if (r == 0)
        r = store_begin(store, &s->arena, &s->txn);
    if (r == 0)
        r = store_txn_position(s->txn, ret);
    return r < 0 ? r : store_scan(s->txn, SLICE_EMPTY, SLICE_EMPTY, 0, measure_record, s);
}

static int prepare(struct node_job *j)
{
    struct sender *s = sender_of(j);
    const struct batch *b = s->what.batch;
    struct log_position at = b ? b->position : (struct log_position){0};

    s->bytes = b ? b->changes.n : 0;
    struct pack head = {&s->head, b ? 0 : measure_store(s, &at)};
    pack_u64(&head, at.index);
    pack_u64(&head, at.id);
    if (head.result == 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, s->fds) < 0)
        head.result = -errno;
    return head.result < 0 ? err_set(&j->e, head.result, "read the store") : 0;
}

static void start_job(struct sender *s, int (*run)(struct node_job *j),
                      void (*done)(struct node_job *j))
{
    struct sender_job *job = node_job_new(s->node, sizeof *job, run, done);

    job->sender = s;
}

static void prepared(struct node_job *j)
{
    struct sender *s = sender_of(j);
    struct raft_peer *p = peers_find(j->node, s->to);
    const bool is_wanted = p && p->transfer_ended && p->transfers == s->number;

    if (is_wanted && j->result == 0) {
        const struct link_request request = {.cluster_addr = p->cluster_addr,
                                             .path = s->what.path,
                                             .body = buf_slice(&s->head),
                                             .file = s->bytes ? take_fd(&s->fds[0]) : -1,
                                             .file_bytes = s->bytes,
                                             .timeout_ms = TIMEOUT_MS + s->what.work_ms,
                                             .waits_for_handshake = true,
                                             .done = on_response,
                                             .ctx = p};
        log_info("storage", "sending a snapshot to a member", LOG_STR("address", p->cluster_addr),
                 LOG_U64("bytes", s->bytes));
        p->transfer_call = link_send(j->node->link, &request);
    }
    if (is_wanted && p->transfer_call) {
        start_job(s, s->what.batch ? write_batch : write_store, records_written);
        return;
    }
    if (is_wanted)
        end_transfer(p, j->result < 0 ? j->e.msg : "this node is sealed");
    sender_free(s);
}

void transfer_start(struct raft_peer *p, const struct transfer *t, struct slice fields)
{
    struct sender *s = xmalloc(sizeof *s);

    assert(!p->transfer_ended);
    *s = (struct sender){
        .node = p->owner, .to = p->id, .number = ++p->transfers, .what = *t, .fds = {-1, -1}};
    buf_init(&s->head, TRANSFER_HEAD_BYTES);
    buf_init(&s->pending, WRITE_BYTES + LINK_BODY_MAX);
    arena_init(&s->arena, REQUEST_ARENA_BYTES);
    struct pack head = {&s->head};
    peers_greet(p, &head);
    int r = head.result ?: buf_append_slice(&s->head, fields);
    assert(r == 0);
    p->owner->batch_senders += t->batch != NULL;
    p->transfer_ended = t->ended;
    start_job(s, prepare, prepared);
}

void transfer_cancel(struct raft_peer *p, const char *why)
{
    if (!p->transfer_ended)
        return;
    link_cancel(p->transfer_call);
    end_transfer(p, why);
}

/* Each greeting reports the member's free space, so waiting until it has room for the snapshot
 * costs nothing. */
bool transfer_may_start(struct raft_peer *p, uint64_t now_ns)
{
    struct store_stats stats;

    if (p->transfer_ended || now_ns < p->transfer_retry_ns)
        return false;
    store_stats(p->owner->cluster.store, &stats);
    /* A member that cannot build a new store file needs twice the space, since it keeps the
     * received copy until it has stored all of it. */
    const uint64_t needed = stats.used_bytes * (p->greeting.can_stage ? 1 : 2) + SPOOL_MARGIN_BYTES;
    const bool fits = !p->heard_ns || p->greeting.free_bytes >= needed;
    const struct cluster_member *m = membership_find(replica_membership(p->owner->replica), p->id);
    if (!fits && !p->needed_bytes)
        log_warn("storage", "a member has no room for a snapshot, and gets it once it has",
                 LOG_STR("node_id", m ? m->name : ""), LOG_U64("needed_bytes", needed),
                 LOG_U64("free_bytes", p->greeting.free_bytes));
    p->needed_bytes = fits ? 0 : needed;
    return fits;
}
