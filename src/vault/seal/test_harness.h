/*
 * What the tests of this room share: a server in memory, asked through vault_handle as a client
 * would.
 */
#ifndef VAULT_SEAL_TEST_HARNESS_H
#define VAULT_SEAL_TEST_HARNESS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdatomic.h>

#include "base/base64.h"
#include "base/hex.h"
#include "vault/core/vault.h"
#include "vault/seal/seal.h"
#include "vault/sys/sys.h"

#define START_NS 1690000000000000000ull

struct fixture {
    struct store *store;
    atomic_uint_fast64_t wall_ns; /* turned by tests, read by the server's threads as well */
    struct clock clock;
    struct vault *v;
    struct arena arena; /* of all answers of one test */
    struct request rq;  /* the last one */
    const char *token;
    const char *keys[8];
    struct err e;
};

static UNUSED uint64_t read_time(void *ctx)
{
    atomic_uint_fast64_t *now = ctx;

    return atomic_load(now);
}

static UNUSED int setup(void **state)
{
    static const struct vault_conf conf = {
        .default_ttl_s = SYSTEM_TTL_S, .max_ttl_s = SYSTEM_TTL_S, .storage_type = "inmem"};
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct store_conf store = {.volatile_ = true};

    f->wall_ns = START_NS;
    f->clock = (struct clock){.mono_ns = read_time, .wall_ns = read_time, .ctx = &f->wall_ns};
    f->token = "";
    arena_init(&f->arena, 256 << 20);
    assert_int_equal(store_open(&store, &f->store, &f->e), 0);
    assert_int_equal(vault_new(&conf, f->store, &f->clock, &f->v, &f->e), 0);
    *state = f;
    return 0;
}

static UNUSED int teardown(void **state)
{
    struct fixture *f = *state;

    vault_free(f->v);
    store_close(f->store);
    arena_deinit(&f->arena);
    free(f);
    return 0;
}

static const char *text_of(const struct json *v)
{
    return v && v->kind == JSON_STR ? (const char *)v->text.p : "";
}

/* A string of the arena with a NUL behind it. */
static const char *cstr(struct fixture *f, struct slice s)
{
    return s.n ? arena_dup(&f->arena, s.p, s.n) : "";
}

/* The status of the answer; the answer is in f->rq. */
static UNUSED int call_op(struct fixture *f, enum vault_op op, const char *path, const char *body)
{
    static const struct peer peer = {.addr = "127.0.0.1"};
    struct json *data;
    struct slice text = slice_of(arena_dup(&f->arena, body, strlen(body)), strlen(body));

    assert_int_equal(json_parse_object(&f->arena, text, &data, &f->e), 0);
    f->rq = (struct request){.arena = &f->arena,
                             .op = op,
                             .path = slice_str(path),
                             .data = data,
                             .peer = &peer,
                             .token_id = slice_str(f->token)};
    vault_handle(f->v, &f->rq);
    memo_release(f->v->memo, &f->rq.held);
    return f->rq.resp.status;
}

/* A share of "sys/PATH" given by a request that is answered but whose writes are not durable yet:
 * what another one meets at the same moment. End it with end_half. */
static UNUSED int give_half(struct fixture *f, struct request *rq, const char *path,
                            const char *key, const char *nonce)
{
    struct slice body = arena_fmt(&f->arena, "{\"key\":\"%s\",\"nonce\":\"%s\"}", key, nonce);

    *rq = (struct request){
        .op = OP_UPDATE, .path = arena_fmt(&f->arena, "sys/%s", path), .rest = slice_str(path)};
    assert_int_equal(json_parse_object(&f->arena, body, &rq->data, &f->e), 0);
    assert_int_equal(vault_internal_begin(f->v, &f->arena, rq), 0);
    int r = route_resolve(rq, &sys_engine);
    return r == 0 ? route_run(rq) : r;
}

static UNUSED int end_half(struct fixture *f, struct request *rq, int r)
{
    r = vault_internal_end(rq, r);
    memo_release(f->v->memo, &rq->held);
    return r;
}

static UNUSED int put(struct fixture *f, const char *path, const char *fmt, ...) PRINTF_LIKE(3, 4);
static UNUSED int put(struct fixture *f, const char *path, const char *fmt, ...)
{
    char body[16384];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(body, sizeof(body), fmt, ap);
    va_end(ap);
    return call_op(f, OP_UPDATE, path, body);
}

