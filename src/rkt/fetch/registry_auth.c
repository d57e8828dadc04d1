/* Who we are to a registry: tokens and passwords. */
#include "rkt/fetch/challenge.h"
#include "rkt/fetch/registry_internal.h"

#define TOKEN_ANSWER_MAX (1 << 20) /* bytes; tokens have some 2,000 */

const struct auth *session_find_auth(const struct config *c, const char *registry)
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

static int get_token(struct session *s, const struct challenge *c, struct err *e)
{
    cleanup_free char *scope = xasprintf("repository:%s:pull", s->ref->repository);
    cleanup_free char *basic = s->auth ? auth_header(s->auth) : NULL;
    struct http_download t = {.url = challenge_url(&s->arena, c, scope), .authorization = basic};
    cleanup_buf struct buf answer;

    if (!t.url)
        return err_set(e, -ENOMEM, "ask for a token");
    buf_init(&answer, TOKEN_ANSWER_MAX);
    int r = download_allowed(s->rkt, t.url, e);
    if (r == 0)
        r = download_get(s->http, &t, &answer, e);
    if (r == 0)
        r = read_token(s, buf_slice(&answer), e);
    if (basic)
        explicit_bzero(basic, strlen(basic));
    buf_wipe(&answer);
    return r < 0 ? err_wrap(e, r, "the token for %s", s->ref->registry) : 0;
}

/* Answers a 401. */
int session_authorize(struct session *s, const char *header, struct err *e)
{
    struct challenge c;
    int r = challenge_parse(&s->arena, slice_str(header), &c);

    if (r < 0)
        return err_set(e, r, "read what %s asks for", s->ref->registry);
    if (c.kind == CHALLENGE_BEARER)
        return get_token(s, &c, e);
    if (c.kind != CHALLENGE_BASIC)
        return err_set(e, ERR_NOT_TRUSTED, "%s asks for a kind of proof that rkt does not have",
                       s->ref->registry);
    if (!s->auth || s->authorization)
        return err_set(e, ERR_NOT_TRUSTED,
                       s->auth ? "%s does not accept the credentials that %s/auth.d has for it"
                               : "%s asks for a user and a password: put them into a file in "
                                 "%s/auth.d (see rkt config)",
                       s->ref->registry, s->rkt->local_config);
    set_authorization(s, auth_header(s->auth));
    return 0;
}

void session_forget(struct session *s)
{
    set_authorization(s, NULL);
}
