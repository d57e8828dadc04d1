#include "aws/credentials.h"

#include "base/file.h"

/* The size limit of a credentials file. A profile with a session token has about 1 KiB. */
#define FILE_MAX ((size_t)256 * 1024)
/* A source of credentials returns this if it is not set up, so that the next source is tried. */
#define NOT_CONFIGURED 1
#define ECS_AGENT      "http://169.254.170.2"

static const char *variable(const char *name)
{
    return aws_setting(NULL, name);
}

static int take(struct aws_credentials found, const char *where, struct aws_credentials *ret,
                struct err *e)
{
    if (!aws_setting(found.key_id, NULL) || !aws_setting(found.secret, NULL))
        return err_say(e, ERR_CONFIG, "expected both an access key and a secret key in %s", where);
    *ret = found;
    return 0;
}

static int read_text(struct arena *a, const char *path, const char **ret, struct err *e)
{
    cleanup_buf struct buf content = {.max = FILE_MAX};
    const int r = file_read(AT_FDCWD, path, &content);
    const struct slice text = slice_trim(buf_slice(&content), " \t\r\n");

    *ret = text.n ? aws_fmt(a, "%.*s", SLICE_ARG(text)) : "";
    buf_wipe(&content);
    return r < 0 ? err_set(e, r, "read %s", path) : 0;
}

int aws_credentials_read(struct arena *a, struct slice xml, struct aws_credentials *ret,
                         struct err *e)
{
    const struct aws_credentials found = {aws_xml_text(a, xml, "AccessKeyId"),
                                          aws_xml_text(a, xml, "SecretAccessKey"),
                                          aws_xml_text(a, xml, "SessionToken")};

    return take(found, "the response", ret, e) < 0 ? ERR_MALFORMED : 0;
}

int aws_credentials_assume(struct aws_client *c, struct aws_service sts, const struct json *action,
                           struct err *e)
{
    struct slice xml;

    return aws_query(c, sts, action, &xml, e)
               ?: aws_credentials_read(c->arena, xml, &c->credentials, e);
}

/* Assumes the role through STS. token is a web identity token, or NULL. */
static int assume(struct aws_client *c, const struct aws_source *s, const char *role,
                  const char *token, struct err *e)
{
    const char *session = aws_setting(s->session_name, "AWS_ROLE_SESSION_NAME") ?: "vault";
    const struct json *action =
        aws_action(c->arena, token ? "AssumeRoleWithWebIdentity" : "AssumeRole", "RoleArn", role,
                   "RoleSessionName", session, "WebIdentityToken", token, NULL);

    return aws_credentials_assume(c, (struct aws_service){"sts", s->sts_region, s->sts_endpoint},
                                  action, e);
}

static int from_settings(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    if (!aws_setting(s->given.key_id, NULL) && !aws_setting(s->given.secret, NULL))
        return NOT_CONFIGURED;
    return take(s->given, "the settings", &c->credentials, e);
}

static int from_environment(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    const struct aws_credentials found = {variable("AWS_ACCESS_KEY_ID"),
                                          variable("AWS_SECRET_ACCESS_KEY"),
                                          variable("AWS_SESSION_TOKEN")};

    return found.key_id ? take(found, "the environment", &c->credentials, e) : NOT_CONFIGURED;
}

static int from_web_identity(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    const char *path = aws_setting(s->web_identity_file, "AWS_WEB_IDENTITY_TOKEN_FILE");
    const char *role = aws_setting(s->role_arn, "AWS_ROLE_ARN"), *token = NULL;

    if (!path)
        return NOT_CONFIGURED;
    if (!role)
        return err_say(e, ERR_CONFIG, "a web identity needs role_arn or AWS_ROLE_ARN");
    return read_text(c->arena, path, &token, e) ?: assume(c, s, role, token, e);
}

