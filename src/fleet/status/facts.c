#include "fleet/status/facts.h"

/* These limits keep a worker's report far below the 64 KiB that a server accepts. */
#define APPS_LISTED_MAX 16
#define APP_TEXT_MAX    400
/* The longest times for which the outcome of vault's probe is reused after a success and after a
 * failure. A read of a secret is three audited requests. */
#define SECRET_KEPT_S  INT64_C(3600)
#define FAILURE_KEPT_S INT64_C(300)

const char *const probe_names[] = {"write",   "secret",    "name",     "packet", "balancer",
                                   "inbound", "signature", "backends", "ports",  "forwarding"};
const char *const probe_state_names[] = {"", "ok", "failed", "unknown"};
const char *const disk_names[] = {"etcd", "vault", "vault's logs", "rkt", "the agent"};
const char *const vault_mode_names[] = {"down",    "sealed", "waiting",
                                        "standby", "active", "unknown"};

static void set_text(struct arena *a, struct json *obj, const char *key, const char *text)
{
    if (text)
        json_set_cstr(obj, text_fmt(a, "%s", key), json_fmt(a, "%s", text));
}

static struct json *add_object(struct arena *a, struct json *obj, const char *key)
{
    struct json *member = json_obj(a);

    json_set_cstr(obj, text_fmt(a, "%s", key), member);
    return member;
}

static struct json *copy_array(struct arena *a, const struct json *array)
{
    return array ? json_clone(a, array) : json_arr(a);
}

static void add_problem(struct arena *a, struct json *report, const char *text)
{
    if (text)
        json_add(json_get(report, "problems"), json_fmt(a, "%s", text));
}

static void add_units(struct arena *a, const struct facts *facts, struct json *report)
{
    struct json *units = add_object(a, report, "units");

    for (size_t i = 0; i < facts->n_units; i++) {
        const struct unit_fact *u = &facts->units[i];
        set_text(a, units, u->name, u->state);
        if (strcmp(u->state, "active") != 0 && strcmp(u->state, "reloading") != 0)
            add_problem(a, report, text_fmt(a, "%s is %s", u->name, u->state));
    }
}

static void add_certificates(struct arena *a, const struct facts *facts, struct json *report)
{
    struct json *certs = add_object(a, report, "certificates");
    bool early = false;

    for (size_t i = 0; i < facts->n_certs; i++) {
        const struct cert_fact *c = &facts->certs[i];
        add_problem(a, report, c->failure);
        if (c->failure)
            continue;
        struct json *item = add_object(a, certs, c->name);
        json_set_cstr(item, "begin_s", json_i64(a, c->begin_s));
        json_set_cstr(item, "end_s", json_i64(a, c->end_s));
        set_text(a, item, "ca", c->ca);
        early |= c->begin_s > facts->now_s;
        if (c->end_s <= facts->now_s)
            add_problem(a, report, text_fmt(a, "the certificate of %s has expired", c->name));
    }
    if (early)
        add_problem(a, report, PROBLEM_NOT_YET_VALID);
    json_set_cstr(report, "trusted_cas", copy_array(a, facts->trusted_cas));
}

/* Whether the alarm CORRUPT names this member. An alarm has the member's ID in decimal, unlike any
 * other output. */
static bool is_named_as_corrupt(struct arena *a, const struct etcd_facts *facts)
{
    const char *own = text_fmt(a, "memberID:%" PRIu64 " alarm:CORRUPT ", facts->id);

    json_each (alarm, facts->alarms)
        if (slice_eq_str(alarm->text, own))
            return true;
    return false;
}

static void add_etcd(struct arena *a, const struct etcd_facts *facts, struct json *report)
{
    if (facts->failure) {
        add_problem(a, report, text_fmt(a, "etcd does not respond: %s", facts->failure));
        return;
    }
    struct json *etcd = add_object(a, report, "etcd");
    json_set_cstr(etcd, "id", json_fmt(a, "%" PRIx64, facts->id));
    json_set_cstr(etcd, "leader", json_fmt(a, "%" PRIx64, facts->leader));
    json_set_cstr(etcd, "learner", json_bool(a, facts->learner));
    json_set_cstr(etcd, "applied_index", json_i64(a, facts->applied_index));
    json_set_cstr(etcd, "size", json_i64(a, facts->size));
    json_set_cstr(etcd, "quota", json_i64(a, facts->quota));
    json_set_cstr(etcd, "alarms", copy_array(a, facts->alarms));
    if (facts->full_quotas && facts->full_quotas->n)
        json_set_cstr(etcd, "full_quotas", copy_array(a, facts->full_quotas));
    if (!facts->leader)
        add_problem(a, report, "etcd has no leader");
    if (facts->damaged)
        add_problem(a, report, "its copy of etcd's data is damaged");
    else if (is_named_as_corrupt(a, facts))
        add_problem(a, report, "its copy of etcd's data differs from the other servers'");
    json_each (alarm, facts->alarms)
        add_problem(a, report, text_fmt(a, "etcd has an alarm: %.*s", SLICE_ARG(alarm->text)));
}

