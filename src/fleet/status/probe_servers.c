/* The probes of etcd, vault and the load balancer. */
#include "fleet/status/probe.h"

#include "base/clock.h"
#include "base/file.h"
#include "fleet/client/etcd.h"
#include "fleet/client/https.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/machine/service.h"
#include "fleet/status/report.h"

#define SECRET_FILE RUN_DIR "/probe-secret.json"
/* A proxy passes each attempt on to the next server, and two of five may be away. */
#define ATTEMPTS 3

static unsigned attempt_ms(int attempt, uint64_t deadline_ns)
{
    return (probe_left_ms(deadline_ns) + 1) / (attempt + 1 < ATTEMPTS ? 2 : 1);
}

/* A new lease goes through the log, the quota and the check for disk space as a put does. But it
 * needs no right to a key, makes no revision, and expires by itself. */
static int grant_lease(struct fleet *f, unsigned port, unsigned timeout_ms, struct err *e)
{
    Etcdserverpb__LeaseGrantRequest rq = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    cleanup_response ProtobufCMessage *response = NULL;
    struct kv *kv = NULL;
    int r = report_connect_etcd(f, port, timeout_ms, &kv, e);

    rq.ttl = 1;
    if (r == 0)
        r = client_call(kv_client(kv), "/etcdserverpb.Lease/LeaseGrant", &rq.base,
                        &etcdserverpb__lease_grant_response__descriptor, false, &response, NULL, e);
    kv_free(kv);
    return r;
}

enum probe_state probe_write(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const struct machine *own = roster_find_key(&f->roster, f->self.key);
    const unsigned port = own && own->voter ? PORT_ETCD : PORT_ETCD_PROXY;
    int r = ERR_UNAVAILABLE;

    for (int i = 0; i < ATTEMPTS && r < 0 && fleet_is_transient(r); i++)
        r = grant_lease(f, port, attempt_ms(i, deadline_ns), e);
    return r < 0 ? PROBE_FAILED : PROBE_OK;
}

/* It goes where client.env sends a client. Returns 0, ERR_NOT_FOUND, or another failure. */
static int call_vault(struct fleet *f, struct https_request rq, uint64_t deadline_ns,
                      struct json **ret, struct err *e)
{
    int status = -1;

    rq.host = LOOPBACK;
    rq.port = f->self.role == ROLE_SERVER ? PORT_VAULT : PORT_VAULT_PROXY;
    rq.tls = (struct tls_files){.cert = MACHINE_FILE, .key = MACHINE_FILE, .trusted_ca = CA_FILE};
    rq.method = rq.body ? "POST" : "GET";
    for (int i = 0; i < ATTEMPTS && (status < 0 || status == 503 || status == 307); i++) {
        rq.timeout_ms = attempt_ms(i, deadline_ns);
        status = https_send(f, &rq, ret, e);
    }
    if (status < 300)
        return MIN(status, 0);
    const char *why = text_vault_error(&f->a, *ret);
    const int code = status == 404 ? ERR_NOT_FOUND : status == 307 ? -EREMOTE : ERR_UNAVAILABLE;
    return err_say(e, code, "%.*s: status %d%s%s", (int)strcspn(rq.path, "?"), rq.path, status,
                   *why ? ": " : "", why);
}

/* vault says that a secret is absent only after the token, the policy, the audit log and the
 * storage have all worked. So none has to be stored among the user's. */
static int read_secret(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    struct https_request rq = {.path = "/v1/" VAULT_AUTH "/login",
                               .body = text_object(&f->a, "name", f->self.name, NULL)};
    struct json *response = NULL;
    int r = call_vault(f, rq, deadline_ns, &response, e);

    /* With disable_clustering a standby redirects to the active vault, which its server probes. */
    if (r < 0)
        return r == -EREMOTE ? 0 : r;
    rq.vault_token = text_member(&f->a, json_get(response, "auth"), "client_token");
    rq.path = text_fmt(&f->a, "/v1/secret/data/machines/%s/stead-probe", f->self.name);
    rq.body = NULL;
    r = call_vault(f, rq, deadline_ns, &response, e);
    rq.path = "/v1/auth/token/revoke-self";
    rq.body = json_obj(&f->a);
    /* If this fails, the token expires in an hour. */
    (void)call_vault(f, rq, deadline_ns, &response, &(struct err){0});
    return r == ERR_NOT_FOUND || r == -EREMOTE ? 0 : r;
}

