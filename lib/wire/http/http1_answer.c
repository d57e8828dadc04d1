/*
 *           line             empty line, no body
 *   STATUS ------> FIELDS ------------------------------------------> COMPLETE
 *      ^            | | |  length                                       ^  ^
 *      +--- 1xx ----+ | +----------> LENGTH ---- n bytes ---------------+  |
 *                     | chunked                                            |
 *                     +---> CHUNK_SIZE ---- size 0 ---> TRAILERS ----------+
 *                     |       |     ^                                      |
 *                     |       v     |                                      |
 *                     |  CHUNK_DATA -> CHUNK_END       end of connection   |
 *                     +---> UNTIL_CLOSE -----------------------------------+
 */
#include "wire/http/http1_answer.h"

#include "wire/http/http1_grammar.h"
#include "wire/http/http1_line.h"
#include "wire/http/http1_parse.h"

#define HEAD_MAX (LIMIT_REQUEST_LINE + LIMIT_HEADER_BYTES)

#define STEP_ON 100 /* what a step returns besides an outcome: take the next step */

void http1_answer_init(struct http1_answer *a)
{
    *a = (struct http1_answer){.state = HTTP1_ANSWER_COMPLETE};
    arena_init(&a->fields, 2 * HEAD_MAX); /* each line is stored with a NUL */
    buf_init(&a->line, HEAD_MAX);
}

void http1_answer_deinit(struct http1_answer *a)
{
    arena_deinit(&a->fields);
    buf_deinit(&a->line);
}

void http1_answer_next(struct http1_answer *a, const char *method)
{
    assert(a->state == HTTP1_ANSWER_COMPLETE);
    arena_reset(&a->fields);
    *a = (struct http1_answer){
        .fields = a->fields, .line = a->line, .head_only = strcmp(method, "HEAD") == 0};
}

static int refuse(struct http1_answer *a, const char *why)
{
    a->why = why;
    return ERR_MALFORMED;
}

static int refused(struct http1_answer *a, const struct http_refusal *no)
{
    return refuse(a, no->why);
}

/* HTTP1_GET_MORE, STEP_ON, or refused. */
static int take_line(struct http1_answer *a, struct slice *in, size_t max, struct slice *ret)
{
    int r = http1_line_take(&a->line, in, max, ret);

    if (r >= 0)
        return r ? STEP_ON : HTTP1_GET_MORE;
    return refuse(a, r == -E2BIG    ? "a line or the head is too long"
                     : r == -EINVAL ? "a line ends in LF without CR"
                                    : "out of memory");
}

/* A line of the head or the trailer, copied. */
static int take_head_line(struct http1_answer *a, struct slice *in, struct slice *ret)
{
    int r = take_line(a, in, HEAD_MAX - a->head_bytes, ret);

    if (r != STEP_ON)
        return r;
    a->head_bytes += ret->n + 2;
    ret->p = arena_dup(&a->fields, ret->p, ret->n);
    return ret->p ? STEP_ON : refuse(a, "out of memory");
}

/* "HTTP/1.1 204 No Content": the reason may be missing, with or without its blank. */
static int step_status(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    static const char pattern[] = "HTTP/1.v ddd";
    struct slice line;
    int r = take_head_line(a, in, &line);

    if (r != STEP_ON)
        return r;
    bool good = line.n >= sizeof pattern - 1 && (line.n == 12 || line.p[12] == ' ');
    for (size_t i = 0; good && i < sizeof pattern - 1; i++)
        good = pattern[i] == 'd'   ? line.p[i] >= '0' && line.p[i] <= '9'
               : pattern[i] == 'v' ? line.p[i] == '0' || line.p[i] == '1'
                                   : line.p[i] == pattern[i];
    if (!good || line.p[9] == '0')
        return refuse(a, "not an HTTP/1 answer");
    a->old = line.p[7] == '0';
    a->status = (line.p[9] - '0') * 100 + (line.p[10] - '0') * 10 + line.p[11] - '0';
    a->state = HTTP1_ANSWER_FIELDS;
    return STEP_ON;
}

/* The fields that the framing depends on. */
static int take_framing(struct http1_answer *a, const struct http_header *h)
{
    struct http_refusal no;

    if (http_token_is(h->name, "connection")) {
        a->close |= http_list_has(h->value, "close");
        a->stays |= http_list_has(h->value, "keep-alive");
    } else if (http_token_is(h->name, "content-length")) {
        if (a->has_length)
            return refuse(a, "more than one Content-Length");
        a->has_length = true;
        if (http1_content_length(h->value, &a->left, &no) < 0)
            return refused(a, &no);
    } else if (http_token_is(h->name, "transfer-encoding")) {
        if (a->chunked || a->old)
            return refuse(a, "more than one Transfer-Encoding, or one in HTTP/1.0");
        a->chunked = true;
        if (http1_transfer_coding(h->value, &no) < 0)
            return refused(a, &no);
    }
    return STEP_ON;
}

