#include "vulcand/api/routes.h"

#include "base/metrics.h"
#include "vulcand/kube/controller.h"
#include "vulcand/kube/tree.h"
#include "vulcand/model/key.h"

static void add_refusals(struct arena *a, struct json *reasons, const struct refused *refused)
{
    map_for_each (it, &refused->map) {
        const struct refusal *refusal = it->value;

        json_add(reasons, OBJECT(a, M("Object", refusal->object), M("Reason", refusal->reason)));
        reasons->last->key = it->key;
    }
}

struct listing {
    struct arena *a;
    struct json *frontends;
};

/* Adds a frontend to the listing. Middlewares are left out, because their settings may hold
 * passwords. */
static void add_frontend(void *ctx, const char *key, const char *value)
{
    struct listing *l = ctx;
    struct model_key parsed;

    if (!model_key_parse(slice_str(key), &parsed) || parsed.kind != MODEL_FRONTEND)
        return;
    json_add(l->frontends, SET(l->a, tree_parse(l->a, value),
                               M("Id", FORMAT(l->a, "%.*s", SLICE_ARG(parsed.id)))));
    l->frontends->last->key = parsed.id;
}

/* Turns an object into the list of its values, in the order of their keys. */
static struct json *sorted_values(struct json *object)
{
    json_sort(object);
    object->kind = JSON_ARR;
    return object;
}

int routes_write(const struct routes_conf *c, bool only_refused, struct buf *out)
{
    __attribute__((cleanup(arena_deinit))) struct arena a = {.max = SIZE_MAX / 4};
    struct json *response = json_obj(&a), *refusals = json_obj(&a);
    struct listing listing = {&a, json_obj(&a)};

    add_refusals(&a, refusals, c->hosts);
    add_refusals(&a, refusals, c->stored);
    add_refusals(&a, refusals, controller_refused(c->kube));
    json_set_cstr(response, "Refused", sorted_values(refusals));
    if (!only_refused) {
        controller_each_key(c->kube, add_frontend, &listing);
        json_set_cstr(response, "Frontends", sorted_values(listing.frontends));
    }
    return buf_append_slice(out, json_text(&a, response));
}

/* The child reports a refused server from Kubernetes among the stored keys. */
static uint64_t count_kube_servers(const struct refused *stored)
{
    uint64_t n = 0;

    map_for_each (it, &stored->map)
        n += model_id_is_kube(it->key);
    return n;
}

int routes_write_metrics(const struct routes_conf *c, struct buf *out)
{
    static const char help[] = "Objects that are not served as written; see 'vctl route ls'.";
    const uint64_t n_servers = count_kube_servers(c->stored);
    const uint64_t n_stored = map_count(&c->hosts->map) + map_count(&c->stored->map) - n_servers;
    const uint64_t n_kube = map_count(&controller_refused(c->kube)->map) + n_servers;
    const struct metric rows[] = {
        {"vulcand_refused_routes",
         help,
         METRIC_GAUGE,
         METRIC_U64(&n_stored),
         {{"source", "store"}}},
        {"vulcand_refused_routes",
         help,
         METRIC_GAUGE,
         METRIC_U64(&n_kube),
         {{"source", "kubernetes"}}},
    };

    return metrics_render(rows, ARRAY_LEN(rows), out);
}

char *routes_note(const struct routes_conf *c)
{
    const struct refused *const sources[] = {c->hosts, c->stored, controller_refused(c->kube)};
    const char *first = NULL;
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(sources); i++)
        map_for_each (it, &sources[i]->map) {
            const struct refusal *refusal = it->value;

            if (!first || strcmp(refusal->object, first) < 0)
                first = refusal->object;
            n++;
        }
    if (n > 1)
        return xasprintf("note: refuses %s and %zu more", first, n - 1);
    return first ? xasprintf("note: refuses %s", first) : NULL;
}
