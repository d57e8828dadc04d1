/*
 * persist: the file of cache { persist "kubernetes" }, in which an agent that ends leaves its token
 * and its leases to the next one, as an init container does to its sidecar.
 *
 * It is a nonce and a JSON object under AES-256-GCM. The key is derived from the service account's
 * token and the settings of the login, so neither another pod nor another role can use it.
 */
#ifndef CONSUL_TEMPLATE_PERSIST_H
#define CONSUL_TEMPLATE_PERSIST_H

#include "consul-template/runner.h"
#include "consul-template/secrets.h"

/* No other thread may use these during a call. */
struct persist {
    const struct conf *conf;
    struct login *login;
    struct secrets *secrets;
    const struct runner_service *service; /* It may be NULL. */
    bool saves;                           /* persist_load sets it. */
};

/* Both do nothing without the block. They return 0, or a failure if exit_on_err is set, and else
 * only log it. */
int persist_load(struct persist *p, struct err *e);
int persist_save(const struct persist *p, struct err *e);

#endif
