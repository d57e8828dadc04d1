/*
 * manifest: image and pod manifests of the App Container specification (0.8.11) as structs.
 *
 * Read from JSON with every rule of the schema, written as JSON with the members in upstream's
 * order. Strings are NUL-terminated and lie in the arena; lists are arrays with a count, NULL when
 * empty. Unknown members are ignored, as the specification asks. Pure.
 */
#ifndef RKT_APPC_MANIFEST_H
#define RKT_APPC_MANIFEST_H

#include "wire/json/json.h"

/* An annotation. "true": the app says itself when it is ready, by sd_notify(3). */
#define AC_NOTIFIES "appc.io/executor/supports-systemd-notify"

/* An annotation of an app in a pod. "true" makes it process 1 of a PID namespace of its own. */
#define AC_PID1 "stead/pid1"

/* An annotation of a pod, which upstream's engines ask for. */
#define AC_MUTABLE "coreos.com/rkt/stage1/mutable"

#define MANIFEST_MAX (4 << 20) /* bytes of a manifest: upstream's largest are some 10 KiB */

struct ac_pair { /* a label, an annotation, a variable of the environment */
    const char *name, *value;
};
struct ac_pairs {
    struct ac_pair *v;
    size_t n;
};
/* The value of that name, or NULL. */
const char *ac_pairs_get(const struct ac_pairs *p, const char *name);
/* Adds it or replaces the value. The array grows in the arena; the strings are borrowed. -ENOMEM.
 */
int ac_pairs_set(struct arena *a, struct ac_pairs *p, const char *name, const char *value);

struct ac_mount_point {
    const char *name, *path;
    bool read_only;
};
struct ac_port {
    const char *name, *protocol; /* "tcp", "udp" */
    uint32_t port, count;        /* count: a range that begins at port; at least 1 */
    bool socket_activated;
};
struct ac_isolator {
    const char *name;
    struct json *value;
};
struct ac_app {
    const char **exec;                   /* NULL-terminated; may be empty */
    const char **pre_start, **post_stop; /* event handlers, or NULL */
    const char *user, *group;
    uint32_t *gids;
    size_t ngids;
    const char *working_dir; /* absolute, or NULL */
    struct ac_pairs env, user_annotations, user_labels;
    struct ac_mount_point *mount_points;
    size_t nmount_points;
    struct ac_port *ports;
    size_t nports;
    struct ac_isolator *isolators;
    size_t nisolators;
};
struct ac_dependency {
    const char *name, *id; /* id may be NULL, and may be shortened */
    struct ac_pairs labels;
    uint64_t size; /* bytes of the image, 0: not said */
};
struct image_manifest {
    const char *version; /* acVersion */
    const char *name;
    struct ac_pairs labels, annotations;
    struct ac_app *app; /* or NULL */
    struct ac_dependency *dependencies;
    size_t ndependencies;
    const char **whitelist; /* absolute paths, NULL-terminated; NULL: all */
};

struct ac_mount {
    const char *volume;
    const char *path; /* absolute in a prepared pod; users also write "data" for "/data" */
};
struct ac_volume {
    const char *name;
    bool empty;                      /* kind "empty"; else "host" */
    const char *source;              /* host: absolute path */
    bool read_only, read_only_given; /* given: wins over the mount point's own */
    bool recursive, recursive_given;
    uint32_t mode, uid, gid; /* empty: 0755, 0, 0 when not said */
    /* These are not in the specification. */
    const char *propagation;                             /* "private", "slave", "shared", or NULL */
    bool recursive_read_only, recursive_read_only_given; /* false: mounts below it stay writable */
};
struct ac_exposed_port {
    const char *name;
    uint32_t host_port;
    const char *host_ip;      /* or NULL */
    struct ac_port *pod_port; /* or NULL */
};
struct pod_app {
    const char *name;
    const char *image_name, *image_id; /* name may be NULL */
    struct ac_pairs image_labels;
    struct ac_app *app; /* replaces the image's; NULL: the image's own stands */
    bool read_only_rootfs;
    struct ac_mount *mounts;
    size_t nmounts;
    struct ac_pairs annotations;
};
struct pod_manifest {
    const char *version;
    struct pod_app *apps;
    size_t napps;
    struct ac_volume *volumes;
    size_t nvolumes;
    struct ac_isolator *isolators;
    size_t nisolators;
    struct ac_pairs annotations, user_annotations, user_labels;
    struct ac_exposed_port *ports;
    size_t nports;
};

/* The app or the volume of that name, or NULL. */
struct pod_app *pod_manifest_app(const struct pod_manifest *m, const char *name);
struct ac_volume *pod_manifest_volume(const struct pod_manifest *m, const char *name);
/* Whether any app mounts the volume. */
bool pod_manifest_mounts(const struct pod_manifest *m, const char *volume);

/* 0; ERR_MALFORMED with what is wrong and where ("app.exec[0]: ..."), ERR_LIMIT when the text is
 * longer than MANIFEST_MAX or the arena is used up. Nothing of the text is borrowed. */
int image_manifest_parse(struct arena *a, struct slice text, struct image_manifest *ret,
                         struct err *e);
int pod_manifest_parse(struct arena *a, struct slice text, struct pod_manifest *ret, struct err *e);
/* As text; indented by tabs when pretty. p NULL when the arena is used up. */
struct slice image_manifest_text(struct arena *a, const struct image_manifest *m, bool pretty);
struct slice pod_manifest_text(struct arena *a, const struct pod_manifest *m, bool pretty);

#endif
