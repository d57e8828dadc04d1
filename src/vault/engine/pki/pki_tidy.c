#include "vault/engine/pki/pki_tidy.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/util.h"
#include "vault/core/field.h"
#include "vault/engine/pki/acme/acme.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_revoke.h"

#define STATE_KEY "tidy/state"

/* Fields of tidy and of config/auto-tidy. */
#define TIDY_FIELDS                                                                                \
    {"tidy_cert_store", F_BOOL, NULL, "Expired certificates"},                                     \
        {"tidy_revoked_certs", F_BOOL, NULL, "Expired certificates that were revoked"},            \
        {"tidy_revocation_list", F_BOOL, NULL, "The same by its old name",                         \
         .newer = "tidy_revoked_certs"},                                                           \
        {"tidy_revoked_cert_issuer_associations", F_BOOL, NULL,                                    \
         "Revocations whose issuer was deleted and is here again"},                                \
        {"tidy_expired_issuers", F_BOOL, NULL, "Expired issuers but the default"},                 \
        {"tidy_move_legacy_ca_bundle", F_BOOL, NULL, "Nothing to do"},                             \
        {"tidy_revocation_queue", F_BOOL, NULL, "Nothing to do: one cluster"},                     \
        {"tidy_cross_cluster_revoked_certs", F_BOOL, NULL, "Nothing to do: one cluster"},          \
        {"tidy_acme", F_BOOL, NULL, "Expired ACME orders, and accounts without orders"},           \
        {"tidy_cert_metadata", F_BOOL, NULL, "Nothing to do"},                                     \
        {"tidy_cmpv2_nonce_store", F_BOOL, NULL, "Nothing to do"},                                 \
        {"acme_account_safety_buffer", F_SECONDS, "2592000", "Until such an account is revoked"},  \
        {"revocation_queue_safety_buffer", F_SECONDS, "172800", "Accepted and of no meaning"},     \
        {"safety_buffer", F_SECONDS, "259200", "How long past the end, 72h"},                      \
        {"issuer_safety_buffer", F_SECONDS, "31536000", "The same of issuers, a year"},            \
        {"pause_duration", F_STR, "0s", "Accepted and of no meaning: steps pause by themselves"}

static const struct field tidy_fields[] = {TIDY_FIELDS, {0}};
static const struct field auto_fields[] = {
    {"enabled", F_BOOL, NULL, "Whether to tidy without being asked"},
    {"interval_duration", F_SECONDS, "43200", "How long between, 12h"},
    {"min_startup_backoff_duration", F_SECONDS, "300", "Accepted and of no meaning"},
    {"max_startup_backoff_duration", F_SECONDS, "900", "Accepted and of no meaning"},
    {"maintain_stored_certificate_counts", F_BOOL, NULL, "Accepted and of no meaning"},
    {"publish_stored_certificate_count_metrics", F_BOOL, NULL, "Accepted and of no meaning"},
    TIDY_FIELDS,
    {0},
};

static int64_t now_s(const struct request *rq)
{
    return (int64_t)(rq->now_ns / NS_PER_S);
}

static int state_get(struct request *rq, struct json **ret)
{
    int r = view_get_json(&rq->view, SLICE_LIT(STATE_KEY), ret);

    if (r == -ENOENT) {
        *ret = json_obj(rq->arena);
        json_set_cstr(*ret, "state", json_cstr(rq->arena, "Inactive"));
        r = 0;
    }
    return r;
}

static bool running(const struct json *s)
{
    return slice_eq_str(json_get_str(s, "state"), "Running");
}

/* One step: keys that may go, and where the next begins. */
struct step {
    struct request *rq;
    int64_t before_s; /* what ended before goes */
    int64_t (*end_of)(struct step *st, struct slice value);
    struct json *gone;
    struct slice last;
    size_t seen;
};

static int64_t cert_end(struct step *st, struct slice der)
{
    cleanup_x509 X509 *cert = x509_read_der(der);

    return cert ? x509_time_s(X509_get0_notAfter(cert)) : INT64_MAX;
}

