/*
 * message_wire: what members say as raftpb's Message and Entry, the bytes that members of
 * etcd-io/raft write and read. Pure.
 *
 * What is decoded points into the bytes it was decoded from, which must stay as long.
 */
#ifndef RAFT_MESSAGE_WIRE_H
#define RAFT_MESSAGE_WIRE_H

#include "base/arena.h"
#include "raft/message.h"

/* Append the encoding, as version 3.6 of etcd-io/raft writes it: numbers also when they are zero,
 * bytes only when there are any. 0 or -ENOBUFS, and then out ends in a part of it.
 *
 * data: of the snapshot, if m has one: the part of the state machine that goes inside the message.
 */
int raft_message_encode(const struct raft_message *m, struct slice data, struct buf *out);
int raft_entry_encode(const struct raft_entry *e, struct buf *out);
/* Bytes that raft_entry_encode appends. */
size_t raft_entry_size(const struct raft_entry *e);

/* 0; -EINVAL for what is malformed or what no member says to another: an unknown type, a snapshot
 * without its index or with members that make no configuration, a context that is too long;
 * -ENOBUFS when a, which holds the entries and the snapshot, is full: 40 bytes for each entry.
 * Fields nobody knows are skipped. */
int raft_message_decode(struct slice bytes, struct arena *a, struct raft_message *ret,
                        struct slice *ret_data);
int raft_entry_decode(struct slice bytes, struct raft_entry *ret);

#endif
