#include "etcd/store/db_internal.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>

#include "base/clock.h"
#include "base/file.h"
#include "etcd/store/pace.h"
#include "base/oom.h"

#define COPY_SPARE                                                                                 \
    (64u * 1024 * 1024) /* room that has to be left on the disk: what is written meanwhile must    \
                           not be refused for a copy. A log segment takes 16 MiB of it, the rest   \
                           is for what the store reserves as it grows */
#define COPY_STEP (1u << 20) /* bytes between two write-backs, and looks at whether to stop */

struct copy {
    struct db *db;
    int fd;
    const atomic_bool *gone;
    uint64_t left; /* of db->copying */
};

int db_view_root(const struct db *db, MDB_txn *view, struct db_root_page *ret)
{
    struct db_root_page pages[2];
    int r = db_root_read(db->fd, pages);

    for (size_t i = 0; i < ARRAY_LEN(pages) && r == 0; i++)
        if (pages[i].ok && pages[i].root.txnid == mdb_txn_id(view)) {
            *ret = pages[i];
            return 0;
        }
    return r < 0 ? r : -ESTALE; /* two commits later */
}

static void copied(struct copy *c, uint64_t n)
{
    atomic_fetch_sub(&c->db->copying, n);
    c->left -= n;
}

static int copy_range(struct copy *c, uint64_t from, uint64_t to)
{
    off_t at = (off_t)from;

    while ((uint64_t)at < to) {
        if (db_views_stopped(c->db) || atomic_load(c->gone))
            return ERR_STOPPED;
        ssize_t n = sendfile(c->fd, c->db->fd, &at, MIN(to - (uint64_t)at, (uint64_t)COPY_STEP));
        if (n < 0 && errno != EINTR)
            return db_error(errno);
        if (n == 0)
            return ERR_DATA_DAMAGED; /* the file was as long as its root says at the commit */
        if (n > 0)
            copied(c, (uint64_t)n);
        const int r = file_write_back(c->fd);
        if (r < 0)
            return r;
    }
    return 0;
}

int db_copy_fits(struct db *db, uint64_t bytes)
{
    return db_has_free(db, atomic_load(&db->copying) + bytes + COPY_SPARE);
}

int db_copy(struct db *db, const struct db_root_page *root, int fd, const atomic_bool *gone)
{
    uint64_t end = db_copy_bytes(root), first = 2ULL * root->page_bytes;
    struct copy c = {db, fd, gone, end};
    uint64_t others = atomic_fetch_add(&db->copying, end);
    int r = db_has_free(db, others + end + COPY_SPARE);

    if (r == 0)
        r = db_root_write(fd, root);
    if (r == 0 && lseek(fd, (off_t)first, SEEK_SET) < 0)
        r = -errno;
    if (r == 0)
        r = copy_range(&c, first, end);
    copied(&c, c.left);
    return r;
}

uint64_t db_copy_bytes(const struct db_root_page *root)
{
    return (root->last_page + 1) * root->page_bytes;
}

/* A buffer is mapped, because aligned_alloc in Debian 12 does not reuse a freed block of the same
 * size, so each backup would add to the member's memory. But ASan guards only what is allocated. */
#ifdef __SANITIZE_ADDRESS__
#define MAPS_BUFFERS false
#else
#define MAPS_BUFFERS true
#endif

uint8_t *db_read_buffer(size_t n)
{
    uint8_t *p = MAPS_BUFFERS
                     ? mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                     : aligned_alloc(DB_READ_STEP, n);

    if (!p || p == MAP_FAILED)
        out_of_memory();
    return p;
}

void db_read_buffer_free(uint8_t *buffer, size_t n)
{
    if (!MAPS_BUFFERS)
        free(buffer);
    else if (buffer)
        munmap(buffer, n);
}

int db_open_direct(int fd)
{
    cleanup_free char *path = xasprintf("/proc/self/fd/%d", fd);

    return open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
}

static bool read_direct(const struct db *db, void *ret, size_t n, uint64_t at)
{
    cleanup_close int fd = db_open_direct(db->fd);

    return fd >= 0 && pread(fd, ret, n, (off_t)at) == (ssize_t)n;
}

int db_read_copy(const struct db *db, const struct db_root_page *root, void *ret, size_t n,
                 uint64_t at)
{
    const uint64_t began_ns = clock_mono_ns(&clock_system);

    assert(at % DB_READ_STEP == 0);
    if (!read_direct(db, ret, n, at)) {
        const ssize_t got = pread(db->fd, ret, n, (off_t)at);
        if (got != (ssize_t)n)
            return got < 0 ? -errno : ERR_DATA_DAMAGED;
    }
    (void)pace_wait(PACE_READ, n / PACE_OP_BYTES, began_ns);
    db_root_lay_over(root, ret, n, at);
    return 0;
}
