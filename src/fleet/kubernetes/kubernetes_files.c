/* The settings, kubeconfigs and keys that Kubernetes' programs read. */
#include "fleet/kubernetes/kubernetes.h"

#include <glob.h>

#include "crypto/pkey.h"
#include "fleet/client/host.h"
#include "fleet/core/kube_rules.h"
#include "fleet/firewall/rules.h"
#include "fleet/kubernetes/drain.h"
#include "fleet/kubernetes/secrets.h"
#include "fleet/machine/service.h"
#include "fleet/machine/standalone.h"
#include "fleet/pki/cert.h"
#include "fleet/trust/prover.h"

#define PEM(name) PKI_DIR "/" name ".pem"
#define API_URL   "https://" LOOPBACK ":2393"
static_assert(PORT_KUBE_PROXY == 2393, "API_URL names the proxy's port");

#define KUBECONFIG_DIR   "/etc/stead/kubernetes"
#define ROOT_KUBECONFIG  "/root/.kube/config"
#define ADMIN_KUBECONFIG KUBECONFIG_DIR "/kube-admin.conf"
#define NETWORK_DIR      "/etc/cni/net.d"
#define NETWORK_FILE     NETWORK_DIR "/10-pods.conflist"
#define ACCOUNT_KEY_FILE PEM("kube-accounts")
#define SIGNER_FILE      PEM("kube-signer")
/* This file has Kubernetes' CA and the certificate of the CA that signs approved requests. */
#define ALL_CAS_FILE    PEM("kube-cas")
#define ENCRYPTION_FILE KUBECONFIG_DIR "/encryption.yaml"
/* Only the API server's unit reads this file. */
#define UPGRADE_FILE  KUBECONFIG_DIR "/upgrade.env"
#define RESOLVED_FILE "/run/systemd/resolve/resolv.conf"
/* The memory that pods must leave to the system and the fleet. On a server, most of it is for the
 * API server. */
#define SERVER_RESERVED_MIB 1024
#define WORKER_RESERVED_MIB 256

static const char *const kubeconfigs[] = {"kube-admin", "kube-controller-manager", "kube-scheduler",
                                          "kubelet", "kube-proxy"};

/* The CNI network has the name of rkt's network, so that both kinds of pods share the addresses'
 * leases. flanneld tells the two kinds apart by the member "kubernetes", which `mark` adds, and
 * which release 0.3 did not write. */
#define NETWORK(mark)                                                                              \
    "{\"cniVersion\": \"1.0.0\", \"name\": \"pods\", \"plugins\": [\n"                             \
    "  {\"type\": \"flannel\", \"delegate\": {\"isDefaultGateway\": true, \"hairpinMode\": "       \
    "true" mark "}}]}\n"

/* Writes Kubernetes' keys from this server's vault, or else from another server, because the vault
 * of a server that joins may still be sealed. */
static int write_keys(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    cleanup_pkey EVP_PKEY *key = NULL;
    struct json *keys = NULL;
    int r = secrets_get_keys(f, &keys, e);

    if (r < 0 && roster_count_servers(&f->roster) > 1)
        r = prover_call_servers(f, "/v1/account-key", NULL, &keys, e);
    const char *pem = text_member(&f->a, keys, "key"), *cert = "";
    if (r == 0 && pkey_read_private_pem(slice_str(pem), &key) < 0)
        return err_say(e, ERR_MALFORMED, "vault holds no key for service accounts");
    r = r ?: fleet_write_file(f, ACCOUNT_KEY_FILE, pem, 0640, KUBE_USER, e);
    if (r < 0 || !s->kubernetes.addons)
        return r;
    r = fleet_write_file(f, SIGNER_FILE, text_member(&f->a, keys, "signer"), 0640, KUBE_USER, e)
            ?: cert_read_public(f, SIGNER_FILE, &cert, e);
    return r
               ?: fleet_write_file(f, ALL_CAS_FILE, text_fmt(&f->a, "%s%s", s->kubernetes.ca, cert),
                                   0644, NULL, e);
}

