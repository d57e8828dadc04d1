"""`rkt api-service`, through a client whose messages are built from src/rkt/api/v1alpha.proto."""
import contextlib
import fcntl
import functools
import json
import os
import pathlib
import re
import resource
import signal
import socket
import subprocess
import tempfile

import grpc
import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from harness.images import aci
from harness.pods import WAITS, Pods
from harness.reach import need_others_reach
from harness.rkt import ROOT, TIMEOUT_S, rkt_binary
from harness.wait import until

PREPARED, RUNNING, ABORTED, EXITED, GARBAGE = 3, 4, 5, 6, 8
APP_RUNNING, APP_EXITED = 1, 2
MEMBER = 64001
CALLS_MAX = 256
NEW_YEAR = 1577836800  # 2020-01-01


@functools.cache
def pool():
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"-I{ROOT}/src/rkt/api", f"--descriptor_set_out={out.name}", "v1alpha.proto"], check=True)
        made = descriptor_pool.DescriptorPool()
        made.Add(descriptor_pb2.FileDescriptorSet.FromString(out.read()).file[0])
    return made


@functools.cache
def message(name):
    return message_factory.MessageFactory(pool()).GetPrototype(pool().FindMessageTypeByName(f"v1alpha.{name}"))


class Client:
    """Each call is a method. With `later` a unary call returns a future."""

    def __init__(self, channel, process=None):
        self.channel, self.process = channel, process

    def __getattr__(self, method):
        request, response = message(method + "Request"), message(method + "Response")
        kind = self.channel.unary_stream if method in ("GetLogs", "ListenEvents") else self.channel.unary_unary
        call = kind(f"/v1alpha.PublicAPI/{method}", request.SerializeToString, response.FromString)
        return lambda later=False, **fields: (call.future if later else call)(request(**fields), timeout=TIMEOUT_S)

    def texts(self, pod, **fields):
        return list(texts(self.GetLogs(pod_id=pod, **fields)))


def texts(responses):
    return (line.split(" UTC ", 1)[1] for response in responses for line in response.lines)


def connect(port):
    return grpc.insecure_channel(f"127.0.0.1:{port}", [("grpc.enable_http_proxy", 0), ("grpc.http2.bdp_probe", 0)])


@contextlib.contextmanager
def serve(rkt, *flags, **kw):
    """The server is stopped while the client's calls are still open."""
    log = rkt.dir / "api.log"
    with open(log, "w") as out:
        process = rkt.start("api-service", "--listen=127.0.0.1:0", *flags, stdout=out, stderr=out, **kw)
    until(lambda: "API service running" in log.read_text() or process.poll() is not None)
    assert process.poll() is None, log.read_text()
    with connect(re.search(r"port\W+(\d+)", log.read_text())[1]) as channel:
        yield Client(channel, process)
        process.terminate()
        assert process.wait(TIMEOUT_S) == 0, log.read_text()


@pytest.fixture
def api(rkt):
    with serve(rkt) as client:
        yield client


def failure(call, **fields):
    with pytest.raises(grpc.RpcError) as caught:
        list(call(**fields))
    return f"{caught.value.code().name}: {caught.value.details()}"


def fetch(rkt, name, **manifest):
    (rkt.dir / "it.aci").write_bytes(aci(name, **manifest))
    return rkt("fetch", "--insecure-options=image", "--full", rkt.dir / "it.aci").out.strip()


def write_log(rkt, pod, name, *lines):
    """A line is the second of 2020 in which it was written, and its bytes."""
    (rkt.folder(pod) / "logs").mkdir(exist_ok=True)
    with open(rkt.folder(pod) / "logs" / name, "ab") as log:
        log.write(b"".join(b"2020-01-01T00:00:%02d.250000999Z stdout F %s\n" % line for line in lines))


