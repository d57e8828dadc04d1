/* A name server's response with PTR records, and the same bytes as /etc/hosts. */
#include "base/util.h"
#include "io/reverse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reverse_names found = {0};
    FILE *hosts = size ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;

    struct dns_message message;
    struct arena a;
    arena_init(&a, 1U << 20);
    (void)dns_read(&a, slice_of(data, size), &message);
    reverse_read_response(&message, &found);
    arena_deinit(&a);
    if (hosts) {
        reverse_read_hosts(hosts, "10.0.0.1", &found);
        (void)fclose(hosts);
    }
    for (size_t i = 0; i < found.n; i++)
        assert(found.names[i][0]);
    reverse_names_deinit(&found);
    return 0;
}
