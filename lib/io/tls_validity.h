/*
 * tls_validity: when the certificate that a context shows begins and ends.
 */
#ifndef IO_TLS_VALIDITY_H
#define IO_TLS_VALIDITY_H

#include "io/tls.h"

struct tls_validity {
    int64_t start_s, expiry_s; /* since 1970; both 0: there is no certificate */
};

/* Looks at c's certificate as it was last loaded, and at the chain that is sent with it. One that
 * ends before *io_first takes its place. c may be NULL. Only in the thread that reloads c. */
void tls_validity_first(const struct tls_context *c, struct tls_validity *io_first);

/* A renewal or a corrected clock ends this pause at once, so it can be long. */
#define TLS_EXPIRED_PAUSE_S 30
#define TLS_EXPIRED_TEXT    "this client's certificate has expired, and the last handshake has failed"
/* Whether a client should not connect yet, because its certificate has expired, its files are
 * unchanged, and its TLS has failed within the last TLS_EXPIRED_PAUSE_S. Both times are monotonic,
 * and failed_ns is 0 if nothing has failed. c may be NULL. Only in the thread that reloads c. */
bool tls_awaits_renewal(const struct tls_context *c, uint64_t failed_ns, uint64_t now_ns);

#endif
