"""`rkt cri`: sandboxes and containers, as a kubelet asks for them."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess

import grpc
import pytest
from grpc import StatusCode

from harness.cri import CONTAINER, CREATED, EXITED, FILES, NODE, NOT_READY, POD, READY, RUNNING, TARGET, Cri, pairs
from harness.pods import WAITS
from harness.reach import need_others_reach
from harness.wait import until

OWN_PID = dict(namespace_options=dict(pid=CONTAINER))


@pytest.fixture
def cri(rkt):
    with Cri(rkt) as server:
        yield server


@contextlib.contextmanager
def refused(code, text=""):
    with pytest.raises(grpc.RpcError) as caught:
        yield
    assert (caught.value.code(), text in caught.value.details()) == (code, True), caught.value.details()


def waiting(cri, sandbox, script="", **config):
    container = cri.start(sandbox, script + WAITS, **config)
    until(lambda: "up" in cri.output(container))
    return container


def write_network(cri, plugin="ptp"):
    cri.cni.mkdir(exist_ok=True)
    (cri.cni / "10-pods.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [
        {"type": plugin, "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "dataDir": str(cri.rkt.dir / "leases")}}]}))


def test_the_runtime_describes_itself(cri):
    def network():
        return next((c.status, c.reason) for c in cri.Status().status.conditions if c.type == "NetworkReady")
    assert (cri.Version().version, cri.Version().runtime_api_version) == ("0.1.0", "v1")
    assert cri.RuntimeConfig().on_linux.cgroup_driver == 1 and cri.socket.stat().st_mode & 0o777 == 0o600
    assert network() == (False, "NetworkPluginNotReady")
    with refused(StatusCode.UNKNOWN, "no network configuration"):
        cri.sandbox(namespaces=dict(network=POD))
    write_network(cri, "missing")
    assert network() == (False, "NetworkPluginNotReady")
    assert '10-pods.conflist: could not find plugin "missing"' in cri.Status().status.conditions[1].message
    write_network(cri)
    assert network() == (True, "")
    with refused(StatusCode.UNIMPLEMENTED):
        cri.CheckpointContainer(id="x")


def test_the_life_of_a_sandbox_and_its_containers(rkt, cri):
    events = cri.GetContainerEvents()
    cri.Version()
    labels = pairs(app="web", empty="")
    sandbox = cri.sandbox(labels=labels, annotations=pairs(note="ü\n"))
    container = cri.create(sandbox, "echo out; exit 3", labels=labels)
    assert cri.status(container).state == CREATED and len(container) == 64
    cri.StartContainer(id=container[:12])
    status = cri.exited(container)
    assert (status.exit_code, status.reason, cri.output(container)) == (3, "Error", "out\n")
    assert 0 < status.created_at <= status.started_at <= status.finished_at and status.image_id.startswith("sha256:")
    with refused(StatusCode.UNKNOWN, "is exited"):
        cri.StartContainer(id=container)
    running = waiting(cri, sandbox)
    for wanted, found in [({}, {container, running}), (dict(state=dict(state=RUNNING)), {running}), (dict(state={}), set()),
                          (dict(label_selector=labels), {container}), (dict(label_selector=pairs(app="db")), set()),
                          (dict(sandbox_id="f"), set()), (dict(id=running[:8], sandbox_id=sandbox), {running})]:
        assert {c.id for c in cri.ListContainers(filter=wanted).containers} == found, wanted
    cri.StopPodSandbox(id=sandbox)
    status = cri.PodSandboxStatus(id=sandbox).status
    assert (status.state, status.annotations[0].value, status.on_linux.namespaces.options.network) == (NOT_READY, "ü\n", NODE)
    assert cri.status(running).exit_code == 137 and not cri.ListPodSandbox(filter=dict(state={})).items
    with refused(StatusCode.UNKNOWN, "not ready"):
        cri.create(sandbox, "true")
    rkt("gc", "--grace-period=0s")
    cri.RemoveContainer(id=container)
    assert [c.id for c in cri.ListContainers().containers] == [running]
    cri.RemovePodSandbox(id=sandbox)
    assert not cri.ListPodSandbox().items and rkt.folder(sandbox) is None
    seen = {}
    while 3 not in seen.get(sandbox, []):
        event = next(events)
        seen.setdefault(event.container_id, []).append(event.type)
    assert seen[container] == seen[sandbox] == [0, 1, 2, 3]


def test_unknown_ids(cri):
    for method in "StopPodSandbox RemovePodSandbox StopContainer RemoveContainer".split():
        getattr(cri, method)(id="0" * 64)
        with refused(StatusCode.INVALID_ARGUMENT):
            getattr(cri, method)(id="")
    for method in "PodSandboxStatus ContainerStatus StartContainer ContainerStats UpdateContainerResources ReopenContainerLog".split():
        with refused(StatusCode.NOT_FOUND):
            getattr(cri, method)(id="0" * 64)


def test_a_repeated_call_gets_the_result_of_the_first(cri):
    config = cri.sandbox_config()
    sandbox, = {call.result().id for call in [cri.RunPodSandbox(config=config, later=True) for _ in range(3)]} | {cri.RunPodSandbox(config=config).id}
    request = dict(sandbox_id=sandbox, config=cri.container_config("true"))
    assert len({call.result().id for call in [cri.CreateContainer(**request, later=True) for _ in range(3)]}) == 1
    cri.StopPodSandbox(id=sandbox)
    with refused(StatusCode.UNKNOWN, "is reserved"):
        cri.RunPodSandbox(config=config)


def test_wrong_requests_are_refused_and_leave_nothing(rkt, cri):
    users = dict(mode=POD, uids=[dict(host_id=100000, length=10)], gids=[dict(host_id=200000, length=10)])
    for config, text in [(dict(metadata=None), "no metadata"), (dict(namespaces=dict(userns_options=users)), "one range"),
                         (dict(on_linux=dict(cgroup_parent="/kubepods.slice")), "cgroupfs"), (dict(on_linux=dict(cgroup_parent="/a/../..")), "..")]:
        with refused(StatusCode.INVALID_ARGUMENT, text):
            cri.sandbox(**config)
    with refused(StatusCode.UNKNOWN, "not the pod's own"):
        cri.sandbox(on_linux=dict(sysctls=pairs(**{"net.ipv4.ip_forward": "1"})))
    assert not list(rkt.data.glob("pods/*/*"))
    sandbox = cri.sandbox()
    for config, text in [(dict(log_path="../x"), "leaves"), (dict(security=dict(privileged=True)), "privileged sandbox"),
                         (dict(security=dict(run_as_group=dict(value=1))), "without a user"), (dict(security=dict(run_as_username="x")), "no user"),
                         (dict(security=dict(run_as_user=dict(value=-1))), "no user"), (dict(security=dict(supplemental_groups=[-1])), "group"),
                         (dict(security=dict(capabilities=dict(add=["FLY"]))), "FLY"), (dict(security=dict(seccomp_profile_path="x")), "seccomp"),
                         (dict(security=dict(apparmor=dict(profile_type=2))), "AppArmor"), (dict(stop_signal=99), "signal"),
                         (dict(mounts=[dict(host_path="/tmp", container_path="/proc/x")]), "/proc"),
                         (dict(mounts=[dict(host_path="/tmp", container_path="/x", recursive_read_only=True)]), "read-only"),
                         (dict(devices=[dict(host_path=str(cri.logs), container_path="/dev/x")]), "not a device"),
                         (dict(resources=dict(unified=pairs(**{"../a.b": "1"}))), "CONTROLLER.FILE")]:
        with refused(StatusCode.INVALID_ARGUMENT, text):
            cri.create(sandbox, "true", **config)
    assert not cri.ListContainers().containers and not list(rkt.folder(sandbox).glob("appsinfo/*"))


def test_a_container_that_cannot_start(cri):
    container = cri.create(cri.sandbox(), None, command=["/missing"])
    with refused(StatusCode.UNKNOWN, "/missing"):
        cri.StartContainer(id=container)
    status = cri.status(container)
    assert (status.state, status.exit_code, status.reason, "/missing" in status.message) == (EXITED, 128, "StartError", True)


def test_command_environment_and_user(cri):
    sandbox, who = cri.sandbox(), "echo $(id -u) $(id -G) $HOME"
    image = cri.add_image(Entrypoint=["/bin/sh", "-c", 'echo "$@" $A $B $PWD; ' + who, "sh"], Env=["A=a", "B=b"], User="web:adm", WorkingDir="/w")
    assert cri.run(sandbox, None, image=image) == "/bin/sh a b /w\n33 4 /var/www"
    assert cri.run(sandbox, None, image=image, args=["x"], envs=pairs(B="c"), working_dir="/etc").startswith("x a c /etc\n")
    for security, prints in [({}, "0 0 /root"), (dict(run_as_username="web"), "33 44 4 /var/www"), (dict(run_as_user=dict(value=7)), "7 0 /"),
                             (dict(run_as_user=dict(value=33), run_as_group=dict(value=5), supplemental_groups=[9]), "33 5 4 9 /var/www"),
                             (dict(run_as_user=dict(value=33), supplemental_groups=[9], supplemental_groups_policy=1), "33 44 9 /var/www")]:
        assert cri.run(sandbox, who, security=security) == prints, security


def test_a_number_that_is_no_id_is_not_taken_for_a_name(cri, monkeypatch):
    """kubelet's runAsNonRoot accepts any number but 0, and the image could give that name to root."""
    numbers = [1 << 32, (1 << 32) - 1, -1]
    monkeypatch.setitem(FILES, "etc/passwd", "".join(f"{number}:x:0:0::/:/bin/sh\n" for number in numbers).encode())
    sandbox, image = cri.sandbox(), cri.add_image()
    for number in numbers:
        with refused(StatusCode.INVALID_ARGUMENT, f"no user with the number {number}"):
            cri.create(sandbox, "true", image=image, security=dict(run_as_user=dict(value=number)))