static int64_t revoked_end(struct step *st, struct slice text)
{
    struct json *o;

    if (json_parse_object(st->rq->arena, text, &o, NULL) < 0)
        return INT64_MAX;
    return json_get_i64(o, "not_after", INT64_MAX);
}

static int look(void *ctx, struct slice key, struct slice value)
{
    struct step *st = ctx;
    struct slice kept = slice_of(arena_dup(st->rq->arena, key.p, key.n), key.n);

    if (!kept.p)
        return -ENOMEM;
    st->seen++;
    st->last = kept;
    if (st->end_of(st, value) < st->before_s)
        json_add(st->gone, json_str(st->rq->arena, kept));
    return 0;
}

struct phase {
    const char *option, *old_option, *dir, *count;
    int64_t (*end_of)(struct step *st, struct slice value);
    int (*step)(struct request *rq, struct json *s, bool *ret_done); /* It replaces phase_step. */
};
static const struct phase phases[] = {
    {"tidy_cert_store", NULL, "certs/", "cert_store_deleted_count", cert_end},
    {"tidy_revoked_certs", "tidy_revocation_list", "revoked/", "revoked_cert_deleted_count",
     revoked_end},
    {"tidy_acme", .step = acme_tidy_orders},
    {"tidy_acme", .step = acme_tidy_accounts},
};

static bool wanted(const struct json *s, const struct phase *p)
{
    return json_get_bool(s, p->option, false) ||
           (p->old_option && json_get_bool(s, p->old_option, false));
}

static int delete_all(struct request *rq, const struct json *keys)
{
    json_each (it, keys) {
        int r = view_delete(&rq->view, it->text);

        if (r < 0)
            return r;
    }
    return 0;
}

/* Goes on in one phase; true in *ret_done when it is through. */
static int phase_step(struct request *rq, struct json *s, const struct phase *p, size_t limit,
                      bool *ret_done)
{
    struct step st = {.rq = rq,
                      .before_s = now_s(rq) - json_get_i64(s, "safety_buffer", 0),
                      .end_of = p->end_of,
                      .gone = json_arr(rq->arena)};
    int r = view_scan(&rq->view, slice_str(p->dir), json_get_str(s, "after"), limit, look, &st);

    if (r == 0)
        r = delete_all(rq, st.gone);
    if (r < 0)
        return r;
    *ret_done = st.seen < limit;
    json_set_cstr(s, "after", json_str(rq->arena, *ret_done ? slice_str("") : st.last));
    json_set_cstr(s, p->count,
                  json_i64(rq->arena, json_get_i64(s, p->count, 0) + (int64_t)st.gone->n));
    return 0;
}

static int tidy_issuers(struct request *rq, const struct json *s)
{
    /* A stored buffer may be negative, which would reach issuers that are still valid. */
    int64_t before = now_s(rq) - MAX(json_get_i64(s, "issuer_safety_buffer", 0), (int64_t)0);
    struct slice def = SLICE_EMPTY;
    const struct pki_issuer **all;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    if (r == 0)
        r = pki_default_issuer(&rq->view, &def);
    if (r == -ENOENT)
        r = 0;
    for (size_t i = 0; r == 0 && i < n; i++)
        if (all[i]->not_after_s < before && !slice_eq(all[i]->id, def))
            r = pki_issuer_remove(&rq->view, all[i]);
    return r < 0 ? r : pki_chains_rebuild(rq);
}

static int finish(struct request *rq, struct json *s)
{
    int r = 0;

    if (json_get_bool(s, "tidy_expired_issuers", false))
        r = tidy_issuers(rq, s);
    json_set_cstr(s, "state", json_cstr(rq->arena, "Finished"));
    json_set_cstr(s, "finished_ns", json_i64(rq->arena, (int64_t)rq->now_ns));
    /* Revocations that are gone leave the CRLs, and those of deleted issuers may join others. */
    if (r == 0 && (json_get_i64(s, "revoked_cert_deleted_count", 0) > 0 ||
                   json_get_bool(s, "tidy_expired_issuers", false) ||
                   json_get_bool(s, "tidy_revoked_cert_issuer_associations", false)))
        r = pki_issuers_changed(rq);
    return r;
}

