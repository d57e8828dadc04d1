#include "fleet/agent/routes.h"

#include "base/log.h"
#include "fleet/agent/routes_move.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/membership.h"
#include "fleet/cluster/registry.h"
#include "fleet/cluster/upkeep.h"
#include "fleet/config/trial.h"
#include "fleet/core/balancers.h"
#include "fleet/core/verdict.h"
#include "fleet/network/closed_firewall.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/network/wireguard.h"
#include "fleet/kubernetes/programs.h"
#include "fleet/kubernetes/secrets.h"
#include "fleet/machine/service.h"
#include "fleet/machine/vulcand.h"
#include "fleet/monitor/webhook.h"
#include "fleet/pki/ca.h"
#include "fleet/pki/temporary_ca.h"
#include "fleet/remote/logs.h"
#include "fleet/remote/requests.h"
#include "fleet/remote/run.h"
#include "fleet/rights/worker_rights.h"
#include "fleet/status/pods.h"
#include "fleet/status/probe.h"
#include "fleet/status/probe_pod.h"
#include "fleet/status/report.h"
#include "fleet/status/usage_file.h"
#include "fleet/trust/challenger.h"
#include "fleet/trust/ledger_update.h"
#include "fleet/trust/log_copier.h"
#include "fleet/trust/log_peer.h"
#include "fleet/trust/log_source.h"
#include "fleet/disk/disk.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/prover.h"
#include "fleet/trust/recovery_key.h"
#include "fleet/trust/trust.h"
#include "fleet/update/rollout_server.h"

static int hello(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = text_object(rq->a, "ca", f->roster.settings.ca, "role", role_names[f->self.role], NULL);
    json_set_cstr(*ret, "time_s", json_i64(rq->a, fleet_now_s()));
    json_set_cstr(*ret, "attestation", json_bool(rq->a, f->roster.settings.trust.required));
    json_set_cstr(*ret, TAKES_CHALLENGES, json_bool(rq->a, true));
    return 0;
}

static int roster(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    if (!rq->confirmed)
        return err_say(e, ERR_UNAVAILABLE, "it cannot read from etcd");
    *ret = roster_json(rq->a, &f->roster, rq->caller);
    return 0;
}

/* Responds with this server's copy of the roster, which may be out of date. A server asks for it
 * when etcd has lost the roster. */
static int roster_copy(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = roster_json(rq->a, &f->roster, rq->caller);
    return 0;
}

static int report(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = report_make_json(f, report_kind_of(rq->body));
    json_set_cstr(*ret, "agent_problem", json_cstr(rq->a, rq->problem));
    json_set_cstr(*ret, "attestation_problem", json_cstr(rq->a, rq->unattested));
    json_set_cstr(*ret, "attestation_refused", json_bool(rq->a, rq->refused));
    json_set_cstr(*ret, "webhook_problem", json_cstr(rq->a, webhook_problem(f)));
    return 0;
}

static int webhook(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = webhook_record(rq->a);
    return 0;
}

/* Reads a machine's record. If etcd refuses this server, it may have been removed, so the failure
 * becomes ERR_UNAVAILABLE and the client asks the next server. */
static int look_up(struct fleet *f, const char *name, struct machine *ret, struct err *e)
{
    const int r = registry_get_machine(f, name, ret, e);

    return r == ERR_PERMISSION_DENIED ? err_wrap(e, ERR_UNAVAILABLE, "it may have been removed")
                                      : r;
}

/* Finds the machine that the request names, if the client has that machine's key. Returns 0,
 * ERR_NOT_FOUND or etcd's failure. */
static int find_own_record(struct fleet *f, const struct request *rq, struct machine *ret,
                           struct err *e)
{
    const char *name = text_member(rq->a, rq->body, "name");
    const int r = machine_check_name(name, e) ?: look_up(f, name, ret, e);

    return r == 0 && strcmp(ret->key, rq->key) != 0 ? ERR_NOT_FOUND : r;
}

