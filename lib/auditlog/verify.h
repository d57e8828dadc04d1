/*
 * verify: checks a log of what ran against the machine's key, by the rules in
 * docs/formats/rkt-log.md. The module is pure.
 */
#ifndef AUDITLOG_VERIFY_H
#define AUDITLOG_VERIFY_H

#include "auditlog/entry.h"

/* Begins the line of a key file that names an anchor. PEM readers skip that line. */
#define RUNLOG_ANCHOR_LABEL "Anchor:"

/* The places at which an entry does not follow from the state in which the TPM was before. */
enum runlog_break_kind {
    RUNLOG_CLEARED,     /* The entry is the first after the TPM was cleared. */
    RUNLOG_COUNTER_GAP, /* Anchors are missing before this one, within one boot. */
    RUNLOG_PCR_GAP,     /* Something has extended PCR 15 that is not in the log. */
};

struct runlog_break {
    enum runlog_break_kind kind;
    uint64_t line, time_ns;
};

struct runlog_expected {
    EVP_PKEY *key;
    uint64_t anchor; /* The log must have an anchor with this counter. With 0, none is required. */
    struct slice nonce;   /* Unless this is empty, the log must have an anchor with this nonce. */
    bool exclusive_pcr;   /* Only rkt extends the PCR, from each boot's first entry on. */
    bool lacks_beginning; /* The text may begin in the middle of the log, at any entry. */
    bool lacks_end;       /* More of the log will follow the text, so the text needs no anchor. */
    const struct runlog_checkpoint
        *checkpoint; /* An optional checkpoint, which follows the text and carries the nonce. */
    /* If this is set, a break is reported and is no fault. The breaks of one kind come in the order
     * of their lines. */
    void (*on_break)(void *ctx, const struct runlog_break *found);
    void *ctx;
};

struct runlog_verdict {
    uint64_t anchored_line;        /* the line of the last valid anchor, or 0 */
    uint64_t anchored_ns, counter; /* the time and counter of the last valid anchor */
    uint64_t nonce_line;           /* the line of the anchor with the expected nonce, or 0 */
};

/* Reads the counter in the line "Anchor: N" of a key's file, or gives 0 if it has no such line.
 * Returns 0, or ERR_MALFORMED unless N is a number from 1 to UINT64_MAX. */
int runlog_key_anchor(struct slice text, uint64_t *ret);

/* Verifies the log up to its first fault. Whatever has a harmless explanation, such as a crash,
 * becomes a line of text in `notes`. Returns 0; ERR_NOT_TRUSTED with the fault and its line, and
 * with ret set for the part before it; ERR_MALFORMED if the text has CRLF line ends or a byte order
 * mark; or -ENOMEM or -ENOBUFS. */
int runlog_verify(struct slice log, const struct runlog_expected *expected,
                  struct runlog_verdict *ret, struct buf *notes, struct err *e);

#endif
