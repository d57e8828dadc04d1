/* renewal: keeps the token alive while tofu runs. */
#ifndef PLAN_RENEWAL_H
#define PLAN_RENEWAL_H

#include "plan/session.h"

/* Starts a process that renews the token until this one ends, also after an exec. It warns on
 * standard error if the token cannot last for an hour. Returns 0, or the negated errno of fork. */
int renewal_start(struct session *s);

#endif
