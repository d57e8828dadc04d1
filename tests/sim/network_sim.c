/* The network between simulated members. What they say is encoded and decoded as on the wire. */
#include "life.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"
#include "raft/message_wire.h"

#define MESSAGE_MAX (256u << 20)
#define NOTICE_NS   (2 * NS_PER_S) /* until a member knows that a connection is dead */

struct peers {
    struct node *node;
    struct server *server;
    struct peers_conf conf;
    char *snap_dir;
};

struct node *network_node(struct life *l, uint64_t id)
{
    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->nodes[i].id == id && l->nodes[i].member)
            return &l->nodes[i];
    return NULL;
}

bool network_connected(const struct life *l, const struct node *from, const struct node *to)
{
    return to->up && from->up && !l->cut[from->place][to->place];
}

bool network_loses(struct life *l, const struct node *from, const struct node *to)
{
    return !to || !network_connected(l, from, to) || (!l->calm && chance(l, l->weather.drop));
}

static struct peers *peers_of(struct node *n)
{
    return n->server ? n->server->peers : NULL;
}

static int open_peers(struct machine *m, struct peers_conf *conf, struct peers **ret, struct err *e)
{
    struct server *s = conf->ctx;
    struct peers *p = xcalloc(1, sizeof *p);

    p->node = box_node(m);
    p->server = s;
    p->conf = *conf;
    p->snap_dir = xstrdup(conf->snap_dir);
    p->node->id = conf->member_id;
    *ret = p;
    return 0;
}

static void stop_peers(struct peers *p, void (*done)(void *ctx), void *ctx)
{
    done(ctx);
}

static void free_peers(struct peers *p)
{
    if (p)
        free(p->snap_dir);
    free(p);
}

static void set_peer(struct peers *p, uint64_t id, char *const *urls)
{
}

static void drop_peer(struct peers *p, uint64_t id)
{
}

/* --- messages --- */

struct letter {
    size_t n;
    uint64_t cluster_id;
    char *path; /* of a snapshot's file; else NULL */
    uint8_t bytes[];
};

static void on_removed(struct life *l, struct event *e)
{
    struct peers *p = peers_of(e->node);

    p->conf.we_are_removed(p->conf.ctx);
}

void network_redial(struct life *l)
{
    for (struct node *n = l->nodes; n < l->nodes + NODES_MAX; n++)
        for (struct node *to = l->nodes; to < l->nodes + NODES_MAX; to++)
            if (node_runs(n) && !n->left && node_runs(to) && network_connected(l, n, to) &&
                cluster_removed(&to->server->cluster, n->id)) {
                event_add(l, l->now + NS_PER_MS, on_removed, n);
                break;
            }
}

static void on_lost(struct life *l, struct event *e)
{
    struct peers *p = peers_of(e->node);

    p->conf.on_unreachable(p->conf.ctx, e->a);
}

static void on_letter(struct life *l, struct event *e)
{
    struct letter *letter = e->p;
    struct peers *p = peers_of(e->node);
    struct raft_message m;
    struct slice data;
    struct arena a;

    arena_init(&a, MESSAGE_MAX);
    int r = raft_message_decode(slice_of(letter->bytes, letter->n), &a, &m, &data);
    assert(r == 0);
    struct node *from = network_node(l, m.from);
    if (p->conf.cluster_id != letter->cluster_id || m.to != p->conf.member_id) {
        life_trace(l, "%s: not for us", e->node->name);
    } else if (p->conf.is_removed(p->conf.ctx, m.from)) {
        if (from)
            event_add(l, l->now + NS_PER_MS, on_removed, from);
    } else if (letter->path) {
        l->counts->snapshots++;
        p->conf.snapshot(p->conf.ctx, &m, data, letter->path);
    } else {
        p->conf.message(p->conf.ctx, &m);
    }
    arena_deinit(&a);
}

uint64_t network_delay_ns(struct life *l)
{
    if (l->calm)
        return between(l, 50, 500) * NS_PER_US;
    uint64_t ms = chance(l, 50) ? l->weather.delay_ms * 10 : l->weather.delay_ms;
    return between(l, 50, 300 + ms * 1000) * NS_PER_US;
}

static struct letter *letter_new(struct peers *p, const struct raft_message *m, struct slice data)
{
    cleanup_buf struct buf b;

    buf_init(&b, MESSAGE_MAX);
    int r = raft_message_encode(m, data, &b);
    assert(r == 0);
    struct letter *letter = xcalloc(1, sizeof *letter + b.n);
    *letter = (struct letter){.n = b.n, .cluster_id = p->conf.cluster_id};
    memcpy(letter->bytes, b.p, b.n);
    return letter;
}

