"""Where etcd listens and how clients get there: Unix sockets, lists of URLs, schemes, and the limit of descriptors."""
import contextlib
import os
import socket
import subprocess

import grpc
import pytest

from harness.api import refused
from harness.ctl import our_etcdctl
from harness.marks import needs_ours
from harness.pki import Pki
from harness.ports import free_ports
from harness.wait import until

pytestmark = needs_ours


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"))


def etcdctl(server, endpoint, *args, api="3"):
    """Runs in the server's directory, where its relative sockets are."""
    patience = ["--dial-timeout=60s", "--command-timeout=60s"] if api == "3" else ["--timeout=60s", "--total-timeout=60s"]
    done = subprocess.run([our_etcdctl(), f"--endpoints={endpoint}", *patience, *map(str, args)], cwd=server.dir,
                          env={"ETCDCTL_API": api}, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def page(path, target):
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(str(path))
        s.sendall(f"GET {target} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
        return s.makefile().read()


def listening(server, urls, *args):
    server.args = ["--listen-client-urls", urls, "--advertise-client-urls", urls, *map(str, args)]
    return server


def test_clients_and_metrics_on_unix_sockets(new_server):
    s = new_server()
    listening(s, f"unix://{s.dir}/client", "--listen-metrics-urls=unix://metrics", "--listen-client-http-urls=unix://http:1").start()
    for endpoint in (f"unix://{s.dir}/client", f"unix:{s.dir}/client", "unix://client", "unix:client"):
        assert etcdctl(s, endpoint, "put", "k", endpoint) == "OK\n"
    assert etcdctl(s, "unix:client", "endpoint", "health", "--cluster").startswith(f"unix://{s.dir}/client is healthy")
    assert etcdctl(s, f"unix://{s.dir}/client", "set", "/k", "v2", api="2") == "v2\n"
    assert "etcd_server_has_leader 1" in page(s.dir / "metrics", "/metrics")
    assert "etcdserver" in page(s.dir / "http:1", "/version")
    assert s.stop() == 0
    assert not [p for p in s.dir.iterdir() if p.is_socket()]


def test_a_stale_socket_is_replaced_and_a_live_one_is_not(new_server):
    s = new_server()
    listening(s, f"unix://{s.dir}/sock").start().kill()
    assert (s.dir / "sock").is_socket()
    s.start()
    second = listening(new_server(), f"unix://{s.dir}/sock").spawn()
    assert second.wait_exit() != 0 and "already in use" in second.log and not second.data_dir.exists()
    assert etcdctl(s, "unix:sock", "put", "k", "v") == "OK\n"


@pytest.mark.parametrize("make", [lambda p: p.write_text("kept"), lambda p: p.mkdir(), lambda p: p.symlink_to("nowhere")],
                         ids=["file", "directory", "link"])
def test_what_is_no_socket_is_never_removed(new_server, make):
    s = listening(new_server(), "unix://sock")
    make(s.dir / "sock")
    before = (s.dir / "sock").lstat()
    assert s.spawn().wait_exit() != 0 and "is not a socket" in s.log
    assert (s.dir / "sock").lstat().st_ino == before.st_ino


def test_a_file_that_took_the_place_of_the_socket_stays(new_server):
    s = listening(new_server(), "unix://sock").start()
    (s.dir / "sock").unlink()
    (s.dir / "sock").write_text("kept")
    s.stop()
    assert (s.dir / "sock").read_text() == "kept"


@pytest.mark.parametrize("scheme", ["unix", "unixs"])
def test_a_cluster_without_any_port(new_server, pki, scheme):
    cert, key = pki.issue("member", "member")
    members = [new_server(name=f"m{i}") for i in range(2)]
    home = new_server().dir
    for i, m in enumerate(members):
        m.dir, own = home, m.dir
        m.data_dir, m.log_path = home / f"data{i}", home / f"log{i}"
        own.rmdir()
        peer = f"{scheme}://localhost:{i + 1}"
        listening(m, f"{scheme}://localhost:{i + 11}", "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                  f"--initial-cluster=m0={scheme}://localhost:1,m1={scheme}://localhost:2", "--cert-file", cert, "--key-file", key,
                  "--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", pki.ca,
                  "--heartbeat-interval=30", "--election-timeout=300").spawn()
    for m in members:
        m.wait_ready(120)
    trust = [f"--cacert={pki.ca}"] if scheme == "unixs" else []
    until(lambda: subprocess.run([our_etcdctl(), f"--endpoints={scheme}://localhost:11", *trust, "put", "k", "v"], cwd=home,
                                 capture_output=True).returncode == 0)  # A write needs both members.
    for m in members:
        m.stop()
        assert "Sanitizer" not in m.log


def test_a_peer_url_that_no_member_could_reach_is_refused(new_server):
    s = new_server(args=["--initial-cluster=default=http://127.0.0.1:1,other=unix:///missing/peer", "--initial-advertise-peer-urls=http://127.0.0.1:1"])
    assert s.spawn().wait_exit() != 0 and "unix://NAME:PORT" in s.log
    with refused(grpc.StatusCode.INVALID_ARGUMENT):
        new_server().start().api.MemberAdd(peerURLs=["unix:///missing/peer"])


def test_the_grpc_proxy_between_two_sockets(new_server):
    s = listening(new_server(), "unix://member").start()
    with subprocess.Popen([s.binary, "grpc-proxy", "start", "--endpoints=unix://member", "--listen-addr=unix://proxy"], cwd=s.dir,
                          stderr=subprocess.DEVNULL) as proxy:
        try:
            etcdctl(s, "unix://member", "put", "k", "v")
            assert etcdctl(s, "unix://proxy", "get", "k") == "k\nv\n"
        finally:
            proxy.terminate()
    assert proxy.returncode == 0 and not (s.dir / "proxy").exists()
    gateway = subprocess.run([s.binary, "gateway", "start", "--endpoints=unix://member"], cwd=s.dir, capture_output=True, text=True)
    assert gateway.returncode == 2 and "TCP only" in gateway.stderr


def test_a_url_may_be_listed_twice_and_with_blanks(new_server):
    s = new_server()
    other = f"http://127.0.0.1:{free_ports(1)[0]}"
    listening(s, f"{s.url}, {other},{s.url}").start()
    assert etcdctl(s, other, "member", "list").count(s.url) == 1


def test_one_port_with_and_without_tls_and_the_scheme_decides(new_server, pki):
    cert, key = pki.issue("server", "server")
    s = new_server()
    listening(s, f"http://{s.target},https://{s.target}", "--cert-file", cert, "--key-file", key).start()
    assert etcdctl(s, f"https://{s.target}", f"--cacert={pki.ca}", "put", "k", "v") == "OK\n"
    assert etcdctl(s, s.target, "get", "k") == "k\nv\n"
    # With TLS, this certificate would be refused as the authority.
    assert etcdctl(s, f"http://{s.target}", f"--cacert={pki.issue('other', 'other')[0]}", "get", "k") == "k\nv\n"


def test_connections_leave_descriptors_for_files(new_server):
    s = new_server()
    command = s.command()
    s.command = lambda: ["prlimit", "--nofile=200:200", *command]
    s.start()
    crowd = [socket.create_connection((s.host, port)) for port in (s.port, s.peer_port) for _ in range(200)]
    try:
        for connection in crowd[199::200]:  # Once the last is answered or closed, all have been accepted.
            with contextlib.suppress(ConnectionError):
                connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
                connection.recv(1)
        assert len(os.listdir(f"/proc/{s.pid}/fd")) < 180
    finally:
        for connection in crowd:
            connection.close()