/* A damaged copy must not get into vault, where it would keep out the other servers' good ones. */
static int read_key_copy(struct fleet *f, const char *path, const char **ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    const int r = fleet_read_file(f, path, ret, e);

    if (r == 0 && pkey_read_private_pem(slice_str(*ret), &key) < 0)
        return err_say(e, ERR_MALFORMED, "%s holds no key", path);
    return r;
}

/* Returns ERR_NOT_FOUND if vault lacks the keys too. e says what is wrong with the copy. */
static int check_vault_has_keys(struct fleet *f, struct err *e)
{
    struct json *keys = NULL;
    struct err why = {0};
    const int r = secrets_get_keys(f, &keys, &why);

    if (r == ERR_NOT_FOUND)
        return err_say(e, r, "vault lacks Kubernetes' signing keys, and %s", e->msg);
    return r < 0 ? err_say(e, r, "%s", why.msg) : 0;
}

/* Missing key files are no error: this server has no copies until Kubernetes has been set up on
 * it. */
int kubernetes_restore_keys(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    const char *key = "", *signer = "";

    if (!settings_have_kubernetes(s))
        return 0;
    int r = read_key_copy(f, ACCOUNT_KEY_FILE, &key, e);
    if (r == 0 && s->kubernetes.addons)
        r = read_key_copy(f, SIGNER_FILE, &signer, e);
    if (r == ERR_MALFORMED) {
        r = check_vault_has_keys(f, e) ?: write_keys(f, e);
        /* The timer's backup may not write below /etc, and needs only vault's keys. */
        return r == -EROFS ? 0 : r;
    }
    return r == -ENOENT ? 0 : r ?: secrets_put_keys(f, key, signer, e);
}

/* Changes *dir only if the file exists and names a directory. */
static int read_dir(struct fleet *f, const char *path, const char **dir, struct err *e)
{
    const char *text = "";
    const int r = fleet_read_file(f, path, &text, e);
    const struct slice value =
        slice_trim(merge_get(MERGE_ENV, slice_str(text), SLICE_LIT("KUBERNETES_BIN")), "\"' \r\n");

    if (value.n)
        *dir = text_copy(&f->a, value);
    return r == -ENOENT ? 0 : r;
}

int kubernetes_dirs_in_use(struct fleet *f, const char **ret_node, const char **ret_api,
                           struct err *e)
{
    *ret_node = f->kubernetes_dir;
    const int r = **ret_node ? read_dir(f, KUBE_ENV_FILE, ret_node, e) : 0;

    *ret_api = *ret_node;
    return r ?: read_dir(f, UPGRADE_FILE, ret_api, e);
}

int kubernetes_set_api_dir(struct fleet *f, const char *dir, struct err *e)
{
    return dir ? fleet_write_file(f, UPGRADE_FILE, text_fmt(&f->a, "KUBERNETES_BIN=%s\n", dir),
                                  0644, NULL, e)
               : fleet_remove_file(UPGRADE_FILE, e);
}

/* Returns the line, unless the operator's text sets its key. */
static const char *by_default(const char *original, const char *line)
{
    return merge_has_key(MERGE_YAML, slice_str(original), slice_of(line, strcspn(line, ":")))
               ? ""
               : line;
}

/* Returns etcd's data directory. A fleet's first server keeps the one from etcd's own settings. */
static const char *etcd_dir(struct fleet *f)
{
    const char *dir = f->etcd_dir;

    return *dir || standalone_etcd_dir(f, &dir, &(struct err){0}) == 0 ? dir
                                                                       : "/var/lib/stead-etcd";
}

/* Returns kubelet's setting for the memory that pods cannot use. On a small machine, it leaves half
 * of the memory to the pods. */
static const char *reserved_memory(struct fleet *f)
{
    const long all_mib = sysconf(_SC_PHYS_PAGES) / (1024L * 1024 / sysconf(_SC_PAGESIZE));
    const long wanted_mib = f->self.role == ROLE_SERVER ? SERVER_RESERVED_MIB : WORKER_RESERVED_MIB;

    return text_fmt(&f->a, "systemReserved: {memory: %ldMi}\n", MIN(wanted_mib, all_mib / 2));
}

