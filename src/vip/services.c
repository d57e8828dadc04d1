#include "vip/services.h"

#include "base/crc32c.h"
#include "base/rfc3339.h"
#include "kube/service.h"

#define RESERVATION "%s.%s.%zu"

/* Copies a DNS label. Any label that is accepted needs no escaping in JSON or in a URL. */
static bool copy_label(char out[static LABEL_SIZE], const struct json *metadata, const char *key)
{
    const struct slice text = json_get_str(metadata, key);

    if (!text.n)
        return false;
    snprintf(out, LABEL_SIZE, "%.*s", SLICE_ARG(text));
    return strspn(out, "abcdefghijklmnopqrstuvwxyz0123456789-") == text.n;
}

static struct ip address_at(const struct json *object, const char *key)
{
    const struct slice text = json_get_str(object, key);
    struct ip ip;

    return text.n && ip_parse(text, &ip) == 0 ? ip : (struct ip){0};
}

static uint8_t family_named(struct slice name)
{
    return slice_eq_str(name, "IPv6") ? AF_INET6 : AF_INET;
}

void *service_parse(void *conf, const struct json *object)
{
    const struct vip_conf *c = conf;
    const struct json *metadata = json_get(object, "metadata"), *spec = json_get(object, "spec");
    const struct json *ingress =
        json_get(json_get(json_get(object, "status"), "loadBalancer"), "ingress");
    const struct json *families = json_get(spec, "ipFamilies");
    cleanup_free struct service *s =
        xcalloc(1, sizeof *s + (ingress ? ingress->n : 0) * sizeof *s->status);

    if (!slice_eq_str(json_get_str(spec, "type"), "LoadBalancer") ||
        !copy_label(s->namespace, metadata, "namespace") ||
        !copy_label(s->name, metadata, "name") || !copy_label(s->uid, metadata, "uid") ||
        !copy_label(s->version, metadata, "resourceVersion"))
        return NULL;
    (void)rfc3339_read_seconds(json_get_str(metadata, "creationTimestamp"), &s->created_s);
    s->ours = slice_eq_str(json_get_str(spec, "loadBalancerClass"), c->class);
    s->local = slice_eq_str(json_get_str(spec, "externalTrafficPolicy"), "Local");
    s->needs_both = slice_eq_str(json_get_str(spec, "ipFamilyPolicy"), "RequireDualStack");
    s->has_request = json_get_str(spec, "loadBalancerIP").n > 0;
    s->has_ignored_ranges = kube_service_has_ignored_ranges(object);
    s->request = address_at(spec, "loadBalancerIP");
    s->families[0] = families && families->first ? family_named(families->first->text) : AF_INET;
    if (families && families->n > 1)
        s->families[1] = s->families[0] == AF_INET ? AF_INET6 : AF_INET;
    json_each (it, ingress)
        s->status[s->nstatus++] = address_at(it, "ip");
    return take_ptr(&s);
}

char *endpoints_key(struct slice namespace, struct slice service, uint8_t family)
{
    return xasprintf("%.*s/%.*s/%d", SLICE_ARG(namespace), SLICE_ARG(service), family);
}

void *endpoints_parse(void *conf, const struct json *object)
{
    const struct vip_conf *c = conf;
    const struct json *metadata = json_get(object, "metadata");
    const struct json *endpoints = json_get(object, "endpoints");

    json_each (it, endpoints)
        if (slice_eq_str(json_get_str(it, "nodeName"), c->node) &&
            json_get_bool(json_get(it, "conditions"), "ready", true))
            return endpoints_key(
                json_get_str(metadata, "namespace"),
                json_get_str(json_get(metadata, "labels"), "kubernetes.io/service-name"),
                family_named(json_get_str(object, "addressType")));
    return NULL;
}

/*
 * Assigning.
 */

struct allocation {
    const struct vip_conf *conf;
    const struct json *reservations;
    struct map used; /* The pool's addresses that occur in statuses and assignments, as keys. */
};