def test_capabilities_and_filters(rkt, cri):
    sandbox, profile = cri.sandbox(privileged=True), rkt.dir / "profile.json"
    profile.write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["unshare"], "action": "SCMP_ACT_ERRNO"}]}))
    script = "echo $(grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status | cut -f2) $(unshare -u true 2>/dev/null; echo $?)"
    admin = dict(capabilities=dict(drop=["all"], add=["sys_admin"]))
    for security, prints in [({}, "00000000a80425fb 0 0 1"), (dict(capabilities=dict(drop=["ALL"]), no_new_privs=True), "0000000000000000 1 0 1"),
                             (dict(seccomp={}, run_as_user=dict(value=33)), "00000000a80425fb 0 2 1"),
                             (dict(seccomp={}, **admin), "0000000000200000 0 2 0"),
                             (dict(seccomp=dict(profile_type=2, localhost_ref=str(profile)), **admin), "0000000000200000 0 2 1"),
                             (dict(seccomp={}, privileged=True), " 0 0 0")]:
        assert cri.run(sandbox, script, security=security).endswith(prints), security


def test_pid_namespaces(cri):
    sandbox, script = cri.sandbox(), "readlink /proc/self/ns/pid; "
    target = waiting(cri, sandbox, script, security=OWN_PID)
    pod, again, node, joined = (cri.run(sandbox, script, security=dict(namespace_options=dict(pid=mode, target_id=target)))
                                for mode in (POD, POD, NODE, TARGET))
    assert (again, node, joined) == (pod, os.readlink("/proc/self/ns/pid"), cri.output(target).split()[0]) and len({pod, node, joined}) == 3


