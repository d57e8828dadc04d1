/* client: requests to vulcand's API. */
#include "base/percent.h"
#include "http-client/http.h"
#include "vulcand/api/token.h"
#include "vulcand/ctl/ctl.h"

#define TIMEOUT_MS 60000

static int read_reply(struct ctl *c, const struct http_reply *reply, struct json **ret)
{
    const char *text = arena_dup(&c->arena, reply->body.p, reply->body.n);

    if (!text || json_parse(&c->arena, slice_of(text, reply->body.n), ret, NULL) < 0 ||
        (*ret)->kind != JSON_OBJ)
        return err_set(&c->error, ERR_MALFORMED,
                       "%s responded with status %u, but not as vulcand's API does", c->url,
                       reply->status);
    if (reply->status == 200)
        return 0;
    struct slice message = json_get_str(*ret, "message");
    const int code = reply->status == 404 ? ERR_NOT_FOUND : ERR_INTERNAL;

    return message.n ? err_set(&c->error, code, "%.*s", (int)message.n, (const char *)message.p)
                     : err_set(&c->error, ERR_INTERNAL, "%s responded with status %u", c->url,
                               reply->status);
}

int ctl_request(struct ctl *c, const char *method, const char *target, struct slice body,
                struct json **ret)
{
    cleanup_free char *token = NULL;

    if (*c->token_file && api_token_read(c->token_file, &token, &c->error) < 0)
        return c->error.code;
    cleanup_free char *authorization = token ? xasprintf("Authorization: Bearer %s", token) : NULL;
    const struct http_conf conf = {.address = c->url, .timeout_ms = TIMEOUT_MS};
    const char *headers[] = {strcmp(method, "PUT") == 0
                                 ? "Content-Type: application/x-www-form-urlencoded"
                                 : "Content-Type: application/json",
                             authorization, NULL};
    cleanup_free char *path = xasprintf("/v2/%s", target);
    const struct http_api_request request = {method, path, headers + !body.p, body};
    struct http_reply reply = {0};
    int r = c->http ? 0 : http_new(&conf, &c->http, &c->error);

    r = r ?: http_send(c->http, &request, &reply, &c->error);
    r = r ?: read_reply(c, &reply, ret);
    buf_deinit(&reply.body);
    free(reply.url);
    return r;
}

int run_get_severity(struct ctl *c)
{
    struct json *response;
    int r = ctl_request(c, "GET", "log/severity", SLICE_EMPTY, &response);

    if (r < 0)
        return r;
    struct slice name = json_get_str(response, "severity");

    print_ok("severity: %.*s", (int)name.n, (const char *)name.p);
    return 0;
}

int run_set_severity(struct ctl *c)
{
    cleanup_buf struct buf form = {.max = SIZE_MAX};
    struct json *response;

    buf_append_str(&form, "severity=");
    percent_encode_query(&form, slice_str(flag_text(c, "severity")));
    int r = ctl_request(c, "PUT", "log/severity", buf_slice(&form), &response);

    if (r == 0)
        print_ok("log severity updated");
    return r;
}
