/*
 * members: converts a JSON object that HashiCorp's Vault or OpenBao has stored, by a table of its
 * members. Pure.
 *
 * A member that is not in the table may be a restriction of a later release, so the object is
 * refused unless that member is empty. Empty values are null, false, 0, "", an empty list, Go's
 * zero time, and an object of empty values.
 *
 * As in Go, names match in any case, and a member that is absent has the zero value of its type.
 */
#ifndef VAULT_CORE_MEMBERS_H
#define VAULT_CORE_MEMBERS_H

#include "wire/json/json.h"

enum member_type {
    MEMBER_TEXT,
    MEMBER_BOOL,
    MEMBER_INT,
    MEMBER_LIST,
    MEMBER_MAP,
    MEMBER_ANY,      /* It is copied whatever it is, and left out if it is absent. */
    MEMBER_DURATION, /* Nanoseconds become seconds. They are rounded up, since 0 means no limit. */
    MEMBER_TIME,     /* RFC 3339 becomes nanoseconds since 1970, or 0 for Go's zero time. */
    MEMBER_ENUM,     /* A number becomes words[number]. One of the words stays as it is. */
    MEMBER_INLINE,   /* The members of this object join the result, by the table inner. */
    MEMBER_FIXED,    /* It must be empty or the text unset, which is what this server does. */
    MEMBER_IGNORED,  /* Nothing depends on it. */
};

struct member {
    const char *stored; /* NULL ends the table. */
    enum member_type type;
    /* Its name in the result; NULL: the same. If several rows have one name, as a member and its
     * predecessor do, the first that is not empty counts. */
    const char *name;
    bool optional;     /* It is left out of the result if it is empty. */
    const char *unset; /* The text that stands for it if it is absent, null or "". */
    const char *const *words;
    size_t nwords;
    const struct member *inner;
};
#define MEMBER_WORDS(array) .words = (array), .nwords = ARRAY_LEN(array)

/* Gives a new object in the arena. Returns 0, -ENOMEM, or ERR_USAGE with a message that names the
 * member and never contains a value. */
int members_convert(struct arena *a, const struct member *table, const struct json *stored,
                    struct json **ret, struct err *e);

/* Whether the value, which may be NULL, is empty. */
bool member_is_empty(const struct json *v);

#endif