static void send_one(struct peers *p, const struct raft_message *m)
{
    struct life *l = p->node->life;
    struct node *to = network_node(l, m->to);
    bool lost = network_loses(l, p->node, to) || l->now < to->lags_until;
    /* The wire never repeats a message, and a proposal must not be: it would be done twice. */
    bool twice = !l->calm && m->type != RAFT_MSG_PROP && chance(l, l->weather.duplicate);
    unsigned copies = lost ? 0 : 1 + twice;

    check_message(p->node, m);
    for (unsigned i = 0; i < copies; i++)
        event_add(l, node_now(p->node) + network_delay_ns(l), on_letter, to)->p =
            letter_new(p, m, SLICE_EMPTY);
    if (lost && to && chance(l, 300)) /* else nobody notices */
        event_add(l, l->now + network_delay_ns(l), on_lost, p->node)->a = m->to;
}

static void send_all(struct peers *p, const struct raft_message *m, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (m[i].to)
            send_one(p, &m[i]);
}

/* --- snapshots --- */

static void on_snapshot_sent(struct life *l, struct event *e)
{
    struct peers *p = peers_of(e->node);

    p->conf.snapshot_sent(p->conf.ctx, e->a, e->b);
}

static void copy_snapshot(struct life *l, int fd, const char *path)
{
    cleanup_buf struct buf b;
    cleanup_close int out = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    buf_init(&b, 1u << 30);
    if (out < 0 || lseek(fd, 0, SEEK_SET) < 0 || file_read_fd(fd, &b) < 0 ||
        file_write_fd(out, buf_slice(&b)) < 0)
        life_fail(l, "the simulation cannot copy a snapshot: %s", strerror(errno));
}

static void send_snapshot(struct peers *p, const struct raft_message *m, struct slice v2, int fd,
                          uint64_t bytes, uint64_t sum)
{
    struct life *l = p->node->life;
    struct node *to = network_node(l, m->to);
    bool ok = to && network_connected(l, p->node, to) && peers_of(to) &&
              (l->calm || !chance(l, 4 * l->weather.drop));
    uint64_t arrives = l->now + between(l, 1, 800) * NS_PER_MS;

    if (ok) {
        struct letter *letter = letter_new(p, m, v2);
        letter->path = xasprintf("%s/%016" PRIx64 ".snap.db", peers_of(to)->snap_dir, ++l->numbers);
        copy_snapshot(l, fd, letter->path);
        event_add(l, arrives, on_letter, to)->p = letter;
    }
    struct event *e = event_add(l, arrives + NS_PER_MS, on_snapshot_sent, p->node);
    e->a = m->to;
    e->b = ok;
    close(fd);
}

/* --- questions --- */

static uint64_t active_since_ns(const struct peers *p, uint64_t id)
{
    struct life *l = p->node->life;
    const struct node *from = network_node(l, id);
    const struct clock *clock = &p->server->clock;

    if (!from || (from->up && cluster_removed(&from->server->cluster, p->conf.member_id)))
        return 0;
    uint64_t changed = l->cut_at[from->place][p->node->place];
    if (!network_connected(l, from, p->node) && l->now - changed > NOTICE_NS)
        return 0;
    return clock_mono_ns(clock) - (l->now - changed) + 1;
}

/* Now and then what a snapshot may leave out is not to be learned, as from upstream's members. */
static struct peers_question *ask(struct peers *p, uint64_t id, const char *method,
                                  const char *path, struct slice body, uint32_t timeout_ms,
                                  void (*done)(void *ctx, int status, struct slice body), void *ctx)
{
    if (strcmp(path, SNAPSHOT_BASE_PATH) == 0 && chance(p->node->life, 200))
        path = "/unknown";
    return question_ask(p->node, id, method, path, body, timeout_ms, done, ctx);
}

static int members(struct machine *m, struct tls_context *tls, const char *source, const char *url,
                   uint32_t connect_ms, struct cluster *ret, uint64_t *ret_cluster_id,
                   struct err *e)
{
    struct node *asks = box_node(m);
    struct life *l = asks->life;
    cleanup_buf struct buf text;

    buf_init(&text, CLUSTER_JSON_MAX);
    for (size_t i = 0; i < NODES_MAX; i++) {
        struct node *n = &l->nodes[i];
        if (strcmp(n->url, url) != 0 || !node_runs(n) || l->cut[asks->place][n->place])
            continue;
        /* Who is so far behind that it still waits for the last member at this address would hand
         * out that one's id. The new one would be told that it was removed, and need an operator.
         */
        const struct member *known = node_in(asks, server_cluster(n->server));
        if (asks->joins && known && known->id != asks->id && !known->client_urls[0])
            continue;
        cluster_members_write(server_cluster(n->server), &text);
        *ret_cluster_id = n->server->cluster_id;
        return cluster_members_read(buf_slice(&text), ret);
    }
    return err_set(e, ERR_UNAVAILABLE, "'%s' does not answer", url);
}

const struct network network_sim = {.open = open_peers,
                                    .stop = stop_peers,
                                    .free = free_peers,
                                    .set = set_peer,
                                    .drop = drop_peer,
                                    .send = send_all,
                                    .send_snapshot = send_snapshot,
                                    .active_since_ns = active_since_ns,
                                    .ask = ask,
                                    .ask_cancel = question_cancel,
                                    .urls_alike = urls_equal,
                                    .members = members};
