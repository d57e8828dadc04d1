/*
 * log_internal: between log.c, which makes lines, and log_route.c, which knows who wants them.
 */
#ifndef BASE_LOG_INTERNAL_H
#define BASE_LOG_INTERNAL_H

#include "base/log.h"

void log_route_setup(enum log_level level);
/* Whether the log itself takes it, by the component's level. */
bool log_route_writes(enum log_level level, const char *component);
/* Whether some tap takes lines of the level in the format; and its line for all that do. */
bool log_route_tapped(enum log_level level, enum log_format format);
void log_route_tap(enum log_level level, enum log_format format, struct slice line);

#endif
