"""Nodes on etcd that are killed, stopped and cut off, and an etcd that is away, full or restored."""
import concurrent.futures
import contextlib
import http.client
import itertools
import os
import resource
import shutil
import signal
import struct
import subprocess
import threading
import time

import pytest

from harness.postgres import Postgres, binaries
from harness.ring import program
from harness.server import Server
from harness.vault_nodes import Relay, active, end_lease_of_lock
from harness.wait import until


def last_batch(etcd):
    return etcd.api.Range(key=b"/vault/state/last").kvs[0].value


def call(node, method, path, body=None):
    """The response, or None if there was none."""
    with node.new_client() as c, contextlib.suppress(OSError, http.client.HTTPException):
        return c.call(method, path, body)
    return None


def anywhere(nodes, method, path, body=None):
    """The first response of a node that serves the request. A node with a short lease may lose it at any moment."""
    def attempt():
        answers = (call(node, method, path, body) for node in nodes)
        return next((a for a in answers if a and a.status not in (307, 500, 503)), None)
    return until(attempt)


def test_the_next_node_takes_over_when_the_lease_of_a_killed_one_ends(join):
    first = join()
    first.client.must(first.client.write("kv/a", x=1))
    short = join(block={"lock_timeout": "2s"})
    first.stop()
    active(short).kill()
    assert active(first.start().unseal()).client.read("kv/a").data == {"x": 1}


def test_a_deposed_node_cannot_write(etcd, join):
    """It has not heard that it lost the lock: its first contact with etcd is the write."""
    with Relay(etcd.port) as relay, concurrent.futures.ThreadPoolExecutor() as pool:
        first, second = join(relay.url), join()
        relay.cut()
        end_lease_of_lock(etcd)
        assert active(second) and first.health() == 200
        late = pool.submit(call, first, "POST", "kv/a", {"by": "first"})
        until(lambda: "/v1/kv/a" in call(first, "GET", "sys/in-flight-req").text)
        relay.mend()
        assert late.result().status in (307, 503)
        second.client.must(second.client.write("kv/b", x=1))  # It would fail if the log had another end.
        assert active(first, second).client.read("kv/a").status == 404


def test_a_write_whose_response_was_lost_is_made_once(etcd, join):
    with Relay(etcd.port) as relay, concurrent.futures.ThreadPoolExecutor() as pool:
        node = join(relay.url)
        node.mount("v2", "kv", options={"version": "2"})
        before = last_batch(etcd)
        relay.responses.clear()
        write = pool.submit(call, node, "POST", "v2/data/a", {"data": {"x": 1}})
        until(lambda: last_batch(etcd) != before)
        relay.reset()
        relay.mend()
        assert write.result().data["version"] == 1 and node.client.write("v2/data/a", data={}).data["version"] == 2
        assert "no longer active" not in node.log


@pytest.mark.slow
def test_a_read_tells_what_became_of_an_unconfirmed_write(etcd, join):
    with Relay(etcd.port) as relay:
        other, node = join(), join(relay.url, block={"request_timeout": "1s"})
        other.stop()
        anywhere([node], "POST", "kv/a", {"x": 1})
        relay.responses.clear()
        assert node.client.write("kv/a", x=2).status in (500, 503)
        relay.mend()
        seen = anywhere([node], "GET", "kv/a").data
        anywhere([node], "POST", "kv/b", {"x": 1})
        assert anywhere([node], "GET", "kv/a").data == seen


@pytest.mark.slow
@pytest.mark.parametrize("arrives", [True, False])
def test_an_unconfirmed_rekey_returns_its_shares_with_a_warning(etcd, join, tmp_path, arrives):
    with Relay(etcd.port) as relay:
        node = join(relay.url, block={"request_timeout": "1s"})
        node.client.must(node.client.write("sys/audit/file", type="file", options={"file_path": str(tmp_path / "audit.log")}))
        nonce = node.client.write("sys/rekey/init", secret_shares=1, secret_threshold=1).json["nonce"]
        (relay.responses if arrives else relay.requests).clear()
        done = subprocess.run([program("vault"), "operator", "rekey", f"-nonce={nonce}", "-"], input=node.keys[0],
                              env={"VAULT_ADDR": node.url}, capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode == 2 and "Key 1: " in done.stdout and "has not confirmed the rekey" in done.stderr, done
        assert f"Operation nonce: {nonce} WARNING!" in done.stdout and "rekeyed with" not in done.stdout
        new = done.stdout.split("Key 1: ")[1].split()[0]
        assert new not in node.log + (tmp_path / "audit.log").read_text()
        node.kill()
        if arrives:
            node.keys = [new]
        end_lease_of_lock(etcd)
        active(join())


def test_a_node_without_room_for_its_copy_hands_over_and_redirects(join):
    first, second = join(), join()
    resource.prlimit(first.process.pid, resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))
    assert "has not confirmed" in first.client.write("kv/a", v="x" * 2_000_000).errors[0]
    assert first.health() != 200
    assert active(first, second) is second and len(second.client.read("kv/a").data["v"]) == 2_000_000


