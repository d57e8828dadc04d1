#include "etcd/api/call_subject.h"

#include "wire/pb/pb.h"

enum meaning { NOTHING, KEY, END, NAME, ROLE, ID };

static const struct {
    ProtobufCType type;
    const char *field;
    enum meaning meaning;
} rows[] = {
    {PROTOBUF_C_TYPE_BYTES, "key", KEY},    {PROTOBUF_C_TYPE_BYTES, "range_end", END},
    {PROTOBUF_C_TYPE_BYTES, "name", KEY}, /* of a lock or an election */
    {PROTOBUF_C_TYPE_STRING, "name", NAME}, {PROTOBUF_C_TYPE_STRING, "user", NAME},
    {PROTOBUF_C_TYPE_STRING, "role", ROLE}, {PROTOBUF_C_TYPE_INT64, "ID", ID},
    {PROTOBUF_C_TYPE_UINT64, "ID", ID},
};

static enum meaning meaning_of(const ProtobufCFieldDescriptor *f)
{
    for (size_t i = 0; f->label != PROTOBUF_C_LABEL_REPEATED && i < ARRAY_LEN(rows); i++)
        if (rows[i].type == f->type && strcmp(rows[i].field, f->name) == 0)
            return rows[i].meaning;
    return NOTHING;
}

static bool same(struct access_range a, struct access_range b)
{
    return slice_eq(a.key, b.key) && slice_eq(a.end, b.end);
}

/* A transaction mostly compares the key that it then writes: that is named once. */
static void add_range(struct access_entry *x, struct access_range *more, struct access_range r)
{
    if (!x->key.n && !x->end.n) {
        x->key = r.key;
        x->end = r.end;
        return;
    }
    bool known = same(r, (struct access_range){x->key, x->end});
    for (size_t i = 0; !known && i < MIN(x->n_more, (size_t)ACCESS_MORE_MAX); i++)
        known = same(r, more[i]);
    if (!known && x->n_more++ < ACCESS_MORE_MAX)
        more[x->n_more - 1] = r;
}

static const void *at(const ProtobufCMessage *msg, unsigned offset)
{
    return (const char *)msg + offset;
}

/* No deeper than pb_unpack has gone. */
static void look_into(const ProtobufCMessage *msg, const ProtobufCFieldDescriptor *f,
                      struct access_entry *x, struct access_range *more)
{
    bool many = f->label == PROTOBUF_C_LABEL_REPEATED;
    const ProtobufCMessage *const *parts =
        many ? *(const ProtobufCMessage *const *const *)at(msg, f->offset) : at(msg, f->offset);
    size_t n = many ? *(const size_t *)at(msg, f->quantifier_offset) : parts[0] != NULL;

    for (size_t i = 0; i < n; i++)
        call_subject(parts[i], x, more);
}

void call_subject(const ProtobufCMessage *msg, struct access_entry *x,
                  struct access_range more[ACCESS_MORE_MAX])
{
    struct access_range r = {0};

    x->more = more;
    for (unsigned i = 0; i < msg->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &msg->descriptor->fields[i];
        const void *p = at(msg, f->offset);
        if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
            *(const uint32_t *)at(msg, f->quantifier_offset) != f->id)
            continue;
        enum meaning m = meaning_of(f);
        if (f->type == PROTOBUF_C_TYPE_MESSAGE)
            look_into(msg, f, x, more);
        else if (m == KEY || m == END)
            *(m == KEY ? &r.key : &r.end) = pb_slice(*(const ProtobufCBinaryData *)p);
        else if (m == NAME || m == ROLE)
            *(m == NAME ? &x->name : &x->role) = slice_str(*(const char *const *)p);
        else if (m == ID)
            x->id = *(const uint64_t *)p;
    }
    if (r.key.n || r.end.n)
        add_range(x, more, r);
}
