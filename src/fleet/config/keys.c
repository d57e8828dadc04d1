#include "fleet/config/keys.h"

#include "base/opt.h"
#include "base/utf8.h"
#include "fleet/backup/backup_key.h"
#include "fleet/backup/offsite.h"
#include "fleet/backup/s3_name.h"
#include "fleet/config/service_keys.h"
#include "fleet/core/balancers.h"
#include "fleet/core/names.h"
#include "fleet/core/node_services.h"
#include "fleet/core/pod_network.h"
#include "fleet/core/verdict.h"
#include "fleet/core/window.h"
#include "fleet/firewall/closed_rules.h"
#include "fleet/kubernetes/drain.h"
#include "fleet/machine/auto_unseal.h"
#include "fleet/monitor/webhook.h"
#include "fleet/rights/worker_rights.h"

static int check_window(const char *value, struct err *e)
{
    return window_parse(value, &(struct window){0}, e);
}

static int check_bool(const char *value, struct err *e)
{
    if (strcmp(value, "true") == 0 || strcmp(value, "false") == 0)
        return 0;
    return err_say(e, ERR_USAGE, "expected true or false");
}

/* clang-format off */
const struct config_key config_keys[] = {
    {WINDOW_KEY, "when reboots, upgrades and updates may begin, in UTC: \"Sat 02:00 4h\"", check_window, .by_role = true},
    {NAMES_KEY, "further DNS names and addresses in the servers' certificates", names_check},
    {WORKER_RIGHTS, "which names, backends and subnets a worker may change: own or shared", worker_rights_check},
    {SUSPEND_KEY, "how long a machine keeps its logins without a required attestation: 1h", verdict_check_setting},
    {FLOATING_KEY, "addresses that move to a healthy load balancer", balancers_check_addresses},
    {INTERNAL_KEY, "floating or machines' addresses that an IngressClass may take for itself", balancers_check_addresses},
    {POOL_KEY, "addresses for Services of the type LoadBalancer", balancers_check_pool},
    {NODE_SERVICES_KEY, "whether, without that pool, such Services get the machines' own addresses: true or false", check_bool},
    {PLAN_DRAINS_KEY, "whether a drain evicts nothing before all disruption budgets allow it: true (the default) or false", check_bool},
    {BALANCERS_KEY, "the workers that run vulcand too", balancers_check_names},
    {AUTO_UNSEAL_KEY, "whether each server keeps the unseal keys, and needs nobody after a power cut: true or false", check_bool},
    {CLOSE_FIREWALL_KEY, "whether each machine closes all ports but SSH and the public ones: true or false", check_bool},
    {FIREWALL_PORTS_KEY, "further ports that a closed firewall opens to everybody: 25,1194/udp", closed_check_ports, .by_role = true},
    {FIREWALL_CLIENTS_KEY, "addresses and networks to which a closed firewall opens all ports", closed_check_clients, .by_role = true},
    {WIREGUARD_KEY, "whether the pods' traffic between machines is encrypted: true or false", check_bool},
    {BACKUP_KEY, "the key that encrypts backups: 64 hexadecimal digits, or none", backup_key_check, .secret = true},
    {"backup-to", "where backups are copied to: s3://BUCKET/PREFIX", s3_location_check},
    {"backup-s3-endpoint", "the URL of the S3 store", s3_endpoint_check},
    {"backup-s3-region", "the region of the S3 store", s3_region_check},
    {"backup-s3-ca-file", "a file on each server with the S3 store's CA", s3_ca_file_check},
    {"backup-s3-credentials", "the keys for the S3 store: ID:SECRET", s3_credentials_check, .secret = true},
    {"backup-command", "a command that gets each backup", offsite_command_check, .secret = true},
    {WEBHOOK_SETTING, "a URL that is told when the fleet's state changes", webhook_check, .secret = true},
    {NULL},
};
/* clang-format on */

const struct config_key *config_key_find(const char *name)
{
    for (const struct config_key *k = config_keys; k->name; k++)
        if (strcmp(k->name, name) == 0)
            return k;
    return NULL;
}

static int refuse_key(struct arena *a, const char *name, struct err *e)
{
    const char *names[ARRAY_LEN(config_keys) + SERVICE_KEYS_MAX] = {0};
    size_t n = 0;

    for (const struct config_key *k = config_keys; k->name; k++)
        names[n++] = k->name;
    for (const struct service_key *k = service_keys; k->name; k++)
        names[n++] = k->name;
    const char *near = opt_did_you_mean(name, names);
    /* The message quotes only the key's name, because a secret may follow it, as in KEY=VALUE. */
    return err_say(
        e, ERR_USAGE,
        "there is no key %s%s 'stead config list --keys' shows all. A service's passwords, "
        "commands and data directories, and what the fleet itself manages, are not among them",
        text_ascii(a, slice_str(name), strcspn(name, "=: ") + 1),
        near ? text_fmt(a, "; did you mean %s?", near) : ".");
}

int config_check(struct arena *a, const struct config_change *c, struct err *e)
{
    const struct config_key *own = config_key_find(c->key);
    const struct service_key *other = service_key_find(c->key);

    if (!own && !other)
        return refuse_key(a, c->key, e);
    if (own && !own->by_role && strcmp(c->scope, CONFIG_ALL) != 0)
        return err_say(e, ERR_USAGE, "%s is for the whole fleet, and takes no --role", c->key);
    if (!c->value)
        return 0;
    if (!*c->value)
        return err_say(e, ERR_USAGE, "the value is empty; 'stead config unset' removes a setting");
    if (strlen(c->value) > CONFIG_VALUE_MAX || !utf8_valid(slice_str(c->value)))
        return err_say(e, ERR_USAGE, "a value has at most %d bytes of UTF-8", CONFIG_VALUE_MAX);
    if (!own)
        return service_key_check_new(other, c->value, e);
    if (!own->secret && strcmp(c->value, text_printable(a, c->value)) != 0)
        return err_say(e, ERR_USAGE, "the value has a control character");
    return own->check && own->check(c->value, e) < 0 ? err_wrap(e, ERR_USAGE, "%s", c->key) : 0;
}

static struct json *object_in(struct arena *a, struct json *parent, const char *name)
{
    const struct json *old = json_get(parent, name);

    if (!old || old->kind != JSON_OBJ)
        json_set_cstr(parent, name, json_obj(a));
    return json_get(parent, name);
}

int config_change_settings(struct arena *a, const struct config_change *c, struct settings *s,
                           struct err *e)
{
    s->known = s->known ? json_clone(a, s->known) : json_obj(a);
    struct json *config = object_in(a, s->known, "config"), *scope = object_in(a, config, c->scope);

    if (!c->value) {
        json_remove(scope, slice_str(c->key));
        return 0;
    }
    json_set_cstr(scope, c->key, json_cstr(a, c->value));
    json_sort(scope);
    if (json_text(a, config).n > CONFIG_BYTES_MAX)
        return err_say(e, ERR_LIMIT, "all settings together have at most %u bytes",
                       CONFIG_BYTES_MAX);
    return 0;
}

const struct json *config_scope(const struct settings *s, const char *scope)
{
    return json_get(json_get(s->known, "config"), scope);
}