def test_info_and_an_empty_directory(rkt):
    with serve(rkt, "--insecure-options=tls,image") as api:
        info = api.GetInfo().info
        assert (info.rkt_version, info.appc_version, info.api_version) == ("1.30.0", "0.8.11", "1.0.0-alpha")
        flags = info.global_flags
        assert (flags.dir, flags.local_config_dir, flags.insecure_flags) == (str(rkt.data), str(rkt.config), "image,tls")
        assert not api.ListPods().pods and not api.ListImages().images
        assert failure(api.ListenEvents) == "UNKNOWN: not implemented yet"
        assert failure(api.InspectPod, id="../..") == 'UNKNOWN: no matches found for "../.."'
        assert failure(api.InspectImage, id="sha512-00") == "UNKNOWN: no image IDs found"
        assert failure(api.GetLogs) == "UNKNOWN: UUID cannot be empty"
        assert failure(api.InspectPod, id="x" * (1 << 20)).startswith("RESOURCE_EXHAUSTED")
    assert list(rkt.data.iterdir()) == []


def test_images(rkt, api):
    web = fetch(rkt, "example.com/web", annotations=[{"name": "team", "value": "front"}])
    db = fetch(rkt, "example.org/db", version="")
    assert {(i.id, i.name, i.version, i.manifest) for i in api.ListImages().images} == {
        (web, "example.com/web", "1.0", b""), (db, "example.org/db", "latest", b"")}
    wanted = dict(annotations=[dict(key="team", value="front")], labels=[dict(key="os", value="linux")], imported_after=NEW_YEAR)
    [image] = api.ListImages(filters=[dict(base_names=["none"]), wanted], detail=True).images
    assert json.loads(image.manifest) == rkt("image", "cat-manifest", web).json
    assert image.size > 0 and image.base_format.type == 1 and image == api.InspectImage(id=web).image


def test_a_pod_through_its_life(rkt, api):
    pods = Pods(rkt)
    running = pods.start(*pods.app(WAITS, "--name=web", "--annotation=tier=front"), *pods.app("exit 0", "--name=once"))
    uuid = running.uuid
    until(lambda: [app.state for app in api.InspectPod(id=uuid).pod.apps] == [APP_RUNNING, APP_EXITED])
    pod = api.InspectPod(id=uuid[:8]).pod
    web, once = pod.apps
    assert (pod.id, pod.state, pod.cgroup, pod.gc_marked_at) == (uuid, RUNNING, f"/rkt/{uuid}", 0)
    assert pod.pid == int((rkt.folder(uuid) / "pid").read_text()) and 0 < pod.created_at <= pod.started_at
    assert (web.name, web.image.name, web.image.version, web.exit_code, once.exit_code) == ("web", "example.com/sh", "1.0", -1, 0)
    assert ("tier", "front") in [(pair.key, pair.value) for pair in web.annotations]
    assert json.loads(pod.manifest) == rkt("cat-manifest", uuid).json
    wanted = dict(states=[RUNNING], app_names=["once"], image_ids=[web.image.id], pod_sub_cgroups=[f"/rkt/{uuid}.web"])
    assert list(api.ListPods(filters=[wanted], detail=True).pods) == [pod]
    assert api.ListPods().pods[0].manifest == b"" and not api.ListPods(filters=[dict(states=[EXITED])]).pods

    followed = texts(api.GetLogs(pod_id=uuid, follow=True))
    assert next(followed) == "up"
    rkt("stop", "--force", uuid)
    running.end()
    assert list(followed) == []
    rkt.wait(uuid, "exited")
    pod = api.InspectPod(id=uuid).pod
    assert (pod.state, pod.cgroup, pod.apps[0].state) == (EXITED, "", APP_EXITED)
    rkt("gc")
    pod = api.InspectPod(id=uuid).pod
    assert pod.state == GARBAGE and pod.gc_marked_at >= pod.started_at


def test_networks_and_pods_that_are_not_whole(rkt, api):
    exited, aborted, damaged = (rkt.pod(a=["/bin/true"]) for _ in range(3))
    (rkt.folder(exited) / "net-info.json").write_text('[{"netName":"a","ip":"10.0.0.2"},{"netName":"b","ip":"fd00::2"}]')
    (rkt.folder(damaged) / "pod").write_text("{")
    for uuid, place in (exited, "run"), (aborted, "prepare"):
        (rkt.data / "pods" / place).mkdir()
        rkt.folder(uuid).rename(rkt.data / "pods" / place / uuid)
    assert {pod.id: (pod.state, pod.pid, len(pod.apps)) for pod in api.ListPods(detail=True).pods} == {
        exited: (EXITED, -1, 1), aborted: (ABORTED, -1, 0), damaged: (PREPARED, -1, 0)}
    [pod] = api.ListPods(filters=[dict(network_names=["b"])]).pods
    assert [(net.name, net.ipv4, net.ipv6) for net in pod.networks] == [("a", "10.0.0.2", ""), ("b", "", "fd00::2")]
    assert "manifest of pod" in failure(api.InspectPod, id=damaged)


