/* The index of the v2 API on members that began to count at different times. */
#include "etcd/apply/apply_v2.h"
#include "etcd/store/store_fixture.h"

struct rig {
    struct store s;
    struct cluster cluster;
    uint64_t applied;
    bool among_ours; /* so think those who ask */
};

static struct apply_ctx next_entry(struct rig *m)
{
    mvcc_set_applied(m->s.m, m->applied++, 1);
    return (struct apply_ctx){.mvcc = m->s.m, .cluster = &m->cluster, .arena = &m->s.arena};
}

static struct member_change joining(uint64_t id)
{
    return (struct member_change){.type = RAFT_ADD_VOTER, .member.id = id};
}

static void add(struct rig *m, uint64_t id)
{
    struct apply_ctx x = next_entry(m);
    const struct member_change change = joining(id);

    assert_int_equal(apply_member_change(&x, &change), 0);
}

/* The first `before` of the members were added by a release without the v2 API. */
static void begin(struct rig *m, uint64_t members, uint64_t before)
{
    *m = (struct rig){.applied = before, .cluster.version = xstrdup("3.5.0")};
    store_new(&m->s);
    for (uint64_t id = 1; id <= members; id++) {
        const struct member_change change = joining(id);
        if (id <= before)
            cluster_apply(&m->cluster, &change);
        else
            add(m, id);
    }
}

static void end(struct rig *m)
{
    cluster_deinit(&m->cluster);
    store_free(&m->s);
}

/* since 0: as upstream's members ask. The index afterwards, the error, or -1: the member stops. */
static int64_t put(struct rig *m, uint64_t since, bool updates)
{
    const struct v2_request r = {.path = SLICE_LIT("/1/d"),
                                 .dir = true,
                                 .has_prev_exist = true,
                                 .prev_exist = updates,
                                 .time_ns = since != 0,
                                 .since = since,
                                 .among_ours = m->among_ours};
    struct apply_ctx x = next_entry(m);
    struct v2_change change = {0};

    if (apply_v2(&x, &r, &change) != 0)
        return -1;
    return change.outcome.error ? change.outcome.error : (int64_t)change.outcome.index;
}

static void the_first_write_among_ours_settles_the_index(void **state)
{
    for (uint64_t before = 0; before <= 3; before++) {
        struct rig m;
        begin(&m, 3, before);
        m.among_ours = true;
        assert_int_equal(put(&m, 7, false), 8);
        assert_int_equal(put(&m, 99, true), 9);
        end(&m);
    }
}

static void beside_upstream_only_a_member_that_has_counted_goes_on(void **state)
{
    struct rig m;

    begin(&m, 3, 0);
    assert_int_equal(put(&m, 0, false), 4);
    assert_int_equal(put(&m, 0, true), V2_RAFT_INTERNAL);
    end(&m);
    begin(&m, 3, 2);
    assert_int_equal(put(&m, 0, false), -1);
    assert_int_equal(put(&m, 3, false), 4); /* one of ours that has counted tells it */
    end(&m);
    begin(&m, 3, 0);
    assert_int_equal(put(&m, 2, false), 4); /* which upstream's members would not hear */
    end(&m);
}

static void who_could_count_otherwise_gets_a_snapshot(void **state)
{
    struct rig m;

    begin(&m, 2, 0);
    assert_int_equal(m.cluster.begun, 0);
    assert_int_equal(put(&m, 0, false), 3);
    add(&m, 3);
    assert_int_equal(m.cluster.begun, m.applied);
    end(&m);
    begin(&m, 2, 1); /* it was alone when it began to count */
    assert_int_equal(m.cluster.begun, m.applied);
    assert_int_equal(put(&m, 0, false), 2);
    end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_write_among_ours_settles_the_index),
        cmocka_unit_test(beside_upstream_only_a_member_that_has_counted_goes_on),
        cmocka_unit_test(who_could_count_otherwise_gets_a_snapshot),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
