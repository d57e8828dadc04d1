"""Without ETCDCTL_API, a plain `etcdctl get` prints the value of a key that only the v2 API has."""
import os
import select
import socket
import subprocess
import threading
import time

import pytest

from harness.ctl import our_etcdctl
from harness.marks import needs_ours
from harness.pki import Pki
from harness.ports import free_ports
from harness.server import Server, peer_binaries
from harness.wait import PATIENCE_S

pytestmark = needs_ours
NOTE = "(v3 has no such key. This is its value in the v2 API.)\n"
NOTHING = (0, "", "")
PEERS = peer_binaries()


def client(endpoints, *flags):
    """A function that runs etcdctl and returns its exit status and both outputs."""
    def run(*args, **env):
        clean = {k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")}
        done = subprocess.run([our_etcdctl(), "--endpoints", endpoints, *flags, *args], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=PATIENCE_S, env={**clean, **env})
        return done.returncode, done.stdout, done.stderr
    return run


def type_lines(ctl, *lines, **env):
    for line in lines:
        assert ctl(*line.split(), **env)[0] == 0, line


@pytest.fixture(scope="module")
def store():
    with Server() as s:
        type_lines(client(s.start().url), "set /foo bar", "set /dir/key 1", "set /both old", "put /both new")
        yield s


@pytest.fixture
def ctl(store):
    return client(store.url)


@pytest.mark.parametrize("key,value", [("/message", "hello"), ("no-slash", "1"), ("/a b/é?x=%41#&", "two\nlines"), ("/empty", ""), ("/_hidden", "1"),
                                       ("/large", "x" * 100000)], ids=range(6))
def test_get_finds_what_set_has_written(ctl, key, value):
    assert ctl("set", key, value)[0] == 0
    assert ctl("get", key) == (0, value + "\n", NOTE)
    assert ctl("get", key, ETCDCTL_API="2") == (0, value + "\n", "")


def test_v3_comes_first(ctl):
    assert ctl("get", "/both") == (0, "/both\nnew\n", "")


@pytest.mark.parametrize("key", ["/missing", "/dir", "/", "/foo/below", "../members", "/foo?wait=true"])
def test_a_key_without_a_value_prints_nothing(ctl, key):
    assert ctl("get", key) == NOTHING


def test_the_variable_chooses_v3(ctl):
    assert ctl("get", "/foo", ETCDCTL_API="3") == NOTHING
    assert ctl("get", "/foo", ETCDCTL_API="") == (0, "bar\n", NOTE)
    assert ctl("get", "/foo", ETCDCTL_WRITE_OUT="simple") == NOTHING


@pytest.mark.parametrize("more", [
    "/fop", "--prefix", "--from-key", "--rev=1", "--limit=1", "--keys-only", "--print-value-only", "--count-only -w fields", "--consistency=s", "--order=ASCEND",
    "--sort-by=KEY", "--min-mod-rev=1", "--max-mod-rev=1", "--min-create-rev=1", "--max-create-rev=1", "--hex", "-w json", "-w fields", "-w simple", "-w table"])
def test_any_other_get_is_v3s(ctl, more):
    said = ctl("get", "/foo", *more.split())
    assert said == ctl("get", "/foo", *more.split(), ETCDCTL_API="3") and "bar" not in said[1]


def test_the_endpoint_that_has_answered_is_asked(store):
    assert client(f"127.0.0.1:{free_ports(1)[0]},{store.target}")("get", "/foo") == (0, "bar\n", NOTE)


@pytest.mark.parametrize("version", ["ours", *PEERS])
@pytest.mark.parametrize("v2", [True, False])
def test_servers_with_and_without_v2(version, v2):
    has_flag = version in ("ours", "3.4", "3.5")
    if v2 and not has_flag:
        pytest.skip("this etcd has no v2 API")
    with Server(PEERS.get(version), [f"--enable-v2={str(v2).lower()}"] if has_flag else []) as s:
        ctl = client(s.start().url)
        assert ctl("get", "/foo") == NOTHING
        if v2:
            type_lines(ctl, "set /foo bar")
            assert ctl("get", "/foo") == (0, "bar\n", NOTE)


def test_tls_with_a_client_certificate(tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("both", "both")
    with Server(scheme="https", args=[f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}", "--client-cert-auth"]) as s:
        s.start()
        flags = [f"--cacert={pki.ca}", f"--cert={cert}", f"--key={key}"]
        type_lines(client(s.url, *flags), "set /foo bar")
        for ctl in client(s.url, *flags), client(s.target, *flags), client(s.url, "--insecure-skip-tls-verify", *flags[1:]):
            assert ctl("get", "/foo") == (0, "bar\n", NOTE)
            assert ctl("get", "/missing") == NOTHING


def test_users_of_v3():
    with Server(args=["--bcrypt-cost=4"]) as s:
        ctl = client(s.start().url)
        type_lines(ctl, "set /foo bar", "set /closed 1", "user add root:secret", "user grant-role root root", "user add ann:hers", "role add reader",
                   "role grant-permission reader read /foo", "user grant-role ann reader", "auth enable")
        assert ctl("get", "/foo", "--user=root:secret") == ctl("get", "/foo", "--user=root", "--password=secret") == (0, "bar\n", NOTE)
        assert ctl("get", "/foo", "--user=ann:hers") == NOTHING, "v2 is for root alone"
        refused = ctl("get", "/closed", "--user=ann:hers")
        assert refused[0] == 1 and refused == ctl("get", "/closed", "--user=ann:hers", ETCDCTL_API="3")


def test_users_of_v2():
    with Server(args=["--bcrypt-cost=4"]) as s:
        ctl = client(s.start().url)
        type_lines(ctl, "set /foo bar", "user add root:secret", "auth enable", "-u root:secret role revoke guest --path /* --read", ETCDCTL_API="2")
        assert ctl("get", "/foo", ETCDCTL_USER="root:secret") == (0, "bar\n", NOTE)
        assert ctl("get", "/foo") == ctl("get", "/foo", "--user=root:wrong") == NOTHING


@pytest.mark.parametrize("reaction", [None, b"", b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", b"\0\0\0\4\0\0\0\0\0"], ids=["silence", "close", "page", "frame"])
def test_a_proxy_for_grpc_alone_changes_nothing(store, reaction):
    def relay(near):
        with near, socket.create_connection((store.host, store.port)) as far:
            is_grpc = near.recv(3, socket.MSG_PEEK | socket.MSG_WAITALL) == b"PRI"
            if not is_grpc and reaction is not None:
                near.recv(65536)
                return near.sendall(reaction)
            while (ready := select.select([near, far], [], [], PATIENCE_S)[0]) and (data := ready[0].recv(65536)):
                if is_grpc:
                    (far if ready[0] is near else near).sendall(data)

    def accept_both():
        for _ in range(2):
            threading.Thread(target=relay, args=[listener.accept()[0]], daemon=True).start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE_S)
        threading.Thread(target=accept_both, daemon=True).start()
        start = time.monotonic()
        assert client(f"127.0.0.1:{listener.getsockname()[1]}", "--command-timeout=50s")("get", "/foo") == NOTHING
        assert time.monotonic() - start < 25, "it has waited for the command timeout"
