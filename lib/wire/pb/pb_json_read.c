/* From a JSON tree to an encoded message. Fields go out once each and in the order of their
 * numbers, whatever the text did: the bytes may end up in a log that other programs decode. */
#include "wire/pb/pb_json.h"

#include "base/base64.h"
#include "wire/pb/pb_wire.h"

struct encoder {
    enum pb_json_bytes bytes;
    struct buf *out;
    struct err *e;
};

static int expected(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v,
                    const char *what)
{
    return err_say(c->e, ERR_MALFORMED, "line %u, column %u: expected %s for \"%s\"", v->line,
                   v->col, what, f->name);
}

/* --- the encoding --- */

/* A field's tag, and its number or length. */
static int put_head(struct buf *out, const ProtobufCFieldDescriptor *f, unsigned wire, uint64_t v)
{
    uint8_t head[2 * PB_VARINT_MAX];
    const uint8_t *end = pb_write_varint(pb_write_varint(head, (uint64_t)f->id << 3 | wire), v);

    return buf_append(out, head, (size_t)(end - head));
}

static int put_bytes(struct buf *out, const ProtobufCFieldDescriptor *f, struct slice s)
{
    int r = put_head(out, f, PB_WIRE_BYTES, s.n);

    return r < 0 ? r : buf_append_slice(out, s);
}

/* What was appended from `start` on follows a length of 0: makes that the true one. */
static int mend_length(struct buf *out, size_t start)
{
    uint8_t length[PB_VARINT_MAX];
    size_t body = out->n - start, n = (size_t)(pb_write_varint(length, body) - length);
    int r = buf_reserve(out, n - 1);

    if (r < 0)
        return r;
    if (n > 1)
        memmove(out->p + start + n - 1, out->p + start, body);
    memcpy(out->p + start - 1, length, n);
    out->n += n - 1;
    return 0;
}

/* --- values --- */

static bool is_integer_text(struct slice s)
{
    size_t first = s.n && s.p[0] == '-';

    for (size_t i = first; i < s.n; i++)
        if (s.p[i] < '0' || s.p[i] > '9')
            return false;
    return s.n > first;
}

/* As it is encoded. Negative: no whole number of that type. */
static int integer_of(ProtobufCType type, const struct json *v, uint64_t *ret)
{
    struct json number = {.kind = JSON_NUM, .text = v->text};
    int64_t n;

    if (v->kind != JSON_NUM && !(v->kind == JSON_STR && is_integer_text(v->text)))
        return -EINVAL;
    if (type == PROTOBUF_C_TYPE_UINT64)
        return json_to_u64(&number, ret);
    int r = json_to_i64(&number, &n);
    if (r < 0)
        return r;
    *ret = (uint64_t)n;
    if (type == PROTOBUF_C_TYPE_UINT32)
        return n == (uint32_t)n ? 0 : -ERANGE;
    return type == PROTOBUF_C_TYPE_INT64 || n == (int32_t)n ? 0 : -ERANGE;
}

static int put_integer(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    uint64_t n;

    if (integer_of(f->type, v, &n) < 0)
        return expected(c, f, v, "a whole number within its range");
    return put_head(c->out, f, PB_WIRE_VARINT, n);
}

static int put_enum(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    const ProtobufCEnumDescriptor *d = f->descriptor;

    if (v->kind == JSON_NUM)
        return put_integer(c, f, v);
    for (unsigned i = 0; v->kind == JSON_STR && i < d->n_values; i++)
        if (slice_eq_str(v->text, d->values[i].name))
            return put_head(c->out, f, PB_WIRE_VARINT, (uint64_t)d->values[i].value);
    cleanup_free char *what = xasprintf("a value of %s", d->short_name);
    return expected(c, f, v, what);
}

/* base64(1) and others break long lines, which Go's decoder forgives. */
static int decode_lines(struct slice text, uint8_t *out, size_t *ret_n)
{
    cleanup_buf struct buf joined;
    int r = 0;

    buf_init(&joined, text.n + 1);
    for (size_t i = 0; r == 0 && i < text.n; i++)
        if (text.p[i] != '\n' && text.p[i] != '\r')
            r = buf_append_byte(&joined, text.p[i]);
    return r < 0 ? r : base64_decode_any(buf_slice(&joined), out, ret_n);
}

static int put_base64(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    struct buf *out = c->out;
    size_t n;

    if (v->kind != JSON_STR)
        return expected(c, f, v, "a string of base64");
    int r = put_head(out, f, PB_WIRE_BYTES, 0);
    if (r == 0)
        r = buf_reserve(out, base64_decoded_max(v->text.n));
    if (r < 0)
        return r;
    uint8_t *to = out->p + out->n;
    if (base64_decode_any(v->text, to, &n) < 0 && decode_lines(v->text, to, &n) < 0)
        return expected(c, f, v, "base64");
    out->n += n;
    return mend_length(out, out->n - n);
}

