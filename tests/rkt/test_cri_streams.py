"""rkt cri: ExecSync, Exec, Attach and PortForward."""
import concurrent.futures
import json
import os
import select
import signal
import socket
import struct

import grpc
import pytest

from harness.cri import POD, RUNNING, Cri
from harness.rkt import TIMEOUT_S
from harness.streams import FORWARD, SPDY_UPGRADE, SUCCESS, V4, Client, Node, Spdy, WebSocket, accept, connect
from harness.wait import until

BOTH = pytest.mark.parametrize("transport", [Spdy, WebSocket])


def failure(call, **fields):
    with pytest.raises(grpc.RpcError) as caught:
        call(**fields)
    return caught.value.code().name


@pytest.fixture
def node(rkt):
    with Cri(rkt) as cri:
        yield Node(cri)


@pytest.fixture(params=["monitor", "enter"])
def each_way(node, request):
    if request.param == "enter":
        node.avoid_monitor()


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as sock:
        sock.settimeout(TIMEOUT_S)
        yield sock


def test_exec_sync_runs_as_the_container_does(node, each_way):
    result = node.sync("id -u; pwd; echo -n $TERM; cat; echo -n wrong >&2; exit 3")
    assert (result.out, result.err, result.exit_code) == (b"33\n/etc\n", b"wrong", 3)
    assert node.sync("kill -9 $$").exit_code == 137
    assert node.sync("sleep 1000 & echo left").out == b"left\n"
    assert node.sync("yes & yes & yes & usleep 10000").exit_code == 0
    assert [node.sync(f"exit {code}").exit_code for code in (203, 254)] == [203, 254]
    assert node.sync("ls /proc/$$/fd; true").out.split() == [b"0", b"1", b"2"]


def test_a_command_that_was_not_executed_has_a_reason_and_no_exit_code(node, each_way):
    homeless = node.cri.start(node.sandbox, "rmdir /home/gone; echo up; exec sleep 1000", working_dir="/home/gone")
    until(lambda: "up" in node.cri.output(homeless))
    for container, program, reason in (node.container, "/missing", "/missing"), (node.container, "/etc", "folder"), (homeless, "/bin/sh", "/home/gone"):
        error = node.cri.ExecSync(id=container, cmd=[program], later=True).exception()
        assert error.code().name == "UNKNOWN" and reason in error.details()
        for transport, tty in (Spdy, False), (WebSocket, True):
            with connect(transport, node.cri.Exec(id=container, cmd=[program], has_stdout=True, tty=tty).url, ["stdout"], tty) as client:
                streams = client.finish()
            status = json.loads(streams["error"])
            assert status["reason"] == "InternalError" and reason in status["message"] and not streams.get("stdout")


def test_a_command_whose_engine_is_killed_has_no_exit_code(node):
    node.avoid_monitor()
    call = node.sync("sleep 4323; true", later=True)
    until(lambda: node.runs("4323"))
    engine, = node.cri.children()
    os.kill(engine, signal.SIGKILL)
    assert "status 137" in call.exception().details()


def test_exec_sync_kills_its_command_after_the_timeout_or_a_cancel(node, each_way):
    assert failure(node.sync, script="sleep 4321 & trap '' TERM; yes 4321", timeout=1) == "DEADLINE_EXCEEDED"
    assert not node.runs("4321")
    call = node.sync("sleep 4322; true", later=True)
    until(lambda: node.runs("4322"))
    call.cancel()
    until(lambda: not node.runs("4322"))


def test_exec_sync_cuts_output_to_what_kubelet_accepts(node):
    result = node.sync("dd if=/dev/zero bs=1M count=17 2>/dev/null; echo end >&2")
    assert 15 << 20 < len(result.out) < 16 << 20 and (result.err, result.exit_code) == (b"end\n", 0)


