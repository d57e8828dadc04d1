#include "etcd/bbolt/log.h"

#include "base/crc32c.h"
#include "wire/pb/pb_wire.h"

#define SECTOR 512u

enum record_type { RECORD_META = 1, RECORD_ENTRY, RECORD_STATE, RECORD_CRC, RECORD_SNAPSHOT };

/* A message of numbers and bytes, which all messages of the log are. */
#define FIELD_MAX 4
struct flat {
    uint64_t number[FIELD_MAX + 1]; /* by field; 0: absent */
    struct slice field[FIELD_MAX + 1];
    struct slice bytes; /* the last field of bytes: most have only one */
};

static bool take_varint(struct slice *in, uint64_t *ret)
{
    const uint8_t *next = pb_read_varint(in->p, in->p + in->n, PB_VARINT_MAX, ret);

    if (next)
        *in = slice_skip(*in, (size_t)(next - in->p));
    return next != NULL;
}

static bool read_flat(struct slice in, struct flat *ret)
{
    uint64_t tag, v;

    *ret = (struct flat){0};
    while (in.n) {
        if (!take_varint(&in, &tag) || tag >> 3 == 0 || tag >> 3 > FIELD_MAX ||
            !take_varint(&in, &v))
            return false;
        if ((tag & 7) == 0) {
            ret->number[tag >> 3] = v;
            continue;
        }
        if ((tag & 7) != 2 || v > in.n)
            return false;
        ret->bytes = ret->field[tag >> 3] = slice_of(in.p, v);
        in = slice_skip(in, v);
    }
    return true;
}

/* Was a record only partly written? Then some sector of it is still empty. */
static bool is_torn(struct slice segment, size_t at, size_t end)
{
    while (at < end) {
        size_t next = MIN((at / SECTOR + 1) * SECTOR, end), i = at;
        while (i < next && segment.p[i] == 0)
            i++;
        if (i == next)
            return true;
        at = next;
    }
    return false;
}

static int read_record(struct slice raw, uint32_t *io_crc,
                       int (*each)(void *ctx, const struct log_entry *entry), void *ctx,
                       const char **ret_wrong)
{
    struct flat rec, entry;

    *ret_wrong = "a record that makes no sense";
    if (!read_flat(raw, &rec))
        return 0;
    uint32_t crc = (uint32_t)rec.number[2];
    if (rec.number[1] == RECORD_CRC) {
        *ret_wrong = *io_crc && *io_crc != crc ? "a segment is missing before it" : NULL;
        *io_crc = crc;
        return 0;
    }
    *io_crc = crc32c(*io_crc, rec.bytes.p, rec.bytes.n);
    if (*io_crc != crc) {
        *ret_wrong = "checksum is wrong";
        return 0;
    }
    if (rec.number[1] == RECORD_ENTRY && !read_flat(rec.bytes, &entry))
        return 0;
    *ret_wrong = NULL;
    if (rec.number[1] != RECORD_ENTRY)
        return 0;
    return each(ctx, &(struct log_entry){(unsigned)entry.number[1], entry.number[2],
                                         entry.number[3], entry.bytes});
}

static int damaged(struct err *e, size_t at, const char *what)
{
    return err_set(e, ERR_DATA_DAMAGED, "offset %zu: %s", at, what);
}

int log_read(struct slice segment, bool is_last, uint32_t *io_crc,
             int (*each)(void *ctx, const struct log_entry *entry), void *ctx, struct err *e)
{
    const char *wrong;

    for (size_t at = 0; at + 8 <= segment.n;) {
        uint64_t head = get_le64(segment.p + at);
        uint64_t n = head & ~(0xffull << 56), pad = head >> 63 ? head >> 56 & 7 : 0;
        if (head == 0) /* room to grow */
            return 0;
        if (n + pad > segment.n - at - 8)
            return is_last ? 0 : damaged(e, at, "a record goes on behind the end");
        int r = read_record(slice_of(segment.p + at + 8, n), io_crc, each, ctx, &wrong);
        if (r < 0)
            return r;
        if (wrong)
            return is_last && is_torn(segment, at + 8, at + 8 + n + pad) ? 0
                                                                         : damaged(e, at, wrong);
        at += 8 + n + pad;
    }
    return 0;
}

int log_read_snap(struct slice file, struct log_entry *ret, struct err *e)
{
    struct flat outer, snapshot, meta;

    if (!read_flat(file, &outer) || !outer.bytes.n)
        return damaged(e, file.n, "the file is cut short, or no snapshot of etcd");
    if (crc32c(0, outer.bytes.p, outer.bytes.n) != outer.number[1])
        return damaged(e, (size_t)(outer.bytes.p - file.p), "checksum of what follows is wrong");
    if (!read_flat(outer.bytes, &snapshot) || !read_flat(snapshot.field[2], &meta))
        return damaged(e, (size_t)(outer.bytes.p - file.p), "a record that makes no sense");
    *ret = (struct log_entry){
        .index = meta.number[2], .term = meta.number[3], .data = snapshot.field[1]};
    return 0;
}
