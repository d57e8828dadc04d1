/* An endpoint as ETCDCTL_ENDPOINTS and flags have it, and as a server of a cluster names others. */
#include "etcd-client/client_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *text = xcalloc(1, size + 1);

    memcpy(text, data, size);
    for (int tls = 0; tls < 2; tls++) {
        struct endpoint ep;
        if (endpoint_parse(&ep, text, tls, NULL) == 0)
            assert(ep.host[0] && ep.port[0]);
        endpoint_deinit(&ep);
    }
    return 0;
}
