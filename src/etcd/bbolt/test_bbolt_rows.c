#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/bbolt/facts.h"
#include "etcd/bbolt/rows.h"
#include "etcd/bbolt/test_sink.h"

#define ARENA_BYTES_MAX (1u << 20)
#define L(s)            SLICE_LIT(s)

struct literal {
    const char *bucket;
    struct slice key, value;
};

/* What etcd 3.5 and 3.6 have in their files, byte for byte, in order. */
static const struct literal pairs[] = {
    {"alarm", L("\x08\xb0\xa7\x86\xf6\xf0\xfd\xa5\xbe\xac\x01\x10\x01"), L("")},
    {"auth", L("authEnabled"), L("\1")},
    {"auth", L("authRevision"), L("\0\0\0\0\0\0\0\6")},
    {"authRoles", L("r1"), L("\n\002r1\022\b\b\002\022\001a\032\001b")},
    {"authUsers", L("root"), L("\n\4root\022\4hash\"\0")},
    {"authUsers", L("u1"), L("\n\2u1\022\4hash\032\2r1\"\2\b\1")},
    {"cluster", L("clusterVersion"), L("3.5.0")},
    {"cluster", L("downgrade"), L("{\"target-version\":\"3.4.0\",\"enabled\":true}")},
    {"members", L("ac7c97ef0ec193b0"),
     L("{\"id\":12428976124636271536,\"peerURLs\":[\"http://127.0.0.1:2380\"],\"name\":\"p1\","
       "\"clientURLs\":[\"http://127.0.0.1:2379\",\"http://[::1]:2379\"]}")},
    {"members", L("b"),
     L("{\"id\":11,\"peerURLs\":[\"http://10.0.0.2:2380\"],\"isLearner\":true}")},
    {"members_removed", L("1f"), L("removed")},
    {"meta", L("confState"),
     L("{\"voters\":[12428976124636271536],\"learners\":[11],\"auto_leave\":false}")},
    {"meta", L("consistent_index"), L("\0\0\0\0\0\0\0;")},
    {"meta", L("finishedCompactRev"), L("\0\0\0\0\0\0\0\x1e_\0\0\0\0\0\0\0\0")},
    {"meta", L("scheduledCompactRev"), L("\0\0\0\0\0\0\0\x1f_\0\0\0\0\0\0\0\0")},
    {"meta", L("storageVersion"), L("3.6.0")},
    {"meta", L("term"), L("\0\0\0\0\0\0\0\2")},
};

static void read_facts(struct facts *f, struct arena *a)
{
    *f = (struct facts){0};
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        struct bbolt_pair pair = {.key = pairs[i].key, .value = pairs[i].value};
        const char *wrong = facts_read(f, a, slice_str(pairs[i].bucket), &pair);
        if (wrong)
            fail_msg("%s, pair %zu: %s", pairs[i].bucket, i, wrong);
    }
}

static void facts_are_read(void **state)
{
    struct arena a;
    struct facts f;

    arena_init(&a, ARENA_BYTES_MAX);
    read_facts(&f, &a);
    assert_int_equal(f.consistent_index, 59);
    assert_int_equal(f.term, 2);
    assert_int_equal(f.finished_compact, 30);
    assert_int_equal(f.scheduled_compact, 31);
    assert_int_equal(f.voters.v[0], 12428976124636271536u);
    assert_int_equal(f.learners.n, 1);
    assert_true(slice_eq_str(f.cluster_version, "3.5.0"));
    assert_true(slice_eq_str(f.storage_version, "3.6.0"));
    assert_true(f.downgrade_enabled && slice_eq_str(f.downgrade_target, "3.4.0"));
    assert_int_equal(f.n_members, 2);
    assert_int_equal(f.members[0].id, 12428976124636271536u);
    assert_true(slice_eq_str(f.members[0].client_urls.v[1], "http://[::1]:2379"));
    assert_true(slice_eq_str(f.members[1].peer_urls.v[0], "http://10.0.0.2:2380"));
    assert_true(f.members[1].is_learner && !f.members[1].client_urls.n);
    assert_int_equal(f.removed.v[0], 0x1f);
    assert_int_equal(f.n_alarms, 1);
    assert_int_equal(f.alarms[0].member_id, 12428976124636271536u);
    assert_int_equal(f.alarms[0].type, 1);
    assert_true(f.auth_enabled);
    assert_int_equal(f.auth_revision, 6);
    assert_int_equal(f.n_users, 2);
    assert_int_equal(f.users[1]->roles[0].len, 2);
    assert_memory_equal(f.users[1]->roles[0].data, "r1", 2);
    assert_true(f.users[1]->options->no_password);
    assert_int_equal(f.roles[0]->keypermission[0]->permtype, AUTHPB__PERMISSION__TYPE__READWRITE);
    arena_deinit(&a);
}

