#include "consul-template/pems.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/base64.h"
#include "base/err.h"
#include "crypto/pem.h"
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
    const bool is_ca = X509_check_ca(x);
    const int64_t until_s = x509_time_s(X509_get0_notAfter(x));
    if (!is_ca || (!p->cert.n && (!p->nchain || until_s < p->until_s))) {
        p->from_s = x509_time_s(X509_get0_notBefore(x));
        p->until_s = until_s;
    }
    if (is_ca) {
        add_authority(p, part);
    } else {
        p->several |= p->cert.n && !slice_eq(p->cert, part);
        p->cert = part;
        p->common_name = x509_common_name(a, x);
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

static bool is_base64(uint8_t c)
{
    return isalnum(c) || c == '+' || c == '/' || c == '=';
}

/* Writes the block as Vault does. A template may have indented it, or escaped its line ends as \n.
 * The result is empty if the block is damaged or the arena is used up. */
static struct slice normalize(struct arena *a, struct slice block)
{
    const struct slice rest = slice_skip(block, strlen("-----BEGIN "));
    const uint8_t *label_end = memmem(rest.p, rest.n, "-----", 5), *end = rest.p + rest.n;
    const char *label = arena_dup(a, rest.p, (size_t)(label_end - rest.p));
    uint8_t *text = arena_alloc(a, rest.n), *der = arena_alloc(a, base64_decoded_max(rest.n));
    size_t n = 0;

    if (!label || !text || !der)
        return SLICE_EMPTY;
    for (const uint8_t *p = label_end + 5; p < end && *p != '-'; p++)
        if (is_base64(*p) && (p[-1] != '\\' || *p == '/'))
            text[n++] = *p;
    return base64_decode(slice_of(text, n), der, &n) < 0 ? SLICE_EMPTY
                                                         : pem_encode(a, label, slice_of(der, n));
}

int pems_read(struct arena *a, struct slice text, struct pems *ret)
{
    static const struct slice certificate = SLICE_LIT("-----BEGIN CERTIFICATE-----");
    struct slice part, rest = text;
    int r = 0;

    *ret = (struct pems){0};
    while (r == 0 && (part = next_part(&rest)).n)
        if (slice_starts(part, certificate)) {
            part = normalize(a, part);
            r = part.n ? take_certificate(a, ret, part) : ERR_MALFORMED;
        }
    while (r == 0 && ret->cert.n && !ret->key.n && (part = next_part(&text)).n)
        if (memmem(part.p, part.n, "PRIVATE KEY-----", 16)) {
            part = normalize(a, part);
            ret->key = part.n && is_key_of(part, ret->cert) ? part : SLICE_EMPTY;
        }
    return arena_failed(a) ? -ENOBUFS : r;
}

bool pems_are_for_request(const struct pems *p, struct slice csr)
{
    cleanup_x509 X509 *x = x509_read_pem(p->cert);
    X509_REQ *request = x509_read_csr(csr);
    const EVP_PKEY *ours = x ? X509_get0_pubkey(x) : NULL;
    const EVP_PKEY *asked = request ? X509_REQ_get0_pubkey(request) : NULL;
    const bool matches = ours && asked && EVP_PKEY_eq(ours, asked) == 1;

    X509_REQ_free(request);
    ERR_clear_error();
    return matches;
}
