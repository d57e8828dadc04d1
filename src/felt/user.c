#include "felt/user.h"

#include <math.h>

#include "base/base64.h"
#include "base/out_file.h"
#include "felt/perform.h"

/* Many users who start at once wait for each other in the browser. */
#define OPEN_NS       (120 * NS_PER_S)
#define SCREENSHOT_NS (10 * NS_PER_S)   /* A page that hangs gives none. */
#define NAP_NS        (100 * NS_PER_MS) /* A user who sleeps notices the end of the run this late. */

struct visit {
    struct users *all;
    struct tab tab;
    struct arena arena;
    struct rng rng;
    struct json *bound;
    uint64_t number; /* Of the iteration, from 1. */
    size_t step;
    double total_ms;
    double origin, vitals[MEASURE_VITALS]; /* Of the current document, whose start is its origin. */
};

static struct results *lock_results(struct visit *v)
{
    pthread_mutex_lock(&v->all->lock);
    return v->all->results;
}

static void unlock_results(struct visit *v)
{
    pthread_mutex_unlock(&v->all->lock);
}

static void warn(struct tab *t, const char *message)
{
    struct visit *v = container_of(t, struct visit, tab);

    problems_add(&lock_results(v)->warnings, v->step, message);
    unlock_results(v);
}

static void record_vitals(struct visit *v)
{
    struct results *r = lock_results(v);

    for (size_t i = 0; v->origin != 0 && i < MEASURE_VITALS; i++)
        series_add(&r->series[i], v->vitals[i]);
    unlock_results(v);
}

/* A document's vitals change while it is used, so they count once it has been left. */
static int read_vitals(struct visit *v, struct err *e)
{
    const int r = tab_evaluate(&v->tab, "__felt.vitals()", e);
    const double origin = json_number(v->tab.result, "origin", 0);

    if (r < 0)
        return r == ERR_UNAVAILABLE ? 0 : r;
    if (origin != v->origin)
        record_vitals(v);
    v->origin = origin;
    for (size_t i = 0; i < MEASURE_VITALS; i++)
        v->vitals[i] = json_number(v->tab.result, measure_names[i], NAN);
    return 0;
}

static int begin(struct visit *v, struct users *all, size_t index, struct err *e)
{
    const struct scenario *s = all->results->scenario;

    *v = (struct visit){all,
                        {browser_channel(all->browser, index),
                         warn,
                         now_ns() + OPEN_NS,
                         {&s->hosts, all->conf->ignored}}};
    arena_init(&v->arena, SCENARIO_ARENA_MAX);
    rng_seed_os(&v->rng);
    const int r = variables_bind(&v->arena, s->variables, s->overrides, &v->rng, &v->bound, e)
                      ?: tab_open(&v->tab, e);
    return r == ERR_DEADLINE
               ? err_say(e, r, "Chromium opens no tab; this machine may be overloaded")
               : r;
}

static void end(struct visit *v)
{
    record_vitals(v);
    v->tab.deadline_ns = now_ns() + SCREENSHOT_NS;
    tab_close(&v->tab);
    arena_deinit(&v->arena);
}

/* The scenario's check has expanded the same values in an arena of the same size. */
static const char *choose_value(struct visit *v, const struct step *step)
{
    struct json *all = NULL;

    if (!step->value)
        return "";
    const int r = variables_expand(&v->arena, v->bound, step->value, &all, NULL);
    assert(r == 0);
    const struct json *item = all->first;
    for (uint64_t skip = rng_below(&v->rng, all->n); skip; skip--)
        item = item->next;
    return (const char *)item->text.p;
}

static int nap(struct visit *v, const struct step *step, const char *value, uint64_t *ret_ns,
               struct err *e)
{
    const struct json *range = json_get(step->json, "value");
    const uint64_t min = (uint64_t)json_number(range, "min", strtod(value, NULL));
    const uint64_t max = (uint64_t)json_number(range, "max", (double)min);
    int r = 0;

    *ret_ns = (min + rng_below(&v->rng, max - min + 1)) * NS_PER_MS;
    for (const uint64_t end_ns = now_ns() + *ret_ns; r == 0 && now_ns() < end_ns;)
        r = v->all->stopping ? ERR_CANCELED : tab_idle(&v->tab, MIN(end_ns, now_ns() + NAP_NS), e);
    return r;
}

static int save_screenshot(struct visit *v, struct err *e)
{
    cleanup_free char *path = xasprintf("screenshot_%zu.png", v->step);
    struct slice text;
    size_t n = 0;
    int r = tab_screenshot(&v->tab, "png", &text, e);
    cleanup_free uint8_t *png = xmalloc(base64_decoded_max(text.n) + 1);

    if (r == 0 && base64_decode(text, png, &n) < 0)
        r = err_say(e, ERR_MALFORMED, "the screenshot is not base64");
    return r ?: out_file_write(path, slice_of(png, n), 0600, e);
}