def test_stopping_uses_the_signal_and_the_shorter_time(cri):
    container = waiting(cri, cri.sandbox(), "trap 'echo told' USR1; ", stop_signal=29, security=OWN_PID)
    with refused(StatusCode.DEADLINE_EXCEEDED):
        cri.StopContainer(id=container, timeout=3600, deadline=0.2)
    patient = cri.StopContainer(id=container, timeout=3600, later=True)
    until(lambda: "told" in cri.output(container))
    cri.StopContainer(id=container)
    patient.result()
    assert cri.status(container).exit_code == 137 and cri.output(container).count("told") == 1


def test_limits_and_statistics(rkt, cri):
    sandbox = cri.sandbox()
    limits = dict(memory_limit_in_bytes=64 << 20, cpu_shares=2, cpu_quota=50000, cpu_period=100000, hugepage_limits=[dict(page_size="7MB")])
    container = waiting(cri, sandbox, "head -c 9000000 /dev/zero | tee /file > /dev/shm/f; ", resources=limits)
    cri.UpdateContainerResources(id=container, on_linux=dict(memory_limit_in_bytes=128 << 20))
    with refused(StatusCode.UNKNOWN, "more memory"):
        cri.UpdateContainerResources(id=container, on_linux=dict(memory_limit_in_bytes=5 << 20))
    resources = cri.status(container).resources.on_linux
    assert (resources.memory_limit_in_bytes, resources.cpu_quota) == (128 << 20, 50000)
    until(lambda: cri.ContainerStats(id=container).stats[0].writable_layer.used_bytes.value >= 9000000)
    stats, = cri.ListContainerStats(filter=dict(sandbox_id=sandbox)).stats
    assert stats.cpu.usage_core_nano_seconds.value > 0 and 9000000 <= stats.memory.working_set_bytes.value < 64 << 20
    of_pod, = (stats.on_linux for stats in cri.ListPodSandboxStats().stats)
    assert of_pod.memory.usage_bytes == of_pod.containers[0].memory.usage_bytes and of_pod.process.process_count.value >= 1
    hungry = cri.start(sandbox, "exec tail /dev/zero", resources=dict(memory_limit_in_bytes=16 << 20))
    assert (cri.exited(hungry).reason, cri.exited(hungry).exit_code) == ("OOMKilled", 137)


