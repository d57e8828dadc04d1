/*
 * info: net-info.json in a pod's folder, the networks a pod has or had.
 *
 * `rkt list` and `rkt status` show it, and net_down takes away what it names. Upstream's members,
 * in upstream's order: [{"netName","netConf","pluginPath","ifName","ip","args","mask"}].
 */
#ifndef RKT_NET_INFO_H
#define RKT_NET_INFO_H

#include "wire/json/json.h"

#define NET_INFO_FILE "net-info.json"
#define NET_INFO_MAX  (256 << 10) /* bytes of the file: NETS_MAX entries with long paths */
#define NETS_MAX      64          /* of one pod: interfaces eth0 to eth63 */

struct net_info {          /* strings are never NULL; "" when not known (yet) */
    const char *name;      /* "default" */
    const char *conf;      /* the copy of its configuration in the pod's folder, absolute */
    const char *plugin;    /* the program that made it, absolute */
    const char *ifname;    /* in the pod: "eth0" */
    const char *ip, *mask; /* "172.16.28.2", "255.255.255.0" */
    const char *args;      /* what stood behind NAME: in --net */
};

/* Pure: from and to the file's text. ERR_MALFORMED for what it is not; -ENOMEM; -ENOBUFS. */
int net_info_parse(struct arena *a, struct slice text, struct net_info **ret, size_t *ret_n,
                   struct err *e);
int net_info_text(struct buf *out, const struct net_info *v, size_t n);

/* Of the pod whose folder podfd is; no file: none. What is read lies in the arena. */
int net_info_read(int podfd, struct arena *a, struct net_info **ret, size_t *ret_n, struct err *e);

#endif
