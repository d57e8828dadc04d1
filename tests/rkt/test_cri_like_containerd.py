"""`rkt cri`: what containers find under containerd, and so rely on."""
import os
import pathlib
import signal
import tarfile
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from harness.cri import CONTAINER, NODE, POD, RUNNING, Cri, pairs
from harness.images import Layered, write_layout
from harness.streams import SUCCESS, Node, Spdy
from harness.wait import until

MIB = 1 << 20
IDS = [dict(host_id=200000, length=65536)]
USERS = pytest.mark.parametrize("users", [None, dict(mode=POD, uids=IDS, gids=IDS)], ids=["host-users", "own-users"])


@pytest.fixture
def cri(rkt: Any) -> Iterator[Any]:
    with Cri(rkt) as server:
        server.cni.mkdir()
        (server.cni / "lo.conflist").write_text('{"cniVersion": "0.4.0", "name": "lo", "plugins": [{"type": "loopback"}, {"type": "loopback"}]}')
        yield server


def each_way(cri: Any, sandbox: str, script: str, **config: Any) -> set[str]:
    """The outputs of the script as a container's program, as a probe, and through Exec without and with a terminal."""
    node = Node(cri)
    node.container = cri.start(sandbox, f"{script}; echo end; exec sleep 1000", **config)
    until(lambda: "end" in cri.output(node.container))
    outputs = [cri.output(node.container).removesuffix("end\n"), node.sync(script).out.decode()]
    for tty in False, True:
        with node.exec(Spdy, script, ["stdin", "stdout"], tty) as client:
            outputs.append(client.finish().get("stdout", b"").decode())
    return {" ".join(output.split()) for output in outputs}


@USERS
@pytest.mark.parametrize("user", ["root", "web"])
def test_the_standard_streams_open_by_name(cri: Any, users: Any, user: str) -> None:
    sandbox = cri.sandbox(namespaces=dict(network=POD, userns_options=users))
    assert each_way(cri, sandbox, "echo open </dev/stdin >/dev/stdout", has_stdin=True, security=dict(run_as_username=user)) == {"open"}


@USERS
@pytest.mark.parametrize("pid", [POD, CONTAINER])
def test_commands_are_confined_as_their_container_is(cri: Any, users: Any, pid: int) -> None:
    script = ("grep -E '^(Cap|NoNew|Seccomp|[UG]id|Groups|SigBlk)' /proc/self/status; cat /proc/self/cgroup /proc/self/oom_score_adj; "
              "for n in /proc/$$/ns/*; do readlink $n; done; ls --color=never /proc/$$/fd; umask")
    security = dict(run_as_username="web", seccomp=dict(profile_type=0), no_new_privs=pid == POD, namespace_options=dict(pid=pid),
                    capabilities=dict(drop=["ALL"], add=["CHOWN"], add_ambient=["NET_BIND_SERVICE"]))
    sandbox = cri.sandbox(namespaces=dict(network=POD, userns_options=users))
    seen, = each_way(cri, sandbox, script, security=security, resources=dict(oom_score_adj=900))
    assert f"CapEff: {0x400:016x} CapBnd: {0x401:016x} CapAmb: {0x400:016x}" in seen and "Seccomp: 2" in seen


@pytest.mark.parametrize("pid", [POD, CONTAINER])
def test_probes_end_with_their_container_or_the_server(cri: Any, pid: int) -> None:
    node = Node(cri)
    node.container = cri.start(node.sandbox, "exec sleep 1000", security=dict(namespace_options=dict(pid=pid)))
    calls = [node.sync("sleep 4321; true", later=True)]
    until(lambda: node.runs("4321"))
    cri.process.kill()
    cri.end(signal.SIGKILL)
    cri.serve()
    until(lambda: not node.runs("4321"))
    assert node.sync("echo long #" + "x" * 20000).out == b"long\n"
    calls = [node.sync(f"touch /tmp/{i}; exec sleep 1000", later=True) for i in range(70)]
    until(lambda: len(node.sync("ls /tmp").out.split()) == len(calls))
    cri.StopContainer(id=node.container)
    assert {call.result().exit_code for call in calls} == {137}


def test_an_attached_client_gets_all_output_and_holds_up_no_probe(cri: Any) -> None:
    node = Node(cri)
    node.container = cri.start(node.sandbox, f"read go; head -c {24 * MIB} /dev/zero", has_stdin=True, log_path="")
    with node.attach(Spdy, node.container) as client:
        client.send("stdin", b"\n")
        assert node.sync("sleep 3").exit_code == 0  # This is the client's pause.
        got = client.finish()
    assert (len(got["stdout"]), got["error"]) == (24 * MIB, SUCCESS)


