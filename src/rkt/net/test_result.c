#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena_testing.h"
#include "rkt/net/result.h"

static int decode(const char *text, struct cni_result *ret, struct err *e)
{
    struct json *v;

    assert_int_equal(json_parse(&arena, slice_str(text), &v, e), 0);
    return cni_result_decode(&arena, v, ret, e);
}

#define OLD                                                                                        \
    "{\"cniVersion\":\"0.2.0\",\"ip4\":{\"ip\":\"172.16.28.3/24\",\"gateway\":\"172.16.28.1\","    \
    "\"routes\":[{\"dst\":\"0.0.0.0/0\"}]},\"dns\":{\"nameservers\":[\"1.1.1.1\"]}}"
#define NEW(version, of_ip)                                                                        \
    "{\"cniVersion\":\"" version "\",\"interfaces\":[{\"name\":\"eth0\",\"mac\":\"5a:aa\","        \
    "\"sandbox\":\"/run/netns/p\"}],\"ips\":[{" of_ip "\"interface\":0,\"address\":"               \
    "\"172.16.28.4/24\",\"gateway\":\"172.16.28.1\"}],\"routes\":[{\"dst\":\"0.0.0.0/0\","         \
    "\"gw\":\"172.16.28.9\"}],\"dns\":{}}"

static void every_version_has_its_form(void **state)
{
    static const struct {
        enum cni_version version;
        const char *text;
    } cases[] = {
        {CNI_0_2_0, OLD},
        {CNI_0_3_1, NEW("0.3.1", "\"version\":\"4\",")},
        {CNI_0_4_0, NEW("0.4.0", "\"version\":\"4\",")},
        {CNI_1_0_0, NEW("1.0.0", "")},
    };
    struct cni_result r;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(decode(cases[i].text, &r, NULL), 0);
        struct slice text = json_text(&arena, cni_result_encode(&arena, cases[i].version, &r));
        assert_non_null(text.p);
        assert_string_equal((const char *)text.p, cases[i].text);
    }
}

static void one_version_reads_anothers(void **state)
{
    struct cni_result r;
    char text[CIDR_TEXT];

    assert_int_equal(decode(OLD, &r, NULL), 0);
    assert_int_equal(r.nips, 1);
    assert_int_equal(r.ips[0].iface, -1);
    assert_string_equal(cidr_text(&r.ips[0].address, text), "172.16.28.3/24");
    assert_int_equal(r.nroutes, 1);
    assert_string_equal(r.dns.servers[0], "1.1.1.1");
}

static void a_wrong_result_is_refused_with_what_is_wrong(void **state)
{
    static const char *const cases[][2] = {
        {"{\"ips\":[{\"address\":\"1.2.3.4\"}]}", "address \"1.2.3.4\" of the result"},
        {"{\"ip4\":{\"ip\":\"x/1\"}}", "address \"x/1\" of the result"},
        {"{\"ips\":[{\"address\":\"1.2.3.4/8\",\"gateway\":\"y\"}]}",
         "gateway \"y\" of the result"},
        {"{\"routes\":[{}]}", "route \"\" of the result"},
        {"{\"ips\":[{\"address\":\"1.2.3.4/8\",\"interface\":99}]}", "interface of an address"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct cni_result r;
        struct err e = {0};
        assert_int_equal(decode(cases[i][0], &r, &e), ERR_MALFORMED);
        assert_memory_equal(e.msg, cases[i][1], strlen(cases[i][1]));
    }
}

static void an_endless_result_is_refused(void **state)
{
    cleanup_buf struct buf b;
    struct cni_result r;

    buf_init(&b, 1 << 20);
    assert_int_equal(buf_append_str(&b, "{\"routes\":[{\"dst\":\"::/0\"}"), 0);
    for (size_t i = 0; i < RESULT_LIST_MAX; i++)
        assert_int_equal(buf_append_str(&b, ",{\"dst\":\"::/0\"}"), 0);
    assert_int_equal(buf_append_str(&b, "]}"), 0);
    assert_int_equal(decode(buf_cstr(&b), &r, NULL), ERR_MALFORMED);
}

static void versions_are_known_by_their_text(void **state)
{
    enum cni_version v;

    assert_int_equal(cni_version_parse(SLICE_EMPTY, &v), 0);
    assert_int_equal(v, CNI_0_1_0);
    assert_int_equal(cni_version_parse(SLICE_LIT("1.0.0"), &v), 0);
    assert_int_equal(v, CNI_1_0_0);
    assert_int_equal(cni_version_parse(SLICE_LIT("0.9.0"), &v), -EOPNOTSUPP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_version_has_its_form),
        cmocka_unit_test(one_version_reads_anothers),
        cmocka_unit_test(a_wrong_result_is_refused_with_what_is_wrong),
        cmocka_unit_test(an_endless_result_is_refused),
        cmocka_unit_test(versions_are_known_by_their_text),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
