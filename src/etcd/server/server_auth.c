/* Who calls: by a simple token, which every member learns from the log; by a signed one; or by a
 * certificate. The last two are checked once and then remembered. */
#include "etcd/server/server_internal.h"

#include "base/file.h"
#include "base/log.h"
#include "crypto/x509/read.h"
#include "etcd/server/passwords.h"

#define TOKENS_BYTES_MAX (32u << 20)      /* some 300,000 simple tokens, or 60,000 signed ones */
#define CERTS_BYTES_MAX  (8u << 20)       /* some 8,000 certificates */
#define REMEMBER_NS      (600 * NS_PER_S) /* what is unused for longer is checked anew */
#define KEY_FILE_MAX     (64u * 1024)     /* a chain of certificates at most */
#define KEYS_LOOK_NS     NS_PER_S         /* how often the key files are read */
#define CLAIMS_BYTES_MAX (64 * JWT_BYTES_MAX) /* a token as a tree */

/* --- the keys of signed tokens --- */

static int read_key_file(const char *path, struct buf *out, uint8_t sum[SHA256_BYTES],
                         struct err *e)
{
    int r = path ? file_read(AT_FDCWD, path, out) : 0;

    sha256(buf_slice(out), sum);
    return r < 0 ? err_set(e, r, "read '%s'", path) : 0;
}

/* 1: there are new keys; 0: the files are as they were; or a failure, once for each content. */
static int read_keys(struct callers *c, struct err *e)
{
    cleanup_buf struct buf public = {.max = KEY_FILE_MAX}, private = {.max = KEY_FILE_MAX};
    uint8_t sums[sizeof c->key_sums] = {0};
    struct jwt_keys *keys = NULL;
    int r = read_key_file(c->jwt.public_file, &public, sums, e);

    if (r == 0)
        r = read_key_file(c->jwt.private_file, &private, sums + SHA256_BYTES, e);
    if (memcmp(sums, c->key_sums, sizeof sums) == 0)
        r = 0;
    else if (r == 0)
        r = jwt_keys_new(c->jwt.method, buf_slice(&public), buf_slice(&private), &keys, e);
    memcpy(c->key_sums, sums, sizeof sums);
    buf_wipe(&private);
    if (!keys)
        return r;
    jwt_keys_free(c->keys);
    c->keys = keys;
    tokens_clear(&c->verified);
    return 1;
}

/* --- life --- */

void server_auth_init(struct server *s)
{
    const uint64_t seed[2] = {rng_u64(&s->rng), rng_u64(&s->rng)};
    struct callers *c = &s->callers;

    tokens_init(&c->simple, TOKENS_BYTES_MAX, s->conf->auth_token_ttl_s * NS_PER_S, seed);
    tokens_init(&c->verified, TOKENS_BYTES_MAX, REMEMBER_NS, seed);
    tokens_init(&c->certs, CERTS_BYTES_MAX, REMEMBER_NS, seed);
}

int server_auth_open(struct server *s, struct err *e)
{
    int r = jwt_conf_parse(s->conf->auth_token, &s->callers.jwt, e);

    if (r == 0 && s->callers.jwt.method)
        r = read_keys(&s->callers, e);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "--auth-token") : 0;
}

void server_auth_free(struct server *s)
{
    struct callers *c = &s->callers;

    tokens_clear(&c->simple);
    tokens_clear(&c->verified);
    tokens_clear(&c->certs);
    jwt_keys_free(c->keys);
    jwt_conf_deinit(&c->jwt);
}

/* Calls that would keep a token alive cannot be read while the event loop is stalled. */
static struct tokens *simple_tokens(struct server *s, uint64_t now_ns)
{
    struct callers *c = &s->callers;
    const uint64_t stall_ns = now_ns - expiry_clock_ns(&c->expiry, now_ns);

    c->simple.idle_ns = s->conf->auth_token_ttl_s * NS_PER_S + stall_ns;
    return &c->simple;
}

void server_auth_tick(struct server *s, uint64_t now_ns)
{
    struct callers *c = &s->callers;
    struct err e = {0};

    expiry_clock_tick(&c->expiry, now_ns, 0, 0);
    tokens_expire(simple_tokens(s, now_ns), now_ns);
    tokens_expire(&c->certs, now_ns);
    if (!c->keys || now_ns - c->keys_read_ns < KEYS_LOOK_NS)
        return;
    tokens_expire(&c->verified, clock_wall_ns(&s->clock));
    c->keys_read_ns = now_ns;
    int r = read_keys(c, &e);
    if (r < 0)
        log_warn("auth", "the keys of tokens changed but cannot be used; the old ones stay",
                 LOG_STR("error", e.msg));
    else if (r > 0)
        log_info("auth", "keys of tokens reloaded");
}

