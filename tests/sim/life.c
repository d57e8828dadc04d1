/* Time, events, and the faults of a life. */
#include "life.h"

#include <stdarg.h>
#include <fcntl.h>

#include "base/file.h"

#define WEATHER_NS    (50 * NS_PER_MS)
#define CALM_NS       (40 * NS_PER_S) /* at the end, for all clients to get answers */
#define QUIET_NS      (40 * NS_PER_S) /* without clients, for leases to end and all to become equal */
#define EQUAL_NS      (2 * NS_PER_S) /* which they stay for so long */
#define PROGRESS_NEED 3              /* writes of each client meanwhile */

/* --- telling --- */

static void tell(const struct life *l, FILE *to, const char *fmt, va_list args)
{
    fprintf(to, "seed %" PRIu64 ", at %.6f s: ", l->seed, (double)l->now / 1e9);
    vfprintf(to, fmt, args);
    fputc('\n', to);
    fflush(to);
}

void life_trace(const struct life *l, const char *fmt, ...)
{
    va_list args;

    if (!l->trace)
        return;
    va_start(args, fmt);
    tell(l, stdout, fmt, args);
    va_end(args);
}

void life_fail(const struct life *l, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    tell(l, stderr, fmt, args);
    va_end(args);
    _exit(1);
}

void *grown(void *list, size_t *cap, size_t i, size_t size)
{
    size_t had = *cap;

    if (i < had)
        return list;
    *cap = MAX(2 * had, i + 64);
    list = xrealloc(list, *cap * size);
    memset((char *)list + had * size, 0, (*cap - had) * size);
    return list;
}

/* --- events: a heap --- */

static bool before(const struct event *a, const struct event *b)
{
    return a->at != b->at ? a->at < b->at : a->number < b->number;
}

static void heap_put(struct life *l, struct event *e)
{
    l->events = grown(l->events, &l->events_cap, l->nevents, sizeof *l->events);
    size_t i = l->nevents++;
    for (; i && before(e, l->events[(i - 1) / 2]); i = (i - 1) / 2)
        l->events[i] = l->events[(i - 1) / 2];
    l->events[i] = e;
}

static struct event *heap_take(struct life *l)
{
    struct event *first = l->events[0], *last = l->events[--l->nevents];

    for (size_t i = 0, child = 1;; i = child, child = 2 * i + 1) {
        if (child + 1 < l->nevents && before(l->events[child + 1], l->events[child]))
            child++;
        if (child >= l->nevents || !before(l->events[child], last)) {
            l->events[i] = last;
            return first;
        }
        l->events[i] = l->events[child];
    }
}

struct event *event_add(struct life *l, uint64_t at, void (*run)(struct life *l, struct event *e),
                        struct node *n)
{
    struct event *e = xcalloc(1, sizeof *e);

    *e = (struct event){
        .at = at, .number = ++l->numbers, .run = run, .node = n, .start = n ? n->start : 0};
    heap_put(l, e);
    return e;
}

static void run_event(struct life *l, struct event *e)
{
    struct node *n = e->node;

    l->now = MAX(l->now, e->at);
    if (n && n->up && n->start == e->start && !node_runs(n)) {
        e->at = MAX(n->paused_until, n->busy_until);
        heap_put(l, e);
        return;
    }
    if (!n)
        e->run(l, e);
    else if (n->up && n->start == e->start)
        node_do(e, e->run);
    free(e->p);
    free(e);
}

/* --- faults --- */

/* Each life has its own mixture: some are quiet, some have one plague. */
static void draw_weather(struct life *l)
{
    struct weather *w = &l->weather;

    *w = (struct weather){.drop = chance(l, 500) ? between(l, 1, 100) : 0,
                          .duplicate = chance(l, 300) ? between(l, 1, 100) : 0,
                          .delay_ms = chance(l, 500) ? between(l, 1, 100) : 1,
                          .disk_us = between(l, 100, chance(l, 500) ? 1500 : 20000),
                          .stall = chance(l, 300) ? between(l, 1, 20) : 0,
                          .crash = chance(l, 600) ? between(l, 1, 20) : 0,
                          .power_cut = chance(l, 500) ? between(l, 1, 20) : 0,
                          .blackout = chance(l, 200) ? between(l, 1, 4) : 0,
                          .fragile = chance(l, 400) ? between(l, 1, 50) : 0,
                          .stop = chance(l, 300) ? between(l, 1, 5) : 0,
                          .restart = between(l, 50, 600),
                          .pause = chance(l, 400) ? between(l, 1, 15) : 0,
                          .cut = chance(l, 600) ? between(l, 1, 40) : 0,
                          .heal = between(l, 10, 100),
                          .full = chance(l, 300) ? between(l, 1, 20) : 0,
                          .transfer = chance(l, 400) ? between(l, 1, 15) : 0,
                          .compact = chance(l, 600) ? between(l, 1, 20) : 0,
                          .sweep = chance(l, 500) ? between(l, 1, 40) : 0,
                          .change = chance(l, 400) ? between(l, 1, 80) : 0,
                          .storm = 1000 >> between(l, 0, 2),
                          .scapegoat = chance(l, 400) ? 900 : 0,
                          .changes_left = between(l, 1, chance(l, 500) ? 2 : 20),
                          .quota = chance(l, 200) ? between(l, 1, 10) : 0,
                          .think_ms = chance(l, 200) ? 60 : 300,
                          .segment_bytes = 16384u << between(l, 0, 2),
                          .copies_on_write = chance(l, 500)};
    /* Who removes members while another one is lost may be left without a majority. */
    w->replace = !w->change && chance(l, 400) ? between(l, 1, 20) : 0;
    w->stays_full = chance(l, 300);
    w->users = chance(l, 250);
    w->v2 = chance(l, 400);
    w->lag = chance(l, 600) ? between(l, 300, 1000) : 0;
    w->late_renewals = chance(l, 300);
    w->renewal_crash = chance(l, 100) ? between(l, 1, 100) : 0;
}

