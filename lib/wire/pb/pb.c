#include "wire/pb/pb.h"

#include "wire/pb/pb_wire.h"

static void *alloc_from_arena(void *arena, size_t n)
{
    return arena_alloc(arena, n);
}

static void free_to_arena(void *arena, void *p)
{
}

static const ProtobufCMessageDescriptor *child_of(const ProtobufCMessageDescriptor *d,
                                                  unsigned number)
{
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field(d, number);

    return f && f->type == PROTOBUF_C_TYPE_MESSAGE ? f->descriptor : NULL;
}

/* protobuf-c calls itself for each message within a message and has no limit of its own. This walks
 * the same tree beforehand, with a stack of fixed size. */
static bool depth_allowed(const ProtobufCMessageDescriptor *d, struct slice in, int depth_max)
{
    struct {
        const ProtobufCMessageDescriptor *d;
        const uint8_t *end;
    } stack[PB_DEEP_MAX] __attribute__((uninitialized)); /* zeroing costs more than the walk */
    int top = 0;
    const uint8_t *p = in.p;

    stack[0].d = d;
    stack[0].end = in.p + in.n;
    for (;;) {
        while (p == stack[top].end)
            if (top-- == 0)
                return true;
        uint64_t tag, n;
        p = pb_read_varint(p, stack[top].end, 5, &tag);
        if (!p)
            return false;
        const ProtobufCMessageDescriptor *child =
            (tag & 7) == PB_WIRE_BYTES ? child_of(stack[top].d, (unsigned)(tag >> 3)) : NULL;
        if (!child) {
            p = pb_skip_value(p, stack[top].end, tag & 7);
            if (!p)
                return false;
            continue;
        }
        p = pb_read_varint(p, stack[top].end, 5, &n);
        if (!p || n > (size_t)(stack[top].end - p) || ++top == depth_max)
            return false;
        stack[top].d = child;
        stack[top].end = p + n;
    }
}

static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *d, struct arena *a,
                                struct slice in, int depth_max)
{
    ProtobufCAllocator arena = {alloc_from_arena, free_to_arena, a};

    assert(d);
    /* A level of nesting takes two bytes, so short messages need no look. */
    if (in.n >= 2 * (size_t)depth_max && !depth_allowed(d, in, depth_max))
        return NULL;
    return protobuf_c_message_unpack(d, &arena, in.n, in.n ? in.p : (const uint8_t *)"");
}

ProtobufCMessage *pb_unpack(const ProtobufCMessageDescriptor *d, struct arena *a, struct slice in)
{
    return unpack(d, a, in, PB_DEPTH_MAX);
}

ProtobufCMessage *pb_unpack_deep(const ProtobufCMessageDescriptor *d, struct arena *a,
                                 struct slice in)
{
    return unpack(d, a, in, PB_DEEP_MAX);
}

void pb_drop_unknown(ProtobufCMessage *m)
{
    const ProtobufCMessageDescriptor *d = m->descriptor;

    if (m->n_unknown_fields) /* a message without any may lie in memory that is only for reading */
        m->n_unknown_fields = 0;
    for (const ProtobufCFieldDescriptor *f = d->fields; f && f < d->fields + d->n_fields; f++) {
        void *field = (char *)m + f->offset, *quantifier = (char *)m + f->quantifier_offset;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE ||
            (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF && *(uint32_t *)quantifier != f->id))
            continue;
        bool repeated = f->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage **list = repeated ? *(ProtobufCMessage ***)field : field;
        for (size_t i = 0, n = repeated ? *(size_t *)quantifier : 1; i < n; i++)
            if (list[i])
                pb_drop_unknown(list[i]);
    }
}

int pb_pack(const ProtobufCMessage *m, struct buf *out)
{
    size_t n = protobuf_c_message_get_packed_size(m);
    int r = buf_reserve(out, n);

    if (r < 0)
        return r;
    if (n)
        out->n += protobuf_c_message_pack(m, out->p + out->n);
    return 0;
}
