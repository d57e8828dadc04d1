/*
 * service: rules for Kubernetes' Services, as JSON. The module is pure.
 */
#ifndef KUBE_SERVICE_H
#define KUBE_SERVICE_H

#include "wire/json/json.h"

#define KUBE_RANGES_ANNOTATION "service.beta.kubernetes.io/load-balancer-source-ranges"
/* The message for a Service of which kube_service_has_ignored_ranges is true. */
#define KUBE_IGNORED_RANGES_TEXT                                                                   \
    "the annotation " KUBE_RANGES_ANNOTATION                                                       \
    " has no effect; put the ranges into spec.loadBalancerSourceRanges"

/* Returns whether the Service restricts its clients only in the older annotation. kube-proxy reads
 * only the field, so such a Service would be open to everybody. As in Kubernetes, a list with
 * 0.0.0.0/0 restricts nobody. */
bool kube_service_has_ignored_ranges(const struct json *service);

#endif
