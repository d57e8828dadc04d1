/* raft_sim: lives of simulated clusters, one after the other. */
#include "raft/sim/sim.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/opt.h"

struct wish {
    uint64_t seed, seeds, units, hours;
    bool trace;
};

static const struct opt rows[] = {
    OPT_U64("seed", struct wish, seed, .arg = "N",
            .help = "the first life; without it a number of its own"),
    OPT_U64("seeds", struct wish, seeds, .def = "1", .min = 1, .max = -1, .arg = "COUNT",
            .help = "how many lives"),
    OPT_U64("hours", struct wish, hours, .arg = "H",
            .help = "as many as there is time for, instead"),
    OPT_U64("units", struct wish, units, .def = "2000", .min = 1, .max = -1,
            .help = "how long each is, in units of simulated time"),
    OPT_BOOL("trace", struct wish, trace, .help = "print all that happens"),
    OPT_END};

static int read_wish(struct opt_set *set, int argc, char **argv, bool *ret_help, struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof(char *));
    int nwords = 0;
    int r = opt_parse_args(set, argc, argv, false, words, &nwords, ret_help, e);

    return r == 0 && nwords ? err_set(e, ERR_USAGE, "'%s' is no flag", words[0]) : r;
}

static void live(struct wish w)
{
    uint64_t committed = 0, elections = 0, reads = 0, installs = 0, fetched = 0, changes = 0;
    struct sim totals;

    if (!w.seed) {
        struct rng rng;
        rng_seed_os(&rng);
        w.seed = rng_u64(&rng) >> 24;
    }
    uint64_t end_ns = clock_mono_ns(&clock_system) + w.hours * 3600 * NS_PER_S, i = 0;
    for (; w.hours ? clock_mono_ns(&clock_system) < end_ns : i < w.seeds; i++) {
        sim_run(w.seed + i, w.units, w.trace, &totals);
        committed += totals.ncommitted;
        elections += totals.elections;
        reads += totals.reads_answered;
        installs += totals.installs;
        fetched += totals.fetched;
        changes += totals.changes;
    }
    printf("seeds %" PRIu64 " to %" PRIu64 ": %" PRIu64 " entries, %" PRIu64 " leaders, %" PRIu64
           " reads, %" PRIu64 " snapshots, %" PRIu64 " entries from disk, %" PRIu64
           " changes of members\n",
           w.seed, w.seed + i - 1, committed, elections, reads, installs, fetched, changes);
}

int main(int argc, char **argv)
{
    struct wish w = {0};
    struct opt_set set;
    struct err e = {0};
    bool help = false;

    opt_init(&set, rows, &w, NULL);
    int r = read_wish(&set, argc, argv, &help, &e);
    if (r < 0) {
        fprintf(stderr, "raft_sim: %s\n", e.msg);
    } else if (help) {
        puts("Lives of clusters of the consensus core, each replayed from its number. It ends with "
             "the "
             "first\nbroken promise, and says which life it was.\n");
        opt_print_help(rows, stdout);
    } else {
        live(w);
    }
    opt_free(&set);
    return r < 0 ? err_exit(r) : 0;
}
