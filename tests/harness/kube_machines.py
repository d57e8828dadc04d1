"""What a booted machine needs in order to run Kubernetes."""
import contextlib
import hashlib
import os
import pathlib
import shutil
import subprocess
from typing import Iterator

import pytest

from harness.api import ROOT
from harness.kubelet import beside
from harness.lan import kernel_lacks
from harness.machines import Machine, Machines
from harness.node import CGROUPS, remove_cgroup

IMAGE = """
cd /root
mkdir -p image/bin image/www
cp "$(command -v busybox)" image/bin/
ln -s busybox image/bin/sh
stead rkt image build --format=oci --name=example.com/web --version=1.0 --output=web.tar image /bin/sh
stead rkt fetch --insecure-options=image oci:web.tar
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


def install(machine: Machine, directory: str | pathlib.Path, *programs: str | pathlib.Path) -> None:
    target = machine.root / directory
    target.mkdir(mode=0o755, parents=True)
    for path in programs:
        shutil.copy(path, target)


def publish(machine: Machine, version: str, apiserver: str, kubectl: str) -> pathlib.Path:
    """Lays the programs out in /srv as the release site does, and returns their directory."""
    arch = subprocess.run(["dpkg", "--print-architecture"], capture_output=True, text=True).stdout.strip()
    directory: pathlib.Path = machine.root / f"srv/{version}/bin/linux/{arch}"
    install(machine, directory, apiserver, kubectl, *beside(apiserver).values())
    for file in list(directory.iterdir()):
        pathlib.Path(f"{file}.sha256").write_text(hashlib.sha256(file.read_bytes()).hexdigest())
    return directory


def prepare(machine: Machine, version_1: pathlib.Path | None) -> None:
    """It lasts through reboots, and includes the image example.com/web:1.0. version_1 is what own_cpu_cgroup has given."""
    machine.run("bash", "-s", "version-1" if version_1 else "", stdin=(ROOT / "src/stead/demo/kubelet.sh").read_text())
    machine.sh(IMAGE)


def host_lacks(apiserver: str) -> str:
    """Returns why machines on this host cannot run Kubernetes, or ""."""
    if os.geteuid() != 0:
        return "machines need root"
    needed = *beside(apiserver).values(), "busybox", "iptables", "curl", "openssl", "ip", "nft", "unshare"
    if missing := [str(name) for name in needed if not shutil.which(name)]:
        return f"needs {', '.join(missing)}"
    return kernel_lacks("vxlan") or ("" if os.path.isdir("/proc/sys/net/bridge") else "kube-proxy needs the kernel module br_netfilter")


@contextlib.contextmanager
def booted(apiserver: str, *names: str, prefix: str = "10.0.0.") -> Iterator[list[Machine]]:
    """New machines that are prepared, but lack Kubernetes' programs. It skips the test if the host cannot run those."""
    if reason := host_lacks(apiserver):
        pytest.skip(reason)
    with own_cpu_cgroup() as version_1, Machines() as network:
        machines = network.boot_all(*names, prefix=prefix)
        if not version_1 and "cpu" not in machines[0].sh("cat /sys/fs/cgroup/cgroup.controllers").split():
            pytest.skip("the machines get no cpu controller of cgroups")
        for machine in machines:
            prepare(machine, version_1)
        yield machines
