/* What connections are charged, and which of them give way when memory is short. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/server_budget.h"
#include "io/server_testing.h"

#define MIB        ((size_t)1 << 20)
#define BODY_BYTES (256u * 1024)

static struct rig rig;
static struct memory_budget *memory;

static int set_up(void **state)
{
    memory = io_memory_budget_new(MEMORY_LIMIT_MIN);
    start(&rig, (struct io_server_conf){.body_max = 2 * MIB}, NULL);
    io_server_set_budget(rig.server, grpc_methods_set_budget(rig.methods, 8 * MIB, memory));
    return 0;
}

static int tear_down(void **state)
{
    finish(&rig);
    assert_int_equal(memory->total, 0);
    memory_budget_free(memory);
    return 0;
}

/* Connects from that address. Unless ret is NULL, it gets the server's holder of the connection. */
static int join(const char *address, struct memory_holder **ret)
{
    const int fd = dial_between(&rig, address, "127.0.0.1");
    const size_t before = memory->holders + memory->evictions;

    RUN_UNTIL(&rig, memory->holders + memory->evictions > before);
    if (ret)
        *ret = &container_of(rig.server->conns.prev, struct conn, node)->account.memory;
    return fd;
}

static void assert_closed(int fd)
{
    assert_true(receive(&rig, fd, &(char){0}, 1) <= 0);
}

/* Sends the head of a large request, and enough of its body to make it an upload. */
static void begin_upload(int fd)
{
    cleanup_free char *head =
        xasprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %u\r\n\r\n", BODY_BYTES);

    send_all(&rig, fd, slice_str(head));
    send_all(&rig, fd, slice_of(rig.big, MEMORY_UPLOAD_BYTES + 1));
}

static void end_upload(int fd)
{
    send_all(&rig, fd, slice_of(rig.big, BODY_BYTES - MEMORY_UPLOAD_BYTES - 1));
    assert_fine(&rig, fd);
}

static void a_connection_is_charged_to_its_address_until_it_ends(void **state)
{
    struct memory_holder *h;
    const int fd = join("127.0.0.2", &h);
    const struct memory_account *account = h->account;
    cleanup_close int rival = join("127.0.0.3", NULL);

    assert_string_equal(account->name, "127.0.0.2");
    assert_true(account->held[MEMORY_CONNECTIONS] > 0);
    send_all(&rig, fd, SLICE_LIT("GET / HTTP/1.1\r\n"));
    RUN_UNTIL(&rig, account->held[MEMORY_REQUESTS] >= LIMIT_HEADER_BYTES);
    assert_served(&rig, rival);
    send_all(&rig, fd, SLICE_LIT("Host: a\r\n\r\n"));
    assert_fine(&rig, fd);
    assert_int_equal(account->held[MEMORY_REQUESTS], 0);
    close(fd);
    RUN_UNTIL(&rig, memory->holders == 1);
    assert_int_equal(memory->total, memory_largest_account(memory, MEMORY_USES)->total);
}

static void a_new_connection_of_a_full_account_replaces_its_least_useful(void **state)
{
    struct memory_holder *h;
    cleanup_close int other = join("127.0.0.3", NULL), busy = join("127.0.0.2", &h);
    cleanup_close int used = join("127.0.0.2", NULL), unused = join("127.0.0.2", NULL);

    send_all(&rig, busy, GET("/hold"));
    RUN_UNTIL(&rig, rig.held);
    assert_served(&rig, used);
    struct memory_claim share = memory_claim_take(h, MEMORY_CONNECTIONS, MEMORY_LIMIT_MIN / 2);
    cleanup_close int first = join("127.0.0.2", NULL);
    assert_closed(unused);
    assert_served(&rig, first);
    cleanup_close int second = join("127.0.0.2", NULL);
    assert_served(&rig, second);
    assert_served(&rig, other);
    assert_int_equal(memory->evictions, 2);
    assert_false(rig.aborted);
    memory_claim_release(&share);
}

static void the_largest_connection_of_the_largest_account_gives_way(void **state)
{
    static const struct {
        const char *address;
        size_t bytes;
    } clients[] = {{"127.0.0.2", 4 * MIB}, {"127.0.0.2", 5 * MIB}, {"127.0.0.3", 7 * MIB}};
    struct memory_holder *holders[ARRAY_LEN(clients)];
    int fds[ARRAY_LEN(clients)];

    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        fds[i] = join(clients[i].address, &holders[i]);
    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        memory_charge(holders[i], MEMORY_WATCHERS, &(size_t){0}, clients[i].bytes);
    assert_served(&rig, fds[2]);
    assert_closed(fds[1]);
    assert_served(&rig, fds[0]);
    assert_int_equal(memory->evictions, 1);
    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        close(fds[i]);
}

/* The limit has room for one upload of the largest size. */
static void an_upload_waits_for_the_memory_of_the_one_before(void **state)
{
    cleanup_close int first = join("127.0.0.2", NULL), second = join("127.0.0.3", NULL);
    cleanup_close int small = join("127.0.0.3", NULL);

    begin_upload(first);
    RUN_UNTIL(&rig, memory->held[MEMORY_UPLOADS]);
    begin_upload(second);
    RUN_UNTIL(&rig, !list_empty(&memory->waiting));
    assert_served(&rig, small);
    end_upload(first);
    end_upload(second);
    assert_int_equal(memory->held[MEMORY_UPLOADS], 0);
}

static void let_periods_pass(void)
{
    for (int i = 0; i < 10; i++)
        server_memory_tick(rig.server, 1);
}

static void a_stalled_upload_is_closed_only_if_another_waits(void **state)
{
    cleanup_close int first = join("127.0.0.2", NULL), second = join("127.0.0.3", NULL);

    begin_upload(first);
    RUN_UNTIL(&rig, memory->held[MEMORY_UPLOADS]);
    let_periods_pass();
    assert_int_equal(memory->evictions, 0);
    begin_upload(second);
    RUN_UNTIL(&rig, !list_empty(&memory->waiting) || memory->evictions);
    let_periods_pass();
    assert_closed(first);
    end_upload(second);
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_connection_is_charged_to_its_address_until_it_ends),
        T(a_new_connection_of_a_full_account_replaces_its_least_useful),
        T(the_largest_connection_of_the_largest_account_gives_way),
        T(an_upload_waits_for_the_memory_of_the_one_before),
        T(a_stalled_upload_is_closed_only_if_another_waits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
