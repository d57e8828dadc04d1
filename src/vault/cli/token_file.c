#include "vault/cli/token_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/process.h"
#include "wire/config/hcl.h"

#define CONFIG_MAX ((size_t)64 * 1024) /* ~/.vault has one key. */

/* Returns the token_helper of ~/.vault, which the caller frees, or NULL. */
static char *helper_path(void)
{
    const char *named = getenv("VAULT_CONFIG_PATH");
    cleanup_free char *path =
        named && *named ? xstrdup(named) : xasprintf("%s/.vault", getenv("HOME") ?: "");
    cleanup_buf struct buf text = {.max = CONFIG_MAX};
    struct slice helper = SLICE_EMPTY;
    struct json *config;
    struct arena a;

    arena_init(&a, 64 * CONFIG_MAX);
    struct err e = {0};
    const bool exists = file_read(AT_FDCWD, path, &text) == 0;
    if (exists && hcl_parse(&a, buf_slice(&text), &config, &e) == 0)
        helper = json_get_str(config, "token_helper");
    else if (exists)
        fprintf(stderr, "WARNING! %s is not valid HCL, so no token_helper is used\n", path);
    char *result = helper.n ? xasprintf("%.*s", (int)helper.n, (const char *)helper.p) : NULL;
    arena_deinit(&a);
    return result;
}

/* Returns 0 without a helper, 1 if it has succeeded, or an error. It may prompt for a passphrase,
 * so it has no time limit. */
static int run_helper(const char *verb, struct slice input, struct buf *out, struct err *e)
{
    cleanup_free char *path = helper_path();
    const char *const argv[] = {path, verb, NULL};
    const struct process_conf conf = {
        .argv = argv, .path = path, .input = input, .output = PROCESS_CAPTURE_STDOUT};
    const struct process_limits limits = {.timeout_ns = PROCESS_NO_TIMEOUT};
    struct process_result result;

    if (!path)
        return 0;
    int r = process_run(&conf, &limits, out, &result, e);
    if (r < 0)
        return err_wrap(e, r, "token_helper");
    return result.status ? err_say(e, ERR_CONFIG, "token_helper '%s %s' failed", path, verb) : 1;
}

static int token_path(char **ret, struct err *e)
{
    const char *home = getenv("HOME");

    if (!home || !*home)
        return err_set(e, ERR_USAGE, "HOME is not set: no place for .vault-token");
    *ret = xasprintf("%s/.vault-token", home);
    return 0;
}

static char *trimmed(const char *text)
{
    text += strspn(text, " \t\r\n");
    size_t n = strlen(text);
    while (n && strchr(" \t\r\n", text[n - 1]))
        n--;
    return xasprintf("%.*s", (int)n, text);
}

static int read_file(char **ret, struct err *e)
{
    cleanup_free char *path = NULL;
    cleanup_free char *text = xmalloc(TOKEN_FILE_MAX + 1);
    size_t n = 0;

    *ret = NULL;
    if (token_path(&path, NULL) < 0)
        return 0;
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "open '%s'", path);
    for (ssize_t got = 1; got > 0 && n < TOKEN_FILE_MAX; n += (size_t)got) {
        got = read(fd, text + n, TOKEN_FILE_MAX - n);
        if (got < 0)
            return err_set(e, -errno, "read '%s'", path);
    }
    text[n] = 0;
    char *token = trimmed(text);
    explicit_bzero(text, n);
    if (!*token)
        free(take_ptr(&token));
    *ret = token;
    return 0;
}

int token_file_read(char **ret, struct err *e)
{
    cleanup_buf struct buf out = {.max = TOKEN_FILE_MAX};
    int r = run_helper("get", SLICE_EMPTY, &out, e);
    const struct slice token = slice_trim(buf_slice(&out), " \t\r\n");

    *ret = r > 0 && token.n ? xasprintf("%.*s", (int)token.n, (const char *)token.p) : NULL;
    buf_wipe(&out);
    if (r < 0)
        return r;
    /* Earlier releases wrote the file even if there was a helper. */
    return *ret ? 0 : read_file(ret, e);
}

static int write_all(int fd, const char *text)
{
    for (size_t n = strlen(text); n;) {
        ssize_t put = write(fd, text, n);
        if (put < 0)
            return -errno;
        text += put;
        n -= (size_t)put;
    }
    return fsync(fd) < 0 ? -errno : 0;
}

int token_file_write(const char *token, struct err *e)
{
    cleanup_free char *path = NULL;
    cleanup_buf struct buf out = {.max = TOKEN_FILE_MAX};
    int r = run_helper("store", slice_str(token), &out, e);

    if (r != 0)
        return MIN(r, 0);
    r = token_path(&path, e);
    if (r < 0)
        return r;
    cleanup_free char *made = xasprintf("%s.XXXXXX", path);
    cleanup_close int fd = mkostemp(made, O_CLOEXEC); /* 0600 */
    if (fd < 0)
        return err_set(e, -errno, "create '%s'", made);
    r = write_all(fd, token);
    if (r == 0 && rename(made, path) < 0)
        r = -errno;
    if (r < 0) {
        unlink(made);
        return err_set(e, r, "write '%s'", path);
    }
    return 0;
}
