#include "fleet/pki/cert.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include "base/oom.h"
#include "crypto/pem.h"
#include "crypto/pkey.h"
#include "crypto/x509/issue.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/core/address.h"
#include "fleet/core/rotation.h"
#include "fleet/pki/ca.h"
#include "fleet/status/status.h"
#include "fleet/client/cert_cache.h"

#define NO_END_S INT64_C(253402300799) /* 99991231235959Z, as RFC 5280, 4.1.2.5, has it. */
/* How long to wait for the renewal's lock, whose holder may be asking several servers. */
#define LOCK_WAIT_MS 60000

/* Renewals pause after a new certificate was rejected. A signer with a wrong clock would otherwise
 * sign for all machines in every round. The file has the end of the pause on the monotonic clock,
 * and its reason. */
#define PAUSE_FILE RUN_DIR "/renewal-pause.json"
#define PAUSE_S    30
/* The timeout for asking a server for its clock. It allows for one lost packet. */
#define HELLO_TIMEOUT_MS 1500

struct validity cert_validity(const X509 *cert)
{
    return (struct validity){x509_time_s(X509_get0_notBefore(cert)),
                             x509_time_s(X509_get0_notAfter(cert))};
}

struct validity cert_client_validity(struct fleet *f)
{
    cleanup_x509 X509 *cert = NULL;
    const int r = cert_cache_read(identity_file(&f->a, identity_find("client")), &cert);

    return r == 0 ? cert_validity(cert) : (struct validity){0};
}

/* Ends the process if an encoder's result is empty because OpenSSL ran out of memory, so that it is
 * never stored. errno, which the caller has cleared, tells that from a foreign key that cannot be
 * encoded. */
static struct slice encoded(struct slice result)
{
    if (!result.n && errno == ENOMEM)
        out_of_memory();
    return result;
}

struct slice cert_der(struct fleet *f, const X509 *cert)
{
    errno = 0;
    return encoded(x509_der(&f->a, cert));
}

const char *cert_pem(struct fleet *f, const X509 *cert)
{
    return text_copy(&f->a, pem_encode(&f->a, PEM_LABEL_CERTIFICATE, cert_der(f, cert)));
}

const char *cert_fingerprint(struct fleet *f, const X509 *cert)
{
    char fingerprint[X509_FINGERPRINT_CHARS];

    errno = 0;
    return text_copy(&f->a, encoded(slice_str(x509_key_fingerprint(cert, fingerprint))));
}

const char *cert_key_pem(struct fleet *f, const EVP_PKEY *key, enum pkey_format format)
{
    errno = 0;
    return text_copy(&f->a, encoded(pkey_pem(&f->a, key, format)));
}

int cert_read_public(struct fleet *f, const char *path, const char **ret_pem, struct err *e)
{
    cleanup_x509 X509 *cert = NULL;
    const int r = cert_cache_read(path, &cert);

    if (r < 0)
        return err_set(e, r, "read %s", path);
    *ret_pem = cert_pem(f, cert);
    return 0;
}

int cert_new_machine(struct fleet *f, const char **ret_pem, struct err *e)
{
    struct slice usages[] = {SLICE_LIT(X509_EKU_CLIENT_AUTH), SLICE_LIT(X509_EKU_SERVER_AUTH)}, der;
    const struct x509_cert template = {.subject.cn = slice_str(f->self.name),
                                       .not_before_s = 1,
                                       .not_after_s = NO_END_S,
                                       .basic_constraints = true,
                                       .key_usage = X509_USAGE_SIGNATURE,
                                       .eku = {usages, ARRAY_LEN(usages)}};
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    const int r = key ? x509_self_sign(&f->a, &template, key, &der) : -EIO;
    cleanup_x509 X509 *cert = r < 0 ? NULL : x509_read_der(der);

    if (!cert)
        return err_set(e, r ?: -EIO, "make this machine's key");
    f->self.key = cert_fingerprint(f, cert);
    *ret_pem = text_fmt(&f->a, "%s%s", cert_pem(f, cert), cert_key_pem(f, key, PKEY_PKCS8));
    return 0;
}

