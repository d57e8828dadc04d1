/* What reading a key tells. */
#include "base/clock.h"
#include "vault/engine/transit/transit_batch.h"
#include "vault/engine/transit/transit_sign.h"
#include "vault/engine/transit/transit_store.h"

#define CONVERGENT_VERSION (-1) /* upstream's sign that each key version knows its own (3) */

static void out_settings(struct request *rq, const struct transit_key *k)
{
    out_cstr(rq, "name", k->name);
    out_cstr(rq, "type", k->type->name);
    out_bool(rq, "derived", k->derived);
    out_bool(rq, "deletion_allowed", k->deletion_allowed);
    out_i64(rq, "min_available_version", k->min_available);
    out_i64(rq, "min_decryption_version", k->min_decryption);
    out_i64(rq, "min_encryption_version", k->min_encryption);
    out_i64(rq, "latest_version", k->latest);
    out_bool(rq, "exportable", k->exportable);
    out_bool(rq, "allow_plaintext_backup", k->allow_plaintext_backup);
    out_bool(rq, "supports_encryption", k->type->encrypts);
    out_bool(rq, "supports_decryption", k->type->encrypts);
    out_bool(rq, "supports_signing", k->type->signs);
    out_bool(rq, "supports_derivation", k->type->derives);
    out_i64(rq, "auto_rotate_period", k->auto_rotate_s);
    out_bool(rq, "imported_key", k->imported);
}

static void out_event(struct request *rq, const char *name, uint64_t ns, int64_t version)
{
    struct json *o = json_obj(rq->arena);

    if (!ns)
        return;
    json_set_cstr(o, "time", json_str(rq->arena, time_rfc3339(rq->arena, ns)));
    json_set_cstr(o, "version", json_i64(rq->arena, version));
    json_set_cstr(out(rq), name, o);
}

static void out_where_it_applies(struct request *rq, const struct transit_key *k)
{
    if (k->key_size)
        out_i64(rq, "key_size", k->key_size);
    if (k->type->cipher_mode)
        out_cstr(rq, "cipher_mode", k->type->cipher_mode);
    if (k->imported)
        out_bool(rq, "imported_key_allow_rotation", k->allow_rotation);
    out_event(rq, "backup_info", k->backup_ns, k->backup_version);
    out_event(rq, "restore_info", k->restore_ns, k->restore_version);
    if (!k->derived)
        return;
    out_cstr(rq, "kdf", k->counter_kdf ? "hmac-sha256-counter" : "hkdf_sha256");
    out_bool(rq, "convergent_encryption", k->convergent);
    if (k->convergent)
        out_i64(rq, "convergent_encryption_version", CONVERGENT_VERSION);
}

struct pair {
    struct arena *arena;
    const struct transit_key *key;
    int64_t number;
};

static int write_public(void *ctx, struct slice name, void **ret)
{
    const struct pair *of = ctx;
    const struct transit_version *v = transit_key_version(of->key, of->number);
    uint8_t raw[ED25519_BYTES];
    struct slice text;

    if (!v)
        return ERR_DATA_DAMAGED;
    if (of->key->type->family != FAMILY_ED25519)
        text = pkey_pem(of->arena, v->pkey, PKEY_SPKI);
    else if (transit_pkey_ed25519_public(v->pkey, raw) == 0)
        text = text_to_base64(of->arena, slice_of(raw, sizeof(raw)));
    else
        return -EIO;
    if (!text.n)
        return -ENOMEM;
    *ret = xasprintf("%.*s", (int)text.n, (const char *)text.p);
    return 0;
}

/* Each rotation answers with the public keys of all versions, so these are kept by what they are
 * made of and outlive the decoded key. */
static int kept_public(struct request *rq, const struct transit_key *k,
                       const struct transit_version *v, struct slice *ret)
{
    static const struct memo_kind kind = {"transit public key", write_public, free};
    struct {
        const struct transit_type *type;
        size_t public_only;
        uint8_t sum[SHA256_BYTES];
    } name = {k->type, v->public_only};
    struct pair of = {rq->arena, k, v->number};
    const void *text;

    sha256(slice_of(v->der, v->nder), name.sum);
    int r = memo_make(&rq->root, &kind, slice_of(&name, sizeof name), &of, &text);
    if (r == 0)
        *ret = slice_str(text);
    return r;
}

/* PEM, or for ed25519 its 32 bytes; of a derived key only for a context. */
static int public_key(struct request *rq, const struct transit_key *k,
                      const struct transit_version *v, struct slice context, struct slice *ret)
{
    uint8_t raw[ED25519_BYTES];
    struct err e = {0};
    int r = kept_public(rq, k, v, ret); /* which also finds a damaged version */

    if (r < 0 || !k->derived)
        return r;
    *ret = slice_str("");
    if (!context.n)
        return 0;
    if (!transit_key_version(k, v->number))
        return ERR_DATA_DAMAGED;
    r = transit_derived_public(v, context, raw, &e);
    if (r < 0)
        return transit_fail(rq, r, &e);
    *ret = text_to_base64(rq->arena, slice_of(raw, sizeof(raw)));
    return 0;
}

static int version_info(struct request *rq, const struct transit_key *k,
                        const struct transit_version *v, struct slice context, struct json **ret)
{
    struct json *o;
    struct slice shown;
    int r;

    if (!transit_type_asymmetric(k->type)) {
        *ret = json_i64(rq->arena, (int64_t)(v->created_ns / NS_PER_S));
        return 0;
    }
    r = public_key(rq, k, v, context, &shown);
    if (r < 0)
        return r;
    o = json_obj(rq->arena);
    json_set_cstr(o, "name", json_cstr(rq->arena, k->type->shown));
    json_set_cstr(o, "public_key", json_str(rq->arena, shown));
    json_set_cstr(o, "hybrid_public_key", json_cstr(rq->arena, ""));
    json_set_cstr(o, "certificate_chain",
                  json_cstr(rq->arena, v->certificates ? v->certificates : ""));
    json_set_cstr(o, "creation_time", json_str(rq->arena, time_rfc3339(rq->arena, v->created_ns)));
    *ret = o;
    return 0;
}

int transit_info(struct request *rq, const struct transit_key *k, struct slice context)
{
    struct json *keys = json_obj(rq->arena), *one;
    int r = batch_place(rq, k, k->nversions);

    if (r < 0)
        return r;
    for (size_t i = 0; i < k->nversions; i++) {
        const struct transit_version *v = &k->versions[i];
        r = version_info(rq, k, v, context, &one);
        if (r < 0)
            return r;
        transit_versions_add(rq->arena, keys, v->number, one);
    }
    out_settings(rq, k);
    out_where_it_applies(rq, k);
    json_set_cstr(out(rq), "keys", keys);
    return 0;
}

int transit_info_of(struct request *rq, const struct json *tree)
{
    const struct transit_key *k;
    int r = transit_get(rq, json_get_str(tree, "name"), &k);

    return r < 0 ? r : transit_info(rq, k, SLICE_EMPTY);
}
