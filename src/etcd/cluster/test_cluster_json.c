#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/cluster/cluster.h"

/* Lines as upstream's 3.5 writes them into its log and answers GET /members with. */
#define N1                                                                                         \
    "{\"id\":9372538179322589801,\"peerURLs\":[\"http://10.0.0.1:2380\"],\"name\":\"n1\","         \
    "\"clientURLs\":[\"http://10.0.0.1:2379\"]}"
#define N2                                                                                         \
    "{\"id\":10501334649042878790,\"peerURLs\":[\"http://10.0.0.2:2380\"],\"isLearner\":true}"

static struct buf text;

static int setup(void **state)
{
    buf_init(&text, CLUSTER_JSON_MAX);
    return 0;
}

static int teardown(void **state)
{
    buf_deinit(&text);
    return 0;
}

static struct cluster two(void)
{
    struct cluster c;

    assert_int_equal(cluster_members_read(SLICE_LIT("[" N1 "," N2 "]"), &c), 0);
    return c;
}

static void members_are_written_as_they_were_read(void **state)
{
    struct cluster c = two();

    assert_int_equal(c.members[0].id, 0x8211f1d0f64f3269ULL);
    assert_true(c.members[1].is_learner);
    cluster_members_write(&c, &text);
    assert_string_equal(buf_cstr(&text), "[" N1 "," N2 "]");
    cluster_deinit(&c);
}

static void the_store_keeps_all_of_it(void **state)
{
    struct cluster c = two(), again;

    c.version = xstrdup("3.5.0");
    cluster_apply(&c, &(struct member_change){.type = RAFT_REMOVE, .member.id = c.members[0].id});
    cluster_encode(&c, &text);
    assert_int_equal(cluster_decode(buf_slice(&text), &again), 0);
    assert_int_equal(again.n, 1);
    assert_true(cluster_removed(&again, 0x8211f1d0f64f3269ULL));
    assert_string_equal(again.version, "3.5.0");
    assert_null(again.downgrade);
    cluster_deinit(&c);
    cluster_deinit(&again);
}

static void what_is_no_list_of_members_is_refused(void **state)
{
    static const char *const rows[] = {
        "",
        "{}",
        "[1]",
        "[{}]",
        "[{\"id\":0}]",
        "[{\"id\":-1}]",
        "[{\"id\":\"1\"}]",
        "[{\"id\":18446744073709551616}]",
        "[{\"id\":1},{\"id\":1}]",
        "[",
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cluster c;
        assert_int_equal(cluster_members_read(slice_str(rows[i]), &c), ERR_MALFORMED);
        assert_int_equal(c.n, 0);
    }
}

static void round_trip(const struct member_change *x, const char *context)
{
    struct raft_change c;
    struct member_change again;

    member_change_write(x, 5, &text, &c);
    assert_int_equal(c.request_id, 5);
    assert_true(slice_eq_str(c.context, context));
    assert_int_equal(member_change_read(&c, &again), 0);
    assert_int_equal(again.type, x->type);
    assert_int_equal(again.promote, x->promote);
    assert_int_equal(again.member.id, x->member.id);
    member_change_deinit(&again);
}

static void changes_say_what_upstreams_say(void **state)
{
    static char url[] = "http://h:1";
    static char *urls[] = {url, NULL};

    round_trip(
        &(struct member_change){.type = RAFT_ADD_VOTER, .member = {.id = 7, .peer_urls = urls}},
        "{\"id\":7,\"peerURLs\":[\"http://h:1\"]}");
    round_trip(&(struct member_change){.type = RAFT_ADD_LEARNER,
                                       .member = {.id = 7, .peer_urls = urls, .is_learner = true}},
               "{\"id\":7,\"peerURLs\":[\"http://h:1\"],\"isLearner\":true}");
    round_trip(&(struct member_change){.type = RAFT_ADD_VOTER, .promote = true, .member.id = 7},
               "{\"id\":7,\"peerURLs\":null,\"isPromote\":true}");
    round_trip(&(struct member_change){.type = RAFT_REMOVE, .member.id = 7}, "");
}

/* Upstream stops when the member in the context is not the one of the change. */
static void a_change_must_speak_of_one_member(void **state)
{
    struct raft_change c = {.nsteps = 1, .context = SLICE_LIT("{\"id\":8,\"peerURLs\":[]}")};
    struct member_change x;

    c.steps[0].id = 7;
    assert_int_equal(member_change_read(&c, &x), ERR_MALFORMED);
    c.nsteps = 2;
    assert_int_equal(member_change_read(&c, &x), ERR_MALFORMED);
}

static void a_snapshot_tells_old_members_who_belongs(void **state)
{
    struct cluster c = two();

    c.version = xstrdup("3.5.0");
    cluster_v2_node(&c, 9, &text);
    const char *s = buf_cstr(&text);
    assert_non_null(strstr(s, "{\"Path\":\"/0\",\"CreatedIndex\":9,"));
    assert_non_null(strstr(s, "\"attributes\":{\"Path\":\"/0/members/8211f1d0f64f3269/attributes\","
                              "\"CreatedIndex\":9,\"ModifiedIndex\":9,\"Value\":\"{\\\"name\\\":"
                              "\\\"n1\\\",\\\"clientURLs\\\":[\\\"http://10.0.0.1:2379\\\"]}\"}"));
    assert_non_null(strstr(s, "\"version\":{\"Path\":\"/0/version\","));
    cluster_deinit(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(members_are_written_as_they_were_read, setup, teardown),
        cmocka_unit_test_setup_teardown(the_store_keeps_all_of_it, setup, teardown),
        cmocka_unit_test(what_is_no_list_of_members_is_refused),
        cmocka_unit_test_setup_teardown(changes_say_what_upstreams_say, setup, teardown),
        cmocka_unit_test(a_change_must_speak_of_one_member),
        cmocka_unit_test_setup_teardown(a_snapshot_tells_old_members_who_belongs, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
