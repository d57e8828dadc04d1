/*
 * scenario: reads and checks felt's scenarios and the recordings of Chrome's Recorder. It is pure.
 *
 * A step of the first kind has an "action", and one of the second a "type". A file may mix them.
 */
#ifndef FELT_SCENARIO_H
#define FELT_SCENARIO_H

#include "felt/hosts.h"
#include "felt/variables.h"

#define SCENARIO_BYTES_MAX ((size_t)4 << 20)  /* A recorded step has under 1 KiB. */
#define SCENARIO_ARENA_MAX ((size_t)64 << 20) /* It holds the tree, and all values expanded. */

enum step_kind {
    STEP_NAVIGATE,
    STEP_SCRIPT, /* page.js performs it. */
    STEP_WAIT,   /* The same, but it changes nothing. */
    STEP_CHECK,  /* The same, and it is tried only once. */
    STEP_EXPRESSION,
    STEP_MOUSE,
    STEP_KEY,
    STEP_VIEWPORT,
    STEP_NETWORK,
    STEP_SLEEP,
    STEP_CLOSE,
};

struct step {
    enum step_kind kind;
    const char *type;         /* Its action or type. */
    const char *label;        /* It has no value that is typed, and none of a variable. */
    const struct json *json;  /* Its members have been checked. */
    const struct json *value; /* The member that may have variables, or NULL. */
    uint64_t timeout_ms;      /* 0 if the file has none. */
    bool navigates;           /* The recording expects a navigation. */
};

struct scenario {
    const struct json *overrides; /* The caller sets this, and may add hosts. */
    struct hosts hosts;
    const char *title; /* It may be NULL. */
    const struct json *variables;
    struct step *steps;
    size_t n_steps;
};

/* Reads JSON with comments, and adds the hosts of its URLs. Everything lies in the arena. Returns
 * 0, or ERR_MALFORMED or ERR_LIMIT with the line. */
int scenario_read(struct arena *a, struct slice text, struct scenario *s, struct err *e);
/* Whether the URL is that of an empty tab, with which many recordings begin. */
bool scenario_is_blank(struct slice url);

#endif
