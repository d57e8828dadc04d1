/* How the memory for clients is shared among users and addresses. */
#include <setjmp.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "wire/http/send_budget.h"

#define MIB     ((size_t)1 << 20)
#define LIMIT   (128 * MIB)
#define CLIENTS 20

static struct memory_budget *budget;
static struct memory_holder clients[CLIENTS];
static size_t charged[CLIENTS][MEMORY_USES];

/* Each client has an address of its own. */
static int set_up(void **state)
{
    static char addresses[CLIENTS][16];

    budget = memory_budget_new(0, 2 * LIMIT, (const uint64_t[2]){0});
    memset(charged, 0, sizeof charged);
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(addresses[i], sizeof addresses[i], "192.0.2.%d", i);
        memory_holder_open(&clients[i], budget, addresses[i]);
    }
    return 0;
}

static int tear_down(void **state)
{
    for (int i = 0; i < CLIENTS; i++)
        memory_holder_close(&clients[i]);
    memory_budget_sweep(budget);
    assert_int_equal(budget->total, 0);
    memory_budget_free(budget);
    return 0;
}

static void take(size_t client, enum memory_use use, size_t bytes)
{
    size_t *held = &charged[client][use];

    memory_charge(&clients[client], use, held, *held + bytes);
}

static size_t room(size_t client, enum memory_use use)
{
    return memory_room(&clients[client], use, MEMORY_ORDINARY);
}

static void fill(size_t client, enum memory_use use, size_t step)
{
    while (room(client, use) >= step)
        take(client, use, step);
}

static void an_account_holds_as_much_as_it_leaves_free(void **state)
{
    fill(0, MEMORY_WATCHERS, MIB);
    assert_int_equal(clients[0].total, 56 * MIB);
    fill(1, MEMORY_WATCHERS, MIB);
    assert_int_equal(clients[1].total, 28 * MIB);
    assert_ptr_equal(memory_largest_account(budget, MEMORY_USES), clients[0].account);
    assert_true(room(0, MEMORY_UPLOADS) >= 8 * MIB);

    assert_false(memory_admit(&clients[0], MEMORY_WATCHERS, MEMORY_ORDINARY, 1));
    assert_int_equal(budget->refusals[MEMORY_WATCHERS], 1);
    assert_ptr_equal(budget->refused, clients[0].account);
}

static void greedy_accounts_leave_a_modest_one_room_for_everything(void **state)
{
    struct rng rng;

    rng_seed(&rng, 1);
    for (int i = 0; i < 1000; i++)
        fill(1 + rng_below(&rng, 4), rng_below(&rng, MEMORY_USES), 4096u << rng_below(&rng, 14));
    for (enum memory_use use = 0; use < MEMORY_USES; use++)
        assert_true(room(0, use) >= MIB / 4);
    assert_false(memory_budget_is_exhausted(budget));
    while (!memory_budget_is_exhausted(budget)) {
        assert_int_equal(MIN(room(0, MEMORY_RESPONSES), MIB), MIB);
        take(1, MEMORY_RESPONSES, 4096);
    }
    take(1, MEMORY_RESPONSES, LIMIT - budget->total);
    assert_true(memory_budget_is_exhausted(budget));
}

static void a_modest_connection_goes_on_in_a_full_account(void **state)
{
    struct memory_holder second = {0};

    assert_true(room(0, MEMORY_RESPONSES) >= memory_room_at_best(&clients[0]));
    take(0, MEMORY_RESPONSES, 100 * MIB);
    memory_holder_open(&second, budget, clients[0].address);
    assert_int_equal(room(0, MEMORY_RESPONSES), 0);
    assert_true(memory_room(&clients[0], MEMORY_RESPONSES, MEMORY_URGENT) >= MIB);
    assert_int_equal(memory_room(&second, MEMORY_RESPONSES, MEMORY_ORDINARY), MIB);
    memory_holder_close(&second);
}

