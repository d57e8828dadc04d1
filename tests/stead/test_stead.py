"""stead: the front door. up supervises, tools are found, mistakes are met kindly."""
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time

import pytest

from harness.api import ROOT, Api
from harness.notify import fill_queue
from harness.ports import free_ports, free_row
from harness.server import etcd_binary, inherited_environment, scratch_dir
from harness.wait import PATIENCE_S

STEAD = os.environ.get("STEAD_BIN", str(pathlib.Path(etcd_binary()).parent / "stead"))
if not os.access(STEAD, os.X_OK):
    STEAD = str(ROOT / "build/bin/stead")
pytestmark = pytest.mark.skipif(not os.access(STEAD, os.X_OK), reason="stead is not built")


class Up:
    """A running `stead up`, from a folder that holds stead and the etcd under test."""

    def __init__(self):
        self.dir = scratch_dir("up")
        bin_dir = self.dir / "bin"
        bin_dir.mkdir()
        shutil.copy(STEAD, bin_dir / "stead")
        (bin_dir / "etcd").symlink_to(etcd_binary())
        self.port, self.peer_port = free_ports(2)
        self.process = None
        self.services = "etcd"
        self.more = []

    def start(self, **environment):
        self.process = subprocess.Popen(
            [self.dir / "bin/stead", "up", "--dir", self.dir / "data", "--client-url",
             f"http://127.0.0.1:{self.port}", f"--peer-url=http://127.0.0.1:{self.peer_port}",
             "--services", self.services, *self.more],
            stdout=subprocess.PIPE, stderr=open(self.dir / "log", "ab"), text=True,
            env=inherited_environment() | environment)
        return self

    def children(self):
        path = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        return [int(p) for p in path.read_text().split()]

    def wait_serving(self):
        """Its words up to the hint what to try."""
        said = ""
        for line in self.process.stdout:
            said += line
            if "try" in line:
                return said
        raise AssertionError(f"stead up ended: {said}{(self.dir / 'log').read_text()}")

    def remove(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


@pytest.fixture
def up():
    u = Up()
    yield u
    u.remove()


def gone(pid):
    """An orphan stays a zombie if an earlier test with pods has made this process a subreaper."""
    try:
        return "\nState:\tZ" in pathlib.Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_up_says_where_it_listens_and_serves_there(up):
    said = up.start().wait_serving()
    assert f"http://127.0.0.1:{up.port}" in said and str(up.dir / "data/etcd") in said
    with Api(f"127.0.0.1:{up.port}") as api:
        api.Put(key=b"k", value=b"v")
    assert (up.dir / "data/etcd/member").is_dir()


@pytest.mark.parametrize("sig", [signal.SIGINT, signal.SIGTERM])
def test_up_stops_cleanly(up, sig):
    up.start().wait_serving()
    etcd, = up.children()
    up.process.send_signal(sig)
    assert up.process.wait(20) == 0
    assert gone(etcd)


def test_up_restarts_what_dies_with_its_data(up):
    up.start().wait_serving()
    with Api(f"127.0.0.1:{up.port}") as api:
        api.Put(key=b"k", value=b"v")
    first, = up.children()
    os.kill(first, signal.SIGKILL)
    up.wait_serving()
    second, = up.children()
    assert second != first
    with Api(f"127.0.0.1:{up.port}") as api:
        assert api.Range(key=b"k").kvs[0].value == b"v"
    assert "was ended by signal 9" in (up.dir / "log").read_text()


def test_up_brings_a_cluster_up(up):
    up.more = ["--members=3"]
    up.port = free_row(6)
    up.peer_port = up.port + 1
    up.start()
    said = [up.wait_serving() for _ in range(3)]
    assert {port for port in (up.port, up.port + 2, up.port + 4) for s in said if f":{port}\n" in s} == \
        {up.port, up.port + 2, up.port + 4}
    with Api(f"127.0.0.1:{up.port}") as first, Api(f"127.0.0.1:{up.port + 4}") as third:
        first.Put(key=b"k", value=b"v")
        assert third.Range(key=b"k").kvs[0].value == b"v"
    up.process.terminate()
    assert up.process.wait(20) == 0
    up.more = []
    up.start()
    assert up.process.wait(20) == 3 and "give --members 3" in (up.dir / "log").read_text()


def test_each_node_has_ids_of_its_own(up):
    ids = set()
    for _ in range(2):
        up.start().wait_serving()
        with Api(f"127.0.0.1:{up.port}") as api:
            ids.add(api.Status().header.cluster_id)
        up.process.terminate()
        up.process.wait(20)
        shutil.rmtree(up.dir / "data")
    assert len(ids) == 2


def test_a_cluster_whose_peer_port_is_taken_is_not_begun(up):
    up.port, up.peer_port, up.more = free_row(3), free_row(3), ["--members=2"]
    with socket.create_server(("127.0.0.1", up.peer_port + 2)):
        assert up.start().process.wait(20) != 0
    assert "give another --peer-url" in (up.dir / "log").read_text() and not (up.dir / "data").exists()


def test_services_do_not_outlive_a_killed_up(up):
    up.start().wait_serving()
    etcd, = up.children()
    up.process.kill()
    up.process.wait()
    deadline = time.monotonic() + PATIENCE_S
    while not gone(etcd):
        assert time.monotonic() < deadline, "etcd goes on without its supervisor"
        time.sleep(0.05)


def test_up_gives_up_on_what_cannot_start(up):
    # The data directory is a file.
    (up.dir / "data").mkdir()
    (up.dir / "data/etcd").write_text("")
    up.start()
    assert up.process.wait(30) != 0
    assert (up.dir / "log").read_text()


def test_up_gives_up_when_the_service_always_ends(up):
    (up.dir / "bin/etcd").unlink()
    (up.dir / "bin/etcd").write_text("#!/bin/sh\necho broken >&2\nexit 7\n")
    (up.dir / "bin/etcd").chmod(0o755)
    up.start()
    assert up.process.wait(30) == 1
    log = (up.dir / "log").read_text()
    assert "exit status 7" in log and "never came up" in log


def stead(*args):
    return subprocess.run([STEAD, *args], text=True, capture_output=True, timeout=20)


@pytest.mark.parametrize("typed, offered", [("vault kv ro", "rollback"), ("vault stat", "status"),
                                            ("etcdutl snapshot r", "restore"), ("etcdutl check --wal", "--wal-dir"),
                                            ("etcdutl snapshot v", "verify"), ("etcdctl role grant", "grant-permission"),
                                            ("etcdctl get --count", "--count-only"), ("etcd --quota", "--quota-backend-bytes"),
                                            ("locksmithd -fleet", "-fleet-lock-url"), ("locksmithctl set", "set-max"),
                                            ("up --mem", "--members"), ("up --services v", "vault"), ("rkt image ren", "render")])
def test_the_shell_completes_below_a_tool(typed, offered):
    script = (f". {ROOT}/src/stead/stead.bash; PATH={os.path.dirname(STEAD)}:$PATH; COMP_WORDS=(stead {typed}); "
              f"COMP_CWORD={len(typed.split())}; _stead; echo ${{COMPREPLY[*]}}")
    assert subprocess.check_output(["bash", "-c", script], text=True) == offered + "\n"


def test_help_and_version():
    assert stead("--help").returncode == 0 and "stead up" in stead("--help").stdout
    assert stead("--version").stdout.startswith("stead ")
    assert stead("up", "--help").returncode == 0
    assert stead().returncode == 3


@pytest.mark.parametrize("args,expected", [
    (["etcdclt"], "did you mean 'etcdctl'"),
    (["upp"], "did you mean 'up'"),
    (["up", "--dri", "x"], "did you mean '--dir'"),
    (["up", "there"], "takes no argument"),
    (["up", "--dir=", "--services=none"], "--dir is empty"),
    (["demo", "etdc"], "choose etcd, vault"),
    (["../evil"], "unknown command"),
])
def test_mistakes_are_named(args, expected):
    p = stead(*args)
    assert p.returncode == 3 and expected in p.stderr


def test_a_tool_is_run_with_its_arguments(up):
    p = subprocess.run([up.dir / "bin/stead", "etcd", "--version"], text=True, capture_output=True)
    assert p.returncode == 0 and p.stdout.startswith("etcd Version: ")


def test_up_names_who_has_its_port_and_touches_nothing(up):
    """Another etcd on that port would answer in place of ours, and be written into."""
    with socket.create_server(("127.0.0.1", up.port)):
        up.start()
        said, _ = up.process.communicate(timeout=20)
    log = (up.dir / "log").read_text()
    assert up.process.returncode == 1 and said == ""
    assert f"port {up.port} is taken" in log and f"(process {os.getpid()})" in log
    assert "--client-url" in log and len(log.splitlines()) == 1
    assert not (up.dir / "data").exists()


def test_a_port_that_answers_is_not_enough(up):
    """Only what the service itself says counts: this one never serves, somebody else does."""
    (up.dir / "bin/etcd").unlink()
    (up.dir / "bin/etcd").write_text("#!/bin/sh\nexec sleep 60\n")
    (up.dir / "bin/etcd").chmod(0o755)
    up.start()
    deadline = time.monotonic() + PATIENCE_S
    while not up.children():
        assert time.monotonic() < deadline
        time.sleep(0.02)
    with socket.create_server(("127.0.0.1", up.port)):
        time.sleep(0.3)
        up.process.send_signal(signal.SIGTERM)
        said, _ = up.process.communicate(timeout=20)
    assert said == "stopping\n"


@pytest.mark.parametrize("args,expected", [
    (["--client-url=foo"], "expected http://HOST:PORT, found 'foo'"),
    (["--client-url=http://127.0.0.1"], "expected http://HOST:PORT"),
    (["--client-url=http://192.0.2.1:2379"], "no address of this machine"),
    (["--peer-url=127.0.0.1:2380"], "--peer-url: expected http://HOST:PORT"),
    (["--client-url=https://127.0.0.1:2379"], "set ETCD_CERT_FILE and ETCD_KEY_FILE"),
    (["--log-level=loud"], "expected one of trace, debug, info"),
    (["--services=etcd,dns"], "there is no 'dns'"),
])
def test_wrong_settings_are_one_line_and_no_start(up, args, expected):
    p = subprocess.run([up.dir / "bin/stead", "up", "--dir", up.dir / "data", "--services=etcd", *args],
                       text=True, capture_output=True, timeout=20, check=False)
    assert p.returncode == 3 and expected in p.stderr and len(p.stderr.splitlines()) == 1
    assert not (up.dir / "data").exists()


def test_a_service_manager_hears_when_all_services_serve(up):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(up.dir / "notify"))
        manager.settimeout(20)
        up.start(NOTIFY_SOCKET=str(up.dir / "notify"))
        assert manager.recv(100) == b"READY=1"
        up.wait_serving()
        up.process.send_signal(signal.SIGTERM)
        assert manager.recv(100) == b"STOPPING=1"


