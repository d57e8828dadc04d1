/*
 * policy: which TPMs a company accepts and what their machines may have booted, as one signed JSON
 * file (docs/formats/trust-policy.md).
 *
 * The module is pure. The signature covers the text that is written from struct tpm_policy, so it
 * covers exactly what is used, whatever the file's layout. Everything lies in the caller's arena,
 * and nothing points into the text that was read.
 */
#ifndef TPM_POLICY_H
#define TPM_POLICY_H

#include "base/err.h"
#include "crypto/digest.h"
#include "crypto/pkey.h"
#include "tpm/eventlog.h"
#include "tpm/pcr.h"

#define TPM_POLICY_FORMAT "stead-trust-policy-1"

/* A fleet's agent keeps copies of the trust policy's files here, on each server. */
#define TPM_POLICY_DIR      "/etc/stead/trust"
#define TPM_POLICY_FILE     TPM_POLICY_DIR "/policy.json"
#define TPM_POLICY_KEY_FILE TPM_POLICY_DIR "/policy-key.pem"

/* The size limit of a policy, which is one value in etcd. It holds 1,500 machines with two private
 * entries each. */
#define TPM_POLICY_MAX ((size_t)1024 * 1024)
/* A parsed text takes at most 50 times its size. */
#define TPM_POLICY_ARENA_MAX (64 * TPM_POLICY_MAX)
/* The most bytes of a name or a description. Two of them fit into one error message. */
#define TPM_POLICY_TEXT_MAX TPM_EVENT_DESCRIPTION_CHARS
/* The PCRs that a release may name. 10 and 15 change while a machine runs, root can reset 16 and
 * 23, and those between belong to a dynamic launch. */
#define TPM_POLICY_PCRS      0x7bffu
#define TPM_POLICY_PCRS_TEXT "0 to 9 and 11 to 14"

/* The PCRs of GRUB differ between machines: its commands name the machine's own disk, and its files
 * include a locally built initrd. */
#define TPM_PCR_GRUB_COMMANDS 8
#define TPM_PCR_GRUB_FILES    9
#define TPM_GRUB_PCRS         (1U << TPM_PCR_GRUB_COMMANDS | 1U << TPM_PCR_GRUB_FILES)
/* The initrd of an encrypted release extends this PCR by a secret of the data volume, without an
 * entry in the event log. */
#define TPM_PCR_VOLUME 14
/* So many leading bytes of an endorsement key's hash identify a TPM among those that a policy
 * accepts. */
#define TPM_OWNER_BYTES 6

/* One event that has extended a PCR. It only helps to explain a refusal, and plays no part in the
 * decision. */
struct tpm_measurement {
    unsigned pcr;
    uint8_t digest[SHA256_BYTES];
    const char *description; /* Printable ASCII. */
};

struct tpm_release {
    const char *name;
    /* When the release expires, in seconds since 1970, or 0 for never. A TPM does not enforce
     * it. */
    int64_t not_after_s;
    struct tpm_pcrs pcrs;
    struct tpm_measurement *events;
    size_t n_events;
    /* For TPM2_PolicyAuthorize with an empty policyRef: the signature with SHA-256 whose message is
     * the PolicyPCR digest of pcrs. It is ECDSA in DER, or RSASSA-PKCS1-v1_5. */
    struct slice signature;
    /* A private entry is valid only for the TPM whose endorsement key's hash begins with `owner`.
     * It includes TPM_GRUB_PCRS, and has no events. It has no signature either, since any TPM would
     * accept that for unsealing. */
    bool is_private;
    uint8_t owner[TPM_OWNER_BYTES];
};

struct tpm_policy_machine {
    uint8_t ek[SHA256_BYTES]; /* The hash of the endorsement key's SubjectPublicKeyInfo. */
    bool server;              /* The machine may be a server, and not only a worker. */
    const char *comment;
    bool has_volume;
    uint8_t volume[SHA256_BYTES]; /* The value that the machine's TPM_PCR_VOLUME must have. */
};

/* Allows the images that a key of cosign has signed, or one image by its digest. */
struct tpm_policy_image {
    /* With a key, this is the registry or repository that it may sign for, including those below.
     * With a digest, it is only a comment. */
    const char *name;
    struct slice key; /* A SubjectPublicKeyInfo in DER, or empty. */
    /* An image digest that passes tpm_policy_is_image_digest, or "" if there is a key. */
    const char *digest;
};

/* A planned change of PCR 7. A machine that has booted with the first value seals its disk's key to
 * the second too. */
struct tpm_policy_change {
    uint8_t from[SHA256_BYTES], to[SHA256_BYTES];
};

/* Until that time, the machine with that name may seal its disk's key without PCR 7, for its first
 * boot with new firmware. This admits no boot. */
struct tpm_policy_firmware {
    const char *machine;
    int64_t not_after_s;
    int64_t counter; /* The wait begins only while the TPM's counter of sealings has this value. */
};

/* Says that the company knows of a problem that `stead trust audit` reports. */
struct tpm_policy_acknowledgement {
    const char *machine; /* The ID of the machine's log. */
    const char *problem; /* The problem's text, cut to TPM_POLICY_TEXT_MAX. */
};

