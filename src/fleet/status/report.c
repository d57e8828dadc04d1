#include "fleet/status/report.h"

#include <libgen.h>
#include <openssl/x509v3.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/version.h"
#include "fleet/backup/backup_timer.h"
#include "fleet/balancer/balancer.h"
#include "fleet/client/host.h"
#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/config/files.h"
#include "fleet/config/overlay.h"
#include "fleet/core/identity.h"
#include "fleet/kubernetes/api_cas.h"
#include "fleet/kubernetes/drain.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/machine/guard.h"
#include "fleet/machine/service.h"
#include "fleet/machine/standalone.h"
#include "fleet/monitor/audit_log.h"
#include "fleet/network/move_pods.h"
#include "fleet/network/wireguard.h"
#include "fleet/pki/cert.h"
#include "fleet/status/apps.h"
#include "fleet/status/baseline.h"
#include "fleet/status/pods.h"
#include "fleet/status/probe.h"
#include "fleet/trust/os_files.h"
#include "fleet/trust/recovery_key.h"
#include "wire/pb/status_overhead.h"
#include "fleet/client/cert_cache.h"
#include "fleet/trust/log_copier.h"
#include "fleet/trust/log_source.h"

/* The probes' time limit, which leaves a second of the time that `stead status` waits for a
 * report. */
#define PROBES_END_NS (5 * NS_PER_S)
/* `stead status` shows within this time that vault has stopped working, or works again. */
#define RECENT_S             30
#define LOCKSMITH_STATE_FILE "/run/update-engine/coordinator.conf"

static void observe_units(struct fleet *f, struct facts *facts)
{
    size_t n = 0;

    while (services[n].name)
        n++;
    struct unit_fact *units = arena_alloc(&f->a, n * sizeof *units);
    assert(units);
    facts->units = units;
    for (const struct service *s = services; s->name; s++) {
        const char *state;
        if (!s->unit || !service_applies(f, s))
            continue;
        if (unit_show(f, s->unit, "ActiveState", &state, NULL) < 0)
            state = "unknown";
        units[facts->n_units++] = (struct unit_fact){s->unit, state};
    }
}

static struct cert_fact observe_certificate(struct fleet *f, const struct identity *id,
                                            STACK_OF(X509) * cas)
{
    const char *path = identity_file(&f->a, id), *ca = NULL;
    cleanup_x509 X509 *cert = NULL;

    if (cert_cache_read_identity(path, &cert) < 0)
        return (struct cert_fact){id->name, text_fmt(&f->a, "%s cannot be read", path)};
    for (int i = 0; i < sk_X509_num(cas); i++)
        if (X509_check_issued(sk_X509_value(cas, i), cert) == X509_V_OK)
            ca = cert_fingerprint(f, sk_X509_value(cas, i));
    const struct validity v = cert_validity(cert);
    return (struct cert_fact){id->name, NULL, ca, v.not_before_s, v.not_after_s};
}

static void observe_certificates(struct fleet *f, struct facts *facts)
{
    const struct slice pem = slice_str(f->roster.settings.ca);
    cleanup_x509_chain STACK_OF(X509) *cas = x509_read_chain_pem(pem);
    struct json *trusted = json_arr(&f->a);
    size_t n = 0;

    /* No CAs are reported as trusted while the API server has old ones, so that a CA rotation waits
     * for its restart too. */
    const int n_trusted = api_cas_are_behind(f) ? 0 : sk_X509_num(cas);
    for (int i = 0; i < n_trusted; i++)
        json_add(trusted, json_cstr(&f->a, cert_fingerprint(f, sk_X509_value(cas, i))));
    while (identities[n].name)
        n++;
    struct cert_fact *certs = arena_alloc(&f->a, n * sizeof *certs);
    assert(certs);
    for (const struct identity *id = identities; id->name; id++)
        if (identity_applies(id, &f->roster.settings, &f->self))
            certs[facts->n_certs++] = observe_certificate(f, id, cas);
    facts->certs = certs;
    facts->trusted_cas = trusted;
}

static struct etcd_facts observe_etcd(struct fleet *f)
{
    cleanup_response Etcdserverpb__StatusResponse *status = NULL;
    cleanup_response Steadpb__QuotasResponse *quotas = NULL;
    struct json *alarms = json_arr(&f->a), *full = json_arr(&f->a);
    struct err e = {0};