/* Marks an address as used, and returns whether it was a free address of the pool. *ip is borrowed,
 * and must not change afterwards. */
static bool occupy(struct allocation *al, const struct ip *ip)
{
    const struct slice key = slice_of(ip, sizeof *ip);

    if (map_get(&al->used, key) || !conf_in_pool(al->conf, ip))
        return false;
    map_put(&al->used, key, al);
    return true;
}

static size_t index_of(const struct service *s, const struct ip *ip)
{
    return ip->family != s->families[0];
}

static void keep_status(struct allocation *al, struct assignment *as)
{
    const struct service *s = as->service;

    for (const struct ip *ip = s->status; ip < s->status + s->nstatus; ip++)
        if (occupy(al, ip) && s->ours && s->families[index_of(s, ip)])
            as->wanted[index_of(s, ip)] = as->current[index_of(s, ip)] = *ip;
}

static void keep_reservation(struct allocation *al, struct assignment *as)
{
    for (size_t i = 0; i < FAMILIES; i++) {
        cleanup_free char *key = xasprintf(RESERVATION, as->service->uid, as->service->version, i);
        if (!json_get(al->reservations, key))
            continue;
        as->write = true;
        as->wanted[i] = address_at(al->reservations, key);
        occupy(al, &as->wanted[i]);
    }
}

/* A Service that would be open to everybody by mistake gets no new address. It keeps one that it
 * has, because its rightful clients depend on it, and an older candidate would give it again. */
static void refuse_ignored_ranges(struct allocation *al, struct assignment *as)
{
    if (as->service->ours && as->service->has_ignored_ranges)
        as->problem = KUBE_IGNORED_RANGES_TEXT;
}

static bool has_room(const struct allocation *al, struct assignment *as)
{
    if (al->used.n < SERVICE_ADDRESSES_MAX)
        return true;
    as->problem = "stead-vip has reached its limit of addresses";
    return false;
}

static void grant_request(struct allocation *al, struct assignment *as)
{
    const struct service *s = as->service;
    const size_t i = index_of(s, &s->request);

    if (!s->ours || as->write || as->problem || !s->has_request)
        return;
    if (!conf_in_pool(al->conf, &s->request))
        as->problem = "loadBalancerIP is not an address of the pool";
    else if (!s->families[i])
        as->problem = "the family of loadBalancerIP is not among ipFamilies";
    else if (ip_eq(&as->wanted[i], &s->request) || !has_room(al, as))
        return;
    else if (occupy(al, &s->request))
        as->wanted[i] = s->request;
    else
        as->problem = "another Service has the address in loadBalancerIP";
}

/* Even in a huge range the search is short, because it passes little more than the used addresses.
 */
static void take_first_free(struct allocation *al, struct assignment *as, size_t i)
{
    struct ip *ip = &as->wanted[i];

    for (const struct range *r = al->conf->pool; r < al->conf->pool + al->conf->nranges; r++)
        for (*ip = r->first; ip->family == as->service->families[i] && ip_cmp(ip, &r->last) <= 0;
             *ip = ip_next(*ip))
            if (occupy(al, ip))
                return;
    *ip = (struct ip){0};
}

/* An address outside the pool may be that of another controller, or of a candidate whose pool is
 * newer. Only a granted loadBalancerIP replaces it. */
static bool is_foreign(const struct allocation *al, const struct assignment *as)
{
    const struct service *s = as->service;

    if (s->has_request && !as->problem &&
        !ip_eq(&as->current[index_of(s, &s->request)], &s->request))
        return false;
    for (size_t i = 0; i < s->nstatus; i++)
        if (!conf_in_pool(al->conf, &s->status[i]))
            return true;
    return false;
}

