"""Clients of vault that go on through all faults, and check each response against what was acknowledged before."""
import concurrent.futures
import dataclasses
import itertools
import random
import threading
import time

from faults.vault_lab import PATIENCE_S, served
from harness.wait import until

MARKER = "marker-that-only-clients-may-see"
LEASE_S = 5
ROUNDING_S = 1  # lease_duration is in whole seconds.
USER_PREFIX = "v-"


def prepare(w):
    w.put("sys/mounts/kv", type="kv")
    w.put("sys/mounts/v2", type="kv", options={"version": "2"})
    w.put("v2/data/counter", data={"by": "nobody"})
    w.put("sys/auth/approle", type="approle")
    w.put("sys/auth/approle/tune", user_lockout_config={"lockout_disable": True})
    w.put("auth/approle/role/r", role_id="r", secret_id_num_uses=1)
    w.put("sys/mounts/db", type="database")
    w.put("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
          connection_url=f"host={w.pg.socket} user=owner dbname=postgres")
    for name, ttl in ("short", LEASE_S), ("long", "24h"):
        w.put(f"db/roles/{name}", db_name="c", default_ttl=ttl, max_ttl="24h",
              creation_statements="CREATE ROLE \"{{name}}\" LOGIN VALID UNTIL '{{expiration}}'")


@dataclasses.dataclass
class User:
    name: str
    lease: str
    until: float  # Its lease does not end before this time.
    renewals: int  # That are still to be asked for.


