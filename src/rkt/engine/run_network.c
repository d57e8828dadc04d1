#include "rkt/engine/run_internal.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "base/file.h"
#include "net/ip.h"
#include "rkt/engine/guard.h"
#include "rkt/net/dns.h"
#include "rkt/net/files.h"
#include "rkt/net/info.h"
#include "rkt/net/net.h"

#define MDS_PORT 18112 /* of `rkt metadata-service` */

/* Our plugins lie beside the engine. */
static char *plugins_dir(void)
{
    return xasprintf("%s/rkt-plugins", guard_program_dir());
}

static int find_app_port(const struct pod_manifest *m, struct ac_exposed_port *port, struct err *e)
{
    for (size_t i = 0; !port->pod_port && i < m->napps; i++)
        for (size_t k = 0; k < m->apps[i].app->nports; k++)
            if (strcmp(m->apps[i].app->ports[k].name, port->name) == 0)
                port->pod_port = &m->apps[i].app->ports[k];
    return port->pod_port
               ? 0
               : err_set(e, ERR_USAGE, "no app of the pod has a port \"%s\"", port->name);
}

/* The host's resolver for a pod for which nobody has named one: neither flags, nor a network, nor
 * an image. What systemd-resolved asks itself lies in a second file. */
static int use_hosts_resolver(struct run *run, enum net_kind kind, struct err *e)
{
    static const char *const files[] = {"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"};
    enum dns_mode resolv = DNS_DEFAULT, hosts;
    const char *mode = run->settings->dns_conf_mode;
    int r = mode ? dns_mode_parse(mode, &resolv, &hosts) : 0, fd = run->parent.podfd;
    cleanup_buf struct buf text, own;

    buf_init(&text, DNS_FILE_MAX);
    buf_init(&own, DNS_FILE_MAX);
    if (r < 0 || resolv != DNS_DEFAULT || kind == NET_NONE ||
        faccessat(fd, DNS_OF_HOST_FILE, F_OK, 0) < 0 || faccessat(fd, "resolv.conf", F_OK, 0) == 0)
        return 0;
    for (size_t i = 0; r == 0 && own.n == 0 && i < ARRAY_LEN(files); i++) {
        buf_clear(&text);
        if (file_read(AT_FDCWD, files[i], &text) == 0)
            r = kind == NET_HOST ? buf_append_slice(&own, buf_slice(&text))
                                 : dns_of_host_text(&own, buf_slice(&text));
    }
    if (r == 0 && own.n)
        r = net_file_write(fd, "resolv.conf", buf_slice(&own));
    return r < 0 ? err_set(e, r, "write the pod's resolv.conf") : 0;
}

static int make_networks(struct run *run, const char *const *nets, struct err *e)
{
    struct pod_manifest *m = &run->manifest;
    cleanup_free char *plugins = plugins_dir();
    struct net_want want = {.uuid = run->uuid,
                            .podfd = run->parent.podfd,
                            .nets = nets,
                            .ports = m->ports,
                            .nports = m->nports,
                            .local_config = run->settings->local_config,
                            .plugins = plugins,
                            .debug = run->settings->debug};
    enum dns_mode hosts = DNS_DEFAULT;
    int r = dns_mode_parse(run->settings->dns_conf_mode ? run->settings->dns_conf_mode : "",
                           &want.resolv, &hosts);

    if (r < 0)
        return err_set(e, r, "--dns-conf-mode=%s", run->settings->dns_conf_mode);
    for (size_t i = 0; i < m->nports && r == 0; i++)
        r = find_app_port(m, &m->ports[i], e);
    return r < 0 ? r : net_up(&want, &run->inside.netns, e);
}

/* The host as the pod sees it: the first address of its first network, where our plugins and those
 * of CNI have the gateway. "" when there is no way. */
static void find_host(struct run *run, enum net_kind kind, char out[static IP_TEXT])
{
    struct ip ip, mask;
    struct net_info *nets;
    size_t n = 0;

    snprintf(out, IP_TEXT, "%s", kind == NET_HOST ? "127.0.0.1" : "");
    if (kind != NET_OWN || net_info_read(run->parent.podfd, &run->arena, &nets, &n, NULL) < 0 ||
        n == 0 || ip_parse(slice_str(nets[0].ip), &ip) < 0 || ip.family != AF_INET ||
        ip_parse(slice_str(nets[0].mask), &mask) < 0 || mask.family != AF_INET)
        return;
    for (size_t i = 0; i < ip_len(&ip); i++)
        ip.b[i] &= mask.b[i];
    ip = ip_next(ip);
    ip_text(&ip, out);
}

/* Where the apps can ask who they are. */
static void tell_metadata(struct run *run, enum net_kind kind)
{
    const char *token = run->settings->mds_token;
    char host[IP_TEXT];

    if (!token || !*token)
        return;
    find_host(run, kind, host);
    cleanup_free char *url = *host ? xasprintf("http://%s:%d/%s", host, MDS_PORT, token) : NULL;
    for (size_t i = 0; i < run->inside.plan.n; i++)
        plan_set_env(&run->inside.plan.apps[i], "AC_METADATA_URL", url);
}

int run_network_up(struct run *run, struct err *e)
{
    static const char *const by_default[] = {"default", NULL};
    char **given = run->settings->nets;
    const char *const *nets = given && given[0] ? (const char *const *)given : by_default;
    enum net_kind kind;
    int r = run->inside.fly ? 0 : net_kind_of(nets, &kind, e);

    run->inside.netns = -1;
    if (r < 0 || run->inside.fly)
        return r;
    run->inside.own_net = kind != NET_HOST;
    run->inside.loopback = kind == NET_NONE;
    r = kind == NET_OWN ? make_networks(run, nets, e) : 0;
    if (r == 0)
        r = use_hosts_resolver(run, kind, e);
    if (r == 0)
        tell_metadata(run, kind);
    return r;
}

int run_network_down(int podfd, const char *uuid, struct err *e)
{
    cleanup_free char *plugins = plugins_dir();

    if (faccessat(podfd, "netns", F_OK, 0) < 0 && faccessat(podfd, "net-info.json", F_OK, 0) < 0)
        return 0;
    return net_down(podfd, uuid, plugins, e);
}

int run_network_leave(int podfd, const char *uuid, struct err *e)
{
    cleanup_free char *plugins = plugins_dir();

    return net_leave(podfd, uuid, plugins, e);
}
