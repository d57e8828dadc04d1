#include "fleet/update/rollout.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OLD "0000000000000000000000000000000000000000000000000000000000000000"
#define NEW "1111111111111111111111111111111111111111111111111111111111111111"

static struct arena arena;

/* A machine is one of these letters, in upper case for a server. Its name is its position. */
static const struct kind {
    char letter;
    struct update_progress progress;
} kinds[] = {
    {'u', {UPDATE_UNSUPPORTED, "", "", "", ""}},
    {'i', {UPDATE_IDLE, "1", OLD, "", ""}},
    {'g', {UPDATE_FETCHING, "1", OLD, "now", ""}},
    {'s', {UPDATE_STAGED, "1", OLD, "now", ""}},
    {'a', {UPDATE_ARMED, "1", OLD, "now", ""}},
    {'t', {UPDATE_TRIAL, "2", NEW, "now", ""}},
    {'d', {UPDATE_IDLE, "2", NEW, "", ""}},
    {'f', {UPDATE_FAILED, "1", OLD, "now", "sick"}},
    {'e', {UPDATE_ELSEWHERE, "2", NEW, "", ""}},
    {'o', {UPDATE_FAILED, "1", OLD, "earlier", "sick"}},
    {'p', {UPDATE_STAGED, "1", OLD, "earlier", ""}},
};

static struct roster roster_of(const char *letters)
{
    struct roster r = {.n = strlen(letters)};

    r.machines = arena_alloc(&arena, r.n * sizeof *r.machines);
    for (size_t i = 0; i < r.n; i++) {
        r.machines[i] = (struct machine){text_fmt(&arena, "%zu", i), .known = json_obj(&arena),
                                         .role = isupper(letters[i]) ? ROLE_SERVER : ROLE_WORKER};
        for (const struct kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++)
            if (k->letter == tolower(letters[i]))
                json_set_cstr(r.machines[i].known, "update",
                              update_progress_json(&arena, &k->progress));
    }
    return r;
}

static struct rollout running(int64_t parallel, const char *turns)
{
    struct rollout r = {ROLLOUT_RUNNING,      "now", "/r",         "2",        NEW,
                        .parallel = parallel, 600,   .reason = "", .skip = "", .signer = ""};

    for (; *turns; turns++)
        r.turns[r.n_turns++] = text_copy(&arena, slice_of(turns, 1));
    return r;
}

static void turns_follow_the_machines_progress(void **state)
{
    static const struct {
        const char *machines;
        int64_t parallel;
        const char *before, *after;
        enum rollout_state state;
    } cases[] = {
        {"sSSS", 3, "", "1", ROLLOUT_RUNNING}, /* Servers come first, and one at a time. */
        {"sASS", 3, "1", "1", ROLLOUT_RUNNING},
        {"sTSS", 3, "1", "1", ROLLOUT_RUNNING},
        {"sDSS", 3, "1", "2", ROLLOUT_RUNNING},
        {"sDDG", 3, "", "", ROLLOUT_RUNNING},
        {"sDDI", 3, "", "", ROLLOUT_RUNNING},
        {"sDDU", 3, "", "0", ROLLOUT_RUNNING},
        {"Dsgss", 2, "", "13", ROLLOUT_RUNNING},
        {"Ddgts", 2, "13", "34", ROLLOUT_RUNNING},
        {"Dss", 1, "2", "2", ROLLOUT_RUNNING},
        {"Dfs", 2, "1", "", ROLLOUT_STOPPED},
        {"Dfts", 2, "12", "2", ROLLOUT_STOPPED},
        {"Ds", 1, "7", "", ROLLOUT_STOPPED}, /* The machine that had the turn was removed. */
        {"Dops", 1, "", "3", ROLLOUT_RUNNING},
        {"Dde", 1, "", "", ROLLOUT_RUNNING},
        {"Ddu", 1, "1", "", ROLLOUT_DONE},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct roster roster = roster_of(cases[i].machines);
        struct rollout r = running(cases[i].parallel, cases[i].before);
        const char *turns = "";
        for (const struct machine *m; (m = rollout_advance(&arena, &r, &roster));)
            r.turns[r.n_turns++] = m->name;
        for (size_t k = 0; k < r.n_turns; k++)
            turns = text_join(&arena, turns, "", r.turns[k]);
        if (strcmp(turns, cases[i].after) != 0 || r.state != cases[i].state ||
            !*r.reason != (r.state != ROLLOUT_STOPPED))
            fail_msg("%s: turns '%s', %s", cases[i].machines, turns, rollout_state_names[r.state]);
    }
}

