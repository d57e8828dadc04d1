#include "fleet/client/api.h"
#include "fleet/backup/backup_timer.h"
#include "fleet/ca.h"
#include "fleet/cmd/command.h"
#include "fleet/client/host.h"
#include "fleet/service.h"
#include "fleet/standalone.h"
#include "fleet/vulcand.h"

#define CHECK_WAIT_S 20 /* An election passes within this time, and a new vault gets its vote. */

struct options {
    bool local, end_fleet, dry_run;
};

static const struct opt table[] = {
    OPT_BOOL("local", struct options, local,
             .help = "do not tell the fleet, because it is gone or this machine is a copy"),
    OPT_BOOL("end-fleet", struct options, end_fleet,
             .help = "leave although this is the only server, which ends the fleet"),
    OPT_DRY_RUN(struct options),
    OPT_END,
};

static int ask_servers(struct fleet *f, bool dry_run, struct err *e)
{
    struct json *body = text_object(&f->a, "name", f->self.name, NULL);

    json_set_cstr(body, "dry_run", json_bool(&f->a, dry_run));
    return api_call_servers(f, "/v1/leave", body, NULL, e);
}

static int check_with_servers(struct fleet *f, void *ctx, struct err *e)
{
    return ask_servers(f, true, e);
}

static int be_removed(struct fleet *f, const void *ctx, struct err *e)
{
    return ask_servers(f, false, e);
}

static int begin(struct fleet *f, const void *ctx, struct err *e)
{
    return fleet_set_stage(f, STAGE_LEAVING, e);
}

static int take_down(struct fleet *f, const void *service, struct err *e)
{
    return service_take_down(f, service, e);
}

static int forget(struct fleet *f, const void *ctx, struct err *e)
{
    const int r = fleet_remove_file(CA_KEY_FILE, e) ?: fleet_remove_file(BACKUP_RECORD_FILE, e);

    return r ?: fleet_remove_file(SEAL_KEY_FILE, e) ?: cert_remove_all(f, e) ?: fleet_set_stage(f, STAGE_NONE, e);
}

/* STAGE_LEAVING means that the fleet has been told, and an unfinished restore has nobody to tell.
 */
static bool is_in_fleet(const struct fleet *f)
{
    return f->stage != STAGE_LEAVING && f->stage != STAGE_RESTORING;
}

static int check(struct fleet *f, const struct options *o, struct err *e)
{
    const bool has_address = host_check_address(f->self.address, e) == 0;
    /* The roster of a server that has not been admitted yet has only the others. */
    const struct machine *listed = roster_find_key(&f->roster, f->self.key);
    const bool only_server =
        listed && listed->role == ROLE_SERVER && roster_count_servers(&f->roster) == 1;

    if (o->end_fleet && !only_server)
        return err_say(e, ERR_USAGE, "--end-fleet is only for a fleet's only server: leave it out");
    if (o->end_fleet)
        return 0;
    if (!has_address && !o->local && only_server)
        return err_say(e, ERR_CONFIG,
                       "%s. %s is the only server, and has all of the fleet's data: give it that "
                       "address again, or, only if this is a copy of its disk, type 'stead leave "
                       "--local'",
                       e->msg, f->self.name);
    /* A copy of a disk has the key of its original, which would be removed in its place. */
    if (!has_address && !o->local)
        return err_say(e, ERR_CONFIG,
                       "%s, so it may be a copy of %s: type 'stead leave --local', and, only if "
                       "%s is gone, 'stead remove %s' on a server",
                       e->msg, f->self.name, f->self.name, f->self.name);
    if (has_address && only_server)
        return err_say(e, ERR_CONFIG,
                       "this is the only server, and it has all of the fleet's data: let another "
                       "server join first. To end this fleet instead, as after a 'stead init' by "
                       "mistake, type 'stead backup' and then 'stead leave --end-fleet'");
    if (o->local || fleet_retry(f, CHECK_WAIT_S, check_with_servers, NULL, e) == 0)
        return 0;
    if ((listed && listed->role == ROLE_SERVER) || !fleet_is_transient(e->code))
        return e->code;
    return err_say(e, e->code, "%s; if the fleet is gone for good, type 'stead leave --local'",
                   e->msg);
}

static void make_plan(struct plan *p, const struct options *o)
{
    const struct fleet *f = p->fleet;
    size_t n = 0;

    if (is_in_fleet(f) && !o->local && !o->end_fleet)
        plan_add(p, be_removed, NULL, "have a server remove %s, with all its rights", f->self.name);
    plan_add(p, begin, NULL, "stop renewing certificates");
    backup_timer_plan_stop(p);
    while (services[n].name)
        n++;
    while (n--) {
        const struct service *s = &services[n];
        if (!service_applies(f, s))
            continue;
        if (s->unit && s->path)
            plan_add(p, take_down, s, "disable %s, and undo the changes to %s", s->unit, s->path);
        else
            plan_add(p, take_down, s, "%s %s", s->unit ? "disable" : "undo the changes to",
                     s->unit ?: s->path);
    }
    plan_add(p, forget, NULL, "remove this machine's certificates and keys from " PKI_DIR);
}

/* Call it while etcd's settings are still the fleet's. Only with Raft does vault have data of its
 * own. */
static const char *describe_data(struct fleet *f)
{
    const char *dir = f->etcd_dir;
    struct err e = {0};

    if (f->self.role == ROLE_WORKER || (!*dir && standalone_etcd_dir(f, &dir, &e) < 0))
        return "";
    const bool etcd = access(text_fmt(&f->a, "%s/member", dir), F_OK) == 0;
    const bool vault = f->roster.settings.storage == STORAGE_RAFT &&
                       access(text_fmt(&f->a, "%s/store.db", f->vault_dir), F_OK) == 0;
    if (!etcd && !vault)
        return "";
    return text_fmt(&f->a, " Its copy of the data is still in %s%s%s.", etcd ? dir : "",
                    etcd && vault ? " and " : "", vault ? f->vault_dir : "");
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct plan plan = {f};
    int r = fleet_load(f, e);

    if (r == 0 && f->stage == STAGE_NONE) {
        puts("This machine is in no fleet, so nothing has changed.");
        return 0;
    }
    if (r == 0 && f->stage == STAGE_FOUNDING)
        return fleet_load_member(f, ROLE_WORKER, e);
    if (r == 0 && is_in_fleet(f))
        r = check(f, o, e);
    if (r < 0)
        return r;
    make_plan(&plan, o);
    if (o->dry_run) {
        plan_show(&plan);
        return 0;
    }
    const char *remains = describe_data(f);
    r = plan_run(&plan, e);
    if (r == 0)
        printf("%s has left the fleet.%s\n", f->self.name, remains);
    if (r == 0 && o->end_fleet)
        puts("The fleet has ended. 'stead restore' brings it back from a backup; otherwise, type "
             "'stead leave --local' on its workers.");
    else if (r == 0 && o->local)
        printf("The fleet has not been told. Unless it is gone or this is a copy, type 'stead "
               "remove %s' on a server.\n",
               f->self.name);
    return r;
}

const struct command command_leave = {
    "leave",
    .help = "Takes this machine out of its fleet, stops the fleet's services on it, and undoes the "
            "changes to their settings. It refuses if the fleet would lose its quorum. Pods keep "
            "running, and no data is deleted.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .exclusive = true,
};
