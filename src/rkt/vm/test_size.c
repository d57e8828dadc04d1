/* The size of the machine of a mutable pod, on a host with four processors. */
#include "rkt/vm/size.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "rkt/pod/mutable.h"

static const struct row {
    const char *name;
    struct ac_pair annotations[2];
    int result;
    uint64_t memory_mib, on_host_mib, cpus;
} rows[] = {
    {"the defaults", {{0}}, 0, 688, 960, 1},
    {"a limit", {{MUTABLE_VM_MEMORY, "1Gi"}, {MUTABLE_VM_CPU, "1001m"}}, 0, 1216, 1504, 2},
    {"an overhead", {{MUTABLE_VM_MEMORY, "1Gi"}, {MUTABLE_VM_OVERHEAD, "1Gi"}}, 0, 1760, 2048, 1},
    {"the least", {{MUTABLE_VM_MEMORY, "1"}, {MUTABLE_VM_OVERHEAD, "416Mi"}}, 0, 161, 417, 1},
    {"more processors than the host has", {{MUTABLE_VM_CPU, "9"}}, 0, 688, 960, 4},
    {"too little overhead", {{MUTABLE_VM_OVERHEAD, "415Mi"}}, ERR_CONFIG},
    {"no overhead", {{MUTABLE_VM_OVERHEAD, "0"}}, ERR_CONFIG},
    {"no quantity", {{MUTABLE_VM_MEMORY, "much"}}, ERR_CONFIG},
    {"a negative one", {{MUTABLE_VM_CPU, "-1"}}, ERR_CONFIG},
};

static void check(void **state)
{
    struct row row = *(const struct row *)*state;
    const struct vm_config c = {.app_memory_mib = 512, .app_cpus = 1};
    struct ac_pairs pairs = {row.annotations};
    struct vm_size size = {0};

    while (pairs.n < ARRAY_LEN(row.annotations) && row.annotations[pairs.n].name)
        pairs.n++;
    assert_int_equal(size_of_sandbox(&c, &pairs, 4, &size, NULL), row.result);
    assert_int_equal(size.memory_mib, row.memory_mib);
    assert_int_equal(size.on_host.memory_bytes, row.on_host_mib * MIB);
    assert_int_equal(size.cpus, row.cpus);
}

int main(void)
{
    struct CMUnitTest tests[ARRAY_LEN(rows)];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        tests[i] =
            (struct CMUnitTest){rows[i].name, check, .initial_state = (void *)(uintptr_t)&rows[i]};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
