#include "etcd/apply/entry.h"

#include "wire/pb.h"
#include "wire/pb_wire.h"

#define FIELD_V2     2
#define FIELD_HEADER 100

static int begin_field(struct buf *out, uint64_t field, size_t bytes)
{
    uint8_t head[2 * PB_VARINT_MAX];
    uint8_t *end = pb_write_varint(pb_write_varint(head, field << 3 | PB_WIRE_BYTES), bytes);

    return buf_append(out, head, (size_t)(end - head));
}

static int pack_field(struct buf *out, uint64_t field, const ProtobufCMessage *msg)
{
    int r = begin_field(out, field, protobuf_c_message_get_packed_size(msg));

    return r < 0 ? r : pb_pack(msg, out);
}

int entry_pack(uint64_t id, const struct auth_who *who, Steadpb__RaftRequest__RequestCase what,
               const ProtobufCMessage *msg, struct buf *out)
{
    Steadpb__RaftHeader header = STEADPB__RAFT_HEADER__INIT;

    header.id = id;
    header.username = PB_BYTES(who->name);
    header.auth_revision = who->revision;
    int r = pack_field(out, FIELD_HEADER, &header.base);
    return r < 0 ? r : pack_field(out, what, msg);
}

int entry_add_v2_form(const struct v2_request *r, struct buf *out)
{
    cleanup_buf struct buf form = {.max = out->max};
    int rc = v2_request_write(r, &form);

    if (rc == 0)
        rc = begin_field(out, FIELD_V2, form.n);
    return rc < 0 ? rc : buf_append_slice(out, buf_slice(&form));
}

const Steadpb__RaftRequest *entry_unpack(struct arena *a, struct slice entry)
{
    return (const void *)pb_unpack_deep(&steadpb__raft_request__descriptor, a, entry);
}
