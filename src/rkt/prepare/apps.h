/*
 * apps: adds apps to a mutable pod and removes them, in its directory and its manifest.
 *
 * An app exists once the manifest lists it. Its files are made before that and removed after, so a
 * crash leaves at most files that the next app of that name, or the pod's removal, takes away.
 * The caller of each function holds the lock of pod_lock_apps.
 */
#ifndef RKT_PREPARE_APPS_H
#define RKT_PREPARE_APPS_H

#include "rkt/prepare/prepare.h"

/* Adds the one app of p->pod, and the volumes that it mounts. Returns 0, -EEXIST if the name is
 * taken, ERR_CONFIG if the pod has another volume of the same name, or as prepare_pod does. */
int apps_add(const struct prepare *p, const struct pod *pod, struct err *e);
/* Removes an app that does not run, with its log and the volumes that were only its own. Returns 0,
 * -ENOENT if the pod has no such app, or another negative code. */
int apps_remove(const struct pod *pod, struct arena *a, const char *name, struct err *e);
/* Removes the files of an app that the manifest does not list. */
int apps_remove_files(const struct pod *pod, const char *app, struct err *e);

#endif
