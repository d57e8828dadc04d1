#include "rkt/engine/run_internal.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "base/file.h"
#include "net/ip.h"
#include "rkt/engine/guard.h"
#include "rkt/net/dns.h"
#include "rkt/net/files.h"
#include "rkt/net/firewall.h"
#include "rkt/net/flows.h"
#include "rkt/net/info.h"
#include "rkt/net/net.h"
#include "rkt/net/ports.h"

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

/* Servers announce to their peers what their own name resolves to. An ACI's own hosts file and the
 * host's stay as they are. */
static int name_own_address(struct run *run, struct err *e)
{
    cleanup_buf struct buf old, text;

    buf_init(&old, DNS_FILE_MAX);
    buf_init(&text, DNS_FILE_MAX + IP_TEXT);
    int r = file_read(run->parent.podfd, "hosts", &old);
    if (r == 0)
        r = dns_hosts_with_address(&text, buf_slice(&old), run->nets[0].ip);
    if (r == 0)
        r = net_file_write(run->parent.podfd, "hosts", buf_slice(&text));
    return r < 0 && r != -ENOENT ? err_set(e, r, "write the pod's address into its hosts file") : 0;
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
                            .netns = run->users_net >= 0 ? &run->users_net : NULL,
                            .debug = run->settings->debug};
    enum dns_mode hosts = DNS_DEFAULT;
    int r = dns_mode_parse(run->settings->dns_conf_mode ? run->settings->dns_conf_mode : "",
                           &want.resolv, &hosts);

    if (run->settings->is_mutable) {
        want.file = ac_pairs_get(&m->annotations, MUTABLE_CNI_CONF);
        want.file_plugins = ac_pairs_get(&m->annotations, MUTABLE_CNI_PATH);
        want.file_args = ac_pairs_get(&m->annotations, MUTABLE_CNI_ARGS);
        want.file_runtime = ac_pairs_get(&m->annotations, MUTABLE_CNI_RUNTIME);
    }
    if (r < 0)
        return err_set(e, r, "--dns-conf-mode=%s", run->settings->dns_conf_mode);
    for (size_t i = 0; i < m->nports && r == 0; i++)
        r = find_app_port(m, &m->ports[i], e);
    if (r == 0)
        r = net_up(&want, &run->inside.netns, e);
    if (r == 0)
        r = net_info_read(run->parent.podfd, &run->arena, &run->nets, &run->nnets, e);
    return r < 0 || run->nnets == 0 || hosts == DNS_HOST ? r : name_own_address(run, e);
}

/* The host as the pod sees it: the first address of its first network, where our plugins and those
 * of CNI have the gateway. "" when there is no way. */
static void find_host(struct run *run, enum net_kind kind, char out[static IP_TEXT])
{
    struct ip ip, mask;
    const struct net_info *nets = run->nets;

    snprintf(out, IP_TEXT, "%s", kind == NET_HOST ? "127.0.0.1" : "");
    if (run->nnets == 0 || ip_parse(slice_str(nets[0].ip), &ip) < 0 || ip.family != AF_INET ||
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
    run->metadata_url = *host ? xasprintf("http://%s:%d/%s", host, MDS_PORT, token) : NULL;
    for (size_t i = 0; i < run->inside.plan.n; i++)
        plan_set_env(&run->inside.plan.apps[i], "AC_METADATA_URL", run->metadata_url);
}

static const char *const *wanted_nets(const struct run *run)
{
    static const char *const by_default[] = {"default", NULL};
    char **given = run->settings->nets;

    return given && given[0] ? (const char *const *)given : by_default;
}

bool run_network_is_own(const struct run *run)
{
    enum net_kind kind;

    return net_kind_of(wanted_nets(run), &kind, NULL) == 0 && kind == NET_OWN;
}

int run_network_up(struct run *run, struct err *e)
{
    const char *const *nets = wanted_nets(run);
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

/* A sender's flow would still lead to the pod's address, which another pod may get next. */
int run_network_leave(struct run *run, struct err *e)
{
    cleanup_free char *plugins = plugins_dir();
    struct nat_port ports[NAT_PORTS_MAX];
    size_t n;
    int r = net_leave(run->parent.podfd, run->uuid, plugins, e);

    if (ports_parse(run->manifest.ports, run->manifest.nports, ports, &n, NULL) == 0)
        flows_forget(ports, n);
    return r;
}

/* Other plugins than these two connect a pod without the host as its router. */
static bool is_routed(const struct run *run, const struct net_info *net)
{
    const char *slash = strrchr(net->plugin, '/'), *type = slash ? slash + 1 : net->plugin;

    if (strcmp(net->name, "default-restricted") == 0)
        return run->manifest.nports > 0;
    return strcmp(type, "ptp") == 0 || strcmp(type, "bridge") == 0;
}

void run_network_check_firewall(struct run *run)
{
    for (size_t i = 0; i < run->nnets; i++)
        if (is_routed(run, &run->nets[i]))
            firewall_warn(&run->nets[i], stderr);
}
