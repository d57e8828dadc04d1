/* sim: lives of simulated etcd clusters. Each has a process of its own, so that whatever ends it is
 * told with its number. */
#include "life.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/log.h"
#include "base/map_fault.h"

#define JOBS_MAX    64
#define CPU_SECONDS 120 /* of one life, which takes about one */

struct wish {
    uint64_t seed, seeds, seconds, hours, jobs, minutes;
    bool trace, again, keep_going;
};

static const struct opt rows[] = {
    OPT_U64("seed", struct wish, seed, .arg = "N",
            .help = "the first life; without it a number of its own"),
    OPT_U64("seeds", struct wish, seeds, .def = "1", .min = 1, .max = -1, .arg = "COUNT",
            .help = "how many lives"),
    OPT_U64("hours", struct wish, hours, .arg = "H",
            .help = "as many as there is time for, instead"),
    OPT_U64("minutes", struct wish, minutes, .arg = "M", .help = "the same, shorter"),
    OPT_U64("seconds", struct wish, seconds, .def = "30", .min = 1, .max = 100000, .arg = "S",
            .help = "how long the faults of each last, in simulated time"),
    OPT_U64("jobs", struct wish, jobs, .def = "0", .max = JOBS_MAX, .arg = "N",
            .help = "lives at a time; 0: as there are processors"),
    OPT_BOOL("again", struct wish, again,
             .help = "live all twice, and fail when something went otherwise"),
    OPT_BOOL("keep-going", struct wish, keep_going, .help = "go on behind a life that failed"),
    OPT_BOOL("trace", struct wish, trace, .help = "print what happens"),
    OPT_END};

static int read_wish(struct opt_set *set, int argc, char **argv, bool *ret_help, struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof(char *));
    int nwords = 0;
    int r = opt_parse_args(set, argc, argv, false, words, &nwords, ret_help, e);

    return r == 0 && nwords ? err_set(e, ERR_USAGE, "'%s' is no flag", words[0]) : r;
}

/* --- one life --- */

struct child {
    pid_t pid;
    uint64_t seed, seconds;
};

static void dir_of(uint64_t seed, char *ret, size_t n)
{
    const char *base = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";

    snprintf(ret, n, "%s/stead-sim.%d.%" PRIu64, base, getpid(), seed);
}

_Noreturn static void live(const struct wish *w, uint64_t seed, const char *dir,
                           struct counts *counts)
{
    struct life *l = xcalloc(1, sizeof *l);
    struct rlimit files;

    getrlimit(RLIMIT_NOFILE, &files); /* who crashes closes none */
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS, CPU_SECONDS + 1});
    log_setup(w->trace ? LOG_INFO : LOG_FATAL, LOG_KV, w->trace ? STDOUT_FILENO : STDERR_FILENO);
    l->seed = seed;
    l->trace = w->trace;
    l->counts = counts;
    snprintf(l->dir, sizeof l->dir, "%s", dir);
    life_run(l, w->seconds);
    counts->sum += rng_u64(&l->rng) ^ l->numbers;
    fflush(stdout);
    _exit(0);
}

static struct child begin(const struct wish *w, uint64_t seed, struct counts *counts)
{
    struct child c = {.seed = seed, .seconds = w->seconds};
    char dir[96];

    dir_of(seed, dir, sizeof dir);
    fflush(stdout);
    c.pid = fork();
    if (c.pid == 0)
        live(w, seed, dir, counts);
    return c;
}

static void say_failed(uint64_t seed, uint64_t seconds, int status)
{
    if (WIFSIGNALED(status))
        fprintf(stderr, "seed %" PRIu64 ": ended by signal %d (%s)\n", seed, WTERMSIG(status),
                strsignal(WTERMSIG(status)));
    fprintf(stderr, "seed %" PRIu64 " failed", seed);
    fflush(stderr);
    int r = system("git -C '" SOURCE_ROOT "' log -1 --format=' at revision %h' >&2 2>/dev/null");
    if (r != 0)
        fputc('\n', stderr);
    fprintf(stderr,
            "again, step by step: ./dev sim server --seed %" PRIu64 " --seconds %" PRIu64
            " --trace\n",
            seed, seconds);
}

