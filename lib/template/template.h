/*
 * template: Go's text/template, as configuration files are written with it: confd's,
 * consul-template's. vault makes the names of database users with it.
 *
 *     static const struct template_func funcs[] = {{"upper", "string", call_upper}, {NULL}};
 *     static const struct template_func *const tables[] = {funcs, NULL};
 *
 *     template_parse("motd.tmpl", text, &(struct template_conf){.funcs = tables}, &t, e);
 *     template_execute(t, &(struct template_run){.data = data, .arena = &a, .out = &out}, e);
 *
 * A pure library: no file, no clock, no network. What a template is to know beyond its data, it
 * asks functions for. Output, spacing, number formats and errors are Go's, errors with the place:
 *
 *     template: motd.tmpl:3:7: function "uper" not defined
 *     template: motd.tmpl:3:7: executing "motd.tmpl" at <upper .x>: error calling upper: ...
 *
 * the line from 1, and how many bytes of it stand before (Go tells the second only of the second
 * kind).
 *
 * Errors are logged, so they quote public values only (value.h). Of others they give the type:
 *
 *     ... error calling atoi: strconv.Atoi: parsing [redacted string]: invalid syntax
 *
 * Left out, because templates have no way to come by them: complex numbers, channels, functions as
 * values (`call` says so).
 */
#ifndef TEMPLATE_TEMPLATE_H
#define TEMPLATE_TEMPLATE_H

#include "base/err.h"
#include "template/value.h"

/* Bounds. A template is the operator's own, so they stop mistakes and not enemies. A program
 * that runs the templates of others sets lower ones in struct template_run. */
#define TEMPLATE_TEXT_MAX  ((size_t)16 << 20) /* the largest known are a few hundred kB */
#define TEMPLATE_TREE_MAX  ((size_t)1 << 30)  /* memory of a parsed text: some 100 bytes an item */
#define TEMPLATE_NEST_MAX  500  /* blocks and parentheses in each other, "else if" too */
#define TEMPLATE_DEPTH_MAX 2000 /* of all that is under way; each takes about 1 kB of the stack */
#define TEMPLATE_KEYS_MAX  1000000 /* of a map that a template fills: that takes seconds */
#define TEMPLATE_STEPS_MAX                                                                         \
    10000000000ULL /* items worked on in one execution: about ten minutes                          \
                    */

/* A call of a function. */
struct template_site;
struct template_call {
    const struct value *args;
    size_t n;
    const struct value_struct *self; /* of a method */
    struct value ret;                /* no value at first */
    struct arena *arena;             /* for what it returns */
    void *ctx;                       /* of the execution */
    /* Set by a function whose result is made of its arguments alone: it is public if they all are.
     * No other result is. */
    bool ret_from_args;
    int failure; /* If a helper sets it with template_fail, the call fails though it returns 0. */
    struct template_site *site; /* the execution's own */
};
/* takes: the Go types of its arguments, each behind a comma: "string,int". The last may be repeated
 * or left out: "string,...string". "interface {}" takes all, a missing value as nil;
 * "reflect.Value" takes that as no value. Arguments have these types when call is called, which
 * returns 0, or negative: what template_fail returns, or a code that says all. */
struct template_func {
    const char *name;
    const char *takes;
    int (*call)(struct template_call *c);
};

/* Gives the reason why a function fails, and returns code. The text is a literal and what follows
 * it are values, so that no other bytes can reach a log. In the text, %v stands for the next value
 * and %q for the same in quotes, both redacted unless it is public; %T stands for its type. */
#define template_fail(c, code, text, ...)                                                          \
    template_fail_with(c, code, "" text, (const struct value[]){value_none(), ##__VA_ARGS__} + 1)
int template_fail_with(struct template_call *c, int code, const char *text,
                       const struct value *values);
/* For template_fail: a limit, a count or a position; and a text that holds no part of a value. */
static inline struct value template_count(size_t n)
{
    return value_public(value_int((int64_t)n));
}

static inline struct value template_words(const char *s)
{
    return value_public(value_cstr(s));
}

bool template_args_are_public(const struct template_call *c);
/* What a log may call an argument later on: its text if it is public, else "[redacted string at
 * NAME:LINE:COLUMN]". In the arena; NULL when that is used up. */
const char *template_label(struct template_call *c, size_t i);

/* Returns text as a string, copied into the arena, and frees it. 0 or -ENOBUFS. */
int template_return(struct template_call *c, struct buf *text);

/* For a function that adds one key at a time: puts v, boxed, under the key. Returns 0, -ENOBUFS, or
 * ERR_LIMIT if the map would get more than TEMPLATE_KEYS_MAX keys. */
int template_map_set(struct template_call *c, struct value_map *m, struct slice key,
                     struct value v);

/* What .key gives where a map has no such key. */
enum template_missing {
    TEMPLATE_MISSING_INVALID, /* no value: prints as "<no value>" */
    TEMPLATE_MISSING_ZERO,    /* the zero value of the map's type */
    TEMPLATE_MISSING_ERROR,
};
struct template_conf {
    const struct template_func *const
        *funcs;               /* tables, ends with NULL; the first that has a name
                                 counts, and those of Go come last; NULL: only they */
    const char *left, *right; /* delimiters; NULL or "": {{ and }} */
    enum template_missing missing;
};

struct template;
/* Name and text are copied; the tables stay as long as the template. 0, ERR_CONFIG with the place,
 * or ERR_LIMIT. */
int template_parse(const char *name, struct slice text, const struct template_conf *conf,
                   struct template **ret, struct err *e);
void template_free(struct template *t);

struct template_run {
    struct value data;   /* . and $ */
    void *ctx;           /* for functions */
    struct arena *arena; /* for all that is made on the way; its maximum bounds the memory */
    struct buf *out;     /* appended to; its maximum bounds the output */
    uint64_t steps_max;  /* 0: TEMPLATE_STEPS_MAX */
    int depth_max;       /* 0: TEMPLATE_DEPTH_MAX */
    size_t result_max; /* bytes of a string that a function returns; 0: only the arena bounds it */
    struct slice part; /* the one that {{define}} gives this name; empty: the whole */
};
/* 0; the code of the function that failed; ERR_CONFIG, ERR_LIMIT. Then out holds a part. Not for
 * two threads at once with the same run; the template may be used by many. */
int template_execute(const struct template *t, const struct template_run *run, struct err *e);

#endif
