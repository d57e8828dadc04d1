#include "rkt/engine/account.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/appc/accounts.h"
#include "rkt/engine/target.h"

/* The image's file may be anything: a pipe nobody writes to, a device, a link out of /etc. */
static int read_accounts(const char *path, struct buf *out)
{
    cleanup_close int fd = target_look(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return fd < 0 ? fd : -errno;
    return S_ISREG(st.st_mode) ? file_read_fd(fd, out) : -EINVAL;
}

static int find_in(const char *path, const char *name, uint32_t *ret_id, uint32_t *ret_gid)
{
    cleanup_buf struct buf text;

    buf_init(&text, ACCOUNT_FILE_MAX);
    int r = read_accounts(path, &text);
    if (r == 0)
        r = account_find(buf_slice(&text), name, ret_id, ret_gid);
    if (r == -ENOENT && strcmp(name, "root") == 0) { /* It is 0 in an image without accounts too. */
        *ret_id = *ret_gid = 0;
        return 0;
    }
    return r;
}

static int find_owner(const char *path, struct stat *ret)
{
    cleanup_close int fd = target_look(path, O_PATH);

    return fd < 0 ? fd : fstat(fd, ret) < 0 ? -errno : 0;
}

int account_resolve(const char *user, const char *group, uid_t *ret_uid, gid_t *ret_gid,
                    struct err *e)
{
    struct stat st;
    uint32_t unused, own = UINT32_MAX;
    int r = 0;

    if (account_number(slice_str(user), ret_uid) == 0)
        own = *ret_uid;
    else if (user[0] == '/')
        r = find_owner(user, &st) < 0 ? -ENOENT : (*ret_uid = st.st_uid, 0);
    else
        r = find_in("/etc/passwd", user, ret_uid, &own);
    if (r < 0)
        return err_set(e, r, "user \"%s\" is not in the image (/etc/passwd)", user);
    if (account_number(slice_str(group), ret_gid) == 0)
        return 0;
    if (group[0] == '/')
        r = find_owner(group, &st) < 0 ? -ENOENT : (*ret_gid = st.st_gid, 0);
    else
        r = find_in("/etc/group", group, ret_gid, &unused);
    if (r == -ENOENT && own != UINT32_MAX && strcmp(user, group) == 0) {
        *ret_gid = own;
        return 0;
    }
    return r < 0 ? err_set(e, r, "group \"%s\" is not in the image (/etc/group)", group) : 0;
}
