/*
 * decimal: arithmetic on the decimal digits of numbers, as Sprig's addf, subf, mulf and divf do it.
 * The sum of 0.1 and 0.2 is then 0.3.
 */
#ifndef SPRIG_DECIMAL_H
#define SPRIG_DECIMAL_H

#include <stddef.h>

enum decimal_operation { DECIMAL_ADD, DECIMAL_SUBTRACT, DECIMAL_MULTIPLY, DECIMAL_DIVIDE };

/* Applies the operation from left to right; n is at least 1. Each quotient is rounded to 16 decimal
 * places. Returns 0; -EDOM for a division by zero, an infinity or NaN; or -ERANGE when a result
 * has thousands of digits. */
int decimal_fold(enum decimal_operation op, const double *numbers, size_t n, double *ret);

#endif
