/*
 * conf_item: one template among the settings.
 */
#ifndef CONSUL_TEMPLATE_CONF_ITEM_H
#define CONSUL_TEMPLATE_CONF_ITEM_H

#include "consul-template/conf.h"
#include "wire/json/json.h"

/* A template block of a file. variable: the one that it makes (kept), or NULL: it makes a file. 0
 * or ERR_CONFIG. */
int conf_item_read(struct conf *c, const struct json *v, const char *variable, struct err *e);
/* IN:OUT[:COMMAND]. 0 or ERR_USAGE. */
int conf_item_flag(struct conf *c, const char *text, struct err *e);
/* Sets uid and gid of user and group, where these are given: names or numbers. 0 or ERR_CONFIG. */
int conf_item_owner(struct item *it, struct err *e);

#endif
