/* What was said is attested and checked: sign, verify, hmac. */
#include "vault/engine/transit/transit_batch.h"
#include "vault/engine/transit/transit_handlers.h"
#include "vault/engine/transit/transit_sign.h"
#include "vault/engine/transit/transit_store.h"

static const struct batch_kind sign_kind = {
    .fields = 1u << BATCH_INPUT | 1u << BATCH_CONTEXT,
    .required = BATCH_FIELDS,
};
static const struct batch_kind verify_kind = {
    .fields = 1u << BATCH_INPUT | 1u << BATCH_CONTEXT | 1u << BATCH_SIGNATURE | 1u << BATCH_HMAC,
    .required = BATCH_FIELDS,
};
static const struct batch_kind hmac_kind = {
    .fields = 1u << BATCH_INPUT,
    .required = BATCH_INPUT,
    .lenient = true,
    .missing = "missing input for HMAC",
};

/* The hash by whichever name it came: in the path, the field, or the field's name of old. */
static struct slice hash_name(struct request *rq)
{
    if (req_str(rq, "urlalgorithm").n)
        return req_str(rq, "urlalgorithm");
    if (req_given(rq, "hash_algorithm") && req_str(rq, "hash_algorithm").n)
        return req_str(rq, "hash_algorithm");
    return req_str(rq, "algorithm").n ? req_str(rq, "algorithm") : SLICE_LIT("sha2-256");
}

static int read_hash(struct request *rq, struct transit_sign_opts *o)
{
    struct slice name = hash_name(rq);

    o->no_hash = slice_eq_str(name, "none");
    if (o->no_hash || digest_parse(name, &o->digest) == 0)
        return 0;
    return req_fail(rq, 400, "invalid hash algorithm \"%.*s\"", (int)name.n, (const char *)name.p);
}

static int read_marshaling(struct request *rq, struct transit_sign_opts *o)
{
    struct slice name = req_str(rq, "marshaling_algorithm");

    o->jws = slice_eq_str(name, "jws");
    if (o->jws || slice_eq_str(name, "asn1"))
        return 0;
    return req_fail(rq, 400, "invalid marshaling type \"%.*s\"", (int)name.n, (const char *)name.p);
}

static int read_salt(struct request *rq, struct transit_sign_opts *o)
{
    struct slice text = arena_lower(rq->arena, req_str(rq, "salt_length"));
    int64_t n;

    if (slice_eq_str(text, "auto")) {
        o->salt = TRANSIT_SALT_AUTO;
        return 0;
    }
    if (slice_eq_str(text, "hash")) {
        o->salt = TRANSIT_SALT_HASH;
        return 0;
    }
    if (text_integer(text, INT16_MAX, &n) < 0)
        return req_fail(rq, 400, "salt length neither 'auto', 'hash', nor an int: %s",
                        req_cstr(rq, "salt_length"));
    if (n < TRANSIT_SALT_HASH || n > INT16_MAX)
        return req_fail(rq, 400, "salt length is invalid: %" PRId64, n);
    o->salt = (int)n;
    return 0;
}

static int read_opts(struct request *rq, struct transit_sign_opts *ret)
{
    int r;

    *ret = (struct transit_sign_opts){.prehashed = req_bool(rq, "prehashed")};
    ret->pkcs1v15 = slice_eq_str(req_str(rq, "signature_algorithm"), "pkcs1v15");
    r = read_hash(rq, ret);
    if (r == 0)
        r = read_marshaling(rq, ret);
    return r < 0 ? r : read_salt(rq, ret);
}

/* What only shows with the key at hand. */
static int check_opts(struct request *rq, const struct transit_key *k,
                      const struct transit_sign_opts *o, const char *verb)
{
    struct slice algorithm = req_str(rq, "signature_algorithm");

    if (!k->type->signs)
        return req_fail(rq, 400, "key type %s does not support %s", k->type->name, verb);
    if (o->no_hash && (!o->prehashed || !o->pkcs1v15))
        return req_fail(rq, 400,
                        "hash_algorithm=none requires both prehashed=true and "
                        "signature_algorithm=pkcs1v15");
    if (k->type->family == FAMILY_RSA && algorithm.n && !o->pkcs1v15 &&
        !slice_eq_str(algorithm, "pss"))
        return req_fail(rq, 400, "unsupported rsa signature algorithm %s",
                        req_cstr(rq, "signature_algorithm"));
    return 0;
}

/* Input and context of an item. 0, 1: it has failed, or negative. */
static int item_input(struct request *rq, const struct batch *b, struct batch_item *it,
                      struct slice *ret_input, struct slice *ret_context)
{
    int r;

    if (b->many && !it->given[BATCH_INPUT] && !it->error.p)
        batch_item_refuse(rq, it, "missing input");
    r = batch_decode(rq, it, BATCH_INPUT, ret_input);
    return r ? r : batch_decode(rq, it, BATCH_CONTEXT, ret_context);
}

static int sign_item(struct request *rq, const struct transit_key *k,
                     const struct transit_sign_opts *o, const struct batch *b,
                     struct batch_item *it)
{
    struct transit_signature sig;
    struct slice input, context;
    struct err e;
    int r = item_input(rq, b, it, &input, &context);

    if (r)
        return MIN(r, 0);
    r = transit_sign(k, rq->arena, o, req_int(rq, "key_version"), context, input, &sig, &e);
    if (r < 0)
        return batch_item_failed(rq, it, r, &e);
    json_set_cstr(it->result, "signature", json_str(rq->arena, sig.text));
    json_set_cstr(it->result, "key_version", json_i64(rq->arena, sig.version));
    if (sig.public_key.n) /* upstream spells it differently in batches */
        json_set_cstr(it->result, b->many ? "publickey" : "public_key",
                      json_str(rq->arena, text_to_base64(rq->arena, sig.public_key)));
    return 0;
}

