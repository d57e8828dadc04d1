/*
 * chain: lines that hold the hash of the line before them, so that none can be changed, removed or
 * moved unseen. The pure half of chain=true, for the devices that write and for `vault audit
 * verify` that reads. docs/formats/audit-chain.md says what it proves and what not.
 *
 * A chained line ends in
 *
 *     ,"chain":{"seq":7,"prev":"<64 hex>","mac":"<64 hex>","hash":"<64 hex>"}}
 *
 * seq counts from 1. prev is the hash of the line before; zeros in the first. mac is HMAC-SHA256
 * under the device's chain key of all bytes of the line before `","mac"`; hash is SHA-256 of all
 * bytes before `","hash"`. So every byte is covered by the hash, and nobody without the key makes a
 * mac.
 */
#ifndef AUDITLOG_CHAIN_H
#define AUDITLOG_CHAIN_H

#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"
#include "crypto/digest.h"

#define CHAIN_KEY_BYTES   32
#define CHAIN_LINE_MAX    (80u * 1024 * 1024) /* the longest entry (AUDIT_ENTRY_MAX) and its chain */
#define CHAIN_FAULTS_KEPT 16                  /* enough to see what happened; the rest is counted */

/* Where a chain stands: its newest line. All zero: nothing written yet. */
struct chain_head {
    uint64_t seq;
    uint8_t hash[SHA256_BYTES];
};

/* Appends the chain's member to line, which holds one JSON object without its newline (asserted:
 * the last byte is '}'), perhaps behind a prefix. key: CHAIN_KEY_BYTES. *ret_next is where the
 * chain stands once the line is written. 0, or -ENOBUFS. */
int chain_append(struct buf *line, struct slice key, const struct chain_head *head,
                 struct chain_head *ret_next);

/* The head a line (without its newline) makes, as it says itself: 0, or -EINVAL when it is not a
 * chained line. With chain_line_good false: what it says does not hold. key empty: the mac is not
 * looked at. */
int chain_line_head(struct slice line, struct chain_head *ret);
bool chain_line_good(struct slice line, struct slice key);

enum chain_fault_kind {
    CHAIN_CHANGED,   /* the line is not what its hash was made of */
    CHAIN_FORGED,    /* its hash is right but its mac is not: written without the key */
    CHAIN_MISSING,   /* lines are missing before it */
    CHAIN_MOVED,     /* it should stand earlier, or stands here twice */
    CHAIN_REPLACED,  /* it does not continue the line before: that one was changed, hash and all */
    CHAIN_UNCHAINED, /* not a chained line, behind one that is: put in, or damaged */
    CHAIN_TOO_LONG,  /* past CHAIN_LINE_MAX */
    CHAIN_CUT,       /* the last line has no end */
};
struct chain_fault {
    enum chain_fault_kind kind;
    uint64_t line;     /* in the file, from 1 */
    uint64_t seq;      /* what it says; 0: it says nothing */
    uint64_t expected; /* what should stand there; 0: unknown */
};
/* One line of text for an operator, without newline, cut at size. Returns out. */
char *chain_fault_text(const struct chain_fault *f, char *out, size_t size);

struct chain_report {
    uint64_t lines;     /* in this file */
    uint64_t chained;   /* in all files */
    uint64_t unchained; /* in all files, before the chain began: nothing protects them */
    uint64_t first_seq; /* of the first chained line; more than 1: older files are missing */
    struct chain_head head;
    uint64_t nfaults;
    struct chain_fault faults[CHAIN_FAULTS_KEPT];
    uint64_t last_seq; /* If the caller sets it, all behind that entry is ignored. */
};
/* Reads f to its end. *ret is zeroed by the caller before the first file; given again with the next
 * file of a rotated log (oldest first) the chain goes on where it stood. key: CHAIN_KEY_BYTES
 * bytes, or empty: macs are not checked and only those changes are found that did not recompute the
 * rest of the chain. 0: no fault in this file. 1: faults, in the report. Negative: f could not be
 * read. Lines removed at the very end leave no trace in the file: compare ret->head with the
 * server's. */
int audit_chain_verify(FILE *f, struct slice key, struct chain_report *ret, struct err *e);

#endif
