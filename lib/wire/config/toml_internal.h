/*
 * toml_internal: the reader, between toml.c (tables) and toml_value.c (strings, numbers, dates).
 */
#ifndef WIRE_TOML_INTERNAL_H
#define WIRE_TOML_INTERNAL_H

#include "wire/config/toml.h"

struct toml {
    struct arena *a;
    struct slice text;
    size_t at;
    size_t counted; /* up to here, lines are known: */
    uint32_t lines;
    struct err *e;
};

/* Fills e with the place, and returns ERR_MALFORMED. */
int toml_fail(struct toml *t, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The next byte, or -1. */
int toml_peek(const struct toml *t);
/* Whether the word comes next; then it is passed. */
bool toml_take(struct toml *t, const char *word);

/* That of the next byte, from 1. */
uint32_t toml_line(struct toml *t);

/* Any value. 0, ERR_MALFORMED, ERR_LIMIT. */
int toml_value(struct toml *t, int depth, struct json **ret);
/* What stands between quotes; lines: three of them may hold several. */
int toml_string(struct toml *t, bool lines, struct slice *ret);
/* A number, a truth value, a date. */
int toml_scalar(struct toml *t, struct json **ret);

#endif
