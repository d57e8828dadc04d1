/*
 * message: what members say to each other, and what they say it about. Types, fields and numbers
 * are those of etcd-io/raft's raftpb, so that its members and ours understand each other.
 */
#ifndef RAFT_MESSAGE_H
#define RAFT_MESSAGE_H

#include "raft/config.h"

enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0,
    RAFT_ENTRY_CONF_CHANGE = 1,    /* data: a raft_change in its first form, one step */
    RAFT_ENTRY_CONF_CHANGE_V2 = 2, /* ... in its second, which older members do not know */
};
struct raft_entry {
    uint64_t term;
    uint64_t index; /* from 1, without gaps */
    enum raft_entry_type type;
    struct slice data; /* empty for the entry a new leader begins with */
};

/* What replaces the log up to index. Its data (the state machine as of then) is the shell's to send
 * beside the message. */
struct raft_snapshot {
    uint64_t index, term;
    struct raft_config config;
};

/* The numbers that are missing are upstream's messages to itself: they are function calls here. */
enum raft_message_type {
    RAFT_MSG_PROP = 2,
    RAFT_MSG_APP = 3,
    RAFT_MSG_APP_RESP = 4,
    RAFT_MSG_VOTE = 5,
    RAFT_MSG_VOTE_RESP = 6,
    RAFT_MSG_SNAP = 7,
    RAFT_MSG_HEARTBEAT = 8,
    RAFT_MSG_HEARTBEAT_RESP = 9,
    RAFT_MSG_TRANSFER_LEADER = 13, /* from: who is to lead */
    RAFT_MSG_TIMEOUT_NOW = 14,
    RAFT_MSG_READ_INDEX = 15,
    RAFT_MSG_READ_INDEX_RESP = 16,
    RAFT_MSG_PRE_VOTE = 17,
    RAFT_MSG_PRE_VOTE_RESP = 18,
};
#define RAFT_MESSAGE_TYPES 24

#define RAFT_CONTEXT_MAX 16 /* upstream's longest: "CampaignTransfer"; etcd's reads have 8 */

struct raft_message {
    enum raft_message_type type;
    uint64_t to, from;
    uint64_t term;     /* 0: of no term (proposals, reads and transfers that were passed on) */
    uint64_t index;    /* of the entry before entries; the answer's: the last one that matches */
    uint64_t log_term; /* term of the entry at index, or at reject_hint in a rejection */
    uint64_t commit;
    bool reject;
    uint64_t reject_hint;
    const struct raft_entry *entries; /* one behind the other */
    size_t nentries;
    const struct raft_snapshot *snapshot; /* only in RAFT_MSG_SNAP */
    /* Echoed in the answer. In messages about reads it travels as the data of one entry. */
    uint8_t context[RAFT_CONTEXT_MAX];
    size_t context_n;
};

#endif
