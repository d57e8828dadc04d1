/*
 * pkcs11_call: one encryption or decryption by an HSM (PKCS #11, version 2.40), in a child process.
 *
 * The interface has no time limits, and a thread in a vendor's library cannot be stopped. A process
 * can be killed, may crash alone, and begins without a stale connection to the HSM.
 */
#ifndef VAULT_SEAL_PKCS11_CALL_H
#define VAULT_SEAL_PKCS11_CALL_H

#include "vault/seal/auto_seal.h"

#define PKCS11_CHILD_NAME "vault-pkcs11" /* The child is this program, with this argv[0]. */
#define PKCS11_CHILD_FD   3              /* A library may print to standard output. */
#define PKCS11_TEXT_MAX   256            /* Tokens limit PINs and labels to 255 bytes or fewer. */

/* The block seal "pkcs11". Empty labels and ids match everything. */
struct pkcs11_conf {
    char lib[PATH_MAX];
    char pin[PKCS11_TEXT_MAX], token_label[PKCS11_TEXT_MAX], key_label[PKCS11_TEXT_MAX];
    uint8_t key_id[PKCS11_TEXT_MAX];
    size_t key_id_bytes;
    bool has_slot;
    unsigned long slot;
    unsigned long mechanism; /* With 0, the type of the key decides. */
    unsigned long oaep_hash, oaep_mgf;
};

/* The child receives this as one message, and sends it back with the result. */
struct pkcs11_call {
    struct pkcs11_conf conf;
    bool encrypts;
    struct wrapped_key in, out; /* With AES, a ciphertext is the nonce, the data and the tag. */
    int result;                 /* It is 0, ERR_AUTH_FAILED for a wrong PIN, or another error. */
    struct err error;
};

/* Serves one call on PKCS11_CHILD_FD, and returns the exit code. */
int pkcs11_child_main(void);

#endif
