"""Whatever one client or one site takes, the others are served, and vulcand stays within its memory."""
import base64
import contextlib
import http.client
import os
import pathlib
import re
import resource
import select
import selectors
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import vulcand_greed
from harness.pki import Pki
from harness.ports import free_port
from harness.ring import program
from harness.vulcand import fetch, new_backend, new_vulcand
from harness.wait import PATIENCE_S, until
from vulcand_greed import GREEDY, TLS, WAYS, Ports, client_hello, head, hold, many
from vulcand_wire import add_listener, raw_server, read_all, read_head

__all__ = ["new_backend", "new_vulcand", "raw_server"]

CAP = 256 << 20
DESCRIPTORS = 5000  # With these, vulcand takes 2,468 connections.
OTHER = "127.0.0.9"
ALL = 'PathRegexp("")'


def shed(v: Any) -> dict[str, int]:
    rows = re.findall(r'vulcand_shed_total{resource="(\w+)"} (\d+)', fetch(v.api_port, path="/metrics").body.decode())
    return {name: int(count) for name, count in rows if int(count)}


@contextlib.contextmanager
def helper(*args: object) -> Iterator[Any]:
    """Yields the output of vulcand_greed.py, on which a line comes when it has done its part."""
    with subprocess.Popen([sys.executable, vulcand_greed.__file__, *map(str, args)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          env=os.environ | {"PYTHONPATH": str(pathlib.Path(__file__).parents[1])}) as process:
        try:
            yield process.stdout
        finally:
            process.kill()


def is_sanitized() -> bool:
    """A sanitizer multiplies the memory, so only the requests are judged then."""
    return re.search(b"__[at]san_init", pathlib.Path(program("vulcand")).read_bytes()) is not None


@pytest.fixture
def cgroup() -> Iterator[pathlib.Path | None]:
    """A cgroup within our own that has the cap, or None if there can be none."""
    own = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    group = pathlib.Path("/sys/fs/cgroup" + ("/memory" + own["memory"] if "memory" in own else own.get("", ""))) / f"vulcand-{free_port()}"
    try:
        group.mkdir()
    except OSError:
        yield None
        return
    # Version 1 counts sockets apart, and only once they have a limit.
    limits = [group / name for name in ("memory.max", "memory.limit_in_bytes", "memory.kmem.tcp.limit_in_bytes") if (group / name).exists()]
    for limit in limits:
        limit.write_text(str(CAP))
    yield group if limits and not is_sanitized() else None
    until(lambda: not (group / "cgroup.procs").read_text())
    group.rmdir()


def family(pid: int) -> list[int]:
    return [pid, *map(int, pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split())]


def used_bytes(pid: int, cgroup: pathlib.Path | None) -> int:
    """What the cgroup counts, sockets included. Without one, it is the PSS of the process and its children."""
    if cgroup:
        files = [cgroup / name for name in ("memory.current", "memory.usage_in_bytes", "memory.kmem.tcp.usage_in_bytes")]
        return sum(int(file.read_text()) for file in files if file.exists())
    return sum(int(re.findall(r"Pss: +(\d+)", pathlib.Path(f"/proc/{one}/smaps_rollup").read_text())[0]) << 10 for one in family(pid))


def start_capped(new_vulcand: Any, folder: pathlib.Path, cgroup: pathlib.Path | None, *flags: object) -> Any:
    """Without a cgroup, vulcand is told the limit that it would have found there."""
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2 * DESCRIPTORS:
        pytest.skip("the limit of descriptors is too low")
    enter = f"echo $$ >{cgroup}/cgroup.procs" if cgroup else f'set -- "$@" -maxBufferBytes {CAP // 2}'
    script = folder / "vulcand"
    script.write_text(f'#!/bin/sh -e\nulimit -n {DESCRIPTORS}\n{enter}\nexec {program("vulcand")} "$@"\n')
    script.chmod(0o755)
    return new_vulcand(*flags, binary=script)


def add_sites(v: Any, folder: pathlib.Path, server: int) -> Ports:
    pair = Pki(folder).issue("localhost", "localhost", "DNS:localhost")
    v.put("hosts", Name="localhost", Settings={"KeyPair": {part: base64.b64encode(f.read_bytes()).decode() for part, f in zip(("Cert", "Key"), pair)}})
    for site in "files", "shop":
        v.route(site, f'Host("{site}")', f"http://127.0.0.1:{server}")
    ports = Ports(v.port, add_listener(v, "https", "https"), free_port(), free_port())
    for kind, port in ("tcp", ports.tcp), ("udp", ports.udp):
        v.put("backends", Id=kind, Type="http")
        v.put(f"backends/{kind}/servers", Id="s", URL=f"{kind}://127.0.0.1:{server}")
        v.put("frontends", Id=kind, Type=kind, BackendId=kind, Route=f'Local(":{port}")')
        v.put("listeners", Id=kind, Protocol=kind, Address={"Network": kind, "Address": f"127.0.0.1:{port}"})
    return ports


def connection(port: int, source: str = OTHER) -> contextlib.closing[http.client.HTTPConnection]:
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, PATIENCE_S, (source, 0)))


