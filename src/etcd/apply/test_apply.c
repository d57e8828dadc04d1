#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <unistd.h>

#include "etcd/apply/apply.h"
#include "wire/etcd_owners.h"
#include "wire/pb/pb.h"

/* A store in a temporary directory, and the requests of a test applied to it one by one. */
struct fixture {
    char dir[64];
    char path[96];
    struct db *db;
    struct mvcc *mvcc;
    struct lease_set *leases;
    struct alarm_set alarms;
    struct auth *auth;
    struct arena arena;
    struct apply_ctx x;
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    struct err e = {0};

    snprintf(f->dir, sizeof f->dir, "/tmp/test_apply.XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof f->path, "%s/db", f->dir);
    struct db_conf dc = {.path = f->path, .map_bytes = 1 << 28};
    assert_int_equal(db_open(&dc, &f->db, &e), 0);
    assert_int_equal(mvcc_open(f->db, &f->mvcc, &e), 0);
    f->leases = lease_set_new(2, (const uint64_t[2]){1, 2});
    f->auth = auth_new((const uint64_t[2]){1, 2});
    arena_init(&f->arena, 1 << 26);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    static const char *const names[] = {"db", "db-lock", "db-mark"};

    mvcc_free(f->mvcc);
    db_close(f->db);
    lease_set_free(f->leases);
    auth_free(f->auth);
    arena_deinit(&f->arena);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        char *p = xasprintf("%s/%s", f->dir, names[i]);
        unlink(p);
        free(p);
    }
    rmdir(f->dir);
    free(f);
    return 0;
}

static int apply(struct fixture *f, Steadpb__RaftRequest *req, ProtobufCMessage **ret)
{
    arena_reset(&f->arena);
    f->x = (struct apply_ctx){.mvcc = f->mvcc,
                              .leases = f->leases,
                              .alarms = &f->alarms,
                              .auth = f->auth,
                              .now_ns = 1,
                              .arena = &f->arena};
    return apply_request(&f->x, req, ret);
}

static int put(struct fixture *f, const char *key, const char *value, int64_t lease)
{
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;

    p.key = PB_BYTES(slice_str(key));
    p.value = PB_BYTES(slice_str(value));
    p.lease = lease;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_PUT;
    r.put = &p;
    return apply(f, &r, &resp);
}

static int grant(struct fixture *f, int64_t id, int64_t ttl)
{
    Etcdserverpb__LeaseGrantRequest g = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;

    g.id = id;
    g.ttl = ttl;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT;
    r.lease_grant = &g;
    return apply(f, &r, &resp);
}

static int revoke_lease(struct fixture *f, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest g = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;

    g.id = id;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_LEASE_REVOKE;
    r.lease_revoke = &g;
    return apply(f, &r, &resp);
}

static void a_put_is_one_revision_and_one_event(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(mvcc_revision(f->mvcc), 1);
    assert_int_equal(put(f, "a", "1", 0), 0);
    assert_int_equal(mvcc_revision(f->mvcc), 2);
    assert_int_equal(f->x.nevents, 1);
    assert_true(slice_eq_str(f->x.events[0].kv.key, "a"));
    assert_int_equal(f->x.events_rev, 2);
}

static void a_put_needs_its_lease(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(put(f, "a", "1", 77), ERR_LEASE_NOT_FOUND);
    assert_int_equal(mvcc_revision(f->mvcc), 1);
    assert_int_equal(grant(f, 77, 10), 0);
    assert_int_equal(grant(f, 77, 10), ERR_LEASE_EXISTS);
    assert_int_equal(put(f, "a", "1", 77), 0);
}

static void revoking_deletes_attached_keys_in_one_revision(void **state)
{
    struct fixture *f = *state;
    struct mvcc_kv kv;

    grant(f, 5, 10);
    put(f, "b", "1", 5);
    put(f, "a", "1", 5);
    put(f, "c", "1", 0);
    assert_int_equal(revoke_lease(f, 5), 0);
    assert_int_equal(mvcc_revision(f->mvcc), 5);
    assert_int_equal(f->x.nevents, 2);
    assert_true(slice_eq_str(f->x.events[0].kv.key, "a"));
    assert_true(f->x.events[1].is_delete);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("a"), 0, &kv), ERR_KEY_NOT_FOUND);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("c"), 0, &kv), 0);
    assert_int_equal(revoke_lease(f, 5), ERR_LEASE_NOT_FOUND);
}

static void a_put_without_lease_detaches(void **state)
{
    struct fixture *f = *state;
    struct mvcc_kv kv;

    grant(f, 5, 10);
    put(f, "a", "1", 5);
    put(f, "a", "2", 0);
    assert_int_equal(revoke_lease(f, 5), 0);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("a"), 0, &kv), 0);
    assert_int_equal(kv.lease, 0);
}

