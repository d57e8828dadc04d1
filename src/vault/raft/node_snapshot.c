/*
 * node_snapshot: a copy of the store for a member that is new or far behind. Both sides keep it in
 * a temporary file, so that a slow line holds neither memory nor the store's old pages.
 */
#include <poll.h>
#include <sys/mman.h>

#include "base/file.h"
#include "base/log.h"
#include "raft/message_wire.h"
#include "vault/core/scratch.h"
#include "vault/core/upload.h"
#include "vault/raft/node_internal.h"

#define PATH          "/raft/snapshot"
#define HEAD_BYTES    (128U << 10) /* The members are in it twice, and take 1 KiB each at most. */
#define WRITE_BYTES   (256U << 10) /* Records are gathered into writes of this size. */
#define DROP_BYTES    (4U << 20)   /* After so many, the pages that were read leave the process. */
#define TIMEOUT_MS    30000
#define OWN_COMMIT_MS 5000 /* For the store to commit a batch that the log has confirmed. */
#define FAILED_MS     5000 /* Each attempt copies the whole store, so they are spaced. */

/*
 * Sending.
 */

struct copy_job {
    struct node_job job;
    uint64_t to, batch_index;
    struct buf head, records;
    int file;
    uint64_t bytes;
};

static int write_records(struct copy_job *c)
{
    int r = file_write_fd(c->file, buf_slice(&c->records));

    if (c->bytes / DROP_BYTES != (c->bytes + c->records.n) / DROP_BYTES)
        store_drop_pages(c->job.node->cluster.store);
    c->bytes += c->records.n;
    buf_clear(&c->records);
    return r;
}

