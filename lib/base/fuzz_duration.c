#include "base/clock.h"
#include "base/duration.h"
#include "base/util.h"

static void expect(const char *text, uint64_t want_ns)
{
    uint64_t ns;

    if (duration_parse(text, &ns) < 0 || ns != want_ns)
        abort();
}

/* A duration that parses can be printed in each format, and parses again to the same value. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *text = xasprintf("%.*s", (int)size, (const char *)data);
    char out[DURATION_CHARS];
    uint64_t ns;

    if (duration_parse(text, &ns) < 0)
        return 0;
    if (ns > INT64_MAX)
        abort();
    expect(duration_format(ns, out), ns);
    expect(duration_format_one_unit(ns, out), ns);
    expect(duration_format_seconds((int64_t)(ns / NS_PER_S), out), ns - ns % NS_PER_S);
    expect(duration_format_short((int64_t)(ns / NS_PER_S), out), ns - ns % NS_PER_S);
    return 0;
}