static void ignore_value_keeps_the_value_and_needs_the_key(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;
    struct mvcc_kv kv;

    p.key = PB_BYTES(SLICE_LIT("a"));
    p.ignore_value = true;
    p.lease = 9;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_PUT;
    r.put = &p;
    grant(f, 9, 10);
    assert_int_equal(apply(f, &r, &resp), ERR_KEY_NOT_FOUND);
    put(f, "a", "kept", 0);
    assert_int_equal(apply(f, &r, &resp), 0);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("a"), 0, &kv), 0);
    assert_true(slice_eq_str(kv.value, "kept"));
    assert_int_equal(kv.lease, 9);
    assert_int_equal(kv.version, 2);
}

/* Deletes of one transaction before a put that keeps its value. Only one without an end can take
 * its key: others are refused with the request. */
static void a_put_that_keeps_its_value_needs_it_after_the_deletes(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__DeleteRangeRequest d[2] = {ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT,
                                             ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT};
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[3], *list[] = {&ops[0], &ops[1], &ops[2]};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;
    struct mvcc_kv kv;

    put(f, "b", "kept", 0);
    put(f, "d", "gone", 0);
    for (size_t i = 0; i < ARRAY_LEN(ops); i++)
        etcdserverpb__request_op__init(&ops[i]);
    for (size_t i = 0; i < ARRAY_LEN(d); i++) {
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        ops[i].request_delete_range = &d[i];
        d[i].range_end = PB_BYTES(SLICE_LIT("\0"));
    }
    ops[2].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    ops[2].request_put = &p;
    p.key = PB_BYTES(SLICE_LIT("b"));
    p.ignore_value = true;
    txn.success = list;
    txn.n_success = ARRAY_LEN(list);
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_TXN;
    r.txn = &txn;
    d[0].key = PB_BYTES(SLICE_LIT("b"));
    d[1].key = PB_BYTES(SLICE_LIT("d"));
    assert_int_equal(apply(f, &r, &resp), ERR_KEY_NOT_FOUND);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("d"), 0, &kv), 0);
    d[0].key = PB_BYTES(SLICE_LIT("c"));
    assert_int_equal(apply(f, &r, &resp), 0);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("b"), 0, &kv), 0);
    assert_true(slice_eq_str(kv.value, "kept"));
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("d"), 0, &kv), ERR_KEY_NOT_FOUND);
}

/* if version(a) > 0 then put b else put c; nested: the compare sees the state before the
 * transaction. */
static void nested_compares_see_the_state_before(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__Compare cmp = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__Compare *cmps[] = {&cmp};
    Etcdserverpb__PutRequest pa = ETCDSERVERPB__PUT_REQUEST__INIT, pb = pa, pc = pa;
    Etcdserverpb__RequestOp oa = ETCDSERVERPB__REQUEST_OP__INIT, ob = oa, oc = oa, on = oa;
    Etcdserverpb__RequestOp *outer_ops[] = {&oa, &on}, *then[] = {&ob}, *els[] = {&oc};
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, outer = inner;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;
    struct mvcc_kv kv;

    cmp.key = PB_BYTES(SLICE_LIT("a"));
    cmp.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    cmp.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
    pa.key = PB_BYTES(SLICE_LIT("a"));
    pb.key = PB_BYTES(SLICE_LIT("b"));
    pc.key = PB_BYTES(SLICE_LIT("c"));
    oa.request_case = ob.request_case = oc.request_case =
        ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    oa.request_put = &pa;
    ob.request_put = &pb;
    oc.request_put = &pc;
    inner.compare = cmps;
    inner.n_compare = inner.n_success = inner.n_failure = 1;
    inner.success = then;
    inner.failure = els;
    on.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    on.request_txn = &inner;
    outer.success = outer_ops;
    outer.n_success = 2;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_TXN;
    r.txn = &outer;
    assert_int_equal(apply(f, &r, &resp), 0);
    Etcdserverpb__TxnResponse *out = (Etcdserverpb__TxnResponse *)resp;
    assert_true(out->succeeded);
    assert_false(out->responses[1]->response_txn->succeeded);
    assert_int_equal(out->header->revision, 2);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("c"), 0, &kv), 0);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("b"), 0, &kv), ERR_KEY_NOT_FOUND);
    assert_int_equal(apply(f, &r, &resp), 0);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("b"), 0, &kv), 0);
}

/* A range ahead of the store, then a put that lacks its lease: upstream looks at all puts first,
 * and at each for its key before its lease. */
