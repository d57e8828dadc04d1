/*
 * pki_issue: from a request to a stored certificate and its answer: what issue, sign,
 * sign-intermediate and root generation share.
 */
#ifndef VAULT_ENGINE_PKI_PKI_ISSUE_H
#define VAULT_ENGINE_PKI_PKI_ISSUE_H

#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_decide.h"

/* The fields all ways of asking have; a table of one's own begins with them. */
#define PKI_ASK_FIELDS                                                                             \
    {"common_name", F_STR, NULL, "Common name of the subject"},                                    \
        {"alt_names", F_LIST, NULL, "DNS names and email addresses beside it"},                    \
        {"ip_sans", F_LIST, NULL, "IP addresses"}, {"uri_sans", F_LIST, NULL, "URIs"},             \
        {"other_sans", F_LIST, NULL, "Others: <oid>;UTF8:<value>"},                                \
        {"user_ids", F_LIST, NULL, "User ids in the subject"},                                     \
        {"serial_number", F_STR, NULL, "Serial number in the subject"},                            \
        {"exclude_cn_from_sans", F_BOOL, NULL, "The common name is no alternative name"},          \
        {"ttl", F_SECONDS, NULL, "Lifetime"},                                                      \
        {"not_after", F_STR, NULL, "Its end, RFC 3339, in place of ttl"},                          \
        {"format", F_STR, "pem", "pem, der, or pem_bundle"},                                       \
        {"private_key_format", F_STR, "der", "der (as format says) or pkcs8"},                     \
        {"remove_roots_from_chain", F_BOOL, NULL, "Self-signed certificates are left out of it"}

enum pki_format { PKI_FORMAT_PEM, PKI_FORMAT_DER, PKI_FORMAT_BUNDLE };
/* From the request's "format"; REQ_FAILED when it is none. */
int pki_format_get(struct request *rq, enum pki_format *ret);

/* The request's fields as pki_ask. */
void pki_ask_read(struct request *rq, struct pki_ask *ret);
/* Now, the mount's times, the issuer's end (NULL: self-signed). */
struct pki_bounds pki_bounds_of(const struct request *rq, const struct pki_issuer *issuer);
/* Has the certificate take the subject and the extensions of ask->csr as they are. Only other_sans
 * are added to its names. */
void pki_take_verbatim(struct pki_ask *ask, struct x509_cert *cert);
/* Names, times and usages at once. 0, REQ_FAILED. Warnings go to the answer. */
int pki_decide(struct request *rq, const struct pki_role *role, const struct pki_ask *ask,
               const struct pki_issuer *issuer, struct x509_cert *ret);

/* Draws a serial number and fills in issuer, key ids and URLs, signs, and checks the result as
 * pki_verify_signed does. 0 or negative. */
int pki_make(struct request *rq, const struct pki_ca *ca, const struct pkey_public *pub,
             const struct pki_role *role, struct x509_cert *cert, struct slice *ret_der);
/* Keeps it under its serial number. */
int pki_store(struct request *rq, const struct x509_cert *cert, struct slice der);

/* Decides by the role, then makes the certificate and stores it. Every certificate that a role
 * governs is made here. Returns 0, REQ_FAILED if the role or the issuer refuses, or an error. */
int pki_issue(struct request *rq, const struct pki_role *role, const struct pki_ca *ca,
              const struct pki_ask *ask, const struct pkey_public *pub, struct x509_cert *cert,
              struct slice *ret_der);

/* certificate, issuing_ca, ca_chain, serial_number, expiration, private_key. key NULL: none.
 * ca NULL: its own issuer. */
int pki_answer(struct request *rq, const struct x509_cert *cert, struct slice der,
               const struct pki_ca *ca, const EVP_PKEY *key);
/* A private key in the request's formats; and private_key_type. */
int pki_answer_key(struct request *rq, const EVP_PKEY *key, struct slice *ret_text);
/* DER as the format has it. */
struct slice pki_formatted(struct arena *a, enum pki_format f, const char *label, struct slice der);

extern const struct route pki_issue_routes[];

#endif
