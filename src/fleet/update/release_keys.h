/*
 * release_keys: which keys may sign the manifest of a release.
 *
 * release_keys_choose decides that for every command and for the update service. If the policy
 * lists keys, no other key counts, so that a stolen one can be withdrawn.
 */
#ifndef FLEET_RELEASE_KEYS_H
#define FLEET_RELEASE_KEYS_H

#include "fleet/fleet.h"
#include "tpm/policy.h"

struct release_keys {
    struct slice *keys; /* Each is a SubjectPublicKeyInfo in DER. */
    size_t n;           /* With 0, no key is known, and nothing can be verified. */
    const char *origin; /* Completes the sentence "It was signed with another key than". */
};

/* Gives the keys that the policy lists. If it lists none, it gives those in `files`, which is the
 * option --key, or else that in running_key_file. Both may be NULL. Returns 0, a negated errno,
 * ERR_MALFORMED, or ERR_USAGE for files that the policy overrules. */
int release_keys_choose(struct fleet *f, const struct tpm_policy *p, char *const *files,
                        const char *running_key_file, struct release_keys *ret, struct err *e);
/* Like release_keys_choose, with the verified policy of this machine's fleet, which has been
 * loaded. It also fails if that policy cannot be read. */
int release_keys_of_machine(struct fleet *f, char *const *files, const char *running_key_file,
                            struct release_keys *ret, struct err *e);
/* Returns the fingerprint of the key that has made the signature, or NULL if none of them has. */
const char *release_keys_find_signer(struct arena *a, const struct release_keys *keys,
                                     struct slice text, struct slice signature);

/* A key's fingerprint is the SHA-256 of its SubjectPublicKeyInfo in hexadecimal. */
const char *release_key_fingerprint(struct arena *a, struct slice key);
/* Returns the key of a certificate that a policy lists, which is empty if it is of an unknown kind.
 */
struct slice release_key_of_certificate(struct arena *a, struct slice der);
/* Returns the policy's certificate for the key with that fingerprint, or NULL. */
struct slice *release_key_find(struct arena *a, const struct tpm_policy *p,
                               const char *fingerprint);
/* Reads a public key or a certificate in PEM. Returns 0, a negated errno or ERR_MALFORMED. */
int release_key_read(struct fleet *f, const char *path, struct slice *ret, struct err *e);

#endif