int cert_check_machine(struct fleet *f, const char *pem, const struct machine *m, struct err *e)
{
    cleanup_x509 X509 *cert = x509_read_pem(slice_str(pem));

    if (!cert || X509_check_ca(cert) || !slice_eq_str(x509_common_name(&f->a, cert), m->name) ||
        strcmp(cert_fingerprint(f, cert), m->key) != 0)
        return err_say(e, ERR_USAGE,
                       "the client's certificate must name the machine, and be no CA");
    return 0;
}

static bool lacks_address(const struct fleet *f, const struct identity *id, X509 *cert)
{
    return id->serves && X509_check_ip_asc(cert, f->self.address, 0) != 1;
}

static bool has_wanted_names(struct fleet *f, const struct identity *id, X509 *cert)
{
    const struct names wanted = identity_names(&f->a, id, &f->roster.settings, &f->self);
    GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    int unwanted = all ? sk_GENERAL_NAME_num(all) : 0;
    struct slice item;

    GENERAL_NAMES_free(all);
    for (const char *rest = wanted.addresses; address_list_next(&rest, &item); unwanted--)
        if (X509_check_ip_asc(cert, text_copy(&f->a, item), 0) != 1)
            return false;
    for (const char *rest = wanted.hosts; address_list_next(&rest, &item); unwanted--)
        if (X509_check_host(cert, (const char *)item.p, item.n, 0, NULL) != 1)
            return false;
    return unwanted == 0;
}

/* Returns the settings whose lifetime of certificates says when this one is due. */
static const struct settings *schedule_of(const struct fleet *f, const struct identity *id)
{
    static const struct settings yearly = {.cert_ttl_s = YEAR_S};

    return id->yearly ? &yearly : &f->roster.settings;
}

static bool needs_renewal(struct fleet *f, const struct identity *id, X509 *fleet_ca, int64_t now_s)
{
    cleanup_x509 X509 *kube_ca =
        id->kubernetes ? cert_cache_parse(slice_str(f->roster.settings.kubernetes.ca)) : NULL;
    X509 *issuer = id->kubernetes ? kube_ca : fleet_ca;
    cleanup_x509 X509 *cert = NULL;

    return !issuer || cert_cache_read_identity(identity_file(&f->a, id), &cert) < 0 ||
           X509_check_issued(issuer, cert) != X509_V_OK || lacks_address(f, id, cert) ||
           identity_is_due(schedule_of(f, id), x509_time_s(X509_get0_notBefore(cert)),
                           x509_time_s(X509_get0_notAfter(cert)), now_s);
}

static bool needs_other_names(struct fleet *f, const struct identity *id)
{
    cleanup_x509 X509 *cert = NULL;

    return id->serves && id->servers_only &&
           cert_cache_read(identity_file(&f->a, id), &cert) == 0 && !has_wanted_names(f, id, cert);
}

/* Returns by how many seconds most servers are ahead of this one. A server may be the signer
 * itself, so its own clock cannot tell it whether the others would accept a new certificate. */
static int64_t servers_ahead_s(struct fleet *f, X509 *fleet_ca)
{
    int64_t ahead_s = 0;
    bool due = false;
    size_t n = 0;

    if (f->self.role != ROLE_SERVER || f->stage != STAGE_MEMBER)
        return 0;
    for (const struct identity *id = identities; !due && id->name; id++)
        due = identity_applies(id, &f->roster.settings, &f->self) &&
              needs_renewal(f, id, fleet_ca, fleet_now_s());
    if (!due)
        return 0;
    const struct report *hellos =
        report_gather_path(f, ROLE_SERVER, "/v1/hello", HELLO_TIMEOUT_MS, &n);
    return n > 2 && status_majority_clock(hellos, n, &ahead_s) ? ahead_s : 0;
}

