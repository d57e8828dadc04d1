/*
 * agent_conf: the configuration of `vault agent` and `vault proxy`, read into that of
 * consul-template, whose work it is.
 */
#ifndef CONSUL_TEMPLATE_AGENT_CONF_H
#define CONSUL_TEMPLATE_AGENT_CONF_H

#include "consul-template/conf.h"

/* conf_init, with an agent's defaults. For `vault proxy`, set c->proxy.is_proxy afterwards. */
void agent_conf_init(struct conf *c, struct opt_set *set);
/* One file's text. 0, or negative with the line. */
int agent_conf_take(struct conf *c, struct opt_set *set, struct slice text, struct err *e);
/* After the last file: whether they make an agent. 0, or negative with what is missing. */
int agent_conf_finish(struct conf *c, struct opt_set *set, struct err *e);
/* Applies the flag, or else VAULT_LOG_FORMAT, or else what the files have said so far. */
void agent_conf_set_log_format(const struct conf *c);

#endif
