#include "consul-template/secrets.h"

#include <strings.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/map.h"
#include "base/rng.h"
#include "consul-template/pems.h"

#define ANSWER_MAX ((size_t)64 << 20)
#define WRAP_HEADER                                                                                \
    "X-Vault-Wrap-TTL: 5m" /* The default of Vault's own client for sys/wrapping/wrap. */
#define RENEWAL_TRIES_MAX                                                                          \
    2 /* Then a new secret is requested: an engine may fail to renew for good. */

struct secrets {
    const struct conf *conf;
    struct asker *asker;
    struct login *login;
    struct vault *vault;        /* the login's; NULL: not asked for yet */
    uint64_t tokens;            /* of the login, as last seen */
    struct secret *all;         /* the oldest first */
    struct secret **end;        /* of that list */
    struct map by_key;          /* the same secrets */
    const struct secret *asked; /* whose request is under way */
    struct secret *inherited;   /* Each has only a key, and an answer until it is tried. */
    double default_s, threshold;
    struct rng rng;
};

static double chance(struct secrets *s)
{
    return (double)rng_below(&s->rng, 1000000) / 1e6;
}

struct secrets *secrets_new(const struct conf *c, struct asker *asker, struct login *login)
{
    struct secrets *s = xcalloc(1, sizeof *s);

    s->conf = c;
    s->default_s = (double)c->vault_lease_ns / (double)NS_PER_S;
    s->threshold = strtod(c->vault_threshold, NULL);
    s->asker = asker;
    s->login = login;
    s->tokens = login_count(login);
    rng_seed_os(&s->rng);
    s->end = &s->all;
    map_init(&s->by_key, (const uint64_t[2]){rng_u64(&s->rng), rng_u64(&s->rng)});
    return s;
}

static void free_secret(struct secret *one)
{
    buf_wipe(&one->answer);
    buf_deinit(&one->answer);
    free(one->key);
    free(one->method);
    free(one->path);
    free(one->body);
    free(one->query);
    free(one->label);
    for (size_t i = 0; i < one->nkeepers; i++)
        free(one->keepers[i]);
    free(one->keepers);
    free(one->real_path);
    free(one);
}

void secrets_free(struct secrets *s)
{
    if (!s)
        return;
    *s->end = s->inherited;
    while (s->all) {
        struct secret *one = s->all;
        s->all = one->next;
        free_secret(one);
    }
    map_deinit(&s->by_key);
    free(s);
}

bool secrets_keep_only(struct secrets *s, secret_is_used *is_used, void *ctx)
{
    struct secret **at = &s->all, *one;
    bool done = true;

    while ((one = *at))
        if (is_used(ctx, &one->version)) {
            at = &one->next;
        } else if (one == s->asked) {
            at = &one->next;
            done = false;
        } else {
            *at = one->next;
            map_remove(&s->by_key, slice_str(one->key));
            free_secret(one);
        }
    s->end = at;
    return done;
}

/*
 * Asking.
 */

/* What templates see of an answer: it is new when this differs. */
static bool same_answer(const struct json *a, const struct json *b)
{
    return json_equal(json_get(a, "data"), json_get(b, "data")) &&
           slice_eq(json_get_str(a, "lease_id"), json_get_str(b, "lease_id")) &&
           slice_eq(json_get_str(json_get(a, "wrap_info"), "token"),
                    json_get_str(json_get(b, "wrap_info"), "token")) &&
           slice_eq(json_get_str(json_get(a, "auth"), "client_token"),
                    json_get_str(json_get(b, "auth"), "client_token"));
}

static void keep(struct secret *one, struct slice text)
{
    buf_wipe(&one->answer);
    buf_append_slice(&one->answer, text);
    one->version++;
}

static void set_next(struct secret *one, double seconds)
{
    one->next_ns = clock_mono_ns(&clock_system) + (uint64_t)(MAX(seconds, 0.1) * (double)NS_PER_S);
    one->failures = 0;
}

