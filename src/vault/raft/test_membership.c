#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/raft/membership.h"

#define BYTES_MAX (1U << 20)

static const struct checkpoint three = {
    .member_id = 11,
    .index = 100,
    .term = 4,
    .batch_index = 60,
    .membership = {77,
                   2,
                   3,
                   {{11, SUFFRAGE_VOTER, "a", "a:1"},
                    {22, SUFFRAGE_STAGING, "b", "b:1"},
                    {33, SUFFRAGE_NON_VOTER, "c", "[::1]:1"}}},
};

static bool same(const struct checkpoint *a, const struct checkpoint *b)
{
    const struct membership *x = &a->membership, *y = &b->membership;
    bool equal = a->member_id == b->member_id && a->index == b->index && a->term == b->term &&
                 a->batch_index == b->batch_index && x->cluster_id == y->cluster_id &&
                 x->epoch == y->epoch && x->n == y->n;

    for (const struct cluster_member *p = x->members, *q = y->members;
         equal && p < x->members + x->n; p++, q++)
        equal = p->id == q->id && p->suffrage == q->suffrage && !strcmp(p->name, q->name) &&
                !strcmp(p->address, q->address);
    return equal;
}

static struct buf packed(const struct checkpoint *c)
{
    struct buf bytes = {.max = BYTES_MAX};
    struct pack p = {&bytes};

    checkpoint_pack(&p, c);
    assert_int_equal(p.result, 0);
    return bytes;
}

static int unpacked(struct slice bytes, struct checkpoint *ret)
{
    struct unpack u = {bytes};

    checkpoint_unpack(&u, ret);
    return u.result;
}

static void a_checkpoint_is_read_whole_or_not_at_all(void **state)
{
    cleanup_buf struct buf bytes = packed(&three);
    struct checkpoint c;

    assert_int_equal(unpacked(buf_slice(&bytes), &c), 0);
    assert_true(same(&c, &three));
    for (size_t n = 0; n < bytes.n; n++)
        assert_int_equal(unpacked(slice_of(bytes.p, n), &c), ERR_MALFORMED);
}

static void impossible_checkpoints_are_refused(void **state)
{
    enum { FORMAT = 0, COUNT = 56, FIRST_ID = 64, FIRST_SUFFRAGE = 72, FIRST_NAME = 88 };
    static const struct {
        size_t offset;
        uint8_t byte;
        int result;
    } cases[] = {
        {FORMAT, 2, ERR_FORMAT},
        {COUNT, 0, ERR_MALFORMED},
        {COUNT, RAFT_MEMBERS_MAX + 1, ERR_MALFORMED},
        {FIRST_ID, 0, ERR_MALFORMED},
        {FIRST_ID, 22, ERR_MALFORMED},
        {FIRST_ID, 23, 0},
        {FIRST_SUFFRAGE, SUFFRAGE_STAGING, ERR_MALFORMED},
        {FIRST_SUFFRAGE, SUFFRAGE_NON_VOTER + 1, ERR_MALFORMED},
        {FIRST_NAME, 0, ERR_MALFORMED},
        {FIRST_NAME, 'z', 0},
    };
    struct checkpoint c;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf bytes = packed(&three);
        bytes.p[cases[i].offset] = cases[i].byte;
        if (unpacked(buf_slice(&bytes), &c) != cases[i].result)
            fail_msg("case %zu", i);
    }
}

static void members_are_put_found_and_removed(void **state)
{
    struct membership m = three.membership;
    struct raft_config config;

    membership_to_raft(&m, &config);
    assert_true(config.n == 3 && config.members[0].roles == RAFT_VOTER &&
                config.members[1].roles == RAFT_LEARNER && config.members[2].roles == RAFT_LEARNER);
    assert_int_equal(membership_put(&m, &(struct cluster_member){22, SUFFRAGE_VOTER, "b"}), 0);
    assert_true(m.n == 3 && membership_voters(&m) == 2);
    membership_remove(&m, 11);
    assert_true(m.n == 2 && !membership_find(&m, 11) && !membership_find_name(&m, "a"));
    assert_ptr_equal(membership_find_name(&m, "c"), membership_find(&m, 33));
    for (uint64_t id = 100; m.n < RAFT_MEMBERS_MAX; id++)
        assert_int_equal(membership_put(&m, &(struct cluster_member){id}), 0);
    assert_int_equal(membership_put(&m, &(struct cluster_member){1}), -E2BIG);
    assert_int_equal(membership_put(&m, &(struct cluster_member){22}), 0);
}

