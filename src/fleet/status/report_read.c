#include "fleet/status/report_read.h"

#include "fleet/config/service_keys.h"
#include "fleet/config/overlay.h"
#include "fleet/status/judge.h"

#define WORD_MAX 16     /* The limit on the bytes of another machine's text in a column. */
#define PODS_MAX 100000 /* The limit on a reported number of pods. No machine runs as many. */

struct reader {
    struct arena *a;
    const char *unreadable; /* The name of the first member that was not understood. */
};

static void reject(struct reader *rd, struct slice key)
{
    rd->unreadable = rd->unreadable ?: status_clean(rd->a, key);
}

/* Returns NULL if the member is absent or of another kind. */
static const struct json *member(struct reader *rd, const struct json *obj, const char *key,
                                 enum json_kind kind)
{
    const struct json *value = json_get(obj, key);

    if (!value || value->kind == kind)
        return value;
    reject(rd, slice_str(key));
    return NULL;
}

static const char *text(struct reader *rd, const struct json *obj, const char *key)
{
    const struct json *value = member(rd, obj, key, JSON_STR);

    return value && value->text.n ? status_clean(rd->a, value->text) : NULL;
}

static bool flag(struct reader *rd, const struct json *obj, const char *key)
{
    return member(rd, obj, key, JSON_BOOL) && json_get_bool(obj, key, false);
}

static int64_t integer(struct reader *rd, const struct json *obj, const char *key)
{
    if (json_get(obj, key) && json_to_i64(json_get(obj, key), &(int64_t){0}) < 0)
        reject(rd, slice_str(key));
    return number(obj, key);
}

static const struct json *texts(struct reader *rd, const struct json *obj, const char *key)
{
    const struct json *array = member(rd, obj, key, JSON_ARR);
    struct json *list = array ? json_arr(rd->a) : NULL;

    json_each (item, array)
        if (item->kind == JSON_STR)
            json_add(list, json_cstr(rd->a, status_clean(rd->a, item->text)));
        else
            reject(rd, array->key);
    return list;
}

/* Returns the index of the word, or n. */
static size_t choice(const char *word, const char *const *names, size_t n)
{
    for (size_t i = 0; word && i < n; i++)
        if (strcmp(word, names[i]) == 0)
            return i;
    return n;
}

static void *room_for(struct reader *rd, const struct json *parent, size_t item_size)
{
    void *items = arena_alloc(rd->a, (parent ? parent->n : 0) * item_size);

    assert(items);
    return items;
}

static void read_units(struct reader *rd, const struct json *units, struct machine_report *r)
{
    static const char *const states[] = {"active",       "reloading",   "refreshing",
                                         "inactive",     "failed",      "activating",
                                         "deactivating", "maintenance", "unknown"};
    struct unit_fact *v = room_for(rd, units, sizeof *v);

    json_each (unit, units) {
        const char *word = unit->kind == JSON_STR ? status_clean(rd->a, unit->text) : NULL;
        const bool known = choice(word, states, ARRAY_LEN(states)) < ARRAY_LEN(states);
        if (!known)
            reject(rd, units->key);
        v[r->n_units++] =
            (struct unit_fact){status_clean(rd->a, unit->key), known ? word : "unknown"};
    }
    r->units = v;
}

static void read_certificates(struct reader *rd, const struct json *certs, struct machine_report *r)
{
    struct cert_fact *v = room_for(rd, certs, sizeof *v);

    json_each (cert, certs)
        if (json_get(cert, "end_s"))
            v[r->n_certs++] =
                (struct cert_fact){status_clean(rd->a, cert->key), NULL, text(rd, cert, "ca") ?: "",
                                   integer(rd, cert, "begin_s"), integer(rd, cert, "end_s")};
        else
            reject(rd, certs->key);
    r->certs = v;
}

static struct disk_fact read_disk(struct reader *rd, const struct json *disk)
{
    return (struct disk_fact){
        disk != NULL, json_get(disk, "disk_error") ? text(rd, disk, "disk_error") ?: "" : NULL,
        json_get(disk, "disk_free") ? integer(rd, disk, "disk_free") : INT64_MAX,
        json_get(disk, "read_only") ? text(rd, disk, "read_only") ?: "" : NULL};
}

/* A probe's unknown state does not make the report unreadable. It becomes "not checked", which is a
 * regular outcome of a probe. */
