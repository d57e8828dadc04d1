/*
 * names: the files resolv.conf, hosts and hostname in a pod's folder, which the engine mounts over
 * those of the apps.
 */
#ifndef RKT_CLI_NAMES_H
#define RKT_CLI_NAMES_H

#include "rkt/net/dns.h"
#include "rkt/pod/pod.h"

/* What every pod has, written ahead by `prepare`: its name, and hosts. */
int names_prepare(const struct pod *p, struct err *e);
/* Takes the file hosts away again when the ACI of one of the apps brings its own, and the mark
 * for the host's resolver. After the images have been rendered. */
void names_prefer_images(const struct rkt *r, const struct pod *p, const struct pod_manifest *m);
/* Changes them by what is wanted of this run. Touches nothing when nothing is. hostname: NULL or ""
 * for the default. */
int names_write(const struct pod *p, const struct dns_want *w, const char *hostname, struct err *e);

#endif