static int begin_pause(struct fleet *f, const char *reason, struct err *e)
{
    struct json *pause = text_object(&f->a, "reason", reason, NULL);

    json_set_cstr(pause, "until_s", json_i64(&f->a, fleet_uptime_s() + PAUSE_S));
    (void)fleet_write_record(f, PAUSE_FILE, pause, e);
    return err_say(e, ERR_UNAVAILABLE, "%s", reason);
}

static int check_no_pause(struct fleet *f, struct err *e)
{
    const struct json *pause = fleet_read_record(f, PAUSE_FILE);

    if (json_get_i64(pause, "until_s", 0) <= fleet_uptime_s())
        return 0;
    return err_say(e, ERR_UNAVAILABLE, "%s", text_member(&f->a, pause, "reason"));
}

static bool is_trusted(const struct settings *s, const struct identity *id, X509 *cert)
{
    const char *pem = id->kubernetes ? s->kubernetes.ca : s->ca;
    cleanup_x509_chain STACK_OF(X509) *cas = x509_read_chain_pem(slice_str(pem));
    bool trusted = false;

    for (int i = 0; !trusted && i < sk_X509_num(cas); i++)
        trusted = X509_verify(cert, X509_get0_pubkey(sk_X509_value(cas, i))) == 1;
    ERR_clear_error();
    return trusted;
}

static bool is_current(const X509 *cert)
{
    const struct validity v = cert_validity(cert);

    return v.not_before_s <= fleet_now_s() && fleet_now_s() < v.not_after_s;
}

static bool is_lost(int read_result)
{
    return read_result == -ENOENT || read_result == -EBADMSG;
}

bool cert_is_lost(struct fleet *f, const struct identity *id)
{
    cleanup_x509 X509 *cert = NULL;

    return is_lost(cert_cache_read_identity(identity_file(&f->a, id), &cert));
}

int cert_is_usable(struct fleet *f, const struct identity *id, struct err *e)
{
    const char *path = identity_file(&f->a, id);
    cleanup_x509_chain STACK_OF(X509) *cas =
        x509_read_chain_pem(slice_str(f -> roster.settings.ca));
    cleanup_x509 X509 *cert = NULL;
    const int r = cert_cache_read_identity(path, &cert);

    if (is_lost(r))
        return 0;
    if (r < 0 || !cas)
        return err_set(e, r ?: ERR_MALFORMED, "check %s", path);
    for (int i = 0; is_current(cert) && i < sk_X509_num(cas); i++)
        if (X509_check_issued(sk_X509_value(cas, i), cert) == X509_V_OK)
            return is_current(sk_X509_value(cas, i));
    return 0;
}

/* Returns why the identity keeps the certificate that it has, or NULL. */
static const char *reason_to_keep(struct fleet *f, const struct identity *id, X509 *fresh,
                                  int64_t now_s)
{
    const struct settings *s = &f->roster.settings;
    const int64_t skew_s = identity_issued_s(cert_validity(fresh)) - now_s;
    cleanup_x509 X509 *old = NULL;

    if (cert_cache_read_identity(identity_file(&f->a, id), &old) < 0 || !is_trusted(s, id, old))
        return NULL;
    if (!is_trusted(s, id, fresh))
        return "the old ones are kept, because this machine does not trust the CA of the new ones";
    if (identity_may_replace(schedule_of(f, id), cert_validity(old), cert_validity(fresh), now_s))
        return NULL;
    return text_fmt(
        &f->a, "the old ones are kept, because the clock of the active vault seems to be %s %s",
        status_span(&f->a, skew_s), skew_s > 0 ? "ahead" : "behind");
}

/* Adds the identity's key to keys, and a request for its certificate to csrs. */
static int add_request(struct fleet *f, const struct identity *id, struct json *keys,
                       struct json *csrs, struct err *e)
{
    const struct x509_csr template = {.subject.cn = slice_str(id->name)};
    cleanup_pkey EVP_PKEY *key = NULL;
    const char *machine;
    struct slice der;

