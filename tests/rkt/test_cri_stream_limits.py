"""rkt cri: the timeouts and limits of its streams. A client that hangs holds up nobody."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import resource
import select
import signal
import socket
import struct
import subprocess
import time
import urllib.parse

import grpc
import pytest

from harness.clock import CriWithClock
from harness.cri import NODE, RUNNING, message
from harness.rkt import TIMEOUT_S
from harness.streams import FORWARD, SPDY_UPGRADE, SUCCESS, V4, Client, Node, Spdy, WebSocket, accept
from harness.wait import until

HOUR = 3600
CHUNK = bytes(16384)
FORWARD_UPGRADE = [*SPDY_UPGRADE, f"X-Stream-Protocol-Version: {FORWARD}"]
BOTH = pytest.mark.parametrize("transport", [Spdy, WebSocket])


@pytest.fixture
def node(rkt):
    with CriWithClock(rkt) as cri:
        yield Node(cri)


@pytest.fixture
def stack():
    with contextlib.ExitStack() as opened:
        yield opened


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0), backlog=1000) as sock:
        sock.settimeout(TIMEOUT_S)
        yield sock


@pytest.fixture
def client(node):
    """A port-forward session."""
    with Spdy(forward_url(node), FORWARD) as session:
        yield session


def forward_url(node):
    return node.cri.PortForward(id=node.sandbox).url


def upgrade_status(url):
    with Client(url, FORWARD_UPGRADE) as client:
        return client.status


def round_trip(client):
    """Returns when the server has handled all that the client has sent."""
    client.pongs.clear()
    client.ping()
    client.until(lambda: client.pongs)


def forward(client, listener, name):
    """Returns the pod's end of a new connection."""
    client.forward(name, listener.getsockname()[1])
    client.send(name, b"?")
    sock = accept(listener)
    assert sock.recv(1) == b"?"
    return sock


def flood(node, client, name):
    """Sends until the server reads no more. Each call makes its loop turn, and a turn reads up to 32 KiB."""
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 8 * len(CHUNK))
    quiet = 0
    while quiet < 200:
        if select.select([], [client.sock], [], 0)[1]:
            client.send(name, CHUNK)
            quiet = 0
        else:
            node.cri.Version()
            quiet += 1


def test_a_url_expires_and_makes_room_for_another(node):
    urls = [forward_url(node)]
    node.cri.skip(600)
    urls.append(forward_url(node))
    node.cri.skip(5)
    assert [upgrade_status(url) for url in urls] == [404, 101]
    for _ in range(1000):
        url = forward_url(node)
    node.cri.skip(60)
    assert [upgrade_status(it) for it in (forward_url(node), url)] == [101, 404]


def test_streams_that_are_never_opened_time_out(node, client):
    with Spdy(node.url("true"), V4, ["error"]) as half_open:
        client.open("lonely", streamtype="error", requestid=1)
        for session in half_open, client:
            round_trip(session)
        node.cri.skip(30)
        assert "timed out waiting" in json.loads(half_open.finish()["error"])["message"]
        assert b"timed out waiting" in client.read("lonely")


@BOTH
def test_a_session_ends_after_four_hours_without_traffic(node, transport):
    with node.exec(transport, "echo started; cat; : 43210") as client:
        client.read("stdout", b"started\n")
        for _ in range(2):
            node.cri.skip(3 * HOUR)
            round_trip(client)
        node.cri.skip(4 * HOUR)
        assert client.file.read() == b""
    until(lambda: not node.runs("43210"))


def test_a_client_that_never_closes_is_dropped(node):
    with node.exec(Spdy, "true") as client:
        client.until(lambda: client.goodbye == 0)
        node.cri.skip(4 * HOUR)
        assert client.file.read() == b""


def test_requests_that_are_never_finished_hold_up_nobody(node, stack):
    url = urllib.parse.urlsplit(forward_url(node))
    hung = [stack.enter_context(socket.create_connection((url.hostname, url.port), TIMEOUT_S)) for _ in range(20)]
    for sock in hung[10:]:
        sock.sendall(b"GET /exec/")
    assert upgrade_status(url.geturl()) == 101
    node.cri.skip(60)
    for sock in hung:
        with sock.makefile("rb") as file:
            assert file.read()[:12] in (b"", b"HTTP/1.1 408")


@BOTH
def test_a_client_whose_input_waits_is_not_asked_to_answer(node, transport):
    """Its answer would wait behind the input. Go's client then stops reading, and a command that writes never reads again."""
    with node.exec(transport, "exec sleep 1000") as client:
        flood(node, client, "stdin")
        node.cri.skip(1)
        client.until(lambda: client.others)
        assert set(client.others) == {"settings" if transport is Spdy else "pong"}


