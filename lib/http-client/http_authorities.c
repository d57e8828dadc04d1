#include "http-client/http_authorities.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/file.h"

#define HASH_DIGITS 8

int http_authorities_read(const char *dir, struct buf *out, struct err *e)
{
    DIR *d = opendir(dir);
    int r = d ? 0 : -errno;

    for (const struct dirent *it; r == 0 && d && (it = readdir(d));) {
        cleanup_free char *file = xasprintf("%s/%s", dir, it->d_name);
        cleanup_buf struct buf one = {.max = HTTP_AUTHORITIES_MAX};
        struct stat st;
        if (stat(file, &st) < 0 || !S_ISREG(st.st_mode))
            continue;
        r = file_read(AT_FDCWD, file, &one);
        r = r ?: buf_append_slice(out, buf_slice(&one));
        r = r ?: buf_append_byte(out, '\n');
    }
    if (d)
        closedir(d);
    return r < 0 ? err_set(e, r, "read the authorities in %s", dir) : 0;
}

bool http_authorities_are_hashed(const char *dir)
{
    DIR *d = opendir(dir);
    bool found = false;

    for (const struct dirent *it; !found && d && (it = readdir(d));)
        found = strspn(it->d_name, "0123456789abcdef") == HASH_DIGITS &&
                strcmp(it->d_name + HASH_DIGITS, ".0") == 0;
    if (d)
        closedir(d);
    return found;
}
