/* problem: a lasting condition, which is logged only when it begins, changes or ends. */
#ifndef VIP_PROBLEM_H
#define VIP_PROBLEM_H

#include "base/err.h"
#include "base/log.h"

struct problem {
    bool present;
    const char *component;
    char cause[ERR_MSG_MAX];
};

/* cause is NULL when all is well. */
static inline void problem_set(struct problem *p, const char *component, const char *cause)
{
    if (cause && strcmp(cause, p->cause) != 0)
        log_warn(component, "failing", LOG_STR("error", cause));
    else if (!cause && p->present)
        log_info(component, "working again");
    p->component = component;
    p->present = cause != NULL;
    snprintf(p->cause, sizeof p->cause, "%s", cause ?: "");
}

#endif