    const int r = etcd_status(f, LOOPBACK, &status, &e) ?: etcd_quotas(f, LOOPBACK, &quotas, &e);
    if (!status || fleet_is_transient(r))
        return (struct etcd_facts){text_fmt(&f->a, "%s", e.msg)};
    bool damaged = false;
    for (size_t i = 0; i < status->n_errors; i++)
        if (strcmp(status->errors[i], err_text(ERR_DATA_DAMAGED)) == 0)
            damaged = true;
        else if (strcmp(status->errors[i], err_text(ERR_NO_LEADER)) != 0)
            json_add(alarms, json_fmt(&f->a, "%s", status->errors[i]));
    for (size_t i = 0; quotas && i < quotas->n_quotas; i++) {
        const Steadpb__Quota *q = quotas->quotas[i];
        if (q->used_bytes > q->limit_bytes / 5 * 4)
            json_add(full, json_fmt(&f->a, "%s %.*s", q->kind, SLICE_ARG(pb_slice(q->name))));
    }
    return (struct etcd_facts){.id = status->header ? status->header->member_id : 0,
                               .leader = status->leader,
                               .learner = status->islearner,
                               .damaged = damaged,
                               .applied_index = (int64_t)status->raftappliedindex,
                               .size = status_without_overhead(&status->base, status->dbsize),
                               .quota = status->dbsizequota,
                               .alarms = alarms,
                               .full_quotas = full};
}

/* The agent may not enter etcd's directories, so it takes the nearest one that it can look up. */
static int stat_disk(const char *dir, struct statvfs *ret, struct err *e)
{
    cleanup_free char *copy = xstrdup(dir);

    for (char *path = copy; statvfs(path, ret) < 0; path = dirname(path))
        if (errno != EACCES || strlen(path) <= 1)
            return err_set(e, -errno, "%s", dir);
    return 0;
}

static struct disk_fact observe_disk(struct fleet *f, const char *dir, bool optional)
{
    struct statvfs fs;
    struct err e = {0};
    const int r = stat_disk(dir, &fs, &e);

    if (r < 0)
        return (struct disk_fact){!optional || r != -ENOENT, text_fmt(&f->a, "%s", e.msg)};
    const bool has_inodes = !fs.f_files || fs.f_favail;
    return (struct disk_fact){true, .free = has_inodes ? (int64_t)(fs.f_bavail * fs.f_frsize) : 0};
}

/* Returns dir if its file system is read-only, a fault that would otherwise show only days later,
 * when certificates are due. This works only for the agent's own directories, because its sandbox
 * makes all others read-only. */
static const char *if_read_only(const char *dir)
{
    struct statvfs fs;

    return statvfs(dir, &fs) == 0 && (fs.f_flag & ST_RDONLY) ? dir : NULL;
}

/* Free disk space is checked here, because etcd raises no alarm for a full disk: the member only
 * refuses its own clients' writes. */
static void observe_disks(struct fleet *f, struct disk_fact *disks)
{
    const char *dir = f->etcd_dir;
    struct err e = {0};

    disks[DISK_RKT] = observe_disk(f, "/var/lib/rkt", true);
    disks[DISK_AGENT] = observe_disk(f, STATE_DIR, false);
    disks[DISK_AGENT].read_only = if_read_only(STATE_DIR) ?: if_read_only(PKI_DIR);
    if (f->self.role == ROLE_WORKER)
        return;
    disks[DISK_AUDIT] = observe_disk(f, AUDIT_LOG_DIR, true);
    if (f->roster.settings.storage == STORAGE_RAFT)
        disks[DISK_VAULT] = observe_disk(f, f->vault_dir, false);
    if (!*dir && standalone_etcd_dir(f, &dir, &e) < 0)
        disks[DISK_ETCD] = (struct disk_fact){true, text_fmt(&f->a, "%s", e.msg)};
    else
        disks[DISK_ETCD] = observe_disk(f, dir, false);
}

static int read_health(struct fleet *f, struct json **ret, struct err *e)
{
    return vault_call_anonymous(
        f, "GET",
        "sys/health?standbyok=true&haunhealthycode=200&check_audit=true&check_states=true", NULL,
        ret, e);
}

/* vault knows only whether its last audit entry could be written, so one more request shows whether
 * the fault is still there. A standby audits only reads of secrets, and forwards those that it
 * cannot log. */
