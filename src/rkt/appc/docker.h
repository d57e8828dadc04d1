/*
 * docker: the configuration of a Docker or OCI image, as an image manifest. Pure.
 *
 * Entrypoint and Cmd become one command, as appc has it, and are also kept apart as annotations, so
 * that a user's arguments can take Cmd's place, as they do with Docker.
 *
 * Unlike in Docker, a user other than root needs CAP_NET_BIND_SERVICE for ports below 1024. The
 * pod's hosts and resolv.conf hide the image's, which are left over from the machine that built it.
 */
#ifndef RKT_APPC_DOCKER_H
#define RKT_APPC_DOCKER_H

#include "rkt/appc/manifest.h"

#define DOCKER_ENTRYPOINT "appc.io/docker/entrypoint" /* JSON arrays of strings */
#define DOCKER_CMD        "appc.io/docker/cmd"
#define DOCKER_USER       "appc.io/docker/user" /* there when he was named without a group */

#define DOCKER_REPOSITORY                                                                          \
    "appc.io/docker/repository" /* "library/busybox"; docker2aci says it too */

#define DOCKER_STOP "appc.io/docker/stopsignal" /* "SIGINT": what asks the app to end */
#define DOCKER_STOP_TIMEOUT                                                                        \
    "appc.io/docker/stoptimeout" /* How long it may take then: see stopping.h. */

/* Whether these annotations, of an image or of an app in a pod, say that it was made for Docker. */
static inline bool docker_made(const struct ac_pairs *annotations)
{
    return ac_pairs_get(annotations, DOCKER_REPOSITORY);
}

/* Go's word for an architecture that an image may call as the kernel does; otherwise arch itself.
 */
const char *docker_arch(const char *arch);

/* Whether a user is root by name or number. */
bool docker_is_root(const char *user);

/* Where the image came from; what is NULL is left out. */
struct docker_source {
    const char *original;      /* as the user wrote it: "busybox:1" */
    const char *registry;      /* "registry-1.docker.io" */
    const char *repository;    /* "library/busybox" */
    const char *tag;           /* "latest" */
    const char *image_id;      /* digest of the configuration */
    const char *manifest_hash; /* digest of the manifest */
};

/* The strings of from are borrowed. 0; ERR_MALFORMED for what is no such configuration, or when
 * neither registry nor repository make a name; ERR_LIMIT when the arena is used up. */
int docker_to_manifest(struct arena *a, struct slice config, const struct docker_source *from,
                       struct image_manifest *ret, struct err *e);

/* The port that a name such as "80-tcp" or "8000-8010-udp" stands for, which is how an image's
 * ExposedPorts are called. Returns 0, ERR_MALFORMED for any other name, or ERR_LIMIT when the arena
 * is used up. */
int docker_port_of_name(struct arena *a, const char *name, struct ac_port *ret);

/* The command of an app of this image with the user's arguments (NULL-terminated, or NULL): in the
 * place of Cmd for an image that came from Docker, else after the image's own. NULL when the arena
 * is used up. */
const char **image_exec(struct arena *a, const struct image_manifest *m, const char *const *args);

#endif
