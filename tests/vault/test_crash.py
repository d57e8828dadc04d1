"""kill -9 at any moment, under load: what was acknowledged is there after restart and unseal, leases
and tokens still end, and a mount is either whole, or absent, or serves
nothing and can be unmounted. VAULT_CRASH_ROUNDS sets how many times
(default 10), VAULT_CRASH_SEED repeats a run's moments of death."""
import http.client
import os
import random
import threading
import time

import pytest

from harness.seed import seed_from
from harness.wait import until

ROUNDS = int(os.environ.get("VAULT_CRASH_ROUNDS", "10"))
SEED = seed_from("VAULT_CRASH_SEED")
SHORT_TTL_S = 3
EXPIRY_LATE_S = 20


class Writer(threading.Thread):
    """Calls until the server dies. What a call in flight did is not known: either is right."""

    def __init__(self, server, number):
        super().__init__(daemon=True)
        self.client = server.new_client()
        self.number = number
        self.count = 0
        self.failure = None

    def run(self):
        try:
            while True:
                self.step()
                self.count += 1
        except (OSError, http.client.HTTPException):
            pass  # it died, as it should
        except Exception as e:  # noqa: BLE001: shown by the test
            self.failure = e
        finally:
            self.client.close()

    def must(self, answer, *statuses):
        # A server that is being killed may still say that it shuts down.
        return self.client.must(answer, *statuses)


class Secrets(Writer):
    """Counts up in ten keys of each version of kv."""

    def __init__(self, server, number, state):
        super().__init__(server, number)
        self.state = state  # path: (acknowledged, perhaps)

    def step(self):
        path = f"{('kv1', 'kv2/data')[self.number % 2]}/{self.number}/{self.count % 10}"
        acknowledged, perhaps = self.state.get(path, (0, 0))
        value = max(acknowledged, perhaps) + 1
        self.state[path] = acknowledged, value
        self.must(self.client.write(path, data={"n": value}))
        self.state[path] = value, value

    @staticmethod
    def check(client, state):
        for path, (acknowledged, perhaps) in state.items():
            a = client.read(path)
            if a.status == 404:
                assert acknowledged == 0, f"{path} is lost: {acknowledged} was acknowledged"
                continue
            data = client.must(a).data["data"]
            data = data["data"] if "data" in data else data
            assert data["n"] in (acknowledged, perhaps), (path, acknowledged, perhaps, a)
            state[path] = data["n"], data["n"]


class Tokens(Writer):
    """Makes tokens, and revokes every third."""

    def __init__(self, server, number, state):
        super().__init__(server, number)
        self.state = state  # token: (alive, short)

    def step(self):
        short = self.count % 4 == 3
        ttl = SHORT_TTL_S if short else 3600
        token = self.must(self.client.write("auth/token/create", policies=["default"],
                                            ttl=ttl)).auth["client_token"]
        self.state[token] = "short" if short else "alive"
        if self.count % 3 == 0 and not short:
            self.state[token] = "perhaps"
            self.must(self.client.write("auth/token/revoke", token=token))
            self.state[token] = "revoked"

    @staticmethod
    def check(client, state):
        for token, is_ in state.items():
            status = client.read("auth/token/lookup-self", by=token).status
            if is_ == "alive":
                assert status == 200, f"an acknowledged token is lost: {status}"
            elif is_ == "revoked":
                assert status == 403, f"a revoked token is back: {status}"
            assert status in (200, 403)


class Leases(Writer):
    """Certificates with a lease."""

    def __init__(self, server, number, state):
        super().__init__(server, number)
        self.state = state

    def step(self):
        short = self.count % 4 == 3
        ttl = SHORT_TTL_S if short else 3600
        lease = self.must(self.client.write("pki/issue/leased", common_name="a.b",
                                            ttl=ttl)).json["lease_id"]
        self.state[lease] = "short" if short else "alive"
        if self.count % 3 == 0 and not short:
            self.state[lease] = "perhaps"
            self.must(self.client.write("sys/leases/revoke", lease_id=lease))
            self.state[lease] = "revoked"

    @staticmethod
    def check(client, state):
        listed = client.list("sys/leases/lookup/pki/issue/leased")
        listed = set(listed.data["keys"]) if listed.status == 200 else set()
        for lease, is_ in state.items():
            status = client.write("sys/leases/lookup", lease_id=lease).status
            name = lease.rsplit("/", 1)[1]
            if is_ == "alive":
                assert status == 200 and name in listed, f"{lease} is forgotten: {status}"
            elif is_ == "revoked":
                assert status == 400 and name not in listed, f"{lease} is back: {status}"
            assert (status == 200) == (name in listed) or is_ == "short", lease


