#include "flannel/backend.h"

#include <strings.h>

static const struct backend backend_alloc = {.type = "alloc", .untyped = true};

static const struct backend *const backends[] = {
    &backend_vxlan,     &backend_host_gw, &backend_udp,       &backend_ipip,
    &backend_wireguard, &backend_alloc,   &backend_extension,
};

const struct backend *backend_find(const struct network *net, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(backends); i++) {
        const struct backend *b = backends[i];
        if (strcasecmp(b->type, net->backend.type) != 0)
            continue;
        if (!b->ipv4_only || !network_has(net, V6))
            return b;
        err_set(e, ERR_CONFIG, "the backend %s does not carry IPv6", b->type);
        return NULL;
    }
    err_set(e, ERR_CONFIG,
            "the backend '%.32s' is not supported; there are vxlan, host-gw, udp, ipip, wireguard "
            "(which encrypts, in place of ipsec), alloc and extension",
            net->backend.type);
    return NULL;
}

const char *backend_refuses(const struct backend *b, const struct network *net,
                            const struct lease *peer)
{
    if (!slice_eq_str(peer->type, b->untyped ? "" : b->type) && !slice_eq_str(peer->type, b->type))
        return "it has another BackendType";
    for (enum family f = V4; f < FAMILIES; f++) {
        if (!network_has(net, f) || !peer->subnet[f].ip.family)
            continue;
        if (!peer->public_ip[f].family)
            return "it has a subnet without a public address of that family";
        if (b->data != DATA_NONE && peer->data[f].kind != b->data)
            return "its BackendData is missing";
    }
    return NULL;
}

int backend_ensure_link(struct host *h, const struct link_spec *spec, enum family f, struct err *e)
{
    int r = link_ensure(h->fd, spec, &h->device[f]);

    if (r == -EOPNOTSUPP)
        return err_say(e, r,
                       "this kernel cannot make %s devices; load its module %s, or choose another "
                       "backend",
                       spec->kind, spec->kind);
    if (r == -EEXIST)
        return err_say(e, r, "cannot make %s: another device has its name or its settings",
                       spec->name);
    return r < 0 ? err_set(e, r, "set up the device %s", spec->name) : 0;
}