/* Written from the structs, in any order, every pair is what it was. */
static void facts_are_written_as_upstream_writes_them(void **state)
{
    cleanup_buf struct buf file = {.max = TEST_FILE_MAX};
    struct bbolt_writer w;
    struct bbolt_cursor buckets, c;
    struct bbolt_pair bucket, pair;
    struct bbolt_file in;
    struct arena a;
    struct facts f;
    struct err e;
    uint64_t bytes;
    size_t i = 0;

    arena_init(&a, ARENA_BYTES_MAX);
    read_facts(&f, &a);
    struct facts_member first = f.members[0];
    f.members[0] = f.members[1];
    f.members[1] = first;
    bbolt_writer_init(&w, test_sink, &file);
    facts_write_first(&w, &a, &f);
    facts_write_last(&w, &a, &f);
    assert_int_equal(bbolt_writer_finish(&w, &bytes), 0);

    assert_int_equal(bbolt_open(&in, NULL, buf_slice(&file), &e), 0);
    assert_int_equal(bbolt_buckets(&buckets, &in), 0);
    while (bbolt_next(&buckets, &bucket) > 0) {
        assert_int_equal(bbolt_enter(&c, &in, &bucket), 0);
        for (; bbolt_next(&c, &pair) > 0; i++) {
            assert_true(i < ARRAY_LEN(pairs));
            if (!slice_eq_str(bucket.key, pairs[i].bucket) || !slice_eq(pair.key, pairs[i].key) ||
                !slice_eq(pair.value, pairs[i].value))
                fail_msg("%s: not '%.*s' but '%.*s'", pairs[i].bucket, (int)pairs[i].value.n,
                         (const char *)pairs[i].value.p, (int)pair.value.n,
                         (const char *)pair.value.p);
        }
    }
    assert_int_equal(i, ARRAY_LEN(pairs));
    bbolt_close(&in);
    arena_deinit(&a);
}

static void wrong_facts_are_refused(void **state)
{
    static const struct literal wrong[] = {
        {"meta", L("term"), L("\2")},
        {"meta", L("confState"), L("{\"voters\":[-1]}")},
        {"meta", L("confState"), L("{")},
        {"meta", L("finishedCompactRev"), L("\x80\0\0\0\0\0\0\0_\0\0\0\0\0\0\0\0")},
        {"auth", L("authEnabled"), L("")},
        {"authUsers", L("a"), L("\n\1b")},
        {"authRoles", L("a"), L("\n\7b")},
        {"members", L("g"), L("{}")},
        {"members", L("11112222333344445"), L("{}")},
        {"members", L("1"), L("{\"peerURLs\":7}")},
        {"members_removed", L(""), L("removed")},
        {"alarm", L("\x08"), L("")},
        {"alarm", L("\x08\1"), L("")}, /* of no kind */
    };
    struct arena a;
    struct facts f = {0};

    arena_init(&a, ARENA_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        struct bbolt_pair pair = {.key = wrong[i].key, .value = wrong[i].value};
        if (!facts_read(&f, &a, slice_str(wrong[i].bucket), &pair))
            fail_msg("case %zu was taken", i);
    }
    struct bbolt_pair unknown = {.key = L("new"), .value = L("fact")};
    assert_null(facts_read(&f, &a, L("meta"), &unknown));
    assert_null(facts_read(&f, &a, L("bucket of tomorrow"), &unknown));
    arena_deinit(&a);
}

/* --- keys and leases --- */

#define REV "\0\0\0\0\0\0\0\x2c_\0\0\0\0\0\0\0\2"

