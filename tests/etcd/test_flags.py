"""Flags, environment, configuration file, start-up lines, exit statuses."""
import fcntl
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import threading
import time

import grpc
import pytest

from harness.api import Api
from harness.marks import VERSION, needs_36, needs_ours
from harness.ports import free_ports
from harness.server import Server, etcd_binary, inherited_environment
from harness.wait import until


def etcd(*args, env=None):
    return subprocess.run([etcd_binary(), *args], text=True, capture_output=True, timeout=20,
                          env={**inherited_environment(), **(env or {})}, cwd="/var/tmp")


def test_version_has_upstreams_form():
    p = etcd("--version")
    lines = p.stdout.splitlines()
    assert p.returncode == 0
    assert re.fullmatch(r"etcd Version: \d+\.\d+\.\d+", lines[0])
    assert [line.split(":")[0] for line in lines[1:4]] == ["Git SHA", "Go Version", "Go OS/Arch"]


def test_version_with_one_dash():
    assert etcd("-version").stdout.startswith("etcd Version: ")


def test_help_names_the_flags():
    p = etcd("--help")
    text = p.stdout + p.stderr
    for flag in ("--name", "--data-dir", "--listen-client-urls", "--quota-backend-bytes",
                 "--cert-file", "--auto-compaction-mode"):
        assert flag in text
    assert p.returncode == 0


def test_unknown_flag_is_refused_with_a_hint():
    p = etcd("--data-dri", "x")
    assert p.returncode > 0 and "data-dri" in p.stdout + p.stderr
    if VERSION >= (3, 6):
        assert "data-dir" in p.stdout + p.stderr


@pytest.mark.parametrize("args", [
    ["--quota-backend-bytes", "many"],
    ["--election-timeout", "10"],
    ["--auto-compaction-mode", "sometimes"],
    ["--listen-client-urls", "nonsense"],
    ["--max-txn-ops", "-x"],
    ["--config-file", "/no/such/file"],
])
def test_bad_values_are_refused(tmp_path, args):
    p = etcd("--data-dir", str(tmp_path / "d"), *args)
    assert p.returncode > 0 and p.stdout + p.stderr


THREE = ["--initial-cluster", "a=http://h1:2380,b=http://h2:2380,c=http://h3:2380"]


@needs_ours
@pytest.mark.parametrize("how", ["flag", "environment", "file"])
def test_a_list_of_members_must_name_this_one(new_server, tmp_path, how):
    s = new_server()
    if how == "flag":
        s.args = THREE
    elif how == "environment":
        s.command = lambda: [s.binary, "--data-dir", str(s.data_dir)]
        s.env = {"ETCD_INITIAL_CLUSTER": THREE[1]}
    else:
        (tmp_path / "conf.yml").write_text(f"data-dir: {s.data_dir}\ninitial-cluster: {THREE[1]}\n")
        s.command = lambda: [s.binary, "--config-file", str(tmp_path / "conf.yml")]
    s.spawn()
    assert s.wait_exit() > 0 and "couldn't find local name" in s.fresh_log()
    assert not list(s.data_dir.glob("member/wal/*"))


@needs_ours
def test_a_member_that_has_begun_may_be_called_existing(new_server):
    s = new_server(args=["--initial-cluster-state", "existing"]).spawn()
    assert s.wait_exit() > 0 and "names no other member to ask" in s.fresh_log()
    s.args = []
    s.start().api.Put(key=b"k", value=b"v")
    s.args = ["--initial-cluster-state", "existing"]
    assert s.restart().api.Range(key=b"k").count == 1


def test_listen_without_advertise_is_refused(tmp_path):
    port, = free_ports(1)
    p = etcd("--data-dir", str(tmp_path / "d"), "--listen-client-urls", f"http://127.0.0.1:{port}")
    assert p.returncode > 0 and "advertise-client-urls" in p.stdout + p.stderr


@pytest.mark.parametrize("form", ["--x v", "--x=v", "-x v", "-x=v"])
def test_flag_forms(new_server, form):
    dash, equals = ("--" if form.startswith("--") else "-"), "=" in form
    s = new_server()
    plain = Server.command(s)
    words = [plain[0]]
    for flag, value in zip(plain[1::2], plain[2::2]):
        flag = dash + flag.lstrip("-")
        words += [f"{flag}={value}"] if equals else [flag, value]
    s.command = lambda: words
    s.start().api.Put(key=b"k", value=b"v")


def test_boolean_flag_forms(new_server):
    s = new_server(args=["--strict-reconfig-check=false", "--pre-vote"])
    s.start().api.Put(key=b"k", value=b"v")


