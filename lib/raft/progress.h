/*
 * progress: what a leader knows about one other member's log, and how much it may send there. Pure
 * bookkeeping; replicate.c decides what is sent.
 *
 *                answer with a match                snapshot needed
 *     probe  ------------------------> replicate     (from either) ----------> snapshot
 *       ^                                 |                                       |
 *       '---- rejection, lost message ----'        <---- installed or failed -----'
 *
 *  - probe: the place where the logs agree is being looked for: one message per heartbeat.
 *  - replicate: next runs ahead of the answers, as far as the window allows.
 *  - snapshot: entries it needs are gone; nothing is sent until it has the snapshot.
 *
 * Invariant: match < next.
 */
#ifndef RAFT_PROGRESS_H
#define RAFT_PROGRESS_H

#include "raft/quorum.h"

/* Messages on their way, oldest first: bounded by count, for the receiver's queue, and by bytes,
 * for its memory and the line. */
struct window {
    struct window_message {
        uint64_t last; /* index of its last entry */
        uint64_t bytes;
    } *ring; /* of max; allocated with the first message */
    size_t start, n, max;
    uint64_t bytes, bytes_max;
};

bool window_full(const struct window *w);
void window_add(struct window *w, uint64_t last, uint64_t bytes); /* not when full */
void window_free_to(struct window *w, uint64_t index);            /* answered up to index */

enum progress_state { PROGRESS_PROBE, PROGRESS_REPLICATE, PROGRESS_SNAPSHOT };

struct progress {
    enum progress_state state;
    uint64_t match;       /* durable there and equal to ours up to here */
    uint64_t next;        /* first entry to send */
    uint64_t sent_commit; /* commit index it will have once all that was sent arrives */
    uint64_t awaited;     /* its clients wait until this is applied there */
    uint64_t snapshot;    /* index of the one on its way */
    uint64_t read_round;  /* newest round of reads it has confirmed us in (read_index.c) */
    enum quorum_vote vote;
    bool paused; /* until the next answer to a heartbeat */
    bool due;    /* an append is owed even if it is empty: its answer tells where the logs agree */
    bool fetching; /* older entries for it are being read by the shell */
    bool recent;   /* heard from since the last check of the quorum */
    struct window window;
};

/* A member that was just added: it is probed at next, and counts as heard from, so that it does not
 * bring the leader down before its first answer. */
void progress_init(struct progress *p, uint64_t next, size_t window_max, uint64_t bytes_max);
void progress_deinit(struct progress *p);
/* Nothing is known about it: a new leader's term begins. */
void progress_reset(struct progress *p, uint64_t next);

void progress_probe(struct progress *p);
void progress_replicate(struct progress *p);
void progress_snapshot(struct progress *p, uint64_t index);

bool progress_paused(const struct progress *p);
/* An append with n entries of so many bytes, and with this commit index, is on its way. */
void progress_sent(struct progress *p, size_t n, uint64_t bytes, uint64_t commit);
/* It holds our log up to index. Whether that is news. */
bool progress_matched(struct progress *p, uint64_t index);
/* It refused an append behind the entry at rejected; the logs may agree at hint. False: an old
 * answer, which changes nothing. */
bool progress_rejected(struct progress *p, uint64_t rejected, uint64_t hint);
/* Whether a message that only carries our commit index would tell it something. */
bool progress_wants_commit(const struct progress *p, uint64_t commit);

#endif
