#include "fleet/trust/time_floor.h"

int64_t time_floor_read(struct fleet *f)
{
    const struct json *record = fleet_read_record(f, TIME_FLOOR_FILE);

    if (!slice_eq_str(json_get_str(record, "policy"), f->roster.settings.trust.digest ?: ""))
        return 0;
    return json_get_i64(record, "time_s", 0);
}

int time_floor_step(struct fleet *f, uint64_t now_ms, uint64_t wait_ms, struct err *e)
{
    static int64_t earliest_s; /* The earliest reading of the clock since began_ms, or 0. */
    static uint64_t began_ms;
    const int64_t now_s = fleet_now_s(), passed_s = MIN(earliest_s, now_s);

    if (earliest_s && now_ms - began_ms < wait_ms) {
        earliest_s = passed_s;
        return 0;
    }
    earliest_s = now_s;
    began_ms = now_ms;
    if (passed_s <= time_floor_read(f))
        return 0;
    struct json *record = text_object(&f->a, "policy", f->roster.settings.trust.digest, NULL);
    json_set_cstr(record, "time_s", json_i64(&f->a, passed_s));
    return fleet_write_record(f, TIME_FLOOR_FILE, record, e);
}
