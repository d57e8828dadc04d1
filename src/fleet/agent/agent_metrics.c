/*
 * The agent's pages for Prometheus: its own, and those of its machine's services.
 *
 * A scraper shows a current certificate from the fleet's CA with SCRAPER_NAME, which only the
 * operator can have vault issue. Each page has a thread, so a service that hangs delays no other.
 */
#include "fleet/agent/agent_internal.h"

#include <openssl/x509v3.h>

#include "base/clock.h"
#include "base/metrics.h"
#include "base/version.h"
#include "fleet/config/overlay.h"
#include "fleet/core/identity.h"
#include "fleet/core/verdict.h"
#include "fleet/pki/cert.h"
#include "fleet/status/report.h"
#include "fleet/trust/trust.h"
#include "fleet/update/rollout.h"
#include "fleet/client/cert_cache.h"

#define SCRAPER_NAME "stead-metrics"
/* The limit on scrapes that wait for one page, which is enough for a few scrapers. */
#define SCRAPES_MAX 16
#define PREFIX      "stead_fleet_"
/* The readiness metric is cached for this long. So however often 1,000 workers are scraped, they
 * cost etcd and vault 17 requests a second each. */
#define READY_KEPT_NS (60 * NS_PER_S)

struct scrape {
    struct pool_job work;
    struct http_exchange *exchange; /* NULL once the client has gone. */
    struct agent_counts counts;
    const struct scrape_page *of;
    bool round_failing, unattested;
    struct buf page;
    const char *last_name; /* of the page's metrics */
    struct err error;
    int result;
};

static bool is_scraper(const struct agent *agent, struct slice der)
{
    cleanup_x509 X509 *cert = der.n ? x509_read_der(der) : NULL;
    cleanup_fleet struct fleet scratch;

    fleet_init(&scratch);
    if (!cert || !slice_eq_str(x509_common_name(&scratch.a, cert), SCRAPER_NAME))
        return false;
    cleanup_x509_chain STACK_OF(X509) *cas =
        x509_read_chain_pem(slice_str(agent -> view.roster.settings.ca));
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    bool good = cas && ctx && X509_STORE_CTX_init(ctx, NULL, cert, NULL) &&
                X509_STORE_CTX_set_purpose(ctx, X509_PURPOSE_SSL_CLIENT);
    if (good) {
        X509_STORE_CTX_set0_trusted_stack(ctx, cas);
        good = X509_verify_cert(ctx) == 1;
    }
    X509_STORE_CTX_free(ctx);
    return good;
}

static void put_row(struct scrape *s, const struct metric *row)
{
    const bool first = !s->last_name || strcmp(s->last_name, row->name) != 0;

    s->last_name = row->name;
    if (metrics_render_more(row, first, &s->page) < 0)
        s->result = err_say(&s->error, ERR_LIMIT, "the page is too large");
}

static void put_gauge(struct scrape *s, const char *name, const char *help, int64_t value)
{
    put_row(s, &(struct metric){name, help, METRIC_GAUGE, METRIC_I64(&value)});
}

