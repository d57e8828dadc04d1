/* The page cache of the members' backends. A page that is absent is protected in LMDB's map, so
 * that every touch of it comes here, whatever the server believes about it.
 *
 * The linker sends the server's calls to the __wrap_ functions. LMDB is a shared library, whose
 * writes come here because a program's own functions stand before those of the C library. */
#include "life.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "base/map_fault.h"

enum page {
    PAGE_CACHED,
    PAGE_ABSENT,
    PAGE_INSPECTED, /* It is absent, but readable while a check of the simulation looks at it. */
};

struct mapping {
    struct mapping *next;
    struct node *node;
    unsigned start; /* of the node */
    MDB_env *env;
    int fd;
    ino_t file;
    uintptr_t begin, end;
    uint8_t *pages; /* Each is an enum page. Those beyond npages are cached. */
    size_t npages;
    bool inspected; /* Some page is PAGE_INSPECTED. */
};

static struct mapping *mappings;
static struct sigaction fatal_action;
static size_t page_bytes;

static struct mapping *mapping_at(uintptr_t at)
{
    struct mapping *m = mappings;

    while (m && (at < m->begin || at >= m->end))
        m = m->next;
    return m;
}

static struct mapping *mapping_of(int fd)
{
    struct mapping *m = disk_user() ? mappings : NULL;
    const ino_t file = m ? disk_file_of(fd) : 0;

    while (m && m->file != file)
        m = m->next;
    return m;
}

static bool is_absent(const struct mapping *m, size_t page)
{
    return page < m->npages && m->pages[page] != PAGE_CACHED;
}

static void set_pages(struct mapping *m, size_t first, size_t n, enum page state)
{
    memset(m->pages + first, state, n);
    m->inspected |= state == PAGE_INSPECTED;
    if (mprotect((void *)(m->begin + first * page_bytes), n * page_bytes,
                 state == PAGE_ABSENT ? PROT_NONE : PROT_READ) < 0)
        life_fail(m->node->life, "the simulation cannot protect pages: %s", strerror(errno));
}

/* --- touches of the map --- */

/* A fault is synchronous, and never happens inside malloc or stdio, so any call is safe here. */
static void on_fault(int number, siginfo_t *info, void *context)
{
    struct mapping *m = mapping_at((uintptr_t)info->si_addr);
    const size_t page = m ? ((uintptr_t)info->si_addr - m->begin) / page_bytes : 0;

    if (!m || page >= m->npages || m->pages[page] != PAGE_ABSENT) {
        sigaction(SIGSEGV, &fatal_action, NULL); /* The instruction runs again, and is reported. */
        return;
    }
    set_pages(m, page, 1, disk_user() ? PAGE_CACHED : PAGE_INSPECTED);
    if (disk_user())
        box_read_page(m->node->box, page);
}

void page_cache_end_inspection(void)
{
    for (struct mapping *m = mappings; m; m = m->next) {
        for (size_t i = 0; m->inspected && i < m->npages; i++)
            if (m->pages[i] == PAGE_INSPECTED)
                set_pages(m, i, 1, PAGE_ABSENT);
        m->inspected = false;
    }
}

void page_cache_start(struct life *l)
{
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    if (l->weather.evict)
        sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO},
                  &fatal_action);
}

/* --- eviction --- */

void page_cache_evict(struct node *n, unsigned in_1000)
{
    struct stat st;

    for (struct mapping *m = mappings; m; m = m->next) {
        if (m->node != n || m->start != n->start || fstat(m->fd, &st) < 0)
            continue;
        const size_t count = (size_t)st.st_size / page_bytes;
        life_trace(n->life, "%s loses %u in 1000 of %zu pages", n->name, in_1000, count);
        m->pages = grown(m->pages, &m->npages, count, 1);
        if (in_1000 == 1000)
            set_pages(m, 0, count, PAGE_ABSENT);
        for (size_t i = 0; i < count; i++)
            if (!is_absent(m, i) && chance(n->life, in_1000))
                set_pages(m, i, 1, PAGE_ABSENT);
    }
}

/* --- the server's calls --- */