static void versions_and_leases_come_back_byte_for_byte(void **state)
{
    static const struct literal rows[] = {
        {"key", L(REV),
         L("\n\6leased\020\x2a\030\x2c \3*\1x0\xb2\xfe\x95\x89\xb0\xd4\xa8\xd8\x13")},
        {"key", L(REV "t"), L("\n\2k5")},
        {"key", L("\0\0\0\0\0\0\0\x2d_\0\0\0\0\0\0\0\0"), L("")},
        {"lease", L("\x13\xb0\xa2\xa3\x01%\x7f\x32"),
         L("\b\xb2\xfe\x95\x89\xb0\xd4\xa8\xd8\x13\020\x90\x1c\030\7")},
    };
    cleanup_buf struct buf file = {.max = TEST_FILE_MAX}, scratch = {.max = 1000};
    struct bbolt_writer w;
    struct row_key k[3];
    struct row_lease l;
    struct arena a;
    uint64_t bytes;

    arena_init(&a, ARENA_BYTES_MAX);
    for (size_t i = 0; i < 3; i++)
        assert_null(row_key_get(&(struct bbolt_pair){rows[i].key, rows[i].value}, &a, &k[i]));
    assert_null(row_lease_get(&(struct bbolt_pair){rows[3].key, rows[3].value}, &a, &l));
    assert_int_equal(k[0].main, 44);
    assert_int_equal(k[0].sub, 2);
    assert_int_equal(k[0].create, 42);
    assert_int_equal(k[0].version, 3);
    assert_int_equal(k[0].lease, l.id);
    assert_true(slice_eq_str(k[0].key, "leased") && slice_eq_str(k[0].value, "x"));
    assert_true(k[1].tombstone && slice_eq_str(k[1].key, "k5"));
    assert_true(k[2].main == 45 && k[2].key.n == 0);
    assert_int_equal(l.ttl_s, 3600);
    assert_int_equal(l.remaining_s, 7);

    bbolt_writer_init(&w, test_sink, &file);
    bbolt_write_bucket(&w, L("key"));
    row_key_put(&w, &scratch, &k[0]);
    row_key_put(&w, &scratch, &k[1]);
    bbolt_write_bucket(&w, L("lease"));
    row_lease_put(&w, &scratch, &l);
    assert_int_equal(bbolt_writer_finish(&w, &bytes), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_true(i == 2 || memmem(file.p, file.n, rows[i].value.p, rows[i].value.n));
    assert_non_null(memmem(file.p, file.n, REV "t", 18));
    arena_deinit(&a);
}

static void wrong_versions_and_leases_are_refused(void **state)
{
    static const struct literal wrong[] = {
        {"key", L("\0\0\0\0\0\0\0\x2c_\0\0\0\0\0\0\0"), L("\n\1k")},
        {"key", L("\0\0\0\0\0\0\0\0_\0\0\0\0\0\0\0\1"), L("\n\1k")},
        {"key", L(REV "x"), L("\n\1k")},
        {"key", L(REV), L("\n\7k")},                    /* cut short */
        {"key", L(REV), L("\n\1k\020\x2d\030\x2c \1")}, /* created after its own revision */
        {"key", L(REV), L("\n\1k\020\x2c\030\x2b \1")}, /* another revision than the key's */
        {"key", L(REV), L("\n\1k\020\x2c\030\x2c")},    /* no version */
        {"lease", L("\0\0\0\0\0\0\0\1"), L("\b\2")},
        {"lease", L("\0\0\0\0\0\0\0\0"), L("")},
        {"lease", L("\1"), L("\b\1")},
    };
    struct arena a;

    arena_init(&a, ARENA_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        struct bbolt_pair pair = {.key = wrong[i].key, .value = wrong[i].value};
        struct row_key k;
        struct row_lease l;
        if (!(wrong[i].bucket[0] == 'k' ? row_key_get(&pair, &a, &k)
                                        : row_lease_get(&pair, &a, &l)))
            fail_msg("case %zu was taken", i);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(facts_are_read),
        cmocka_unit_test(facts_are_written_as_upstream_writes_them),
        cmocka_unit_test(wrong_facts_are_refused),
        cmocka_unit_test(versions_and_leases_come_back_byte_for_byte),
        cmocka_unit_test(wrong_versions_and_leases_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
