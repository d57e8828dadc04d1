/*
 * entry: one line of the log of what ran (docs/formats/rkt-log.md). The module is pure.
 */
#ifndef AUDITLOG_ENTRY_H
#define AUDITLOG_ENTRY_H

#include "auditlog/chain.h"
#include "tpm/attest.h"

#define RUNLOG_PCR     15         /* Upstream's choice. Unlike 16 and 23, root cannot reset it. */
#define RUNLOG_COUNTER 0x01726b74 /* "rkt", among the NV indexes of the TPM's owner */
#define RUNLOG_DIR     "/var/lib/rkt-log"
#define RUNLOG_FILE    RUNLOG_DIR "/log.jsonl"
/* An anchor also quotes the PCRs 0 to 9 and 11 to 14, which name the system and its volume. */
#define RUNLOG_BOOT_PCRS       0x7bffU
#define RUNLOG_BOOT_PCRS_BYTES ((size_t)14 * SHA256_BYTES)

/* Longer texts are cut, so that an image cannot stay out of the log by the length of its name. */
#define RUNLOG_TEXT_MAX  512
#define RUNLOG_LINE_MAX  (32 << 10) /* All texts fit, even if each byte is escaped to six. */
#define RUNLOG_ARENA_MAX (4 << 20)  /* Parsing a line takes under 64 times its size. */

enum runlog_kind { RUNLOG_START, RUNLOG_ANCHOR, RUNLOG_CONFIGURATION };

struct runlog_entry {
    enum runlog_kind kind;
    uint64_t line; /* from 1 */
    uint64_t time_ns;
    uint8_t prev[SHA256_BYTES]; /* of the bytes from the previous entry's first up to this one */
    uint64_t counter;           /* of this anchor, or else of the last one, or 0 */
    bool has_tpm;               /* The next two are known, as they always are in an anchor. */
    uint32_t boot;              /* the TPM's resetCount */
    uint8_t pcr[SHA256_BYTES];  /* before this entry */

    /* Texts of a start. */
    struct slice pod, app, name, image, digest, signer, manifest, stage1;
    /* Texts of a configuration. The hash is empty if the file was removed. */
    struct slice source, path, sha256;

    /* An anchor has these. The nonce is an auditor's text, and usually empty. */
    struct slice nonce;
    struct tpm_signed quote, certification;
    struct slice pcrs; /* The values of RUNLOG_BOOT_PCRS, or empty in an anchor of release 0.3. */
};

/* An anchor that is handed to an auditor instead of being appended. It leaves the counter as it is,
 * so it does not wear the TPM. Its signatures also cover the other members, so it cannot take the
 * place of the anchor that later gets its number. */
struct runlog_checkpoint {
    struct slice line;
    uint64_t size; /* The bytes of the log before it. */
    struct chain_head vault;
};

/* Appends the line with its newline. Returns 0 or -ENOBUFS. */
int runlog_entry_write(const struct runlog_entry *entry, struct buf *out);
/* Resets the arena and reads a line. Slices point into either. Returns 0, ERR_MALFORMED if the line
 * is no entry, or -ENOMEM. */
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
