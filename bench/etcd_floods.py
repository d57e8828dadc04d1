"""One user's latency while another floods the member: python3 bench/etcd_floods.py ETCD..., with PYTHONPATH=tests."""
import subprocess
import sys
import tempfile
import time
from typing import Any

import grpc  # type: ignore

from harness.api import METHODS, message, op_put  # type: ignore
from harness.server import Server, metric  # type: ignore

SECONDS = 3
# The method, its request, the connections, and the calls that each keeps open.
FLOODS = {
    "small puts": ("Put", dict(key=b"bench/a", value=bytes(100)), 100, 100),
    "1 MB puts": ("Put", dict(key=b"bench/a", value=bytes(1_000_000)), 50, 2),
    "reads of 1 key": ("Range", dict(key=b"bench/list/0"), 100, 100),
    "reads of 1,000 keys": ("Range", dict(key=b"bench/list/", range_end=b"bench/list0", keys_only=True), 100, 20),
}


def log_in(api: Any, user: str) -> str:
    return str(api.Authenticate(name=user, password=user).token)


def probe(api: Any, token: str) -> tuple[list[float], int]:
    """The sorted milliseconds of a put and a read, and how many were refused."""
    took, refused, end = [], 0, time.monotonic() + SECONDS
    while (began := time.monotonic()) < end:
        try:
            api.Put(key=b"probe", metadata=[("token", token)])
            api.Range(key=b"probe", metadata=[("token", token)])
        except grpc.RpcError:
            refused += 1
        took.append((time.monotonic() - began) * 1000)
        time.sleep(0.005)
    return sorted(took), refused


def measure(binary: str, method: str, fields: Any, connections: int, calls: int) -> str:
    with Server(binary, args=["--bcrypt-cost=4", "--quota-backend-bytes=8000000000"]) as server, tempfile.NamedTemporaryFile(buffering=0) as file:
        api = server.start().api
        for first in range(0, 1000, 100):
            api.Txn(success=[op_put(b"bench/list/%d" % i) for i in range(first, first + 100)])
        for name in "root", "app":
            api.UserAdd(name=name, password=name)
            api.RoleAdd(name=name)
            api.UserGrantRole(user=name, role=name)
        api.RoleGrantPermission(name="app", perm=dict(permType="READWRITE", key=b"bench/", range_end=b"bench0"))
        api.AuthEnable()
        root, (path, request, _) = log_in(api, "root"), METHODS[method]
        body = message(request)(**fields).SerializeToString()
        file.write(b"\0" + len(body).to_bytes(4, "big") + body)
        with subprocess.Popen(["h2load", "-D60", f"-c{connections}", f"-m{calls}", "-d", file.name, "-Hcontent-type: application/grpc",
                               f"-Htoken: {log_in(api, 'app')}", server.url + path], stdout=subprocess.DEVNULL) as flood:
            try:
                time.sleep(2)
                took, refused = probe(api, root)
            finally:
                flood.kill()
        served = metric(server, "etcd_mvcc_put_total" if method == "Put" else "etcd_mvcc_range_total") - len(took)
        return (f"median {took[len(took) // 2]:.1f} ms, worst {took[-1]:.0f} ms, {refused} of {len(took)} refused; "
                f"the flood got {served - 1000 * (method == 'Put'):.0f} through")


if __name__ == "__main__":
    for name, load in FLOODS.items():
        for etcd in sys.argv[1:]:
            print(f"{name}, {etcd}: {measure(etcd, *load)}", flush=True)
