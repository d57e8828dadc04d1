/*
 * member: members of a network's configuration, whose keys go by any case.
 *
 * The first plugins were written in Go, whose decoder takes "IpMasq" for "ipMasq", and people's
 * files have come to rely on it. Of several that match, the last counts, as there. Pure.
 */
#ifndef RKT_NET_MEMBER_H
#define RKT_NET_MEMBER_H

#include "wire/json/json.h"

/* NULL when there is none, it is null, or obj is no object. */
struct json *member(const struct json *obj, const char *key);
/* A string's text; empty when absent or of another kind. */
struct slice member_str(const struct json *obj, const char *key);
/* The same as a C string in the arena. "" also when it holds a NUL or the arena is used up
 * (arena_failed). */
const char *member_cstr(struct arena *a, const struct json *obj, const char *key);
bool member_bool(const struct json *obj, const char *key, bool def);
/* A whole number within min and max: 0; 1 and *ret untouched when absent; -EINVAL. */
int member_int(const struct json *obj, const char *key, int64_t min, int64_t max, int64_t *ret);
/* An array of strings as C strings, NULL-terminated; NULL when absent, empty or used up. What is no
 * string is left out. */
const char *const *member_strs(struct arena *a, const struct json *obj, const char *key);

#endif
