/*
 * cert_cache: the certificates that this process has parsed last, by the hash of their text.
 *
 * The agent looks at each certificate several times in every round, and OpenSSL 3.0 takes about a
 * millisecond to parse one. Any thread may call these functions.
 */
#ifndef FLEET_CLIENT_CERT_CACHE_H
#define FLEET_CLIENT_CERT_CACHE_H

#include "crypto/x509/read.h"

/* The number of cached certificates. A server with Kubernetes has about 25. */
#define CERT_CACHE_MAX 32

/* These are as x509_read_pem and x509_read_file. The caller frees the certificate, and must not
 * change it. The file is read each time. */
X509 *cert_cache_parse(struct slice pem);
int cert_cache_read(const char *path, X509 **ret);
/* The same for a file that holds the key too. It returns -EBADMSG if the key is missing or cut. */
int cert_cache_read_identity(const char *path, X509 **ret);

#endif