def ask(peer: http.client.HTTPConnection, site: str, size: int = 100, body: bytes | None = None) -> None:
    peer.request("POST" if body else "GET", f"/{size}", body, {"Host": site})
    response = peer.getresponse()
    assert (response.status, len(response.read())) == (200, size)


def ask_in_every_way(ports: Ports, site: str) -> None:
    for port in ports.http, ports.tcp:
        with connection(port) as peer:
            ask(peer, site, 300_000)
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", ports.https, timeout=PATIENCE_S, source_address=(OTHER, 0), context=TLS)) as peer:
        ask(peer, site, body=bytes(2000))
    with socket.socket(type=socket.SOCK_DGRAM) as flow:
        flow.settimeout(PATIENCE_S)
        flow.bind((OTHER, 0))
        flow.sendto(b"echo", ("127.0.0.1", ports.udp))
        assert flow.recv(10) == b"echo"


def serve_others_beside(way: str, v: Any, ports: Ports, cgroup: pathlib.Path | None) -> None:
    """One client keeps its connection busy, one makes new ones, and one has an upload open from beginning to end.
    Beside a single greedy address, they use the same site as it does."""
    site, before, stop = "shop" if way.startswith("many clients") else "files", shed(v), threading.Event()
    samples: list[int] = []

    def repeat(action: Callable[[], None]) -> None:
        while not stop.wait(0.02):
            action()
    with connection(ports.http, "127.0.0.10") as steady, connection(ports.http, "127.0.0.11") as upload, ThreadPoolExecutor(3) as pool:
        upload.request("POST", "/0", b"a", {"Host": site, "Content-Length": "2"})
        actions = lambda: ask(steady, site), lambda: ask_in_every_way(ports, site), lambda: samples.append(used_bytes(v.pid, cgroup))
        others = [pool.submit(repeat, action) for action in actions]
        try:
            with helper(way, *ports) as done:
                assert done.readline()
                until(lambda: shed(v) != before)
                time.sleep(1.5)  # What has made no progress for a second is ranked otherwise.
                ask_in_every_way(ports, site)
                upload.send(b"b")
                assert upload.getresponse().status == 200
        finally:
            stop.set()
            for other in others:
                other.result()
    print(f"{way}: {max(samples) >> 20} MiB, {shed(v)}")
    assert max(samples) < CAP or is_sanitized()


@pytest.mark.slow
@pytest.mark.parametrize("way, workers", [*((way, 1) for way in WAYS), ("paused downloads", 3), ("slow uploads", 3), ("many streams", 3)])
def test_others_lose_no_request(cgroup: Any, new_vulcand: Any, tmp_path: pathlib.Path, way: str, workers: int) -> None:
    # The honest upload pauses while the greedy client connects, and 1,000 handshakes can take over a minute with a sanitizer.
    v, server = start_capped(new_vulcand, tmp_path, cgroup, "-workers", workers, "-serverReadTimeout", "10m"), free_port()
    with helper("server", server) as ready:
        assert ready.readline()
        serve_others_beside(way, v, add_sites(v, tmp_path, server), cgroup)
    assert "gives way" in v.log and (way.startswith("many clients") or GREEDY in v.log)


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="the sanitizer multiplies the memory")
def test_the_cap_of_a_cgroup_holds_when_buffers_and_sockets_fill_in_turn(cgroup: Any, new_vulcand: Any, tmp_path: pathlib.Path) -> None:
    if not cgroup:
        pytest.skip("no cgroup with a limit of memory can be made here, so the other tests judge only PSS")
    v, server = start_capped(new_vulcand, tmp_path, cgroup), free_port()
    with helper("server", server) as ready:
        assert ready.readline()
        ports = add_sites(v, tmp_path, server)
        for way in "zero windows", "paused downloads", "huge heads":
            serve_others_beside(way, v, ports, cgroup)