class Clients:
    """Each step runs again and again in a thread. A node that is stopped holds up only the threads that talk to it."""

    def __init__(self, w, seed):
        self.w, self.rng = w, random.Random(seed)
        self.numbers, self.lock = itertools.count(), threading.Lock()
        self.written = []
        self.wrote_at = dict.fromkeys(w.nodes, 0.0)  # When the last acknowledged write at each node began.
        self.versions, self.newest, self.swaps, self.reads = {}, 0, 0, 0
        self.logins, self.users, self.renewals, self.failed_creds = {}, [], 0, 0
        self.done = threading.Event()
        steps = [(0.05, step, node) for node in w.nodes for step in (self.write, self.swap, self.read)]
        steps += [(0.1, self.log_in), (0.2, self.take_user), (0.05, self.renew), (0.3, self.look_at_users)]
        self.pool = concurrent.futures.ThreadPoolExecutor(len(steps) + len(w.nodes))
        self.work = [self.pool.submit(self._repeat, *step) for step in steps]

    def _repeat(self, pause, step, *args):
        while not self.done.wait(pause):
            step(*args)

    def raise_failure(self):
        for future in self.work:
            if future.done():
                future.result()

    def end(self):
        self.done.set()
        for future in self.work:
            future.result()

    def wait_for_writes(self, nodes):
        """Until each of the nodes has acknowledged a write that began after now."""
        since = time.monotonic()
        until(lambda: self.raise_failure() or all(self.wrote_at[n] > since for n in nodes), PATIENCE_S)

    def any_node(self):
        return self.rng.choice(self.w.nodes)

    # ---- kv -------------------------------------------------------------------------------------

    def write(self, node):
        key, began = str(next(self.numbers)), time.monotonic()
        answer = node.ask("POST", f"kv/{key}", {"v": MARKER + key})
        if served(answer):
            assert answer.status == 204, answer
            self.written.append(key)
            self.wrote_at[node] = began

    def read(self, node):
        for key in self.written[-1:]:
            answer = node.ask("GET", f"kv/{key}")
            if served(answer):
                assert answer.status == 200 and answer.data == {"v": MARKER + key}, f"node {node.place} lacks kv/{key}: {answer}"
                self.reads += 1

    def _saw(self, version, by, acknowledged=False):
        """A standby may show a write before the active node does, so only acknowledged ones bind later reads."""
        with self.lock:
            assert self.versions.setdefault(version, by) == by, f"version {version} is by {by} and by {self.versions[version]}"
            if acknowledged:
                self.newest = max(self.newest, version)

    def swap(self, node):
        floor = self.newest
        answer = node.ask("GET", "v2/data/counter")
        if not served(answer):
            return
        assert answer.status == 200, answer
        version, by = answer.data["metadata"]["version"], f"{MARKER}{next(self.numbers)}"
        assert version >= floor, f"node {node.place} read version {version} after {floor} was acknowledged"
        self._saw(version, answer.data["data"]["by"])
        answer = node.ask("POST", "v2/data/counter", {"options": {"cas": version}, "data": {"by": by}})
        if served(answer) and "check-and-set" not in answer.text:
            assert answer.status == 200 and answer.data["version"] == version + 1, answer
            self._saw(version + 1, by, acknowledged=True)
            self.swaps += 1

    # ---- secret ids -----------------------------------------------------------------------------

    def log_in(self):
        """With one secret id at all nodes at once."""
        answer = self.any_node().ask("POST", "auth/approle/role/r/secret-id")
        if served(answer):
            assert answer.status == 200, answer
            body = {"role_id": "r", "secret_id": answer.data["secret_id"]}
            self.logins[body["secret_id"]] = list(self.pool.map(lambda n: n.ask("POST", "auth/approle/login", body, ""), self.w.nodes))

    def check_logins(self):
        for secret_id, answers in self.logins.items():
            answers.append(self.w.call("POST", "auth/approle/login", {"role_id": "r", "secret_id": secret_id}, ""))
            tokens = [a.auth["client_token"] for a in answers if a and a.status == 200]
            assert len(tokens) <= 1, f"a secret id for one use was used {len(tokens)} times"
            assert tokens or not all(map(served, answers)), f"a secret id was lost: {answers}"
            for token in tokens:
                assert self.w.call("GET", "auth/token/lookup-self", by=token).status == 200, "a token was lost"

    # ---- database users -------------------------------------------------------------------------

    def take_user(self):
        role, began = self.rng.choice(["short", "short", "short", "long"]), time.monotonic()
        answer = self.any_node().ask("GET", f"db/creds/{role}")
        if not answer or answer.status != 200:
            self.failed_creds += 1
            return
        self.users.append(User(answer.data["username"], answer.json["lease_id"], began + answer.json["lease_duration"] - ROUNDING_S,
                               self.rng.randrange(6) if role == "short" else 0))

    def renew(self):
        """Also leases that have just ended, because a renewal must not be acknowledged for a user that was dropped."""
        began = time.monotonic()
        due = [u for u in self.users if u.renewals and -2 * ROUNDING_S < u.until - began < LEASE_S / 2]
        if not due:
            return
        user = self.rng.choice(due)
        answer = self.any_node().ask("POST", "sys/leases/renew", {"lease_id": user.lease, "increment": LEASE_S})
        if not served(answer) or "failed to renew the user" in answer.text:  # A stopped node may hold a lock in the database.
            return
        if answer.status != 200:
            assert time.monotonic() > user.until, f"the lease of {user.name} was refused before its end: {answer}"
            user.renewals = 0
            return
        user.until = began + answer.json["lease_duration"] - ROUNDING_S
        user.renewals -= 1
        self.renewals += 1

    def existing_users(self):
        return {name for name in self.w.pg.sql("SELECT rolname FROM pg_roles").split() if name.startswith(USER_PREFIX)}

    def look_at_users(self):
        promised = [(u.name, u.until) for u in self.users]
        existing = self.existing_users()
        now = time.monotonic()
        early = {name: end - now for name, end in promised if end > now and name not in existing}
        assert not early, f"users were dropped so many seconds before the end of their leases: {early}"

    def check_users(self):
        """The short leases end by themselves. A long one that was forgotten would leave its user behind."""
        self.look_at_users()
        for user in self.users:
            if "/long/" in user.lease:
                self.w.put("sys/leases/revoke", lease_id=user.lease)
        names = {u.name for u in self.users}
        try:
            until(lambda: not names & self.existing_users(), PATIENCE_S, 0.2)
        except AssertionError:
            raise AssertionError(f"users have outlived their leases: {names & self.existing_users()}") from None
        assert len(self.existing_users()) <= self.failed_creds, "more users are left than requests for them have failed"

    def check_writes(self):
        """At each node, because standbys read their own stores."""
        for node in self.w.nodes:
            until(lambda: node.says("v2/data/counter", 200), PATIENCE_S, 0.1)
            self.swap(node)
            keys = until(lambda: served(a := node.ask("LIST", "kv/", timeout=PATIENCE_S)) and a, PATIENCE_S, 0.1).data["keys"]
            assert not (lost := set(self.written) - set(keys)), f"node {node.place} has lost {sorted(lost)}"
        for key in self.written:
            assert self.w.call("GET", f"kv/{key}").data == {"v": MARKER + key}

    def summary(self):
        return (f"{len(self.written)} writes, {self.reads} reads, {self.swaps} check-and-sets, {len(self.logins)} secret ids, "
                f"{len(self.users)} users, {self.renewals} renewals")
