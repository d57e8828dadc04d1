/*
 * raft: the consensus core (Ongaro, "Consensus: Bridging Theory and Practice", the dissertation
 * that comments cite). Pure: no clock, no randomness, no file, no socket. The shell around it calls
 *
 *   raft_tick     as time passes                    raft_step     for what other members say
 *   raft_propose  for what is to be replicated      raft_read     before a read that must be
 * current
 *
 * and after any of them takes raft_ready, which says what to do now:
 *
 *      propose          persist (shell)        persisted           apply (shell)
 *     --------> unstable --------> durable on us --------> committed ---------> applied
 *                  |                                            ^
 *                  '------ messages ------> durable on others --'
 *
 * Nothing waits inside the core, and messages never wait for the disk, but for those that promise
 * something: they are given out only once what they promise is reported durable.
 *
 * Invariants: applied <= committed <= last; persisted <= last; an entry's term never decreases with
 * its index; a committed entry never changes.
 *
 * docs/components/raft.md explains it from the start.
 */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include "base/err.h"
#include "raft/message.h"

struct raft_hard_state {
    uint64_t term;
    uint64_t vote; /* member id, 0: none in this term */
    uint64_t commit;
};
enum raft_state { RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER, RAFT_PRE_CANDIDATE };
#define RAFT_STATES 4

/* 0 stands for the default where one is named. */
struct raft_conf {
    uint64_t id;
    /* The members as the state machine holds them at `applied`; none: we do not know any yet. */
    const uint64_t *voters;
    size_t nvoters;
    const struct raft_config *config; /* instead of voters, where there are learners too */

    /* Entries that may stand unapplied, and payload bytes proposed and not yet committed: past
     * either, raft_propose says ERR_TOO_MANY_REQUESTS. */
    size_t unapplied_max;
    size_t uncommitted_bytes_max;

    unsigned election_ticks;  /* 10: of silence, up to twice as many, until we seek a new leader */
    unsigned heartbeat_ticks; /* 1; less than election_ticks */
    bool pre_vote;            /* ask whether an election can be won before starting it */

    size_t message_bytes_max; /* 1 MiB: of entries in one append; a larger one goes alone */
    size_t window_max;        /* 512: appends on their way to one member */
    size_t window_bytes_max;  /* 16 MiB: of entries on their way to one member */
    size_t tail_max;          /* 4096: applied entries kept in memory for who lags a little */
    size_t tail_bytes_max;    /* 4 MiB: of their data */
};

struct raft;

/* hs, snapshot and last are what the log on disk holds (zeros: a new member); applied: what the
 * state machine holds (snap_index <= applied <= last_index). Entries in (applied, last_index] are
 * then given back with raft_restore, in order, before anything else. */
int raft_new(const struct raft_conf *conf, const struct raft_hard_state *hs, uint64_t snap_index,
             uint64_t snap_term, uint64_t last_index, uint64_t last_term, uint64_t applied,
             struct raft **ret, struct err *e);
void raft_free(struct raft *r);
/* An older entry, in (snap_index, applied], which the log on disk holds: only its term is kept, so
 * that the core knows what it can have read for others. From any of them on, in order and without
 * gaps up to applied, before raft_restore. With other voters at least the one at applied is needed;
 * whoever lacks what stands before the first one gets a snapshot. 0 or -EINVAL. */
int raft_restore_term(struct raft *r, uint64_t index, uint64_t term);
/* An entry read back from the log: durable, to be committed again when we lead. Copied. 0, -EINVAL
 * (not the next index, or a term that goes back), -ENOMEM. */
int raft_restore(struct raft *r, const struct raft_entry *entry);

/* A tick has passed. random: any number, new each time; it spreads the members' elections. */
void raft_tick(struct raft *r, uint64_t random);
/* Starts an election: term+1, a vote for ourselves; nothing when one is under way or won, or when
 * we cannot lead (no voter, or members change in what is yet to be applied). A single voter wins
 * when that vote is durable and begins its term with an empty entry (dissertation 3.6.2: nothing of
 * older terms is committed by counting before it). */
void raft_campaign(struct raft *r);
/* A message from another member. What it points to is copied where it is kept. 0, or:
 * ERR_MALFORMED: no member says this; ERR_DATA_DAMAGED: the leader counts on entries that we have
 * lost, or ours differ where that cannot be: this member must stop, and join anew; -ENOMEM;
 * for RAFT_MSG_PROP also what raft_propose says. Nothing has changed then. */
int raft_step(struct raft *r, const struct raft_message *m);

/* Appends to our log as leader. data is copied. The place it got goes to ret_index and ret_term:
 * the entry that later applies there with that term is this one. 0, ERR_NO_LEADER (we are not it,
 * or hand over at this moment: a RAFT_MSG_PROP to raft_status.leader gets it there),
 * ERR_TOO_MANY_REQUESTS, -ENOMEM. For changes of members (data: raft_change_encode) also -EBUSY
 * (another one is not yet applied) and -EINVAL (not possible from here, or not readable). */
int raft_propose(struct raft *r, enum raft_entry_type type, struct slice data, uint64_t *ret_index,
                 uint64_t *ret_term);