/* clang-format off */
/* The controller manager and the scheduler serve metrics with the API server's certificate, which
 * their user can read anyway. */
#define SERVING_FLAGS(port, name) \
    "--secure-port=" #port " --bind-address=%s --tls-cert-file=" PEM("kube-apiserver") " --tls-private-key-file=" PEM("kube-apiserver") \
    " --authentication-kubeconfig=" KUBECONFIG_DIR "/" name ".conf --authorization-kubeconfig=" KUBECONFIG_DIR "/" name ".conf" \
    " --authentication-skip-lookup --client-ca-file=" ALL_CAS_FILE

/* Only the API server's own certificate may name a user in a request header, and no certificate
 * from the CA that signs approved requests. */
static const char *server_flags(struct fleet *f)
{
    return text_fmt(&f->a,
        "KUBE_APISERVER_FLAGS=\"--client-ca-file=" ALL_CAS_FILE
        " --kubelet-client-certificate=" PEM("kube-exec") " --kubelet-client-key=" PEM("kube-exec")
        " --proxy-client-cert-file=" PEM("kube-apiserver") " --proxy-client-key-file=" PEM("kube-apiserver")
        " --requestheader-client-ca-file=" KUBE_CA_FILE " --requestheader-allowed-names=" KUBE_API_COMMON_NAME
        " --requestheader-username-headers=X-Remote-User --requestheader-group-headers=X-Remote-Group"
        " --requestheader-extra-headers-prefix=X-Remote-Extra- --enable-aggregator-routing%s\"\n"
        "KUBE_CONTROLLER_MANAGER_FLAGS=\"" SERVING_FLAGS(10257, "kube-controller-manager") " --root-ca-file=" ALL_CAS_FILE
        " --cluster-signing-cert-file=" SIGNER_FILE " --cluster-signing-key-file=" SIGNER_FILE "\"\n"
        "KUBE_SCHEDULER_FLAGS=\"" SERVING_FLAGS(10259, "kube-scheduler") "\"\n"
        "CSI_FLAGS=\"--provisioner-cert=" PEM("kube-provisioner") " '--protect=%s'\"\n"
        "%s",
        kube_has_addon(&f->roster.settings, ADDON_ENCRYPTION) ? " --encryption-provider-config=" ENCRYPTION_FILE : "",
        f->self.address, f->self.address, etcd_dir(f),
        kube_has_addon(&f->roster.settings, ADDON_SUSPENSION) ? "KUBE_AUTHORIZATION=--authorization-config=" KUBE_AUTHORIZERS_FILE "\n" : "");
}

/* A Node's podCIDR cannot change, so flannel's lease is made to last until the machine is
 * removed. */
static const char *node_flags(struct fleet *f)
{
    const char *other = strchr(f->roster.settings.pod_network, ',') ? host_other_address(f) : "";
    const char *policies = text_fmt(&f->a,
        "FLANNELD_NETWORK_POLICY_API=" API_URL "\n"
        "FLANNELD_NETWORK_POLICY_CAFILE=" KUBE_CA_FILE "\n"
        "FLANNELD_NETWORK_POLICY_CERTFILE=" PEM("kube-flannel") "\n"
        "FLANNELD_NETWORK_POLICY_KEYFILE=" PEM("kube-flannel") "\n"
        "FLANNELD_NETWORK_POLICY_NODE=%s\n", f->self.name);

    return text_fmt(&f->a,
        "KUBELET_FLAGS=\"--tls-cert-file=" PEM("kubelet-server") " --tls-private-key-file=" PEM("kubelet-server") "%s\"\n"
        "FLANNELD_SUBNET_LEASE_TTL=87600h\n"
        "%s",
        *other ? text_fmt(&f->a, " --node-ip=%s,%s", f->self.address, other) : "",
        kube_has_addon(&f->roster.settings, ADDON_POLICIES) ? policies : "");
}

