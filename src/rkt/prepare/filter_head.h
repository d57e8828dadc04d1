/*
 * filter_head: the beginning of a seccomp program: what libseccomp's rules cannot say.
 */
#ifndef RKT_PREPARE_FILTER_HEAD_H
#define RKT_PREPARE_FILTER_HEAD_H

#include "base/buf.h"
#include "rkt/appc/isolators.h"

#define FILTER_HEAD_MAX 256 /* bytes */

/* Appends struct sock_filter[]; what it does not answer goes on behind it. */
int filter_head(const struct app_limits *l, struct buf *out);

/* Makes a libseccomp context with that default action, which the caller releases unless it is NULL.
 * Then appends the head for l and the context's program to out. */
int filter_begin(uint32_t action, void **ret, struct err *e);
int filter_export(void *ctx, const struct app_limits *l, struct buf *out, struct err *e);

/* Programs of the same processor family that are 32 bits wide run too. 0: there are none. */
uint32_t filter_narrow_arch(void);

/* Whether a set has this call or group by its name. items: NULL at the end, or NULL. */
bool filter_has(const char *const *items, const char *item);

#endif
