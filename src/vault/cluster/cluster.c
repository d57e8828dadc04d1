/* cluster: opens the log, appends to it, and tells requests what this node may do. */
#include <poll.h>
#include <sys/eventfd.h>

#include "base/log.h"
#include "vault/cluster/cluster_internal.h"

#define OPEN_RETRY_MS 200
#define LOG_AGAIN_NS  (60 * NS_PER_S)

uint64_t cluster_now_ns(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* A renewal that gets no response must leave time for another at the next endpoint. */
uint64_t cluster_keeper_timeout_ns(const struct cluster_conf *conf)
{
    return MIN((uint64_t)conf->request_timeout_s * NS_PER_S,
               (uint64_t)conf->lock_timeout_s * NS_PER_S / 4);
}

void cluster_wake(struct cluster *c)
{
    (void)eventfd_write(c->wake_fd, 1);
}

void cluster_wait(struct cluster *c, bool (*done)(const struct cluster *c, uint64_t arg),
                  uint64_t arg)
{
    uint64_t end_ns = clock_mono_ns(&clock_system) + CLUSTER_WAIT_MS * NS_PER_MS;
    const struct timespec end = {(time_t)(end_ns / NS_PER_S), (long)(end_ns % NS_PER_S)};

    while (!done(c, arg) &&
           pthread_cond_clockwait(&c->changed, &c->mutex, CLOCK_MONOTONIC, &end) == 0)
        continue;
}

/*
 * What this node may do.
 */

static bool leads(const struct cluster *c)
{
    return c->lock_revision && cluster_now_ns() < c->lease_until_ns;
}

static bool is_active(const struct cluster *c)
{
    return c->role == ROLE_ACTIVE && !c->must_resign && leads(c);
}

bool cluster_leads(struct cluster *c)
{
    if (!c)
        return true;
    pthread_mutex_lock(&c->mutex);
    bool yes = leads(c);
    pthread_mutex_unlock(&c->mutex);
    return yes;
}

bool cluster_enter(struct cluster *c)
{
    if (!c)
        return true;
    pthread_mutex_lock(&c->mutex);
    bool yes = is_active(c);
    c->requests += yes;
    pthread_mutex_unlock(&c->mutex);
    return yes;
}

void cluster_leave(struct cluster *c)
{
    if (!c)
        return;
    pthread_mutex_lock(&c->mutex);
    assert(c->requests);
    if (--c->requests == 0 && c->role == ROLE_HANDING_OVER)
        pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->mutex);
}

static void resign_soon(struct cluster *c, bool steps_down)
{
    pthread_mutex_lock(&c->mutex);
    c->must_resign = true;
    c->stepping_down |= steps_down;
    pthread_mutex_unlock(&c->mutex);
    cluster_wake(c);
}

void cluster_unsealed(struct cluster *c)
{
    if (c)
        cluster_wake(c);
}

void cluster_sealed(struct cluster *c)
{
    if (c)
        resign_soon(c, false);
}

void cluster_step_down(struct cluster *c)
{
    if (c->conf->ha_enabled)
        resign_soon(c, true);
}

/* This node counts only while it serves, so that no client is sent here in a circle. */
static const struct cluster_node *leader_of(const struct cluster *c)
{
    for (size_t i = 0; i < c->nnodes; i++)
        if (c->nodes[i].is_self ? is_active(c) : c->nodes[i].has_lock && !is_active(c))
            return &c->nodes[i];
    return NULL;
}

void cluster_status(struct cluster *c, struct cluster_status *ret)
{
    pthread_mutex_lock(&c->mutex);
    const struct cluster_node *leader = leader_of(c);
    *ret = (struct cluster_status){
        .ha_enabled = c->conf->ha_enabled,
        .active = leader && leader->is_self,
        .connected = cluster_now_ns() < c->heard_ns + (uint64_t)c->conf->lock_timeout_s * NS_PER_S,
    };
    if (leader)
        ret->leader = *leader;
    if (ret->active)
        ret->active_since_ns = c->active_since_wall_ns;
    pthread_mutex_unlock(&c->mutex);
}

struct cluster_node *cluster_nodes(struct cluster *c, struct arena *a, size_t *ret_n)
{
    pthread_mutex_lock(&c->mutex);
    struct cluster_node *copy = arena_alloc(a, (c->nnodes + 1) * sizeof *copy);
    *ret_n = copy ? c->nnodes : 0;
    for (size_t i = 0; i < *ret_n; i++)
        copy[i] = c->nodes[i];
    pthread_mutex_unlock(&c->mutex);
    return copy;
}

/* While etcd is away there is nothing to wait for. */
static void wait_as_request(struct cluster *c, bool (*done)(const struct cluster *c, uint64_t arg),
                            uint64_t arg)
{
    if (c->round_failed || c->waiters == CLUSTER_WAITERS_MAX)
        return;
    c->waiters++;
    cluster_wait(c, done, arg);
    c->waiters--;
}

static bool has_leader(const struct cluster *c, uint64_t unused)
{
    return leader_of(c);
}

void cluster_wait_for_leader(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    wait_as_request(c, has_leader, 0);
    pthread_mutex_unlock(&c->mutex);
}

static bool has_ended(const struct cluster *c, uint64_t round)
{
    return c->rounds_ended >= round;
}