static int challenge(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return trust_challenge(rq->a, rq->body, ret, e);
}

/* Responds with what this machine claims about its TPM and boot. The response has no quote, so
 * nobody can pass this machine's TPM off as their own. */
static int claim(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct claim own;
    const int r = prover_claim(f, NULL, &own, e);

    if (r == 0)
        *ret = claim_json(rq->a, &own);
    return r;
}

/* Responds with a TPM quote before unseal keys are sent here. The quote is valid only for this
 * machine's key and SUBJECT_UNSEAL, so the caller cannot misuse it. */
static int unseal_proof(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct claim own;

    return prover_claim(f, NULL, &own, e)
               ?: prover_respond(f, &own, rq->body, SUBJECT_UNSEAL, ret, e);
}

static int quote(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct claim own;

    return prover_claim(f, NULL, &own, e)
               ?: prover_respond(f, &own, rq->body, SUBJECT_PERIODIC, ret, e);
}

static int check_role(const struct machine *m, enum role allowed, struct err *e)
{
    return m->role == allowed ? 0
                              : err_say(e, ERR_PERMISSION_DENIED,
                                        "this machine may join only as a %s", role_names[allowed]);
}

static int prove_by_token(struct fleet *f, const struct json *proof, const struct machine *m,
                          struct applicant *ret, struct err *e)
{
    enum role role = ROLE_WORKER;

    /* A machine that was admitted may finish joining after its token has expired. */
    if (ret->invited)
        return 0;
    const int r = registry_check_token(f, text_member(&f->a, proof, "secret"), &role, e)
                      ?: check_role(m, role, e);
    ret->invited = r == 0;
    return r;
}

static int prove_by_tpm(struct fleet *f, const struct json *proof, const struct machine *m,
                        struct applicant *ret, struct err *e)
{
    struct claim *proven = arena_alloc(&f->a, sizeof *proven);

    assert(proven);
    const int r = trust_verify(f, proof, &(struct purpose){m->key, SUBJECT_JOIN}, proven, e);
    if (r < 0)
        return r;
    ret->claim = proven;
    return json_get(proof, "secret") ? prove_by_token(f, proof, m, ret, e) : 0;
}

/* Decides whether the proof of a request entitles m to its role, and sets m->tpm. */
static int check_proof(struct fleet *f, const struct request *rq, struct machine *m, struct err *e)
{
    static const struct {
        const char *type;
        int (*check)(struct fleet *f, const struct json *proof, const struct machine *m,
                     struct applicant *ret, struct err *e);
    } kinds[] = {{"token", prove_by_token}, {"tpm", prove_by_tpm}};
    const struct json *proof = json_get(rq->body, "proof");
    struct machine known = {0};
    int r = find_own_record(f, rq, &known, e) ?: check_role(m, known.role, e);
    struct applicant who = {.invited = r == 0};

    if (r < 0 && r != ERR_NOT_FOUND)
        return r;
    /* A suspended machine may not join again, because a repeated admission would restore its
     * logins. */
    if (who.invited && machine_is_suspended(&known))
        return err_say(e, ERR_PERMISSION_DENIED,
                       "this machine is suspended until its agent passes the servers' challenges");
    if (who.invited && !f->roster.settings.trust.required)
        return 0;
    if (who.invited)
        m->tpm = known.tpm;
    r = err_say(e, ERR_PERMISSION_DENIED, "this server takes no such proof");
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (slice_eq_str(json_get_str(proof, "type"), kinds[i].type))
            r = kinds[i].check(f, proof, m, &who, e);
    return r ?: trust_decide(f, who.claim, who.invited, m, e);
}