    if (!id->machine_key)
        key = pkey_generate(PKEY_EC, 256);
    else if (fleet_read_file(f, MACHINE_FILE, &machine, e) < 0 ||
             pkey_read_private_pem(slice_str(machine), &key) < 0)
        return err_say(e, ERR_CONFIG, "no key can be read from " MACHINE_FILE);
    const int r = key ? x509_make_csr(&f->a, &template, key, &der) : -EIO;
    if (r < 0)
        return err_set(e, r, "make a key for %s", id->name);
    json_set_cstr(keys, id->name, json_cstr(&f->a, cert_key_pem(f, key, PKEY_PKCS8)));
    json_set_cstr(csrs, id->name, json_str(&f->a, pem_encode(&f->a, PEM_LABEL_CSR, der)));
    return 0;
}

/* Whether the service must be reloaded after a renewal. kubelet reads its client certificate again
 * by itself. It needs a reload only while it also serves with that certificate, until `stead
 * kubernetes enable` has reached this machine. */
static bool needs_reload(struct fleet *f, const struct identity *id)
{
    const char *settings;

    if (strcmp(id->name, "kubelet") != 0)
        return id->reload != NULL;
    return fleet_read_file(f, KUBE_ENV_FILE, &settings, NULL) < 0 ||
           !strstr(settings, identity_file(&f->a, identity_find("kubelet-server")));
}

/* A unit that is starting is restarted instead. systemd would merge a reload into the start,
 * although that process may have read the old file already. */
static int reload(struct fleet *f, const char *unit, struct err *e)
{
    const char *state;
    int r = unit_show(f, unit, "ActiveState", &state, e);

    if (r == 0 && strcmp(state, "activating") == 0)
        return unit_queue(f, UNIT_TRY_RESTART, unit, e);
    /* A reload would cancel the stop, and the next start reads the new file anyway. */
    if (r == 0 && strcmp(state, "deactivating") == 0)
        return 0;
    r = r ?: unit_is_running(f, unit, e);
    return r <= 0 ? r : unit_do(f, UNIT_RELOAD_OR_RESTART, unit, UNIT_WAIT_S, e);
}

int cert_reload(struct fleet *f, const struct identity *id, struct err *e)
{
    return needs_reload(f, id) ? reload(f, id->reload, e) : 0;
}

static int store(struct fleet *f, const struct identity *id, const X509 *cert, const char *key_text,
                 struct err *e)
{
    const int r = fleet_write_file(f, identity_file(&f->a, id),
                                   text_fmt(&f->a, "%s%s", cert_pem(f, cert), key_text),
                                   id->group ? 0640 : 0600, id->group, e);

    return r ?: cert_reload(f, id, e);
}

static int install(struct fleet *f, const struct identity *id, const char *key_text,
                   struct slice cert_text, int64_t now_s, struct err *e)
{
    cleanup_x509 X509 *cert = x509_read_pem(cert_text);
    cleanup_pkey EVP_PKEY *key = NULL;

    if (!cert || pkey_read_private_pem(slice_str(key_text), &key) < 0 ||
        X509_check_private_key(cert, key) != 1) {
        ERR_clear_error();
        return err_say(e, ERR_MALFORMED, "no certificate was issued for the key of %s", id->name);
    }
    if (lacks_address(f, id, cert))
        return err_say(e, ERR_UNAVAILABLE, "the signer does not know this machine at %s",
                       f->self.address);
    const char *reason = reason_to_keep(f, id, cert, now_s);
    return reason ? begin_pause(f, reason, e) : store(f, id, cert, key_text, e);
}

