/*
 * kv_wire: the parts most answers are made of, encoded by hand: protobuf-c asks every field's size
 * on each level before it writes a byte. Bytes are the same as protobuf's own encoder gives: fields
 * in number order, zero values left out.
 */
#ifndef ETCD_KV_WIRE_H
#define ETCD_KV_WIRE_H

#include "etcd/store/mvcc.h"
#include "wire/pb/pb_wire.h"

/* Protobuf tags: field number << 3 | wire type (0 varint, 2 bytes). */
enum {
    KV_TAG_KEY = 1 << 3 | 2,
    KV_TAG_CREATE = 2 << 3,
    KV_TAG_MOD = 3 << 3,
    KV_TAG_VERSION = 4 << 3,
    KV_TAG_VALUE = 5 << 3 | 2,
    KV_TAG_LEASE = 6 << 3,
};

static inline size_t wire_varint_size(uint64_t v)
{
    return (size_t)(70 - __builtin_clzll(v | 1)) / 7;
}

static inline size_t wire_number_size(uint64_t v)
{
    return v ? 1 + wire_varint_size(v) : 0;
}

static inline uint8_t *wire_put_number(uint8_t *p, uint8_t tag, uint64_t v)
{
    if (!v)
        return p;
    *p++ = tag;
    return pb_write_varint(p, v);
}

static inline size_t wire_bytes_size(size_t n)
{
    return n ? 1 + wire_varint_size(n) + n : 0;
}

static inline uint8_t *wire_put_bytes(uint8_t *p, uint8_t tag, struct slice s)
{
    if (!s.n)
        return p;
    *p++ = tag;
    p = pb_write_varint(p, s.n);
    memcpy(p, s.p, s.n);
    return p + s.n;
}

/* A KeyValue without its tag and length. */
static inline size_t wire_kv_size(const struct mvcc_kv *kv)
{
    return wire_bytes_size(kv->key.n) + wire_number_size((uint64_t)kv->create_rev) +
           wire_number_size((uint64_t)kv->mod_rev) + wire_number_size((uint64_t)kv->version) +
           wire_bytes_size(kv->value.n) + wire_number_size((uint64_t)kv->lease);
}

/* The same with them; size is what wire_kv_size told. */
static inline uint8_t *wire_put_kv(uint8_t *p, uint8_t tag, const struct mvcc_kv *kv, size_t size)
{
    *p++ = tag;
    p = pb_write_varint(p, size);
    p = wire_put_bytes(p, KV_TAG_KEY, kv->key);
    p = wire_put_number(p, KV_TAG_CREATE, (uint64_t)kv->create_rev);
    p = wire_put_number(p, KV_TAG_MOD, (uint64_t)kv->mod_rev);
    p = wire_put_number(p, KV_TAG_VERSION, (uint64_t)kv->version);
    p = wire_put_bytes(p, KV_TAG_VALUE, kv->value);
    return wire_put_number(p, KV_TAG_LEASE, (uint64_t)kv->lease);
}

/* A ResponseHeader, encoded as field 1. Four varints of 10 bytes, their tags, tag and length. */
struct wire_header {
    uint8_t bytes[48];
    size_t n;
};
void wire_header_set(struct wire_header *h, uint64_t cluster_id, uint64_t member_id,
                     int64_t revision, uint64_t raft_term);

/* A whole RangeResponse: first its size, then, into that many bytes, the encoding. */
size_t wire_range_size(const struct wire_header *header, const struct mvcc_range_result *res);
void wire_range_put(uint8_t *out, const struct wire_header *header,
                    const struct mvcc_range_result *res);

#endif
