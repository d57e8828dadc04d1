/* The file is included, so that the compiler sees who allocates and who frees, as with -flto. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/zero_free.c"

#define ODD_BYTES 1001 /* less than the block that malloc gives for it */

__attribute__((flatten)) static void the_slack_of_a_block_is_no_overflow(void **state)
{
    char *p = calloc(1, ODD_BYTES);

    assert_non_null(p);
    assert_true(malloc_usable_size(p) >= ODD_BYTES);
    free(p); /* a fortified build ends here if it knows the size */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_slack_of_a_block_is_no_overflow)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
