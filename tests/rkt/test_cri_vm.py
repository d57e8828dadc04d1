"""Mutable pods in virtual machines: the runtime handler kvm of `rkt cri`, and `rkt app`. The guests are emulated, which is
slow, so each test boots one and takes it through many steps."""
import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import subprocess

import grpc
import pytest

from harness.cri import CONTAINER, EXITED, NODE, NOT_READY, POD, READY, RUNNING, TARGET, Cri, pairs
from harness.images import aci
from harness.node import enter_network
from harness.pods import Pods, busybox
from harness.rkt import children
from harness.streams import FORWARD, SUCCESS, Node, Spdy, WebSocket
from harness.vm import GUEST_TIMEOUT_S, configure, why_no_vms
from harness.wait import until

MIB = 1 << 20
WAITS = "echo up; while :; do sleep 1000 & wait; done"  # An emulated guest is too slow for a loop that forks.
OWN_PID = dict(namespace_options=dict(pid=CONTAINER))
boots = pytest.mark.no_sanitizer(reason="the guest's init has to be a static program")


@pytest.fixture
def machines(rkt):
    if why_no_vms():
        pytest.skip(why_no_vms())
    configure(rkt.config)
    pods = Pods(rkt)
    ordinary = pods.begin("--stage1-name=stage1-coreos", "--private-users", *pods.app("true")).end()
    if ordinary.status:
        pytest.skip(f"pods with private users do not run here: {ordinary.err}")


@pytest.fixture
def cri(rkt, host):
    """The test joins the server's network, since the URLs of streams lead to its loopback address."""
    with Cri(rkt, host=host) as server, open("/proc/thread-self/ns/net") as home, open(f"/proc/{host.anchor.pid}/ns/net") as there:
        server.cni.mkdir()
        (server.cni / "10-pods.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [
            {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "dataDir": str(rkt.dir / "leases")}}]}))
        enter_network(there)
        yield server
        enter_network(home)


def run_sandbox(cri, handler="kvm", namespaces=None, **config):
    config = cri.sandbox_config(namespaces={"network": POD, **(namespaces or {})}, **config)
    sandbox = cri.RunPodSandbox(config=config, runtime_handler=handler, deadline=GUEST_TIMEOUT_S).id
    cri.rkt.uuids.add(sandbox)
    return sandbox


def refusal(call, *args, **fields):
    with pytest.raises(grpc.RpcError) as caught:
        call(*args, **fields)
    return caught.value.details()


class Machine(Node):
    """A sandbox in a virtual machine, with one container that stays."""

    def __init__(self, cri, **config):
        self.cri, self.sandbox = cri, run_sandbox(cri, **config)
        self.container = self.waiting(security=dict(run_as_username="web"), working_dir="/etc")
        self.proxy = int((cri.rkt.folder(self.sandbox) / "pid").read_text())

    def waiting(self, script="", **config):
        container = self.cri.start(self.sandbox, script + WAITS, **config)
        until(lambda: "up" in self.cri.output(container))
        return container

    def shell(self, container, script):
        result = self.cri.ExecSync(id=container, cmd=["/bin/sh", "-c", script])
        return (result.out + result.err).decode().strip()

    def volume(self, name):
        (self.cri.rkt.dir / name).mkdir()
        return self.cri.rkt.dir / name

    def exports(self):
        """Whether each mount that virtiofsd serves is writable on the host, by the mount's source."""
        lines = (line.split() for line in pathlib.Path(f"/proc/{self.proxy}/mountinfo").read_text().splitlines())
        return [(os.path.basename(words[3]), words[5].startswith("rw")) for words in lines if words[4].startswith("/share/")]


def mount(source, target, **more):
    return dict(host_path=str(source), container_path=target, **more)


def the_pod_has_its_own_kernel_and_its_settings(m):
    status = m.cri.PodSandboxStatus(id=m.sandbox).status
    assert (status.state, status.runtime_handler, status.network.ip) == (READY, "kvm", "10.88.0.2")
    lines = m.shell(m.container, "cat /proc/sys/kernel/random/boot_id /proc/sys/net/core/somaxconn; hostname; nproc; "
                                 "grep MemTotal /proc/meminfo; cat /etc/resolv.conf").splitlines()
    assert lines[0] != pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    assert lines[1:4] == ["777", "web", "1"] and "nameserver 10.0.0.10" in lines
    assert 250 << 10 < int(lines[4].split()[1]) < 316 << 10  # 128 + 448, less QEMU's 260 and the kernel's own