const char *kubernetes_settings(struct fleet *f, const char *original)
{
    const struct settings *s = &f->roster.settings;
    const bool addons = s->kubernetes.addons;

    return text_fmt(&f->a,
        "KUBERNETES_BIN=%s\n"
        "NODE_NAME=%s\n"
        "NODE_ADDRESS=%s\n"
        "POD_NETWORK=%s\n"
        "SERVICE_NETWORK=%s\n"
        "KUBE_ARGUMENTS=\"-kube-api " API_URL " -kube-ca-cert " KUBE_CA_FILE " -kube-cert " PEM("kube-skydns")
        " -kube-key " PEM("kube-skydns") "%s\"\n"
        "%s%s",
        f->kubernetes_dir, f->self.name, f->self.address, s->pod_network, kube_service_networks(s),
        addons ? " -kube-domain cluster.local" : "", addons ? node_flags(f) : "",
        addons && f->self.role == ROLE_SERVER ? server_flags(f) : "");
}

/* kubelet gets the real resolv.conf, because pods cannot reach the stub of systemd-resolved. The
 * machine may have swap, since pods get none of it. */
const char *kubernetes_kubelet_settings(struct fleet *f, const char *original)
{
    const bool usual = kube_has_addon(&f->roster.settings, ADDON_DOMAIN);

    return text_fmt(&f->a,
        "apiVersion: kubelet.config.k8s.io/v1beta1\n"
        "kind: KubeletConfiguration\n"
        "containerRuntimeEndpoint: unix:///run/rkt/cri.sock\n"
        "address: \"%s\"\n"
        "tlsCertFile: " PEM("kubelet") "\n"
        "tlsPrivateKeyFile: " PEM("kubelet") "\n"
        "authentication: {x509: {clientCAFile: " KUBE_CA_FILE "}}\n"
        "clusterDNS: [\"%s\"]\n"
        "%s%s%s%s", f->self.address, f->self.address,
        by_default(original, reserved_memory(f)),
        by_default(original, usual ? "clusterDomain: cluster.local\n" : "clusterDomain: skydns.local\n"),
        by_default(original, "failSwapOn: false\n"),
        access(RESOLVED_FILE, F_OK) == 0 ? by_default(original, "resolvConf: " RESOLVED_FILE "\n") : "");
}

/* Returns the API server's EncryptionConfiguration. The first provider writes Secrets, and both can
 * read them. */
static const char *encryption_settings(struct fleet *f)
{
    const char *const providers[] = {"{kms: {apiVersion: v2, name: vault, endpoint: \"unix://" KMS_SOCKET "\", timeout: 20s}}",
                                     "{identity: {}}"};
    const bool plain = f->roster.settings.kubernetes.plain_writes;

    return text_fmt(&f->a,
        "apiVersion: apiserver.config.k8s.io/v1\n"
        "kind: EncryptionConfiguration\n"
        "resources: [{resources: [secrets], providers: [%s, %s]}]\n", providers[plain], providers[!plain]);
}

/* The kubeconfig refers to the certificate's file instead of embedding it, so that a client finds
 * each renewed certificate. */
static const char *kubeconfig(struct fleet *f, const struct identity *id)
{
    const char *file = identity_file(&f->a, id);

    return text_fmt(&f->a,
        "apiVersion: v1\n"
        "kind: Config\n"
        "current-context: stead\n"
        "contexts: [{name: stead, context: {cluster: stead, user: %s}}]\n"
        "clusters: [{name: stead, cluster: {server: \"" API_URL "\", certificate-authority: " KUBE_CA_FILE "}}]\n"
        "users: [{name: %s, user: {client-certificate: %s, client-key: %s}}]\n",
        id->name, id->name, file, file);
}
/* clang-format on */

static const char *kubeconfig_file(struct fleet *f, const char *name)
{
    return text_fmt(&f->a, KUBECONFIG_DIR "/%s.conf", name);
}

