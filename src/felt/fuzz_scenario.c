#include "felt/threshold.h"

/* Any text is refused with a message, or gives steps whose values a user can expand. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a, user;
    cleanup_free struct scenario *s = xcalloc(1, sizeof *s);
    cleanup_free char *text = xasprintf("%.*s", (int)size, size ? (const char *)data : "");
    struct json *bound = NULL, *all = NULL;
    struct threshold t;
    struct err e = {0};
    struct rng rng;

    arena_init(&a, 1 << 16);
    arena_init(&user, 1 << 16);
    rng_seed(&rng, 1);
    if (threshold_parse(text, 2, &t, NULL) == 0)
        assert(t.series < MEASURE_STEPS + 2);
    if (scenario_read(&a, slice_of(data, size), s, &e) < 0) {
        assert(*e.msg);
        return 0;
    }
    int r = variables_bind(&user, s->variables, NULL, &rng, &bound, &e);
    for (const struct step *step = s->steps; step < s->steps + s->n_steps; step++) {
        r = r ?: step->value ? variables_expand(&user, bound, step->value, &all, &e) : 0;
        assert(r == 0 && step->label && !strpbrk(step->label, "\n\033"));
    }
    return 0;
}