def no_process_that_reads_from_the_guest_is_root(m):
    stand_in = int((m.cri.rkt.folder(m.sandbox) / f"stage1/rootfs/rkt/status/{m.container}-started").read_text())
    for pid in m.proxy, stand_in, *children(m.proxy):
        uids = next(line for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("Uid:"))
        assert min(map(int, uids.split()[1:])) >= 65536
    files = [os.readlink(fd) for fd in pathlib.Path(f"/proc/{stand_in}/fd").iterdir()]
    assert [os.path.basename(name) for name in files if name.startswith("/")] == ["vm-usage"]


def containers_end_with_their_output_and_status(m):
    cri = m.cri
    container = cri.start(m.sandbox, "echo $$ $A; seq 19999 >&2; exit 7", envs=pairs(A="b"), security=OWN_PID)
    status, lines = cri.exited(container), cri.output(container).splitlines()
    assert (status.exit_code, status.reason, len(lines)) == (7, "Error", 20000) and "1 b" in lines
    missing = cri.create(m.sandbox, None, command=["/missing"])
    assert "/missing" in refusal(cri.StartContainer, id=missing) and cri.exited(missing).reason == "StartError"
    hungry = cri.start(m.sandbox, "exec tail /dev/zero", resources=dict(memory_limit_in_bytes=8 * MIB))
    assert (cri.exited(hungry).exit_code, cri.status(hungry).reason) == (137, "OOMKilled")
    debugger = dict(namespace_options=dict(pid=TARGET, target_id=m.container), seccomp=dict(profile_type=0))
    seen = cri.run(m.sandbox, "grep Seccomp: /proc/self/status; ps", security=debugger)
    assert "Seccomp:\t2" in seen and " web " in seen


def a_killed_monitor_leaves_no_export(m):
    before = m.exports()
    container = m.waiting(mounts=[mount(m.volume("killed"), "/v")], resources=dict(oom_score_adj=-997))
    assert m.shell(container, "cat /proc/self/oom_score_adj") == "0"
    stand_in = (m.cri.rkt.folder(m.sandbox) / f"stage1/rootfs/rkt/status/{container}-started").read_text().strip()
    os.kill(int(pathlib.Path(f"/proc/{stand_in}/stat").read_text().rpartition(")")[2].split()[1]), signal.SIGKILL)
    m.cri.exited(container)
    assert ("killed", True) not in m.exports() and set(m.exports()) <= set(before)


def a_stop_has_its_grace(m):
    cri = m.cri
    polite, deaf = m.waiting("trap 'echo bye; exit 3' TERM; "), m.waiting("trap '' TERM; ")
    log = pathlib.Path(cri.status(polite).log_path)
    log.rename(f"{log}.old")
    cri.ReopenContainerLog(id=polite)
    cri.StopContainer(id=polite, timeout=1000)
    cri.StopContainer(id=deaf, timeout=1)
    assert (cri.status(polite).exit_code, cri.output(polite), cri.status(deaf).exit_code) == (3, "bye\n", 137)
    cri.RemoveContainer(id=deaf)


def volumes_are_shared_and_read_only_on_the_host(m):
    cri, before = m.cri, m.exports()
    empty, config, hosts, message = m.volume("empty"), m.volume("config"), cri.rkt.dir / "hosts", cri.rkt.dir / "message"
    for version in "12":
        (config / version).mkdir()
        (config / version / "key").write_text(version)
    (config / "..data").symlink_to("1")
    (config / "key").symlink_to("..data/key")
    hosts.write_text("10.1.1.1 other\n")
    message.touch()
    cri.run(m.sandbox, "mkfifo /data/fifo; echo -n done >/dev/termination-log",
            mounts=[mount(empty, "/data"), mount(message, "/dev/termination-log")])
    assert message.read_text() == "done" and m.exports() == before
    reader = m.waiting(security=dict(readonly_rootfs=True), working_dir="/new", mounts=[
        mount(empty, "/a/b", readonly=True), mount(config, "/config", readonly=True), mount(hosts, "/etc/hosts", readonly=True)])
    assert sorted(m.exports()) == sorted([*before, ("", False), ("config", False), ("empty", False), ("hosts", False)])
    # A FIFO joins two containers only if the guest sees one inode.
    writer = m.waiting("echo hello >/data/file; echo joined >/data/fifo & ", mounts=[mount(empty, "/data")])
    assert [export for export in m.exports() if export[0] == "empty"] == [("empty", True)]
    assert m.shell(reader, "cat /a/b/fifo /a/b/file /etc/hosts /config/key").split() == ["joined", "hello", "10.1.1.1", "other", "1"]
    assert m.shell(reader, "touch /x /a/b/x /config/x").count("Read-only") == 3 and (empty / "file").stat().st_uid == 0
    (config / "..new").symlink_to("2")
    (config / "..new").rename(config / "..data")
    until(lambda: m.shell(reader, "cat /config/key") == "2", pause=0.5)
    for container in reader, writer:
        cri.RemoveContainer(id=container)
    assert m.exports() == before
    virtiofsd = pathlib.Path(f"/proc/{children(m.proxy)[0]}/fd")
    until(lambda: not any(os.path.exists(fd) and os.path.samefile(fd, empty) for fd in virtiofsd.iterdir()))


