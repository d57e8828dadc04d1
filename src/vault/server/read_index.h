/*
 * read_index: holds a standby's reads until its store has every write that was acknowledged before
 * they came (Ongaro's dissertation, section 6.4). One question to the active node serves all reads
 * that came before it was sent. Everything is for the loop's thread.
 */
#ifndef VAULT_SERVER_READ_INDEX_H
#define VAULT_SERVER_READ_INDEX_H

#include "base/list.h"
#include "vault/cluster/link.h"
#include "vault/store/batch.h"

struct read_index;

/* It is part of the caller's request. */
struct held_read {
    struct list node;
    struct log_position needed;
    uint64_t deadline_ms;
};

/* Also responds to the questions of other nodes. release ends each read_index_hold, possibly from
 * within; current is false if the store is not known to be current. flush follows such calls. */
struct read_index *read_index_new(struct vault *v, struct link *link, uv_loop_t *loop,
                                  void (*release)(struct held_read *read, bool current),
                                  void (*flush)(void *ctx), void *ctx);
/* Releases what waits, and from now on whatever comes. NULL is fine for both. */
void read_index_stop(struct read_index *x);
void read_index_free(struct read_index *x);

void read_index_hold(struct read_index *x, struct held_read *read);
/* Asks for the reads that have come. Call it at the end of the loop's turn. NULL is fine. */
void read_index_ask(struct read_index *x);

#endif
