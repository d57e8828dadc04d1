#include "fleet/config/fetch.h"

#include "base/log.h"
#include "fleet/config/files.h"
#include "fleet/config/trial.h"
#include "fleet/status/regression.h"
#include "fleet/status/report.h"
#include "fleet/update/locks.h"

/* This file names the last service whose missed settings were tried in this boot, or has
 * ALL_TRIED. */
#define PROGRESS_FILE RUN_DIR "/settings-fetched"
#define ALL_TRIED     "all"
/* This file has the machine's health report from before the present trial. */
#define BEFORE_FILE RUN_DIR "/settings-baseline.json"
#define TRIAL_S     120 /* as in `stead config set` */

/* Returns the first service after `last`, which may be NULL, whose file lacks the fleet's settings.
 */
static const struct config_service *next_due(struct fleet *f, const struct config_service *last)
{
    const struct json *digests = config_report(f);

    for (const struct config_service *s = last ? last + 1 : config_services; s->name; s++)
        if (!s->is_store && json_get(digests, s->name) &&
            config_differs(&f->a, &f->roster.settings, &f->self, s, digests))
            return s;
    return NULL;
}

static int begin(struct fleet *f, const struct config_service *s, struct err *e)
{
    const struct json *config = json_get(f->roster.settings.known, "config");
    struct json *body = text_object(&f->a, "action", "try", "service", s->name, NULL),
                *state = NULL;

    json_set_cstr(body, "timeout_s", json_i64(&f->a, TRIAL_S));
    json_set_cstr(body, "config", config ? json_clone(&f->a, config) : NULL);
    log_info("agent", "taking the settings that this machine has missed",
             LOG_STR("service", s->name));
    /* A setting that fails is undone, and is not tried again before the next boot. */
    return fleet_write_record(f, BEFORE_FILE, report_make_json(f, REPORT_IN_TURN), e) ?: fleet_write_file(f, PROGRESS_FILE, s->name, 0600, NULL, e)
               ?: config_trial_serve(f, body, &state, e);
}

static int confirm_if_healthy(struct fleet *f, struct err *e)
{
    struct json *state = NULL;

    if (regression_check(&f->a, report_read(&f->a, f->self.role, fleet_read_record(f, BEFORE_FILE)),
                         report_make(f, REPORT_IN_TURN), &(struct err){0}) < 0)
        return 0;
    return config_trial_serve(f, text_object(&f->a, "action", "keep", NULL), &state, e);
}

int config_fetch_if_due(struct fleet *f, struct err *e)
{
    struct json *state = NULL;
    const char *progress;
    int r = fleet_read_file(f, PROGRESS_FILE, &progress, e);

    if (r == 0 ? strcmp(progress, ALL_TRIED) == 0 : r != -ENOENT)
        return r;
    if (access(CONFIG_LOOKED_FILE, F_OK) < 0)
        return fleet_write_file(f, PROGRESS_FILE, ALL_TRIED, 0600, NULL, e)
                   ?: fleet_write_file(f, CONFIG_LOOKED_FILE, "", 0600, NULL, e);
    r = config_trial_serve(f, json_obj(&f->a), &state, e);
    if (r < 0)
        return r;
    const struct config_service *last = config_service_find(progress), *next = next_due(f, last);
    const struct slice trial = json_get_str(state, "trial");
    if (!trial.n && !next)
        return fleet_write_file(f, PROGRESS_FILE, ALL_TRIED, 0600, NULL, e);
    /* Nothing is fetched during a rollout: machines then have settings that are not stored yet, and
     * the rollout confirms its own trials. */
    r = locks_check_no_rollout(f, e);
    if (r < 0)
        return r == ERR_IN_USE ? 0 : r;
    if (!trial.n)
        return begin(f, next, e);
    return last && slice_eq_str(trial, TRIAL_RUNNING) ? confirm_if_healthy(f, e) : 0;
}
