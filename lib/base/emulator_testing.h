/* emulator_testing: skips a test that qemu-user cannot run. */
#ifndef BASE_EMULATOR_TESTING_H
#define BASE_EMULATOR_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

/* Skips the test if scripts/arm64 runs it. `what` is the thing that the emulator lacks. */
static inline void skip_in_emulator(const char *what)
{
    if (getenv("TEST_EMULATED")) {
        print_message("the emulator has no %s\n", what);
        skip();
    }
}

#endif
