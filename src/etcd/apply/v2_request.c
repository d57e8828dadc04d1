#include "etcd/apply/v2_request.h"

#include "base/util.h"

#define VARINT 0 /* protobuf's wire types */
#define BYTES  2

static bool take_varint(struct slice *io, uint64_t *ret)
{
    *ret = 0;
    for (size_t i = 0; i < io->n && i < 10; i++) {
        *ret |= (uint64_t)(io->p[i] & 0x7f) << (7 * i);
        if (io->p[i] & 0x80)
            continue;
        *io = slice_skip(*io, i + 1);
        return true;
    }
    return false;
}

bool v2_request_read(struct slice entry, struct v2_request *ret)
{
    static const char *const methods[] = {"PUT", "POST", "DELETE", "QGET", "SYNC"};
    struct slice *const texts[] = {[2] = &ret->method, [3] = &ret->path, [4] = &ret->value};
    uint64_t tag, v;

    *ret = (struct v2_request){0};
    while (entry.n) {
        if (!take_varint(&entry, &tag) || !take_varint(&entry, &v))
            return false;
        if ((tag & 7) == VARINT) {
            ret->id = tag >> 3 == 1 ? v : ret->id;
            continue;
        }
        if ((tag & 7) != BYTES || v > entry.n)
            return false;
        if (tag >> 3 < ARRAY_LEN(texts) && texts[tag >> 3])
            *texts[tag >> 3] = slice_of(entry.p, (size_t)v);
        entry = slice_skip(entry, (size_t)v);
    }
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (slice_eq_str(ret->method, methods[i]))
            return true;
    return false;
}

bool v2_request_is_users(const struct v2_request *r)
{
    return (slice_eq_str(r->method, "PUT") || slice_eq_str(r->method, "POST")) &&
           !slice_starts(r->path, SLICE_LIT("/0/"));
}

static int put_varint(struct buf *out, uint64_t v)
{
    uint8_t bytes[10];
    size_t n = 0;

    for (; v >= 0x80; v >>= 7)
        bytes[n++] = (uint8_t)(v | 0x80);
    bytes[n++] = (uint8_t)v;
    return buf_append(out, bytes, n);
}

static int put_text(struct buf *out, unsigned field, struct slice s)
{
    int r = put_varint(out, (uint64_t)field << 3 | BYTES);

    if (r == 0)
        r = put_varint(out, s.n);
    return r < 0 ? r : buf_append_slice(out, s);
}

int v2_request_put(struct slice path, struct slice value, uint64_t id, struct buf *out)
{
    /* Dir, PrevValue, PrevIndex, Expiration, Wait, Since, Recursive, Sorted, Quorum, Time, Stream:
     * empty, but written. */
    static const uint8_t rest[] = {0x28, 0, 0x32, 0, 0x38, 0, 0x48, 0, 0x50, 0,    0x58, 0,
                                   0x60, 0, 0x68, 0, 0x70, 0, 0x78, 0, 0x80, 0x01, 0};
    int r = put_varint(out, 1 << 3 | VARINT);

    if (r == 0)
        r = put_varint(out, id);
    if (r == 0)
        r = put_text(out, 2, SLICE_LIT("PUT"));
    if (r == 0)
        r = put_text(out, 3, path);
    if (r == 0)
        r = put_text(out, 4, value);
    return r < 0 ? r : buf_append(out, rest, sizeof rest);
}