def test_environment(new_server):
    s = new_server()
    words = Server.command(s)
    s.env = {"ETCD_" + flag.lstrip("-").upper().replace("-", "_"): value
             for flag, value in zip(words[1::2], words[2::2])}
    s.env["ETCD_NAME"] = s.name
    s.command = lambda: words[:1]
    s.start()
    assert s.api.MemberList().members[0].name == s.name
    assert s.data_dir.is_dir()


def test_flag_and_environment_in_conflict_are_refused(tmp_path):
    p = etcd("--name", "a", "--data-dir", str(tmp_path / "d"), env={"ETCD_NAME": "b"})
    text = p.stdout + p.stderr
    assert p.returncode > 0 and "ETCD_NAME" in text


def test_unknown_environment_is_only_warned_about(new_server):
    s = new_server(env={"ETCD_NO_SUCH_THING": "1"}).start()
    assert "ETCD_NO_SUCH_THING" in s.log


def test_config_file(new_server, tmp_path):
    s = new_server()
    words = Server.command(s)
    text = "".join(f"{flag.lstrip('-')}: '{value}'\n" for flag, value in zip(words[1::2], words[2::2]))
    (tmp_path / "conf.yml").write_text(text + "quota-backend-bytes: 100000000\n# a comment\n")
    s.command = lambda: [words[0], "--config-file", str(tmp_path / "conf.yml")]
    s.start().api.Put(key=b"k", value=b"v")
    assert s.data_dir.is_dir()


# As tools and people fill in upstream's sample: every key named, most without a value.
EMPTY_KEYS = ["wal-dir", "cors", "discovery", "discovery-proxy", "discovery-srv", "client-transport-security:\n  cert-file",
              "  key-file", "  trusted-ca-file", "peer-transport-security:\n  allowed-cn", "  allowed-hostname"]
SAMPLE = "".join(f"{key}:\n" for key in EMPTY_KEYS) + """\
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
discovery-fallback: 'proxy'
initial-cluster-state: 'new'
log-outputs: [stderr]
enable-log-rotation: false
log-rotation-config-json: '{"maxsize": 128}'
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
"""


@needs_ours
def test_a_filled_in_sample_file(new_server, tmp_path):
    s = new_server()
    words = Server.command(s)
    text = "".join(f"{flag.lstrip('-')}: '{value}'\n" for flag, value in zip(words[1::2], words[2::2]))
    (tmp_path / "conf.yml").write_text(text + SAMPLE)
    s.command = lambda: [words[0], "--config-file", str(tmp_path / "conf.yml")]
    s.start().api.Put(key=b"k", value=b"v")


@needs_ours
def test_an_authority_that_would_be_ignored_is_refused(tmp_path):
    """Up to 3.3 --ca-file alone asked clients for certificates."""
    p = etcd("--data-dir", str(tmp_path / "d"), "--ca-file", "/etc/ca.pem")
    assert p.returncode > 0 and "--trusted-ca-file and --client-cert-auth" in p.stderr


@needs_ours
def test_more_bytes_than_can_be_taken_are_a_warning(new_server):
    s = new_server(args=["--max-request-bytes", "33554432"]).start()
    assert '"used":10485760' in s.log
    s.api.Put(key=b"k", value=b"v" * 7000000)


@needs_ours
def test_config_file_errors_name_the_place(tmp_path):
    path = tmp_path / "conf.yml"
    for text, expected in (("name: a\ndata-dri: x\n", "data-dri"),
                           ("name: [unclosed\n", "conf.yml"),
                           ("quota-backend-bytes: much\n", "quota-backend-bytes")):
        path.write_text(text)
        p = etcd("--config-file", str(path))
        assert p.returncode > 0 and expected in p.stdout + p.stderr, text


def test_start_up_lines_of_all_generations(new_server):
    s = new_server().start()
    s.wait_log("ready to serve client requests")
    if VERSION >= (3, 6):
        for line in ("published local member to cluster through raft", "enabled capabilities for version",
                     "serving client traffic insecurely; this is strongly discouraged!"):
            s.wait_log(line)
    else:
        s.wait_log("published")
        s.wait_log("enabled capabilities for version")


@needs_36
def test_log_lines_are_json_with_the_usual_fields(fresh):
    lines = [json.loads(line) for line in fresh.log.splitlines() if line.startswith("{")]
    assert lines and all({"level", "ts", "msg"} <= set(line) for line in lines)


