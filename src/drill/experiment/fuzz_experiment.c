#include "drill/experiment/drill_testing.h"
#include "drill/experiment/redact.h"
#include "drill/experiment/tolerance.h"

/* An experiment is refused with a message, or its faults are on its machines. Its tolerances are
 * applied to an output that holds the same bytes. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct experiment x = {0};
    struct json *output;
    struct err e = {0};
    struct arena a;
    int r;

    arena_init(&a, 4 << 20);
    output = json_obj(&a);
    json_set_cstr(output, "status", json_i64(&a, 0));
    json_set_cstr(output, "stdout", json_str(&a, slice_of(data, size)));
    r = testing_load(&a, slice_of(data, size), &x, &e);
    assert(r == 0 || e.msg[0]);
    for (size_t i = 0; r == 0 && i < x.method.n; i++)
        if (x.method.items[i].fault && x.method.items[i].machine.target)
            assert(machines_permit(&x.machines, &x.method.items[i].machine, &e) == 0);
    for (size_t i = 0; r == 0 && i < x.probes.n; i++)
        (void)tolerance_met(&a, x.probes.items[i].tolerance, output, &e);
    (void)redact_output(&a, redact_patterns(&a, x.variables.secrets), output);
    arena_deinit(&a);
    return 0;
}
