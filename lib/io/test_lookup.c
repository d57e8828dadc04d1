#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/util.h"
#include "io/lookup.h"

#define PATIENCE_NS (60 * NS_PER_S)

static atomic_bool silent;
static atomic_uint held;

/* This takes the place of the C library's function, so that no name server is asked. Names that
 * begin with "slow" get no answer while `silent` is set. All but "unknown" and "failing" are
 * 127.0.0.9. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **ret)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");

    if (hints->ai_flags & AI_NUMERICHOST)
        return real(host, port, hints, ret);
    if (!strncmp(host, "slow", 4)) {
        held++;
        while (silent)
            usleep(1000);
        held--;
    }
    /* A name in UTF-8 fails here, since it should have been converted to Punycode. */
    if (!strcmp(host, "failing") || strchr(host, '\303'))
        return EAI_AGAIN;
    return strcmp(host, "unknown") ? real("127.0.0.9", port, hints, ret) : EAI_NONAME;
}

static uint64_t in(uint64_t ns)
{
    return clock_mono_ns(&clock_system) + ns;
}

static void addresses_are_their_own_names(void **state)
{
    struct addrinfo *found;

    assert_int_equal(lookup("127.0.0.7", "80", SOCK_STREAM, in(10 * NS_PER_S), &found), 0);
    const struct sockaddr_in *a = (const struct sockaddr_in *)(const void *)found->ai_addr;
    assert_int_equal(a->sin_addr.s_addr, htonl(0x7f000007));
    assert_int_equal(a->sin_port, htons(80));
    freeaddrinfo(found);
    assert_int_equal(lookup(NULL, "80", SOCK_DGRAM, in(10 * NS_PER_S), &found), 0);
    freeaddrinfo(found);
    assert_int_equal(lookup("127.0.0.1", "no port", SOCK_STREAM, in(10 * NS_PER_S), &found),
                     -EHOSTUNREACH);
}

static void a_port_out_of_range_stands_for_no_other(void **state)
{
    static const char *const hosts[] = {"127.0.0.1", "known", NULL};
    static const char *const ports[] = {"65536", "65616", "4294967376", "-4294967216"};
    struct addrinfo *found;

    for (size_t i = 0; i < ARRAY_LEN(hosts); i++) {
        assert_int_equal(lookup(hosts[i], "65535", SOCK_STREAM, in(PATIENCE_NS), &found), 0);
        freeaddrinfo(found);
        for (size_t j = 0; j < ARRAY_LEN(ports); j++) {
            const int r = lookup(hosts[i], ports[j], SOCK_STREAM, in(PATIENCE_NS), &found);
            assert_int_equal(r, -ERANGE);
            assert_null(found);
            assert_string_equal(lookup_error(r), "invalid port");
        }
    }
}

/* The result of lookup, or 1 for a wrong list. It asserts nothing, since other threads call it. */
static int ask(const char *host, uint64_t ns)
{
    struct addrinfo *found;
    int r = lookup(host, "80", SOCK_STREAM, in(ns), &found);

    if (r < 0)
        return found ? 1 : r;
    const struct sockaddr_in *a = (const struct sockaddr_in *)(const void *)found->ai_addr;
    r = a->sin_addr.s_addr != htonl(0x7f000009) || a->sin_port != htons(80);
    freeaddrinfo(found);
    return r;
}

static void expect_held(unsigned n)
{
    for (uint64_t end = in(PATIENCE_NS); held != n && in(0) < end;)
        usleep(1000);
    assert_int_equal(held, n);
}

static void names_are_found_or_not(void **state)
{
    assert_int_equal(ask("known", PATIENCE_NS), 0);
    assert_int_equal(ask("unknown", PATIENCE_NS), -EHOSTUNREACH);
    assert_int_equal(ask("failing", PATIENCE_NS), -EREMOTEIO);
}

static void silent_names_hold_a_bounded_number_of_threads(void **state)
{
    char name[32];

    silent = true;
    for (int i = 0; i < 2 * LOOKUP_THREADS_MAX; i++)
        assert_int_equal(ask("slow", NS_PER_MS), -ETIMEDOUT);
    expect_held(LOOKUP_THREADS_EACH);
    assert_int_equal(ask("known", PATIENCE_NS), 0);

    for (int i = 0; i < 2 * LOOKUP_THREADS_MAX; i++) {
        snprintf(name, sizeof name, "slow%d", i);
        assert_int_equal(ask(name, NS_PER_MS), -ETIMEDOUT);
    }
    expect_held(LOOKUP_THREADS_MAX);
    assert_int_equal(ask("known", NS_PER_MS), -ETIMEDOUT);
    assert_int_equal(ask("127.0.0.9", 0), 0);

    silent = false;
    assert_int_equal(ask("slow", PATIENCE_NS), 0);
    expect_held(0); /* A thread that had not woken yet would be held through the next test. */
}

static void count_found(void *count, struct addrinfo *found, const char *error)
{
    *(unsigned *)count += found != NULL;
    addrinfo_freep(&found);
}

static void a_loop_waits_for_neither_silent_nor_cancelled_lookups(void **state)
{
    struct lookup *slow[2 * LOOKUP_THREADS_EACH];
    unsigned found = 0, cancelled = 0;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    silent = true;
    for (size_t i = 0; i < ARRAY_LEN(slow); i++) {
        slow[i] = lookup_start(&loop, "slow", 80, count_found, &cancelled);
        lookup_start(&loop, "known", 80, count_found, &found);
    }
    lookup_start(&loop, "b\303\274ro.test", 80, count_found, &found);
    lookup_start(&loop, "unknown", 80, count_found, &found);
    lookup_start(&loop, "127.0.0.7", 80, count_found, &found);
    lookup_cancel(lookup_start(&loop, "127.0.0.7", 80, count_found, &cancelled));
    assert_int_equal(found, 0);
    for (size_t i = 0; i < ARRAY_LEN(slow); i++)
        lookup_cancel(slow[i]);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(found, ARRAY_LEN(slow) + 2);

    silent = false;
    assert_int_equal(ask("slow", PATIENCE_NS), 0);
    assert_int_equal(cancelled, 0);
}

static void *ask_in_haste(void *wrong)
{
    for (uint64_t i = 0; i < 300; i++) {
        int r = ask("known", i * 1000);

        *(atomic_uint *)wrong += r != 0 && r != -ETIMEDOUT;
    }
    return NULL;
}

/* The time limits are about as long as a lookup takes, so either the caller or the thread may
 * finish last. */
static void an_answer_may_come_as_the_caller_leaves(void **state)
{
    pthread_t threads[2 * LOOKUP_THREADS_EACH];
    atomic_uint wrong = 0;

    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, ask_in_haste, &wrong), 0);
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(wrong, 0);
    assert_int_equal(ask("known", PATIENCE_NS), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(addresses_are_their_own_names),
        cmocka_unit_test(a_port_out_of_range_stands_for_no_other),
        cmocka_unit_test(names_are_found_or_not),
        cmocka_unit_test(silent_names_hold_a_bounded_number_of_threads),
        cmocka_unit_test(a_loop_waits_for_neither_silent_nor_cancelled_lookups),
        cmocka_unit_test(an_answer_may_come_as_the_caller_leaves),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
