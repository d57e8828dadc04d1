#include "etcdctl/v2/path.h"

#include "base/slice.h"
#include "base/util.h"

char *path_canonical(const char *path)
{
    const size_t whole = strlen(path);
    char *out = xcalloc(whole + 2, 1);
    size_t n = 0;

    for (const char *at = path; *at; at += *at == '/') {
        const struct slice part = slice_of(at, strcspn(at, "/"));
        at += part.n;
        if (slice_eq_str(part, "..")) {
            while (n && out[--n] != '/')
                continue;
        } else if (part.n && !slice_eq_str(part, ".")) {
            out[n++] = '/';
            memcpy(out + n, part.p, part.n);
            n += part.n;
        }
    }
    if (!n || path[whole - 1] == '/')
        out[n++] = '/';
    out[n] = 0;
    return out;
}
