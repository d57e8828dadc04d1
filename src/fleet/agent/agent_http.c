/* The agent's requests: refused or served on the event loop, or handed to a queue's thread. */
#include "fleet/agent/agent_internal.h"

#include <malloc.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/version.h"
#include "fleet/agent/connections.h"
#include "fleet/client/api.h"
#include "fleet/cluster/upkeep.h"
#include "fleet/pki/cert.h"
#include "fleet/remote/requests.h"

/* The limit on queued requests from one address, so that one client cannot fill a queue. A machine
 * has at most a round and a few commands under way. */
#define JOBS_PER_ADDRESS_MAX 4
/* The limit on reachability probes from one address. A machine makes two reports at a time, and
 * three probes of each report ask a peer. */
#define REACH_JOBS_PER_ADDRESS_MAX 6
/* The limit on people's requests from one address is higher, because people may share an address,
 * and `stead logs` asks many machines at once. */
#define PEOPLE_JOBS_PER_ADDRESS_MAX 32
/* A server passes its roster on for this long after it has last read it from etcd. */
#define CONFIRMED_FOR_MS 10000
/* After this wait, a request for a join or a certificate is refused as busy. Its client thus learns
 * before its own timeout that the server is alive. */
#define WAIT_MAX_NS (API_TIMEOUT_MS / 2 * NS_PER_MS)
/* Successive joins and renewals reuse the connections to etcd and vault for this long, because the
 * handshakes cost more than the requests' work. A single task may use a connection as long. */
#define REUSE_NS (2 * NS_PER_S)

static const size_t threads_of[QUEUES] = {[QUEUE_STRANGERS] = 1,
                                          [QUEUE_MEMBERS] = 3,
                                          [QUEUE_REPORTS] = 2,
                                          [QUEUE_OPERATOR] = 1,
                                          [QUEUE_TPM] = 1,
                                          [QUEUE_PODS] = 1,
                                          [QUEUE_LOGS] = 2,
                                          [QUEUE_PROGRAMS] = 2,
                                          [QUEUE_LOGINS] = 2,
                                          [QUEUE_PEOPLE_QUICK] = 4,
                                          [QUEUE_PEOPLE_STATUS] = 2,
                                          [QUEUE_PEOPLE_RELAYS] = 48,
                                          [QUEUE_PEOPLE_ACCESS] = 2,
                                          [QUEUE_PEOPLE_CHANGES] = 4,
                                          [QUEUE_PEOPLE_BACKUPS] = 4,
                                          [QUEUE_REACH] = 8};

struct job {
    struct pool_job work;
    struct list node;
    struct agent_counts *counts;
    struct http_exchange *exchange; /* NULL once the client has gone. */
    _Atomic bool abandoned;         /* Tells the queue's thread that the client has gone. */
    const struct route *route;
    const char *address;
    uint64_t queued_ns;
    /* Connections for reuse. NULL unless the whole fleet may use this job's queue at once. */
    struct connections *_Atomic *spare;
    struct fleet fleet;
    struct request request;
    struct json *response;
    struct err error;
    int result;
};

static void finish(struct job *job)
{
    struct arena *a = &job->fleet.a;
    int status = 200;

    if (job->result < 0)
        job->response = api_failure(a, job->result, job->error.msg, &status);
    job->counts->denied += status == 401 || status == 403;
    job->counts->invalid += status == 400 || status == 404;
    job->counts->busy += status == 429;
    if (job->exchange)
        http_reply(job->exchange, status, "application/json", json_text(a, job->response));
    fleet_deinit(&job->fleet);
    free(job);
}

static int serve(struct job *job)
{
    return route_serve(&job->fleet, job->route, &job->request, &job->response, &job->error);
}

static int serve_in_rush(struct job *job)
{
    struct connections *c =
        connections_lend(atomic_exchange(job->spare, NULL), &job->fleet, REUSE_NS);
    const int r = serve(job);

    connections_collect(c, &job->fleet);
    connections_free(r == 0 ? atomic_exchange(job->spare, c) : c);
    return r;
}

static enum pool_next run(struct pool_job *work)
{
    struct job *job = container_of(work, struct job, work);
    struct fleet *f = &job->fleet;

    if (job->abandoned) {
        job->result = ERR_CANCELED;
        return POOL_DONE;
    }
    if (job->spare && clock_mono_ns(&clock_system) > job->queued_ns + WAIT_MAX_NS) {
        job->result = err_say(&job->error, ERR_TOO_MANY_REQUESTS, "too many requests are waiting");
        return POOL_DONE;
    }
    job->result = fleet_load(f, &job->error);
    if (job->result == 0 && f->stage == STAGE_NONE)
        job->result = err_say(&job->error, ERR_UNAVAILABLE, "it has left the fleet");
    if (job->result == 0)
        job->result = job->spare && f->stage == STAGE_MEMBER ? serve_in_rush(job) : serve(job);
    /* Only members' requests are logged, so that strangers cannot fill the log. Admissions and
     * removals are logged by the code that performs them. */
    if (job->result == 0 && job->route->queue != QUEUE_REPORTS && job->route->queue != QUEUE_PODS &&
        job->route->queue < QUEUE_LOGS && job->request.caller)
        log_info("agent", "served a request", LOG_STR("path", job->route->path),
                 LOG_STR("machine", job->request.caller->name), LOG_STR("from", job->address));
    return POOL_DONE;
}