def test_logs(rkt, api):
    pod = rkt.pod(a=["/bin/true"], b=["/bin/true"])
    assert [list(response.lines) for response in api.GetLogs(pod_id=pod)] == [[]]
    write_log(rkt, pod, "a.1", (1, b"one"))
    write_log(rkt, pod, "b", (2, b"two"), (4, b"f\xffur"))
    write_log(rkt, pod, "a", (3, b"three"))
    assert next(api.GetLogs(pod_id=pod)).lines[0] == "2020-01-01 00:00:01.25 +0000 UTC one"
    for fields, expected in [({}, "one two three f\ufffdur"), (dict(app_name="a"), "one three"), (dict(lines=2), "three f\ufffdur"),
                             (dict(lines=2**31 - 1, app_name="a"), "one three"), (dict(since_time=NEW_YEAR + 4), "f\ufffdur"),
                             (dict(until_time=NEW_YEAR + 4, lines=1), "three"), (dict(until_time=NEW_YEAR + 2, follow=True), "one")]:
        assert api.texts(pod, **fields) == expected.split(), fields
    assert 'has no app "../pod"' in failure(api.GetLogs, pod_id=pod, app_name="../pod")
    assert "negative" in failure(api.GetLogs, pod_id=pod, lines=-1)

    followed = texts(api.GetLogs(pod_id=pod, app_name="a", lines=1, follow=True))
    assert next(followed) == "three"
    write_log(rkt, pod, "a", (5, b"five"))
    (rkt.folder(pod) / "logs/a").rename(rkt.folder(pod) / "logs/a.1")
    write_log(rkt, pod, "a", (6, b"six"))
    assert [next(followed), next(followed)] == ["five", "six"]


def test_a_follower_that_does_not_read_costs_little_and_loses_nothing(rkt, api):
    pod, count = rkt.pod(a=["/bin/true"]), 4000
    write_log(rkt, pod, "a", *((1, b"%04000d" % i) for i in range(count)))

    def bytes_read():
        return int(pathlib.Path(f"/proc/{api.process.pid}/io").read_text().split()[1])

    stalled = texts(api.GetLogs(pod_id=pod, follow=True))
    assert int(next(stalled)) == 0
    assert len(api.texts(pod)) == count
    assert bytes_read() < 1.75 * 4000 * count
    assert [int(next(stalled)) for _ in range(1, count)] == list(range(1, count))


def test_followers_are_limited_and_hold_up_no_other_call(rkt, api):
    pod = rkt.pod(a=["/bin/true"])
    write_log(rkt, pod, "a", (1, b"one"))
    followers = [api.GetLogs(pod_id=pod, follow=True) for _ in range(CALLS_MAX)]
    assert all(next(follower).lines for follower in followers)
    assert failure(api.GetLogs, pod_id=pod).startswith("RESOURCE_EXHAUSTED")
    assert len(api.ListPods().pods) == 1
    followers[0].cancel()
    until(lambda: api.GetLogs(pod_id=pod, until_time=1, app_name="b").code() == grpc.StatusCode.UNKNOWN)


