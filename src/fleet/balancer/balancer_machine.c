/* vulcand and stead-vip on this machine. */
#include "fleet/balancer/balancer.h"

#include "fleet/client/host.h"
#include "fleet/client/unit.h"
#include "fleet/core/address.h"
#include "fleet/core/kube_rules.h"
#include "fleet/firewall/rules.h"
#include "fleet/machine/service.h"
#include "fleet/machine/vulcand.h"

#define VULCAND_FLAGS STATE_DIR "/vulcand.env"
#define VIP_FLAGS     STATE_DIR "/vip.env"
#define VIP_PEERS     STATE_DIR "/vip.peers"
#define VIP_KEY       PKI_DIR "/vip.key"
#define VIP_CERT      PKI_DIR "/kube-vip.pem"
#define ETCD_CERT     PKI_DIR "/vulcand.pem"
#define KUBE_CERT     PKI_DIR "/kube-vulcand.pem"
/* This file asks the unit stead-config to switch vulcand on or off. The unit has it as a start
 * condition. */
#define SWITCH_FILE RUN_DIR "/switch-vulcand"

static bool has(const struct fleet *f, const char *service)
{
    return machine_has_service(&f->roster.settings, &f->self, service);
}

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static const char *setting(struct fleet *f, const char *key)
{
    return settings_config(&f->a, &f->roster.settings, f->self.role, key);
}

int balancer_write_vulcand_flags(struct fleet *f, struct err *e)
{
    const char *flags =
        text_fmt(&f->a,
                 "KUBE_ARGUMENTS=\"-kubeAPI %s -kubeCaFile %s -kubeCertFile %s -kubeKeyFile %s "
                 "-kubeService kube-system/vulcand %s " BALANCER_NAMESPACE "\"\n",
                 text_url(&f->a, LOOPBACK, PORT_KUBE_PROXY), KUBE_CA_FILE, KUBE_CERT, KUBE_CERT,
                 f->self.role == ROLE_SERVER ? "-kubeCopyTo" : "-kubeCopiesFrom");

    return fleet_write_file(f, VULCAND_FLAGS, has(f, ADDON_INGRESS) ? flags : "", 0600, NULL, e);
}

/* Returns the address of vulcand's API, which the operator may have changed. An unreadable settings
 * file is ignored, since vulcand then fails any health check. */
static const char *api_address(struct fleet *f)
{
    const char *text = "";

    (void)fleet_read_file(f, service_find("vulcand")->path, &text, NULL);
    const char *host =
        address_canonical(&f->a, balancers_own_flag(&f->a, text, "apiInterface") ?: "");
    const char *port = balancers_own_flag(&f->a, text, "apiPort") ?: "8182";
    const bool is_specific = address_family(host) && host[strspn(host, "0.:")];
    return text_host_port(&f->a, is_specific ? host : LOOPBACK,
                          (uint16_t)strtoul(port, NULL, 10) ?: 8182);
}

static const char *vip_flags(struct fleet *f)
{
    const char *addresses = setting(f, FLOATING_KEY), *pool = setting(f, POOL_KEY);

    if (*addresses)
        addresses =
            text_fmt(&f->a, " --address=%s --check=http://%s/v2/ready", addresses, api_address(f));
    if (*pool)
        pool = text_fmt(&f->a,
                        " --pool=%s --node=%s --api=%s --api-ca=%s --api-cert=%s "
                        "--service-check=http://" LOOPBACK ":10256/livez%s",
                        pool, f->self.name, text_url(&f->a, LOOPBACK, PORT_KUBE_PROXY),
                        KUBE_CA_FILE, VIP_CERT, f->self.role == ROLE_SERVER ? "" : " --read-only");
    return text_fmt(&f->a, "VIP_FLAGS=\"--bind=%s --peers-file=%s --key-file=%s%s%s\"\n",
                    f->self.address, VIP_PEERS, VIP_KEY, addresses, pool);
}

/* stead-vip's key is derived from vulcand's seal key, which the same machines share. */
int balancer_write_vip_files(struct fleet *f, struct err *e)
{
    const char *peers = "", *key = "";
    int r = fleet_read_file(f, SEAL_KEY_FILE, &key, e);

    /* Anybody could compute the key that is derived from an empty one. */
    if (r == 0 && !slice_trim(slice_str(key), " \t\r\n").n)
        return err_say(e, ERR_MALFORMED, SEAL_KEY_FILE " is empty");
    roster_each (m, &f->roster)
        if (balancers_include(&f->roster.settings, m))
            peers = text_fmt(&f->a, "%s%s\n", peers, m->address);
    key = text_sha256(&f->a, text_fmt(&f->a, "stead-vip %s", key));
    r = r ?: fleet_write_file(f, VIP_KEY, key, 0600, NULL, e);
    r = r ?: fleet_write_file(f, VIP_PEERS, peers, 0600, NULL, e);
    return r ?: fleet_write_file(f, VIP_FLAGS, vip_flags(f), 0600, NULL, e);
}

