/*
 * go_member: members of JSON objects as Go's decoder finds them, for which manifests and
 * configurations were written. Pure.
 */
#ifndef WIRE_JSON_GO_MEMBER_H
#define WIRE_JSON_GO_MEMBER_H

#include "wire/json/json.h"

/* The last member with that key in any case. NULL when there is none, it is null, or obj is no
 * object. */
static inline struct json *go_member(const struct json *obj, const char *key)
{
    struct json *found = NULL;
    size_t n = strlen(key);

    if (!obj || obj->kind != JSON_OBJ)
        return NULL;
    json_each (it, obj)
        if (it->key.n == n && strncasecmp((const char *)it->key.p, key, n) == 0)
            found = it;
    return found && found->kind != JSON_NULL ? found : NULL;
}

#endif
