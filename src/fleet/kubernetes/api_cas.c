#include "fleet/kubernetes/api_cas.h"

#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/pki/cert.h"

#define KNOWN_CAS_FILE RUN_DIR "/kube-apiserver-cas"
/* A copy of the authorizers file. The Nodes that it denies have no open watches. */
#define KNOWN_AUTHORIZERS_FILE RUN_DIR "/kube-apiserver-authorizers"
/* This file exists while this server has the turn to restart its API server. */
#define TURN_FILE RUN_DIR "/kube-apiserver-turn"
#define TURN_KEY  "/stead/restarts/kube-apiserver"
/* An API server counts as broken after failing its check in this many rounds. An election in etcd
 * causes fewer failures. */
#define FAILURES_MIN 3

/* Compares two bundles of CAs and ignores their order, which says only which CA issues. */
static bool has_same_cas(struct fleet *f, const char *known, const char *now)
{
    cleanup_x509_chain STACK_OF(X509) *cas = x509_read_chain_pem(slice_str(now));
    bool same = strlen(known) == strlen(now);

    for (int i = 0; i < sk_X509_num(cas); i++)
        same &= strstr(known, cert_pem(f, sk_X509_value(cas, i))) != NULL;
    return same;
}

/* Reads the etcd key that says whose turn it is to restart. Returns 0 and the revision on which a
 * write must be conditional, ERR_IN_USE if another server has the turn, or a failure of etcd. */
static int read_turn(struct fleet *f, int64_t *ret_when, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_get(kv, SLICE_LIT(TURN_KEY), &entry, e);

    *ret_when = entry ? entry->mod_revision : KV_CREATE;
    if (r < 0)
        return r;
    return entry && !slice_eq_str(key_entry_value(entry), f->self.name) ? ERR_IN_USE : 0;
}

static bool take_turn(struct fleet *f)
{
    struct kv_write w = {SLICE_LIT(TURN_KEY), slice_str(f->self.name), API_CAS_TURN_S};
    struct err e = {0};

    return read_turn(f, &w.when, &e) == 0 && kv_put(f->etcd, &w, NULL, &e) == 0;
}

/* A broken API server may restart without waiting for its turn: it serves nobody, and its old CAs
 * may be why it fails. */
static bool may_restart(struct fleet *f)
{
    static int failures; /* Only the thread of the rounds calls this. */
    bool may = take_turn(f);

    if (!may) {
        failures = kubernetes_check_api(f, &f->self, &(struct err){0}) < 0 ? failures + 1 : 0;
        may = failures >= FAILURES_MIN;
    }
    failures = may ? 0 : failures;
    return may;
}

/* Gives the restart turn back once the API server is ready. A failure in etcd is ignored, because
 * the turn also expires. */
static int end_turn_if_ready(struct fleet *f, struct err *e)
{
    struct err ignored = {0};
    int64_t when;

    if (access(TURN_FILE, F_OK) < 0)
        return 0;
    if (read_turn(f, &when, &ignored) == 0 && when != KV_CREATE) {
        if (kubernetes_check_api(f, &f->self, &ignored) < 0)
            return 0;
        (void)kv_delete(f->etcd, SLICE_LIT(TURN_KEY), when, &ignored);
    }
    return fleet_remove_file(TURN_FILE, e);
}

/* Reads what the running API server is known to have. After a boot, that is the present text. */
static int read_known(struct fleet *f, const char *path, const char *now, const char **ret,
                      struct err *e)
{
    const int r = fleet_read_file(f, path, ret, e);

    if (r != -ENOENT)
        return r;
    *ret = now;
    return fleet_write_file(f, path, now, 0600, NULL, e);
}

int api_cas_follow(struct fleet *f, struct err *e)
{
    const char *cas = f->roster.settings.ca, *authorizers = "";
    const char *known_cas = "", *known_authorizers = "";

    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    int r = fleet_read_file(f, KUBE_AUTHORIZERS_FILE, &authorizers, e);
    if (r < 0 && r != -ENOENT)
        return r;
    r = read_known(f, KNOWN_CAS_FILE, cas, &known_cas, e);
    r = r ?: read_known(f, KNOWN_AUTHORIZERS_FILE, authorizers, &known_authorizers, e);
    if (r < 0)
        return r;
    const bool denies_more = kubernetes_denies_more(&f->a, known_authorizers, authorizers);
    /* A Node that has got its logins back leaves the copy, so that its next suspension counts. */
    if (has_same_cas(f, known_cas, cas) && !denies_more)
        return fleet_write_file(f, KNOWN_AUTHORIZERS_FILE, authorizers, 0600, NULL, e)
                   ?: end_turn_if_ready(f, e);
    if (!may_restart(f))
        return 0;
    return fleet_write_file(f, TURN_FILE, "", 0600, NULL, e)
               ?: unit_queue(f, UNIT_TRY_RESTART, "stead-kube-apiserver", e)
               ?: fleet_write_file(f, KNOWN_CAS_FILE, cas, 0600, NULL, e)
               ?: fleet_write_file(f, KNOWN_AUTHORIZERS_FILE, authorizers, 0600, NULL, e);
}

bool api_cas_are_behind(struct fleet *f)
{
    const char *known;

    return settings_have_kubernetes(&f->roster.settings) &&
           fleet_read_file(f, KNOWN_CAS_FILE, &known, &(struct err){0}) == 0 &&
           !has_same_cas(f, known, f->roster.settings.ca);
}
