#include "rkt/pack/source.h"

#include <errno.h>

#include "base/util.h"

#define PIECE (256 << 10)

static ssize_t read_fd(void *ctx, const void **ret_p)
{
    struct fd_source *r = ctx;
    ssize_t n;

    do
        n = read(r->fd, r->buf, PIECE);
    while (n < 0 && errno == EINTR);
    *ret_p = r->buf;
    return n < 0 ? -errno : n;
}

struct source fd_source_init(struct fd_source *r, int fd)
{
    *r = (struct fd_source){fd, xmalloc(PIECE)};
    return (struct source){read_fd, r};
}

void fd_source_deinit(struct fd_source *r)
{
    free(r->buf);
    r->buf = NULL;
}

static ssize_t read_peeked(void *ctx, const void **ret_p)
{
    struct peeked_source *s = ctx;

    if (!s->p)
        return source_next(&s->from, ret_p);
    *ret_p = s->p;
    s->p = NULL;
    return s->n;
}

struct source peeked_source_init(struct peeked_source *s, struct source from)
{
    *s = (struct peeked_source){.from = from};
    s->n = source_next(&from, &s->p);
    if (s->n <= 0) /* an end or a failure comes again */
        s->p = NULL;
    return (struct source){read_peeked, s};
}

static ssize_t read_summed(void *ctx, const void **ret_p)
{
    struct summed_source *s = ctx;
    ssize_t n = source_next(&s->from, ret_p);

    if (n > 0)
        hash_add(&s->hash, *ret_p, (size_t)n);
    return n;
}

struct source summed_source_init(struct summed_source *s, struct source from, enum hash_kind kind)
{
    s->from = from;
    hash_init(&s->hash, kind);
    return (struct source){read_summed, s};
}

int summed_source_finish(struct summed_source *s, char out[static DIGEST_TEXT_MAX])
{
    const void *p;
    ssize_t n;

    while ((n = read_summed(s, &p)) > 0)
        ;
    hash_text(&s->hash, out);
    hash_deinit(&s->hash);
    return (int)n;
}
