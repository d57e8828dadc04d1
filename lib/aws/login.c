#include "aws/login.h"

#include "base/base64.h"
#include "http-client/aws_sign.h"

int aws_login_service(struct arena *a, struct aws_service *sts, struct err *e)
{
    const bool is_given = aws_setting(sts->endpoint, NULL);

    sts->region = aws_setting(sts->region, NULL) ?: AWS_DEFAULT_REGION;
    const int r = aws_service_resolve(a, sts, e);
    if (r == 0 && !is_given &&
        strcmp(sts->endpoint, aws_endpoint(a, "sts", AWS_DEFAULT_REGION)) == 0)
        sts->endpoint = AWS_GLOBAL_STS;
    return r;
}

static void set_base64(struct arena *a, struct json *body, const char *name, struct slice value)
{
    const size_t n = base64_encoded_len(value.n);
    char *text = arena_alloc(a, n);

    if (!text)
        return;
    base64_encode(value.p, value.n, text);
    json_set_cstr(body, name, json_str(a, slice_of(text, n)));
}

int aws_login_sign(struct aws_client *c, const struct aws_login *login, struct json *body,
                   struct err *e)
{
    struct arena *a = c->arena;
    const bool is_auto = slice_eq_str(slice_str(login->region), "auto");
    struct aws_service sts = {"sts", is_auto ? aws_region(NULL) : login->region};
    const struct aws_source source = {login->given, .sts_region = sts.region};
    const char *lines[AWS_SIGNED_HEADERS] = {AWS_FORM_TYPE};
    struct json *headers = json_obj(a);
    const int r = aws_login_service(a, &sts, e) ?: aws_credentials_find(c, &source, e);

    if (r < 0)
        return r;
    if (aws_setting(login->server_id, NULL))
        lines[1] = aws_fmt(a, AWS_SERVER_ID_HEADER ": %s", login->server_id);
    aws_sign_post(c, &sts, SLICE_LIT(AWS_LOGIN_BODY), lines);
    for (const char **line = lines; *line && !arena_failed(a); line++) {
        const size_t n = strcspn(*line, ":");
        const struct slice value = slice_str(*line + n + strlen(": "));
        json_set(headers, slice_of(*line, n), json_strs(a, &value, 1));
    }
    json_set_cstr(body, "iam_http_request_method", json_cstr(a, "POST"));
    set_base64(a, body, "iam_request_url",
               arena_fmt(a, "%.*s/", SLICE_ARG(slice_trim(slice_str(sts.endpoint), "/"))));
    set_base64(a, body, "iam_request_body", SLICE_LIT(AWS_LOGIN_BODY));
    set_base64(a, body, "iam_request_headers", json_text(a, headers));
    return arena_failed(a) ? err_set(e, -ENOMEM, "sign the login") : 0;
}
