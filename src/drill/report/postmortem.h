/*
 * postmortem: a journal as the draft of a postmortem in Markdown. Pure.
 *
 * The journal may be stead's or Chaos Toolkit's, and may end anywhere. No text of it is taken for
 * Markdown or HTML, and control characters are replaced.
 */
#ifndef DRILL_POSTMORTEM_H
#define DRILL_POSTMORTEM_H

#include "wire/json/json.h"

/* Appends to out. Returns 0, ERR_FORMAT if the tree is no journal or one of a later version, or
 * ERR_LIMIT if out or the arena is full. */
int postmortem_write(struct arena *a, const struct json *journal, struct buf *out, struct err *e);

#endif
