/*
 * summary: what a plan does, for an approver and for the server's rules. Pure.
 *
 * The same plan file always gives the same text (docs/formats/terraform-state.md), so whoever has
 * the file can check a stored summary by making it again. The SHA-256 of the text is the plan's
 * hash.
 */
#ifndef PLAN_SUMMARY_H
#define PLAN_SUMMARY_H

#include "wire/json/json.h"

#define SUMMARY_FORMAT 1

struct summary_input {
    struct slice state;
    int64_t state_version;
    struct slice file;  /* The plan file. */
    struct slice shown; /* What `show -json` has printed for it, possibly after warnings. */
};

/* Gives the text in the arena. Returns 0, or a negative code with a message that quotes no value.
 */
int summary_make(struct arena *a, const struct summary_input *in, struct slice *ret, struct err *e);
/* The SHA-256 of the content in hex, in the arena; empty if that is used up. */
const char *summary_hash(struct arena *a, struct slice content);

#endif