int kubernetes_check_network(struct err *e)
{
    glob_t found = {0};
    int r = 0;

    if (glob(NETWORK_DIR "/*.{conf,conflist,json}", GLOB_BRACE, NULL, &found) == 0)
        for (size_t i = 0; r == 0 && i < found.gl_pathc; i++)
            if (strcmp(found.gl_pathv[i], NETWORK_FILE) < 0)
                r = err_say(e, ERR_CONFIG,
                            "%s comes before " NETWORK_FILE
                            ", so Kubernetes' pods do not use the fleet's network",
                            found.gl_pathv[i]);
    globfree(&found);
    return r;
}

int kubernetes_check_firewall(struct fleet *f, struct err *e)
{
    struct json *last = NULL;
    const int r = fleet_read_json(f, FIREWALL_STATE_FILE, &last, e);

    if (r < 0)
        return r == -ENOENT ? 0 : err_wrap(e, r, "check the firewall");
    return json_get_bool(last, "kubernetes", true)
               ? 0
               : err_say(e, ERR_CONFIG,
                         "the firewall was opened without the ports of Kubernetes: type 'stead "
                         "firewall --apply' on %s",
                         f->self.name);
}

int kubernetes_write_files(struct fleet *f, struct err *e)
{
    int r = fleet_make_dir(KUBECONFIG_DIR, 0755, e) ?: fleet_make_dir(NETWORK_DIR, 0755, e);
    struct err other = {0};
    const char *network = "";

    if (kubernetes_check_network(&other) < 0)
        fprintf(stderr, "    warning: %s\n", other.msg);
    if (kubernetes_check_firewall(f, &other) < 0)
        fprintf(stderr, "    warning: %s\n", other.msg);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(kubeconfigs); i++) {
        const struct identity *id = identity_find(kubeconfigs[i]);
        if (identity_applies(id, &f->roster.settings, &f->self))
            r = fleet_write_file(f, kubeconfig_file(f, id->name), kubeconfig(f, id), 0644, NULL, e);
    }
    if (r == 0 && (fleet_read_file(f, NETWORK_FILE, &network, e) == -ENOENT ||
                   strcmp(network, NETWORK("")) == 0))
        r = fleet_write_file(f, NETWORK_FILE, NETWORK(", \"kubernetes\": true"), 0644, NULL, e);
    if (r < 0 || f->self.role != ROLE_SERVER)
        return r;
    r = write_keys(f, e) ?: kubernetes_write_authorizers(f, e);
    r = r ?: fleet_make_dir("/root/.kube", 0700, e);
    if (r == 0 && kube_has_addon(&f->roster.settings, ADDON_ENCRYPTION))
        r = fleet_write_file(f, ENCRYPTION_FILE, encryption_settings(f), 0644, NULL, e);
    if (r == 0 && symlink(ADMIN_KUBECONFIG, ROOT_KUBECONFIG) < 0 && errno != EEXIST)
        return err_set(e, -errno, "make the link " ROOT_KUBECONFIG);
    return r;
}

/* The CNI network's file is not removed, because it is needed to stop the pods that still run. */
int kubernetes_remove_files(struct fleet *f, struct err *e)
{
    char target[sizeof ADMIN_KUBECONFIG + 1] = "";
    static const char *const files[] = {
        ACCOUNT_KEY_FILE,      SIGNER_FILE,       ALL_CAS_FILE,
        ENCRYPTION_FILE,       UPGRADE_FILE,      KMS_KEY_FILE,
        KUBE_AUTHORIZERS_FILE, KUBE_WEBHOOK_FILE, VOLUMES_DIR "/reserve"};
    int r = drain_forget(e);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++)
        r = fleet_remove_file(files[i], e);
    if (r == 0 && readlink(ROOT_KUBECONFIG, target, sizeof target - 1) > 0 &&
        strcmp(target, ADMIN_KUBECONFIG) == 0)
        r = fleet_remove_file(ROOT_KUBECONFIG, e);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(kubeconfigs); i++)
        r = fleet_remove_file(kubeconfig_file(f, kubeconfigs[i]), e);
    return r;
}
