#include "fleet/kubernetes/kubernetes.h"

#include <glob.h>
#include <sys/stat.h>

#include "base/file.h"
#include "crypto/pkey.h"
#include "fleet/client/host.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/identity.h"
#include "fleet/core/merge.h"
#include "fleet/core/pod_network.h"
#include "fleet/pki/ca.h"
#include "fleet/trust/prover.h"

#define KUBECONFIG_DIR   "/etc/stead/kubernetes"
#define ROOT_KUBECONFIG  "/root/.kube/config"
#define ADMIN_KUBECONFIG KUBECONFIG_DIR "/kube-admin.conf"
#define NETWORK_DIR      "/etc/cni/net.d"
#define NETWORK_FILE     NETWORK_DIR "/10-pods.conflist"
#define ACCOUNT_KEY_FILE PKI_DIR "/kube-accounts.pem"
#define ACCOUNT_KEY_PATH VAULT_STORE "/kubernetes"
#define KNOWN_CAS_FILE   RUN_DIR "/kube-apiserver-cas"

/* Kubernetes' clients look for a new certificate every five minutes, and are refused once the one
 * of their connection has ended. A renewal leaves two thirds of this. */
#define CERT_TTL_MIN_S 600

static const struct {
    const char *name;
    bool servers_only; /* It also runs as KUBE_USER instead of root. */
} programs[] = {
    {"kube-apiserver", true}, {"kube-controller-manager", true},
    {"kube-scheduler", true}, {"kubelet"},
    {"kube-proxy"},
};

static const char *const kubeconfigs[] = {"kube-admin", "kube-controller-manager", "kube-scheduler",
                                          "kubelet", "kube-proxy"};

/* The name is that of rkt's network, so that both kinds of pods share the addresses' leases. */
static const char network[] = "{\"cniVersion\": \"1.0.0\", \"name\": \"pods\", \"plugins\": [\n"
                              "  {\"type\": \"flannel\", \"delegate\": {\"isDefaultGateway\": "
                              "true, \"hairpinMode\": true}}]}\n";

static int check_open_to_all(const char *path, struct err *e)
{
    cleanup_free char *real = realpath(path, NULL);
    struct stat st;

    if (!real)
        return err_set(e, -errno, "look at %s", path);
    const char *const both[] = {path, real};
    for (size_t i = 0; i < ARRAY_LEN(both); i++) {
        cleanup_free char *part = xasprintf("%s", both[i]);
        for (; *part; *strrchr(part, '/') = 0) {
            if (stat(part, &st) < 0)
                return err_set(e, -errno, "look at %s", part);
            if (!(st.st_mode & S_IXOTH))
                return err_say(e, ERR_CONFIG,
                               "the user " KUBE_USER " cannot run %s, because %s is closed to "
                               "others: put the programs in a place such as /opt/kubernetes",
                               path, part);
        }
    }
    return 0;
}

static int check_programs(struct fleet *f, struct err *e)
{
    const char *dir = f->kubernetes_dir, *missing = "";
    int r = settings_check_dir(dir, e);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(programs); i++) {
        const char *path = text_fmt(&f->a, "%s/%s", dir, programs[i].name);
        struct stat st;
        if (programs[i].servers_only && f->self.role != ROLE_SERVER)
            continue;
        if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || access(path, X_OK) < 0)
            missing = text_join(&f->a, missing, ", ", programs[i].name);
        else if (programs[i].servers_only)
            r = check_open_to_all(path, e);
    }
    if (r == 0 && *missing)
        return err_say(e, ERR_CONFIG,
                       "%s lacks these programs of Kubernetes: %s; put them there, or name their "
                       "directory with --kubernetes",
                       dir, missing);
    return r;
}

int kubernetes_check_address(const char *address, struct err *e)
{
    if (cidr_matches(SLICE_LIT(KUBE_SERVICES), address))
        return err_say(e, ERR_USAGE, "%s is in the network of Kubernetes' services, " KUBE_SERVICES,
                       address);
    return 0;
}

