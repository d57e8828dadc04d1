/*
 * hcl_internal: what the parts of the HCL reader share: the place in the text, and the reading of
 * one token's inside. Not for others.
 */
#ifndef WIRE_HCL_INTERNAL_H
#define WIRE_HCL_INTERNAL_H

#include "wire/config/hcl.h"

struct hcl_reader {
    struct arena *a;
    const uint8_t *p, *end;
    const uint8_t *line_start;
    uint32_t line;
    unsigned depth;
    struct err *e;
};

static inline bool hcl_at(const struct hcl_reader *r, uint8_t c)
{
    return r->p < r->end && *r->p == c;
}
/* Two characters ahead. */
static inline bool hcl_at2(const struct hcl_reader *r, const char c[2])
{
    return r->end - r->p >= 2 && r->p[0] == (uint8_t)c[0] && r->p[1] == (uint8_t)c[1];
}
/* Past one byte, counting lines. */
static inline void hcl_step(struct hcl_reader *r)
{
    if (*r->p++ == '\n') {
        r->line++;
        r->line_start = r->p;
    }
}
/* Columns count bytes, as compilers do. */
static inline uint32_t hcl_column(const struct hcl_reader *r)
{
    return (uint32_t)(r->p - r->line_start) + 1;
}
/* The error at this place; returns its code. */
int hcl_fail(struct hcl_reader *r, const char *fmt, ...) PRINTF_LIKE(2, 3);
int hcl_fail_limit(struct hcl_reader *r, const char *what);

/* At an opening quote; moves past the closing one. */
int hcl_read_string(struct hcl_reader *r, struct slice *ret);
/* At "<<"; moves past the closing word. */
int hcl_read_heredoc(struct hcl_reader *r, struct slice *ret);
/* At a digit or a minus sign. Hexadecimal and octal numbers come out decimal, as JSON wants them.
 */
int hcl_read_number(struct hcl_reader *r, struct slice *ret);

#endif
