#include "fleet/update/admission.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "fleet/core/fleet_limits.h"
#include "fleet/update/release_testing.h"

#define BIT(pcr) (1u << (pcr))
#define USUAL    (BIT(0) | BIT(4) | BIT(7) | BIT(9) | BIT(11))

static struct arena arena;

static struct release named(const char *name)
{
    return release_for_test(&arena, name, NULL, NULL);
}

/* What `stead trust learn` finds on a model of machine that has booted the release. */
static struct tpm_release boot(const char *model, const char *name, uint32_t mask)
{
    const struct {
        unsigned pcr;
        const char *text;
    } log[] = {
        {0, model},
        {7, "keys"},
        {4, "Calling EFI Application from Boot Option"},
        {4, text_fmt(&arena, "image %s", name)},
        {11, ".linux"},
        {11, text_fmt(&arena, "section %s", name)},
        {4, text_fmt(&arena, "kernel %s", name)},
        {9, text_fmt(&arena, "initrd %s", name)},
        {1, "boot order"},
    };
    struct tpm_release entry = {name, .pcrs.mask = mask};

    entry.events = arena_alloc(&arena, ARRAY_LEN(log) * sizeof *entry.events);
    for (size_t i = 0; i < ARRAY_LEN(log); i++) {
        struct tpm_measurement event = {log[i].pcr, .description = ""};
        sha256(slice_str(log[i].text), event.digest);
        tpm_pcr_extend(entry.pcrs.value[event.pcr], event.digest);
        if (mask & BIT(event.pcr))
            entry.events[entry.n_events++] = event;
    }
    return entry;
}

static bool fits(const struct tpm_policy *p, const char *model, const char *name)
{
    const struct tpm_release booted = boot(model, name, TPM_POLICY_PCRS), *entry;

    return tpm_policy_match(p, NULL, &booted.pcrs, 0, &entry, &(struct err){0}) == 0;
}

static bool covers(const struct tpm_policy *p, const char *name,
                   const struct release_measurements *next, int64_t now_s)
{
    return admission_check(p, name, next, now_s) == 0;
}

static void the_next_release_fits_before_it_has_booted(void **state)
{
    static const uint32_t masks[] = {USUAL, USUAL | BIT(14), BIT(0) | BIT(4),
                                     BIT(0) | BIT(7) | BIT(11)};
    const struct release one = named("1"), two = named("2"), three = named("3");

    for (size_t i = 0; i < ARRAY_LEN(masks); i++) {
        struct tpm_release entries[] = {boot("x", "1", masks[i]), boot("y", "1", masks[i]),
                                        boot("z", "0", masks[i])};
        struct tpm_policy p = {.releases = entries, .n_releases = ARRAY_LEN(entries)};
        struct err e = {0};
        assert_false(covers(&p, "1", &two.measurements, 0));
        assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), 2);
        assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), 0);
        assert_true(fits(&p, "x", "2") && fits(&p, "y", "2") && fits(&p, "x", "1"));
        assert_false(fits(&p, "z", "2") || fits(&p, "x", "3"));
        assert_true(covers(&p, "1", &two.measurements, 0));
        assert_true(covers(&p, "2", &one.measurements, 0));
        assert_false(covers(&p, "0", &two.measurements, 0));
        assert_false(covers(&p, "unknown", &two.measurements, 0));
        assert_false(p.releases[p.n_releases - 1].pcrs.mask & BIT(TPM_PCR_VOLUME));
        /* The entry of the next release can be computed from an entry that was computed itself. */
        assert_int_equal(admission_add(&arena, &p, &two, &three, NULL, 100, &e), 2);
        assert_true(fits(&p, "y", "3"));
    }
}

static void a_release_with_another_key_gets_another_pcr_7(void **state)
{
    const struct release one = named("1"), two = named("2");
    struct tpm_release entry = boot("x", "1", USUAL);
    struct tpm_policy p = {.releases = &entry, .n_releases = 1};
    const uint8_t authority[SHA256_BYTES] = {1}, *old = entry.pcrs.value[7];
    uint8_t next[SHA256_BYTES] = {0};
    struct err e = {0};

    assert_int_equal(entry.events[1].pcr, 7);
    entry.events[1].description = "EV_EFI_VARIABLE_AUTHORITY db";
    tpm_pcr_extend(next, authority);
    assert_int_equal(admission_add(&arena, &p, &one, &two, authority, 100, &e), 1);
    assert_true(covers(&p, "1", &two.measurements, 100));
    assert_true(admission_has_boot(&p, next, two.measurements.pcr, 100));
    assert_false(admission_has_boot(&p, next, one.measurements.pcr, 100));
    assert_false(admission_has_boot(&p, old, two.measurements.pcr, 100));
    /* The way back needs a change of its own, which replaces the one that leads here. */
    assert_false(covers(&p, "2", &one.measurements, 100));
    assert_true(secure_boot_add_change(&arena, &p, next, old));
    assert_true(covers(&p, "2", &one.measurements, 100));
    assert_false(covers(&p, "1", &two.measurements, 100));
    p.releases[1].not_after_s = 99;
    assert_false(admission_has_boot(&p, next, two.measurements.pcr, 100));
    p.releases[0].events[1].digest[0]++;
    assert_int_equal(admission_add(&arena, &p, &one, &two, authority, 1, &e), ERR_CONFIG);
}

