#include "felt/traffic.h"

#define FAIL(t, ...) (void)(*(t)->failure || snprintf((t)->failure, MESSAGE_CHARS, __VA_ARGS__))

static void copy(char *to, size_t room, struct slice from)
{
    snprintf(to, room, "%.*s", (int)MIN(from.n, room - 1), from.n ? (const char *)from.p : "");
}

void id_copy(char to[static ID_CHARS], struct slice from)
{
    copy(to, ID_CHARS, from);
}

static bool has(const struct json *object, const char *key, const char *value)
{
    return slice_eq_str(json_get_str(object, key), value);
}

static struct request *find(struct traffic *t, const struct json *params)
{
    const struct slice id = json_get_str(params, "requestId");

    for (size_t i = 0; i < t->n_pending; i++)
        if (slice_eq_str(id, t->pending[i].id))
            return &t->pending[i];
    return NULL;
}

static bool on_finished(struct traffic *t, const struct json *params)
{
    struct request *rq = find(t, params);

    if (rq)
        *rq = t->pending[--t->n_pending];
    return rq != NULL;
}

/* Streams never end, and nobody waits for the other types. A worker's script has no loader, and its
 * end is reported to another session. */
static bool is_awaited(const struct traffic *t, const struct json *params, struct slice url)
{
    static const char *const types[] = {"Document", "Stylesheet", "Script", "Image",
                                        "Font",     "XHR",        "Fetch"};

    for (char *const *text = t->ignored; text && *text; text++)
        if (memmem(url.p, url.n, *text, strlen(*text)))
            return false;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (has(params, "type", types[i]))
            return json_get_str(params, "loaderId").n > 0;
    return false;
}

static bool on_request(struct traffic *t, const struct json *params)
{
    const struct slice url = json_get_str(json_get(params, "request"), "url");
    const bool redirected = on_finished(t, params);
    struct request rq = {.is_page =
                             has(params, "type", "Document") && has(params, "frameId", t->frame)};
    char host[HOST_CHARS];

    if (!host_of_url(url, host))
        return redirected;
    if (!hosts_allow(t->hosts, host)) {
        snprintf(t->warning, sizeof t->warning, "%s was blocked; --allow-host admits it", host);
        if (rq.is_page)
            FAIL(t, "the page is at %s, which is blocked", host);
        return redirected;
    }
    t->requests++;
    if (!rq.is_page && !is_awaited(t, params, url))
        return redirected;
    if (t->n_pending == PENDING_MAX) {
        FAIL(t, "over %d requests are pending", PENDING_MAX);
        return true;
    }
    id_copy(rq.id, json_get_str(params, "requestId"));
    id_copy(rq.loader, json_get_str(params, "loaderId"));
    copy(rq.url, sizeof rq.url, url_without_secrets(url));
    t->pending = t->pending ?: xmalloc(PENDING_MAX * sizeof rq);
    t->pending[t->n_pending++] = rq;
    return true;
}

static bool on_response(struct traffic *t, const struct json *params)
{
    const int64_t status = json_get_i64(json_get(params, "response"), "status", 0);
    const struct request *rq = find(t, params);

    if (!rq)
        return false;
    if (status >= (rq->is_page ? 400 : 500))
        FAIL(t, "status %" PRId64 " from %s", status, rq->url);
    else if (status >= 400)
        snprintf(t->warning, sizeof t->warning, "status %" PRId64 " from %s", status, rq->url);
    /* A fetch() never finishes if the page does not read its body, but it may still fail. */
    if (has(params, "type", "Fetch"))
        t->bodies[t->n_bodies++ % BODIES_MAX] = *rq;
    return has(params, "type", "Fetch") || status >= 400 ? on_finished(t, params) : true;
}

static bool on_failed(struct traffic *t, const struct json *params)
{
    const struct request *rq = find(t, params);
    char why[MESSAGE_CHARS / 4];

    for (size_t i = 0; !rq && i < MIN(t->n_bodies, BODIES_MAX); i++)
        if (has(params, "requestId", t->bodies[i].id))
            rq = &t->bodies[i];
    copy(why, sizeof why,
         json_get(params, "corsErrorStatus") ? SLICE_LIT("a CORS error")
                                             : json_get_str(params, "errorText"));
    if (!rq || json_get_bool(params, "canceled", false))
        return on_finished(t, params);
    /* The page's own policy has nothing to do with the load. */
    if (!rq->is_page && (json_get(params, "blockedReason") || strstr(why, "ERR_BLOCKED")))
        snprintf(t->warning, sizeof t->warning, "the browser has blocked %s", rq->url);
    else
        FAIL(t, "%s from %s", why, rq->url);
    return on_finished(t, params);
}

/* The requests of the previous document end without an event. */
static bool on_navigated(struct traffic *t, const struct json *params)
{
    const struct json *frame = json_get(params, "frame");

    if (!has(frame, "id", t->frame))
        return false;
    t->navigations++;
    for (size_t i = t->n_pending; i-- > 0;)
        if (!has(frame, "loaderId", t->pending[i].loader))
            t->pending[i] = t->pending[--t->n_pending];
    return true;
}

static bool on_navigated_within(struct traffic *t, const struct json *params)
{
    t->navigations += has(params, "frameId", t->frame);
    return false;
}

static bool on_started(struct traffic *t, const struct json *params)
{
    t->loading |= has(params, "frameId", t->frame);
    return has(params, "frameId", t->frame);
}

static bool on_stopped(struct traffic *t, const struct json *params)
{
    t->loading &= !has(params, "frameId", t->frame);
    return has(params, "frameId", t->frame);
}

static bool on_window(struct traffic *t, const struct json *params)
{
    snprintf(t->warning, sizeof t->warning, "the page opens another tab, which is not measured");
    return false;
}

static bool on_crash(struct traffic *t, const struct json *params)
{
    FAIL(t, "the tab has crashed, perhaps for lack of memory on this machine");
    return true;
}

void traffic_observe(struct traffic *t, const struct json *event, uint64_t at_ns)
{
    /* Each handler returns whether the page has made progress. */
    static const struct {
        const char *method;
        bool (*handle)(struct traffic *t, const struct json *params);
    } handlers[] = {
        {"Network.requestWillBeSent", on_request},
        {"Network.responseReceived", on_response},
        {"Network.loadingFinished", on_finished},
        {"Network.loadingFailed", on_failed},
        {"Page.frameNavigated", on_navigated},
        {"Page.navigatedWithinDocument", on_navigated_within},
        {"Page.frameStartedLoading", on_started},
        {"Page.frameStoppedLoading", on_stopped},
        {"Page.windowOpen", on_window},
        {"Inspector.targetCrashed", on_crash},
    };

    *t->warning = 0;
    for (size_t i = 0; i < ARRAY_LEN(handlers); i++)
        if (has(event, "method", handlers[i].method) &&
            handlers[i].handle(t, json_get(event, "params")))
            t->changed_ns = at_ns;
}

void traffic_deinit(struct traffic *t)
{
    free(t->pending);
}
