#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/websocket.h"

#define NO_MASK "\0\0\0\0"

/* The example of RFC 6455, section 1.3. */
static void a_handshake_needs_all_its_fields(void **state)
{
    const struct http_request good = {
        .method = SLICE_LIT("GET"),
        .version = 11,
        .headers = {{SLICE_LIT("Connection"), SLICE_LIT("keep-alive, Upgrade")},
                    {SLICE_LIT("Sec-WebSocket-Key"), SLICE_LIT("dGhlIHNhbXBsZSBub25jZQ==")},
                    {SLICE_LIT("Sec-WebSocket-Version"), SLICE_LIT("13")},
                    {SLICE_LIT("Upgrade"), SLICE_LIT("WebSocket")}},
        .nheaders = 4};
    char accept[WEBSOCKET_ACCEPT_CHARS];

    assert_true(websocket_asked(&good));
    assert_int_equal(websocket_accept(&good, accept), 0);
    assert_memory_equal(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", sizeof accept);
    for (size_t i = 0; i < 5; i++) {
        struct http_request bad = good;
        if (i < 3)
            bad.headers[i].value.n--;
        else if (i == 3)
            bad.method = SLICE_LIT("POST");
        else
            bad.version = 20;
        assert_int_equal(websocket_accept(&bad, accept), -EINVAL);
    }
}

static void heads_are_as_short_as_can_be(void **state)
{
    uint8_t head[WEBSOCKET_HEAD_MAX];

    assert_int_equal(websocket_head(head, WEBSOCKET_TEXT, true, 125), 2);
    assert_memory_equal(head, "\x81\x7d", 2);
    assert_int_equal(websocket_head(head, WEBSOCKET_TEXT, false, 126), 4);
    assert_memory_equal(head, "\x01\x7e\x00\x7e", 4);
    assert_int_equal(websocket_head(head, WEBSOCKET_TEXT, true, 65535), 4);
    assert_int_equal(websocket_head(head, WEBSOCKET_CONTINUATION, true, 65536), 10);
    assert_memory_equal(head, "\x80\x7f\0\0\0\0\0\x01\0\0", 10);
}

static void assert_read(struct slice in, size_t step, const char *want)
{
    static const char *const names[] = {"", "message", "ping", "close", "malformed", "too big"};
    enum websocket_read got = WEBSOCKET_READ_MORE;
    struct websocket_reader r;
    cleanup_buf struct buf told;

    buf_init(&told, 256);
    websocket_reader_init(&r, 8);
    while (in.n && got <= WEBSOCKET_READ_PING) {
        struct slice piece = slice_of(in.p, MIN(in.n, step)), payload;
        size_t n = piece.n;
        got = websocket_read(&r, &piece, &payload);
        in = slice_skip(in, n - piece.n);
        buf_append_str(&told, names[got]);
        if (got == WEBSOCKET_READ_MESSAGE || got == WEBSOCKET_READ_PING)
            buf_printf(&told, "(%.*s)", (int)payload.n, payload.n ? (const char *)payload.p : "");
    }
    assert_string_equal(buf_cstr(&told), want);
    websocket_reader_deinit(&r);
}

static void frames_are_read_however_they_are_cut(void **state)
{
    const struct {
        struct slice in;
        const char *told;
    } rows[] = {
        {SLICE_LIT("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"), "message(Hello)"}, /* 5.7 */
        {SLICE_LIT("\x81\x80" NO_MASK "\x82\x81" NO_MASK "x"), "message()message(x)"},
        {SLICE_LIT("\x01\x81" NO_MASK "x\x89\x81" NO_MASK "p\x80\x81" NO_MASK "y"),
         "ping(p)message(xy)"},
        {SLICE_LIT("\x81\xfe\0\x01" NO_MASK "x"), "message(x)"},
        {SLICE_LIT("\x81\xff\0\0\0\0\0\0\0\x01" NO_MASK "x"), "message(x)"},
        {SLICE_LIT("\x8a\x80" NO_MASK "\x88\x82" NO_MASK "\x03\xe8"), "close"},
        {SLICE_LIT("\x81\x88" NO_MASK "12345678"), "message(12345678)"},
        {SLICE_LIT("\x01\x88" NO_MASK "12345678\x80\x81" NO_MASK), "too big"},
        {SLICE_LIT("\x81\xff\xff\xff\xff\xff\xff\xff\xff\xff" NO_MASK), "too big"},
        {SLICE_LIT("\x81\x01x"), "malformed"},                   /* not masked */
        {SLICE_LIT("\xc1\x80"), "malformed"},                    /* an extension's bit */
        {SLICE_LIT("\x83\x80"), "malformed"},                    /* no such opcode */
        {SLICE_LIT("\x80\x80"), "malformed"},                    /* continues nothing */
        {SLICE_LIT("\x01\x80" NO_MASK "\x81\x80"), "malformed"}, /* within another */
        {SLICE_LIT("\x09\x80"), "malformed"},                    /* control in fragments */
        {SLICE_LIT("\x89\xfe"), "malformed"},                    /* control too long */
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        for (size_t step = 1; step <= rows[i].in.n; step++)
            assert_read(rows[i].in, step, rows[i].told);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_handshake_needs_all_its_fields),
        cmocka_unit_test(heads_are_as_short_as_can_be),
        cmocka_unit_test(frames_are_read_however_they_are_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