struct tpm_policy {
    /* A fleet accepts a new policy only if its serial is higher than the current one's. */
    int64_t serial;
    bool required;        /* The fleet gives certificates only to attested machines. */
    struct slice *ek_cas; /* The CAs of endorsement keys, as certificates in DER. */
    struct tpm_policy_machine *machines;
    struct tpm_release *releases;
    size_t n_ek_cas, n_machines, n_releases;
    struct slice signature; /* The policy's signature, which is empty until it is signed. */
    struct tpm_policy_image *images;
    size_t n_images;
    /* The keys that may sign releases of the operating system, as certificates in DER. */
    struct slice *release_keys;
    size_t n_release_keys;
    struct tpm_policy_change *pcr7_changes;
    struct tpm_policy_firmware *new_firmware;
    size_t n_pcr7_changes, n_new_firmware;
    struct tpm_policy_acknowledgement *acknowledged;
    size_t n_acknowledged;
};

/* Whether it is "sha256:" or, for an image ID of rkt, "sha512-", and 64 digits in lower case. */
bool tpm_policy_is_image_digest(const char *text);

/* Reads the company's public key from PEM. The caller frees it. Returns 0, or ERR_MALFORMED, also
 * for a key that is neither P-256 nor RSA 2048. */
int tpm_policy_read_key(struct slice pem, EVP_PKEY **ret, struct err *e);
/* Reads a policy and verifies its signature, which covers those of its releases. Returns 0,
 * ERR_MALFORMED, ERR_LIMIT, or ERR_NOT_TRUSTED if the key has not signed it as it stands. */
int tpm_policy_read(struct arena *a, struct slice text, EVP_PKEY *key, struct tpm_policy *ret,
                    struct err *e);
/* Reads a policy without verifying its signatures, for editing it. */
int tpm_policy_read_unverified(struct arena *a, struct slice text, struct tpm_policy *ret,
                               struct err *e);

/* A private key of P-256 or RSA 2048, wherever it is kept. */
struct tpm_signer {
    /* Signs the message with SHA-256, as ECDSA in DER or RSASSA-PKCS1-v1_5. */
    int (*sign)(struct arena *a, void *key, struct slice message, struct slice *ret, struct err *e);
    void *key;
};
/* The signer borrows the key. Returns 0, or ERR_MALFORMED for an unfit key. */
int tpm_signer_of_key(EVP_PKEY *private_key, struct tpm_signer *ret, struct err *e);
/* Signs each release that is not private, and then the whole. Returns 0, ERR_LIMIT, or the signer's
 * failure. */
int tpm_policy_sign_with(struct arena *a, struct tpm_policy *p, const struct tpm_signer *signer,
                         struct err *e);

/* Gives the indented text of the file, followed by a NUL. Returns 0 or ERR_LIMIT. */
int tpm_policy_write(struct arena *a, const struct tpm_policy *p, struct slice *ret, struct err *e);

/* Checks that a certificate in DER is for that endorsement key, and that one of ek_cas has issued
 * it, directly or through the CAs of tpm_ek_chain. Dates do not count, because nothing there can be
 * renewed. Returns 0 or ERR_NOT_TRUSTED. */
int tpm_policy_check_ek_cert(const struct tpm_policy *p, struct slice der, struct slice chain,
                             const uint8_t ek[SHA256_BYTES], struct err *e);
/* Returns the entry for that endorsement key, or NULL. */
struct tpm_policy_machine *tpm_policy_find_machine(const struct tpm_policy *p,
                                                   const uint8_t ek[SHA256_BYTES]);
/* Whether the policy acknowledges that problem of the log with that ID. Only the first
 * TPM_POLICY_TEXT_MAX bytes of the problem count. */
bool tpm_policy_acknowledges(const struct tpm_policy *p, const char *machine, const char *problem);
/* Finds the first release whose values are all among pcrs and which has not expired at now_s.
 * Returns 0, or ERR_PERMISSION_DENIED with the nearest release and its first PCR that differs. *ret
 * is then that nearest release, or NULL if the policy has none. ek is as for
 * tpm_release_holds_for. */
int tpm_policy_match(const struct tpm_policy *p, const uint8_t *ek, const struct tpm_pcrs *pcrs,
                     int64_t now_s, const struct tpm_release **ret, struct err *e);

/* Returns whether the release applies to the TPM whose endorsement key has the hash ek. With NULL,
 * no private entry applies. */
bool tpm_release_holds_for(const struct tpm_release *release, const uint8_t *ek);
/* Returns whether both releases are private, and differ only in owner and TPM_GRUB_PCRS. Adjacent
 * entries of that kind are written as one release, with a line for each. */
bool tpm_release_same_group(const struct tpm_release *a, const struct tpm_release *b);
/* Returns ERR_CONFIG with a warning if the release fixes neither the boot loader nor that Secure
 * Boot is on, or else 0. Without events of PCR 7, it cannot tell whether that is on. */
int tpm_release_check_loader(const struct tpm_release *release, struct err *e);
/* Returns the registers of a release that tpm_pcrs_check_measured has to pass. PCR 4 fixes the boot
 * loader, so beside it 8, 9 and 11 may be zero, which only some loaders use. */
uint32_t tpm_release_needed_pcrs(const struct tpm_release *release);
/* Returns 0, or ERR_CONFIG with the release's name if its values prove nothing. */
int tpm_release_check_measured(const struct tpm_release *release, struct err *e);
/* Gives the release those events of the log that have extended its PCRs. Returns 0 or ERR_LIMIT. */
int tpm_release_set_events(struct arena *a, struct tpm_release *release,
                           const struct tpm_eventlog *log, struct err *e);
/* Returns the release's first event of that PCR behind `after`, or from the start if that is NULL.
 * The result is NULL if there is none. */
const struct tpm_measurement *tpm_release_next_event(const struct tpm_release *release,
                                                     unsigned pcr,
                                                     const struct tpm_measurement *after);

#endif
