/*
 * ledger: the chained record of a trusted fleet's policies and logs (docs/formats/audit-ledger.md).
 *
 * The module is pure. A struct ledger is what the lines so far add up to. Its texts lie in the
 * arena that it was given, and nothing points into a line that it has read.
 */
#ifndef FLEET_LEDGER_H
#define FLEET_LEDGER_H

#include "base/map.h"
#include "fleet/core/text.h"

/* The size limit of the ledger. A machine takes 1 KiB from its join to its removal, so this is
 * enough to replace 1,000 machines thirty times. */
#define LEDGER_MAX ((size_t)32 << 20)
/* The size limit of a line. The longest has a message or a public key. */
#define LEDGER_LINE_MAX 8192

enum copy_kind { LOG_OF_RKT, LOG_OF_VAULT, LOG_KINDS };
extern const char *const log_kind_names[LOG_KINDS];

/* The positions (log_copy.h) at which the copies of a machine's two logs begin and end. */
struct log_extent {
    uint64_t start[LOG_KINDS], end[LOG_KINDS];
};

/* What the ledger says about the logs of one machine, for one membership and one TPM. */
struct ledger_log {
    const char *id;
    bool is_server;
    int64_t joined_s;
    int64_t joined_seq;
    int64_t ended_s, ended_seq; /* Both are 0 while the logs go on. */
    const char *key;            /* The attestation key as PEM, or "". */
    const char *refusal;        /* Why a server has refused a log as another history, or "". */
    uint64_t unlogged_ns;       /* When vault was last found not to write its log, or 0. */
    struct log_extent extent;   /* This is recorded only once the logs have ended. */
    struct ledger_log *next;    /* The log that has joined after this one. */
};

struct ledger {
    struct arena *a;
    int64_t n;       /* The number of entries, and so the `seq` of the last one. */
    struct buf text; /* All lines. */
    struct buf hashes;
    const char *fleet; /* The fleet's ID, or "" without entries. */
    /* An object with the entries of the policies, by the names of their files. */
    struct json *policies;
    struct ledger_log *first, *last;
    struct map by_id;
};

void ledger_init(struct ledger *l, struct arena *a);
void ledger_deinit(struct ledger *l);
#define cleanup_ledger __attribute__((cleanup(ledger_deinit)))

/* Adds the entries of a text with whole lines, but none beyond the entry last_seq. Returns 0,
 * ERR_LIMIT, or ERR_NOT_TRUSTED for a line that is damaged or does not continue the ledger. The
 * lines before that one have then been added. */
int ledger_read(struct ledger *l, struct slice text, int64_t last_seq, struct err *e);
/* Returns the line that would add this object as the next entry. The object is changed. */
struct slice ledger_next_line(const struct ledger *l, struct json *entry, int64_t time_s);
/* Returns the hash of the entry seq in hexadecimal, or "" if the ledger has no such entry. */
const char *ledger_hash(const struct ledger *l, int64_t seq);

/* Returns NULL if no log with this ID has joined. */
struct ledger_log *ledger_find(const struct ledger *l, const char *id);
/* Returns the ID of a member's present logs. It changes with the machine's key or TPM, and when the
 * ledger ends the logs. ek may be NULL. */
const char *ledger_id(const struct ledger *l, struct arena *a, const char *name, const char *key,
                      const char *ek);
/* Whether the text has the form of such an ID, or of a policy's file name. Both are then safe in
 * a path. */
bool ledger_is_id(const char *text);
bool ledger_is_policy_name(const char *text);

/* These convert an extent to and from members of an object. What is absent is read as 0. */
void log_extent_write(struct arena *a, const struct log_extent *extent, struct json *obj);
struct log_extent log_extent_read(const struct json *obj);
/* Whether one of a's logs ends later than b's. */
bool log_extent_is_longer(const struct log_extent *a, const struct log_extent *b);
/* Raises each position of *to to that of from. Returns whether one has changed. */
bool log_extent_raise(struct log_extent *to, const struct log_extent *from);

#endif