/* Takes a service down and removes its files, whose list ends with NULL. The first file marks the
 * service as the fleet's, so it is removed last. */
static int end(struct fleet *f, const char *service, const char *const *files, struct err *e)
{
    if (!exists(files[0]))
        return 0;
    int r = service_take_down(f, service_find(service), e) ?: unit_reload(f, e);
    for (size_t i = 1; r == 0 && files[i]; i++)
        r = fleet_remove_file(files[i], e);
    return r ?: fleet_remove_file(files[0], e);
}

int balancer_end_vip(struct fleet *f, struct err *e)
{
    return end(f, "vip", (const char *const[]){VIP_FLAGS, VIP_PEERS, VIP_KEY, VIP_CERT, NULL}, e);
}

int balancer_end(struct fleet *f, struct err *e)
{
    static const char *const files[] = {VULCAND_FLAGS, SEAL_KEY_FILE, ETCD_CERT, KUBE_CERT, NULL};

    return balancer_end_vip(f, e) ?: end(f, "vulcand", files, e);
}

int balancer_end_former(struct fleet *f, struct err *e)
{
    if (!exists(ETCD_CERT))
        return 0;
    return end(f, "vip", (const char *const[]){VIP_KEY, NULL}, e)
               ?: end(f, "vulcand", (const char *const[]){ETCD_CERT, SEAL_KEY_FILE, NULL}, e);
}

/* stead-vip needs no restart for new peers or a new key, because it reads them again by itself. */
static int follow_vip(struct fleet *f, struct err *e)
{
    const struct service *vip = service_find("vip");
    const char *old;

    if (!has(f, "vip"))
        return balancer_end_vip(f, e);
    if (fleet_read_file(f, VIP_FLAGS, &old, NULL) == 0 && strcmp(old, vip_flags(f)) == 0)
        return balancer_write_vip_files(f, e);
    if (has(f, POOL_KEY) && !exists(VIP_CERT))
        return err_say(e, ERR_UNAVAILABLE, "stead-vip waits for its certificate");
    const int r = unit_do(f, UNIT_STOP, vip->unit, UNIT_WAIT_S, e);
    return r ?: service_set_up(f, vip, e) ?: unit_reload(f, e);
}

/* Returns 1 if a worker's vulcand has to be set up or taken down, 0, or a failure. */
static int prepare_switch(struct fleet *f, struct err *e)
{
    if (!has(f, "vulcand"))
        return exists(VULCAND_FLAGS);
    if (!exists(ETCD_CERT) || (has(f, ADDON_INGRESS) && !exists(KUBE_CERT)))
        return err_say(e, ERR_UNAVAILABLE, "vulcand waits for its certificates");
    const int r = balancer_write_vulcand_flags(f, e) ?: vulcand_fetch_key(f, e);
    return r ?: service_lost_settings(f, service_find("vulcand"), e);
}

int balancer_follow(struct fleet *f, struct err *e)
{
    const int due = f->self.role == ROLE_WORKER ? prepare_switch(f, e) : 0;
    const int r = MIN(due, 0) ?: follow_vip(f, e);

    if (r < 0 || !due)
        return r;
    /* The agent cannot write settings files, so it starts the unit stead-config for that. */
    return fleet_write_file(f, SWITCH_FILE, "", 0600, NULL, e)
               ?: unit_queue(f, UNIT_START, "stead-config", e);
}

int balancer_switch(struct fleet *f, struct err *e)
{
    if (!exists(SWITCH_FILE))
        return 0;
    const int r = fleet_remove_file(SWITCH_FILE, e) ?: fleet_load_member(f, ROLE_WORKER, e);
    if (r < 0 || !has(f, "vulcand"))
        return r ?: balancer_end(f, e);
    return service_set_up(f, service_find("vulcand"), e) ?: unit_reload(f, e);
}

const char *balancer_firewall_warning(struct fleet *f)
{
    struct json *last = NULL;
    struct err e = {0};
    const char *text;

    if (f->self.role == ROLE_SERVER || !has(f, "vulcand") || !exists(FIREWALL_STATE_FILE))
        return NULL;
    if (fleet_read_file(f, FIREWALL_STATE_FILE, &text, &e)
            ?: json_parse_object(&f->a, slice_str(text), &last, &e))
        return text_fmt(&f->a, "check the firewall: %s", e.msg);
    return json_get_bool(last, "balancer", false)
               ? NULL
               : "its firewall was opened without the load balancer's ports";
}

struct json *balancer_report(struct fleet *f)
{
    const char *addresses = setting(f, FLOATING_KEY);
    struct json *held = json_arr(&f->a);

    for (struct slice item; address_list_next(&addresses, &item);)
        if (host_check_address(text_copy(&f->a, item), &(struct err){0}) == 0)
            json_add(held, json_str(&f->a, item));
    return exists(service_find("vulcand")->path) ? held : NULL;
}
