/*
 * pki_issuer: the CA certificates of a mount and the key pairs they sign with, as stored.
 *
 * Below the mount: issuer/ID and key/ID (JSON), issuer-name/NAME and key-name/NAME (the id),
 * config/issuers and config/keys (the defaults). Issuer and key are memoised apart, each parsed
 * once; a key stays with its issuer by key_id. docs/formats/vault-pki.md.
 */
#ifndef VAULT_ENGINE_PKI_PKI_ISSUER_H
#define VAULT_ENGINE_PKI_PKI_ISSUER_H

#include <openssl/x509.h>

#include "crypto/x509/cert.h"
#include "crypto/x509/read.h"
#include "vault/engine/pki/pki_key.h"
#include "vault/engine/pki/pki_names.h"

#define PKI_CHAIN_MAX   20         /* certificates from a leaf to its root */
#define PKI_ISSUERS_MAX 1000       /* of one mount: chains are built by trying all pairs */
#define PKI_BUNDLE_MAX  (1u << 20) /* bytes of PEM brought in at once */

enum pki_usage {
    PKI_USE_READ = 1,
    PKI_USE_ISSUE = 2,
    PKI_USE_CRL = 4,
    PKI_USE_OCSP = 8,
    PKI_USE_ALL = 15,
};
/* What happens to a certificate that would outlive its issuer. PKI_LEAF_ALWAYS_ERR refuses an
 * intermediate too, which is otherwise cut short. */
enum pki_leaf { PKI_LEAF_ERR, PKI_LEAF_TRUNCATE, PKI_LEAF_PERMIT, PKI_LEAF_ALWAYS_ERR };
/* By its name in leaf_not_after_behavior. 0 or -EINVAL. */
int pki_leaf_parse(struct slice name, enum pki_leaf *ret);

/* An issuer; shared, read-only, held until the request ends. */
struct pki_issuer {
    struct arena arena;
    struct slice id, name, key_id, pem, der, serial; /* serial "aa:bb" */
    X509 *cert;
    struct slice subject, issuer; /* DER of the Names */
    struct slice ski, aki;        /* key ids; empty when the certificate has none */
    int64_t not_before_s, not_after_s;
    int max_path_len;
    bool self_signed;
    bool may_sign_crls; /* by the certificate's key usage; otherwise usage lacks PKI_USE_CRL */
    bool plain;         /* a well-formed CA without name constraints */
    enum pki_leaf leaf;
    unsigned usage;
    struct slice_list chain, manual_chain; /* ids, itself first */
    struct x509_urls urls;
    bool own_urls, templating;
    int64_t revoked_ns; /* 0: not */
    struct slice revocation_algorithm;
    struct json *stored;
};

/* A key pair; likewise. */
struct pki_key {
    struct arena arena;
    struct slice id, name;
    EVP_PKEY *pkey;
    struct pkey_public pub;
};

/* By id. 0, -ENOENT, and as memo_get. */
int pki_issuer_get(const struct view *v, struct slice id, const struct pki_issuer **ret);
int pki_key_get(const struct view *v, struct slice id, const struct pki_key **ret);

/* By id, name or "default". 0; -ENOENT; or as view_get. The id lies in the arena. */
int pki_issuer_find(const struct view *v, struct slice ref, struct slice *ret_id);
int pki_key_find(const struct view *v, struct slice ref, struct slice *ret_id);
/* The same as the request's matter: REQ_FAILED with upstream's texts. */
int pki_issuer_resolve(struct request *rq, struct slice ref, const struct pki_issuer **ret);
int pki_key_resolve(struct request *rq, struct slice ref, const struct pki_key **ret);

/* All of them, by id; their number is at most PKI_ISSUERS_MAX. */
int pki_issuers_all(const struct view *v, const struct pki_issuer ***ret, size_t *n);

/* The JSON of an issuer with the default settings and no name. Nothing is stored. */
struct json *pki_issuer_new(struct arena *a, struct slice id, struct slice der,
                            struct slice key_id);
