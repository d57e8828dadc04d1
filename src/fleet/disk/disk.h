/*
 * disk: the encrypted data partition of a machine that runs a release (docs/formats/release.md).
 *
 * Anybody may have written the disk, so nothing on it decides how it is opened. The cipher is
 * fixed, the volume's key is derived from the recovery key, and the TPM holds a label of the one
 * volume that the machine may boot with. The LUKS2 header serves rescue systems and the conversion.
 *
 * All functions block. They return 0, a negated errno, ERR_CONFIG, or an error of tpm/device.h.
 */
#ifndef FLEET_DISK_H
#define FLEET_DISK_H

#include "fleet/disk/key.h"
#include "fleet/fleet.h"
#include "fleet/trust/os_files.h"
#include "tpm/device.h"

#define DISK_FILE(name) OS_RUN_DIR "/" name
#define DISK_DATA       DISK_FILE("data")
/* The open volume. While its key is changed, it is mapped a second time with the old key. */
#define DISK_MAPPED     DISK_FILE("data-open")
#define DISK_MAPPED_OLD DISK_FILE("data-old")
/* This file has the recovery key to which the next boot will change. The key is never written to
 * the volume, where the old key would reveal it. */
#define DISK_NEXT_KEY DISK_FILE("next-recovery-key")
/* This device exists only with integrity protection. */
#define DISK_TAGS "/dev/mapper/stead-data-tags"
/* This file exists if this boot needed the recovery key, and the key has not been sealed again
 * yet. */
#define DISK_RECOVERED DISK_FILE("recovered")
/* This file says why this machine's partition cannot be encrypted, or get its new key. */
#define DISK_OBSTACLE DISK_FILE("obstacle")

#define DISK_MIB          ((uint64_t)1024 * 1024)
#define DISK_HEADER_BYTES (16 * DISK_MIB)

/* --- volume.c --- */

enum disk_content {
    DISK_NEW, /* 'stead update disk' has left the machine's first files in slot b. */
    DISK_PLAIN,
    DISK_ENCRYPTED, /* The partition is encrypted or damaged. Only a key can tell which. */
};

int disk_read(const char *path, uint64_t offset, void *out, size_t n, struct err *e);
/* Writes the bytes at that offset, and syncs them to the disk. */
int disk_write(const char *path, uint64_t offset, struct slice bytes, struct err *e);
int disk_probe(enum disk_content *ret, struct err *e);
/* Writes OS_RECOVERY_KEY_FILE, which the functions below that run cryptsetup need. */
int disk_publish_key(struct fleet *f, const struct disk_key *key, struct err *e);
/* Reads OS_RECOVERY_KEY_FILE or DISK_NEXT_KEY. Returns -ENOENT if the file is missing. */
int disk_read_key(const char *path, struct disk_key *ret, struct err *e);
/* Maps the volume as /dev/mapper/stead-data. Returns ERR_NOT_TRUSTED if the key reveals no file
 * system, and the volume is then closed. */
int disk_open(struct fleet *f, const struct disk_key *key, struct err *e);
/* Formats a DISK_NEW partition, gives it the first files, and leaves it open. It stays DISK_NEW
 * until disk_erase_first_files. */
int disk_create(struct fleet *f, const struct disk_key *key, struct err *e);
int disk_erase_first_files(struct err *e);

/* A conversion takes the end of slot b for the header, so the file system neither shrinks nor
 * moves. This checks that a root image of that many bytes still fits into the slot. */
int disk_check_room(struct fleet *f, uint64_t root_size, struct err *e);
/* Writes a header for the DISK_PLAIN partition to a new file. */
int disk_make_header(struct fleet *f, const struct disk_key *key, const char *path, struct err *e);
/* Reads the whole partition, because a bad sector would stop a conversion halfway. */
int disk_check_sectors(struct err *e);
/* Puts the LUKS2 header from that file before the file system. One write of the partition table
 * makes the partition DISK_ENCRYPTED, though all its data are still plain. */
int disk_attach_header(struct fleet *f, const char *path, struct err *e);
/* Encrypts whatever is still plain, also after a power cut. It trusts the progress that the LUKS2
 * header records. */
int disk_convert(struct fleet *f, struct err *e);

/* This line replaces the LUKS2 header while a part of the volume has a new key. It only makes
 * disk_open refuse, so that neither key is used on half of a file system. */
#define DISK_MARKER "stead-reencryption-1\n"
int disk_is_marked(bool *ret, struct err *e);
/* Checks that the key reveals a file system, and that each of its blocks can be read. */
int disk_check_volume(struct fleet *f, const struct disk_key *key, struct err *e);
/* Gives the first MiB of a LUKS2 header for the volume as it will be with that published key. */
int disk_make_rescue_header(struct fleet *f, const struct disk_key *key, uint8_t ret[DISK_MIB],
                            struct err *e);
