"""flanneld on many hosts in namespaces: how soon all routes stand, and the memory of each. It needs root."""
import contextlib
import importlib
import os
import pathlib
import sys
import time

from common import BUILD, ROOT, say

# The limits of the neighbour table hold for all namespaces together, and only the first namespace has them.
NEIGHBOUR_LIMITS = [pathlib.Path(f"/proc/sys/net/ipv4/neigh/default/gc_thresh{n}") for n in (2, 3)]


def count_routes(pid: int) -> int:
    return pathlib.Path(f"/proc/{pid}/net/route").read_text().count("flannel.1")


def own_mib(pid: int) -> float:
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) / 1024


def run(quick: bool) -> list[str]:
    for name in ("etcd", "etcdctl", "flanneld"):
        os.environ.setdefault(f"{name.upper()}_BIN", str(BUILD / "bin" / name))
    sys.path.insert(0, str(ROOT / "tests"))
    harness = importlib.import_module("harness.lan")
    if reason := harness.lacks("vxlan"):
        say(f"flannel is skipped: {reason}")
        return []
    count = 25 if quick else 250
    with contextlib.ExitStack() as stack:
        for limit in NEIGHBOUR_LIMITS:
            if not quick and limit.exists():
                before = limit.read_text()
                stack.callback(limit.write_text, before)
                limit.write_text(str(max(int(before), 2 * count * count)))
        lan = stack.enter_context(harness.Lan())
        lan.configure("vxlan")
        hosts = [lan.host() for _ in range(count)]
        for host in hosts:
            host.spawn()
        began = time.monotonic()
        for host in hosts:
            harness.until(lambda pid=host.pid: count_routes(pid) == count - 1, pause=0.05)
        seconds = time.monotonic() - began
        mib = max(own_mib(host.pid) for host in hosts)
    return [f"| flanneld, {count} hosts with vxlan | measured | target |", "|---|--:|--:|",
            f"| from the last start until all routes stand | {seconds:.2f} s | 5 s |",
            f"| own memory of the largest | {mib:.1f} MiB | 4 MiB |"]
