#include "fleet/update/release_source.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/version.h"

#define CONNECT_MS 10000
/* A server that sends less than this for so long has stalled. */
#define SLOW_BYTES  1024
#define SLOW_S      30
#define PROGRESS_NS (2 * NS_PER_S)

bool release_source_is_url(const char *source)
{
    return strncasecmp(source, "http://", 7) == 0 || strncasecmp(source, "https://", 8) == 0;
}

static int read_file(const char *path, struct http_download *d, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    uint8_t piece[64 * 1024];
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, -errno, "open it");
    const uint64_t size = (uint64_t)st.st_size;
    if (!S_ISREG(st.st_mode))
        return err_say(e, ERR_MALFORMED, "it is no regular file");
    if (d->size ? size != d->size : size > d->max)
        return err_say(e, ERR_MALFORMED, "it has %" PRIu64 " bytes, where %s%" PRIu64 " belong",
                       size, d->size ? "" : "at most ", d->size ?: d->max);
    while (d->done < size) {
        const ssize_t n = read(fd, piece, MIN(sizeof piece, size - d->done));
        if (n <= 0)
            return err_set(e, n < 0 ? -errno : -ENODATA, "read it");
        const int r = d->write(d, d->done, piece, (size_t)n, e);
        if (r < 0)
            return r;
        d->done += (uint64_t)n;
    }
    return 0;
}

int release_source_download(struct http_download *d, const struct http_redirect_rules *redirects,
                            struct err *e)
{
    const struct http_session_conf conf = {.redirects = redirects,
                                           .user_agent = user_agent_stead,
                                           .connect_ms = CONNECT_MS,
                                           .slow_bytes = SLOW_BYTES,
                                           .slow_s = SLOW_S};
    cleanup_http_session struct http_session *session = NULL;

    return http_session_new(&conf, &session, e) ?: http_download_run(session, d, 1, NULL, e);
}

static int fetch(struct fleet *f, const char *source, const char *name, struct http_download *d,
                 struct err *e)
{
    const bool slash = *source && source[strlen(source) - 1] == '/';
    const char *place = text_fmt(&f->a, "%s%s%s", source, slash ? "" : "/", name);
    const bool remote = release_source_is_url(source);

    d->arena = &f->a;
    d->url = place;
    /* The signature protects a release, so plain http does no harm. */
    const int r = remote ? release_source_download(d, &http_redirects_download_insecure, e)
                         : read_file(place, d, e);
    /* The error names only the file and not the URL, which may hold a password. The download's own
     * message names the host. */
    return r < 0 ? err_wrap(e, r, "%s", remote ? name : place) : 0;
}

static int fetch_small(struct fleet *f, const char *source, const char *name, struct buf *out,
                       struct err *e)
{
    struct http_download d = {.tries = 2};

    http_download_to_buf(&d, out);
    return fetch(f, source, name, &d, e);
}

static int verify(struct fleet *f, const char *source, const struct release_keys *keys,
                  struct slice text, const char **ret_signer, struct err *e)
{
    cleanup_buf struct buf signature = {.max = PKEY_SIGNATURE_MAX};
    const int r = fetch_small(f, source, RELEASE_SIGNATURE, &signature, e);

    if (r < 0)
        return r;
    *ret_signer = release_keys_find_signer(&f->a, keys, text, buf_slice(&signature));
    if (!*ret_signer)
        return err_say(e, ERR_NOT_TRUSTED,
                       RELEASE_MANIFEST " has been changed, or was signed with another key than %s",
                       keys->origin);
    return 0;
}

int release_source_manifest(struct fleet *f, const char *source, const struct release_keys *keys,
                            struct release *ret, struct err *e)
{
    cleanup_buf struct buf text = {.max = RELEASE_MANIFEST_MAX};
    const char *last = strrchr(source, '/'), *signer = "";

    if (strcmp(last ? last + 1 : source, RELEASE_MANIFEST) == 0)
        return err_say(e, ERR_USAGE, "name the release's directory, and not its " RELEASE_MANIFEST);
    int r = fetch_small(f, source, RELEASE_MANIFEST, &text, e);
    if (r == 0 && keys->n)
        r = verify(f, source, keys, buf_slice(&text), &signer, e);
    if (r == 0 && release_read(&f->a, buf_slice(&text), ret, e) < 0)
        return err_wrap(e, ERR_MALFORMED, RELEASE_MANIFEST);
    ret->signer = signer;
    return r;
}

int release_source_check_name(const char *source, const char *expected,
                              const struct release *release, struct err *e)
{
    struct slice name = slice_str(expected);

    if (!expected && !release_source_is_url(source))
        return 0;
    if (!expected) {
        name = slice_trim(slice_str(source), "/");
        for (const uint8_t *slash; (slash = memchr(name.p, '/', name.n));)
            name = slice_skip(name, (size_t)(slash + 1 - name.p));
    }
    if (slice_eq_str(name, release->name))
        return 0;
    return err_say(e, ERR_NOT_TRUSTED,
                   "the source has the release '%s', which %s does not name: if you mean that one, "
                   "give it as --release",
                   release->name, expected ? "--release" : "its URL");
}

struct transfer {
    const struct release_source *source;
    const char *name;
    release_sink *sink;
    void *ctx;
    uint64_t show_ns; /* When the progress is shown next. */
};

static int pass_on(struct http_download *d, uint64_t offset, const void *p, size_t n, struct err *e)
{
    struct transfer *t = d->ctx;
    const uint64_t now_ns = clock_mono_ns(&clock_system);

    if (offset > d->size || n > d->size - offset)
        return err_say(e, ERR_MALFORMED, "it is longer than its manifest says");
    if (now_ns >= t->show_ns) {
        fprintf(stderr, "%s: %" PRIu64 " of %" PRIu64 " MB\n", t->name, offset / 1000000,
                d->size / 1000000);
        t->show_ns = now_ns + PROGRESS_NS;
        const int r = t->source->check_wanted ? t->source->check_wanted(t->source->ctx, e) : 0;
        if (r < 0)
            return r;
    }
    return t->sink(t->ctx, offset, slice_of(p, n), e);
}

int release_source_image(struct fleet *f, const struct release_source *source,
                         const struct release *release, enum release_image image,
                         release_sink *sink, void *ctx, struct err *e)
{
    struct transfer t = {source, text_fmt(&f->a, "%s.img", release_image_names[image]), sink, ctx,
                         clock_mono_ns(&clock_system) + PROGRESS_NS};
    struct http_download d = {.size = release->images[image].size, .write = pass_on, .ctx = &t};

    return fetch(f, source->place, t.name, &d, e);
}
