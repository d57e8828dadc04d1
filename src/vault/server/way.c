/*
 * way: a request's way through vault.
 *
 *     rate limit -> body -> mount and route -> token -> acl -> audit -> handler ->
 *     lease, token, wrapping -> commit -> audit
 */
#include <ctype.h>

#include "base/log.h"
#include "vault/audit/audit.h"
#include "vault/cluster/cluster.h"
#include "vault/core/ident.h"
#include "vault/core/inflight.h"
#include "vault/core/outside.h"
#include "vault/core/parse.h"
#include "vault/core/place.h"
#include "vault/core/vault.h"
#include "vault/identity/identity.h"
#include "vault/identity/mfa.h"
#include "vault/policy/policies.h"
#include "vault/seal/ceremony.h"
#include "vault/seal/recovery_mode.h"
#include "vault/seal/seal.h"
#include "vault/server/answer.h"
#include "vault/server/failure.h"
#include "vault/server/forwarder.h"
#include "vault/server/priority.h"
#include "vault/server/standby.h"
#include "vault/store/metrics.h"
#include "vault/store/store_log.h"
#include "vault/sys/mounts.h"
#include "vault/sys/quota.h"
#include "vault/sys/sys.h"
#include "vault/token/lease.h"
#include "vault/token/token.h"

#define ATTEMPTS_MAX 200 /* conflicts in a row; each means that another request got ahead */
#define RACES_MAX    4   /* After so many conflicts, the requests for one path take turns. */
#define TURNS        64  /* Paths that share one wait only while both are contended. */
#define ASYNC_BYTES_MAX                                                                            \
    (128U << 10) /* A request with more memory keeps its thread while it commits. */

/* With more values a request is long work, because the audit devices hash each of them. */
#define LONG_BODY_VALUES 1000

static const char denied[] = "1 error occurred:\n\t* permission denied\n\n";

static uint16_t capability_of(enum vault_op op)
{
    switch (op) {
    case OP_READ:
        return CAP_READ;
    case OP_LIST:
        return CAP_LIST;
    case OP_CREATE:
        return CAP_CREATE;
    case OP_PATCH:
        return CAP_PATCH;
    case OP_DELETE:
        return CAP_DELETE;
    case OP_UPDATE:
        return CAP_UPDATE;
    case OP_HELP:
        return 0;
    }
    return CAP_DENY;
}

/*
 * Where it goes.
 */

/* "transit" asks for help about "transit/". */
static struct slice with_slash(struct request *rq)
{
    return arena_fmt(rq->arena, "%.*s/", (int)rq->path.n, (const char *)rq->path.p);
}

int request_find_mount(struct request *rq)
{
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    rq->mount = r == 0 ? mounts_find(mounts, rq->path) : NULL;
    if (r == 0 && !rq->mount && rq->op == OP_HELP)
        rq->mount = mounts_find(mounts, with_slash(rq));
    if (r < 0 || !rq->mount)
        return r;
    rq->rest = slice_skip(rq->path, MIN(rq->mount->path.n, rq->path.n));
    rq->view = view_sub_slice(&rq->root, rq->mount->storage);
    if (rq->mount->engine)
        rq->route = route_find(rq, rq->mount->engine);
    return 0;
}

/* The handler's half of routing: what cannot be served says so only to those who may know. */
static int resolve(struct request *rq)
{
    if (!rq->mount || !rq->mount->engine)
        return req_fail(rq, 404, "no handler for route \"%.*s\". route entry not found.",
                        (int)rq->path.n, (const char *)rq->path.p);
    if (rq->mount->tainted)
        return req_fail(rq, 404, "no handler for route \"%.*s\". route entry is tainted.",
                        (int)rq->path.n, (const char *)rq->path.p);
    return route_resolve(rq, rq->mount->engine);
}

/*
 * Who asks.
 */

