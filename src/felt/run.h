/*
 * run: starts the browser and the users, watches this machine's load, and shows progress.
 */
#ifndef FELT_RUN_H
#define FELT_RUN_H

#include "felt/conf.h"
#include "felt/results.h"

/* Runs until the options or a signal end it. Steps that have begun are finished, unless a second
 * signal comes. Returns 0, ERR_MALFORMED for a step that the browser cannot read, ERR_CANCELED if a
 * signal has cut it short, or another failure of the run itself, after which the results hold what
 * was measured. */
int run_load(const struct conf *c, struct results *results, struct err *e);

#endif