@needs_36
def test_the_log_is_added_to_a_file(new_server, tmp_path):
    log = tmp_path / "etcd.log"
    log.write_text("earlier\n")
    new_server(args=["--logger=zap", f"--log-outputs={log},stderr"]).start().stop()
    assert log.read_text().startswith("earlier\n") and "ready to serve client requests" in log.read_text()


@needs_ours
def test_a_log_that_cannot_be_written_is_named(new_server, tmp_path):
    s = new_server(args=[f"--log-outputs={tmp_path}/no/log"]).start()
    assert f'left out","output":"{tmp_path}/no/log"' in s.log


@needs_ours  # 3.5 starts with each of them too, and warns of none
@pytest.mark.parametrize("flag, used", [
    ("--log-level=INFO", None), ("--log-level=", None), ("--auto-compaction-mode=", None),
    ("--auto-compaction-retention=", None), ("--listen-metrics-urls= HTTP://127.0.0.1:0\n", None),
    ("--snapshot-count=0", 10000), ("--snapshot-count=99999999999", 10**9), ("--max-txn-ops=1000000", 100000),
    ("--max-request-bytes=0", 1572864), ("--self-signed-cert-validity=100", 50),
    ("--experimental-compaction-batch-limit=0", 1000)])
def test_values_are_read_as_leniently_as_upstream_reads_them(new_server, flag, used):
    s = new_server(args=[flag]).start()
    s.api.Put(key=b"k", value=b"v")
    assert re.findall(r'"used":(\d+)', s.log) == ([str(used)] if used else [])


def test_log_level_hides_what_is_below(new_server):
    s = new_server(args=["--log-level", "error"])
    s.spawn()

    def serves():
        assert s.alive()
        with Api(s.target) as api:
            return not api.future("Put", key=b"k", value=b"").exception()
    until(serves)
    assert '"level":"info"' not in s.log


@pytest.mark.parametrize("sig", [signal.SIGTERM, signal.SIGINT])
def test_signals_end_it_cleanly(fresh, sig):
    with fresh.api.watch() as w:  # an open stream must not hold it up
        w.create(b"k")
        fresh.process.send_signal(sig)
        status = fresh.process.wait(20)
    assert status == 0 or (VERSION < (3, 6) and status == -sig)


