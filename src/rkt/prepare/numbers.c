#include "rkt/prepare/numbers.h"

#include "base/file.h"
#include "crypto/digest.h"
#include "rkt/pod/pod.h"

#define ACCOUNTS_MAX (16 << 20) /* bytes of a file in /etc */

static struct slice next_part(struct slice *rest, uint8_t end)
{
    const uint8_t *at = rest->n ? memchr(rest->p, end, rest->n) : NULL;
    size_t n = at ? (size_t)(at - rest->p) : rest->n;
    struct slice part = slice_of(rest->p, n);

    *rest = slice_skip(*rest, at ? n + 1 : n);
    return part;
}

static bool read_field(struct slice line, int field, uint64_t *ret)
{
    struct slice text = SLICE_EMPTY;

    for (int i = 0; i <= field; i++)
        text = next_part(&line, ':');
    *ret = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9' || *ret > UINT32_MAX)
            return false;
        *ret = *ret * 10 + text.p[i] - '0';
    }
    return text.n > 0;
}

void numbers_note(struct numbers *n, struct slice lines, int first, int count)
{
    while (lines.n) {
        struct slice line = next_part(&lines, '\n');
        uint64_t begin, length = 1;
        if (!read_field(line, first, &begin) || (count >= 0 && !read_field(line, count, &length)))
            continue;
        for (uint64_t b = begin / NUMBERS_BLOCK;
             length && b < NUMBERS_BLOCKS && b <= (begin + length - 1) / NUMBERS_BLOCK; b++)
            n->taken[b / 8] |= (uint8_t)(1 << b % 8);
    }
}

unsigned numbers_free(const struct numbers *n, unsigned from)
{
    for (unsigned i = 0; i < NUMBERS_BLOCKS; i++) {
        unsigned b = (from + i) % NUMBERS_BLOCKS;
        if (b && !(n->taken[b / 8] >> b % 8 & 1))
            return b;
    }
    return 0;
}

static int note_file(struct numbers *n, const char *path, int first, int count, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, ACCOUNTS_MAX);
    const int r = file_read(AT_FDCWD, path, &text);
    if (r == 0)
        numbers_note(n, buf_slice(&text), first, count);
    /* A member of the group may prepare pods, and cannot look into all of root's. */
    return r < 0 && r != -ENOENT && r != -ENOTDIR && r != -EACCES ? err_set(e, r, "read %s", path)
                                                                  : 0;
}

static int note_pods(struct numbers *n, const struct rkt *r, struct err *e)
{
    cleanup_free struct pod_id *pods = NULL;
    size_t npods;
    int result = pod_list(r, PLACE_EMBRYO, PLACE_GARBAGE, &pods, &npods, e);

    for (size_t i = 0; result == 0 && i < npods; i++) {
        cleanup_free char *place = pod_place_path(r, pods[i].place);
        cleanup_free char *path = xasprintf("%s/%s/private-users-prepared", place, pods[i].uuid);
        result = note_file(n, path, 0, 1, e);
    }
    return result;
}

int numbers_find(const struct rkt *r, uint32_t *ret, struct err *e)
{
    static const struct {
        const char *path;
        int first, count;
    } files[] = {{"/etc/passwd", 2, -1},
                 {"/etc/group", 2, -1},
                 {"/etc/subuid", 1, 2},
                 {"/etc/subgid", 1, 2}};
    struct numbers n = {0};
    uint16_t from;
    int result = note_pods(&n, r, e);

    for (size_t i = 0; result == 0 && i < ARRAY_LEN(files); i++)
        result = note_file(&n, files[i].path, files[i].first, files[i].count, e);
    /* Anywhere, so that two pods that are made at the same moment do not choose the same. */
    crypto_random(&from, sizeof from);
    *ret = numbers_free(&n, from) * NUMBERS_BLOCK;
    if (result == 0 && !*ret)
        return err_say(e, ERR_LIMIT,
                       "no %d user numbers are free for --private-users: remove pods with 'rkt gc'",
                       NUMBERS_BLOCK);
    return result;
}
