/*
 * json: a JSON text as a tree in an arena, and such a tree as text again.
 *
 * Numbers keep the text they were sent with, so integers past 64 bits and long fractions come back
 * unchanged. Strings are decoded UTF-8 and may hold NUL. HCL is read into the same tree
 * (wire/config/hcl.h), which is why nodes know where they began.
 *
 * Trees are built without checks at every step: when the arena is used up the makers return NULL,
 * json_set and json_add do nothing with NULL, and arena_failed() tells at the end that something is
 * missing.
 */
#ifndef WIRE_JSON_H
#define WIRE_JSON_H

#include "base/arena.h"
#include "base/err.h"
#include "base/json_write.h"
#include "base/slice.h"

enum json_kind {
    JSON_NULL,
    JSON_BOOL,
    JSON_NUM,
    JSON_STR,
    JSON_ARR,
    JSON_OBJ,
    JSON_RAW /* JSON text kept as it is: made by json_raw, never by a reader */
};

struct json {
    enum json_kind kind;
    uint32_t line, col; /* where the value began, from 1; 0 when not read from a text */
    struct slice key;   /* of a member of an object */
    struct slice text;  /* STR: its bytes; NUM, RAW: as written */
    bool truth;         /* BOOL */
    size_t n;           /* members or items */
    struct json *first, *last;
    struct json *next; /* the sibling after this */
};

#define json_each(it, parent)                                                                      \
    for (struct json *it = (parent) ? (parent)->first : NULL; it; it = it->next)

/* Reads exactly one value (RFC 8259), blanks around it allowed. Strings without escapes are views
 * into text; everything else lies in the arena. Depth: JSON_DEPTH_MAX. 0, or ERR_MALFORMED,
 * ERR_LIMIT (depth, arena); e tells line, column and what was expected, and never quotes more than
 * one character of the text, which may be secret. Duplicate members are kept, in order. */
int json_parse(struct arena *a, struct slice text, struct json **ret, struct err *e);
/* As above, of an object only; a text of nothing but blanks is an empty object. */
int json_parse_object(struct arena *a, struct slice text, struct json **ret, struct err *e);
/* As json_parse_object, of what people wrote and want back: the readers above put U+FFFD in the
 * place of bytes that are not UTF-8 and of halves of surrogate pairs, as Go does; this one refuses
 * them (RFC 8259, 8.1 and 8.2). */
int json_parse_exact(struct arena *a, struct slice text, struct json **ret, struct err *e);
/* As json_parse_exact, of the first of several objects: *text is then what follows it and its
 * blanks. */
int json_parse_front(struct arena *a, struct slice *text, struct json **ret, struct err *e);

/* Makers. Slices and strings are not copied and must live as long as the tree. */
struct json *json_null(struct arena *a);
struct json *json_bool(struct arena *a, bool v);
struct json *json_i64(struct arena *a, int64_t v);
struct json *json_str(struct arena *a, struct slice s);
struct json *json_cstr(struct arena *a, const char *s);
/* A string made here. */
struct json *json_fmt(struct arena *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
struct json *json_arr(struct arena *a);
struct json *json_obj(struct arena *a);
struct json *json_raw(struct arena *a, struct slice text);
/* An array of strings. */
struct json *json_strs(struct arena *a, const struct slice *s, size_t n);
/* A deep copy, bytes included, so that nothing of the original's arena is needed. */
struct json *json_clone(struct arena *a, const struct json *v);

/* Puts v under key; a member of that name is replaced in its place. v must not be part of a tree
 * yet. NULL obj or v: nothing. */
void json_set(struct json *obj, struct slice key, struct json *v);
void json_set_cstr(struct json *obj, const char *key, struct json *v);
void json_add(struct json *arr, struct json *v);
/* Unlinks the members of that name; whether there was one. */
bool json_remove(struct json *obj, struct slice key);

/* The last member of that name (as Go's decoder has it), or NULL; NULL for anything but an object.
 */
struct json *json_get(const struct json *obj, const char *key);
struct json *json_get_slice(const struct json *obj, struct slice key);
/* The text of a string member, or an empty slice (p NULL) when absent or of another kind. */
struct slice json_get_str(const struct json *obj, const char *key);
/* A member's number; def when absent, not a number, or not an integer of 64 bits. */
int64_t json_get_i64(const struct json *obj, const char *key, int64_t def);
bool json_get_bool(const struct json *obj, const char *key, bool def);
/* The whole number of a JSON_NUM (1e3 and 5.0 too): 0, or -EINVAL, -ERANGE. */
int json_to_i64(const struct json *v, int64_t *ret);
int json_to_u64(const struct json *v, uint64_t *ret);
/* Members of an object ordered by key (bytes), relinked in place: what Go's maps print as. */
void json_sort(struct json *obj);
/* Deep equality; numbers by text, members in any order. */
bool json_equal(const struct json *a, const struct json *b);

/* Writes the tree; NULL as null. Members with a key first given win nothing: each is written. */
void json_write_tree(struct json_writer *w, const struct json *v);
/* The tree as text in the arena; p NULL when the arena is used up. */
struct slice json_text(struct arena *a, const struct json *v);

#endif
