#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/engine_testing.h"
#include "vault/engine/kv.h"

static struct rig *g;
static struct mount mount;

static struct rig *new_rig(const struct engine *engine)
{
    struct rig *r = rig_new(engine);

    r->vault.conf.default_ttl_s = r->vault.conf.max_ttl_s = SYSTEM_TTL_S;
    return r;
}

static int set_up_1(void **state)
{
    g = new_rig(&kv1_engine);
    return 0;
}

static int set_up_2(void **state)
{
    g = new_rig(&kv2_engine);
    return 0;
}

static int tear_down(void **state)
{
    rig_free(g);
    return 0;
}

/* The answer's data, or a member of it, as text. */
static void data_is(const char *path, const char *text)
{
    const struct json *v = g->rq.resp.data;
    cleanup_free char *names = xstrdup(path);
    char *rest = names, *name;

    while ((name = strsep(&rest, "/")) && *name)
        v = json_get(v, name);
    assert_non_null(v);
    cleanup_free char *got = text_of(json_text(&g->arena, v));
    assert_string_equal(got, text);
}

static void put(const char *path, const char *body)
{
    rig_does(g, 200, OP_UPDATE, path, body);
}

static void seconds_pass(uint64_t s)
{
    g->time.wall_ns += s * NS_PER_S;
}

/* --- version 1 ---------------------------------------------------------------------------- */

static void version_1_keeps_what_was_written(void **state)
{
    static const char secret[] =
        "{\"n\":123456789012345678901234567890,\"f\":1.50,\"o\":{\"a\":[null,true]},\"u\":\"\xc3"
        "\xa4\"}";

    rig_does(g, 404, OP_READ, "a/b", NULL);
    rig_does(g, 204, OP_UPDATE, "a/b", secret);
    rig_does(g, 200, OP_READ, "a/b", NULL);
    data_is("", secret);
    assert_int_equal(g->rq.resp.lease_duration_s, 2764800);
    assert_false(g->rq.resp.renewable);
    rig_refuses(g, 400, "missing data fields", OP_UPDATE, "a/b", "{}");
    rig_refuses(g, 400, "missing data fields", OP_UPDATE, "a/b", NULL);
    rig_does(g, 204, OP_DELETE, "a/b", NULL);
    rig_does(g, 204, OP_DELETE, "a/b", NULL);
    rig_does(g, 404, OP_READ, "a/b", NULL);
}

static void version_1_lists_names_and_directories(void **state)
{
    rig_does(g, 404, OP_LIST, "", NULL);
    rig_does(g, 204, OP_UPDATE, "b", "{\"x\":1}");
    rig_does(g, 204, OP_UPDATE, "a/b", "{\"x\":1}");
    rig_does(g, 204, OP_UPDATE, "a", "{\"x\":1}");
    rig_does(g, 204, OP_UPDATE, "a/c/d", "{\"x\":1}");
    rig_does(g, 200, OP_LIST, "", NULL);
    data_is("keys", "[\"a\",\"a/\",\"b\"]");
    rig_does(g, 200, OP_LIST, "a/", NULL);
    data_is("keys", "[\"b\",\"c/\"]");
    rig_does(g, 404, OP_LIST, "b/", NULL);
}

static void version_1_tells_creates_from_updates(void **state)
{
    rig_does(g, 204, OP_UPDATE, "a", "{\"x\":1}");
    assert_int_equal(g->rq.op, OP_CREATE);
    rig_does(g, 204, OP_UPDATE, "a", "{\"x\":2}");
    assert_int_equal(g->rq.op, OP_UPDATE);
}

