/*
 * services: which Service of the type LoadBalancer gets which address. The module is pure.
 *
 * The statuses are the record of who has what. Kubernetes has no transaction over several objects,
 * so each write of a status is first reserved in one ConfigMap, as "UID.VERSION.INDEX": "ADDRESS".
 * An allocator reads that, then lists the Services, replaces it if it is unchanged, and only then
 * writes each status on the condition of that version. A reservation is kept until a list shows
 * another version, when its write has either happened or become impossible. So no address is given
 * twice, however many allocators run and however long one of them stalls.
 */
#ifndef VIP_SERVICES_H
#define VIP_SERVICES_H

#include "base/map.h"
#include "vip/conf.h"
#include "wire/json/json.h"

#define FAMILIES   2
#define LABEL_SIZE 64 /* The names of Services and namespaces are labels of DNS. */

struct service {
    char namespace[LABEL_SIZE], name[LABEL_SIZE], uid[LABEL_SIZE], version[LABEL_SIZE];
    int64_t created_s;
    bool ours, local, needs_both, has_request;
    /* Its source ranges are only in the annotation, which kube-proxy does not read. */
    bool has_ignored_ranges;
    /* The Service's address families. The second is 0 with a single stack. */
    uint8_t families[FAMILIES];
    /* The address of loadBalancerIP; its family is 0 if that is missing or invalid. */
    struct ip request;
    size_t nstatus;
    /* The addresses in the Service's status. A host name there has the family 0. */
    struct ip status[];
};

/* These are the parsers of a kube_store whose ctx is the vip_conf, and which frees with free(). The
 * second keeps an EndpointSlice with a ready endpoint on this node, as its endpoints_key. */
void *service_parse(void *conf, const struct json *object);
void *endpoints_parse(void *conf, const struct json *object);
/* The caller frees the result. */
char *endpoints_key(struct slice namespace, struct slice service, uint8_t family);

/* The addresses are in the order of the Service's families, and each may be missing. */
struct assignment {
    const struct service *service;
    struct ip current[FAMILIES]; /* the addresses in the Service's status that it may keep */
    struct ip wanted[FAMILIES];
    bool write;          /* The status has to become `wanted`. */
    const char *problem; /* a static text for an Event, or NULL */
};

/* Returns an assignment for each Service of the map, in an array that the caller frees.
 * reservations is the ConfigMap's data, or NULL. */
struct assignment *services_assign(const struct vip_conf *conf, const struct map *services,
                                   const struct json *reservations);

/* These make the ConfigMap's next data, the merge patch of a status, and the Event of a problem.
 * The caller checks arena_failed. */
struct json *services_reservations(struct arena *a, const struct assignment *v, size_t n);
struct slice service_patch(struct arena *a, const struct assignment *as);
struct slice service_event(struct arena *a, const struct assignment *as, int64_t now_s);

#endif