static int load_acl(struct request *rq)
{
    struct policy_subject subject;
    struct slice *names;
    size_t n;
    bool has_entity = rq->token->entity_id.n;

    int r = token_effective_policies(rq, rq->token, &names, &n);
    if (r == 0 && has_entity)
        r = identity_subject(rq, rq->token->entity_id, &subject);
    if (r == 0)
        r = policies_acl(rq, names, n, has_entity ? &subject : NULL, &rq->acl);
    if (r == 0)
        rq->is_root = acl_is_root(rq->acl);
    return r;
}

static int refuse(struct request *rq)
{
    return req_fail(rq, 403, "permission denied");
}

static int authenticate(struct request *rq)
{
    METRIC_TIMED(TIME_CHECK_TOKEN);

    if (!rq->token_id.n)
        return refuse(rq);
    int r = token_lookup(rq, rq->token_id, &rq->token);
    if (r == -ENOENT) /* Vault's agent logs in again when it reads these words. */
        return req_fail(rq, 403,
                        "2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n");
    if (r < 0)
        return r;
    if (!token_bound_ok(rq->token, rq->peer)) {
        rq->token = NULL; /* who may not use it, may not use it up either */
        return refuse(rq);
    }
    r = rq->token->entity_id.n ? identity_disabled(rq, rq->token->entity_id) : 0;
    if (r != 0)
        return r < 0 ? r : refuse(rq);
    inflight_client(rq, rq->token->entity_id);
    return load_acl(rq);
}

static int authorise(struct request *rq)
{
    struct acl_query q = {
        .capability = capability_of(rq->op),
        .data = rq->op & (OP_CREATE | OP_UPDATE | OP_PATCH | OP_READ) ? rq->data : NULL,
        .wrap_ttl_s = rq->wrap_ttl_s,
        .sudo = rq->route && rq->route->sudo,
    };
    struct acl_verdict *verdict = arena_alloc(rq->arena, sizeof *verdict);

    if (!verdict)
        return -ENOMEM;
    if (rq->is_root)
        return 0;
    request_judge(rq, &q, verdict);
    rq->verdict = verdict;
    if (verdict->allowed)
        return 0;
    if (log_enabled(LOG_INFO)) {
        struct slice why = acl_explain(rq->arena, &q, verdict);
        struct slice path = request_shown_path(rq, rq->arena);
        log_info("policy", (const char *)why.p, LOG_STR("request_id", rq->id),
                 LOG_STR("operation", vault_op_name(rq->op)),
                 LOG_STR("path", (const char *)path.p));
    }
    return req_fail(rq, 403, "%s", denied);
}

/*
 * What comes after the handler.
 */

static int finish_login(struct request *rq)
{
    int r = mfa_login(rq, rq->resp.auth);

    if (r == 0)
        r = token_create(rq, rq->resp.auth, NULL, rq->mount, rq->path);
    return r < 0 ? r : 0;
}

static bool answers_something(const struct response *a)
{
    return a->data || a->auth || a->secret || a->wrap || a->raw_type || a->warnings ||
           a->lease_id.n;
}

/* An engine's JSON without an envelope, such as an authorization code. Public documents are left
 * out, because each wrapped response is stored. */
static bool is_raw_secret(const struct request *rq)
{
    const struct response *a = &rq->resp;

    return a->raw_type && strcmp(a->raw_type, "application/json") == 0 && a->status == 200 &&
           !rq->route->anon && rq->mount->engine != &sys_engine;
}

static int wrap(struct request *rq)
{
    struct response *a = &rq->resp;

    if (rq->wrap_ttl_s && is_raw_secret(rq)) {
        a->raw_type = NULL;
        return token_wrap(rq, a->raw, rq->wrap_ttl_s, request_shown_path(rq, rq->arena),
                          SLICE_EMPTY);
    }
    if (!rq->wrap_ttl_s || !(a->data || a->auth) || a->raw_type || a->bare)
        return 0;
    if (a->auth && a->auth->mfa_requirement) /* no secret, and the caller must see it */
        return 0;
    struct slice accessor = a->auth ? a->auth->accessor : a->accessor;
    struct slice body = answer_envelope(rq);
    return token_wrap(rq, body, rq->wrap_ttl_s, request_shown_path(rq, rq->arena), accessor);
}