static int join(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const bool dry_run = json_get_bool(rq->body, "dry_run", false);
    struct machine m = {.name = text_member(rq->a, rq->body, "name"),
                        .address = text_member(rq->a, rq->body, "address"),
                        .key = rq->key};
    int r = machine_check_address(m.address, e)
                ?: role_parse(text_member(rq->a, rq->body, "role"), &m.role, e);

    r = r ?: check_proof(f, rq, &m, e) ?: worker_rights_check_join(f, &m, rq->body, e);
    r = r ?: challenger_check_join(f, rq->body, e);
    if (r == 0 && f->roster.settings.trusted && !json_get_bool(rq->body, TAKES_CHALLENGES, false))
        return err_say(e, ERR_CONFIG,
                       "a trusted fleet needs a newer release of stead on this machine");
    if (r == 0 && f->roster.settings.kubernetes.addons &&
        !json_get_bool(rq->body, JOIN_KNOWS_ADDONS, false))
        return err_say(e, ERR_CONFIG,
                       "the fleet's Kubernetes needs a newer release of stead on this machine");
    if (r == 0)
        r = dry_run ? membership_check_new(f, &m, e)
                    : cert_check_machine(f, rq->cert, &m, e) ?: membership_admit(f, &m, rq->cert, e);
    if (r < 0)
        return r;
    if (!dry_run)
        log_info("agent", "admitted a machine", LOG_STR("machine", m.name),
                 LOG_STR("address", m.address), LOG_STR("role", role_names[m.role]));
    *ret = text_object(rq->a, "initial_cluster", f->initial_cluster ?: "", NULL);
    json_set_cstr(*ret, "roster", roster_json(rq->a, &f->roster, &m));
    if (m.role == ROLE_SERVER)
        json_set_cstr(*ret, "etcd_limits", service_etcd_limits(f));
    return 0;
}

static int remove_leaver(struct fleet *f, const struct machine *m, struct err *e)
{
    const int r = log_copier_before_removal(f, m, e) ?: membership_remove(f, m, e);

    if (r != 0)
        return r;
    log_info("agent", "a machine has left", LOG_STR("machine", m->name));
    /* The other servers learn from the ledger that they have to fetch the last lines. */
    ledger_update_or_warn(f);
    return 0;
}

/* A machine that is gone already gets the same response, so that it can repeat its request. */
static int leave(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct machine m;
    int r = find_own_record(f, rq, &m, e);

    if (r == 0 && strcmp(m.name, f->self.name) == 0)
        return err_say(e, ERR_USAGE, "a server leaves through another");
    if (r == 0 && json_get_bool(rq->body, "dry_run", false))
        r = membership_check_removal(f, m.name, e);
    else if (r == 0)
        r = remove_leaver(f, &m, e);
    return r == ERR_NOT_FOUND ? 0 : r;
}

static int sign(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct json *certs = NULL;
    const int r = ca_sign(f, rq->caller, json_get(rq->body, "csrs"),
                          json_get_bool(rq->body, "backdate", false), &certs, e);

    json_set_cstr(*ret, "certs", certs);
    return r;
}

static int shares(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    struct json *keys = NULL;
    const int r = vault_get_shares(f, &keys, e);

    if (r == 0)
        json_set_cstr(*ret, "keys", json_clone(rq->a, keys));
    return r;
}

static int account_key(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return secrets_get_keys(f, ret, e);
}

static int transit(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return secrets_transit(f, rq->body, ret, e);
}

static int program(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return programs_serve(f, rq->body, ret, e);
}

static int policy(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *text = "";
    const int r =
        trust_is_for_workers(&f->roster.settings)
            ? trust_get_text(f, &text, e)
            : err_say(e, ERR_PERMISSION_DENIED, "only the servers of this fleet have its policy");

    *ret = text_object(rq->a, "policy", r < 0 ? "" : text, NULL);
    return r;
}

static int seal_key(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *key = "";
    int r = registry_refresh(f, NULL, e);

    if (r == 0 && !balancers_include(&f->roster.settings, rq->caller))
        return err_say(e, ERR_PERMISSION_DENIED, "only a server or a balancer may ask for that");
    r = r ?: vulcand_get_key(f, &key, e);
    json_set_cstr(*ret, "key", json_fmt(rq->a, "%s", key));
    return r;
}

