/* What a name server answers. */
#include "io/srv.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct srv found[SRV_MAX];
    struct dns_message response;
    struct arena a;
    size_t n;

    arena_init(&a, 1u << 20);
    if (dns_read(&a, slice_of(data, size), &response) == 0 &&
        srv_read(&a, &response, found, &n) == 0)
        for (size_t i = 0; i < n; i++)
            if (!strlen(found[i].target))
                abort();
    arena_deinit(&a);
    return 0;
}