def test_wrong_requests_are_refused(node):
    cri, good = node.cri, dict(id=node.container, cmd=["true"], has_stdout=True)
    created = cri.create(node.sandbox, "true")
    for call, fields, code in [
            (cri.ExecSync, dict(id=node.container), "INVALID_ARGUMENT"),
            (cri.ExecSync, dict(id="f" * 64, cmd=["true"]), "NOT_FOUND"),
            (cri.ExecSync, dict(id=created, cmd=["true"]), "UNKNOWN"),
            (cri.Exec, good | dict(id=""), "INVALID_ARGUMENT"),
            (cri.Exec, good | dict(cmd=[]), "INVALID_ARGUMENT"),
            (cri.Exec, good | dict(has_stdout=False), "INVALID_ARGUMENT"),
            (cri.Exec, good | dict(tty=True, has_stderr=True), "INVALID_ARGUMENT"),
            (cri.Attach, dict(id=created, has_stdout=True), "UNKNOWN"),
            (cri.PortForward, dict(id="f" * 8), "NOT_FOUND"),
            (cri.PortForward, dict(id=node.sandbox, ports=[65536]), "INVALID_ARGUMENT"),
            (cri.PortForward, dict(id=node.sandbox, ports=[80] * 33), "INVALID_ARGUMENT")]:
        assert failure(call, **fields) == code, fields


def test_a_url_serves_one_proper_upgrade(node):
    def status(url, headers, method="POST"):
        with Client(url, headers, method) as client:
            assert client.status != 403 or V4 in client.headers.get_all("X-Accepted-Stream-Protocol-Versions")
            return client.status

    offer = ["X-Stream-Protocol-Version: v9.channel.k8s.io", f"X-Stream-Protocol-Version: {V4}"]
    url = node.url("true")
    assert status(url.replace("/exec/", "/attach/"), SPDY_UPGRADE + offer) == 404
    assert status(url[:-1], SPDY_UPGRADE + offer) == 404
    assert status(url, SPDY_UPGRADE + offer, "PUT") == 405
    assert [status(url, SPDY_UPGRADE + offer) for _ in range(2)] == [101, 404]
    assert [status(node.url("true"), headers) for headers in (SPDY_UPGRADE, offer, SPDY_UPGRADE + offer[:1])] == [400, 400, 403]
    for _ in range(1000):
        node.url("true")
    assert failure(node.url, script="true") == "RESOURCE_EXHAUSTED"


def test_each_protocol_carries_the_streams_and_the_result(node):
    for transport, protocol in [*((Spdy, f"{v}channel.k8s.io") for v in ("v4.", "v3.", "v2.", "")), (WebSocket, ""),
                                *((WebSocket, f"{v}channel.k8s.io") for v in ("v5.", "v4.", "v4.base64.", "base64.", ""))]:
        for code in 0, 3:
            with node.exec(transport, "read code; echo out; echo err >&2; exit $code", protocol=protocol) as client:
                assert client.protocol == protocol
                client.ping()
                client.until(lambda: client.pongs)
                client.send("stdin", b"%d\n" % code)
                got = client.finish()
            error = got.pop("error", b"")
            assert got == dict(stdout=b"out\n", stderr=b"err\n") and (transport is Spdy or client.first == ("stdout", b""))
            if not protocol.startswith(("v4", "v5")):
                assert error == (b"command terminated with non-zero exit code: 3" if code else b"")
            elif code:
                status = json.loads(error)
                assert (status["reason"], status["details"]) == ("NonZeroExitCode", dict(causes=[dict(reason="ExitCode", message="3")]))
            else:
                assert error == SUCCESS


@BOTH
def test_much_data_passes_both_ways_until_the_input_ends(node, transport):
    data = os.urandom(6 << 20)
    with node.exec(transport, "cat; echo dropped >&2", ["stdin", "stdout"]) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(lambda: (client.send("stdin", data), client.end("stdin")))
        assert client.finish() == dict(stdout=data, error=SUCCESS)


@BOTH
def test_input_that_a_command_does_not_want_is_dropped(node, transport):
    with node.exec(transport, "head -c 1; exec <&-; yes | head -n 1; exit 3") as client:
        client.send("stdin", b"x" * (1 << 20))
        got = client.finish()
    assert json.loads(got.pop("error"))["details"]["causes"][0]["message"] == "3" and got == dict(stdout=b"xy\n")


