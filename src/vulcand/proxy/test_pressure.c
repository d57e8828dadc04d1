#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <linux/sock_diag.h>

#include "vulcand/proxy/proxy_testing.h"
#include "vulcand/routing/live.h"

#define PREFACE     "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
#define HEADERS(id) "\0\0\6\1\5\0\0\0" id "\x82\x86\x84\1\1a"
#define N_GREEDY    10

static uint64_t listed_bytes(void)
{
    struct holdings all = {rig.proxy, SHARE_MEMORY};
    uint64_t sum = 0;

    client_list_holdings(&all);
    for (size_t i = 0; i < all.n; i++)
        sum += all.items[i].amounts[SHARE_MEMORY];
    free(all.items);
    return sum;
}

/* An emulator passes on only the first number of SO_MEMINFO, which leaves out unsent bytes. */
static void need_socket_memory(void)
{
    uint32_t info[SK_MEMINFO_VARS] = {0};
    socklen_t n = sizeof info;

    if (getsockopt(rig.client, SOL_SOCKET, SO_MEMINFO, info, &n) < 0 || n < sizeof info) {
        print_message("the emulator has no SO_MEMINFO\n");
        skip();
    }
}

/* Sends the head of an endless response, and as much of its body as the proxy takes. */
static void flood(int server)
{
    static const char piece[5000];

    SAY(server, OK "Content-Type: text/plain\r\n\r\n");
    while (send(server, piece, sizeof piece, MSG_NOSIGNAL) > 0)
        rig_pass(0);
    rig_pass(10);
}

static void every_counted_byte_has_a_holder(void **state)
{
    const int h2 = rig_connect_from(2), head = rig_connect_from(3), upload = rig_connect_from(4);

    need_socket_memory();
    SAY(rig.client, GET "\r\n");
    flood(rig.servers[0]);
    assert_true(rig.proxy->scheduler.socket_bytes > 50000);
    SAY(h2, PREFACE HEADERS("\1") HEADERS("\3") "\0\0\6\1\1\0\0\0\5\x82\x86\x84\1\1a");
    flood(rig.servers[1]);
    SAY(head, GET);
    SAY(upload, POST "\r\nbo");
    assert_int_equal(listed_bytes(), share_total_bytes());
    close(h2);
    close(head);
    close(upload);
}

static void paused_downloads_give_way_to_another_client(void **state)
{
    int greedy[N_GREEDY];

    rig.proxy->options.max_buffer_bytes = 1 << 20;
    SAY(rig.client, GET "\r\n");
    for (size_t i = 0; i < N_GREEDY; i++) {
        greedy[i] = rig_connect_from(2);
        SAY(greedy[i], GET "\r\n");
        flood(rig.servers[i + 1]);
        assert_in_range(share_total_bytes(), 1, 1 << 20);
    }
    assert_true(rig_has_ended(greedy[0]) && rig_has_ended(rig.servers[1]));
    assert_false(rig_has_ended(greedy[N_GREEDY - 1]));
    assert_in_range(rig.proxy->routing->totals.n_shed[SHARE_MEMORY], 1, N_GREEDY - 1);
    SAY(rig.servers[0], OK EMPTY);
    HEAR(rig.client, OK);
    for (size_t i = 0; i < N_GREEDY; i++)
        close(greedy[i]);
}

static void one_stream_gives_way_and_its_connection_stays(void **state)
{
    const int other = rig_connect_from(2);

    rig.proxy->pressure.max_descriptors = 5;
    SAY(rig.client, PREFACE HEADERS("\1"));
    rig_pass(5);
    SAY(rig.client, HEADERS("\3"));
    rig_pass(5);
    SAY(rig.client, HEADERS("\5"));
    rig_pass(5);
    SAY(other, GET "\r\n");
    HEAR(rig.client, "Service Unavailable");
    /* The request that has waited longest is not closed. */
    assert_true(rig_has_ended(rig.servers[1]));
    assert_false(rig_has_ended(rig.client) || rig_has_ended(rig.servers[0]));
    SAY(rig.servers[3], OK EMPTY);
    HEAR(other, OK);
    close(other);
}

static void a_connection_outlasts_streams_that_are_as_quiet_as_itself(void **state)
{
    rig.proxy->pressure.max_descriptors = 3;
    SAY(rig.client, PREFACE HEADERS("\1") HEADERS("\3") HEADERS("\5"));
    HEAR(rig.client, "Service Unavailable");
    assert_false(rig_has_ended(rig.client));
}

static void a_closed_connection_counts_until_the_kernel_has_sent_all(void **state)
{
    static const char body[30000];

    need_socket_memory();
    SAY(rig.client, GET "Connection: close\r\n\r\n");
    SAY(rig.servers[0], OK "Content-Length: 30000\r\n\r\n");
    rig_send(rig.servers[0], slice_of(body, sizeof body));
    rig_pass(3000);
    assert_true(listed_bytes() > sizeof body);
    assert_true(rig_receive(rig.client).n > sizeof body);
    rig_pass(250);
    assert_int_equal(rig.proxy->n_clients, 0);
}

static void an_unread_response_counts_after_the_clients_end_until_it_is_given_up(void **state)
{
    static const char body[30000];

    need_socket_memory();
    SAY(rig.client, GET "\r\n");
    SAY(rig.servers[0], OK "Content-Length: 30000\r\n\r\n");
    rig_send(rig.servers[0], slice_of(body, sizeof body));
    shutdown(rig.client, SHUT_WR);
    rig_pass(0);
    rig_pass(299000);
    assert_true(listed_bytes() > sizeof body);
    rig_pass(2000);
    assert_int_equal(rig.proxy->n_clients, 0);
}