static void a_secrets_ttl_is_its_lease_duration(void **state)
{
    static const struct {
        const char *secret;
        int64_t s;
    } cases[] = {
        {"{\"ttl\":\"1h\"}", 3600},
        {"{\"lease\":\"2m\"}", 120},
        {"{\"ttl\":30}", 30},
        {"{\"ttl\":\"30\"}", 30},
        {"{\"t\\u0074l\":\"30\"}", 30},
        {"{\"a\":{\"ttl\":\"1h\"}}", 2764800},
        {"{\"ttl\":\"soon\"}", 2764800},
        {"{\"ttl\":-5}", 2764800},
        {"{\"ttl\":{}}", 2764800},
        {"{\"ttl\":\"soon\",\"lease\":\"1m\"}", 60},
        {"{\"x\":\"\\\"ttl\\\"\"}", 2764800},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        rig_does(g, 204, OP_UPDATE, "t", cases[i].secret);
        rig_does(g, 200, OP_READ, "t", NULL);
        assert_int_equal(g->rq.resp.lease_duration_s, cases[i].s);
        assert_null(g->rq.resp.secret);
    }
}

/* --- version 2: data ------------------------------------------------------------------------ */

static void version_2_keeps_versions(void **state)
{
    rig_does(g, 404, OP_READ, "data/a", NULL);
    put("data/a", "{\"data\":{\"x\":1e2}}");
    data_is("", "{\"created_time\":\"2023-07-22T04:26:40Z\",\"custom_metadata\":null,"
                "\"deletion_time\":\"\",\"destroyed\":false,\"version\":1}");
    assert_int_equal(g->rq.op, OP_CREATE);
    put("data/a", "{\"data\":{\"x\":2}}");
    assert_int_equal(g->rq.op, OP_UPDATE);
    rig_does(g, 200, OP_READ, "data/a", NULL);
    data_is("data", "{\"x\":2}");
    data_is("metadata/version", "2");
    rig_does(g, 200, OP_READ, "data/a", "{\"version\":\"1\"}");
    data_is("data", "{\"x\":1e2}");
    rig_does(g, 404, OP_READ, "data/a", "{\"version\":3}");
    assert_null(g->rq.resp.data);
    rig_refuses(g, 400, "no data provided", OP_UPDATE, "data/a", "{\"x\":1}");
    put("data/e", "{\"data\":{}}");
    rig_does(g, 200, OP_READ, "data/e", NULL);
    data_is("data", "{}");
}

