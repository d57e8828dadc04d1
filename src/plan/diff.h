/*
 * diff: the attributes that one change of a plan alters, with secrets masked. Pure.
 *
 * An attribute is named by its path, such as tags.owner or rules.0.port.
 */
#ifndef PLAN_DIFF_H
#define PLAN_DIFF_H

#include "plan/secrets.h"

#define DIFF_MASK "(sensitive)"
/* A summary is for reading. It shows the beginning of a longer value, and its length. */
#define DIFF_VALUE_MAX 1000

/* change is a "change" object of `show -json`. Adds two members to `to`. "attributes" is an array
 * of {path, before, after} with texts to show; a side without a value is left out. "set" has the
 * paths that will have a value which is known and not empty. Returns 0 or -ENOMEM. */
int diff_add(struct arena *a, const struct secrets *secrets, struct json *change, struct json *to);

#endif
