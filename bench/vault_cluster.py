"""The part `cluster` of bench-vault: one node and three with storage "raft", ours and then HashiCorp's.

bench-vault runs this file under scripts/isolate, and takes the table from its standard output."""
import argparse
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from common import BUILD, ROOT, WARM_UP_S, cpu_seconds, machine, memory, number, say

sys.path.insert(0, str(ROOT / "tests"))

# The harness has no type annotations.
from harness.vault import VAULT_ENVIRONMENT, VaultServer  # type: ignore
from harness.vault_raft import RAFT, RaftCluster, by_role  # type: ignore
from harness.wait import until  # type: ignore

Node = Any
CONNECTIONS = 64
KEYS = 1024  # As many as in the one-node rows, and so many that no two requests meet at one key.
VALUE = {"value": "x" * 256}
SETTLE_S = 2
IDLE_S = 12  # The server gives memory back every ten seconds.
RETRY_S = 0.01
PATIENCE_S = 600
MIB = 1 << 20
PEER_VERSION = "2.0.1"  # scripts/conda-peers installs this one.

# wrk itself counts only statuses from 400 on as failures, and a standby may answer with a redirect.
WRK_SCRIPT = """
local requests, last, threads = {}, 0, {}
refused = 0
function setup(thread) table.insert(threads, thread) end
function init(args)
  local keys, body = tonumber(args[1]), args[2]
  for i = 1, keys do
    requests[i] = body and wrk.format("POST", wrk.path .. i, nil, body) or wrk.format("GET")
  end
end
function request()
  last = last % #requests + 1
  return requests[last]
end
function response(status)
  if status < 200 or status > 299 then refused = refused + 1 end
end
function done() print("not 2xx: " .. threads[1]:get("refused")) end
"""


class Figure(NamedTuple):
    text: str
    value: float
    unit: str
    target: str = ""


def find_peer() -> str | None:
    """The path of HashiCorp's vault, if it is here and could reach no network."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    path = os.environ.get("PEER_VAULT") or str(cache / f"stead/peers/vault-{PEER_VERSION}/bin/vault")
    if not os.access(path, os.X_OK):
        say(f"Vault is left out, because there is no {path}: run scripts/conda-peers, or set PEER_VAULT")
        return None
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        say("Vault is left out, because it runs only with loopback as its network, which needs root or sudo")
        return None
    return os.path.abspath(path)


def version(peer: str) -> str:
    return str(re.findall(r"\d+\.\d+\.\d+", subprocess.check_output([peer, "version"], text=True, env=VAULT_ENVIRONMENT))[0])


# ---- clusters -------------------------------------------------------------------------------------


def start_node(cluster: Any, peer: str | None, **kw: Any) -> Node:
    """A sealed node with the default timing. It is ours unless peer names another program."""
    node = cluster.new(tls=True, multiplier=None, **kw)
    node.settings = f'api_addr = "{node.url}"\n'
    if peer:
        node.binary, node.env = peer, {**VAULT_ENVIRONMENT, "HOME": str(node.dir)}
        node.settings += 'disable_mlock = true\ntelemetry { prometheus_retention_time = "0s" }\n'
        node.storage.mkdir()
    return node.start(PATIENCE_S)


def unseal(node: Node) -> None:
    """HashiCorp's Vault is still sealed when it responds to the share that completes a join."""
    node.client.must(node.client.write("sys/unseal", key=node.keys[0]), 200)
    until(lambda: not node.client.read("sys/seal-status").json["sealed"], PATIENCE_S)


def join(node: Node, first: Node) -> None:
    node.client.must(node.ask_to_join(first, leader_ca_cert=first.tls.ca.read_text()), 200)
    unseal(node.knows(first))


def settled(nodes: list[Node]) -> list[Node]:
    """The nodes with the active one first, once all of them vote and are healthy."""
    def healthy() -> bool:
        state = nodes[0].get(f"{RAFT}/autopilot/state")
        return bool(state and state["healthy"] and len(state["voters"]) == len(nodes))

    until(healthy, PATIENCE_S, pause=0.1)
    return list(by_role(*nodes))


def prepare(server: Node) -> str:
    """Mounts kv version 2 with one secret, and returns a token that is not root."""
    server.mount("secret", "kv", options={"version": "2"})
    server.policy("bench", 'path "secret/data/*" { capabilities = ["create", "read", "update"] }')
    # HashiCorp's Vault refuses requests for a moment after the mount.
    until(lambda: server.client.write("secret/data/foo", data={"password": "x" * 32, "user": "app"}).status == 200)
    return str(server.token("bench")["client_token"])


# ---- load -----------------------------------------------------------------------------------------