const struct auth *server_auth(const struct server *s)
{
    return s->auth;
}

struct auth_who server_user(const struct server *s, struct slice name)
{
    return name.n && auth_enabled(s->auth) ? (struct auth_who){name, auth_revision(s->auth)}
                                           : (struct auth_who){0};
}

static bool has_user(const void *auth, struct slice name)
{
    return !auth_enabled(auth) || auth_user(auth, name);
}

void server_end_calls_of_deleted_users(struct server *s)
{
    watch_hub_check_users(s->watches, has_user, s->auth);
}

struct passwords *server_passwords(struct server *s)
{
    if (!s->passwords)
        s->passwords = passwords_new(machine_uv_loop(s->machine), (unsigned)s->conf->bcrypt_cost);
    return s->passwords;
}

/* --- who calls; NULL: nobody we know --- */

static const struct auth_who *by_simple_token(struct server *s, struct slice token)
{
    if (token.n <= TOKEN_LETTERS || token.p[TOKEN_LETTERS] != '.')
        return NULL;
    const uint64_t now_ns = server_now_ns(s);
    return tokens_find(simple_tokens(s, now_ns), slice_of(token.p, TOKEN_LETTERS), now_ns);
}

static const struct auth_who *by_signed_token(struct server *s, struct slice token)
{
    struct callers *c = &s->callers;
    uint64_t now_ns = clock_wall_ns(&s->clock), end_ns;
    const struct auth_who *who = tokens_find(&c->verified, token, now_ns);
    struct jwt_claims claims;
    struct arena a;

    if (who)
        return who;
    arena_init(&a, CLAIMS_BYTES_MAX);
    if (jwt_verify(c->keys, token, (int64_t)(now_ns / NS_PER_S), &a, &claims) == 0) {
        if (__builtin_mul_overflow(claims.expires_s, NS_PER_S, &end_ns))
            end_ns = UINT64_MAX;
        tokens_put(&c->verified, token, &claims.who, now_ns, end_ns);
    }
    arena_deinit(&a);
    return tokens_find(&c->verified, token, now_ns);
}

/* The last common name of the subject, as Go has it. */
static const struct auth_who *by_certificate(struct server *s, struct slice der)
{
    uint64_t now_ns = server_now_ns(s);
    const struct auth_who *who = tokens_find(&s->callers.certs, der, now_ns);
    struct arena a;

    if (who)
        return who;
    cleanup_x509 X509 *cert = x509_read_der(der);
    arena_init(&a, CERTS_BYTES_MAX);
    const struct auth_who named = {cert ? x509_common_name(&a, cert) : SLICE_EMPTY};
    tokens_put(&s->callers.certs, der, &named, now_ns, UINT64_MAX);
    arena_deinit(&a);
    return tokens_find(&s->callers.certs, der, now_ns);
}

int server_identify(struct server *s, struct slice token, struct slice cert_der,
                    struct auth_who *ret)
{
    bool is_signed = token.n && s->callers.keys;
    const struct auth_who *who = NULL;

    if (is_signed)
        who = by_signed_token(s, token);
    else if (token.n)
        who = by_simple_token(s, token);
    else if (cert_der.n && s->conf->client_cert_auth) /* else nobody has verified it */
        who = by_certificate(s, cert_der);
    if (!who)
        return token.n ? ERR_INVALID_TOKEN : ERR_USER_EMPTY;
    *ret = (struct auth_who){who->name, is_signed ? who->revision : auth_revision(s->auth)};
    return 0;
}

bool server_signs_tokens(const struct server *s)
{
    return s->callers.keys != NULL;
}

int server_sign_token(struct server *s, struct slice name, struct buf *out)
{
    const struct jwt_claims claims = {
        {name, auth_revision(s->auth)},
        (int64_t)((clock_wall_ns(&s->clock) + s->callers.jwt.ttl_ns) / NS_PER_S)};

    return jwt_sign(s->callers.keys, &claims, out);
}