static void check_and_set_means_the_current_version(void **state)
{
    static const char mismatch[] = "check-and-set parameter did not match the current version",
                      bad[] = "error parsing check-and-set parameter";
    static const struct {
        const char *cas, *error;
    } cases[] = {
        {"1", mismatch},   {"\"\"", bad},   {"\"abc\"", bad}, {"\"0x\"", bad},
        {"\"1abc\"", bad}, {"true", bad},   {"[0]", bad},     {"{}", bad},
        {"0.5", bad},      {"\" 0\"", bad}, {"-1", mismatch}, {"99999999999999999999", bad},
        {"\"0\"", NULL},   {"0", mismatch}, {"\"1\"", NULL},  {"2.0", NULL},
        {"null", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *body =
            xasprintf("{\"data\":{\"x\":1},\"options\":{\"cas\":%s}}", cases[i].cas);
        if (cases[i].error)
            rig_refuses(g, 400, cases[i].error, OP_UPDATE, "data/a", body);
        else
            put("data/a", body);
    }
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    data_is("current_version", "4");
}

static void check_and_set_may_be_required(void **state)
{
    static const char required[] = "check-and-set parameter required for this call";

    rig_does(g, 204, OP_UPDATE, "metadata/a", "{\"cas_required\":true}");
    rig_refuses(g, 400, required, OP_UPDATE, "data/a", "{\"data\":{}}");
    put("data/a", "{\"data\":{},\"options\":{\"cas\":0}}");
    rig_refuses(g, 400, required, OP_PATCH, "data/a", "{\"data\":{}}");
    rig_does(g, 204, OP_UPDATE, "config", "{\"cas_required\":true}");
    rig_refuses(g, 400, required, OP_UPDATE, "data/b", "{\"data\":{}}");
}

static void a_deleted_version_is_a_404_that_says_so(void **state)
{
    put("data/a", "{\"data\":{\"x\":1}}");
    seconds_pass(5);
    rig_does(g, 204, OP_DELETE, "data/a", NULL);
    rig_does(g, 404, OP_READ, "data/a", NULL);
    data_is("", "{\"metadata\":{\"created_time\":\"2023-07-22T04:26:40Z\",\"custom_metadata\":null,"
                "\"deletion_time\":\"2023-07-22T04:26:45Z\",\"destroyed\":false,\"version\":1},"
                "\"data\":null}");
    rig_does(g, 404, OP_READ, "subkeys/a", NULL);
    data_is("subkeys", "null");
    rig_does(g, 204, OP_UPDATE, "undelete/a", "{\"versions\":[1]}");
    rig_does(g, 200, OP_READ, "data/a", NULL);
    data_is("data", "{\"x\":1}");
    data_is("metadata/deletion_time", "\"\"");
    rig_does(g, 204, OP_DELETE, "data/nothing", NULL);
}

static void versions_are_deleted_and_destroyed_by_number(void **state)
{
    static const char *const texts[] = {"{\"versions\":[\"abc\"]}", "{\"versions\":[0]}",
                                        "{\"versions\":[-1]}", "{\"versions\":\"1,2x\"}",
                                        "{\"versions\":[1.5]}"};
    static const char *const paths[] = {"delete/a", "undelete/a", "destroy/a"};

    for (int i = 0; i < 3; i++)
        put("data/a", "{\"data\":{\"x\":1}}");
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        rig_refuses(g, 400, "No version number provided", OP_UPDATE, paths[i], "{}");
        rig_refuses(g, 400, "No version number provided", OP_UPDATE, paths[i], "{\"versions\":[]}");
        for (size_t k = 0; k < ARRAY_LEN(texts); k++)
            rig_refuses(g, 400, "versions: expected whole numbers above zero", OP_UPDATE, paths[i],
                        texts[k]);
    }
    rig_does(g, 204, OP_UPDATE, "delete/a", "{\"versions\":\"1, 9\"}");
    rig_does(g, 204, OP_UPDATE, "destroy/a", "{\"versions\":[\"2\"]}");
    rig_does(g, 404, OP_READ, "data/a", "{\"version\":1}");
    rig_does(g, 404, OP_READ, "data/a", "{\"version\":2}");
    data_is("metadata/destroyed", "true");
    rig_does(g, 204, OP_UPDATE, "undelete/a", "{\"versions\":[1,2]}");
    rig_does(g, 200, OP_READ, "data/a", "{\"version\":1}");
    rig_does(g, 404, OP_READ, "data/a", "{\"version\":2}");
    rig_does(g, 200, OP_READ, "data/a", NULL);
    rig_does(g, 204, OP_UPDATE, "destroy/nothing", "{\"versions\":[1]}");
}

