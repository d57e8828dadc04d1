/*
 * pg: statements on a PostgreSQL server, over kept connections. Blocking, from workers; tells the
 * pool while it waits.
 *
 * Connections are told apart by their connection text. What went wrong is told without that text:
 * it holds a password.
 */
#ifndef VAULT_ENGINE_PG_H
#define VAULT_ENGINE_PG_H

#include "base/err.h"
#include "vault/core/vault.h"

#define PG_IDLE_MAX 16 /* connections kept open in all, for the next request */
#define PG_IDLE_NS  (60 * NS_PER_S)

struct pg_pool;

/* One for a vault, made on first use and kept in v->database until pg_pool_free. */
struct pg_pool *pg_pool_of(struct vault *v);
/* Closes all idle connections: at seal, and when somebody asks for fresh ones. The pool stays,
 * other threads may be at it. */
void pg_pool_clear(struct vault *v);
/* With the vault's end. */
void pg_pool_free(struct vault *v);
/* Closes those idle for PG_IDLE_NS. */
void pg_pool_expire(struct vault *v, uint64_t now_ns);

/*
 * Each of these may wait for as long as pg_link.h says, and returns REQ_ELSEWHERE at first when
 * many wait for the same server (core/outside.h).
 */

/* A place among those who may call the server: for who has something to write down before. 0, or as
 * pg_run. */
int pg_place(struct request *rq, const char *conninfo, struct err *e);
/* Runs the texts in one transaction, each as it is (it may hold several statements). 0;
 * ERR_UNAVAILABLE: the server cannot be reached or refuses the login (e says why); ERR_INTERNAL: a
 * statement failed, nothing was done; ERR_NOT_LEADER: this node did not lead when a statement or
 * the COMMIT was due, and the transaction was rolled back. Every change has to go through here. */
int pg_run(struct request *rq, const char *conninfo, const struct slice *texts, size_t n,
           struct err *e);
/* The first column of a query's rows, in the arena. The query must change nothing. %s in it is the
 * server's business: param is $1. */
int pg_column(struct request *rq, const char *conninfo, const char *query, const char *param,
              struct arena *a, struct slice **ret, size_t *ret_n, struct err *e);
/* Whether a login with these words works. The result does not depend on who leads. */
int pg_ping(struct request *rq, const char *conninfo, struct err *e);

#endif
