"""A member in 256 MiB survives seeded mixes of greedy clients, and goes on serving a modest one.

GREEDY_SEEDS="$(seq 100)" chooses other mixes, and pytest's -s shows the modest client's longest wait.
A seed's suffix "+users" turns authentication on, "+tls" has the greedy clients and the health check use TLS,
and "+v2" adds greedy clients of the v2 API.
"""
import os
import pathlib
import subprocess
import sys
import time
import urllib.request

import pytest

from harness import greedy
from harness.api import ROOT
from harness.marks import needs_ours
from harness.ports import free_ports
from harness.process import memory_kib
from harness.wait import PATIENCE_S

pytestmark = [needs_ours, pytest.mark.slow, pytest.mark.no_sanitizer(reason="AddressSanitizer needs more memory than the cgroup has")]
SEEDS = os.environ.get("GREEDY_SEEDS", "1 5+tls 9 11+users 12 16+users+tls 23 9+v2 107+v2").split()
SECONDS = 5


@pytest.fixture
def cgroup():
    """A new cgroup with 256 MiB."""
    top, file = pathlib.Path("/sys/fs/cgroup/memory"), "memory.limit_in_bytes"
    if not top.is_dir():
        top, file = top.parent, "memory.max"
    group = top / f"stead-test-{os.urandom(6).hex()}"
    try:
        group.mkdir()
    except OSError:
        pytest.skip("This machine does not let the test make a cgroup.")
    try:
        if not (group / file).exists():
            pytest.skip("This machine's cgroups do not limit memory.")
        (group / file).write_text(str(256 << 20))
        yield group
    finally:
        group.rmdir()


def log_in(api, names):
    """Turns authentication on, and returns a token for each name."""
    for name in names:
        api.UserAdd(name=name, password="p")
        api.UserGrantRole(user=name, role="root")
    api.AuthEnable()
    return [api.Authenticate(name=name, password="p").token for name in names]


def modest_requests(api, url, token):
    login, tls = [("token", token)] if token else [], greedy.trusting_context()

    def watch():
        with api.watch(login) as w:
            w.send(create_request=dict(key=b"modest"))
            assert not w.recv().canceled

    return {
        "put": lambda: api.Put(key=b"modest", value=bytes(1000), metadata=login),
        "get": lambda: api.Range(key=b"modest", metadata=login),
        "list": lambda: api.Range(key=b"small/000", range_end=b"small/002", metadata=login),
        "lease": lambda: api.LeaseGrant(TTL=60, metadata=login),
        "watch": watch,
        "health": lambda: urllib.request.urlopen(url + "/health", timeout=PATIENCE_S, context=tls).read(),
    }


def anonymous_mib(server):
    return memory_kib(server.pid, "RssAnon") >> 10


def loop_seconds(server):
    """Returns how long the event loop has run, and how long it has waited for a processor."""
    return [int(ns) / 1e9 for ns in pathlib.Path(f"/proc/{server.pid}/schedstat").read_text().split()[:2]]


@pytest.mark.parametrize("seed", SEEDS)
def test_greedy_clients_end_no_member_and_fail_no_modest_request(cgroup, new_server, seed):
    number, *options = seed.split("+")
    server = new_server(args=[f"--quota-backend-bytes={8 << 30}", "--bcrypt-cost=4"])
    url = server.url
    if "tls" in options:
        url = f"https://{server.host}:{free_ports(1)[0]}"
        server.args += ["--auto-tls", f"--listen-client-urls={server.url},{url}"]
    if "v2" in options:
        server.args += ["--enable-v2"]
    command = server.command()
    server.command = lambda: ["sh", "-c", f'echo 0 >{cgroup}/cgroup.procs && exec "$@"', "sh", *command]
    server.start()
    greedy.fill(server.api)
    if "v2" in options:
        greedy.fill_v2(server.url)
    names = ["root", *(f"greedy{i}" for i in range(greedy.ACCOUNTS_MAX))]
    token, *tokens = log_in(server.api, names) if "users" in options else [None]
    requests = modest_requests(server.api, url, token)
    print(*greedy.draw(int(number), "v2" in options), sep="\n")
    waits, most_mib = [], 0
    mix = number + "+v2" * ("v2" in options)
    with subprocess.Popen([sys.executable, "-m", "harness.greedy", url, mix, str(SECONDS), *tokens], cwd=ROOT / "tests") as clients:
        while clients.poll() is None:
            for name, request in requests.items():
                began, before = time.monotonic(), loop_seconds(server)
                request()
                waits.append((time.monotonic() - began, name, *(b - a for a, b in zip(before, loop_seconds(server)))))
                most_mib = max(most_mib, anonymous_mib(server))
                time.sleep(0.01)
    longest, name, ran, queued = max(waits)
    print(f"seed {seed}: the longest of {len(waits)} waits was {longest * 1000:.0f} ms, for {name}. Meanwhile the event loop ran for "
          f"{ran * 1000:.0f} ms, and waited {queued * 1000:.0f} ms for a processor. The member took up to {most_mib} MiB.")
    assert clients.returncode == 0 and server.process.poll() is None