static struct probe read_probe(struct reader *rd, const struct json *probes, const char *name)
{
    const struct json *probe = member(rd, probes, name, JSON_OBJ);
    const size_t state = choice(text(rd, probe, "state"), probe_state_names, PROBE_UNKNOWN);

    return (struct probe){json_get(probes, name) ? (enum probe_state)state : PROBE_NONE,
                          text(rd, probe, "why") ?: "", flag(rd, probe, "sealed")};
}

static void read_hiding(struct reader *rd, const struct json *hiding, struct machine_report *r)
{
    const struct json *files = member(rd, hiding, "files", JSON_ARR);
    struct hiding_file *v = room_for(rd, files, sizeof *v);

    json_each (file, files)
        if (r->hiding.n_files < HIDING_FILES_MAX)
            v[r->hiding.n_files++] =
                (struct hiding_file){text(rd, file, "path") ?: "", text(rd, file, "kind") ?: ""};
    r->hiding.files = v;
    r->hiding.reported = hiding != NULL;
    r->hiding.complete = flag(rd, hiding, "complete");
    r->hiding.count = integer(rd, hiding, "count");
}

static const struct json *read_config(struct reader *rd, const struct json *config)
{
    struct json *digests = config ? json_obj(rd->a) : NULL;

    for (const struct config_service *s = config_services; config && s->name; s++)
        json_set_cstr(digests, s->name, json_cstr(rd->a, text(rd, config, s->name) ?: ""));
    return digests;
}

static uint64_t member_id(struct reader *rd, const struct json *etcd, const char *key)
{
    const char *hex = text(rd, etcd, key) ?: "";

    if (*hex && strlen(hex) <= 2 * sizeof(uint64_t) && !hex[strspn(hex, "0123456789abcdef")])
        return strtoull(hex, NULL, 16);
    if (etcd)
        reject(rd, slice_str(key));
    return 0;
}

/* A damaged backup.json counts as a failed backup, and not as an unreadable report. A machine sends
 * the file as it is, and the damage must not hold up its reboots. */
struct backup_record report_read_backup(struct arena *a, const struct json *json, int64_t now_s)
{
    struct reader rd = {a};
    const struct backup_record record = {
        integer(&rd, json, "time_s"), integer(&rd, json, "size"), integer(&rd, json, "failed_s"),
        text(&rd, json, "file") ?: "", text(&rd, json, "error") ?: ""};

    if (rd.unreadable || (json && json->kind != JSON_OBJ))
        return (struct backup_record){0, 0, MAX(now_s, 1), "", "backup.json is damaged"};
    return record;
}

static void read_server(struct reader *rd, const struct json *json, struct machine_report *r)
{
    static const char *const timers[] = {"", "active", "masked"};
    const struct json *etcd = member(rd, json, "etcd", JSON_OBJ);
    const struct json *timer = json_get(json, "backup_timer");

    r->has_etcd = etcd != NULL;
    r->etcd = (struct etcd_facts){.id = member_id(rd, etcd, "id"),
                                  .leader = member_id(rd, etcd, "leader"),
                                  .learner = flag(rd, etcd, "learner"),
                                  .applied_index = integer(rd, etcd, "applied_index"),
                                  .size = integer(rd, etcd, "size"),
                                  .quota = integer(rd, etcd, "quota"),
                                  .alarms = texts(rd, etcd, "alarms"),
                                  .full_quotas = texts(rd, etcd, "full_quotas")};
    r->vault_word = status_clean_to(rd->a, json_get_str(json, "vault"), WORD_MAX);
    r->vault = (struct vault_facts){
        (enum vault_mode)choice(r->vault_word, vault_mode_names, VAULT_MODE_UNKNOWN),
        .seal_fails = flag(rd, json, "seal_fails"), .states_limit = text(rd, json, "states_limit"),
        .warning = text(rd, json, "vault_warning"),
        .overdue_leases = integer(rd, json, "overdue_leases")};
    if (r->vault.mode == VAULT_MODE_UNKNOWN)
        reject(rd, SLICE_LIT("vault"));
    r->vault_fails = flag(rd, json, "vault_fails");
    r->backup = report_read_backup(rd->a, json_get(json, "backup"), r->time_s);
    r->backup_timer =
        timer && timer->kind != JSON_STR
            ? TIMER_OTHER
            : (enum timer_state)choice(text(rd, json, "backup_timer") ?: "", timers, TIMER_OTHER);
}