static int run(struct request *rq, struct json *s, size_t limit)
{
    int64_t phase = json_get_i64(s, "phase", 0);
    bool done = true;
    int r = 0;

    while (r == 0 && done && phase < (int64_t)ARRAY_LEN(phases)) {
        const struct phase *p = &phases[phase];

        if (wanted(s, p))
            r = p->step ? p->step(rq, s, &done) : phase_step(rq, s, p, limit, &done);
        phase += done;
    }
    json_set_cstr(s, "phase", json_i64(rq->arena, phase));
    if (r == 0 && done)
        r = finish(rq, s);
    return r < 0 ? r : view_put_json(&rq->view, SLICE_LIT(STATE_KEY), s);
}

/* A new state with the options of from. */
static struct json *begin(struct request *rq, const struct json *from)
{
    struct json *s = json_obj(rq->arena);

    for (const struct field *f = tidy_fields; f->name; f++) {
        const struct json *v = json_get(from, f->name);

        if (v)
            json_set_cstr(s, f->name, json_clone(rq->arena, v));
    }
    json_set_cstr(s, "state", json_cstr(rq->arena, "Running"));
    json_set_cstr(s, "started_ns", json_i64(rq->arena, (int64_t)rq->now_ns));
    return s;
}

/* Checks the request's durations, and puts pause_duration into options as Go writes it. */
static int check_durations(struct request *rq, struct json *options)
{
    struct slice pause = req_str(rq, "pause_duration");
    char text[DURATION_CHARS];
    uint64_t pause_ns = 0;
    int64_t pause_s;

    for (const struct field *f = rq->route->fields; f->name; f++)
        if (f->type == F_SECONDS && req_seconds(rq, f->name) < 1)
            return req_fail(rq, 400, "%s must be greater than zero", f->name);
    if (pause.n && duration_parse(req_cstr(rq, "pause_duration"), &pause_ns) < 0) {
        if (field_seconds(pause, &pause_s) < 0 || pause_s < 0)
            return req_fail(rq, 400, "pause_duration must be a duration such as 100ms");
        pause_ns = (uint64_t)pause_s * NS_PER_S;
    }
    if (req_given(rq, "pause_duration"))
        json_set_cstr(options, "pause_duration",
                      json_fmt(rq->arena, "%s", duration_format(pause_ns, text)));
    return 0;
}

static int tidy(struct request *rq)
{
    struct json *options = json_obj(rq->arena), *s;
    int r = state_get(rq, &s);

    if (r < 0)
        return r;
    if (running(s)) {
        req_warn(rq, "Tidy operation already in progress.");
        rq->resp.status = 202;
        return 0;
    }
    for (const struct field *f = tidy_fields; f->name; f++)
        json_set_cstr(options, f->name,
                      f->type == F_BOOL      ? json_bool(rq->arena, req_bool(rq, f->name))
                      : f->type == F_SECONDS ? json_i64(rq->arena, req_seconds(rq, f->name))
                                             : json_str(rq->arena, req_str(rq, f->name)));
    r = check_durations(rq, options);
    if (r < 0)
        return r;
    req_warn(rq, "Tidy operation successfully started. Any information from the operation will be "
                 "printed to Vault's server logs.");
    rq->resp.status = 202;
    return run(rq, begin(rq, options), PKI_TIDY_STEP);
}

static void out_time(struct request *rq, const char *name, const struct json *s, const char *key)
{
    int64_t ns = json_get_i64(s, key, 0);

    if (ns)
        out_str(rq, name, time_rfc3339(rq->arena, (uint64_t)ns));
    else
        out_null(rq, name);
}

