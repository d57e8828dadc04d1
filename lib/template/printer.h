/*
 * printer: a value on its way into text under one verb of Printf, between the files of format.
 */
#ifndef TEMPLATE_PRINTER_H
#define TEMPLATE_PRINTER_H

#include "template/format.h"

#define NONE (-1) /* no width, no precision given */

/* One %, and what stands behind it. */
struct verb {
    uint32_t letter;
    bool minus, plus, sharp, space, zero;
    bool plus_v, sharp_v; /* %+v, %#v */
    int width, precision;
};
struct printer {
    struct buf *out;
    struct verb v;
    int depth;
    int failure; /* the first; nothing is written after it */
};

static const struct verb printer_as_v = {.letter = 'v', .width = NONE, .precision = NONE};

void printer_put(struct printer *p, struct slice s);
void printer_str(struct printer *p, const char *s);
void printer_letter(struct printer *p, uint32_t c);
void printer_blanks(struct printer *p, int n, char blank);
/* s in a field of the verb's width. */
void printer_pad(struct printer *p, struct slice s, bool zeros);
/* "%!d(string=x)" */
void printer_bad_verb(struct printer *p, struct value v);

/* An argument of Print or of a verb; a value that is not nil; numbers. */
void printer_arg(struct printer *p, struct value v);
void printer_value(struct printer *p, struct value v);
void printer_integer(struct printer *p, struct value v);
void printer_fraction(struct printer *p, struct value v);

#endif
