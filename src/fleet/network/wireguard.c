#include "fleet/network/wireguard.h"

#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <net/if.h>
#include <signal.h>

#include "fleet/client/etcd.h"
#include "fleet/config/store.h"
#include "fleet/core/pod_network.h"
#include "fleet/firewall/rules.h"
#include "fleet/machine/found.h"
#include "fleet/status/report.h"
#include "net/nl.h"

/* How long pods may be cut off by a change of backend. flanneld switches within a second, and a
 * closed firewall or a peer's new key takes some more. */
#define SWITCH_WAIT_S 45

static void on_family(void *id, const struct nlmsghdr *h)
{
    const struct slice content = nl_attr(h, GENL_HDRLEN, CTRL_ATTR_FAMILY_ID);

    if (content.n == sizeof(uint16_t))
        memcpy(id, content.p, content.n);
}

/* Asking for the netlink family makes the kernel load the module. */
static int get_family(int fd, uint16_t *ret_id)
{
    const struct genlmsghdr head = {.cmd = CTRL_CMD_GETFAMILY, .version = 1};
    NL_MSG(m, 64);

    nl_begin(&m, GENL_ID_CTRL, NLM_F_ACK, &head, sizeof head);
    nl_put_str(&m, CTRL_ATTR_FAMILY_NAME, WG_GENL_NAME);
    return fd < 0 ? fd : nl_talk(fd, &m, on_family, ret_id);
}

int wireguard_check_kernel(struct err *e)
{
    cleanup_close int fd = nl_open(NETLINK_GENERIC);
    const int r = get_family(fd, &(uint16_t){0});

    if (r == -ENOENT)
        return err_say(e, ERR_CONFIG,
                       "flannel needs WireGuard, but this kernel lacks the module wireguard. Boot "
                       "one of Debian's kernels, which all have it. In a container, type 'modprobe "
                       "wireguard' on the host");
    if (r < 0)
        return err_say(e, ERR_CONFIG, "flannel needs WireGuard: %s", err_text(r));
    return 0;
}

int wireguard_check_machine(struct fleet *f, struct err *e)
{
    struct json *last_run = NULL;
    const int r = fleet_read_json(f, FIREWALL_STATE_FILE, &last_run, e);

    if (r < 0 && r != -ENOENT)
        return err_wrap(e, r, "check the firewall");
    if (r == 0 && !json_get_bool(last_run, "wireguard", false))
        return err_say(e, ERR_CONFIG,
                       "its firewall was opened without WireGuard's ports: type 'stead firewall "
                       "--apply --flannel-backend vxlan,wireguard' there");
    return wireguard_check_kernel(e);
}

static void on_device(void *port, const struct nlmsghdr *h)
{
    const struct slice content = nl_attr(h, GENL_HDRLEN, WGDEVICE_A_LISTEN_PORT);

    if (content.n == sizeof(uint16_t))
        memcpy(port, content.p, content.n);
}

int wireguard_get_port(uint32_t interface_index, uint16_t *ret, struct err *e)
{
    const struct genlmsghdr head = {.cmd = WG_CMD_GET_DEVICE, .version = WG_GENL_VERSION};
    cleanup_close int fd = nl_open(NETLINK_GENERIC);
    uint16_t family = 0;
    int r = get_family(fd, &family);
    NL_MSG(m, 64);

    nl_begin(&m, family, NLM_F_DUMP, &head, sizeof head);
    nl_put_u32(&m, WGDEVICE_A_IFINDEX, interface_index);
    r = r ?: nl_talk(fd, &m, on_device, ret);
    return r < 0 ? err_set(e, r, "ask WireGuard for its port") : 0;
}

static bool has_device(void)
{
    return if_nametoindex("flannel-wg") || if_nametoindex("flannel-wg-v6");
}

const char *wireguard_warning(struct fleet *f)
{
    const bool has_vxlan = if_nametoindex("flannel.1") || if_nametoindex("flannel-v6.1");

    if (!settings_is_true(&f->roster.settings, WIREGUARD_KEY) || has_device() || !has_vxlan)
        return NULL;
    return "its pods' traffic is not encrypted: type 'stead config set " WIREGUARD_KEY " true'";
}

/* The state before a change of flannel's backend, from which the change can be undone. */
struct before {
    const char *setting, *network;
    /* The machines' reports from before, or NULL if an earlier command has made the switch. */
    const struct report *reports;
};

static int read_network(struct fleet *f, const char **ret, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_get(kv, SLICE_LIT(NETWORK_KEY), &entry, e);

    if (r < 0)
        return r;
    if (!entry)
        return err_say(e, ERR_CONFIG, "etcd lacks flannel's key " NETWORK_KEY);
    *ret = text_copy(&f->a, key_entry_value(entry));
    return 0;
}

/* Changes flannel's backend between vxlan and wireguard. It refuses if the operator has another
 * backend or further options, which would be lost. */
static int change_backend(struct fleet *f, const char *old, bool is_on, const char **ret,
                          struct err *e)
{
    const char *type = is_on ? "wireguard" : "vxlan";
    struct json *network = NULL;

