/*
 * log_syslog: sends the messages of the log to syslog(3) too, without their fields.
 */
#ifndef BASE_LOG_SYSLOG_H
#define BASE_LOG_SYSLOG_H

#include "base/err.h"

/* The name is borrowed until log_syslog_close. The facility is a name such as "LOCAL0", in any
 * case. Returns 0, or ERR_CONFIG for an unknown facility. Call it before threads start. */
int log_syslog_open(const char *name, const char *facility, struct err *e);
/* Call it after threads have ended. It does nothing if syslog was not opened. */
void log_syslog_close(void);

#endif