static void a_stopped_rollout_gives_no_turn(void **state)
{
    const struct roster roster = roster_of("Dsa");
    struct rollout r = running(2, "2");

    assert_true(rollout_has_turn(&r, "2"));
    r.state = ROLLOUT_STOPPED;
    assert_null(rollout_advance(&arena, &r, &roster));
    assert_false(rollout_has_turn(&r, "2"));
}

static void skipped_machines_get_no_turn_and_hold_up_nobody(void **state)
{
    const struct roster roster = roster_of("DIsdddddddds");
    struct rollout r = running(1, "");

    r.skip = "1,2";
    assert_ptr_equal(rollout_advance(&arena, &r, &roster), &roster.machines[11]);
    r.skip = "2,11,1";
    assert_null(rollout_advance(&arena, &r, &roster));
    assert_int_equal(r.state, ROLLOUT_DONE);
}

static void the_settings_keep_a_rollout(void **state)
{
    struct settings s = {.known = json_obj(&arena)};
    struct rollout r = running(2, "13"), again;
    struct err e = {0};

    assert_int_equal(rollout_read(&arena, &s, &again, &e), 0);
    assert_int_equal(again.state, ROLLOUT_NONE);
    r.measurements.pcr[31] = 7;
    assert_true(rollout_write(&arena, &r, &s));
    json_set_cstr(json_get(s.known, "update"), "newer", json_i64(&arena, 1));
    assert_int_equal(rollout_read(&arena, &s, &again, &e), 0);
    assert_false(rollout_write(&arena, &again, &s));
    assert_true(rollout_has_turn(&again, "3") && again.measurements.pcr[31] == 7);
    json_set_cstr(json_get(s.known, "update"), "state", json_cstr(&arena, "paused"));
    assert_int_equal(rollout_read(&arena, &s, &again, &e), ERR_MALFORMED);
}

static void a_machines_words_are_short_and_printable(void **state)
{
    const struct json *sent = text_object(&arena, "phase", "failed", "release", "a\033[2Jb",
                                          "reason", text_fmt(&arena, "%5000s", "x"), NULL);
    const struct update_progress p = update_progress_read(&arena, sent);

    assert_string_equal(p.release, "a?[2Jb");
    assert_int_equal(strlen(p.reason), ROLLOUT_REASON_MAX);
}

static void a_rollout_waits_for_a_machine_with_an_unknown_phase(void **state)
{
    const struct roster roster = roster_of("Dd");

    json_set_cstr(json_get(roster.machines[1].known, "update"), "phase", json_cstr(&arena, "new"));
    for (size_t turns = 0; turns < 2; turns++) {
        struct rollout r = running(1, turns ? "1" : "");
        assert_null(rollout_advance(&arena, &r, &roster));
        assert_int_equal(r.state, ROLLOUT_RUNNING);
        assert_int_equal(r.n_turns, turns);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(turns_follow_the_machines_progress),
        cmocka_unit_test(a_stopped_rollout_gives_no_turn),
        cmocka_unit_test(skipped_machines_get_no_turn_and_hold_up_nobody),
        cmocka_unit_test(the_settings_keep_a_rollout),
        cmocka_unit_test(a_machines_words_are_short_and_printable),
        cmocka_unit_test(a_rollout_waits_for_a_machine_with_an_unknown_phase),
    };

    arena_init(&arena, ARENA_MAX);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
