#include "rkt/cri/image/image_catalog.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "rkt/appc/docker.h"
#include "rkt/cri/image/image_name.h"

#define TIMES4(x) x x x x
#define SHA(x)    "sha256:" TIMES4(TIMES4(TIMES4(x)))
#define HUB       "docker.io/library/"

static struct arena a;

static void same(const char *got, const char *want)
{
    assert_string_equal(got ?: "(none)", want ?: "(none)");
}

static void names_are_normalized(void **state)
{
    static const char *const cases[][2] = {
        {"busybox", HUB "busybox:latest"},
        {"index.docker.io/busybox:1", HUB "busybox:1"},
        {"a/b", "docker.io/a/b:latest"},
        {"localhost/b", "localhost/b:latest"},
        {"[::1]:5000/a/b:1", "[::1]:5000/a/b:1"},
        {"quay.io/b:1@" SHA("a"), "quay.io/b@" SHA("a")},
        {"", NULL},
        {"Busybox", NULL},
        {"b@sha256:ab", NULL},
        {"/etc/image.aci", NULL},
        {"https://quay.io/b", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct image_name name;
        same(image_name_parse(cases[i][0], &name, NULL) == 0 ? name.full : NULL, cases[i][1]);
    }
}

static void only_loopback_is_loopback(void **state)
{
    static const char *const yes[] = {"localhost", "127.1.2.3:5000", "[::1]:1",
                                      "http://localhost:1/t?a@b"};
    static const char *const no[] = {
        "",      "localhost.example.com",           "127.0.0.1.example.com",       "192.0.2.1",
        "[::2]", "http://localhost:1@example.com/", "http://example.com/localhost"};

    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        assert_true(registry_is_loopback(yes[i]));
    for (size_t i = 0; i < ARRAY_LEN(no); i++)
        assert_false(registry_is_loopback(no[i]));
}

static void mirrors_are_read(void **state)
{
    static const char *const bad[] = {"",
                                      "a",
                                      "=https://m",
                                      "a=",
                                      "a=m",
                                      "a=ftp://m",
                                      "a=https://",
                                      "*=https://m",
                                      "https://a=https://m",
                                      "a=https://m?x",
                                      "a=https://u:hunter2@m"};
    struct mirror m;
    struct err e;

    assert_int_equal(mirror_parse("docker.io=http://m:1/cache/", &m, NULL), 0);
    assert_true(registry_same(m.registry, DOCKER_HUB));
    same(m.url, "http://m:1/cache");
    assert_int_equal(mirror_parse("a:1=https://m", &m, NULL), 0);
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        assert_int_equal(mirror_parse(bad[i], &m, &e), ERR_CONFIG);
        assert_null(strstr(e.msg, "hunter2"));
    }
}

static void secrets_go_to_their_server_only(void **state)
{
    static const struct {
        const char *server, *mirror;
        bool sent;
    } cases[] = {
        {"", NULL, true},
        {"https://index.docker.io/v1/", NULL, true},
        {"quay.io", NULL, false},
        {DOCKER_HUB ":1", NULL, false},
        {"", "https://m/x", false},
        {"docker.io", "https://m/x", false},
        {"m", "https://m/x", true},
        {"m", NULL, false},
        {"", "https://" DOCKER_HUB ":443/v2", true},
        {"", "https://" DOCKER_HUB ".m/v2", false},
    };
    Cri__AuthConfig secret = CRI__AUTH_CONFIG__INIT;

    secret.auth = pb_text("dTpwOnE="); /* u:p:q */
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct registry_endpoint at = {.mirror = cases[i].mirror};
        secret.server_address = pb_text(cases[i].server);
        assert_int_equal(pull_secret_apply(&a, &secret, DOCKER_HUB, &at, NULL), 0);
        same(at.auth ? at.auth->password : NULL, cases[i].sent ? "p:q" : NULL);
    }
}

/* The image's configuration has the digest id, and its manifest SHA("f"). */
static struct image record(const char *name, const char *tag, const char *id, uint64_t import_ns)
{
    const struct docker_source from = {name, "registry", "repository", tag, id, SHA("f")};
    struct image image = {.by_root = true, .import_ns = import_ns};

    assert_int_equal(docker_to_manifest(&a, slice_str("{}"), &from, &image.manifest, NULL), 0);
    return image;
}

static void records_become_images(void **state)
{
    struct image records[] = {
        record("x:1", "1", SHA("b"), 9),
        record("docker.io/x:1", "1", SHA("a"), 1),
        record("y", "2", SHA("b"), 2),
        record("dir", "quay.io/z:3", SHA("b"), 3),
        record("w:1@" SHA("e"), "1", SHA("a"), 4),
        record("y:2", "2", SHA("a"), 5),
        record("x:1", "1", SHA("c"), 10),
        record("x:1", "1", SHA("d"), 11),
    };
    static const char *const cases[][2] = {
        {"x:1", SHA("b")},
        {HUB "y:2", SHA("b")},
        {"quay.io/z:3", SHA("b")},
        {"w:1", NULL},
        {"w@" SHA("e"), SHA("a")},
        {"quay.io/z@" SHA("f"), SHA("b")},
        {SHA("a"), SHA("a")},
        {"aaaaaaaaaaaa", SHA("a")},
        {"sha256:bbbbbbbbbbbb", SHA("b")},
        {"aaaaaaaaaaa", NULL},
        {SHA("c"), NULL},
        {SHA("d"), NULL},
        {"", NULL},
        {"x", NULL},
    };
    struct catalog c;

    records[5].untagged = true;
    records[6].by_root = false;
    records[7].is_aci = true;
    catalog_init(&c, &a);
    for (size_t i = 0; i < ARRAY_LEN(records); i++)
        assert_int_equal(catalog_add(&c, &records[i], NULL), 0);
    assert_int_equal(catalog_finish(&c), 0);
    assert_int_equal(c.list.n_images, 2);
    assert_int_equal(c.list.images[0]->n_repo_tags, 0);
    assert_int_equal(c.list.images[1]->n_repo_tags, 3);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const Cri__Image *image = catalog_find(&c.list, cases[i][0]);
        same(image ? image->id : NULL, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_normalized),  cmocka_unit_test(only_loopback_is_loopback),
        cmocka_unit_test(mirrors_are_read),      cmocka_unit_test(secrets_go_to_their_server_only),
        cmocka_unit_test(records_become_images),
    };
    arena_init(&a, 1 << 20);
    int r = cmocka_run_group_tests(tests, NULL, NULL);

    arena_deinit(&a);
    return r;
}
