#include "consul-template/pems.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/err.h"
#include "crypto/pkey.h"
#include "crypto/x509/read.h"

static void add_authority(struct pems *p, struct slice part)
{
    for (size_t i = 0; i < p->nchain; i++)
        if (slice_eq(p->chain[i], part))
            return;
    if (p->nchain < PEMS_CHAIN_MAX)
        p->chain[p->nchain++] = part;
}

static int take_certificate(struct arena *a, struct pems *p, struct slice part)
{
    cleanup_x509 X509 *x = x509_read_pem(part);

    if (!x)
        return ERR_MALFORMED;
    if (X509_check_ca(x)) {
        add_authority(p, part);
    } else {
        p->several |= p->cert.n && !slice_eq(p->cert, part);
        p->cert = part;
        p->common_name = x509_common_name(a, x);
        p->from_s = x509_time_s(X509_get0_notBefore(x));
        p->until_s = x509_time_s(X509_get0_notAfter(x));
    }
    return 0;
}

static bool is_key_of(struct slice key, struct slice cert)
{
    cleanup_pkey EVP_PKEY *k = NULL;
    cleanup_x509 X509 *x = x509_read_pem(cert);
    const bool matches =
        x && pkey_read_private_pem(key, &k) == 0 && X509_check_private_key(x, k) == 1;

    ERR_clear_error(); /* the next TLS connection of this thread would find the reason */
    return matches;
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

/* A copy with a line end; p NULL when the arena is used up. */
static struct slice with_line_end(struct arena *a, struct slice part)
{
    uint8_t *line = arena_alloc(a, part.n + 1);

    if (!line)
        return SLICE_EMPTY;
    memcpy(line, part.p, part.n);
    line[part.n] = '\n';
    return slice_of(line, part.n + 1);
}

int pems_read(struct arena *a, struct slice text, struct pems *ret)
{
    static const struct slice certificate = SLICE_LIT("-----BEGIN CERTIFICATE-----");
    struct slice part, rest = text;
    int r = 0;

    *ret = (struct pems){0};
    while (r == 0 && (part = next_part(&rest)).n)
        if (slice_starts(part, certificate)) {
            part = with_line_end(a, part);
            r = part.p ? take_certificate(a, ret, part) : -ENOBUFS;
        }
    while (r == 0 && ret->cert.n && !ret->key.n && (part = next_part(&text)).n)
        if (memmem(part.p, part.n, "PRIVATE KEY-----", 16) && is_key_of(part, ret->cert)) {
            ret->key = with_line_end(a, part);
            r = ret->key.p ? 0 : -ENOBUFS;
        }
    return r;
}
