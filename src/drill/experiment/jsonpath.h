/*
 * jsonpath: the common part of JSONPath, as Chaos Toolkit's library jsonpath2 reads it. Pure.
 *
 * A path is $ followed by any of .name, ["name"], [3], [-1], .*, [*], ..name, and filters such as
 * [?(@.name)] and [?(@.size < 3)]. Unlike in RFC 9535, a filter tests the selected value itself,
 * not its children. Slices, unions, "and" and "or" are refused.
 */
#ifndef DRILL_JSONPATH_H
#define DRILL_JSONPATH_H

#include "wire/json/json.h"

/* Returns an array of what the path selects in root. Its items share their content with root, which
 * may be NULL to check the path alone. Returns 0, ERR_CONFIG, or ERR_LIMIT if the arena is full. */
int jsonpath_select(struct arena *a, struct slice path, const struct json *root, struct json **ret,
                    struct err *e);

/* Deep equality, in which the number 1.0 equals 1. */
bool jsonpath_equal(const struct json *a, const struct json *b);

#endif