/* An auth method asks for a token; token's own answers bring theirs. */
static bool is_login(const struct request *rq)
{
    const struct auth *a = rq->resp.auth;

    return a && !a->client_token.n && !a->accessor.n;
}

static int run_handler(struct request *rq)
{
    const enum write_priority priority = request_priority(rq);

    write_priority_set(priority);
    int r = route_run(rq);
    if (r == 0 && rq->resp.secret)
        r = lease_register(rq);
    if (r == 0 && is_login(rq))
        r = finish_login(rq);
    const struct auth *auth = rq->resp.auth;
    if (r == 0)
        r = wrap(rq);
    if (r == 0)
        write_priority_set(response_priority(rq, priority, auth));
    return r;
}

/*
 * Uses of a token are spent whatever comes of the request.
 */

static int spend(struct request *rq, void *ctx)
{
    const struct slice *id = ctx;
    const struct token *t;
    bool last;
    int r = token_lookup(rq, *id, &t);

    return r == 0 ? token_use(rq, t, &last) : r == -ENOENT ? 0 : r;
}

/*
 * One attempt.
 */

/* Monitoring has to work while the node is sealed, and while its audit devices fail. */
static bool works_sealed(const struct request *rq)
{
    const struct route *r = rq->route;

    return r && (r->sealed_ok || (r->anon_if && r->anon_if(rq)));
}

static int tell_request(struct request *rq, const char *error)
{
    /* Health, status and what unseals are no business of the devices: upstream's neither. */
    if (rq->audited || works_sealed(rq))
        return 0;
    rq->audited = true;
    METRIC_TIMED(TIME_AUDIT_REQUEST);
    if (audit_request(rq->vault->audit, rq, slice_str(error)) == 0)
        return 0;
    metric_add(COUNT_AUDIT_REQUEST_FAILURE);
    return REQ_UNAUDITED;
}

/* The error texts a refused request is audited with. */
static const char *first_error(const struct request *rq)
{
    struct json *e = rq->resp.errors ? rq->resp.errors->first : NULL;

    return e ? (const char *)e->text.p : "internal error";
}

static bool is_anon(const struct request *rq)
{
    const struct route *r = rq->route;

    return r && (r->anon || (r->anon_if && r->anon_if(rq)));
}

/* A token is used up by what needs it. */
static bool spends(const struct request *rq)
{
    return rq->token && rq->token->num_uses > 0 && !is_anon(rq);
}

/* Who asks, where that widens the answer but nobody needs to say. */
static int recognise(struct request *rq)
{
    if (!rq->route->token_helps || !rq->token_id.n)
        return 0;
    int r = authenticate(rq);
    rq->token = NULL; /* whose rights are known; no use of it is spent */
    /* Neither a health check nor a root generation may fail because its token has ended. */
    if (r != REQ_FAILED || !(rq->route->sealed_ok || ceremony_has_route(rq->route)))
        return r;
    rq->resp.errors = NULL;
    rq->resp.status = 0;
    rq->acl = NULL;
    return 0;
}

static int check(struct request *rq)
{
    bool anon = is_anon(rq);
    bool early = rq->route && rq->route->precheck;
    int resolved = early ? resolve(rq) : 0;
    int r = early && resolved == 0 ? rq->route->precheck(rq) : 0;

    if (r == 0)
        r = anon ? recognise(rq) : authenticate(rq);
    if (r < 0)
        return r;
    if (!early)
        resolved = resolve(rq);
    if (!anon && (resolved == 0 || resolved == REQ_FAILED)) {
        struct json *errors = rq->resp.errors;
        int status = rq->resp.status;
        rq->resp.errors = NULL;
        r = authorise(rq);
        if (r == 0) {
            rq->resp.errors = errors;
            rq->resp.status = status;
        }
    }
    return r < 0 ? r : resolved;
}

