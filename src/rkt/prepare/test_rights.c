#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (64 << 20)
#include "base/arena_testing.h"
#include "rkt/appc/types.h"
#include "rkt/prepare/compose.h"
#include "rkt/store/content.h"

#define LIST(...) ((const char *[]){__VA_ARGS__, NULL})

#define SET(items) "{\"set\":[" items "]}"

/* Every isolator there is. what: the right that it asks for; NULL: none. */
static const struct row {
    const char *name, *value, *what;
    struct app_flags flags; /* by which the user says the same himself */
} rows[] = {
    {"resource/cpu", "{\"limit\":\"64\"}", NULL},
    {"resource/memory", "{\"limit\":\"64G\"}", NULL},
    {"os/linux/cpu-shares", "1024", NULL},
    {"os/linux/cpu-shares", "1025", "processors at the cost of others", {.cpu_shares = "1025"}},
    {"os/linux/oom-score-adj", "0", NULL},
    {"os/linux/oom-score-adj", "-1", "memory at the cost of others", {.oom_score_adj = "-1"}},
    {"os/linux/no-new-privileges", "true", NULL},
    {"os/linux/no-new-privileges", "false", NULL},
    {"os/linux/capabilities-retain-set", SET("\"CAP_KILL\""), NULL},
    {"os/linux/capabilities-retain-set",
     SET("\"CAP_KILL\",\"CAP_SYS_ADMIN\""),
     "CAP_SYS_ADMIN",
     {.caps_retain = LIST("CAP_SYS_ADMIN")}},
    {"os/linux/capabilities-remove-set", SET("\"CAP_KILL\""), NULL},
    {"os/linux/seccomp-retain-set", SET("\"read\""), NULL},
    {"os/linux/seccomp-retain-set",
     SET("\"@appc.io/all\""),
     "every system call",
     {.seccomp = "mode=retain,@appc.io/all"}},
    {"os/linux/seccomp-remove-set", SET("\"read\""), NULL},
    {"os/unix/sysctl", "{\"net.ipv4.ip_forward\":\"1\"}", NULL}, /* the pod's own: see the engine */
};

/* Who has brought the image, and what it is built on. */
enum owner { ROOT, MEMBER, ROOT_ON_MEMBER, OWNERS };

static struct image image(struct arena *a, const struct row *row, enum owner owner)
{
    struct image img = {.key = "sha512-3a65", .is_aci = true, .by_root = owner != MEMBER};
    struct image *base = arena_alloc(a, sizeof(*base)), *self = arena_alloc(a, sizeof(*self));
    struct content *content = arena_alloc(a, sizeof(*content));
    const struct image **images = arena_alloc(a, 2 * sizeof(*images));
    struct err e = {0};
    struct json *text = json_fmt(
        a,
        "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"x/a\",\"labels\":[{"
        "\"name\":\"os\",\"value\":\"linux\"},{\"name\":\"arch\",\"value\":\"%s\"}],\"app\":{"
        "\"exec\":[\"/a\"],\"user\":\"0\",\"group\":\"0\",\"isolators\":[{\"name\":\"%s\","
        "\"value\":%s}]}}",
        ac_arch(), row->name, row->value);

    if (image_manifest_parse(a, text->text, &img.manifest, &e) < 0)
        fail_msg("%s", e.msg);
    *self = img;
    *base = (struct image){.manifest.name = "x/base", .by_root = owner == ROOT};
    images[0] = base;
    images[1] = self;
    *content = (struct content){.images = owner == MEMBER ? images + 1 : images,
                                .n = owner == MEMBER ? 1 : 2};
    img.content = content;
    return img;
}

/* The ways into a pod: run and prepare, with or without the user's own word; a pod manifest that
 * leaves the app to the image, or does not. */
enum way { PLAIN, FLAGS, MANIFEST, MANIFEST_WITH_APP, WAYS };

