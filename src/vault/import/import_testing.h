/*
 * import_testing: builds a small source as Vault would have stored it, imports it, and sends
 * requests to the result. Include it after cmocka.h.
 *
 *     struct trial *t = trial_new();
 *     trial_mount(t, "secret/", "kv", "U", NULL);
 *     trial_put(t, "logical/U/a", "{\"x\":1}");
 *     assert_int_equal(trial_import(t), 0);
 *     assert_string_equal(trial_omissions(t), "");
 *     assert_int_equal(call(&t->w, t->w.root, "GET", "secret/a", NULL), 200);
 *     trial_free(t);
 *
 * The source has sys/, auth/token/ (at sys/token/), cubbyhole/ (logical/CUBBYHOLE/) and identity/
 * (logical/IDENTITY/). t->w.root is a root token that is made after the import.
 */
#ifndef VAULT_IMPORT_IMPORT_TESTING_H
#define VAULT_IMPORT_IMPORT_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/mman.h>

#include "base/base64.h"
#include "crypto/aead.h"
#include "crypto/digest.h"
#include "vault/import/run.h"
#include "vault/server/way_testing.h"
#include "vault/token/token.h"

/* The one share, the root key and the key of term 1, which encrypts everything. */
#define TRIAL_SHARE    "unseal-key-of-thirty-two-bytes.."
#define TRIAL_ROOT_KEY "root-key-of-thirty-two-bytes...."
#define TRIAL_TERM_KEY "term-key-of-thirty-two-bytes...."

struct trial {
    struct world w;
    struct vault_conf conf; /* Both may be changed before trial_import. */
    const struct clock *clock;
    /* The source's records, as an object from each path to its stored bytes. */
    struct json *records;
    struct json *mounts, *auth;
    struct omissions omissions;
    struct err e; /* Why trial_import failed. */
};

static struct slice trial_base64(struct trial *t, struct slice bytes)
{
    char *text = arena_alloc(&t->w.arena, base64_encoded_len(bytes.n) + 1);

    base64_encode(bytes.p, bytes.n, text);
    text[base64_encoded_len(bytes.n)] = 0;
    return slice_str(text);
}

/* Returns head, followed by a nonce and by plain encrypted under key. */
static struct slice trial_encrypt(struct trial *t, const char *key, struct slice head,
                                  struct slice additional, struct slice plain)
{
    struct aead *cipher = aead_new(AEAD_AES_256_GCM, slice_str(key));
    size_t n = head.n + AEAD_NONCE_BYTES + plain.n + AEAD_TAG_BYTES;
    uint8_t *p = arena_alloc(&t->w.arena, n), *nonce = p + head.n;

    memcpy(p, head.p, head.n);
    crypto_random(nonce, AEAD_NONCE_BYTES);
    assert_int_equal(aead_seal(cipher, nonce, additional, plain, nonce + AEAD_NONCE_BYTES), 0);
    aead_free(cipher);
    return slice_of(p, n);
}

/* Stores bytes as they are, without encryption. */
static void trial_put_raw(struct trial *t, const char *path, struct slice bytes)
{
    json_set(t->records, arena_fmt(&t->w.arena, "%s", path), json_str(&t->w.arena, bytes));
}

static void trial_put_bytes(struct trial *t, const char *path, struct slice plain)
{
    trial_put_raw(
        t, path, trial_encrypt(t, TRIAL_TERM_KEY, SLICE_LIT("\0\0\0\1\2"), slice_str(path), plain));
}

UNUSED static void trial_put(struct trial *t, const char *path, const char *plain)
{
    trial_put_bytes(t, path, slice_str(plain));
}

/* A mount at "secret/" or "auth/userpass/", whose records lie below logical/UUID/ or auth/UUID/ and
 * whose accessor is TYPE_UUID. more: further members of its entry as a JSON object, or NULL. */
static void trial_mount(struct trial *t, const char *path, const char *type, const char *uuid,
                        const char *more)
{
    struct arena *a = &t->w.arena;
    bool auth = !strncmp(path, "auth/", 5);
    struct json *entry;

    assert_int_equal(json_parse_object(a, arena_fmt(a, "%s", more ? more : ""), &entry, NULL), 0);
    json_set_cstr(entry, "path", json_fmt(a, "%s", path + (auth ? 5 : 0)));
    json_set_cstr(entry, "type", json_fmt(a, "%s", type));
    json_set_cstr(entry, "uuid", json_fmt(a, "%s", uuid));
    if (!json_get(entry, "accessor"))
        json_set_cstr(entry, "accessor", json_fmt(a, "%s_%s", type, uuid));
    json_add(auth ? t->auth : t->mounts, entry);
}