int vault_lets(struct vault *v, struct request *rq)
{
    int r = vault_internal_begin(v, rq->arena, rq);

    if (r < 0)
        return r;
    r = vault_sealed(v) || !cluster_leads(v->cluster) ? ERR_SEALED : request_find_mount(rq);
    if (r == 0)
        r = check(rq);
    vault_internal_end(rq, -ECANCELED);
    return MIN(r, 0);
}

static int process(struct request *rq)
{
    int r = request_find_mount(rq);

    if (r < 0)
        return r;
    if (rq->body_unparsed && parse_has_many_values(rq))
        return parse_refuse_body(rq);
    r = check(rq);
    if (r < 0) {
        int told = r == -EAGAIN ? 0 : tell_request(rq, first_error(rq));
        return told < 0 ? told : r;
    }
    r = tell_request(rq, "");
    if (r < 0)
        return r;
    bool last = false;
    if (spends(rq)) {
        r = token_use(rq, rq->token, &last);
        if (r < 0)
            return r;
    }
    return run_handler(rq);
}

/* While sealed nothing answers but what says it can. Recovery mode has no mounts either. */
static int process_sealed(struct request *rq)
{
    struct slice sys = slice_str("sys/");

    if (slice_starts(rq->path, sys)) {
        rq->rest = slice_skip(rq->path, sys.n);
        rq->route = route_find(rq, &sys_engine);
    }
    int r = recovery_mode_is_on(rq->vault) ? recovery_mode_admit(rq)
            : works_sealed(rq)             ? 0
                                           : ERR_SEALED;
    if (r == 0)
        r = route_resolve(rq, &sys_engine);
    return r < 0 ? r : route_run(rq);
}

/* Whatever goes wrong with a read here, the active node may do better. */
static int process_on_standby(struct request *rq)
{
    if (!standby_can_read(rq))
        return standby_process(rq);
    if (!rq->standby.current) {
        rq->standby.next = STANDBY_CATCH_UP;
        return REQ_ELSEWHERE;
    }
    int r = process(rq);
    if (rq->moves || (!store_dirty(rq->root.txn) && !rq->then &&
                      (r >= 0 || (r == REQ_FAILED && rq->resp.status < 500))))
        return r;
    rq->standby.current = rq->audited = false;
    return -EAGAIN;
}

/* A thread for each write that waits would cost more than the write. But whatever has an effect
 * outside the store may hold a lock until its commit ends, and so keeps its thread. */
static bool commits_async(const struct request *rq)
{
    return store_dirty(rq->root.txn) && rq->job && rq->job->lane == POOL_QUICK && !rq->contended &&
           !rq->moves && !rq->undo && !rq->outside.at && rq->mount &&
           rq->mount->engine != &sys_engine && rq->arena->used <= ASYNC_BYTES_MAX &&
           !arena_failed(rq->arena);
}

static int end_async_commit(struct request *rq)
{
    rq->commit.pending = false;
    write_priority_set(rq->commit.priority);
    return vault_internal_end(rq, rq->commit.result);
}

static int dispatch(struct request *rq, void *ctx)
{
    const bool *active = ctx;

    if (vault_sealed(rq->vault) || recovery_mode_is_on(rq->vault))
        return process_sealed(rq);
    return *active ? process(rq) : process_on_standby(rq);
}

static int attempt(struct request *rq, bool active)
{
    struct vault *v = rq->vault;

    if (rq->standby.forwarded && (!active || vault_sealed(v)))
        return req_fail(rq, FORWARD_NOT_ACTIVE, "this node is not active");
    int r = vault_internal_begin(v, rq->arena, rq);
    if (r < 0)
        return r;
    r = vault_internal_run(rq, dispatch, &active);
    if (r >= 0 && active && commits_async(rq)) {
        rq->commit = (struct commit_state){true, r, write_priority_set(WRITE_DATA)};
        return REQ_ELSEWHERE;
    }
    return vault_internal_end(rq, rq->moves ? REQ_ELSEWHERE : r);
}

