/* routing_testing: a configuration and requests without a proxy, for tests that use cmocka. */
#ifndef VULCAND_ROUTING_ROUTING_TESTING_H
#define VULCAND_ROUTING_ROUTING_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vulcand/expr/request_testing.h"
#include "vulcand/routing/live.h"

static struct routing *routing;
static uint64_t now;
static char events[4096]; /* what the hooks and outputs were told */

static inline void note(const char *what, struct slice detail)
{
    const size_t n = strlen(events);

    snprintf(events + n, sizeof events - n, "%s %.*s;", what, (int)detail.n,
             (const char *)detail.p);
}

static inline void expect_events(const char *want)
{
    assert_string_equal(events, want);
    events[0] = 0;
}

/* Puts a value that is written with ' for ". */
static inline void put(const char *key, const char *value)
{
    cleanup_free char *json = xstrdup(value);

    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    routing_put(routing, slice_str(key), slice_str(json));
    routing_commit(routing);
}

static inline void delete_key(const char *key)
{
    routing_delete(routing, slice_str(key));
    routing_commit(routing);
}

static inline void on_listener(void *ctx, const char *id, const struct model_object *listener)
{
    note(listener ? "listen" : "close", slice_str(id));
}

static inline void on_retired(void *ctx, struct upstream *u)
{
    note("retired", slice_str(u->server->authority));
}

/* The frontend f sends every path to the backend b, which has the server s1. */
static inline int set_up(void **state)
{
    const struct routing_options options = {
        "bad,`old`=`new`",
        .hooks = {.listener_changed = on_listener, .upstream_retired = on_retired},
        .trusted_proxies = "10.0.0.0/8, fd00::/8"};

    now = 1000 * NS_PER_S;
    events[0] = 0;
    assert_int_equal(routing_new(&options, &routing, NULL), 0);
    put("backends/b/servers/s1", "{'URL':'http://one'}");
    put("frontends/f/frontend", "{'Type':'http','BackendId':'b','Route':'Path(`/<path:p>`)'}");
    return 0;
}

static inline int tear_down(void **state)
{
    routing_free(routing);
    return 0;
}
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

struct exchange {
    struct test_request request;
    struct dispatch d;
    char text[512];
};

/* Describes the current attempt as "SERVER TARGET", or the response as "STATUS BODY[ FIELD]". */
static inline const char *describe(struct exchange *x, bool is_forwarded)
{
    const struct dispatch *d = &x->d;
    const struct dispatch_response *r = &d->response;
    const struct slice field = r->n_headers > 1 ? r->headers[1].value : SLICE_LIT("");

    if (is_forwarded)
        snprintf(x->text, sizeof x->text, "%s %.*s%s%.*s", d->upstream->server->host,
                 (int)d->path.n, (const char *)d->path.p, d->query.p ? "?" : "", (int)d->query.n,
                 d->query.p ? (const char *)d->query.p : "");
    else
        snprintf(x->text, sizeof x->text, "%d %.*s%s%.*s", r->status, (int)r->body.n,
                 (const char *)r->body.p, field.n ? " " : "", (int)field.n, (const char *)field.p);
    return x->text;
}

static inline const char *begin(struct exchange *x, const char *line)
{
    return describe(x, dispatch_begin(&x->d, routing, NULL, test_request(&x->request, line), now) ==
                           DISPATCH_FORWARD);
}

static inline void end(struct exchange *x, int status)
{
    dispatch_end(&x->d, &(struct dispatch_result){status}, now);
}

/* Runs a request whose attempts all end alike, and describes each step. */
static inline const char *run(const char *line, enum dispatch_outcome outcome, int status)
{
    static char text[1024];
    struct exchange x;
    size_t n = (size_t)snprintf(text, sizeof text, "%s", begin(&x, line));

    for (bool again = !x.d.response.status; again;) {
        again = dispatch_retry(&x.d, outcome, status, true, now);
        if (again || outcome != DISPATCH_RESPONSE)
            n += (size_t)snprintf(text + n, sizeof text - n, ", %s", describe(&x, again));
    }
    end(&x, x.d.response.status ?: status);
    return text;
}
#define EXPECT(line, want) assert_string_equal(run(line, DISPATCH_RESPONSE, 200), want)

/* Gives the frontend f a middleware. Middlewares run in the order of their ids. */
static inline void use(const char *id, const char *type, const char *members)
{
    cleanup_free char *key = xasprintf("frontends/f/middlewares/%s", id);
    cleanup_free char *value = xasprintf("{'Type':'%s','Middleware':{%s}}", type, members);

    put(key, value);
}

/* Returns fields, each "\nName:value", as dispatch_edit_request or _response leaves them. */
static inline const char *edited(struct exchange *x,
                                 int (*edit)(struct dispatch *, struct http_header **, size_t *),
                                 const char *before)
{
    cleanup_free char *line = xasprintf("GET h /%s", before);
    struct test_request message;
    size_t n = test_request(&message, line)->n_headers, length = 0;
    struct http_header *fields = message.headers;

    assert_int_equal(edit(&x->d, &fields, &n), 0);
    x->text[0] = 0;
    for (size_t i = 0; i < n && length < sizeof x->text; i++)
        length += (size_t)snprintf(x->text + length, sizeof x->text - length, "\n%.*s:%.*s",
                                   SLICE_ARG(fields[i].name), SLICE_ARG(fields[i].value));
    return x->text;
}
#define EXPECT_EDIT(x, which, before, want)                                                        \
    assert_string_equal(edited(x, dispatch_edit_##which, before), want)

#endif