static bool audit_fails(struct fleet *f, bool active, struct json *health)
{
    const char *path = active ? "sys/internal/ui/mounts" : VAULT_STORE "/audit-probe";
    struct err e = {0};

    if (json_get_bool(health, "audit_unwritable", false))
        return true;
    /* A standby of release 0.3 lacks "audit_unwritable", and may remember a failure until it
     * restarts, so it is not reported as failing. */
    if (!json_get_bool(health, "audit_failing", false) ||
        (!active && !json_get(health, "audit_unwritable")))
        return false;
    (void)vault_call_anonymous(f, "GET", path, NULL, NULL, &e);
    return read_health(f, &health, &e) < 0 || json_get_bool(health, "audit_failing", false);
}

/* Returns why an unsealed vault does not serve, or would not after a failover, or NULL. */
static const char *vault_failure(struct fleet *f, struct facts *facts, bool active)
{
    struct json *health = NULL;
    struct err e = {0};

    if (read_health(f, &health, &e) < 0)
        return text_fmt(&f->a, "%s", e.msg);
    if (!json_get_bool(health, "ha_connection_healthy", true))
        return "vault could not take over, because it is cut off from its storage";
    if (audit_fails(f, active, health))
        return active ? "vault refuses all requests, because it cannot write its audit log"
                      : "vault could not take over, because it cannot write its audit log";
    facts->vault.states_limit = text_member(&f->a, health, "states_limit");
    facts->warning = audit_log_warning(f, health);
    if (vault_check_rekey(f, health, &e) < 0)
        facts->warning = text_fmt(&f->a, "%s", e.msg);
    return NULL;
}

/* vault's warnings do not hold up changes, since a change such as a larger quota may be the remedy.
 * A failure of this request is already reported by vault_failure or vault's state. */
static void observe_vault_warnings(struct fleet *f, struct facts *facts)
{
    static const char path[] = "sys/health?standbyok=true&sealedcode=200&uninitcode=200&"
                               "haunhealthycode=200&removedcode=200";
    struct json *health = NULL;

    if (vault_call_anonymous(f, "GET", path, NULL, &health, &(struct err){0}) < 0)
        return;
    const struct slice warning = json_get_str(health, "storage_warning");
    if (warning.n)
        facts->vault.warning = text_fmt(&f->a, "vault reports: %.*s", SLICE_ARG(warning));
    facts->vault.overdue_leases = json_get_i64(health, "overdue_leases", 0);
}

static void observe_vault(struct fleet *f, struct facts *facts)
{
    struct json *leader = NULL, *seal = NULL;
    struct err e = {0};
    const int state = vault_probe(f, &e);
    struct vault_facts *vault = &facts->vault;

    if (state < 0) {
        *vault = (struct vault_facts){VAULT_DOWN, text_fmt(&f->a, "%s", e.msg)};
    } else if (state != VAULT_UNSEALED) {
        vault->mode = VAULT_IS_SEALED;
    } else if (vault_call_anonymous(f, "GET", "sys/leader", NULL, &leader, &e) < 0 ||
               !json_get_str(leader, "leader_address").n) {
        vault->mode = VAULT_WAITING;
    } else {
        const bool active = json_get_bool(leader, "is_self", false);
        /* The leader's cluster address is empty with disable_clustering, where a standby redirects
         * its clients. */
        const char *url = text_member(&f->a, leader, "leader_cluster_address");
        vault->mode = active ? VAULT_ACTIVE : VAULT_STANDBY;
        vault->failure = vault_failure(f, facts, active);
        /* An unreachable active vault is only a warning, because the cause may be on the other
         * server. */
        if (!active && !vault->failure && *url && report_reach_active_vault(url, &e) < 0)
            facts->warning = text_fmt(&f->a, "%s", e.msg);
    }
    if (state >= 0)
        observe_vault_warnings(f, facts);
    if (state == VAULT_UNSEALED &&
        vault_call_anonymous(f, "GET", "sys/seal-backend-status", NULL, &seal, &e) == 0)
        vault->seal_fails = !json_get_bool(seal, "healthy", true);
}

