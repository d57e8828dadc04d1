/* resident_testing: how much of a mapped file counts as the process's memory. Include cmocka first.
 */
#ifndef VAULT_STORE_RESIDENT_TESTING_H
#define VAULT_STORE_RESIDENT_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* What the kernel counts in the process's resident memory for the mapping that begins there. */
static size_t resident_bytes(uintptr_t mapping)
{
    FILE *smaps = fopen("/proc/self/smaps", "re");
    char line[512];
    bool found = false;

    assert(smaps);
    while (!found && fgets(line, sizeof line, smaps))
        found = strtoull(line, NULL, 16) == mapping;
    do
        assert_non_null(fgets(line, sizeof line, smaps));
    while (strncmp(line, "Rss:", 4) != 0);
    assert_int_equal(fclose(smaps), 0);
    return strtoull(line + 4, NULL, 10) << 10;
}

#endif
