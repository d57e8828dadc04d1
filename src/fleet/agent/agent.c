/*
 * stead-fleet agent: the daemon on each machine of a fleet.
 *
 * The event loop has the sockets and the proxies, and never waits. Requests and the periodic work
 * run as tasks on other threads. The agent keeps nothing that its files do not have, so it has no
 * orderly end, and a signal may stop it at any moment.
 */
#include "fleet/agent/agent_internal.h"

#include <malloc.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/notify.h"
#include "fleet/agent/connections.h"
#include "fleet/agent/reconcile.h"
#include "fleet/client/host.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cmd/command.h"
#include "fleet/config/measure.h"
#include "fleet/core/identity.h"
#include "fleet/core/kube_rules.h"
#include "fleet/core/verdict.h"
#include "fleet/network/listeners.h"
#include "fleet/pki/cert.h"
#include "fleet/status/apps.h"
#include "fleet/status/baseline.h"
#include "fleet/status/usage_file.h"
#include "fleet/trust/recovery_key.h"
#include "io/tls.h"

/* The time between rounds, by role. With 1,000 workers and three servers, each server gets 33
 * requests a second. */
static const uint64_t period_ms[] = {[ROLE_WORKER] = 10000, [ROLE_SERVER] = 2000};
/* For this long after rounds begin to fail, they run four times as often, because vault and etcd
 * need a moment after a start. A failure that lasts longer needs an operator. */
#define HURRY_MS 60000
/* The longer time between a server's rounds while its certificate is expired, since such a round
 * consists of failing handshakes. */
#define EXPIRED_PERIOD_MS 30000
/* A server's rounds reuse their connections for this long. Then they reconnect, which takes them
 * back to the server's own etcd. */
#define REUSE_NS (30 * NS_PER_S)
/* The proxies' connect timeout. A server that is off delays a client this long, and is then skipped
 * until it is back. */
#define PROXY_DIAL_MS  600
#define PROXY_RETRY_NS (10 * NS_PER_S)
/* The proxy drops a connection to a server that is silent for this long, as gRPC would. A client's
 * own TCP keepalives reach only the proxy. */
#define PROXY_SILENCE_S 20

static bool takes_etcd_clients(const struct machine *m)
{
    return m->voter && !m->removing;
}

static bool takes_vault_clients(const struct machine *m)
{
    return !m->sealed && !m->removing;
}

/* A suspended server gets no Kubernetes clients, because its API server cannot have Secrets
 * decrypted. */
static bool takes_kubernetes_clients(const struct machine *m)
{
    return !m->removing && !machine_is_suspended(m);
}

static bool is_any(const struct machine *m)
{
    return true;
}

static void aim(struct proxy *p, const struct roster *roster, uint16_t port,
                bool (*fits)(const struct machine *m))
{
    size_t n = 0;

    roster_each_server (m, roster) {
        if (!fits(m) || n == TCP_PROXY_ENDPOINTS_MAX)
            continue;
        snprintf(p->conf.endpoints[n].host, sizeof p->conf.endpoints[n].host, "%s", m->address);
        p->conf.endpoints[n++].port = port;
    }
    p->conf.nendpoints = n;
}

static void aim_proxies(struct agent *agent)
{
    const struct roster *roster = &agent->view.roster;

    aim(&agent->etcd, roster, PORT_ETCD, takes_etcd_clients);
    aim(&agent->vault, roster, PORT_VAULT, takes_vault_clients);
    aim(&agent->kubernetes, roster, PORT_KUBE_API, takes_kubernetes_clients);
    /* If no server qualifies, the proxies use all servers: a server's own refusal tells a client
     * more than a closed connection. */
    if (agent->etcd.conf.nendpoints == 0)
        aim(&agent->etcd, roster, PORT_ETCD, is_any);
    if (agent->vault.conf.nendpoints == 0)
        aim(&agent->vault, roster, PORT_VAULT, is_any);
}