static void what_puts_lack_is_told_before_wrong_ranges(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[] = {ETCDSERVERPB__REQUEST_OP__INIT, ETCDSERVERPB__REQUEST_OP__INIT,
                                     ETCDSERVERPB__REQUEST_OP__INIT};
    Etcdserverpb__RequestOp *outer_ops[] = {&ops[0], &ops[1]}, *inner_ops[] = {&ops[2]};
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, outer = inner;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;

    range.key = p.key = PB_BYTES(SLICE_LIT("a"));
    range.revision = 1000;
    p.lease = 5;
    ops[0].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    ops[0].request_range = &range;
    ops[1].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    ops[1].request_txn = &inner;
    ops[2].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    ops[2].request_put = &p;
    inner.success = inner_ops;
    inner.n_success = 1;
    outer.success = outer_ops;
    outer.n_success = 2;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_TXN;
    r.txn = &outer;
    assert_int_equal(apply(f, &r, &resp), ERR_LEASE_NOT_FOUND);
    p.ignore_value = true;
    assert_int_equal(apply(f, &r, &resp), ERR_KEY_NOT_FOUND);
    grant(f, 5, 10);
    p.ignore_value = false;
    assert_int_equal(apply(f, &r, &resp), ERR_FUTURE_REV);
    assert_int_equal(mvcc_revision(f->mvcc), 1);
}

/* Read at every start again: it must not need more memory than an answer. */
static void a_transaction_writes_however_much_it_reads(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[8], *list[8];
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    static char value[100000];
    ProtobufCMessage *resp;
    struct mvcc_kv kv;

    memset(value, 'v', sizeof value - 1);
    put(f, "a", value, 0);
    range.key = PB_BYTES(SLICE_LIT("a"));
    p.key = PB_BYTES(SLICE_LIT("b"));
    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        etcdserverpb__request_op__init(&ops[i]);
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        ops[i].request_range = &range;
        list[i] = &ops[i];
    }
    ops[7].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    ops[7].request_put = &p;
    txn.success = list;
    txn.n_success = ARRAY_LEN(list);
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_TXN;
    r.txn = &txn;
    arena_reset(&f->arena);
    f->x = (struct apply_ctx){.mvcc = f->mvcc,
                              .leases = f->leases,
                              .alarms = &f->alarms,
                              .auth = f->auth,
                              .arena = &f->arena,
                              .answer_max = 300000};
    assert_int_equal(apply_request(&f->x, &r, &resp), 0);
    assert_true(f->x.answer_too_large);
    assert_true(f->arena.used < 400000);
    assert_int_equal(mvcc_get(f->mvcc, SLICE_LIT("b"), 0, &kv), 0);
    assert_int_equal(apply(f, &r, &resp), 0);
    assert_false(f->x.answer_too_large);
}

/* Deletes every key and asks for the pairs. */
static ProtobufCMessage *delete_all(struct fixture *f, size_t answer_max)
{
    Etcdserverpb__DeleteRangeRequest d = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;

    d.key = d.range_end = PB_BYTES(SLICE_LIT("\0"));
    d.prev_kv = true;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE;
    r.delete_range = &d;
    arena_reset(&f->arena);
    f->x = (struct apply_ctx){.mvcc = f->mvcc,
                              .leases = f->leases,
                              .alarms = &f->alarms,
                              .auth = f->auth,
                              .arena = &f->arena,
                              .answer_max = answer_max};
    assert_int_equal(apply_request(&f->x, &r, &resp), 0);
    return resp;
}

static void a_delete_whose_pairs_are_too_many_for_an_answer_deletes_them(void **state)
{
    struct fixture *f = *state;
    char value[5001], key[12];

    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = 0;
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "%d", i);
        put(f, key, value, 0);
    }
    ProtobufCMessage *resp = delete_all(f, 300000);
    assert_true(f->x.answer_too_large);
    assert_int_equal(f->x.nevents, 100);
    assert_int_equal(((Etcdserverpb__DeleteRangeResponse *)resp)->deleted, 100);
    assert_int_equal(mvcc_key_count(f->mvcc), 0);
}

/* What the delete itself needs for each key is more than such a pair. */
static void a_delete_of_many_small_pairs_answers_with_them(void **state)
{
    struct fixture *f = *state;
    char key[12];

    for (int i = 0; i < 1000; i++) {
        snprintf(key, sizeof key, "%d", i);
        put(f, key, "v", 0);
    }
    ProtobufCMessage *resp = delete_all(f, 150000);
    assert_false(f->x.answer_too_large);
    assert_int_equal(((Etcdserverpb__DeleteRangeResponse *)resp)->n_prev_kvs, 1000);
}