def commands_run_as_the_container_does(m):
    result = m.sync("id -u; pwd; echo -n wrong >&2; exit 254")
    assert (result.out, result.err, result.exit_code) == (b"33\n/etc\n", b"wrong", 254)
    assert "/missing" in refusal(m.cri.ExecSync, id=m.container, cmd=["/missing"])
    call = m.sync("sleep 4321; true", later=True)
    until(lambda: m.runs("4321"))
    call.cancel()
    until(lambda: not m.runs("4321"))
    data = os.urandom(MIB)
    with m.exec(Spdy, "cat", ["stdin", "stdout"]) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(lambda: (client.send("stdin", data), client.end("stdin")))
        assert client.finish() == dict(stdout=data, error=SUCCESS)
    with m.exec(WebSocket, "until [ \"$(stty size 2>&1)\" = '31 97' ]; do usleep 100000; done; echo $TERM", ["stdin", "stdout"], True) as client:
        client.send("resize", b'{"Width":97,"Height":31}')
        assert client.finish() == dict(stdout=b"xterm\r\n", error=SUCCESS)


def clients_attach(m):
    piped = m.cri.start(m.sandbox, "cat; echo end >&2; exit 3", has_stdin=True, stdin_once=True)
    with m.attach(Spdy, piped) as client:
        client.send("stdin", b"hello\n")
        client.end("stdin")
        assert client.finish() == dict(stdout=b"hello\n", stderr=b"end\n", error=SUCCESS)
    assert m.cri.exited(piped).exit_code == 3
    script = "read line; until [ \"$(stty size 2>&1)\" = '31 97' ]; do usleep 100000; done; echo got $line"
    with m.attach(Spdy, m.cri.start(m.sandbox, script, has_stdin=True, tty=True), ["stdin", "stdout"], True) as client:
        client.send("resize", b'{"Width":97,"Height":31}')
        client.send("stdin", b"one\n")
        assert client.finish()["stdout"] == b"one\r\ngot one\r\n"


def ports_are_reached(m):
    m.waiting("httpd -p 80 -h /etc; httpd -p 127.0.0.1:81 -h /etc; nc -ll -p 82 -e wc -c & until grep -q :0052 /proc/net/tcp*; do usleep 100000; done; ")
    until(lambda: b"web:x" in subprocess.run(m.cri.host.argv("curl", "-sm5", "127.0.0.1:8080/passwd"), capture_output=True).stdout)
    with Spdy(m.cri.PortForward(id=m.sandbox).url, FORWARD) as client:
        client.forward("closed", 83)
        assert b"refused" in client.read("closed-error")
        client.forward("loopback", 81)
        client.send("loopback", b"GET /passwd HTTP/1.0\r\n\r\n")
        assert b"web:x:33" in client.read("loopback")
    until(lambda: not m.cri.children())
    # The server gives a half-closed connection only a second, so this one goes to its helper directly.
    ours, theirs = socket.socketpair()
    stage1 = pathlib.Path(m.cri.rkt.binary).with_name("rkt-stage1-kvm")
    with theirs:
        helper = subprocess.Popen([stage1, "forward", "--", "82"], stdin=theirs, cwd=m.cri.rkt.folder(m.sandbox))
    with ours, ours.makefile("rb") as answer:
        ours.settimeout(GUEST_TIMEOUT_S)
        ours.sendall(bytes(300000))
        ours.shutdown(socket.SHUT_WR)
        assert answer.read() == b"\0" b"300000\n" and helper.wait(GUEST_TIMEOUT_S) == 0


