#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/http1_answer.h"

/* What came, as text: "200 k [3:abc] end", k: the connection stays. */
static const char *read_all(struct http1_answer *a, struct slice in, struct buf *out, bool eof)
{
    struct slice piece;
    int r = HTTP1_GOT_PIECE;

    while (r > 0 && r != HTTP1_GOT_END) {
        r = http1_answer_parse(a, &in, &piece);
        if (r == HTTP1_GOT_HEAD)
            buf_printf(out, "%d%s ", a->status, a->keep_alive ? " k" : "");
        if (r == HTTP1_GOT_PIECE)
            buf_append_slice(out, piece);
    }
    if (r == HTTP1_GET_MORE && eof)
        r = http1_answer_eof(a) < 0 ? ERR_MALFORMED : HTTP1_GOT_END;
    if (r == HTTP1_GOT_END)
        buf_printf(out, " end%s", in.n ? " and more" : "");
    if (r < 0) {
        buf_printf(out, "no: %s", a->why);
        assert_int_equal(http1_answer_parse(a, &in, &piece), ERR_MALFORMED);
        assert_int_equal(http1_answer_eof(a), ERR_MALFORMED);
    }
    return buf_cstr(out);
}

#define OK "HTTP/1.1 200 OK\r\n"

static const struct {
    const char *method, *in, *want;
} rows[] = {
    {"GET", OK "Content-Length: 3\r\n\r\nabc", "200 k abc end"},
    {"GET", OK "Content-Length: 0\r\n\r\n", "200 k  end"},
    {"GET", OK "Connection: close\r\nContent-Length: 1\r\n\r\na", "200 a end"},
    {"GET", OK "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1;x=y\r\nc\r\n0\r\nX: y\r\n\r\n",
     "200 k abc end"},
    {"GET", OK "\r\nto the end", "200 to the end end"},
    {"HEAD", OK "Content-Length: 3\r\n\r\n", "200 k  end"},
    {"POST", "HTTP/1.1 204 No Content\r\n\r\n", "204 k  end"},
    {"POST", "HTTP/1.1 204\r\n\r\n", "204 k  end"},
    {"GET", "HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\na", "200 a end"},
    {"GET", "HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nContent-Length: 1\r\n\r\na",
     "200 k a end"},
    {"PUT",
     "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early\r\nX: y\r\n\r\n"
     "HTTP/1.1 412 Precondition Failed\r\nContent-Length: 1\r\n\r\na",
     "412 k a end"},
    {"GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 3\r\n\r\n", "304 k  end"},
    {"HEAD", "HTTP/1.1 103 Early\r\n\r\n" OK "Content-Length: 3\r\n\r\n", "200 k  end"},
    /* cut off */
    {"GET", "", "no: the connection ended without an answer"},
    {"GET", "HTTP/1.1 20", "no: the connection ended before the answer did"},
    {"GET", OK "Content-Length: 3\r\n\r\nab",
     "200 k abno: the connection ended before the answer did"},
    {"GET", OK "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n",
     "200 k abno: the connection ended before the answer did"},
    /* what cannot be understood in one way only */
    {"GET", "SSH-2.0-OpenSSH\r\n", "no: not an HTTP/1 answer"},
    {"GET", "HTTP/2.0 200 OK\r\n", "no: not an HTTP/1 answer"},
    {"GET", "HTTP/1.1 2000\r\n", "no: not an HTTP/1 answer"},
    {"GET", "HTTP/1.1 20x\r\n", "no: not an HTTP/1 answer"},
    {"GET", "HTTP/1.1 099 No\r\n", "no: not an HTTP/1 answer"},
    {"GET", "HTTP/1.1 200 OK\n", "no: a line ends in LF without CR"},
    {"GET", OK "Content-Length: 3\r\nContent-Length: 3\r\n\r\n",
     "no: more than one Content-Length"},
    {"GET", OK "Content-Length: -1\r\n\r\n", "no: Content-Length must be one decimal number"},
    {"GET", OK "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
     "no: both Content-Length and Transfer-Encoding"},
    {"GET", OK "Transfer-Encoding: gzip\r\n\r\n", "no: the last transfer coding must be chunked"},
    {"GET", "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n",
     "no: more than one Transfer-Encoding, or one in HTTP/1.0"},
    {"GET", OK "Transfer-Encoding: chunked\r\n\r\nx\r\n", "200 k no: malformed chunk size"},
    {"GET", OK "Transfer-Encoding: chunked\r\n\r\n1\r\nabc",
     "200 k ano: a line or the head is too long"},
    {"GET", OK " folded\r\n\r\n", "no: folded header line"},
    {"GET", "HTTP/1.1 101 Switching Protocols\r\n\r\n",
     "no: another protocol, which nobody asked for"},
};

