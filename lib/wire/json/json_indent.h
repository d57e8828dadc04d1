/*
 * json_indent: JSON text with a line for each member, as Go's json.Indent lays it out.
 */
#ifndef WIRE_JSON_INDENT_H
#define WIRE_JSON_INDENT_H

#include "base/buf.h"

/* Appends the text to out, a line for each member and item, those of a deeper level with one more
 * indent ("\t") before them. Blanks between the parts are dropped; strings stay as they are. The
 * text must be JSON and is not checked. 0 or -ENOBUFS. */
int json_indent(struct slice json, const char *indent, struct buf *out);

#endif
