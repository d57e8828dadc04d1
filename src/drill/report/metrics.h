/*
 * metrics: the result of a run as gauges in Prometheus' text format. It is pure.
 */
#ifndef DRILL_METRICS_H
#define DRILL_METRICS_H

#include "base/buf.h"
#include "wire/json/json.h"

/* Appends the gauges for the journal of a run that has ended. A time that the run has not measured
 * has no gauge. The arena holds the labels. Returns 0, or -ENOBUFS if out is too small. */
int drill_metrics_write(struct arena *a, const struct json *journal, struct buf *out);

#endif
