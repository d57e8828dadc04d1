/*
 * place: where a request runs. Each begins on a worker for quick work (io/pool.h).
 *
 * A handler that is about to do half a millisecond or more of computing asks for a place first.
 * If the request has to move, the attempt is thrown away as after a conflict, whatever becomes of
 * the failure on its way up, and the handler runs again in its new place.
 */
#ifndef VAULT_CORE_PLACE_H
#define VAULT_CORE_PLACE_H

#include "io/pool.h"
#include "vault/core/request.h"

#define PLACE_LONG_BYTES (256 * 1024) /* a millisecond to parse, hash and encrypt */

/* Before computing for long: a signature by RSA, thousands of strings. 0: go on; REQ_ELSEWHERE:
 * return it. Requests of our own making compute where they are. */
int place_long(struct request *rq);
/* The same before tenths of a second: passwords, new RSA keys, GnuPG. */
int place_slow(struct request *rq);
/* place_long before work on n bytes, if these are many. */
int place_for_bytes(struct request *rq, size_t n);
/* The thread begins or ends to wait for something else than the processor: another may run. */
void place_wait(const struct vault *v, bool begin);

/* Of the front, when a request ended with REQ_ELSEWHERE: the pool's answer. */
enum pool_next place_move(struct request *rq);

#endif
