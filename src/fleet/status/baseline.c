#include "fleet/status/baseline.h"

#include "fleet/machine/service.h"
#include "fleet/status/regression.h"

/* How often the agent checks the baseline by itself. An upgrade of the packages restarts the agent,
 * and is over within this time. */
#define CHECK_PERIOD_S 3600
#define TO_ACCEPT      "To accept that, type 'stead ready --accept'."

int baseline_record(struct fleet *f, struct err *e)
{
    struct json *report = NULL;

    /* The old baseline stays while the machine is worse than it, so that a second restart does not
     * make the harm of the first the normal state. */
    if (baseline_check(f, e) == ERR_UNAVAILABLE)
        return 0;
    /* If the agent does not respond, a report without probes is made here, because the restart may
     * be what a hung agent needs. */
    if (report_ask_json(f, &f->self, REPORT_IN_TURN, &report, e) < 0)
        report = report_make_json(f, REPORT_PLAIN);
    struct json *baseline = text_object(&f->a, "epoch", service_epoch(f), NULL);
    json_set_cstr(baseline, "report", report);
    return fleet_write_record(f, BASELINE_FILE, baseline, e);
}

int baseline_check(struct fleet *f, struct err *e)
{
    const struct machine_report *report = NULL;
    struct json *baseline = NULL;
    const int r = fleet_read_json(f, BASELINE_FILE, &baseline, e);

    if (r == ERR_MALFORMED)
        return err_say(e, r, BASELINE_FILE " is damaged. " TO_ACCEPT);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (slice_eq_str(json_get_str(baseline, "epoch"), service_epoch(f)))
        return 0;
    if (report_ask(f, &f->self, REPORT_IN_TURN, &report, e) < 0)
        return err_wrap(e, ERR_UNAVAILABLE, "ask this machine's agent");
    if (report_check(report, e) < 0)
        return ERR_UNAVAILABLE;
    if (regression_check(&f->a, report_read(&f->a, f->self.role, json_get(baseline, "report")),
                         report, e) < 0)
        return err_say(e, ERR_UNAVAILABLE, "%s. " TO_ACCEPT, e->msg);
    /* A failure is ignored, because the update daemon may not write to that directory. The next
     * `stead ready` then removes the file. */
    (void)fleet_remove_file(BASELINE_FILE, &(struct err){0});
    return 0;
}

void baseline_remove_if_due(struct fleet *f)
{
    static int64_t due_s;

    if (due_s && fleet_uptime_s() < due_s)
        return;
    if (due_s && f->stage == STAGE_MEMBER)
        (void)baseline_check(f, &(struct err){0});
    due_s = fleet_uptime_s() + CHECK_PERIOD_S;
}
