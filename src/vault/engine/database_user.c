/* database_user: users of the database server: made, extended, given passwords, dropped. */
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/clock.h"
#include "base/log.h"
#include "crypto/digest.h"
#include "vault/core/ident.h"
#include "vault/core/vault.h"
#include "vault/engine/database.h"
#include "vault/engine/db_text.h"
#include "vault/engine/pg.h"
#include "vault/policy/password.h"
#include "vault/store/store_log.h"

#define PASSWORD_CHARS   32   /* base62: 190 bits */
#define SCRAM_ROUNDS     4096 /* as PostgreSQL itself has them */
#define SCRAM_SALT_BYTES 16

struct slice db_new_password(struct request *rq, const struct json *config)
{
    struct slice policy = json_get_str(config, "password_policy"), s;

    if (policy.n) {
        if (password_by_policy(rq, policy, &s) == 0)
            return s;
        req_warn(rq,
                 "there is no password policy \"%.*s\", which the connection names: the password "
                 "was made without it",
                 (int)policy.n, (const char *)policy.p);
    }
    s = ident_base62(rq->arena, PASSWORD_CHARS);
    /* A dash and a kind of each, for servers that ask for them. */
    return arena_fmt(rq->arena, "A1a-%.*s", (int)s.n, (const char *)s.p);
}

bool db_hashes_passwords(const struct json *config)
{
    return slice_eq_str(json_get_str(config, "password_authentication"), "scram-sha-256");
}

/* The password in the form in which PostgreSQL stores it (RFC 5803), so that no log of statements
 * shows it. Clients normalize other characters than ASCII first, which is not done here. */
static int scram_verifier(struct arena *a, struct slice password, struct slice *ret, struct err *e)
{
    uint8_t salt[SCRAM_SALT_BYTES], salted[SHA256_BYTES], client[SHA256_BYTES], key[SHA256_BYTES];
    char text[3][2 * SHA256_BYTES] = {0};

    for (size_t i = 0; i < password.n; i++)
        if (password.p[i] > 0x7f)
            return err_set(e, ERR_INTERNAL,
                           "scram-sha-256 needs a password policy of ASCII characters");
    crypto_random(salt, sizeof salt);
    if (PKCS5_PBKDF2_HMAC((const char *)password.p, (int)password.n, salt, sizeof salt,
                          SCRAM_ROUNDS, EVP_sha256(), sizeof salted, salted) != 1)
        return -EIO;
    base64_encode(salt, sizeof salt, text[0]);
    hmac_sha256(slice_of(salted, sizeof salted), SLICE_LIT("Client Key"), client);
    sha256(slice_of(client, sizeof client), key);
    base64_encode(key, sizeof key, text[1]);
    hmac_sha256(slice_of(salted, sizeof salted), SLICE_LIT("Server Key"), key);
    base64_encode(key, sizeof key, text[2]);
    explicit_bzero(salted, sizeof salted);
    explicit_bzero(client, sizeof client);
    *ret = arena_fmt(a, "SCRAM-SHA-256$%d:%s$%s:%s", SCRAM_ROUNDS, text[0], text[1], text[2]);
    return ret->n ? 0 : -ENOMEM;
}

static int run(struct request *rq, const struct db_user *u, const struct slice *texts, size_t n,
               struct err *e)
{
    struct db_fill f = {
        .name = u->name, .password = u->password, .expiration = db_time(rq->arena, u->expires_ns)};
    struct slice *filled = arena_alloc(rq->arena, (n + 1) * sizeof *filled);
    int r = u->hashed ? scram_verifier(rq->arena, u->password, &f.password, e) : 0;

    if (r < 0 || !filled)
        return r < 0 ? r : -ENOMEM;
    for (size_t i = 0; i < n; i++) {
        filled[i] = db_fill_sql(rq->arena, texts[i], &f);
        if (!filled[i].n && texts[i].n)
            return err_set(e, ERR_INTERNAL,
                           "statement %zu is too long, or has a name or password with quotes in it "
                           "elsewhere than alone between quotes, as in \"{{name}}\"",
                           i + 1);
    }
    return pg_run(rq, u->conninfo, filled, n, e);
}

static int run_or(struct request *rq, const struct db_user *u, const struct json *statements,
                  const char *fallback, struct err *e)
{
    size_t n;
    struct slice *texts = db_statements_decode(rq->arena, statements, &n);

    if (!texts)
        return -ENOMEM;
    if (!n)
        texts[n++] = slice_str(fallback);
    return run(rq, u, texts, n, e);
}

int db_user_make(struct request *rq, const struct db_user *u, const struct json *statements,
                 struct err *e)
{
    size_t n;
    struct slice *texts = db_statements_decode(rq->arena, statements, &n);

    return texts ? run(rq, u, texts, n, e) : -ENOMEM;
}

int db_user_extend(struct request *rq, const struct db_user *u, const struct json *statements,
                   struct err *e)
{
    return run_or(rq, u, statements, "ALTER ROLE \"{{name}}\" VALID UNTIL '{{expiration}}'", e);
}