static void answers_are_read_whole_and_byte_by_byte(void **state)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(rows); i++) {
        struct slice in = slice_str(rows[i / 2].in);
        cleanup_buf struct buf out;
        struct http1_answer a;
        bool bytes = i % 2;
        buf_init(&out, 1000);
        http1_answer_init(&a);
        http1_answer_next(&a, rows[i / 2].method);
        for (; bytes && in.n > 1 && a.state != HTTP1_ANSWER_BROKEN; in = slice_skip(in, 1))
            read_all(&a, slice_of(in.p, 1), &out, false);
        if (a.state != HTTP1_ANSWER_BROKEN)
            read_all(&a, in, &out, true);
        assert_string_equal(buf_cstr(&out), rows[i / 2].want);
        http1_answer_deinit(&a);
    }
}

static void one_answer_follows_another(void **state)
{
    struct slice piece, in = SLICE_LIT(OK "A: b\r\nContent-Length: 1\r\n\r\na" OK
                                          "C: d\r\nContent-Length: 0\r\n\r\n");
    struct http1_answer a;

    http1_answer_init(&a);
    http1_answer_next(&a, "GET");
    assert_int_equal(http1_answer_parse(&a, &in, &piece), HTTP1_GOT_HEAD);
    assert_true(slice_eq_str(http_headers_get(a.headers, a.nheaders, "a"), "b"));
    assert_int_equal(http1_answer_parse(&a, &in, &piece), HTTP1_GOT_PIECE);
    assert_int_equal(http1_answer_parse(&a, &in, &piece), HTTP1_GOT_END);
    http1_answer_next(&a, "GET");
    assert_int_equal(http1_answer_parse(&a, &in, &piece), HTTP1_GOT_HEAD);
    assert_null(http_headers_get(a.headers, a.nheaders, "a").p);
    assert_int_equal(http1_answer_parse(&a, &in, &piece), HTTP1_GOT_END);
    assert_int_equal(in.n, 0);
    http1_answer_deinit(&a);
}

/* A server that never comes to its answer takes no more memory than one that does. */
static void heads_are_bounded(void **state)
{
    static const char *const endless[] = {"X: 1234567890123456789012345678901234567890\r\n",
                                          "HTTP/1.1 100 Continue\r\n\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(endless); i++) {
        struct slice in = SLICE_LIT("HTTP/1.1 100 Continue\r\n"), piece;
        struct http1_answer a;
        int r = 0, lines = 0;
        http1_answer_init(&a);
        http1_answer_next(&a, "GET");
        assert_int_equal(http1_answer_parse(&a, &in, &piece), 0);
        if (i == 1) {
            in = SLICE_LIT("\r\n");
            assert_int_equal(http1_answer_parse(&a, &in, &piece), 0);
        }
        for (; r == 0 && lines < 10000; lines++) {
            in = slice_str(endless[i]);
            r = http1_answer_parse(&a, &in, &piece);
        }
        assert_int_equal(r, ERR_MALFORMED);
        assert_true(a.fields.used < 100 * 1024);
        http1_answer_deinit(&a);
    }
}

static void chunk_extensions_are_bounded(void **state)
{
    cleanup_buf struct buf in = {.max = SIZE_MAX}, out = {.max = SIZE_MAX};
    struct http1_answer a;

    buf_append_str(&in, OK "Transfer-Encoding: chunked\r\n\r\n");
    for (int i = 0; i < 10; i++) /* The extensions of eight chunks just fit. */
        buf_printf(&in, "1;%0127d\r\nx\r\n", 0);
    http1_answer_init(&a);
    http1_answer_next(&a, "GET");
    assert_string_equal(read_all(&a, buf_slice(&in), &out, false),
                        "200 k xxxxxxxxno: too many chunk extensions");
    http1_answer_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_are_read_whole_and_byte_by_byte),
        cmocka_unit_test(one_answer_follows_another),
        cmocka_unit_test(heads_are_bounded),
        cmocka_unit_test(chunk_extensions_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