/* How long is the body (RFC 9112, 6.3)? */
static int end_head(struct http1_answer *a)
{
    if (a->chunked && a->has_length)
        return refuse(a, "both Content-Length and Transfer-Encoding");
    if (a->status == 101)
        return refuse(a, "another protocol, which nobody asked for");
    if (a->status < 200) { /* the answer itself is still to come */
        size_t so_far = a->head_bytes;
        a->state = HTTP1_ANSWER_COMPLETE;
        http1_answer_next(a, a->head_only ? "HEAD" : "");
        a->head_bytes = so_far;
        return STEP_ON;
    }
    a->keep_alive = !a->close && (!a->old || a->stays);
    if (a->head_only || a->status == 204 || a->status == 304 || (a->has_length && !a->left))
        a->state = HTTP1_ANSWER_COMPLETE;
    else if (a->chunked)
        a->state = HTTP1_ANSWER_CHUNK_SIZE;
    else if (a->has_length)
        a->state = HTTP1_ANSWER_LENGTH;
    else
        a->state = HTTP1_ANSWER_UNTIL_CLOSE;
    if (a->state == HTTP1_ANSWER_UNTIL_CLOSE)
        a->keep_alive = false;
    return HTTP1_GOT_HEAD;
}

static int step_fields(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    struct http_refusal no;
    struct slice line;
    int r = take_head_line(a, in, &line);

    if (r != STEP_ON)
        return r;
    if (line.n == 0)
        return end_head(a);
    if (a->nheaders == LIMIT_HEADER_COUNT)
        return refuse(a, "too many header fields");
    struct http_header *h = &a->headers[a->nheaders++];
    return http1_field_line(line, h, &no) < 0 ? refused(a, &no) : take_framing(a, h);
}

/* A view of the body's next bytes; once none is left, next is the state. */
static int take_body(struct http1_answer *a, struct slice *in, struct slice *piece,
                     enum http1_answer_state next)
{
    *piece = slice_of(in->p, (size_t)MIN(a->left, (uint64_t)in->n));
    if (!piece->n)
        return HTTP1_GET_MORE;
    *in = slice_skip(*in, piece->n);
    a->left -= piece->n;
    if (!a->left)
        a->state = next;
    return HTTP1_GOT_PIECE;
}

static int step_length(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    return take_body(a, in, piece, HTTP1_ANSWER_COMPLETE);
}

static int step_until_close(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    a->left = UINT64_MAX;
    return take_body(a, in, piece, HTTP1_ANSWER_UNTIL_CLOSE);
}

static int step_chunk_data(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    return take_body(a, in, piece, HTTP1_ANSWER_CHUNK_END);
}

static int step_chunk_size(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    struct http_refusal no;
    struct slice line;
    int r = take_line(a, in, HTTP1_CHUNK_LINE, &line);

    if (r != STEP_ON)
        return r;
    if (http1_chunk_line(line, &a->left, &no) < 0)
        return refused(a, &no);
    const uint8_t *ext = memchr(line.p, ';', line.n);
    a->ext_bytes += ext ? line.n - (size_t)(ext - line.p) : 0;
    if (a->ext_bytes > HTTP1_CHUNK_EXTS)
        return refuse(a, "too many chunk extensions");
    a->state = a->left ? HTTP1_ANSWER_CHUNK_DATA : HTTP1_ANSWER_TRAILERS;
    return STEP_ON;
}

static int step_chunk_end(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    struct slice line;
    int r = take_line(a, in, 2, &line);

    if (r == STEP_ON)
        a->state = HTTP1_ANSWER_CHUNK_SIZE;
    return r;
}

static int step_trailers(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    struct http_header dropped;
    struct http_refusal no;
    struct slice line;
    int r = take_head_line(a, in, &line);

    if (r != STEP_ON)
        return r;
    if (line.n == 0)
        a->state = HTTP1_ANSWER_COMPLETE;
    else if (http1_field_line(line, &dropped, &no) < 0)
        return refused(a, &no);
    return STEP_ON;
}

static int step_complete(struct http1_answer *a, struct slice *in, struct slice *piece)
{
    return HTTP1_GOT_END;
}

typedef int step(struct http1_answer *a, struct slice *in, struct slice *piece);
static step *const steps[HTTP1_ANSWER_STATES] = {
    [HTTP1_ANSWER_STATUS] = step_status,         [HTTP1_ANSWER_FIELDS] = step_fields,
    [HTTP1_ANSWER_LENGTH] = step_length,         [HTTP1_ANSWER_UNTIL_CLOSE] = step_until_close,
    [HTTP1_ANSWER_CHUNK_SIZE] = step_chunk_size, [HTTP1_ANSWER_CHUNK_DATA] = step_chunk_data,
    [HTTP1_ANSWER_CHUNK_END] = step_chunk_end,   [HTTP1_ANSWER_TRAILERS] = step_trailers,
    [HTTP1_ANSWER_COMPLETE] = step_complete,
};

int http1_answer_parse(struct http1_answer *a, struct slice *in, struct slice *ret_piece)
{
    int r;

    *ret_piece = SLICE_EMPTY;
    if (a->state == HTTP1_ANSWER_BROKEN)
        return ERR_MALFORMED;
    do
        r = steps[a->state](a, in, ret_piece);
    while (r == STEP_ON);
    if (r < 0)
        a->state = HTTP1_ANSWER_BROKEN;
    return r;
}

int http1_answer_eof(struct http1_answer *a)
{
    if (a->state == HTTP1_ANSWER_UNTIL_CLOSE)
        a->state = HTTP1_ANSWER_COMPLETE;
    if (a->state == HTTP1_ANSWER_COMPLETE)
        return 0;
    if (a->state == HTTP1_ANSWER_BROKEN)
        return ERR_MALFORMED;
    bool begun = a->state != HTTP1_ANSWER_STATUS || a->line.n;
    a->state = HTTP1_ANSWER_BROKEN;
    return refuse(a, begun ? "the connection ended before the answer did"
                           : "the connection ended without an answer");
}