int db_user_password(struct request *rq, const struct db_user *u, const struct json *statements,
                     struct err *e)
{
    return run_or(rq, u, statements, "ALTER ROLE \"{{name}}\" WITH PASSWORD '{{password}}'", e);
}

/*
 * Dropping. A role with any grant left cannot be dropped, so all it was granted is taken back
 * first: only that, since to revoke on what is none of vault's business is an error for all but
 * superusers. The names come from the server and are quoted by it.
 */

static const char user_query[] = "SELECT rolname FROM pg_roles WHERE rolname = $1";

static const char grants_query[] =
    "WITH me AS (SELECT oid FROM pg_roles WHERE rolname = $1), "
    "granted AS ("
    "SELECT format('%s %I.%I', CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, nspname,"
    "  relname) AS what, relacl AS acl"
    "  FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace "
    "UNION ALL SELECT format('TABLE %I.%I', nspname, relname), attacl"
    "  FROM pg_attribute JOIN pg_class c ON c.oid = attrelid"
    "  JOIN pg_namespace n ON n.oid = relnamespace "
    "UNION ALL SELECT format('ROUTINE %s', oid::regprocedure), proacl FROM pg_proc "
    "UNION ALL SELECT format('TYPE %s', oid::regtype), typacl FROM pg_type "
    "UNION ALL SELECT format('LANGUAGE %I', lanname), lanacl FROM pg_language "
    "UNION ALL SELECT format('SCHEMA %I', nspname), nspacl FROM pg_namespace "
    "UNION ALL SELECT format('DATABASE %I', datname), datacl FROM pg_database), "
    "mine AS (SELECT DISTINCT what FROM granted, aclexplode(acl) a, me WHERE a.grantee = me.oid) "
    "SELECT text FROM ("
    "SELECT 1, format('REVOKE ALL ON %s FROM %I', what, $1::text) FROM mine "
    "UNION ALL SELECT 2, format('DROP ROLE IF EXISTS %I', $1::text)) AS t (turn, text) "
    "ORDER BY turn";

/* 1, 0, or negative. */
static int user_exists(struct request *rq, const struct db_user *u, const char *name, struct err *e)
{
    struct slice *rows;
    size_t n;
    int r = pg_column(rq, u->conninfo, user_query, name, rq->arena, &rows, &n, e);

    return r < 0 ? r : n > 0;
}

static int drop_by_default(struct request *rq, const struct db_user *u, const char *name,
                           struct err *e)
{
    struct slice *rows;
    size_t n;
    int r = user_exists(rq, u, name, e);

    if (r <= 0) /* gone already: what was wanted */
        return r;
    r = pg_column(rq, u->conninfo, grants_query, name, rq->arena, &rows, &n, e);
    return r < 0 ? r : pg_run(rq, u->conninfo, rows, n, e);
}

/* Statements of the operator's may fail because all was done before: by an attempt whose commit to
 * the store did not come about, or by somebody else. */
static int drop_by(struct request *rq, const struct db_user *u, const char *name,
                   const struct slice *texts, size_t n, struct err *e)
{
    struct err ignored;
    int r = run(rq, u, texts, n, e);

    return r == ERR_INTERNAL && user_exists(rq, u, name, &ignored) == 0 ? 0 : r;
}

int db_user_drop(struct request *rq, const struct db_user *u, const struct json *statements,
                 struct err *e)
{
    cleanup_free char *name = xasprintf("%.*s", (int)u->name.n, (const char *)u->name.p);
    size_t n;
    struct slice *texts = db_statements_decode(rq->arena, statements, &n);

    if (!texts)
        return -ENOMEM;
    return n ? drop_by(rq, u, name, texts, n, e) : drop_by_default(rq, u, name, e);
}

/*
 * What must not be forgotten between the server's commit and ours.
 */

struct wal {
    struct slice storage, user, config;
    const struct json *revocation;
    uint64_t now_ns;
    bool alone; /* no other request may be at a user of that name */
};

static struct slice wal_key(struct request *rq, struct slice user)
{
    return view_keyf(&rq->view, "wal/%.*s", (int)user.n, (const char *)user.p);
}

static int wal_put(struct request *rq, void *ctx)
{
    const struct wal *w = ctx;
    struct json *o = json_obj(rq->arena);
    struct slice there;

    rq->view = view_sub_slice(&rq->root, w->storage);
    int r = w->alone ? view_get(&rq->view, wal_key(rq, w->user), &there) : -ENOENT;
    if (r != -ENOENT)
        return r < 0 ? r : -EEXIST;
    json_set_cstr(o, "config", json_str(rq->arena, w->config));
    json_set_cstr(o, "made", json_i64(rq->arena, (int64_t)w->now_ns));
    if (w->revocation)
        json_set_cstr(o, "revocation", json_clone(rq->arena, w->revocation));
    return view_put_json(&rq->view, wal_key(rq, w->user), o);
}

struct undo_user {
    struct request *rq;
    struct db_user user;
    struct wal wal;
};

