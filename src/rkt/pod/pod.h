/*
 * pod: a pod's folder, and its life.
 *
 *     embryo/ -> prepare/ -> prepared/ -> run/ -> exited-garbage/ -> removed
 *                   |            |
 *                   +--> garbage/ <--+
 *
 * The state is where the folder lies and whether somebody holds its lock (flock on the folder
 * itself); a move is one rename. So nothing has to be written down about a crash: the lock is gone
 * with its holder.
 *
 * The engine runs with the folder as its working directory. Layout: docs/formats/rkt-pod.md.
 *
 * Other engines need not know these files:
 *
 *   name                    see name.h; a lock on prepared/ guards the move to run/
 *   service                 empty; marks a pod of `rkt run --service`
 *   pod-created             empty; its mtime is the time of creation
 *   engine                  "kvm", "fly" or the path of another stage1; usually absent
 *   private-users-prepared  SHIFT:COUNT
 *   mds-token               32 hex digits for the metadata service
 *   vm-sessions             a virtual machine's socket for enter and kill
 *   appsinfo/APP/manifest   the image's manifest
 *   appsinfo/APP/signer     who signed the image, if anybody
 *   appsinfo/APP/origin     what a trust policy judges (store/origin.h), if one is enforced
 *   appsinfo/APP/devices/   copies of the device nodes that are volumes; root only
 */
#ifndef RKT_POD_POD_H
#define RKT_POD_POD_H

#include "rkt/appc/manifest.h"
#include "rkt/conf.h"

#define UUID_TEXT 37 /* with the NUL */

enum pod_state {
    POD_EMBRYO,
    POD_PREPARING,
    POD_ABORTED_PREPARE,
    POD_PREPARED,
    POD_RUNNING,
    POD_DELETING,
    POD_EXITED_DELETING,
    POD_EXITED,
    POD_EXITED_GARBAGE,
    POD_GARBAGE,
};

enum pod_place { /* the folders, in the order of a pod's life */
                 PLACE_EMBRYO,
                 PLACE_PREPARE,
                 PLACE_PREPARED,
                 PLACE_RUN,
                 PLACE_EXITED_GARBAGE,
                 PLACE_GARBAGE,
                 PLACES,
};

struct pod {
    char uuid[UUID_TEXT];
    enum pod_state state; /* when it was opened or last moved */
    int fd;               /* its folder; holds the lock, if taken */
    bool locked;
    char *path; /* absolute, as it was when opened or last moved */
};

/* "running", "exited garbage"...: the words of `rkt list`. */
const char *pod_state_text(enum pod_state s);

/* DATA/pods/NAME, owned by the caller. */
char *pod_place_path(const struct rkt *r, enum pod_place place);

/* A new pod with a new UUID, in prepare/ and locked. */
int pod_new(const struct rkt *r, struct pod **ret, struct err *e);
/* The pod of that name (name.h), or else the one whose UUID begins so. -ENOENT, -ENOTUNIQ, -EINVAL
 * with upstream's texts. Not locked. What lies in garbage/ is not found. */
int pod_find(const struct rkt *r, const char *prefix, struct pod **ret, struct err *e);
/* The pod of that whole UUID, looked for in this place and the later ones. Returns 0, -ENOENT
 * if it is gone, or another negated errno if that is not known. *ret is NULL after a failure. */
int pod_open(const struct rkt *r, enum pod_place first, const char *uuid, struct pod **ret,
             struct err *e);
void pod_close(struct pod *p); /* gives up the lock; NULL is good */
static inline void cleanup_pod_p(struct pod **p)
{
    pod_close(*p);
}
#define cleanup_pod __attribute__((cleanup(cleanup_pod_p)))

struct pod_id {
    char uuid[UUID_TEXT];
    enum pod_place place;
};
/* Every pod that lies in the places from first to last, each once, by UUID; the caller frees *ret.
 * Names only: thousands of pods are opened one after the other. */
int pod_list(const struct rkt *r, enum pod_place first, enum pod_place last, struct pod_id **ret,
             size_t *ret_n, struct err *e);

/* The pods that there were at the first search, so that a command with many arguments reads them
 * once and not for each argument. It starts zeroed. */
struct pod_index {
    struct pod_id *ids; /* NULL until they are listed */
    char **names;       /* of each pod, or NULL if it has none; NULL until they are read */
    struct err unread;  /* Its code is negative if the name of a pod could not be read. */
    size_t n;
};
void pod_index_deinit(struct pod_index *index);
#define cleanup_pod_index __attribute__((cleanup(pod_index_deinit)))
/* Lists the pods unless that has been done. Returns as pod_list does. */
int pod_index_list(const struct rkt *r, struct pod_index *index, struct err *e);
/* As pod_find, among the pods of the index. The pod's state is that of now. */
int pod_index_find(const struct rkt *r, struct pod_index *index, const char *prefix,
                   struct pod **ret, struct err *e);

/* Takes the lock without waiting: -EBUSY when another has it. */
int pod_lock(struct pod *p);
/* Moves a locked pod on: to POD_PREPARED, POD_RUNNING, POD_EXITED_GARBAGE or POD_GARBAGE. -ENOENT:
 * another was faster. Nothing is synced. */
int pod_move(const struct rkt *r, struct pod *p, enum pod_state to, struct err *e);

/* Its manifest, read from the file `pod`. All of it lies in the arena. */
int pod_read_manifest(const struct pod *p, struct arena *a, struct pod_manifest *ret,
                      struct err *e);
/* Whether the pod runs and has an app of the image with this key. One that cannot be read may. */
bool pod_runs_image(const struct rkt *r, const struct pod_id *id, const char *key);

#endif
