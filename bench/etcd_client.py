"""The part `client` of bench-etcd and bench-cluster: upstream's Go client, with TLS, random keys and a deadline on every call."""
import argparse
import contextlib
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any

from common import ROOT, Row, cpu_seconds, memory, say
from etcd_new_keys import BATCH, device_bytes, expect_keys, grow
from harness.cluster import Cluster  # type: ignore
from harness.server import Server, free_ports  # type: ignore

PROGRAM = ROOT / ".cache/bench-client"
CLIENTS = 256
SMALL_KEYS = 250_000  # These fill the memtable beforehand, so that the measured puts pay for the index too.
# With these numbers, three rounds of both benchmarks take under five minutes on two cores.
PUTS, READS = 50_000, 40_000
SEQUENTIAL_PUTS, CLUSTER_PUTS = 4_000, 15_000
TLS = ["--auto-tls", "--peer-auto-tls"]

MEMBER_ROWS = [
    Row("go_put", "puts", "/s"),
    Row("go_put_cpu", "CPU time per put", "µs", "≤0.143"),
    Row("go_put_passed", "passed to the kernel per put", "B", "≤1"),
    Row("go_put_written", "written to disk per put", "B"),
    Row("go_get", "reads", "/s"),
    Row("go_get_cpu", "CPU time per read", "µs", "≤0.071"),
]
CLUSTER_ROWS = [
    Row("go_one", "sequential puts", "/s"),
    Row("go_one_rss", "largest RSS afterwards", "MiB", "≤20 MiB"),
    Row("go_put_cpu", "CPU time per concurrent put", "µs"),
    Row("go_put_rss", "largest RSS afterwards", "MiB", "≤20 MiB"),
]


def runnable(parts: list[str]) -> list[str]:
    """Builds the client if the parts need it. Returns them without `client` if that fails."""
    if "client" not in parts:
        return parts
    try:
        subprocess.run([os.environ.get("GO", "go"), "build", "-buildvcs=false", "-o", PROGRAM], cwd=ROOT / "bench/client", check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        say(f"the part client is left out, because it needs Go 1.27 (on the PATH, or named by GO) and its module proxy: {error}")
        return [part for part in parts if part != "client"]
    return parts


def add_tls_address(member: Any) -> str:
    """Gives a member that has not started a second address for clients, and returns it."""
    target = f"{member.host}:{free_ports(1)[0]}"
    member.args += ["--listen-client-urls", f"{member.url},https://{target}"]
    return target


def listen_with_tls(cluster: Any) -> list[str]:
    """Turns on TLS between the members, and returns the address at which each serves clients with TLS."""
    for member in cluster.members:
        member.peer_scheme = "https"
    cluster.tell()
    return [add_tls_address(member) for member in cluster.members]


def add_http_port(member: Any) -> None:
    """Upstream recommends this for production. Otherwise it serves gRPC with TLS through Go's HTTP server, at about twice the cost."""
    member.args += ["--listen-client-http-urls", f"http://{member.host}:{free_ports(1)[0]}"]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--shared-port", action="store_true", help="in the part client, serve HTTP and gRPC on one port, as by default")


def passed_bytes(pid: int) -> int:
    """What a process has handed to write() and its relatives so far, for files and sockets."""
    return int(re.findall(r"^wchar: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text(), re.M)[0])


@contextlib.contextmanager
def connected(target: str) -> Iterator[Any]:
    with subprocess.Popen([PROGRAM, target], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        if not client.stdout or client.stdout.readline() != "ready\n":
            raise SystemExit(f"the Go client could not connect to {target}")
        yield client


def run(client: Any, members: Sequence[Any], command: str, clients: int, calls: int, keys: int) -> tuple[float, float]:
    """Runs a command of bench/client. Returns the calls per second, and the members' CPU time for each in µs."""
    before = sum(cpu_seconds(m.pid) for m in members)
    print(command, clients, calls, keys, file=client.stdin, flush=True)
    if not (seconds := client.stdout.readline()):
        raise SystemExit(f"a {command} of the Go client has failed")
    return calls / float(seconds), (sum(cpu_seconds(m.pid) for m in members) - before) / calls * 1e6


def measure_member(binary: str, args: argparse.Namespace) -> dict[str, float]:
    figures = {}
    with Server(binary=binary, args=["--auto-tls"]) as server:
        target = add_tls_address(server)
        if not args.shared_port:
            add_http_port(server)
        grow(server.start(), 0, SMALL_KEYS, "--batch", BATCH, "--value-bytes", 8)
        with connected(target) as client:
            written, passed = device_bytes(server.data_dir), passed_bytes(server.pid)
            figures["go_put"], figures["go_put_cpu"] = run(client, [server], "put", CLIENTS, PUTS, 0)
            figures["go_put_written"] = (device_bytes(server.data_dir) - written) / PUTS
            figures["go_put_passed"] = (passed_bytes(server.pid) - passed) / PUTS
            figures["go_get"], figures["go_get_cpu"] = run(client, [server], "get", CLIENTS, READS, PUTS)
        expect_keys(server, SMALL_KEYS + PUTS)
    return figures


def measure_cluster(binary: str, args: argparse.Namespace, folder: str) -> dict[str, float]:
    def largest_rss() -> float:
        return max(memory(m.pid, "Rss") for m in cluster.members) / 2**20

    figures = {}
    with Cluster(binaries=[binary] * 3, args=TLS) as cluster:
        targets = listen_with_tls(cluster)
        if not args.shared_port:
            for member in cluster.members:
                add_http_port(member)
        leader = cluster.start().wait_leader()
        with connected(targets[cluster.members.index(leader)]) as client:
            figures["go_one"], _ = run(client, cluster.members, "put", 1, SEQUENTIAL_PUTS, 0)
            figures["go_one_rss"] = largest_rss()
            _, figures["go_put_cpu"] = run(client, cluster.members, "put", CLIENTS, CLUSTER_PUTS, SEQUENTIAL_PUTS)
            figures["go_put_rss"] = largest_rss()
        expect_keys(leader, SEQUENTIAL_PUTS + CLUSTER_PUTS)
    return figures
