#include "fleet/machine/standalone.h"

#include "base/clock.h"
#include "fleet/client/etcd.h"
#include "fleet/client/https.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/pod_network.h"
#include "fleet/machine/found.h"
#include "fleet/machine/service.h"
#include "net/ip.h"
#include "wire/config/hcl.h"
#include "wire/json/go_member.h"

#define TIMEOUT_MS 5000
/* How long to wait for a standalone service, which its package may have started a moment ago. */
#define WAIT_S 10

static int get(struct fleet *f, unsigned port, const char *path, struct json **ret, struct err *e)
{
    const struct https_request rq = {.host = LOOPBACK,
                                     .port = port,
                                     .cleartext = true,
                                     .method = "GET",
                                     .path = path,
                                     .vault_token = port == PORT_VAULT ? f->vault_token : NULL,
                                     .timeout_ms = TIMEOUT_MS};

    return https_send(f, &rq, ret, e);
}

static int fail_unreachable(const char *name, unsigned port, int code, struct err *e)
{
    return err_say(e, code,
                   "stead-%s runs, but cannot be examined at http://" LOOPBACK ":%u (%s); let it "
                   "listen there, as the package's settings do",
                   name, port, e->msg);
}

static int examine_etcd(struct fleet *f, const char **ret_obstacle, struct err *e)
{
    const Etcdserverpb__MemberListRequest list = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__StatusRequest ask = ETCDSERVERPB__STATUS_REQUEST__INIT;
    cleanup_response Etcdserverpb__MemberListResponse *members = NULL;
    cleanup_response Etcdserverpb__StatusResponse *status = NULL;
    cleanup_free struct key_entry *settings = NULL;
    struct json *v2 = NULL;
    int r = etcd_call(f, "Cluster/MemberList", &list.base,
                      &etcdserverpb__member_list_response__descriptor, &members, e);

    if (r == ERR_USER_EMPTY) {
        *ret_obstacle = "it has users: set ETCDCTL_USER to root:PASSWORD";
        return STANDALONE_USED;
    }
    if (r == 0 && members->n_members > 1) {
        *ret_obstacle = "it is one of several members of a cluster";
        return STANDALONE_USED;
    }
    r = r
            ?: etcd_call(f, "Maintenance/Status", &ask.base,
                         &etcdserverpb__status_response__descriptor, &status, e);
    if (r != 0)
        return r;
    r = kv_get(f->etcd, SLICE_LIT(REGISTRY_PREFIX "settings"), &settings, e);
    if (r == 0)
        *ret_obstacle = "it holds the keys of another fleet, below " REGISTRY_PREFIX;
    r = r < 0 ? r : get(f, PORT_ETCD, "/v2/keys", &v2, e);
    if (r < 0)
        return r;
    const bool used = !status->header || status->header->revision > 1 || r == 401 ||
                      json_get(json_get(v2, "node"), "nodes");
    return used ? STANDALONE_USED : STANDALONE_EMPTY;
}

static int connect_etcd(struct fleet *f, struct err *e)
{
    const char *endpoints[] = {text_fmt(&f->a, "http://" LOOPBACK ":%d", PORT_ETCD), NULL};
    const struct client_conf conf = {.endpoints = endpoints,
                                     .dial_timeout_ns = TIMEOUT_MS * NS_PER_MS,
                                     .user = f->etcd_user,
                                     .password = f->etcd_password};

    assert(!f->etcd);
    return kv_new(&conf, KV_V3, &f->etcd, e);
}

int standalone_etcd(struct fleet *f, const char **ret_obstacle, struct err *e)
{
    int r = unit_is_running(f, service_find("etcd")->unit, e);

    *ret_obstacle = NULL;
    if (r <= 0)
        return r ?: STANDALONE_STOPPED;
    r = connect_etcd(f, e) ?: examine_etcd(f, ret_obstacle, e);
    etcd_disconnect(f);
    return r < 0 ? fail_unreachable("etcd", PORT_ETCD, r, e) : r;
}

int standalone_pod_network(struct fleet *f, const char **ret, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct json *config = NULL;
    const int r = connect_etcd(f, e) ?: kv_get(f->etcd, SLICE_LIT(NETWORK_KEY), &entry, e);

    etcd_disconnect(f);
    *ret = NULL;
    if (r != 0)
        return r == KV_ABSENT ? 0 : fail_unreachable("etcd", PORT_ETCD, r, e);
    const struct slice text = slice_str(text_copy(&f->a, key_entry_value(entry)));
    const struct json *network =
        json_parse_object(&f->a, text, &config, NULL) < 0 ? NULL : go_member(config, "Network");
    if (!network || network->kind != JSON_STR || !cidr_valid(network->text))
        return err_say(e, ERR_CONFIG,
                       "flannel's key " NETWORK_KEY " in etcd names no Network: mend or delete it");
    const struct json *type = go_member(go_member(config, "Backend"), "Type");
    if (strcmp(pod_network_backend(&f->roster.settings), "wireguard") == 0 &&
        !(type && slice_eq_str(type->text, "wireguard")))
        return err_say(e, ERR_CONFIG,
                       "this fleet needs the backend wireguard: change or delete flannel's "
                       "key " NETWORK_KEY " in etcd");
    *ret = text_copy(&f->a, network->text);
    return 0;
}

