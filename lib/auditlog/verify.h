/*
 * verify: checks a log of what ran against the machine's key, by the rules in
 * docs/formats/rkt-log.md. The module is pure.
 */
#ifndef AUDITLOG_VERIFY_H
#define AUDITLOG_VERIFY_H

#include "auditlog/entry.h"

#define RUNLOG_ANCHOR_LABEL "Anchor:" /* Readers of PEM skip this line of a key's file. */

struct runlog_expected {
    EVP_PKEY *key;
    uint64_t anchor;      /* The log has an anchor with this counter. 0: none is known. */
    struct slice nonce;   /* It has an anchor with this nonce, unless that is empty. */
    bool exclusive_pcr;   /* Only rkt extends the PCR, from each boot's first entry on. */
    bool lacks_beginning; /* The text begins with any entry of the log. */
    bool lacks_end;       /* More will follow, so it needs no anchor. */
    const struct runlog_checkpoint
        *checkpoint; /* If set, it follows the text, and has the nonce. */
};

struct runlog_verdict {
    uint64_t anchored_line;        /* of the last anchor that holds, or 0 */
    uint64_t anchored_ns, counter; /* of that anchor */
    uint64_t nonce_line;           /* of the anchor with the expected nonce, or 0 */
    uint64_t unexplained_line;     /* the last one that exclusive_pcr would refuse, or 0 */
};

/* Reads the counter in the line "Anchor: N" of a key's file, or gives 0 if it has no such line.
 * Returns 0, or ERR_MALFORMED unless N is a number from 1 to UINT64_MAX. */
int runlog_key_anchor(struct slice text, uint64_t *ret);

/* Reads up to the first fault. Whatever has a harmless explanation, such as a crash, becomes a line
 * of text in `notes`. Returns 0; ERR_NOT_TRUSTED with the fault and its line, and with ret set for
 * the part before it; ERR_MALFORMED for converted text; or -ENOMEM or -ENOBUFS. */
int runlog_verify(struct slice log, const struct runlog_expected *expected,
                  struct runlog_verdict *ret, struct buf *notes, struct err *e);

#endif
