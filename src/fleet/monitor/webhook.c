#include "fleet/monitor/webhook.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/version.h"
#include "fleet/config/store.h"
#include "fleet/monitor/alert.h"
#include "fleet/status/status_look.h"
#include "http-client/http.h"
#include "wire/http/http_url.h"

/* The record is in memory, so a full disk neither stops nor repeats a message. The copy on the disk
 * has only the last delivery, for the time after a reboot. */
#define RECORD_FILE    RUN_DIR "/webhook.json"
#define DELIVERED_FILE STATE_DIR "/webhook.json"

/* Other servers stop relying on a record of this age. The time allows for the agent's longest pause
 * between checks. */
#define STALE_S (WEBHOOK_RUN_MAX_S + 120)
/* The timeout for asking another server, which is short because an agent responds from its event
 * loop. */
#define PEER_TIMEOUT_MS 3000
#define POST_TIMEOUT_MS 10000 /* Chat servers respond within a second or two. */

int webhook_check(const char *value, struct err *e)
{
    if (http_url_parse(value, &(struct http_url){0}) == 0)
        return 0;
    return err_say(e, ERR_USAGE,
                   "expected a URL such as https://HOST/PATH, without a user, a space or a '#'");
}

static int64_t monotonic_s(void)
{
    return 1 + (int64_t)(clock_mono_ns(&clock_system) / NS_PER_S);
}

/* An unreadable record counts as empty, which costs at most one repeated message. */
static struct alert load(struct arena *a, const char *path)
{
    cleanup_buf struct buf text = {.max = REQUEST_MAX};
    struct json *obj = NULL;
    const int r =
        file_read(AT_FDCWD, path, &text) ?: json_parse_object(a, buf_slice(&text), &obj, NULL);

    return alert_read(a, r == 0 ? obj : NULL);
}

static int write_record(struct fleet *f, const char *path, const struct alert *alert, struct err *e)
{
    const struct slice text = json_text(&f->a, alert_json(&f->a, alert));

    return fleet_write_file(f, path, text_copy(&f->a, text), 0600, NULL, e);
}

static int save(struct fleet *f, struct alert *own, struct err *e)
{
    const struct alert delivered = {own->hook, own->serial, own->health, own->problems,
                                    .error = ""};

    own->checked_s = monotonic_s();
    const int r = write_record(f, RECORD_FILE, own, e);
    (void)write_record(f, DELIVERED_FILE, &delivered, &(struct err){0});
    return r;
}

int webhook_forget(struct err *e)
{
    return fleet_remove_file(RECORD_FILE, e) ?: fleet_remove_file(DELIVERED_FILE, e);
}

static bool is_stale(const struct alert *own)
{
    return *own->hook && monotonic_s() - own->checked_s > STALE_S;
}

struct json *webhook_record(struct arena *a)
{
    const struct alert own = load(a, RECORD_FILE);

    return is_stale(&own) ? json_obj(a) : alert_json(a, &own);
}

const char *webhook_problem(struct fleet *f)
{
    const struct alert own = load(&f->a, RECORD_FILE);
    struct err e = {0};
    const char *url;

    if (config_current_secret(f, WEBHOOK_SETTING, &url, &e) < 0)
        return text_fmt(&f->a, "%s", e.msg);
    return is_stale(&own) ? "the agent's checks for it do not finish" : own.error;
}

/* Whether this server is the one to send. It is not if another server does not know it, because it
 * has then just joined, or was removed. */
static bool has_turn(struct fleet *f, struct alert *own)
{
    size_t n = 0;
    const struct report *all =
        report_gather_path(f, ROLE_SERVER, "/v1/webhook", PEER_TIMEOUT_MS, &n);
    bool turn = true;

    for (const struct report *r = all; r < all + n; r++) {
        const struct alert other = alert_read(&f->a, r->json);
        const bool precedes = !r->machine->removing && strcmp(r->machine->name, f->self.name) < 0;
        if (alert_follow(own, &other, precedes) || r->code == ERR_USER_NOT_FOUND)
            turn = false;
    }
    return turn;
}

/* The receiver's response is discarded, because it may quote the secret URL. */
static int discard(struct http_transfer *t, struct slice piece, struct err *e)
{
    return 0;
}

static int post(const char *url, struct slice body, struct err *e)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    const struct http_session_conf conf = {.user_agent = user_agent_stead};
    const struct http_transfer_conf request = {
        "POST", url, headers, body, .timeout_ms = POST_TIMEOUT_MS, .on_body = discard};
    cleanup_http_session struct http_session *session = NULL;
    int r = webhook_check(url, e) ?: http_session_new(&conf, &session, e);

    if (r < 0)
        return r;
    struct http_transfer *t = http_transfer_new(session, &request);
    r = http_transfer_run(t, e);
    const unsigned status = http_transfer_result(t)->status;
    http_transfer_free(t);
    if (status / 100 == 2)
        return 0;
    return r ?: err_say(e, ERR_UNAVAILABLE, "the receiver responds with %u", status);
}

static void send_if_due(struct fleet *f, struct alert *own, const char *url)
{
    const int64_t serial = own->serial;
    struct json *status = NULL;
    struct err e = {0};

    (void)status_look(f, REPORT_PROBED, &status);
    /* The other servers are asked again, because one of them may have sent the message while the
     * status was gathered. */
    if (!alert_observe(&f->a, own, status, monotonic_s()) || !has_turn(f, own) ||
        own->serial != serial)
        return;
    const struct json *message = alert_message(&f->a, own, f->roster.settings.id, status);
    if (post(url, json_text(&f->a, message), &e) < 0) {
        alert_failed(own, status_clean(&f->a, slice_str(e.msg)), monotonic_s());
        log_warn("webhook", "a message was not delivered", LOG_STR("error", own->error));
    } else {
        alert_delivered(&f->a, own, status);
        log_info("webhook", "delivered a message", LOG_STR("health", own->health));
    }
}

int webhook_run(struct fleet *f, struct err *e)
{
    struct alert own = load(&f->a, RECORD_FILE);
    const char *url;
    int r = config_current_secret(f, WEBHOOK_SETTING, &url, e);

    if (r < 0 || !*url)
        return r;
    const char *hook = text_sha256(&f->a, text_join(&f->a, f->roster.settings.id, " ", url));
    if (strcmp(own.hook, hook) != 0) {
        own = load(&f->a, DELIVERED_FILE);
        if (strcmp(own.hook, hook) != 0)
            own = alert_read(&f->a, text_object(&f->a, "hook", hook, NULL));
        /* Once this record is saved, the servers later in the order leave the first message to this
         * one. */
        r = save(f, &own, e);
    }
    if (r == 0 && has_turn(f, &own))
        send_if_due(f, &own, url);
    return r ?: save(f, &own, e);
}