const char *standalone_etcd_setting(struct fleet *f, const char *settings, const char *key)
{
    const char *text = text_copy(&f->a, merge_get(MERGE_YAML, slice_str(settings), slice_str(key)));
    const char *end = *text == '#' ? text : strstr(text, " #") ?: strchr(text, 0);

    if (slice_eq_str(slice_of(text, (size_t)(end - text)), "null") || *text == '~')
        return "";
    return text_copy(&f->a, slice_trim(slice_of(text, (size_t)(end - text)), " \t\"'"));
}

int standalone_etcd_dir(struct fleet *f, const char **ret, struct err *e)
{
    const char *path = service_find("etcd")->path, *text;
    const int r = fleet_read_file(f, path, &text, e);

    if (r < 0)
        return r;
    *ret = standalone_etcd_setting(f, text, "data-dir");
    if (**ret == '/')
        return 0;
    return err_say(e, ERR_CONFIG,
                   "%s needs data-dir with an absolute path, because etcd gets another name; "
                   "without that setting, its data is in /var/lib/stead-etcd/NAME.etcd",
                   path);
}

static int examine_vault(struct fleet *f, void *ctx, struct err *e)
{
    struct json *response = NULL;
    const int status = get(f, PORT_VAULT, "/v1/sys/init", &response, e);

    if (status < 0)
        return status;
    if (status != 200)
        return err_say(e, ERR_CONFIG, "status %d", status);
    return json_get_bool(response, "initialized", true) ? STANDALONE_USED : STANDALONE_EMPTY;
}

int standalone_vault(struct fleet *f, struct err *e)
{
    int r = unit_is_running(f, VAULT_UNIT, e);

    if (r <= 0)
        return r ?: STANDALONE_STOPPED;
    r = fleet_retry(f, WAIT_S, examine_vault, NULL, e);
    return r < 0 ? fail_unreachable("vault", PORT_VAULT, r, e) : r;
}

static int refuse_data(int state, const char *name, const char *advice, struct err *e)
{
    if (state == STANDALONE_USED)
        return err_say(e, ERR_CONFIG, "this machine's %s has data. %s", name, advice);
    return state < 0 ? err_say(e, ERR_CONFIG, "%s. %s", e->msg, advice) : 0;
}

int standalone_check_unused(struct fleet *f, const char *advice, struct err *e)
{
    const char *obstacle;

    return refuse_data(standalone_etcd(f, &obstacle, e), "etcd", advice, e)
               ?: refuse_data(standalone_vault(f, e), "vault", advice, e);
}

int standalone_vault_dir(struct fleet *f, const char **ret, struct err *e)
{
    const char *path = service_find("vault")->path, *text;
    struct json *conf = NULL;
    int r = fleet_read_file(f, path, &text, e);

    if (r == 0 && hcl_parse(&f->a, slice_str(text), &conf, e) < 0)
        r = err_wrap(e, ERR_CONFIG, "%s", path);
    if (r < 0)
        return r;
    *ret = text_member(&f->a, json_get(json_get(conf, "storage"), "file"), "path");
    if (!**ret || strpbrk(*ret, "\"\\\n"))
        return err_say(e, ERR_CONFIG,
                       "%s has no storage \"file\"; 'stead vault operator migrate' copies another "
                       "storage into one",
                       path);
    if (json_get(conf, "seal"))
        return err_say(
            e, ERR_CONFIG,
            "%s has a seal, and a fleet's vault is unsealed with shares; a seal \"tpm\" "
            "can be taken out now and put back afterwards, which a trusted fleet does itself",
            path);
    return 0;
}

int standalone_check_vault(struct fleet *f, struct err *e)
{
    struct json *token = NULL, *engines = NULL, *methods = NULL;
    int status = get(f, PORT_VAULT, "/v1/auth/token/lookup-self", &token, e);
    const struct json *policies = json_get(json_get(token, "data"), "policies");

    if (status < 0)
        return status;
    if (status == 503)
        return err_say(e, ERR_CONFIG, "vault is sealed: type 'stead vault operator unseal' first");
    if (!policies || !policies->first || !slice_eq_str(policies->first->text, "root"))
        return err_say(e, ERR_CONFIG, "VAULT_TOKEN is not a root token of this machine's vault");
    status = get(f, PORT_VAULT, "/v1/sys/mounts", &engines, e);
    status = status == 200 ? get(f, PORT_VAULT, "/v1/sys/auth", &methods, e) : status;
    if (status != 200)
        return status < 0 ? status : err_say(e, ERR_CONFIG, "vault lists no mounts (%d)", status);
    return access_check_mounts(f, engines, methods, e);
}