@needs_ours
def test_the_service_manager_is_told(new_server, tmp_path):
    """Units with Type=notify wait for this."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(20)
        s = new_server(env={"NOTIFY_SOCKET": str(tmp_path / "notify")}).spawn()
        assert manager.recv(999) == b"READY=1"
        assert manager.recv(999) == b"STATUS=serving clients"
        assert s.api.Put(key=b"k", value=b"v")
        s.process.send_signal(signal.SIGTERM)
        assert manager.recv(999) == b"STOPPING=1"
        assert s.wait_exit() == 0


@needs_ours
def test_a_service_manager_that_does_not_listen_is_no_end(new_server, tmp_path):
    s = new_server(env={"NOTIFY_SOCKET": str(tmp_path / "nobody")}).start()
    s.api.Put(key=b"k", value=b"v")
    s.wait_log("could not tell the service manager")
    assert s.stop() == 0


def test_data_directory_layout(fresh):
    assert (fresh.data_dir / "member/snap/db").is_file()
    assert list((fresh.data_dir / "member/wal").glob("*.wal"))


@needs_ours
def test_data_is_private(fresh):
    for path in fresh.data_dir.rglob("*"):
        assert path.stat().st_mode & 0o077 == 0, path


@pytest.mark.slow
def test_second_server_on_the_same_data_is_refused(fresh):
    second = Server(directory=fresh.dir)
    second.log_path = fresh.dir / "log2"
    if VERSION < (3, 6):
        pytest.skip("3.4 waits for the lock forever")
    second.spawn()
    assert second.wait_exit(20) > 0
    assert "in use" in second.log or "lock" in second.log
    assert fresh.alive()


@needs_ours
def test_a_start_waits_for_one_that_is_ending(fresh):
    """A member that was killed keeps its locks for some milliseconds, until the kernel has its memory."""
    fresh.api.Put(key=b"k", value=b"v")
    fresh.kill()
    held = os.open(fresh.data_dir / "member/wal", os.O_RDONLY)
    fcntl.flock(held, fcntl.LOCK_EX)
    threading.Timer(0.5, os.close, [held]).start()
    fresh.start()
    assert fresh.api.Range(key=b"k").count == 1


def test_port_in_use_is_said(new_server):
    s = new_server()
    with socket.create_server(("127.0.0.1", s.port)):
        s.spawn()
        assert s.wait_exit() > 0
    assert "address already in use" in s.log.lower()


@needs_ours
def test_port_in_use_names_the_port(new_server):
    s = new_server()
    with socket.create_server(("127.0.0.1", s.port)):
        s.spawn()
        assert s.wait_exit() > 0, "a failure to start is an exit status, not a signal"
    assert str(s.port) in s.log


@needs_ours
@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")
def test_first_connection_to_a_starting_server_is_served(new_server):
    s = new_server(env={"LSAN_OPTIONS": "detect_leaks=0"})  # LSan does not work under strace.
    command = s.command()
    s.command = lambda: ["strace", "-D", "-o", "/dev/null", "-e", "trace=listen", "-e", "inject=listen:delay_exit=300ms", *command]
    s.spawn()
    with socket.socket() as client:
        until(lambda: client.connect_ex((s.host, s.port)) == 0)
        client.sendall(b"GET /version HTTP/1.0\r\n\r\n")
        assert b" 200 " in client.recv(100)
    s.wait_ready()


def test_data_directory_that_cannot_be_made_is_said(new_server):
    s = new_server()
    s.data_dir = pathlib.Path("/proc/no/such/place")
    s.spawn()
    assert s.wait_exit() > 0 and "/proc/no" in s.log


def test_max_txn_ops_and_request_bytes(new_server):
    import grpc
    from harness.api import op_get, refused
    s = new_server(args=["--max-txn-ops", "3", "--max-request-bytes", "2000"]).start()
    s.api.txn(then=[op_get(b"%d" % i) for i in range(3)])
    with refused(grpc.StatusCode.INVALID_ARGUMENT,
                 "etcdserver: too many operations in txn request"):
        s.api.txn(then=[op_get(b"%d" % i) for i in range(4)])
    with refused(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: request is too large"):
        s.api.Put(key=b"k", value=b"x" * 2000)


def test_several_client_urls(new_server):
    s = new_server()
    extra, = free_ports(1)
    s.args = ["--listen-client-urls", f"{s.url},http://127.0.0.1:{extra}"]
    s.start()
    with Api(f"127.0.0.1:{extra}") as api:
        api.Put(key=b"k", value=b"v")


def test_metrics_on_their_own_port(new_server):
    port, = free_ports(1)
    s = new_server(args=["--listen-metrics-urls", f"http://127.0.0.1:{port}"]).start()
    out = subprocess.run(["curl", "-sS", f"http://127.0.0.1:{port}/metrics"], check=True,
                         capture_output=True, text=True).stdout
    assert "etcd_server_has_leader 1" in out
    assert s.alive()


@needs_ours
def test_plain_http_on_a_port_of_its_own(new_server):
    port, = free_ports(1)
    s = new_server(args=["--listen-client-http-urls", f"http://127.0.0.1:{port}"]).start()
    for asked in port, s.port:  # the clients' port goes on answering as well
        out = subprocess.run(["curl", "-sS", f"http://127.0.0.1:{asked}/health"], check=True,
                             capture_output=True, text=True).stdout
        assert '"health":"true"' in out
    with Api(f"127.0.0.1:{port}") as api, pytest.raises(grpc.RpcError):
        api.Put(key=b"k", value=b"v", timeout=2)
    assert s.stop() == 0


@needs_ours
def test_an_https_url_is_never_served_in_the_clear(new_server):
    port, = free_ports(1)
    url = f"https://127.0.0.1:{port}"
    s = new_server(args=["--listen-metrics-urls", url]).spawn()
    assert s.wait_exit() > 0 and "--cert-file" in s.fresh_log()
    s.args += ["--auto-tls"]
    s.start()
    out = subprocess.run(["curl", "-sSk", f"{url}/metrics"], check=True, capture_output=True).stdout
    assert b"etcd_server_has_leader 1" in out


def test_nothing_listens_beyond_loopback(fresh):
    """Every listening socket of the process, from /proc."""
    inodes = set()
    for fd in pathlib.Path(f"/proc/{fresh.pid}/fd").iterdir():
        try:
            inodes |= set(re.findall(r"socket:\[(\d+)\]", os.readlink(fd)))
        except OSError:
            pass
    for table, loopback in (("tcp", "0100007F"), ("tcp6", "00000000000000000000000001000000")):
        for line in pathlib.Path("/proc/net", table).read_text().splitlines()[1:]:
            f = line.split()
            if f[3] == "0A" and f[9] in inodes:
                assert f[1].split(":")[0] in (loopback, "0000000000000000FFFF00000100007F"), line


@needs_ours
def test_a_long_list_of_advertised_urls(new_server):
    """What the member tells of itself goes through the log: it must never be refused there."""
    urls = ",".join(f"http://host-{i}.example.com:2379" for i in range(1000))
    server = new_server(args=["--advertise-client-urls", urls]).start()
    server.api.Put(key=b"k", value=b"v")
    assert len(server.api.MemberList().members[0].clientURLs) == 1000
    server.kill()
    assert server.start().api.Range(key=b"k").count == 1


def test_a_member_starts_again_once_its_log_was_cut(new_server):
    """The files hold entries from before the cut, until a whole one can go."""
    server = new_server(args=["--snapshot-count", "20"]).start()
    for i in range(100):
        server.api.Put(key=b"k%d" % (i % 7), value=b"%d" % i)
    time.sleep(1)  # a checkpoint, behind which the log is cut with the next write
    server.api.Put(key=b"last", value=b"v")
    for _ in range(2):
        server.kill()
        assert server.start().api.Range(key=b"last").kvs[0].value == b"v"


@needs_ours
@pytest.mark.parametrize("flag", [
    "--watch-progress-notify-interval=0", "--max-txn-ops=1_000", "--max-learners=100", "--log-level=warning", "--log-level=dpanic",
    "--feature-gates=CompactHashCheck=true,", "--host-whitelist=127.0.0.1,"])
def test_spellings_that_upstream_takes(new_server, flag):
    s = new_server(args=[flag], env={"ETCD_VERSION": "3.7.4"}).spawn()
    until(lambda: not s.alive() or subprocess.run(["curl", "-sf", s.url + "/version"], capture_output=True).returncode == 0)
    assert s.alive(), s.log


@needs_ours
def test_a_file_with_upstreams_sections_and_yaml_spellings(new_server, tmp_path):
    s = new_server()
    s.command = lambda: [s.binary, "--config-file", tmp_path / "etcd.yaml", "--name=flag"]
    (tmp_path / "etcd.yaml").write_text(f"""
