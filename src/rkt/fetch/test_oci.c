#include "rkt/fetch/oci.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HEX64             "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define DIGEST            "\"digest\":\"sha256:" HEX64 "\""
#define OCI(x)            "application/vnd.oci.image." x ".v1"
#define CONFIG            "\"config\":{\"mediaType\":\"" OCI("config") "+json\"," DIGEST ",\"size\":10}"
#define LAYER(type, size) "{\"mediaType\":\"" type "\"," DIGEST ",\"size\":" size "}"
#define IMAGE(os, arch, rest)                                                                      \
    "{\"mediaType\":\"" OCI("manifest") "+json\"," DIGEST ",\"size\":9,\"platform\":{\"os\":\"" os \
                                        "\",\"architecture\":\"" arch "\"" rest "}}"

static struct arena a;
static struct oci_document doc;
static struct err e;

static int parse(const char *text, const char *type)
{
    e = (struct err){0};
    return oci_parse(&a, slice_str(text), type, &doc, &e);
}

static void manifests_are_read(void **state)
{
    assert_int_equal(parse("{\"schemaVersion\":2," CONFIG
                           ",\"layers\":[" LAYER(OCI("layer") ".tar+zstd", "5") "]}",
                           OCI("manifest") "+json; charset=utf-8"),
                     0);
    assert_false(doc.is_index);
    assert_int_equal(doc.nitems, 1);
    assert_int_equal(doc.items[0].size, 5);
    assert_string_equal(doc.config.digest, "sha256:" HEX64);
}

static void indexes_give_the_image_of_this_machine(void **state)
{
    const struct oci_descriptor *d;

    assert_int_equal(
        parse(
            "{\"schemaVersion\":2,\"manifests\":[" IMAGE(
                "linux", "arm",
                ",\"variant\":\"v6\"") "," IMAGE("linux", "arm",
                                                 ",\"variant\":\"v7\"") "," IMAGE("linux", "amd64",
                                                                                  "") "," IMAGE("un"
                                                                                                "kn"
                                                                                                "ow"
                                                                                                "n",
                                                                                                "un"
                                                                                                "kn"
                                                                                                "ow"
                                                                                                "n",
                                                                                                "") "]}",
            NULL),
        0);
    assert_true(doc.is_index);
    assert_int_equal(oci_choose(&doc, "linux", "amd64", NULL, &d, &e), 0);
    assert_ptr_equal(d, &doc.items[2]);
    assert_int_equal(oci_choose(&doc, "linux", "arm", "v7", &d, &e), 0);
    assert_ptr_equal(d, &doc.items[1]);
    assert_int_equal(oci_choose(&doc, "linux", "s390x", NULL, &d, &e), ERR_NOT_FOUND);
    assert_non_null(strstr(e.msg, "linux/s390x, only for: linux/arm, linux/arm, linux/amd64"));
}

static void the_best_variant_is_chosen_in_any_order(void **state)
{
    static const struct {
        const char *wanted, *better, *worse;
    } cases[] = {
        {NULL, "v1", "v4"}, {NULL, NULL, "v2"}, {NULL, "v2", "v3"}, {NULL, "v8", "v8.2"},
        {NULL, "v9", "x"},  {"v7", "v7", NULL}, {"v7", "v6", "v5"}, {"v6", "v5", "v7"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases) * 2; i++) {
        struct oci_descriptor items[2] = {{.os = "linux", .arch = "a"},
                                          {.os = "linux", .arch = "a"}};
        const struct oci_document index = {.is_index = true, .items = items, .nitems = 2};
        const struct oci_descriptor *chosen;
        items[i % 2].variant = cases[i / 2].better;
        items[1 - i % 2].variant = cases[i / 2].worse;
        assert_int_equal(oci_choose(&index, "linux", "a", cases[i / 2].wanted, &chosen, NULL), 0);
        assert_ptr_equal(chosen, &items[i % 2]);
    }
}

static void other_documents_are_refused(void **state)
{
    static const struct {
        const char *text, *type, *says;
    } cases[] = {
        {"{}", NULL, "schema 2"},
        {"[]", NULL, "schema 2"},
        {"{\"schemaVersion\":1,\"fsLayers\":[]}", NULL, "schema 2"},
        {"{\"schemaVersion\":2}", NULL, "either"},
        /* Could be read both ways. */
        {"{\"schemaVersion\":2,\"manifests\":[]," CONFIG ",\"layers\":[]}", NULL, "either"},
        {"{\"schemaVersion\":2," CONFIG ",\"layers\":[]}", OCI("index") "+json", "either"},
        {"{\"schemaVersion\":2,\"mediaType\":\"" OCI("index") "+json\",\"manifests\":[]}",
         OCI("manifest") "+json", "calls itself"},
        {"{\"schemaVersion\":2,\"config\":{\"mediaType\":\"application/"
         "vnd.cncf.helm.config.v1+json\"," DIGEST ",\"size\":1},\"layers\":[]}",
         NULL, "no image"},
        {"{\"schemaVersion\":2," CONFIG ",\"layers\":[" LAYER("text/html", "5") "]}", NULL,
         "layer 1 has a form"},
        {"{\"schemaVersion\":2," CONFIG ",\"layers\":[" LAYER(OCI("layer") ".tar", "-5") "]}", NULL,
         "a size of -5"},
        {"{\"schemaVersion\":2," CONFIG ",\"layers\":[{\"size\":1}]}", NULL, "digest"},
        {"{\"schemaVersion\":2," CONFIG ",\"layers\":{}}", NULL, "list"},
        {"{", NULL, "manifest"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(parse(cases[i].text, cases[i].type), ERR_MALFORMED);
        if (!strstr(e.msg, cases[i].says))
            fail_msg("'%s' does not say '%s'", e.msg, cases[i].says);
    }
}

static void each_layer_has_a_diff_id(void **state)
{
    struct layer layers[2] = {0};
    struct json *v;

    assert_int_equal(
        json_parse(&a, SLICE_LIT("{\"rootfs\":{\"diff_ids\":[\"sha256:" HEX64 "\"]}}"), &v, &e), 0);
    assert_int_equal(oci_diff_ids(v, layers, 1, &e), 0);
    assert_string_equal(layers[0].diff_id, "sha256:" HEX64);
    assert_int_equal(oci_diff_ids(v, layers, 2, &e), ERR_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(manifests_are_read),
        cmocka_unit_test(indexes_give_the_image_of_this_machine),
        cmocka_unit_test(the_best_variant_is_chosen_in_any_order),
        cmocka_unit_test(other_documents_are_refused),
        cmocka_unit_test(each_layer_has_a_diff_id),
    };
    arena_init(&a, 1 << 22);
    int r = cmocka_run_group_tests(tests, NULL, NULL);

    arena_deinit(&a);
    return r;
}