static UNUSED int get(struct fixture *f, const char *path)
{
    return call_op(f, OP_READ, path, "{}");
}

static const struct json *member(struct fixture *f, const char *key)
{
    const struct json *v = json_get(f->rq.resp.data, key);

    assert_non_null(v);
    return v;
}

static UNUSED int64_t num(struct fixture *f, const char *key)
{
    int64_t v;

    assert_int_equal(json_to_i64(member(f, key), &v), 0);
    return v;
}

static UNUSED bool flag(struct fixture *f, const char *key)
{
    assert_int_equal(member(f, key)->kind, JSON_BOOL);
    return member(f, key)->truth;
}

static const char *str(struct fixture *f, const char *key)
{
    assert_int_equal(member(f, key)->kind, JSON_STR);
    return cstr(f, member(f, key)->text);
}

static const char *error(struct fixture *f)
{
    return f->rq.resp.errors ? text_of(f->rq.resp.errors->first) : "";
}

static UNUSED void assert_error(struct fixture *f, int status, const char *text)
{
    assert_int_equal(f->rq.resp.status, status);
    assert_string_equal(error(f), text);
}

/* keys of the answer to keys[]. */
static UNUSED size_t take_keys(struct fixture *f, const char *which, const char **keys)
{
    size_t n = 0;

    for (const struct json *k = member(f, which)->first; k; k = k->next) {
        assert_true(n < 8);
        keys[n++] = cstr(f, k->text);
    }
    return n;
}

static UNUSED void init(struct fixture *f, int shares, int threshold)
{
    assert_int_equal(
        put(f, "sys/init", "{\"secret_shares\":%d,\"secret_threshold\":%d}", shares, threshold),
        200);
    assert_int_equal(take_keys(f, "keys", f->keys), shares);
    f->token = str(f, "root_token");
}

static UNUSED int give(struct fixture *f, const char *key)
{
    return put(f, "sys/unseal", "{\"key\":\"%s\"}", key);
}

static UNUSED void init_and_unseal(struct fixture *f)
{
    init(f, 5, 3);
    for (int i = 0; i < 3; i++)
        assert_int_equal(give(f, f->keys[i]), 200);
    assert_false(flag(f, "sealed"));
}

static UNUSED void seal(struct fixture *f)
{
    vault_seal(f->v);
    assert_true(seal_sealed(f->v->seal));
}

/* The key with its first digit changed. */
static UNUSED const char *spoiled(struct fixture *f, const char *key)
{
    char *copy = arena_dup(&f->arena, key, strlen(key));

    copy[0] = copy[0] == '0' ? '1' : '0';
    return copy;
}

struct kept {
    struct slice ring, mark, root;
};

static UNUSED struct slice stored(struct fixture *f, struct store_txn *t, const char *path)
{
    struct slice v;

    assert_int_equal(store_get(t, slice_str(path), &v), 0);
    return slice_of(arena_dup(&f->arena, v.p, v.n), v.n);
}

static UNUSED void read_stored(struct fixture *f, struct kept *k)
{
    struct store_txn *t;

    assert_int_equal(store_begin(f->store, &f->arena, &t), 0);
    k->ring = stored(f, t, "core/keyring");
    k->mark = stored(f, t, "core/keyring-mark");
    k->root = stored(f, t, "core/hsm/barrier-unseal-keys");
    store_abort(t);
}

static UNUSED void write_stored(struct fixture *f, const char *path, struct slice v)
{
    struct store_txn *t;

    assert_int_equal(store_begin(f->store, &f->arena, &t), 0);
    assert_int_equal(store_put(t, slice_str(path), v), 0);
    assert_int_equal(store_commit(t), 0);
}

static UNUSED void unseal_fails(struct fixture *f)
{
    int status = 0;

    for (int i = 0; i < 3; i++)
        status = give(f, f->keys[i]);
    assert_int_equal(status, 500);
    assert_non_null(strstr(error(f), "key ring"));
    get(f, "sys/seal-status");
    assert_true(flag(f, "sealed"));
}

static UNUSED int64_t term(struct fixture *f)
{
    assert_int_equal(get(f, "sys/key-status"), 200);
    assert_true(f->rq.resp.top_level_too);
    return num(f, "term");
}

static UNUSED int give_to(struct fixture *f, const char *path, const char *key, const char *nonce)
{
    return put(f, path, "{\"key\":\"%s\",\"nonce\":\"%s\"}", key, nonce);
}

#endif