static void complete(struct allocation *al, struct assignment *as)
{
    const struct service *s = as->service;
    size_t n = 0;

    if (!s->ours || as->write)
        return;
    if (is_foreign(al, as)) {
        as->problem =
            "the status has an address outside the pool; set loadBalancerIP to replace it";
        return;
    }
    for (size_t i = 0; i < FAMILIES && s->families[i]; i++) {
        if (!as->wanted[i].family && !as->problem && has_room(al, as))
            take_first_free(al, as, i);
        n += as->wanted[i].family != 0;
        as->write |= !ip_eq(&as->wanted[i], &as->current[i]);
    }
    as->write |= n != s->nstatus;
    if (!as->problem && n < (s->needs_both ? FAMILIES : 1))
        as->problem = s->families[as->wanted[0].family != 0] == AF_INET
                          ? "the pool has no free IPv4 address"
                          : "the pool has no free IPv6 address";
}

/* If two statuses have one address, another controller's Service keeps it, or else the older one.
 */
static int by_precedence(const void *left, const void *right)
{
    const struct service *a = ((const struct assignment *)left)->service;
    const struct service *b = ((const struct assignment *)right)->service;

    if (a->ours != b->ours)
        return a->ours - b->ours;
    if (a->created_s != b->created_s)
        return a->created_s < b->created_s ? -1 : 1;
    return strcmp(a->uid, b->uid);
}

struct assignment *services_assign(const struct vip_conf *conf, const struct map *services,
                                   const struct json *reservations)
{
    static void (*const passes[])(struct allocation *, struct assignment *) = {
        keep_status, keep_reservation, refuse_ignored_ranges, grant_request, complete};
    struct assignment *v = xcalloc(services->n + 1, sizeof *v);
    struct allocation al = {conf, reservations};
    size_t n = 0;

    map_for_each (it, services)
        v[n++].service = it->value;
    qsort(v, n, sizeof *v, by_precedence);
    for (size_t pass = 0; pass < ARRAY_LEN(passes); pass++)
        for (size_t i = 0; i < n; i++)
            passes[pass](&al, &v[i]);
    map_deinit(&al.used);
    return v;
}

/*
 * What is sent to the API.
 */

struct json *services_reservations(struct arena *a, const struct assignment *v, size_t n)
{
    struct json *data = json_obj(a);
    char text[IP_TEXT];

    for (const struct assignment *as = v; as < v + n; as++)
        for (size_t i = 0; as->write && i < FAMILIES; i++)
            json_set(data, arena_fmt(a, RESERVATION, as->service->uid, as->service->version, i),
                     json_fmt(a, "%s", ip_text(&as->wanted[i], text)));
    return data;
}

struct slice service_patch(struct arena *a, const struct assignment *as)
{
    struct json *ingress = json_arr(a);
    char text[IP_TEXT];

    for (const struct ip *ip = as->wanted; ip < as->wanted + FAMILIES; ip++)
        if (ip->family)
            json_add(ingress, json_raw(a, arena_fmt(a, "{\"ip\":\"%s\"}", ip_text(ip, text))));
    const struct slice list = json_text(a, ingress);
    return arena_fmt(a,
                     "{\"metadata\":{\"resourceVersion\":\"%s\"},"
                     "\"status\":{\"loadBalancer\":{\"ingress\":%.*s}}}",
                     as->service->version, SLICE_ARG(list));
}

/* All candidates derive the same name, so that there is only one Event. */
struct slice service_event(struct arena *a, const struct assignment *as, int64_t now_s)
{
    const struct service *s = as->service;
    char now[RFC3339_CHARS];

    rfc3339_write_seconds(now_s, now);
    return arena_fmt(
        a,
        "{\"metadata\":{\"name\":\"%s.%08x\"},\"involvedObject\":{\"apiVersion\":\"v1\","
        "\"kind\":\"Service\",\"namespace\":\"%s\",\"name\":\"%s\",\"uid\":\"%s\"},"
        "\"type\":\"Warning\",\"reason\":\"AllocationFailed\",\"message\":\"%s\","
        "\"source\":{\"component\":\"stead-vip\"},\"count\":1,"
        "\"firstTimestamp\":\"%s\",\"lastTimestamp\":\"%s\"}",
        s->uid, crc32c(0, as->problem, strlen(as->problem)), s->namespace, s->name, s->uid,
        as->problem, now, now);
}
