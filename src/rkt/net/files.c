#include "rkt/net/files.h"

#include <stdio.h>
#include <sys/file.h>

#include "base/file.h"

#define MADE_MAX  (1 << 20) /* an answer, the ports, a path */
#define NAME_TEXT 64

int net_file_write(int podfd, const char *path, struct slice text)
{
    char tmp[NAME_MAX + sizeof(NET_DIR) + 8];

    if (snprintf(tmp, sizeof(tmp), "%s.tmp", path) >= (int)sizeof(tmp))
        return -ENAMETOOLONG;
    cleanup_close int fd =
        openat(podfd, tmp, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (fd < 0)
        return -errno;
    int r = file_write_fd(fd, text);
    return r == 0 ? file_replace_unsynced(podfd, tmp, path) : r;
}

int net_info_write(int podfd, const struct net_info *v, size_t n)
{
    cleanup_buf struct buf text;

    buf_init(&text, NET_INFO_MAX);
    int r = net_info_text(&text, v, n);
    return r < 0 ? r : net_file_write(podfd, NET_INFO_FILE, buf_slice(&text));
}

static const char *made_name(const char *ifname, char out[static NAME_TEXT])
{
    snprintf(out, NAME_TEXT, NET_DIR "/%s.json", ifname);
    return out;
}

int net_made_write(struct arena *a, int podfd, const char *ifname, const struct net_made *m)
{
    char name[NAME_TEXT];
    struct json *v = json_obj(a);

    json_set_cstr(v, "path", json_cstr(a, m->path));
    json_set_cstr(v, "runtimeConfig", json_clone(a, m->runtime));
    json_set_cstr(v, "result", json_clone(a, m->result));
    if (m->origin)
        json_set_cstr(v, "origin", json_cstr(a, m->origin));
    if (m->unmade)
        json_set_cstr(v, "unmade", json_i64(a, (int64_t)m->unmade));
    struct slice text = json_text(a, v);
    return text.p ? net_file_write(podfd, made_name(ifname, name), text) : -ENOMEM;
}

int net_made_read(struct arena *a, int podfd, const char *ifname, struct net_made *ret)
{
    char name[NAME_TEXT];
    struct json *v = NULL;
    cleanup_buf struct buf text;

    *ret = (struct net_made){.path = ""};
    buf_init(&text, MADE_MAX);
    const int r = file_read(podfd, made_name(ifname, name), &text);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    void *copy = arena_dup(a, text.p, text.n);
    if (!copy || json_parse(a, slice_of(copy, text.n), &v, NULL) < 0)
        return 0;
    struct slice path = json_get_str(v, "path"), origin = json_get_str(v, "origin");
    const char *found = path.n ? arena_dup(a, path.p, path.n) : NULL;
    *ret = (struct net_made){.path = found ? found : "",
                             .origin = origin.n ? arena_dup(a, origin.p, origin.n) : NULL,
                             .runtime = json_get(v, "runtimeConfig"),
                             .result = json_get(v, "result"),
                             .unmade = (size_t)MAX(json_get_i64(v, "unmade", 0), 0)};
    return 0;
}

int net_lock(int podfd, struct err *e)
{
    if (mkdirat(podfd, NET_DIR, 0755) < 0 && errno != EEXIST)
        return err_set(e, -errno, "make the pod's folder " NET_DIR);
    cleanup_close int fd = openat(podfd, NET_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_set(e, -errno, "open the pod's folder " NET_DIR);
    for (int waited = 0; flock(fd, LOCK_EX | LOCK_NB) < 0; waited++) {
        if (errno != EWOULDBLOCK && errno != EINTR)
            return err_set(e, -errno, "lock the pod's folder " NET_DIR);
        if (waited == NET_LOCK_WAIT_MS)
            return err_set(e, ERR_IN_USE, "a plugin still makes the pod's network");
        usleep(1000);
    }
    return take_fd(&fd);
}

int net_netns_read(int podfd, char ret[static NETNS_PATH_MAX])
{
    cleanup_buf struct buf text;

    ret[0] = 0;
    buf_init(&text, NETNS_PATH_MAX - 1);
    int r = file_read(podfd, NETNS_FILE, &text);
    if (r < 0)
        return r;
    memcpy(ret, text.p ? text.p : (const uint8_t *)"", text.n);
    ret[text.n] = 0;
    return 0;
}