/* Maps the volume as DISK_MAPPED_OLD and as DISK_MAPPED. */
int disk_map_both(struct fleet *f, const struct disk_key *old_key, const struct disk_key *new_key,
                  struct err *e);
int disk_unmap_both(struct err *e);

/* --- reencrypt.c --- */

#define DISK_NOT_BEGUN 1

/* Stores the request to change the open volume's key. Only the new key can read it. */
int disk_request_reencryption(const struct disk_key *old_key, const struct disk_key *new_key,
                              struct err *e);
/* Gives the old key of an unfinished change to new_key, or returns ERR_NOT_FOUND. */
int disk_find_reencryption(const struct disk_key *new_key, struct disk_key *ret_old, struct err *e);
/* Carries that change out, also after a power cut, and leaves the volume closed. new_key must be
 * published. The result DISK_NOT_BEGUN means that all data still have the old key, and e says why.
 */
int disk_reencrypt(struct fleet *f, const struct disk_key *new_key, struct err *e);

/* --- seal.c --- */

/* The secret that is sealed in the TPM. Only while `converting` is set may plain data become part
 * of the volume, and only while `reencrypting` is set may data with an earlier key. */
struct disk_secret {
    struct disk_key key;
    bool converting, reencrypting;
};

/* Boots for which the key is sealed: those of one or two releases, with one value of PCR 7, or for
 * new firmware with one of PCR 4. */
struct disk_target {
    unsigned pcr;
    uint8_t value[SHA256_BYTES];
    uint8_t releases[2][SHA256_BYTES]; /* Their values of PCR 11. */
    size_t n_releases;
};
/* Three variables have eight states, each with two release keys. The rest is for new firmware, and
 * for root's plans. */
#define DISK_TARGETS_MAX 24

#define DISK_NO_TPM "the firmware has found no TPM 2.0"

/* Whether the firmware has given this boot a TPM. */
bool disk_boot_has_tpm(void);
/* Stores the PCRs as the initrd finds them. The functions below use these values, because the
 * running system may extend a register. */
int disk_save_pcrs(struct tpm *tpm, struct err *e);
int disk_load_pcrs(struct tpm_pcrs *ret, struct err *e);
/* Returns ERR_NOT_TRUSTED if a TPM has measured another release than that with this PCR 11. */
int disk_check_release(const uint8_t pcr[SHA256_BYTES], struct err *e);
/* Returns ERR_CONFIG unless the PCRs of this boot prove that a signed release runs. */
int disk_check_boot(struct err *e);
/* Stores the secret in the header at path, sealed for the present boot. All that was sealed earlier
 * becomes useless. */
int disk_seal(struct fleet *f, struct tpm *tpm, const char *path, const struct disk_secret *secret,
              struct err *e);
/* Reads the TPM's counter, which is above 0. Each sealing increments it once. */
int disk_read_counter(int64_t *ret, struct err *e);
/* Whether the data partition seems to have a sealed key for that boot. Only the TPM knows for sure.
 */
bool disk_has_key(struct fleet *f, unsigned pcr, const uint8_t value[SHA256_BYTES],
                  const uint8_t release[SHA256_BYTES]);
/* Has the TPM unseal the secret in the header at path. It works only before disk_measure has
 * extended the volume's PCR. */
int disk_unseal(struct fleet *f, struct tpm *tpm, const char *path, struct disk_secret *ret,
                struct err *e);
/* Extends TPM_PCR_VOLUME for the volume with that key, or for a plain partition with NULL, and
 * gives the register's value. A tpm of NULL only computes the value. */
int disk_measure(struct tpm *tpm, const struct disk_key *key, uint8_t ret[SHA256_BYTES],
                 struct err *e);
/* Returns ERR_NOT_TRUSTED if the TPM is bound to any volume but the one with that key, which may be
 * NULL. */
int disk_check_binding(struct tpm *tpm, const struct disk_key *key, bool *ret_bound, struct err *e);
/* Binds the TPM to the volume, until it is cleared or the volume's key changes. */
int disk_bind(struct tpm *tpm, const struct disk_key *key, struct err *e);
int disk_unbind(struct tpm *tpm, struct err *e);
/* disk_seal and disk_bind for a machine that has booted with its volume. It seals the key in
 * DISK_NEXT_KEY if there is one. */
int disk_reseal(struct fleet *f, const struct disk_target *targets, size_t n, struct err *e);

#endif
