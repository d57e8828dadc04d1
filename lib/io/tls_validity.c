#include "io/tls_validity.h"

#include <time.h>

#include "base/clock.h"
#include "io/tls_internal.h"

/* A time that cannot be read counts as long past, because clients refuse such a certificate. */
static int64_t seconds_of(const ASN1_TIME *t)
{
    struct tm tm;

    return ASN1_TIME_to_tm(t, &tm) == 1 ? MAX((int64_t)timegm(&tm), (int64_t)1) : 1;
}

static void take_if_earlier(const X509 *cert, struct tls_validity *io_first)
{
    const int64_t expiry_s = seconds_of(X509_get0_notAfter(cert));

    if (!io_first->expiry_s || expiry_s < io_first->expiry_s)
        *io_first = (struct tls_validity){seconds_of(X509_get0_notBefore(cert)), expiry_s};
}

void tls_validity_first(const struct tls_context *c, struct tls_validity *io_first)
{
    const X509 *own = c ? SSL_CTX_get0_certificate(c->ctx) : NULL;
    STACK_OF(X509) *chain = NULL;

    if (!own)
        return;
    take_if_earlier(own, io_first);
    SSL_CTX_get0_chain_certs(c->ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++)
        take_if_earlier(sk_X509_value(chain, i), io_first);
}

bool tls_awaits_renewal(const struct tls_context *c, uint64_t failed_ns, uint64_t now_ns)
{
    struct tls_validity own = {0};

    if (!failed_ns || now_ns >= failed_ns + TLS_EXPIRED_PAUSE_S * NS_PER_S)
        return false;
    tls_validity_first(c, &own);
    const int64_t today_s = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    return own.expiry_s && own.expiry_s < today_s && !tls_context_stale(c);
}
