/* How long the file that members send each other takes, and how much memory: bench_snapshot KEYS
 * [FILE]. FILE: where to leave the file, for other programs to read. */
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/file.h"
#include "etcd/snapshot/snapshot.h"
#include "etcd/store/mvcc.h"

#define VALUE_BYTES  100
#define COMMIT_EVERY 20000u

struct bench {
    char dir[32], db_path[64], received[64];
    const char *file;
    uint64_t keys;
};

static void must(int r, const struct err *e)
{
    if (r >= 0)
        return;
    fprintf(stderr, "%s (%s)\n", e->msg, err_text(r));
    exit(1);
}

static void open_store(const struct bench *b, struct db **db, struct mvcc **m)
{
    struct db_conf conf = {.path = b->db_path, .map_bytes = 64ull << 30, .unsafe_no_fsync = true};
    struct err e = {0};

    must(db_open(&conf, db, &e), &e);
    must(mvcc_open(*db, m, &e), &e);
}

static void make_store(const struct bench *b)
{
    struct db *db;
    struct mvcc *m;
    struct arena a;
    struct err e = {0};
    char key[64], value[VALUE_BYTES] = "";

    open_store(b, &db, &m);
    arena_init(&a, 1u << 20);
    for (uint64_t i = 0; i < b->keys; i++) {
        int n =
            snprintf(key, sizeof key, "/registry/pods/%016" PRIx64, (i + 1) * 0x9e3779b97f4a7c15u);
        arena_reset(&a);
        mvcc_write_begin(m, &a);
        must(mvcc_put(m, slice_of(key, (size_t)n), slice_of(value, sizeof value), 0, NULL), &e);
        mvcc_write_end(m, NULL, NULL);
        if (i % COMMIT_EVERY && i + 1 < b->keys)
            continue;
        mvcc_set_applied(m, i + 10, 2);
        must(mvcc_flush(m), &e);
        must(db_checkpoint(db, &e), &e);
    }
    arena_deinit(&a);
    mvcc_free(m);
    db_close(db);
}

static void write_file(const struct bench *b)
{
    cleanup_close int fd = open(b->file, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct db *db;
    struct mvcc *m;
    MDB_txn *view;
    uint64_t bytes;
    struct err e = {0};

    open_store(b, &db, &m);
    must(db_view_begin(db, &view), &e);
    must(snapshot_write(db, view, 0, fd, NULL, &bytes, &e), &e);
    db_view_end(db, view);
    mvcc_free(m);
    db_close(db);
}

static void read_file(const struct bench *b)
{
    cleanup_close int fd = open(b->file, O_RDONLY | O_CLOEXEC);
    struct err e = {0};

    must(snapshot_read(fd, SLICE_EMPTY, NULL, b->received, NULL, &e), &e);
}

/* In a process of its own, whose memory the kernel then tells. */
static void measure(const char *what, void (*run)(const struct bench *b), const struct bench *b)
{
    struct rusage after;
    uint64_t began = clock_mono_ns(&clock_system);
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        run(b);
        exit(0);
    }
    if (pid < 0 || wait4(pid, &status, 0, &after) < 0 || status != 0)
        exit(1);
    printf("%-6s %6.2f s, %6.2f s of CPU time, %4ld MiB\n", what,
           (double)(clock_mono_ns(&clock_system) - began) / 1e9,
           (double)(after.ru_utime.tv_sec + after.ru_stime.tv_sec) +
               (double)(after.ru_utime.tv_usec + after.ru_stime.tv_usec) / 1e6,
           after.ru_maxrss / 1024);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    struct bench b = {.dir = "/var/tmp/bench-XXXXXX",
                      .keys = argc > 1 ? strtoull(argv[1], 0, 10) : 0};
    cleanup_free char *own = NULL;

    if (!b.keys || !mkdtemp(b.dir)) {
        fprintf(stderr, "usage: bench_snapshot KEYS [FILE]\n");
        return 2;
    }
    own = xasprintf("%s/file", b.dir);
    b.file = argc > 2 ? argv[2] : own;
    snprintf(b.db_path, sizeof b.db_path, "%s/db", b.dir);
    snprintf(b.received, sizeof b.received, "%s/received", b.dir);
    measure("make", make_store, &b);
    measure("write", write_file, &b);
    measure("read", read_file, &b);
    return file_remove_all(AT_FDCWD, b.dir) < 0;
}