static bool precedes_wait(const struct visit *v)
{
    const struct scenario *s = v->all->results->scenario;
    const enum step_kind next = v->step + 1 < s->n_steps ? s->steps[v->step + 1].kind : STEP_CLOSE;

    return next == STEP_WAIT || next == STEP_EXPRESSION;
}

static int play_step(struct visit *v, const struct step *step, struct err *e)
{
    const struct conf *c = v->all->conf;
    const char *value = choose_value(v, step);
    const bool sleeps = step->kind == STEP_SLEEP;
    uint64_t ns = 0;

    v->tab.deadline_ns =
        now_ns() + (step->timeout_ms ? step->timeout_ms * NS_PER_MS : c->timeout_ns);
    int r = sleeps ? nap(v, step, value, &ns, e) : perform_step(&v->tab, step, value, &ns, e);
    v->tab.deadline_ns = now_ns() + MAX(c->timeout_ns, SCREENSHOT_NS);
    /* The vitals await the first paint, and that time would be missing from a wait. */
    if (r == 0 && !precedes_wait(v))
        r = read_vitals(v, e);
    if (r == 0 && c->screenshot && v->number == 1)
        r = save_screenshot(v, e);
    const double ms = (double)ns / NS_PER_MS;
    struct results *results = lock_results(v);
    results->requests += v->tab.traffic.requests;
    if (r == 0)
        series_add(&results->series[MEASURE_STEPS + v->step], ms);
    if (r == 0 && !sleeps && v->tab.traffic.requests)
        series_add(&results_now(results)->steps, ms);
    unlock_results(v);
    v->tab.traffic.requests = 0;
    v->total_ms += sleeps ? 0 : ms;
    if (r == 0 && c->verbose)
        fprintf(stderr, "iteration %" PRIu64 ", step %zu, %s: %.0f ms\n", v->number, v->step + 1,
                step->label, ms);
    return r;
}

/* Only this thread writes the screenshot of a new error, and nobody reads it before the end. */
static void illustrate(struct visit *v, struct problem *error)
{
    struct err e = {0};
    struct slice jpeg;

    /* An error page needs a moment to appear, and a navigation that hangs would block the capture.
     */
    v->tab.deadline_ns = now_ns() + NS_PER_S;
    (void)tab_settle(&v->tab, 0, &e);
    v->tab.deadline_ns = now_ns() + SCREENSHOT_NS;
    (void)tab_call(&v->tab, &e, "Page.stopLoading", " ");
    if (tab_screenshot(&v->tab, "jpeg", &jpeg, &e) == 0)
        error->screenshot = xasprintf("%.*s", SLICE_ARG(jpeg));
}

static void record_iteration(struct visit *v, const char *failure)
{
    struct results *r = lock_results(v);
    struct problem *error = failure ? problems_add(&r->errors, v->step, failure) : NULL;

    r->iterations++;
    results_now(r)->iterations++;
    if (failure) {
        r->failures++;
        results_now(r)->failures++;
        r->step_failures[v->step]++;
    } else {
        series_add(&r->series[MEASURE_ITERATION], v->total_ms);
    }
    unlock_results(v);
    if (error)
        fprintf(stderr, "step %zu fails: %s\n", v->step + 1, error->message);
    if (error && v->all->conf->html)
        illustrate(v, error);
}

/* Returns a failure only if the browser has ended. */
static int play(struct visit *v, struct err *e)
{
    const struct scenario *s = v->all->results->scenario;
    int r = 0;

    for (size_t i = 0; r == 0 && i < s->n_steps; i++) {
        v->step = i;
        r = v->all->stopping ? ERR_CANCELED : play_step(v, &s->steps[i], e);
    }
    if (r != ERR_CANCELED && r != -EPIPE)
        record_iteration(v, r < 0 ? e->msg : NULL);
    return r == -EPIPE ? r : 0;
}

int users_check(struct users *all, struct err *e)
{
    const struct scenario *s = all->results->scenario;
    struct visit v;
    int r = begin(&v, all, 0, e);

    for (size_t i = 0; r == 0 && i < s->n_steps; i++)
        if ((r = perform_check(&v.tab, &s->steps[i], e)) == ERR_UNAVAILABLE)
            r = err_wrap(e, ERR_MALFORMED, "line %u", s->steps[i].json->line);
    end(&v);
    return r;
}

void *user_run(void *users)
{
    struct users *all = users;
    const uint64_t index = all->started++, last = all->conf->iterations ?: UINT64_MAX;

    for (uint64_t number; !all->stopping && (number = ++all->iterations_begun) <= last;) {
        struct visit v;
        struct err e = {0};
        const int r = begin(&v, all, index, &e);

        v.number = number;
        if (r < 0 || play(&v, &e) < 0) {
            lock_results(&v);
            all->failure = e;
            all->stopping = true;
            unlock_results(&v);
        }
        end(&v);
    }
    all->running--;
    return NULL;
}