@pytest.mark.slow
def test_a_handshake_does_not_wait_for_a_flood_of_others(new_vulcand: Any, tmp_path: pathlib.Path) -> None:
    """One address in 256 shares the lane of the flood, so the better of two clients counts."""
    v = new_vulcand()
    port = add_sites(v, tmp_path, free_port()).https
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as answered, ThreadPoolExecutor(2) as pool:
        flood = [stack.enter_context(hold(port, b"")) for _ in range(900)]
        others = [stack.enter_context(hold(port, b"", source, patience_s=PATIENCE_S)) for source in (OTHER, "127.0.0.10")]
        for peer in flood:
            answered.register(peer, selectors.EVENT_READ)
        until(lambda: b'state="idle"} 902' in fetch(v.api_port, path="/metrics").body)
        for peer in flood + others:
            peer.sendall(client_hello())

        def count_at_response(peer: socket.socket) -> int:
            assert peer.recv(1) == b"\x16"
            return len(answered.select(0))
        assert min(pool.map(count_at_response, others)) < len(flood) * 0.9


def test_a_client_gives_way_if_the_kernel_has_no_descriptor_left(new_vulcand: Any, new_backend: Any) -> None:
    v = new_vulcand()
    v.route("a", ALL, new_backend(b""))
    with contextlib.ExitStack() as stack:
        for pid in family(v.pid):
            stack.callback(resource.prlimit, pid, resource.RLIMIT_NOFILE, limits := resource.prlimit(pid, resource.RLIMIT_NOFILE))
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (100, limits[1]))
        for _ in range(150):
            stack.enter_context(hold(v.port, b""))
        with connection(v.port) as other:
            ask(other, "a", 0)
    assert list(shed(v)) == ["descriptors"]


