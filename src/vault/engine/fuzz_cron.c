#include "base/util.h"
#include "vault/engine/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const int64_t start_s = 3981398400; /* in 2096, before the longest gap between leap days */
    struct err e = {0};
    struct cron c;

    if (cron_parse(slice_of(data, n), &c, &e) < 0)
        return 0;
    int64_t next = cron_next(&c, start_s);
    assert(next > start_s && next % 60 == 0);
    assert(cron_next(&c, next - 1) == next && cron_next(&c, next) > next);
    return 0;
}