static int unseal(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const int r = vault_try_shares(f, json_get(rq->body, "keys"), e);

    json_set_cstr(*ret, "keys_used", json_bool(rq->a, r == 0));
    return MIN(r, 0);
}

/* The restart is only queued, because it may be that of this agent. The caller repeats the request
 * until the service has another process. */
static int restart(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const struct service *s = service_find(text_member(rq->a, rq->body, "service"));
    const char *pid = "", *state = "";

    if (!s || !s->unit || !service_applies(f, s))
        return err_say(e, ERR_USAGE, "this machine has no such service");
    int r = unit_show(f, s->unit, "MainPID", &pid, e)
                ?: unit_show(f, s->unit, "ActiveState", &state, e);
    const bool active = strcmp(state, "active") == 0 && strcmp(pid, "0") != 0;
    if (r == 0 && active && slice_eq_str(json_get_str(rq->body, "replace"), pid))
        r = unit_queue(f, s->reload_replaces ? UNIT_RELOAD : UNIT_RESTART, s->unit, e);
    json_set_cstr(*ret, "pid", json_cstr(rq->a, pid));
    json_set_cstr(*ret, "active", json_bool(rq->a, active));
    return r < 0 ? ERR_UNAVAILABLE : 0;
}

static int recovery_key(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return recovery_key_serve(f, rq->caller, rq->body, ret, e);
}

static int update(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return rollout_record(f, rq->caller, rq->body, e);
}

static int usage(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return usage_measure(f, json_get_bool(rq->body, "pods", false), ret, e);
}

static int probe_pod(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return probe_pod_describe(f, ret, e);
}

static int reach(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return probe_serve_reach(f, rq->caller, rq->body, ret, e);
}

static int certificate(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *pem = "";
    const int r = cert_read_public(f, MACHINE_FILE, &pem, e);

    json_set_cstr(*ret, "certificate", json_fmt(rq->a, "%s", pem));
    return r;
}

static int temporary_ca(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return temporary_ca_serve(f, rq->caller, rq->body, e);
}

static int config(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return config_trial_serve(f, rq->body, ret, e);
}

static int pod_log(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *text = "";
    const int r = pod_read_log(f, text_member(rq->a, rq->body, "pod"),
                               text_member(rq->a, rq->body, "app"), &text, e);

    *ret = text_object(rq->a, "text", text, NULL);
    return r;
}

static int checkpoint(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return log_source_checkpoint(f, rq->body, ret, e);
}

static int log_part(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return log_source_part(f, rq->body, ret, e);
}

static int log_copy(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return log_peer_serve(f, rq->body, ret, e);
}

static int deny(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = kubernetes_denial(rq->a);
    return 0;
}

static int next_boot(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return next_boot_prove(f, rq->body, ret, e);
}

static int boot_events(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return next_boot_events(f, ret, e);
}

static int sealing_counter(struct fleet *f, const struct request *rq, struct json **ret,
                           struct err *e)
{
    int64_t counter;
    const int r = disk_read_counter(&counter, e);

    *ret = json_obj(&f->a);
    json_set_cstr(*ret, "counter", json_i64(&f->a, counter));
    return r;
}

static int check_next_boot(struct fleet *f, const struct request *rq, struct json **ret,
                           struct err *e)
{
    struct claim next;

    *ret = json_obj(rq->a);
    return claim_read(&f->a, rq->body, &next, e) ?: next_boot_judge(f, &next, e);
}

static int can_close_firewall(struct fleet *f, const struct request *rq, struct json **ret,
                              struct err *e)
{
    return closed_check_machine(e);
}

static int can_use_wireguard(struct fleet *f, const struct request *rq, struct json **ret,
                             struct err *e)
{
    return wireguard_check_machine(f, e);
}

