#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/err.h"
#include "etcd/proxy/namespace.h"

#include "rpc.pb-c.h"

#define S       SLICE_LIT
#define T(text) {(const uint8_t *)text, sizeof text - 1}

static void expect(ProtobufCBinaryData got, struct slice want)
{
    assert_true(slice_eq(pb_slice(got), want));
}

static void ranges_stay_within_the_namespace(void **state)
{
    static const struct {
        struct slice prefix, key, end, new_key, new_end;
    } cases[] = {
        {T("p/"), T("a"), T(""), T("p/a"), T("")},
        {T("p/"), T("a"), T("b"), T("p/a"), T("p/b")},
        {T("p/"), T("\0"), T("\0"), T("p/\0"), T("p0")},
        {T("p/"), T("a"), T("\0\0"), T("p/a"), T("p/\0\0")},
        {T("p\xff"), T("z"), T("\0"), T("p\xffz"), T("q")},
        {T("\xff\xff"), T("z"), T("\0"), T("\xff\xffz"), T("\0")},
    };
    struct arena a;

    arena_init(&a, 4096);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
        q.key = PB_BYTES(cases[i].key);
        q.range_end = PB_BYTES(cases[i].end);
        assert_int_equal(namespace_enter(cases[i].prefix, &q.base, &a), 0);
        expect(q.key, cases[i].new_key);
        expect(q.range_end, cases[i].new_end);
    }
    arena_deinit(&a);
}

static void transactions_are_entered_to_any_depth(void **state)
{
    Etcdserverpb__TxnRequest outer = ETCDSERVERPB__TXN_REQUEST__INIT, inner = outer;
    Etcdserverpb__RequestOp nest = ETCDSERVERPB__REQUEST_OP__INIT, write = nest;
    Etcdserverpb__RequestOp *nests = &nest, *writes = &write;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares = &compare;
    struct arena a;

    arena_init(&a, 4096);
    put.key = put.value = compare.key = PB_BYTES(S("k"));
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = &put;
    inner.n_compare = inner.n_success = outer.n_failure = 1;
    inner.compare = &compares;
    inner.success = &writes;
    nest.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nest.request_txn = &inner;
    outer.failure = &nests;
    assert_int_equal(namespace_enter(S("p/"), &outer.base, &a), 0);
    expect(put.key, S("p/k"));
    expect(put.value, S("k"));
    expect(compare.key, S("p/k"));
    put.key.len = 0;
    assert_int_equal(namespace_enter(S("p/"), &outer.base, &a), ERR_EMPTY_KEY);
    arena_deinit(&a);
}

static void a_lease_tells_only_of_keys_in_the_namespace(void **state)
{
    Etcdserverpb__LeaseTimeToLiveResponse m = ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    ProtobufCBinaryData keys[] = {PB_BYTES(S("p")), PB_BYTES(S("p/p/a")), PB_BYTES(S("q/b"))};

    m.keys = keys;
    m.n_keys = ARRAY_LEN(keys);
    namespace_leave(S("p/"), &m.base);
    assert_int_equal(m.n_keys, 1);
    expect(keys[0], S("p/a"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_stay_within_the_namespace),
        cmocka_unit_test(transactions_are_entered_to_any_depth),
        cmocka_unit_test(a_lease_tells_only_of_keys_in_the_namespace),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
