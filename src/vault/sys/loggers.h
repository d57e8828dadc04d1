/*
 * loggers: the names of log levels, as the settings, sys/loggers and sys/monitor take them.
 */
#ifndef VAULT_SYS_LOGGERS_H
#define VAULT_SYS_LOGGERS_H

#include "base/log.h"

/* Parses one of Vault's names of a level, in any case and with blanks around it. An empty name
 * means info. Returns 0 or -EINVAL. */
int loggers_parse_level(const char *name, enum log_level *ret);

#endif
