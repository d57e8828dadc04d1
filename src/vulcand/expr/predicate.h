/*
 * predicate: a frontend's failover predicate and a circuit breaker's condition. Both compare the
 * results of functions with constants, and join the comparisons with && and ||.
 */
#ifndef VULCAND_EXPR_PREDICATE_H
#define VULCAND_EXPR_PREDICATE_H

#include "base/err.h"

/* Each returns 0, or -EINVAL with the reason in e. Any thread may call them. */
int predicate_check_failover(const char *text, struct err *e);
int predicate_check_condition(const char *text, struct err *e);

#endif