def test_a_newcomer_waits_if_nobody_has_much(new_vulcand: Any, raw_server: Any) -> None:
    v, servers = new_vulcand("-maxConnections", 2), []

    def serve(peer: socket.socket) -> None:
        read_head(peer)
        servers.append(peer)
        read_all(peer)
    v.route("a", ALL, raw_server(serve))
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(hold(v.port, head("/", "Connection: close\r\n"))) for _ in range(3)]
        until(lambda: len(servers) == 2 and "have to wait" in v.log)
        for server in servers[:2]:
            server.sendall(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
        for peer in peers[:2]:
            peer.settimeout(PATIENCE_S)
            assert b" 204 " in read_head(peer)
            peer.close()
        until(lambda: len(servers) == 3)
    assert not shed(v)


@pytest.mark.slow
def test_a_busy_client_at_the_limit_is_refused_and_others_are_not(new_vulcand: Any, new_backend: Any) -> None:
    v = new_vulcand("-maxConnections", 12)
    v.route("a", ALL, new_backend(b""))
    with contextlib.ExitStack() as stack:
        busy = [stack.enter_context(connection(v.port, GREEDY)) for _ in range(12)]

        def keep_busy() -> None:
            for peer in busy:
                ask(peer, "a", 0)
        keep_busy()
        extra = stack.enter_context(hold(v.port, b""))
        until(lambda: keep_busy() or select.select([extra], [], [], 0)[0])
        keep_busy()
        assert shed(v) == {"connections": 1}
        with connection(v.port) as other:
            ask(other, "a", 0)
        assert shed(v) == {"connections": 2}


@pytest.mark.slow
@pytest.mark.parametrize("limit", [("-maxConnections", 20), ("-maxBufferBytes", 1 << 20)])
@pytest.mark.parametrize("n_clients", [1, 200])
def test_the_oldest_request_to_an_overloaded_server_is_finished(new_vulcand: Any, raw_server: Any, limit: Any, n_clients: int) -> None:
    v, servers = new_vulcand(*limit), []

    def serve(peer: socket.socket) -> None:
        read_head(peer)
        servers.append(peer)
        read_all(peer)
    v.route("a", ALL, raw_server(serve))
    with contextlib.ExitStack() as stack:
        oldest = stack.enter_context(hold(v.port, head("/"), many(0), patience_s=PATIENCE_S))
        until(lambda: servers)
        for n in range(1, 100):
            stack.enter_context(hold(v.port, head("/"), many(n % n_clients)))
        until(lambda: sum(shed(v).values()) >= 20)
        servers[0].sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
        assert b" 204 " in read_head(oldest)
        for server in servers:
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("names_by", ["PROXY header", "X-Forwarded-For"])
def test_clients_behind_a_proxy_have_their_own_shares(new_vulcand: Any, new_backend: Any, names_by: str) -> None:
    """The other client is the oldest and quietest, so it would go first if all counted as the proxy. The greedy one has a /64."""
    v = new_vulcand("-trustedProxies", GREEDY, "-maxBufferBytes", 1 << 20)
    v.route("a", ALL, new_backend())
    port = add_listener(v, "proxied", ProxyProtocol="PROXY_V1")

    def count_requests() -> int:
        return sum(map(int, re.findall(rb"\nvulcand_requests_(?:active|total{.*}) (\d+)", fetch(v.api_port, path="/metrics").body)))

    def upload(client: str) -> socket.socket:
        """It returns when the head has been read, since nobody knows before whose connection it is."""
        before, n = f"PROXY TCP6 {client} 2001:db8::1 5 80\r\n" if names_by == "PROXY header" else "", count_requests()
        peer = hold(port, before.encode() + head("/", f"X-Forwarded-For: {client}\r\nContent-Length: 30001\r\n", "POST") + bytes(30000))
        until(lambda: count_requests() > n)
        return peer
    with contextlib.ExitStack() as stack:
        other = stack.enter_context(upload("2001:db8:0:1::1"))
        for n in range(40):
            stack.enter_context(upload(f"2001:db8:0:2::{n}"))
        until(lambda: "memory" in shed(v))
        other.settimeout(PATIENCE_S)
        other.sendall(b"x")
        assert b" 200 " in read_head(other) and "2001:db8:0:2::" in v.log


@pytest.mark.slow
def test_a_balancer_is_not_refused_for_connections_whose_proxy_header_is_unread(new_vulcand: Any, new_backend: Any) -> None:
    """Without -trustedProxies, any peer may send the header. The limit is reached twice, because only the second time refuses anybody."""
    v = new_vulcand("-maxConnections", 12)
    v.route("a", ALL, new_backend(b""))
    port = add_listener(v, "proxied", ProxyProtocol="PROXY_V1")
    for _ in range(2):
        with contextlib.ExitStack() as stack:
            until(lambda: count_connections(v) == 0)
            peers = [stack.enter_context(hold(port, b"", patience_s=PATIENCE_S)) for _ in range(13)]
            until(lambda: count_connections(v) == 12)
            for n, peer in enumerate(peers):
                peer.sendall(f"PROXY TCP4 192.0.2.{n} 192.0.2.99 5 80\r\n".encode() + head("/", "Connection: close\r\n"))
            for peer in peers:
                assert b" 200 " in read_head(peer)
                peer.close()
        time.sleep(1)  # A burst may wait for this long.
    assert not shed(v)


def count_connections(v: Any) -> int:
    return sum(map(int, re.findall(rb"\nvulcand_connections{.*} (\d+)", fetch(v.api_port, path="/metrics").body)))


@pytest.mark.slow
def test_unread_responses_count_after_the_client_has_ended_its_side(new_vulcand: Any, new_backend: Any) -> None:
    """Each response fits into the kernel's buffer, and together they exceed the limit."""
    v = new_vulcand("-maxBufferBytes", 1 << 20)
    v.route("a", ALL, new_backend(bytes(40000)))
    with contextlib.ExitStack() as stack:
        for _ in range(40):
            peer = stack.enter_context(hold(v.port, head("/")))
            select.select([peer], [], [], PATIENCE_S)
            until(lambda: b"\nvulcand_requests_active 0" in fetch(v.api_port, path="/metrics").body)
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_WR)
        assert "memory" in shed(v)


@pytest.mark.slow
def test_an_unread_response_outlasts_the_timeouts_and_stays_counted(new_vulcand: Any, new_backend: Any) -> None:
    v = new_vulcand("-serverReadTimeout", "1s", "-serverWriteTimeout", "1s")
    v.route("a", ALL, new_backend(bytes(40000)))
    with hold(v.port, head("/")) as kept, hold(v.port, head("/", "Connection: close\r\n")) as last:
        time.sleep(4)  # The timeouts have passed, and so have the two seconds in which vulcand reads on.
        assert count_connections(v) == 2
        for peer in kept, last:
            peer.settimeout(PATIENCE_S)
            assert read_all(peer).endswith(bytes(40000))
        until(lambda: count_connections(v) == 0)