class Mounts(Writer):
    """Mounts, writes into it, unmounts the one before."""

    def __init__(self, server, number, state):
        super().__init__(server, number)
        self.state = state  # path: mounting, mounted, unmounting, absent

    def step(self):
        path = f"m-{self.number}-{len(self.state)}"
        self.state[path] = "mounting"
        self.must(self.client.write(f"sys/mounts/{path}", type="kv"))
        self.state[path] = "mounted"
        self.must(self.client.write(f"{path}/a", v=path))
        old = [p for p, is_ in self.state.items() if is_ == "mounted"][:-3]
        for p in old:
            self.state[p] = "unmounting"
            self.must(self.client.delete(f"sys/mounts/{p}"))
            self.state[p] = "absent"

    @staticmethod
    def check(client, state):
        there = client.must(client.read("sys/mounts")).data
        for path, is_ in list(state.items()):
            present = f"{path}/" in there
            assert is_ != "mounted" or present, f"mount {path} is lost"
            assert is_ != "absent" or not present, f"mount {path} is back"
            if is_ == "unmounting" and "is tainted" in client.read(f"{path}/a").text:
                # Its end has begun: it serves nothing, and to unmount it again goes on.
                client.must(client.delete(f"sys/mounts/{path}"), 204)
                present = f"{path}/" in client.must(client.read("sys/mounts")).data
                assert not present, f"mount {path} cannot be ended"
            if present:  # whole: it reads, writes and lists
                assert client.read(f"{path}/a").status in (200, 404)
                client.must(client.write(f"{path}/b", v=1))
                assert "b" in client.must(client.list(path)).data["keys"]
                if is_ == "mounted" and client.read(f"{path}/a").status == 200:
                    assert client.read(f"{path}/a").data == {"v": path}
            else:
                assert client.read(f"{path}/a").status == 404
            state[path] = "mounted" if present else "absent"
        assert {p[:-1] for p in there if p.startswith("m-")} <= set(state), "mounts of nobody"


KINDS = [Secrets, Secrets, Tokens, Leases, Mounts]


def prepare(server):
    c = server.client
    server.mount("kv1", "kv")
    server.mount("kv2", "kv-v2")
    server.mount("pki", "pki")
    c.must(c.write("pki/root/generate/internal", common_name="root", key_type="ec", ttl="8760h"))
    c.must(c.write("pki/roles/leased", allow_any_name=True, enforce_hostnames=False, key_type="ec",
                   generate_lease=True, max_ttl="24h"))


def crash_once(server, states, after_s):
    writers = [kind(server, i, states[i]) for i, kind in enumerate(KINDS)]
    for w in writers:
        w.start()
    # Each has done every kind of its work, however slow the machine is.
    until(lambda: all(w.count >= 4 or not w.is_alive() for w in writers))
    time.sleep(after_s)
    server.kill()
    for w in writers:
        w.join(10)
        assert not w.is_alive()
        assert w.failure is None, f"{type(w).__name__}: {w.failure!r}"
    return sum(w.count for w in writers)


def wait_expired(client, states):
    """Short leases and tokens end by themselves, whatever happened meanwhile."""
    tokens = [t for s in states for t, is_ in s.items() if is_ == "short" and t.startswith("hvs.")]
    leases = [x for s in states for x, is_ in s.items() if is_ == "short" and "/" in x]
    assert tokens and leases
    deadline = time.monotonic() + SHORT_TTL_S + EXPIRY_LATE_S
    while True:
        alive = [t for t in tokens if client.read("auth/token/lookup-self", by=t).status == 200]
        alive += [x for x in leases if client.write("sys/leases/lookup", lease_id=x).status == 200]
        if not alive:
            return
        assert time.monotonic() < deadline, f"never expired: {alive[:5]} of {len(alive)}"
        time.sleep(0.2)


@pytest.mark.slow
def test_nothing_acknowledged_is_lost_in_a_crash(fresh):
    prepare(fresh)
    chance, states, calls = random.Random(SEED), [{} for _ in KINDS], 0
    for number in range(ROUNDS):
        calls += crash_once(fresh, states, chance.uniform(0, 0.8))
        fresh.start().unseal()
        with fresh.new_client() as c:
            for kind, state in zip(KINDS, states):
                try:
                    kind.check(c, state)
                except AssertionError as e:
                    raise AssertionError(f"round {number} of seed {SEED}: {e}") from e
    with fresh.new_client() as c:
        wait_expired(c, states)
    assert calls >= 20 * ROUNDS, f"only {calls} calls: no load"
    assert "level=error" not in fresh.log


def test_a_crash_right_after_the_answer_loses_nothing(fresh):
    """One write, and dead at once: the answer comes after the disk has it."""
    fresh.mount("kv1", "kv")
    for i in range(5):
        c = fresh.client
        c.must(c.write("kv1/last", n=i), 204)
        fresh.kill()
        fresh.start().unseal()
        assert fresh.client.read("kv1/last").data == {"n": i}


def test_a_crash_while_unsealing_is_harmless(new_vault):
    server = new_vault().start().init_and_unseal(shares=3, threshold=3)
    server.mount("kv1", "kv")
    server.client.must(server.client.write("kv1/a", n=1))
    for progress in (0, 1, 2):
        server.kill()
        server.start()
        with server.new_client("") as c:
            for key in server.keys[:progress]:
                c.must(c.call("PUT", "sys/unseal", {"key": key}), 200)
            assert c.read("sys/seal-status").json["progress"] == progress
    server.kill()
    server.start().unseal()
    assert server.client.read("kv1/a").data == {"n": 1}


@pytest.mark.parametrize("moment_s", [0, 0.001, 0.003, 0.01, 0.03])
def test_a_crash_during_init_leaves_it_initialised_or_not(new_vault, moment_s):
    """Never something that can neither be initialised nor unsealed."""
    server = new_vault().start()

    def init():
        try:
            server.init()
        except (OSError, http.client.HTTPException, AssertionError):
            pass
    t = threading.Thread(target=init)
    t.start()
    time.sleep(moment_s)
    server.kill()
    t.join(10)
    server.start()
    with server.new_client("") as c:
        initialised = c.read("sys/init").json["initialized"]
    if not initialised:
        server.init_and_unseal()
    elif server.keys:  # it was told, so it holds
        server.unseal()
    assert initialised or server.keys