def test_quotas_and_lockouts_follow_the_active_node(etcd, join):
    first, second = join(), join()
    c = first.client
    c.must(c.write("sys/auth/userpass", type="userpass"))
    c.must(c.write("auth/userpass/users/u", password="right"))
    assert [c.write("auth/userpass/login/u", password=p).status for p in ["wrong"] * 5 + ["right"]][-1] == 403
    c.must(c.write("sys/quotas/rate-limit/q", path="kv/", rate=1, interval="1h"))
    until(lambda: second.health() == 200 or (first.health() == 200 and c.write("sys/step-down") and False))
    second.client.must(second.client.delete("sys/quotas/rate-limit/q"))
    assert second.client.write("auth/userpass/login/u", password="right").status == 403
    (locked,) = second.client.read("sys/locked-users").data["by_namespace"][0]["mount_accessors"]
    second.client.must(second.client.write(f"sys/locked-users/{locked['mount_accessor']}/unlock/u"))
    assert active(first, second) is second and [c.read("kv/a").status for _ in range(3)] == [307] * 3
    second.stop()
    assert active(first).client.write("auth/userpass/login/u", password="right").status == 200


@pytest.mark.slow
def test_a_node_that_is_cut_off_stops_serving_before_another_begins(etcd, join):
    with Relay(etcd.port) as relay:
        other = join()
        other.client.must(other.client.write("kv/a", x=1))
        cut = join(relay.url, block={"lock_timeout": "3s"})
        other.stop()
        active(cut)
        relay.cut()
        active(other.start().unseal()).client.must(other.client.write("kv/a", x=2))
        assert cut.client.read("kv/a").status in (307, 500)
        until(lambda: cut.health(standbyok="true") == 474)
        relay.mend()
        assert active(cut, other) is other


@pytest.mark.slow
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
def test_a_database_user_outlives_its_node_and_ends_with_its_lease(etcd, join):
    with Postgres() as pg:
        first, second = join(), join()
        first.mount("db", "database")
        c = first.client
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                       connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/roles/r", db_name="c", default_ttl="1h",
                       creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"))
        creds = c.read("db/creds/r").json
        first.kill()
        end_lease_of_lock(etcd)
        assert active(second) and pg.works(creds["data"]["username"], creds["data"]["password"])
        second.client.must(second.client.write("sys/leases/renew", lease_id=creds["lease_id"], increment=1))
        until(lambda: not pg.works(creds["data"]["username"], creds["data"]["password"]), pause=0.1)


@pytest.mark.slow
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
def test_a_node_that_was_stopped_past_its_lease_revokes_nothing(etcd, join):
    """When it goes on, its copy says that a lease is overdue, which has an hour left at the next node.

    That hour comes from a snapshot, because a renewal at the next node would race with the lease's expiry."""
    with Postgres() as pg:
        other = join()
        other.mount("db", "database")
        c = other.client
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                       connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/roles/r", db_name="c", default_ttl="1h", max_ttl="1h",
                       creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"))
        stopped = join(block={"lock_timeout": "2s"})
        other.stop()
        creds = anywhere([stopped], "GET", "db/creds/r").json
        snapshot = anywhere([stopped], "GET", "sys/storage/raft/snapshot").body
        shortened = anywhere([stopped], "POST", "sys/leases/renew", {"lease_id": creds["lease_id"], "increment": 8})
        stopped.process.send_signal(signal.SIGSTOP)
        overdue = time.monotonic() + 8
        assert shortened.json["lease_duration"] == 8
        until(lambda: not etcd.api.Range(key=b"/vault/state/lock").kvs)
        subprocess.run([*other.command(), "-restore=-"], input=snapshot, check=True)
        active(other.start().unseal()).client.must(other.client.write("sys/leases/renew", lease_id=creds["lease_id"], increment="30m"))
        time.sleep(max(overdue + 0.2 - time.monotonic(), 0))
        stopped.process.send_signal(signal.SIGCONT)
        assert stopped.client.read("db/roles/r").status in (307, 500)
        assert active(stopped, other) is other and stopped.stop() == 0
        assert pg.works(creds["data"]["username"], creds["data"]["password"])


