#include "rkt/fetch/reference.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HEX64  "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define DIGEST "sha256:" HEX64

static struct arena a;
static struct ref ref;
static struct err e;

static int parse(const char *text, bool is_file)
{
    arena_deinit(&a);
    arena_init(&a, 1 << 16);
    e = (struct err){0};
    return ref_parse(&a, text, is_file, &ref, &e);
}

static void same(const char *got, const char *want)
{
    assert_string_equal(got ? got : "(none)", want ? want : "(none)");
}

static void each_form_is_told_apart(void **state)
{
    static const struct {
        const char *text;
        bool is_file;
        enum ref_kind kind;
        const char *rest;
    } cases[] = {
        {"sha512-3a65", false, REF_KEY, "sha512-3a65"},
        {"file:///a/b.aci", false, REF_FILE, "/a/b.aci"},
        {"https://a.com/b.aci?x=1", false, REF_URL, "https://a.com/b.aci?x=1"},
        {"/a/b", false, REF_FILE, "/a/b"},
        {"busybox", true, REF_FILE, "busybox"},
        {"busybox", false, REF_NAME, "busybox"},
        {"a.com/b:1.0", false, REF_NAME, "a.com/b"},
        {"./b", false, REF_FILE, "./b"},
        {"../b:x", true, REF_FILE, "../b:x"},
        {"b.aci", false, REF_FILE, "b.aci"},
        {"docker://busybox", false, REF_DOCKER, "docker://busybox"},
        {"oci:/a/b", false, REF_OCI, "/a/b"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        if (parse(cases[i].text, cases[i].is_file) < 0)
            fail_msg("%s: %s", cases[i].text, e.msg);
        if (ref.kind != cases[i].kind)
            fail_msg("%s: kind %d", cases[i].text, ref.kind);
        same(ref.text, cases[i].rest);
    }
}

static void docker_references_are_completed(void **state)
{
    static const struct {
        const char *text, *registry, *repository, *tag, *digest;
    } cases[] = {
        {"docker://busybox", "registry-1.docker.io", "library/busybox", "latest", NULL},
        {"docker://docker.io/busybox:1", "registry-1.docker.io", "library/busybox", "1", NULL},
        {"docker://a/b", "registry-1.docker.io", "a/b", "latest", NULL},
        {"docker://[::1]:65535/b", "[::1]:65535", "b", "latest", NULL},
        {"docker://A-1.example./b", "A-1.example.", "b", "latest", NULL},
        {"docker://localhost/b", "localhost", "b", "latest", NULL},
        {"docker://127.0.0.1:5000/b__c/d-e:v1.2_3", "127.0.0.1:5000", "b__c/d-e", "v1.2_3", NULL},
        {"docker://quay.io/a/b@" DIGEST, "quay.io", "a/b", NULL, DIGEST},
        {"docker://quay.io/a/b:t@" DIGEST, "quay.io", "a/b", "t", DIGEST},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        if (parse(cases[i].text, false) < 0)
            fail_msg("%s: %s", cases[i].text, e.msg);
        same(ref.registry, cases[i].registry);
        same(ref.repository, cases[i].repository);
        same(ref.tag, cases[i].tag);
        same(ref.digest, cases[i].digest);
    }
}

static void names_get_this_machines_labels(void **state)
{
    assert_int_equal(parse("a.com/b:1.0,os=freebsd,channel=beta", false), 0);
    same(ac_pairs_get(&ref.labels, "version"), "1.0");
    same(ac_pairs_get(&ref.labels, "os"), "freebsd");
    same(ac_pairs_get(&ref.labels, "channel"), "beta");
    assert_non_null(ac_pairs_get(&ref.labels, "arch"));
    assert_int_equal(parse("a.com/b,channel=beta", false), 0);
    assert_null(ac_pairs_get(&ref.labels, "version"));
}

static void layouts_have_a_tag_after_the_last_slash(void **state)
{
    assert_int_equal(parse("oci:a:b/c", false), 0);
    same(ref.text, "a:b/c");
    same(ref.tag, NULL);
    assert_int_equal(parse("oci:a/b:1.0@" DIGEST, false), 0);
    same(ref.text, "a/b");
    same(ref.tag, "1.0");
    same(ref.digest, DIGEST);
}

static void mistakes_are_refused(void **state)
{
    static const char *const cases[] = {"",
                                        "sha512-",
                                        "sha512-x1",
                                        "https://a.com/b",
                                        "https:///b.aci",
                                        "https://u:p@a.com/b.aci",
                                        "ftp://a/b.aci",
                                        "docker://",
                                        "docker://A/b",
                                        "docker://a/../b",
                                        "docker://a//b",
                                        "docker://b:",
                                        "docker://b:-a",
                                        "docker://b@sha256:12",
                                        "docker://b@sha512:" HEX64,
                                        "docker://a/b_",
                                        "docker://a/b___c",
                                        "docker://a/b..c",
                                        "docker://h:1 /b",
                                        "docker://oci:/etc",
                                        "docker://h:0/b",
                                        "docker://h:65536/b",
                                        "docker://h:x/b",
                                        "docker://h:1:2/b",
                                        "docker://:1/b",
                                        "docker://../b",
                                        "docker://a..c/b",
                                        "docker://-a.c/b",
                                        "docker://[::1/b",
                                        "docker://[::1]x/b",
                                        "docker://[a.c]/b",
                                        "docker://::1/b",
                                        "oci:",
                                        "oci:a:",
                                        "oci:a@x",
                                        "Busybox",
                                        "a.com/b:",
                                        "a.com/b:1,x",
                                        "a.com/b:1,os=a,os=b",
                                        "a.com/b:1,name=x",
                                        "a\nb",
                                        "a.com//b"};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        if (parse(cases[i], false) == 0)
            fail_msg("taken: %s", cases[i]);
        assert_true(e.msg[0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_form_is_told_apart),
        cmocka_unit_test(docker_references_are_completed),
        cmocka_unit_test(names_get_this_machines_labels),
        cmocka_unit_test(layouts_have_a_tag_after_the_last_slash),
        cmocka_unit_test(mistakes_are_refused),
    };
    int r = cmocka_run_group_tests(tests, NULL, NULL);

    arena_deinit(&a);
    return r;
}