int kubernetes_choose(struct fleet *f, const char *dir, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    struct cidr pods, services;

    if (!settings_have_kubernetes(s))
        return dir ? err_say(e, ERR_USAGE, "the fleet was founded without --kubernetes") : 0;
    if (dir || !*f->kubernetes_dir)
        f->kubernetes_dir = dir ?: s->kubernetes.dir;
    if (!settings_have_service(s, "flannel") || !settings_have_service(s, "skydns"))
        return err_say(e, ERR_USAGE, "--kubernetes needs flannel and skydns among --services");
    if (s->cert_ttl_s < CERT_TTL_MIN_S)
        return err_say(e, ERR_USAGE, "--kubernetes needs a --cert-ttl of at least %dm",
                       CERT_TTL_MIN_S / 60);
    if (pod_network_of(s->pod_network, AF_INET6).ip.family)
        return err_say(e, ERR_USAGE,
                       "--kubernetes needs an IPv4 --address, and a --pod-network without IPv6");
    if (cidr_parse(slice_str(s->pod_network), &pods) < 0 ||
        cidr_parse(SLICE_LIT(KUBE_SERVICES), &services) < 0 || cidr_overlaps(&pods, &services))
        return err_say(
            e, ERR_USAGE,
            "--pod-network overlaps the network of Kubernetes' services, " KUBE_SERVICES);
    /* At a later stage, the port is the agent's. */
    if (f->stage == STAGE_NONE && host_check_port(LOOPBACK, PORT_KUBE_PROXY, e) < 0)
        return err_wrap(e, ERR_CONFIG, "agent cannot start");
    return kubernetes_check_address(f->self.address, e) ?: check_programs(f, e);
}

static int make_account_key(struct fleet *f, struct err *e)
{
    /* The API server takes only an RSA key in PKCS #8. */
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_RSA, 2048);

    if (!key)
        return err_set(e, -EIO, "make the key for service accounts");
    const char *pem = text_copy(&f->a, pkey_pem(&f->a, key, PKEY_PKCS8));
    return vault_call(f, "PUT", ACCOUNT_KEY_PATH, text_object(&f->a, "account_key", pem, NULL),
                      NULL, e);
}

int kubernetes_found(struct fleet *f, const void *ctx, struct err *e)
{
    struct settings *s = &f->roster.settings;
    int r = registry_refresh(f, NULL, e);

    /* Nothing uses the key or the CA until the settings name the issuer. */
    if (r == 0 && !*s->kubernetes.issuer) {
        r = access_set_up_kubernetes(f, e) ?: make_account_key(f, e);
        r = r ?: ca_generate(f, &s->kubernetes.ca, &s->kubernetes.issuer, e);
        r = r ?: registry_put_settings(f, s, e) ?: registry_refresh(f, NULL, e);
    }
    return r ?: MIN(cert_renew(f, ca_sign_anywhere, e), 0);
}

int kubernetes_account_key(struct fleet *f, const char **ret, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", ACCOUNT_KEY_PATH, NULL, &response, e);

    *ret = text_member(&f->a, json_get(response, "data"), "account_key");
    return r;
}

/* Their order says only which of them issues. */
static bool has_same_cas(struct fleet *f, const char *known, const char *now)
{
    cleanup_x509_chain STACK_OF(X509) *cas = x509_read_chain_pem(slice_str(now));
    bool same = strlen(known) == strlen(now);

    for (int i = 0; i < sk_X509_num(cas); i++)
        same &= strstr(known, cert_pem(f, sk_X509_value(cas, i))) != NULL;
    return same;
}

int kubernetes_follow_cas(struct fleet *f, struct err *e)
{
    const char *known, *now = f->roster.settings.ca;

    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    int r = fleet_read_file(f, KNOWN_CAS_FILE, &known, e);
    if (r == 0 && !has_same_cas(f, known, now))
        r = unit_queue(f, UNIT_TRY_RESTART, "stead-kube-apiserver", e);
    return r < 0 && r != -ENOENT ? r : fleet_write_file(f, KNOWN_CAS_FILE, now, 0600, NULL, e);
}

/* The vault of a server that joins may still be sealed. */
static int write_account_key(struct fleet *f, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    struct json *response = NULL;
    const char *pem;
    int r = kubernetes_account_key(f, &pem, e);

    if (r < 0 && roster_count_servers(&f->roster) > 1) {
        r = prover_call_servers(f, "/v1/account-key", NULL, &response, e);
        pem = text_member(&f->a, response, "key");
    }
    if (r == 0 && pkey_read_private_pem(slice_str(pem), &key) < 0)
        return err_say(e, ERR_MALFORMED, "vault's " ACCOUNT_KEY_PATH " holds no key");
    return r ?: fleet_write_file(f, ACCOUNT_KEY_FILE, pem, 0640, KUBE_USER, e);
}

