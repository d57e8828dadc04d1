"""What a booted machine needs in order to run Kubernetes."""
import contextlib
import os
import pathlib
import shutil
from typing import Iterator

from harness.kubelet import beside
from harness.lan import lacks
from harness.machines import Machine
from harness.node import CGROUPS, remove_cgroup

# kubelet writes these settings of the whole host where they differ. They are read-only in a machine, and a plain file covers each.
# A machine may have no controllers of cgroups, and has no /dev/kmsg. The disk is the host's, so its free space must not matter.
SETUP = """
cat >/root/cover <<'END'
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \\
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    path=/proc/sys/${setting%=*}
    [ ! -w $path ]
    echo ${setting#*=} >/run/${path##*/}
    mount --bind /run/${path##*/} $path
done
ln -s null /dev/kmsg
END
printf '%s\\n' [Unit] Before=stead-kubelet.service [Service] Type=oneshot RemainAfterExit=yes 'ExecStart=sh -e /root/cover' \\
    [Install] RequiredBy=stead-kubelet.service >/etc/systemd/system/cover.service
systemctl enable --now cover
echo KUBE_PROXY_ARGUMENTS=--oom-score-adj=0 --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 \\
    --conntrack-tcp-timeout-close-wait=0 >/etc/stead/kubernetes.env
cat >/etc/stead/kubelet.yaml <<END
cgroupsPerQOS: false
enforceNodeAllocatable: []
singleProcessOOMKill: true
failSwapOn: false
oomScoreAdj: 0
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
END
cd /root
mkdir -p image/bin image/www
cp "$(command -v busybox)" image/bin/
ln -s busybox image/bin/sh
stead rkt image build --format=oci --name=example.com/web --version=1.0 --output=web.tar image /bin/sh
stead rkt fetch --insecure-options=image oci:web.tar
"""
# kubelet gives every container a CPU weight. Where the host has that controller in version 1, rkt alone gets to see it. Only the
# host's own root has the file release_agent.
WITH_VERSION_1 = """
cat >/root/cri <<END
mount -t tmpfs -o mode=755 none /sys/fs/cgroup
cd /sys/fs/cgroup
mkdir cpu unified
mount -t cgroup2 none unified
mount -t cgroup -o cpu none cpu
[ ! -e cpu/release_agent ]
exec $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/rkt-cri.service)
END
mkdir /etc/systemd/system/rkt-cri.service.d
printf '%s\\n' [Service] ExecStart= 'ExecStart=unshare --mount --propagation=slave sh -e /root/cri' \\
    >/etc/systemd/system/rkt-cri.service.d/cgroups.conf
systemctl daemon-reload
"""


@contextlib.contextmanager
def own_cpu_cgroup() -> Iterator[pathlib.Path | None]:
    """Machines that boot meanwhile have a new cgroup as the root of version 1's cpu hierarchy. Gives it, or None without that."""
    rows = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    parents = [CGROUPS / "cpu" / path[1:] for _, name, path in rows if name == "cpu"]
    if not parents:
        yield None
        return
    group = parents[0] / f"stead-kubernetes-{os.urandom(4).hex()}"
    group.mkdir()
    (group / "cgroup.procs").write_text("0")
    try:
        yield group
    finally:
        (group.parent / "cgroup.procs").write_text("0")
        remove_cgroup(group)


def install(machine: Machine, directory: str, *programs: str | pathlib.Path) -> None:
    target = machine.root / directory
    target.mkdir(mode=0o755)
    for path in programs:
        shutil.copy(path, target)


def prepare(machine: Machine, version_1: pathlib.Path | None) -> None:
    """It lasts through reboots, and includes the image example.com/web:1.0. version_1 is what own_cpu_cgroup has given."""
    machine.sh(SETUP + (WITH_VERSION_1 if version_1 else ""))


def host_lacks(apiserver: str) -> str:
    """Returns why machines on this host cannot run Kubernetes, or ""."""
    needed = *beside(apiserver).values(), "busybox", "iptables", "curl", "openssl"
    if missing := [str(name) for name in needed if not shutil.which(name)]:
        return f"needs {', '.join(missing)}"
    return lacks("vxlan") or ("" if os.path.isdir("/proc/sys/net/bridge") else "kube-proxy needs the kernel module br_netfilter")
