#include "felt/tab.h"

#include <math.h>
#include <stdarg.h>

/* A page that begins no request for this long has finished. The timer runs in the page, so that a
 * busy renderer does not seem quiet. */
#define QUIET "__felt.pause(100)"

extern const char felt_page_js[];

char *json_source(const struct json *v)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;

    arena_init(&a, SIZE_MAX / 2);
    const struct slice text = json_text(&a, v);
    return xasprintf("%.*s", SLICE_ARG(text));
}

double json_number(const struct json *object, const char *key, double def)
{
    const struct json *v = json_get(object, key);
    cleanup_free char *text = v && v->text.n ? xasprintf("%.*s", SLICE_ARG(v->text)) : NULL;
    const double number = text ? strtod(text, NULL) : def;

    return isfinite(number) ? number : def;
}

/* Handles one message. Returns 1 if it is the response with that id. */
static int receive(struct tab *t, uint64_t deadline_ns, int64_t id, struct err *e)
{
    struct message *m = NULL;
    const int r = channel_receive(t->channel, deadline_ns, &m);

    if (r == ERR_LIMIT)
        return err_say(e, -EIO, "the page causes more events than can be handled");
    if (r != 0)
        return err_say(e, r,
                       r == -EPIPE ? "Chromium has ended" : "timeout: the page does not respond");
    if (json_get_i64(m->json, "id", -1) == id) {
        message_free(t->response);
        t->response = m;
        return 1;
    }
    if (slice_eq_str(json_get_str(m->json, "method"), "Page.javascriptDialogOpening"))
        channel_send(t->channel, "Page.handleJavaScriptDialog", "\"accept\":true");
    const bool had_failed = *t->traffic.failure;
    traffic_observe(&t->traffic, m->json, m->received_ns);
    message_free(m);
    if (*t->traffic.warning)
        t->warn(t, t->traffic.warning);
    return !had_failed && *t->traffic.failure ? err_say(e, -EIO, "%s", t->traffic.failure) : 0;
}

int tab_call(struct tab *t, struct err *e, const char *method, const char *fmt, ...)
{
    cleanup_free char *params = NULL;
    va_list ap;
    int r = 0;

    va_start(ap, fmt);
    if (vasprintf(&params, fmt, ap) < 0)
        abort();
    va_end(ap);
    t->result = NULL;
    for (const int64_t id = channel_send(t->channel, method, params); r == 0;)
        r = receive(t, t->deadline_ns, id, e);
    if (r < 0)
        return r;
    t->result = json_get(t->response->json, "result");
    const struct slice why = json_get_str(json_get(t->response->json, "error"), "message");
    return why.n ? err_say(e, ERR_UNAVAILABLE, "%s: %.*s", method, SLICE_ARG(why)) : 0;
}

int tab_evaluate(struct tab *t, const char *script, struct err *e)
{
    cleanup_free char *quoted = json_quote(script);
    const int r =
        tab_call(t, e, "Runtime.evaluate",
                 "\"expression\":%s,\"awaitPromise\":true,\"returnByValue\":true", quoted);
    const struct json *thrown = json_get(t->result, "exceptionDetails");
    const struct json *what = json_get(thrown, "exception");
    const struct slice why = json_get_str(what, json_get(what, "value") ? "value" : "description");

    t->result = json_get(json_get(t->result, "result"), "value");
    if (!thrown)
        return r;
    err_say(e, ERR_UNAVAILABLE, "%.*s",
            SLICE_ARG(why.n ? why : SLICE_LIT("the script has thrown")));
    e->msg[strcspn(e->msg, "\n")] = 0;
    return ERR_UNAVAILABLE;
}

int tab_open(struct tab *t, struct err *e)
{
    cleanup_free char *source = json_quote(felt_page_js);
    int r = tab_call(t, e, "Target.createBrowserContext", "\"disposeOnDetach\":true");

    id_copy(t->context, json_get_str(t->result, "browserContextId"));
    r = r
            ?: tab_call(t, e, "Browser.setDownloadBehavior",
                        "\"behavior\":\"deny\",\"browserContextId\":\"%s\"", t->context);
    r = r
            ?: tab_call(t, e, "Target.createTarget",
                        "\"url\":\"about:blank\",\"browserContextId\":\"%s\"", t->context);
    /* A page's main frame has the id of its target. */
    id_copy(t->traffic.frame, json_get_str(t->result, "targetId"));
    r = r
            ?: tab_call(t, e, "Target.attachToTarget", "\"targetId\":\"%s\",\"flatten\":true",
                        t->traffic.frame);
    channel_attach(t->channel, json_get_str(t->result, "sessionId"));
    r = r ?: tab_call(t, e, "Page.enable", " ");
    r = r
            ?: tab_call(
                   t, e, "Network.enable",
                   "\"maxTotalBufferSize\":1,\"maxResourceBufferSize\":1,\"maxPostDataSize\":1");
    r = r ?: tab_call(t, e, "Emulation.setFocusEmulationEnabled", "\"enabled\":true");
    r = r
            ?: tab_call(t, e, "Emulation.setDeviceMetricsOverride",
                        "\"width\":1920,\"height\":1080,\"deviceScaleFactor\":1,\"mobile\":false");
    return r
               ?: tab_call(t, e, "Page.addScriptToEvaluateOnNewDocument",
                           "\"source\":%s,\"runImmediately\":true", source);
}

void tab_close(struct tab *t)
{
    channel_attach(t->channel, SLICE_EMPTY);
    if (*t->context)
        (void)tab_call(t, NULL, "Target.disposeBrowserContext", "\"browserContextId\":\"%s\"",
                       t->context);
    message_free(t->response);
    traffic_deinit(&t->traffic);
}

int tab_idle(struct tab *t, uint64_t until_ns, struct err *e)
{
    struct err why = {0};
    int r = 0;

    while (r == 0)
        r = receive(t, until_ns, 0, &why);
    return r == ERR_DEADLINE ? 0 : err_say(e, r, "%s", why.msg);
}

int tab_settle(struct tab *t, uint64_t navigations, struct err *e)
{
    const struct traffic *now = &t->traffic;
    int r = 0;

    /* An evaluation is refused when a navigation replaces its document. */
    while (r == 0 || r == ERR_UNAVAILABLE) {
        const uint64_t before_ns = now->changed_ns;
        if (now->loading || now->n_pending || now->navigations < navigations)
            r = receive(t, t->deadline_ns, 0, e);
        else if ((r = tab_evaluate(t, QUIET, e)) == 0 && now->changed_ns == before_ns)
            return 0;
    }
    if (r != ERR_DEADLINE)
        return r;
    if (now->n_pending)
        return err_say(e, r, "timeout: %s is still pending%s", now->pending->url,
                       now->loading ? "" : "; if it is a long poll, give --ignore");
    return err_say(e, r, "timeout: %s",
                   now->navigations < navigations ? "the recorded navigation has not happened"
                                                  : "the page stays busy");
}

int tab_screenshot(struct tab *t, const char *format, struct slice *ret, struct err *e)
{
    const int r =
        tab_call(t, e, "Page.captureScreenshot", "\"format\":\"%s\",\"quality\":60", format);

    *ret = json_get_str(t->result, "data");
    return r < 0 || ret->n ? r : err_say(e, ERR_UNAVAILABLE, "the screenshot is empty");
}
