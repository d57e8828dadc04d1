#include "fleet/machine/found.h"
#include "fleet/machine/leave.h"

#include "base/file.h"
#include "fleet/backup/backup_timer.h"
#include "fleet/backup/snapshot.h"
#include "fleet/balancer/balancer.h"
#include "fleet/client/api.h"
#include "fleet/client/vault.h"
#include "fleet/config/fetch.h"
#include "fleet/network/closed_firewall.h"
#include "fleet/machine/auto_unseal.h"
#include "fleet/machine/service.h"
#include "fleet/machine/vulcand.h"
#include "fleet/monitor/webhook.h"
#include "fleet/pki/ca.h"
#include "fleet/status/apps.h"
#include "fleet/status/baseline.h"
#include "fleet/status/probe.h"
#include "fleet/trust/log_backup.h"
#include "fleet/trust/log_peer.h"
#include "fleet/trust/time_floor.h"

/* How long the check before leaving is retried. An election passes within this time, and a new
 * vault node becomes a voter. */
#define CHECK_WAIT_S 20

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

int leave_check(struct fleet *f, struct err *e)
{
    const struct machine *listed = roster_find_key(&f->roster, f->self.key);
    const int r = fleet_retry(f, CHECK_WAIT_S, check_with_servers, NULL, e);

    if (r == 0 || (listed && listed->role == ROLE_SERVER) || !fleet_is_transient(r))
        return r;
    return err_say(e, r, "%s; if the fleet is gone for good, type 'stead leave --local'", e->msg);
}

int leave_be_removed(struct fleet *f, const void *ctx, struct err *e)
{
    return ask_servers(f, false, e);
}

int leave_begin(struct fleet *f, const void *ctx, struct err *e)
{
    return fleet_set_stage(f, STAGE_LEAVING, e);
}

static int take_down(struct fleet *f, const void *service, struct err *e)
{
    return service_take_down(f, service, e);
}

int leave_forget(struct fleet *f, const void *ctx, struct err *e)
{
    static const char *const files[] = {BACKUP_RECORD_FILE, APPS_FILE,          BASELINE_FILE,
                                        PORTS_FILE,         TEMPORARY_CA_FILE,  SEAL_KEY_FILE,
                                        AUTO_UNSEAL_FILE,   CONFIG_LOOKED_FILE, TIME_FLOOR_FILE,
                                        SHARES_ID_FILE};
    /* Work that was interrupted leaves these, and only its next run would remove them. */
    static const char *const dirs[] = {SNAPSHOTS_DIR, LOG_RESTORE_DIR, INCOMING_DIR};
    int r = balancer_end(f, e) ?: webhook_forget(e) ?: found_forget_keys(e);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++)
        r = fleet_remove_file(files[i], e);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(dirs); i++)
        r = file_remove_tree(AT_FDCWD, dirs[i], e);
    return r ?: cert_remove_all(f, e) ?: fleet_set_stage(f, STAGE_NONE, e);
}

void leave_plan_services(struct plan *p)
{
    const struct fleet *f = p->fleet;
    size_t n = 0;

    backup_timer_plan_stop(p);
    while (services[n].name)
        n++;
    while (n--) {
        const struct service *s = &services[n];
        if (!service_applies(f, s))
            continue;
        if (s->unit && s->path)
            plan_add(p, take_down, s, "disable %s, and undo the changes to %s", s->unit, s->path);
        else if (!s->unit && !s->path)
            plan_add(p, take_down, s, "remove %s", s->files);
        else
            plan_add(p, take_down, s, "%s %s", s->unit ? "disable" : "undo the changes to",
                     s->unit ?: s->path);
    }
    closed_plan_stop(p);
}
