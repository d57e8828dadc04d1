#include "etcd/store/spill.h"

#include <sys/mman.h>

#include "base/file.h"

#define HEAD_BYTES 8 /* of a pair: lengths of key and value, 4 each */
#define FORGET_STEP                                                                                \
    (8u * 1024 * 1024) /* read from the file between two times of giving its pages back */

/* Sorted pairs in the file, one behind the other. */
struct run {
    size_t at, end;
};
struct spill {
    char *dir;
    size_t memory;
    uint8_t *pairs; /* being gathered */
    size_t used;
    uint32_t *places; /* where each begins; grows down from the end of the same memory */
    size_t n;

    int fd;
    size_t file_bytes;
    struct run *runs; /* while adding in order of time; then a heap with the lowest pair first */
    size_t n_runs, cap_runs;

    bool reading;
    uint8_t *map;
    size_t next; /* of the places, when nothing had to go to the file */
    size_t read; /* bytes since pages were given back */
};

static size_t pair_bytes(const uint8_t *p)
{
    return HEAD_BYTES + (size_t)get_le32(p) + get_le32(p + 4);
}

static void open_pair(const uint8_t *p, struct slice *ret_key, struct slice *ret_value)
{
    *ret_key = slice_of(p + HEAD_BYTES, get_le32(p));
    *ret_value = slice_of(ret_key->p + ret_key->n, get_le32(p + 4));
}

static int compare(const uint8_t *a, const uint8_t *b)
{
    struct slice ka, va, kb, vb;

    open_pair(a, &ka, &va);
    open_pair(b, &kb, &vb);
    int c = slice_cmp(ka, kb);
    return c ? c : slice_cmp(va, vb);
}

struct spill *spill_new(const char *dir, size_t memory)
{
    struct spill *s = xcalloc(1, sizeof *s);

    assert(memory <= UINT32_MAX);
    s->dir = xstrdup(dir);
    s->memory = memory / sizeof *s->places * sizeof *s->places;
    s->fd = -1;
    return s;
}

void spill_free(struct spill *s)
{
    if (!s)
        return;
    if (s->map)
        munmap(s->map, s->file_bytes);
    if (s->fd >= 0)
        file_close_large(s->fd);
    free(s->pairs);
    free(s->runs);
    free(s->dir);
    free(s);
}

/* --- in memory --- */

static int compare_places(const void *a, const void *b, void *pairs)
{
    const uint8_t *base = pairs;

    return compare(base + *(const uint32_t *)a, base + *(const uint32_t *)b);
}

static void sort_memory(struct spill *s)
{
    if (s->n)
        qsort_r(s->places, s->n, sizeof *s->places, compare_places, s->pairs);
}

static int open_file(struct spill *s)
{
    cleanup_free char *path = xasprintf("%s/.sorting.XXXXXX", s->dir);

    s->fd = mkostemp(path, O_CLOEXEC);
    return s->fd < 0 || unlink(path) < 0 ? -errno : 0;
}

/* Writes what is in memory as a run of its own. */
static int write_run(struct spill *s)
{
    cleanup_buf struct buf out = {.max = UINT32_MAX};
    size_t begin = s->file_bytes;
    int r = s->fd < 0 ? open_file(s) : 0;

    sort_memory(s);
    for (size_t i = 0; i < s->n && r == 0; i++) {
        const uint8_t *p = s->pairs + s->places[i];
        r = buf_append(&out, p, pair_bytes(p));
        if (r == 0 && (out.n >= 256 * 1024 || i + 1 == s->n)) {
            r = file_write_fd(s->fd, buf_slice(&out));
            s->file_bytes += out.n;
            buf_clear(&out);
        }
    }
    if (s->n_runs == s->cap_runs) {
        s->cap_runs = MAX(s->cap_runs * 2, (size_t)16);
        s->runs = xrealloc(s->runs, s->cap_runs * sizeof *s->runs);
    }
    s->runs[s->n_runs++] = (struct run){begin, s->file_bytes};
    s->used = s->n = 0;
    s->places = (uint32_t *)(void *)(s->pairs + s->memory);
    return r;
}

int spill_add(struct spill *s, struct slice key, struct slice value)
{
    size_t bytes = HEAD_BYTES + key.n + value.n, need = bytes + sizeof *s->places;

    assert(!s->reading);
    if (need > s->memory)
        return -ENOBUFS;
    if (!s->pairs) {
        s->pairs = xmalloc(s->memory);
        s->places = (uint32_t *)(void *)(s->pairs + s->memory);
    }
    if (s->used + s->n * sizeof *s->places + need > s->memory) {
        int r = write_run(s);
        if (r < 0)
            return r;
    }
    uint8_t *p = s->pairs + s->used;
    put_le32(p, (uint32_t)key.n);
    put_le32(p + 4, (uint32_t)value.n);
    if (key.n)
        memcpy(p + HEAD_BYTES, key.p, key.n);
    if (value.n)
        memcpy(p + HEAD_BYTES + key.n, value.p, value.n);
    *--s->places = (uint32_t)s->used;
    s->used += bytes;
    s->n++;
    return 0;
}

/* --- merging the runs --- */

static bool is_before(const struct spill *s, size_t a, size_t b)
{
    return compare(s->map + s->runs[a].at, s->map + s->runs[b].at) < 0;
}

static void sink_run(struct spill *s, size_t i)
{
    for (;;) {
        size_t low = i;
        for (size_t child = 2 * i + 1; child <= 2 * i + 2 && child < s->n_runs; child++)
            if (is_before(s, child, low))
                low = child;
        if (low == i)
            return;
        struct run run = s->runs[i];
        s->runs[i] = s->runs[low];
        s->runs[low] = run;
        i = low;
    }
}

static int begin_reading(struct spill *s)
{
    s->reading = true;
    if (!s->n_runs) {
        sort_memory(s);
        return 0;
    }
    int r = s->n ? write_run(s) : 0;
    if (r < 0)
        return r;
    free(take_ptr(&s->pairs));
    s->map = mmap(NULL, s->file_bytes, PROT_READ, MAP_SHARED, s->fd, 0);
    if (s->map == MAP_FAILED) {
        s->map = NULL;
        return -errno;
    }
    for (size_t i = s->n_runs / 2; i-- > 0;)
        sink_run(s, i);
    return 0;
}

/* The pages are clean and come back from the file if they are needed once more. */
static void forget_pages(struct spill *s, size_t bytes)
{
    s->read += bytes;
    if (s->read < FORGET_STEP)
        return;
    madvise(s->map, s->file_bytes, MADV_DONTNEED);
    s->read = 0;
}

int spill_next(struct spill *s, struct slice *ret_key, struct slice *ret_value)
{
    int r = s->reading ? 0 : begin_reading(s);

    if (r < 0)
        return r;
    if (!s->map) {
        if (s->next == s->n)
            return 0;
        open_pair(s->pairs + s->places[s->next++], ret_key, ret_value);
        return 1;
    }
    if (s->n_runs == 0)
        return 0;
    const uint8_t *p = s->map + s->runs[0].at;
    size_t bytes = pair_bytes(p);
    open_pair(p, ret_key, ret_value);
    s->runs[0].at += bytes;
    if (s->runs[0].at == s->runs[0].end)
        s->runs[0] = s->runs[--s->n_runs];
    sink_run(s, 0);
    forget_pages(s, bytes);
    return 1;
}
