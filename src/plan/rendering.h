/*
 * rendering: hides in the output of `tofu show` what the summary hides. Pure.
 *
 * tofu prints the unmarked copy of a secret, perhaps escaped, spread over lines, or as formatted
 * JSON. A search of the text would miss those, so the plan's JSON says which attributes to leave
 * out.
 */
#ifndef PLAN_RENDERING_H
#define PLAN_RENDERING_H

#include "plan/summary.h"

/* Returns the text in the arena, without control characters. p is NULL if the arena is used up. */
struct slice rendering_mask(struct arena *a, const struct summary_input *plan, struct slice text);

#endif