def test_what_the_pod_says_is_kept(cri: Any) -> None:
    sysctls = pairs(**{"net/ipv4/ip_unprivileged_port_start": "80"})
    sandbox = cri.sandbox(namespaces=dict(network=POD), dns_config=dict(options=["timeout:1 attempts:2"]), on_linux=dict(sysctls=sysctls))
    script = "echo $container; tail -n 1 /etc/resolv.conf; cat /proc/sys/net/ipv4/ip_unprivileged_port_start"
    assert cri.run(sandbox, script, envs=pairs(container="mine")) == "mine\noptions timeout:1 attempts:2\n80"
    assert cri.run(sandbox, "echo $container", image=cri.add_image(Env=["container=oci"]), security=dict(selinux_options=b"\x1a\x05spc_t")) == "oci"
    assert cri.log.count("seLinuxOptions have no effect") == 1
    with pytest.raises(grpc.RpcError, match="has a line break"):
        cri.sandbox(dns_config=dict(options=["a\nb"]))


def test_a_pod_of_the_host_has_its_name_and_queues(cri: Any) -> None:
    script = "cp /bin/sh /dev/sh && /dev/sh -c 'readlink /proc/self/ns/uts; grep -c mqueue /proc/mounts'"
    own = os.readlink("/proc/self/ns/uts")
    assert cri.run(cri.sandbox(namespaces=dict(ipc=NODE)), script).split() == [own, "1"]
    assert own not in cri.run(cri.sandbox(namespaces=dict(network=POD)), script)


@pytest.mark.parametrize("privileged", [False, True])
def test_limits_are_the_containers_own_and_fall_below_its_cache(cri: Any, privileged: bool) -> None:
    if privileged and not pathlib.Path("/sys/fs/cgroup/memory").exists():
        pytest.skip("with cgroups of version 2, a privileged container sees the node's")
    node = Node(cri)
    node.container = cri.start(cri.sandbox(privileged=privileged), "exec sleep 1000", security=dict(privileged=privileged),
                               resources=dict(memory_limit_in_bytes=200 * MIB), mounts=[dict(host_path=str(cri.logs), container_path="/v")])
    assert node.sync("truncate -s 60M /v/big && md5sum /v/big && head -c 12000000 /dev/zero >/dev/shm/held").exit_code == 0
    cri.UpdateContainerResources(id=node.container, on_linux=dict(memory_limit_in_bytes=32 * MIB))
    with pytest.raises(grpc.RpcError, match="uses more memory"):
        cri.UpdateContainerResources(id=node.container, on_linux=dict(memory_limit_in_bytes=8 * MIB))
    limits = node.sync("cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes pids.max pids/pids.max").out.split()
    assert limits == [b"%d" % (32 * MIB), b"max"] and cri.status(node.container).state == RUNNING


@USERS
def test_an_image_is_a_read_only_volume_for_as_long_as_it_is_used(rkt: Any, cri: Any, users: Any) -> None:
    links = {name: (b"", dict(type=tarfile.SYMTYPE, linkname=to)) for name, to in [("link", "/a"), ("out", "/etc")]}
    image = Layered({"a": None, "a/old": b"", "a/one": b"1"}, {"a/.wh.old": b"", "a/two": b"2", **links}, Cmd=None)
    rkt("fetch", "--insecure-options=image", f"oci:{write_layout(rkt.dir / 'data', {'1': image})}:1")

    def mount(target: str, sub_path: str = "") -> dict[str, Any]:
        return dict(container_path=target, image=dict(image=image.config), image_sub_path=sub_path)

    sandbox = cri.sandbox(namespaces=dict(network=POD, userns_options=users))
    for wrong in "missing", "out", "../rootfs":
        with pytest.raises(grpc.RpcError, match="in the image"):
            cri.create(sandbox, "true", mounts=[mount("/v", wrong)])
    container = cri.create(sandbox, "ls /all/a; cat /sub/one /file; stat -c %u /file; touch /all/x /sub/x /file 2>&1 | grep -c Read-only",
                           mounts=[mount("/all"), mount("/sub", "link"), mount("/file", "a/two")])
    cri.RemoveImage(image=dict(image=image.config))
    rkt("image", "gc")
    cri.StartContainer(id=container)
    assert cri.exited(container).mounts[0].image.image == image.config
    assert cri.output(container).split() == ["one", "two", "120", "3"] and list(rkt.dir.glob("**/rootfs/a/two"))
    cri.RemoveContainer(id=container)
    rkt("image", "gc")
    assert not list(rkt.dir.glob("**/rootfs/a/two"))