def limits_and_figures_are_those_of_the_guest(m):
    cri = m.cri
    container = m.waiting("head -c 10000000 /dev/zero >/dev/shm/x; ", resources=dict(memory_limit_in_bytes=32 * MIB))
    until(lambda: cri.ContainerStats(id=container).stats[0].memory.usage_bytes.value > 10000000, pause=0.2)
    stats = cri.ContainerStats(id=container).stats[0]
    assert stats.memory.usage_bytes.value < 32 * MIB and stats.cpu.usage_core_nano_seconds.value > 0
    pod = cri.PodSandboxStats(id=m.sandbox).stats[0].on_linux
    assert pod.process.process_count.value >= 4 and pod.network.default_interface.tx_bytes.value > 100
    (series,) = (c.metrics for c in cri.ListPodSandboxMetrics().pods[0].containers if c.id == container)
    assert next(s.value.value for s in series if s.name == "container_memory_cache") > 9000000
    cri.UpdateContainerResources(id=container, on_linux=dict(memory_limit_in_bytes=64 * MIB, cpu_quota=50000))
    for limit, why in (MIB, "uses more memory"), (129 * MIB, "cannot grow"):
        assert why in refusal(cri.UpdateContainerResources, id=container, on_linux=dict(memory_limit_in_bytes=limit))
    assert m.shell(container, "cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max").split() == [str(64 * MIB), "50000", "100000"]


def images_are_volumes_and_capabilities_are_ambient(m):
    volume = dict(container_path="/v", image=dict(image=m.cri.image), image_sub_path="etc")
    seen = m.cri.run(m.sandbox, "cat /v/passwd /proc/self/status; touch /v/x", mounts=[volume],
                     security=dict(run_as_username="web", capabilities=dict(add_ambient=["DAC_OVERRIDE"])))
    assert "web:x:33" in seen and f"CapAmb:\t{2:016x}" in seen and "Read-only" in seen


def a_command_outlives_its_client(m):
    with m.exec(Spdy, "echo started; cat; seq 999 && touch /tmp/done", ["stdin", "stdout"], tty=True) as client:
        client.read("stdout", b"started")
    until(lambda: m.sync("test -e /tmp/done").exit_code == 0, pause=0.5)


def what_a_guest_cannot_have_is_refused(m):
    for config, why in [(dict(devices=[mount("/dev/null", "/dev/x")]), "devices of the host"),
                        (dict(cdi_devices=[dict(name="example.com/gpu=0")]), "cannot have CDI devices"),
                        (dict(mounts=[mount(m.cri.socket, "/socket")]), "a socket"),
                        (dict(mounts=[mount(m.cri.logs, "/logs", propagation=1)]), "mountPropagation"),
                        (dict(security=dict(namespace_options=dict(pid=NODE))), "hostPID"),
                        (dict(security=dict(apparmor=dict(profile_type=0))), "AppArmor"),
                        (dict(resources=dict(cpuset_cpus="0")), "the host's processors"),
                        (dict(resources=dict(hugepage_limits=[dict(page_size="2MB", limit=2 * MIB)])), "huge pages")]:
        assert why in refusal(m.cri.create, m.sandbox, "true", **config)


def the_pod_outlives_the_server(m):
    with m.exec(Spdy, "echo started; sleep 4321; true") as client:
        client.read("stdout", b"started")
        m.cri.end(signal.SIGKILL)
    m.cri.serve()
    assert m.cri.status(m.container).state == RUNNING and m.cri.run(m.sandbox, "echo again") == "again"
    until(lambda: not m.runs("4321"))


def a_stop_ends_the_machine(m):
    processes = children(m.proxy)
    m.cri.StopPodSandbox(id=m.sandbox)
    assert (m.cri.status(m.container).state, m.cri.status(m.container).exit_code) == (EXITED, 137)
    assert not any(os.path.exists(f"/proc/{pid}") for pid in processes) and not list(m.cri.rkt.dir.glob("leases/pods/10.*"))


@boots
@pytest.mark.slow
@pytest.mark.parametrize("steps", [
    pytest.param([the_pod_has_its_own_kernel_and_its_settings, no_process_that_reads_from_the_guest_is_root,
                  volumes_are_shared_and_read_only_on_the_host, images_are_volumes_and_capabilities_are_ambient,
                  a_command_outlives_its_client, what_a_guest_cannot_have_is_refused], id="isolation"),
    pytest.param([containers_end_with_their_output_and_status, a_stop_has_its_grace, commands_run_as_the_container_does, clients_attach,
                  ports_are_reached, limits_and_figures_are_those_of_the_guest, a_killed_monitor_leaves_no_export,
                  the_pod_outlives_the_server], id="use", marks=pytest.mark.vm)])