/* Some code runs only in clusters of a certain size, where independent draws would rarely reach it.
 * A lone voter has shortcuts for reads and leases. It takes five members to replace one while
 * another lags, and three to leave one so far behind that it needs a snapshot. */
static void fit_weather(struct life *l, size_t members)
{
    struct weather *w = &l->weather;

    if (members == 1 && chance(l, 500)) {
        w->only_learners = true;
        w->change = between(l, 20, 80);
        w->sweep = between(l, 20, 60);
        /* A learner can overtake its leader only if disks are slower than the network. */
        w->delay_ms = 1;
        w->disk_us = between(l, 5000, 20000);
    }
    if (members == 1 && chance(l, 600)) {
        w->late_renewals = true;
        w->renewal_crash = between(l, 200, 600);
    }
    if (members >= 5 && !w->change && chance(l, 700)) {
        w->replace = between(l, 10, 40);
        w->lag = 1000;
    }
    if (members >= 3 && chance(l, 450))
        w->aimed_at = chance(l, 700) ? STAGE_CUTTING : STAGE_INSTALLED;
    if (w->aimed_at == STAGE_CUTTING) {
        w->full = between(l, 10, 40);
        w->copies_on_write = false;
        w->segment_bytes = 16384;
    }
}

/* A steady life keeps what its clients do, and of the faults only a few reboots and transfers. */
static void make_steady(struct life *l)
{
    const struct weather w = l->weather;

    l->weather = (struct weather){.steady = true,
                                  .delay_ms = MIN(w.delay_ms, 2u),
                                  .disk_us = w.disk_us,
                                  .storm = 1000,
                                  .crash = w.crash % 3,
                                  .transfer = w.transfer % 3,
                                  .restart = 600,
                                  .compact = w.compact,
                                  .sweep = w.sweep,
                                  .think_ms = w.think_ms,
                                  .segment_bytes = 65536,
                                  .late_renewals = w.late_renewals,
                                  .users = w.users,
                                  .v2 = w.v2};
}

static void draw_data_path(struct life *l)
{
    struct weather *w = &l->weather;

    w->evict = chance(l, 700) ? between(l, 2, 60) : 0;
    w->read_us = chance(l, 700) ? 1000 : 20000;
    w->read_stall = chance(l, 500) ? between(l, 1, 50) : 0;
    w->sync_stall = chance(l, 600) ? between(l, 1, 60) : 0;
    w->apply_stall = chance(l, 600) ? between(l, 10, 300) : 0;
    w->change_weight = chance(l, 500) ? between(l, 20, 300) : 0;
    w->bulk_ms = chance(l, 600) ? between(l, 100, 600) : 0;
}

static void set_cut(struct life *l, size_t from, size_t to, bool cut)
{
    if (l->cut[from][to] != cut)
        l->cut_at[from][to] = l->now;
    l->cut[from][to] = cut;
}

static struct node *some_member(struct life *l)
{
    struct node *n;

    do
        n = &l->nodes[rng_below(&l->rng, NODES_MAX)];
    while (!n->member);
    return n;
}

/* One link, one direction of it, or one member from all others. */
static void cut_some(struct life *l, size_t a)
{
    size_t b = some_member(l)->place;
    unsigned way = (unsigned)rng_below(&l->rng, 5);

    life_trace(l, "cut %zu %zu, way %u", a + 1, b + 1, way);
    for (size_t i = 0; i < NODES_MAX; i++) {
        if (i == a || (way < 2 && i != b))
            continue;
        if (way != 1 && way != 3)
            set_cut(l, i, a, true);
        if (way != 4)
            set_cut(l, a, i, true);
    }
}

static void heal_all(struct life *l)
{
    for (size_t i = 0; i < NODES_MAX; i++)
        for (size_t k = 0; k < NODES_MAX; k++)
            set_cut(l, i, k, false);
}