static const char *find_obstacle(struct arena *a, const struct json *json,
                                 const struct machine_report *r)
{
    const struct json *first = r->problems ? json_get(json, "problems")->first : NULL;

    if (r->attestation_problem)
        return text_fmt(a, "it is not attested: %s",
                        text_ascii(a, json_get_str(json, "attestation_problem"), ERR_MSG_MAX));
    return first && first->kind == JSON_STR ? text_ascii(a, first->text, ERR_MSG_MAX)
                                            : r->unreadable;
}

const struct machine_report *report_read(struct arena *a, enum role role, const struct json *json)
{
    static const struct machine_report none;
    struct reader reader = {a}, *rd = &reader;

    if (!json)
        return &none;
    struct machine_report *r = arena_alloc(a, sizeof *r);
    assert(r);
    if (!json_get(json, "problems"))
        reject(rd, SLICE_LIT("problems"));
    const int64_t pods = integer(rd, json, "pods");
    *r = (struct machine_report){.present = true,
                                 .version = text(rd, json, "version") ?: "",
                                 .machine_id = text(rd, json, "machine_id"),
                                 .kubernetes = text(rd, json, "kubernetes"),
                                 .pod_subnet = text(rd, json, "pod_subnet"),
                                 .agent_problem = text(rd, json, "agent_problem"),
                                 .attestation_problem = text(rd, json, "attestation_problem"),
                                 .webhook_problem = text(rd, json, "webhook_problem"),
                                 .floating_problem = text(rd, json, "floating_problem"),
                                 .refused_routes = text(rd, json, "refused_routes"),
                                 .warning = text(rd, json, "warning"),
                                 .disk_warning = text(rd, json, "disk_warning"),
                                 .boot_warning = text(rd, json, "boot_warning"),
                                 .apps_error = text(rd, json, "apps_error"),
                                 .recovery_key_problem = text(rd, json, "recovery_key_problem"),
                                 .time_s = integer(rd, json, "time_s"),
                                 .pods = MIN(pods, PODS_MAX),
                                 .has_pods = member(rd, json, "pods", JSON_NUM) != NULL,
                                 .has_recovery_key =
                                     json_get(json, "recovery_key_deposited") != NULL,
                                 .recovery_key_deposited = flag(rd, json, "recovery_key_deposited"),
                                 .attestation_refused = flag(rd, json, "attestation_refused"),
                                 .reboot_planned = flag(rd, json, "reboot_planned"),
                                 .problems = texts(rd, json, "problems"),
                                 .trusted_cas = texts(rd, json, "trusted_cas"),
                                 .apps_failing = texts(rd, json, "apps_failing"),
                                 .apps_starting = texts(rd, json, "apps_starting"),
                                 .floating = texts(rd, json, "floating"),
                                 .config = read_config(rd, member(rd, json, "config", JSON_OBJ))};
    read_units(rd, member(rd, json, "units", JSON_OBJ), r);
    read_certificates(rd, member(rd, json, "certificates", JSON_OBJ), r);
    read_hiding(rd, member(rd, json, "hiding", JSON_OBJ), r);
    const struct json *probes = member(rd, json, "probes", JSON_OBJ);
    for (size_t i = 0; i < PROBE_KINDS; i++)
        r->probes[i] = read_probe(rd, probes, probe_names[i]);
    const struct json *disks = member(rd, json, "disks", JSON_OBJ);
    for (size_t i = role == ROLE_SERVER ? DISK_ETCD : DISK_RKT; i < DISK_KINDS; i++)
        r->disks[i] =
            read_disk(rd, i == DISK_ETCD ? json : member(rd, disks, disk_names[i], JSON_OBJ));
    if (role == ROLE_SERVER)
        read_server(rd, json, r);
    if (rd->unreadable)
        r->unreadable = text_fmt(a, "its report cannot be read at '%s'", rd->unreadable);
    r->obstacle = find_obstacle(a, json, r);
    return r;
}

int report_check(const struct machine_report *report, struct err *e)
{
    const char *why = report->present ? report->obstacle : "there is no report";

    return why ? err_say(e, ERR_UNAVAILABLE, "%s", why) : 0;
}

bool report_disk_is_full(const struct machine_report *report, enum disk_kind kind)
{
    return report->disks[kind].used && report->disks[kind].free < (int64_t)SPACE_MIN;
}

bool report_unit_is_active(const struct machine_report *report, const char *unit)
{
    for (size_t i = 0; i < report->n_units; i++)
        if (strcmp(report->units[i].name, unit) == 0)
            return strcmp(report->units[i].state, "active") == 0;
    return false;
}
