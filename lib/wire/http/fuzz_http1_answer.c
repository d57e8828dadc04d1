/*
 * An answer that comes whole and one that comes in pieces are the same: status, fields, body, end,
 * and what is wrong with it.
 */
#include "base/rng.h"
#include "wire/http/http1_answer.h"

#define PIECE_MAX 24

static void note(struct buf *out, const struct http1_answer *a)
{
    buf_printf(out, "%d %d %zu\n", a->status, a->keep_alive, a->nheaders);
    for (size_t i = 0; i < a->nheaders; i++) {
        buf_append_slice(out, a->headers[i].name);
        buf_append_slice(out, a->headers[i].value);
    }
}

/* rng NULL: whole. */
static void run(struct slice in, struct rng *rng, struct buf *out)
{
    struct http1_answer a;
    int r = 0;

    buf_init(out, 64u * 1024 * 1024);
    http1_answer_init(&a);
    http1_answer_next(&a, in.n % 7 ? "GET" : "HEAD");
    while (in.n && r >= 0) {
        size_t n = rng ? MIN(in.n, 1 + (size_t)rng_below(rng, PIECE_MAX)) : in.n;
        struct slice part = slice_of(in.p, n), piece;
        in = slice_skip(in, n);
        while ((r = http1_answer_parse(&a, &part, &piece)) > 0) {
            if (r == HTTP1_GOT_HEAD)
                note(out, &a);
            buf_append_slice(out, piece);
            if (r == HTTP1_GOT_END) {
                buf_append_str(out, "end");
                http1_answer_next(&a, "GET");
            }
        }
    }
    r = r < 0 ? r : http1_answer_eof(&a);
    buf_printf(out, "%s", r < 0 ? a.why : "good");
    http1_answer_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf whole = {0}, pieces = {0};
    struct slice in = {data, size};
    struct rng rng;

    rng_seed(&rng, size);
    run(in, NULL, &whole);
    run(in, &rng, &pieces);
    if (!slice_eq(buf_slice(&whole), buf_slice(&pieces)))
        abort();
    return 0;
}
