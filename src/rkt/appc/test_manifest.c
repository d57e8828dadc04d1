#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (16 << 20)
#include "base/arena_testing.h"
#include "rkt/appc/manifest.h"

#define IMAGE_TEXT                                                                                 \
    "{\n\t\"acKind\": \"ImageManifest\",\n\t\"acVersion\": \"0.8.11\",\n\t\"name\": "              \
    "\"example.com/hello\",\n\t\"labels\": [\n\t\t{\n\t\t\t\"name\": \"os\",\n\t\t\t\"value\": "   \
    "\"linux\"\n\t\t}\n\t],\n\t\"app\": {\n\t\t\"exec\": [\n\t\t\t\"/bin/a \\u003c\"\n\t\t],\n"    \
    "\t\t\"user\": \"0\",\n\t\t\"group\": \"0\",\n\t\t\"ports\": [\n\t\t\t{\n\t\t\t\t\"name\": "   \
    "\"http\",\n\t\t\t\t\"protocol\": \"tcp\",\n\t\t\t\t\"port\": 80,\n\t\t\t\t\"count\": "        \
    "1,\n\t\t\t\t\"socketActivated\": false\n\t\t\t}\n\t\t]\n\t}\n}"

static void an_image_is_written_as_it_was_read(void **state)
{
    struct image_manifest m;
    struct err e = {0};

    if (image_manifest_parse(*state, SLICE_LIT(IMAGE_TEXT), &m, &e) < 0)
        fail_msg("%s", e.msg);
    assert_string_equal(m.name, "example.com/hello");
    assert_string_equal(m.app->exec[0], "/bin/a <");
    assert_string_equal(ac_pairs_get(&m.labels, "os"), "linux");
    assert_int_equal(m.app->ports[0].port, 80);
    struct slice text = image_manifest_text(*state, &m, true);
    assert_string_equal((const char *)text.p, IMAGE_TEXT);
}

static void a_pod_has_its_members_in_upstreams_order(void **state)
{
    static const char text[] =
        "{\"acVersion\":\"1.30.0\",\"acKind\":\"PodManifest\",\"apps\":[{\"name\":\"a\",\"image\":{"
        "\"name\":\"x/"
        "a\",\"id\":\"sha512-3a65\",\"labels\":[{\"name\":\"version\",\"value\":\"1\"}]"
        "},\"app\":{\"exec\":[\"/a\"],\"eventHandlers\":[{\"name\":\"pre-start\",\"exec\":[\"/b\"]}"
        "],\"user\":\"0\",\"group\":\"0\",\"supplementaryGIDs\":[1,2],\"workingDirectory\":\"/w\","
        "\"environment\":[{\"name\":\"A\",\"value\":\"b\"}],\"mountPoints\":[{\"name\":\"d\","
        "\"path\":\"/d\",\"readOnly\":true}],\"isolators\":[{\"name\":\"resource/cpu\",\"value\":{"
        "\"limit\":\"1\"}}],\"userLabels\":{\"k\":\"v\"}},\"readOnlyRootFS\":true,\"mounts\":[{"
        "\"volume\":\"v\",\"path\":\"/d\"}]}],\"volumes\":[{\"name\":\"v\",\"kind\":\"host\","
        "\"source\":\"/"
        "s\",\"readOnly\":true,\"recursive\":false},{\"name\":\"w\",\"kind\":\"empty\""
        ",\"mode\":\"0700\",\"uid\":0,\"gid\":5}],\"isolators\":null,\"annotations\":[{\"name\":"
        "\"x\",\"value\":\"\"}],\"ports\":[{\"name\":\"http\",\"hostPort\":8080,\"podPort\":{"
        "\"name\":\"http\",\"protocol\":\"tcp\",\"port\":80,\"count\":1,\"socketActivated\":false}}"
        "]}";
    struct pod_manifest m;
    struct err e = {0};

    if (pod_manifest_parse(*state, SLICE_LIT(text), &m, &e) < 0)
        fail_msg("%s", e.msg);
    assert_int_equal(m.volumes[1].mode, 0700);
    assert_string_equal(m.apps[0].image_id, "sha512-3a65");
    assert_string_equal((const char *)pod_manifest_text(*state, &m, false).p, text);
}

static void an_empty_pod_has_nulls_where_upstream_has(void **state)
{
    const struct pod_manifest m = {.version = "1.30.0"};

    assert_string_equal((const char *)pod_manifest_text(*state, &m, false).p,
                        "{\"acVersion\":\"1.30.0\",\"acKind\":\"PodManifest\",\"apps\":[],"
                        "\"volumes\":null,\"isolators\":null,\"annotations\":null,\"ports\":[]}");
}

#define HEAD "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"a\""
#define APP  HEAD ",\"app\":{\"exec\":[\"/a\"],\"user\":\"0\",\"group\":\"0\","

