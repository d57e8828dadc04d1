/*
 * entry: one line of the log of what ran (docs/formats/rkt-log.md). The module is pure.
 */
#ifndef AUDITLOG_ENTRY_H
#define AUDITLOG_ENTRY_H

#include "auditlog/chain.h"
#include "tpm/attest.h"

/* The PCR that rkt extends, as upstream does. Unlike PCRs 16 and 23, root cannot reset it. */
#define RUNLOG_PCR 15
/* The NV index of the anchor counter. It spells "rkt", and lies in the range of the TPM's owner. */
#define RUNLOG_COUNTER 0x01726b74
#define RUNLOG_DIR     "/var/lib/rkt-log"
#define RUNLOG_FILE    RUNLOG_DIR "/log.jsonl"
/* An anchor also quotes the PCRs 0 to 9 and 11 to 14, which name the system and its volume. */
#define RUNLOG_BOOT_PCRS       0x7bffU
#define RUNLOG_BOOT_PCRS_BYTES ((size_t)14 * SHA256_BYTES)

/* When a trusted fleet rotates the log, at least this much of its end stays on the machine. That is
 * about 30,000 starts, which a server that is behind can still copy. */
#define RUNLOG_KEPT_BYTES ((size_t)16 << 20)

/* Longer texts are cut, so that an image cannot stay out of the log by the length of its name. */
#define RUNLOG_TEXT_MAX 512
/* The longest line of the log. All texts of an entry fit, even if each byte is escaped to six. */
#define RUNLOG_LINE_MAX  (32 << 10)
#define RUNLOG_ARENA_MAX (4 << 20) /* Parsing a line takes under 64 times its size. */

enum runlog_kind { RUNLOG_START, RUNLOG_ANCHOR, RUNLOG_CONFIGURATION };

struct runlog_entry {
    enum runlog_kind kind;
    uint64_t line; /* from 1 */
    uint64_t time_ns;
    /* The hash of the log's bytes from the start of the previous entry up to this entry. */
    uint8_t prev[SHA256_BYTES];
    /* The TPM counter of this anchor. Other entries repeat that of the last anchor, or have 0. */
    uint64_t counter;
    bool has_tpm;  /* Whether boot and pcr were read from the TPM. In an anchor they always are. */
    uint32_t boot; /* the TPM's resetCount */
    uint8_t pcr[SHA256_BYTES]; /* the PCR's value before this entry */

    /* The fields of an entry that records the start of an app. */
    struct slice pod, app, name, image, digest, signer, manifest, stage1;
    /* The fields of an entry that records a configuration file. The hash is empty if the file was
     * removed. */
    struct slice source, path, sha256;

    /* The fields of an anchor. The nonce is an auditor's text, and usually empty. */
    struct slice nonce;
    struct tpm_signed quote, certification;
    struct slice pcrs; /* The values of RUNLOG_BOOT_PCRS, or empty in an anchor of release 0.3. */
};

/* An anchor that is handed to an auditor instead of being appended. It leaves the counter as it is,
 * so it does not wear the TPM. Its signatures also cover the other members, so it cannot take the
 * place of the anchor that later gets its number. */
struct runlog_checkpoint {
    struct slice line;
    uint64_t size; /* The size of the log in bytes when the checkpoint was made. */
    struct chain_head vault;
};

/* Appends the line with its newline. Returns 0 or -ENOBUFS. */
int runlog_entry_write(const struct runlog_entry *entry, struct buf *out);
/* Resets the arena and parses a line. The result's slices point into the arena or the line. Returns
 * 0, ERR_MALFORMED if the line is no entry, or -ENOMEM. */
int runlog_entry_parse(struct arena *a, struct slice line, struct runlog_entry *ret);
/* Takes the first line off a text that is not empty, with its newline if it has one. */
struct slice runlog_take_line(struct slice *text);
/* Computes the nonce of an anchor's two signatures, which binds them to the log before it.
 * checkpoint is NULL for a line of the log. */
void runlog_anchor_digest(const struct runlog_entry *anchor,
                          const struct runlog_checkpoint *checkpoint,
                          uint8_t ret[static SHA256_BYTES]);
/* Returns all the PCRs that an anchor says it has quoted. */
struct tpm_pcrs runlog_anchor_pcrs(const struct runlog_entry *anchor);

#endif
