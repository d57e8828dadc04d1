"""Our etcdctl against that of etcd 3.7, which is beside PEER_ETCD_3_7, for every line of etcdctl_commands.py. Each has a server of ours
to itself, because that starts quickly. What differs is listed in differences/etcdctl.py."""
import pathlib
import re
import select
import shlex
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import etcd_releases
import etcdctl_commands as table
from compare import Comparison, Text
from harness.api import message
from harness.ctl import our_etcdctl
from harness.server import Server
from originals import START_TIMEOUT_S

pytestmark = pytest.mark.slow

AT_ONCE = 4
SILENCE_S = 1  # An endless command is interrupted when it has printed nothing more for so long,
FIRST_OUTPUT_S = 5  # or nothing at all for so long.
PEER_URL = "http://127.0.0.1:2380"  # It gives all members the same id. A single member never connects to it.
VARYING = [(rb"[0-9.]+(ns|\xc2\xb5s|ms|s)\b(?=[\"\s]|$)", b"TIME"), (rb"(?<=127\.0\.0\.1:)(?!2380)\d+", b"PORT"),
           (rb"(?<=remaining\()\d+|(?<=\"ttl\":)\d+|(?<=\"TTL\" : )9\d\d\b", b"TTL"), (rb"-{4,}", b"----"), (rb" {2,}", b" "),
           (rb"\d+ kB|\d+%|(?i:db)Size(InUse)?\" ?: ?\d+", b"SIZE"), (rb"bmFtZS[\w=]+", b"KEY_OF_A_LEASE"),
           (rb"(new=[^,\"]+),(default=[^\"]+)", rb"\2,\1")]  # Members are listed by their ids.
# These print what the server draws: the ids of new leases and members.
DRAWN = re.compile("lease grant|member add|lock|elect")


@pytest.fixture(scope="module")
def upstream():
    binary = pathlib.Path(etcd_releases.upstream("3.7")).with_name("etcdctl")
    if not binary.exists():
        pytest.skip("put etcdctl beside the etcd that PEER_ETCD_3_7 names")
    return binary


def fill(api):
    for key, value in (b"a", b"1"), (b"b", b"1"), (b"b", b"2"), (b"dir/x", b"2"), (b"dir/y", b"1"), (b"bin", b"\xff\0\"\n"):
        api.Put(key=key, value=value)
    for lease in 0x10, 0x20:
        api.LeaseGrant(ID=lease, TTL=999)
    api.Put(key=b"leased", value=b"1", lease=0x10)
    for user, role in ("root", "root"), ("one", "reader"):
        api.UserAdd(name=user, password="secret")
        api.RoleAdd(name=role)
        api.UserGrantRole(user=user, role=role)
    for key, end in (b"a", b""), (b"dir/", b"dir0"), (b"x", b"\0"):
        api.RoleGrantPermission(name="reader", perm=message("authpb.Permission")(key=key, range_end=end))


def interrupted(process):
    """What an endless command prints before it falls silent."""
    output = b""
    while select.select([process.stdout], [], [], SILENCE_S if output else FIRST_OUTPUT_S)[0]:
        if not (more := process.stdout.read1()):
            return output
        output += more
    process.send_signal(signal.SIGINT)
    return output


def normal(line, output):
    for pattern, text in VARYING:
        output = re.sub(pattern, text, output)
    if DRAWN.search(line):
        output = re.sub(rb" ?\b[0-9a-f]{12,20}\b", lambda m: b"HEX" if re.search(b"[a-f]", m[0]) else b"NUMBER", output)
    if "member add" in line:
        output = b"".join(sorted(re.split(rb'(\{"ID".*?\})', output)))
    if re.search(rb"^(Usage|USAGE):|--auth-jwt-token|complete -", output, re.M):
        return "help or a completion script\n"
    if "protobuf" in line and re.search(f"{DRAWN.pattern}|timetolive|endpoint", line):
        output = b"bytes" if output else b""
    return output.decode("latin-1") if "protobuf" in line else output.decode(errors="backslashreplace")


def run(binary, line, server, places):
    words, _, text = line.partition("< ")
    args = shlex.split(words.format(**places))
    env = {"PATH": "/usr/bin:/bin"} | ({} if "endpoints" in words.lower() else {"ETCDCTL_ENDPOINTS": server.url})
    if args and args[0].startswith("ETCDCTL_"):
        env.update([args.pop(0).split("=", 1)])
    endless = any(command.endless and f" {name} " in f" {words} " for name, command in table.COMMANDS.items())
    with subprocess.Popen([binary, *args], env=env, cwd=server.dir, start_new_session=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            if endless:
                process.stdin.write(text.encode())
                process.stdin.flush()
            first = interrupted(process) if endless else b""
            output, errors = process.communicate(None if endless else text.encode(), START_TIMEOUT_S)
        finally:
            process.kill()
    refusal = re.findall(rb"^Error.*(etcdserver: [\w ]+)", errors, re.M)
    return {"exit code": process.returncode, "stdout": Text(normal(line, first + output)), "refusal": b"".join(refusal).decode()}


def run_session(binary, lines, sink):
    with Server(args=["--initial-advertise-peer-urls", PEER_URL, "--initial-cluster", f"default={PEER_URL}", "--bcrypt-cost=4",
                      "--unsafe-no-fsync"]) as server:
        fill(server.start(START_TIMEOUT_S).api)
        places = {"url": server.url, "id": f"{server.api.MemberList().members[0].ID:x}", "sink": sink}
        return [run(binary, line, server, places) for line in lines]


def test_the_table_has_every_command_and_flag(upstream):
    def listed(*words):
        said = subprocess.run([upstream, *words], check=True, capture_output=True, text=True, env={}).stdout
        commands = [] if words == ("completion", "--help") else re.findall(r"^  (?!etcdctl)([a-z][a-z-]+) ", said.split("Usage:")[-1], re.M)
        return set(commands) - {"help"}, set(re.findall(r"^ +(?:-\w, )?--([a-z-]+)", said, re.M)) - {"help"}

    assert listed("options")[1] == set(table.GLOBAL_FLAGS)
    for first in listed("--help")[0]:
        for name in [first] if first in table.COMMANDS else [f"{first} {second}" for second in listed(first, "--help")[0]]:
            assert listed(*name.split(), "--help")[1] == set(table.COMMANDS[name].flags), name


def test_same_output_and_exit_code(upstream):
    comparison = Comparison("etcdctl", "3.7")
    sessions = list(table.sessions())
    with socket.create_server(("127.0.0.1", 0)) as sink, ThreadPoolExecutor(AT_ONCE) as pool:
        def both(lines):
            return [run_session(binary, lines, sink.getsockname()[1]) for binary in (our_etcdctl(), upstream)]
        for lines, (ours, theirs) in zip(sessions, pool.map(both, sessions)):
            for line, our, their in zip(lines, ours, theirs):
                comparison.add(" ".join(line.split()), our, their)
    comparison.check()
