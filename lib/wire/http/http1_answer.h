/*
 * http1_answer: HTTP/1.1 answers out of a stream of bytes, however it was cut (RFC 9112). Pure.
 *
 * The client's side of http1_parse, as strict, and never with a body in its memory:
 *
 *     http1_answer_next(&a, "GET");
 *     r = http1_answer_parse(&a, &in, &piece);
 *                                   MORE: all of in was taken, feed on
 *                                   HEAD: status and fields are known; call again
 *                                   PIECE: of the body, a view of in; call again
 *                                   END: the answer is whole; what is left of in is the next one's
 *                                   ERR_MALFORMED: a.why says what is wrong; nothing follows
 *
 * Answers 100 to 199 are passed over. A body has a length, is chunked, or lasts as long as the
 * connection; then http1_answer_eof is its end. Bounds: wire/limits.h, for a head and all that
 * stood before it together.
 */
#ifndef WIRE_HTTP1_ANSWER_H
#define WIRE_HTTP1_ANSWER_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "wire/http/http.h"

enum http1_answer_state {
    HTTP1_ANSWER_STATUS, /* before the status line */
    HTTP1_ANSWER_FIELDS,
    HTTP1_ANSWER_LENGTH, /* a body of known length */
    HTTP1_ANSWER_UNTIL_CLOSE,
    HTTP1_ANSWER_CHUNK_SIZE,
    HTTP1_ANSWER_CHUNK_DATA,
    HTTP1_ANSWER_CHUNK_END,
    HTTP1_ANSWER_TRAILERS,
    HTTP1_ANSWER_COMPLETE, /* until http1_answer_next */
    HTTP1_ANSWER_BROKEN,
    HTTP1_ANSWER_STATES
};

struct http1_answer {
    /* Valid from HEAD until http1_answer_next. */
    int status;
    struct http_header headers[LIMIT_HEADER_COUNT];
    size_t nheaders;
    bool keep_alive; /* the connection may go on after this answer */
    const char *why; /* after ERR_MALFORMED; static */

    /* The parser's own. */
    enum http1_answer_state state;
    bool head_only, has_length, chunked, old; /* old: HTTP/1.0 */
    bool close, stays;                        /* as the Connection fields say */
    uint64_t left;     /* bytes of the body, or of the chunk, still to come */
    size_t head_bytes; /* of lines so far */
    size_t ext_bytes;
    struct arena fields;
    struct buf line;
};

void http1_answer_init(struct http1_answer *a);
void http1_answer_deinit(struct http1_answer *a);
/* The answer to another request; its method says whether it can have a body. */
void http1_answer_next(struct http1_answer *a, const char *method);

enum http1_answer_outcome { HTTP1_GET_MORE = 0, HTTP1_GOT_HEAD, HTTP1_GOT_PIECE, HTTP1_GOT_END };
/* Takes bytes from the front of *in: an http1_answer_outcome, or ERR_MALFORMED. */
int http1_answer_parse(struct http1_answer *a, struct slice *in, struct slice *ret_piece);
/* The connection has ended: 0 if that is the body's end, or ERR_MALFORMED. */
int http1_answer_eof(struct http1_answer *a);

#endif