name: file
listen-client-urls: {s.url}
listen-peer-urls: http://127.0.0.1:{s.peer_port}
initial-advertise-peer-urls: ""
quota-backend-bytes: 1.073741824e+09
pre-vote: off
socket-options: {{reuse-port: yes}}
discovery-config:
  client:
    auth: {{username: one}}
---
""")
    api = s.start().api
    member = api.MemberList().members[0]
    assert (member.peerURLs, member.clientURLs) == (["http://localhost:2380"], ["http://localhost:2379"])
    assert member.name == "flag" and "overrides --config-file" in s.log
    assert api.Status().dbSizeQuota == 2**30 and '"flag":"discovery-user"' in s.log
    with socket.create_server((s.host, s.port), reuse_port=True):
        pass


@needs_ours
def test_weak_cipher_suites_are_left_out(new_server):
    s = new_server(scheme="https", args=["--auto-tls", "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_3DES_EDE_CBC_SHA"])
    assert "too weak" in s.start().log


@needs_ours
@pytest.mark.parametrize("ext", [".log", ""])
def test_the_log_is_rotated(new_server, tmp_path, ext):
    log, old, foreign = tmp_path / f"a{ext}", tmp_path / f"a-{10**18}{ext}", tmp_path / f"a-2001{ext}"
    for path in log, old, foreign:
        path.write_bytes(bytes(1 << 20))
    new_server(args=["--enable-log-rotation", f"--log-outputs={log},stderr", '--log-rotation-config-json={"maxsize":1,"maxage":1}']).start()
    until(lambda: not old.exists())
    assert log.stat().st_size < 1 << 20 and foreign.exists() and len(list(tmp_path.glob(f"a-*{ext}"))) == 2


@needs_ours
def test_null_and_negative_limits_keep_rotated_logs(new_server, tmp_path):
    log, old = tmp_path / "a.log", tmp_path / f"a-{10**18}.log"
    for path in log, old:
        path.write_bytes(bytes(1 << 20))
    limits = '--log-rotation-config-json={"maxsize":1,"maxage":null,"maxbackups":-1}'
    s = new_server(args=["--enable-log-rotation", f"--log-outputs={log},stderr", limits]).start()
    until(lambda: len(list(tmp_path.glob("a-*.log"))) == 2)
    s.stop()
    assert old.exists()


@needs_ours
def test_the_directory_of_a_rotated_log_is_created(new_server, tmp_path):
    log = tmp_path / "log/etcd/a.log"
    new_server(args=["--enable-log-rotation", f"--log-outputs={log},stderr"]).start()
    until(log.read_text)
