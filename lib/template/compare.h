/*
 * compare: eq, ne, lt, le, gt and ge of templates. Only like is compared with like: int with int64
 * and uint8, but not with float64 or string.
 */
#ifndef TEMPLATE_COMPARE_H
#define TEMPLATE_COMPARE_H

#include "template/template.h"

int compare_eq(struct template_call *c); /* the first with any of the others */
int compare_ne(struct template_call *c);
int compare_lt(struct template_call *c);
int compare_le(struct template_call *c);
int compare_gt(struct template_call *c);
int compare_ge(struct template_call *c);

#endif
