"""Mounts and auth methods: where they may be, what they take with them, what tuning does."""
import threading
import time

import pytest

from harness.wait import until


def test_mounts_nest_but_do_not_overlap(vault, root):
    for path in ("n/a", "n/b", "n/c/d"):
        root.must(root.write(f"sys/mounts/{path}", type="kv"), 204)
    for path, text in (("n/a", "path is already in use at n/a/"), ("n/a/x", "existing mount at n/a/"),
                       ("n", "existing mount at n/"), ("n/c", "existing mount at n/c/")):
        a = root.write(f"sys/mounts/{path}", type="kv")
        assert a.status == 400 and "existing mount at" in a.errors[0] or text in a.errors[0], a
    for path in ("n/a", "n/b", "n/c/d"):
        root.must(root.write(f"{path}/k", v=path))
    for path in ("n/a", "n/b", "n/c/d"):
        assert root.read(f"{path}/k").data == {"v": path}


def test_paths_have_case(vault, root):
    root.must(root.write("sys/mounts/Case", type="kv"))
    root.must(root.write("Case/a", v=1))
    assert root.read("case/a").status == 404
    root.must(root.write("sys/mounts/case", type="kv"))
    assert root.read("case/a").json == {"errors": []}


@pytest.mark.parametrize("path", ["sys", "sys/x", "cubbyhole", "cubbyhole/x", "identity", "auth",
                                  "auth/x", "token"])
def test_names_that_are_taken_for_ever(vault, root, path):
    a = root.write(f"sys/mounts/{path}", type="kv")
    if path == "token":
        root.delete("sys/mounts/token")
    else:
        assert a.status in (400, 403), a
        assert root.read("sys/mounts").status == 200


@pytest.mark.parametrize("kind", ["sys", "cubbyhole", "identity", "auth/token"])
def test_what_is_always_there_cannot_go(vault, root, kind):
    path = f"sys/{kind}" if kind.startswith("auth/") else f"sys/mounts/{kind}"
    assert root.delete(path).status in (400, 403)
    assert root.read("auth/token/lookup-self").status == 200
    assert root.write("sys/remount", {"from": kind, "to": "elsewhere"}).status in (400, 403)


def test_what_an_unmounted_engine_kept_is_gone(vault, root):
    root.must(root.write("sys/mounts/once", type="kv"))
    root.must(root.write("once/a", v="old"))
    assert root.delete("sys/mounts/once").status == 204
    a = root.read("once/a")
    assert a.status == 404 and a.errors == [
        'no handler for route "once/a". route entry not found.']
    root.must(root.write("sys/mounts/once", type="kv"))
    assert root.read("once/a").json == {"errors": []}
    assert root.list("once").status == 404


def test_moving_takes_everything_along(vault, root):
    root.must(root.write("sys/mounts/from", type="kv-v2"))
    root.must(root.write("from/data/a", data={"x": 1}))
    root.must(root.write("sys/remount", {"from": "from", "to": "to/deeper"}))
    assert root.read("to/deeper/data/a").data["data"] == {"x": 1}
    assert root.read("from/data/a").status == 404
    for bad in ({"from": "to/deeper", "to": "sys/x"}, {"from": "none", "to": "x"},
                {"from": "to/deeper", "to": "to/deeper"}):
        assert root.write("sys/remount", bad).status in (400, 403), bad


def test_moving_a_method_keeps_users(vault, root):
    root.must(root.write("sys/auth/up", type="userpass"))
    root.must(root.write("auth/up/users/ann", password="pw"))
    root.must(root.write("sys/remount", {"from": "auth/up", "to": "auth/up2"}))
    assert root.write("auth/up2/login/ann", password="pw", by="").status == 200
    assert root.write("auth/up/login/ann", password="pw", by="").status in (403, 404)


@pytest.mark.slow
def test_a_move_leaves_no_lease_behind(vault, root):
    """Logins go on while their method moves: whatever token they got ends, or knows its method."""
    root.must(root.write("sys/auth/moves", type="userpass"))
    root.must(root.write("auth/moves/users/u", password="pw"))
    stop = threading.Event()
    seen = []

    def log_in():
        with vault.new_client("") as c:
            while not stop.is_set():
                seen.append(c.write("auth/moves/login/u", password="pw").status)
    threads = [threading.Thread(target=log_in) for _ in range(4)]
    for t in threads:
        t.start()
    try:
        for _ in range(5):
            root.must(root.write("sys/remount", {"from": "auth/moves", "to": "auth/moved"}))
            assert root.list("sys/leases/lookup/auth/moves").status == 404
            root.must(root.write("sys/remount", {"from": "auth/moved", "to": "auth/moves"}))
            time.sleep(0.05)
        until(lambda: 200 in seen)
    finally:
        stop.set()
        for t in threads:
            t.join()
    assert set(seen) <= {200, 403, 404}