static void trial_put_keys(struct trial *t)
{
    struct arena *a = &t->w.arena;
    struct slice root = arena_fmt(a, "[\"%s\"]", text(trial_base64(t, SLICE_LIT(TRIAL_ROOT_KEY))));
    struct slice ring = arena_fmt(a, "{\"Keys\":[{\"Term\":1,\"Value\":\"%s\"}]}",
                                  text(trial_base64(t, SLICE_LIT(TRIAL_TERM_KEY))));
    uint8_t field[] = {1 << 3 | 2, (uint8_t)(AEAD_NONCE_BYTES + root.n + AEAD_TAG_BYTES)};

    trial_put_raw(t, "core/seal-config",
                  SLICE_LIT("{\"type\":\"shamir\",\"secret_shares\":1,\"secret_threshold\":1}"));
    trial_put_raw(t, "core/hsm/barrier-unseal-keys",
                  trial_encrypt(t, TRIAL_SHARE, slice_of(field, 2), SLICE_EMPTY, root));
    trial_put_raw(
        t, "core/keyring",
        trial_encrypt(t, TRIAL_ROOT_KEY, SLICE_LIT("\0\0\0\1\2"), SLICE_LIT("core/keyring"), ring));
}

UNUSED static struct trial *trial_new(void)
{
    struct trial *t = xcalloc(1, sizeof *t);

    (void)set_up; /* set_up of way_testing.h is unused, since a trial builds its own test world. */
    t->conf = (struct vault_conf){
        .default_ttl_s = SYSTEM_TTL_S, .max_ttl_s = SYSTEM_TTL_S, .storage_type = "inmem"};
    t->clock = &clock_system;
    arena_init(&t->w.arena, 256u << 20);
    t->records = json_obj(&t->w.arena);
    t->mounts = json_arr(&t->w.arena);
    t->auth = json_arr(&t->w.arena);
    omissions_init(&t->omissions);
    trial_put_keys(t);
    trial_mount(t, "sys/", "system", "SYSTEM", NULL);
    trial_mount(t, "cubbyhole/", "cubbyhole", "CUBBYHOLE", "{\"local\":true}");
    trial_mount(t, "identity/", "identity", "IDENTITY", NULL);
    trial_mount(t, "auth/token/", "token", "TOKEN", NULL);
    return t;
}

UNUSED static void trial_free(struct trial *t)
{
    vault_free(t->w.v);
    store_close(t->w.store);
    omissions_deinit(&t->omissions);
    arena_deinit(&t->w.arena);
    free(t->w.root);
    free(t);
}

/* Leaves the table out if it is NULL or has been put already. */
static void trial_put_table(struct trial *t, const char *path, const struct json *entries)
{
    struct arena *a = &t->w.arena;
    struct json *table = json_obj(a);

    if (!entries || json_get(t->records, path))
        return;
    json_set_cstr(table, "entries", json_clone(a, entries));
    trial_put_bytes(t, path, json_text(a, table));
}

static struct source *trial_source(struct trial *t)
{
    struct source *s = source_new(memfd_create("source", MFD_CLOEXEC), NULL);

    trial_put_table(t, "core/mounts", t->mounts);
    trial_put_table(t, "core/auth", t->auth);
    json_sort(t->records);
    json_each (record, t->records)
        assert_int_equal(source_add(s, record->key, record->text, NULL), 0);
    assert_int_equal(source_finish(s, NULL), 0);
    return s;
}

static int trial_make_root(struct request *rq, void *ctx)
{
    struct trial *t = ctx;
    struct slice token;
    int r = token_create_root(rq, &token);

    free(t->w.root);
    t->w.root = r < 0 ? NULL : xasprintf("%.*s", (int)token.n, (const char *)token.p);
    return r;
}

/* Unseals the vault, as a server that starts on the imported store would be. */
static void trial_unseal(struct trial *t)
{
    struct slice key = trial_base64(t, SLICE_LIT(TRIAL_SHARE));

    vault_free(t->w.v);
    assert_int_equal(vault_new(&t->conf, t->w.store, t->clock, &t->w.v, NULL), 0);
    assert_int_equal(call(&t->w, "", "PUT", "sys/unseal",
                          text(arena_fmt(&t->w.arena, "{\"key\":\"%s\"}", text(key)))),
                     200);
    assert_int_equal(vault_internal(t->w.v, trial_make_root, t), 0);
}

/* Runs the import and returns its result. After 0 the vault is unsealed. */
UNUSED static int trial_import(struct trial *t)
{
    struct store_conf store = {.volatile_ = true, .map_bytes = 256u << 20};
    struct source *source = trial_source(t);
    struct source_keys keys = {0};
    struct share_set shares = {0};

    assert_int_equal(store_open(&store, &t->w.store, NULL), 0);
    assert_int_equal(vault_new(&t->conf, t->w.store, t->clock, &t->w.v, NULL), 0);
    assert_int_equal(share_set_add(&shares, SLICE_LIT(TRIAL_SHARE)), 0);
    int r = source_seal_read(source, &keys.seal, &t->e);
    if (r == 0)
        r = source_keys_open(&keys, source, &shares, &t->e);
    if (r == 0)
        r = import_run(&(struct import_job){source, &keys, t->w.v, NULL, &t->omissions}, &t->e);
    share_set_clear(&shares);
    source_keys_deinit(&keys);
    source_free(source);
    if (r == 0)
        trial_unseal(t);
    return r;
}

/* Returns the omissions as the command prints them: "secret/\n  a line\n". */
UNUSED static const char *trial_omissions(struct trial *t)
{
    cleanup_free char *printed = NULL;
    size_t n;
    FILE *f = open_memstream(&printed, &n);

    omissions_print(&t->omissions, f);
    assert_int_equal(fclose(f), 0);
    return arena_dup(&t->w.arena, printed, n);
}

#endif
