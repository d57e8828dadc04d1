/*
 * pki_decide: from what a client asks for, what its role allows and what the issuer bears, the
 * certificate to be made. Pure; what is refused is said in e, in upstream's words.
 */
#ifndef VAULT_ENGINE_PKI_PKI_DECIDE_H
#define VAULT_ENGINE_PKI_PKI_DECIDE_H

#include "crypto/x509/csr.h"
#include "vault/engine/pki/pki_issuer.h"
#include "vault/engine/pki/pki_key.h"
#include "vault/engine/pki/pki_names.h"

#define PKI_NAMES_MAX  10000        /* alternative names asked for in one certificate */
#define PKI_TIME_MAX_S 253402300799 /* the end of 9999, the last second that X.509 can tell */

struct pki_ask {
    const struct x509_request *csr; /* NULL: the key is ours */
    struct slice cn, serial_number, not_after, display_name;
    struct slice_list alt_names, ip_sans, uri_sans, other_sans, user_ids;
    bool exclude_cn;
    bool for_ca;   /* whose common name may be any text: what is no DNS name is none */
    int64_t ttl_s; /* 0: the role's */
};

struct pki_bounds {
    int64_t now_s, default_ttl_s, max_ttl_s;
    bool has_ca;
    int64_t ca_not_after_s;
    enum pki_leaf leaf;
};

/* Subject and alternative names. 0, -EINVAL (e), -ENOMEM. */
int pki_decide_names(struct arena *a, const struct pki_role *role, const struct pki_ask *ask,
                     struct x509_cert *ret, struct err *e);
/* Validity. ret_warning: empty when nothing was cut. */
int pki_decide_times(struct arena *a, const struct pki_role *role, const struct pki_ask *ask,
                     const struct pki_bounds *b, struct x509_cert *ret, struct slice *ret_warning,
                     struct err *e);
/* Usages, policies. 0, -ENOMEM, or -EINVAL for a role that pki_role_check would refuse. */
int pki_decide_usage(struct arena *a, const struct pki_role *role, struct x509_cert *ret);
/* Whether the role takes a request's key. 0 or -EINVAL. */
int pki_decide_key(const struct pki_role *role, const struct pkey_public *pub, struct err *e);

#endif