static void addresses_have_the_account_of_their_host(void **state)
{
    static const char *const cases[][2] = {{"::ffff:192.0.2.1", "192.0.2.1"},
                                           {"2001:db8:0:1:2:3:4:5", "2001:db8:0:1::/64"},
                                           {"", "local socket"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct memory_holder h = {0};
        memory_holder_open(&h, budget, cases[i][0]);
        assert_string_equal(h.account->name, cases[i][1]);
        memory_holder_close(&h);
    }
}

static void a_connection_is_its_users_until_it_has_a_second(void **state)
{
    take(0, MEMORY_REQUESTS, 100);
    take(1, MEMORY_REQUESTS, 10);
    memory_holder_note_user(&clients[0], SLICE_LIT("192.0.2.2"));
    memory_holder_note_user(&clients[1], SLICE_LIT("192.0.2.2"));
    memory_holder_note_user(&clients[1], SLICE_EMPTY);
    assert_int_equal(clients[1].account->total, 110);
    assert_int_equal(clients[2].account->total, 0);

    memory_budget_sweep(budget);
    memory_holder_note_user(&clients[0], SLICE_LIT("bob"));
    memory_holder_note_user(&clients[0], SLICE_LIT("bob"));
    assert_string_equal(clients[0].account->name, "192.0.2.0");
    assert_int_equal(clients[0].account->total, 100);
    assert_int_equal(clients[1].account->total, 10);
}

static void on_admitted(struct memory_wait *w)
{
    take(0, MEMORY_UPLOADS, w->bytes);
}

static void uploads_are_admitted_in_order_and_the_first_always_fits(void **state)
{
    struct memory_wait waits[4] = {0};

    for (size_t i = 0; i < ARRAY_LEN(waits); i++) {
        waits[i].admitted = on_admitted;
        memory_wait_begin(&waits[i], &clients[0], LIMIT);
    }
    memory_budget_admit_waiting(budget);
    assert_true(!waits[0].holder && waits[1].holder);
    memory_wait_cancel(&waits[1]);
    memory_charge(&clients[0], MEMORY_UPLOADS, &charged[0][MEMORY_UPLOADS], 0);
    memory_budget_admit_waiting(budget);
    assert_true(!waits[2].holder && waits[3].holder);
    memory_wait_cancel(&waits[3]);
}

static void a_claim_outlasts_its_connection(void **state)
{
    struct memory_claim claim = memory_claim_take(&clients[0], MEMORY_LEASES, 60 * MIB);

    memory_holder_close(&clients[0]);
    memory_budget_sweep(budget);
    memory_holder_open(&clients[0], budget, "192.0.2.0");
    assert_int_equal(room(0, MEMORY_LEASES), 0);
    assert_true(room(1, MEMORY_LEASES) > 0);

    memory_budget_set_leases(budget, 2 * LIMIT);
    assert_int_equal(budget->total, LIMIT / 2);
    assert_int_equal(room(1, MEMORY_LEASES), 0);
    memory_claim_release(&claim);
    memory_budget_set_leases(budget, 0);
}

static void busy_connections_of_an_account_are_read_in_turn(void **state)
{
    struct read_turns turns = {0};
    struct read_mark marks[3] = {0};
    struct read_load load = {0};
    char order[8] = "";

    for (uint64_t turn = 1, n = 0; turn < sizeof order; turn++)
        for (size_t i = 0; i < ARRAY_LEN(marks); i++)
            while (read_turns_take(&turns, &marks[i], turn, &load)) {
                read_turns_spend(&turns, READ_TURNS_SLICE_NS, &load);
                order[n++] = (char)('a' + i);
            }
    assert_string_equal(order, "abcabca");
}

static void new_connections_do_not_keep_an_older_one_from_being_read(void **state)
{
    struct read_turns turns = {0};
    struct read_mark marks[100] = {0};
    struct read_load load = {0};
    size_t count = 3, reads_of_first = 0;

    /* Each new connection is read once and uses a whole time slice, but two arrive in each turn. */
    for (uint64_t turn = 1; count + 2 <= ARRAY_LEN(marks); turn++) {
        for (size_t i = 0; i < count; i++)
            if ((i == 0 || !marks[i].turn) && read_turns_take(&turns, &marks[i], turn, &load)) {
                read_turns_spend(&turns, READ_TURNS_SLICE_NS, &load);
                reads_of_first += i == 0;
            }
        for (int i = 0; i < 2; i++)
            marks[count++] = read_turns_join(&turns);
    }
    assert_true(reads_of_first >= 3);
}

static void busy_accounts_divide_the_slice(void **state)
{
    struct read_turns turns[5] = {0};
    struct read_mark marks[5] = {0};
    struct read_load load = {0};

    for (uint64_t turn = 1; turn <= 3; turn++)
        for (size_t i = 0; i < ARRAY_LEN(turns); i++)
            while (read_turns_take(&turns[i], &marks[i], turn, &load))
                read_turns_spend(&turns[i], READ_TURNS_SLICE_NS / 100, &load);
    for (size_t i = 0; i < ARRAY_LEN(turns); i++)
        assert_int_equal(turns[i].used_ns, READ_TURNS_SLICE_NS / ARRAY_LEN(turns));
}

static void a_large_response_leaves_room_for_a_connection(void **state)
{
    take(0, MEMORY_RESPONSES, room(0, MEMORY_RESPONSES));
    assert_true(room(0, MEMORY_CONNECTIONS) >= MIB / 4);
}

static void slow_readers_of_other_accounts_do_not_stop_a_modest_list(void **state)
{
    struct send_budget all = {.max = LIMIT / 2, .backlogs = LIMIT / 4, .memory = budget};
    struct send_account modest = {.budget = &all};

    memory_holder_open(&modest.memory, budget, clients[0].address);
    take(1, MEMORY_RESPONSES, LIMIT / 4);
    take(2, MEMORY_REQUESTS, LIMIT * 5 / 8);
    assert_true(send_budget_affords(&modest, MIB / 2));
    memory_holder_close(&modest.memory);
}

static void the_limit_has_a_default_and_a_minimum(void **state)
{
    static const uint64_t cases[][3] = {
        {0, 2 * LIMIT, LIMIT}, {LIMIT, MIB, LIMIT}, {1, LIMIT, MEMORY_LIMIT_MIN}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct memory_budget *b = memory_budget_new(cases[i][0], cases[i][1], (uint64_t[2]){0});
        assert_int_equal(b->limit, cases[i][2]);
        memory_budget_free(b);
    }
    memory_budget_free(NULL);
}

static void a_holder_without_an_account_is_not_counted(void **state)
{
    struct memory_holder zeroed = {0}, *const holders[] = {NULL, &zeroed};

    memory_holder_note_user(&zeroed, SLICE_LIT("alice"));
    for (size_t i = 0; i < ARRAY_LEN(holders); i++) {
        assert_null(memory_claim_take(holders[i], MEMORY_LEASES, 1).account);
        assert_int_equal(memory_room_at_best(holders[i]), SIZE_MAX);
    }
    assert_int_equal(send_budget_allowance(NULL), SIZE_MAX);
    assert_int_equal(send_budget_allowance(&(struct send_account){0}), SIZE_MAX);
}

static void a_response_beyond_all_shares_leaves_half_of_the_reserve(void **state)
{
    take(0, MEMORY_RESPONSES, LIMIT / 2);
    assert_int_equal(memory_budget_spare(budget), LIMIT / 2 - LIMIT / 16);
    take(1, MEMORY_REQUESTS, LIMIT / 2);
    assert_int_equal(memory_budget_spare(budget), 0);
}

static void only_an_account_with_a_connection_can_give_way(void **state)
{
    struct memory_claim claim = memory_claim_take(&clients[0], MEMORY_REQUESTS, 8 * MIB);

    memory_holder_close(&clients[0]);
    assert_null(memory_largest_account(budget, MEMORY_USES));
    take(1, MEMORY_CONNECTIONS, MIB);
    take(1, MEMORY_LEASES, 4 * MIB); /* Closing its connections would not free these. */
    take(2, MEMORY_WATCHERS, 2 * MIB);
    assert_ptr_equal(memory_largest_account(budget, MEMORY_USES), clients[2].account);
    assert_ptr_equal(memory_largest_account(budget, MEMORY_CONNECTIONS), clients[1].account);
    memory_claim_release(&claim);
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(an_account_holds_as_much_as_it_leaves_free),
        T(greedy_accounts_leave_a_modest_one_room_for_everything),
        T(a_modest_connection_goes_on_in_a_full_account),
        T(addresses_have_the_account_of_their_host),
        T(a_connection_is_its_users_until_it_has_a_second),
        T(uploads_are_admitted_in_order_and_the_first_always_fits),
        T(a_claim_outlasts_its_connection),
        T(busy_connections_of_an_account_are_read_in_turn),
        T(new_connections_do_not_keep_an_older_one_from_being_read),
        T(busy_accounts_divide_the_slice),
        T(slow_readers_of_other_accounts_do_not_stop_a_modest_list),
        T(a_large_response_leaves_room_for_a_connection),
        cmocka_unit_test(the_limit_has_a_default_and_a_minimum),
        cmocka_unit_test(a_holder_without_an_account_is_not_counted),
        T(a_response_beyond_all_shares_leaves_half_of_the_reserve),
        T(only_an_account_with_a_connection_can_give_way),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
