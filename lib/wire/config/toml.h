/*
 * toml: TOML 1.0, as people write it in configuration files, read into the tree of
 * wire/json/json.h.
 *
 *     [template]                       {"template": {"src": "x.tmpl", "keys": ["/a"]}}
 *     src = "x.tmpl"
 *     keys = ["/a"]
 *
 * Whole numbers stand as decimal text, whatever they are written in; dates, times, inf and nan are
 * strings. What is given twice is refused, as the standard has it.
 */
#ifndef WIRE_TOML_H
#define WIRE_TOML_H

#include "wire/json/json.h"

#define TOML_BYTES_MAX (128u * 1024) /* the largest known configuration of confd has a few kB */

/* 0, ERR_MALFORMED or ERR_LIMIT; e reads like "line 3, column 7: expected '=' after 'src'" and
 * never quotes a value. Nesting up to JSON_DEPTH_MAX. */
int toml_parse(struct arena *a, struct slice text, struct json **ret, struct err *e);

#endif
