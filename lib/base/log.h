/*
 * log: one line for each event, on standard error. Shells log, and pure cores never do.
 *
 * A program chooses the format of the program that it replaces, because log collectors are set up
 * for it. An event is a fixed message with fields, or a formatted message:
 *
 *     log_info("embed", "ready to serve client requests", LOG_STR("address", address));
 *     log_printf(LOG_INFO, "Target config %s has been updated", path);
 *
 * Never log a secret. Long lines are cut. Any thread may log, because a line is one write(2).
 * log_file.h and log_syslog.h add further outputs.
 */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include "base/slice.h"
#include "base/util.h"

#define LOG_LINE_MAX       4096 /* in the formats LOG_JSON and LOG_KV */
#define LOG_COMPONENTS_MAX 32   /* with a level of their own; a program has about ten */

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG_FATAL };
/* The first two are for servers: a line that nobody reads within a second is dropped. With the
 * others, the program waits for its reader. */
enum log_format {
    LOG_JSON,            /* {"level":"info","ts":"TIME","caller":"COMPONENT","msg":"MESSAGE"} */
    LOG_KV,              /* level=info ts=TIME caller=COMPONENT msg="MESSAGE" */
    LOG_CONFD,           /* 2026-12-23T17:00:00+01:00 HOST PROGRAM[PID]: INFO MESSAGE */
    LOG_CONSUL_TEMPLATE, /* 2026-12-23T16:00:00.000Z [INFO] MESSAGE */
    LOG_FORMATS
};

enum log_kind { LOG_END, LOG_KIND_STR, LOG_KIND_U64, LOG_KIND_I64, LOG_KIND_HEX, LOG_KIND_BOOL };
struct log_field {
    enum log_kind kind;
    const char *name;
    const char *str;
    uint64_t num;
};
#define LOG_STR(name, s)  ((struct log_field){LOG_KIND_STR, (name), (s), 0})
#define LOG_U64(name, v)  ((struct log_field){LOG_KIND_U64, (name), NULL, (uint64_t)(v)})
#define LOG_I64(name, v)  ((struct log_field){LOG_KIND_I64, (name), NULL, (uint64_t)(int64_t)(v)})
#define LOG_HEX(name, v)  ((struct log_field){LOG_KIND_HEX, (name), NULL, (v)})
#define LOG_BOOL(name, v) ((struct log_field){LOG_KIND_BOOL, (name), NULL, (v) ? 1 : 0})

/* Lines below level are dropped. fd is borrowed. Call before threads start. */
void log_setup(enum log_level level, enum log_format format, int fd);
/* Lines go there too; borrowed, -1: no more. Call before threads start or after they end. */
void log_also(int fd);
/* Of all components, those with a level of their own too. At any time, from any thread. */
void log_set_level(enum log_level level);
enum log_level log_get_level(void);
/* Back to what log_setup was told. */
void log_reset_level(void);
/* The level of one component, whose name must stay as long as the process. 0, or -ENOSPC past
 * LOG_COMPONENTS_MAX. */
int log_set_component(const char *component, enum log_level level);
enum log_level log_get_component(const char *component);
/* It goes by the level of all again. */
void log_reset_component(const char *component);
/* "debug", "info"... */
const char *log_level_name(enum log_level level);
/* Reads a level's name as the programs of that format spell it. Returns 0 or -EINVAL. */
int log_level_parse(enum log_format format, const char *name, enum log_level *ret_level);
/* Whether anybody wants lines of the level. */
bool log_enabled(enum log_level level);
/* component: a short fixed word. fields ends with kind LOG_END. */
void log_write(enum log_level level, const char *component, const char *msg,
               const struct log_field *fields);
/* Logs a formatted message without a component or fields. */
void log_printf(enum log_level level, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Somebody who hears the log beside its file, whatever that one's level is. line is called from any
 * thread, with the log's lock held: it must neither wait nor log. The tap is the caller's, and
 * quiet once log_tap_remove has returned. */
struct log_tap {
    enum log_level level;
    enum log_format format;
    void (*line)(struct log_tap *t, struct slice line); /* its newline included */
    struct log_tap *next;                               /* the log's own */
};
void log_tap_add(struct log_tap *t);
void log_tap_remove(struct log_tap *t);

#define log_at(level, component, msg, ...)                                                         \
    do {                                                                                           \
        if (log_enabled(level))                                                                    \
            log_write((level), (component), (msg),                                                 \
                      (const struct log_field[]){__VA_ARGS__ __VA_OPT__(, ){LOG_END}});            \
    } while (0)
#define log_debug(component, msg, ...) log_at(LOG_DEBUG, component, msg, __VA_ARGS__)
#define log_info(component, msg, ...)  log_at(LOG_INFO, component, msg, __VA_ARGS__)
#define log_warn(component, msg, ...)  log_at(LOG_WARN, component, msg, __VA_ARGS__)
#define log_error(component, msg, ...) log_at(LOG_ERROR, component, msg, __VA_ARGS__)
#define log_fatal(component, msg, ...) log_at(LOG_FATAL, component, msg, __VA_ARGS__)

#endif
