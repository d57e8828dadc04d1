#include "etcdctl/check_load.h"

#include "base/clock.h"

#include <math.h>

#define SLOWEST_S   0.5
#define STDDEV_S    0.1
#define METRICS_MAX (16u * 1024 * 1024) /* bytes of a server's /metrics */

/*
 * check perf: a steady rate of puts for a minute, up to a number of them in flight at once over one
 * connection; then throughput, slowest request and deviation against upstream's bounds.
 */

static const struct opt perf_rows[] = {
    OPT_STR("load", struct check_flags, load, .def = "s", .arg = "s|m|l|xl",
            .help = "workload: s(mall) 150/s, m(edium) 1000/s, l(arge) 8000/s, xl(arge) 15000/s"),
    OPT_STR("prefix", struct check_flags, prefix, .def = "/etcdctl-check-perf/",
            .help = "the prefix for writing the performance check's keys"),
    OPT_BOOL("auto-compact", struct check_flags, auto_compact,
             .help = "compact storage with last revision after test is finished"),
    OPT_BOOL("auto-defrag", struct check_flags, auto_defrag,
             .help = "defragment storage after test is finished"),
    OPT_DURATION("duration", struct check_flags, duration_ns, .def = "60s", .min = 1000000000,
                 .max = 3600000000000, .help = "how long to write"),
    OPT_END};

static const struct load {
    const char *name, *alias;
    unsigned rate;      /* puts a second */
    unsigned in_flight; /* at most */
    size_t pairs;       /* of check datascale, which has no rate */
} loads[] = {{"s", "small", 150, 50, 10000},
             {"m", "medium", 1000, 200, 100000},
             {"l", "large", 8000, 500, 1000000},
             {"xl", "xLarge", 15000, 1000, 3000000}};

/* A line a second while it runs, when somebody looks on. */
static void progress(uint64_t elapsed_ns, uint64_t duration_ns, uint64_t *shown_s)
{
    uint64_t s = elapsed_ns / NS_PER_S, of = duration_ns / NS_PER_S;

    if (s == *shown_s || !isatty(STDERR_FILENO))
        return;
    *shown_s = s;
    fprintf(stderr, "\r %" PRIu64 " / %" PRIu64 " s", s, of);
}

/* Puts are due at even distances; one that could not start in time (too many in flight) starts as
 * soon as it can, but a backlog is not made up for, as with upstream's limiter. */
static double run_puts(struct check_load *l, const struct load *load, uint64_t duration_ns)
{
    uint64_t start = clock_mono_ns(&clock_system), end = start + duration_ns,
             step = NS_PER_S / load->rate;
    uint64_t due = start, shown_s = 0;
    bool connected = true;

    for (uint64_t now = start; connected && (now < end || l->in_flight > 0);
         now = clock_mono_ns(&clock_system)) {
        while (connected && now < end && now >= due && l->in_flight < load->in_flight) {
            connected = check_load_put(l);
            due = now > due + NS_PER_S ? now : due + step;
        }
        bool full = l->in_flight >= load->in_flight || now >= end;
        connected = connected && check_load_wait(l, full ? UINT64_MAX : due > now ? due - now : 0);
        progress(now - start, duration_ns, &shown_s);
    }
    if (isatty(STDERR_FILENO))
        fputc('\n', stderr);
    return (double)(clock_mono_ns(&clock_system) - start) / (double)NS_PER_S;
}

static bool report(const struct check_load *l, const struct load *load, double seconds)
{
    double rate = (double)(l->stats.n - MIN(l->errors, l->stats.n)) / seconds;
    double stddev = perf_stats_stddev(&l->stats);
    bool ok = l->errors == 0;

    if (l->errors)
        printf("FAIL: too many errors\nFAIL: ERROR(%s) -> %zu\n", l->first_error, l->errors);
    if (rate / load->rate <= 0.9) {
        printf("FAIL: Throughput too low: %d writes/s\n", (int)rate + 1);
        ok = false;
    } else {
        printf("PASS: Throughput is %d writes/s\n", (int)rate + 1);
    }
    if (l->stats.slowest_s > SLOWEST_S) {
        printf("Slowest request took too long: %fs\n", l->stats.slowest_s);
        ok = false;
    } else {
        printf("PASS: Slowest request took %fs\n", l->stats.slowest_s);
    }
    if (stddev > STDDEV_S) {
        printf("Stddev too high: %fs\n", stddev);
        ok = false;
    } else {
        printf("PASS: Stddev is %fs\n", stddev);
    }
    puts(ok ? "PASS" : "FAIL");
    return ok;
}

