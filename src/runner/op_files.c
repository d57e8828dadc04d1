/*
 * The operations on files and directories.
 */
#include <dirent.h>
#include <sodium/crypto_hash_sha256.h>
#include <sodium/crypto_hash_sha512.h>

#include "base/hex.h"
#include "base/utf8.h"
#include "runner/accounts.h"
#include "runner/op.h"
#include "runner/root.h"

#define READ_SIZE 65536

static const char *const type_names[(S_IFMT >> 12) + 1] = {
    [S_IFREG >> 12] = "file",         [S_IFDIR >> 12] = "directory",
    [S_IFLNK >> 12] = "symlink",      [S_IFIFO >> 12] = "pipe",
    [S_IFBLK >> 12] = "block_device", [S_IFCHR >> 12] = "character_device",
    [S_IFSOCK >> 12] = "socket",
};

/* JSON would alter a name that is not UTF-8, and the client would then find no such file. */
static int check_name(struct op_call *c, const char *name)
{
    if (utf8_valid(slice_str(name)))
        return 0;
    return err_say(c->err, -EILSEQ, "the file name \"%s\" is not UTF-8", name);
}

static int set_account_name(struct op_call *c, const char *member, enum account_kind kind,
                            uint32_t id)
{
    struct account account;
    const int r = account_find(c->arena, kind, NULL, id, &account, c->err);

    op_set(c, member, r == 0 ? json_str(c->arena, account.name) : json_null(c->arena));
    return r == -ENOENT ? 0 : r;
}

int op_stat(struct op_call *c)
{
    const char *path = NULL;
    char link[PATH_MAX];
    struct stat st;
    const int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    cleanup_close int fd =
        root_open(path, O_PATH | (json_get_bool(c->request, "follow", true) ? 0 : O_NOFOLLOW));
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(c->err, fd < 0 ? fd : -errno, "%s", path);
    op_set_text(c, "type", slice_str(type_names[(st.st_mode & S_IFMT) >> 12] ?: "unknown"));
    op_set_number(c, "mode", st.st_mode & 07777);
    op_set_number(c, "uid", st.st_uid);
    op_set_number(c, "gid", st.st_gid);
    op_set_number(c, "size", st.st_size);
    op_set_number(c, "mtime", st.st_mtime);
    if (S_ISLNK(st.st_mode)) {
        const ssize_t n = readlinkat(fd, "", link, sizeof link);
        if (n < 0)
            return err_set(c->err, -errno, "%s", path);
        op_set_text(c, "link", slice_of(link, (size_t)n));
    }
    return set_account_name(c, "owner", ACCOUNT_USER, st.st_uid)
               ?: set_account_name(c, "group", ACCOUNT_GROUP, st.st_gid);
}

int op_realpath(struct op_call *c)
{
    const char *path = NULL;
    char real[PATH_MAX];
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    r = root_realpath(path, real);
    if (r < 0)
        return err_set(c->err, r, "%s", path);
    op_set_text(c, "path", slice_str(real));
    return check_name(c, real);
}

static int fail_read(struct op_call *c, int r, const char *path)
{
    return r == -EINVAL ? err_say(c->err, r, "%s is not a regular file that can be read", path)
                        : err_set(c->err, r, "%s", path);
}

int op_read(struct op_call *c)
{
    const char *path = NULL;
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    r = root_read(path, c->body);
    return r < 0 ? fail_read(c, r, path) : 0;
}

int op_digest(struct op_call *c)
{
    const char *path = NULL, *algorithm = NULL;
    crypto_hash_sha256_state sha256;
    crypto_hash_sha512_state sha512;
    uint8_t bytes[READ_SIZE], hash[crypto_hash_sha512_BYTES];
    char hex[2 * sizeof hash];
    const int r = op_member(c, "path", &path) ?: op_member(c, "algorithm", &algorithm);

    if (r < 0)
        return r;
    const bool is_256 = strcmp(algorithm, "sha256") == 0;
    if (!is_256 && strcmp(algorithm, "sha512") != 0)
        return err_say(c->err, -EINVAL, "\"algorithm\" must be sha256 or sha512");
    cleanup_close int fd = root_open_file(path);
    if (fd < 0)
        return fail_read(c, fd, path);
    crypto_hash_sha256_init(&sha256);
    crypto_hash_sha512_init(&sha512);
    for (ssize_t n; (n = read(fd, bytes, sizeof bytes)) != 0;) {
        if (n < 0)
            return fail_read(c, -errno, path);
        if (is_256)
            crypto_hash_sha256_update(&sha256, bytes, (size_t)n);
        else
            crypto_hash_sha512_update(&sha512, bytes, (size_t)n);
    }
    if (is_256)
        crypto_hash_sha256_final(&sha256, hash);
    else
        crypto_hash_sha512_final(&sha512, hash);
    const size_t size = is_256 ? crypto_hash_sha256_BYTES : crypto_hash_sha512_BYTES;
    hex_encode(hash, size, hex);
    op_set_text(c, "hex", slice_of(hex, 2 * size));
    return 0;
}

static int is_not_dots(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

int op_list(struct op_call *c)
{
    struct json *names = json_arr(c->arena);
    cleanup_free struct dirent **entries = NULL;
    const char *path = NULL;
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    cleanup_close int fd = root_open(path, O_RDONLY | O_DIRECTORY);
    const int n = fd < 0 ? -1 : scandirat(fd, ".", &entries, is_not_dots, alphasort);
    if (n < 0)
        return err_set(c->err, fd < 0 ? fd : -errno, "%s", path);
    for (int i = 0; i < n; i++) {
        r = r ?: check_name(c, entries[i]->d_name);
        json_add(names, op_copy(c->arena, slice_str(entries[i]->d_name)));
        free(entries[i]);
    }
    op_set(c, "names", names);
    return r;
}

int op_glob(struct op_call *c)
{
    struct json *paths = json_arr(c->arena);
    const char *pattern = NULL;
    glob_t found;
    int r = op_member(c, "pattern", &pattern);

    if (r < 0)
        return r;
    r = root_glob(pattern, &found);
    if (r < 0)
        err_set(c->err, r, "%s", pattern);
    for (size_t i = 0; r == 0 && i < found.gl_pathc; i++) {
        r = check_name(c, found.gl_pathv[i]);
        json_add(paths, op_copy(c->arena, slice_str(found.gl_pathv[i])));
    }
    globfree(&found);
    op_set(c, "paths", paths);
    return r;
}
