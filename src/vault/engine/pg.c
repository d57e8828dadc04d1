#include "vault/engine/pg.h"

#include <pthread.h>

#include "base/clock.h"
#include "vault/cluster/cluster.h"
#include "vault/core/place.h"
#include "vault/engine/pg_link.h"

struct idle {
    PGconn *conn;
    char *conninfo;
    uint64_t since_ns;
};

struct pg_pool {
    pthread_mutex_t lock;
    struct idle idle[PG_IDLE_MAX];
};

static pthread_mutex_t making = PTHREAD_MUTEX_INITIALIZER;

struct pg_pool *pg_pool_of(struct vault *v)
{
    pthread_mutex_lock(&making);
    if (!v->database) {
        struct pg_pool *p = xcalloc(1, sizeof *p);
        pthread_mutex_init(&p->lock, NULL);
        v->database = p;
    }
    pthread_mutex_unlock(&making);
    return v->database;
}

static void idle_close(struct idle *i)
{
    PQfinish(i->conn);
    if (i->conninfo)
        explicit_bzero(i->conninfo, strlen(i->conninfo));
    free(i->conninfo);
    *i = (struct idle){0};
}

static void expire(struct pg_pool *p, uint64_t before_ns)
{
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < PG_IDLE_MAX; i++)
        if (p->idle[i].conn && p->idle[i].since_ns <= before_ns)
            idle_close(&p->idle[i]);
    pthread_mutex_unlock(&p->lock);
}

void pg_pool_clear(struct vault *v)
{
    if (v->database)
        expire(v->database, UINT64_MAX);
}

void pg_pool_free(struct vault *v)
{
    struct pg_pool *p = v->database;

    if (!p)
        return;
    pg_pool_clear(v);
    pthread_mutex_destroy(&p->lock);
    free(p);
    v->database = NULL;
}

void pg_pool_expire(struct vault *v, uint64_t now_ns)
{
    if (v->database && now_ns > PG_IDLE_NS)
        expire(v->database, now_ns - PG_IDLE_NS);
}

static PGconn *take(struct pg_pool *p, const char *conninfo)
{
    PGconn *c = NULL;

    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < PG_IDLE_MAX && !c; i++)
        if (p->idle[i].conn && !strcmp(p->idle[i].conninfo, conninfo)) {
            c = take_ptr(&p->idle[i].conn);
            idle_close(&p->idle[i]);
        }
    pthread_mutex_unlock(&p->lock);
    return c;
}

static void give(struct vault *v, PGconn *c, const char *conninfo)
{
    struct pg_pool *p = pg_pool_of(v);

    /* Of a request that outlived the seal nothing is kept. */
    if (PQstatus(c) != CONNECTION_OK || PQtransactionStatus(c) != PQTRANS_IDLE ||
        barrier_sealed(v->barrier)) {
        PQfinish(c);
        return;
    }
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < PG_IDLE_MAX && c; i++)
        if (!p->idle[i].conn)
            p->idle[i] = (struct idle){take_ptr(&c), xstrdup(conninfo), clock_wall_ns(v->clock)};
    pthread_mutex_unlock(&p->lock);
    PQfinish(c);
}

/* Whether it was the server or the way to it that failed, not the statement: then libpq made the
 * error (it has no SQLSTATE), whatever it still thinks of the connection, or the server says that
 * it goes down (57P) or lost the connection (08). */
static bool lost(const PGconn *c, const PGresult *r)
{
    const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);

    return PQstatus(c) != CONNECTION_OK || !state || !strncmp(state, "57P", 3) ||
           !strncmp(state, "08", 2);
}

/* What the server's user lacks, where the server tells: names of roles and rights. Other errors'
 * details may quote values. */
static void add_lack(const PGresult *r, struct err *e)
{
    const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
    const char *detail = PQresultErrorField(r, PG_DIAG_MESSAGE_DETAIL);

    if (e && detail && state && !strcmp(state, "42501")) /* insufficient_privilege */
        err_say(e, e->code, "%s: %s", e->msg, detail);
}

/* What became of a statement. */
static int judge(const struct pg_link *l, const PGresult *r, const char *what, struct err *e)
{
    ExecStatusType s = PQresultStatus(r);

    if (r && (s == PGRES_COMMAND_OK || s == PGRES_TUPLES_OK || s == PGRES_EMPTY_QUERY))
        return 0;
    int code =
        pg_link_fail(l, e, l->silent || lost(l->conn, r) ? ERR_UNAVAILABLE : ERR_INTERNAL, what);
    add_lack(r, e);
    return code;
}

static int exec(struct pg_link *l, const char *text, int limit_ms, struct err *e)
{
    PGresult *r = pg_link_exec(l, text, NULL, limit_ms);
    int code = judge(l, r, "run a statement", e);

    PQclear(r);
    return code;
}

