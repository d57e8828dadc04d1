#include "fleet/status/pods.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/utf8.h"

#define RUNNING_PODS_DIR "/var/lib/rkt/pods/run"
/* The size of a log's tail: several screens of lines, and little enough to ask for every few
 * seconds. */
#define LOG_TAIL_BYTES ((off_t)64 * 1024)
/* Names and apps are limited, because the record of all pods has to fit into RESPONSE_MAX. */
#define NAME_SHOWN_MAX 128
#define APPS_SHOWN_MAX 32

/* A pod runs while its directory is locked. */
int pods_list(struct fleet *f, struct json **ret, struct err *e)
{
    DIR *dir = opendir(RUNNING_PODS_DIR);
    int r = dir || errno == ENOENT ? 0 : -errno;

    *ret = json_arr(&f->a);
    for (const struct dirent *entry; dir && (entry = file_next_entry(dir, &r));) {
        if (entry->d_name[0] == '.')
            continue;
        const char *path = text_fmt(&f->a, RUNNING_PODS_DIR "/%s", entry->d_name);
        cleanup_close int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0 && errno != ENOENT && errno != ENOTDIR)
            r = -errno;
        else if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK)
            json_add(*ret, json_fmt(&f->a, "%s", entry->d_name));
    }
    if (dir)
        closedir(dir);
    return r < 0 ? err_set(e, r, "read " RUNNING_PODS_DIR) : 0;
}

const char *pod_file(struct fleet *f, const char *uuid, const char *name)
{
    return text_fmt(&f->a, RUNNING_PODS_DIR "/%s/%s", uuid, name);
}

static int read_manifest(struct fleet *f, const char *uuid, struct json **ret, struct err *e)
{
    const char *text = NULL;

    return fleet_read_file(f, pod_file(f, uuid, "pod"), &text, e)
               ?: json_parse_object(&f->a, slice_str(text), ret, e);
}

static struct slice annotation(const struct json *owner, const char *name)
{
    json_each (pair, json_get(owner, "annotations"))
        if (slice_eq_str(json_get_str(pair, "name"), name))
            return json_get_str(pair, "value");
    return SLICE_EMPTY;
}

/* kubelet keeps an app's log in /var/log/pods/NAMESPACE_POD_UID, which tells the pod's name. */
static struct slice name_in_kubernetes(struct fleet *f, const struct json *apps)
{
    const struct slice dir = SLICE_LIT("/var/log/pods/"),
                       path = annotation(apps ? apps->first : NULL, "stead/log-path");

    if (!slice_starts(path, dir))
        return SLICE_EMPTY;
    const char *space = text_copy(&f->a, slice_skip(path, dir.n)), *name = strchr(space, '_');
    return name ? slice_str(text_fmt(&f->a, "%.*s/%.*s", (int)(name - space), space,
                                     (int)strcspn(name + 1, "_/"), name + 1))
                : SLICE_EMPTY;
}

int pod_describe(struct fleet *f, const char *uuid, struct json **ret, int64_t *ret_pid)
{
    struct arena *a = &f->a;
    struct json *manifest = NULL, *apps = json_arr(a);
    const char *pid = "", *given = "";
    struct stat st;
    const int r = read_manifest(f, uuid, &manifest, NULL)
                      ?: fleet_read_file(f, pod_file(f, uuid, "ppid"), &pid, NULL);

    if (r < 0)
        return r;
    *ret_pid = strtoll(pid, NULL, 10);
    if (*ret_pid <= 1 || stat(pod_file(f, uuid, "ppid"), &st) < 0)
        return ERR_NOT_FOUND;
    json_each (app, json_get(manifest, "apps"))
        if (apps->n < APPS_SHOWN_MAX)
            json_add(apps,
                     text_object(a, "name",
                                 text_ascii(a, json_get_str(app, "name"), NAME_SHOWN_MAX), "image",
                                 text_ascii(a, json_get_str(json_get(app, "image"), "name"),
                                            NAME_SHOWN_MAX),
                                 NULL));
    const struct slice name = fleet_read_file(f, pod_file(f, uuid, "name"), &given, NULL) == 0
                                  ? slice_trim(slice_str(given), "\n")
                                  : name_in_kubernetes(f, json_get(manifest, "apps"));
    *ret = text_object(a, "name", text_ascii(a, name, NAME_SHOWN_MAX), NULL);
    json_set_cstr(*ret, "started_s", json_i64(a, st.st_mtime));
    json_set_cstr(*ret, "apps", apps);
    return 0;
}

static int read_tail(struct fleet *f, const char *path, const char **ret, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    char *text = arena_alloc(&f->a, LOG_TAIL_BYTES + 1);
    struct stat st;

    assert(text);
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, -errno, "open %s", path);
    if (!S_ISREG(st.st_mode))
        return err_say(e, ERR_USAGE, "%s is not a regular file", path);
    const off_t from = MAX(st.st_size - LOG_TAIL_BYTES, (off_t)0);
    const ssize_t n = pread(fd, text, LOG_TAIL_BYTES, from);
    if (n < 0)
        return err_set(e, -errno, "read %s", path);
    utf8_tame(text, (size_t)n, true);
    text[n] = '\0';
    *ret = from && strchr(text, '\n') ? strchr(text, '\n') + 1 : text;
    return 0;
}

int pod_log_path(struct fleet *f, const char *uuid, const char *app, const char **ret,
                 struct err *e)
{
    struct json *manifest = NULL;
    const bool plain = *uuid && !uuid[strspn(uuid, "0123456789abcdef-")];
    const int r = plain ? read_manifest(f, uuid, &manifest, e) : -ENOENT;

    if (r < 0 && r != -ENOENT)
        return r;
    json_each (one, json_get(manifest, "apps")) {
        const struct slice elsewhere = annotation(one, "stead/log-path");
        if (slice_eq_str(json_get_str(one, "name"), app)) {
            *ret = elsewhere.n ? text_copy(&f->a, elsewhere)
                               : pod_file(f, uuid, text_fmt(&f->a, "logs/%s", app));
            return 0;
        }
    }
    return err_say(e, ERR_USAGE, "this machine has no such pod or app");
}

int pod_read_log(struct fleet *f, const char *uuid, const char *app, const char **ret,
                 struct err *e)
{
    const char *path = "";

    return pod_log_path(f, uuid, app, &path, e) ?: read_tail(f, path, ret, e);
}
