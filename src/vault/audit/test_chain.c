#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "auditlog/chain.h"

#define LINES 6

static const uint8_t key_bytes[CHAIN_KEY_BYTES] = "an audit device's own chain key";
static const uint8_t other_bytes[CHAIN_KEY_BYTES] = "the key of quite another device";
#define KEY   slice_of(key_bytes, sizeof key_bytes)
#define OTHER slice_of(other_bytes, sizeof other_bytes)

struct log {
    struct buf line[LINES];
    struct chain_head head[LINES + 1];
};

static void make_line(struct buf *line, unsigned i, struct slice key, const struct chain_head *head,
                      struct chain_head *ret_next)
{
    line->n = 0;
    assert_int_equal(buf_printf(line, "{\"type\":\"request\",\"n\":%u}", i), 0);
    assert_int_equal(chain_append(line, key, head, ret_next), 0);
}

static void make_log(struct log *l, struct slice key)
{
    *l = (struct log){0};
    for (unsigned i = 0; i < LINES; i++) {
        buf_init(&l->line[i], 4096);
        make_line(&l->line[i], i, key, &l->head[i], &l->head[i + 1]);
    }
}

static void free_log(struct log *l)
{
    for (unsigned i = 0; i < LINES; i++)
        buf_deinit(&l->line[i]);
}

/* The lines of the numbers in order ("012345") as one file, checked. */
static int verify(const struct log *l, const char *order, struct slice key,
                  struct chain_report *ret)
{
    cleanup_buf struct buf all;

    buf_init(&all, 64 * 1024);
    for (; *order; order++) {
        if (*order == '?') {
            assert_int_equal(buf_append_str(&all, "{\"type\":\"request\"}\n"), 0);
            continue;
        }
        assert_int_equal(buf_append_slice(&all, buf_slice(&l->line[*order - '0'])), 0);
        assert_int_equal(buf_append_byte(&all, '\n'), 0);
    }
    FILE *f = fmemopen(all.p, all.n, "rb");
    assert_non_null(f);
    int r = audit_chain_verify(f, key, ret, NULL);
    fclose(f);
    return r;
}

static void whole_log_verifies_with_and_without_key(void **state)
{
    struct log l;

    make_log(&l, KEY);
    for (int keyed = 0; keyed < 2; keyed++) {
        struct chain_report r = {0};
        assert_int_equal(verify(&l, "012345", keyed ? KEY : SLICE_EMPTY, &r), 0);
        assert_int_equal(r.lines, LINES);
        assert_int_equal(r.chained, LINES);
        assert_int_equal(r.first_seq, 1);
        assert_int_equal(r.head.seq, LINES);
        assert_memory_equal(r.head.hash, l.head[LINES].hash, SHA256_BYTES);
    }
    free_log(&l);
}

static void tampering_by_lines_is_found(void **state)
{
    static const struct {
        const char *order;
        enum chain_fault_kind kind;
        uint64_t line;
    } cases[] = {
        {"01345", CHAIN_MISSING, 3},     {"0145", CHAIN_MISSING, 3},
        {"010345", CHAIN_MOVED, 3},      {"0112345", CHAIN_MOVED, 3},
        {"021345", CHAIN_MISSING, 2},    {"102345", CHAIN_MOVED, 2},
        {"01?2345", CHAIN_UNCHAINED, 3}, {"012345?", CHAIN_UNCHAINED, 7},
        {"543210", CHAIN_MOVED, 2},
    };
    struct log l;

    make_log(&l, KEY);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct chain_report r = {0};
        assert_int_equal(verify(&l, cases[i].order, SLICE_EMPTY, &r), 1);
        assert_int_equal(r.faults[0].kind, cases[i].kind);
        assert_int_equal(r.faults[0].line, cases[i].line);
    }
    free_log(&l);
}

static void every_changed_byte_is_found(void **state)
{
    struct log l;

    make_log(&l, KEY);
    struct buf *line = &l.line[2];
    for (size_t i = 0; i < line->n; i++) {
        for (unsigned bit = 0; bit < 8; bit++) {
            struct chain_report r = {0};
            line->p[i] ^= (uint8_t)(1u << bit);
            assert_int_equal(verify(&l, "012345", SLICE_EMPTY, &r), 1);
            line->p[i] ^= (uint8_t)(1u << bit);
        }
    }
    free_log(&l);
}

static void change_with_its_hash_is_found_at_the_next_line(void **state)
{
    struct chain_report r = {0};
    struct chain_head next;
    struct log l;

    make_log(&l, KEY);
    make_line(&l.line[2], 77, OTHER, &l.head[2], &next);
    assert_int_equal(verify(&l, "012345", SLICE_EMPTY, &r), 1);
    assert_int_equal(r.nfaults, 1);
    assert_int_equal(r.faults[0].kind, CHAIN_REPLACED);
    assert_int_equal(r.faults[0].line, 4);
    free_log(&l);
}