static int compose(struct arena *a, const struct row *row, enum owner owner, enum way way,
                   struct composed *ret, struct err *e)
{
    /* The second app of the pod, so that it is not only the first that is looked at. */
    const struct row harmless = {"resource/cpu", "{\"limit\":\"1\"}"};
    const struct image images[] = {image(a, &harmless, ROOT), image(a, row, owner)};
    const struct pod_flags flags = {0};
    const struct compose c = {.a = a, .flags = &flags, .e = e};
    struct app_wish wishes[] = {{.flags.name = "one"}, {0}};
    struct pod_app *apps = arena_alloc(a, 2 * sizeof(*apps)); /* the pod's, once it is composed */
    const struct pod_manifest m = {.version = "0.8.11", .apps = apps, .napps = 2};

    apps[0] = (struct pod_app){.name = "one", .image_id = "sha512-3a65"};
    apps[1] = (struct pod_app){.name = "two", .image_id = "sha512-3a65"};
    if (way == FLAGS)
        wishes[1].flags = row->flags;
    if (way == MANIFEST_WITH_APP)
        apps[1].app = images[1].manifest.app;
    return way <= FLAGS ? compose_wishes(&c, wishes, images, 2, ret)
                        : compose_manifest(&c, &m, images, ret);
}

/* What the engine is told of users who execute a setuid program. */
static void check_gain(struct arena *a, const struct row *row, enum owner owner, enum way way,
                       const struct ac_app *app)
{
    bool says = strcmp(row->name, "os/linux/no-new-privileges") == 0;
    bool refuses = says && strcmp(row->value, "true") == 0;
    bool may = way == MANIFEST_WITH_APP ? says && !refuses : owner == ROOT && !refuses;
    struct app_limits l;

    assert_int_equal(isolators_decode(a, app->isolators, app->nisolators, false, &l, NULL), 0);
    assert_int_equal(l.may_gain_privs, may);
    assert_int_equal(l.no_new_privs, refuses);
}

static void check(struct arena *a, const struct row *row, enum owner owner, enum way way)
{
    bool asked = row->what && way != FLAGS && way != MANIFEST_WITH_APP;
    struct composed c;
    struct err e = {0};
    int r = compose(a, row, owner, way, &c, &e);

    if (r != (asked && owner != ROOT ? -EPERM : 0))
        fail_msg("%s=%s, owner %d, way %d: %d, %s", row->name, row->value, owner, way, r, e.msg);
    if (r < 0) {
        assert_non_null(strstr(e.msg, row->what));
        assert_non_null(strstr(e.msg, owner == MEMBER ? "fetch it as root" : "fetch \"x/base\""));
        return;
    }
    assert_int_equal(c.rights.n, asked);
    if (asked)
        assert_non_null(strstr(c.rights.v[0].what, row->what));
    check_gain(a, row, owner, way, c.manifest.apps[1].app);
    assert_false(c.keep_filter[0]);
    assert_int_equal(c.keep_filter[1], owner != ROOT && way != MANIFEST_WITH_APP &&
                                           !(way == FLAGS && row->flags.seccomp));
}

static void only_roots_images_decide_about_rights(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        for (enum owner owner = 0; owner < OWNERS; owner++)
            for (enum way way = 0; way < WAYS; way++) {
                check(*state, &rows[i], owner, way);
                arena_reset(*state);
            }
}

/* So that a new isolator gets its row above. */
static void every_isolator_has_a_row(void **state)
{
    for (size_t i = 0; isolator_name(i); i++) {
        bool found = false;
        for (size_t k = 0; k < ARRAY_LEN(rows); k++)
            found |= strcmp(rows[k].name, isolator_name(i)) == 0;
        if (!found)
            fail_msg("may any image have %s?", isolator_name(i));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_roots_images_decide_about_rights, setup_arena,
                                        teardown_arena),
        cmocka_unit_test(every_isolator_has_a_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