int cert_replace(struct fleet *f, const struct identity *id, const char *ca_bundle, struct err *e)
{
    struct json *keys = json_obj(&f->a), *csrs = json_obj(&f->a), *certs = NULL;
    cleanup_shared_lock int lock = fleet_lock_shared("certificates", LOCK_WAIT_MS, e);
    const int r = MIN(lock, 0)
                      ?: add_request(f, id, keys, csrs, e)
                      ?: ca_sign_with_key(f, ca_bundle, csrs, &certs, e);

    if (r < 0)
        return r;
    cleanup_x509 X509 *cert = x509_read_pem(json_get_str(certs, id->name));
    if (!cert)
        return err_say(e, ERR_MALFORMED, "the new certificate of %s cannot be read", id->name);
    return store(f, id, cert, text_member(&f->a, keys, id->name), e);
}

int cert_try(struct fleet *f, struct err *e)
{
    const struct identity *id = identity_find("client");
    struct json *keys = json_obj(&f->a), *csrs = json_obj(&f->a), *certs = NULL;
    const int r = add_request(f, id, keys, csrs, e) ?: ca_sign(f, &f->self, csrs, false, &certs, e);

    if (r < 0)
        return r;
    cleanup_x509 X509 *cert = x509_read_pem(json_get_str(certs, id->name));
    if (!cert || !is_trusted(&f->roster.settings, id, cert))
        return err_say(e, ERR_NOT_TRUSTED, "vault signs with another CA than the fleet's");
    return 0;
}

int cert_issue_etcd_root(struct fleet *f, const char **ret_pem, struct err *e)
{
    const struct identity *id = identity_find("client");
    const char *path = text_fmt(&f->a, VAULT_PKI "/issuer/%s/sign/%s", f->roster.settings.issuer,
                                identity_pki_role(id));
    struct json *keys = json_obj(&f->a), *csrs = json_obj(&f->a), *response = NULL;
    int r = add_request(f, id, keys, csrs, e);
    const struct json *body =
        text_object(&f->a, "csr", text_member(&f->a, csrs, id->name), "common_name", "root",
                    "exclude_cn_from_sans", "true", "ttl", "5m", NULL);

    r = r ?: vault_call(f, "POST", path, body, &response, e);
    if (r < 0)
        return r;
    *ret_pem =
        text_fmt(&f->a, "%s\n%s", text_member(&f->a, json_get(response, "data"), "certificate"),
                 text_member(&f->a, keys, id->name));
    return 0;
}

static int request_other_names(struct fleet *f, struct json *keys, struct json *csrs, struct err *e)
{
    int r = 0;

    for (const struct identity *id = identities; r == 0 && id->name; id++)
        if (identity_applies(id, &f->roster.settings, &f->self) && needs_other_names(f, id)) {
            if (!csrs->n && vault_probe(f, &(struct err){0}) != VAULT_UNSEALED)
                return 0;
            r = add_request(f, id, keys, csrs, e);
        }
    return r;
}

/* Removes Kubernetes' identities from keys and csrs. Returns whether any was removed and others
 * remain. */
static bool drop_kubernetes(struct json *keys, struct json *csrs)
{
    const size_t before = csrs->n;

    for (const struct identity *id = identities; id->name; id++)
        if (id->kubernetes) {
            json_remove(keys, slice_str(id->name));
            json_remove(csrs, slice_str(id->name));
        }
    return csrs->n && csrs->n < before;
}

/* If signing fails, it is tried again without Kubernetes' certificates, because the fleet must go
 * on even if Kubernetes' CA is lost. Returns 0 if there are certificates to install, even if
 * *ret_kubernetes is a failure. */
static int sign_all(struct fleet *f, cert_signer *sign, struct json *keys, struct json *csrs,
                    struct json **ret, int *ret_kubernetes, struct err *e)
{
    const int r = check_no_pause(f, e) ?: sign(f, csrs, ret, e);

    if (r == 0 || fleet_is_transient(r) || r == ERR_PERMISSION_DENIED ||
        !drop_kubernetes(keys, csrs))
        return r;
    *ret_kubernetes = r;
    return sign(f, csrs, ret, &(struct err){0}) < 0 ? r : 0;
}

