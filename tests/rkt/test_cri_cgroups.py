"""`rkt cri` where cgroups have only version 2, with both of kubelet's drivers."""
import os
import pathlib
import subprocess

import pytest
from grpc import StatusCode
from test_cri import OWN_PID, refused, waiting

from harness.cri import NOT_READY, Cri, pairs
from harness.wait import until

ROOT = pathlib.Path("/sys/fs/cgroup")
TOP = f"steadtest{os.getpid()}"
PARENTS = dict(cgroupfs=f"{TOP}/burstable/pod1", systemd=f"{TOP}.slice/{TOP}-burstable.slice/{TOP}-burstable-pod1_2.slice")


def systemd_runs():
    return os.path.exists("/run/systemd/system") and pathlib.Path("/proc/1/comm").read_text() == "systemd\n"


@pytest.fixture(params=PARENTS)
def driver(request, rkt):
    if not (ROOT / "cgroup.controllers").exists() or (ROOT / "cgroup.type").exists():
        pytest.skip("this needs the machine's topmost cgroup, and only version 2")
    if request.param == "systemd" and not systemd_runs():
        pytest.skip("this needs systemd as process 1")
    yield request.param
    if request.param == "systemd":
        subprocess.run(["systemctl", "stop", f"{TOP}.slice"], check=True)
    for group, _, _ in os.walk(ROOT / TOP, topdown=False):
        os.rmdir(group)


def test_the_default_driver_is_systemd_where_that_is_possible(rkt):
    possible = (ROOT / "cgroup.controllers").exists() and systemd_runs()
    with Cri(rkt, "--cgroup-driver=auto") as cri:
        assert cri.RuntimeConfig().on_linux.cgroup_driver == (not possible)
    if not possible:
        assert "needs a running systemd" in rkt("cri", "--cgroup-driver=systemd", status=254).err


@pytest.mark.slow
def test_a_pod_below_kubelets_parent(rkt, driver):
    parent = ROOT / PARENTS[driver]
    with Cri(rkt, f"--cgroup-driver={driver}") as cri:
        assert cri.RuntimeConfig().on_linux.cgroup_driver == (driver == "cgroupfs")
        with refused(StatusCode.INVALID_ARGUMENT, f"cgroupDriver: {driver}"):
            cri.sandbox(on_linux=dict(cgroup_parent="/a" if driver == "systemd" else "/a.slice"))
        sandbox = cri.sandbox(privileged=True, on_linux=dict(cgroup_parent=f"/{PARENTS[driver]}"))
        limits = dict(memory_limit_in_bytes=64 << 20, memory_swap_limit_in_bytes=96 << 20, cpu_shares=1024, cpu_quota=90000, cpu_period=100000,
                      cpuset_cpus="0", unified=pairs(**{"memory.oom.group": "1"}))
        container = waiting(cri, sandbox, "echo 1 2>/dev/null >/sys/fs/cgroup/cpu.weight; cat /proc/self/cgroup /sys/fs/cgroup/memory.max; ",
                            resources=limits, security=OWN_PID)
        group = parent / (f"rkt-{sandbox}.scope" if driver == "systemd" else "") / f"{sandbox}.{container}"

        assert driver != "systemd" or (group.parent / f"pod.{sandbox.replace('-', '').zfill(64)}").is_dir()

        def settings():
            return [(group / name).read_text().strip() for name in "memory.max memory.swap.max memory.oom.group cpu.max cpu.weight cpuset.cpus".split()]
        assert cri.output(container).split() == ["0::/", str(64 << 20), "up"]
        assert settings() == [str(64 << 20), str(32 << 20), "1", "90000 100000", "100", "0"]
        cri.UpdateContainerResources(id=container, on_linux=dict(memory_limit_in_bytes=128 << 20, cpu_quota=-1, cpu_shares=2))
        if driver == "systemd":
            subprocess.run(["systemctl", "daemon-reload"], check=True)
            order = subprocess.check_output(["systemctl", "show", "--property=After,Before", group.parent.name], text=True)
            assert "network.target" in order and "kubelet.service" in order
        assert settings() == [str(128 << 20), "0", "1", "max 100000", "1", "0"]
        assert cri.ExecSync(id=container, cmd=["/bin/sh", "-c", "cat /proc/self/cgroup"]).out == b"0::/\n"
        script = "d=/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup); mkdir $d/below && echo $d"
        assert cri.run(sandbox, script, security=dict(privileged=True)).startswith(f"{group.parent}/{sandbox}.")
        hungry = cri.start(sandbox, "tail /dev/zero; sleep 1000", resources={**limits, "memory_limit_in_bytes": 16 << 20, "memory_swap_limit_in_bytes": 0})
        assert (cri.exited(hungry).reason, cri.exited(hungry).exit_code) == ("OOMKilled", 137)
        cri.end()
        cri.serve()
        stats, = cri.ListContainerStats().stats
        assert stats.cpu.usage_core_nano_seconds.value > 0 and 0 < stats.memory.working_set_bytes.value < 64 << 20
        cri.StopPodSandbox(id=sandbox)
        assert cri.PodSandboxStatus(id=sandbox).status.state == NOT_READY
        until(lambda: not list(parent.glob(f"*{sandbox}*")))
        assert cri.run(cri.sandbox(), "echo without a parent") == "without a parent"
