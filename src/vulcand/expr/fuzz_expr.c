#include "vulcand/expr/predicate.h"
#include "vulcand/expr/request_testing.h"
#include "vulcand/expr/router.h"

/* The first line is an expression, and the rest a request. The router must agree with the route. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *text = xasprintf("%.*s", (int)size, size ? (const char *)data : "");
    char *request = text;
    struct router_entry entries[3]; /* enough to split every node */
    struct test_request rq;
    struct matcher_input in;
    struct route *route;

    strsep(&request, "\n");
    predicate_check_failover(text, NULL);
    predicate_check_condition(text, NULL);
    if (matcher_input_init(&in, test_request(&rq, request ?: "GET h /")) < 0 ||
        route_new(text, &route, NULL) < 0)
        return 0;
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
    return 0;
}