static int status_of(struct request *rq, const struct json *s)
{
    static const char *const counts[] = {"cert_store_deleted_count",   "revoked_cert_deleted_count",
                                         "total_acme_account_count",   "acme_account_revoked_count",
                                         "acme_account_deleted_count", "acme_orders_deleted_count"};
    static const char *const zeros[] = {"missing_issuer_cert_count",
                                        "revocation_queue_deleted_count",
                                        "cross_revoked_cert_deleted_count"};

    for (const struct field *f = tidy_fields; f->name; f++) {
        const struct json *v = json_get(s, f->name);

        if (v)
            out_json(rq, f->name, v);
        else
            out_null(rq, f->name);
    }
    out_str(rq, "state", json_get_str(s, "state"));
    out_null(rq, "error");
    out_null(rq, "message");
    out_time(rq, "time_started", s, "started_ns");
    out_time(rq, "time_finished", s, "finished_ns");
    out_time(rq, "last_auto_tidy_finished", s, "auto_finished_ns");
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        out_i64(rq, counts[i], json_get_i64(s, counts[i], 0));
    for (size_t i = 0; i < ARRAY_LEN(zeros); i++)
        out_i64(rq, zeros[i], 0);
    return 0;
}

static int tidy_status(struct request *rq)
{
    struct json *s;
    int r = state_get(rq, &s);

    return r < 0 ? r : status_of(rq, s);
}

static int tidy_cancel(struct request *rq)
{
    struct json *s;
    int r = state_get(rq, &s);

    if (r < 0)
        return r;
    if (!running(s)) {
        req_warn(rq, "Tidy operation cannot be cancelled as none is currently running.");
        return status_of(rq, s);
    }
    json_set_cstr(s, "state", json_cstr(rq->arena, "Cancelled"));
    r = view_put_json(&rq->view, SLICE_LIT(STATE_KEY), s);
    return r < 0 ? r : status_of(rq, s);
}

static int auto_read(struct request *rq)
{
    return pki_config_answer(rq, "config/auto-tidy", auto_fields);
}

static int auto_write(struct request *rq)
{
    struct json *o;
    int r = pki_config_merge(rq, "config/auto-tidy", auto_fields, &o);

    if (r == 0)
        r = check_durations(rq, o);
    return r < 0 ? r : pki_config_put(rq, "config/auto-tidy", auto_fields, o);
}

int pki_tidy_tick(struct request *rq)
{
    const struct json *config;
    struct json *s, *options;
    int64_t interval_ns;
    int r = state_get(rq, &s);

    if (r < 0 || running(s))
        return r < 0 ? r : run(rq, s, PKI_TIDY_TICK);
    r = pki_config_get(&rq->view, "config/auto-tidy", &config);
    if (r < 0 || !json_get_bool(config, "enabled", false))
        return r;
    interval_ns = json_get_i64(config, "interval_duration", 43200) * (int64_t)NS_PER_S;
    if (json_get_i64(s, "finished_ns", 0) + interval_ns > (int64_t)rq->now_ns)
        return 0;
    options = json_clone(rq->arena, config);
    if (!json_get(options, "safety_buffer"))
        json_set_cstr(options, "safety_buffer", json_i64(rq->arena, 72 * 3600));
    if (!json_get(options, "issuer_safety_buffer"))
        json_set_cstr(options, "issuer_safety_buffer", json_i64(rq->arena, 365 * 24 * 3600));
    s = begin(rq, options);
    json_set_cstr(s, "auto_finished_ns", json_i64(rq->arena, (int64_t)rq->now_ns));
    return run(rq, s, PKI_TIDY_TICK);
}

const struct route pki_tidy_routes[] = {
    {"tidy", .write = tidy, .fields = tidy_fields, .help = "Takes out what has expired."},
    {"tidy-status", .read = tidy_status, .help = "How the last tidying went."},
    {"tidy-cancel", .write = tidy_cancel, .help = "Ends a tidying that runs."},
    {"config/auto-tidy", .read = auto_read, .write = auto_write, .fields = auto_fields,
     .help = "Tidying by itself."},
    {0},
};