static void add_vault(struct arena *a, const struct vault_facts *facts, struct json *report)
{
    static const char *const problems[VAULT_MODE_UNKNOWN + 1] = {
        [VAULT_DOWN] = "vault does not respond",
        [VAULT_IS_SEALED] = "vault is sealed",
        [VAULT_WAITING] = "vault has no active node",
    };

    add_problem(a, report, facts->failure ?: problems[facts->mode]);
    set_text(a, report, "vault", vault_mode_names[facts->mode]);
    json_set_cstr(report, "vault_fails", json_bool(a, facts->failure && !problems[facts->mode]));
    /* A failing seal is not among the problems, because a dead TPM must not stop a machine that
     * serves. */
    json_set_cstr(report, "seal_fails", json_bool(a, facts->seal_fails));
    if (facts->states_limit && *facts->states_limit)
        set_text(a, report, "states_limit", facts->states_limit);
    if (facts->overdue_leases)
        json_set_cstr(report, "overdue_leases", json_i64(a, facts->overdue_leases));
}

/* Release 0.3 looks for etcd's disk at the top of the report. */
static void add_disks(struct arena *a, const struct facts *facts, struct json *report)
{
    struct json *disks = add_object(a, report, "disks");

    for (size_t i = 0; i < DISK_KINDS; i++) {
        const struct disk_fact *d = &facts->disks[i];
        if (!d->used)
            continue;
        struct json *disk = i == DISK_ETCD ? report : add_object(a, disks, disk_names[i]);
        set_text(a, disk, "read_only", facts->disks[i].read_only);
        set_text(a, disk, "disk_error", d->failure);
        if (!d->failure)
            json_set_cstr(disk, "disk_free", json_i64(a, d->free));
    }
}

/* An application that a restart waits for is listed as a problem, so that the commands of release
 * 0.3 wait for it too. */
static void add_apps(struct arena *a, const struct facts *facts, struct json *report)
{
    struct json *failing = json_arr(a), *starting = json_arr(a);

    for (size_t i = 0; i < facts->n_apps; i++) {
        const struct app_fact *app = &facts->apps[i];
        struct json *list = app->state == APP_FAILS ? failing : starting;
        if (app->awaited)
            list = json_get(report, "problems");
        if (app->state == APP_SERVES || list->n >= APPS_LISTED_MAX)
            continue;
        const char *text = text_fmt(
            a, app->awaited ? "waiting for the application %s, which %s" : "the application %s %s",
            app->name, app->why ?: "does not serve");
        json_add(list, json_cstr(a, text_ascii(a, slice_str(text), APP_TEXT_MAX)));
    }
    json_set_cstr(report, "apps_failing", failing);
    json_set_cstr(report, "apps_starting", starting);
    set_text(a, report, "apps_error", facts->apps_failure);
}

static void add_probes(struct arena *a, const struct facts *facts, struct json *report)
{
    struct json *probes = add_object(a, report, "probes");

    for (size_t i = 0; i < PROBE_KINDS; i++) {
        const struct probe *p = &facts->probes[i];
        if (p->state == PROBE_NONE)
            continue;
        struct json *probe = add_object(a, probes, probe_names[i]);
        set_text(a, probe, "state", probe_state_names[p->state]);
        set_text(a, probe, "why", p->state == PROBE_OK ? NULL : p->why);
        if (p->sealed)
            json_set_cstr(probe, "sealed", json_bool(a, true));
    }
}

struct json *facts_report(struct arena *a, const struct facts *facts)
{
    struct json *report = json_obj(a);

    set_text(a, report, "name", facts->name);
    set_text(a, report, "version", facts->version);
    json_set_cstr(report, "problems", copy_array(a, facts->lost_data));
    set_text(a, report, "machine_id", facts->machine_id);
    if (facts->pods >= 0)
        json_set_cstr(report, "pods", json_i64(a, facts->pods));
    set_text(a, report, "pod_subnet", facts->pod_subnet);
    set_text(a, report, "kubernetes", facts->kubernetes);
    if (facts->reboot_planned)
        json_set_cstr(report, "reboot_planned", json_bool(a, true));
    add_units(a, facts, report);
    add_certificates(a, facts, report);
    if (facts->role == ROLE_SERVER) {
        add_etcd(a, &facts->etcd, report);
        add_vault(a, &facts->vault, report);
        set_text(a, report, "backup_timer", facts->backup_timer);
        if (facts->backup)
            json_set_cstr(report, "backup", json_clone(a, facts->backup));
    }
    add_problem(a, report, facts->client_failure);
    set_text(a, report, "warning", facts->warning ?: facts->minor_warning);
    if (facts->refused_routes)
        set_text(a, report, "refused_routes", facts->refused_routes);
    if (facts->vault.warning)
        set_text(a, report, "vault_warning", facts->vault.warning);
    add_disks(a, facts, report);
    add_apps(a, facts, report);
    add_probes(a, facts, report);
    json_set_cstr(report, "time_s", json_i64(a, facts->now_s));
    return report;
}

void facts_record_outcome(struct arena *a, struct json *record, const char *failure, int64_t now_s)
{
    const bool same = !json_get_str(record, "failure").n == !*failure;
    const int64_t since_s = same ? json_get_i64(record, "since_s", now_s) : now_s;
    const int64_t kept_s = MIN((now_s - since_s) / 10, *failure ? FAILURE_KEPT_S : SECRET_KEPT_S);

    set_text(a, record, "failure", failure);
    json_set_cstr(record, "since_s", json_i64(a, since_s));
    json_set_cstr(record, "last_s", json_i64(a, now_s));
    json_set_cstr(record, "next_s", json_i64(a, now_s + kept_s));
}