def test_a_client_that_hangs_does_not_keep_its_pod(node):
    with node.exec(Spdy, "echo started; exec yes") as client:
        client.read("stdout", b"started")
        node.cri.RemovePodSandbox(id=node.sandbox)
        assert json.loads(client.finish()["error"])["details"]["causes"][0]["message"] == "137"


def test_commands_that_are_given_up_while_they_start_do_not_keep_their_pod(node):
    """The tests' process adopts orphans and reaps none, like the first process of some containers."""
    for i in range(60):
        with node.exec(WebSocket, "exec sleep 1000"):
            time.sleep(i / 10000)
    node.cri.RemovePodSandbox(id=node.sandbox)
    assert not node.cri.ListPodSandbox().items


def status_of(pid, field):
    return pathlib.Path(f"/proc/{pid}/status").read_text().partition(f"{field}:")[2].split()[0]


@pytest.mark.parametrize("end", ["cancel", "timeout"])
def test_a_command_that_is_given_up_on_a_busy_machine_does_not_keep_its_pod(node, end):
    """The two processes above the command get no processor time until the pod's removal has killed the lower one."""
    node.avoid_monitor()
    others = set(node.cri.children())
    call = node.sync("exec sleep 43210", timeout=HOUR, deadline=2 * HOUR, later=True)
    engine, = until(lambda: set(node.cri.children()) - others)
    until(lambda: node.runs("sleep\00043210"))
    parent = int(pathlib.Path(f"/proc/{engine}/task/{engine}/children").read_text())
    for pid in engine, parent:
        os.kill(pid, signal.SIGSTOP)
        until(lambda pid=pid: status_of(pid, "State") == "T")
    call.cancel() if end == "cancel" else node.cri.skip(HOUR)
    until(lambda: int(status_of(engine, "ShdPnd"), 16) & 1 << signal.SIGTERM - 1)
    node.cri.skip(10)
    assert end == "cancel" or "timed out after" in call.exception().details()
    removal = node.cri.RemovePodSandbox(id=node.sandbox, later=True)
    until(lambda: status_of(parent, "State") == "Z")
    os.kill(engine, signal.SIGCONT)
    removal.result()


def test_a_command_that_is_given_up_during_a_slow_start_is_never_made(node):
    """The process that makes the command stalls in the app's working directory, for longer than the engine waits for an orphan."""
    node.avoid_monitor()
    others = set(node.cri.children())
    argv = ["strace", "-f", "-p", str(node.cri.process.pid), "-P", "/etc", "-e", "trace=chdir", "-e", "inject=chdir:delay_exit=3s"]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert "attached" in tracer.stderr.readline()
            call = node.sync("true", later=True)
            maker = next(line for line in tracer.stderr if "chdir(" in line).split("]")[0].split()[-1]
            call.cancel()
            until(lambda: set(node.cri.children()) <= others)
            assert not os.path.exists(f"/proc/{maker}")
        finally:
            tracer.terminate()
    node.cri.RemovePodSandbox(id=node.sandbox)


def test_a_child_that_a_failed_command_leaves_behind_is_not_waited_for(node):
    """In the host's PID namespace, the engine adopts that child."""
    sandbox = node.cri.sandbox(namespaces=dict(pid=NODE))
    container = node.cri.start(sandbox, "exec sleep 1000", security=dict(namespace_options=dict(pid=NODE)))
    assert node.cri.ExecSync(id=container, cmd=["/bin/sh", "-c", "sleep 1000 >/dev/null 2>&1 & exit 200"], timeout=25).exit_code == 200


def test_a_connection_that_takes_no_input_is_reset(node, client, listener):
    with forward(client, listener, "deaf") as deaf, forward(client, listener, "other") as other:
        flood(node, client, "deaf")
        with pytest.raises(ConnectionError):
            for _ in range(20):  # That it talks does not help the others.
                deaf.sendall(b"hello")
                node.cri.skip(20)
            # The kernel may report the closed connection a little later, and moving the server's clock does not hasten that.
            until(lambda: deaf.sendall(b"hello"))
        assert b"takes no input" in client.read("deaf-error")
        client.send("other", b"!")
        assert other.recv(1) == b"!"


def test_a_connection_that_reads_slowly_is_not_reset(node, client, listener):
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    with forward(client, listener, "slow") as slow, slow.makefile("rb") as file, concurrent.futures.ThreadPoolExecutor() as pool:
        size = 12 << 20
        pool.submit(lambda: (client.send("slow", bytes(size)), client.end("slow")))
        for _ in range(10):
            size -= len(file.read(200000))
            for _ in range(100):
                node.cri.Version()
            node.cri.skip(10)
        assert len(file.read()) == size


def test_a_half_closed_connection_ends_when_it_is_silent(node, client, listener):
    with forward(client, listener, "a") as sock:
        client.end("a")
        assert sock.recv(1) == b""
        node.cri.skip(1)
        assert client.read("a") == client.read("a-error") == b""


