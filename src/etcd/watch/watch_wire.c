#include "etcd/watch/watch_wire.h"

/* Protobuf tags: field number << 3 | wire type (0 varint, 2 bytes). */
enum {
    TAG_WATCH_ID = 2 << 3,
    TAG_CREATED = 3 << 3,
    TAG_CANCELED = 4 << 3,
    TAG_COMPACT_REV = 5 << 3,
    TAG_REASON = 6 << 3 | 2,
    TAG_FRAGMENT = 7 << 3,
    TAG_EVENTS = 11 << 3 | 2,

    TAG_EVENT_TYPE = 1 << 3,
    TAG_EVENT_KV = 2 << 3 | 2,
    TAG_EVENT_PREV = 3 << 3 | 2,
};
#define EVENT_TYPE_DELETE 1

size_t watch_wire_head_put(uint8_t out[WATCH_HEAD_MAX], const struct watch_wire_head *h)
{
    uint8_t *p = out;

    memcpy(p, h->header->bytes, h->header->n);
    p += h->header->n;
    p = wire_put_number(p, TAG_WATCH_ID, (uint64_t)h->watch_id);
    p = wire_put_number(p, TAG_CREATED, h->created);
    p = wire_put_number(p, TAG_CANCELED, h->canceled);
    p = wire_put_number(p, TAG_COMPACT_REV, (uint64_t)h->compact_rev);
    if (h->reason) {
        struct slice reason = slice_str(h->reason);
        assert(reason.n <= WATCH_REASON_MAX);
        p = wire_put_bytes(p, TAG_REASON, reason);
    }
    p = wire_put_number(p, TAG_FRAGMENT, h->fragment);
    return (size_t)(p - out);
}

int watch_wire_event_put(struct buf *out, const struct mvcc_event *ev, const struct mvcc_kv *prev)
{
    uint64_t type = ev->is_delete ? EVENT_TYPE_DELETE : 0;
    const struct mvcc_kv gone = {.key = ev->kv.key, .mod_rev = ev->kv.mod_rev};
    const struct mvcc_kv *now = ev->is_delete ? &gone : &ev->kv;
    size_t kv = wire_kv_size(now);
    size_t before = prev ? wire_kv_size(prev) : 0;
    size_t inner = wire_number_size(type) + 1 + wire_varint_size(kv) + kv +
                   (prev ? 1 + wire_varint_size(before) + before : 0);
    size_t all = 1 + wire_varint_size(inner) + inner;

    int r = buf_reserve(out, all);
    if (r < 0)
        return r;
    uint8_t *start = out->p + out->n, *p = start;
    *p++ = TAG_EVENTS;
    p = pb_write_varint(p, inner);
    p = wire_put_number(p, TAG_EVENT_TYPE, type);
    p = wire_put_kv(p, TAG_EVENT_KV, now, kv);
    if (prev)
        p = wire_put_kv(p, TAG_EVENT_PREV, prev, before);
    assert((size_t)(p - start) == all);
    out->n += all;
    return 0;
}
