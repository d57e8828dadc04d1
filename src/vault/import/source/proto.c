#include "vault/import/source/proto.h"

#include "base/clock.h"
#include "wire/pb/pb_wire.h"

int proto_next(struct slice *rest, struct proto_field *ret)
{
    uint64_t tag = 0, n = 0;

    if (!rest->n)
        return 0;
    const uint8_t *end = rest->p + rest->n;
    const uint8_t *value = pb_read_varint(rest->p, end, PB_VARINT_MAX, &tag);
    const uint8_t *next = value ? pb_skip_value(value, end, tag & 7) : NULL;
    if (!next || tag >> 3 == 0)
        return ERR_DATA_DAMAGED;
    *ret = (struct proto_field){.number = tag >> 3};
    if ((tag & 7) == PB_WIRE_VARINT)
        pb_read_varint(value, end, PB_VARINT_MAX, &ret->value);
    if ((tag & 7) == PB_WIRE_BYTES) {
        value = pb_read_varint(value, end, PB_VARINT_MAX, &n);
        ret->bytes = slice_of(value, (size_t)n);
    }
    *rest = slice_of(next, (size_t)(end - next));
    return 1;
}

int proto_fields(struct slice message, struct proto_field *ret, size_t n)
{
    struct proto_field f;
    int r;

    memset(ret, 0, n * sizeof *ret);
    while ((r = proto_next(&message, &f)) > 0)
        if (f.number < n)
            ret[f.number] = f;
    return r;
}

int proto_time_ns(struct slice message, uint64_t *ret)
{
    struct proto_field f[3];
    int r = proto_fields(message, f, ARRAY_LEN(f));
    uint64_t seconds = f[1].value, nanos = f[2].value;

    if (seconds > INT64_MAX || nanos >= NS_PER_S)
        *ret = 0;
    else if (seconds >= INT64_MAX / NS_PER_S)
        *ret = INT64_MAX;
    else
        *ret = seconds * NS_PER_S + nanos;
    return r;
}