@pytest.mark.slow
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
def test_a_lease_does_not_end_while_its_renewal_is_being_stored(etcd, join, tmp_path):
    """The node's time of day moves only when the test moves it."""
    clock, now = tmp_path / "clock", int(time.time())
    clock.write_bytes(struct.pack("q", now))
    env = dict(LD_PRELOAD=program("rkt-clock.so"), STOPPED_CLOCK_FILE=str(clock),
               ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    with Postgres() as pg, concurrent.futures.ThreadPoolExecutor() as pool, Relay(etcd.port) as relay:
        node = join(relay.url, env=env)
        node.mount("db", "database")
        c = node.client
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                       connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/roles/r", db_name="c", default_ttl="2s", max_ttl="2h", creation_statements='CREATE ROLE "{{name}}"'))
        # Leases that end at the same time are revoked in the order of their ids.
        creds, *later = sorted((c.read("db/creds/r").json for _ in range(3)), key=lambda lease: lease["lease_id"])
        before = last_batch(etcd)
        relay.responses.clear()
        renewal = pool.submit(call, node, "POST", "sys/leases/renew", {"lease_id": creds["lease_id"], "increment": "1h"})
        until(lambda: last_batch(etcd) != before)
        with clock.open("r+b") as file:  # It is mapped, and must not shrink.
            file.write(struct.pack("q", now + 3))
        # One is enough, because a renewal also holds up the rare lease whose id has the same hash.
        until(lambda: not all(pg.has(lease["data"]["username"]) for lease in later), pause=0.1)
        assert not renewal.done()
        relay.mend()
        assert renewal.result().status == 200 and pg.has(creds["data"]["username"])


@pytest.mark.slow
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
def test_a_deposed_node_does_not_finish_a_rotation(etcd, join):
    """It hears late that its new password was stored. By then the next node has set a newer one."""
    with Postgres() as pg, concurrent.futures.ThreadPoolExecutor() as pool, Relay(etcd.port) as relay:
        pg.sql("CREATE ROLE app LOGIN")
        other = join()
        other.mount("db", "database")
        c = other.client
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                       connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/static-roles/r", db_name="c", username="app", rotation_period="1h"))
        deposed = join(relay.url, block={"lock_timeout": "2s"})
        other.stop()
        other.start()
        anywhere([deposed], "POST", "kv/a", {"x": 1})
        before = last_batch(etcd)
        relay.responses.clear()
        late = pool.submit(call, deposed, "POST", "db/rotate-role/r")
        until(lambda: late.done() or last_batch(etcd) != before)
        c = active(other.unseal()).client
        for _ in range(2):
            c.must(c.write("db/rotate-role/r"))
        relay.mend()
        late.result()
        assert pg.works("app", c.read("db/static-creds/r").data["password"])


@pytest.mark.slow
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
def test_a_revocation_that_cannot_be_stored_is_repeated_slowly(etcd, join):
    with Postgres() as pg:
        node = join()
        node.mount("db", "database")
        c = node.client
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                       connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/roles/r", db_name="c", default_ttl="2s", creation_statements='CREATE ROLE "{{name}}"'))
        began = time.monotonic()
        user = c.read("db/creds/r").data["username"]
        etcd.api.Alarm(action="ACTIVATE", alarm="NOSPACE", memberID=etcd.api.Status().header.member_id)
        until(lambda: not pg.has(user), pause=0.1)
        time.sleep(1)
        assert node.log.count("lease could not be revoked") <= time.monotonic() - began + 1


class Clients:
    """Threads that write keys of their own, and use up secret ids that are good for one login."""

    def __init__(self, nodes):
        self.nodes, self.written, self.logins = nodes, [], []
        self.done = threading.Event()

    def write(self, name):
        for i in itertools.takewhile(lambda _: not self.done.is_set(), itertools.count()):
            if anywhere(self.nodes, "POST", f"kv/{name}-{i}", {"i": i}).status == 204:
                self.written.append(f"{name}-{i}")

    def log_in(self):
        while not self.done.is_set():
            body = {"role_id": "r", "secret_id": anywhere(self.nodes, "POST", "auth/approle/role/r/secret-id").data["secret_id"]}
            self.logins.append(sum(anywhere(self.nodes, "POST", "auth/approle/login", body).status == 200 for _ in range(2)))

    def go_on(self):
        more = len(self.written) + 30
        until(lambda: len(self.written) >= more)


@pytest.mark.slow
def test_nothing_acknowledged_is_lost_through_kills_and_handovers(etcd, join):
    nodes = [join() for _ in range(3)]
    c = nodes[0].client
    c.must(c.write("sys/auth/approle", type="approle"))
    c.must(c.write("auth/approle/role/r", role_id="r", secret_id_num_uses=1))
    clients = Clients(nodes)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        work = [pool.submit(clients.write, "a"), pool.submit(clients.write, "b"), pool.submit(clients.log_in)]
        try:
            for fault in ["kill", "lease", "etcd", "step-down"] * 2:
                clients.go_on()
                leader = active(*nodes)
                if fault == "kill":
                    leader.kill()
                    end_lease_of_lock(etcd)
                    leader.start().unseal()
                elif fault == "lease":
                    end_lease_of_lock(etcd)
                elif fault == "etcd":
                    etcd.kill()
                    etcd.start()
                else:
                    call(leader, "POST", "sys/step-down")
            clients.go_on()
        finally:
            clients.done.set()
        for future in work:
            future.result()
    assert set(clients.written) <= set(anywhere(nodes, "LIST", "kv").data["keys"])
    assert max(clients.logins) == 1


def test_a_full_etcd_refuses_writes_and_reads_go_on(join):
    with Server(args=["--quota-backend-bytes=3000000"]) as small:
        node = join(small.start().url)
        for i in range(200):
            answer = node.client.write(f"kv/{i}", v="x" * 100_000)
            if answer.status != 204:
                break
        assert answer.errors == ["no space left in the storage: nothing was written"]
        assert [node.client.read(f"kv/{k}").status for k in (i - 1, i)] == [200, 404]


def test_nodes_follow_an_etcd_that_was_restored_from_a_backup(etcd, join):
    first, second = join(), join()
    first.client.must(first.client.write("kv/a", x=1))
    etcd.stop()
    shutil.copytree(etcd.data_dir, etcd.dir / "backup")
    etcd.start()
    anywhere([first], "POST", "kv/a", {"x": 2})
    etcd.stop()
    shutil.rmtree(etcd.data_dir)
    (etcd.dir / "backup").rename(etcd.data_dir)
    etcd.start()
    until(lambda: anywhere([first, second], "GET", "kv/a").data == {"x": 1})
    anywhere([first, second], "POST", "kv/b", {"x": 3})
    leader = active(first, second)
    leader.stop()
    rest = active(second if leader is first else first).client
    assert (rest.read("kv/a").data, rest.read("kv/b").data) == ({"x": 1}, {"x": 3})


def test_a_standby_that_has_lost_its_key_but_not_its_lease_can_take_over(etcd, join):
    """That is the state of a backup that was taken while the standby was joining."""
    def nodes():
        return etcd.api.Range(key=b"/vault/state/node/", range_end=b"/vault/state/node0").kvs
    first, second = join(), join()
    until(lambda: len(nodes()) == 2)
    etcd.api.DeleteRange(key=max(nodes(), key=lambda kv: kv.create_revision).key)
    first.stop()
    assert active(second)


def test_an_etcd_that_has_lost_its_keys_does_not_empty_the_nodes(etcd, join):
    node = join()
    etcd.api.DeleteRange(key=b"/vault/", range_end=b"/vault0")
    until(lambda: "etcd has lost its keys below /vault/" in node.log)
    assert node.client.read("sys/init").json["initialized"] and node.client.read("kv/a").status == 500