def test_a_busy_service_manager_hears_it_too(up):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(up.dir / "notify"))
        manager.settimeout(20)
        queued = fill_queue(up.dir / "notify")
        up.start(NOTIFY_SOCKET=str(up.dir / "notify")).wait_serving()
        time.sleep(0.5)
        assert [manager.recv(100) for _ in range(queued + 1)][-1] == b"READY=1"


def test_vault_serves_where_its_settings_say(up):
    """vault.hcl is the operator's after the first start: it holds, not the flag's default."""
    vault = pathlib.Path(STEAD).parent / "vault"
    if not os.access(vault, os.X_OK):
        pytest.skip("vault is not built")
    (up.dir / "bin/vault").symlink_to(vault)
    (up.dir / "data/vault").mkdir(parents=True)
    (up.dir / "data/vault/vault.hcl").write_text(
        f'storage "file" {{\n path = "{up.dir}/secrets"\n}}\n'
        f'listener "tcp" {{\n address = "127.0.0.1:{up.port}"\n tls_disable = 1\n}}\n')
    up.services = "vault"
    assert f"vault  http://127.0.0.1:{up.port}\n" in up.start().wait_serving()
    with socket.create_connection(("127.0.0.1", up.port), timeout=5):
        pass


def test_an_installed_stead_does_not_run_the_distributions_program(tmp_path):
    beside, ours = tmp_path / "bin", tmp_path / "libexec/stead/bin"
    for directory, word in (beside, "theirs"), (ours, "ours"):
        directory.mkdir(parents=True)
        (directory / "etcdctl").write_text(f"#!/bin/sh\necho {word}\n")
        (directory / "etcdctl").chmod(0o755)
    shutil.copy(STEAD, beside)
    assert subprocess.check_output([beside / "stead", "etcdctl"], text=True) == "ours\n"
    (ours / "etcdctl").unlink()
    done = subprocess.run([beside / "stead", "etcdctl"], capture_output=True, text=True)
    assert done.returncode and not done.stdout and "install the package" in done.stderr
