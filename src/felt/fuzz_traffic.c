#include "felt/traffic.h"

/* The input is an array of events. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hosts hosts = {{"*.test"}, 1};
    __attribute__((cleanup(arena_deinit))) struct arena a;
    __attribute__((cleanup(traffic_deinit))) struct traffic t = {&hosts, .frame = "F"};
    struct json *events = NULL;

    arena_init(&a, 1 << 20);
    if (json_parse(&a, slice_of(data, size), &events, NULL) < 0)
        return 0;
    json_each (event, events) {
        traffic_observe(&t, event, 1);
        assert(t.n_pending <= t.requests && !strchr(t.warning, '?'));
    }
    const struct request *awaited = traffic_awaited(&t, 1);

    assert(!awaited || !awaited->is_poll);
    traffic_count_pending(&t, 2);
    return 0;
}
