/*
 * conf_value: values as files of settings have them. Functions return 0, or negative with the line.
 * Texts lie in the conf's arena.
 */
#ifndef CONSUL_TEMPLATE_CONF_VALUE_H
#define CONSUL_TEMPLATE_CONF_VALUE_H

#include "consul-template/conf.h"

/* HCL or JSON; the text is copied. */
int conf_parse(struct conf *c, struct slice text, struct json **ret, struct err *e);

/* The prefix and the key of v in small letters, since upstream ignores their case. free(). */
char *conf_name(const char *prefix, const struct json *v);

/* A block is an object, or in JSON also a list of them. */
bool conf_is_block(const struct json *v);
#define conf_each_block(one, v)                                                                    \
    for (const struct json *one = (v)->kind == JSON_ARR ? (v)->first : (v); one;                   \
         one = one == (v) ? NULL : one->next)

enum conf_type {
    CONF_TEXT,     /* const char * */
    CONF_BYTES,    /* struct slice: a text that may hold a NUL */
    CONF_NAME,     /* the same, of a number too */
    CONF_COMMAND,  /* the same: a line for the shell, of that or of a list of words */
    CONF_TRUTH,    /* bool */
    CONF_CHOICE,   /* the same as an int */
    CONF_NUMBER,   /* int64_t */
    CONF_ID,       /* int64_t: the number of a user or group, or -1 for none */
    CONF_MODE,     /* int64_t */
    CONF_DURATION, /* uint64_t nanoseconds; to an agent a bare number is seconds */
    CONF_WAIT,     /* struct wait */
    CONF_WORDS,    /* char **: a list that ends with NULL, to which v is added */
};
/* Stores v, if it is of that type. */
int conf_store(struct conf *c, enum conf_type type, void *at, const struct json *v, struct err *e);
/* Gives v to the flag of that name. null sets nothing. */
int conf_set(struct conf *c, struct opt_set *set, const char *option, const struct json *v,
             struct err *e);
/* Says that v is not what was expected. Returns ERR_CONFIG. */
int conf_wrong(const struct json *v, const char *expected, struct err *e);

/* wait { min = "5s" max = "10s" } as the flag has it, "5s:10s"; "": none. free(). */
char *conf_wait_text(const struct json *v);
/* Of such a text. 0 or ERR_USAGE. */
int conf_wait(const char *text, struct wait *ret, struct err *e);

#endif
