"""`rkt cri`: devices of the Container Device Interface."""
import json
import os
import stat
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from harness.cri import CONTAINER, POD, Cri, pairs

GPU = [dict(name="example.com/gpu=0")]
IDS = [dict(host_id=200000, length=65536)]
# It does what NVIDIA's hooks do: it links to a mounted library, mounts, and runs a program in the container's root.
HOOK = """
import json, os, subprocess, sys
state = json.load(sys.stdin)
config = json.load(open(state["bundle"] + "/config.json"))
assert state["status"] == "creating" and "A=device" in config["process"]["env"]
assert state["id"] in open(f"/proc/{state['pid']}/cgroup").read()
assert os.readlink("/proc/self/ns/pid") == os.environ["HOST_PID"]
os.chdir(os.path.join(state["bundle"], config["root"]["path"]))
os.symlink(open("lib/gpu.so.1").read(), "lib/gpu.so")
subprocess.run(["mount", "-n", "--bind", "lib/gpu.so.1", "proc/version"], check=True)
subprocess.run(["unshare", "-m", "sh", "-c", "pivot_root . tmp && echo cached >/etc/cache"], check=True)
"""


@pytest.fixture
def cri(rkt: Any) -> Iterator[Any]:
    with Cri(rkt, f"--cdi-spec-dir={rkt.dir}/static", f"--cdi-spec-dir={rkt.dir}/dynamic") as server:
        yield server


def define(cri: Any, file: str = "static/gpu.json", common: Any = None, **edits: Any) -> None:
    (cri.rkt.dir / file).parent.mkdir(exist_ok=True)
    devices = [dict(name="0", containerEdits=edits), dict(name="1", containerEdits=dict(env=["B=second"]))]
    (cri.rkt.dir / file).write_text(json.dumps(dict(cdiVersion="0.7.0", kind="example.com/gpu", devices=devices, containerEdits=common), indent="\t"))


def shell_hook(script: str, stage: str = "createContainer", **more: Any) -> dict[str, Any]:
    return dict(hookName=stage, path="/bin/sh", args=["sh", "-c", script], **more)


@pytest.mark.parametrize("pid, users", [(CONTAINER, None), (POD, None), (CONTAINER, dict(mode=POD, uids=IDS, gids=IDS))])
def test_a_device_brings_its_edits(rkt: Any, cri: Any, pid: int, users: Any) -> None:
    cri.cni.mkdir()
    (cri.cni / "lo.conflist").write_text(json.dumps(dict(cniVersion="0.4.0", name="lo", plugins=[dict(type="loopback")] * 2)))
    os.mknod(rkt.dir / "zero", stat.S_IFCHR | 0o600, os.makedev(1, 5))
    (rkt.dir / "library").write_text("gpu.so.1")
    hook = dict(hookName="createContainer", path="/usr/bin/python3", args=["/usr/bin/python3", "-c", HOOK],
                env=["PATH=/usr/sbin:/usr/bin", "HOST_PID=" + os.readlink("/proc/self/ns/pid")])
    library = dict(hostPath=f"{rkt.dir}/library", containerPath="/lib/gpu.so.1", options=["ro", "nosuid", "nodev", "noexec", "rbind", "rprivate"])
    define(cri, common=dict(env=["A=common"], mounts=[library], hooks=[hook, shell_hook(f"cat >>{rkt.dir}/state", "createRuntime")]),
           env=["A=device"], additionalGids=[0, 77],
           deviceNodes=[dict(path="/dev/gpu/0", hostPath=f"{rkt.dir}/zero"), dict(path="/dev/gpu/1", type="c", major=1, minor=3, fileMode=0o640, uid=5, gid=6)])
    script = """echo $A $B; id -G; stat -c %T:%a:%u:%g /dev/gpu/*; head -c 3 /dev/gpu/0 | wc -c; cat /etc/cache /lib/gpu.so /proc/version; echo
                grep -c 'gpu.so.1 .* ro,nosuid,nodev,noexec' /proc/mounts; grep -c bundle /proc/mounts"""
    container = cri.start(cri.sandbox(namespaces=dict(network=POD, userns_options=users)), script, cdi_devices=GPU, envs=pairs(A="pod"),
                          annotations=pairs(**{"cdi.k8s.io/plugin": "example.com/gpu=0,example.com/gpu=1"}),
                          security=dict(run_as_username="web", readonly_rootfs=True, namespace_options=dict(pid=pid), masked_paths=["/proc/keys", "/sys/fs"]))
    cri.exited(container)
    assert cri.output(container).splitlines() == ["device second", "44 4 77", "5:600:33:44", "3:640:5:6", "3", "cached", "gpu.so.1" * 2, "1", "0"]
    assert json.loads((rkt.dir / "state").read_text())["id"] == container


