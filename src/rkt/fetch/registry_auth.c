/* Who we are to a registry: tokens and passwords. */
#include "base/percent.h"
#include "rkt/fetch/challenge.h"
#include "rkt/fetch/registry_internal.h"

#define TOKEN_ANSWER_MAX (1 << 20) /* bytes; tokens have some 2,000 */

const struct auth *registry_find_auth(const struct config *c, const char *registry)
{
    static const char *const hub[] = {"docker.io", "index.docker.io",
                                      "https://index.docker.io/v1/"};
    const struct auth *auth = auth_find(&c->registries, registry);

    for (size_t i = 0; !auth && i < ARRAY_LEN(hub) && strcmp(registry, DOCKER_HUB) == 0; i++)
        auth = auth_find(&c->registries, hub[i]);
    return auth;
}

static void set_authorization(struct session *s, char *value)
{
    if (s->authorization)
        explicit_bzero(s->authorization, strlen(s->authorization));
    free(s->authorization);
    s->authorization = value;
}

static int read_token(struct session *s, struct slice answer, struct err *e)
{
    struct json *v;
    int r = json_parse(&s->arena, answer, &v, e);

    if (r < 0)
        return err_wrap(e, r, "the answer of the token service");
    struct slice token = json_get_str(v, "token");
    if (!token.n)
        token = json_get_str(v, "access_token");
    for (size_t i = 0; i < token.n; i++)
        if (token.p[i] <= ' ' || token.p[i] > '~')
            token.n = 0; /* a line end would become a header of its own */
    if (!token.n)
        return err_set(e, ERR_MALFORMED, "the token service gave no token");
    set_authorization(s, xasprintf("Bearer %.*s", (int)token.n, (const char *)token.p));
    return 0;
}

static int ask_with_password(struct session *s, const struct challenge *c, const char *scope,
                             struct buf *answer, struct err *e)
{
    struct http_download t = {.url = challenge_url(&s->arena, c, scope)};

    if (!t.url)
        return err_set(e, -ENOMEM, "ask for a token");
    cleanup_free char *basic = s->at->auth ? auth_header(s->at->auth) : NULL;
    t.authorization = basic ?: s->at->authorization;
    t.secret_headers = s->at->headers;
    int r = download_get(s->http, &t, answer, e);
    if (basic)
        explicit_bzero(basic, strlen(basic));
    return r;
}

static int append_body(struct http_transfer *t, struct slice piece, struct err *e)
{
    int r = buf_append_slice(http_transfer_user(t), piece);

    return r < 0 ? err_set(e, ERR_LIMIT, "the response is too long") : 0;
}

/* The OAuth 2 part of the registry's token specification. A POST follows no redirect. */
static int ask_with_refresh_token(struct session *s, const struct challenge *c, const char *scope,
                                  struct buf *answer, struct err *e)
{
    static const char *const headers[] = {"Content-Type: application/x-www-form-urlencoded", NULL};
    const char *const fields[][2] = {{"grant_type=", "refresh_token"},
                                     {"&client_id=", "rkt"},
                                     {"&service=", c->service ?: ""},
                                     {"&scope=", c->scope ?: scope},
                                     {"&refresh_token=", s->at->refresh_token}};
    cleanup_buf struct buf form = {.max = TOKEN_ANSWER_MAX};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (buf_append_str(&form, fields[i][0]) < 0 ||
            percent_encode_query(&form, slice_str(fields[i][1])) < 0)
            return err_set(e, ERR_LIMIT, "the identity token is too long");
    const struct http_transfer_conf conf = {.method = "POST",
                                            .url = c->realm,
                                            .headers = headers,
                                            .secret_headers = s->at->headers,
                                            .body = buf_slice(&form),
                                            .on_body = append_body,
                                            .user = answer};
    struct http_transfer *t = http_transfer_new(s->http, &conf);
    int r = http_transfer_run(t, e);
    const struct http_download result = {.url = c->realm,
                                         .status = http_transfer_result(t)->status};
    http_transfer_free(t);
    buf_wipe(&form);
    return r == 0 && result.status != 200 ? download_status_error(&result, e) : r;
}

static int get_token(struct session *s, const struct challenge *c, struct err *e)
{
    cleanup_free char *scope = xasprintf("repository:%s:pull", s->ref->repository);
    cleanup_buf struct buf answer = {.max = TOKEN_ANSWER_MAX};
    struct rkt rules = *s->rkt;

    if (s->at->may_be_plain && !s->at->may_be_plain(s->at, c->realm))
        rules.insecure &= ~(unsigned)INSECURE_HTTP;
    int r = download_allowed(&rules, c->realm, e);
    if (r == 0)
        r = s->at->refresh_token ? ask_with_refresh_token(s, c, scope, &answer, e)
                                 : ask_with_password(s, c, scope, &answer, e);
    if (r == 0)
        r = read_token(s, buf_slice(&answer), e);
    buf_wipe(&answer);
    return r < 0 ? err_wrap(e, r, "the token for %s", s->server) : 0;
}

/* Answers a 401. */
int session_authorize(struct session *s, const char *header, struct err *e)
{
    struct challenge c;
    int r = challenge_parse(&s->arena, slice_str(header), &c);

    if (r < 0)
        return err_set(e, r, "read what %s asks for", s->server);
    if (c.kind == CHALLENGE_BEARER && !(s->at->auth && s->at->auth->type == AUTH_OAUTH))
        return get_token(s, &c, e);
    if (c.kind == CHALLENGE_NONE)
        return err_set(e, ERR_NOT_TRUSTED, "%s asks for a kind of proof that rkt does not have",
                       s->server);
    if (s->at->is_pull_secret && (!s->at->auth || s->authorization))
        return err_set(e, ERR_NOT_TRUSTED, "%s does not accept the pull secret", s->server);
    if (!s->at->auth && s->at->authorization)
        return err_set(e, ERR_NOT_TRUSTED,
                       "%s does not accept the header Authorization of hosts.toml", s->server);
    if (!s->at->auth && s->at->is_for_kubernetes)
        return err_set(
            e, ERR_NOT_TRUSTED,
            "%s asks for a user and a password: name a Secret for it in the pod's imagePullSecrets",
            s->server);
    if (!s->at->auth || s->authorization)
        return err_set(e, ERR_NOT_TRUSTED,
                       s->at->auth ? "%s does not accept the credentials that %s/auth.d has for it"
                                   : "%s asks for a user and a password: put them into a file in "
                                     "%s/auth.d (see rkt config)",
                       s->server, s->rkt->local_config);
    set_authorization(s, auth_header(s->at->auth));
    return 0;
}

void session_forget(struct session *s)
{
    set_authorization(s, NULL);
}
