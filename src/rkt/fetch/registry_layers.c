/* Layers of an image from its registry, several at once, through cuts and tokens that run out. */
#include "rkt/fetch/registry_internal.h"

#define RENEWALS_MAX 1000 /* of tokens, each after new bytes came */

struct download {
    struct store *store;
    const struct layer *layer;
    struct blob_writer *writer;
    uint64_t written;
    bool resumed;  /* on what an earlier run left */
    bool finished; /* here, by us or by another process */
};

static int begin_layer(struct http_download *t, struct err *e)
{
    struct download *d = t->ctx;
    int r = d->writer || d->finished
                ? 0
                : blob_begin(d->store, d->layer->digest, &d->writer, &d->written, e);

    if (d->written > d->layer->size && d->writer) {
        r = blob_restart(d->writer, e);
        d->written = 0;
    }
    d->resumed = d->written > 0;
    d->finished |= r > 0;
    t->done = d->written;
    return d->finished ? 1 : r;
}

/* A server that begins again sends what is here already. */
static int write_layer(struct http_download *t, uint64_t offset, const void *p, size_t n,
                       struct err *e)
{
    struct download *d = t->ctx;

    assert(offset <= d->written); /* it was asked for from there, or from before */
    if (offset + n <= d->written) {
        blob_touch(d->writer);
        return 0;
    }
    size_t skip = (size_t)(d->written - offset);
    d->written += n - skip;
    return blob_write(d->writer, (const uint8_t *)p + skip, n - skip, e);
}

static int end_layer(struct http_download *t, struct err *e)
{
    struct download *d = t->ctx;
    struct blob_writer *w = take_ptr(&d->writer);
    int r = blob_commit(w, NULL, e);

    d->finished = r == 0;
    if (r < 0)
        d->written = 0; /* nothing was kept */
    return r < 0 ? err_wrap(e, r, "layer %.19s", d->layer->digest) : 0;
}

static uint64_t written(const struct download *d, size_t n)
{
    uint64_t total = 0;

    for (size_t i = 0; i < n; i++)
        total += d[i].finished ? d[i].layer->size : d[i].written;
    return total;
}

/* One attempt at all that is missing. ret_renew: a token has run out meanwhile. */
static int run_layers(struct session *s, struct download *d, size_t n, bool *ret_renew,
                      struct err *e)
{
    cleanup_free struct http_download *t = xcalloc(n, sizeof(*t));
    cleanup_free char(*labels)[32] = xcalloc(n, sizeof(*labels));
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        if (d[i].finished)
            continue;
        snprintf(labels[count], sizeof(*labels), "layer %.19s", d[i].layer->digest);
        t[count] = (struct http_download){.url = session_url(s, "blobs", d[i].layer->digest),
                                          .authorization = s->authorization ?: s->at->authorization,
                                          .secret_headers = s->at->headers,
                                          .label = labels[count],
                                          .size = d[i].layer->size,
                                          .max = d[i].layer->size,
                                          .arena = &s->arena,
                                          .ctx = &d[i],
                                          .begin = begin_layer,
                                          .write = write_layer,
                                          .end = end_layer};
        count++;
    }
    int r = download_run(s->http, t, count, e);
    *ret_renew = false;
    for (size_t i = 0; i < count; i++) {
        free((char *)(uintptr_t)t[i].url);
        if (r == ERR_NOT_TRUSTED && t[i].status == 401 && !*ret_renew)
            *ret_renew = session_authorize(s, t[i].challenge, e) == 0;
    }
    return r;
}

static bool was_resumed(const struct download *d, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (d[i].resumed && !d[i].finished)
            return true;
    return false;
}

int session_get_layers(void *ctx, struct store *store, const struct layer *layers, size_t n,
                       struct err *e)
{
    cleanup_free struct download *d = xcalloc(n, sizeof(*d));
    bool renew, again = true;
    uint64_t before = 0;
    int r = 0;

    for (size_t i = 0; i < n; i++)
        d[i] = (struct download){.store = store, .layer = &layers[i]};
    for (int i = 0; i < RENEWALS_MAX; i++) {
        r = run_layers(ctx, d, n, &renew, e);
        if (r == -EBADMSG && again && was_resumed(d, n)) {
            again = false; /* what an earlier run left was damaged; it is gone now */
            continue;
        }
        if (r == 0 || !renew || (i > 0 && written(d, n) <= before))
            break;
        before = written(d, n);
    }
    /* What has filled the disk is not kept for another try, since nobody could see or remove it. */
    for (size_t i = 0; i < n; i++)
        blob_abort(d[i].writer, !store_is_full(r));
    return r;
}
