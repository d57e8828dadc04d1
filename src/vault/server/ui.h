/* ui: serves the files of the web UI, which are in src/vault/ui. */
#ifndef VAULT_SERVER_UI_H
#define VAULT_SERVER_UI_H

#include "vault/core/vault.h"
#include "vault/server/conf.h"

/* Responds to a GET or HEAD of "/", "/ui" or a path below it, if the settings have "ui = true".
 * Returns whether it has. It runs on the event loop, and works while the server is sealed. */
bool ui_serve(struct vault *v, const struct listener_conf *listener, struct http_exchange *x);

#endif