static int wal_forget(struct request *rq, void *ctx)
{
    const struct wal *w = ctx;

    rq->view = view_sub_slice(&rq->root, w->storage);
    return db_wal_end(rq, w->user);
}

/* The request came to nothing: so does its user. Should this fail too, or the node no longer lead,
 * the periodic work of the active node finds the name. */
static void drop_again(void *ctx)
{
    struct undo_user *u = ctx;
    struct err e = {0};

    /* The commit replaces the record with a lease, so one of the two is stored and ends the user.
     * Dropping it now would free its name, and the lease could then end another user's. */
    if (u->rq->failure == STORE_UNCONFIRMED)
        return;
    if (db_user_drop(u->rq, &u->user, u->wal.revocation, &e) < 0)
        log_warn("database", "a user made for a request that failed is dropped later",
                 LOG_STR("error", e.msg));
    else
        (void)vault_internal(u->rq->vault, wal_forget, &u->wal);
}

static int taken(const struct db_user *u, struct err *e)
{
    return err_set(e, ERR_INTERNAL,
                   "a user \"%.*s\" exists already: username_template needs something like "
                   "{{random 20}}",
                   (int)u->name.n, (const char *)u->name.p);
}

static int check_free(struct request *rq, const struct db_user *u, struct err *e)
{
    cleanup_free char *name = xasprintf("%.*s", (int)u->name.n, (const char *)u->name.p);
    int r = u->templated ? user_exists(rq, u, name, e) : 0;

    return r > 0 ? taken(u, e) : r;
}

/* Looked at before, so that a crash leaves no word of somebody else's user, and once more when no
 * other request can make one. */
static int note_alone(struct request *rq, const struct db_user *u, struct wal *w, struct err *e)
{
    int r = check_free(rq, u, e);

    if (r == 0)
        r = vault_internal(rq->vault, wal_put, w);
    if (r < 0)
        return r == -EEXIST ? taken(u, e) : r;
    r = check_free(rq, u, e);
    if (r < 0)
        (void)vault_internal(rq->vault, wal_forget, w);
    return r;
}

int db_wal_begin(struct request *rq, const struct db_user *u, struct slice config,
                 const struct json *revocation, struct err *e)
{
    struct wal w = {rq->view.prefix, u->name, config, revocation, rq->now_ns, u->templated};
    struct undo_user *undo = arena_alloc(rq->arena, sizeof *undo);
    int r = undo ? note_alone(rq, u, &w, e) : -ENOMEM;

    if (r < 0)
        return r;
    *undo = (struct undo_user){rq, *u, w};
    request_on_undo(rq, drop_again, undo);
    return 0;
}

int db_wal_end(struct request *rq, struct slice user)
{
    return view_delete(&rq->view, wal_key(rq, user));
}

#define WAL_BATCH 100 /* left-overs looked at in one minute: crashes are rare */

struct scan {
    struct request *rq;
    uint64_t before_ns;
    struct json *old;
};

static int note_old(void *ctx, struct slice key, struct slice value)
{
    struct scan *s = ctx;
    struct arena *a = s->rq->arena;
    struct json *w;

    if (json_parse_object(a, slice_of(arena_dup(a, value.p, value.n), value.n), &w, NULL) == 0 &&
        (uint64_t)json_get_i64(w, "made", 0) < s->before_ns)
        json_set(s->old, slice_of(arena_dup(a, key.p, key.n), key.n), w);
    return 0;
}

static int drop_old(struct request *rq, db_conninfo_of *conninfo, uint64_t before_ns, size_t limit)
{
    struct slice dir = slice_str("wal/");
    struct scan s = {rq, before_ns, json_obj(rq->arena)};
    struct err e = {0};
    int r = view_scan(&rq->view, dir, SLICE_EMPTY, limit, note_old, &s);

    if (r < 0)
        return r;
    json_each (w, s.old) {
        struct slice user = slice_starts(w->key, dir) ? slice_skip(w->key, dir.n) : w->key;
        struct db_user u = {.conninfo = conninfo(rq, json_get_str(w, "config")), .name = user};
        r = u.conninfo ? db_user_drop(rq, &u, json_get(w, "revocation"), &e) : 0;
        if (r == ERR_NOT_LEADER) /* An unmount must not go on to delete the record. */
            return r;
        if (r < 0) {
            log_warn("database", "a user left by a crash could not be dropped yet",
                     LOG_STR("error", e.msg));
            continue;
        }
        r = db_wal_end(rq, user);
        if (r < 0)
            return r;
    }
    return 0;
}

int db_wal_tick(struct request *rq, db_conninfo_of *conninfo)
{
    const uint64_t patience_ns = DB_WAL_PATIENCE_S * NS_PER_S;

    return rq->now_ns > patience_ns ? drop_old(rq, conninfo, rq->now_ns - patience_ns, WAL_BATCH)
                                    : 0;
}

int db_wal_unmounted(struct request *rq, db_conninfo_of *conninfo)
{
    return drop_old(rq, conninfo, UINT64_MAX, 0);
}
