#include "fleet/update/level_raise.h"

#include "base/version.h"
#include "fleet/backup/backup_key.h"
#include "fleet/backup/offsite.h"
#include "fleet/client/etcd.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/canary.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/level.h"
#include "fleet/core/verdict.h"
#include "fleet/status/report.h"

/* How long transient failures are retried. An election passes within this time. */
#define WAIT_S 20

void level_announce(struct fleet *f, FILE *out)
{
    const struct settings *s = &f->roster.settings;
    const unsigned facts = (settings_have_service(s, "skydns") ? LEVEL_HAS_SKYDNS : 0) |
                           (settings_have_service(s, "vulcand") ? LEVEL_HAS_VULCAND : 0) |
                           (settings_shared(s, SUSPEND_KEY).n ? LEVEL_SUSPENDS : 0) |
                           (s->trusted ? LEVEL_IS_TRUSTED : 0);

    if (s->level < LEVEL_NEWEST)
        fprintf(out,
                "At the end, the fleet's level rises from %" PRId64
                " to %d, unless you give --keep-level. From then on:\n%s",
                s->level, LEVEL_NEWEST, level_changes(&f->a, s->level, facts));
}

/* Each machine is a task of its own, so that memory does not grow with their number. */
static bool knows_level(const struct fleet *parent, const struct machine *m, FILE *out)
{
    cleanup_fleet struct fleet f;
    const struct machine_report *report = NULL;
    struct err e = {0};

    fleet_init(&f);
    f.stage = parent->stage;
    f.self = parent->self;
    f.roster = parent->roster;
    const char *why = report_ask(&f, m, REPORT_PLAIN, &report, &e) < 0
                          ? text_fmt(&f.a, "cannot be asked (%s)", text_printable(&f.a, e.msg))
                          : level_obstacle(&f.a, slice_str(report->version), stead_version);
    if (why)
        fprintf(out,
                "The fleet stays at level %" PRId64
                ", because %s %s. Type 'stead upgrade' again when all machines run this release.\n",
                f.roster.settings.level, m->name, why);
    return !why;
}

/* Stores the secret and the name for which the probes ask at the newest level. They must exist
 * before a machine learns of that level, or its probes would fail. A failure does not hold the
 * level back, because the agents try again, and `stead status` reports what is still missing. */
static void store_canaries(struct fleet *f)
{
    const int64_t level = f->roster.settings.level;
    struct err ignored = {0};

    f->roster.settings.level = LEVEL_NEWEST;
    (void)canary_store_name(f, &ignored);
    /* A server of an older fleet may still have to take the right to write the secret. */
    if (access_restore_vault(f, &ignored) == 0)
        (void)canary_store_secret(f, &ignored);
    f->roster.settings.level = level;
}

struct raising {
    bool dry_run;
    FILE *out;
};

static int try_raise(struct fleet *f, void *raising, struct err *e)
{
    const struct raising *how = raising;

    /* Connect again and read the roster again, because the upgrade has restarted etcd, and machines
     * may have joined. */
    etcd_disconnect(f);
    int r = registry_refresh(f, NULL, e);
    struct settings s = f->roster.settings;

    if (r < 0 || s.level >= LEVEL_NEWEST)
        return r;
    roster_each (m, &f->roster)
        if (!m->removing && !knows_level(f, m, how->out))
            return 0;
    s.level = LEVEL_NEWEST;
    if (offsite_is_set(&s) && backup_key_is_missing(&s)) {
        fprintf(how->out,
                "The fleet stays at level %" PRId64 ", because its backups would no longer be "
                "copied off site. Set " BACKUP_KEY ", and type 'stead upgrade' again.\n",
                f->roster.settings.level);
        return 0;
    }
    if (how->dry_run)
        return 0;
    store_canaries(f);
    return registry_put_settings(f, &s, e) ?: registry_refresh(f, NULL, e);
}

int level_raise(struct fleet *f, bool dry_run, FILE *out, struct err *e)
{
    if (f->roster.settings.level >= LEVEL_NEWEST)
        return 0;
    const int r = fleet_retry(f, WAIT_S, try_raise, &(struct raising){dry_run, out}, e);

    if (r < 0)
        return err_wrap(e, r, "raise the fleet's level");
    if (f->roster.settings.level >= LEVEL_NEWEST)
        fprintf(out, "The fleet has level %" PRId64 " now.\n", f->roster.settings.level);
    return 0;
}