    if (json_parse_object(&f->a, slice_str(old), &network, e) < 0)
        return err_wrap(e, ERR_CONFIG, NETWORK_KEY);
    const struct json *backend = json_get(network, "Backend");
    const struct slice old_type = json_get_str(backend, "Type");
    *ret = old;
    if (slice_eq_str(old_type, "wireguard") == is_on)
        return 0;
    const bool is_usual = slice_eq_str(old_type, "vxlan") || slice_eq_str(old_type, "wireguard");
    if (!is_usual || backend->n != 1)
        return err_say(e, ERR_CONFIG,
                       "you have changed the Backend in etcd's key " NETWORK_KEY
                       ": give it the Type %s yourself, and type the command again",
                       type);
    network = json_clone(&f->a, network);
    json_set_cstr(network, "Backend", text_object(&f->a, "Type", type, NULL));
    *ret = text_copy(&f->a, json_text(&f->a, network));
    return 0;
}

static int store(struct fleet *f, const char *setting, const char *network, struct err *e)
{
    const struct kv_write w = {SLICE_LIT(NETWORK_KEY), slice_str(network), .when = KV_ANY};
    struct kv *kv = NULL;
    const int r = config_store(f, &(struct config_change){CONFIG_ALL, WIREGUARD_KEY, setting}, e);

    return r ?: etcd_connect(f, &kv, e) ?: kv_put(kv, &w, NULL, e);
}

static const char *ports_of(bool is_wireguard)
{
    return is_wireguard ? "51820 and 51821" : "8472";
}

static int check_pods_reach(struct fleet *f, void *ctx, struct err *e)
{
    const struct before *before = ctx;
    size_t n = 0;

    /* Wait for flanneld, because a probe right after the write would still use the old backend. */
    sleep(2);
    const struct report *now = report_gather_probed(f, REPORT_PROBED, &n);
    for (size_t i = 0; i < n; i++) {
        const struct probe *probe = &now[i].content->probes[PROBE_PACKET];
        const bool has_worked =
            before->reports && before->reports[i].content->probes[PROBE_PACKET].state == PROBE_OK;
        const bool fails =
            before->reports ? has_worked && probe->state != PROBE_OK : probe->state == PROBE_FAILED;
        if (fails)
            return err_say(e, ERR_UNAVAILABLE,
                           probe->state == PROBE_FAILED
                               ? "the pods of %s no longer reach the others: %s"
                               : "cannot tell whether the pods of %s still reach the others: %s",
                           now[i].machine->name, now[i].failure ?: probe->why ?: "no probe has run");
    }
    return 0;
}

/* Checks the pods' network if an earlier command has changed the backend. That command may have
 * been interrupted before it could switch back. */
static int check_earlier_switch(struct fleet *f, bool is_on, struct err *e)
{
    if (fleet_retry(f, SWITCH_WAIT_S, check_pods_reach, &(struct before){0}, e) == 0)
        return 0;
    return err_say(e, ERR_UNAVAILABLE,
                   "%s\nOpen UDP %s between all machines, or type 'stead config set " WIREGUARD_KEY
                   " %s'.",
                   e->msg, ports_of(is_on), is_on ? "false" : "true");
}

int wireguard_switch(struct fleet *f, const char *value, bool dry_run, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    const bool is_on = slice_eq_str(slice_str(value), "true");
    const char *old_setting = settings_config(&f->a, s, ROLE_SERVER, WIREGUARD_KEY), *network = "";
    struct before before = {*old_setting ? old_setting : NULL};
    size_t n = 0;

    if (!settings_have_service(s, "flannel") || s->trusted)
        return err_say(e, ERR_USAGE,
                       s->trusted ? "a trusted fleet always has WireGuard"
                                  : "the fleet has no flannel");
    /* Unsetting changes no backend unless this setting had turned WireGuard on. Otherwise the
     * operator has chosen it. */
    if (!value && !settings_is_true(s, WIREGUARD_KEY))
        return dry_run ? 0 : config_store(f, &(struct config_change){CONFIG_ALL, WIREGUARD_KEY}, e);
    int r = is_on ? report_check_all_can(f, WIREGUARD_ROUTE, e) : 0;
    r = r ?: read_network(f, &before.network, e);
    r = r ?: change_backend(f, before.network, is_on, &network, e);
    if (r < 0 || dry_run)
        return r;
    if (strcmp(network, before.network) == 0)
        return store(f, value, network, e) ?: check_earlier_switch(f, is_on, e);
    /* SIGHUP is ignored, because the change may end the operator's SSH session, and must still be
     * undone if it fails. */
    (void)signal(SIGHUP, SIG_IGN);
    before.reports = report_gather_probed(f, REPORT_PROBED, &n);
    const struct roster probed = f->roster;
    r = store(f, value, network, e);
    if (r < 0)
        return r;
    (void)fputs("wait until the pods reach each other again\n", stderr);
    /* Both sets of reports have to be of the same machines. */
    f->roster = probed;
    struct err why = {0};
    if (fleet_retry(f, SWITCH_WAIT_S, check_pods_reach, &before, &why) == 0)
        return 0;
    return store(f, before.setting, before.network, e)
               ?: err_say(e, ERR_UNAVAILABLE,
                          "%s\nThe old backend is back. Open UDP %s between all machines, also in "
                          "your provider's firewall.",
                          why.msg, ports_of(is_on));
}