static int used_ports(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    *ret = json_obj(&f->a);
    return kubernetes_serve_ports(f, *ret, e);
}

static const struct route routes[] = {
    {"/v1/hello", hello, CALLER_ANYONE, QUEUE_NONE},
    {"/v1/join/challenge", challenge, CALLER_ANYONE, QUEUE_STRANGERS, .servers_only = true},
    {"/v1/join", join, CALLER_ANYONE, QUEUE_STRANGERS, .servers_only = true},
    {"/v1/leave", leave, CALLER_ANYONE, QUEUE_STRANGERS, .servers_only = true},
    {"/v1/roster", roster, CALLER_MACHINE, QUEUE_NONE, .servers_only = true},
    {ROSTER_COPY_ROUTE, roster_copy, CALLER_SERVER, QUEUE_NONE, .servers_only = true},
    {"/v1/webhook", webhook, CALLER_SERVER, QUEUE_NONE, .servers_only = true},
    {"/v1/report", report, CALLER_MACHINE, QUEUE_REPORTS},
    {"/v1/probe-pod", probe_pod, CALLER_MACHINE, QUEUE_PODS},
    {REACH_ROUTE, reach, CALLER_MACHINE, QUEUE_REACH},
    {KUBE_PORTS_ROUTE, used_ports, CALLER_SERVER, QUEUE_PODS},
    {"/v1/usage", usage, CALLER_SERVER, QUEUE_PODS},
    {"/v1/log", pod_log, CALLER_SERVER, QUEUE_PODS},
    {"/v1/logs", logs_serve, CALLER_SERVER, QUEUE_LOGS},
    {"/v1/login", exchange_serve, CALLER_ANYONE, QUEUE_LOGINS, .servers_only = true},
    {"/v1/claim", claim, CALLER_SERVER, QUEUE_TPM},
    {QUOTE_ROUTE, quote, CALLER_SERVER, QUEUE_TPM},
    {LOG_CHECKPOINT_ROUTE, checkpoint, CALLER_SERVER, QUEUE_TPM},
    {LOG_PART_ROUTE, log_part, CALLER_SERVER, QUEUE_LOGS},
    {LOG_PEER_ROUTE, log_copy, CALLER_SERVER, QUEUE_LOGS, .servers_only = true},
    {"/v1/challenge", challenge, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true},
    {"/v1/sign", sign, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true, .needs_quorum = true,
     .attested = true},
    {"/v1/shares", shares, CALLER_SERVER, QUEUE_MEMBERS, .servers_only = true, .needs_quorum = true,
     .attested = true},
    {"/v1/move", move_serve, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true, .attested = true},
    {"/v1/moved", move_serve_notice, CALLER_SERVER, QUEUE_OPERATOR},
    {NEXT_BOOT_ROUTE, next_boot, CALLER_SERVER, QUEUE_TPM},
    {NEXT_BOOT_EVENTS_ROUTE, boot_events, CALLER_SERVER, QUEUE_LOGS},
    {NEXT_BOOT_COUNTER_ROUTE, sealing_counter, CALLER_SERVER, QUEUE_TPM},
    {NEXT_BOOT_CHECK_ROUTE, check_next_boot, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true},
    {"/v1/update", update, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true},
    {RECOVERY_KEY_ROUTE, recovery_key, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true},
    {CONFIG_ROUTE, config, CALLER_SERVER, QUEUE_OPERATOR},
    {CLOSED_ROUTE, can_close_firewall, CALLER_SERVER, QUEUE_OPERATOR},
    {WIREGUARD_ROUTE, can_use_wireguard, CALLER_SERVER, QUEUE_OPERATOR},
    {"/v1/restart", restart, CALLER_SERVER, QUEUE_OPERATOR},
    {"/v1/account-key", account_key, CALLER_SERVER, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true, .attested = true},
    {TRANSIT_ROUTE, transit, CALLER_SERVER, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true, .attested = true},
    {KUBE_DENY_ROUTE, deny, CALLER_ANYONE, QUEUE_NONE, .servers_only = true},
    {PROGRAMS_ROUTE, program, CALLER_MACHINE, QUEUE_PROGRAMS, .servers_only = true},
    {POLICY_ROUTE, policy, CALLER_MACHINE, QUEUE_PROGRAMS, .servers_only = true},
    {NODE_RUN_ROUTE, run_serve_node, CALLER_SERVER, QUEUE_OPERATOR},
    {NODE_OUTPUT_ROUTE, run_serve_output, CALLER_SERVER, QUEUE_LOGS},
    {"/v1/seal-key", seal_key, CALLER_MACHINE, QUEUE_MEMBERS, .servers_only = true,
     .needs_quorum = true, .attested = true},
    {CERTIFICATE_ROUTE, certificate, CALLER_SERVER, QUEUE_OPERATOR},
    {TEMPORARY_CA_ROUTE, temporary_ca, CALLER_SERVER, QUEUE_OPERATOR, .servers_only = true},
    {"/v1/unseal/proof", unseal_proof, CALLER_SERVER, QUEUE_TPM, .servers_only = true},
    {"/v1/unseal", unseal, CALLER_SERVER, QUEUE_OPERATOR, .servers_only = true},
};

