"""Pods that take all memory or all disk of a fleet's worker, which has its own kernel and the shipped units and settings.
It is emulated, which is slow, so one test takes it through all steps."""
import contextlib
import json
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from harness.fleet import Fleet
from harness.kube_machines import IMAGE, booted, install
from harness.kube_objects import create, thing, wait_for_pods, web_pod
from harness.kubelet import beside
from harness.machines import Machine
from harness.own_kernel import boot_as_guest
from harness.vm import why_no_vms
from originals import original

pytestmark = [pytest.mark.slow, pytest.mark.vm, pytest.mark.no_sanitizer(reason="an emulated machine is too slow for it")]
VOLUMES = "/var/lib/stead-csi"
PROCESSES = "systemctl show -p MainPID -p ActiveState stead-fleet stead-kubelet stead-csi rkt-cri"
MKFS = dict(ext4=["mke2fs", "-qt", "ext4", "-O", "quota,project"], xfs=["mkfs.xfs", "-q"])


def start(a: Machine, **claims: str) -> None:
    """Each pod has a claim of its name at /v."""
    main = dict(volumeMounts=[dict(name="v", mountPath="/v")], resources=dict(requests=dict(memory="32Mi")))
    for name, size in claims.items():
        create(a, thing("v1", "PersistentVolumeClaim", name, accessModes=["ReadWriteOnce"], resources=dict(requests=dict(storage=size))),
               web_pod(name, main, volumes=[dict(name="v", persistentVolumeClaim=dict(claimName=name))]))
    wait_for_pods(a, *claims)


def directory_of(a: Machine, name: str) -> str:
    return f"{VOLUMES}/" + a.sh(f"stead kubectl get pvc {name} -o jsonpath={{.spec.volumeName}}")


def delete(a: Machine, w: Machine, name: str) -> None:
    directory = directory_of(a, name)
    a.sh(f"stead kubectl delete pod/{name} pvc/{name}")
    w.until(f"sleep 1; test ! -e {directory}")


def project_of(a: Machine, w: Machine, name: str) -> int:
    return int(w.sh(f"lsattr -dp {directory_of(a, name)}").split()[0])


def inside(a: Machine, name: str, script: str) -> Any:
    return a.run("stead", "kubectl", "exec", name, "--", "sh", "-ec", script, status=None)


@contextlib.contextmanager
def unharmed(a: Machine, w: Machine) -> Iterator[None]:
    """The fleet's programs and the pod db keep their processes, and work afterwards."""
    before = w.sh(PROCESSES)
    yield
    assert w.sh(PROCESSES) == before and before.count("=active") == 4
    assert inside(a, "db", "echo row >/v/after").returncode == 0
    status = json.loads(a.sh("stead kubectl get pod db -o json"))["status"]
    assert (status["phase"], status["containerStatuses"][0]["restartCount"]) == ("Running", 0)


def a_pod_takes_all_memory(a: Machine, w: Machine) -> None:
    create(a, web_pod("hungry"))
    wait_for_pods(a, "hungry")
    with unharmed(a, w):
        assert inside(a, "hungry", "exec busybox tail /dev/zero").returncode == 137
        # kubelet may evict the pod before the kernel has to kill it.
        if "oom_memcg=/kubepods.slice," not in w.sh("dmesg"):
            a.until("stead kubectl events --for pod/hungry | grep Evicted")


def a_pod_takes_all_disk(a: Machine, w: Machine) -> None:
    start(a, hog="10Mi")
    # The emulated machine writes as little as 10 MB a second, so most of its disk is filled at once.
    w.sh("fallocate -l $(($(df -m --output=avail / | tail -n 1) - 1600))M /filler")
    with unharmed(a, w):
        assert inside(a, "db", "(for i in $(busybox seq 120); do busybox head -c 1000000 /dev/zero; sleep 1; done >/v/rows 2>&1 &)").returncode == 0
        assert inside(a, "hog", "exec busybox dd if=/dev/zero of=/v/zeros bs=1M").returncode == 137
        assert "larger than its claim" in a.until("sleep 1; stead kubectl events --for pvc/hog | grep PodKilled")
        # kubelet looks every ten seconds, and would keep the condition for five minutes.
        a.sh("sleep 25")
        assert a.sh("""stead kubectl get node w -o 'jsonpath={..conditions[?(@.type=="DiskPressure")].status}'""") == "False"


def a_claim_is_enforced(a: Machine, w: Machine, kind: str) -> None:
    w.sh(f"mount -o loop,prjquota /{kind}.img {VOLUMES}")
    start(a, small="8Mi", large="16Mi")
    for name, size in ("small", 8), ("large", 16):
        done = inside(a, name, "mkdir /v/d; ! busybox dd if=/dev/zero of=/v/d/zeros bs=64k count=512; busybox stat -c %s /v/d/zeros")
        assert size - 1 <= int(done.stdout) / (1 << 20) <= size
    project = project_of(a, w, "small")
    delete(a, w, "small")
    w.sh(f"cd {VOLUMES}; mkdir other; chattr +P -p {project} other; fallocate -l 32M other/file")
    # The operator's own project applies to what is created in it.
    w.sh(f"chattr +P -p 7 {VOLUMES}")
    start(a, shared="1Mi")
    assert project_of(a, w, "shared") == 7
    delete(a, w, "large")
    delete(a, w, "shared")
    w.until(f"umount {VOLUMES}")


def test_a_worker_survives_greedy_pods() -> None:
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    if why_no_vms() or not shutil.which("mke2fs"):
        pytest.skip(why_no_vms() or "needs mke2fs")
    with booted(apiserver, "a") as (a,):
        programs, w = beside(apiserver), Machine(a.dir, "w", "10.0.0.2")
        w.verb("boot", w.address, "--no-servers")
        w.sh(IMAGE)
        install(a, "opt/kubernetes", apiserver, kubectl, *programs.values())
        install(w, "opt/kubernetes", programs["kubelet"], programs["kube-proxy"])
        kinds = [kind for kind, command in MKFS.items() if shutil.which(command[0])]
        for kind in kinds:
            w.sh(f"truncate -s 300M /{kind}.img")
            subprocess.run([*MKFS[kind], w.root / f"{kind}.img"], check=True)
        w = boot_as_guest(w, a)
        Fleet(a, "--kubernetes /opt/kubernetes --kubernetes-disable ingress").join("worker", w)
        a.sh("stead kubectl cordon a; stead kubectl wait --timeout=200s --for=condition=Ready node/w")
        a.until("stead kubectl get serviceaccount default")
        for kind in kinds:
            a_claim_is_enforced(a, w, kind)
        start(a, db="1Gi")
        a_pod_takes_all_disk(a, w)
        a_pod_takes_all_memory(a, w)
