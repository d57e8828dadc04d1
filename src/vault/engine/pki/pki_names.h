/*
 * pki_names: which names a role allows in a certificate. Pure: upstream's rules, one by one.
 */
#ifndef VAULT_ENGINE_PKI_PKI_NAMES_H
#define VAULT_ENGINE_PKI_PKI_NAMES_H

#include "crypto/x509/cert.h"
#include "vault/core/go_text.h"
#include "vault/engine/pki/pki_role.h"

#define PKI_LABEL_MAX 63 /* RFC 1035 2.3.4 */
#define PKI_NAME_MAX  253

bool pki_contains(struct slice s, const char *part);
bool pki_globs(const struct slice_list *patterns, struct slice s);
/* Letters, digits and inner '-' in labels; one '*' in the first of several labels and a last '.'
 * are fine. */
bool pki_hostname_ok(struct slice s);
/* Whether a name can be looked up at all: ASCII, labels of 1 to 63, 253 in all, perhaps a last '.'.
 */
bool pki_name_fits_dns(struct slice s);

/* Whether the role allows a DNS name or an email address. display_name: the token's. */
bool pki_name_allowed(const struct pki_role *r, struct slice display_name, struct slice name);
/* The same of a common name, cn_validations included. */
bool pki_cn_allowed(const struct pki_role *r, struct slice display_name, struct slice cn);

/* "1.2.3;UTF8:value": 0 or -EINVAL. */
int pki_other_san_parse(struct slice s, struct x509_other_san *ret);
enum pki_other_verdict { PKI_OTHER_OK, PKI_OTHER_BAD_OID, PKI_OTHER_BAD_VALUE };
enum pki_other_verdict pki_other_san_allowed(const struct pki_role *r,
                                             const struct x509_other_san *san);

/* Bits of KeyUsage, as der_named_bits takes them; names in any case, with or without "KeyUsage"
 * before; unknown ones count for nothing, as upstream has it. */
uint32_t pki_key_usage(const struct slice_list *names);
/* The OID of an extended key usage by name ("ServerAuth", "ExtKeyUsageServerAuth"), or NULL. */
const char *pki_ext_key_usage(struct slice name);

#endif