static int load(struct agent *agent, struct err *e)
{
    struct fleet fresh;

    fleet_init(&fresh);
    int r = fleet_load(&fresh, e);
    if (r == 0 && fresh.stage == STAGE_NONE)
        r = fleet_load_member(&fresh, ROLE_WORKER, e);
    fleet_deinit(r < 0 ? &fresh : &agent->view);
    if (r < 0)
        return r;
    agent->view = fresh;
    aim_proxies(agent);
    agent_read_verdict(agent);
    return 0;
}

void agent_reload(struct agent *agent)
{
    const struct stat *old = &agent->roster_stat;
    struct stat st = {0};
    struct err e = {0};

    if (stat(ROSTER_FILE, &st) == 0 &&
        (st.st_ino != old->st_ino || st.st_size != old->st_size ||
         st.st_mtim.tv_sec != old->st_mtim.tv_sec || st.st_mtim.tv_nsec != old->st_mtim.tv_nsec)) {
        agent->roster_stat = st;
        if (load(agent, &e) < 0)
            log_warn("agent", "the old roster stays in use", LOG_STR("error", e.msg));
    }
}

struct round_job {
    struct pool_job work;
    struct agent *agent;
    bool first, confirmed;
    struct err problem;
};

/* Runs a round on the last round's connections, but only while the certificate is current. An open
 * connection would outlast its certificate, and let a server act on a wrong date. */
static int reconcile_with_kept(struct round_job *job, struct fleet *f, struct err *e)
{
    const bool reuses =
        f->self.role == ROLE_SERVER && f->stage == STAGE_MEMBER && cert_client_is_current(f);
    struct connections *c = connections_lend(take_ptr(&job->agent->kept), f, reuses ? REUSE_NS : 0);
    const int r = reconcile(f, &job->confirmed, e);

    if (reuses && job->confirmed && (r == 0 || r == ERR_SEALED)) {
        connections_collect(c, f);
        job->agent->kept = take_ptr(&c);
    }
    connections_free(c);
    return r;
}

static enum pool_next run_round(struct pool_job *work)
{
    struct round_job *job = container_of(work, struct round_job, work);
    cleanup_fleet struct fleet f;
    struct err e = {0};

    fleet_init(&f);
    int r = fleet_load(&f, &e);
    if (r == 0 && f.stage != STAGE_NONE && f.stage != STAGE_LEAVING) {
        /* The first round makes vault reload its certificate, because the previous agent may have
         * been stopped between a renewal and that reload. */
        if (job->first && f.self.role == ROLE_SERVER && unit_is_running(&f, VAULT_UNIT, &e) > 0)
            (void)unit_do(&f, UNIT_RELOAD, VAULT_UNIT, 1, &e);
        r = reconcile_with_kept(job, &f, &e);
        if (!fleet_is_transient(r))
            recovery_key_deposit_if_due(&f);
        config_measure_all_if_due(&f);
        apps_remember_if_due(&f);
        baseline_remove_if_due(&f);
        /* A failure to store the usage sample is ignored: only the plots need it, and a request for
         * the plots reports the failure. */
        (void)usage_store_if_due(&f, &(struct err){0});
    }
    job->problem = r < 0 ? e : (struct err){0};
    return POOL_DONE;
}

static void start_round(uv_timer_t *timer);

static uint64_t pause_after(struct agent *agent, int result)
{
    const uint64_t now_ms = uv_now(&agent->loop);

    if (result != agent->last_result)
        agent->last_result_since_ms = now_ms;
    agent->last_result = result;
    const bool hurries = result < 0 && now_ms - agent->last_result_since_ms < HURRY_MS;
    return period_ms[agent->view.self.role] / (hurries ? 4 : 1);
}