/* Waits for one of them. Whether its life was good. */
static bool end_one(struct child *children, size_t *n)
{
    int status;
    pid_t pid = wait(&status);
    char dir[96];

    for (size_t i = 0; i < *n; i++) {
        if (children[i].pid != pid)
            continue;
        dir_of(children[i].seed, dir, sizeof dir);
        file_remove_all(AT_FDCWD, dir);
        if (status)
            say_failed(children[i].seed, children[i].seconds, status);
        children[i] = children[--*n];
        return status == 0;
    }
    return true;
}

static void print_counts(const struct wish *w, uint64_t lives, const struct counts *c)
{
    printf("seeds %" PRIu64 " to %" PRIu64 ": %" PRIu64 " operations, %" PRIu64
           " without answer, %" PRIu64 " entries, %" PRIu64 " leaders, %" PRIu64
           " crashes, %" PRIu64 " lost writes of disks, %" PRIu64 " snapshots, %" PRIu64
           " compactions, %" PRIu64 " changes of members, %" PRIu64 " events for watchers, %" PRIu64
           " lost names of files, %" PRIu64 " renewals, %" PRIu64 " members replaced, %" PRIu64
           " rights revoked, %" PRIu64 " writes of v2, %" PRIu64 " puts refused for space, %" PRIu64
           " reads of cold pages in jobs and %" PRIu64 " on event loops, %" PRIu64
           " steady seconds\n",
           w->seed, w->seed + lives - 1, c->operations, c->unanswered, c->applied, c->elections,
           c->crashes, c->torn, c->snapshots, c->compactions, c->changes, c->watched, c->names,
           c->renewals, c->replaced, c->revoked, c->v2_writes, c->refused, c->disk_reads,
           c->loop_reads, c->steady_ms / 1000);
}

/* ret_sum: another one when anything went otherwise. */
static bool live_all(struct wish w, uint64_t *ret_sum)
{
    struct counts *counts = mmap(NULL, JOBS_MAX * sizeof *counts, PROT_READ | PROT_WRITE,
                                 MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint64_t began = clock_mono_ns(&clock_system), lives = 0;
    uint64_t time = (w.hours * 3600 + w.minutes * 60) * NS_PER_S;
    struct child children[JOBS_MAX];
    size_t n = 0;
    bool good = true;

    assert(counts != MAP_FAILED);
    while ((good || w.keep_going) &&
           (time ? clock_mono_ns(&clock_system) - began < time : lives < w.seeds)) {
        if (n == w.jobs)
            good &= end_one(children, &n);
        if (good || w.keep_going)
            children[n++] = begin(&w, w.seed + lives++, counts);
    }
    while (n)
        good &= end_one(children, &n);
    print_counts(&w, lives, counts);
    *ret_sum = counts->sum;
    return good;
}

int main(int argc, char **argv)
{
    struct wish w = {0};
    struct opt_set set;
    struct err e = {0};
    bool help = false, good = true;
    struct rng rng;

    opt_init(&set, rows, &w, NULL);
    int r = read_wish(&set, argc, argv, &help, &e);
    if (r < 0) {
        fprintf(stderr, "sim: %s\n", e.msg);
    } else if (help) {
        puts("Lives of etcd clusters in one process, each replayed from its number. It ends with "
             "the "
             "first\nbroken promise, and says which life it was.\n");
        opt_print_help(rows, stdout);
    } else {
        rng_seed_os(&rng);
        if (!w.seed)
            w.seed = 1 + (rng_u64(&rng) >> 34);
        if (!w.jobs)
            w.jobs = (uint64_t)MIN(MAX(sysconf(_SC_NPROCESSORS_ONLN), 1), JOBS_MAX);
        uint64_t sum, again;
        good = live_all(w, &sum);
        if (good && w.again) {
            good = live_all(w, &again) && sum == again;
            if (sum != again)
                fputs("sim: the same seeds were other lives\n", stderr);
        }
    }
    opt_free(&set);
    return r < 0 ? err_exit(r) : !good;
}
