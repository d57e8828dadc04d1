/*
 * advice: what to do about a failure of TLS, by the words in which OpenSSL tells it. Pure.
 */
#ifndef ETCDCTL_ADVICE_H
#define ETCDCTL_ADVICE_H

#include <stdbool.h>

/* A sentence that names the flags of v3 or of v2; NULL: the failure is none that we know. */
const char *advice_for_tls(const char *failure, bool v2);

#endif
