/*
 * load: what prepare left in the pod's folder, which is the working directory.
 */
#ifndef RKT_ENGINE_LOAD_H
#define RKT_ENGINE_LOAD_H

#include "rkt/engine/engine.h"
#include "rkt/engine/plan.h"

#define PLAN_MAX    (32 << 20) /* bytes for manifest and plan: manifests have at most 4 MiB */
#define SECCOMP_MAX (4096 * 8) /* BPF_MAXINSNS instructions */

int load_manifest(struct arena *a, struct pod_manifest *ret, struct err *e);
/* Its plan, with the filter of each app unless no_seccomp. */
int load_plan(struct arena *a, const struct pod_manifest *m, bool lenient, bool no_seccomp,
              struct plan *ret, struct err *e);
/* The plan of one app. -ENOENT if the pod has no such app. */
int load_app(struct arena *a, const char *name, const struct settings *s, struct plan_app **ret,
             struct err *e);

#endif