/* Asks for a moment at which a read sees everything that was acknowledged before this call
 * (dissertation 6.4). id (the caller's, not 0) comes out in raft_ready.reads then. It may never
 * come: ask again when the leader changed, and after a while. 0, ERR_NO_LEADER,
 * ERR_TOO_MANY_REQUESTS. */
int raft_read(struct raft *r, uint64_t id);
/* As raft_read, but a leader only has a majority confirm that it still leads. The state machine
 * then holds all entries of earlier terms, and may lack committed ones of this term. */
int raft_confirm_leader(struct raft *r, uint64_t id);
/* Hands the leadership to a voter, within an election timeout or not at all (dissertation 3.10).
 * Proposals are refused meanwhile. 0, ERR_NO_LEADER, ERR_BAD_TRANSFEREE. */
int raft_transfer(struct raft *r, uint64_t to);

/* While this is on, a leader sends only what somebody waits for: entries to the fastest majority,
 * and no message for a commit index alone, but to members whose clients have asked something. The
 * rest goes with the first raft_ready after it is turned off, which a shell does every few
 * milliseconds: a member of that majority may have become slow. */
void raft_set_thrifty(struct raft *r, bool on);

/* Older entries that a member needs and that only the disk still has. */
struct raft_fetch {
    uint64_t to;
    uint64_t first, last; /* from first on, as many as fit, at least one */
    size_t bytes_max;
};

/* What the shell is to do now, best in this order. Pointers stay valid until the reports named
 * beside them, or until the next raft_ready. */
struct raft_ready {
    const struct raft_message *messages; /* to send at once, in order for each receiver */
    size_t nmessages;
    const struct raft_fetch *fetches; /* to read and answer with raft_fetched */
    size_t nfetches;

    bool hard_state_changed;
    struct raft_hard_state hard_state; /* as of now, also when it did not change */
    const struct raft_entry
        *entries; /* to persist, after what was given before; until raft_persisted. They replace
                     what the log has from the first one's index on */
    size_t nentries;
    const struct raft_entry *committed; /* to apply, in order, also in parts; until raft_applied,
                                           and none meanwhile. Only the first can change members */
    size_t ncommitted;
    bool must_sync; /* term, vote or entries changed: durable before anything is answered */

    const struct raft_snapshot *snapshot; /* to install instead of log and state machine, with
                                             hard_state; then raft_installed */
    const uint64_t *reads;                /* these may now be answered from the state machine */
    size_t nreads;
};
/* Fills *ret; true when there is something. Entries are given out once: a second call while the
 * first batch is being written gives only newer ones. A commit index that moved is no reason to
 * write; it rides along with the next entries, since it is found again after a restart. */
bool raft_ready(struct raft *r, struct raft_ready *ret);
/* Everything up to index (of term) and the hard state given out with it is durable. Called only for
 * a ready that asked to persist something (must_sync), once it is done; for a vote without entries
 * with the last index. A batch may be reported in parts, and several batches at once. */
void raft_persisted(struct raft *r, uint64_t index, uint64_t term);
/* The state machine holds everything up to index. */
void raft_applied(struct raft *r, uint64_t index);
/* The snapshot given out is durable, in the log and in the state machine. */
void raft_installed(struct raft *r, uint64_t index);
/* The log on disk begins behind index, which the state machine holds durably: who needs older
 * entries gets a snapshot. */
void raft_compacted(struct raft *r, uint64_t index);
/* A committed change of members has been reached by the state machine: called with what
 * raft_change_decode made of it, before the entry is reported applied, and that before the next
 * raft_ready. A step that the shell refuses has its id set to 0, on all members alike. 0, or as
 * config_change. */
int raft_apply_change(struct raft *r, const struct raft_change *c);

/* Entries read for a raft_fetch, from its first on; n = 0: they cannot be had now. Fills the
 * message to send at once with them; false when it is not wanted any more. */
bool raft_fetched(struct raft *r, uint64_t to, const struct raft_entry *entries, size_t n,
                  struct raft_message *ret);
/* A message to this member was lost for certain. If it is our leader, and says nothing more, the
 * next one is sought sooner. */
void raft_unreachable(struct raft *r, uint64_t id);
/* The sending of a snapshot has ended, well or not. */
void raft_snapshot_sent(struct raft *r, uint64_t id, bool ok);

struct raft_status {
    uint64_t id, leader; /* 0: none */
    enum raft_state state;
    uint64_t term, vote, last, persisted, commit, applied;
    size_t pending_bytes;   /* proposed, not committed */
    size_t committed_bytes; /* in memory: not yet applied, or in the tail */
    uint64_t transferee;    /* who is to lead next; 0: no transfer */
};
void raft_status(const struct raft *r, struct raft_status *ret);
/* The term of the entry at index; 0: the log does not have it, or no longer knows. */
uint64_t raft_term_at(const struct raft *r, uint64_t index);
const struct raft_config *raft_members(const struct raft *r);
/* As leader: up to where a member holds our log, and whether it was heard from within an election
 * timeout. False: unknown. */
bool raft_member_match(const struct raft *r, uint64_t id, uint64_t *ret_match, bool *ret_recent);

#endif
