#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "vulcand/kube/translator_testing.h"

#define USERS "auth: dTp7U0hBfVc2cGg1TW01UHo4R2dpVUxiUGd6RzM3bWo5Zz0K"
#define NAME  "copy.a.66d65bfc545607fe"

static void guarded_ingress(const char *class)
{
    PUT(INGRESS, "a/i",
        "metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic, "
        "nginx.ingress.kubernetes.io/auth-secret: users}}, spec: {ingressClassName: %s, "
        "defaultBackend: {service: {name: one, port: {number: 80}}}}",
        class);
}

static int set_up_writer(void **state)
{
    return set_up_with(state, "c", NULL);
}

static int set_up_reader(void **state)
{
    return set_up_with(state, NULL, "c");
}

static void only_what_routes_use_is_copied(void **state)
{
    object(NAMESPACE, "/c", "metadata: {labels: {stead/copies: 'true'}}");
    object(SECRET, "a/users", "data: {" USERS ", password: eA==}");
    object(SECRET, "b/ca", "data: {tls.key: eA==}");
    guarded_ingress("theirs");
    object(GATEWAY, "a/g",
           "spec: {gatewayClassName: ours, listeners: [{name: l, port: 443, protocol: HTTPS, "
           "tls: {certificateRefs: [{namespace: b, name: ca}]}}]}");
    assert_false(has(world.writes, "namespaces/c/", ""));
    guarded_ingress("ours");
    expect_in(world.writes, "namespaces/c/secrets/" NAME, "auth:dTp7");
    assert_false(has(world.writes, NAME, "password"));
    object(SECRET, "c/" NAME, "data: {" USERS "}");
    assert_false(has(world.writes, "namespaces/c/", ""));
    object(SECRET, "a/users", "data: {auth: eA==}");
    expect_in(world.writes, NAME, "auth:eA==");
    object(INGRESS, "a/i", NULL);
    expect_in(world.writes, NAME, "{}");
}

static void only_copies_are_deleted_and_only_if_all_is_known(void **state)
{
    object(CONFIG_MAP, "c/kube-root-ca.crt", "data: {ca.crt: x}");
    object(SECRET, "a/users", "data: {" USERS "}");
    object(SECRET, "c/" NAME, "data: {" USERS "}");
    assert_false(has(world.writes, "namespaces/c/", ""));
    guarded_ingress("ours");
    object(NAMESPACE, "/c", "metadata: {labels: {stead/copies: 'false'}}");
    expect_in(world.writes, NAME, "{}");
    assert_false(has(world.writes, "configmaps", ""));
}

static void a_reader_is_closed_until_the_copy_comes_and_writes_nothing(void **state)
{
    assert_non_null(strstr(translator_collection(world.translator, SECRET).path, "/c/secrets"));
    guarded_ingress("ours");
    EXPECT("GET h /", "503");
    object(SECRET, "c/" NAME, "data: {" USERS "}");
    EXPECT("GET h /", "401");
    assert_false(has(world.writes, "", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_what_routes_use_is_copied, set_up_writer, tear_down),
        cmocka_unit_test_setup_teardown(only_copies_are_deleted_and_only_if_all_is_known,
                                        set_up_writer, tear_down),
        cmocka_unit_test_setup_teardown(a_reader_is_closed_until_the_copy_comes_and_writes_nothing,
                                        set_up_reader, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