/* Writes the issuer's JSON, with its name's index; old_name: what to unlink. */
int pki_issuer_put(const struct view *v, const struct json *o, struct slice old_name);
/* The issuer, its name's index and its CRL are gone afterwards; its key stays. */
int pki_issuer_remove(const struct view *v, const struct pki_issuer *i);
/* Responds with the issuer as it is stored now. */
int pki_issuer_answer(struct request *rq, struct slice id);
/* Responds with its id, name, certificate and chain, each certificate with its final newline. */
int pki_issuer_answer_public(struct request *rq, const struct pki_issuer *i);
/* Stores a certificate as an issuer; one that is there already is found (1) rather than doubled.
 * key_id and algorithm (of its CRLs) may be empty. The mount's first becomes the default. Chains
 * are built anew; the caller then calls pki_issuers_changed. */
int pki_issuer_add(struct request *rq, struct slice der, struct slice name, struct slice key_id,
                   struct slice algorithm, struct slice *ret_id);
/* Stores a key pair; likewise 1 when it is there. Issuers without a key that match get it. */
int pki_key_add(struct request *rq, EVP_PKEY *key, struct slice name, struct slice *ret_id);
/* The id of the pair with that public key. 0 or -ENOENT. */
int pki_key_of(const struct view *v, const EVP_PKEY *pub, struct slice *ret_id);
/* Who signed whom, for all of the mount. */
int pki_chains_rebuild(struct request *rq);

/* Whether a text can be an id or a name at all: no '/' or other things a storage key has. */
bool pki_ref_name_ok(struct slice s);
/* Checks a new name: REQ_FAILED when it is taken, reserved or malformed; 0 for an empty one. */
int pki_issuer_name_check(struct request *rq, struct slice name);
int pki_key_name_check(struct request *rq, struct slice name);
/* Before the key signs. As place_long: only the curves of 256 bits are quick. */
int pki_key_place(struct request *rq, const struct pki_key *k);
/* A new pair for the request, the caller's to free. 0, -EIO, or as place_slow: RSA takes its time.
 */
int pki_key_make(struct request *rq, enum pkey_kind kind, int64_t bits, EVP_PKEY **ret);

/* What signs: an issuer with its key and the URLs its certificates name. */
struct pki_ca {
    const struct pki_issuer *issuer;
    const struct pki_key *key;
    struct x509_urls urls;
};
/* 0, or REQ_FAILED: unknown, without key, or not for that usage. */
int pki_ca_get(struct request *rq, struct slice ref, unsigned usage, struct pki_ca *ret);
/* The issuer that the path or the body names as issuer_ref, or "default". */
struct slice pki_ca_ref(struct request *rq);

enum pki_chain_order {
    PKI_CHAIN_AS_STORED,
    /* For what a TLS server sends. OpenSSL takes the first certificate that fits and does not try
     * another, so a cross-signed one has to come before the self-signed one of its key. A manual
     * chain keeps its order. */
    PKI_CHAIN_ROOTS_LAST,
    PKI_CHAIN_NO_ROOTS,
};
struct pki_chain {
    const struct pki_issuer *links[PKI_CHAIN_MAX];
    size_t n;
};
/* The issuer's chain, without those that were deleted since. 0, or as pki_issuer_get. */
int pki_chain_get(const struct view *v, const struct pki_issuer *i, enum pki_chain_order order,
                  struct pki_chain *ret);

/* The signer of an issuer's CRLs and OCSP responses. */
struct x509_signer pki_revocation_signer(const struct pki_issuer *i, const struct pki_key *k);

/* Usage texts: "crl-signing,issuing-certificates,ocsp-signing,read-only". */
struct slice pki_usage_text(struct arena *a, unsigned usage);
int pki_usage_parse(const struct slice *words, size_t n, unsigned *ret);

/* Strings of a JSON array; views into it. */
struct slice_list pki_strs_of(struct arena *a, const struct json *arr);

/* The bytes of a hexadecimal text, which may have ':' or '-' between them. An empty slice: the text
 * is none, or longer than two serial numbers. */
struct slice pki_hex_bytes(struct arena *a, struct slice text);
/* A text with ':', '-' or neither to the form with '-', lower case: the name under which a
 * certificate is kept. An empty slice: no serial number. */
struct slice pki_serial_key(struct arena *a, struct slice text);

extern const struct route pki_issuer_routes[];
extern const struct route pki_key_routes[];
/* Only an import uses these. "key/ID" takes key_name and private_key. "issuer/ID" takes the fields
 * of the public route and certificate, key_id and revoked_ns; its manual_chain holds ids. They set
 * no default, and build neither chains nor CRLs. */
extern const struct route pki_key_import_routes[], pki_issuer_import_routes[];

#endif
