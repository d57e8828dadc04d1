/*
 * value: what templates compute with, which is what Go's reflection sees of the values that confd
 * and consul-template hand to theirs: basic kinds, slices, maps with string keys, and structs.
 *
 * A value is small and copied; what it points to lies in the arena of the execution (or longer) and
 * is not changed once somebody else has it. Types are told by their Go names, because templates see
 * them: in errors, in %T, and in what a function takes.
 */
#ifndef TEMPLATE_VALUE_H
#define TEMPLATE_VALUE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"

/* name, what it is in Go, the kind that comparisons go by */
#define VALUE_KINDS(X)                                                                             \
    X(VALUE_NONE, "", BASIC_NONE) /* no value; nil when boxed */                                   \
    X(VALUE_BOOL, "bool", BASIC_BOOL)                                                              \
    X(VALUE_INT, "int", BASIC_INT)                                                                 \
    X(VALUE_INT64, "int64", BASIC_INT)                                                             \
    X(VALUE_UINT8, "uint8", BASIC_UINT)                                                            \
    X(VALUE_UINT16, "uint16", BASIC_UINT)                                                          \
    X(VALUE_UINT64, "uint64", BASIC_UINT)                                                          \
    X(VALUE_FLOAT, "float64", BASIC_FLOAT)                                                         \
    X(VALUE_STR, "string", BASIC_STR)                                                              \
    X(VALUE_LIST, "", BASIC_NONE)                                                                  \
    X(VALUE_MAP, "", BASIC_NONE)                                                                   \
    X(VALUE_STRUCT, "", BASIC_NONE)

enum value_kind {
#define X(kind, name, basic) kind,
    VALUE_KINDS(X)
#undef X
};
enum value_basic { BASIC_NONE, BASIC_BOOL, BASIC_INT, BASIC_UINT, BASIC_FLOAT, BASIC_STR };

struct value_list;
struct value_map;
struct value_struct;
struct value {
    enum value_kind kind;
    bool boxed; /* held by something of type interface{}: an item of a JSON array, say */
    /* Errors may quote it: it stands in the template, or is the name of a key. Any other value may
     * be a secret or made of one. Lists, maps and structs are never public, their items may be. */
    bool is_public;
    bool is_number; /* A string of the type json.Number: the digits of a number in JSON. */
    union {
        bool truth;
        int64_t i;
        uint64_t u;
        double f;
        struct slice s;
        const struct value_list *list;
        struct value_map *map;
        const struct value_struct *st;
    };
};

#define VALUE_ANY "interface {}" /* the type of items that may be anything */

struct value_list {
    const char *of;   /* the type of its items */
    const char *name; /* of a type of its own that is such a list, or NULL */
    struct value *items;
    size_t n;
    size_t spare; /* free places behind the items, which one longer list may take over */
};

struct template_func;
struct value_member {
    struct slice key;
    struct value value;
};
/* The members are read with value_map_at. The first `sorted` of them are in the order of their
 * keys. The others form sorted runs, one for each bit of their number and the longest first, so
 * that a new key never moves all members. */
struct value_map {
    const char *of;            /* the type of its values */
    struct value_member *runs; /* each key once */
    size_t n, cap, sorted;
    const struct template_func *methods; /* as a struct's, for a type such as http.Header */
};

/* A struct's type. Its methods are functions without a receiver among their arguments. */
struct value_type {
    const char *name;                    /* "memkv.KVPair" */
    const char *const *fields;           /* ends with NULL */
    const struct template_func *methods; /* ends with a NULL name; NULL: none */
    /* How it prints itself (fmt.Stringer), NULL: by its fields. 0 or -ENOBUFS. */
    int (*text)(const struct value_struct *s, struct buf *out);
};
struct value_struct {
    const struct value_type *type;
    const struct value *fields;
};

