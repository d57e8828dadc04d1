/* Data sealed and opened: encrypt, decrypt, rewrap, datakey. */
#include <openssl/crypto.h>

#include "crypto/digest.h"
#include "vault/engine/transit/transit_batch.h"
#include "vault/engine/transit/transit_crypto.h"
#include "vault/engine/transit/transit_handlers.h"
#include "vault/engine/transit/transit_store.h"

#define SHARED_FIELDS                                                                              \
    (1u << BATCH_CONTEXT | 1u << BATCH_NONCE | 1u << BATCH_AD | 1u << BATCH_PADDING)

static const struct batch_kind encrypt_kind = {
    .fields = 1u << BATCH_PLAINTEXT | SHARED_FIELDS,
    .required = BATCH_PLAINTEXT,
    .versions = true,
    .missing = "missing plaintext to encrypt",
};
static const struct batch_kind decrypt_kind = {
    .fields = 1u << BATCH_CIPHERTEXT | SHARED_FIELDS,
    .required = BATCH_CIPHERTEXT,
    .empty_is_missing = true,
    .missing = "missing ciphertext to decrypt",
};
static const struct batch_kind rewrap_kind = {
    .fields = 1u << BATCH_CIPHERTEXT | 1u << BATCH_CONTEXT | 1u << BATCH_NONCE |
              1u << BATCH_DECRYPT_PADDING | 1u << BATCH_ENCRYPT_PADDING,
    .required = BATCH_CIPHERTEXT,
    .empty_is_missing = true,
    .lenient = true,
    .versions = true,
    .missing = "missing ciphertext to decrypt",
};

/* What an item brings beside its text. 0, 1 (it has failed), or negative. */
static int item_args(struct request *rq, const struct transit_key *k, size_t i,
                     struct batch_item *it, struct transit_args *ret)
{
    int r;

    *ret = (struct transit_args){.version = it->key_version, .padding = it->text[BATCH_PADDING]};
    if (it->error.p)
        return 1;
    if (it->text[BATCH_AD].n && k->type->family != FAMILY_AEAD) {
        batch_item_refuse(rq, it, "'[%zu].associated_data' provided for non-AEAD cipher suite %s",
                          i, k->type->name);
        return 1;
    }
    r = batch_decode(rq, it, BATCH_CONTEXT, &ret->context);
    if (r == 0)
        r = batch_decode(rq, it, BATCH_NONCE, &ret->nonce);
    return r ? r : batch_decode(rq, it, BATCH_AD, &ret->ad);
}

static void give_ciphertext(struct request *rq, const struct transit_key *k, struct batch_item *it,
                            struct slice text)
{
    json_set_cstr(it->result, "ciphertext", json_str(rq->arena, text));
    json_set_cstr(it->result, "key_version",
                  json_i64(rq->arena, it->key_version ? it->key_version : k->latest));
}

static int encrypt_item(struct request *rq, const struct transit_key *k, size_t i,
                        struct batch_item *it)
{
    struct transit_args args;
    struct slice plain, text;
    struct err e;
    int r = item_args(rq, k, i, it, &args);

    if (r == 0)
        r = batch_decode(rq, it, BATCH_PLAINTEXT, &plain);
    if (r)
        return MIN(r, 0);
    r = transit_encrypt(k, rq->arena, &args, plain, &text, &e);
    if (r < 0)
        return batch_item_failed(rq, it, r, &e);
    give_ciphertext(rq, k, it, text);
    return 0;
}

static int decrypt_item(struct request *rq, const struct transit_key *k, size_t i,
                        struct batch_item *it)
{
    struct transit_args args;
    struct slice plain;
    struct err e;
    int r = item_args(rq, k, i, it, &args);

    json_set_cstr(it->result, "plaintext",
                  json_cstr(rq->arena, "")); /* Upstream's failed items have it. */
    if (r)
        return MIN(r, 0);
    r = transit_decrypt(k, rq->arena, &args, it->text[BATCH_CIPHERTEXT], &plain, &e);
    if (r < 0)
        return batch_item_failed(rq, it, r, &e);
    json_set_cstr(it->result, "plaintext", json_str(rq->arena, text_to_base64(rq->arena, plain)));
    return 0;
}

static int rewrap_item(struct request *rq, const struct transit_key *k, size_t i,
                       struct batch_item *it)
{
    struct transit_args args;
    struct slice plain, text;
    struct err e;
    int r = item_args(rq, k, i, it, &args);

    if (r)
        return MIN(r, 0);
    args.padding = it->text[BATCH_DECRYPT_PADDING];
    r = transit_decrypt(k, rq->arena, &args, it->text[BATCH_CIPHERTEXT], &plain, &e);
    if (r == 0) {
        args.padding = it->text[BATCH_ENCRYPT_PADDING];
        args.nonce = SLICE_EMPTY; /* it belonged to the old text */
        r = transit_encrypt(k, rq->arena, &args, plain, &text, &e);
        OPENSSL_cleanse((void *)(uintptr_t)plain.p, plain.n);
    }
    if (r < 0)
        return batch_item_failed(rq, it, r, &e);
    give_ciphertext(rq, k, it, text);
    return 0;
}