/* clang-format off */
const char *kubernetes_settings(struct fleet *f, const char *original)
{
    return text_fmt(&f->a,
        "KUBERNETES_BIN=%s\n"
        "NODE_NAME=%s\n"
        "NODE_ADDRESS=%s\n"
        "POD_NETWORK=%s\n"
        "SERVICE_NETWORK=" KUBE_SERVICES "\n",
        f->kubernetes_dir, f->self.name, f->self.address, f->roster.settings.pod_network);
}

const char *kubernetes_kubelet_settings(struct fleet *f, const char *original)
{
    return text_fmt(&f->a,
        "apiVersion: kubelet.config.k8s.io/v1beta1\n"
        "kind: KubeletConfiguration\n"
        "containerRuntimeEndpoint: unix:///run/rkt/cri.sock\n"
        "address: %s\n"
        "tlsCertFile: " PKI_DIR "/kubelet.pem\n"
        "tlsPrivateKeyFile: " PKI_DIR "/kubelet.pem\n"
        "authentication: {x509: {clientCAFile: " KUBE_CA_FILE "}}\n"
        "clusterDNS: [%s]\n"
        "%s", f->self.address, f->self.address,
        merge_has_key(MERGE_YAML, slice_str(original), SLICE_LIT("clusterDomain"))
            ? "" : "clusterDomain: skydns.local\n");
}

/* It names the certificate's file, so that a client finds each new one. */
static const char *kubeconfig(struct fleet *f, const struct identity *id)
{
    const char *file = identity_file(&f->a, id);

    return text_fmt(&f->a,
        "apiVersion: v1\n"
        "kind: Config\n"
        "current-context: stead\n"
        "contexts: [{name: stead, context: {cluster: stead, user: %s}}]\n"
        "clusters: [{name: stead, cluster: {server: \"https://" LOOPBACK ":%d\", certificate-authority: " KUBE_CA_FILE "}}]\n"
        "users: [{name: %s, user: {client-certificate: %s, client-key: %s}}]\n",
        id->name, PORT_KUBE_PROXY, id->name, file, file);
}
/* clang-format on */

static const char *kubeconfig_file(struct fleet *f, const char *name)
{
    return text_fmt(&f->a, KUBECONFIG_DIR "/%s.conf", name);
}

static int make_dir(const char *path, mode_t mode, struct err *e)
{
    const int r = file_make_dirs(AT_FDCWD, path, mode);

    return r < 0 ? err_set(e, r, "make %s", path) : 0;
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

int kubernetes_write_files(struct fleet *f, struct err *e)
{
    int r = make_dir(KUBECONFIG_DIR, 0755, e) ?: make_dir(NETWORK_DIR, 0755, e);
    struct err other = {0};

    if (kubernetes_check_network(&other) < 0)
        fprintf(stderr, "    warning: %s\n", other.msg);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(kubeconfigs); i++) {
        const struct identity *id = identity_find(kubeconfigs[i]);
        if (identity_applies(id, &f->roster.settings, &f->self))
            r = fleet_write_file(f, kubeconfig_file(f, id->name), kubeconfig(f, id), 0644, NULL, e);
    }
    if (r == 0 && access(NETWORK_FILE, F_OK) < 0)
        r = fleet_write_file(f, NETWORK_FILE, network, 0644, NULL, e);
    if (r < 0 || f->self.role != ROLE_SERVER)
        return r;
    r = write_account_key(f, e) ?: make_dir("/root/.kube", 0700, e);
    if (r == 0 && symlink(ADMIN_KUBECONFIG, ROOT_KUBECONFIG) < 0 && errno != EEXIST)
        return err_set(e, -errno, "make the link " ROOT_KUBECONFIG);
    return r;
}

/* The network's file stays, because the pods that still run are stopped with it. */
int kubernetes_remove_files(struct fleet *f, struct err *e)
{
    char target[sizeof ADMIN_KUBECONFIG + 1] = "";
    int r = fleet_remove_file(ACCOUNT_KEY_FILE, e);

    if (r == 0 && readlink(ROOT_KUBECONFIG, target, sizeof target - 1) > 0 &&
        strcmp(target, ADMIN_KUBECONFIG) == 0)
        r = fleet_remove_file(ROOT_KUBECONFIG, e);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(kubeconfigs); i++)
        r = fleet_remove_file(kubeconfig_file(f, kubeconfigs[i]), e);
    return r;
}
