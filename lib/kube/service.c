#include "kube/service.h"

static bool allows_all(struct slice ranges)
{
    while (ranges.n) {
        const uint8_t *comma = memchr(ranges.p, ',', ranges.n);
        const size_t n = comma ? (size_t)(comma - ranges.p) : ranges.n;

        if (slice_eq_str(slice_trim(slice_of(ranges.p, n), " \t\r\n"), "0.0.0.0/0"))
            return true;
        ranges = slice_skip(ranges, comma ? n + 1 : n);
    }
    return false;
}

bool kube_service_has_ignored_ranges(const struct json *service)
{
    const struct json *annotations = json_get(json_get(service, "metadata"), "annotations");
    const struct slice ranges = json_get_str(annotations, KUBE_RANGES_ANNOTATION);
    const bool has_field = json_get(json_get(service, "spec"), "loadBalancerSourceRanges");

    return ranges.n && !has_field && !allows_all(ranges);
}