static const struct load *find_load(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(loads); i++)
        if (strcmp(name, loads[i].name) == 0 || strcmp(name, loads[i].alias) == 0)
            return &loads[i];
    return NULL;
}

static int run_perf(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct check_flags *f = (const void *)flags;
    const struct load *load = find_load(f->load);
    struct check_load l = {.key_padding = 200, .value_bytes = 1024};

    if (!load)
        return ctl_error(CTL_BAD_FEATURE, "unknown load option %s", f->load);
    int code = check_load_begin(&l, ctl, f->prefix);
    if (code != CTL_OK)
        return code;
    double seconds = run_puts(&l, load, f->duration_ns);
    code = check_load_end(ctl, f);
    if (code != CTL_OK)
        return code;
    return report(&l, load, seconds) ? CTL_OK : CTL_ERROR;
}

/*
 * check datascale: how much memory the first endpoint takes for a number of pairs of 1 KiB.
 */

static const struct opt datascale_rows[] = {
    OPT_STR("load", struct check_flags, load, .def = "s", .arg = "s|m|l|xl",
            .help = "workload: s(mall) 10,000 pairs, m(edium) 100,000, l(arge) 1,000,000, "
                    "xl(arge) 3,000,000"),
    OPT_STR("prefix", struct check_flags, prefix, .def = "/etcdctl-check-datascale/",
            .help = "the prefix for writing the datascale check's keys"),
    OPT_BOOL("auto-compact", struct check_flags, auto_compact,
             .help = "compact storage with last revision after test is finished"),
    OPT_BOOL("auto-defrag", struct check_flags, auto_defrag,
             .help = "defragment storage after test is finished"),
    OPT_END};

/* What the server says of itself; not a number: it does not. */
static double resident_bytes(const struct ctl *ctl)
{
    static const char name[] = "\nprocess_resident_memory_bytes ";
    cleanup_buf struct buf page;
    struct err e;

    buf_init(&page, METRICS_MAX);
    if (ctl_http_get(ctl, "/metrics", &page, &e) < 0) {
        fprintf(stderr, "warning: %s\n", e.msg);
        return NAN;
    }
    const char *text = buf_cstr(&page), *at = text ? strstr(text, name) : NULL;
    return at ? strtod(at + sizeof name - 1, NULL) : NAN;
}

static void put_pairs(struct check_load *l, const struct load *load)
{
    bool connected = true;

    while (connected && (l->started < load->pairs || l->in_flight > 0)) {
        while (connected && l->started < load->pairs && l->in_flight < load->in_flight)
            connected = check_load_put(l);
        connected = connected && check_load_wait(l, UINT64_MAX);
    }
}

static int run_datascale(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct check_flags *f = (const void *)flags;
    const struct load *load = find_load(f->load);
    struct check_load l = {.key_padding = 496, .value_bytes = 512};

    if (!load)
        return ctl_error(CTL_BAD_FEATURE, "unknown load option %s", f->load);
    int code = check_load_begin(&l, ctl, f->prefix);
    if (code != CTL_OK)
        return code;
    double before = resident_bytes(ctl);
    if (isnan(before)) {
        puts("FAIL: Could not read process_resident_memory_bytes before the put operations.");
        return CTL_ERROR;
    }
    printf(
        "Start data scale check for work load [%zu key-value pairs, 1024 bytes per key-value, %u "
        "concurrent clients].\n",
        load->pairs, load->in_flight);
    fflush(stdout);
    put_pairs(&l, load);
    double after = resident_bytes(ctl);
    code = check_load_end(ctl, f);
    if (code != CTL_OK)
        return code;
    if (isnan(after)) {
        puts("FAIL: Could not read process_resident_memory_bytes after the put operations.");
        return CTL_ERROR;
    }
    if (l.errors) {
        printf("FAIL: too many errors\nFAIL: ERROR(%s) -> %zu\n", l.first_error, l.errors);
        return CTL_ERROR;
    }
    printf("PASS: Approximate system memory used : %.2f MB.\n", (after - before) / (1024 * 1024));
    return CTL_OK;
}

const struct command commands_check[] = {
    {"check perf", "", "Check the performance of the etcd cluster",
     "$ etcdctl check perf --load m\n"
     "Writes at a steady rate for a minute, with many puts in flight over one connection, and "
     "deletes the keys afterwards.\n",
     perf_rows, sizeof(struct check_flags), run_perf},
    {"check datascale", "",
     "Check the memory usage of holding data for different workloads on a given server endpoint.",
     "$ etcdctl check datascale --load m\n"
     "Writes many pairs to the first endpoint, reads its memory from /metrics before and after, "
     "and deletes the keys afterwards.\n",
     datascale_rows, sizeof(struct check_flags), run_datascale},
    {.name = NULL}};