static void a_small_body_is_collected_unless_it_may_be_a_stream(void **state)
{
    static const struct {
        const char *frontend, *request;
        bool is_collected;
    } cases[] = {
        {"", POST "\r\n", true},
        {"", GET "Content-Length: 1048576\r\n\r\n", true},
        {"", GET "Content-Length: 1048577\r\n\r\n", false},
        {"'Limits':{'MaxMemBodyBytes':3}", POST "\r\n", false},
        {"'Stream':true", POST "\r\n", false},
        {"", POST "Expect: 100-continue\r\n\r\n", false},
        {"", POST "Content-Type: application/grpc\r\n\r\n", false},
        {"", POST "Content-Type: application/grpc-web+proto\r\n\r\n", false},
        {"", POST "Content-Type: application/x-rtsp-tunnelled\r\n\r\n", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const size_t n_servers = rig.n_servers;

        rig_frontend(cases[i].frontend);
        rig_connect();
        rig_send(rig.client, slice_str(cases[i].request));
        assert_int_equal(rig.n_servers == n_servers, cases[i].is_collected);
    }
}

static void an_ingress_invites_a_small_body_and_collects_it(void **state)
{
    const struct live_frontend *f = map_get(&rig.proxy->routing->frontends, SLICE_LIT("f"));

    f->settings->object->frontend.is_ingress = true;
    SAY(rig.client, POST "Expect: 100-continue\r\n\r\n");
    HEAR(rig.client, " 100 ");
    assert_int_equal(rig.n_servers, 0);
    SAY(rig.client, "body");
    HEAR(rig.servers[0], "\r\n\r\nbody", "!Expect");
}

static void a_collected_body_goes_to_a_server_that_is_still_there(void **state)
{
    SAY(rig.client, POST "\r\nbo");
    rig_put("backends/b/servers/s", "{'URL':'http://192.0.2.2'}");
    SAY(rig.client, "dy");
    assert_string_equal(rig.dialed, "2");
    HEAR(rig.servers[0], "Content-Length: 4\r\n", "\r\n\r\nbody");
}

struct job {
    struct task task;
    char name, owner;
};

static char done[16];

static void run_job(struct task *task)
{
    struct job *j = container_of(task, struct job, task);

    if (!j->owner || task_may_work(task, slice_of(&j->owner, 1)))
        done[strlen(done)] = j->name;
}

static void costly_work_waits_for_other_tasks_and_its_owners_take_turns(void **state)
{
    struct job jobs[] = {
        {.name = 'a', 1}, {.name = 'a', 1}, {.name = 'a', 1}, {.name = 'b', 2}, {.name = '-'}};

    memset(rig.proxy->scheduler.seed, 0, sizeof rig.proxy->scheduler.seed);
    for (size_t i = 0; i < ARRAY_LEN(jobs); i++) {
        task_init(&jobs[i].task, &rig.proxy->scheduler, run_job);
        task_wake(&jobs[i].task);
    }
    rig_pass(0);
    assert_true(strcmp(done, "-abaa") == 0 || strcmp(done, "-baaa") == 0);
}

/* Adds a request that names the first field of HPACK's dynamic table 100 times. */
static void add_expanding_request(struct buf *b, uint8_t id)
{
    const uint8_t head[] = {0, 0, 106, 1, 5, 0, 0, 0, id, 0x82, 0x86, 0x84, 1, 1, 'a'};
    uint8_t fields[100];

    memset(fields, 0xbe, sizeof fields);
    buf_append(b, head, sizeof head);
    buf_append(b, fields, sizeof fields);
}

static void fields_that_expand_much_wait_for_another_client(void **state)
{
    /* This request of 4,012 bytes puts the field x with a value of 4,000 bytes into the table. */
    static const char first[] = "\0\x0f\xac\1\5\0\0\0\1\x82\x86\x84\1\1a\x40\1x\x7f\xa1\x1e";
    cleanup_buf struct buf greedy = {.max = SIZE_MAX};
    const int other = rig_connect_from(2);
    char value[4000];

    memset(value, 'y', sizeof value);
    buf_append(&greedy, first, sizeof first - 1);
    buf_append(&greedy, value, sizeof value);
    for (uint8_t id = 3; id <= 9; id += 2)
        add_expanding_request(&greedy, id);
    SAY(rig.client, PREFACE);
    assert_int_equal(write(rig.client, greedy.p, greedy.n), greedy.n);
    SAY(other, "GET /other HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_int_equal(rig.n_servers, 6);
    HEAR(rig.servers[2], "GET /other ");
    close(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_counted_byte_has_a_holder),
        TEST(paused_downloads_give_way_to_another_client),
        TEST(one_stream_gives_way_and_its_connection_stays),
        TEST(a_connection_outlasts_streams_that_are_as_quiet_as_itself),
        TEST(a_closed_connection_counts_until_the_kernel_has_sent_all),
        TEST(an_unread_response_counts_after_the_clients_end_until_it_is_given_up),
        TEST(a_small_body_is_collected_unless_it_may_be_a_stream),
        TEST(an_ingress_invites_a_small_body_and_collects_it),
        TEST(a_collected_body_goes_to_a_server_that_is_still_there),
        TEST(costly_work_waits_for_other_tasks_and_its_owners_take_turns),
        TEST(fields_that_expand_much_wait_for_another_client),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