const struct route *route_find(const struct fleet *f, struct slice path)
{
    for (const struct route *r = routes; r < routes + ARRAY_LEN(routes); r++)
        if (slice_eq_str(path, r->path) && (!r->servers_only || f->self.role == ROLE_SERVER))
            return r;
    return f->self.role == ROLE_SERVER ? requests_find(path) : NULL;
}

static int check_caller(const struct route *route, const struct machine *m, const char *key,
                        struct err *e)
{
    if (!m || m->removing || strcmp(m->key, key) != 0)
        return err_say(e, ERR_USER_NOT_FOUND, "it knows no machine with this key");
    if (route->caller == CALLER_SERVER && m->role != ROLE_SERVER)
        return err_say(e, ERR_PERMISSION_DENIED, "only a server may ask for that");
    if (route->caller == CALLER_SERVER && !route->attested && machine_is_suspended(m))
        return err_say(e, ERR_PERMISSION_DENIED, "%s is suspended: use another server", m->name);
    return 0;
}

int route_authorize(const struct fleet *f, const struct route *route, struct request *rq,
                    struct err *e)
{
    if (route->caller == CALLER_ANYONE)
        return 0;
    rq->caller = roster_find_key(&f->roster, rq->key);
    return check_caller(route, rq->caller, rq->key, e);
}

static int check_attested(struct fleet *f, const struct request *rq, struct err *e)
{
    const struct json *csrs = json_get(rq->body, "csrs"), *proof = json_get(rq->body, "proof");
    const struct purpose purpose = {rq->key, attestation_subject(rq->a, rq->body)};
    struct claim proven;
    const int r = proof ? trust_verify(f, proof, &purpose, &proven, e) : 0;

    return r ?: trust_check_member(f, rq->caller, csrs, proof ? &proven : NULL, e);
}

int route_serve(struct fleet *f, const struct route *route, struct request *rq, struct json **ret,
                struct err *e)
{
    if (route->caller == CALLER_PERSON)
        return requests_serve(f, route, rq, ret, e);
    int r = route_authorize(f, route, rq, e);

    if (r == 0 && route->needs_quorum) {
        struct machine now;
        r = look_up(f, rq->caller->name, &now, e);
        if (r == 0 || r == ERR_NOT_FOUND)
            r = check_caller(route, r == 0 ? &now : NULL, rq->key, e);
    }
    if (r == 0 && route->attested)
        r = check_attested(f, rq, e);
    *ret = json_obj(rq->a);
    return r ?: route->handle(f, rq, ret, e);
}
