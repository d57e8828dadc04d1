/*
 * filter_file: programs that were made before. Compiling takes longer than all else that prepare
 * does for an image that is there already.
 */
#include <stdio.h>

#include "base/file.h"
#include "base/hex.h"
#include "crypto/digest.h"
#include "rkt/prepare/filter.h"

#define PROFILE_TEXT_MAX (1 << 20)

static int cache_name(const char *data, const struct app_limits *l, char **ret, struct err *e)
{
    char hex[2 * SHA256_BYTES + 1] = "";
    cleanup_buf struct buf text;
    uint8_t sum[SHA256_BYTES];

    buf_init(&text, PROFILE_TEXT_MAX);
    if (filter_profile_text(l, &text) < 0)
        return err_say(e, ERR_LIMIT, "the seccomp isolator has more than %d bytes of names",
                       PROFILE_TEXT_MAX);
    sha256(buf_slice(&text), sum);
    hex_encode(sum, sizeof sum, hex);
    *ret = xasprintf("%s/cache/seccomp/%s", data, hex);
    return 0;
}

/* Returns 1 if it has written a program, 0 if the app has no filter, or a failure. */
static int make(const char *data, const char *cached, const struct app_limits *l, struct err *e)
{
    cleanup_free char *folder = xasprintf("%s/cache/seccomp", data);
    cleanup_buf struct buf program;

    buf_init(&program, FILTER_BYTES_MAX);
    int r = filter_compile(l, &program, e);
    if (r < 0 || program.n == 0)
        return r;
    r = file_make_dirs(AT_FDCWD, folder, 0700);
    if (r == 0)
        r = file_write(AT_FDCWD, cached, buf_slice(&program), 0600);
    return r < 0 ? err_set(e, r, "write %s", cached) : 1;
}

/* Where no link can be made: file systems have a most of them. */
static int copy(const char *cached, int podfd, const char *path, struct err *e)
{
    cleanup_buf struct buf program;

    buf_init(&program, FILTER_BYTES_MAX);
    int r = file_read(AT_FDCWD, cached, &program);
    if (r == 0)
        r = file_write(podfd, path, buf_slice(&program), 0600);
    return r < 0 ? err_set(e, r, "copy %s to the pod's %s", cached, path) : 0;
}

int filter_write(const char *data, int podfd, const char *path, const struct app_limits *l,
                 struct err *e)
{
    cleanup_free char *cached = NULL;
    struct stat st;
    int r = cache_name(data, l, &cached, e);

    /* An empty file may be a damaged one, so it does not show that the app has no filter. */
    if (r == 0)
        r = stat(cached, &st) == 0 && st.st_size > 0 ? 1 : make(data, cached, l, e);
    if (r <= 0)
        return r;
    return linkat(AT_FDCWD, cached, podfd, path, 0) < 0 ? copy(cached, podfd, path, e) : 0;
}
