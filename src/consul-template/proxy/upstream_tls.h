/*
 * proxy/upstream_tls: the certificates for connections from the proxy to Vault.
 */
#ifndef CONSUL_TEMPLATE_PROXY_UPSTREAM_TLS_H
#define CONSUL_TEMPLATE_PROXY_UPSTREAM_TLS_H

#include "consul-template/conf.h"
#include "io/tls.h"

/* Makes a client's context that trusts what the login's connections trust. *ret_fd is -1, or a
 * descriptor that has to stay open as long as the context. Returns 0, or negative with e. */
int upstream_tls_new(const struct conf *c, struct tls_context **ret, int *ret_fd, struct err *e);

#endif
