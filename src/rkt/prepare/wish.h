/*
 * wish: what the user asks of a pod, in his own words: the flags of `run` and `prepare`. What they
 * mean is decided by compose.h; what is wrong with them, too.
 */
#ifndef RKT_PREPARE_WISH_H
#define RKT_PREPARE_WISH_H

#include <stdbool.h>
#include <stddef.h>

#define POD_APPS_MAX 256 /* each costs the engine a process, a root and some descriptors */

/* NULL-terminated; NULL: none. */
typedef const char *const *words;

/* Flags that follow an image. NULL: not given. */
struct app_flags {
    const char *name, *exec, *user, *group, *working_dir, *signature;
    const char *memory, *cpu, *cpu_shares, *oom_score_adj, *seccomp;
    const char *stop_signal, *stop_timeout;
    words gids, mounts, env, caps_retain, caps_remove;
    words annotations, user_annotations, user_labels;
    bool read_only_rootfs, pid1;
    /* Only an app of a mutable pod has these. */
    words mnt_volumes, masked_paths, read_only_paths, cgroup_conf, ambient_caps, mount_options;
    const char *streams[3], *pid, *log_path, *apparmor;
    bool stdin_once, privileged;
};

struct app_wish {
    const char *image; /* a reference, as fetch takes it */
    words args;        /* those after "--" */
    struct app_flags flags;
};

/* Flags of the whole pod, as far as they change what is prepared. */
struct pod_flags {
    words volumes, mounts, ports, env, env_files;
    bool inherit_env;
    bool best_effort_limits; /* isolators nobody can enforce are left out */
};

/* Flags that only a mutable pod has. */
struct sandbox_flags {
    words annotations, user_annotations, user_labels, sysctls;
    const char *cgroup_parent;
};

#endif