static void take_answer(struct secrets *s, struct secret *one, struct arena *a, struct json *answer)
{
    int64_t now_s = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    struct json *before = NULL;
    bool renew;

    if (one->answer.n)
        json_parse(a, buf_slice(&one->answer), &before, NULL);
    if (!before || !same_answer(before, answer))
        keep(one, json_text(a, answer));
    set_next(one, secret_wait_s(answer, s->default_s, s->threshold, now_s, chance(s), &renew));
    const struct json *auth = json_get(answer, "auth");
    const bool is_token = json_get_str(auth, "client_token").n;
    one->leased = is_token || json_get_str(answer, "lease_id").n;
    one->renewable = renew;
    one->lease_s = json_get_i64(is_token ? auth : answer, "lease_duration", 0);
    const struct json *data = json_get(answer, "data");
    one->has_key = json_get(data, "certificate") && json_get(data, "private_key");
}

/* Sends the renewal of a lease, or of a token, which renews itself. */
static int send_renewal(struct secrets *s, const struct secret *one, struct arena *a,
                        struct json **ret, struct err *e)
{
    struct json *body = json_obj(a), *kept;
    const struct slice text = slice_of(arena_dup(a, one->answer.p, one->answer.n), one->answer.n);
    int r = text.p ? json_parse(a, text, &kept, e) : -ENOBUFS;

    if (r < 0)
        return r;
    const struct slice token = json_get_str(json_get(kept, "auth"), "client_token");
    if (!token.n) {
        json_set_cstr(body, "lease_id", json_str(a, json_get_str(kept, "lease_id")));
        return vault_ask(s->vault, a, "PUT", "sys/leases/renew", body, ret, e);
    }
    cleanup_free char *header =
        xasprintf(VAULT_TOKEN_HEADER "%.*s", (int)token.n, (const char *)token.p);
    r = vault_ask_with(s->vault, a, header, "auth/token/renew-self", body, ret, e);
    explicit_bzero(header, strlen(header));
    return r;
}

/* Returns 1 if its lease has got at least half of its length again, 0 if it has to be replaced, or
 * ERR_UNAVAILABLE: then nothing is known of the lease, and the renewal is tried again. */
static int renew_lease(struct secrets *s, struct secret *one, struct arena *a, struct err *e)
{
    struct json *answer;
    bool renew;
    int r = send_renewal(s, one, a, &answer, e);

    if (r < 0)
        return r == ERR_UNAVAILABLE && one->failures < RENEWAL_TRIES_MAX ? r : 0;
    const struct json *auth = json_get(answer, "auth");
    if (json_get_i64(auth && auth->kind == JSON_OBJ ? auth : answer, "lease_duration", 0) * 2 <
        one->lease_s)
        return 0;
    log_printf(LOG_DEBUG, "(vault) renewed %s", one->label);
    set_next(one, secret_wait_s(answer, s->default_s, s->threshold, 0, chance(s), &renew));
    return 1;
}

/*
 * Leases of an earlier agent.
 */

static void export_one(struct arena *a, struct json *state, const struct secret *one)
{
    json_set_cstr(state, one->key, json_str(a, buf_slice(&one->answer)));
}

struct json *secrets_export(const struct secrets *s, struct arena *a)
{
    struct json *state = json_obj(a);

    for (const struct secret *one = s->inherited; one; one = one->next)
        if (one->answer.n && login_is_inherited(s->login))
            export_one(a, state, one);
    for (const struct secret *one = s->all; one; one = one->next)
        if (one->renewable && one->token == login_count(s->login))
            export_one(a, state, one);
    return state;
}

void secrets_import(struct secrets *s, const struct json *state)
{
    json_each (it, state) {
        struct secret *one = xcalloc(1, sizeof *one);
        one->key = xasprintf("%.*s", SLICE_ARG(it->key));
        buf_init(&one->answer, ANSWER_MAX);
        keep(one, it->text);
        one->next = s->inherited;
        s->inherited = one;
    }
}

/* Returns as renew_lease does. Templates run during the renewal, and must not see the old answer
 * before it has succeeded. */
