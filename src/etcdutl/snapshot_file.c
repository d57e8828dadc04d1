#include "etcdutl/snapshot_file.h"
#include "etcdutl/upstream.h"

#include <fcntl.h>
#include <openssl/evp.h>

#include "base/file.h"
#include "etcd/snapshot/upstream_file.h"
#include "etcd/store/db_mark.h"
#include "etcd/store/db_root.h"
#include "wire/etcd_file.h"

#define SUM_BYTES  32u
#define SECTOR     512u /* every page is a multiple */
#define COPY_CHUNK (256u * 1024)

/* out: -1 if only the sum is wanted. */
static int copy_pages(int in, int out, uint64_t left, uint8_t ret_sum[EVP_MAX_MD_SIZE])
{
    cleanup_free uint8_t *chunk = xmalloc(COPY_CHUNK);
    EVP_MD_CTX *sum = EVP_MD_CTX_new();
    int r = 0;

    EVP_DigestInit_ex(sum, EVP_sha256(), NULL);
    while (left && r == 0) {
        ssize_t n = read(in, chunk, MIN((uint64_t)COPY_CHUNK, left));
        if (n <= 0) {
            r = n < 0 ? -errno : -EIO;
            break;
        }
        EVP_DigestUpdate(sum, chunk, (size_t)n);
        r = out < 0 ? 0 : file_write_fd(out, slice_of(chunk, (size_t)n));
        left -= (uint64_t)n;
    }
    EVP_DigestFinal_ex(sum, ret_sum, NULL);
    EVP_MD_CTX_free(sum);
    return r;
}

/* Compares the first `pages` bytes with the sum behind them, and copies them unless out is -1. */
static int copy_summed(int in, const char *path, int out, uint64_t pages, bool skip_sum,
                       struct err *e)
{
    uint8_t want[SUM_BYTES], got[EVP_MAX_MD_SIZE];
    int r = copy_pages(in, out, pages, got);

    if (r < 0)
        return err_set(e, r, "copy '%s'", path);
    if (skip_sum)
        return 0;
    if (read(in, want, SUM_BYTES) != (ssize_t)SUM_BYTES)
        return err_set(e, -EIO, "read '%s'", path);
    return upstream_compare_sums(path, want, got, e);
}

static int copy_checked(const char *path, int out, bool skip_sum, struct err *e)
{
    cleanup_close int in = open(path, O_RDONLY | O_CLOEXEC);
    enum etcd_file kind;
    uint64_t size;

    if (in < 0)
        return err_set(e, -errno, "open snapshot '%s'", path);
    int r = etcd_file_look(in, &kind, &size);
    if (r < 0)
        return err_set(e, r, "read snapshot '%s'", path);
    bool has_sum = etcd_file_is_snapshot(ETCD_FILE_LMDB, size);
    uint64_t pages = size - (has_sum ? SUM_BYTES : 0);
    if (kind == ETCD_FILE_LMDB && (has_sum || skip_sum))
        return copy_summed(in, path, out, pages, skip_sum, e);
    /* A snapshot of either format whose first bytes are damaged still has the length of one. */
    if (has_sum && !skip_sum && (r = copy_summed(in, path, -1, pages, false, e)) < 0)
        return r;
    return err_set(e, ERR_FORMAT,
                   "'%s' is no snapshot of ours: %" PRIu64
                   " bytes, expected a store's pages and a %u-byte sum (--skip-hash-check "
                   "takes a copied store without one)",
                   path, size, SUM_BYTES);
}

int snapshot_check(const char *snapshot, bool skip_sum, struct err *e)
{
    return copy_checked(snapshot, -1, skip_sum, e);
}

int snapshot_is_database(const char *path, struct err *e)
{
    cleanup_free char *mark_path = xasprintf("%s-mark", path);
    cleanup_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    cleanup_close int mark_fd = open(mark_path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    enum etcd_file kind;
    uint64_t size;

    if (fd < 0 || etcd_file_look(fd, &kind, &size) < 0 || size % SECTOR != 0)
        return 0;
    if (mark_fd >= 0 && file_lock(mark_fd, 0) == -EWOULDBLOCK)
        return err_say(e, ERR_IN_USE,
                       "'%s' is in use by a running etcd: stop it, or ask it with 'etcdctl "
                       "endpoint status'",
                       path);
    return kind == ETCD_FILE_LMDB || kind == ETCD_FILE_BBOLT;
}

int snapshot_extract(const char *snapshot, const char *db_path, bool skip_sum, struct err *e)
{
    cleanup_close int out = open(db_path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (out < 0)
        return err_set(e, -errno, "make '%s'", db_path);
    int r = copy_checked(snapshot, out, skip_sum, e);
    return r < 0 ? r : db_root_mark_newest(out, db_path, e);
}

int snapshot_store_open(const struct db_conf *conf, struct db **ret_db, struct mvcc **ret_m,
                        struct err *e)
{
    int r = db_open(conf, ret_db, e);

    if (r == 0)
        r = db_check_pages(*ret_db, e);
    return r < 0 ? r : mvcc_open(*ret_db, ret_m, e);
}

static int make_copy_dir(const char *beside, char **ret, struct err *e)
{
    cleanup_free char *dir = xasprintf("%s.store.XXXXXX", beside);
    const char *temp = getenv("TMPDIR");

    if (!mkdtemp(dir)) {
        if (errno != EACCES && errno != EPERM && errno != EROFS)
            return err_set(e, -errno, "make a temporary directory beside '%s'", beside);
        temp = temp && *temp ? temp : "/var/tmp";
        free(dir);
        dir = xasprintf("%s/etcdutl.store.XXXXXX", temp);
        if (!mkdtemp(dir))
            return err_set(e, -errno, "make a temporary directory beside '%s' or in '%s'", beside,
                           temp);
    }
    *ret = take_ptr(&dir);
    return 0;
}

int snapshot_copy_make(struct snapshot_copy *copy, const char *snapshot, const char *beside,
                       bool skip_sum, struct err *e)
{
    *copy = (struct snapshot_copy){0};
    int r = make_copy_dir(beside, &copy->dir, e);
    if (r < 0)
        return r;
    copy->db_path = xasprintf("%s/db", copy->dir);
    if (upstream_is(snapshot))
        return upstream_extract(snapshot, copy->db_path,
                                &(struct upstream_choice){.skip_sum = skip_sum}, e);
    return snapshot_extract(snapshot, copy->db_path, skip_sum, e);
}

void snapshot_copy_remove(struct snapshot_copy *copy)
{
    if (copy->dir)
        (void)file_remove_all(AT_FDCWD, copy->dir);
    free(copy->dir);
    free(copy->db_path);
}