def wrk(node: Node, token: str, write: bool, seconds: int) -> tuple[int, float]:
    """The number of responses, all of them 2xx, and their rate."""
    script = node.dir / "load.lua"
    script.write_text(WRK_SCRIPT)
    what = ([f"{node.url}/v1/secret/data/bench/", str(KEYS), json.dumps({"data": VALUE})] if write
            else [f"{node.url}/v1/secret/data/foo", "1"])
    out = subprocess.check_output(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", f"--timeout={PATIENCE_S}s", "-s", script,
                                   "-H", f"X-Vault-Token: {token}", *what], text=True)
    if "not 2xx: 0\n" not in out or "Socket errors" in out:
        raise SystemExit(f"wrk saw failures:\n{out}")
    return int(re.findall(r"(\d+) requests in", out)[0]), float(re.findall(r"Requests/sec:\s+([\d.]+)", out)[0])


def load(nodes: list[Node], at: int, token: str, write: bool, seconds: int, text: str, target: str = "") -> Iterator[Figure]:
    wrk(nodes[at], token, write, WARM_UP_S)
    time.sleep(SETTLE_S)  # The requests that wrk left behind end meanwhile.
    before = sum(cpu_seconds(n.pid) for n in nodes)
    count, rate = wrk(nodes[at], token, write, seconds)
    spent = sum(cpu_seconds(n.pid) for n in nodes) - before
    if not count:
        raise SystemExit(f"{text}: no response in {seconds} s")
    if by_role(*nodes)[0] is not nodes[0]:
        raise SystemExit(f"{text}: another node became active under the load")
    yield Figure(text, rate, "/s", target)
    yield Figure(f"{text}: CPU time of all nodes per request", spent / count * 1e6, "us")


# ---- failover -------------------------------------------------------------------------------------


def acknowledged(client: Any, round_number: int) -> bool:
    with contextlib.suppress(OSError, http.client.HTTPException):
        return bool(client.write("secret/data/round", data={"number": round_number}).status == 200)
    return False


def fail_over(nodes: list[Node], token: str, round_number: int) -> float:
    """Kills the active node, and returns the seconds until a write through another is acknowledged. Then the node comes back."""
    victim, *others = settled(nodes)
    with others[round_number % 2].new_client(token) as client:
        until(lambda: acknowledged(client, -1), PATIENCE_S)
        time.sleep(random.uniform(0.5, 1.5))  # The kill must not keep step with the heartbeats.
        began = time.monotonic()
        victim.process.kill()
        victim.process.wait()
        until(lambda: acknowledged(client, round_number), PATIENCE_S, pause=RETRY_S)
        took = time.monotonic() - began
    victim.close_clients()
    unseal(victim.start(PATIENCE_S))
    if victim.get("secret/data/round")["data"] != {"number": round_number}:
        raise SystemExit("the node that came back does not show the acknowledged write")
    say(f"failover {round_number + 1}: {took:.2f} s")
    return took


def failovers(nodes: list[Node], token: str, rounds: int) -> Iterator[Figure]:
    times = [fail_over(nodes, token, i) for i in range(rounds)]
    yield Figure("from SIGKILL of the active node to the next write, median", statistics.median(times), "s", "1.5 s")
    yield Figure("from SIGKILL of the active node to the next write, longest", max(times), "s")


def status_mib(node: Node, field: str) -> float:
    return int(re.findall(rf"^{field}:\s+(\d+) kB", pathlib.Path(f"/proc/{node.pid}/status").read_text(), re.M)[0]) / 1024


def peak_anonymous(nodes: list[Node], work: Callable[[], None]) -> list[float]:
    """Does the work, and samples each node meanwhile, because the kernel keeps a peak only of the whole RSS."""
    peaks = [0.0] * len(nodes)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        while True:
            peaks = [max(peak, status_mib(n, "RssAnon")) for peak, n in zip(peaks, nodes)]
            if running.done():
                running.result()
                return peaks
            time.sleep(RETRY_S)


def measured_join(node: Node, first: Node, data: str = "the leases") -> list[Figure]:
    def work() -> None:
        join(node, first)
        until(lambda: "installed a snapshot" in node.log, PATIENCE_S)
        node.get("secret/data/foo")

    began = time.monotonic()
    anonymous = peak_anonymous([first, node], work)
    figures = [Figure(f"join with {data}", time.monotonic() - began, "s")]
    for who, n, peak in zip(("the active node", "the joining node"), (first, node), anonymous):
        figures += [Figure(f"join with {data}: peak RSS of {who}", status_mib(n, "VmHWM"), "MiB"),
                    Figure(f"join with {data}: peak anonymous memory of {who}", peak, "MiB")]
    return figures


