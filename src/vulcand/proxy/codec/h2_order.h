/*
 * h2_order: finds the frames that a client sends on streams which it has ended, reset or skipped
 * (RFC 9113, sections 5.1 and 5.1.1). Pure.
 *
 * nghttp2 forgets closed streams, and drops such frames without a callback. Only the client's own
 * frames close a stream here, so what was under way when we reset one is never a fault.
 */
#ifndef VULCAND_PROXY_H2_ORDER_H
#define VULCAND_PROXY_H2_ORDER_H

#include "base/slice.h"

/* The scan first skips the 24 bytes of the connection preface. */
#define H2_ORDER_INIT ((struct h2_order){.skip = 24})

struct h2_order {
    size_t skip; /* bytes before the next frame */
    uint8_t head[9], head_n;
    uint32_t last_id;
    /* Bit i stands for the stream last_id - 2 * i. Frames of older streams are not checked. */
    uint64_t used, open;
};

enum h2_fault { H2_NO_FAULT, H2_LATE_DATA, H2_LATE_HEADERS, H2_SKIPPED_ID };

/* Takes the connection's next bytes from *in, to their end or through the head of the first faulty
 * frame. That frame's stream is then in *ret_id. */
enum h2_fault h2_order_scan(struct h2_order *o, struct slice *in, uint32_t *ret_id);
/* Returns how many more bytes of the connection lead to the end of the next frame's head. */
static inline size_t h2_order_next_bytes(const struct h2_order *o)
{
    return o->skip + sizeof o->head - o->head_n;
}

#endif
