"""Pods of Kubernetes with rkt cri beside containerd."""
from differences.row import Difference as D

DIFFERENCES = {
    "rkt cri beside containerd": [
        D("`kubectl exec` of a program that does not exist prints the reason and exits with 203, as `rkt app exec` does. With "
          "containerd, the request fails and kubectl exits with 1.", ["exec_and_attach"], ["exit code for a missing program: 203 instead of 1"]),
        D("A container gets `AC_APP_NAME`, `container=rkt` and a default for `SHELL`, as every app of rkt does. containerd sets none of them.",
          ["view"], [f"*.environment: adds '{name}'" for name in ("AC_APP_NAME", "container", "SHELL")]),
        D("With version 1 of cgroups, `/sys/fs/cgroup` is read-only and has a container's own cgroups for memory and CPUs. containerd "
          "mounts those of all controllers in a writable tmpfs.", ["view"],
          ["*.mounts: adds '/sys/fs/cgroup ro'", "*.mounts: lacks '/sys/fs/cgroup rw'"]),
        D("`/sys` is writable in a privileged container, as the CRI specifies. With containerd 1.6 it is read-only in a pod that has a "
          "network of its own.", ["view"], ["privileged.mounts: adds '/sys rw'", "privileged.mounts: lacks '/sys ro'"]),
    ],
}