int transit_sign_write(struct request *rq)
{
    const struct transit_key *k;
    struct transit_sign_opts o;
    struct batch b;
    int r = read_opts(rq, &o);

    if (r == 0)
        r = transit_get_or_fail(rq, "signing key not found", &k);
    if (r == 0)
        r = check_opts(rq, k, &o, "signing");
    if (r == 0)
        r = batch_read(rq, &sign_kind, &b);
    if (r == 0)
        r = batch_place(rq, k, b.n);
    for (size_t i = 0; r == 0 && i < b.n; i++)
        r = sign_item(rq, k, &o, &b, &b.items[i]);
    return r < 0 ? r : batch_answer(rq, &b, false);
}

static const char *what_to_verify(const struct batch *b, bool *ret_hmac)
{
    bool sig = false, hmac = false, missing = false;

    for (size_t i = 0; i < b->n; i++) {
        const bool *given = b->items[i].given;
        sig |= given[BATCH_SIGNATURE];
        hmac |= given[BATCH_HMAC] && (!b->many || !given[BATCH_SIGNATURE]);
        missing |= !given[BATCH_SIGNATURE] && !given[BATCH_HMAC];
    }
    *ret_hmac = hmac;
    if (!b->many && sig && hmac)
        return "provide one of 'signature' or 'hmac'";
    if (!b->many && missing)
        return "neither a 'signature' nor an 'hmac' were given to verify";
    if (sig && hmac)
        return "elements of batch_input must all provide 'signature' or all provide 'hmac'";
    if (missing && sig)
        return "some elements of batch_input are missing 'signature'";
    if (missing && hmac)
        return "some elements of batch_input are missing 'hmac'";
    return missing ? "no batch_input elements have 'signature' or 'hmac'" : NULL;
}

static int give_verdict(struct request *rq, struct batch_item *it, int r, bool valid,
                        const struct err *e)
{
    if (r < 0)
        r = batch_item_failed(rq, it, r, e);
    json_set_cstr(it->result, "valid", json_bool(rq->arena, !it->error.p && valid));
    return r;
}

static int verify_signatures(struct request *rq, struct batch *b)
{
    const struct transit_key *k;
    struct transit_sign_opts o;
    int r = read_opts(rq, &o);

    if (r == 0)
        r = transit_get_or_fail(rq, "signature verification key not found", &k);
    if (r == 0)
        r = check_opts(rq, k, &o, "verification");
    if (r == 0)
        r = batch_place(rq, k, b->n);
    for (size_t i = 0; r == 0 && i < b->n; i++) {
        struct batch_item *it = &b->items[i];
        struct slice input, context;
        bool valid = false;
        struct err e;

        r = item_input(rq, b, it, &input, &context);
        if (r == 0)
            r = transit_verify(k, rq->arena, &o, context, input, it->text[BATCH_SIGNATURE], &valid,
                               &e);
        r = give_verdict(rq, it, MIN(r, 0), valid, &e);
    }
    return r;
}

static int hmac_digest(struct request *rq, enum digest *ret)
{
    struct slice name = hash_name(rq);

    if (digest_parse(name, ret) == 0)
        return 0;
    return req_fail(rq, 400, "unsupported algorithm \"%.*s\"", (int)name.n, (const char *)name.p);
}

static int verify_hmacs(struct request *rq, struct batch *b)
{
    const struct transit_key *k;
    enum digest d;
    int r = transit_get_or_fail(rq, "encryption key not found", &k);

    if (r == 0)
        r = hmac_digest(rq, &d);
    for (size_t i = 0; r == 0 && i < b->n; i++) {
        struct batch_item *it = &b->items[i];
        struct slice input, context;
        bool valid = false;
        struct err e;

        r = item_input(rq, b, it, &input, &context);
        if (r == 0)
            r = transit_hmac_verify(k, rq->arena, d, input, it->text[BATCH_HMAC], &valid, &e);
        r = give_verdict(rq, it, MIN(r, 0), valid, &e);
    }
    return r;
}

int transit_verify_write(struct request *rq)
{
    struct batch b;
    const char *why;
    bool hmac;
    int r = batch_read(rq, &verify_kind, &b);

    if (r < 0)
        return r;
    why = what_to_verify(&b, &hmac);
    if (why)
        return req_fail(rq, 400, "%s", why);
    r = hmac ? verify_hmacs(rq, &b) : verify_signatures(rq, &b);
    return r < 0 ? r : batch_answer(rq, &b, false);
}

static int hmac_item(struct request *rq, const struct transit_key *k, enum digest d,
                     struct batch_item *it)
{
    struct slice input, text;
    struct err e;
    int r = batch_decode(rq, it, BATCH_INPUT, &input);

    if (r)
        return MIN(r, 0);
    r = transit_hmac(k, rq->arena, d, req_int(rq, "key_version"), input, &text, &e);
    if (r < 0)
        return batch_item_failed(rq, it, r, &e);
    json_set_cstr(it->result, "hmac", json_str(rq->arena, text));
    return 0;
}

int transit_hmac_write(struct request *rq)
{
    const struct transit_key *k;
    struct batch b;
    enum digest d;
    int r = transit_get_or_fail(rq, "encryption key not found", &k);

    if (r == 0)
        r = hmac_digest(rq, &d);
    if (r == 0)
        r = batch_read(rq, &hmac_kind, &b);
    for (size_t i = 0; r == 0 && i < b.n; i++)
        r = hmac_item(rq, k, d, &b.items[i]);
    return r < 0 ? r : batch_answer(rq, &b, false);
}
