#include "fleet/trust/ledger.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "fleet/core/fleet_limits.h"

#define ID "w.0123456789ab"

static struct arena a;

static int add(struct ledger *l, const char *text)
{
    struct json *entry = NULL;

    assert_int_equal(json_parse_object(&a, slice_str(text), &entry, NULL), 0);
    return ledger_read(l, ledger_next_line(l, entry, 100 + l->n), INT64_MAX, NULL);
}

static void begin(struct ledger *l, const char *id)
{
    ledger_init(l, &a);
    assert_int_equal(add(l, "{\"kind\":\"fleet\",\"id\":\"f\"}"), 0);
    assert_int_equal(add(l, text_fmt(&a, "{\"kind\":\"join\",\"machine\":\"%s\"}", id)), 0);
}

static void each_changed_byte_before_the_last_line_breaks_the_chain(void **state)
{
    cleanup_ledger struct ledger l;

    begin(&l, ID);
    const size_t covered = l.text.n;
    assert_int_equal(add(&l, "{\"kind\":\"of a later release\"}"), 0);
    for (size_t i = 0; i < covered; i++) {
        cleanup_ledger struct ledger other;
        ledger_init(&other, &a);
        l.text.p[i] ^= 1;
        assert_int_equal(ledger_read(&other, buf_slice(&l.text), INT64_MAX, NULL), ERR_NOT_TRUSTED);
        l.text.p[i] ^= 1;
    }
}

static void entries_that_cannot_stand_are_refused(void **state)
{
    static const char *const entries[] = {
        ("{\"kind\":\"join\",\"machine\":\"" ID "\",\"role\":\"server\"}"),
        "{\"kind\":\"join\",\"machine\":\"../w.0123456789ab\"}",
        "{\"kind\":\"join\",\"machine\":\"w.0123456789ab/..\"}",
        "{\"kind\":\"removal\",\"machine\":\"x.0123456789ab\"}",
        "{\"kind\":\"policy\",\"file\":\"../000000000001.0123456789ab.json\"}",
        "{\"kind\":\"policy\",\"file\":\"000000000001.0123456789ab.0123456789ab/x.json\"}",
    };
    cleanup_ledger struct ledger l;

    begin(&l, ID);
    for (size_t i = 0; i < ARRAY_LEN(entries); i++)
        assert_int_equal(add(&l, entries[i]), ERR_NOT_TRUSTED);
    assert_true(l.n == 2 && !ledger_find(&l, ID)->is_server);
}

static void a_key_stays_and_an_extent_only_rises(void **state)
{
    cleanup_ledger struct ledger l, part;

    begin(&l, ID);
    assert_int_equal(add(&l, "{\"kind\":\"key\",\"machine\":\"" ID "\",\"key\":\"first\"}"), 0);
    assert_int_equal(add(&l, "{\"kind\":\"key\",\"machine\":\"" ID "\",\"key\":\"other\"}"), 0);
    assert_int_equal(add(&l, "{\"kind\":\"removal\",\"machine\":\"" ID "\",\"rkt_end\":9}"), 0);
    assert_int_equal(
        add(&l, "{\"kind\":\"checkpoint\",\"machine\":\"" ID "\",\"rkt_start\":2,\"rkt_end\":5}"),
        0);
    const struct ledger_log *log = ledger_find(&l, ID);
    assert_string_equal(log->key, "first");
    assert_true(log->ended_seq == 5 && log->extent.start[LOG_OF_RKT] == 2);
    assert_int_equal(log->extent.end[LOG_OF_RKT], 9);
    ledger_init(&part, &a);
    assert_int_equal(ledger_read(&part, buf_slice(&l.text), 4, NULL), 0);
    assert_int_equal(ledger_find(&part, ID)->ended_seq, 0);
}

static void a_machine_gets_a_new_id_when_its_log_has_ended(void **state)
{
    /* The first ID is that of release 0.4: printf 'key ek' | sha256sum */
    const char *first = "w.f51842fa175f";
    cleanup_ledger struct ledger l;

    begin(&l, first);
    assert_string_equal(ledger_id(&l, &a, "w", "key", "ek"), first);
    assert_int_equal(add(&l, text_fmt(&a, "{\"kind\":\"removal\",\"machine\":\"%s\"}", first)), 0);
    const char *second = ledger_id(&l, &a, "w", "key", "ek");
    assert_true(ledger_is_id(second) && strcmp(second, first) != 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_changed_byte_before_the_last_line_breaks_the_chain),
        cmocka_unit_test(entries_that_cannot_stand_are_refused),
        cmocka_unit_test(a_key_stays_and_an_extent_only_rises),
        cmocka_unit_test(a_machine_gets_a_new_id_when_its_log_has_ended),
    };

    arena_init(&a, ARENA_MAX);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&a);
    return failed;
}
