/*
 * format: values as text, as Go's package fmt prints them.
 */
#ifndef TEMPLATE_FORMAT_H
#define TEMPLATE_FORMAT_H

#include "template/value.h"

#define FORMAT_DEPTH_MAX 500     /* lists in lists: past it a template builds them in a loop */
#define FORMAT_WIDTH_MAX 1000000 /* Go's own */

/* All append to out; 0, -ENOBUFS when it is full, ERR_LIMIT past FORMAT_DEPTH_MAX or
 * VALUE_ITEMS_MAX. */

/* As %v. */
int format_value(struct buf *out, struct value v);
/* Sprint: a space between two operands when neither is a string. */
int format_print(struct buf *out, const struct value *args, size_t n);
/* Sprintln: spaces between all, and a line end. */
int format_println(struct buf *out, const struct value *args, size_t n);
/* Sprintf. What does not fit stands in the text, as in Go: "%!d(string=x)". Left out: %b of
 * fractions, and # with them. */
int format_printf(struct buf *out, struct slice format, const struct value *args, size_t n);

#define FORMAT_FLOAT_MAX 48
/* The fewest digits that read back as v, with an exponent below 1e-4 and from 1e6 on. Returns out.
 */
const char *format_float(double v, char out[FORMAT_FLOAT_MAX]);

#endif
