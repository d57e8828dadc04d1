#include "vault/server/unix_listener.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include "vault/core/field.h"

static bool parse_id(const char *text, int64_t *ret)
{
    return field_i64(slice_str(text), ret) == 0 && *ret >= 0 && *ret < UINT32_MAX;
}

int unix_listener_open(struct io_server *io, const struct listener_conf *l, struct err *e)
{
    const struct passwd *user = l->socket_user ? getpwnam(l->socket_user) : NULL;
    const struct group *group = l->socket_group ? getgrnam(l->socket_group) : NULL;
    int64_t uid = user ? (int64_t)user->pw_uid : -1, gid = group ? (int64_t)group->gr_gid : -1;

    if (l->socket_user && !user && !parse_id(l->socket_user, &uid))
        return err_say(e, ERR_CONFIG, "socket_user: there is no user \"%s\"", l->socket_user);
    if (l->socket_group && !group && !parse_id(l->socket_group, &gid))
        return err_say(e, ERR_CONFIG, "socket_group: there is no group \"%s\"", l->socket_group);
    /* Nobody else may connect before the owner is right. */
    const mode_t mask = umask(0077);
    const mode_t mode = l->socket_mode ? (mode_t)strtoul(l->socket_mode, NULL, 8) : 0777 & ~mask;
    const int r = io_server_listen_at(io, &(struct io_listen){.path = l->path}, NULL, e);
    umask(mask);
    if (r == 0 && (((uid >= 0 || gid >= 0) && lchown(l->path, (uid_t)uid, (gid_t)gid) < 0) ||
                   fchmodat(AT_FDCWD, l->path, mode, AT_SYMLINK_NOFOLLOW) < 0))
        return err_set(e, -errno, "set the owner and mode of '%s'", l->path);
    return r;
}
