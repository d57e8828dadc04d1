#include "wire/http/proxy_header.h"

#include <stdlib.h>

/* Within its bounds, and the same for the beginning of the bytes as for all of them. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct proxy_header h, again;
    int r = proxy_header_read(slice_of(data, size), &h);

    if (h.n > size || h.n > PROXY_HEADER_MAX || (r != 0 && h.n))
        abort();
    if (r == 0 && h.n &&
        (proxy_header_read(slice_of(data, h.n), &again) != 0 || again.n != h.n ||
         proxy_header_read(slice_of(data, h.n - 1), &again) != 1))
        abort();
    r = proxy_header_read_v2(slice_of(data, size), &h);
    if (h.n > size || (r != 0 && h.n))
        abort();
    if (h.n) {
        uint8_t out[PROXY_HEADER_MAX + 1];

        if (proxy_header_read_v2(slice_of(out, proxy_header_write(2, &h.endpoints, out)), &again) ||
            strcmp(again.addr, h.addr) != 0 ||
            proxy_header_read(slice_of(out, proxy_header_write(1, &h.endpoints, out)), &again) ||
            strcmp(again.addr, h.addr) != 0)
            abort();
    }
    return 0;
}
