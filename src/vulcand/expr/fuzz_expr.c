#include "vulcand/expr/path.h"
#include "vulcand/expr/predicate.h"
#include "vulcand/expr/request_testing.h"
#include "vulcand/expr/router.h"

static double call_function(void *ctx, enum predicate_function function, const double *args)
{
    return function % 2;
}

static void check_predicate(enum predicate_language language, const char *text)
{
    struct predicate *p;

    if (predicate_new(language, text, &p, NULL) < 0)
        return;
    (void)predicate_holds(p, &(struct predicate_input){SLICE_LIT("GET"), call_function});
    predicate_free(p);
}

/* The input's first line is a route expression, and the rest is a request. The router must give the
 * same result as matching the route directly. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *text = xasprintf("%.*s", (int)size, size ? (const char *)data : "");
    char *request = text;
    struct router_entry entries[3]; /* enough entries to make the router split every node */
    struct test_request rq;
    struct matcher_input in;
    struct route *route;
    struct arena a;

    strsep(&request, "\n");
    predicate_check_failover(text, NULL);
    predicate_check_condition(text, NULL);
    check_predicate(PREDICATE_FAILOVER, text);
    check_predicate(PREDICATE_CONDITION, text);
    if (matcher_input_init(&in, test_request(&rq, request ?: "GET h /")) < 0 ||
        route_new(text, &route, NULL) < 0)
        return 0;
    arena_init(&a, SIZE_MAX / 2);
    /* Cleaning a path that is already clean, as a backend may do, must not change it. */
    if (matcher_input_prepare(&in, ~0u, &a) < 0 ||
        !slice_eq(path_clean(&a, in.clean_path), in.clean_path))
        abort();
    /* A clean path has no dot segments left to resolve. */
    if (!slice_eq(path_resolve(&a, in.clean_path), in.clean_path))
        abort();
    struct router *r = router_new((const uint64_t[2]){0});
    for (size_t i = 0; i < ARRAY_LEN(entries); i++) {
        entries[i] = (struct router_entry){route, ""};
        router_add(r, &entries[i]);
    }
    if (!router_match(r, &in).entry != !route_match(route, &in))
        abort();
    for (size_t i = 0; i < ARRAY_LEN(entries); i++)
        router_remove(r, &entries[i]);
    router_free(r);
    route_free(route);
    arena_deinit(&a);
    return 0;
}