void cluster_catch_up(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    cluster_wake(c);
    wait_as_request(c, has_ended, c->rounds_begun + 1);
    pthread_mutex_unlock(&c->mutex);
}

/*
 * The store's log.
 */

static int append(struct store_log *log, const struct batch *b, bool without_leader)
{
    struct cluster *c = container_of(log, struct cluster, log);
    uint64_t patience_ns = (uint64_t)c->conf->request_timeout_s * NS_PER_S * 3 / 2;
    struct err e = {0};

    pthread_mutex_lock(&c->mutex);
    int64_t lock_revision = leads(c) ? c->lock_revision : 0;
    pthread_mutex_unlock(&c->mutex);
    if (!lock_revision && !without_leader)
        return ERR_NOT_LEADER;
    int r = etcd_log_append(&c->writer, b, lock_revision, patience_ns, &e);
    if (r == 0) {
        compaction_count(c, b->changes.n);
        return 0;
    }
    if (r != -EAGAIN || lock_revision)
        log_error("storage", "a write to etcd failed", LOG_STR("error", e.msg));
    /* The log may end elsewhere because etcd was restored, or an unconfirmed write has arrived. */
    if (lock_revision && (r == -EAGAIN || r == ERR_NOT_LEADER)) {
        resign_soon(c, false);
        return ERR_NOT_LEADER;
    }
    if (r == -EAGAIN)
        cluster_wake(c);
    return r;
}

/* Reads must not deny a write that the log has or may still get. The end of the lease settles the
 * matter, and whoever wins the lock next has the whole log. */
static void unconfirmed(struct store_log *log)
{
    resign_soon(container_of(log, struct cluster, log), false);
}

/*
 * Opening and closing.
 */

/* An empty log beside the keys of HashiCorp Vault would report "not initialized", and a script that
 * then initializes it would overwrite the key shares that it had saved for those keys. */
static int refuse_foreign(struct cluster *c, struct err *e)
{
    cleanup_range Etcdserverpb__RangeResponse *found = NULL;
    int r = etcd_get(&c->reader, "core/keyring", NULL, &found, e);

    if (r < 0 || !found->n_kvs)
        return r;
    return err_say(e, ERR_FORMAT,
                   "etcd holds the storage of HashiCorp Vault below %s, which this server cannot "
                   "open; keep it and its key shares, give this server another path, and take the "
                   "data over with vault operator import",
                   c->conf->prefix);
}

static int count_entry(void *ctx, const struct log_entry *entry, bool is_snapshot)
{
    if (!is_snapshot)
        compaction_count(ctx, entry->bytes);
    return 0;
}

static int load(struct cluster *c, struct err *e)
{
    const struct log_follower follower = {&c->reader, c->store, count_entry, c};
    cleanup_state struct etcd_state state = {0};
    struct log_position at;
    int r = store_position(c->store, &at);

    if (r == 0)
        r = etcd_state_read(&c->reader, &state, e);
    if (r < 0)
        return r;
    c->was_locked = state.lock_revision;
    c->heard_ns = cluster_now_ns();
    compaction_observe(c, &state);
    r = state.last.index ? 0 : refuse_foreign(c, e);
    return r < 0 ? r : etcd_log_follow(&follower, at, &state, e);
}

static int load_patiently(struct cluster *c, bool patient, struct err *e)
{
    uint64_t log_ns = 0;
    int r;

    while ((r = load(c, e)) == -EAGAIN || (patient && etcd_is_away(r))) {
        if (r != -EAGAIN && cluster_now_ns() >= log_ns) {
            log_warn("storage", "waiting for etcd", LOG_STR("error", e->msg));
            log_ns = cluster_now_ns() + LOG_AGAIN_NS;
        }
        poll(NULL, 0, OPEN_RETRY_MS);
    }
    if (r == 0)
        *e = (struct err){0};
    return r;
}

int cluster_open(const struct cluster_conf *conf, struct store *s, bool patient,
                 struct cluster **ret, struct err *e)
{
    uint64_t timeout_ns = (uint64_t)conf->request_timeout_s * NS_PER_S;
    struct cluster *c = xcalloc(1, sizeof *c);

    c->log = (struct store_log){append, unconfirmed};
    c->conf = conf;
    c->store = s;
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->changed, NULL);
    store_set_log(s, &c->log);
    c->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int r = c->wake_fd < 0 ? err_set(e, -errno, "make an eventfd") : 0;
    if (r == 0)
        r = etcd_open(&c->writer, conf, timeout_ns, e);
    if (r == 0)
        r = etcd_open(&c->reader, conf, timeout_ns, e);
    if (r == 0)
        r = etcd_open(&c->keeper, conf, cluster_keeper_timeout_ns(conf), e);
    if (r == 0)
        r = load_patiently(c, patient, e);
    if (r < 0)
        cluster_free(take_ptr(&c));
    *ret = c;
    return r;
}

bool cluster_was_locked(const struct cluster *c)
{
    return c->was_locked;
}

void cluster_free(struct cluster *c)
{
    if (!c)
        return;
    assert(!c->has_thread);
    etcd_close(&c->writer);
    etcd_close(&c->reader);
    etcd_close(&c->keeper);
    if (c->wake_fd >= 0)
        close(c->wake_fd);
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->mutex);
    free(c->nodes);
    free(c);
}