static void chain_made_anew_without_the_key_is_found_with_it(void **state)
{
    struct chain_report blind = {0};
    struct chain_report r = {0};
    struct log l;

    make_log(&l, OTHER);
    assert_int_equal(verify(&l, "012345", SLICE_EMPTY, &blind), 0);
    assert_int_equal(verify(&l, "012345", KEY, &r), 1);
    assert_int_equal(r.nfaults, LINES);
    assert_int_equal(r.faults[0].kind, CHAIN_FORGED);
    free_log(&l);
}

static void rotated_files_are_one_chain(void **state)
{
    struct chain_report r = {0};
    struct chain_report alone = {0};
    struct chain_report torn = {0};
    struct log l;

    make_log(&l, KEY);
    assert_int_equal(verify(&l, "012", KEY, &r), 0);
    assert_int_equal(verify(&l, "345", KEY, &r), 0);
    assert_int_equal(r.head.seq, LINES);
    assert_int_equal(verify(&l, "345", KEY, &alone), 0);
    assert_int_equal(alone.first_seq, 4);
    assert_int_equal(verify(&l, "01", KEY, &torn), 0);
    assert_int_equal(verify(&l, "345", KEY, &torn), 1);
    assert_int_equal(torn.faults[0].kind, CHAIN_MISSING);
    assert_int_equal(torn.faults[0].expected, 3);
    free_log(&l);
}

static void lines_before_the_chain_are_counted_as_unprotected(void **state)
{
    struct chain_report r = {0};
    struct log l;

    make_log(&l, KEY);
    assert_int_equal(verify(&l, "??012345", KEY, &r), 0);
    assert_int_equal(r.unchained, 2);
    assert_int_equal(r.chained, LINES);
    free_log(&l);
}

static void file_cut_inside_a_line_is_found(void **state)
{
    struct log l;

    make_log(&l, KEY);
    for (size_t n = 1; n <= l.line[0].n; n++) {
        struct chain_report r = {0};
        FILE *f = fmemopen(l.line[0].p, n, "rb");
        assert_int_equal(audit_chain_verify(f, SLICE_EMPTY, &r, NULL), 1);
        assert_int_equal(r.faults[0].kind, CHAIN_CUT);
        fclose(f);
    }
    free_log(&l);
}

static void line_tells_its_head_and_whether_it_holds(void **state)
{
    struct chain_head head;
    struct log l;

    make_log(&l, KEY);
    assert_int_equal(chain_line_head(buf_slice(&l.line[3]), &head), 0);
    assert_int_equal(head.seq, 4);
    assert_memory_equal(head.hash, l.head[4].hash, SHA256_BYTES);
    assert_true(chain_line_good(buf_slice(&l.line[3]), KEY));
    assert_true(chain_line_good(buf_slice(&l.line[3]), SLICE_EMPTY));
    assert_false(chain_line_good(buf_slice(&l.line[3]), OTHER));
    assert_int_equal(chain_line_head(SLICE_LIT("{\"a\":1}"), &head), -EINVAL);
    free_log(&l);
}

static void full_buffer_leaves_the_line_as_it_was(void **state)
{
    struct chain_head head = {0};
    struct chain_head next;

    for (size_t max = 8; max < 246; max++) { /* a chained line of it has 246 bytes */
        cleanup_buf struct buf line;
        buf_init(&line, max);
        assert_int_equal(buf_append_str(&line, "{\"a\":1}"), 0);
        assert_int_equal(chain_append(&line, KEY, &head, &next), -ENOBUFS);
        assert_true(slice_eq_str(buf_slice(&line), "{\"a\":1}"));
    }
}

static void faults_read_as_sentences(void **state)
{
    const struct chain_fault f = {CHAIN_MISSING, .line = 9, .seq = 12, .expected = 10};
    const struct chain_fault one = {CHAIN_MISSING, .line = 9, .seq = 11, .expected = 10};
    char text[256];

    assert_string_equal(chain_fault_text(&f, text, sizeof text),
                        "entries 10 to 11 are missing before line 9");
    assert_string_equal(chain_fault_text(&one, text, sizeof text),
                        "entry 10 is missing before line 9");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_log_verifies_with_and_without_key),
        cmocka_unit_test(tampering_by_lines_is_found),
        cmocka_unit_test(every_changed_byte_is_found),
        cmocka_unit_test(change_with_its_hash_is_found_at_the_next_line),
        cmocka_unit_test(chain_made_anew_without_the_key_is_found_with_it),
        cmocka_unit_test(rotated_files_are_one_chain),
        cmocka_unit_test(lines_before_the_chain_are_counted_as_unprotected),
        cmocka_unit_test(file_cut_inside_a_line_is_found),
        cmocka_unit_test(line_tells_its_head_and_whether_it_holds),
        cmocka_unit_test(full_buffer_leaves_the_line_as_it_was),
        cmocka_unit_test(faults_read_as_sentences),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
