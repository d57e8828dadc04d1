#include "net/subnet_env.h"

#include "base/env_file.h"

static const char *const network_names[] = {"FLANNEL_NETWORK", "FLANNEL_IPV6_NETWORK"};
static const char *const subnet_names[] = {"FLANNEL_SUBNET", "FLANNEL_IPV6_SUBNET"};

/* Takes what stands before the separator off *rest. */
static struct slice cut(struct slice *rest, char separator)
{
    const uint8_t *at = rest->n ? memchr(rest->p, separator, rest->n) : NULL;
    struct slice first = slice_of(rest->p, at ? (size_t)(at - rest->p) : rest->n);

    *rest = slice_skip(*rest, first.n + (at != NULL));
    return slice_trim(first, " \t\r");
}

/* Lines that are no assignments are skipped, as upstream's plugin does. */
static struct slice value_of(struct slice text, const char *name)
{
    struct env_file f = env_file_of(text);
    struct slice value = SLICE_EMPTY;

    for (int r; (r = env_file_next(&f, NULL)) != 0;)
        if (r > 0 && slice_eq_str(f.name, name))
            value = f.value;
    return value;
}

static int parse_prefix(struct slice text, size_t f, const char *name, struct cidr *ret,
                        struct err *e)
{
    struct cidr c;

    if (cidr_parse(text, &c) < 0 || c.ip.family != (f ? AF_INET6 : AF_INET))
        return err_set(e, ERR_CONFIG, "%s is not an IPv%d prefix", name, f ? 6 : 4);
    *ret = (struct cidr){cidr_first(&c), c.bits};
    return 0;
}

static int parse_family(struct slice text, size_t f, struct subnet_env *env, struct err *e)
{
    struct slice list = value_of(text, network_names[f]), subnet = value_of(text, subnet_names[f]);
    int r = subnet.n ? parse_prefix(subnet, f, subnet_names[f], &env->subnet[f], e) : 0;

    while (r == 0 && list.n) {
        if (env->nnetworks[f] == SUBNET_ENV_NETWORKS_MAX)
            return err_set(e, ERR_CONFIG, "%s has more than %d networks", network_names[f],
                           SUBNET_ENV_NETWORKS_MAX);
        r = parse_prefix(cut(&list, ','), f, network_names[f],
                         &env->networks[f][env->nnetworks[f]++], e);
    }
    return r;
}

static uint32_t parse_mtu(struct slice digits)
{
    uint32_t mtu = 0;

    for (size_t i = 0; i < digits.n; i++) {
        mtu = mtu * 10 + (uint32_t)(digits.p[i] - '0');
        if (digits.p[i] < '0' || digits.p[i] > '9' || mtu > UINT16_MAX + 1)
            return 0;
    }
    return mtu;
}

int subnet_env_parse(struct slice text, struct subnet_env *ret, struct err *e)
{
    struct slice masq = value_of(text, "FLANNEL_IPMASQ");

    *ret = (struct subnet_env){.mtu = parse_mtu(value_of(text, "FLANNEL_MTU")),
                               .ip_masq = slice_eq_str(masq, "true"),
                               .has_policies =
                                   slice_eq_str(value_of(text, "FLANNEL_NETWORK_POLICY"), "true")};
    for (size_t f = 0; f < 2; f++) {
        int r = parse_family(text, f, ret, e);
        if (r < 0)
            return r;
    }
    const char *missing = !ret->nnetworks[0] && !ret->nnetworks[1] ? network_names[0]
                          : !ret->subnet[0].ip.family && !ret->subnet[1].ip.family ? subnet_names[0]
                          : !ret->mtu                                              ? "FLANNEL_MTU"
                          : !masq.n ? "FLANNEL_IPMASQ"
                                    : NULL;
    return missing ? err_set(e, ERR_CONFIG, "%s is missing or invalid", missing) : 0;
}

static int format_family(const struct subnet_env *env, size_t f, struct buf *out)
{
    const struct cidr first_host = {ip_next(env->subnet[f].ip), env->subnet[f].bits};
    char text[CIDR_TEXT];
    int r = 0;

    for (size_t i = 0; r == 0 && i < env->nnetworks[f]; i++)
        r = buf_printf(out, "%s%c%s%s", i ? "" : network_names[f], i ? ',' : '=',
                       cidr_text(&env->networks[f][i], text),
                       i + 1 == env->nnetworks[f] ? "\n" : "");
    if (r == 0 && first_host.ip.family)
        r = buf_printf(out, "%s=%s\n", subnet_names[f], cidr_text(&first_host, text));
    return r;
}

int subnet_env_format(const struct subnet_env *env, struct buf *out)
{
    if (format_family(env, 0, out) < 0 || format_family(env, 1, out) < 0)
        return -ENOBUFS;
    return buf_printf(out, "FLANNEL_MTU=%u\nFLANNEL_IPMASQ=%s\n%s", env->mtu,
                      env->ip_masq ? "true" : "false",
                      env->has_policies ? "FLANNEL_NETWORK_POLICY=true\n" : "");
}
