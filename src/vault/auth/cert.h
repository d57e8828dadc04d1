/*
 * cert: clients that show a TLS certificate. The listener asks for one and verifies nothing; what
 * counts is decided here: the chain against the certificates stored under certs/, the time, the
 * revocation lists, and the names and extensions asked for.
 *
 * Stored below the mount: config; certs/NAME; crls/NAME, {"crl": PEM} or, from an import,
 * {"serials": {DECIMAL: {}}}.
 *
 * Imported serial numbers are revoked for every issuer.
 */
#ifndef VAULT_AUTH_CERT_H
#define VAULT_AUTH_CERT_H

#include "crypto/x509/read.h"
#include "vault/core/engine.h"

#define CERT_CHAIN_MAX   10                  /* certificates a client may send */
#define CERT_PEM_MAX     (256u * 1024)       /* of one entry: some hundred certificates */
#define CERT_CRL_MAX     (16u * 1024 * 1024) /* half a million revoked certificates */
#define CERT_ENTRIES_MAX 1000 /* entries tried for a login that names none; past it: name one */

extern const struct engine cert_engine;
extern const struct route cert_entry_routes[], cert_crl_routes[];

/* All certificates of a PEM text: an empty stack for none, NULL when one is broken or the text
 * is longer than CERT_PEM_MAX. The caller frees. */
STACK_OF(X509) * cert_read_pem(struct slice pem);

/* Whether one of an entry's own certificates has that common name. */
bool cert_entry_has_name(struct arena *a, const struct json *entry, struct slice cn);
/* Names and extensions as an entry asks for them; pure. */
bool cert_meets(struct arena *a, const struct json *entry, X509 *leaf);
/* The text of an extension: a string type's characters, else its DER in hex. Empty: none. */
struct slice cert_extension(struct arena *a, X509 *leaf, struct slice oid, bool hex);
/* "0a:1b:...": subjectKeyIdentifier and authorityKeyIdentifier; empty: none. */
struct slice cert_subject_key_id(struct arena *a, X509 *leaf);
struct slice cert_authority_key_id(struct arena *a, X509 *leaf);
/* SHA-256 of the public key as hex; empty when memory is short. */
struct slice cert_public_key(struct arena *a, X509 *leaf);
/* In decimal. */
struct slice cert_serial(struct arena *a, X509 *leaf);

/* Whether a certificate of the chain stands in one of the lists: 1, 0, or negative. */
int cert_revoked(struct request *rq, STACK_OF(X509) * chain);

/* Stores a list that revokes these serial numbers of every issuer. They are the names of the
 * object's members, in decimal. Returns 0, -EINVAL if one is not a number, or as view_put. */
int cert_crl_put_serials(struct request *rq, struct slice name, const struct json *serials);

#endif
