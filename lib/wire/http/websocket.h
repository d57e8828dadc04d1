/*
 * websocket: the handshake and the frames of RFC 6455 on the server's side, without extensions.
 * Pure.
 *
 * The outcome depends on the bytes alone, never on where the stream was cut. Whether a text message
 * is UTF-8 is left to who reads it.
 */
#ifndef WIRE_WEBSOCKET_H
#define WIRE_WEBSOCKET_H

#include "base/buf.h"
#include "wire/http/http.h"

#define WEBSOCKET_ACCEPT_CHARS 28  /* base64 of a SHA-1 */
#define WEBSOCKET_HEAD_MAX     14  /* of a frame: two bytes, a length of eight, a mask */
#define WEBSOCKET_CONTROL_MAX  125 /* payload of a control frame (5.5) */

enum websocket_opcode {
    WEBSOCKET_CONTINUATION = 0,
    WEBSOCKET_TEXT = 1,
    WEBSOCKET_BINARY = 2,
    WEBSOCKET_CLOSE = 8,
    WEBSOCKET_PING = 9,
    WEBSOCKET_PONG = 10,
};

/* What a close frame begins with (7.4.1, and IANA's registry). */
enum websocket_status {
    WEBSOCKET_NORMAL = 1000,
    WEBSOCKET_PROTOCOL_ERROR = 1002,
    WEBSOCKET_TOO_BIG = 1009,
    WEBSOCKET_TRY_AGAIN = 1013,
};

/* Whether the request asks for a WebSocket, well or not. */
bool websocket_asked(const struct http_request *r);
/* The value of Sec-WebSocket-Accept, without a NUL. 0, or -EINVAL: no handshake of version 13. */
int websocket_accept(const struct http_request *r, char ret[WEBSOCKET_ACCEPT_CHARS]);

/* The head of a frame with n bytes that a server sends; returns its length. */
size_t websocket_head(uint8_t out[WEBSOCKET_HEAD_MAX], enum websocket_opcode op, bool last,
                      size_t n);

struct websocket_reader {
    uint8_t head[WEBSOCKET_HEAD_MAX];
    size_t head_n;
    uint64_t length, got; /* of the frame's payload, once the head is whole */
    bool in_message;      /* a frame that was not its last has come */
    bool given;           /* message was handed out */
    struct buf message;
    uint8_t control[WEBSOCKET_CONTROL_MAX];
};
enum websocket_read {
    WEBSOCKET_READ_MORE,    /* all input is taken */
    WEBSOCKET_READ_MESSAGE, /* text or binary, put together */
    WEBSOCKET_READ_PING,
    /* After these three nothing more may be read. */
    WEBSOCKET_READ_CLOSE,
    WEBSOCKET_READ_MALFORMED,
    WEBSOCKET_READ_TOO_BIG,
};

/* max: bytes of a message. */
void websocket_reader_init(struct websocket_reader *r, size_t max);
void websocket_reader_deinit(struct websocket_reader *r);
/* Takes bytes from the front of *in. *ret is the payload of a message or ping, valid until the next
 * call, which also gives a message's memory back. Pongs are dropped. */
enum websocket_read websocket_read(struct websocket_reader *r, struct slice *in, struct slice *ret);

#endif
