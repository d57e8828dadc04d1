/*
 * log: upstream's write-ahead log, read segment by segment. Pure. What it holds above the
 * database's consistent index is not in the database yet.
 *
 * A record is its length in 8 bytes (in the top byte the padding to a multiple of 8), then a
 * protobuf with type, checksum and data. The checksum, CRC-32C, goes on from record to record and
 * from segment to segment.
 *
 * The top byte is 0x80 plus the padding, if there is any. A length of 0 marks the preallocated
 * rest. Type 2 is an entry, and type 4 begins a segment with the checksum so far. A .snap file
 * is a protobuf with a CRC-32C (field 1) and a Raft snapshot (2), whose data is the JSON of
 * v2/dump.h. A record's type, checksum and data are its fields 1 to 3. An entry's data is an
 * InternalRaftRequest or a request of the v2 API.
 */
#ifndef ETCD_BBOLT_LOG_H
#define ETCD_BBOLT_LOG_H

#include "base/err.h"
#include "base/slice.h"

struct log_entry {
    unsigned type; /* raftpb.EntryType: 0 is a request, the others change the membership */
    uint64_t term, index;
    struct slice data; /* in the segment */
};

/* Calls each for every entry of a segment in the order written: a later one replaces that of the
 * same index and all behind it. io_crc begins with 0 and goes from segment to segment. is_last: the
 * log may end in the middle of a record there, which was never acknowledged. 0; what each returned,
 * if negative; ERR_DATA_DAMAGED with the offset in e. */
int log_read(struct slice segment, bool is_last, uint32_t *io_crc,
             int (*each)(void *ctx, const struct log_entry *entry), void *ctx, struct err *e);

/* A file member/snap/TERM-INDEX.snap, which stands for the entries up to ret->index; ret->data is
 * the tree of the v2 API as of then. 0, or ERR_DATA_DAMAGED with the reason in e. */
int log_read_snap(struct slice file, struct log_entry *ret, struct err *e);

#endif