static void put_counts(struct scrape *s, const struct fleet *f)
{
    static const char refused[] = "Requests that the agent has refused.";
    static const char judged[] = "Attestations that this server has judged.";
    const struct trust_counts verdicts = trust_counts();
    const struct agent_counts *c = &s->counts;
    /* clang-format off */
    const struct metric rows[] = {
        {PREFIX "info", "The agent's release.", METRIC_GAUGE, METRIC_ONE, METRIC_LABELS({"version", stead_version})},
        {PREFIX "rounds_total", "Rounds of periodic work.", METRIC_COUNTER, METRIC_U64(&c->rounds)},
        {PREFIX "rounds_failed_total", "Rounds that have failed.", METRIC_COUNTER, METRIC_U64(&c->rounds_failed)},
        {PREFIX "round_failing", "Whether the last round has failed.", METRIC_GAUGE, METRIC_BOOL(&s->round_failing)},
        {PREFIX "requests_refused_total", refused, METRIC_COUNTER, METRIC_U64(&c->denied), METRIC_LABELS({"reason", "denied"})},
        {PREFIX "requests_refused_total", refused, METRIC_COUNTER, METRIC_U64(&c->busy), METRIC_LABELS({"reason", "busy"})},
        {PREFIX "requests_refused_total", refused, METRIC_COUNTER, METRIC_U64(&c->invalid), METRIC_LABELS({"reason", "invalid"})},
        {PREFIX "attestations_total", judged, METRIC_COUNTER, METRIC_U64(&verdicts.passed), METRIC_LABELS({"result", "passed"})},
        {PREFIX "attestations_total", judged, METRIC_COUNTER, METRIC_U64(&verdicts.refused), METRIC_LABELS({"result", "refused"})},
        {PREFIX "unattested", "Whether this machine lacks an attestation that the fleet requires.", METRIC_GAUGE, METRIC_BOOL(&s->unattested)},
        {PREFIX "certificate_ttl_seconds", "The fleet's lifetime of certificates.", METRIC_GAUGE, METRIC_I64(&f->roster.settings.cert_ttl_s)},
    };
    /* clang-format on */

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        put_row(s, &rows[i]);
}

static void put_certificates(struct scrape *s, struct fleet *f)
{
    cleanup_x509 X509 *ca = cert_cache_parse(slice_str(f->roster.settings.ca));

    for (const struct identity *id = identities; id->name; id++) {
        cleanup_x509 X509 *cert = NULL;
        if (!identity_applies(id, &f->roster.settings, &f->self))
            continue;
        const int64_t end_s = cert_cache_read_identity(identity_file(&f->a, id), &cert) < 0
                                  ? 0
                                  : x509_time_s(X509_get0_notAfter(cert));
        put_row(s, &(struct metric){PREFIX "certificate_expiry_timestamp_seconds",
                                    "When the certificate expires, or 0 if it cannot be read.",
                                    METRIC_GAUGE, METRIC_I64(&end_s),
                                    METRIC_LABELS({"identity", id->name})});
    }
    put_gauge(s, PREFIX "ca_expiry_timestamp_seconds", "When the certificate authority expires.",
              ca ? x509_time_s(X509_get0_notAfter(ca)) : 0);
}

static void put_ready(struct scrape *s, struct fleet *f)
{
    /* The cached result needs no lock, because only this page's one thread uses it. */
    static uint64_t kept_until_ns;
    static bool ready;

    if (clock_mono_ns(&clock_system) >= kept_until_ns) {
        ready = report_check(report_make(f, REPORT_PLAIN), &(struct err){0}) == 0;
        kept_until_ns = clock_mono_ns(&clock_system) + READY_KEPT_NS;
    }
    put_gauge(s, PREFIX "ready",
              "Whether this machine's services work, checked at most once a minute.",
              ready && !s->unattested);
}

static void put_backup(struct scrape *s, struct fleet *f)
{
    const struct backup_record backup =
        report_read_backup(&f->a, report_last_backup(f), fleet_now_s());

    put_gauge(s, PREFIX "backup_failed", "Whether this server's last backup has failed.",
              backup.failed_s != 0);
    if (!backup.time_s)
        return;
    put_gauge(s, PREFIX "backup_timestamp_seconds", "When the last verified backup was made.",
              backup.time_s);
    put_gauge(s, PREFIX "backup_size_bytes", "The size of that backup.", backup.size);
}

static void put_verdicts(struct scrape *s, const struct fleet *f)
{
    const struct tally tally = verdict_tally(&f->roster);

    put_gauge(s, PREFIX "machines_unattested", "Machines that fail the servers' challenges.",
              (int64_t)tally.failing);
    put_gauge(s, PREFIX "machines_suspended", "Machines whose logins are suspended.",
              (int64_t)tally.suspended);
}

