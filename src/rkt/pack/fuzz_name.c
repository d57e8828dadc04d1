/* Any name, made clean: no part of it may lead anywhere but down. */
#include "base/util.h"
#include "rkt/pack/name.h"
#include "rkt/pack/unpack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *name = strndup((const char *)data, size);
    char clean[PATH_MAX], again[PATH_MAX];
    unsigned depth = 0;

    if (name_resolve(name, clean, NULL) < 0)
        return 0;
    if (strlen(clean) >= PATH_MAX || *clean == '/' || strstr(clean, "//"))
        abort();
    for (const char *p = clean; *p; p += strspn(p, "/"), depth++) {
        size_t n = strcspn(p, "/");
        const char *gone = NULL;
        if (n == 0 || (n == 1 && *p == '.') || (n == 2 && memcmp(p, "..", 2) == 0))
            abort();
        cleanup_free char *part = strndup(p, n);
        if (name_whiteout(part, &gone) == WHITEOUT_FILE &&
            (!*gone || strcmp(gone, ".") == 0 || strcmp(gone, "..") == 0))
            abort();
        p += n;
    }
    if (depth > UNPACK_DEPTH_MAX || name_clean(clean, again, NULL) < 0 || strcmp(clean, again) != 0)
        abort();
    return 0;
}
