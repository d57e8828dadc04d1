/*
 * pb_wire: the elements of protobuf's encoding, for those who walk it themselves.
 */
#ifndef WIRE_PB_WIRE_H
#define WIRE_PB_WIRE_H

#include <stddef.h>
#include <stdint.h>

#define PB_WIRE_VARINT 0
#define PB_WIRE_64BIT  1
#define PB_WIRE_BYTES  2
#define PB_WIRE_32BIT  5

#define PB_VARINT_MAX 10 /* bytes */

/* Reads a varint of at most max bytes, the same bound protobuf-c sets; NULL when it does not end.
 */
static inline const uint8_t *pb_read_varint(const uint8_t *p, const uint8_t *end, int max,
                                            uint64_t *ret)
{
    uint64_t v = 0;

    for (int i = 0; i < max && p < end; i++) {
        v |= (uint64_t)(*p & 0x7f) << (7 * i);
        if (!(*p++ & 0x80)) {
            *ret = v;
            return p;
        }
    }
    return NULL;
}

/* Writes one, of at most PB_VARINT_MAX bytes; where the message goes on. */
static inline uint8_t *pb_write_varint(uint8_t *p, uint64_t v)
{
    for (; v >= 0x80; v >>= 7)
        *p++ = (uint8_t)(v | 0x80);
    *p++ = (uint8_t)v;
    return p;
}

/* Steps over a value; NULL when it does not end. */
static inline const uint8_t *pb_skip_value(const uint8_t *p, const uint8_t *end, unsigned wire)
{
    uint64_t n = 0;

    switch (wire) {
    case PB_WIRE_VARINT:
        return pb_read_varint(p, end, PB_VARINT_MAX, &n);
    case PB_WIRE_64BIT:
        n = 8;
        break;
    case PB_WIRE_32BIT:
        n = 4;
        break;
    case PB_WIRE_BYTES:
        p = pb_read_varint(p, end, 5, &n);
        break;
    default: /* groups: proto2's past */
        return NULL;
    }
    return p && n <= (size_t)(end - p) ? p + n : NULL;
}

#endif
