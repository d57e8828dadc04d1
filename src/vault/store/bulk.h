/*
 * bulk: loads many records into a store in the order of their keys, by an external merge sort.
 *
 * Under hashed keys, every write of a transaction would otherwise read, copy and write a page of
 * its own. The records wait in a file, encrypted as they will be stored, and nobody can read them
 * until bulk_commit has reached them. The store has no log, and no other user meanwhile.
 */
#ifndef VAULT_STORE_BULK_H
#define VAULT_STORE_BULK_H

#include "vault/store/store.h"

struct bulk;

/* Takes over fd, an empty file that is open for reading and writing. */
struct bulk *bulk_new(int fd);
void bulk_free(struct bulk *b);

/* Copies the puts of a transaction without deletes, which the caller then aborts. Of two puts of a
 * key the later counts. Each call costs a few KiB of memory. 0, or a negated errno. */
int bulk_add(struct bulk *b, const struct store_txn *t);
/* Commits the next few megabytes, and adds their number of records to *done. Returns 1 if more
 * remain, 0 at the end, or as store_commit. bulk_add must not follow. */
int bulk_commit(struct bulk *b, struct store *s, uint64_t *done);

#endif