static void a_delete_without_memory_is_refused_or_done(void **state)
{
    struct fixture *f = *state;
    Etcdserverpb__DeleteRangeRequest d = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Steadpb__RaftRequest r = STEADPB__RAFT_REQUEST__INIT;
    ProtobufCMessage *resp;
    size_t refused = 0, without_pairs = 0, max = f->arena.max;
    char key[12];

    d.key = d.range_end = PB_BYTES(SLICE_LIT("\0"));
    d.prev_kv = true;
    r.request_case = STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE;
    r.delete_range = &d;
    for (size_t bytes = 0; bytes < 16384; bytes += 16) {
        for (int i = 0; i < 10; i++) {
            snprintf(key, sizeof key, "%d", i);
            put(f, key, "v", 0);
        }
        arena_reset(&f->arena);
        f->arena.max = bytes;
        int e = apply(f, &r, &resp);
        f->arena.max = max;
        assert_true(e == 0 || e == ERR_LIMIT);
        assert_int_equal(mvcc_key_count(f->mvcc), e == 0 ? 0 : 10);
        refused += e != 0;
        without_pairs += e == 0 && f->x.answer_too_large;
    }
    assert_true(refused > 0 && without_pairs > 0);
    assert_false(f->x.answer_too_large);
}

static void a_standing_alarm_refuses_what_adds_data(void **state)
{
    struct fixture *f = *state;

    put(f, "a", "1", 0);
    alarm_raise(&f->alarms, 1, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    assert_int_equal(put(f, "a", "2", 0), ERR_NO_SPACE);
    assert_int_equal(grant(f, 1, 10), ERR_NO_SPACE);
    alarm_clear(&f->alarms, 1, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    alarm_raise(&f->alarms, 1, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
    assert_int_equal(put(f, "a", "2", 0), ERR_CORRUPT);
}

static void alarms_survive_their_stored_form(void **state)
{
    struct alarm_set a = {0}, b;
    uint8_t bytes[ALARM_ENCODED_MAX];

    assert_true(alarm_raise(&a, 42, ETCDSERVERPB__ALARM_TYPE__NOSPACE));
    assert_false(alarm_raise(&a, 42, ETCDSERVERPB__ALARM_TYPE__NOSPACE));
    assert_true(alarm_raise(&a, 43, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
    size_t n = alarm_encode(&a, bytes);
    assert_int_equal(alarm_decode(&b, slice_of(bytes, n)), 0);
    assert_int_equal(b.n, 2);
    assert_true(alarm_stands(&b, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
    assert_int_equal(alarm_decode(&b, slice_of(bytes, n - 1)), ERR_DATA_DAMAGED);
}

static int keep_nothing(void *ctx, enum auth_kind kind, struct slice name, struct slice record)
{
    return 0;
}

static void the_dry_run_includes_the_records_of_owners(void **state)
{
    struct fixture *f = *state;
    const struct auth_edit edit = {f->auth, keep_nothing};
    const struct slice role = SLICE_LIT(OWNERS_ROLE_PREFIX "workers");
    Authpb__Permission owned = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest d = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Steadpb__RaftHeader header = STEADPB__RAFT_HEADER__INIT;
    Steadpb__RaftRequest r[2] = {
        {.request_case = STEADPB__RAFT_REQUEST__REQUEST_PUT, .put = &p},
        {.request_case = STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE, .delete_range = &d}};

    owned.key = p.key = d.key = PB_BYTES(SLICE_LIT("k"));
    header.username = PB_BYTES(SLICE_LIT("workers.w"));
    assert_int_equal(grant(f, 7, 60) ?: put(f, OWNERS_PREFIX "k", "w", 7), 0);
    mvcc_tombstone_lease(f->mvcc, 7);
    assert_int_equal(auth_user_add(&edit, AUTH_ROOT, SLICE_LIT("hash"), NULL), 0);
    assert_int_equal(auth_user_grant(&edit, AUTH_ROOT, AUTH_ROOT) ?: auth_enable(&edit), 0);
    assert_int_equal(auth_role_add(&edit, role) ?: auth_role_grant(&edit, role, &owned), 0);
    for (size_t i = 0; i < ARRAY_LEN(r); i++) {
        assert_false(apply_takes_long(f->mvcc, f->auth, &r[i], 1));
        r[i].header = &header;
        assert_true(apply_takes_long(f->mvcc, f->auth, &r[i], 1));
    }
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(a_put_is_one_revision_and_one_event),
        T(a_put_needs_its_lease),
        T(revoking_deletes_attached_keys_in_one_revision),
        T(a_put_without_lease_detaches),
        T(ignore_value_keeps_the_value_and_needs_the_key),
        T(a_put_that_keeps_its_value_needs_it_after_the_deletes),
        T(nested_compares_see_the_state_before),
        T(what_puts_lack_is_told_before_wrong_ranges),
        T(a_transaction_writes_however_much_it_reads),
        T(a_delete_whose_pairs_are_too_many_for_an_answer_deletes_them),
        T(a_delete_of_many_small_pairs_answers_with_them),
        T(a_delete_without_memory_is_refused_or_done),
        T(a_standing_alarm_refuses_what_adds_data),
        T(the_dry_run_includes_the_records_of_owners),
        T(alarms_survive_their_stored_form),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
