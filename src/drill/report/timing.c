#include "drill/report/timing.h"

#include "base/clock.h"
#include "base/rfc3339.h"

uint64_t timing_read(const struct json *object, const char *name)
{
    uint64_t ns;

    return rfc3339_read(json_get_str(object, name), &ns) == 0 ? ns : 0;
}

static uint64_t start_of(const struct json *journal)
{
    json_each (fault, json_get(json_get(journal, "stead"), "faults"))
        if (timing_read(fault, "start"))
            return timing_read(fault, "start");
    json_each (record, json_get(journal, "run"))
        if (slice_eq_str(json_get_str(json_get(record, "activity"), "type"), "action"))
            return timing_read(record, "start");
    return 0;
}

/* A round ends at its first probe that is not met, so its last probe has the round's verdict. */
static void add_round(struct timing *t, const struct json *state, struct slice probe,
                      uint64_t start_ns)
{
    const struct json *probes = json_get(state, "probes"), *record = NULL;
    uint64_t end_ns;

    json_each (item, probes)
        if (!probe.n || slice_eq(json_get_str(json_get(item, "activity"), "name"), probe))
            record = item;
    end_ns = timing_read(record, "end");
    if (end_ns < start_ns)
        return;
    t->probed = true;
    if (!json_get_bool(record, "tolerance_met", false)) {
        if (!t->noticed)
            t->notice_s = (double)(end_ns - start_ns) / (double)NS_PER_S;
        t->noticed = true;
        t->recovered = false;
    } else if (t->noticed && !t->recovered) {
        t->recover_s = (double)(end_ns - start_ns) / (double)NS_PER_S;
        t->recovered = true;
    }
}

struct timing timing_of(const struct json *journal, struct slice probe)
{
    const struct json *states = json_get(journal, "steady_states");
    const uint64_t start_ns = start_of(journal);
    struct timing t = {0};

    if (!start_ns)
        return t;
    json_each (state, json_get(states, "during"))
        add_round(&t, state, probe, start_ns);
    if (t.probed) {
        add_round(&t, json_get(states, "after"), probe, start_ns);
        add_round(&t, json_get(json_get(journal, "stead"), "final"), probe, start_ns);
    }
    return t;
}
