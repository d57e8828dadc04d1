#include "base/arena_testing.h"
#include "kube/store.h"
#include "vip/services.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HAS(ip)  "},'status':{'loadBalancer':{'ingress':[{'ip':'" ip "'}]}"
#define ASKS(ip) ",'loadBalancerIP':'" ip "'"
#define DUAL     ",'ipFamilies':['IPv4','IPv6']"
#define RANGES   ",'loadBalancerSourceRanges':['192.0.2.0/24']"
#define OTHER    ",'loadBalancerClass':'other'"

/* This pool leaves 10.0.0.254, 10.0.1.2 and fd00::1 for Services. */
static struct vip_conf conf = {
    .addresses = {{AF_INET, {10, 0, 1, 1}}},
    .pool = {{{AF_INET, {10, 0, 0, 254}}, {AF_INET, {10, 0, 1, 2}}},
             {{AF_INET6, {0xfd}}, {AF_INET6, {0xfd, [15] = 1}}}},
    .naddresses = 1,
    .nranges = 2,
};

static void put_annotated(struct kube_store *store, size_t number, int version,
                          const char *annotations, const char *spec)
{
    cleanup_free char *text =
        xasprintf("{'metadata':{'namespace':'n','name':'s%zu','uid':'%03zu','resourceVersion':'%d',"
                  "'annotations':{%s}},'spec':{'type':'LoadBalancer'%s}}",
                  number, number, version, annotations, spec);
    struct json *object;

    for (char *quote; (quote = strchr(text, '\''));)
        *quote = '"';
    assert_int_equal(json_parse(&arena, slice_str(text), &object, NULL), 0);
    assert_int_equal(kube_store_ops.put(store, object, false, NULL), 0);
}

static void put(struct kube_store *store, size_t number, int version, const char *spec)
{
    put_annotated(store, number, version, "", spec);
}

/* In the expected text, = marks a write and ! a problem. Returns the next reservations. */
static struct json *expect(struct kube_store *store, const struct json *reserved, const char *text)
{
    cleanup_free struct assignment *v = services_assign(&conf, &store->objects.map, reserved);
    cleanup_buf struct buf out = {.max = 1024};
    char first[IP_TEXT], second[IP_TEXT];

    for (const struct assignment *as = v; as < v + store->objects.map.n; as++)
        buf_printf(&out, "[%s%s%s%s%s]", as->write ? "=" : "", ip_text(&as->wanted[0], first),
                   as->wanted[1].family ? " " : "", ip_text(&as->wanted[1], second),
                   as->problem ? "!" : "");
    assert_string_equal(buf_cstr(&out), text);
    return services_reservations(&arena, v, store->objects.map.n);
}

static void each_service_gets_what_is_free(void **state)
{
    static const struct {
        const char *specs[4], *outcome;
    } cases[] = {
        {{"", "", ""}, "[=10.0.0.254][=10.0.1.2][!]"},
        {{"", HAS("10.0.0.254")}, "[=10.0.1.2][10.0.0.254]"},
        {{"", ASKS("10.0.0.254")}, "[=10.0.1.2][=10.0.0.254]"},
        {{ASKS("10.0.1.2"), HAS("10.0.1.2")}, "[!][10.0.1.2]"},
        {{ASKS("10.0.1.1"), ASKS("nonsense"), ASKS("fd00::1")}, "[!][!][!]"},
        {{ASKS("10.0.1.2") HAS("10.0.0.254"), ""}, "[=10.0.1.2][!]"},
        {{ASKS("10.9.9.9") HAS("10.0.1.2")}, "[10.0.1.2!]"},
        {{HAS("10.0.1.2"), HAS("10.0.1.2")}, "[10.0.1.2][=10.0.0.254]"},
        {{HAS("10.9.9.9"), ASKS("10.0.1.2") HAS("10.9.9.8")}, "[!][=10.0.1.2]"},
        {{OTHER, OTHER HAS("10.0.0.254"), ""}, "[][][=10.0.1.2]"},
        {{DUAL, DUAL}, "[=10.0.0.254 fd00::1][=10.0.1.2]"},
        {{",'ipFamilies':['IPv6']", DUAL ",'ipFamilyPolicy':'RequireDualStack'"},
         "[=fd00::1][=10.0.0.254!]"},
        {{HAS("10.0.1.2'},{'ip':'fd00::1")}, "[=10.0.1.2]"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct kube_store store = {service_parse, free, &conf};
        for (size_t k = 0; cases[i].specs[k]; k++)
            put(&store, k, 1, cases[i].specs[k]);
        expect(&store, NULL, cases[i].outcome);
        kube_store_deinit(&store);
    }
}

static void ranges_only_in_the_annotation_get_no_new_address(void **state)
{
    static const struct {
        const char *spec, *outcome;
    } cases[] = {
        {"", "[!]"},
        {ASKS("10.0.1.2"), "[!]"},
        {HAS("10.0.1.2"), "[10.0.1.2!]"},
        {DUAL HAS("10.0.1.2"), "[10.0.1.2!]"},
        {RANGES, "[=10.0.0.254]"},
        {OTHER, "[]"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct kube_store store = {service_parse, free, &conf};
        put_annotated(&store, 0, 1,
                      "'service.beta.kubernetes.io/load-balancer-source-ranges':'192.0.2.0/24'",
                      cases[i].spec);
        expect(&store, NULL, cases[i].outcome);
        kube_store_deinit(&store);
    }
}

static void address_is_reserved_while_a_stalled_write_can_succeed(void **state)
{
    struct kube_store store = {service_parse, free, &conf};

    put(&store, 1, 1, "");
    const struct json *reserved = expect(&store, NULL, "[=10.0.0.254]");
    put(&store, 0, 2, ASKS("10.0.0.254"));
    for (int round = 0; round < 2; round++)
        reserved = expect(&store, reserved, "[!][=10.0.0.254]");
    put(&store, 1, 3, "");
    expect(&store, reserved, "[=10.0.0.254][=10.0.1.2]");
    kube_store_deinit(&store);
}

static void no_more_is_given_than_a_heartbeat_holds(void **state)
{
    struct vip_conf wide = {.pool = {{{AF_INET, {10}}, {AF_INET, {11}}}}, .nranges = 1};
    struct kube_store store = {service_parse, free, &wide};

    for (size_t i = 0; i <= SERVICE_ADDRESSES_MAX; i++)
        put(&store, i, 1, "");
    cleanup_free struct assignment *v = services_assign(&wide, &store.objects.map, NULL);
    assert_true(v[SERVICE_ADDRESSES_MAX - 1].write);
    assert_true(!v[SERVICE_ADDRESSES_MAX].write && v[SERVICE_ADDRESSES_MAX].problem);
    kube_store_deinit(&store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_service_gets_what_is_free),
        cmocka_unit_test(ranges_only_in_the_annotation_get_no_new_address),
        cmocka_unit_test(address_is_reserved_while_a_stalled_write_can_succeed),
        cmocka_unit_test(no_more_is_given_than_a_heartbeat_holds),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
