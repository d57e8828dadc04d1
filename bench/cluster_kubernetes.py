"""The part of bench-cluster about Kubernetes: the highest multiple of the load of 5,000 nodes that three members with TLS hold."""
import argparse
import itertools
import subprocess
import time
from typing import Any

from common import BUILD, Row, cpu_seconds, memory, say
from etcd_client import TLS, listen_with_tls
from harness.cluster import Cluster  # type: ignore

MULTIPLES = (0.25, 0.5, 1, 1.5, 2, 3, 4, 6, 8, 10, 12, 15, 20, 25, 30, 40, 50, 70, 100)
STEP_S, FULL_S = 6, 120
P99_MAX_MS = 50
SETTLE_S = 6
ARGS = [*TLS, "--quota-backend-bytes=8000000000"]
CORES = 8  # These are two for each member and for the load. Upstream cannot hold the plain load with two in all.

ROWS = [
    Row("k8s", "Kubernetes of 5,000 nodes: the highest multiple of its load with a 99th percentile up to 50 ms", "x", cores=CORES),
    Row("k8s_p99", "99th percentile under the plain load", "ms", cores=CORES),
    Row("k8s_cpu", "CPU time of all members under it, share of one core", "%", cores=CORES),
    Row("k8s_memory", "anonymous memory of the largest member under it", "MiB", cores=CORES),
]


def step(cluster: Any, load: Any, multiple: float, seconds: int) -> dict[str, float]:
    """Only a run of the full length has a compaction."""
    before, began = sum(cpu_seconds(m.pid) for m in cluster.members), time.monotonic()
    print(round(multiple * 100), seconds, int(seconds == FULL_S), file=load.stdin, flush=True)
    words = load.stdout.readline().split()
    if not words:
        raise SystemExit(f"the load of {multiple} times 5,000 nodes has failed")
    requests, median_us, p99_us, list_us = map(int, words)
    cpu = (sum(cpu_seconds(m.pid) for m in cluster.members) - before) / (time.monotonic() - began) * 100
    say(f"{multiple} x for {seconds} s: {requests} requests, median {median_us} us, 99th percentile {p99_us} us, longest list {list_us} us, "
        f"CPU {cpu:.0f} %")
    return {"k8s_p99": p99_us / 1000, "k8s_cpu": cpu, "k8s_memory": max(memory(m.pid, "Anonymous") for m in cluster.members) / 2**20}


def highest_multiple(cluster: Any, load: Any) -> float:
    """Goes up in short steps until one fails twice, and then down until a run of the full length passes."""
    def holds(multiple: float, seconds: int) -> bool:
        return step(cluster, load, multiple, seconds)["k8s_p99"] <= P99_MAX_MS

    passed = list(itertools.takewhile(lambda multiple: multiple < 1 or holds(multiple, STEP_S) or holds(multiple, STEP_S), MULTIPLES))
    return next((multiple for multiple in reversed(passed) if holds(multiple, FULL_S)), 0)


def part_kubernetes(binary: str, args: argparse.Namespace, folder: str) -> dict[str, float]:
    with Cluster(binaries=[binary] * 3, args=ARGS) as cluster:
        command = [str(BUILD / "bench/bench_kubernetes"), "--targets", ",".join(listen_with_tls(cluster))]
        cluster.start().wait_leader()
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
            if not load.stdout or load.stdout.readline() != "ready\n":
                raise SystemExit("the objects could not be written")
            time.sleep(SETTLE_S)
            return {**step(cluster, load, 1, STEP_S), "k8s": highest_multiple(cluster, load)}