static void forget_attempt(struct request *rq)
{
    memo_release(rq->vault->memo, &rq->held);
    rq->resp = (struct response){0};
    rq->route = NULL;
    rq->values = NULL;
    rq->token = NULL;
    rq->acl = NULL;
    rq->verdict = NULL;
    rq->mount = NULL;
    rq->is_root = false;
    rq->then = NULL;
    rq->seal_after = false;
    if (rq->op == OP_CREATE)
        rq->op = OP_UPDATE;
}

static void settle_uses(struct request *rq, int r)
{
    if (r >= 0 || !spends(rq))
        return;
    write_priority_set(WRITE_LOGIN);
    (void)vault_internal(rq->vault, spend, &rq->token_id);
}

static void settle_status(struct request *rq, int r)
{
    struct response *a = &rq->resp;

    if (r < 0)
        failure_answer(rq, r);
    else if (r == REQ_NOTHING && rq->op & (OP_READ | OP_LIST))
        a->status = 404;
    else if (!a->status)
        a->status = answers_something(a) ? 200 : 204;
}

static void tell_response(struct request *rq)
{
    if (!rq->audited)
        return;
    METRIC_TIMED(TIME_AUDIT_RESPONSE);
    bool failed = rq->resp.errors;
    if (audit_response(rq->vault->audit, rq, slice_str(failed ? first_error(rq) : "")) == 0)
        return;
    metric_add(COUNT_AUDIT_RESPONSE_FAILURE);
    /* Without these shares nobody could unseal again. The devices have the request. */
    if (!failed && seal_response_has_new_shares(rq))
        return;
    rq->resp = (struct response){0};
    failure_answer(rq, REQ_UNAUDITED);
}

/* Of many writers of one key, each commit lets one win, so some would use up all their attempts.
 * Long work and calls to a service take no turn, because they would hold up the others. */
static int attempt_in_turn(struct request *rq, bool active, unsigned conflicts)
{
    static pthread_mutex_t turns[] = {[0 ... TURNS - 1] = PTHREAD_MUTEX_INITIALIZER};

    if (conflicts < RACES_MAX || !rq->job || rq->job->lane != POOL_QUICK || rq->outside.at)
        return attempt(rq, active);
    pthread_mutex_t *turn = &turns[store_hash(rq->vault->store, rq->path) % TURNS];
    place_wait(rq->vault, true);
    pthread_mutex_lock(turn);
    place_wait(rq->vault, false);
    const int r = attempt(rq, active);
    pthread_mutex_unlock(turn);
    return r;
}

/* The attempt that tells the audit devices leaves things that later ones use: the caller's identity
 * policies, the token inside a wrapping JWT. The memory of each one after it goes with it. */
static int try_all(struct request *rq, bool active)
{
    struct arena mark = *rq->arena;
    bool marked = rq->audited && !rq->commit.pending;
    int r = rq->commit.pending ? end_async_commit(rq) : attempt(rq, active);

    for (unsigned conflicts = 1; r == -EAGAIN && conflicts < ATTEMPTS_MAX; conflicts++) {
        forget_attempt(rq);
        rq->contended = true;
        if (!active) /* Its conflict was with a batch that is not here yet. */
            standby_catch_up(rq->vault);
        if (marked)
            arena_rewind(rq->arena, &mark);
        mark = *rq->arena;
        marked = rq->audited;
        r = attempt_in_turn(rq, active, conflicts);
    }
    return r;
}

/* As "route.read.secret-". Paths that Prometheus could not tell apart share a name. */
static void time_route(const struct request *rq, uint64_t began_ns)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);
    char name[SERIES_KEY_MAX];
    char *at = stpcpy(stpcpy(stpcpy(name, "route."), vault_op_name(rq->op)), ".");

    for (size_t i = 0; i < rq->mount->path.n && at < name + sizeof name - 1; i++)
        *at++ = (char)(isalnum(rq->mount->path.p[i]) ? rq->mount->path.p[i] : '-');
    *at = 0;
    series_observe(&metric_mount_timers, SERIES(name), now_ns - began_ns, now_ns);
}

