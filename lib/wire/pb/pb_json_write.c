/* From an encoded message to JSON, a field at a time. */
#include "wire/pb/pb_json.h"

#include "base/utf8.h"
#include "wire/pb/pb_wire.h"

/* A field as it is encoded. */
struct field {
    const ProtobufCFieldDescriptor *f; /* NULL: unknown */
    unsigned wire;
    uint64_t number; /* or the length of bytes */
    struct slice bytes;
};

void pb_json_writer_init(struct pb_json_writer *w, const ProtobufCMessageDescriptor *d,
                         enum pb_json_bytes bytes)
{
    w->bytes = bytes;
    w->at = w->depth = 0;
    w->root = d;
}

/* --- values --- */

static void write_bytes(struct json_writer *j, enum pb_json_bytes how, struct slice s)
{
    if (how == PB_JSON_BASE64) {
        json_write_base64(j, s);
    } else if (utf8_valid(s)) {
        json_write_str(j, s);
    } else {
        json_write_object(j);
        json_write_key(j, SLICE_LIT("base64"));
        json_write_base64(j, s);
        json_write_object_end(j);
    }
}

static void write_enum(struct json_writer *j, const ProtobufCEnumDescriptor *d, int32_t number)
{
    const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(d, number);

    if (v)
        json_write_str(j, slice_str(v->name));
    else
        json_write_i64(j, number);
}

/* Each has a json_writer of its own, as messages may nest deeper than one of those can. */
static int put_scalar(const struct pb_json_writer *w, const struct field *v, struct buf *out)
{
    struct json_writer j;

    json_write_init(&j, out, 0);
    switch (v->f->type) {
    case PROTOBUF_C_TYPE_INT32:
        json_write_i64(&j, (int32_t)v->number);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        json_write_u64(&j, (uint32_t)v->number);
        break;
    case PROTOBUF_C_TYPE_INT64:
        json_write_i64_quoted(&j, (int64_t)v->number);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        json_write_u64_quoted(&j, v->number);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        json_write_bool(&j, v->number != 0);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        write_enum(&j, v->f->descriptor, (int32_t)v->number);
        break;
    case PROTOBUF_C_TYPE_STRING:
        json_write_str(&j, v->bytes);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        write_bytes(&j, w->bytes, v->bytes);
        break;
    default:
        return ERR_MALFORMED;
    }
    return json_write_finish(&j);
}

/* --- fields --- */

static bool is_repeated(const ProtobufCFieldDescriptor *f)
{
    return f && f->label == PROTOBUF_C_LABEL_REPEATED;
}

static unsigned wire_of(const ProtobufCFieldDescriptor *f)
{
    return f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_BYTES ||
                   f->type == PROTOBUF_C_TYPE_MESSAGE
               ? PB_WIRE_BYTES
               : PB_WIRE_VARINT;
}

/* What stands between the last value and one of f. */
static int put_name(struct pb_json_level *l, const ProtobufCFieldDescriptor *f, struct buf *out)
{
    const ProtobufCFieldDescriptor *last = l->last;

    if (last == f && is_repeated(f))
        return buf_append_byte(out, ',');
    l->last = f;
    int r = buf_append_str(out, !last ? "\"" : is_repeated(last) ? "],\"" : ",\"");
    if (r == 0)
        r = buf_append_str(out, f->name);
    return r < 0 ? r : buf_append_str(out, is_repeated(f) ? "\":[" : "\":");
}

static int open_level(struct pb_json_writer *w, const ProtobufCMessageDescriptor *d, size_t n,
                      struct buf *out)
{
    if (w->depth == PB_DEPTH_MAX)
        return ERR_MALFORMED;
    w->levels[w->depth++] = (struct pb_json_level){.d = d, .end = w->at + n};
    return buf_append_byte(out, '{');
}

/* Numbers of a repeated field, one after the other. */
static int put_packed(struct pb_json_writer *w, struct pb_json_level *l, struct field *v,
                      struct buf *out)
{
    const uint8_t *p = v->bytes.p, *end = p + v->bytes.n;
    int r = 0;

    while (r == 0 && p < end) {
        p = pb_read_varint(p, end, PB_VARINT_MAX, &v->number);
        r = p ? put_name(l, v->f, out) : ERR_MALFORMED;
        if (r == 0)
            r = put_scalar(w, v, out);
    }
    return r;
}

/* Takes the next field of the level's message. */
static int take_field(struct pb_json_writer *w, const struct pb_json_level *l, struct slice msg,
                      struct field *ret)
{
    const uint8_t *end = msg.p + l->end;
    uint64_t tag = 0;
    const uint8_t *value = pb_read_varint(msg.p + w->at, end, 5, &tag);
    const uint8_t *next = value ? pb_skip_value(value, end, tag & 7) : NULL;

    if (!next)
        return ERR_MALFORMED;
    *ret = (struct field){.f = protobuf_c_message_descriptor_get_field(l->d, (unsigned)(tag >> 3)),
                          .wire = tag & 7};
    if (ret->wire == PB_WIRE_VARINT || ret->wire == PB_WIRE_BYTES)
        value = pb_read_varint(value, next, PB_VARINT_MAX, &ret->number);
    ret->bytes = slice_of(value, (size_t)(next - value));
    w->at = (size_t)(next - msg.p);
    return 0;
}

static int put_field(struct pb_json_writer *w, struct pb_json_level *l, struct slice msg,
                     struct buf *out)
{
    struct field v;
    int r = take_field(w, l, msg, &v);

    if (r < 0 || !v.f)
        return r;
    if (v.wire != wire_of(v.f))
        return v.wire == PB_WIRE_BYTES && is_repeated(v.f) ? put_packed(w, l, &v, out)
                                                           : ERR_MALFORMED;
    bool message = v.f->type == PROTOBUF_C_TYPE_MESSAGE;
    if (!v.number && !message && !is_repeated(v.f) && !(v.f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF))
        return 0;
    r = put_name(l, v.f, out);
    if (r < 0 || !message)
        return r < 0 ? r : put_scalar(w, &v, out);
    w->at -= v.bytes.n;
    return open_level(w, v.f->descriptor, v.bytes.n, out);
}

int pb_json_write(struct pb_json_writer *w, struct slice msg, struct buf *out, size_t until)
{
    int r = w->root ? open_level(w, take_ptr(&w->root), msg.n, out) : 0;

    while (r == 0 && w->depth) {
        struct pb_json_level *l = &w->levels[w->depth - 1];
        if (w->at == l->end) {
            r = buf_append_str(out, is_repeated(l->last) ? "]}" : "}");
            w->depth--;
        } else if (out->n >= until) {
            return 1;
        } else {
            r = put_field(w, l, msg, out);
        }
    }
    return r;
}
