#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "vault/audit/device.h"
#include "vault/core/mount.h"
#include "vault/token/token.h"

#define NOW_NS 1690003200123456000ull /* 2023-07-22T05:20:00.123456Z */

#define SALT "0123456789abcdef0123456789abcdef"

struct fixture {
    struct arena arena, scratch;
    struct buf out;
    struct token token;
    struct mount mount;
    struct peer peer;
    struct request rq;
    struct audit_format format;
    struct audit_facts facts;
};

static struct slice policies[] = {{(const uint8_t *)"default", 7}, {(const uint8_t *)"dev", 3}};
static struct slice more[] = {{(const uint8_t *)"dev", 3}, {(const uint8_t *)"staff", 5}};

static struct json *parse(struct fixture *f, const char *text)
{
    struct json *v;

    assert_int_equal(json_parse(&f->arena, slice_str(text), &v, NULL), 0);
    return v;
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof *f);

    arena_init(&f->arena, 1 << 24);
    arena_init(&f->scratch, 1 << 24);
    buf_init(&f->out, 1 << 24);
    f->format = (struct audit_format){.salt = slice_str(SALT), .hmac_accessor = true};
    f->token = (struct token){
        .accessor = slice_str("acc"),
        .policies = policies,
        .npolicies = 2,
        .display_name = slice_str("userpass-ann"),
        .meta = parse(f, "{\"username\":\"ann\"}"),
        .entity_id = slice_str("e-1"),
        .created_ns = NOW_NS,
        .ttl_s = 2764800,
    };
    f->mount = (struct mount){.path = slice_str("secret/"),
                              .type = slice_str("kv"),
                              .accessor = slice_str("kv_1a2b3c4d")};
    f->peer = (struct peer){.addr = "127.0.0.1", .port = 4711};
    f->rq = (struct request){
        .arena = &f->arena,
        .now_ns = NOW_NS,
        .id = "6f1f6f6e-0000-4000-8000-000000000001",
        .op = OP_UPDATE,
        .path = slice_str("secret/foo"),
        .mount = &f->mount,
        .data = parse(f, "{\"bar\":\"bacon\",\"n\":1,\"deep\":[{\"x\":\"y\"},null,true]}"),
        .peer = &f->peer,
        .token = &f->token,
        .token_id = slice_str("hvs.token"),
    };
    f->facts = (struct audit_facts){.now_ns = NOW_NS,
                                    .has_verdict = true,
                                    .allowed = true,
                                    .granting = policies + 1,
                                    .ngranting = 1};
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    buf_deinit(&f->out);
    arena_deinit(&f->arena);
    arena_deinit(&f->scratch);
    free(f);
    return 0;
}

static const char *entry(struct fixture *f)
{
    buf_clear(&f->out);
    assert_int_equal(audit_entry(&f->format, &f->rq, &f->facts, &f->scratch, &f->out), 0);
    return buf_cstr(&f->out);
}

/* The same as a tree, so that members can be asked for. */
static struct json *tree(struct fixture *f)
{
    const char *line = entry(f);

    return parse(f, arena_dup(&f->arena, line, f->out.n));
}

static const char *text_of(struct fixture *f, const struct json *v)
{
    struct slice s = json_text(&f->arena, v);

    return arena_dup(&f->arena, s.p, s.n);
}

static struct slice hmac_of(struct fixture *f, const char *value)
{
    char *text = arena_alloc(&f->arena, AUDIT_HMAC_CHARS);

    audit_hmac(f->format.salt, slice_str(value), text);
    return slice_of(text, AUDIT_HMAC_CHARS);
}

#define assert_slice(s, want)                                                                      \
    do {                                                                                           \
        struct slice s_ = (s);                                                                     \
        struct slice w_ = (want);                                                                  \
        if (!slice_eq(s_, w_))                                                                     \
            fail_msg("'%.*s' instead of '%.*s'", (int)s_.n, (const char *)s_.p, (int)w_.n,         \
                     (const char *)w_.p);                                                          \
    } while (0)