static inline struct value value_none(void)
{
    return (struct value){.kind = VALUE_NONE};
}
/* nil, of type interface{} */
static inline struct value value_nil(void)
{
    return (struct value){.kind = VALUE_NONE, .boxed = true};
}
static inline struct value value_bool(bool v)
{
    return (struct value){.kind = VALUE_BOOL, .truth = v};
}
static inline struct value value_int(int64_t v)
{
    return (struct value){.kind = VALUE_INT, .i = v};
}
static inline struct value value_float(double v)
{
    return (struct value){.kind = VALUE_FLOAT, .f = v};
}
static inline struct value value_str(struct slice s)
{
    return (struct value){.kind = VALUE_STR, .s = s};
}
static inline struct value value_cstr(const char *s)
{
    return value_str(slice_str(s));
}
static inline struct value value_of_list(const struct value_list *l)
{
    return (struct value){.kind = VALUE_LIST, .list = l};
}
static inline struct value value_of_map(struct value_map *m)
{
    return (struct value){.kind = VALUE_MAP, .map = m};
}
static inline struct value value_of_struct(const struct value_struct *s)
{
    return (struct value){.kind = VALUE_STRUCT, .st = s};
}
static inline struct value value_boxed(struct value v)
{
    v.boxed = true;
    return v;
}
static inline struct value value_public(struct value v)
{
    v.is_public = v.kind < VALUE_LIST;
    return v;
}

static inline struct value value_unboxed(struct value v)
{
    v.boxed = false;
    return v;
}

/* Room for n items of a type, all of them no value yet. NULL when the arena is used up. */
struct value_list *value_list_new(struct arena *a, const char *of, size_t n);
/* An empty map of such values. NULL likewise. */
struct value_map *value_map_new(struct arena *a, const char *of);
/* Puts v under the key, over what stood there. 0, or -ENOBUFS when the arena is used up. Fastest in
 * the order of keys. */
int value_map_set(struct arena *a, struct value_map *m, struct slice key, struct value v);
/* The value under the key, or NULL. It stays in its place until the map is changed or sorted. */
const struct value *value_map_get(const struct value_map *m, struct slice key);
/* The member at index i < m->n in the order of keys. The first call after a change sorts them. */
const struct value_member *value_map_at(const struct value_map *m, size_t i);
/* A field by name, or NULL. */
const struct value *value_field(const struct value_struct *s, struct slice name);

/* A list or a map can hold another one twice, so a few dozen steps make a value of any size. No
 * value without such sharing has this many items within the 1 GiB of a rendering. */
#define VALUE_ITEMS_MAX 50000000
#define VALUE_TOO_LARGE "the value holds itself, or is too deep or too large"
/* Whether v has more than VALUE_ITEMS_MAX items at all levels together. Printers ask this first.
 * The count ends at the first item that lies too deep, which they refuse themselves. */
bool value_is_too_large(struct value v);

/* What if and with take for true: not false, 0, nothing or empty. */
bool value_is_true(struct value v);
enum value_basic value_basic(struct value v);
#define VALUE_TYPE_MAX 80 /* "map[string]" and the longest type of a program */
/* The Go name of its type ("[]string"). Boxed values have that of what holds them. Returns out. */
const char *value_type(struct value v, char out[VALUE_TYPE_MAX]);
/* What a variable of that type holds that nobody set: "" of "string", 0 of "int", else nil. */
struct value value_zero(const char *type);

/* The text of a JSON document as encoding/json gives it to an interface{}: numbers are float64,
 * arrays []interface {}, objects map[string]interface {}, whose members j has in order afterwards.
 * The texts stay where they are. 0 or -ENOBUFS. */
struct json;
int value_from_json(struct arena *a, struct json *j, struct value *ret);
/* The same with numbers as json.Number, which is how Vault's client reads a secret. */
int value_from_json_exact(struct arena *a, struct json *j, struct value *ret);
/* Returns a json.Number as an int64 if it is one, or else as a float64; any other value as it is.
 * Go refuses a json.Number where it expects a number, and this is what is used there instead. */
struct value value_numeric(struct value v);

/* Removes the key, if it is there. */
void value_map_remove(struct value_map *m, struct slice key);

#endif
