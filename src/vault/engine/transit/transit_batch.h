/*
 * transit_batch: one request with one thing to do or with a "batch_input" of many, treated alike.
 *
 * A handler reads the items, works each, writes into its result or refuses it, and ends with
 * batch_answer. An item that fails does not hinder the others.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_BATCH_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_BATCH_H

#include "vault/core/request.h"
#include "vault/engine/transit/transit_key.h"

enum batch_field {
    BATCH_PLAINTEXT,
    BATCH_CIPHERTEXT,
    BATCH_CONTEXT,
    BATCH_NONCE,
    BATCH_AD,
    BATCH_INPUT,
    BATCH_SIGNATURE,
    BATCH_HMAC,
    BATCH_PADDING,
    BATCH_DECRYPT_PADDING,
    BATCH_ENCRYPT_PADDING,
    BATCH_REFERENCE, /* of items only; given back */
    BATCH_FIELDS
};

struct batch_item {
    struct slice text[BATCH_FIELDS]; /* as sent */
    bool given[BATCH_FIELDS];
    int64_t key_version;
    struct slice error; /* p NULL: none */
    bool internal;      /* the error is ours */
    struct json *result;
};

struct batch {
    bool many;
    struct batch_item *items;
    size_t n;
};

/* What an endpoint reads. */
struct batch_kind {
    unsigned fields;           /* 1 << BATCH_...; its route must have them all */
    enum batch_field required; /* each must have it, or BATCH_FIELDS */
    bool empty_is_missing;     /* "" counts as not given */
    bool lenient;              /* an item without it fails alone, not the whole batch */
    bool versions;             /* items have key_version */
    const char *missing;       /* what to say */
};

int batch_read(struct request *rq, const struct batch_kind *kind, struct batch *ret);
/* Refuses when some items have a context and others none. */
int batch_check_contexts(struct request *rq, const struct batch *b);
/* A field's bytes. 0; 1: the item has failed (before or just now); -ENOMEM. */
int batch_decode(struct request *rq, struct batch_item *it, enum batch_field field,
                 struct slice *ret);
/* Marks the item as failed. r and e as the pure functions return them: ERR_USAGE and ERR_INTERNAL
 * become the item's error and 0 is returned; anything else is returned. */
int batch_item_failed(struct request *rq, struct batch_item *it, int r, const struct err *e);
void batch_item_refuse(struct request *rq, struct batch_item *it, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
/* statuses: failed items show in the HTTP status (encrypt, decrypt), which
 * partial_failure_response_code may override. */
int batch_answer(struct request *rq, struct batch *b, bool statuses);

/* Before k works on n items or versions: RSA and large curves take 1 to 5 ms for each. As
 * place_long. */
int batch_place(struct request *rq, const struct transit_key *k, size_t n);

#endif