/* Another node may have led since the request has read the store, even if this one leads again. */
static bool still_leads(const struct request *rq)
{
    struct vault *v = rq->vault;

    return cluster_is_alone(v->cluster) ||
           (cluster_leads(v->cluster) &&
            rq->interruptions == __atomic_load_n(&v->interruptions, __ATOMIC_SEQ_CST));
}

/* The next active node may have renewed the lease or set a newer password. Waiting for a place, a
 * connection or the last statement can take longer than the lock lasts, so this is asked last. */
static int exec_change(struct pg_link *l, const struct request *rq, const char *text, struct err *e)
{
    if (rq && !still_leads(rq))
        return err_say(e, ERR_NOT_LEADER, "this node is no longer active");
    return exec(l, text, PG_PATIENCE_MS, e);
}

struct transaction {
    const struct request *rq; /* NULL if it changes nothing. */
    const struct slice *texts;
    size_t n;
};

static int run_fn(struct pg_link *l, void *ctx, struct err *e)
{
    const struct transaction *t = ctx;
    int r = exec(l, "BEGIN", PG_PROMPT_MS, e);

    for (size_t i = 0; r == 0 && i < t->n; i++) {
        cleanup_free char *text = xasprintf("%.*s", SLICE_ARG(t->texts[i]));
        r = exec_change(l, t->rq, text, e);
        explicit_bzero(text, t->texts[i].n);
    }
    if (r == 0)
        r = exec_change(l, t->rq, "COMMIT", e);
    if (r < 0 && r != ERR_UNAVAILABLE && PQtransactionStatus(l->conn) != PQTRANS_IDLE)
        PQclear(pg_link_exec(l, "ROLLBACK", NULL, PG_PROMPT_MS));
    return r;
}

typedef int (*link_fn)(struct pg_link *l, void *ctx, struct err *e);

/* A kept connection may have died meanwhile: then once more with a fresh one, unless it is the
 * server that says nothing. */
static int ask(struct pg_link *l, const char *conninfo, link_fn fn, void *ctx, struct err *e)
{
    int r = ERR_UNAVAILABLE;

    if (l->conn) {
        r = fn(l, ctx, e);
        if (r == ERR_UNAVAILABLE)
            pg_link_close(l);
    }
    if (!l->conn && !l->silent) {
        r = pg_link_open(l, conninfo, e);
        if (r == 0)
            r = fn(l, ctx, e);
    }
    return r;
}

static int with_link(struct request *rq, const char *conninfo, link_fn fn, void *ctx, struct err *e)
{
    struct vault *v = rq->vault;
    int r = pg_place(rq, conninfo, e);

    if (r < 0)
        return r;
    struct pg_link l = {.conn = take(pg_pool_of(v), conninfo), .end = v->outside};
    place_wait(v, true);
    r = ask(&l, conninfo, fn, ctx, e);
    place_wait(v, false);
    if (l.silent) {
        outside_silent(rq, conninfo);
        pg_link_close(&l);
    }
    if (l.conn)
        give(v, l.conn, conninfo);
    return r;
}

int pg_place(struct request *rq, const char *conninfo, struct err *e)
{
    struct err why = {0};
    int r = outside_begin(rq, conninfo, &why);

    return r == ERR_UNAVAILABLE ? err_set(e, r, "connect to the database: %s", why.msg) : r;
}

int pg_run(struct request *rq, const char *conninfo, const struct slice *texts, size_t n,
           struct err *e)
{
    struct transaction t = {rq, texts, n};

    return with_link(rq, conninfo, run_fn, &t, e);
}

struct column {
    const char *query, *param;
    struct arena *a;
    struct slice *rows;
    size_t n;
};

static int column_fn(struct pg_link *l, void *ctx, struct err *e)
{
    struct column *q = ctx;
    PGresult *r = pg_link_exec(l, q->query, q->param, PG_PATIENCE_MS);
    int code = judge(l, r, "run a query", e);

    if (code < 0) {
        PQclear(r);
        return code;
    }
    int rows = PQntuples(r);
    q->rows = arena_alloc(q->a, ((size_t)rows + 1) * sizeof *q->rows);
    q->n = 0;
    for (int i = 0; q->rows && i < rows; i++) {
        size_t len = (size_t)PQgetlength(r, i, 0);
        q->rows[q->n++] = slice_of(arena_dup(q->a, PQgetvalue(r, i, 0), len), len);
    }
    PQclear(r);
    return q->rows ? 0 : -ENOMEM;
}

int pg_column(struct request *rq, const char *conninfo, const char *query, const char *param,
              struct arena *a, struct slice **ret, size_t *ret_n, struct err *e)
{
    struct column q = {.query = query, .param = param, .a = a};
    int r = with_link(rq, conninfo, column_fn, &q, e);

    *ret = q.rows;
    *ret_n = q.n;
    return r;
}

int pg_ping(struct request *rq, const char *conninfo, struct err *e)
{
    struct transaction empty = {0};

    return with_link(rq, conninfo, run_fn, &empty, e);
}
