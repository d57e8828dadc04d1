#include "etcd/v2/request.h"

#include "wire/pb/pb_wire.h"

enum field {
    F_ID = 1,
    F_METHOD,
    F_PATH,
    F_VALUE,
    F_DIR,
    F_PREV_VALUE,
    F_PREV_INDEX,
    F_PREV_EXIST,
    F_EXPIRATION,
    F_WAIT,
    F_SINCE,
    F_RECURSIVE,
    F_SORTED,
    F_QUORUM,
    F_TIME,
    F_STREAM,
    F_REFRESH,
    FIELDS
};
#define TEXT_FIELDS (1u << F_METHOD | 1u << F_PATH | 1u << F_VALUE | 1u << F_PREV_VALUE)
#define F_WRAPPED   2 /* of a RaftRequest */

static const char *const methods[V2_METHODS] = {[V2_PUT] = "PUT",
                                                [V2_POST] = "POST",
                                                [V2_DELETE] = "DELETE",
                                                [V2_QGET] = "QGET",
                                                [V2_SYNC] = "SYNC"};

struct fields {
    uint64_t number[FIELDS];
    struct slice text[FIELDS];
    unsigned given; /* a bit each */
};

static bool take_apart(struct slice in, struct fields *ret)
{
    const uint8_t *p = in.p, *end = in.n ? in.p + in.n : in.p;
    uint64_t tag, v;

    *ret = (struct fields){0};
    while (p != end) {
        if (!(p = pb_read_varint(p, end, PB_VARINT_MAX, &tag)) ||
            !(p = pb_read_varint(p, end, PB_VARINT_MAX, &v)))
            return false;
        bool is_text = (tag & 7) == PB_WIRE_BYTES;
        if (is_text ? v > (size_t)(end - p) : (tag & 7) != PB_WIRE_VARINT)
            return false;
        size_t field = tag >> 3 < FIELDS ? tag >> 3 : 0;
        ret->given |= 1u << field;
        if (is_text)
            ret->text[field] = slice_of(p, v);
        else
            ret->number[field] = v;
        p += is_text ? v : 0;
    }
    return true;
}

static enum v2_method method_of(const struct fields *f)
{
    enum v2_method m = 0;

    while (m < V2_METHODS && !slice_eq_str(f->text[F_METHOD], methods[m]))
        m++;
    return m;
}

bool v2_request_read(struct slice entry, struct v2_request *ret)
{
    struct fields f;

    if (!take_apart(entry, &f) || !f.text[F_METHOD].n)
        return false;
    if (method_of(&f) == V2_METHODS &&
        (!take_apart(f.text[F_WRAPPED], &f) || method_of(&f) == V2_METHODS))
        return false;
    *ret = (struct v2_request){.id = f.number[F_ID],
                               .method = method_of(&f),
                               .path = f.text[F_PATH],
                               .value = f.text[F_VALUE],
                               .prev_value = f.text[F_PREV_VALUE],
                               .prev_index = f.number[F_PREV_INDEX],
                               .dir = f.number[F_DIR],
                               .recursive = f.number[F_RECURSIVE],
                               .refresh = f.number[F_REFRESH],
                               .has_prev_exist = f.given & 1u << F_PREV_EXIST,
                               .prev_exist = f.number[F_PREV_EXIST],
                               .expires_ns = (int64_t)f.number[F_EXPIRATION],
                               .time_ns = (int64_t)f.number[F_TIME],
                               .since = f.number[F_TIME] ? f.number[F_SINCE] : 0,
                               .among_ours = f.number[F_TIME] && f.number[F_STREAM]};
    return true;
}

int v2_request_write(const struct v2_request *r, struct buf *out)
{
    const struct fields f = {.number = {[F_ID] = r->id,
                                        [F_DIR] = r->dir,
                                        [F_PREV_INDEX] = r->prev_index,
                                        [F_PREV_EXIST] = r->prev_exist,
                                        [F_EXPIRATION] = (uint64_t)r->expires_ns,
                                        [F_SINCE] = r->since,
                                        [F_RECURSIVE] = r->recursive,
                                        [F_TIME] = (uint64_t)r->time_ns,
                                        [F_STREAM] = r->among_ours,
                                        [F_REFRESH] = r->refresh},
                             .text = {[F_METHOD] = slice_str(methods[r->method]),
                                      [F_PATH] = r->path,
                                      [F_VALUE] = r->value,
                                      [F_PREV_VALUE] = r->prev_value}};
    int rc = 0;

    for (unsigned i = F_ID; i < FIELDS && rc == 0; i++) {
        uint8_t head[2 * PB_VARINT_MAX];
        bool is_text = TEXT_FIELDS & 1u << i;
        if ((i == F_PREV_EXIST && !r->has_prev_exist) || (i == F_REFRESH && !r->refresh))
            continue;
        uint8_t *p = pb_write_varint(head, i << 3 | (is_text ? PB_WIRE_BYTES : PB_WIRE_VARINT));
        p = pb_write_varint(p, is_text ? f.text[i].n : f.number[i]);
        rc = buf_append(out, head, (size_t)(p - head));
        if (rc == 0)
            rc = buf_append_slice(out, f.text[i]);
    }
    return rc;
}

size_t v2_path_clean(uint8_t *path, size_t n)
{
    size_t kept = 0;

    assert(n && path[0] == '/');
    for (size_t at = 0, end; at < n; at = end) {
        for (end = at + 1; end < n && path[end] != '/';)
            end++;
        struct slice name = slice_of(path + at + 1, end - at - 1);
        if (slice_eq_str(name, "..")) {
            while (kept && path[--kept] != '/')
                ;
        } else if (name.n && !slice_eq_str(name, ".")) {
            memmove(path + kept, path + at, end - at);
            kept += end - at;
        }
    }
    return kept;
}