/* Whether it has come to its answer. */
static bool handle(struct request *rq, bool active)
{
    struct metric_timer timer = {TIME_HANDLE_REQUEST, rq->began_ns};
    int r = try_all(rq, active);

    if (r == REQ_ELSEWHERE) {
        if (!rq->commit.pending)
            forget_attempt(rq);
        return false;
    }
    /* Sealing is the last resort on a full storage, even if the token's use cannot be counted. */
    if (r == -ENOSPC && rq->seal_after)
        r = 0;
    if (r == STORE_UNCONFIRMED && seal_warn_of_unconfirmed_rekey(rq))
        r = 0;
    if (r == -ENOMEM && active)
        mounts_recover(rq);
    settle_uses(rq, r);
    if (r >= 0 && rq->then)
        r = rq->then(rq);
    settle_status(rq, r);
    if (rq->mount && rq->route && rq->audited && rq->resp.status != 403)
        time_route(rq, timer.began_ns);
    tell_response(rq);
    if (rq->seal_after && r >= 0)
        vault_seal(rq->vault);
    /* Upstream's word for whatever needs no token. */
    if (rq->route && rq->route->anon && rq->mount)
        timer.what = TIME_HANDLE_LOGIN;
    metric_timer_end(&timer);
    return true;
}

/* Returns 1 if the route needs a token and the request has a valid one, 0, or a store's error. */
static int has_valid_token(struct request *rq)
{
    if (recovery_mode_is_on(rq->vault))
        return recovery_mode_has_token(rq);
    if (vault_sealed(rq->vault))
        return 0;
    int r = vault_internal_begin(rq->vault, rq->arena, rq);
    if (r < 0)
        return r;
    r = request_find_mount(rq);
    if (r == 0)
        r = is_anon(rq) ? REQ_FAILED : authenticate(rq);
    vault_internal_end(rq, -ECANCELED);
    forget_attempt(rq);
    if (r == REQ_FAILED)
        return 0;
    return r < 0 ? r : 1;
}

/* A large body is parsed only for a valid token. Otherwise the request goes on without its data,
 * and is refused for its values, for its token, or at the latest by route_run. */
static int read_body(struct request *rq)
{
    int r = parse_body(rq, false);

    if (r == 0 && rq->body_unparsed)
        r = has_valid_token(rq);
    if (r == 1)
        r = parse_body(rq, true);
    return r == 0 && rq->nvalues > LONG_BODY_VALUES ? place_long(rq) : r;
}

/* Returns whether this node serves the request as the active one. */
static bool enter(struct vault *v, struct request *rq)
{
    rq->vault = v;
    if (rq->counted || !rq->now_ns) /* what it has waited for its place is no part of its time */
        rq->now_ns = clock_wall_ns(v->clock);
    rq->began_ns = clock_mono_ns(&clock_system);
    if (!rq->id[0])
        ident_uuid(rq->id);
    inflight_enter(rq);
    rq->counted = true;
    bool active = standby_admit(rq);
    if (!active && rq->standby.current)
        rq->standby.current = standby_follow_settings(v);
    return active;
}

bool vault_handle(struct vault *v, struct request *rq)
{
    bool again = rq->counted, done = true;
    const bool active = rq->commit.pending || enter(v, rq);

    /* Only the active node knows the current quotas. */
    int r = again || !active ? 0 : quotas_check(rq, &rq->quota);
    if (r == 0 && !rq->commit.pending)
        r = read_body(rq);
    if (r == 0)
        done = handle(rq, active);
    else if (r == REQ_ELSEWHERE)
        done = false;
    else
        failure_answer(rq, r);
    if (rq->commit.pending)
        return false;
    if (active)
        cluster_leave(v->cluster);
    if (rq->standby.next != STANDBY_RESPOND) { /* If it comes back, it is as a new request. */
        rq->counted = rq->contended = false;
        rq->now_ns = 0;
    }
    if (done)
        quotas_add_headers(rq, &rq->quota);
    write_priority_set(WRITE_DATA);
    outside_leave(rq);
    inflight_leave(rq);
    return done;
}
