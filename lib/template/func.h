/*
 * func: what the functions of templates share, whichever program offers them.
 */
#ifndef TEMPLATE_FUNC_H
#define TEMPLATE_FUNC_H

#include "template/template.h"

/* An argument as a C string in the arena. Returns NULL if the arena is full, or if the argument has
 * a NUL, which would cut it short. The call then fails. */
const char *func_text(struct template_call *c, size_t i);
/* Any value as text: a string as it is, others as they print. p NULL when the arena is full. */
struct slice func_print(struct template_call *c, struct value v);
/* Sets the call's result to a list of these items. Returns 0 or -ENOBUFS. */
int func_return_list(struct template_call *c, const char *of, const struct value *items, size_t n);

/* A template can put a map into itself, or one list twice into each of many others. So a walk over
 * a value is limited in depth and in steps. It starts zeroed. */
struct value_walk {
    unsigned depth;
    uint64_t steps;
    bool failed;
};
/* Returns whether the walk may go into one more value. If so, value_walk_leave has to follow. */
bool value_walk_enter(struct value_walk *w);
void value_walk_leave(struct value_walk *w);
/* Returns 0, or fails the call with ERR_LIMIT if the walk was cut short. */
int value_walk_check(const struct value_walk *w, struct template_call *c);

/* Functions of templates that merge their further arguments into the first, map within map. The
 * first fills only what is missing or empty there, and the second replaces values too. */
int func_merge(struct template_call *c);
int func_merge_overwrite(struct template_call *c);

/* Writes a template value as JSON. The results are 0, -ENOBUFS and ERR_LIMIT. */
struct json_writer;
void value_write_json(struct json_writer *w, struct value v);
int value_json(struct template_call *c, struct value v, bool html, bool pretty);

#endif
