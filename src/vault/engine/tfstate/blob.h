/*
 * blob: large content, stored in compressed pieces.
 *
 * Each piece is a transaction of its own, so other requests commit between them. The last piece is
 * committed together with the record that refers to the blob. Until then the blob has a record in
 * upload/, by which it is removed if the server dies in between. A blob never changes.
 */
#ifndef VAULT_ENGINE_TFSTATE_BLOB_H
#define VAULT_ENGINE_TFSTATE_BLOB_H

#include "vault/core/request.h"

#define BLOB_KEEP 1

/* Runs as a handler does, and again after a conflict. It returns BLOB_KEEP if it has stored a
 * record that refers to the blob, 0 if the blob is not needed, or a failure. */
typedef int blob_decide_fn(struct request *rq, struct slice blob, void *ctx);

/* Stores content, which is not empty, and calls decide in the last transaction. The request must
 * have no transaction open, so this belongs in rq->then. Returns 0 or a handler's failure. */
int blob_store(struct request *rq, struct slice content, blob_decide_fn *decide, void *ctx);
/* Reads the first `bytes` of a blob into the arena. Returns 0, REQ_ELSEWHERE, ERR_DATA_DAMAGED if
 * pieces are missing, or the storage's error. */
int blob_read(struct request *rq, struct slice blob, int64_t bytes, struct slice *ret);
int blob_delete(struct request *rq, struct slice blob);
/* Removes the blobs of uploads that never ended. */
int blob_tidy(struct request *rq);

#endif
