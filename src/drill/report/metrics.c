#include "drill/report/metrics.h"

#include "base/clock.h"
#include "base/metrics.h"
#include "drill/experiment/document.h"
#include "drill/report/outcome.h"
#include "drill/report/timing.h"

int drill_metrics_write(struct arena *a, const struct json *journal, struct buf *out)
{
    const char *title = document_text(a, json_get(json_get(journal, "experiment"), "title"));
    const struct outcome *outcome =
        outcome_named(json_get_str(json_get(journal, "stead"), "outcome"));
    const uint64_t start_ns = timing_read(journal, "start"), end_ns = timing_read(journal, "end");
    const struct timing t = timing_of(journal, SLICE_EMPTY);
    const struct {
        const char *name, *help;
        double value;
        bool is_known;
    } gauges[] = {
        {"stead_drill_passed", "Whether the drill has passed.", outcome->passed, true},
        {"stead_drill_undo_failed", "Whether a fault could not be undone.",
         outcome->exit_status == EXIT_UNDO_FAILED, true},
        {"stead_drill_last_run_timestamp_seconds", "When the run ended.",
         (double)end_ns / (double)NS_PER_S, true},
        {"stead_drill_duration_seconds", "How long the run took.",
         (double)(end_ns - MIN(start_ns, end_ns)) / (double)NS_PER_S, true},
        {"stead_drill_time_to_notice_seconds", "From the first fault until a probe was not met.",
         t.notice_s, t.noticed},
        {"stead_drill_time_to_recover_seconds",
         "From the first fault until the steady state was met again.", t.recover_s, t.recovered},
    };
    int r = 0;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(gauges); i++) {
        const struct metric row = {gauges[i].name, gauges[i].help, METRIC_GAUGE,
                                   METRIC_F64(&gauges[i].value), METRIC_LABELS({"drill", title})};
        if (gauges[i].is_known)
            r = metrics_render(&row, 1, out);
    }
    return r;
}