static int take_inherited(struct secrets *s, struct secret *one, struct arena *a, struct err *e)
{
    struct secret *old = login_is_inherited(s->login) ? s->inherited : NULL;
    struct json *answer;

    while (old && strcmp(old->key, one->key) != 0)
        old = old->next;
    if (!old || json_parse(a, buf_slice(&old->answer), &answer, NULL) < 0)
        return 0;
    take_answer(s, old, a, answer);
    old->label = old->label ?: xstrdup(one->label);
    old->failures = one->failures;
    const int r = renew_lease(s, old, a, e);
    if (r > 0) {
        take_answer(s, one, a, answer);
        one->next_ns = old->next_ns;
    }
    if (r >= 0)
        buf_wipe(&old->answer);
    return r;
}

/*
 * Paths.
 */

static const char *label_if_redacted(const struct secret *one)
{
    return one->redact ? one->label : NULL;
}

static bool is_list(const struct secret *one)
{
    return strcmp(one->method, "LIST") == 0;
}

/* The real path, with what a mount with versions puts into it. */
static int find_path(struct secrets *s, struct secret *one, struct arena *a, struct err *e)
{
    const struct slice path = slice_str(one->path);
    struct vault_mount m;

    if (one->real_path)
        return 0;
    int r = vault_find_mount(s->vault, a, one->path, label_if_redacted(one), &m, e);
    if (r == 0)
        one->real_path = xstrdup(is_list(one) ? vault_path_of_folder(a, &m, path)
                                              : vault_path_of_secret(a, &m, path));
    one->versioned = m.versioned;
    return r;
}

/*
 * Certificates.
 */

/* Whether files hold what the request asks for: a certificate for its CSR or with a private key,
 * and with its common name. Of several certificates in a file, nobody knows whose each is. */
static bool is_as_asked(const struct secret *one, struct arena *a, const struct pems *p)
{
    struct json *body;

    if (!p->cert.n || p->several || json_parse(a, slice_str(one->body), &body, NULL) < 0)
        return false;
    const struct slice name = json_get_str(body, "common_name"), csr = json_get_str(body, "csr");
    /* By default, pki/sign takes the common name from the CSR, whatever the request says. */
    if (csr.n)
        return pems_are_for_request(p, csr);
    return p->key.n && (!name.n || (name.n == p->common_name.n &&
                                    strncasecmp((const char *)name.p,
                                                (const char *)p->common_name.p, name.n) == 0));
}

/* Keeps the text when its certificate is good for a while. */
static bool take_pems(struct secrets *s, struct secret *one, struct arena *a, struct slice text,
                      bool issued)
{
    int64_t now_s = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    struct pems p;

    if (pems_read(a, text, &p) < 0 || (!p.cert.n && !p.nchain))
        return false;
    if (!issued && !is_as_asked(one, a, &p))
        return false;
    double part = s->threshold + (chance(s) - 0.5) * 0.06;
    double left = (double)(p.from_s - now_s) + (double)(p.until_s - p.from_s) * MIN(part, 0.99);
    if (issued) /* its beginning is set back, which is most of a short life */
        left = MAX(left, (double)(p.until_s - now_s) / 2);
    if (left <= 0)
        return false;
    keep(one, text);
    one->restored = !issued;
    one->has_key = p.key.n;
    set_next(one, left);
    return true;
}

static int take_issued(struct secrets *s, struct secret *one, struct arena *a,
                       const struct json *answer, struct err *e)
{
    cleanup_buf struct buf text = {.max = ANSWER_MAX};

    json_each (it, json_get(answer, "data")) {
        if (it->kind == JSON_STR)
            buf_printf(&text, "%.*s\n", (int)it->text.n, (const char *)it->text.p);
        json_each (part, slice_eq_str(it->key, "ca_chain") ? it : NULL)
            buf_printf(&text, "%.*s\n", (int)part->text.n, (const char *)part->text.p);
    }
    bool good = take_pems(s, one, a, buf_slice(&text), true);
    buf_wipe(&text);
    return good ? 0 : err_set(e, ERR_CONFIG, "%s gives no certificate", one->label);
}

static bool has_keeper(const struct secret *one, const char *keeper)
{
    for (size_t i = 0; i < one->nkeepers; i++)
        if (strcmp(one->keepers[i], keeper) == 0)
            return true;
    return false;
}

/* Whether the file holds what was asked for otherwise, as with another name. */
static bool keeps_another(const struct secrets *s, const char *keeper)
{
    for (const struct secret *one = s->all; one; one = one->next)
        if (one->answer.n && has_keeper(one, keeper))
            return true;
    return false;
}