static void put_update(struct scrape *s, struct fleet *f)
{
    const struct machine *own = roster_find_key(&f->roster, f->self.key);
    const struct update_progress p = update_progress_of(&f->a, own ?: &f->self);
    struct rollout rollout;

    if (p.phase != UPDATE_UNSUPPORTED)
        put_row(s,
                &(struct metric){
                    PREFIX "os_info",
                    "The release that this machine runs, and the phase of its update.",
                    METRIC_GAUGE, METRIC_ONE,
                    METRIC_LABELS({"release", p.release}, {"phase", update_phase_names[p.phase]})});
    put_gauge(s, PREFIX "rollout_failed", "Whether the fleet's roll-out has stopped by itself.",
              rollout_read(&f->a, &f->roster.settings, &rollout, &(struct err){0}) < 0 ||
                  *rollout.reason);
}

static void put_hiding_files(struct scrape *s, struct fleet *f)
{
    const struct json *hiding = overlay_report(f);

    if (hiding)
        put_gauge(s, PREFIX "hiding_files",
                  "Unexplained files that hide those of the release, plus one if the search was "
                  "cut short.",
                  json_get_i64(hiding, "count", 0) + !json_get_bool(hiding, "complete", false));
}

static enum pool_next run(struct pool_job *work)
{
    struct scrape *s = container_of(work, struct scrape, work);
    cleanup_fleet struct fleet f;

    fleet_init(&f);
    s->result = fleet_load_member(&f, ROLE_WORKER, &s->error);
    if (s->result < 0)
        return POOL_DONE;
    if (s->of->fetch) {
        s->result = s->of->fetch(&f, s->of->source, &s->page, &s->error);
        return POOL_DONE;
    }
    const int64_t pods = report_count_pods(&f);
    put_counts(s, &f);
    put_certificates(s, &f);
    put_update(s, &f);
    put_hiding_files(s, &f);
    put_ready(s, &f);
    if (pods >= 0)
        put_gauge(s, PREFIX "pods", "Pods that run on this machine.", pods);
    if (f.self.role == ROLE_SERVER) {
        put_backup(s, &f);
        put_verdicts(s, &f);
    }
    return POOL_DONE;
}

static void done(struct pool_job *work)
{
    cleanup_free struct scrape *s = container_of(work, struct scrape, work);
    cleanup_buf struct buf page = s->page;

    if (s->exchange && s->result < 0)
        http_reply(s->exchange, 503, "text/plain", slice_str(s->error.msg));
    else if (s->exchange)
        http_reply(s->exchange, 200, METRICS_CONTENT_TYPE, buf_slice(&page));
}

static void on_abort(struct http_exchange *x)
{
    ((struct scrape *)x->user)->exchange = NULL;
}

bool agent_serve_metrics(struct agent *agent, struct http_exchange *x)
{
    const struct scrape_page *page =
        scrape_find(&agent->view.roster.settings, &agent->view.self, x->req->path);
    struct err e = {0};

    if (!slice_eq_str(x->req->method, "GET") || !page)
        return false;
    struct pool **queue = &agent->scrapes[page - scrape_pages];
    if (!is_scraper(agent, x->peer->cert_der)) {
        agent->counts.denied++;
        http_reply(x, 403, "text/plain",
                   SLICE_LIT("this needs a certificate of the fleet for " SCRAPER_NAME "\n"));
    } else if (!*queue && pool_start(&agent->loop, 1, queue, &e) < 0) {
        http_reply(x, 503, "text/plain", slice_str(e.msg));
    } else if (pool_length(*queue) >= SCRAPES_MAX) {
        agent->counts.busy++;
        http_reply(x, 429, "text/plain", SLICE_LIT("too many requests are waiting\n"));
    } else {
        struct scrape *s = xmalloc(sizeof *s);
        *s = (struct scrape){{run, done},
                             x,
                             agent->counts,
                             page,
                             agent->problem.code != 0,
                             *agent_unattested(agent) != 0,
                             {.max = SCRAPE_PAGE_MAX}};
        x->user = s;
        x->on_abort = on_abort;
        pool_add(*queue, &s->work);
    }
    return true;
}
