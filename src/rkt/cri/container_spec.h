/*
 * container_spec: the app that a CreateContainer request stands for.
 */
#ifndef RKT_CRI_CONTAINER_SPEC_H
#define RKT_CRI_CONTAINER_SPEC_H

#include "base/buf.h"
#include "rkt/cri/pods.h"
#include "rkt/prepare/compose.h"

struct container_spec {
    const struct sandbox *sandbox;
    const Cri__ContainerConfig *config;
    const char *id;
    const struct image *image;
    struct arena *a;
    struct err *e;

    /* These are the results. */
    struct composed composed;
    const char *log_path; /* "" if there is no log */
    struct buf filter;    /* A seccomp program of the request's own, if it is not empty. */
    Cri__LinuxUser user;
};

/* Fills composed, log_path and filter. Returns 0, or ERR_CONFIG for what is wrong or cannot be
 * done. */
int container_spec_make(struct container_spec *s);
/* As prepare.set_user: gives the app the numbers of its user and groups, and fills s->user. */
int container_spec_set_user(void *s, int root, struct ac_app *app, struct err *e);

/* Sets memory, cpu_shares and cgroup_conf by the resources that are not 0. A guest has cgroups
 * of version 2, whatever the host has. */
void resources_to_flags(const Cri__Resources *r, bool in_guest, struct arena *a,
                        struct app_flags *f);
/* Takes over the fields of an update that are not 0. Strings and lists are borrowed. */
void resources_merge(Cri__Resources *to, const Cri__Resources *update);

/* The files of container_security.c. */
const Cri__ContainerSecurity *container_security(const Cri__ContainerConfig *config);
int security_to_flags(struct container_spec *s, struct app_flags *f);

#endif