def test_a_lack_of_descriptors_is_not_taken_for_a_lack_of_pods(rkt, api):
    pod = rkt.pod(a=["/bin/true"])
    write_log(rkt, pod, "a", (1, b"one"))
    followed = texts(api.GetLogs(pod_id=pod, follow=True))
    assert next(followed) == "one"
    soft, hard = resource.prlimit(api.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(api.process.pid, resource.RLIMIT_NOFILE, (3, hard))
    for second, word in (2, "two"), (3, "three"), (4, "four"):
        write_log(rkt, pod, "a", (second, word.encode()))
        assert next(followed) == word
    assert "Too many open files" in failure(api.InspectPod, id=pod)
    resource.prlimit(api.process.pid, resource.RLIMIT_NOFILE, (soft, hard))


def test_a_list_is_whole_or_fails(rkt, api):
    pod, wanted = rkt.pod(a=["/bin/true"]), [dict(app_names=["a"])]
    assert len(api.ListPods(filters=wanted).pods) == 1
    hard = resource.prlimit(api.process.pid, resource.RLIMIT_NOFILE)[1]
    for limit in range(3, 100):
        resource.prlimit(api.process.pid, resource.RLIMIT_NOFILE, (limit, hard))
        call = api.ListPods(filters=wanted, later=True)
        assert "Too many open files" in call.details() if call.exception() else [it.id for it in call.result().pods] == [pod]


def test_bytes_that_are_not_utf8_break_no_list(rkt, api):
    pods = Pods(rkt)
    pods.begin(*pods.app("exit 0", os.fsdecode(b"--annotation=a=\xff"))).end()
    assert len(api.ListPods().pods) == 1


def test_a_locked_store_holds_up_only_images(rkt, api):
    fetch(rkt, "example.com/web")
    store = os.open(rkt.data / "cas", os.O_RDONLY)
    try:
        fcntl.flock(store, fcntl.LOCK_EX)
        waiting = [api.ListImages(later=True) for _ in range(8)]
        assert not api.ListPods().pods and not any(call.done() for call in waiting)
        waiting.pop(0).cancel()
    finally:
        os.close(store)
    assert [len(call.result().images) for call in waiting] == [1] * 7


@pytest.mark.slow
def test_a_member_of_the_group_sees_what_it_may_read(rkt):
    need_others_reach(rkt_binary())
    os.rmdir(rkt.data)  # rkt makes it, with the group's rights.
    rkt.dir.chmod(0o755)
    pods = Pods(rkt)
    shown, hidden, secretive = (pods.begin(*pods.app("echo hello; exit 3")) for _ in range(3))
    assert [pod.end().status for pod in (shown, hidden, secretive)] == [3] * 3
    rkt.folder(hidden.uuid).chmod(0o700)
    (rkt.folder(secretive.uuid) / "logs").chmod(0o700)
    with serve(rkt, user=MEMBER, group=MEMBER, extra_groups=[(rkt.data / "cas").stat().st_gid]) as api:
        assert {pod.id: pod.apps[0].exit_code for pod in api.ListPods().pods} == {shown.uuid: 3, secretive.uuid: 3}
        assert [image.name for image in api.ListImages().images] == ["example.com/sh"]
        assert api.texts(shown.uuid) == ["hello"]
        assert "no matches" in failure(api.InspectPod, id=hidden.uuid)
        assert "no matches" in failure(api.GetLogs, pod_id=hidden.uuid)
        assert "ermission denied" in failure(api.GetLogs, pod_id=secretive.uuid)
    with serve(rkt, user=MEMBER, group=MEMBER, extra_groups=[]) as api:
        assert "group 'rkt'" in failure(api.ListPods) and "group 'rkt'" in failure(api.ListImages)


def test_socket_activation_and_wrong_addresses(rkt):
    with socket.create_server(("127.0.0.1", 0)) as listener, connect(listener.getsockname()[1]) as channel:
        activated = ["sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=1 exec "$@" 3<&0 </dev/null', "sh", *rkt.argv("api-service")]
        both = subprocess.run([*activated, "--listen=127.0.0.1:0"], stdin=listener, capture_output=True, text=True, timeout=TIMEOUT_S)
        assert both.returncode != 0 and "systemd passes" in both.stderr
        process = subprocess.Popen(activated, stdin=listener)
        rkt.started.append(process)
        assert Client(channel).GetInfo().info.global_flags.insecure_flags == "none"
        assert "in use" in rkt("api-service", f"--listen=127.0.0.1:{listener.getsockname()[1]}", status=254).err
        process.send_signal(signal.SIGINT)
        assert process.wait(TIMEOUT_S) == 0
    for address in "15441", "127.0.0.1:", "127.0.0.1:65536", "127.0.0.1:1x":
        assert "expected HOST:PORT" in rkt("api-service", f"--listen={address}", status=None).err