/* Returns the failure that a service shows in `systemctl status`, or "". */
static const char *own_complaint(struct fleet *f, const char *name)
{
    const struct service *s = service_find(name);
    const char *text = "";
    struct err e = {0};

    if (service_applies(f, s) && unit_show(f, s->unit, "StatusText", &text, &e) < 0)
        return text_fmt(&f->a, "%s", e.msg);
    return text;
}

/* A warning is not among the problems, because one bad host or route would stop all reboots. The
 * last one wins. */
static void set_warning(struct fleet *f, struct facts *facts, const char *program, const char *why)
{
    if (*why)
        facts->warning = text_fmt(&f->a, "%s reports: %s", program, why);
}

static int check_current(struct fleet *f, struct facts *facts, const char *name, struct err *e)
{
    const struct slice warning = SLICE_LIT("warning: "), note = SLICE_LIT("note: ");
    const char *why = own_complaint(f, name);

    if (slice_starts(slice_str(why), SLICE_LIT("warning: the backend ")) ||
        slice_starts(slice_str(why), SLICE_LIT("warning: cannot apply the flags ")))
        facts->minor_warning =
            facts->minor_warning ?: text_fmt(&f->a, "%s reports: %s", name, why + warning.n);
    else if (slice_starts(slice_str(why), warning))
        set_warning(f, facts, name, why + warning.n);
    else if (slice_starts(slice_str(why), note))
        facts->refused_routes = why + note.n;
    else if (*why)
        return err_say(e, ERR_UNAVAILABLE, "%s serves stale data: %s", name, why);
    return 0;
}

static void observe_clients(struct fleet *f, bool patient, struct facts *facts)
{
    struct err e = {0};

    int r = f->self.role == ROLE_WORKER ? report_reach_servers(f, patient, &e) : 0;
    r = r ?: kubernetes_check_health(f, &e);
    r = r ?: check_current(f, facts, "skydns", &e) ?: check_current(f, facts, "vulcand", &e);
    if (r < 0)
        facts->client_failure = text_fmt(&f->a, "%s", e.msg);
    facts->warning = facts->warning ?: balancer_firewall_warning(f) ?: move_pods_warning(f);
    facts->warning = facts->warning ?: log_copier_warning(f) ?: log_source_warning(f);
    facts->warning = facts->warning ?: drain_warning(f) ?: wireguard_warning(f);
    set_warning(f, facts, "flanneld", own_complaint(f, "flannel"));
}

int64_t report_count_pods(struct fleet *f)
{
    struct json *uuids = NULL;

    return pods_list(f, &uuids, NULL) < 0 ? -1 : (int64_t)uuids->n;
}

static void observe_pod_subnet(struct fleet *f, struct facts *facts)
{
    struct cidr network, own;
    char text[CIDR_TEXT];

    if (probe_read_subnet(f, &network, &own))
        facts->pod_subnet = text_fmt(&f->a, "%s", cidr_text(&own, text));
}

struct json *report_last_backup(struct fleet *f)
{
    struct json *backup = NULL;
    struct err e = {0};
    const int r = fleet_read_json(f, BACKUP_RECORD_FILE, &backup, &e);

    if (r == 0 || r == -ENOENT)
        return backup;
    backup = text_object(&f->a, "error", text_fmt(&f->a, "%s", e.msg), NULL);
    json_set_cstr(backup, "failed_s", json_i64(&f->a, fleet_now_s()));
    return backup;
}

static void observe_services(struct fleet *f, struct facts *facts)
{
    struct json *lost_data = json_arr(&f->a);
    const char *id, *state;

    guard_add_problems(f, lost_data);
    facts->lost_data = lost_data;
    if (fleet_read_file(f, "/etc/machine-id", &id, NULL) == 0)
        facts->machine_id = text_copy(&f->a, slice_trim(slice_str(id), " \n"));
    if (fleet_read_file(f, LOCKSMITH_STATE_FILE, &state, NULL) == 0)
        facts->reboot_planned = strstr(state, "\nSTATE=reboot-planned\n") != NULL;
    facts->pods = report_count_pods(f);
    observe_pod_subnet(f, facts);
    observe_units(f, facts);
    observe_certificates(f, facts);
    observe_disks(f, facts->disks);
    if (f->self.role == ROLE_SERVER) {
        facts->etcd = observe_etcd(f);
        observe_vault(f, facts);
        facts->backup = report_last_backup(f);
        facts->backup_timer = backup_timer_state(f);
    }
    facts->now_s = fleet_now_s();
}

