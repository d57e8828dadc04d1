#include "sockaddr/sockaddr.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct if_address addresses[] = {
        {{{AF_INET, {127, 0, 0, 1}}, 8}, "lo", IFF_UP | IFF_LOOPBACK},
        {{{AF_INET, {10, 1, 2, 3}}, 0}, "eth0", IFF_UP, true},
        {{{AF_INET6, {0xfd, [15] = 1}}, 64}, "eth0", IFF_UP, true},
    };
    cleanup_buf struct buf out = {.max = 1 << 16};
    struct err e = {0};
    int r = sockaddr_execute(slice_of(data, size), addresses, ARRAY_LEN(addresses), &out, &e);

    assert(r == 0 || (r < 0 && e.msg[0]));
    return 0;
}
