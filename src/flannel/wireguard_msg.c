#include "flannel/wireguard_msg.h"

#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <netinet/in.h>

static_assert(LEASE_KEY_LEN == WG_KEY_LEN, "a lease holds the kernel's key");

void wg_put_get_family(struct nl_msg *m)
{
    const struct genlmsghdr header = {.cmd = CTRL_CMD_GETFAMILY, .version = 1};

    nl_begin(m, GENL_ID_CTRL, NLM_F_ACK, &header, sizeof(header));
    nl_put_str(m, CTRL_ATTR_FAMILY_NAME, WG_GENL_NAME);
}

uint16_t wg_family_id(const struct nlmsghdr *h)
{
    struct slice content = nl_attr(h, GENL_HDRLEN, CTRL_ATTR_FAMILY_ID);
    uint16_t id = 0;

    if (content.n == sizeof(id))
        memcpy(&id, content.p, sizeof(id));
    return id;
}

static void begin(struct nl_msg *m, const struct wg_device *d, uint8_t command, uint16_t flags)
{
    const struct genlmsghdr header = {.cmd = command, .version = WG_GENL_VERSION};

    nl_begin(m, d->family_id, flags, &header, sizeof(header));
    nl_put_u32(m, WGDEVICE_A_IFINDEX, d->index);
}

void wg_put_set_device(struct nl_msg *m, const struct wg_device *d,
                       const uint8_t private_key[static LEASE_KEY_LEN], uint16_t port)
{
    begin(m, d, WG_CMD_SET_DEVICE, NLM_F_ACK);
    nl_put(m, WGDEVICE_A_PRIVATE_KEY, private_key, WG_KEY_LEN);
    nl_put_u16(m, WGDEVICE_A_LISTEN_PORT, port);
}

static void put_endpoint(struct nl_msg *m, const struct wg_peer *peer)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(peer->port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(peer->port)};

    memcpy(&v4.sin_addr, peer->endpoint.b, sizeof(v4.sin_addr));
    memcpy(&v6.sin6_addr, peer->endpoint.b, sizeof(v6.sin6_addr));
    if (peer->endpoint.family == AF_INET)
        nl_put(m, WGPEER_A_ENDPOINT, &v4, sizeof(v4));
    else
        nl_put(m, WGPEER_A_ENDPOINT, &v6, sizeof(v6));
}

static void put_allowed(struct nl_msg *m, const struct wg_peer *peer)
{
    size_t list = nl_nest(m, WGPEER_A_ALLOWEDIPS);

    for (enum family f = V4; f < FAMILIES; f++) {
        const struct cidr *subnet = &peer->allowed[f];
        if (!subnet->ip.family)
            continue;
        size_t item = nl_nest(m, 0);
        nl_put_u16(m, WGALLOWEDIP_A_FAMILY, subnet->ip.family);
        nl_put(m, WGALLOWEDIP_A_IPADDR, subnet->ip.b, ip_len(&subnet->ip));
        nl_put_u8(m, WGALLOWEDIP_A_CIDR_MASK, subnet->bits);
        nl_nest_end(m, item);
    }
    nl_nest_end(m, list);
}

void wg_put_set_peer(struct nl_msg *m, const struct wg_device *d, const struct wg_peer *peer,
                     const uint8_t psk[static LEASE_KEY_LEN], uint16_t keepalive_s)
{
    begin(m, d, WG_CMD_SET_DEVICE, NLM_F_ACK);
    size_t list = nl_nest(m, WGDEVICE_A_PEERS), item = nl_nest(m, 0);
    nl_put(m, WGPEER_A_PUBLIC_KEY, peer->public_key, WG_KEY_LEN);
    nl_put_u32(m, WGPEER_A_FLAGS, WGPEER_F_REPLACE_ALLOWEDIPS);
    nl_put(m, WGPEER_A_PRESHARED_KEY, psk, WG_KEY_LEN);
    nl_put_u16(m, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, keepalive_s);
    put_endpoint(m, peer);
    put_allowed(m, peer);
    nl_nest_end(m, item);
    nl_nest_end(m, list);
}

void wg_put_remove_peer(struct nl_msg *m, const struct wg_device *d,
                        const uint8_t public_key[static LEASE_KEY_LEN])
{
    begin(m, d, WG_CMD_SET_DEVICE, NLM_F_ACK);
    size_t list = nl_nest(m, WGDEVICE_A_PEERS), item = nl_nest(m, 0);
    nl_put(m, WGPEER_A_PUBLIC_KEY, public_key, WG_KEY_LEN);
    nl_put_u32(m, WGPEER_A_FLAGS, WGPEER_F_REMOVE_ME);
    nl_nest_end(m, item);
    nl_nest_end(m, list);
}

void wg_put_get_device(struct nl_msg *m, const struct wg_device *d)
{
    begin(m, d, WG_CMD_GET_DEVICE, NLM_F_DUMP);
}

void wg_each_peer(const struct nlmsghdr *h, void (*found)(void *ctx, const uint8_t *public_key),
                  void *ctx)
{
    struct slice list = nl_attr(h, GENL_HDRLEN, WGDEVICE_A_PEERS), item;

    for (uint16_t type; nl_next(&list, &type, &item);) {
        struct slice key = nl_nested(item, WGPEER_A_PUBLIC_KEY);
        if (key.n == WG_KEY_LEN)
            found(ctx, key.p);
    }
}
