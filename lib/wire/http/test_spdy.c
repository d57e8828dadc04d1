#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/spdy_testing.h"

#include <zlib.h>

/* Two SYN_STREAM frames in one zlib stream with the dictionary. The first opens stream 1 with the
 * headers streamtype=error and accept=text/javascript, and the second stream 3 with
 * streamtype=stdin and FLAG_FIN. */
#define OPEN_1                                                                                     \
    "\x80\x03\x00\x01\x00\x00\x00\x2d\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x78\xbb\xe3\xc6"     \
    "\xa7\xc2\x02\xe5\x0e\x70\x3a\x2b\x29\x4a\x4d\xcc\x85\x16\x25\xac\xa9\xa0\x80\x46\x29\x74"     \
    "\xf9\xd1\xdc\x02\x00\x00\x00\xff\xff"
#define OPEN_3                                                                                     \
    "\x80\x03\x00\x01\x01\x00\x00\x1a\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x02\x0a\x31\x62"     \
    "\xea\x2b\x2e\x01\xe6\x25\x00\x00\x00\x00\xff\xff"

static void frames_are_read_wherever_they_are_cut(void **state)
{
    const struct {
        struct slice in;
        const char *log;
    } cases[] = {
        {SLICE_LIT(OPEN_1 OPEN_3), "<open 1>errortext/javascript<open 3>stdin<end 3>"},
        {SLICE_LIT("\0\0\0\3\0\0\0\2hi\0\0\0\3\1\0\0\1!"), "hi!<end 3>"},
        {SLICE_LIT("\0\0\0\3\0\0\0\0\0\0\0\5\1\0\0\0"), "<end 5>"},
        {SLICE_LIT("\x80\3\0\3\0\0\0\10\0\0\0\7\0\0\0\5"), "<reset 7>"},
        /* SETTINGS and an unknown type are skipped. */
        {SLICE_LIT("\x80\3\0\4\0\0\0\4\0\0\0\0\x80\3\1\1\0\0\0\0\x80\3\0\6\0\0\0\4\x80\0\0\1"),
         "<ping 2147483649>"},
        {SLICE_LIT("\x80\2\0\6\0\0\0\4\0\0\0\1"), "<malformed 0>"}, /* version 2 */
        {SLICE_LIT("\0\0\0\0\0\0\0\1x"), "<malformed 0>"},          /* stream 0 */
        {SLICE_LIT("\x80\3\0\6\0\0\0\3\0\0\0"), "<malformed 0>"},   /* too short */
        {SLICE_LIT("\x80\3\0\1\0\0\x20\1"), "<malformed 0>"},       /* too long */
        {SLICE_LIT(OPEN_3), "<malformed 0>"},                       /* no start of a zlib stream */
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        for (size_t step = 1; step <= cases[i].in.n; step++) {
            cleanup_buf struct buf log;
            buf_init(&log, 256);
            spdy_describe(cases[i].in, step, &log);
            assert_string_equal(buf_cstr(&log), cases[i].log);
        }
}

/* Returns the event for a first SYN_STREAM with that header block. */
static enum spdy_event open_with(uint32_t id, struct slice block)
{
    uint8_t frame[256] = {0x80, 3, 0, 1};
    z_stream z = {.next_in = (uint8_t *)(uintptr_t)block.p,
                  .avail_in = (uInt)block.n,
                  .next_out = frame + 18,
                  .avail_out = sizeof frame - 18};
    struct spdy_reader r;
    struct spdy_frame f;

    assert_int_equal(deflateInit(&z, Z_DEFAULT_COMPRESSION), Z_OK);
    assert_int_equal(deflate(&z, Z_SYNC_FLUSH), Z_OK);
    struct slice in = slice_of(frame, sizeof frame - z.avail_out);
    deflateEnd(&z);
    put_be32(frame + 4, (uint32_t)in.n - SPDY_HEAD_BYTES);
    put_be32(frame + SPDY_HEAD_BYTES, id);
    spdy_reader_init(&r);
    const enum spdy_event got = spdy_read(&r, &in, &f);
    spdy_reader_deinit(&r);
    return got;
}

static void a_stream_needs_an_odd_id_and_a_proper_block(void **state)
{
    static uint8_t large[SPDY_HEADERS_MAX] = {0, 0, 0, 1};

    assert_int_equal(open_with(1, SLICE_LIT("\0\0\0\0")), SPDY_OPEN);
    assert_int_equal(open_with(2, SLICE_LIT("\0\0\0\0")), SPDY_MALFORMED);
    assert_int_equal(open_with(1, SLICE_LIT("\0\0\0\0x")), SPDY_MALFORMED);
    assert_int_equal(open_with(1, SLICE_LIT("\xff\xff\xff\xff")), SPDY_MALFORMED);
    assert_int_equal(open_with(1, SLICE_LIT("\0\0\0\1\0\0\0\1x\0\0\0\2y")), SPDY_MALFORMED);
    put_be32(large + 8, sizeof large - 13);
    assert_int_equal(open_with(1, slice_of(large, sizeof large - 1)), SPDY_OPEN);
    put_be32(large + 8, sizeof large - 12);
    assert_int_equal(open_with(1, slice_of(large, sizeof large)), SPDY_MALFORMED);
}

static void written_frames_can_be_read(void **state)
{
    cleanup_buf struct buf out, log;

    buf_init(&out, 256);
    buf_init(&log, 256);
    assert_int_equal(spdy_write_reply(&out, 1, true), 0);
    assert_int_equal(spdy_write_reply(&out, 3, false), 0);
    assert_int_equal(spdy_write_data(&out, 3, SLICE_LIT("hi"), true), 0);
    assert_int_equal(spdy_write_reset(&out, 1), 0);
    assert_int_equal(spdy_write_goaway(&out, 3, SPDY_OK), 0);
    assert_int_equal(spdy_write_settings(&out), 0);
    assert_memory_equal(out.p + out.n - 12, "\x80\3\0\4\0\0\0\4\0\0\0\0", 12);
    assert_int_equal(spdy_write_ping(&out, 2), 0);
    assert_int_equal(spdy_write_data(&out, 3, slice_of((uint8_t[200]){0}, 200), false), -ENOBUFS);
    spdy_describe(buf_slice(&out), SIZE_MAX, &log);
    assert_string_equal(buf_cstr(&log), "hi<end 3><reset 1><ping 2>");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_are_read_wherever_they_are_cut),
        cmocka_unit_test(a_stream_needs_an_odd_id_and_a_proper_block),
        cmocka_unit_test(written_frames_can_be_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