static void round_done(struct pool_job *work)
{
    cleanup_free struct round_job *job = container_of(work, struct round_job, work);
    struct agent *agent = job->agent;
    struct err e = {0};

    const uint64_t wait_ms = pause_after(agent, job->problem.code);
    agent_reload(agent);
    const bool sealed = agent->view.self.role == ROLE_SERVER && job->problem.code == ERR_SEALED;
    agent_attest(agent, sealed);
    if (sealed && agent->attester.unsealing.code == ERR_SEALED)
        job->problem = agent->attester.unsealing;
    /* A refused attestation is reported instead of the round's failure, which is only its symptom
     * once the certificates have expired. */
    const int refusal = agent->attester.problem.code;
    if (!job->problem.code ||
        (refusal && refusal != ERR_UNAVAILABLE && job->problem.code != ERR_SEALED))
        job->problem = agent->attester.problem;
    if (job->confirmed)
        agent->confirmed_ms = uv_now(&agent->loop);
    if (job->problem.code && job->problem.code != agent->problem.code)
        log_warn("agent", "a round has failed", LOG_STR("error", job->problem.msg));
    if (!job->problem.code && agent->problem.code)
        log_info("agent", "rounds succeed again");
    agent->problem = job->problem;
    agent->counts.rounds++;
    agent->counts.rounds_failed += job->problem.code != 0;
    notify_problem(job->problem.code ? job->problem.msg : NULL);
    if (tls_context_stale(agent->tls) && tls_context_reload(agent->tls, &e) < 0)
        log_warn("agent", "the old certificate stays in use", LOG_STR("error", e.msg));
    agent_release_memory(agent);
    uv_timer_start(&agent->timer, start_round, wait_ms, 0);
}

static void add_round(struct agent *agent, bool first)
{
    struct round_job *job = xmalloc(sizeof *job);

    *job = (struct round_job){{run_round, round_done}, agent, first};
    agent->round_ms = uv_now(&agent->loop);
    pool_add(agent->rounds, &job->work);
}

/* Whether a server skips this round because its certificate is expired. A certificate from `stead
 * unseal`, or a corrected clock, ends the wait at once. */
static bool waits_for_operator(struct agent *agent)
{
    const uint64_t now_ms = uv_now(&agent->loop);
    cleanup_fleet struct fleet f;

    fleet_init(&f);
    if (agent->view.self.role != ROLE_SERVER || agent->last_result >= 0 ||
        now_ms - agent->last_result_since_ms < HURRY_MS ||
        now_ms - agent->round_ms >= EXPIRED_PERIOD_MS)
        return false;
    return !cert_client_is_current(&f);
}

static void start_round(uv_timer_t *timer)
{
    struct agent *agent = container_of(timer, struct agent, timer);

    if (waits_for_operator(agent))
        uv_timer_start(timer, start_round, period_ms[ROLE_SERVER], 0);
    else
        add_round(agent, false);
}

void agent_hurry(struct agent *agent)
{
    agent->round_ms = 0;
    if (uv_is_active((uv_handle_t *)&agent->timer))
        uv_timer_start(&agent->timer, start_round, 0, 0);
}

static int start_proxy(struct agent *agent, struct proxy *p, uint16_t port, struct err *e)
{
    p->conf.listen = (struct tcp_address){LOOPBACK, port};
    p->conf.dial_ms = PROXY_DIAL_MS;
    p->conf.silence_s = PROXY_SILENCE_S;
    p->conf.retry_ns = PROXY_RETRY_NS;
    return tcp_proxy_start(&agent->loop, &p->conf, &p->running, e);
}

/* The agent cannot start without its certificate, and only it renews that. So the machine's own
 * one, which has the same key, takes the place of a lost one until the first renewal. */
static int replace_lost_certificate(struct fleet *f, const char *file, struct err *e)
{
    const char *text = NULL;

    if (f->self.role != ROLE_SERVER || !cert_is_lost(f, identity_find("agent")))
        return 0;
    log_warn("agent", "replacing a missing or damaged certificate", LOG_STR("file", file));
    return fleet_read_file(f, MACHINE_FILE, &text, e)
               ?: fleet_write_file(f, file, text, 0600, NULL, e);
}

