/*
 * settings: the member "provider" of an activity, checked by the table of its type. Pure.
 */
#ifndef DRILL_SETTINGS_H
#define DRILL_SETTINGS_H

#include "drill/experiment/experiment.h"

enum place { IN_HYPOTHESIS = 1, IN_METHOD = 2, IN_ROLLBACKS = 4 };

/* Fills the provider's fields of act from act->source. item is the entry of the list, which may be
 * a reference. x needs its variables, machines and probes. Returns 0, or ERR_CONFIG with the line.
 */
int settings_load(struct arena *a, const struct experiment *x, const struct json *item,
                  enum place place, struct activity *act, struct err *e);

/* The members of the output of a provider that may be used in the hypothesis, ending with NULL. */
const char *const *settings_outputs(enum provider provider);

#endif