def test_files_are_read_when_they_are_used_and_the_last_directory_counts(rkt: Any, cri: Any) -> None:
    sandbox = cri.sandbox()
    with pytest.raises(grpc.RpcError, match="no file in the CDI directories"):
        cri.create(sandbox, "true", cdi_devices=GPU)
    define(cri, env=["A=static"])
    (rkt.dir / "static/broken.yaml").write_text("{")
    assert cri.run(sandbox, "echo $A", cdi_devices=GPU) == "static" and "broken.yaml" in cri.log
    (rkt.dir / "dynamic").mkdir()
    (rkt.dir / "dynamic/gpu.yaml").write_text("\ufeff---\ncdiVersion: 0.5.0\nkind: example.com/gpu\ndevices:\n- name: 0\n  containerEdits:\n"
                                              "    env: [A=dynamic]\n", newline="\r\n")
    assert cri.run(sandbox, "echo $A", cdi_devices=GPU) == "dynamic"
    define(cri, "dynamic/again.json")
    with pytest.raises(grpc.RpcError, match="both .*again.json and .*gpu.yaml"):
        cri.create(sandbox, "true", cdi_devices=GPU)


def test_what_cannot_be_done_is_refused_with_its_cause(cri: Any) -> None:
    sandbox = cri.sandbox()
    cases: list[tuple[dict[str, Any], str]] = [
        (dict(env=["A"]), "gpu.json: line 9: env: expected NAME=VALUE"),
        (dict(envs=[]), "unknown key"),
        (dict(additionalGids=[-1]), "expected a number"),
        (dict(deviceNodes=[{}]), "path is missing"),
        (dict(deviceNodes=[dict(path="/dev/missing")]), "No such file"),
        (dict(deviceNodes=[dict(path="/dev/null", type="b")]), "not such a device"),
        (dict(mounts=[dict(hostPath="tmpfs", containerPath="/v", type="tmpfs")]), "type of mount"),
        (dict(mounts=[dict(hostPath=str(cri.logs), containerPath="/v", options=["sync"])]), "mount option"),
        (dict(mounts=[dict(hostPath=str(cri.logs), containerPath="/etc/passwd")], hooks=[shell_hook("true")]), "mount on"),
        (dict(intelRdt=dict(closID="a")), "intelRdt"),
        (dict(hooks=[shell_hook("true", "poststop")]), "poststop"),
        (dict(hooks=[dict(hookName="createRuntime", path="/missing")]), "run /missing"),
        (dict(hooks=[shell_hook("echo no driver >&2; exit 3")]), "status 3: no driver"),
        (dict(hooks=[shell_hook("exec sleep 1000", timeout=1)]), "timed out after 1s")]
    for edits, why in cases:
        define(cri, **edits)
        with pytest.raises(grpc.RpcError, match=why):
            cri.start(sandbox, "true", cdi_devices=GPU)


def test_a_pod_of_an_older_release_refuses_what_it_would_ignore(rkt: Any, cri: Any) -> None:
    sandbox = cri.sandbox()
    (rkt.folder(sandbox) / "stage1-level-2").unlink()
    for config in dict(cdi_devices=GPU), dict(security=dict(capabilities=dict(add_ambient=["CHOWN"]))):
        with pytest.raises(grpc.RpcError, match="recreate the pod"):
            cri.create(sandbox, "true", **config)
