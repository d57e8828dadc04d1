#include "fleet/machine/guard.h"

#include <dirent.h>
#include <fnmatch.h>

#include "base/file.h"
#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/machine/service.h"
#include "fleet/machine/standalone.h"
#include "fleet/network/move_files.h"
#include "fleet/rights/worker_rights.h"
#include "fleet/status/report_read.h"
#include "wire/config/hcl.h"

#define FINDING_FILE RUN_DIR "/%s-finding"
/* This file has the cluster id of the last vault that was verified as the fleet's. */
#define VAULT_ID_FILE RUN_DIR "/vault-id"
#define SECOND_VAULT  "vault is a second cluster, without the fleet's data"
#define DIVERGING                                                                                  \
    "its etcd is too old for " WORKER_RIGHTS                                                       \
    " own, so its data diverges: type 'stead leave' there, upgrade it, and join again"

/* Records a finding for the machine's report, or with NULL removes it. Failures are ignored,
 * because a full /run must not change a decision. */
static void record(struct fleet *f, const char *service, const char *finding)
{
    const char *path = text_fmt(&f->a, FINDING_FILE, service);

    if (!finding)
        (void)fleet_remove_file(path, NULL);
    else if (file_make_dirs(AT_FDCWD, RUN_DIR, 0700) == 0)
        (void)fleet_write_file(f, path, finding, 0600, NULL, NULL);
}

static int advise(const struct fleet *f, int code, const char *finding, struct err *e)
{
    const char *way =
        "type 'stead leave' here, and join again with the line that 'stead token --role server' "
        "prints on another server. If the others have no quorum, see docs/guides/fleet-backups.md";

    if (f->stage == STAGE_NONE)
        way = "and " STATE_DIR " too, replace this machine as docs/guides/maintenance.md says";
    else if (f->stage != STAGE_MEMBER)
        way = "type 'stead leave'";
    else if (roster_count_servers(&f->roster) == 1)
        way = "type 'stead leave --end-fleet', and 'stead restore FILE' with the newest backup";
    return err_say(e, code,
                   "%s. Stop its unit, mount its disk or put the data back, and type 'stead "
                   "repair'. If it is lost, %s",
                   finding, way);
}

static int find_file(const char *service, const char *dir, const char *pattern, struct err *e)
{
    DIR *d = opendir(dir);
    const struct dirent *entry;
    int r = d || errno == ENOENT ? 0 : -errno;
    bool found = false;

    while (d && !found && (entry = file_next_entry(d, &r)))
        found = fnmatch(pattern, entry->d_name, 0) == 0;
    if (d)
        closedir(d);
    if (r < 0)
        return err_set(e, r, "%s's data is not readable in %s", service, dir);
    return found ? 0 : err_say(e, ERR_CONFIG, "%s's data is not in %s", service, dir);
}

static int find_etcd_database(struct fleet *f, const char *dir, struct err *e)
{
    return find_file("etcd", text_fmt(&f->a, "%s/member/snap", dir), "db", e);
}

static int find_etcd_data(struct fleet *f, const char *settings, struct err *e)
{
    const char *dir = "", *log = standalone_etcd_setting(f, settings, "wal-dir");
    const int r = standalone_etcd_dir(f, &dir, e) ?: find_etcd_database(f, dir, e);

    return r ?: find_file("etcd", *log ? log : text_fmt(&f->a, "%s/member/wal", dir), "*.wal", e);
}