static void add_warning(struct fleet *f, struct json *report, const char *key, const char *path)
{
    struct err e = {0};
    const char *text;
    const int r = fleet_read_file(f, path, &text, &e);

    if (r != -ENOENT)
        json_set_cstr(report, key,
                      r < 0 ? json_fmt(&f->a, "%s", e.msg)
                            : json_str(&f->a, slice_trim(slice_str(text), "\n")));
}

static void add_os(struct fleet *f, struct json *report)
{
    struct json *hiding = overlay_report(f);

    add_warning(f, report, "disk_warning", OS_DISK_WARNING_FILE);
    add_warning(f, report, "boot_warning", OS_BOOT_WARNING_FILE);
    if (hiding)
        json_set_cstr(report, "hiding", hiding);
    recovery_key_report(f, report);
}

/* A fault of vault as a whole shows on any machine, so only the active vault's server repeats an
 * audited probe that has recently passed. */
static void run_probes(struct fleet *f, enum report_kind kind, uint64_t deadline_ns,
                       struct facts *facts)
{
    if (kind == REPORT_RECENT)
        probe_expire(f, RECENT_S, facts->vault.mode == VAULT_ACTIVE);
    facts->kubernetes = kubernetes_unrecorded_version(f);
    probe_all(f, kind == REPORT_IN_TURN, deadline_ns, facts->probes);
    if (facts->probes[PROBE_SIGNATURE].state == PROBE_OK && !facts->warning)
        facts->warning = probe_logins(f, deadline_ns);
}

/* The clients' checks and the probes run only if the services have no problem. They would fail as a
 * consequence of most problems, and delay the report. */
struct json *report_make_json(struct fleet *f, enum report_kind kind)
{
    const bool probe = kind >= REPORT_PROBED;
    const uint64_t deadline_ns = clock_mono_ns(&clock_system) + PROBES_END_NS;
    struct facts facts = {f->self.name, stead_version, .role = f->self.role};

    observe_services(f, &facts);
    bool works = report_check(report_read(&f->a, facts.role, facts_report(&f->a, &facts)),
                              &(struct err){0}) == 0;
    if (works)
        observe_clients(f, kind == REPORT_PATIENT, &facts);
    works &= !facts.client_failure;
    apps_observe(f, works, &facts);
    if (probe && works && f->stage == STAGE_MEMBER)
        run_probes(f, kind, deadline_ns, &facts);
    else if (probe && works)
        facts.probes[PROBE_WRITE] = (struct probe){PROBE_UNKNOWN, "it is still joining or leaving"};
    facts.now_s = fleet_now_s();
    struct json *report = facts_report(&f->a, &facts);
    json_set_cstr(report, "config", config_report(f));
    add_os(f, report);
    struct json *floating = balancer_report(f);
    if (floating)
        json_set_cstr(report, "floating", floating);
    const char *complaint = own_complaint(f, "vip");
    if (*complaint)
        json_set_cstr(report, "floating_problem", json_cstr(&f->a, complaint));
    guard_correct_report(f, &f->self, report);
    return report;
}

const struct machine_report *report_make(struct fleet *f, enum report_kind kind)
{
    return report_read(&f->a, f->self.role, report_make_json(f, kind));
}

int report_check_self(struct fleet *f, struct err *e)
{
    const struct machine_report *report = NULL;

    if (!f->roster.settings.trust.required)
        return report_check(report_make(f, REPORT_PLAIN), e) ?: baseline_check(f, e);
    /* The agent is asked, because only it knows whether the fleet has accepted what this machine
     * has booted. The address is checked first, so that a cloned disk does not ask the original's
     * agent. */
    if (host_check_address(f->self.address, e) < 0 ||
        report_ask(f, &f->self, REPORT_PLAIN, &report, e) < 0)
        return err_wrap(e, ERR_UNAVAILABLE, "ask this machine's agent");
    return report_check(report, e) ?: baseline_check(f, e);
}

int report_until_healthy(struct fleet *f, const void *ctx, struct err *e)
{
    const struct machine_report *report = report_make(f, REPORT_PATIENT);

    if (f->stage == STAGE_JOINING && f->roster.settings.manual_unseal && !report->unreadable &&
        report->problems->n == 1 && report->vault.mode == VAULT_IS_SEALED)
        return 0;
    return report_check(report, e);
}