def test_connections_beyond_the_limit_hold_up_no_other(node, client, listener, stack):
    socks = [stack.enter_context(forward(client, listener, name)) for name in "01"]
    for i in range(2, 256):
        client.forward(str(i), listener.getsockname()[1])
    socks += [stack.enter_context(accept(listener)) for _ in range(2, 256)]
    client.open("late-error", streamtype="error", requestid="late")
    client.until(lambda: "late-error" in client.resets)
    client.control(3, struct.pack(">II", client.ids["0"], 5))  # There is room again, between the two streams of a pair.
    client.open("late", streamtype="data", port=listener.getsockname()[1], requestid="late")
    client.send("late", b"?")
    client.send("1", b"!")
    socks[1].settimeout(25)  # A pair may take 30 s.
    assert socks[1].recv(1) == b"!"
    client.until(lambda: "late" in client.resets)
    forward(client, listener, "next").close()


def serve_with_descriptors(node, stack, needed):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < needed:
        pytest.skip("the limit on open files is too low")
    stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    node.cri.end()
    node.cri.serve()


def test_sessions_are_limited(node, stack):
    serve_with_descriptors(node, stack, 4096)
    sessions = [stack.enter_context(Client(forward_url(node), FORWARD_UPGRADE)) for _ in range(1001)]
    assert [session.status for session in sessions] == [101] * 1000 + [503]
    assert node.sync("echo free").out == b"free\n"
    sessions[0].__exit__()
    until(lambda: upgrade_status(forward_url(node)) == 101)


@pytest.mark.slow
def test_commands_are_limited(node, stack):
    def is_free():
        try:
            return node.sync("echo free").out == b"free\n"
        except grpc.RpcError as refusal:
            assert (refusal.code(), refusal.details()) == (grpc.StatusCode.RESOURCE_EXHAUSTED, "2000 commands are running already")
            return False

    node.avoid_monitor()
    serve_with_descriptors(node, stack, 16384)
    held = []
    for _ in range(4):  # One connection carries only so many calls at a time.
        client = stack.enter_context(grpc.insecure_channel(f"unix:{node.cri.socket}", [("grpc.use_local_subchannel_pool", 1)]))
        call = client.unary_unary("/runtime.v1.RuntimeService/ExecSync", message("ExecSyncRequest").SerializeToString)
        held += [call.future(message("ExecSyncRequest")(id=node.container, cmd=["/bin/sh", "-c", "exec sleep 1000"])) for _ in range(500)]
    until(lambda: len(node.cri.children()) >= 2000 or any(call.done() for call in held), 300, pause=0.1)
    assert not [call.exception() for call in held if call.done()]
    assert not is_free() and node.cri.status(node.container).state == RUNNING
    held.pop().cancel()
    until(is_free)
    assert not any(call.done() for call in held)


def test_streams_leave_descriptors_for_kubelet(node, client, listener, stack):
    resource.prlimit(node.cri.process.pid, resource.RLIMIT_NOFILE, (128, 128))
    for i in range(128):
        client.forward(str(i), listener.getsockname()[1])
    round_trip(client)
    assert node.sync("echo free").out == b"free\n"
    assert b"Too many open files" in client.read("127-error") and upgrade_status(forward_url(node)) == 503
    node.cri.start(node.sandbox, "true")


def test_unfinished_messages_share_one_limit(node, stack):
    def begin(size):
        session = stack.enter_context(node.exec(WebSocket, "wc -c"))
        session.sock.sendall(b"\x02\xff" + struct.pack(">QI", size, 0) + bytes(size))
        round_trip(session)
        return session

    size = 30 << 20
    held = [begin(size) for _ in range(2)]
    with node.exec(WebSocket, "wc -c") as refused, node.exec(WebSocket, "wc -c") as small:
        refused.send("stdin", bytes(size))
        refused.end("stdin")
        assert (refused.finish(), refused.goodbye) == ({}, 1013)
        small.send("stdin", bytes(32768))
        small.end("stdin")
        assert small.finish() == dict(stdout=b"32768\n", error=SUCCESS)
    held[0].frame(0, b"x")
    held[0].end("stdin")
    assert held[0].finish()["stdout"] == b"%d\n" % size
    begin(size)


def test_a_client_that_leaves_without_a_word_ends_stdin_once(node):
    container = node.cri.start(node.sandbox, "exec cat", has_stdin=True, stdin_once=True)
    with node.attach(Spdy, container, ["stdout"]) as watcher:
        round_trip(watcher)
    with node.attach(Spdy, container) as silent:
        round_trip(silent)
        assert node.cri.status(container).state == RUNNING
    assert node.cri.exited(container).exit_code == 0