static void hmac_is_the_one_openssl_makes(void **state)
{
    char text[AUDIT_HMAC_CHARS];

    /* printf %s bacon | openssl dgst -sha256 -hmac 0123456789abcdef0123456789abcdef */
    audit_hmac(slice_str(SALT), slice_str("bacon"), text);
    assert_slice(
        slice_of(text, sizeof text),
        slice_str("hmac-sha256:bc177993d0770e133436125a443fdb6365d9cec93163b38779733f7e35546f26"));
}

static void request_entry_is_this_line(void **state)
{
    /* clang-format off */
    assert_string_equal(entry(*state),
"{\"time\":\"2023-07-22T05:20:00.123456Z\",\"type\":\"request\",\"auth\":{\"client_token\":\"h"
"mac-sha256:924b6295a30856aaeb316142f06cecf439c62190d1f52db32440638305f5674c\",\"ac"
"cessor\":\"hmac-sha256:1712ed6795a3545f40ba5dce6dfbd91fad3ce266ec319fc711ba5930474"
"c21dc\",\"display_name\":\"userpass-ann\",\"policies\":[\"default\",\"dev\"],\"token_policie"
"s\":[\"default\",\"dev\"],\"policy_results\":{\"allowed\":true,\"granting_policies\":[{\"nam"
"e\":\"dev\",\"namespace_id\":\"root\",\"type\":\"acl\"}]},\"metadata\":{\"username\":\"ann\"},\"en"
"tity_id\":\"e-1\",\"token_type\":\"service\",\"token_ttl\":2764800,\"token_issue_time\":\"20"
"23-07-22T05:20:00Z\"},\"request\":{\"id\":\"6f1f6f6e-0000-4000-8000-000000000001\",\"cli"
"ent_id\":\"e-1\",\"operation\":\"update\",\"mount_point\":\"secret/\",\"mount_type\":\"kv\",\"mo"
"unt_accessor\":\"kv_1a2b3c4d\",\"mount_running_version\":\"v2.0.1+builtin.vault\",\"mou"
"nt_class\":\"secret\",\"client_token\":\"hmac-sha256:924b6295a30856aaeb316142f06cecf43"
"9c62190d1f52db32440638305f5674c\",\"client_token_accessor\":\"hmac-sha256:1712ed6795"
"a3545f40ba5dce6dfbd91fad3ce266ec319fc711ba5930474c21dc\",\"namespace\":{\"id\":\"root\""
"},\"path\":\"secret/foo\",\"data\":{\"bar\":\"hmac-sha256:bc177993d0770e133436125a443fdb6"
"365d9cec93163b38779733f7e35546f26\",\"n\":1,\"deep\":[{\"x\":\"hmac-sha256:79f892004ec63"
"bdf584b46828d220c6b33afe74ef8af1061bb6b267381306193\"},null,true]},\"remote_addres"
"s\":\"127.0.0.1\",\"remote_port\":4711}}");
    /* clang-format on */
}

static void login_request_has_no_auth_but_its_type(void **state)
{
    struct fixture *f = *state;

    f->rq.token = NULL;
    f->rq.token_id = SLICE_EMPTY;
    f->facts.has_verdict = false;
    struct json *e = tree(f);
    assert_string_equal(text_of(f, json_get(e, "auth")), "{\"token_type\":\"default\"}");
    assert_null(json_get(json_get(e, "request"), "client_token"));
}

static void login_answer_shows_who_came_in(void **state)
{
    struct fixture *f = *state;
    struct auth auth = {.client_token = slice_str("hvs.new"),
                        .accessor = slice_str("newacc"),
                        .display_name = slice_str("ann"),
                        .policies = policies,
                        .npolicies = 2,
                        .identity_policies = more,
                        .nidentity_policies = 2,
                        .num_uses = 3,
                        .entity_id = slice_str("e-1")};

    f->rq.token = NULL;
    f->facts.response = true;
    f->rq.resp.auth = &auth;
    struct json *e = tree(f);
    const struct json *in = json_get(json_get(e, "response"), "auth");
    assert_slice(json_get_str(in, "client_token"), hmac_of(f, "hvs.new"));
    assert_slice(json_get_str(in, "accessor"), hmac_of(f, "newacc"));
    assert_slice(json_get_str(in, "token_type"), slice_str("service"));
    assert_int_equal(json_get_i64(in, "num_uses", 0), 3);
    assert_slice(json_get_str(json_get(e, "auth"), "client_token"), hmac_of(f, "hvs.new"));
}

