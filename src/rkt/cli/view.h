/*
 * view: a pod as `rkt list` and `rkt status` show it.
 */
#ifndef RKT_CLI_VIEW_H
#define RKT_CLI_VIEW_H

#include "rkt/net/info.h"
#include "rkt/pod/name.h"
#include "rkt/pod/pod.h"
#include "rkt/pod/seen.h"

#define VIEW_MEMORY_MAX                                                                            \
    (64 << 20) /* of one pod's texts, parsed: a manifest of MANIFEST_MAX fits                      \
                */

#define LISTING_MAX (256 << 20) /* bytes of JSON of all pods: 100,000 with 2 KiB each */

struct view { /* lies in the arena; the pod is borrowed */
    const struct pod *pod;
    char name[POD_NAME_MAX];      /* It is "" if the pod has none. */
    struct pod_manifest manifest; /* no apps while it is being prepared */
    struct app_seen *apps;        /* One for each of the manifest's, after view_read_apps. */
    struct net_info *nets;
    size_t nnets;
    bool is_mutable;
    uint64_t created_ns, started_ns; /* 0: not known, not yet */
};

int view_read(const struct pod *p, struct arena *a, struct view *ret, struct err *e);
/* Adds the states of the apps, which the JSON needs. */
int view_read_apps(struct view *v, struct arena *a, struct err *e);
/* "default:ip4=172.16.28.2, other:ip4=..." */
const char *view_networks(const struct view *v, struct arena *a);
/* The object of --format=json. */
struct json *view_json(const struct view *v, struct arena *a);
struct json *view_app_json(const struct view *v, const struct pod_app *app, struct arena *a);

/* The values of --format. */
enum format { FORMAT_TEXT, FORMAT_JSON, FORMAT_JSON_PRETTY };
/* ERR_USAGE with upstream's text. */
int format_parse(const char *text, enum format *ret, struct err *e);
/* Prints a JSON text, pretty or as it is, and a newline. */
int format_print(struct slice json, enum format f, struct err *e);

#endif
