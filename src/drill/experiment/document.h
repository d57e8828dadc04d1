/*
 * document: a file in JSON or YAML as one tree whose nodes know their lines, and checks of such a
 * tree against tables. Pure. Errors read "line 3: …", and quote names but no values.
 */
#ifndef DRILL_DOCUMENT_H
#define DRILL_DOCUMENT_H

#include "wire/json/json.h"

/* Reads an object. The tree may refer to text. Returns 0, or a negative code with the line. */
int document_parse(struct arena *a, struct slice text, struct json **ret, struct err *e);

/* Returns ERR_CONFIG, with the node's line before the message. */
int document_fail(struct err *e, const struct json *at, const char *fmt, ...) PRINTF_LIKE(3, 4);

enum {
    IS_BOOL = 1 << JSON_BOOL,
    IS_NUMBER = 1 << JSON_NUM,
    IS_TEXT = 1 << JSON_STR,
    IS_LIST = 1 << JSON_ARR,
    IS_MAP = 1 << JSON_OBJ,
    IS_DURATION = IS_NUMBER | IS_TEXT,
    IS_ANY = IS_BOOL | IS_NUMBER | IS_TEXT | IS_LIST | IS_MAP,
};

/* A row of a table that ends with a NULL name. */
struct member {
    const char *name;
    unsigned kinds;
    bool required; /* It must be there, and not be an empty text. */
};

/* Checks that v is an object with only the table's members. Null counts as absent. `what` names v
 * in errors, as in "an activity". Returns 0 or ERR_CONFIG. */
int document_check(const struct json *v, const struct member *table, const char *what,
                   struct err *e);

/* The member of that name, or NULL if it is absent or null. */
struct json *document_get(const struct json *object, const char *name);

/* A value as Python prints it, such as True or 1.5, and a list or mapping as JSON. The result ends
 * with a NUL. It is "" for NULL, and when the arena is used up. */
const char *document_text(struct arena *a, const struct json *v);

/* Whether v is a finite number, or a text that holds one between blanks. */
bool document_number(const struct json *v, double *ret);

/* Reads the member as seconds or as a text like "1m30s", up to DURATION_MAX_S. *ret_ns stays
 * unchanged if it is absent. Returns 0 or ERR_CONFIG. */
int document_duration(const struct json *object, const char *name, uint64_t *ret_ns, struct err *e);

/* A list as it is, or the words of a text that has commas or blanks between them, as an array of
 * its own. NULL gives an empty one. */
struct json *document_words(struct arena *a, const struct json *v);
/* Escapes what no URL may have, and keeps the escapes that it has already. Returns 0 or -ENOBUFS.
 */
int document_append_url(struct buf *out, struct slice text);

#endif
