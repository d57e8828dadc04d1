/*
 * hcl: HashiCorp's configuration language, version 1, as people write it in policies and server
 * settings, read into the tree of wire/json/json.h.
 *
 *     path "secret/+" { capabilities = ["read"] }     {"path": {"secret/+": {"capabilities":
 * ["read"]}}}
 *
 * A block of the same name again is one more member of the same name (json_each sees all); labels
 * become objects within objects. Comments: #, //, and C's. Strings with \n \t \" \\ \uXXXX escapes;
 * heredocs <<X and <<-X; numbers, true, false; lists with an optional last comma. A text whose
 * first character is '{' is read as JSON. Interpolation is not evaluated: "${x}" is text.
 */
#ifndef WIRE_HCL_H
#define WIRE_HCL_H

#include "wire/json/json.h"

/* 0, or ERR_MALFORMED, ERR_LIMIT; e reads like "line 3, column 7: expected '=' or '{' after
 * 'path'". Nesting up to JSON_DEPTH_MAX. */
int hcl_parse(struct arena *a, struct slice text, struct json **ret, struct err *e);

#endif
