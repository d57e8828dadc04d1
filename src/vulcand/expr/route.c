#include "vulcand/expr/route.h"

#include "vulcand/expr/syntax.h"

static const struct {
    const char *name;
    enum matcher_part part;
    bool is_regexp;
} functions[] = {
    {"Host", MATCHER_HOST},     {"HostRegexp", MATCHER_HOST, true},
    {"Path", MATCHER_PATH},     {"PathRegexp", MATCHER_PATH, true},
    {"Method", MATCHER_METHOD}, {"MethodRegexp", MATCHER_METHOD, true},
    {"Header", MATCHER_HEADER}, {"HeaderRegexp", MATCHER_HEADER, true},
};

static int add_matcher(struct route *route, const struct syntax_node *call, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        if (strcmp(functions[i].name, call->text) != 0)
            continue;
        bool has_name = functions[i].part == MATCHER_HEADER;
        int r = syntax_check_args(call, has_name ? "ss" : "s", e);
        if (r < 0)
            return r;
        if (!functions[i].is_regexp)
            route->sort_key[call[call->n_args].end - 1] = '<' + 1;
        r = matcher_init(&route->matchers[route->n++], functions[i].part,
                         has_name ? call[1].text : NULL, call[call->n_args].text,
                         functions[i].is_regexp, e);
        return r < 0 ? err_wrap(e, r, "%s", call->text) : 0;
    }
    return err_say(e, -EINVAL, "unsupported function: %s", call->text);
}

static int add_matchers(struct route *route, const struct syntax_node *nodes, int index,
                        struct err *e)
{
    const struct syntax_node *node = &nodes[index];

    if (node->kind == SYNTAX_CALL)
        return add_matcher(route, node, e);
    if (node->kind != SYNTAX_AND)
        return err_say(e, -EINVAL, "a route consists of matchers that are joined by &&");
    return add_matchers(route, nodes, node->left, e) ?: add_matchers(route, nodes, node->right, e);
}

int route_new(const char *text, struct route **ret, struct err *e)
{
    cleanup_syntax struct syntax tree;
    size_t n_calls = 0;
    int r = syntax_parse(text, &tree, e);

    if (r < 0)
        return r;
    for (int i = 0; i < tree.n; i++)
        n_calls += tree.nodes[i].kind == SYNTAX_CALL;
    struct route *route = xcalloc(1, sizeof *route + n_calls * sizeof route->matchers[0]);
    route->sort_key = xstrdup(text);
    r = add_matchers(route, tree.nodes, tree.root, e);
    if (r < 0)
        route_free(route);
    else
        *ret = route;
    return r;
}

void route_free(struct route *route)
{
    if (!route)
        return;
    for (size_t i = 0; i < route->n; i++)
        matcher_deinit(&route->matchers[i]);
    free(route->sort_key);
    free(route);
}

int route_check(const char *text, struct err *e)
{
    struct route *route = NULL;
    int r = route_new(text, &route, e);

    route_free(route);
    return r;
}

/* As in the original, a pattern that another follows needs its part to be there. Routes such as
 * Header("X-Key", "<key>") && Path("/") rely on that. */
static bool lacks_part(const struct matcher *m, const struct matcher_input *in)
{
    return !m[0].is_prefix && !m[1].is_prefix && !matcher_input_part(in, m->part, m->header).n;
}

int route_match(const struct route *route, const struct matcher_input *in)
{
    int result = 1;

    /* A matcher that gave up does not count if another one fails. */
    for (size_t i = 0; i < route->n; i++) {
        int r = matcher_test(&route->matchers[i], in);
        if (r == 0 || (i + 1 < route->n && lacks_part(&route->matchers[i], in)))
            return 0;
        result = MIN(result, r);
    }
    return result;
}