int cert_renew(struct fleet *f, cert_signer *sign, struct err *e)
{
    cleanup_x509 X509 *issuer = cert_cache_parse(slice_str(f->roster.settings.ca));
    struct json *keys = json_obj(&f->a), *csrs = json_obj(&f->a), *certs = NULL;
    cleanup_shared_lock int lock = fleet_lock_shared("certificates", LOCK_WAIT_MS, e);
    int r = MIN(lock, 0), kubernetes = 0;

    if (!issuer)
        return err_say(e, ERR_MALFORMED, "the fleet's settings have no certificate of a CA");
    /* Nothing is renewed while the fleet's CA is not valid yet. vault would sign, and the result
     * would displace a working certificate from a temporary CA. */
    if (rotation_end_s(cert_validity(issuer), fleet_now_s()) == 0)
        return err_say(
            e, ERR_UNAVAILABLE,
            "the fleet's CA is not valid yet: if the date is right, type 'stead unseal'");
    const int64_t ahead_s = servers_ahead_s(f, issuer);
    for (const struct identity *id = identities; r == 0 && id->name; id++)
        if (identity_applies(id, &f->roster.settings, &f->self) &&
            needs_renewal(f, id, issuer, fleet_now_s() + ahead_s) &&
            !(id->kubernetes && sign == ca_sign_with_file))
            r = add_request(f, id, keys, csrs, e);
    /* Only this server's own vault is asked for certificates with changed names. A server of
     * release 0.3 would leave the names out, and be asked again in every round. */
    if (r == 0 && !csrs->n && sign == ca_sign_anywhere && f->stage == STAGE_MEMBER) {
        sign = ca_sign_here;
        r = request_other_names(f, keys, csrs, e);
    }
    if (r == 0 && csrs->n)
        r = sign_all(f, sign, keys, csrs, &certs, &kubernetes, e);
    if (r < 0)
        return err_wrap(e, r, "renew certificates");
    if (kubernetes < 0)
        r = err_wrap(e, kubernetes, "renew Kubernetes' certificates");
    /* One file or unit that fails does not keep the others from being renewed. */
    for (const struct identity *id = identities; id->name; id++) {
        const char *key = text_member(&f->a, keys, id->name);
        struct err why = {0};
        const int result =
            *key ? install(f, id, key, json_get_str(certs, id->name), fleet_now_s() + ahead_s, &why)
                 : 0;
        if (result < 0)
            r = err_say(e, result, "renew certificates: %s", why.msg);
    }
    return r < 0 ? r : (int)csrs->n;
}

static int check_absent(const char *path, struct err *e)
{
    struct stat st;

    if (lstat(path, &st) < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "look at %s", path);
    return err_say(e, ERR_CONFIG,
                   "%s exists, and the fleet would replace it: move your files out of " PKI_DIR,
                   path);
}

int cert_check_room(struct fleet *f, struct err *e)
{
    /* If STATE_DIR exists, the certificate files may be the fleet's own, since the fleet makes that
     * directory before its first file. */
    if (access(STATE_DIR, F_OK) == 0)
        return 0;
    int r = check_absent(CA_FILE, e) ?: check_absent(KUBE_CA_FILE, e) ?: check_absent(MACHINE_FILE, e);
    for (const struct identity *id = identities; r == 0 && id->name; id++)
        r = check_absent(identity_file(&f->a, id), e);
    return r;
}

int cert_remove_all(struct fleet *f, struct err *e)
{
    int r = 0;

    for (const struct identity *id = identities; r == 0 && id->name; id++)
        r = fleet_remove_file(identity_file(&f->a, id), e);
    r = r ?: fleet_remove_file(KUBE_CA_FILE, e);
    return r ?: fleet_remove_file(MACHINE_FILE, e) ?: fleet_remove_file(CA_FILE, e);
}

bool cert_client_is_current(struct fleet *f)
{
    const struct validity v = cert_client_validity(f);

    return v.not_before_s <= fleet_now_s() && fleet_now_s() < v.not_after_s;
}
