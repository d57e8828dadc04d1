#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/cluster/log_entry.h"

/* Version 1 of the format: batch 2 puts "k" and deletes "d". Later releases must read it. */
static const char stored[] = "\x01\x00\x00\x00"
                             "\xc6\x3a\x16\x45"
                             "\x02\0\0\0\0\0\0\0"
                             "\xbb\0\0\0\0\0\0\0"
                             "\xaa\0\0\0\0\0\0\0"
                             "\x13\0\0\0\0\0\0\0"
                             "\x01\0\0\0\x01\0\0\0kv"
                             "\x01\0\0\0\xff\xff\xff\xff"
                             "d";

static void an_entry_has_its_documented_form(void **state)
{
    cleanup_buf struct buf changes, out;
    struct log_entry entry;
    struct change c;

    buf_init(&changes, 100);
    buf_init(&out, 100);
    assert_int_equal(batch_add(&changes, &(struct change){SLICE_LIT("k"), SLICE_LIT("v")}), 0);
    assert_int_equal(batch_add(&changes, &(struct change){SLICE_LIT("d"), .deletes = true}), 0);
    entry = log_entry_of(&(struct batch){{2, 0xbb}, 0xaa, false, buf_slice(&changes)});
    assert_int_equal(log_entry_write(&entry, &out), 0);
    assert_true(slice_eq(buf_slice(&out), SLICE_LIT(stored)));

    assert_int_equal(log_entry_read(SLICE_LIT(stored), &entry), 0);
    assert_true(log_position_eq(batch_previous(&entry.batch), (struct log_position){1, 0xaa}));
    assert_int_equal(batch_next(&entry.batch.changes, &c), 1);
    assert_true(slice_eq_str(c.key, "k") && slice_eq_str(c.value, "v") && !c.deletes);
    assert_int_equal(batch_next(&entry.batch.changes, &c), 1);
    assert_true(slice_eq_str(c.key, "d") && c.deletes);
    assert_int_equal(batch_next(&entry.batch.changes, &c), 0);
}

static void damage_and_later_versions_are_refused(void **state)
{
    uint8_t copy[sizeof stored - 1];
    struct log_entry entry;

    for (size_t n = 0; n < sizeof copy; n++)
        assert_int_equal(log_entry_read(slice_of(stored, n), &entry), ERR_DATA_DAMAGED);
    for (size_t i = LOG_ENTRY_HEADER_BYTES; i < sizeof copy; i++) {
        memcpy(copy, stored, sizeof copy);
        copy[i] ^= 1;
        assert_int_equal(log_entry_read(slice_of(copy, sizeof copy), &entry), ERR_DATA_DAMAGED);
    }
    assert_int_equal(log_entry_read(SLICE_LIT("\x02"), &entry), ERR_FORMAT);
}

static void long_changes_are_left_to_pieces(void **state)
{
    cleanup_free uint8_t *bytes = xcalloc(1, LOG_PIECE_BYTES + 1);
    struct batch b = {{1, 1}, 0, true, slice_of(bytes, LOG_PIECE_BYTES)};
    cleanup_buf struct buf out;

    assert_false(log_entry_of(&b).in_pieces);
    b.changes.n++;
    struct log_entry entry = log_entry_of(&b);
    buf_init(&out, LOG_ENTRY_HEADER_BYTES);
    assert_int_equal(log_entry_write(&entry, &out), 0);
    assert_int_equal(log_entry_read(buf_slice(&out), &entry), 0);
    assert_true(entry.in_pieces && entry.batch.replaces);
    assert_int_equal(log_entry_fill(&entry, slice_skip(b.changes, 1)), ERR_DATA_DAMAGED);
    assert_int_equal(log_entry_fill(&entry, b.changes), 0);
}

static void positions_sort_by_their_index(void **state)
{
    struct position_text low = log_position_text((struct log_position){0xf, UINT64_MAX});
    struct position_text high = log_position_text((struct log_position){0x10, 1});
    struct log_position at;

    assert_string_equal(high.text, "0000000000000010-0000000000000001");
    assert_true(strcmp(low.text, high.text) < 0);
    assert_int_equal(log_position_read(slice_str(low.text), &at), 0);
    assert_true(at.index == 0xf && at.id == UINT64_MAX);
    assert_int_equal(log_position_read(SLICE_LIT("10-1"), &at), ERR_DATA_DAMAGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_has_its_documented_form),
        cmocka_unit_test(damage_and_later_versions_are_refused),
        cmocka_unit_test(long_changes_are_left_to_pieces),
        cmocka_unit_test(positions_sort_by_their_index),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
