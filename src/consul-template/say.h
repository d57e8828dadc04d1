/*
 * say: the log, on standard error in upstream's format.
 */
#ifndef CONSUL_TEMPLATE_SAY_H
#define CONSUL_TEMPLATE_SAY_H

#include "base/err.h"

enum say_level { SAY_TRACE, SAY_DEBUG, SAY_INFO, SAY_WARN, SAY_ERR };

/* Lines of a level from this name on: 0 or -EINVAL. WARN at first. */
int say_set_level(const char *name);

/* Where lines go besides. */
struct say_conf {
    char *file; /* "": none. Of "a.log" the files are "a-TIME.log", in nanoseconds since 1970 */
    uint64_t rotate_bytes, rotate_ns; /* 0: no bound */
    int64_t old_files;                /* to keep; 0: all; negative: none */
    bool syslog;
    char *facility, *name;
};
/* c is borrowed until say_close. 0; ERR_CONFIG: no such facility; or why the file cannot be made.
 */
int say_open(const struct say_conf *c, struct err *e);
void say_close(void);

void say(enum say_level level, const char *fmt, ...) PRINTF_LIKE(2, 3);

#endif
