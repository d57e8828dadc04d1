#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "io/srv.h"

/* What a name server says to "_etcd._tcp.a.b": one alias, two places. */
static const uint8_t answer[] = {
    0,    1,   0x81, 0x80, 0,   1,   0,   3,    0,   0,   0,   0, /* header */
    5,    '_', 'e',  't',  'c', 'd', 4,   '_',  't', 'c', 'p', 1,  'a',  1,
    'b',  0,   0,    33,   0,   1,                                           /* question */
    0xc0, 12,  0,    5,    0,   1,   0,   0,    0,   9,   0,   2,  0xc0, 12, /* CNAME */
    0xc0, 12,  0,    33,   0,   1,   0,   0,    0,   9,   0,   11, 0,    1,
    0,    2,   0x09, 0x4b, 2,   'n', '1', 0xc0, 23, /* SRV */
    0xc0, 12,  0,    33,   0,   1,   0,   0,    0,   9,   0,   11, 0,    3,
    0,    4,   0x09, 0x4c, 2,   'n', '2', 0xc0, 23,
};

static int parse(struct arena *a, struct slice bytes, struct srv ret[SRV_MAX], size_t *ret_n)
{
    struct dns_message response;

    *ret_n = 0;
    arena_reset(a);
    return dns_read(a, bytes, &response) ?: srv_read(a, &response, ret, ret_n);
}

static void places_of_a_service_are_read(void **state)
{
    struct srv found[SRV_MAX];
    struct arena a;
    size_t n;

    arena_init(&a, 10000);
    assert_int_equal(parse(&a, slice_of(answer, sizeof answer), found, &n), 0);
    assert_int_equal(n, 2);
    assert_string_equal(found[0].target, "n1.a.b.");
    assert_int_equal(found[0].port, 2379);
    assert_int_equal(found[0].priority, 1);
    assert_int_equal(found[0].weight, 2);
    assert_string_equal(found[1].target, "n2.a.b.");
    for (size_t cut = 0; cut < sizeof answer; cut++)
        assert_int_not_equal(parse(&a, slice_of(answer, cut), found, &n), 0);
    arena_deinit(&a);
}

static void a_broken_record_spoils_the_answer(void **state)
{
    uint8_t broken[sizeof answer];
    struct srv found[SRV_MAX];
    struct arena a;
    size_t n;

    memcpy(broken, answer, sizeof answer);
    broken[sizeof broken - 1] = 0xff; /* the last name goes on behind the end */
    arena_init(&a, 10000);
    assert_int_equal(parse(&a, slice_of(broken, sizeof broken), found, &n), -EBADMSG);
    assert_int_equal(n, 0);
    arena_deinit(&a);
}

/* How DNS says that a domain does not offer a service. */
static void the_root_has_one_dot(void **state)
{
    static const uint8_t none[] = {0, 1, 0x81, 0x80, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 33,
                                   0, 1, 0,    0,    0, 9, 0, 7, 0, 0, 0, 0, 0, 0, 0};
    struct srv found[SRV_MAX];
    struct arena a;
    size_t n;

    arena_init(&a, 10000);
    assert_int_equal(parse(&a, slice_of(none, sizeof none), found, &n), 0);
    assert_int_equal(n, 1);
    assert_string_equal(found[0].target, ".");
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(places_of_a_service_are_read),
        cmocka_unit_test(a_broken_record_spoils_the_answer),
        cmocka_unit_test(the_root_has_one_dot),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