static void done(struct pool_job *work)
{
    struct job *job = container_of(work, struct job, work);

    list_del(&job->node);
    finish(job);
}

static void on_abort(struct http_exchange *x)
{
    struct job *job = x->user;

    job->exchange = NULL;
    job->abandoned = true;
}

static size_t jobs_per_address_max(const struct route *route)
{
    if (route->caller == CALLER_PERSON || route->queue == QUEUE_LOGS)
        return PEOPLE_JOBS_PER_ADDRESS_MAX;
    return route->queue == QUEUE_REACH ? REACH_JOBS_PER_ADDRESS_MAX : JOBS_PER_ADDRESS_MAX;
}

static int enqueue(struct agent *agent, struct job *job)
{
    const enum queue which = job->route->queue;
    struct pool **queue = &agent->queues[which];
    size_t of_address = 0;
    const int r = *queue ? 0 : pool_start(&agent->loop, threads_of[which], queue, &job->error);

    if (r < 0)
        return r;
    for (struct list *node = agent->jobs.next; node != &agent->jobs; node = node->next) {
        const struct job *other = container_of(node, struct job, node);
        of_address += other->route->queue == which && strcmp(other->address, job->address) == 0;
    }
    if (of_address >= jobs_per_address_max(job->route) || pool_length(*queue) >= JOBS_PER_QUEUE_MAX)
        return err_say(&job->error, ERR_TOO_MANY_REQUESTS, "too many requests are waiting");
    job->work = (struct pool_job){run, done};
    job->queued_ns = clock_mono_ns(&clock_system);
    job->spare = which == QUEUE_STRANGERS || which == QUEUE_MEMBERS ? &agent->spare[which] : NULL;
    job->exchange->user = job;
    job->exchange->on_abort = on_abort;
    list_add_tail(&agent->jobs, &job->node);
    pool_add(*queue, &job->work);
    return 0;
}

void agent_release_memory(struct agent *agent)
{
    const bool idle = agent->jobs.next == &agent->jobs;

    for (size_t i = QUEUE_LOGS; idle && i < QUEUES; i++)
        if (agent->queues[i])
            pool_drain(take_ptr(&agent->queues[i]), NULL, NULL);
    for (size_t i = 0; i < QUEUES; i++)
        connections_free(atomic_exchange(&agent->spare[i], NULL));
    (void)malloc_trim(0);
}

static int read_request(struct agent *agent, struct job *job)
{
    const struct http_exchange *x = job->exchange;
    struct fleet *f = &job->fleet;
    cleanup_x509 X509 *cert = x->peer->cert_der.n ? x509_read_der(x->peer->cert_der) : NULL;

    job->route = route_find(&agent->view, x->req->path);
    if (!job->route || !slice_eq_str(x->req->method, "POST"))
        return err_say(&job->error, ERR_UNIMPLEMENTED, "this %s of stead %s serves no such request",
                       role_names[agent->view.self.role], stead_version);
    job->address = text_fmt(&f->a, "%s", x->peer->addr);
    job->request = (struct request){
        .a = &f->a,
        .cert = cert ? cert_pem(f, cert) : "",
        .key = cert ? cert_fingerprint(f, cert) : "",
        .from = job->address,
        .problem = text_fmt(&f->a, "%s", agent->problem.msg),
        .unattested = text_fmt(&f->a, "%s", agent_unattested(agent)),
        .refused = agent_is_refused(agent),
        .confirmed =
            agent->confirmed_ms && uv_now(&agent->loop) - agent->confirmed_ms < CONFIRMED_FOR_MS,
    };
    const bool person = job->route->caller == CALLER_PERSON;
    const int r = person ? requests_identify(f, job->route, &job->request, &job->error)
                         : route_authorize(&agent->view, job->route, &job->request, &job->error);
    /* Whoever asks for the copy of the roster is told what that copy says, even without etcd. */
    const bool asks_for_copy = strcmp(job->route->path, ROSTER_COPY_ROUTE) == 0;
    if (r == ERR_USER_NOT_FOUND && !person && agent->view.self.role == ROLE_SERVER &&
        !job->request.confirmed && !asks_for_copy)
        return err_say(&job->error, ERR_UNAVAILABLE,
                       "it cannot read the list of machines from etcd");
    if (r < 0)
        return r;
    /* While vault is sealed, all machines keep asking for certificates, so they are refused here. A
     * thread would read the roster and ask etcd and vault for each request, only to refuse it
     * too. */
    if (job->route->needs_quorum && agent->problem.code == ERR_SEALED)
        return err_say(&job->error, ERR_SEALED, "vault is sealed: type 'stead unseal' on a server");
    const struct slice body = slice_str(text_copy(&f->a, x->req->body));
    return json_parse_object(&f->a, body, &job->request.body, &job->error) < 0 ? ERR_USAGE : 0;
}

void agent_handle(void *ctx, struct http_exchange *x)
{
    struct agent *agent = ctx;

    agent_reload(agent);
    if (agent_serve_metrics(agent, x))
        return;
    struct job *job = xcalloc(1, sizeof *job);
    job->counts = &agent->counts;
    fleet_init(&job->fleet);
    job->exchange = x;
    int r = read_request(agent, job);
    if (r == 0 && job->route->queue == QUEUE_NONE)
        r = route_serve(&agent->view, job->route, &job->request, &job->response, &job->error);
    else if (r == 0 && (r = enqueue(agent, job)) == 0)
        return;
    job->result = r;
    finish(job);
}
