#include "fleet/update/release.h"
#include "fleet/update/rollout.h"

/* The input is a manifest, the fleet's settings, or a machine's progress. What is accepted of the
 * last two can be written, and reads as the same. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    struct settings settings = {0};
    struct release release;
    struct rollout rollout;
    struct err e = {0};

    arena_init(&a, ARENA_MAX);
    if (release_read(&a, slice_of(data, size), &release, &e) == 0)
        assert(strlen((const char *)release.text.p) == size && release.n_events > 0);
    if (size > RESPONSE_MAX || json_parse_object(&a, slice_of(data, size), &settings.known, &e) < 0)
        return 0;
    const struct update_progress p = update_progress_read(&a, settings.known);
    const struct update_progress same = update_progress_read(&a, update_progress_json(&a, &p));
    assert(same.phase == p.phase && strcmp(same.reason, p.reason) == 0);
    if (rollout_read(&a, &settings, &rollout, &e) < 0 || rollout.state == ROLLOUT_NONE)
        return 0;
    const size_t n_turns = rollout.n_turns;
    rollout_write(&a, &rollout, &settings);
    assert(rollout_read(&a, &settings, &rollout, &e) == 0 && rollout.n_turns == n_turns);
    return 0;
}
