/* translator_testing: a translator in front of the real routing, for tests that use cmocka. */
#ifndef VULCAND_KUBE_TRANSLATOR_TESTING_H
#define VULCAND_KUBE_TRANSLATOR_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vulcand/expr/request_testing.h"
#include "vulcand/kube/check.h"
#include "vulcand/kube/rules.h"
#include "vulcand/routing/dispatch.h"
#include "wire/config/yaml.h"

static struct {
    struct arena a;
    struct translator *translator;
    struct routing *routing;
    struct json *keys, *writes, *refusals; /* the translator's current outputs, as texts */
    size_t steps, changes, batches;        /* counted during the last call of settle */
    int clock;
    bool has_owners; /* Set this before the test's set-up. */
} world;

static inline void record(struct json *all, const char *name, const char *value)
{
    assert(name);
    json_remove(all, slice_str(name));
    if (value)
        json_set_cstr(all, FORMAT(&world.a, "%s", name), json_fmt(&world.a, "%s", value));
}

static inline void on_key(void *ctx, const char *key, const char *value)
{
    world.changes++;
    record(world.keys, key, value);
    if (value)
        routing_put(world.routing, slice_str(key), slice_str(value));
    else
        routing_delete(world.routing, slice_str(key));
}

static inline void on_commit(void *ctx)
{
    world.batches++;
    routing_commit(world.routing);
}

static inline void on_write(void *ctx, const char *path, const char *body, enum write_kind kind)
{
    record(world.writes, path, body);
}

static inline void on_refusal(void *ctx, const char *object, const char *reason)
{
    record(world.refusals, object, reason);
}

/* Puts "NAMESPACE/NAME" with members in YAML's flow style, as the youngest object. NULL deletes. */
static inline void object(enum node_type type, const char *key, const char *members)
{
    const struct kube_collection c = translator_collection(world.translator, type);
    const int slash = (int)strcspn(key, "/"), now = world.clock++;
    const struct yaml_document *d;
    struct err e;

    if (yaml_parse_first(&world.a, arena_fmt(&world.a, "{%s}", members ?: ""), &d, &e) < 0)
        fail_msg("%s: %s", members, e.msg);
    const struct json *j =
        SET(&world.a, check_yaml_to_json(&world.a, d->root), M("metadata.name", key + slash + 1),
            M("metadata.namespace", FORMAT(&world.a, "%.*s", slash, key)),
            M("metadata.creationTimestamp",
              FORMAT(&world.a, "2026-01-01T00:%02d:%02dZ", now / 60, now % 60)));

    if (members)
        assert_int_equal(c.ops->put(c.store, j, false, &e), 0);
    else
        c.ops->remove(c.store, j);
}
#define PUT(type, key, ...) object(type, key, FORMAT(&world.a, __VA_ARGS__))

static inline void settle(void)
{
    world.steps = world.changes = world.batches = 0;
    while (translator_step(world.translator, world.clock))
        world.steps++;
}

static inline void endpoints(const char *key, const char *list)
{
    PUT(ENDPOINT_SLICE, key,
        "metadata: {labels: {kubernetes.io/service-name: %s}}, ports: [{port: 8080}], endpoints: "
        "[%s]",
        key + strcspn(key, "/") + 1, list);
}

/* Sets up a test with the Services a/one, a/two and b/three, each with one server that has the
 * Service's name. cmocka's initial state is the address pool for Gateways, or NULL. */
static inline int set_up_with(void **state, const char *copy_to, const char *copies_from)
{
    static const char *const services[] = {"a/one", "a/two", "b/three"};
    struct translator_conf conf = {"",
                                   80,
                                   443,
                                   "192.0.2.9",
                                   "",
                                   .has_acme = true,
                                   .has_owners = world.has_owners,
                                   .has_trusted_proxies = true,
                                   .copy_to = copy_to,
                                   .copies_from = copies_from,
                                   .on_key = on_key,
                                   .on_write = on_write,
                                   .on_refusal = on_refusal,
                                   .on_commit = on_commit};

    if (*state)
        assert_int_equal(cidr_parse(slice_str(*state), &conf.pool), 0);
    arena_init(&world.a, SIZE_MAX / 4);
    world.keys = json_obj(&world.a);
    world.writes = json_obj(&world.a);
    world.refusals = json_obj(&world.a);
    world.translator = translator_new(&conf);
    for (size_t i = 0; i < TRANSLATOR_KINDS; i++) {
        const struct kube_collection c = translator_collection(world.translator, i);

        c.ops->end_list(c.store, true);
    }
    assert_int_equal(routing_new(&(struct routing_options){0}, &world.routing, NULL), 0);
    object(INGRESS_CLASS, "/ours", "spec: {controller: stead/vulcand}");
    object(GATEWAY_CLASS, "/ours", "spec: {controllerName: stead/vulcand}");
    for (size_t i = 0; i < ARRAY_LEN(services); i++) {
        object(SERVICE, services[i], "spec: {ports: [{port: 80}]}");
        endpoints(services[i], FORMAT(&world.a, "{addresses: [%s]}", services[i] + 2));
    }
    return 0;
}

static inline int set_up(void **state)
{
    return set_up_with(state, NULL, NULL);
}

static inline int tear_down(void **state)
{
    translator_free(world.translator);
    routing_free(world.routing);
    arena_deinit(&world.a);
    return 0;
}
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* Returns "SERVER PATH" or "STATUS[ LOCATION]" for a request to an address and a port. */
static inline const char *request_at(const char *ip, uint16_t port, const char *line)
{
    struct test_request r;
    struct dispatch d;
    const char *text;

    settle();
    test_request(&r, line);
    r.view.local_ip = ip;
    r.view.local_port = port;
    if (dispatch_begin(&d, world.routing, NULL, &r.view, 1) == DISPATCH_FORWARD)
        text = FORMAT(&world.a, "%s %.*s", d.upstream->server->host, SLICE_ARG(d.path));
    else
        text = FORMAT(&world.a, "%d", d.response.status);
    for (size_t i = 0; i < d.response.n_headers; i++)
        if (http_token_is(d.response.headers[i].name, "location"))
            text = FORMAT(&world.a, "%s %.*s", text, SLICE_ARG(d.response.headers[i].value));
    dispatch_end(&d, &(struct dispatch_result){200}, 1);
    return text;
}

static inline const char *request_to(const char *ip, const char *line)
{
    return request_at(ip, 80, line);
}
#define EXPECT(line, want) assert_string_equal(request_to("192.0.2.9", line), want)

static inline bool passes_through(const char *ip, const char *host)
{
    const struct request_view view = {
        .host = slice_str(host), .path = SLICE_LIT(""), .local_ip = ip, .local_port = 443};

    settle();
    return dispatch_passes_through(world.routing, NULL, &view);
}

/* Returns whether some key or write contains `name` in its name and `value` in its value, ignoring
 * quotes. */
static inline bool has(const struct json *all, const char *name, const char *value)
{
    settle();
    json_each (it, all) {
        char *plain = arena_dup(&world.a, it->text.p, it->text.n), *to = plain;

        for (size_t i = 0; i <= it->text.n; i++)
            if (it->text.p[i] != '"')
                *to++ = (char)it->text.p[i];
        if (strstr((const char *)it->key.p, name) && strstr(plain, value))
            return true;
    }
    return false;
}

static inline void expect_in(const struct json *all, const char *name, const char *value)
{
    if (!has(all, name, value))
        fail_msg("no %s with %s in %s", name, value, tree_print(&world.a, all));
}

#endif
