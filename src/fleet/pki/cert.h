/*
 * cert: this machine's keys and certificates in PKI_DIR, and their renewal.
 *
 * A file holds a certificate and its key, so that one rename replaces both. Keys are made here and
 * never leave the machine.
 */
#ifndef FLEET_CERT_H
#define FLEET_CERT_H

#include "crypto/pkey.h"
#include "crypto/x509/read.h"
#include "fleet/core/identity.h"
#include "fleet/fleet.h"

/* Makes a key with a self-signed certificate that does not end, as the text of MACHINE_FILE, and
 * sets f->self.key. Nothing is written. */
int cert_new_machine(struct fleet *f, const char **ret_pem, struct err *e);
/* Gives the first certificate of a file, alone, as PEM. */
int cert_read_public(struct fleet *f, const char *path, const char **ret_pem, struct err *e);
/* Checks the certificate of a machine's MACHINE_FILE, which vault will trust, and whose common name
 * it will take for the machine's. Returns 0 or ERR_USAGE. */
int cert_check_machine(struct fleet *f, const char *pem, const struct machine *m, struct err *e);
/* These four encoders end the process if there is no memory. */
struct slice cert_der(struct fleet *f, const X509 *cert);
const char *cert_key_pem(struct fleet *f, const EVP_PKEY *key, enum pkey_format format);
const char *cert_pem(struct fleet *f, const X509 *cert);
const char *cert_fingerprint(struct fleet *f, const X509 *cert);
struct validity cert_validity(const X509 *cert);
/* Returns the bounds of this machine's certificate for etcd, or zeros if it cannot be read. */
struct validity cert_client_validity(struct fleet *f);
/* Whether this machine's certificate for etcd exists, and is valid by this machine's clock. */
bool cert_client_is_current(struct fleet *f);

/* Turns an object of certificate requests into one of certificates, both as PEM under the names of
 * their identities. */
typedef int cert_signer(struct fleet *f, const struct json *csrs, struct json **ret, struct err *e);

/* Replaces the certificates that are missing, due, for another address, or not from the fleet's
 * current issuer. If there are none, a server with an unsealed vault replaces those with other
 * names than identity_names. Returns how many, or the failure of the signer or of a file. If a new
 * certificate would serve worse than the old one, that stays, and the result is ERR_UNAVAILABLE for
 * half a minute. */
int cert_renew(struct fleet *f, cert_signer *sign, struct err *e);
/* Whether the identity's file is missing or damaged. One that cannot be read is not lost. */
bool cert_is_lost(struct fleet *f, const struct identity *id);
/* Returns 1 if the identity's certificate is from one of the fleet's CAs and both are valid now, 0
 * if not or if it is lost, or the failure to read it. It is not for those of Kubernetes. */
int cert_is_usable(struct fleet *f, const struct identity *id, struct err *e);
/* Replaces one certificate, whatever it is, by one from that CA's certificate and key. */
int cert_replace(struct fleet *f, const struct identity *id, const char *ca_bundle, struct err *e);
/* Has the identity's service read its files again, unless it notices changes by itself. */
int cert_reload(struct fleet *f, const struct identity *id, struct err *e);
/* Has this server's vault sign a key that is then thrown away, and verifies the certificate.
 * Returns 0, ERR_NOT_TRUSTED, or a failure of vault.h. */
int cert_try(struct fleet *f, struct err *e);
/* Has this server's vault sign a certificate for etcd's user root, which is valid for five minutes,
 * and gives it with its key. Returns 0 or a failure of vault.h. */
int cert_issue_etcd_root(struct fleet *f, const char **ret_pem, struct err *e);
/* Returns ERR_CONFIG if a file of the operator's has a name that cert_remove_all removes. */
int cert_check_room(struct fleet *f, struct err *e);
/* Removes the files of all identities, MACHINE_FILE and those of the CAs. */
int cert_remove_all(struct fleet *f, struct err *e);

#endif