static void a_patch_merges(void **state)
{
    static const struct {
        const char *was, *patch, *is; /* RFC 7396, appendix A, of objects */
    } cases[] = {
        {"{\"a\":\"b\"}", "{\"a\":\"c\"}", "{\"a\":\"c\"}"},
        {"{\"a\":\"b\"}", "{\"b\":\"c\"}", "{\"a\":\"b\",\"b\":\"c\"}"},
        {"{\"a\":\"b\"}", "{\"a\":null}", "{}"},
        {"{\"a\":\"b\",\"b\":\"c\"}", "{\"a\":null}", "{\"b\":\"c\"}"},
        {"{\"a\":[\"b\"]}", "{\"a\":\"c\"}", "{\"a\":\"c\"}"},
        {"{\"a\":\"c\"}", "{\"a\":[\"b\"]}", "{\"a\":[\"b\"]}"},
        {"{\"a\":{\"b\":\"c\"}}", "{\"a\":{\"b\":\"d\",\"c\":null}}", "{\"a\":{\"b\":\"d\"}}"},
        {"{\"a\":[{\"b\":\"c\"}]}", "{\"a\":[1]}", "{\"a\":[1]}"},
        {"{\"e\":null}", "{\"a\":1}", "{\"e\":null,\"a\":1}"},
        {"{}", "{\"a\":{\"bb\":{\"ccc\":null}}}", "{\"a\":{\"bb\":{}}}"},
        {"{\"n\":12345678901234567890}", "{}", "{\"n\":12345678901234567890}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *was = xasprintf("{\"data\":%s}", cases[i].was);
        cleanup_free char *patch = xasprintf("{\"data\":%s}", cases[i].patch);
        put("data/a", was);
        rig_does(g, 200, OP_PATCH, "data/a", patch);
        rig_does(g, 200, OP_READ, "data/a", NULL);
        data_is("data", cases[i].is);
    }
    rig_refuses(g, 400, "no data provided", OP_PATCH, "data/a", "{}");
    rig_refuses(g, 400, "check-and-set parameter did not match the current version", OP_PATCH,
                "data/a", "{\"data\":{},\"options\":{\"cas\":1}}");
}

static void what_is_not_there_cannot_be_patched(void **state)
{
    rig_does(g, 404, OP_PATCH, "data/a", "{\"data\":{\"x\":1}}");
    assert_null(g->rq.resp.data);
    put("data/a", "{\"data\":{\"x\":1}}");
    rig_does(g, 204, OP_DELETE, "data/a", NULL);
    rig_does(g, 404, OP_PATCH, "data/a", "{\"data\":{\"x\":1}}");
    data_is("data", "null");
    data_is("metadata/version", "1");
    rig_does(g, 404, OP_PATCH, "metadata/b", "{\"max_versions\":1}");
    rig_does(g, 404, OP_READ, "metadata/b", NULL);
}

static char *members(int from, int n)
{
    struct buf b;

    buf_init(&b, 16 << 20);
    buf_printf(&b, "{\"data\":{");
    for (int i = 0; i < n; i++)
        buf_printf(&b, "%s\"k%d\":1", i ? "," : "", from + i);
    buf_append(&b, "}}\0", 3);
    return (char *)b.p;
}

/* Names are compared one with all others: what would take minutes is refused. */
static void a_patch_has_a_bound_of_work(void **state)
{
    cleanup_free char *many = members(0, 100000), *more = members(100000, 20000),
                      *few = members(100000, 100);

    put("data/a", many);
    rig_refuses(g, 413, "the patch has too many members for a secret of this size", OP_PATCH,
                "data/a", more);
    rig_does(g, 200, OP_PATCH, "data/a", few);
    rig_does(g, 200, OP_READ, "subkeys/a", NULL);
    assert_int_equal(json_get(g->rq.resp.data, "subkeys")->n, 100100);
}

/* --- version 2: what is kept, and for how long ---------------------------------------------- */

static void write_many(const char *path, int n)
{
    for (int i = 0; i < n; i++)
        put(path, "{\"data\":{\"x\":1}}");
}

static void old_versions_make_room(void **state)
{
    static const struct {
        const char *key, *config; /* max_versions of each */
        int kept;
    } cases[] = {{"0", "0", 10}, {"3", "0", 3}, {"0", "4", 4}, {"3", "5", 5}, {"12", "5", 12}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *path = xasprintf("data/k%zu", i), *meta = xasprintf("metadata/k%zu", i);
        cleanup_free char *key = xasprintf("{\"max_versions\":%s}", cases[i].key);
        cleanup_free char *config = xasprintf("{\"max_versions\":%s}", cases[i].config);
        rig_does(g, 204, OP_UPDATE, "config", config);
        rig_does(g, 204, OP_UPDATE, meta, key);
        write_many(path, cases[i].kept + 2);
        rig_does(g, 200, OP_READ, meta, NULL);
        assert_int_equal(json_get(g->rq.resp.data, "versions")->n, cases[i].kept);
        assert_int_equal(rig_i64(g, "oldest_version"), 3);
        assert_int_equal(rig_i64(g, "current_version"), cases[i].kept + 2);
        rig_does(g, 404, OP_READ, path, "{\"version\":2}");
        rig_does(g, 200, OP_READ, path, "{\"version\":3}");
    }
}

static void fewer_versions_to_keep_take_effect_with_the_next_write(void **state)
{
    write_many("data/a", 8);
    rig_does(g, 204, OP_UPDATE, "metadata/a", "{\"max_versions\":2}");
    write_many("data/a", 1);
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    assert_int_equal(json_get(g->rq.resp.data, "versions")->n, 2);
    data_is("oldest_version", "8");
}

static void versions_delete_themselves(void **state)
{
    rig_does(g, 204, OP_UPDATE, "config", "{\"delete_version_after\":\"1h\"}");
    put("data/a", "{\"data\":{\"x\":1}}");
    data_is("deletion_time", "\"2023-07-22T05:26:40Z\"");
    rig_does(g, 204, OP_UPDATE, "metadata/a", "{\"delete_version_after\":\"60s\"}");
    put("data/a", "{\"data\":{\"x\":2}}");
    data_is("deletion_time", "\"2023-07-22T04:27:40Z\"");
    seconds_pass(59);
    rig_does(g, 200, OP_READ, "data/a", NULL);
    seconds_pass(1);
    rig_does(g, 404, OP_READ, "data/a", NULL);
    data_is("data", "null");
    rig_does(g, 200, OP_READ, "data/a", "{\"version\":1}");
    rig_does(g, 204, OP_UPDATE, "undelete/a", "{\"versions\":2}");
    rig_does(g, 200, OP_READ, "data/a", NULL);
    rig_does(g, 204, OP_UPDATE, "metadata/a", "{\"delete_version_after\":9223372036}");
    put("data/b", "{\"data\":{}}");
    rig_does(g, 400, OP_UPDATE, "metadata/a", "{\"delete_version_after\":\"1000000000h\"}");
}

static void settings_are_shown_as_they_are(void **state)
{
    rig_does(g, 200, OP_READ, "config", NULL);
    data_is("", "{\"cas_required\":false,\"delete_version_after\":\"0s\",\"max_versions\":0}");
    rig_does(g, 204, OP_UPDATE, "config", "{\"max_versions\":5,\"delete_version_after\":\"90m\"}");
    rig_does(g, 204, OP_UPDATE, "config", "{\"cas_required\":\"true\"}");
    rig_does(g, 200, OP_READ, "config", NULL);
    data_is("", "{\"cas_required\":true,\"delete_version_after\":\"1h30m0s\",\"max_versions\":5}");
    rig_refuses(g, 400, "max_versions: expected 0 to 1000", OP_UPDATE, "config",
                "{\"max_versions\":1001}");
    rig_refuses(g, 400, "max_versions: expected 0 to 1000", OP_UPDATE, "metadata/a",
                "{\"max_versions\":-1}");
}

/* --- version 2: metadata -------------------------------------------------------------------- */

static void metadata_tells_all_versions(void **state)
{
    put("data/a", "{\"data\":{\"x\":1}}");
    put("data/a", "{\"data\":{\"x\":1}}");
    rig_does(g, 204, OP_UPDATE, "destroy/a", "{\"versions\":[1]}");
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    data_is("", "{\"cas_required\":false,\"created_time\":\"2023-07-22T04:26:40Z\","
                "\"current_version\":2,\"custom_metadata\":null,\"delete_version_after\":\"0s\","
                "\"last_updated_by\":{\"actor\":\"\",\"operation\":\"update\"},"
                "\"max_versions\":0,\"oldest_version\":0,\"updated_time\":"
                "\"2023-07-22T04:26:40Z\",\"versions\":{\"1\":{\"created_time\":"
                "\"2023-07-22T04:26:40Z\",\"deletion_time\":\"\",\"destroyed\":true,"
                "\"created_by\":{\"actor\":\"\",\"operation\":\"create\"},\"deleted_by\":null},"
                "\"2\":{\"created_time\":\"2023-07-22T04:26:40Z\",\"deletion_time\":\"\","
                "\"destroyed\":false,"
                "\"created_by\":{\"actor\":\"\",\"operation\":\"update\"},\"deleted_by\":null}}}");
    rig_does(g, 204, OP_DELETE, "metadata/a", NULL);
    rig_does(g, 404, OP_READ, "metadata/a", NULL);
    rig_does(g, 404, OP_READ, "data/a", NULL);
    put("data/a", "{\"data\":{\"x\":1}}");
    data_is("version", "1");
}

static void metadata_may_come_before_data(void **state)
{
    rig_does(g, 204, OP_UPDATE, "metadata/a", "{\"custom_metadata\":{\"owner\":\"ann\"}}");
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    data_is("current_version", "0");
    data_is("versions", "{}");
    rig_does(g, 404, OP_READ, "data/a", NULL);
    put("data/a", "{\"data\":{},\"options\":{\"cas\":0}}");
    assert_int_equal(g->rq.op, OP_CREATE);
    data_is("custom_metadata", "{\"owner\":\"ann\"}");
}

static char *many(int n, int key_bytes, int value_bytes)
{
    struct buf b;

    buf_init(&b, 1 << 20);
    buf_printf(&b, "{\"custom_metadata\":{");
    for (int i = 0; i < n; i++)
        buf_printf(&b, "%s\"%0*d\":\"%0*d\"", i ? "," : "", key_bytes, i, value_bytes, i);
    buf_printf(&b, "}}");
    buf_append_byte(&b, 0);
    return (char *)b.p;
}

static void custom_metadata_has_bounds(void **state)
{
    static const struct {
        int n, key_bytes, value_bytes, status;
    } cases[] = {{64, 128, 512, 204}, {65, 1, 1, 400}, {1, 129, 1, 400}, {1, 1, 513, 400}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *body = many(cases[i].n, cases[i].key_bytes, cases[i].value_bytes);
        rig_does(g, cases[i].status, OP_UPDATE, "metadata/a", body);
    }
    rig_does(g, 400, OP_UPDATE, "metadata/a", "{\"custom_metadata\":{\"\":\"x\"}}");
    rig_does(g, 400, OP_UPDATE, "metadata/a", "{\"custom_metadata\":{\"a\":[]}}");
    rig_does(g, 400, OP_UPDATE, "metadata/a", "{\"custom_metadata\":\"x\"}");
    /* A patch is bounded by what comes of it. */
    rig_does(g, 400, OP_PATCH, "metadata/a", "{\"custom_metadata\":{\"one\":\"more\"}}");
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    assert_int_equal(json_get(g->rq.resp.data, "custom_metadata")->n, 64);
}

static void metadata_is_patched_member_by_member(void **state)
{
    rig_does(g, 204, OP_UPDATE, "metadata/a",
             "{\"max_versions\":3,\"cas_required\":true,\"custom_metadata\":{\"a\":\"1\","
             "\"b\":\"2\"}}");
    rig_does(g, 204, OP_PATCH, "metadata/a", "{\"custom_metadata\":{\"a\":null,\"c\":\"3\"}}");
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    data_is("custom_metadata", "{\"b\":\"2\",\"c\":\"3\"}");
    data_is("max_versions", "3");
    rig_does(g, 204, OP_PATCH, "metadata/a", "{\"max_versions\":null,\"custom_metadata\":null}");
    rig_does(g, 200, OP_READ, "metadata/a", NULL);
    data_is("custom_metadata", "null");
    data_is("max_versions", "0");
    data_is("cas_required", "true");
}

static void subkeys_have_names_and_no_values(void **state)
{
    static const struct {
        const char *query, *subkeys;
    } cases[] = {
        {NULL, "{\"a\":{\"b\":{\"c\":null}},\"l\":null,\"e\":null,\"s\":null}"},
        {"{\"depth\":0}", "{\"a\":{\"b\":{\"c\":null}},\"l\":null,\"e\":null,\"s\":null}"},
        {"{\"depth\":1}", "{\"a\":null,\"l\":null,\"e\":null,\"s\":null}"},
        {"{\"depth\":\"2\"}", "{\"a\":{\"b\":null},\"l\":null,\"e\":null,\"s\":null}"},
        {"{\"depth\":9,\"version\":1}", "{\"x\":null}"},
    };

    put("data/k", "{\"data\":{\"x\":1}}");
    put("data/k", "{\"data\":{\"a\":{\"b\":{\"c\":\"secret\"}},\"l\":[{\"x\":1}],\"e\":{},"
                  "\"s\":\"secret\"}}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        rig_does(g, 200, OP_READ, "subkeys/k", cases[i].query);
        data_is("subkeys", cases[i].subkeys);
    }
    rig_does(g, 404, OP_READ, "subkeys/none", NULL);
}

static void version_2_lists_metadata(void **state)
{
    rig_does(g, 404, OP_LIST, "metadata/", NULL);
    put("data/b", "{\"data\":{}}");
    put("data/a/c", "{\"data\":{}}");
    rig_does(g, 200, OP_LIST, "metadata", NULL);
    data_is("keys", "[\"a/\",\"b\"]");
    rig_does(g, 200, OP_LIST, "metadata/a/", NULL);
    data_is("keys", "[\"c\"]");
}

static void paths_of_version_1_are_told_apart(void **state)
{
    static const enum vault_op ops[] = {OP_READ, OP_UPDATE, OP_DELETE, OP_LIST};

    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        rig_does(g, 404, ops[i], "foo/bar", ops[i] == OP_UPDATE ? "{\"a\":1}" : NULL);
        assert_null(g->rq.resp.errors);
        cleanup_free char *text = text_of(g->rq.resp.warnings->first->text);
        assert_string_equal(
            text, "Invalid path for a versioned K/V secrets engine. See the API docs for the "
                  "appropriate API endpoints to use. If using the Vault CLI, use 'vault kv get' "
                  "for this operation.");
    }
}