def test_a_rotated_log_is_reopened(cri):
    container = waiting(cri, cri.sandbox())
    log = pathlib.Path(cri.status(container).log_path)
    log.rename(log.with_suffix(".1"))
    cri.ReopenContainerLog(id=container)
    assert log.read_text() == ""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=str)
def test_a_new_server_knows_everything_again(rkt, cri, number):
    sandbox, lost = cri.sandbox(), cri.sandbox()
    created, runs, ends, killed = cri.create(sandbox, "true"), waiting(cri, sandbox), waiting(cri, sandbox), waiting(cri, lost)
    before = cri.status(runs)
    cri.end(number)
    rkt("kill", "-TERM", f"--app={ends}", sandbox)
    rkt("stop", "--force", lost)
    rkt("status", "--wait", lost)
    (rkt.folder(lost) / f"stage1/rootfs/rkt/status/{killed}").unlink()  # A reboot leaves no exit code.
    cri.serve()
    assert {s.id: s.state for s in cri.ListPodSandbox().items} == {sandbox: READY, lost: NOT_READY}
    assert cri.status(runs) == before and cri.exited(ends).exit_code == 143
    assert (cri.status(killed).exit_code, cri.status(killed).reason) == (255, "Unknown")
    cri.StartContainer(id=created)
    rkt("stop", sandbox)
    until(lambda: cri.PodSandboxStatus(id=sandbox).status.state == NOT_READY)
    rkt("status", "--wait", sandbox)
    rkt("rm", sandbox)
    until(lambda: [s.id for s in cri.ListPodSandbox().items] == [lost])


def test_what_the_containers_of_a_sandbox_share_is_limited(cri):
    sandbox = cri.sandbox(dns_config=dict(servers=["127.0.0.1"]))
    script = "for f in resolv.conf hostname; do echo >>/etc/$f && echo written; done 2>/dev/null; df /dev/shm | awk 'END {print $2}'"
    assert cri.run(sandbox, script).split() == ["written", "written", "65536"]
    assert cri.run(sandbox, script, security=dict(readonly_rootfs=True)) == "65536"


@pytest.mark.parametrize("own_users", [False, True])
def test_a_network_of_its_own(rkt, host, own_users):
    if own_users:
        need_others_reach(rkt.dir)
    ids = [dict(host_id=200000, length=65536)]
    namespaces = dict(network=POD, userns_options=dict(mode=POD, uids=ids, gids=ids) if own_users else None)
    with Cri(rkt, host=host) as cri:
        write_network(cri, "missing")
        with refused(StatusCode.UNKNOWN, "missing"):
            cri.sandbox(namespaces=namespaces)
        write_network(cri)
        sandbox = cri.sandbox(namespaces=namespaces, hostname="web", dns_config=dict(servers=["10.0.0.10"], searches=["a", "b"]),
                              port_mappings=[dict(container_port=80, host_port=8080), dict(container_port=81)])
        assert cri.PodSandboxStatus(id=sandbox).status.network.ip == "10.88.0.2"
        words = cri.run(sandbox, "echo $HOSTNAME; hostname; cat /proc/self/uid_map /etc/resolv.conf | grep -v '#'").split()
        assert words[:4] == ["web", "web", "0", "200000" if own_users else "0"] and {"10.0.0.10", "a", "b"} <= set(words)
        cri.start(sandbox, "exec httpd -f -h /etc", security=dict(run_as_username="web", **OWN_PID))
        until(lambda: b"web:x" in subprocess.run(host.argv("curl", "-sm5", "127.0.0.1:8080/passwd"), capture_output=True).stdout)
        assert cri.PodSandboxStats(id=sandbox).stats[0].on_linux.network.default_interface.tx_bytes.value > 100
        if not own_users:
            host.run("nft", "flush", "ruleset")
            until(lambda: b"web:x" in subprocess.run(host.argv("curl", "-sm1", "127.0.0.1:8080/passwd"), capture_output=True).stdout)
        cri.StopPodSandbox(id=sandbox)
        assert cri.PodSandboxStatus(id=sandbox).status.network.ip == "" and not list(rkt.dir.glob("leases/pods/10.*"))


@pytest.mark.slow
def test_one_server_has_the_data_directory(rkt, cri):
    assert "another `rkt cri`" in rkt("cri", f"--listen={rkt.dir}/other", status=254).err