def test_a_sandbox_in_a_virtual_machine(machines, cri, steps):
    size = dict(resources=dict(memory_limit_in_bytes=128 * MIB), overhead=dict(memory_limit_in_bytes=448 * MIB))
    m = Machine(cri, hostname="web", dns_config=dict(servers=["10.0.0.10"]), port_mappings=[dict(container_port=80, host_port=8080)],
                on_linux=dict(sysctls=pairs(**{"net/core/somaxconn": "777"}), **size))
    for step in *steps, a_stop_ends_the_machine:
        step(m)


def test_sandboxes_that_cannot_be_in_a_virtual_machine_are_refused(machines, cri):
    assert [(h.name, h.features.user_namespaces) for h in cri.Status().runtime_handlers] == [("", True), ("kvm", False)]
    ids = [dict(host_id=200000, length=65536)]
    for config, why in [(dict(handler="kata"), 'no runtime handler "kata"'),
                        (dict(namespaces=dict(network=NODE)), "hostNetwork"),
                        (dict(namespaces=dict(pid=NODE)), "hostPID"),
                        (dict(namespaces=dict(ipc=NODE)), "hostIPC"),
                        (dict(namespaces=dict(userns_options=dict(mode=POD, uids=ids, gids=ids))), "hostUsers"),
                        (dict(on_linux=dict(resources=dict(memory_limit_in_bytes=64 * MIB))), "overhead of at least 416Mi")]:
        assert why in refusal(run_sandbox, cri, **config)
    assert not cri.ListPodSandbox().items


@boots
@pytest.mark.slow
@pytest.mark.vm
def test_rkt_app_in_a_virtual_machine(rkt, machines):
    def app(verb, *flags, **kw):
        return rkt("app", verb, uuid, "--app=vm", *flags, **kw)

    def log():
        return rkt("logs", uuid, status=None).out

    path, image = rkt.dir / "uuid", rkt.dir / "sh.aci"
    pod = rkt.start("app", "sandbox", "--stage1-name=kvm", "--net=none", f"--uuid-file-save={path}", "--annotation=stead/vm-memory=64Mi",
                    stdout=subprocess.DEVNULL)
    uuid = until(lambda: path.exists() and path.read_text())
    rkt.uuids.add(uuid)
    until(lambda: pod.poll() is not None or list(rkt.data.glob(f"pods/run/{uuid}/pid")), GUEST_TIMEOUT_S, 0.1)
    image.write_bytes(aci("example.com/sh", busybox(), pack="", app={"exec": ["/bin/sh"], "user": "0", "group": "0"}))
    script = "echo x >>/starts; trap 'echo signalled' USR1; trap 'exit 5' TERM; " + WAITS
    rkt("--insecure-options=image", "app", "add", uuid, image, "--name=vm", "--", "-c", script)
    app("start")
    until(lambda: "up" in log())
    rkt("kill", "--signal=USR1", uuid)
    until(lambda: "signalled" in log())
    app("stop", "--timeout=-1")
    assert app("status", "--format=json").json["exit_code"] == 5
    app("start")
    until(lambda: log().count("up") == 2)
    assert rkt("app", "exec", uuid, "/bin/sh", "-c", "cat /starts; exit 4", status=4).out == "x\nx\n"
    app("rm")

    # A guest that does not respond holds up no stop, and the pod fails with its machine.
    rkt("--insecure-options=image", "app", "add", uuid, image, "--name=vm", "--", "-c", WAITS)
    app("start")
    qemu = children(int((rkt.folder(uuid) / "pid").read_text()))[1]
    os.kill(qemu, signal.SIGSTOP)
    app("stop", "--timeout=0")
    assert app("status", "--format=json").json["exit_code"] == 137
    os.kill(qemu, signal.SIGKILL)
    assert pod.wait(GUEST_TIMEOUT_S) == 254 and "the virtual machine ended before the pod" in pod.stderr.read()


@boots
@pytest.mark.slow
@pytest.mark.vm
def test_containers_end_with_a_machine_that_dies(machines, cri):
    m = Machine(cri)
    call = m.sync("sleep 4321; true", later=True)
    until(lambda: m.runs("4321"))
    os.kill(children(m.proxy)[1], signal.SIGKILL)
    assert "virtual machine has ended" in call.exception().details()
    assert cri.exited(m.container).exit_code == 137
    until(lambda: cri.PodSandboxStatus(id=m.sandbox).status.state == NOT_READY)