static int put_text(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    const struct json *encoded = json_get(v, "base64");

    if (encoded)
        return put_base64(c, f, encoded);
    if (v->kind != JSON_STR)
        return expected(c, f, v, "a string or {\"base64\": ...}");
    return put_bytes(c->out, f, v->text);
}

static int put_fields(struct encoder *c, const ProtobufCMessageDescriptor *d,
                      const struct json *object);

static int put_message(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    if (v->kind != JSON_OBJ)
        return expected(c, f, v, "an object");
    int r = put_head(c->out, f, PB_WIRE_BYTES, 0);
    size_t start = c->out->n;
    if (r == 0)
        r = put_fields(c, f->descriptor, v);
    return r < 0 ? r : mend_length(c->out, start);
}

static int put_value(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_UINT64:
        return put_integer(c, f, v);
    case PROTOBUF_C_TYPE_BOOL:
        if (v->kind != JSON_BOOL)
            return expected(c, f, v, "true or false");
        return put_head(c->out, f, PB_WIRE_VARINT, v->truth);
    case PROTOBUF_C_TYPE_ENUM:
        return put_enum(c, f, v);
    case PROTOBUF_C_TYPE_STRING: /* decoded, it would end at a NUL */
        if (v->kind != JSON_STR || (v->text.n && memchr(v->text.p, 0, v->text.n)))
            return expected(c, f, v, "a string without NUL");
        return put_bytes(c->out, f, v->text);
    case PROTOBUF_C_TYPE_BYTES:
        return c->bytes == PB_JSON_TEXT ? put_text(c, f, v) : put_base64(c, f, v);
    case PROTOBUF_C_TYPE_MESSAGE:
        return put_message(c, f, v);
    default:
        return expected(c, f, v, "nothing");
    }
}

/* --- fields --- */

/* Whether key is "range_end" or "rangeEnd", for the first as the name. */
static bool names_field(struct slice key, const char *name)
{
    size_t i = 0;

    if (!key.n || key.p[0] != (uint8_t)name[0])
        return false;
    if (slice_eq_str(key, name))
        return true;
    for (; *name && i < key.n; name++, i++) {
        bool word = name[0] == '_' && name[1];
        name += word;
        if (key.p[i] != (word && *name >= 'a' && *name <= 'z' ? *name - 'a' + 'A' : *name))
            return false;
    }
    return !*name && i == key.n;
}

/* The last one counts, as in Go. */
static const struct json *member_for(const struct json *object, const ProtobufCFieldDescriptor *f)
{
    const struct json *found = NULL;

    json_each (it, object)
        if (names_field(it->key, f->name))
            found = it;
    return found && found->kind != JSON_NULL ? found : NULL;
}

static bool in_oneof(const ProtobufCFieldDescriptor *f)
{
    return f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
}

/* Another member of f's oneof that is given too, or NULL. They share the place of their case. */
static const ProtobufCFieldDescriptor *rival_of(const ProtobufCMessageDescriptor *d,
                                                const ProtobufCFieldDescriptor *f,
                                                const struct json *object)
{
    for (const ProtobufCFieldDescriptor *g = d->fields; in_oneof(f) && g < f; g++)
        if (in_oneof(g) && g->quantifier_offset == f->quantifier_offset && member_for(object, g))
            return g;
    return NULL;
}

static int put_field(struct encoder *c, const ProtobufCFieldDescriptor *f, const struct json *v)
{
    if (f->label != PROTOBUF_C_LABEL_REPEATED)
        return put_value(c, f, v);
    if (v->kind != JSON_ARR)
        return expected(c, f, v, "an array");
    json_each (it, v) {
        int r = put_value(c, f, it);
        if (r < 0)
            return r;
    }
    return 0;
}

static int put_fields(struct encoder *c, const ProtobufCMessageDescriptor *d,
                      const struct json *object)
{
    for (const ProtobufCFieldDescriptor *f = d->fields; f && f < d->fields + d->n_fields; f++) {
        const struct json *v = member_for(object, f);
        if (!v)
            continue;
        const ProtobufCFieldDescriptor *rival = rival_of(d, f, object);
        if (rival)
            return err_say(c->e, ERR_MALFORMED,
                           "line %u, column %u: \"%s\" and \"%s\" exclude each other", v->line,
                           v->col, rival->name, f->name);
        int r = put_field(c, f, v);
        if (r < 0)
            return r;
    }
    return 0;
}

int pb_json_read(const ProtobufCMessageDescriptor *d, const struct json *object,
                 enum pb_json_bytes bytes, struct buf *out, struct err *e)
{
    assert(object->kind == JSON_OBJ);
    return put_fields(&(struct encoder){bytes, out, e}, d, object);
}
