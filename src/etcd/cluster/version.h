/*
 * version: which version of etcd a cluster stands at: what the oldest of its members can do, as
 * upstream decides it (etcdserver/version/monitor.go). Pure.
 *
 * We can do what 3.4 to 3.7 can, and to other members we are what upstream's members among them
 * are. So those alone move the cluster up. Without any it stays where it is (a new one at 3.5), and
 * members of the version it had may join it at any time: nobody who comes from there is locked out.
 */
#ifndef ETCD_VERSION_OF_CLUSTER_H
#define ETCD_VERSION_OF_CLUSTER_H

#include "base/slice.h"

struct cluster;

struct version {
    unsigned major, minor; /* 0.0: not known */
};
/* "3.5.16", "3.5": false for anything else. */
bool version_parse(struct slice text, struct version *ret);
int version_cmp(struct version a, struct version b);

/* The same for a text that may be NULL; 0.0 for what is none. */
struct version version_of(const char *text);

#define VERSION_OLDEST ((struct version){3, 4})
#define VERSION_NEWEST ((struct version){3, 7})
/* The newest that our releases up to 0.2 know. They do not report it, and exit above it. */
#define VERSION_NEWEST_UNREPORTED ((struct version){3, 6})

/* What we say to members of a cluster that stands at `now` (0.0: not decided yet). others: the
 * oldest of upstream's members in it; 0.0: there are none, or it is not known. */
struct version version_for_peers(struct version now, struct version others);
/* What clients are told. */
struct version_report {
    const char *server, *cluster, *storage; /* such as "3.6.17", "3.5.0", "3.6.0" */
};
/* The strings are constants or belong to c. The server and its storage are of ETCD_VERSION, but
 * never older than the cluster. A member that is alone has agreed on nothing if it only holds 3.0,
 * which is decided while a member has never answered. */
struct version_report version_for_clients(const struct cluster *c);
/* NULL if a cluster may go from `now` down to `to`; else why not, in upstream's words. */
const char *version_why_not_down(struct version now, struct version to);
/* Whether a member of upstream's, of that version (0.0: not known), lives on when the cluster goes
 * down to `to`. Those of 3.5 end with a fatal error. */
bool version_survives_going_down(struct version member, struct version to);
/* What the cluster is to stand at, now that it stands at `now` (0.0: not decided yet) and its
 * members have said what they are (0.0: no answer). 0.0: no change. */
struct version version_decide(struct version now, const struct version *servers, size_t n);

#endif
