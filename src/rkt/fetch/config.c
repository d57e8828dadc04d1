#include "rkt/fetch/config.h"

#include <dirent.h>

#include "auditlog/entry.h"
#include "base/base64.h"
#include "base/file.h"
#include "base/utf8.h"
#include "rkt/fetch/config_internal.h"
#include "tpm/device.h"

#define CONFIG_MEMORY_MAX ((size_t)64 << 20)
#define DATA_DEFAULT      "/var/lib/rkt"
#define MACHINE_CONFIG    "/etc/rkt"

static const struct {
    const char *folder;
    enum config_part part;
} folders[] = {{"auth.d", CONFIG_AUTH},
               {"paths.d", CONFIG_PATHS},
               {"stage1.d", CONFIG_STAGE1},
               {"log.d", CONFIG_LOG}};

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool is_ours(int dirfd, const char *name)
{
    struct stat st;
    size_t n = strlen(name);

    return n > 5 && strcmp(name + n - 5, ".json") == 0 &&
           fstatat(dirfd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode);
}

/* The names of the folder's files in order, so that what is wrong is always the same. */
static int list_files(struct arena *a, DIR *dir, char ***ret, size_t *ret_n)
{
    char **names = arena_alloc(a, CONFIG_FILES_MAX * sizeof(*names));
    size_t n = 0;

    if (!names)
        return -ENOMEM;
    for (struct dirent *d; (errno = 0, d = readdir(dir));) {
        if (!is_ours(dirfd(dir), d->d_name))
            continue;
        if (n == CONFIG_FILES_MAX)
            return -E2BIG;
        names[n] = arena_dup(a, d->d_name, strlen(d->d_name));
        if (!names[n++])
            return -ENOMEM;
    }
    if (errno)
        return -errno;
    qsort(names, n, sizeof(*names), by_name);
    *ret = names;
    *ret_n = n;
    return 0;
}

static int read_one(struct config *c, int dirfd, const char *name, const char *folder,
                    unsigned origin, struct err *e)
{
    cleanup_buf struct buf text;
    struct json *v;

    buf_init(&text, CONFIG_FILE_MAX);
    int r = file_read(dirfd, name, &text);
    if (r < 0)
        return err_set(e, r, "read it");
    /* The strings of the tree are views: they have to outlive the file's buffer. */
    struct slice copy = slice_of(arena_dup(&c->arena, text.p, text.n), text.n);
    buf_wipe(&text);
    if (!copy.p)
        return err_set(e, -ENOMEM, "keep it");
    r = json_parse(&c->arena, utf8_skip_mark(copy), &v, e);
    return r < 0 ? r : config_take(c, folder, v, origin, e);
}

static int read_folder(struct config *c, const char *root, const char *folder, unsigned origin,
                       struct err *e)
{
    cleanup_free char *path = xasprintf("%s/%s", root, folder);
    char **names;
    size_t n;
    DIR *dir = opendir(path);

    if (!dir)
        return errno == ENOENT ? 0 : err_set(e, -errno, "open the configuration folder '%s'", path);
    int r = list_files(&c->arena, dir, &names, &n);
    if (r < 0)
        err_set(e, r, "list the configuration folder '%s'", path);
    for (size_t i = 0; r == 0 && i < n; i++) {
        r = read_one(c, dirfd(dir), names[i], folder, origin, e);
        if (r < 0)
            err_wrap(e, r, "the configuration file '%s/%s'", path, names[i]);
    }
    closedir(dir);
    return r;
}

int config_load(const struct rkt *r, unsigned parts, struct config *ret, struct err *e)
{
    /* The log is the machine's, so a --local-config for other settings does not switch it off. */
    const bool is_moved = r->local_config && strcmp(r->local_config, MACHINE_CONFIG) != 0;
    const struct {
        const char *path;
        unsigned parts;
    } roots[] = {{r->system_config, parts},
                 {MACHINE_CONFIG, is_moved ? parts & CONFIG_LOG : 0},
                 {r->local_config, parts},
                 {r->user_config, parts}};

    *ret = (struct config){.log_file = {RUNLOG_FILE, .origin = ARRAY_LEN(roots)},
                           .log_tpm = {TPM_DEVICE_DEFAULT, .origin = ARRAY_LEN(roots)},
                           .log_timeout_ms = TPM_TIMEOUT_MS};
    arena_init(&ret->arena, CONFIG_MEMORY_MAX);
    for (unsigned i = 0; i < ARRAY_LEN(roots); i++) {
        if (!roots[i].path || !roots[i].path[0])
            continue;
        for (size_t k = 0; k < ARRAY_LEN(folders); k++) {
            int result = folders[k].part & roots[i].parts
                             ? read_folder(ret, roots[i].path, folders[k].folder, i, e)
                             : 0;
            if (result < 0)
                return result;
        }
    }
    return 0;
}

void config_free(struct config *c)
{
    arena_reset_wipe(&c->arena);
    arena_deinit(&c->arena);
}

const struct auth *auth_find(const struct auths *list, const char *host)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcasecmp(list->v[i].host, host) == 0)
            return &list->v[i];
    return NULL;
}

char *auth_header(const struct auth *auth)
{
    if (auth->type == AUTH_OAUTH)
        return xasprintf("Bearer %s", auth->token);
    if (auth->type != AUTH_BASIC)
        return NULL;
    char *plain = xasprintf("%s:%s", auth->user, auth->password);
    char *value = xcalloc(1, sizeof("Basic ") + base64_encoded_len(strlen(plain)));
    memcpy(value, "Basic ", strlen("Basic "));
    base64_encode(plain, strlen(plain), value + strlen("Basic "));
    explicit_bzero(plain, strlen(plain));
    free(plain);
    return value;
}

int config_fill_paths(struct rkt *r, struct err *e)
{
    cleanup_config struct config c = {0};

    if (r->dir)
        return 0;
    int result = config_load(r, CONFIG_PATHS, &c, e);
    if (result == 0)
        r->dir = xstrdup(c.data.text ? c.data.text : DATA_DEFAULT);
    return result;
}
