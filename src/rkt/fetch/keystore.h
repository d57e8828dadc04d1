/*
 * keystore: the public keys that are trusted, as upstream lays them out.
 *
 * Below trustedkeys/ of the vendor's folder and then the administrator's lie root.d/FINGERPRINT,
 * good for every image, and prefix.d/PREFIX/FINGERPRINT, good for the images under that name. An
 * empty file takes away the trust that an earlier folder gave. A fingerprint of 40 digits names a
 * key of OpenPGP, for ACIs, and one of 64 a key of cosign, for images in registries.
 */
#ifndef RKT_FETCH_KEYSTORE_H
#define RKT_FETCH_KEYSTORE_H

#include "base/arena.h"
#include "rkt/conf.h"
#include "rkt/fetch/cosign.h"
#include "rkt/fetch/pgp.h"

#define KEYSTORE_KEYS_MAX 1000 /* that count at once */

struct trusted_key { /* strings lie in the arena */
    const char *fingerprint, *path;
    bool is_root; /* trusted for everything */
};
struct trusted_keys {
    struct trusted_key *v;
    size_t n;
};

/* The keys that hold for an image's name; every key there is for NULL, masked ones too: who uses
 * that has to ask again once he knows the name. 0, or a negated errno with the folder. */
int keystore_find(const struct rkt *r, struct arena *a, const char *name, struct trusted_keys *ret,
                  struct err *e);
bool keystore_has(const struct trusted_keys *keys, const char *fingerprint);

/* Makes the keys known to p. ERR_CONFIG: a file holds another key than its name says. */
int keystore_load(const struct trusted_keys *keys, struct pgp *p, struct err *e);

/* Adds the keys of cosign that hold for a repository to *keys, which the caller frees in any case.
 * Returns 0, or a negative code with the file that cannot be used. */
int keystore_load_cosign(const struct rkt *r, struct arena *a, const char *registry,
                         const char *repository, struct cosign_keys *keys, struct err *e);
/* Whether that is one of them: 1, 0 or a negative code. It reads no key. */
int keystore_trusts_cosign(const struct rkt *r, const char *registry, const char *repository,
                           const char *fingerprint, struct err *e);

/* Returns a number that changes when a key is added, emptied or removed and with the trust policy,
 * or 0 if the folders cannot tell. It reads no key. */
uint64_t keystore_stamp(const struct rkt *r);

/* Trusts an armored key for a prefix, or for all names when that is NULL. ret_path (a new string):
 * where it is. */
int keystore_add(const struct rkt *r, const char *prefix, const char *fingerprint,
                 struct slice armored, char **ret_path, struct err *e);

#endif
