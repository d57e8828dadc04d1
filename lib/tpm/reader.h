/*
 * reader: takes the fields of a TPM's structure or of an event log from the front of its bytes.
 *
 * After a failure, all that is taken is empty or zero, so a parser checks `failed` once at its end.
 */
#ifndef TPM_READER_H
#define TPM_READER_H

#include "base/slice.h"

struct tpm_reader {
    struct slice rest;
    bool failed;
};

/* Takes n bytes, which stay the caller's. It fails if there are fewer. */
static inline struct slice tpm_take(struct tpm_reader *r, uint64_t n)
{
    const struct slice all = r->rest;

    r->failed |= n > all.n;
    if (r->failed)
        return SLICE_EMPTY;
    r->rest = slice_skip(all, n);
    return slice_of(all.p, n);
}

/* Takes a big-endian number of up to 8 bytes, as the TPM writes it. */
static inline uint64_t tpm_take_be(struct tpm_reader *r, size_t size)
{
    const struct slice bytes = tpm_take(r, size);
    uint64_t value = 0;

    for (size_t i = 0; i < bytes.n; i++)
        value = value << 8 | bytes.p[i];
    return value;
}

/* Takes a little-endian number of up to 4 bytes, as the firmware writes it. */
static inline uint32_t tpm_take_le(struct tpm_reader *r, size_t size)
{
    const struct slice bytes = tpm_take(r, size);
    uint32_t value = 0;

    for (size_t i = bytes.n; i--;)
        value = value << 8 | bytes.p[i];
    return value;
}

#endif
