/* The first start of a member: which cluster it belongs to, and which of its members it is. Either
 * all are told the same list and begin a cluster together, or a running one is asked. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "etcd/peer/peer_check.h"
#include "http-client/http_client.h"

#define JOIN_MS 5000 /* a member has so long to say who belongs to the cluster */
#define BEGIN_MS                                                                                   \
    1000 /* to connect where none is expected to run yet: upstream's bootstrap timeout             \
          */

/* One question: who belongs to the cluster? */
struct question {
    bool done;
    int r;
    uint64_t cluster_id;
    struct buf body;
    char why[200];
};

static void on_head(struct http_call *call, const struct http1_answer *a)
{
    struct question *q = http_call_user(call);

    q->r = a->status == 200 ? 0 : ERR_UNAVAILABLE;
    for (size_t i = 0; i < a->nheaders; i++)
        if (http_token_is(a->headers[i].name, "x-etcd-cluster-id") &&
            peer_id_parse(a->headers[i].value, &q->cluster_id) < 0)
            q->r = ERR_MALFORMED;
}

static void on_piece(struct http_call *call, struct slice piece)
{
    struct question *q = http_call_user(call);

    if (buf_append_slice(&q->body, piece) < 0)
        q->r = ERR_MALFORMED;
}

static void on_done(struct http_call *call, int r, const char *why)
{
    struct question *q = http_call_user(call);

    q->done = true;
    if (r < 0)
        q->r = r;
    snprintf(q->why, sizeof q->why, "%s",
             r < 0      ? why
             : q->r < 0 ? "the answer is no list of members"
                        : "");
}

static void on_stopped(void *ctx)
{
    *(bool *)ctx = true;
}

int server_ask_members(struct machine *m, struct tls_context *tls, const char *source,
                       const char *url, uint32_t connect_ms, struct cluster *ret,
                       uint64_t *ret_cluster_id, struct err *e)
{
    struct http_client *client = http_client_new(
        &(struct http_client_conf){.loop = machine_uv_loop(m), .tls = tls, .source = source});
    cleanup_free char *page = xasprintf("%s/members", url);
    struct question q = {.r = ERR_UNAVAILABLE};
    struct http_ask ask = {.method = "GET",
                           .url = page,
                           .connect_ms = connect_ms,
                           .head_ms = JOIN_MS,
                           .silence_ms = JOIN_MS,
                           .on_head = on_head,
                           .on_piece = on_piece,
                           .on_done = on_done,
                           .user = &q};
    bool stopped = false;

    buf_init(&q.body, CLUSTER_JSON_MAX);
    http_client_ask(client, &ask);
    while (!q.done)
        m->turn(m);
    http_client_stop(client, on_stopped, &stopped);
    while (!stopped)
        m->turn(m);
    http_client_free(client);
    if (q.r == 0 && (!q.cluster_id || cluster_members_read(buf_slice(&q.body), ret) < 0))
        q.r = ERR_MALFORMED;
    buf_deinit(&q.body);
    *ret_cluster_id = q.cluster_id;
    return q.r == 0 ? 0
                    : err_set(e, q.r, "ask '%s' who belongs to the cluster: %s", page,
                              q.why[0] ? q.why : "the answer is no list of members");
}

/* DNS is asked only when no member has these very URLs. NULL: none is there. */
static const struct member *member_at(const struct server *s, const struct cluster *c,
                                      char *const *urls)
{
    for (size_t i = 0; i < c->n; i++)
        if (urls_equal(c->members[i].peer_urls, urls))
            return &c->members[i];
    for (size_t i = 0; i < c->n; i++)
        if (s->network->urls_alike(c->members[i].peer_urls, urls))
            return &c->members[i];
    return NULL;
}

/* Who has told the cluster its client URLs has had a log. Without it, it could vote twice in a term
 * or help to elect a leader that lacks what was acknowledged (dissertation 3.8). */
static int check_new(const struct member *m, struct err *e)
{
    if (!m || !m->client_urls[0])
        return 0;
    return err_set(
        e, ERR_CONFIG,
        "member %" PRIx64 " has already been bootstrapped, but its data are not here: give "
        "its --data-dir, or 'etcdctl member remove' it, 'etcdctl member add' it again and "
        "start with --initial-cluster-state existing",
        m->id);
}

/* Which of the members in s->met we are. */
static int match(struct server *s, const struct cluster *list, const struct member *self,
                 struct err *e)
{
    if (s->met.n != list->n)
        return err_set(e, ERR_CONFIG,
                       "member count is unequal: the running cluster has %zu members, but "
                       "--initial-cluster names %zu: add "
                       "this one first ('etcdctl member add'), then give the list it prints",
                       s->met.n, list->n);
    for (const struct member *m = s->met.members; m < s->met.members + s->met.n; m++)
        if (!member_at(s, list, m->peer_urls))
            return err_set(e, ERR_CONFIG,
                           "the running cluster has a member at %s, which --initial-cluster does "
                           "not name: give the list that 'etcdctl member add' printed",
                           m->peer_urls[0] ? m->peer_urls[0] : "no URL");
    const struct member *known = member_at(s, &s->met, self->peer_urls);
    if (!known)
        return err_set(
            e, ERR_CONFIG,
            "no member of the running cluster has the URLs of --initial-advertise-peer-urls");
    s->member_id = known->id;
    return check_new(known, e);
}

