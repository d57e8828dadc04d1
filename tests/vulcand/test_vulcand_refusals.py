"""What vulcand refuses shows in systemd's status line, and what release 0.3 has served on loopback stays allowed."""
import json
import os
import socket

import pytest

from harness.pki import Pki
from harness.ring import program
from harness.vulcand import new_backend, new_vulcand
from harness.wait import PATIENCE_S, until

__all__ = ["new_backend", "new_vulcand"]
ALL = 'PathRegexp("/.*")'


@pytest.fixture
def systemd(tmp_path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(str(tmp_path / "notify"))
        s.settimeout(PATIENCE_S)
        yield s


@pytest.mark.parametrize("host, workers", [("127.0.0.1", 1), ("localhost", 1), ("localhost", 2)])
def test_a_refused_server_shows_until_it_is_deleted(new_vulcand, new_backend, systemd, host, workers):
    v = new_vulcand("-denyLocalServers", "-workers", workers, env={"NOTIFY_SOCKET": systemd.getsockname()})
    v.route("a", ALL, new_backend().replace("127.0.0.1", host))
    if host == "localhost":
        assert v.get().status == 502
    until(lambda: systemd.recv(512).startswith(f"STATUS=warning: the server a/s1 at {host}:".encode()))
    v.api("DELETE", "backends/a/servers/s1")
    until(lambda: systemd.recv(512) == b"STATUS=")


def test_a_stored_id_of_kubernetes_shows_until_it_is_deleted(new_vulcand, fresh, systemd):
    fresh.api.Put(key=b"vulcand/backends/k8s:web/backend", value=b'{"Type":"http"}')
    new_vulcand(etcd=fresh, env={"NOTIFY_SOCKET": systemd.getsockname()})
    until(lambda: systemd.recv(512).startswith(b"STATUS=warning: the key backends/k8s:web/backend is ignored"))
    fresh.api.DeleteRange(key=b"vulcand/backends/k8s:web/backend")
    until(lambda: systemd.recv(512) == b"STATUS=")


@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
@pytest.mark.parametrize("found, host, status", [
    ("", "127.0.0.1", 200),
    ("", "localhost", 200),
    ("a closed directory", "127.0.0.1", 200),  # Outside a fleet, vulcand cannot tell that it is in none.
    ("etcd-copy", "127.0.0.1", 502),  # Release 0.4 has run here.
    ("kept-servers", "127.0.0.1", 502),  # The machine has just joined.
    ("a worker", "127.0.0.1", 502),
    ("-denyLocalServers", "127.0.0.1", 502),
])
def test_only_what_release_0_3_has_served_stays_allowed(new_vulcand, new_backend, fresh, tmp_path, found, host, status):
    def store(name, url):
        for key, value in {f"backends/{name}/backend": {"Type": "http"}, f"backends/{name}/servers/1": {"URL": url},
                           f"frontends/{name}/frontend": {"Type": "http", "BackendId": name, "Route": f'Path("/{name}")'}}.items():
            fresh.api.Put(key=f"vulcand/{key}".encode(), value=json.dumps(value).encode())

    confined, state = tmp_path / "vulcand", tmp_path / "state"
    confined.write_text(f"""#!/usr/bin/env -S unshare -m sh -e
        mount -t tmpfs none /etc
        mkdir -p /etc/stead/pki
        echo 127.0.0.1 localhost >/etc/hosts
        touch /etc/stead/pki/machine.pem {"" if found == "a worker" else "/etc/stead/pki/etcd.pem"}
        chmod {"000" if found == "a closed directory" else "755"} /etc/stead/pki
        exec setpriv --bounding-set=-all --inh-caps=-all {program("vulcand")} "$@"\n""")
    confined.chmod(0o755)
    state.mkdir()
    if found in ("etcd-copy", "kept-servers"):
        (state / found).touch()
    cert, key = Pki(tmp_path).issue("web", "web")
    url = new_backend().replace("127.0.0.1", host)
    store("old", url)
    v = new_vulcand("-etcdCertFile", cert, "-etcdKeyFile", key, "-workers", 2, *([found] if found.startswith("-") else []),
                    etcd=fresh, binary=str(confined), env={"STATE_DIRECTORY": str(state)})
    store("later", new_backend())
    store("again", url)
    for _ in "before", "after":
        until(lambda: v.get("/again").status != 404)
        assert [v.get(path).status for path in ("/old", "/later", "/again")] == [status, 502, 502]
        assert v.stop() == 0
        (state / "etcd-copy").unlink()
        v.start()


def test_a_backend_without_servers_shows_once_a_request_has_missed_them(new_vulcand, new_backend, systemd):
    v = new_vulcand("-workers", 2, env={"NOTIFY_SOCKET": systemd.getsockname()})
    v.route("idle", 'Path("/idle")')
    v.route("shop", 'Path("/")')
    assert v.get().status == 503
    while not (line := systemd.recv(4096).decode()).startswith("STATUS=warning"):
        pass
    assert line.strip() == "STATUS=warning: the backend shop has no working server, and its requests get 503"
    v.put("backends/shop/servers", Id="s", URL=new_backend())
    while (line := systemd.recv(4096).decode().strip()) != "STATUS=":
        assert "idle" not in line
