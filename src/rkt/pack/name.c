#include "rkt/pack/name.h"

#include "base/slice.h"
#include "rkt/pack/unpack.h"

#define WH ".wh."

/* The next part of a path: moves *p behind it. */
static struct slice next_part(const char **p)
{
    while (**p == '/')
        (*p)++;
    size_t n = strcspn(*p, "/");
    struct slice part = slice_of(*p, n);
    *p += n;
    return part;
}

static int clean(const char *name, bool may_climb, char out[static PATH_MAX], struct err *e)
{
    size_t n = 0;
    unsigned depth = 0;

    if (!name)
        return err_say(e, -EBADMSG, "an entry has no name");
    out[0] = 0;
    for (const char *p = name; *p;) {
        struct slice part = next_part(&p);
        if (part.n == 0 || slice_eq_str(part, "."))
            continue;
        if (slice_eq_str(part, "..") && may_climb) {
            depth -= depth > 0;
            n = (size_t)((strrchr(out, '/') ?: out) - out);
            out[n] = 0;
            continue;
        }
        if (slice_eq_str(part, ".."))
            return err_say(e, -EBADMSG, "'%.200s': '..' may not stand in a name", name);
        if (n + part.n + 2 > PATH_MAX || ++depth > UNPACK_DEPTH_MAX)
            return err_say(e, -EBADMSG, "'%.100s...' is too %s", name,
                           depth > UNPACK_DEPTH_MAX ? "deep" : "long");
        if (n)
            out[n++] = '/';
        memcpy(out + n, part.p, part.n);
        n += part.n;
        out[n] = 0;
    }
    return 0;
}

int name_clean(const char *name, char out[static PATH_MAX], struct err *e)
{
    return clean(name, false, out, e);
}

int name_resolve(const char *name, char out[static PATH_MAX], struct err *e)
{
    return clean(name, true, out, e);
}

int name_whiteout(const char *name, const char **ret_name)
{
    const char *rest = name + strlen(WH);

    if (strncmp(name, WH, strlen(WH)) != 0)
        return WHITEOUT_NONE;
    if (strncmp(rest, WH, strlen(WH)) == 0)
        return strcmp(rest, WH ".opq") == 0 ? WHITEOUT_OPAQUE : WHITEOUT_OTHER;
    if (!*rest || strcmp(rest, ".") == 0 || strcmp(rest, "..") == 0)
        return -EBADMSG;
    *ret_name = rest;
    return WHITEOUT_FILE;
}
