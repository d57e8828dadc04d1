#include "consul-template/pems.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/err.h"

static int64_t seconds(const ASN1_TIME *t)
{
    struct tm tm;

    return ASN1_TIME_to_tm(t, &tm) ? timegm(&tm) : 0;
}

static void add_authority(struct pems *p, struct slice part)
{
    for (size_t i = 0; i < p->nchain; i++)
        if (slice_eq(p->chain[i], part))
            return;
    if (p->nchain < PEMS_CHAIN_MAX)
        p->chain[p->nchain++] = part;
}

static int take_certificate(struct pems *p, struct slice part)
{
    BIO *bio = BIO_new_mem_buf(part.p, (int)part.n);
    X509 *x = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    if (!x)
        return ERR_MALFORMED;
    if (X509_check_ca(x)) {
        add_authority(p, part);
    } else {
        p->several |= p->cert.n && !slice_eq(p->cert, part);
        p->cert = part;
        p->from_s = seconds(X509_get0_notBefore(x));
        p->until_s = seconds(X509_get0_notAfter(x));
    }
    X509_free(x);
    return 0;
}

/* The next "-----BEGIN X----- ... -----END X-----" of *s, which goes on behind it; empty: none. */
static struct slice next_part(struct slice *s)
{
    static const struct slice begin = SLICE_LIT("-----BEGIN "), end = SLICE_LIT("-----END "),
                              dashes = SLICE_LIT("-----");
    const uint8_t *from = s->n ? memmem(s->p, s->n, begin.p, begin.n) : NULL;
    const uint8_t *stop = s->p + s->n, *to = from;

    to = to ? memmem(to, (size_t)(stop - to), end.p, end.n) : NULL;
    to = to ? memmem(to + end.n, (size_t)(stop - to) - end.n, dashes.p, dashes.n) : NULL;
    if (!to)
        return SLICE_EMPTY;
    to += dashes.n;
    *s = slice_of(to, (size_t)(stop - to));
    return slice_of(from, (size_t)(to - from));
}

int pems_read(struct arena *a, struct slice text, struct pems *ret)
{
    static const struct slice certificate = SLICE_LIT("-----BEGIN CERTIFICATE-----");
    struct slice part;
    int r = 0;

    *ret = (struct pems){0};
    while (r == 0 && (part = next_part(&text)).n) {
        uint8_t *line = arena_alloc(a, part.n + 1);
        if (!line)
            return -ENOBUFS;
        memcpy(line, part.p, part.n);
        line[part.n] = '\n';
        const struct slice whole = slice_of(line, part.n + 1);
        if (slice_starts(part, certificate))
            r = take_certificate(ret, whole);
        else if (memmem(part.p, part.n, "PRIVATE KEY-----", 16))
            ret->key = whole;
    }
    return r;
}