static int from_profile(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    struct arena *a = c->arena;
    const char *path = aws_setting(s->file, "AWS_SHARED_CREDENTIALS_FILE");
    const char *profile = aws_setting(s->profile, "AWS_PROFILE"), *text = NULL;
    const bool is_named = path || profile;

    path = path ?: aws_fmt(a, "%s/.aws/credentials", variable("HOME") ?: "");
    profile = profile ?: "default";
    const int r = read_text(a, path, &text, e);
    /* A default credentials file that is missing or unreadable is skipped, because a service's
     * sandbox may hide its home directory, and its home may be /dev/null. */
    if (r < 0)
        return !is_named && (r == -ENOENT || r == -ENOTDIR || r == -EACCES) ? NOT_CONFIGURED : r;
    const struct aws_credentials found = {
        aws_profile_value(a, slice_str(text), profile, "aws_access_key_id"),
        aws_profile_value(a, slice_str(text), profile, "aws_secret_access_key"),
        aws_profile_value(a, slice_str(text), profile, "aws_session_token")};
    if (!is_named && !*found.key_id)
        return NOT_CONFIGURED;
    return take(found, aws_fmt(a, "the profile %s of %s", profile, path), &c->credentials, e);
}

static int fetch(struct aws_client *c, const char *method, const char *url, const char *header,
                 struct slice *ret, struct err *e)
{
    const char *const headers[] = {header, NULL};
    const int r = aws_send(c, &(struct aws_request){method, url, headers}, ret, e);

    *ret = r < 0 ? SLICE_LIT("") : slice_trim(*ret, " \r\n");
    return r < 0 ? err_wrap(e, r, "ask the metadata service") : 0;
}

static int fetch_credentials(struct aws_client *c, const char *url, const char *header,
                             struct err *e)
{
    struct arena *a = c->arena;
    struct json *response = NULL;
    struct slice body;
    const int r = fetch(c, "GET", url, header, &body, e) ?: json_parse(a, body, &response, e);

    return r
               ?: take((struct aws_credentials){aws_member(a, response, "AccessKeyId"),
                                                aws_member(a, response, "SecretAccessKey"),
                                                aws_member(a, response, "Token")},
                       "the response of the metadata service", &c->credentials, e);
}

static int from_container(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    const char *path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *url = path ? aws_fmt(c->arena, ECS_AGENT "%s", path)
                           : variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");

    if (!url)
        return NOT_CONFIGURED;
    const int r = file ? read_text(c->arena, file, &token, e) : 0;
    return r
               ?: fetch_credentials(
                      c, url, token ? aws_fmt(c->arena, "Authorization: %s", token) : NULL, e);
}

/* Gets credentials from EC2's metadata service by IMDSv2, which first asks for a session token. */
static int from_instance(struct aws_client *c, const struct aws_source *s, struct err *e)
{
    const struct slice base =
        slice_trim(slice_str(variable("AWS_EC2_METADATA_SERVICE_ENDPOINT")), "/");
    struct arena *a = c->arena;
    struct slice token, role;

    if (!base.n || strcasecmp(variable("AWS_EC2_METADATA_DISABLED") ?: "", "true") == 0)
        return NOT_CONFIGURED;
    const int r = fetch(c, "PUT", aws_fmt(a, "%.*s/latest/api/token", SLICE_ARG(base)),
                        "X-aws-ec2-metadata-token-ttl-seconds: 60", &token, e);
    if (r < 0)
        return r;
    const char *header = aws_fmt(a, "X-aws-ec2-metadata-token: %.*s", SLICE_ARG(token));
    const char *roles =
        aws_fmt(a, "%.*s/latest/meta-data/iam/security-credentials/", SLICE_ARG(base));
    return fetch(c, "GET", roles, header, &role, e)
               ?: fetch_credentials(c, aws_fmt(a, "%s%.*s", roles, SLICE_ARG(role)), header, e);
}

int aws_credentials_find(struct aws_client *c, const struct aws_source *source, struct err *e)
{
    static int (*const sources[])(struct aws_client *, const struct aws_source *, struct err *) = {
        from_settings, from_environment, from_web_identity,
        from_profile,  from_container,   from_instance};

    c->credentials = (struct aws_credentials){0};
    for (size_t i = 0; i < ARRAY_LEN(sources); i++) {
        const int r = sources[i](c, source, e);
        if (r == 0 && sources[i] != from_web_identity && aws_setting(source->role_arn, NULL))
            return assume(c, source, source->role_arn, NULL, e);
        if (r != NOT_CONFIGURED)
            return r;
    }
    return err_say(
        e, ERR_CONFIG,
        "found no credentials for AWS: configure an access key, or for the role of an EC2 "
        "instance set AWS_EC2_METADATA_SERVICE_ENDPOINT=http://169.254.169.254");
}
