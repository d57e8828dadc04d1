#include "base/log.h"
#include "confd/resource.h"

/* Whatever stands in conf.d is refused with words, or names a template and a target. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char confdir[] = "/c", prefix[] = "", backend[] = "env";
    const struct conf conf = {.confdir = confdir, .prefix = prefix, .backend = backend};
    struct resource r;
    struct err e = {0};
    struct arena a;

    log_set_level(LOG_FATAL);
    arena_init(&a, (size_t)16 << 20);
    if (resource_parse(&a, "fuzz.toml", slice_of(data, size), &conf, &r, &e) < 0) {
        if (!e.msg[0])
            abort();
    } else if (!r.src[0] || !r.dest[0]) {
        abort();
    }
    arena_deinit(&a);
    return 0;
}