static void one_model_without_the_release_is_not_covered(void **state)
{
    struct tpm_release entries[] = {boot("x", "1", USUAL), boot("x", "2", USUAL),
                                    boot("y", "1", USUAL)};
    struct tpm_policy p = {.releases = entries, .n_releases = 2};
    const struct release two = named("2");

    assert_true(covers(&p, "1", &two.measurements, 100));
    entries[1].not_after_s = 99;
    assert_false(covers(&p, "1", &two.measurements, 100));
    p.n_releases = 3;
    assert_false(covers(&p, "1", &two.measurements, 99));
}

static void an_entry_that_has_ended_gets_no_successor_but_can_be_left(void **state)
{
    struct tpm_release entries[] = {boot("x", "1", USUAL), boot("old firmware", "1", USUAL)};
    struct tpm_policy p = {.releases = entries, .n_releases = 2};
    const struct release one = named("1"), two = named("2");
    struct err e = {0};

    entries[1].not_after_s = 99;
    assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), 1);
    assert_false(fits(&p, "old firmware", "2"));
    assert_true(covers(&p, "1", &two.measurements, 100));
    p.releases[1].name = "0";
    p.releases[0].not_after_s = 99;
    assert_true(covers(&p, "1", &two.measurements, 100));
    assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "'1' has expired"));
    p.releases[0].not_after_s = 0;
    p.releases[2].not_after_s = 99;
    assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "'2' has expired"));
}

static void a_policy_that_ignores_the_kernel_covers_every_release(void **state)
{
    struct tpm_release entry = boot("x", "1", BIT(0) | BIT(7));
    const struct tpm_policy p = {.releases = &entry, .n_releases = 1};
    const struct release two = named("2");

    assert_true(covers(&p, "1", &two.measurements, 0));
}

static void what_cannot_be_computed_is_refused(void **state)
{
    static const struct {
        const char *learned;
        uint32_t mask;
        bool without_events;
        const char *message;
    } cases[] = {
        {"0", USUAL, false, "no entry"},
        {"1", BIT(0) | BIT(7), false, "no entry"},
        {"1", USUAL | BIT(1), false, "PCR 1 or 5"},
        {"1", USUAL | BIT(2), false, "nothing into PCR 2,"},
        {"1", USUAL, true, "do not give its PCR 4"},
    };
    const struct release one = named("1"), two = named("2");

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tpm_release entry = boot("x", cases[i].learned, cases[i].mask);
        struct tpm_policy p = {.releases = &entry, .n_releases = 1};
        struct err e = {0};
        if (cases[i].without_events)
            entry.n_events = 0;
        assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), ERR_CONFIG);
        assert_non_null(strstr(e.msg, cases[i].message));
        assert_int_equal(p.n_releases, 1);
    }
}

static void learning_never_outlasts_an_end(void **state)
{
    static const struct {
        const char *model, *booted, *name;
        uint32_t chosen;
        /* The expected result before the not_after, and also afterwards unless the case has a
         * refusal. */
        int result;
        const char *refusal;
    } cases[] = {
        {"x", "1", NULL, 0, 0, "has booted"},
        {"x", "1", "new", BIT(4), 1, "has booted"},
        {"x", "1", NULL, BIT(1), 1, "has booted"},
        {"x", "2", NULL, BIT(0) | BIT(7), 1, "one of 4,9,11"},
        {"y", "1", NULL, 0, 1, "a new name"},
        {"y", "1", "1", 0, 1, "a new name"},
        {"y", "1", "new", 0, 1},
        {"x", "2", NULL, 0, 0},
        {"x", "2", NULL, BIT(4), 1},
        {"x", "3", NULL, 0, 1},
    };
    struct tpm_release entries[] = {boot("x", "1", USUAL), boot("x", "2", USUAL & ~BIT(9))};
    const struct tpm_policy p = {.releases = entries, .n_releases = 2};

    entries[0].not_after_s = 99;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct tpm_pcrs pcrs = boot(cases[i].model, cases[i].booted, TPM_POLICY_PCRS).pcrs;
        struct tpm_release early = {cases[i].name, .pcrs = pcrs};
        struct err e = {0};
        early.pcrs.mask = cases[i].chosen ?: USUAL | BIT(8);
        struct tpm_release late = early;
        assert_int_equal(admission_learn(&p, NULL, &pcrs, cases[i].chosen, &early, 99, &e),
                         cases[i].result);
        assert_int_equal(early.not_after_s, cases[i].refusal ? 99 : 0);
        assert_int_equal(admission_learn(&p, NULL, &pcrs, cases[i].chosen, &late, 100, &e),
                         cases[i].refusal ? ERR_CONFIG : cases[i].result);
        assert_non_null(strstr(e.msg, cases[i].refusal ?: ""));
    }
}

