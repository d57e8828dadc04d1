#include "etcd/snapshot/upstream_file.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define SUM_BYTES    32u
#define SECTOR       512u       /* every page is a multiple */
#define FORGET_BYTES (8u << 20) /* read between two times of giving the file's pages back */

/* --- the file --- */

void upstream_note_read(struct upstream *u, size_t n)
{
    u->read += n;
    if (u->read < FORGET_BYTES)
        return;
    madvise(u->map, u->map_bytes, MADV_DONTNEED);
    u->read = 0;
}

int upstream_compare_sums(const char *path, const uint8_t *stored, const uint8_t *computed,
                          struct err *e)
{
    if (memcmp(stored, computed, SUM_BYTES) == 0)
        return 0;
    return err_set(
        e, ERR_DATA_DAMAGED,
        "expected sha256 %016" PRIx64 "..., got %016" PRIx64
        "... in '%s': the SHA-256 at its end does not match its content; take another copy",
        get_be64(stored), get_be64(computed), path);
}

static int check_sum(struct upstream *u, struct slice pages)
{
    EVP_MD_CTX *sum = EVP_MD_CTX_new();
    uint8_t got[EVP_MAX_MD_SIZE];

    EVP_DigestInit_ex(sum, EVP_sha256(), NULL);
    for (size_t at = 0, n; at < pages.n; at += n) {
        n = MIN(pages.n - at, (size_t)1 << 20);
        EVP_DigestUpdate(sum, pages.p + at, n);
        upstream_note_read(u, n);
    }
    EVP_DigestFinal_ex(sum, got, NULL);
    EVP_MD_CTX_free(sum);
    return upstream_compare_sums(u->path, pages.p + pages.n, got, u->e);
}

static int map_file(struct upstream *u, int fd, uint64_t bytes)
{
    u->map_bytes = (size_t)bytes;
    u->map = mmap(NULL, u->map_bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (u->map != MAP_FAILED)
        return 0;
    u->map = NULL;
    return err_set(u->e, -errno, "map '%s'", u->path);
}

static int open_file(struct upstream *u, bool skip_sum, struct slice *ret_pages)
{
    struct stat st;

    u->fd = open(u->path, O_RDONLY | O_CLOEXEC);
    if (u->fd < 0 || fstat(u->fd, &st) < 0)
        return err_set(u->e, -errno, "open '%s'", u->path);
    /* bbolt's own lock: an etcd that has the file open writes to it. */
    if (flock(u->fd, LOCK_SH | LOCK_NB) < 0)
        return err_set(u->e, ERR_IN_USE,
                       "'%s' is in use by a running etcd: stop it, or take a snapshot with "
                       "'etcdctl snapshot save'",
                       u->path);
    bool has_sum = st.st_size % SECTOR == SUM_BYTES;
    if (!has_sum && !skip_sum)
        return err_set(u->e, ERR_FORMAT,
                       "'%s' has no SHA-256 at its end: it is a copied database or was cut short; "
                       "--skip-hash-check takes it",
                       u->path);
    int r = map_file(u, u->fd, (uint64_t)st.st_size);
    if (r < 0)
        return r;
    *ret_pages = slice_of(u->map, u->map_bytes - (has_sum ? SUM_BYTES : 0));
    return skip_sum ? 0 : check_sum(u, *ret_pages);
}

static void init(struct upstream *u, const char *name, struct err *e)
{
    *u = (struct upstream){.path = name, .fd = -1, .e = e};
    arena_init(&u->facts_arena, FACTS_BYTES_MAX);
}

int upstream_open(struct upstream *u, const char *path, bool skip_sum, struct err *e)
{
    struct slice pages;

    init(u, path, e);
    int r = open_file(u, skip_sum, &pages);
    return r < 0 ? r : bbolt_open(&u->file, path, pages, e);
}

int upstream_open_fd(struct upstream *u, int fd, const char *name, struct err *e)
{
    struct stat st;

    init(u, name, e);
    if (fstat(fd, &st) < 0)
        return err_set(e, -errno, "read '%s'", name);
    if (st.st_size == 0)
        return err_set(e, ERR_FORMAT, "'%s' is empty", name);
    int r = map_file(u, fd, (uint64_t)st.st_size);
    return r < 0 ? r : bbolt_open(&u->file, name, slice_of(u->map, u->map_bytes), e);
}

void upstream_close(struct upstream *u)
{
    bbolt_close(&u->file);
    if (u->map)
        munmap(u->map, u->map_bytes);
    if (u->fd >= 0)
        close(u->fd);
    arena_deinit(&u->facts_arena);
}

/* --- walking --- */

static int walk_bucket(struct upstream *u, const struct bbolt_pair *bucket,
                       int (*each)(void *ctx, struct slice bucket, const struct bbolt_pair *pair),
                       void *ctx)
{
    struct bbolt_cursor c;
    struct bbolt_pair pair;
    int r = bbolt_enter(&c, &u->file, bucket);

    if (r == 0)
        r = each(ctx, bucket->key, NULL);
    while (r == 0 && (r = bbolt_next(&c, &pair)) > 0) {
        upstream_note_read(u, pair.key.n + pair.value.n);
        r = each(ctx, bucket->key, &pair);
    }
    return r;
}

int upstream_walk(struct upstream *u, const char *only,
                  int (*each)(void *ctx, struct slice bucket, const struct bbolt_pair *pair),
                  void *ctx)
{
    struct bbolt_cursor buckets;
    struct bbolt_pair bucket;

    bbolt_rewind(&u->file);
    int r = bbolt_buckets(&buckets, &u->file);
    while (r == 0 && (r = bbolt_next(&buckets, &bucket)) > 0)
        r = !only || slice_eq_str(bucket.key, only) ? walk_bucket(u, &bucket, each, ctx) : 0;
    return r;
}

int upstream_enter(struct upstream *u, const char *name, struct bbolt_cursor *c)
{
    struct bbolt_cursor buckets;
    struct bbolt_pair bucket;

    bbolt_rewind(&u->file);
    int r = bbolt_buckets(&buckets, &u->file);
    while (r == 0 && (r = bbolt_next(&buckets, &bucket)) > 0) {
        if (slice_eq_str(bucket.key, name))
            return bbolt_enter(c, &u->file, &bucket);
        r = 0;
    }
    return r < 0 ? r
                 : err_set(u->e, ERR_FORMAT, "'%s' is no database of etcd: bucket '%s' is missing",
                           u->path, name);
}

static int read_fact(void *ctx, struct slice bucket, const struct bbolt_pair *pair)
{
    struct upstream *u = ctx;
    const char *wrong = pair ? facts_read(&u->facts, &u->facts_arena, bucket, pair) : NULL;

    return wrong ? bbolt_damaged(&u->file, pair->page, wrong) : 0;
}

int upstream_read_facts(struct upstream *u)
{
    static const char *const buckets[] = {"alarm",   "auth",    "authRoles",       "authUsers",
                                          "cluster", "members", "members_removed", "meta"};
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(buckets) && r == 0; i++)
        r = upstream_walk(u, buckets[i], read_fact, u);
    return r;
}
