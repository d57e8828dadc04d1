#include "wire/http/websocket.h"

#include "base/base64.h"
#include "crypto/digest.h"

#define KEY_CHARS  24                                     /* base64 of 16 bytes */
#define KEY_SUFFIX "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" /* section 1.3 */

/* Of a frame's first byte, and of its second. */
#define BIT_LAST     0x80
#define BITS_RESERVE 0x70
#define BITS_OPCODE  0x0f
#define BIT_CONTROL  0x08
#define BIT_MASKED   0x80
#define BITS_LENGTH  0x7f

#define LENGTH_16  126
#define LENGTH_64  127
#define MASK_BYTES 4

bool websocket_asked(const struct http_request *r)
{
    return http_list_has(http_header_get(r, "Upgrade"), "websocket");
}

int websocket_accept(const struct http_request *r, char ret[WEBSOCKET_ACCEPT_CHARS])
{
    struct slice key = http_header_get(r, "Sec-WebSocket-Key");
    uint8_t text[KEY_CHARS + sizeof KEY_SUFFIX - 1], sum[DIGEST_MAX];

    if (!slice_eq_str(r->method, "GET") || r->version != 11 || key.n != KEY_CHARS ||
        !http_list_has(http_header_get(r, "Connection"), "upgrade") ||
        !slice_eq_str(http_header_get(r, "Sec-WebSocket-Version"), "13"))
        return -EINVAL;
    memcpy(text, key.p, KEY_CHARS);
    memcpy(text + KEY_CHARS, KEY_SUFFIX, sizeof KEY_SUFFIX - 1);
    digest_sum(DIGEST_SHA1, slice_of(text, sizeof text), sum);
    base64_encode(sum, digest_bytes(DIGEST_SHA1), ret);
    return 0;
}

size_t websocket_head(uint8_t out[WEBSOCKET_HEAD_MAX], enum websocket_opcode op, bool last,
                      size_t n)
{
    out[0] = (uint8_t)(op | (last ? BIT_LAST : 0));
    if (n < LENGTH_16) {
        out[1] = (uint8_t)n;
        return 2;
    }
    if (n <= UINT16_MAX) {
        out[1] = LENGTH_16;
        out[2] = (uint8_t)(n >> 8);
        out[3] = (uint8_t)n;
        return 4;
    }
    out[1] = LENGTH_64;
    put_be64(out + 2, n);
    return 10;
}

/* --- reading --- */

void websocket_reader_init(struct websocket_reader *r, size_t max)
{
    *r = (struct websocket_reader){0};
    buf_init(&r->message, max);
}

void websocket_reader_deinit(struct websocket_reader *r)
{
    buf_deinit(&r->message);
}

/* As far as can be told yet. */
static size_t head_bytes(const struct websocket_reader *r)
{
    if (r->head_n < 2)
        return 2;
    unsigned length = r->head[1] & BITS_LENGTH;
    return 2u + (length == LENGTH_16 ? 2u : length == LENGTH_64 ? 8u : 0u) + MASK_BYTES;
}

/* By the first two bytes. A client masks every frame (5.1). */
static bool may_follow(const struct websocket_reader *r)
{
    if (r->head[0] & BITS_RESERVE || !(r->head[1] & BIT_MASKED))
        return false;
    switch (r->head[0] & BITS_OPCODE) {
    case WEBSOCKET_CONTINUATION:
        return r->in_message;
    case WEBSOCKET_TEXT:
    case WEBSOCKET_BINARY:
        return !r->in_message;
    case WEBSOCKET_CLOSE:
    case WEBSOCKET_PING:
    case WEBSOCKET_PONG:
        return r->head[0] & BIT_LAST && (r->head[1] & BITS_LENGTH) <= WEBSOCKET_CONTROL_MAX;
    default:
        return false;
    }
}

static enum websocket_read read_head(struct websocket_reader *r, struct slice *in)
{
    while (in->n && r->head_n < head_bytes(r)) {
        r->head[r->head_n++] = in->p[0];
        *in = slice_skip(*in, 1);
        if (r->head_n == 2 && !may_follow(r))
            return WEBSOCKET_READ_MALFORMED;
    }
    if (r->head_n < head_bytes(r))
        return WEBSOCKET_READ_MORE;
    r->got = 0;
    r->length = r->head[1] & BITS_LENGTH;
    if (r->length == LENGTH_16)
        r->length = (uint64_t)r->head[2] << 8 | r->head[3];
    else if (r->length == LENGTH_64)
        r->length = get_be64(r->head + 2);
    if (!(r->head[0] & BIT_CONTROL) && r->length > r->message.max - r->message.n)
        return WEBSOCKET_READ_TOO_BIG;
    return WEBSOCKET_READ_MORE;
}

/* Memory is taken for what has come, not for what was announced. */
static int read_payload(struct websocket_reader *r, struct slice *in)
{
    const uint8_t *mask = r->head + r->head_n - MASK_BYTES;
    size_t n = MIN(in->n, (size_t)(r->length - r->got));
    uint8_t *to;

    if (!n)
        return 0;
    if (r->head[0] & BIT_CONTROL) {
        to = r->control + r->got;
    } else {
        if (buf_reserve(&r->message, n) < 0)
            return -ENOBUFS;
        to = r->message.p + r->message.n;
        r->message.n += n;
    }
    for (size_t i = 0; i < n; i++)
        to[i] = in->p[i] ^ mask[(r->got + i) % MASK_BYTES];
    r->got += n;
    *in = slice_skip(*in, n);
    return 0;
}

static enum websocket_read end_frame(struct websocket_reader *r, struct slice *ret)
{
    r->head_n = 0;
    switch (r->head[0] & BITS_OPCODE) {
    case WEBSOCKET_CLOSE:
        return WEBSOCKET_READ_CLOSE;
    case WEBSOCKET_PING:
        *ret = slice_of(r->control, r->length);
        return WEBSOCKET_READ_PING;
    case WEBSOCKET_PONG:
        return WEBSOCKET_READ_MORE;
    default:
        r->given = r->head[0] & BIT_LAST;
        r->in_message = !r->given;
        *ret = buf_slice(&r->message);
        return r->given ? WEBSOCKET_READ_MESSAGE : WEBSOCKET_READ_MORE;
    }
}

enum websocket_read websocket_read(struct websocket_reader *r, struct slice *in, struct slice *ret)
{
    enum websocket_read got = WEBSOCKET_READ_MORE;

    if (r->given)
        buf_shrink(&r->message, 0);
    r->given = false;
    while (in->n && got == WEBSOCKET_READ_MORE) {
        if (r->head_n < head_bytes(r))
            got = read_head(r, in);
        if (got != WEBSOCKET_READ_MORE || r->head_n < head_bytes(r))
            break;
        if (read_payload(r, in) < 0)
            return WEBSOCKET_READ_TOO_BIG;
        if (r->got == r->length)
            got = end_frame(r, ret);
    }
    return got;
}