static void admitting_never_outlasts_the_end_of_a_learned_entry(void **state)
{
    struct tpm_release entries[] = {boot("x", "1", USUAL), boot("x", "2", USUAL)};
    struct tpm_policy p = {.releases = entries, .n_releases = 2};
    const struct release one = named("1"), two = named("2");
    struct err e = {0};

    entries[1].name = "learned";
    entries[1].not_after_s = 99;
    assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 100, &e), ERR_CONFIG);
    assert_int_equal(admission_add(&arena, &p, &one, &two, NULL, 99, &e), 1);
    assert_int_equal(admission_review(&p, &p.releases[2], &e), 0);
    p.releases[2].not_after_s++;
    assert_int_equal(admission_review(&p, &p.releases[2], &e), ERR_CONFIG);
}

static void grub_needs_its_initrd(void **state)
{
    struct tpm_release entry = {"grub",
                                .pcrs = {BIT(4) | BIT(8) | BIT(11), {[4] = {1}, [8] = {1}}}};
    const struct tpm_policy p = {.releases = &entry, .n_releases = 1};
    struct err e = {0};

    assert_int_equal(admission_review(&p, &entry, &e), ERR_CONFIG);
    entry.pcrs.mask |= BIT(9);
    assert_int_equal(admission_review(&p, &entry, &e), ERR_CONFIG);
    entry.pcrs.value[9][0] = 1;
    assert_int_equal(admission_review(&p, &entry, &e), 0);
}

static void a_forecast_changes_only_what_its_machine_may(void **state)
{
    static const struct {
        const char *name;
        enum role role;
        bool new_version;
        uint32_t mask;
        uint8_t image;
        int64_t now_s;
        int result;
        int64_t end_s;
    } cases[] = {
        {"linux-3", ROLE_WORKER, true, 0xb11, 0, 60, 1, 0},
        {"linux-3", ROLE_SERVER, true, 0xb11, 0, 60, 1, 0},
        {"linux-2", ROLE_WORKER, false, 0xb11, 0, 60, 1, 100},
        {"linux-1", ROLE_WORKER, true, 0xb11, 0, 40, 1, 50},
        {"linux-1", ROLE_WORKER, true, 0xb11, 0, 60, ERR_CONFIG},
        {"linux-3", ROLE_WORKER, true, 0xb11, 0, 101, ERR_PERMISSION_DENIED},
        {"linux-3", ROLE_WORKER, true, 0x011, 0, 60, ERR_CONFIG},
        {"linux-3", ROLE_WORKER, true, 0xb11, 1, 60, ERR_CONFIG},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct claim present = {
            .pcrs = {TPM_POLICY_PCRS,
                     {{7}, [4] = {2}, [8] = {2}, [9] = {2}, [11] = {cases[i].image}}},
            {0xaa}};
        const struct forecast next = {
            cases[i].name, .new_version = cases[i].new_version,
            .pcrs = {FORECAST_PCRS, {{3}, [4] = {3}, [8] = {3}, [9] = {3}}}};
        struct tpm_release entries[3] = {{"linux-1", 50, {0x10, {[4] = {1}}}},
                                         {"present", 100, present.pcrs}};
        struct tpm_policy p = {.releases = entries, .n_releases = 2};
        entries[1].pcrs.mask = cases[i].mask;
        assert_int_equal(admission_add_forecast(&p, &present, cases[i].role, &next, cases[i].now_s,
                                                &(struct err){0}),
                         cases[i].result);
        assert_int_equal(p.n_releases, 2 + (cases[i].result > 0));
        if (cases[i].result < 0)
            continue;
        assert_int_equal(entries[2].not_after_s, cases[i].end_s);
        assert_int_equal(entries[2].is_private, cases[i].role == ROLE_WORKER);
        assert_int_equal(tpm_pcrs_differing(&entries[2].pcrs, &present.pcrs), FORECAST_PCRS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_forecast_changes_only_what_its_machine_may),
        cmocka_unit_test(the_next_release_fits_before_it_has_booted),
        cmocka_unit_test(a_release_with_another_key_gets_another_pcr_7),
        cmocka_unit_test(one_model_without_the_release_is_not_covered),
        cmocka_unit_test(an_entry_that_has_ended_gets_no_successor_but_can_be_left),
        cmocka_unit_test(a_policy_that_ignores_the_kernel_covers_every_release),
        cmocka_unit_test(learning_never_outlasts_an_end),
        cmocka_unit_test(admitting_never_outlasts_the_end_of_a_learned_entry),
        cmocka_unit_test(grub_needs_its_initrd),
        cmocka_unit_test(what_cannot_be_computed_is_refused),
    };

    arena_init(&arena, ARENA_MAX);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
