/*
 * pki_role: what a role allows and gives: one table of fields, from which come the struct, the
 * request's schema, the stored JSON and the answer.
 */
#ifndef VAULT_ENGINE_PKI_PKI_ROLE_H
#define VAULT_ENGINE_PKI_PKI_ROLE_H

#include "base/slice_list.h"
#include "vault/core/engine.h"

#define PKI_ROLE_FIELDS(X)                                                                         \
    X(issuer_ref, F_STR, "default", "Issuer that signs: id, name, or \"default\"")                 \
    X(ttl, F_SECONDS, NULL, "Lifetime of certificates that ask for none")                          \
    X(max_ttl, F_SECONDS, NULL, "Longest lifetime; 0: the mount's")                                \
    X(allow_token_displayname, F_BOOL, NULL, "Whether the token's display name is allowed")        \
    X(allow_localhost, F_BOOL, "true", "Whether \"localhost\" and \"localdomain\" are allowed")    \
    X(allowed_domains, F_LIST, NULL, "Domains names may be in, by the allow_ switches")            \
    X(allowed_domains_template, F_BOOL, NULL, "Whether allowed_domains may hold templates")        \
    X(allow_bare_domains, F_BOOL, NULL, "Whether a domain of allowed_domains itself is allowed")   \
    X(allow_subdomains, F_BOOL, NULL, "Whether names below allowed_domains are allowed")           \
    X(allow_glob_domains, F_BOOL, NULL, "Whether '*' in allowed_domains stands for anything")      \
    X(allow_wildcard_certificates, F_BOOL, "true", "Whether \"*.example.com\" may be issued")      \
    X(allow_any_name, F_BOOL, NULL, "Whether every name is allowed")                               \
    X(enforce_hostnames, F_BOOL, "true", "Whether names must be host names")                       \
    X(allow_ip_sans, F_BOOL, "true", "Whether IP addresses are allowed")                           \
    X(allowed_uri_sans, F_LIST, NULL, "Globs of URIs allowed as alternative names")                \
    X(allowed_uri_sans_template, F_BOOL, NULL, "Whether allowed_uri_sans may hold templates")      \
    X(allowed_other_sans, F_LIST, NULL, "OID;UTF8:glob of other alternative names allowed, or *")  \
    X(allowed_serial_numbers, F_LIST, NULL, "Globs of subject serial numbers allowed")             \
    X(serial_number_source, F_STR, "json-csr", "json: a CSR's subject serial number is ignored")   \
    X(allowed_user_ids, F_LIST, NULL, "Globs of user ids allowed in the subject")                  \
    X(server_flag, F_BOOL, "true", "Usable by TLS servers")                                        \
    X(client_flag, F_BOOL, "true", "Usable by TLS clients")                                        \
    X(code_signing_flag, F_BOOL, NULL, "Usable for signing code")                                  \
    X(email_protection_flag, F_BOOL, NULL, "Usable for email")                                     \
    X(key_type, F_STR, "rsa", "rsa, ec, ed25519, or any (signing only)")                           \
    X(key_bits, F_INT, NULL, "Key size; 0: 2048 for rsa, 256 for ec")                              \
    X(signature_bits, F_INT, NULL, "256, 384 or 512: the digest of RSA signatures")                \
    X(use_pss, F_BOOL, NULL, "RSA-PSS rather than PKCS#1 v1.5")                                    \
    X(key_usage, F_LIST, "DigitalSignature,KeyAgreement,KeyEncipherment", "Key usages")            \
    X(ext_key_usage, F_LIST, NULL, "Extended key usages by name")                                  \
    X(ext_key_usage_oids, F_LIST, NULL, "Extended key usages by OID")                              \
    X(use_csr_common_name, F_BOOL, "true", "Whether the request's common name is taken")           \
    X(use_csr_sans, F_BOOL, "true", "Whether the request's alternative names are taken")           \
    X(ou, F_LIST, NULL, "Organizational units of the subject")                                     \
    X(organization, F_LIST, NULL, "Organizations of the subject")                                  \
    X(country, F_LIST, NULL, "Countries of the subject")                                           \
    X(locality, F_LIST, NULL, "Localities of the subject")                                         \
    X(province, F_LIST, NULL, "Provinces of the subject")                                          \
    X(street_address, F_LIST, NULL, "Street addresses of the subject")                             \
    X(postal_code, F_LIST, NULL, "Postal codes of the subject")                                    \
    X(generate_lease, F_BOOL, NULL, "Whether certificates have leases, which revoke at their end") \
    X(no_store, F_BOOL, NULL, "Certificates are not kept: faster, not listed")                     \
    X(require_cn, F_BOOL, "true", "Whether a common name is needed")                               \
    X(cn_validations, F_LIST, "email,hostname", "What a common name may be; or disabled")          \
    X(policy_identifiers, F_LIST, NULL, "Policy OIDs, or JSON objects with oid, cps, notice")      \
    X(basic_constraints_valid_for_non_ca, F_BOOL, NULL, "Says CA:FALSE in so many words")          \
    X(not_before_duration, F_SECONDS, "30s", "How far validity begins before now")                 \
    X(not_after, F_STR, NULL, "A fixed end, RFC 3339, in place of a ttl")

#define PKI_TYPE_F_BOOL    bool
#define PKI_TYPE_F_INT     int64_t
#define PKI_TYPE_F_SECONDS int64_t
#define PKI_TYPE_F_STR     struct slice
#define PKI_TYPE_F_LIST    struct slice_list

struct pki_role {
#define X(name, type, def, help) PKI_TYPE_##type name;
    PKI_ROLE_FIELDS(X)
#undef X
};

extern const struct field pki_role_fields[];

/* By name, held until the request ends. 0 or -ENOENT, and as memo_get. */
int pki_role_get(const struct view *v, struct slice name, const struct pki_role **ret);
/* The fields as an object; views into the role. */
struct json *pki_role_json(struct arena *a, const struct pki_role *r);
/* From what was stored; views into the object, lists in the arena. Absent: zero. */
void pki_role_from_json(struct arena *a, const struct json *o, struct pki_role *ret);

/* The schema's texts as a role: what a write without fields makes. For sign-verbatim and tests. */
void pki_role_defaults(struct arena *a, struct pki_role *ret);
/* Fills in default bits and checks what belongs together; what is wrong lands in e. 0 or -EINVAL.
 */
int pki_role_check(struct arena *a, struct pki_role *r, struct err *e);

extern const struct route pki_role_routes[];

#endif