static void addresses_become_a_host_and_a_port(void **state)
{
    static const struct {
        const char *text, *address; /* address is NULL for a refusal. */
    } cases[] = {
        {"node:8201", "node:8201"},
        {"https://node:8201", "node:8201"},
        {"http://10.0.0.1:8201/", "10.0.0.1:8201"},
        {"[::1]:8201", "[::1]:8201"},
        {"https://node", "node:443"},
        {"", NULL},
        {"https://", NULL},
        {":8201", NULL},
        {"node:65536", NULL},
        {"node:port", NULL},
        {"[::1", NULL},
    };
    char address[CLUSTER_ADDRESS_MAX + 1], long_host[CLUSTER_ADDRESS_MAX];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int r = member_address_parse(slice_str(cases[i].text), address);
        if (cases[i].address ? r != 0 || strcmp(address, cases[i].address) != 0 : r != -EINVAL)
            fail_msg("'%s' gives %d", cases[i].text, r);
    }
    memset(long_host, 'a', sizeof long_host);
    assert_int_equal(member_address_parse(slice_of(long_host, sizeof long_host), address), -EINVAL);
    assert_int_equal(member_address_parse(SLICE_LIT("node\0x:1"), address), -EINVAL);
}

/* The text has ' for ". */
static int recover(struct checkpoint *c, const char *text, struct err *e)
{
    cleanup_free char *json = xasprintf("%s", text);
    struct json *peers;
    struct arena a;

    for (char *p = strchr(json, '\''); p; p = strchr(p, '\''))
        *p = '"';
    arena_init(&a, BYTES_MAX);
    assert_int_equal(json_parse(&a, slice_str(json), &peers, NULL), 0);
    int r = checkpoint_recover(c, peers, e);
    arena_deinit(&a);
    return r;
}

static void a_recovery_keeps_the_ids_and_begins_an_epoch(void **state)
{
    struct checkpoint c = three, expected = three;

    expected.membership = (struct membership){
        77, 3, 2, {{33, SUFFRAGE_VOTER, "c", "new:2"}, {11, SUFFRAGE_NON_VOTER, "a", "a:1"}}};
    assert_int_equal(recover(&c,
                             "[{'id':'c','address':'https://new:2'},"
                             "{'id':'a','address':'a:1','non_voter':true}]",
                             NULL),
                     0);
    assert_true(same(&c, &expected));
}

static void a_refused_recovery_says_why_and_changes_nothing(void **state)
{
    static const struct {
        const char *peers, *why;
    } cases[] = {
        {"{}", "expected an array"},
        {"[]", "must list this node"},
        {"['a']", "expected an object"},
        {"[{'address':'a:1'}]", "expected an object"},
        {"[{'id':'a','address':'a:1','non_voter':'no'}]", "expected an object"},
        {"[{'id':'a'}]", "must be a host and a port"},
        {"[{'id':'x','address':'a:1'}]", "the members are: \"a\" \"b\" \"c\""},
        {"[{'id':'b','address':'b:1'}]", "must list this node"},
        {"[{'id':'a','address':'a:1','non_voter':true}]", "must list a voter"},
        {"[{'id':'a','address':'a:1'},{'id':'a','address':'a:2'}]", "twice"},
        {"[{'id':'a','address':'a:1'},{'id':'b','address':'https://a:1'}]", "twice"},
    };
    struct checkpoint c = three;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        if (recover(&c, cases[i].peers, &e) != ERR_CONFIG || !strstr(e.msg, cases[i].why) ||
            !same(&c, &three))
            fail_msg("%s: %s", cases[i].peers, e.msg);
    }
    c.index = 0;
    assert_int_equal(recover(&c, "[{'id':'a','address':'a:1'}]", NULL), ERR_CONFIG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_checkpoint_is_read_whole_or_not_at_all),
        cmocka_unit_test(impossible_checkpoints_are_refused),
        cmocka_unit_test(members_are_put_found_and_removed),
        cmocka_unit_test(addresses_become_a_host_and_a_port),
        cmocka_unit_test(a_recovery_keeps_the_ids_and_begins_an_epoch),
        cmocka_unit_test(a_refused_recovery_says_why_and_changes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
