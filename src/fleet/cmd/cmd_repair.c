#include "fleet/backup/backup_timer.h"
#include "fleet/cmd/command.h"
#include "fleet/guard.h"
#include "fleet/client/host.h"
#include "fleet/service.h"
#include "fleet/standalone.h"
#include "fleet/client/unit.h"

struct options {
    bool dry_run;
};

static const struct opt table[] = {
    OPT_DRY_RUN(struct options),
    OPT_END,
};

/* etcd's unit would refuse to start too, but only after its settings have been changed. */
static int check_etcd_data(struct fleet *f, struct err *e)
{
    const char *dir = f->etcd_dir;
    const int r = *dir ? 0 : standalone_etcd_dir(f, &dir, e);

    if (r < 0 || guard_check_etcd_dir(f, dir, e) == 0)
        return r;
    return err_say(e, ERR_CONFIG, "%s%s", e->msg,
                   *f->etcd_dir ? ""
                                : ". If it is elsewhere, set data-dir in /etc/stead/etcd.yaml");
}

static int start_unit(struct fleet *f, const void *unit, struct err *e)
{
    return unit_enable(f, unit, e);
}

static int make_plan(struct plan *p, struct err *e)
{
    struct fleet *f = p->fleet;

    for (const struct service *s = services; s->name; s++) {
        if (!service_applies(f, s))
            continue;
        const int lost = service_lost_settings(f, s, e);
        if (lost < 0 || (lost && s == service_find("etcd") && check_etcd_data(f, e) < 0))
            return e->code;
        if (lost)
            service_plan(p, s);
        else if (s->unit)
            plan_add(p, start_unit, s->unit, "enable and start %s", s->unit);
    }
    backup_timer_plan_start(p);
    return 0;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct plan plan = {f};
    int r = fleet_load_member(f, ROLE_WORKER, e) ?: host_check_address(f->self.address, e);

    r = r ?: service_check_all(f, e) ?: make_plan(&plan, e);
    if (r < 0)
        return r;
    if (o->dry_run) {
        plan_show(&plan);
        return 0;
    }
    r = plan_run(&plan, e);
    if (r == 0)
        printf("The services of %s run with the fleet's settings. 'stead status' shows whether "
               "anything else is needed.\n",
               f->self.name);
    return r;
}

const struct command command_repair = {
    "repair",
    .help = "Writes the fleet's settings again into those files of this machine that have lost "
            "them, as after a purge or after dpkg has installed a package's version. It then "
            "enables and starts all of the fleet's services here.\n\n"
            "Files that have the fleet's settings are not changed. Put your own settings back "
            "first, above all those that name a directory.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .exclusive = true,
};
