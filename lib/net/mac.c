#include "net/mac.h"

#include <ctype.h>
#include <errno.h>
#include <sys/random.h>

#define MULTICAST 1
#define LOCAL     2

int mac_parse(struct slice text, uint8_t ret[static MAC_LEN])
{
    if (text.n != MAC_TEXT - 1 || (text.p[2] != ':' && text.p[2] != '-'))
        return -EINVAL;
    for (size_t i = 0; i < MAC_LEN; i++) {
        const uint8_t *p = text.p + 3 * i;
        if (!isxdigit(p[0]) || !isxdigit(p[1]) || (i > 0 && p[-1] != text.p[2]))
            return -EINVAL;
        ret[i] = (uint8_t)strtoul((const char[]){(char)p[0], (char)p[1], 0}, NULL, 16);
    }
    return 0;
}

const char *mac_text(const uint8_t mac[static MAC_LEN], char out[static MAC_TEXT])
{
    snprintf(out, MAC_TEXT, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3], mac[4],
             mac[5]);
    return out;
}

bool mac_is_unicast(const uint8_t mac[static MAC_LEN])
{
    static const uint8_t zero[MAC_LEN];

    return !(mac[0] & MULTICAST) && memcmp(mac, zero, MAC_LEN) != 0;
}

int mac_random(uint8_t ret[static MAC_LEN])
{
    if (getrandom(ret, MAC_LEN, 0) != MAC_LEN)
        return -errno;
    ret[0] = (uint8_t)((ret[0] & ~MULTICAST) | LOCAL);
    return 0;
}