/* --- from version 1 to 2 ---------------------------------------------------------------------- */

static int upgrade(void)
{
    rig_forget(g);
    g->engine = &kv2_engine;
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    g->rq.mount = &mount;
    return vault_internal_end(&g->rq, kv2_engine.mounted(&g->rq));
}

static void secrets_of_version_1_become_first_versions(void **state)
{
    rig_does(g, 204, OP_UPDATE, "a", "{\"x\":1e2}");
    rig_does(g, 204, OP_UPDATE, "b/c", "{\"y\":2}");
    seconds_pass(60);
    assert_int_equal(upgrade(), 0);
    for (int again = 0; again < 2; again++) {
        rig_does(g, 200, OP_READ, "data/a", NULL);
        data_is("data", "{\"x\":1e2}");
        data_is("metadata/version", "1");
        data_is("metadata/created_time", "\"2023-07-22T04:27:40Z\"");
        rig_does(g, 200, OP_LIST, "metadata/", NULL);
        data_is("keys", "[\"a\",\"b/\"]");
        assert_int_equal(upgrade(), 0); /* nothing left to do */
    }
    put("data/b/c", "{\"data\":{},\"options\":{\"cas\":1}}");
}

int main(void)
{
#define OF_1(name) cmocka_unit_test_setup_teardown(name, set_up_1, tear_down)
#define OF_2(name) cmocka_unit_test_setup_teardown(name, set_up_2, tear_down)
    const struct CMUnitTest tests[] = {
        OF_1(version_1_keeps_what_was_written),
        OF_1(version_1_lists_names_and_directories),
        OF_1(version_1_tells_creates_from_updates),
        OF_1(a_secrets_ttl_is_its_lease_duration),
        OF_2(version_2_keeps_versions),
        OF_2(check_and_set_means_the_current_version),
        OF_2(check_and_set_may_be_required),
        OF_2(a_deleted_version_is_a_404_that_says_so),
        OF_2(versions_are_deleted_and_destroyed_by_number),
        OF_2(a_patch_merges),
        OF_2(a_patch_has_a_bound_of_work),
        OF_2(what_is_not_there_cannot_be_patched),
        OF_2(old_versions_make_room),
        OF_2(fewer_versions_to_keep_take_effect_with_the_next_write),
        OF_2(versions_delete_themselves),
        OF_2(settings_are_shown_as_they_are),
        OF_2(metadata_tells_all_versions),
        OF_2(metadata_may_come_before_data),
        OF_2(custom_metadata_has_bounds),
        OF_2(metadata_is_patched_member_by_member),
        OF_2(subkeys_have_names_and_no_values),
        OF_2(version_2_lists_metadata),
        OF_2(paths_of_version_1_are_told_apart),
        OF_1(secrets_of_version_1_become_first_versions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