static int start_server(struct agent *agent, struct err *e)
{
    struct fleet *f = &agent->view;
    const char *file =
        f->self.role == ROLE_SERVER ? identity_file(&f->a, identity_find("agent")) : MACHINE_FILE;
    const struct tls_files files = {.cert = file,
                                    .key = file,
                                    .trusted_ca = CA_FILE,
                                    .client_cert_asked = true,
                                    .tls13_only = true};
    const struct io_server_conf conf = {.loop = &agent->loop,
                                        .http = agent_handle,
                                        .http_ctx = agent,
                                        .body_max = REQUEST_MAX,
                                        .bodies_max = (size_t)REQUEST_MAX * JOBS_PER_QUEUE_MAX,
                                        .streams_max = 1,
                                        .connections_max = MACHINES_MAX,
                                        .endpoint = "agent",
                                        .wipe = true};

    if (host_check_address(f->self.address, e) < 0)
        return err_say(
            e, ERR_CONFIG,
            "%s, the address of the fleet's %s. If the address has changed for good, type 'stead "
            "move'. If this is a copy of that machine's disk, type 'stead leave --local'",
            e->msg, f->self.name);
    int r = replace_lost_certificate(f, file, e) ?: tls_server_context(&files, &agent->tls, e);
    r = r ?: io_server_new(&conf, &agent->server, e);
    return r ?: io_server_listen(agent->server, f->self.address, PORT_AGENT, agent->tls, NULL, e);
}

static int run_agent(struct fleet *unused, const void *options, char **args, struct err *e)
{
    static struct agent agent;

    /* The threads are idle nearly always, so they can share one heap. */
    mallopt(M_ARENA_MAX, 1);
    /* Large buffers, such as pages of logs, are mapped separately, because the kernel cannot
     * reclaim locked pages from the middle of the heap. */
    mallopt(M_MMAP_THRESHOLD, 32 * 1024);
    uv_loop_init(&agent.loop);
    uv_timer_init(&agent.loop, &agent.timer);
    list_init(&agent.jobs);
    list_init(&agent.probers);
    agent.etcd.conf.check = agent_check_etcd;
    agent.etcd.conf.check_ctx = &agent;
    fleet_init(&agent.view);
    int r = load(&agent, e) ?: start_server(&agent, e);
    r = r ?: start_proxy(&agent, &agent.etcd, PORT_ETCD_PROXY, e);
    r = r ?: start_proxy(&agent, &agent.vault, PORT_VAULT_PROXY, e);
    if (r == 0 && settings_have_kubernetes(&agent.view.roster.settings))
        r = start_proxy(&agent, &agent.kubernetes, PORT_KUBE_PROXY, e);
    if (r == 0 && agent.view.self.role == ROLE_SERVER &&
        kube_has_addon(&agent.view.roster.settings, ADDON_ENCRYPTION))
        r = agent_start_kms(&agent, e);
    r = r ?: pool_start(&agent.loop, 1, &agent.rounds, e);
    if (r < 0)
        return r;
    listeners_start(&agent.loop, &agent.view, agent.server, agent.tls);
    log_info("agent", "serving", LOG_STR("machine", agent.view.self.name),
             LOG_STR("address", agent.view.self.address));
    notify_tell(NOTIFY_READY);
    add_round(&agent, true);
    if (agent.view.self.role == ROLE_SERVER)
        agent_start_webhook(&agent);
    uv_run(&agent.loop, UV_RUN_DEFAULT);
    return err_say(e, ERR_INTERNAL, "the event loop has ended");
}

const struct command command_agent = {
    "agent",
    .help = "Runs the daemon of a fleet's machine, as stead-fleet.service does. It renews the "
            "machine's certificates, passes its clients on to the servers, and admits other "
            "machines.\n",
    .run = run_agent,
};