/* Takes the certificate, its key and the authorities from its files. All have to be there: the one
 * that is missing may need a part that the others lack. */
static bool is_kept(struct secrets *s, struct secret *one)
{
    cleanup_buf struct buf text = {.max = ANSWER_MAX};
    bool good = !one->answer.n && one->nkeepers;
    struct arena a;

    for (size_t i = 0; good && i < one->nkeepers; i++) {
        const size_t before = text.n;
        good = !keeps_another(s, one->keepers[i]) &&
               file_read(AT_FDCWD, one->keepers[i], &text) == 0 && text.n > before;
    }
    arena_init(&a, 2 * ANSWER_MAX);
    good = good && take_pems(s, one, &a, buf_slice(&text), false);
    arena_reset_wipe(&a);
    arena_deinit(&a);
    buf_wipe(&text);
    return good;
}

/* One more file takes parts of the certificate. */
static void add_keeper(struct secrets *s, struct secret *one, const char *keeper)
{
    one->keepers = xrealloc(one->keepers, (one->nkeepers + 1) * sizeof *one->keepers);
    one->keepers[one->nkeepers++] = xstrdup(keeper);
    if (one->restored) { /* it has to agree with this file too */
        buf_wipe(&one->answer);
        one->restored = false;
        one->next_ns = 0;
        one->version++;
    }
    /* Several files are read by the asker, which wakes the templates that have run before. */
    if (one->nkeepers == 1)
        is_kept(s, one);
}

/*
 * All of them.
 */

/* A response with the names in the folder, which may be none. */
static int list(struct secrets *s, const struct secret *one, struct arena *a, struct json **ret,
                struct err *e)
{
    struct json *keys, *data = json_obj(a);
    int r = vault_list(s->vault, a, one->real_path, label_if_redacted(one), &keys, e);

    *ret = json_obj(a);
    json_set_cstr(data, "keys", keys ? json_clone(a, keys) : json_arr(a));
    json_set_cstr(*ret, "data", data);
    return r == 0 && arena_failed(a) ? err_say(e, ERR_LIMIT, "%s lists too many names", one->label)
                                     : r;
}

static int ask(struct secrets *s, struct secret *one, struct arena *a, struct err *e)
{
    struct json *answer, *body = NULL;
    int r = 0;

    if (is_kept(s, one))
        return 0;
    r = login_get(s->login, &s->vault, e);
    one->token = login_count(s->login);
    if (r == 0 && one->renewable && (r = renew_lease(s, one, a, e)) > 0)
        return 0;
    if (r == 0 && !one->answer.n && (r = take_inherited(s, one, a, e)) > 0)
        return 0;
    if (r == 0 && one->body)
        r = json_parse(a, slice_str(one->body), &body, e);
    if (r == 0)
        r = find_path(s, one, a, e);
    if (r == 0 && body && one->versioned) {
        struct json *data = body;
        body = json_obj(a);
        json_set_cstr(body, "data", data);
    }
    const struct vault_request rq = {
        one->method,
        one->real_path,
        one->query,
        body,
        .header = body && strcmp(one->path, "sys/wrapping/wrap") == 0 ? WRAP_HEADER : NULL,
        .label = label_if_redacted(one)};
    if (r == 0)
        r = is_list(one) ? list(s, one, a, &answer, e) : vault_send(s->vault, a, &rq, &answer, e);
    /* A write may succeed without a response, as in kv version 1. Templates then get nil. */
    if (r == 0 && !answer && body)
        answer = json_null(a);
    if (r == 0 && !answer)
        r = err_set(e, ERR_NOT_FOUND, "no secret exists at %s", one->label);
    if (r < 0)
        return r;
    if (one->nkeepers)
        return take_issued(s, one, a, answer, e);
    take_answer(s, one, a, answer);
    return 0;
}