static int join_at(struct server *s, const char *url, const struct cluster *list,
                   const struct member *self, struct err *e)
{
    int r = s->network->members(s->machine, s->peer_tls, s->conf->peer_source, url, JOIN_MS,
                                &s->met, &s->cluster_id, e);

    if (r == 0 && s->met.n == 0) /* it joined a moment ago, and has heard nothing yet */
        r = err_set(e, ERR_UNAVAILABLE, "'%s' does not know yet who belongs to the cluster", url);
    if (r == 0)
        r = match(s, list, self, e);
    if (r < 0)
        cluster_deinit(&s->met);
    return r;
}

/* The first answer that fits counts, for a member may not have heard of us yet. One that does not
 * fit says more than none. We know the others' URLs until the log tells us more. */
static int join(struct server *s, const struct cluster *list, const struct member *self,
                struct err *e)
{
    int r = 0;

    for (const struct member *m = list->members; m < list->members + list->n; m++)
        for (char **u = m->peer_urls; m != self && *u; u++) {
            struct err why = {0};
            int code = join_at(s, *u, list, self, &why);
            if (code == 0) {
                *e = why;
                log_info("etcdserver", "joining a running cluster",
                         LOG_HEX("cluster-id", s->cluster_id),
                         LOG_HEX("local-member-id", s->member_id), LOG_U64("members", s->met.n));
                return 0;
            }
            if (r != ERR_CONFIG) {
                r = code;
                *e = why;
            }
        }
    return r < 0 ? r
                 : err_set(e, ERR_CONFIG,
                           "--initial-cluster-state existing joins a running cluster, but "
                           "--initial-cluster names no other member to ask");
}

/* A running cluster that does not list one of its first members has removed it. */
static int check_founder(const struct cluster *running, uint64_t id, struct err *e)
{
    const struct member *m = cluster_member(running, id);

    if (m || running->n == 0)
        return check_new(m, e);
    return err_set(e, ERR_CONFIG,
                   "the cluster of --initial-cluster is running, and has removed member %" PRIx64
                   ". To join it, 'etcdctl member add' this member unless that is done, and start "
                   "it with the list that this prints and --initial-cluster-state existing",
                   id);
}

/* A member that was added has no name until it has joined. */
static int check_not_added(const struct server *s, const struct cluster *other, struct err *e)
{
    const struct member *m = member_at(s, other, s->conf->initial_advertise_peer_urls);

    if (!m || *m->name)
        return 0;
    return err_set(e, ERR_CONFIG,
                   "this member was added to a running cluster as %" PRIx64
                   ", but its settings would found a new one: start it with the list that 'etcdctl "
                   "member add' printed and --initial-cluster-state existing",
                   m->id);
}

/* The cluster that we are told to begin may run already, and know us. */
static int check_not_begun(struct server *s, const struct cluster *list, struct err *e)
{
    for (const struct member *m = list->members; m < list->members + list->n; m++) {
        struct cluster running = {0};
        uint64_t id;
        if (m->id == s->member_id ||
            s->network->members(s->machine, s->peer_tls, s->conf->peer_source, m->peer_urls[0],
                                BEGIN_MS, &running, &id, NULL) < 0)
            continue;
        int r = id == s->cluster_id ? check_founder(&running, s->member_id, e)
                                    : check_not_added(s, &running, e);
        cluster_deinit(&running);
        if (r < 0 || id == s->cluster_id)
            return r;
    }
    return 0;
}

/* Once the list is in the log, a URL that leads nowhere could not be corrected without a quorum. */
static int check_urls(const struct cluster *list, struct err *e)
{
    for (size_t i = 0; i < list->n && list->n > 1; i++)
        for (char **u = list->members[i].peer_urls; *u; u++)
            if (etcd_peer_url_check(*u, e) < 0)
                return err_wrap(e, ERR_CONFIG, "--initial-cluster");
    return 0;
}

int server_find_cluster(struct server *s, struct cluster *ret, struct err *e)
{
    const struct etcd_conf *c = s->conf;
    struct cluster_told told = {c->name, c->initial_advertise_peer_urls, c->initial_cluster,
                                c->initial_cluster_token, s->network->urls_alike};
    cleanup_free char *found = NULL, *own = NULL, *token = NULL;
    struct member *self;

    /* Discovery takes these away once it has the list. Without that we would begin alone. */
    if ((c->discovery && *c->discovery) || (c->discovery_token && *c->discovery_token))
        return err_set(e, ERR_CONFIG,
                       "the first start in '%s' was cut off before the members were written down: "
                       "empty that directory, and they are discovered again",
                       c->data_dir);
    int r = c->discovery_srv ? server_ask_dns(c, &found, &own, e) : 0;
    char *urls[] = {own, NULL};

    if (found) {
        told.list = found;
        told.peer_urls = urls;
    }
    if (c->random_token)
        told.token = token = xasprintf("%" PRIx64, s->machine->random(s->machine));
    if (r == 0)
        r = cluster_begin(&told, ret, &self, e);
    if (r < 0)
        return r;
    s->member_id = self->id;
    s->cluster_id = cluster_first_id(ret);
    if (!etcd_conf_joins(c))
        return check_urls(ret, e) ?: check_not_begun(s, ret, e);
    r = join(s, ret, self, e);
    cluster_deinit(ret);
    return r;
}