static void identity_policies_stand_beside_the_tokens(void **state)
{
    struct fixture *f = *state;

    f->facts.identity_policies = more;
    f->facts.nidentity_policies = 2;
    const struct json *auth = json_get(tree(f), "auth");
    assert_string_equal(text_of(f, json_get(auth, "policies")), "[\"default\",\"dev\",\"staff\"]");
    assert_string_equal(text_of(f, json_get(auth, "token_policies")), "[\"default\",\"dev\"]");
    assert_string_equal(text_of(f, json_get(auth, "identity_policies")), "[\"dev\",\"staff\"]");
}

static void refused_request_tells_the_error_and_no_grant(void **state)
{
    struct fixture *f = *state;

    f->facts.allowed = false;
    f->facts.ngranting = 0;
    f->facts.error = slice_str("1 error occurred:\n\t* permission denied\n\n");
    struct json *e = tree(f);
    assert_string_equal(text_of(f, json_get(json_get(e, "auth"), "policy_results")),
                        "{\"allowed\":false}");
    assert_slice(json_get_str(e, "error"), f->facts.error);
    assert_null(memchr(f->out.p, '\n', f->out.n));
}

static void errors_are_told_without_what_they_quote(void **state)
{
    static const struct {
        const char *error, *told; /* %s: the hash of "bacon" */
    } cases[] = {
        {"no bacon here", "no %s here"},
        {"\"bacon\" and bacon", "\"%s\" and %s"},
        {"baconing is no word of it", "baconing is no word of it"},
        {"y is too short", "y is too short"},
    };
    struct fixture *f = *state;
    const char *hash = text_of(f, json_str(&f->arena, hmac_of(f, "bacon")));

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice h = slice_of(hash + 1, strlen(hash) - 2);
        char told[400], *to = told;
        for (const char *p = cases[i].told; *p; p++) {
            if (*p == '%') {
                memcpy(to, h.p, h.n);
                to += h.n;
                p++;
            } else {
                *to++ = *p;
            }
        }
        *to = 0;
        f->facts.error = slice_str(cases[i].error);
        assert_slice(json_get_str(tree(f), "error"), slice_str(told));
    }
    f->facts.error = slice_str("no bacon here");
    f->format.raw = true;
    assert_slice(json_get_str(tree(f), "error"), f->facts.error);
}

static void tokens_in_paths_are_hashed(void **state)
{
    struct fixture *f = *state;
    struct slice hash = hmac_of(f, "hvs.0123456789");

    f->rq.path = slice_str("a/hvs.0123456789/b/hvs.0123456789");
    assert_slice(json_get_str(json_get(tree(f), "request"), "path"),
                 arena_fmt(&f->arena, "a/%.*s/b/%.*s", (int)hash.n, (const char *)hash.p,
                           (int)hash.n, (const char *)hash.p));
    assert_slice(request_shown_path(&f->rq, &f->arena), slice_str("a//b/"));
    f->rq.path = slice_str("a/hvs/hvs.md");
    assert_slice(json_get_str(json_get(tree(f), "request"), "path"), f->rq.path);
}

static void answer_is_hashed_even_where_it_was_kept_as_text(void **state)
{
    struct fixture *f = *state;
    struct json *data = json_obj(&f->arena);

    json_set_cstr(data, "data", json_raw(&f->arena, SLICE_LIT("{\n \"pw\": \"bacon\", \"n\": 7}")));
    json_set_cstr(data, "odd", json_raw(&f->arena, SLICE_LIT("{not json")));
    f->rq.resp.data = data;
    f->facts.response = true;
    const struct json *got = json_get(json_get(tree(f), "response"), "data");
    assert_slice(json_get_str(json_get(got, "data"), "pw"), hmac_of(f, "bacon"));
    assert_int_equal(json_get_i64(json_get(got, "data"), "n", 0), 7);
    assert_slice(json_get_str(got, "odd"), hmac_of(f, "{not json"));
    assert_null(memmem(f->out.p, f->out.n, "bacon\"", 6));
    f->format.raw = true;
    got = json_get(json_get(tree(f), "response"), "data");
    assert_slice(json_get_str(json_get(got, "data"), "pw"), slice_str("bacon"));
    assert_null(memchr(f->out.p, '\n', f->out.n));
}

