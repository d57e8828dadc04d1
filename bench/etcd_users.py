"""The part of bench-etcd about users and roles: what the check costs, logins a second, and reads beside them."""
import concurrent.futures
import statistics
import threading
import time

from common import GRPC, h2load, payload
from harness.api import Api, message

KEY, VALUE = b"bench/one", b"x" * 256
PERMISSIONS = 100  # of the user's role
UNREAD_TOKEN = "abcdefghijklmnop.1000"  # while authentication is off
TURNS = 3  # with and without users, one after the other: the machine's speed drifts by more than the difference
LOGGING_IN = 16  # clients at a time


def add_users(api):
    for name in "root", "user":
        api.UserAdd(name=name, password="password")
        api.RoleAdd(name=name)
        api.UserGrantRole(user=name, role=name)
    for prefix in [b"bench", *(b"other%d" % i for i in range(PERMISSIONS - 1))]:
        api.RoleGrantPermission(name="user", perm=dict(permType="READWRITE", key=prefix + b"/", range_end=prefix + b"0"))


def log_in(api, name="user"):
    return api.Authenticate(name=name, password="password", timeout=60).token


def logins_beside(server, work):
    """(logins a second, what work gives), while clients log in without a pause."""
    over = threading.Event()

    def storm(api):
        count = 0
        while not over.is_set():
            count += bool(log_in(api))
        return count
    with Api(server.target) as api, concurrent.futures.ThreadPoolExecutor(LOGGING_IN) as pool:
        began = time.monotonic()
        clients = [pool.submit(storm, api) for _ in range(LOGGING_IN)]
        try:
            result = work()
        finally:
            over.set()
        return sum(c.result() for c in clients) / (time.monotonic() - began), result


def part_users(server, args, folder):
    api = server.api
    bodies = {"Range": payload(folder, "range", message("etcdserverpb.RangeRequest")(key=KEY)),
              "Put": payload(folder, "put", message("etcdserverpb.PutRequest")(key=KEY, value=VALUE))}
    seconds = max(1, args.seconds // 2)

    # h2load needs more processor time for a read than the server, and a header more slows it: so all runs send one.
    def rate(call, token):
        return h2load(server.target, "/etcdserverpb.KV/" + call, bodies[call], 16, 16, seconds, (*GRPC, f"--header=token: {token}"))

    def turn():
        unchecked = {call: rate(call, UNREAD_TOKEN) for call in bodies}
        api.AuthEnable()
        token = log_in(api)
        before = api.Range(key=KEY, metadata=[("token", token)]).header.revision
        checked = {call: rate(call, token) for call in bodies}
        if api.Range(key=KEY, metadata=[("token", token)]).header.revision - before < checked["Put"] * seconds * 0.9:
            raise SystemExit("puts with a token were answered, but not written")
        logins, _ = logins_beside(server, lambda: time.sleep(seconds))
        _, reads = logins_beside(server, lambda: rate("Range", token))
        api.AuthDisable(metadata=[("token", log_in(api, "root"))])
        return {"users_range": 100 * checked["Range"] / unchecked["Range"], "users_put": 100 * checked["Put"] / unchecked["Put"],
                "logins": logins, "logins_range": 100 * reads / checked["Range"]}
    add_users(api)
    api.Put(key=KEY, value=VALUE)
    turns = [turn() for _ in range(TURNS)]
    return {name: statistics.median(t[name] for t in turns) for name in turns[0]}