typedef int (*item_fn)(struct request *, const struct transit_key *, size_t, struct batch_item *);

static int each_item(struct request *rq, const struct transit_key *k, struct batch *b, item_fn fn)
{
    int r = batch_place(rq, k, b->n);

    for (size_t i = 0; i < b->n && r == 0; i++)
        r = fn(rq, k, i, &b->items[i]);
    return r;
}

/* The key an encryption makes when there is none: derived when it brings a context. */
static int upsert(struct request *rq, const struct batch *b)
{
    struct transit_spec spec = {
        .type = transit_type_find(req_str(rq, "type")),
        .name = req_str(rq, "name"),
        .derived = b->items[0].text[BATCH_CONTEXT].n != 0,
        .convergent = req_bool(rq, "convergent_encryption"),
    };
    bool disabled;
    int r = transit_upsert_disabled(rq, &disabled);

    if (r < 0)
        return r;
    if (spec.convergent && !spec.derived)
        return req_fail(rq, 400,
                        "convergent encryption requires derivation to be enabled, so context is "
                        "required");
    if (!spec.type)
        return req_fail(rq, 400, "unknown key type %s", req_cstr(rq, "type"));
    if (spec.type->family != FAMILY_AEAD)
        return req_fail(rq, 400, "key type %s not supported for this operation", spec.type->name);
    return disabled ? -ENOENT : transit_create(rq, &spec);
}

static int encryption_key(struct request *rq, const struct batch *b, const struct transit_key **ret)
{
    struct slice name = req_str(rq, "name");
    int r = transit_get(rq, name, ret);

    if (r == -ENOENT && rq->op == OP_CREATE) {
        r = upsert(rq, b);
        if (r == 0)
            r = transit_get(rq, name, ret);
    }
    return r == -ENOENT ? req_fail(rq, 400, "encryption key not found") : r;
}

int transit_encrypt_write(struct request *rq)
{
    const struct transit_key *k;
    struct batch b;
    int r = batch_read(rq, &encrypt_kind, &b);

    if (r == 0)
        r = batch_check_contexts(rq, &b);
    if (r == 0)
        r = encryption_key(rq, &b, &k);
    if (r == 0)
        r = each_item(rq, k, &b, encrypt_item);
    return r < 0 ? r : batch_answer(rq, &b, true);
}

static int on_ciphertexts(struct request *rq, const struct batch_kind *kind, item_fn fn,
                          bool statuses)
{
    const struct transit_key *k;
    struct batch b;
    int r = batch_read(rq, kind, &b);

    if (r == 0)
        r = batch_check_contexts(rq, &b);
    if (r == 0)
        r = transit_get_or_fail(rq, "encryption key not found", &k);
    if (r == 0)
        r = each_item(rq, k, &b, fn);
    return r < 0 ? r : batch_answer(rq, &b, statuses);
}

int transit_decrypt_write(struct request *rq)
{
    return on_ciphertexts(rq, &decrypt_kind, decrypt_item, true);
}

int transit_rewrap_write(struct request *rq)
{
    return on_ciphertexts(rq, &rewrap_kind, rewrap_item, false);
}

static int datakey_bytes(struct request *rq, size_t *ret)
{
    int64_t bits = req_int(rq, "bits");

    if (bits != 128 && bits != 256 && bits != 512)
        return req_fail(rq, 400, "invalid bit length");
    *ret = (size_t)bits / 8;
    return 0;
}

static int make_datakey(struct request *rq, const struct transit_key *k,
                        const struct transit_args *args, bool show)
{
    uint8_t key[64];
    struct slice text;
    struct err e;
    size_t n = 0;
    int r = datakey_bytes(rq, &n);

    if (r < 0)
        return r;
    crypto_random(key, n);
    r = transit_encrypt(k, rq->arena, args, slice_of(key, n), &text, &e);
    if (r == 0 && show)
        out_str(rq, "plaintext", text_to_base64(rq->arena, slice_of(key, n)));
    OPENSSL_cleanse(key, sizeof(key));
    if (r < 0)
        return transit_fail(rq, r, &e);
    out_str(rq, "ciphertext", text);
    out_i64(rq, "key_version", args->version ? args->version : k->latest);
    return 0;
}

int transit_datakey_write(struct request *rq)
{
    struct transit_args args = {.version = req_int(rq, "key_version"),
                                .padding = req_str(rq, "padding_scheme")};
    bool show = slice_eq_str(req_str(rq, "plaintext"), "plaintext");
    const struct transit_key *k;
    int r;

    if (!show && !slice_eq_str(req_str(rq, "plaintext"), "wrapped"))
        return req_fail(rq, 400, "Invalid path, must be 'plaintext' or 'wrapped'");
    r = transit_field_base64(rq, "context", &args.context);
    if (r == 0)
        r = transit_field_base64(rq, "nonce", &args.nonce);
    if (r == 0)
        r = transit_get_or_fail(rq, "encryption key not found", &k);
    return r < 0 ? r : make_datakey(rq, k, &args, show);
}