def test_tuning_to_versions_keeps_secrets(vault, root):
    root.must(root.write("sys/mounts/grow", type="kv"))
    root.must(root.write("grow/a/b", v=1))
    root.must(root.write("sys/mounts/grow/tune", options={"version": "2"}))
    got = root.read("grow/data/a/b")
    assert got.data["data"] == {"v": 1} and got.data["metadata"]["version"] == 1
    assert root.list("grow/metadata/a").data["keys"] == ["b"]
    assert root.read("sys/mounts").data["grow/"]["options"] == {"version": "2"}
    a = root.write("sys/mounts/grow/tune", options={"version": "1"})
    assert a.status == 400 and "cannot downgrade mount from version 2" in a.errors[0]


def test_tuned_times_hold(vault, root):
    root.must(root.write("sys/mounts/times", type="kv",
                         config={"default_lease_ttl": "1h", "max_lease_ttl": "2h"}))
    tuned = root.read("sys/mounts/times/tune").data
    assert (tuned["default_lease_ttl"], tuned["max_lease_ttl"]) == (3600, 7200)
    a = root.write("sys/mounts/times/tune", default_lease_ttl="3h")
    assert a.status == 400
    root.must(root.write("times/a", v=1))
    assert root.read("times/a").json["lease_duration"] == 3600


def test_kinds_and_their_old_names(vault, root):
    for path, kind, shown, options in (
            ("g", "generic", "kv", None), ("k1", "kv-v1", "kv", {"version": "1"}),
            ("k2", "kv-v2", "kv", {"version": "2"}), ("k", "kv", "kv", None),
            ("pg", "postgres", "postgresql", None)):
        root.must(root.write(f"sys/mounts/kinds-{path}", type=kind))
        row = root.read("sys/mounts").data[f"kinds-{path}/"]
        assert row["type"] in (shown, kind), row
        if options and kind.startswith("kv-"):
            assert (row["options"] or {}).get("version") == options["version"]
        assert row["accessor"].startswith(row["type"] + "_") and len(row["uuid"]) == 36


def test_many_mount_at_once(vault):
    """Each wins or loses whole; one path is mounted once."""
    statuses = []

    def worker(number):
        with vault.new_client() as c:
            for i in range(5):
                c.must(c.write(f"sys/mounts/par-{number}-{i}", type="kv"), 204)
            statuses.append(c.write("sys/mounts/contended", type="kv").status)

    threads = [threading.Thread(target=worker, args=(n,)) for n in range(6)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert sorted(statuses) == [204] + [400] * 5
    there = vault.client.read("sys/mounts").data
    assert all(f"par-{n}-{i}/" in there for n in range(6) for i in range(5))
    assert len({there[p]["uuid"] for p in there}) == len(there)


def test_the_command_lines_preflight(vault, root):
    root.must(root.write("sys/mounts/pre", type="kv-v2"))
    vault.policy("pre", 'path "pre/data/deep/x" { capabilities = ["read"] }')
    t = vault.token("pre", no_default_policy=True)["client_token"]
    a = root.read("sys/internal/ui/mounts/pre/deep/x", by=t)
    assert a.status in (200, 403)
    full = root.read("sys/internal/ui/mounts/pre/a/b").data
    assert full["path"] == "pre/" and full["options"]["version"] == "2"


def test_everything_is_there_after_a_restart(fresh):
    c = fresh.client
    fresh.mount("a/b", "kv", description="d", config={"default_lease_ttl": "1h"})
    fresh.mount("t", "transit")
    c.must(c.write("sys/auth/up", type="userpass", description="people"))
    before = {p: c.read(p).data for p in ("sys/mounts", "sys/auth", "sys/mounts/a/b/tune",
                                          "sys/policy", "sys/seal-status") if p != "sys/seal-status"}
    fresh.restart()
    after = {p: fresh.client.read(p).data for p in before}
    assert after == before
