/*
 * der: DER written from its end to its beginning, so that every length is known when it is
 * written and nothing is measured or moved.
 *
 *     size_t all = der_mark(&d);
 *     der_bits(&d, signature);
 *     der_raw(&d, algorithm);
 *     der_raw(&d, tbs);
 *     der_wrap(&d, DER_SEQ, all);
 *
 * Read the calls from the bottom up to see the structure. Past the room given, everything becomes
 * nothing and der_full() tells; der_build tries again with more. X.690.
 */
#ifndef CRYPTO_DER_H
#define CRYPTO_DER_H

#include "base/arena.h"

#define DER_BOOL        0x01
#define DER_INT         0x02
#define DER_BITS        0x03
#define DER_OCTETS      0x04
#define DER_NULL        0x05
#define DER_OID         0x06
#define DER_ENUM        0x0a
#define DER_UTF8        0x0c
#define DER_PRINTABLE   0x13
#define DER_IA5         0x16
#define DER_UTCTIME     0x17
#define DER_GENTIME     0x18
#define DER_SEQ         0x30
#define DER_SET         0x31
#define DER_CTX(n)      (0x80 + (n)) /* [n] IMPLICIT of a simple type */
#define DER_CTX_MADE(n) (0xa0 + (n)) /* [n] EXPLICIT, or IMPLICIT of a constructed type */

#define DER_BUILD_MIN 4096               /* a certificate with a few names fits at once */
#define DER_BUILD_MAX (64 * 1024 * 1024) /* a CRL of more than a million entries */

struct der {
    uint8_t *base; /* the room's beginning */
    uint8_t *p;    /* what is written begins here */
    uint8_t *end;
    bool full;
};

void der_init(struct der *d, void *room, size_t n);
static inline bool der_full(const struct der *d)
{
    return d->full;
}
static inline struct slice der_slice(const struct der *d)
{
    return slice_of(d->p, (size_t)(d->end - d->p));
}
/* Where we are: for der_wrap, which puts a header before all that was written since. */
static inline size_t der_mark(const struct der *d)
{
    return (size_t)(d->end - d->p);
}
void der_wrap(struct der *d, uint8_t tag, size_t mark);

void der_raw(struct der *d, struct slice s); /* DER that is ready */
void der_tlv(struct der *d, uint8_t tag, struct slice content);
void der_bool(struct der *d, bool v);
void der_null(struct der *d);
void der_i64(struct der *d, int64_t v);
/* An unsigned number, big endian; leading zeros are dropped or added as DER wants them. */
void der_uint(struct der *d, struct slice big_endian);
void der_bits(struct der *d, struct slice whole_bytes);
/* Named bits (KeyUsage): bit 0 of v is the first. Trailing zero bits are left out, 11.2.2. */
void der_named_bits(struct der *d, uint32_t v);
/* "1.2.840.10045.2.1". 0, or -EINVAL when it is no object identifier (nothing is written). */
int der_oid(struct der *d, struct slice dotted);
/* The same for a constant of the program, which is asserted to be well-formed. */
void der_oid_const(struct der *d, const char *dotted);
bool der_oid_ok(struct slice dotted);
/* Seconds since 1970; UTCTime up to 2049, GeneralizedTime after, RFC 5280 4.1.2.5. */
void der_time(struct der *d, int64_t unix_s);
/* A string: PrintableString when its characters allow, else UTF8String, as Go chooses. */
void der_text(struct der *d, struct slice s);
uint8_t der_text_tag(struct slice s);

/* Runs write(d, ctx) with room in the arena, more and more until it fits. 0, what write returned
 * below 0, -ENOMEM (arena), -EFBIG (past DER_BUILD_MAX). */
int der_build(struct arena *a, int (*write)(struct der *d, void *ctx), void *ctx,
              struct slice *ret);

#endif
