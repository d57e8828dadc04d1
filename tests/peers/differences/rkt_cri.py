"""Pods of Kubernetes with rkt cri beside containerd."""
from differences.row import Difference as D

DIFFERENCES = {
    "rkt cri beside containerd": [
        D("A container gets `AC_APP_NAME`, `container=rkt` and a default for `SHELL`, as every app of rkt does. containerd sets none of them.",
          ["view"], [f"*.environment: adds '{name}'" for name in ("AC_APP_NAME", "container", "SHELL")]),
        D("With version 1 of cgroups, `/sys/fs/cgroup` is read-only and has a container's own cgroups for memory and CPUs. containerd "
          "mounts those of all controllers in a writable tmpfs.", ["view"],
          ["*.mounts: adds '/sys/fs/cgroup ro'", "*.mounts: lacks '/sys/fs/cgroup rw'"]),
        D("`/sys` is writable in a privileged container, as the CRI specifies. With containerd 1.6 it is read-only in a pod that has a "
          "network of its own.", ["view"], ["privileged.mounts: adds '/sys rw'", "privileged.mounts: lacks '/sys ro'"]),
    ],
}
