/* As many connections as there may be, and one more. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>
#include <sys/resource.h>

#include "io/server_testing.h"

#define MANY 200

/* n connections that ask for path and read nothing more. */
static void fill(struct rig *r, int *fds, size_t n, struct slice request)
{
    char answer[200];

    for (size_t i = 0; i < n; i++) {
        fds[i] = dial(r);
        turn_loop(r);
        send_all(r, fds[i], request);
        if (request.n)
            assert_true(receive(r, fds[i], answer, sizeof answer) > 12);
    }
}

static void close_all(int *fds, size_t n)
{
    for (size_t i = 0; i < n; i++)
        close(fds[i]);
}

/* As if nobody had said anything for a while. */
static void let_be_quiet(struct rig *r)
{
    list_for_each (it, &r->server->conns)
        container_of(it, struct conn, node)->heard_ns -= 2 * NS_PER_S;
}

static bool is_served(struct rig *r, int fd)
{
    char answer[200] = "";

    send_all(r, fd, GET("/"));
    return receive(r, fd, answer, sizeof answer - 1) > 0 && strstr(answer, " 200 OK");
}

static void a_full_house_has_room_while_somebody_idles(void **state)
{
    static const struct slice requests[] = {GET("/"), SLICE_LIT("")}; /* was served; never asked */

    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        struct rig r;
        int fds[MANY];
        start(&r, (struct io_server_conf){.connections_max = MANY}, NULL);
        fill(&r, fds, MANY, requests[i]);
        let_be_quiet(&r);
        for (int n = 0; n < 2 * MANY; n++) {
            cleanup_close int next = dial(&r);
            if (!is_served(&r, next))
                fail_msg("case %zu, the %d. more", i, n);
            assert_true(io_server_connections(r.server) <= MANY + 1);
        }
        close_all(fds, MANY);
        finish(&r);
    }
}

static void who_has_just_asked_or_waits_for_an_answer_stays(void **state)
{
    struct rig r;
    int fds[3];

    start(&r, (struct io_server_conf){.connections_max = 3}, NULL);
    fill(&r, fds, 1, SLICE_LIT(""));
    send_all(&r, fds[0], GET("/hold"));
    let_be_quiet(&r);
    fill(&r, fds + 1, 2, GET("/"));
    cleanup_close int next = dial(&r);
    assert_false(is_served(&r, next));
    assert_false(r.aborted);
    assert_true(is_served(&r, fds[1]) && is_served(&r, fds[2]));
    close_all(fds, 3);
    finish(&r);
}

static void connections_without_a_request_give_way_first(void **state)
{
    struct rig r;
    int fds[2];

    start(&r, (struct io_server_conf){.connections_max = 2}, NULL);
    fill(&r, fds, 1, GET("/"));
    let_be_quiet(&r);
    fill(&r, fds + 1, 1, SLICE_LIT(""));
    let_be_quiet(&r);
    cleanup_close int next = dial(&r);
    assert_true(is_served(&r, next) && is_served(&r, fds[0]));
    close_all(fds, 2);
    finish(&r);
}

static void there_are_fewer_where_the_process_may_open_few_files(void **state)
{
    static const struct {
        rlim_t files;
        uint32_t wanted, most;
    } cases[] = {{100000, 10000, 10000}, {1024, 10000, 874}, {1024, 50, 50},
                 {200, 10000, 50},       {100, 10000, 25},   {RLIM_INFINITY, 10000, 10000}};
    struct rlimit before;

    getrlimit(RLIMIT_NOFILE, &before);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct rlimit l = {MIN(cases[i].files, before.rlim_max), before.rlim_max};
        if (l.rlim_cur != cases[i].files)
            continue; /* more than this machine allows */
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &l), 0);
        assert_int_equal(crowd_limit(cases[i].wanted), cases[i].most);
    }
    setrlimit(RLIMIT_NOFILE, &before);
}

static void it_is_seen_once_that_most_have_gone(void **state)
{
    static const struct {
        size_t now;
        bool gone;
    } steps[] = {{900, false},  {0, false}, {3000, false}, {1500, false}, {1499, true},
                 {1400, false}, {1, true},  {0, false},    {5000, false}, {0, true}};
    size_t most = 0;

    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        assert_int_equal(crowd_has_gone(&most, steps[i].now), steps[i].gone);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_house_has_room_while_somebody_idles),
        cmocka_unit_test(who_has_just_asked_or_waits_for_an_answer_stays),
        cmocka_unit_test(it_is_seen_once_that_most_have_gone),
        cmocka_unit_test(connections_without_a_request_give_way_first),
        cmocka_unit_test(there_are_fewer_where_the_process_may_open_few_files),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
