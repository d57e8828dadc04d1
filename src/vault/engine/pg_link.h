/*
 * pg_link: one connection to a PostgreSQL server, each step of which has a time limit that holds:
 * also when the server accepts and then says nothing, and when it goes away without a word.
 */
#ifndef VAULT_ENGINE_PG_LINK_H
#define VAULT_ENGINE_PG_LINK_H

#include <libpq-fe.h>

#include "base/err.h"
#include "vault/core/outside.h"

struct pg_link {
    PGconn *conn;
    const struct outside *end; /* whether to give up; may be NULL */
    bool silent; /* a time limit has passed: nothing more is asked of this connection */
};

/* 0; ERR_UNAVAILABLE and what is known of it. conninfo is never told: it holds a password. */
int pg_link_open(struct pg_link *l, const char *conninfo, struct err *e);
/* At once, whatever state it is in. */
void pg_link_close(struct pg_link *l);
/* Runs text, of several statements if param is NULL, else with $1 = param. The last result, which
 * is the caller's to clear; NULL when there is none: PQerrorMessage tells, or silent. */
PGresult *pg_link_exec(struct pg_link *l, const char *text, const char *param, int limit_ms);
/* Says on one line what went wrong, in the server's own words, and returns code. */
int pg_link_fail(const struct pg_link *l, struct err *e, int code, const char *what);

#endif
