#include "base/util.h"
#include "runner/package_db.h"

/* Each parser advances, and gives only packages with a name. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    bool (*const parsers[])(struct slice *, struct package *) = {
        package_next_dpkg, package_next_apk, package_next_rpm};

    for (size_t i = 0; i < ARRAY_LEN(parsers); i++) {
        struct slice rest = slice_of(data, size);
        struct package p;
        for (size_t left = size; parsers[i](&rest, &p); left = rest.n)
            if (rest.n >= left || p.name.n == 0)
                abort();
    }
    return 0;
}
