#include "wire/grpc/grpc_gzip.h"

#include <zlib.h>

#define GZIP_ONLY (16 + MAX_WBITS) /* zlib's way to name the format */
#define STEP      (16u * 1024)

/* Until the end of in; each turn has room for STEP bytes more, or for one past the maximum, which
 * tells a message that just fits from one that does not. */
static int inflate_all(z_stream *z, struct buf *out)
{
    int r = Z_OK;

    while (r == Z_OK) {
        uint8_t beyond;
        size_t room = MIN(out->max - out->n, (size_t)STEP);
        if (buf_reserve(out, room) < 0)
            return ERR_LIMIT;
        z->next_out = room ? out->p + out->n : &beyond;
        z->avail_out = room ? (uInt)room : 1;
        r = inflate(z, Z_NO_FLUSH);
        if (!room && z->avail_out == 0)
            return ERR_LIMIT;
        out->n += room - (room ? z->avail_out : 0);
    }
    return r == Z_STREAM_END && z->avail_in == 0 ? 0 : ERR_MALFORMED;
}

int grpc_gunzip(struct slice in, struct buf *out)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)in.p, .avail_in = (uInt)in.n};

    if (in.n > UINT32_MAX || inflateInit2(&z, GZIP_ONLY) != Z_OK)
        return ERR_LIMIT;
    int r = inflate_all(&z, out);
    inflateEnd(&z);
    return r;
}