/* With its storage in etcd, vault has no data of its own. */
static int find_vault_data(struct fleet *f, const char *settings, struct err *e)
{
    struct json *conf = NULL;

    if (hcl_parse(&f->a, slice_str(settings), &conf, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "%s", service_find("vault")->path);
    const char *dir = text_member(&f->a, json_get(json_get(conf, "storage"), "raft"), "path");
    /* `stead move` has made an empty directory, with which vault joins the others again. */
    if (move_is_unfinished(f) && move_rejoins_vault(f) && access(dir, F_OK) == 0)
        return 0;
    return *dir ? find_file("vault", dir, "store.db", e) : 0;
}

int guard_start(struct fleet *f, const char *service, struct err *e)
{
    const char *settings;
    int r = fleet_read_file(f, service_find(service)->path, &settings, e);

    (void)fleet_load(f, &(struct err){0});
    if (!lifecycle_needs_data(f->stage, f->self.role, strstr(settings, PKI_DIR)))
        r = 0;
    else if (r == 0)
        r = (strcmp(service, "etcd") == 0 ? find_etcd_data : find_vault_data)(f, settings, e);
    record(f, service, r < 0 ? e->msg : NULL);
    return r == ERR_CONFIG ? advise(f, r, e->msg, e) : r;
}

int guard_check_etcd_dir(struct fleet *f, const char *dir, struct err *e)
{
    const int r = find_etcd_database(f, dir, e);

    return r == ERR_CONFIG ? advise(f, r, e->msg, e) : r;
}

int guard_stop_second_etcd(struct fleet *f, struct err *e)
{
    cleanup_response Etcdserverpb__StatusResponse *status = NULL;
    int r = etcd_status(f, LOOPBACK, &status, e);

    /* Only a leader is examined, because a member that is still catching up may be empty too. */
    if (r == 0 && status->header && status->leader == status->header->member_id)
        r = etcd_is_second(f, LOOPBACK, e);
    if (r <= 0)
        return r;
    record(f, "etcd", SECOND_ETCD);
    return unit_queue(f, UNIT_STOP, service_find("etcd")->unit, e)
               ?: advise(f, ERR_CONFIG, SECOND_ETCD, e);
}

/* Recognizes the fleet's vault by its CA, which anybody may read. That read is audited, so it is
 * made only once for each cluster id. */
int guard_check_vault(struct fleet *f, struct err *e)
{
    struct json *status = NULL;
    int r = vault_call_anonymous(f, "GET", "sys/seal-status", NULL, &status, e);
    const char *id = text_member(&f->a, status, "cluster_id"), *passed;

    if (r < 0 || (fleet_read_file(f, VAULT_ID_FILE, &passed, NULL) == 0 && strcmp(id, passed) == 0))
        return r;
    r = vault_call_anonymous(
        f, "GET", text_fmt(&f->a, VAULT_PKI "/issuer/%s/json", f->roster.settings.issuer), NULL,
        NULL, e);
    record(f, "vault", r == ERR_PERMISSION_DENIED ? SECOND_VAULT : NULL);
    if (r == ERR_PERMISSION_DENIED)
        return advise(f, ERR_NOT_TRUSTED, SECOND_VAULT, e);
    return r ?: fleet_write_file(f, VAULT_ID_FILE, id, 0600, NULL, e);
}

void guard_add_problems(struct fleet *f, struct json *problems)
{
    static const char *const names[] = {"etcd", "vault"};
    const char *finding;

    for (size_t i = 0; f->self.role == ROLE_SERVER && i < ARRAY_LEN(names); i++)
        if (fleet_read_file(f, text_fmt(&f->a, FINDING_FILE, names[i]), &finding, NULL) == 0)
            json_add(problems, json_cstr(&f->a, finding));
}

/* Whether a server runs release 0.3, whose etcd ignores key owners. Only a report of that release
 * lacks "config". The check needs a leader, because it reads etcd's roles. */
static bool was_downgraded(const struct machine *m, const struct machine_report *report)
{
    cleanup_fleet struct fleet f;

    fleet_init(&f);
    return !report->config && report->etcd.leader &&
           fleet_load_member(&f, ROLE_SERVER, &(struct err){0}) == 0 &&
           worker_rights_ignored_by(&f, m);
}

void guard_correct_report(struct fleet *f, const struct machine *m, struct json *report)
{
    if (m->role != ROLE_SERVER)
        return;
    const struct machine_report *read = report_read(&f->a, m->role, report);
    if (read->problems && was_downgraded(m, read))
        json_add(json_get(report, "problems"), json_cstr(&f->a, DIVERGING));
    if (!read->has_etcd || read->etcd.id != read->etcd.leader ||
        etcd_is_second(f, m->address, &(struct err){0}) <= 0)
        return;
    /* The report's other problems are dropped, because they follow from the second etcd. */
    struct json *problems = json_arr(&f->a);
    json_add(problems, json_cstr(&f->a, SECOND_ETCD));
    json_set_cstr(report, "problems", problems);
    json_remove(report, SLICE_LIT("etcd"));
}
