/*
 * redact: copies of texts and trees in which each secret is replaced by "***". Pure.
 *
 * A secret is found as it is, without the blanks around it, as JSON writes it, and as a URL does.
 * Any other encoding that a command gives it is not recognized.
 */
#ifndef DRILL_REDACT_H
#define DRILL_REDACT_H

#include "wire/json/json.h"

#define REDACTED "***"

/* Returns an array with those forms of each text and number in the tree of secrets. The caller
 * checks arena_failed. */
struct json *redact_patterns(struct arena *a, const struct json *secrets);

/* Returns a string. Past about max bytes it is cut, and ends with "[cut]". patterns may be NULL. */
struct json *redact_text(struct arena *a, const struct json *patterns, struct slice text,
                         size_t max);

/* Copies a part of the experiment, whose keys stay as they are. */
struct json *redact_source(struct arena *a, const struct json *patterns, const struct json *v);

/* Copies an activity's output. Each member is cut at JOURNAL_TEXT_MAX, and for that a larger tree
 * becomes text. NULL gives null. */
struct json *redact_output(struct arena *a, const struct json *patterns, const struct json *output);

#endif