static void keys_named_at_the_mount_stay_clear(void **state)
{
    struct fixture *f = *state;

    f->mount.config = parse(f, "{\"audit_non_hmac_request_keys\":[\"deep\"],"
                               "\"audit_non_hmac_response_keys\":[\"bar\"]}");
    f->rq.resp.data = parse(f, "{\"bar\":\"shown\",\"deep\":\"hidden\"}");
    f->facts.response = true;
    struct json *e = tree(f);
    const struct json *sent = json_get(json_get(e, "request"), "data");
    const struct json *got = json_get(json_get(e, "response"), "data");
    assert_slice(json_get_str(sent, "bar"), hmac_of(f, "bacon"));
    assert_string_equal(text_of(f, json_get(sent, "deep")), "[{\"x\":\"y\"},null,true]");
    assert_slice(json_get_str(got, "bar"), slice_str("shown"));
    assert_slice(json_get_str(got, "deep"), hmac_of(f, "hidden"));
}

static void accessors_are_clear_if_the_device_says_so(void **state)
{
    struct fixture *f = *state;
    struct wrap_info wrap = {.token = slice_str("hvs.w"),
                             .id = slice_str("hvs.w"),
                             .accessor = slice_str("wacc"),
                             .wrapped_accessor = slice_str("inner"),
                             .creation_path = slice_str("secret/foo"),
                             .ttl_s = 60,
                             .created_ns = NOW_NS};

    f->format.hmac_accessor = false;
    f->facts.response = true;
    f->rq.resp.wrap = &wrap;
    struct json *e = tree(f);
    const struct json *info = json_get(json_get(e, "response"), "wrap_info");
    assert_slice(json_get_str(json_get(e, "auth"), "accessor"), slice_str("acc"));
    assert_slice(json_get_str(info, "accessor"), slice_str("wacc"));
    assert_slice(json_get_str(info, "wrapped_accessor"), slice_str("inner"));
    assert_slice(json_get_str(info, "token"), hmac_of(f, "hvs.w"));
    assert_slice(json_get_str(info, "creation_time"), slice_str("2023-07-22T05:20:00.123456Z"));
}

static void list_answers_are_elided_on_wish(void **state)
{
    struct fixture *f = *state;

    f->rq.op = OP_LIST;
    f->facts.response = true;
    f->rq.resp.data =
        parse(f, "{\"keys\":[\"a\",\"b\"],\"key_info\":{\"a\":{\"x\":1}},\"z\":\"s\"}");
    const struct json *got = json_get(json_get(tree(f), "response"), "data");
    assert_int_equal(json_get(got, "keys")->n, 2);
    f->format.elide_lists = true;
    got = json_get(json_get(tree(f), "response"), "data");
    assert_int_equal(json_get_i64(got, "keys", 0), 2);
    assert_int_equal(json_get_i64(got, "key_info", 0), 1);
    assert_slice(json_get_str(got, "z"), hmac_of(f, "s"));
}

static void error_answers_are_hashed(void **state)
{
    struct fixture *f = *state;

    f->facts.response = true;
    f->rq.resp.errors = parse(f, "[\"no such role bacon\"]");
    const struct json *got = json_get(json_get(tree(f), "response"), "data");
    assert_slice(json_get_str(got, "error"), hmac_of(f, "no such role bacon"));
}

static void raw_bodies_are_hashed_whole(void **state)
{
    struct fixture *f = *state;

    f->facts.response = true;
    f->rq.resp.raw_type = "application/pkix-cert";
    f->rq.resp.raw = slice_str("bacon");
    const struct json *got = json_get(json_get(tree(f), "response"), "data");
    assert_slice(json_get_str(got, "http_raw_body"), hmac_of(f, "bacon"));
    assert_int_equal(json_get_i64(got, "http_status_code", 0), 200);
}