WRAP(int, mdb_env_open, MDB_env *env, const char *path, unsigned flags, mdb_mode_t mode)
{
    const int rc = __real_mdb_env_open(env, path, flags, mode);
    struct node *n = disk_user();

    if (rc || !n || !n->life->weather.evict)
        return rc;
    struct mapping *m = xmalloc(sizeof *m);
    *m = (struct mapping){.next = mappings, .node = n, .start = n->start, .env = env};
    if (mdb_env_get_fd(env, &m->fd) || !map_find(m->fd, &m->begin, &m->end))
        life_fail(n->life, "the simulation cannot find the map of %s", path);
    m->file = disk_file_of(m->fd);
    mappings = m;
    return 0;
}

WRAP(void, mdb_env_close, MDB_env *env)
{
    struct mapping **link = &mappings;

    while (*link && (*link)->env != env)
        link = &(*link)->next;
    __real_mdb_env_close(env);
    cleanup_free struct mapping *m = *link;
    if (!m)
        return;
    *link = m->next;
    free(m->pages);
}

/* The real cache is never asked, because its answers do not follow from the seed. */
WRAP(int, mincore, void *at, size_t n, unsigned char *ret)
{
    const struct mapping *m = mapping_at((uintptr_t)at);

    for (size_t i = 0; i * page_bytes < n; i++)
        ret[i] = !m || !is_absent(m, ((uintptr_t)at - m->begin) / page_bytes + i);
    return 0;
}

/* Caches the pages of n bytes, and returns n. Only a write of a whole page needs no read.
 * posix_fadvise promises nothing, and so caches nothing here. */
static ssize_t transferred(int fd, off_t offset, ssize_t n, bool written)
{
    struct mapping *m = n > 0 ? mapping_of(fd) : NULL;
    const size_t from = (size_t)offset, to = from + (size_t)n;
    size_t read = SIZE_MAX;

    if (!m)
        return n;
    for (size_t i = from / page_bytes; i * page_bytes < to; i++) {
        if (!is_absent(m, i))
            continue;
        set_pages(m, i, 1, PAGE_CACHED);
        if (!written || from > i * page_bytes || to < (i + 1) * page_bytes)
            read = i;
    }
    if (read != SIZE_MAX)
        box_read_page(m->node->box, read);
    return n;
}

WRAP(ssize_t, pread64, int fd, void *p, size_t n, off_t offset)
{
    return transferred(fd, offset, __real_pread64(fd, p, n, offset), false);
}

WRAP(ssize_t, __pread64_chk, int fd, void *p, size_t n, off_t offset, size_t room)
{
    return transferred(fd, offset, __real___pread64_chk(fd, p, n, offset, room), false);
}

/* The server also reads through a short-lived map of its own, which it populates at once. */
static struct {
    void *at;
    int fd;
    off_t offset;
} last_map;

WRAP(void *, mmap64, void *at, size_t n, int protection, int flags, int fd, off_t offset)
{
    last_map.fd = fd;
    last_map.offset = offset;
    return last_map.at = __real_mmap64(at, n, protection, flags, fd, offset);
}

WRAP(int, madvise, void *at, size_t n, int advice)
{
    if (advice == MADV_POPULATE_READ && at == last_map.at)
        transferred(last_map.fd, last_map.offset, (ssize_t)n, false);
    return __real_madvise(at, n, advice);
}

/* --- LMDB's writes --- */

/* The headers would rename a function called pwrite to pwrite64. LMDB may be built for either. */
ssize_t lmdb_pwrite(int fd, const void *p, size_t n, off_t offset) __asm__("pwrite");
ssize_t lmdb_pwrite(int fd, const void *p, size_t n, off_t offset)
{
    return transferred(fd, offset, syscall(SYS_pwrite64, fd, p, n, offset), true);
}

ssize_t pwrite64(int fd, const void *p, size_t n, off_t offset)
{
    return lmdb_pwrite(fd, p, n, offset);
}

ssize_t writev(int fd, const struct iovec *parts, int n)
{
    const off_t offset = mappings ? lseek(fd, 0, SEEK_CUR) : 0;

    return transferred(fd, offset, syscall(SYS_writev, fd, parts, n), true);
}