static void black_out(struct life *l)
{
    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->nodes[i].up)
            node_crash(&l->nodes[i]);
}

static void storm(struct life *l)
{
    const struct weather *w = &l->weather;
    struct node *n = chance(l, w->scapegoat) ? &l->nodes[0] : some_member(l);

    if (chance(l, w->cut))
        cut_some(l, n->place);
    if (chance(l, w->heal))
        heal_all(l);
    if (chance(l, w->blackout))
        black_out(l);
    if (chance(l, w->power_cut))
        n->disk->calls_left = (unsigned)between(l, 1, 20);
    if (n->up && chance(l, w->crash))
        node_crash(n);
    else if (node_runs(n) && chance(l, w->stop))
        node_stop(n);
    if (node_runs(n) && chance(l, w->pause)) {
        n->paused_until = l->now + between(l, 50, 8000) * NS_PER_MS;
        life_trace(l, "%s is paused", n->name);
    }
    if (chance(l, !n->disk->full ? w->full : w->stays_full ? 0 : w->heal)) {
        n->disk->full = !n->disk->full;
        life_trace(l, "the disk of %s is %s", n->name,
                   n->disk->full ? "full" : "not full any more");
    }
    n->slowness = !w->steady && chance(l, 5) ? between(l, 1, 20) : n->slowness;
}

static void on_weather(struct life *l, struct event *e)
{
    struct node *n = some_member(l);

    if (!l->calm && chance(l, l->weather.storm))
        storm(l);
    if (!n->up && !n->lost && !n->left && (l->calm || chance(l, l->weather.restart)))
        node_start(n);
    if (l->calm) /* Until then, removed members may go on disturbing the others. */
        network_redial(l);
    operators_work(l);
    n = node_any(l);
    if (n && chance(l, 20))
        check_hash(n);
    event_add(l, l->now + WEATHER_NS, on_weather, NULL);
}

static void clear_up(struct life *l)
{
    life_trace(l, "the faults end");
    l->calm = true;
    heal_all(l);
    for (size_t i = 0; i < NODES_MAX; i++) {
        l->nodes[i].slowness = 1;
        l->nodes[i].lags_until = 0;
        l->nodes[i].disk->full = false;
        l->nodes[i].disk->calls_left = 0;
    }
}

/* --- a life --- */

static void run_until(struct life *l, uint64_t end)
{
    while (l->events[0]->at <= end)
        run_event(l, heap_take(l));
    l->now = end;
}

static void wait_for_progress(struct life *l)
{
    uint64_t end = l->now + CALM_NS;

    for (size_t i = 0; i < l->nclients; i++) {
        while (l->clients[i].done_calm < PROGRESS_NEED && l->now < end)
            run_until(l, l->now + WEATHER_NS);
        if (l->clients[i].done_calm < PROGRESS_NEED)
            life_fail(l, "no progress: client %zu had %zu writes answered in the last %llu s", i,
                      l->clients[i].done_calm, CALM_NS / NS_PER_S);
    }
}

static void wait_until_equal(struct life *l)
{
    uint64_t end = l->now + QUIET_NS;
    size_t applied = 0;

    l->quiet = true;
    for (uint64_t since = l->now; l->now < end && l->now - since < EQUAL_NS;) {
        run_until(l, l->now + WEATHER_NS);
        if (!check_equal(l, false) || applied != l->nstates || !list_empty(&l->listings))
            since = l->now;
        applied = l->nstates;
    }
}

void life_run(struct life *l, uint64_t seconds)
{
    static const size_t sizes[] = {1, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 7};

    rng_seed(&l->rng, l->seed);
    draw_weather(l);
    size_t n = sizes[rng_below(&l->rng, ARRAY_LEN(sizes))];
    fit_weather(l, n);
    if (l->seed % 4 == 0)
        make_steady(l);
    if (l->seed % 4 == 0 || l->seed % 8 == 7)
        draw_data_path(l);
    page_cache_start(l);
    list_init(&l->listings);
    if (file_make_dirs(AT_FDCWD, l->dir, 0700) < 0)
        life_fail(l, "the simulation cannot make %s", l->dir);
    for (size_t i = 0; i < NODES_MAX; i++) {
        node_init(l, i);
        l->nodes[i].member = i < n;
    }
    for (size_t i = 0; i < n; i++)
        node_start(&l->nodes[i]);
    event_add(l, WEATHER_NS, on_weather, NULL);
    clients_start(l);
    leases_start(l);
    watchers_start(l);
    users_start(l);
    v2_tree_start(l);
    full_disks_start(l);
    bulk_start(l);
    steady_start(l);
    run_until(l, seconds * NS_PER_S);
    clear_up(l);
    wait_for_progress(l);
    wait_until_equal(l);
    check_equal(l, true);
    watchers_check(l);
    bulk_check(l);
    clients_check(l);
}