static void refresh(struct secrets *s, struct secret *one)
{
    struct arena a;
    struct err e = {0};

    arena_init(&a, 4 * ANSWER_MAX);
    s->asked = one;
    int r = ask(s, one, &a, &e);
    if (r == ERR_NOT_TRUSTED)
        login_doubt(s->login);
    s->asked = NULL;
    if (r < 0 && !asker_is_ending(s->asker)) {
        const uint64_t pause = conf_pause_ns(s->conf, one->failures);
        free(take_ptr(&one->real_path)); /* the mount may come, or be shown to the next token */
        one->next_ns = clock_mono_ns(&clock_system) + pause / 2 + rng_below(&s->rng, pause / 2 + 1);
        one->failures++;
        log_printf(LOG_WARN, "(vault) %s%s", e.msg,
                   one->answer.n ? " (the last answer stays)" : " (asked again later)");
    }
    arena_reset_wipe(&a);
    arena_deinit(&a);
}

static char *copy(const char *s)
{
    return s ? xstrdup(s) : NULL;
}

/* Requests that share a secret have the same key, and no others do. The caller frees it. */
static char *key_of(const struct secret_ask *ask)
{
    return xasprintf("%s %d %zu:%s %zd:%s %s", ask->method, ask->keeper != NULL, strlen(ask->path),
                     ask->path, ask->query ? (ssize_t)strlen(ask->query) : -1, ask->query ?: "",
                     ask->body ?: "");
}

const struct secret *secrets_find(struct secrets *s, const struct secret_ask *ask)
{
    cleanup_free char *key = key_of(ask);

    return map_get(&s->by_key, slice_str(key));
}

const struct secret *secrets_get(struct secrets *s, const struct secret_ask *ask)
{
    cleanup_free char *key = key_of(ask);
    struct secret *one = map_get(&s->by_key, slice_str(key));

    if (!one) {
        one = *s->end = xcalloc(1, sizeof *one);
        s->end = &one->next;
        one->key = take_ptr(&key);
        map_put(&s->by_key, slice_str(one->key), one);
        one->method = copy(ask->method);
        one->path = copy(ask->path);
        one->query = copy(ask->query);
        one->body = copy(ask->body);
        one->label = copy(ask->label);
        one->redact = ask->redact;
        buf_init(&one->answer, ANSWER_MAX);
    }
    if (ask->keeper && !has_keeper(one, ask->keeper))
        add_keeper(s, one, ask->keeper);
    if (!one->next_ns)
        asker_poke(s->asker);
    return one;
}

bool secrets_want(const struct secrets *s)
{
    for (const struct secret *one = s->all; one; one = one->next)
        if (!one->answer.n && !one->failures)
            return true;
    return false;
}

/* Another token: leases end with the old one, and what was refused may be allowed now. */
static void follow_token(struct secrets *s)
{
    if (s->tokens == login_count(s->login))
        return;
    s->tokens = login_count(s->login);
    for (struct secret *one = s->all; one; one = one->next)
        if (one->token != s->tokens && (one->leased || one->failures)) {
            one->renewable = false;
            one->next_ns = 0;
        }
}

bool secrets_tick(void *secrets, uint64_t *ret_next_ns)
{
    struct secrets *s = secrets;
    bool any = login_tick(s->login);
    uint64_t next_ns = UINT64_MAX;

    follow_token(s);
    for (struct secret *one = s->all; one && !asker_is_ending(s->asker); one = one->next) {
        if (one->next_ns <= clock_mono_ns(&clock_system)) {
            refresh(s, one);
            any = true;
        }
        next_ns = MIN(next_ns, one->next_ns);
    }
    *ret_next_ns = MIN(next_ns, login_next_ns(s->login));
    return any;
}

int secrets_failure(const struct secrets *s, secret_is_used *is_used, void *ctx, struct err *e)
{
    const struct conf *c = s->conf;
    const uint64_t most = c->vault_retry ? c->vault_attempts : 1;

    for (const struct secret *one = s->all; one; one = one->next)
        if (most && one->failures >= most && (c->lookup_fatal || (c->once && !one->answer.n)) &&
            is_used(ctx, &one->version))
            return err_set(e, ERR_UNAVAILABLE, "vault: %s: asked %" PRIu64 " times in vain",
                           one->label, most);
    if (c->once && login_sink_failure(s->login, e) < 0)
        return ERR_CONFIG;
    return c->login_fatal ? login_failure(s->login, e) : 0;
}