@BOTH
def test_a_terminal_is_resized_and_interrupted(node, transport):
    script = "echo $TERM; until [ \"$(stty size 2>&1)\" = '31 97' ]; do usleep 10000; done; echo resized; exec cat"
    with node.exec(transport, script, ["stdin", "stdout"], tty=True) as client:
        assert client.read("stdout", b"\n") == b"xterm\r\n"
        for piece in b'nonsense}{"Width":1,"Height":1}\n{"Width":9', b'7,"Height":31}\n':
            client.send("resize", piece)
        client.read("stdout", b"resized\r\n")
        client.send("stdin", b"\x03")
        assert json.loads(client.finish()["error"])["details"]["causes"][0]["message"] == "130"


@pytest.mark.slow
@BOTH
def test_a_stuck_session_holds_up_nobody_and_ends_with_its_client(node, transport):
    for script, floods_input in ("yes 4321 | head -c 20000000", False), ("until [ -e /tmp/4321 ]; do usleep 10000; done; cat", True):
        with node.exec(transport, script) as client:
            until(lambda: node.runs("4321"))
            while floods_input and select.select([], [client.sock], [], 0.2)[1]:
                client.send("stdin", bytes(1024))
            assert node.sync("echo free").out == b"free\n"
        node.sync("touch /tmp/4321" if floods_input else "true")
        until(lambda: not node.runs("4321"))


@BOTH
@pytest.mark.parametrize("tty", [False, True])
def test_a_command_outlives_its_client_but_its_shell_does_not_stay(node, transport, tty):
    with node.exec(transport, "exec sh -s 4321", ["stdin", "stdout"], tty) as client:
        client.send("stdin", b"echo be''gun; until [ -e /tmp/go ]; do usleep 10000; done; seq 50000 && touch /tmp/done\n")
        client.read("stdout", b"begun")
        if tty:
            client.send("stdin", b"touch /tmp/half-typed")
            client.read("stdout", b"half-typed")
    node.sync("touch /tmp/go")
    until(lambda: not node.runs("4321"), pause=0.05)
    assert node.sync("ls /tmp").out.split() == [b"done", b"go"]


@pytest.mark.slow
def test_the_oldest_of_too_many_commands_without_a_client_is_killed(node):
    for i in range(257):
        with node.exec(WebSocket, f"echo up; exec sleep {43000 + i}") as client:
            client.read("stdout", b"up")
    until(lambda: not node.runs("43000"))
    assert node.runs("43001") and "the oldest is killed" in node.cri.log


def test_an_spdy_client_is_the_first_to_close(node):
    """Otherwise Kubernetes' proxies lose the end of the output for a client that reads slowly."""
    with node.exec(Spdy, "true") as client:
        client.until(lambda: client.goodbye == 0)
        node.sync("true")
        assert client.ended == set(client.ids) and not select.select([client.sock], [], [], 0)[0]


def test_bad_frames_end_the_session(node):
    for transport, protocol, frame, goodbye in [(Spdy, V4, b"\x80\x02\0\6\0\0\0\0", 1), (WebSocket, V4, b"\x82\x01x", 1002),
                                                (WebSocket, V4, b"\x82\xff" + struct.pack(">QI", 1 << 40, 0), 1009),
                                                (WebSocket, "base64.channel.k8s.io", b"\x81\x82\0\0\0\0" b"0!", 1002)]:
        with node.exec(transport, "cat; : 4321", protocol=protocol) as client:
            client.sock.sendall(frame)
            assert (client.finish(), client.goodbye) == ({}, goodbye)
    until(lambda: not node.runs("4321"))


def test_a_container_that_has_gone_since_the_request_is_an_error(node):
    url = node.url("true")
    node.cri.RemoveContainer(id=node.container)
    with Spdy(url, V4, ["unknown", "error", "stdout"]) as client:
        assert json.loads(client.finish()["error"])["reason"] == "InternalError" and client.resets == {"unknown"}


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_commands_end_with_the_server(node, number):
    with node.exec(Spdy, "echo started; sleep 4321; true") as client:
        client.read("stdout", b"started")
        assert node.cri.end(number) == (0 if number == signal.SIGTERM else -number)
    node.cri.serve()
    until(lambda: not node.runs("4321"))


@BOTH
def test_attach_passes_the_end_of_input_on_only_with_stdin_once(node, transport):
    for once in False, True:
        container = node.cri.start(node.sandbox, "cat; echo end >&2; exit 3", has_stdin=True, stdin_once=once)
        with node.attach(transport, container) as client:
            client.send("stdin", b"hello\n")
            assert client.read("stdout", b"\n") == b"hello\n"
            client.end("stdin")
            assert client.finish() == dict(error=SUCCESS, **(dict(stderr=b"end\n") if once else {}))
        assert node.cri.exited(container).exit_code == 3 if once else node.cri.status(container).state == RUNNING


