/* http_authorities: the CAs in a directory, as VAULT_CAPATH names one. */
#ifndef HTTP_CLIENT_HTTP_AUTHORITIES_H
#define HTTP_CLIENT_HTTP_AUTHORITIES_H

#include "base/buf.h"
#include "base/err.h"

/* Bytes. libcurl takes no more, and all authorities of Debian take 220 kB. */
#define HTTP_AUTHORITIES_MAX ((size_t)8000000)

/* Appends every regular file of the directory, whatever its name, as HashiCorp's client reads them.
 * Returns 0, or a negated errno with e. */
int http_authorities_read(const char *dir, struct buf *out, struct err *e);
/* Returns whether the directory has a name that `openssl rehash` makes. OpenSSL finds only those,
 * but need not read them all. */
bool http_authorities_are_hashed(const char *dir);

#endif
