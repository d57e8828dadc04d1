/*
 * threshold: a limit on a result, such as "lcp:p(95)<2500" or "failures<1%". The module is pure.
 */
#ifndef FELT_THRESHOLD_H
#define FELT_THRESHOLD_H

#include "felt/results.h"

struct threshold {
    const char *text;
    enum { THRESHOLD_PERCENTILE, THRESHOLD_MEAN, THRESHOLD_FAILURES } kind;
    size_t series;
    double percent, limit;
    bool inclusive;
};

/* Borrows the text. Returns 0 or ERR_USAGE. */
int threshold_parse(const char *text, size_t n_steps, struct threshold *ret, struct err *e);
/* Returns what was measured, or NAN if nothing was. */
double threshold_value(const struct threshold *t, const struct results *r);
/* A threshold on something that was never measured does not hold. */
bool threshold_holds(const struct threshold *t, const struct results *r);

#endif
