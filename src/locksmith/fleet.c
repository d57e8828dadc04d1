#include "locksmith/fleet.h"

#include "http-client/http.h"
#include "wire/json/json.h"

#define TIMEOUT_MS 30000
#define MEMORY_MAX ((size_t)1 << 20) /* of a request and its answer */

int fleet_check_response(struct arena *a, unsigned status, struct slice body, struct err *e)
{
    const struct slice text = slice_trim(body, " \t\r\n\xef\xbb\xbf"); /* and a byte order mark */
    struct json *j = NULL;

    if (status == 200 && slice_starts(text, SLICE_LIT("<")))
        return err_say(e, ERR_CONFIG, "answers with a web page, so it is no FleetLock server");
    if (status == 200)
        return 0;
    if (status >= 300 && status < 400)
        return err_say(e, ERR_CONFIG,
                       "answers %u: redirects are not followed, so -fleet-lock-url has to name the "
                       "server itself",
                       status);
    if (text.n && json_parse(a, text, &j, NULL) < 0)
        j = NULL;
    struct slice kind = json_get_str(j, "kind"), value = json_get_str(j, "value");
    return err_say(e, ERR_CONFIG, "answers %u%s%.*s%s%.*s", status, kind.n ? ": " : "", (int)kind.n,
                   kind.n ? (const char *)kind.p : "", value.n ? ": " : "", (int)value.n,
                   value.n ? (const char *)value.p : "");
}

/* Removes the "user:password@" of url from a message that quotes it. */
static void hide_login(const char *url, struct err *e)
{
    const char *scheme_end = strstr(url, "://"), *login = scheme_end ? scheme_end + 3 : url;
    const char *at = memrchr(login, '@', strcspn(login, "/"));
    const size_t n = at ? (size_t)(at + 1 - login) : 0;
    char *found = n ? memmem(e->msg, strlen(e->msg), login, n) : NULL;

    if (found)
        memmove(found, found + n, strlen(found + n) + 1);
}

static int post(const char *url, const char *path, const char *group, const char *machine,
                struct err *e)
{
    static const char *const headers[] = {"fleet-lock-protocol: true",
                                          "Content-Type: application/json", NULL};
    const struct http_conf conf = {.address = url, .timeout_ms = TIMEOUT_MS};
    struct http_reply reply;
    struct http *http;
    struct arena a;
    int r = http_new(&conf, &http, e);

    if (r < 0)
        return r;
    arena_init(&a, MEMORY_MAX);
    struct json *body = json_obj(&a), *params = json_obj(&a);
    json_set_cstr(params, "group", json_cstr(&a, *group ? group : FLEET_DEFAULT_GROUP));
    json_set_cstr(params, "id", json_cstr(&a, machine));
    json_set_cstr(body, "client_params", params);
    r = http_send(
        http,
        &(struct http_api_request){
            .method = "POST", .target = path, .headers = headers, .body = json_text(&a, body)},
        &reply, e);
    if (r == 0 && (r = fleet_check_response(&a, reply.status, buf_slice(&reply.body), e)) < 0)
        err_say(e, r, "%s %s", reply.url, e->msg);
    buf_deinit(&reply.body);
    free(reply.url);
    http_free(http);
    arena_deinit(&a);
    return r;
}

int fleet_ask(const char *url, const char *path, const char *group, const char *machine,
              struct err *e)
{
    int r = post(url, path, group, machine, e);

    if (r < 0)
        hide_login(url, e);
    return r;
}

/* ^[a-zA-Z0-9.-]+$ */
static bool is_group(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (!((s.p[i] | 0x20) >= 'a' && (s.p[i] | 0x20) <= 'z') &&
            !(s.p[i] >= '0' && s.p[i] <= '9') && s.p[i] != '.' && s.p[i] != '-')
            return false;
    return s.n > 0;
}

int fleet_read(struct arena *a, struct slice body, struct fleet_client *ret, struct err *e)
{
    struct json *j;
    int r = json_parse(a, body, &j, e);

    if (r < 0)
        return r;
    struct json *params = json_get(j, "client_params");
    struct slice group = json_get_str(params, "group"), id = json_get_str(params, "id");
    if (!is_group(group))
        return err_say(e, ERR_MALFORMED, "group: expected letters, digits, '.' and '-'");
    if (!id.n || memchr(id.p, 0, id.n))
        return err_say(e, ERR_MALFORMED, "id: expected the machine's id");
    /* The default group of the one is that of the other. */
    ret->group = slice_eq_str(group, FLEET_DEFAULT_GROUP) ? "" : arena_dup(a, group.p, group.n);
    ret->id = arena_dup(a, id.p, id.n);
    return ret->group && ret->id ? 0 : err_say(e, ERR_LIMIT, "too long");
}