static void headers_are_logged_as_configured(void **state)
{
    struct fixture *f = *state;
    struct http_request http = {.nheaders = 3};

    http.headers[0] = (struct http_header){SLICE_LIT("X-Shown"), SLICE_LIT("bacon")};
    http.headers[1] = (struct http_header){SLICE_LIT("x-hidden"), SLICE_LIT("bacon")};
    http.headers[2] = (struct http_header){SLICE_LIT("Other"), SLICE_LIT("x")};
    f->rq.http = &http;
    assert_null(json_get(json_get(tree(f), "request"), "headers"));
    f->facts.headers =
        parse(f, "{\"x-shown\":{\"hmac\":false},\"x-hidden\":{\"hmac\":true},\"x-none\":{}}");
    const struct json *h = json_get(json_get(tree(f), "request"), "headers");
    assert_int_equal(h->n, 2);
    assert_slice(json_get(h, "x-shown")->first->text, slice_str("bacon"));
    assert_slice(json_get(h, "x-hidden")->first->text, hmac_of(f, "bacon"));
}

static void body_as_deep_as_may_be_sent_makes_an_entry(void **state)
{
    struct fixture *f = *state;
    char body[3 * JSON_DEPTH_MAX * 8];
    size_t n = 0;

    for (int i = 0; i < JSON_DEPTH_MAX; i++)
        n += (size_t)snprintf(body + n, sizeof body - n, "{\"a\":");
    n += (size_t)snprintf(body + n, sizeof body - n, "1");
    for (int i = 0; i < JSON_DEPTH_MAX; i++)
        n += (size_t)snprintf(body + n, sizeof body - n, "}");
    f->rq.data = parse(f, body);
    assert_non_null(strstr(entry(f), "{\"a\":1}"));
}

static void entry_past_its_bound_is_refused(void **state)
{
    struct fixture *f = *state;
    struct buf small;

    for (size_t max = 1; max < 1200; max += 13) {
        buf_init(&small, max);
        assert_int_equal(audit_entry(&f->format, &f->rq, &f->facts, &f->scratch, &small), -ENOBUFS);
        buf_deinit(&small);
    }
}

static void jsonx_is_the_same_as_xml(void **state)
{
    struct fixture *f = *state;

    buf_clear(&f->out);
    assert_int_equal(audit_jsonx(slice_str("{\"b\":[1,null,true],\"a\":\"<&\\u0001\\n\"}"),
                                 &f->scratch, &f->out),
                     0);
    assert_string_equal(buf_cstr(&f->out),
                        "<json:object xmlns:json=\"http://www.ibm.com/xmlns/prod/2009/jsonx\" "
                        "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" "
                        "xsi:schemaLocation=\"http://www.datapower.com/schemas/json jsonx.xsd\">"
                        "<json:string name=\"a\">&lt;&amp;\xef\xbf\xbd&#xA;</json:string>"
                        "<json:array name=\"b\"><json:number>1</json:number><json:null />"
                        "<json:boolean>true</json:boolean></json:array></json:object>");
}

int main(void)
{
#define T(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(hmac_is_the_one_openssl_makes),
        T(request_entry_is_this_line),
        T(login_request_has_no_auth_but_its_type),
        T(login_answer_shows_who_came_in),
        T(identity_policies_stand_beside_the_tokens),
        T(refused_request_tells_the_error_and_no_grant),
        T(errors_are_told_without_what_they_quote),
        T(tokens_in_paths_are_hashed),
        T(answer_is_hashed_even_where_it_was_kept_as_text),
        T(keys_named_at_the_mount_stay_clear),
        T(accessors_are_clear_if_the_device_says_so),
        T(list_answers_are_elided_on_wish),
        T(error_answers_are_hashed),
        T(raw_bodies_are_hashed_whole),
        T(headers_are_logged_as_configured),
        T(body_as_deep_as_may_be_sent_makes_an_entry),
        T(entry_past_its_bound_is_refused),
        T(jsonx_is_the_same_as_xml),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
