#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "raft/log_terms.h"

#define ENTRIES_MAX 3000

/* The same with one number an entry. */
struct model {
    uint64_t terms[ENTRIES_MAX], first, last;
};

static uint64_t model_at(const struct model *m, uint64_t index)
{
    return index < m->first || index > m->last ? 0 : m->terms[index];
}

static uint64_t model_agree(const struct model *m, uint64_t index, uint64_t term)
{
    while (index >= m->first && index <= m->last && index > 0 && m->terms[index] > term)
        index--;
    return index;
}

static void runs_say_what_single_entries_would(void **state)
{
    struct model *m = xcalloc(1, sizeof *m);
    struct log_terms t;
    struct rng rng;
    uint64_t term = 3;

    rng_seed(&rng, 4);
    m->first = m->last = 10;
    m->terms[10] = term;
    log_terms_init(&t, 10, term);
    for (int step = 0; step < 40000; step++) {
        uint64_t what = rng_below(&rng, 100),
                 i = m->first + rng_below(&rng, m->last - m->first + 1);
        if (what < 90 && m->last + 1 < ENTRIES_MAX) {
            term = MAX(term, m->terms[m->last]) + (rng_below(&rng, 8) == 0);
            m->terms[++m->last] = term;
            log_terms_append(&t, term);
        } else if (what < 97) {
            m->last = MAX(i, m->last - MIN(m->last, 40ULL));
            log_terms_cut(&t, m->last);
        } else if (what == 97) {
            m->first = MIN(i, m->first + 30);
            log_terms_begin(&t, m->first);
        }
        uint64_t index = m->first + rng_below(&rng, m->last - m->first + 4);
        index -= MIN(index, 2ULL);
        uint64_t asked = rng_below(&rng, term + 2);
        assert_int_equal(log_terms_first(&t), m->first);
        assert_int_equal(log_terms_at(&t, index), model_at(m, index));
        assert_int_equal(log_terms_agree(&t, index, asked), model_agree(m, index, asked));
        if (m->last == ENTRIES_MAX - 1) {
            m->last = m->first;
            log_terms_cut(&t, m->last);
        }
    }
    assert_true(term > 1000);
    log_terms_deinit(&t);
    free(m);
}

static void an_empty_log_agrees_with_all_at_its_begin(void **state)
{
    struct log_terms t;

    log_terms_init(&t, 0, 0);
    assert_int_equal(log_terms_at(&t, 0), 0);
    assert_int_equal(log_terms_agree(&t, 0, 7), 0);
    log_terms_append(&t, 5);
    assert_int_equal(log_terms_agree(&t, 1, 4), 0);
    log_terms_deinit(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_say_what_single_entries_would),
        cmocka_unit_test(an_empty_log_agrees_with_all_at_its_begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