def test_attached_clients_share_a_terminal(node):
    container = node.cri.start(node.sandbox, "while read line; do echo $line: $(stty size); done", has_stdin=True, tty=True)
    with node.attach(Spdy, container, ["stdin", "stdout"], True) as one, node.attach(WebSocket, container, ["stdin", "stdout"], True) as two:
        one.send("stdin", b"one\n")
        one.read("stdout", b"one:")
        two.send("resize", b'{"Width":97,"Height":31}')
        two.send("stdin", b"two\n")
        for client in one, two:
            client.read("stdout", b"two: 31 97\r\n")


def test_port_forward_carries_several_connections(node, listener):
    data = os.urandom(4 << 20)
    with Spdy(node.cri.PortForward(id=node.sandbox).url, FORWARD) as client, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for name, port, why in ("refused", closed.getsockname()[1], b"refused"), ("wrong", "65536", b"must be a number"):
            client.forward(name, port)
            client.send(name, b"dropped")
            assert why in client.read(f"{name}-error")
            client.until(lambda: name in client.resets)
        client.forward("a", listener.getsockname()[1])
        with accept(listener) as a, concurrent.futures.ThreadPoolExecutor() as pool:
            client.forward("b", listener.getsockname()[1])
            with accept(listener) as b, b.makefile("rb") as file:
                pool.submit(lambda: (client.send("b", data), client.end("b")))
                assert file.read() == data
            pool.submit(lambda: (a.sendall(data), a.shutdown(socket.SHUT_WR)))
            assert client.read("a") == data
            client.end("a")
            assert [client.read(name) for name in ("b", "a-error", "b-error")] == [b""] * 3 and a.recv(1) == b""


@pytest.mark.parametrize("protocol", [V4, "v4.base64.channel.k8s.io"])
def test_port_forward_over_websocket(node, listener, protocol):
    port = listener.getsockname()[1]
    with WebSocket(node.cri.PortForward(id=node.sandbox, ports=[port]).url, protocol, ["data", "error"]) as client:
        client.send("data", b"?")
        with accept(listener) as sock:
            assert sock.recv(1) == b"?"
            sock.sendall(b"answer")
        assert client.finish() == dict(data=struct.pack("<H", port) + b"answer", error=struct.pack("<H", port))


def test_port_forward_falls_back_to_ipv6(node):
    try:
        listener = socket.create_server(("::1", 0), family=socket.AF_INET6)
    except OSError as e:
        pytest.skip(f"no IPv6 loopback address: {e}")
    with listener, Spdy(node.cri.PortForward(id=node.sandbox).url, FORWARD) as client:
        listener.settimeout(TIMEOUT_S)
        client.forward("a", listener.getsockname()[1])
        client.send("a", b"?")
        with accept(listener) as sock:
            assert sock.recv(1) == b"?"


def test_port_forward_reaches_the_pods_own_loopback(node, listener):
    cri, port = node.cri, listener.getsockname()[1]
    cri.cni.mkdir(exist_ok=True)
    # A file with only one such plugin does not count as a network.
    (cri.cni / "lo.conflist").write_text(json.dumps(dict(cniVersion="0.4.0", name="lo", plugins=[dict(type="loopback")] * 2)))
    sandbox = cri.sandbox(namespaces=dict(network=POD))
    container = cri.start(sandbox, f"httpd -p 127.0.0.1:{port} -h /etc && echo listening && exec sleep 1000")
    until(lambda: cri.output(container))
    with Spdy(cri.PortForward(id=sandbox).url, FORWARD) as client:
        client.forward("a", port)
        client.send("a", b"GET /passwd HTTP/1.0\r\n\r\n")
        assert b"web:x:33" in client.read("a")
        assert os.readlink(f"/proc/{cri.process.pid}/ns/net") == os.readlink("/proc/self/ns/net")
        cri.StopPodSandbox(id=sandbox)
        client.forward("b", port)
        assert b"not running" in client.read("b-error")