# ---- the runs -------------------------------------------------------------------------------------


@contextlib.contextmanager
def idle_cluster(peer: str | None, size: int = 3) -> Iterator[tuple[list[Node], str]]:
    """Voters with one secret, the active node first, and a token."""
    with RaftCluster(log_level="warn") as cluster:
        first = start_node(cluster, peer).init()
        unseal(first)
        by_role(first)
        for _ in range(size - 1):
            join(start_node(cluster, peer), first)
        nodes = settled(cluster.nodes)
        token = prepare(nodes[0])
        time.sleep(IDLE_S)
        yield nodes, token


def rates(nodes: list[Node], token: str, seconds: int) -> Iterator[Figure]:
    kinds = [("kv read", 0, False), ("kv write", 0, True), ("kv read at a standby", 1, False)]
    for audited in False, True:
        if audited:
            nodes[0].put("sys/audit/file", type="file", options={"file_path": str(nodes[0].dir / "audit.log")})
        setting = ("one node" if len(nodes) == 1 else "three nodes") + (", audit log" if audited else "")
        for text, at, write in kinds:
            if at < len(nodes):
                yield from load(nodes, at, token, write, seconds, f"{text} ({setting})", "8 times Vault's")
    nodes[0].client.must(nodes[0].client.delete("sys/audit/file"), 204)


def without_leases(args: argparse.Namespace, peer: str | None) -> Iterator[Figure]:
    with idle_cluster(peer, 1) as (nodes, token):
        # Vault spends most of a read on the token's policies, and a root token has none.
        yield from load(nodes, 0, nodes[0].root_token, False, args.seconds, "kv read (one node, root token)")
        yield from rates(nodes, token, args.seconds)
    with idle_cluster(peer) as (nodes, token):
        for who, node in zip(("the active node", "the first standby", "the second standby"), nodes):
            yield Figure(f"RSS of {who}, idle", memory(node.pid, "Rss") / MIB, "MiB", "20 MiB")
        yield from rates(nodes, token, args.seconds)
        if peer:
            yield from failovers(nodes, token, args.peer_rounds)
        else:
            yield from load(nodes, 1, token, True, args.seconds, "kv write through a standby")


def with_leases(args: argparse.Namespace) -> Iterator[Figure]:
    with VaultServer() as single, RaftCluster() as cluster:
        token = prepare(single.start().init_and_unseal())
        single.stop()
        say(subprocess.check_output([BUILD / "bench/bench_vault_leases", "--dir", single.storage, "--key", single.keys[0],
                                     "--leases", str(args.leases)], text=True).splitlines()[-1])
        first = start_node(cluster, None, storage=single.storage).knows(single)
        unseal(first)
        joins = [measured_join(start_node(cluster, None), first) for _ in range(2)]
        yield from map(max, *joins)
        yield from failovers(cluster.nodes, token, args.rounds)
        settled(cluster.nodes)
        first.kill()  # The last lease has to be found in a store that came by snapshot.
        cluster.nodes[1].put("sys/leases/lookup", lease_id=f"database/creds/bench/{args.leases - 1:024}")


def with_a_gigabyte() -> Iterator[Figure]:
    with RaftCluster() as cluster:
        first = start_node(cluster, None).init()
        unseal(first)
        prepare(first)
        for i in range(10_000):
            first.put(f"secret/data/large/{i}", data={"value": "x" * 100_000})
        yield from measured_join(start_node(cluster, None), first, "1 GB")


def collect(who: str, *runs: Iterator[Figure]) -> dict[str, Figure]:
    figures = {}
    for run in runs:
        for figure in run:
            say(f"{who}: {figure.text}: {number(figure.value, figure.unit)}")
            figures[figure.text] = figure
    return figures


def table(args: argparse.Namespace) -> str:
    peer = None if args.no_peer else find_peer()
    ours = collect("stead", without_leases(args, None), with_leases(args), with_a_gigabyte())
    theirs = collect("Vault", without_leases(args, peer)) if peer else {}
    lines = [f"Machine: {machine()}; {args.seconds} s each, over TLS. {args.rounds} failovers of stead with {args.leases:,} leases"
             + (f", and {args.peer_rounds} of Vault with none." if peer else "."), "",
             f"| | stead | Vault{f' {version(peer)}' if peer else ''} | stead / Vault | target |", "|---|--:|--:|--:|--:|"]
    for text, value, unit, target in ours.values():
        beside = f"{number(theirs[text].value, unit)} | {value / theirs[text].value:.3g}" if text in theirs else " | "
        lines.append(f"| {text} | {number(value, unit)} | {beside} | {target} |")
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    print(table(argparse.Namespace(**json.loads(sys.argv[1]))), end="")
