/*
 * shape: how a struct stands in JSON, as a table.
 *
 * A row is a member of the JSON object: its name, kind, place in the struct, and what is allowed.
 * From one table come reading, with every check and an error that names the place
 * ("apps[0].app.exec: ..."), and writing, with the members in the order of the rows.
 */
#ifndef RKT_APPC_SHAPE_H
#define RKT_APPC_SHAPE_H

#include "wire/json/go_member.h"
#include "rkt/appc/manifest.h"

/* Items of one list: what bounds the work a hostile manifest can make. */
#define SHAPE_ITEMS_MAX 65536

enum member_kind {
    M_END,
    M_FIXED,  /* always this text */
    M_STR,    /* const char *: NULL when absent */
    M_BOOL,   /* bool */
    M_U32,    /* uint32_t */
    M_U64,    /* uint64_t */
    M_OCTAL,  /* uint32_t, in JSON a string of octal digits */
    M_STRS,   /* const char **, NULL-terminated; NULL when absent */
    M_U32S,   /* uint32_t *, count at n_at */
    M_PAIRS,  /* struct ac_pairs: [{"name", "value"}] with names that differ */
    M_MAP,    /* struct ac_pairs: {"name": "value"} */
    M_INSIDE, /* an object whose members lie in this same struct */
    M_OBJ,    /* a pointer to a struct of its own: NULL when absent */
    M_LIST,   /* an array of structs, count at n_at */
    M_JSON,   /* struct json *: anything */
    M_CUSTOM, /* read and write do it */
};

enum member_rule {
    MUST = 1,    /* an error when absent */
    KEEP = 2,    /* written even when empty, as [] or "" or 0 */
    OR_NULL = 4, /* the same, but an empty list is null */
};

/* Where in the text a value stands, for errors. */
struct place {
    const struct place *up;
    const char *key; /* NULL: an item */
    size_t index;
};

struct reader {
    struct arena *a;
    struct err *e;
};

struct member {
    const char *key;
    enum member_kind kind;
    unsigned rules;
    size_t at, n_at;                            /* offsets in the struct */
    const char *(*expected)(struct slice text); /* what a string (a pair's name) should have been;
                                                   NULL: it is good */
    uint64_t min, max;                          /* numbers; both 0: all */
    const char *fixed;
    const struct shape *of;
    size_t given;     /* offset of a bool: set when read, asked when writing; 0: none */
    size_t only_when; /* offset of a bool that has to be set for it to be written; 0: none */
    int (*read)(const struct reader *rd, const struct place *at, const struct json *v,
                void *target);
    void (*write)(struct json_writer *w, const struct member *m, const void *source);
};

struct shape {
    size_t size;
    const struct member *members; /* ends with M_END */
    size_t unique;                /* offset + 1 of the const char * that no two of a list share */
    void (*defaults)(void *target);
    /* What the members together have to fulfil; 0 or shape_fail(...). */
    int (*check)(const struct reader *rd, const struct place *at, void *target);
};

/* Sets "PLACE: TEXT" and returns ERR_MALFORMED. */
int shape_fail(const struct reader *rd, const struct place *at, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
/* target: zeroed, of shape->size bytes. 0; ERR_MALFORMED; ERR_LIMIT. */
int shape_read(const struct reader *rd, const struct place *at, const struct shape *shape,
               const struct json *v, void *target);
/* A string without NUL bytes, as a C string in the arena. */
int shape_read_str(const struct reader *rd, const struct place *at, const struct json *v,
                   const char **ret);
int shape_read_strs(const struct reader *rd, const struct place *at, const struct json *v,
                    const char ***ret);

void shape_write(struct json_writer *w, const struct shape *shape, const void *source);
void shape_write_strs(struct json_writer *w, const char *const *strs);

#endif
