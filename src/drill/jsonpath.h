/*
 * jsonpath: the part of JSONPath (RFC 9535) that selects by position. Pure.
 *
 * A path is $ followed by any of .name, ["name"], [3], [-1], .*, [*] and ..name. Filters, slices
 * and unions are refused.
 */
#ifndef DRILL_JSONPATH_H
#define DRILL_JSONPATH_H

#include "wire/json/json.h"

/* Returns an array of what the path selects in root. Its items share their content with root, which
 * may be NULL to check the path alone. Returns 0, ERR_CONFIG, or ERR_LIMIT if the arena is full. */
int jsonpath_select(struct arena *a, struct slice path, const struct json *root, struct json **ret,
                    struct err *e);

#endif
