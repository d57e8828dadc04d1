/* A forwarded request that is accepted must be written again as the same bytes. */
#include "vault/server/forwarded.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf out = {.max = size};
    struct forwarded f;

    if (forwarded_decode(slice_of(data, size), &f) < 0)
        return 0;
    struct peer peer = {
        .port = f.peer.port, .cert_der = f.peer.cert_der, .cert_chain = f.peer.cert_chain};
    memcpy(peer.addr, f.peer.addr, sizeof f.peer.addr);
    memcpy(peer.cert_serial, f.peer.cert_serial, sizeof f.peer.cert_serial);
    const struct request rq = {.http = &f.http, .peer = &peer, .limits = f.limits};
    int r = forwarded_encode(&rq, &out);
    assert(r == 0 && slice_starts(slice_of(data, size), buf_slice(&out)));
    return 0;
}
