/*
 * identity: the certificates of a machine, one for each service, and their rights in etcd.
 * The module is pure.
 */
#ifndef FLEET_IDENTITY_H
#define FLEET_IDENTITY_H

#include "fleet/core/names.h"
#include "fleet/core/roster.h"

#define AGENT_COMMON_NAME    "stead-agent"
#define BALANCER_ROLE        "stead-balancer" /* It is the role of a worker's vulcand in etcd. */
#define VAULT_ETCD_PREFIX    "/stead/vault/"
#define KUBE_API_COMMON_NAME "stead:kube-apiserver"
#define KUBE_DNS_COMMON_NAME "stead:skydns"

/* The CAs and the certificates of identity_is_backdated are valid from this long before they are
 * issued. No clock can be further ahead and still sign, because the CA would have expired. */
#define LONG_BACKDATE_S CA_LIFETIME_S

struct identity {
    const char *name;        /* Its certificate and key are the file PKI_DIR/NAME.pem. */
    const char *service;     /* The optional service that needs it, or NULL. */
    const char *group;       /* Who may read the file besides root, or NULL. */
    const char *common_name; /* NULL if it differs from machine to machine. */
    const char *etcd_role;   /* NULL if it has no user in etcd. */
    const char *reload;      /* The unit that must be told of a new certificate, or NULL. */
    bool servers_only;
    bool serves;      /* It is also for a TLS server, at its identity_addresses. */
    bool machine_key; /* It has the key of MACHINE_FILE instead of a new one each time. */
    /* vault on etcd cannot be unsealed without it, so vault cannot renew it once it has ended. */
    bool precedes_vault;
    /* It is from Kubernetes' CA. */
    bool kubernetes;
    const char *organization; /* Its group in Kubernetes, or NULL. */
    const char *name_prefix;  /* If set, its common name is this and the machine's name. */
    /* It lasts a year, because each renewal ends the streams of `kubectl exec`. One that serves is
     * no good to a client, so a removed worker gains nothing from it. */
    bool yearly;
    /* A suspended machine loses this user in etcd. The others keep its pods' subnet and names, and
     * a server's services for other machines. */
    bool suspendable;
};

struct etcd_right {
    const char *role, *prefix;
    bool write;
    const char *read_only; /* A longer prefix that is excluded from writing, or NULL. */
};

/* Both end with a row whose first member is NULL. */
extern const struct identity identities[];
extern const struct etcd_right etcd_rights[];

/* Returns NULL if there is none of that name. */
const struct identity *identity_find(const char *name);
/* Whether the machine has this identity. Certificates are issued by this rule alone. */
bool identity_applies(const struct identity *id, const struct settings *s, const struct machine *m);
const char *identity_file(struct arena *a, const struct identity *id);
/* The common name is also the user in etcd. It ends with the beginning of the machine's
 * fingerprint, so the certificates of a removed machine are no good to a successor's name. */
const char *identity_common_name(struct arena *a, const struct identity *id,
                                 const struct machine *m);
/* Return the addresses and the names for which it serves, with commas between them. */
const char *identity_addresses(struct arena *a, const struct identity *id, const struct machine *m);
const char *identity_host_names(const struct identity *id);
/* Returns both, and for a server's own certificates also those of the setting `names`. */
struct names identity_names(struct arena *a, const struct identity *id, const struct settings *s,
                            const struct machine *m);
/* Returns the role of its user in etcd on that machine, or NULL. */
const char *identity_etcd_role(const struct identity *id, const struct machine *m);
/* Returns the role of vault's pki engine by which it is signed. */
const char *identity_pki_role(const struct identity *id);
int64_t identity_lifetime_s(const struct identity *id, const struct settings *s);
/* Whether its certificate gets LONG_BACKDATE_S. These are the servers' own, which other machines
 * verify and without which vault cannot start, so they must outlast the correction of a clock. */
bool identity_is_backdated(const struct identity *id);
/* Whether a certificate with these bounds is to be renewed. That is after a third of the fleet's
 * lifetime of certificates, so two thirds are left to unseal vault or to mend a failure. */
bool identity_is_due(const struct settings *s, int64_t not_before_s, int64_t not_after_s,
                     int64_t now_s);

/* The bounds of a certificate, in seconds since 1970. */
struct validity {
    int64_t not_before_s, not_after_s;
};
/* Returns what the signer's clock showed when it issued the certificate. */
int64_t identity_issued_s(struct validity v);
/* Whether a certificate that has just been issued may replace the old one. A valid one never gives
 * way to one that is not, and a signer with a wrong clock causes no replacement in every round. */
bool identity_may_replace(const struct settings *s, struct validity old, struct validity fresh,
                          int64_t now_s);

#endif
