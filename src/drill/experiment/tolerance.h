/*
 * tolerance: whether the output of a probe is acceptable, by Chaos Toolkit's rules. Pure.
 *
 * An output is an object with a numeric "status". A whole number or a list is compared with that,
 * and a regex, range or jsonpath looks at the member that its "target" names.
 */
#ifndef DRILL_TOLERANCE_H
#define DRILL_TOLERANCE_H

#include "drill/experiment/document.h"

/* Checks a tolerance whose variables have been substituted. targets are the members of the probe's
 * output, and end with NULL. Returns 0, or ERR_CONFIG with the line. */
int tolerance_check(struct arena *a, const struct json *tolerance, const char *const *targets,
                    struct err *e);

/* Applies a tolerance that has passed the check. If it is not met, why has the reason, which
 * quotes nothing of the output but its status. */
bool tolerance_met(struct arena *a, const struct json *tolerance, const struct json *output,
                   struct err *why);

#endif