void probe_forget_secret(void)
{
    (void)fleet_remove_file(SECRET_FILE, &(struct err){0});
}

/* sys/health is not audited, so it is asked each time. */
enum probe_state probe_secret(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const struct https_request health = {.path = "/v1/sys/health?standbyok=true"};
    const int64_t now_s = (int64_t)(clock_mono_ns(&clock_system) / NS_PER_S);
    struct json *last = NULL, *response = NULL;
    const char *text;

    const bool responds = call_vault(f, health, deadline_ns, &response, e) == 0;
    if (fleet_read_file(f, SECRET_FILE, &text, NULL) < 0 ||
        json_parse_object(&f->a, slice_str(text), &last, NULL) < 0)
        last = json_obj(&f->a);
    /* One read follows an outage. Forgetting the outcome's age too would cost each machine fifty.
     */
    if (!responds)
        json_remove(last, SLICE_LIT("next_s"));
    else if (now_s >= json_get_i64(last, "next_s", 0))
        facts_record_secret(&f->a, last, read_secret(f, deadline_ns, e) < 0 ? e->msg : "", now_s);
    (void)fleet_write_file(f, SECRET_FILE, text_copy(&f->a, json_text(&f->a, last)), 0600, NULL,
                           NULL);
    if (!responds)
        return PROBE_FAILED;
    text = text_member(&f->a, last, "failure");
    err_say(e, ERR_UNAVAILABLE, "%s", text);
    return *text ? PROBE_FAILED : PROBE_OK;
}

/* Returns the last value of a flag in a command line whose words each end with a NUL. */
static const char *flag_value(struct slice words, const char *flag, const char *value)
{
    const char *const end = (const char *)words.p + words.n;
    const size_t n = strlen(flag);

    for (const char *word = (const char *)words.p; word < end; word += strlen(word) + 1) {
        const char *name = word + strspn(word, "-");
        if (name != word && strcspn(name, "=") == n && strncmp(name, flag, n) == 0 &&
            name + n + 1 < end)
            value = name + n + 1;
    }
    return value;
}

/* Any status will do, because the routes are the user's and none may match. */
enum probe_state probe_balancer(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const struct service *s = service_find("vulcand");
    cleanup_buf struct buf line = {.max = RESPONSE_MAX};
    struct json *response;
    const char *pid;

    if (!service_applies(f, s))
        return PROBE_NONE;
    if (unit_show(f, s->unit, "MainPID", &pid, e) < 0)
        return PROBE_UNKNOWN;
    const int r = file_read(AT_FDCWD, text_fmt(&f->a, "/proc/%s/cmdline", pid), &line);
    if (r < 0) {
        err_set(e, r, "read vulcand's flags");
        return PROBE_UNKNOWN;
    }
    const struct slice words = slice_of(buf_cstr(&line), line.n);
    const char *host = flag_value(words, "interface", "");
    const struct https_request rq = {*host ? host : f->self.address,
                                     (unsigned)strtoul(flag_value(words, "port", "8181"), NULL, 10),
                                     .cleartext = true,
                                     .method = "OPTIONS",
                                     .path = "/.well-known/stead-probe",
                                     .timeout_ms = probe_left_ms(deadline_ns)};
    if (!rq.port || strspn(flag_value(words, "default-listener", "true"), "fF0") > 0)
        return PROBE_NONE;
    return https_send(f, &rq, &response, e) < 0 ? PROBE_FAILED : PROBE_OK;
}
