#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vulcand/proxy/codec/forward.h"
#include "vulcand/proxy/codec/h1_codec.h"

#define OK      "HTTP/1.1 200 OK\r\n"
#define CHUNKED "Transfer-Encoding: chunked\r\n\r\n"

/* Passes a response on, showing the decoder step more bytes at a time. */
static int relay(struct slice in, size_t step, bool answers_head, bool is_http10,
                 struct buffer *out)
{
    struct h1_decoder d = {.reads_response = true, .answers_head = answers_head, .head_max = 100};
    struct h1_encoder e = {
        .answers_head = answers_head, .peer_is_http10 = is_http10, .keep_alive = true};
    struct slice shown = slice_of(in.p, 0);
    struct http_refusal no;
    struct part part, sent;

    for (;;) {
        int r = h1_decode(&d, &shown, &part, &no);
        size_t left = (size_t)(in.p + in.n - shown.p) - shown.n;

        if (r < 0)
            return no.status;
        if (r == PART_NONE && left == 0)
            return 0;
        if (r == PART_NONE) {
            shown.n += MIN(step, left);
            continue;
        }
        if (r == PART_HEAD)
            forward_response(&part.head, SLICE_EMPTY, SLICE_EMPTY, &sent.head);
        assert_int_equal(h1_encode(&e, r, r == PART_HEAD ? &sent : &part, out), 0);
        if (r == PART_HEAD)
            head_free(&sent.head);
        head_free(&part.head);
    }
}

static void responses_are_framed_anew_however_they_arrive(void **state)
{
    static const struct {
        const char *in, *out;
        bool answers_head, is_http10;
        int refusal;
    } cases[] = {
        {OK "content-length: 02\r\nKeep-Alive: 5\r\n\r\nab", OK "Content-Length: 2\r\n\r\nab"},
        {"HTTP/1.0 200\r\n\r\na", OK CHUNKED "1\r\na\r\n"},
        {OK CHUNKED "01;x \r\na\r\n0\r\nA: b\r\nDate: c\r\n\r\n",
         OK CHUNKED "1\r\na\r\n0\r\nA: b\r\n\r\n"},
        {OK CHUNKED "1\r\na\r\n0\r\n\r\n", OK "Connection: close\r\n\r\na", .is_http10 = true},
        {OK "Content-Length: 9\r\n\r\n", OK "Content-Length: 9\r\n\r\n", .answers_head = true},
        {OK CHUNKED, OK "\r\n", .answers_head = true},
        {"HTTP/1.1 204 N\r\nContent-Length: 9\r\n\r\n", "HTTP/1.1 204 N\r\n\r\n"},
        {"HTTP/1.1 103 E\r\n\r\n" OK "Content-Length: 0\r\n\r\n",
         OK "Content-Length: 0\r\nConnection: keep-alive\r\n\r\n", .is_http10 = true},
        {OK "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", "", .refusal = 400},
        {"HTTP/1.1 200 a\rb\r\n\r\n", "", .refusal = 400},
        {OK "A: b\n\n", "", .refusal = 400},
        {OK "A: " OK OK OK OK OK OK, "", .refusal = 431},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        for (size_t step = 1; step < 200; step += 6) {
            struct buffer out = {0};

            assert_int_equal(relay(slice_str(cases[i].in), step, cases[i].answers_head,
                                   cases[i].is_http10, &out),
                             cases[i].refusal);
            buffer_append(&out, slice_of("", 1));
            assert_string_equal((const char *)buffer_slice(&out).p, cases[i].out);
            buffer_free(&out);
        }
    }
    assert_int_equal(buffer_total_bytes(), 0);
}

static void a_body_is_held_to_its_length(void **state)
{
    struct part part = {.head = {.status = 200, .length = 2, .has_body = true},
                        .data = SLICE_LIT("abc")};
    struct h1_encoder e = {0};
    struct buffer out = {0};

    assert_int_equal(h1_encode(&e, PART_HEAD, &part, &out), 0);
    size_t before = buffer_len(&out);

    assert_true(h1_encode(&e, PART_DATA, &part, &out) < 0);
    assert_true(h1_encode(&e, PART_END, &part, &out) < 0);
    assert_int_equal(buffer_len(&out), before);
    buffer_free(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(responses_are_framed_anew_however_they_arrive),
        cmocka_unit_test(a_body_is_held_to_its_length),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