static void what_is_wrong_is_named_with_its_place(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"[]", "expected an object, found a list"},
        {"{}", "acKind: is missing"},
        {"{\"acKind\":\"PodManifest\"}",
         "acKind: expected \"ImageManifest\", found \"PodManifest\""},
        {HEAD ",\"labels\":[{\"name\":\"a\"},{\"name\":\"a\"}]}",
         "labels: \"a\" is there more than once"},
        {HEAD ",\"labels\":[{\"name\":\"name\"}]}",
         "labels: expected no label called \"name\": it is a member of its own"},
        {HEAD ",\"labels\":[{\"name\":\"os\",\"value\":\"plan9\"}]}",
         "labels: expected os to be linux, freebsd or darwin"},
        {HEAD ",\"app\":{\"exec\":[\"/a\",3]}}", "app.exec[1]: expected a string, found a number"},
        {HEAD ",\"app\":{\"exec\":[\"a\\u0000b\"]}}", "app.exec[0]: has a NUL character in it"},
        {HEAD ",\"app\":{\"exec\":[\"/a\"],\"user\":\"0\"}}", "app.group: is missing"},
        {APP "\"workingDirectory\":\"x\"}}",
         "app.workingDirectory: expected an absolute path, found \"x\""},
        {APP "\"ports\":[{\"name\":\"a\",\"protocol\":\"tcp\",\"port\":65536}]}}",
         "app.ports[0].port: expected a whole number from 1 to 65535"},
        {APP "\"ports\":[{\"name\":\"a\",\"protocol\":\"tcp\",\"port\":65535,\"count\":2}]}}",
         "app.ports[0]: 2 ports from 65535 on go past 65535"},
        {APP "\"eventHandlers\":[{\"name\":\"pre-start\",\"exec\":[\"a\"]},{\"name\":\"pre-start\","
             "\"exec\":[\"a\"]}]}}",
         "app.eventHandlers[1].name: only one handler of each name is allowed"},
    };
    struct image_manifest m;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        assert_int_equal(image_manifest_parse(*state, slice_str(cases[i].text), &m, &e),
                         ERR_MALFORMED);
        assert_string_equal(e.msg, cases[i].error);
    }
}

static void what_appc_lets_through_is_read(void **state)
{
    static const struct {
        const char *text, *written;
    } cases[] = {
        {APP "\"workingDirectory\":\"\"}}", "\"group\":\"0\"}"},
        {APP "\"WorkingDirectory\":\"/w\"}}", "\"workingDirectory\":\"/w\""},
        {APP "\"mountPoints\":[{\"name\":\"a\",\"path\":\"d\",\"readonly\":true}]}}",
         "\"path\":\"d\",\"readOnly\":true"},
        {APP
         "\"mountPoints\":[{\"name\":\"a\",\"path\":\"/d\"},{\"name\":\"a\",\"path\":\"/e\"}]}}",
         "\"/e\""},
        {APP "\"ports\":[{\"name\":\"a\",\"port\":1}]}}", "\"protocol\":\"tcp\""},
        {APP "\"ports\":[{\"name\":\"a\",\"port\":1},{\"name\":\"a\",\"protocol\":\"http\","
             "\"port\":2}]}}",
         "\"protocol\":\"http\""},
        {APP "\"environment\":[{\"Name\":\"A\",\"value\":null}]}}",
         "{\"name\":\"A\",\"value\":\"\"}"},
        {APP "\"eventHandlers\":[{\"name\":\"pre-start\",\"exec\":[]}]}}", "[\"/a\"],\"user\""},
        {HEAD ",\"pathWhitelist\":[\"b\"]}", "[\"b\"]"},
    };
    struct image_manifest m;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        if (image_manifest_parse(*state, slice_str(cases[i].text), &m, &e) < 0)
            fail_msg("%s", e.msg);
        const char *text = (const char *)image_manifest_text(*state, &m, false).p;
        if (!strstr(text, cases[i].written))
            fail_msg("%s", text);
    }
}

static void endless_lists_are_refused(void **state)
{
    cleanup_buf struct buf text;
    struct image_manifest m;
    struct err e = {0};

    buf_init(&text, MANIFEST_MAX);
    buf_append_str(&text, HEAD ",\"labels\":[{}");
    for (int i = 0; i < 70000; i++)
        buf_append_str(&text, ",{}");
    buf_append_str(&text, "]}");
    assert_int_equal(image_manifest_parse(*state, buf_slice(&text), &m, &e), ERR_MALFORMED);
    assert_string_equal(e.msg, "labels: 70001 items, at most 65536 are allowed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_image_is_written_as_it_was_read, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(a_pod_has_its_members_in_upstreams_order, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(an_empty_pod_has_nulls_where_upstream_has, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(what_is_wrong_is_named_with_its_place, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(what_appc_lets_through_is_read, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(endless_lists_are_refused, setup_arena, teardown_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
