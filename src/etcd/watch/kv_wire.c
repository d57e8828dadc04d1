#include "etcd/watch/kv_wire.h"

#define HEADER_TAG      (1 << 3 | 2)
#define RANGE_TAG_KVS   (2 << 3 | 2)
#define RANGE_TAG_MORE  (3 << 3)
#define RANGE_TAG_COUNT (4 << 3)

void wire_header_set(struct wire_header *h, uint64_t cluster_id, uint64_t member_id,
                     int64_t revision, uint64_t raft_term)
{
    size_t inner = wire_number_size(cluster_id) + wire_number_size(member_id) +
                   wire_number_size((uint64_t)revision) + wire_number_size(raft_term);
    uint8_t *p = h->bytes;

    *p++ = HEADER_TAG;
    p = pb_write_varint(p, inner);
    p = wire_put_number(p, 1 << 3, cluster_id);
    p = wire_put_number(p, 2 << 3, member_id);
    p = wire_put_number(p, 3 << 3, (uint64_t)revision);
    p = wire_put_number(p, 4 << 3, raft_term);
    h->n = (size_t)(p - h->bytes);
    assert(h->n <= sizeof h->bytes);
}

size_t wire_range_size(const struct wire_header *header, const struct mvcc_range_result *res)
{
    size_t size = header->n + wire_number_size(res->more) + wire_number_size((uint64_t)res->count);

    for (size_t i = 0; i < res->n; i++) {
        size_t kv = wire_kv_size(&res->kvs[i]);
        size += 1 + wire_varint_size(kv) + kv;
    }
    return size;
}

void wire_range_put(uint8_t *out, const struct wire_header *header,
                    const struct mvcc_range_result *res)
{
    uint8_t *p = mempcpy(out, header->bytes, header->n);

    for (size_t i = 0; i < res->n; i++)
        p = wire_put_kv(p, RANGE_TAG_KVS, &res->kvs[i], wire_kv_size(&res->kvs[i]));
    p = wire_put_number(p, RANGE_TAG_MORE, res->more);
    wire_put_number(p, RANGE_TAG_COUNT, (uint64_t)res->count);
}