static int add_record(void *copy, struct slice key, struct slice value)
{
    struct copy_job *c = copy;
    int r = batch_add(&c->records, &(struct change){key, value});

    return r < 0 || c->records.n < WRITE_BYTES ? r : write_records(c);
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

/* A copy that fills the disk would stop the leader's own log. It is smaller than the store's file.
 */
static bool has_room_for_copy(struct raft_node *n)
{
    struct store_stats stats;

    store_stats(n->cluster.store, &stats);
    pthread_mutex_lock(&n->cluster.mutex);
    bool has_room = n->free_bytes > stats.bytes + WAL_SEGMENT_BYTES;
    pthread_mutex_unlock(&n->cluster.mutex);
    return has_room;
}

static int copy_store(struct node_job *j)
{
    struct copy_job *c = container_of(j, struct copy_job, job);
    struct store *s = j->node->cluster.store;
    struct log_position at = {0};
    struct store_txn *t = NULL;
    struct arena a;

    c->file = has_room_for_copy(j->node)
                  ? scratch_file(j->node->conf->dir, &j->e)
                  : err_say(&j->e, -ENOSPC, "the disk has no room for a copy of the store");
    if (c->file < 0)
        return c->file;
    arena_init(&a, REQUEST_ARENA_BYTES);
    int r = await_batch(s, c->batch_index);
    if (r == 0)
        r = store_begin(s, &a, &t);
    if (r == 0)
        r = store_txn_position(t, &at);
    if (r == 0)
        r = store_scan(t, SLICE_EMPTY, SLICE_EMPTY, 0, add_record, c);
    store_abort(t);
    arena_deinit(&a);
    store_drop_pages(s);
    if (r == 0)
        r = write_records(c);
    if (r == 0 && lseek(c->file, 0, SEEK_SET) < 0)
        r = -errno;
    struct pack head = {&c->head, r};
    pack_u64(&head, at.index);
    pack_u64(&head, at.id);
    return head.result < 0 ? err_set(&j->e, head.result, "copy the store") : 0;
}

static void sending_ended(struct raft_peer *p, const char *failure)
{
    if (failure) {
        log_warn("storage", "cannot send a snapshot to a member, and will try again",
                 LOG_STR("address", p->cluster_addr), LOG_STR("error", failure));
        p->snapshot_retry_ns = cluster_now_ns() + FAILED_MS * NS_PER_MS;
    }
    p->sends_snapshot = false;
    replica_snapshot_sent(p->owner->replica, p->id, !failure);
}

static void on_response(void *peer, const struct link_response *response)
{
    struct raft_peer *p = peer;
    cleanup_free char *refusal = xasprintf("%.*s", SLICE_ARG(response->body));

    p->snapshot_call = NULL;
    sending_ended(p, response->status == 204 ? NULL
                     : response->status < 0  ? response->why
                                             : refusal);
    node_turn(p->owner);
}

static void store_copied(struct node_job *j)
{
    struct copy_job *c = container_of(j, struct copy_job, job);
    struct raft_peer *p = peers_find(j->node, c->to);
    cleanup_close int file = c->file;

    if (p && j->result == 0) {
        const struct link_request request = {.cluster_addr = p->cluster_addr,
                                             .path = PATH,
                                             .body = buf_slice(&c->head),
                                             .file = c->bytes ? take_fd(&file) : -1,
                                             .file_bytes = c->bytes,
                                             .timeout_ms = TIMEOUT_MS,
                                             .done = on_response,
                                             .ctx = p};
        log_info("storage", "sending a snapshot to a member", LOG_STR("address", p->cluster_addr),
                 LOG_U64("bytes", c->bytes));
        link_cancel(p->snapshot_call);
        p->snapshot_call = link_send(j->node->link, &request);
    }
    if (p && !p->snapshot_call)
        sending_ended(p, j->result < 0 ? j->e.msg : "this node is sealed");
    buf_deinit(&c->head);
    buf_deinit(&c->records);
}

/* While an earlier one is under way, its end is reported for this one too. */
void snapshot_send(void *node, const struct raft_message *m, const struct checkpoint *c)
{
    struct raft_node *n = node;
    struct raft_peer *p = peers_find(n, m->to);
    cleanup_buf struct buf message = {.max = HEAD_BYTES};

    if (!p || p->sends_snapshot)
        return;
    p->sends_snapshot = true;
    if (cluster_now_ns() < p->snapshot_retry_ns) {
        p->snapshot_refused = true;
        return;
    }
    struct copy_job *job = node_job_new(n, sizeof *job, copy_store, store_copied);
    job->to = m->to;
    job->batch_index = c->batch_index;
    buf_init(&job->head, HEAD_BYTES);
    buf_init(&job->records, WRITE_BYTES + LINK_BODY_MAX);
    struct pack head = {&job->head, raft_message_encode(m, SLICE_EMPTY, &message)};
    peers_greet(p, &head);
    pack_bytes(&head, buf_slice(&message));
    checkpoint_pack(&head, c);
    assert(head.result == 0);
}

void snapshot_tick(struct raft_node *n, uint64_t now_ns)
{
    list_for_each (it, &n->peers) {
        struct raft_peer *p = container_of(it, struct raft_peer, node);
        if (!p->snapshot_refused || now_ns < p->snapshot_retry_ns)
            continue;
        p->snapshot_refused = p->sends_snapshot = false;
        replica_snapshot_sent(n->replica, p->id, false);
    }
}

/*
 * Receiving.
 */

static void unmap(struct slice *file)
{
    if (file->n)
        munmap((void *)(uintptr_t)file->p, file->n);
    *file = SLICE_EMPTY;
}

void snapshot_drop(struct raft_node *n)
{
    unmap(&n->incoming.file);
}

static struct slice map_body(struct http_sink *sink)
{
    cleanup_close int fd = sink ? upload_file(sink) : -1;
    struct slice body;

    return fd >= 0 && scratch_map(fd, &body) == 0 ? body : SLICE_EMPTY;
}

/* Returns as replica_snapshot does. */
static int offer(struct raft_node *n, struct unpack *u, uint64_t from, struct batch *ret)
{
    cleanup_free struct checkpoint *c = xmalloc(sizeof *c);
    struct slice bytes = unpack_bytes(u), data;
    struct raft_message m;
    struct arena a;

    checkpoint_unpack(u, c);
    *ret = (struct batch){.replaces = true, .mapped = true};
    ret->position.index = unpack_u64(u);
    ret->position.id = unpack_u64(u);
    ret->changes = u->rest;
    arena_init(&a, HEAD_BYTES);
    bool readable = !u->result && raft_message_decode(bytes, &a, &m, &data) == 0 && m.from == from;
    int r = readable ? replica_snapshot(n->replica, &m, c, cluster_now_ns()) : ERR_MALFORMED;
    arena_deinit(&a);
    return r;
}

static void handle(void *node, struct http_exchange *x)
{
    struct raft_node *n = node;
    __attribute__((cleanup(unmap))) struct slice file = map_body(x->req->sink);
    struct unpack u = {file};
    struct batch batch;
    uint64_t from;

    if (!file.n) {
        http_reply(x, 507, "text/plain", SLICE_LIT("that node cannot keep it in a file"));
        return;
    }
    if (peers_admit(n, x, &u, &from) != 0)
        return;
    int r = offer(n, &u, from, &batch);
    if (r == 1) {
        n->incoming = (struct incoming_snapshot){file, batch};
        file.n = 0;
    }
    if (r >= 0)
        http_reply(x, 204, NULL, SLICE_EMPTY);
    else
        http_reply(
            x, r == -EBUSY ? 503 : 400, "text/plain",
            slice_str(r == -EBUSY ? "that node is installing another" : "it cannot be read"));
    node_turn(n);
}

struct install_job {
    struct node_job job;
    struct checkpoint checkpoint;
};

static int install(struct node_job *j)
{
    struct vault *v = j->node->cluster.vault;
    int r = store_apply(v->store, &j->node->incoming.batch);

    store_drop_pages(v->store);
    if (r < 0)
        return disk_apply_failed(&j->e, r);
    r = checkpoint_store(v->store, &container_of(j, struct install_job, job)->checkpoint, &j->e);
    return r < 0 ? r : vault_follow_keys(v, &j->e);
}

static void installed(struct node_job *j)
{
    struct raft_node *n = j->node;

    if (j->result < 0)
        node_fail(n, j->e.msg[0] ? j->e.msg : err_text(j->result));
    else
        log_info("storage", "installed a snapshot from the leader",
                 LOG_U64("bytes", n->incoming.batch.changes.n));
    snapshot_drop(n);
    if (node_runs(n))
        replica_installed(n->replica);
}

void snapshot_install(void *node, const struct checkpoint *c)
{
    struct install_job *job = node_job_new(node, sizeof *job, install, installed);

    job->checkpoint = *c;
}

static struct http_sink *new_sink(void *node)
{
    const struct raft_node *n = node;

    return upload_new(n->conf->dir, STORE_MAP_DEFAULT);
}

void snapshot_add_route(struct raft_node *n)
{
    link_add_route(n->link, (struct link_route){PATH, handle, n, new_sink});
}
