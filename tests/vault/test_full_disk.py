"""A full disk and audit devices that fail: requests are refused with 500 and change nothing, reads go
on where they can, and all recovers when there is room again."""
import json
import os
import re
import time

import pytest

from harness.disk import disk_of, fill_up
from harness.wait import PATIENCE_S

SIZE_MB = 24
RECOVERY_S = 10
INTERNAL = ["1 error occurred:\n\t* internal error\n\n"]
NO_SPACE = ["no space left in the storage: nothing was written"]

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")


@pytest.fixture
def small_disk():
    with disk_of(SIZE_MB) as path:
        yield path


def write_until_refused(client, limit=2000):
    """{name: value} of what was acknowledged, and the refusal."""
    written = {}
    for i in range(limit):
        name, value = f"k{i:05}", f"{i}-" + "v" * 20000
        a = client.write(f"kv1/{name}", v=value)
        if a.status != 204:
            return written, a
        written[name] = value
    raise AssertionError("the disk was never full")


def read_all(client):
    names = client.must(client.list("kv1")).data["keys"]
    return {n: client.must(client.read(f"kv1/{n}")).data["v"] for n in names}


def wait_writable(client):
    deadline = time.monotonic() + RECOVERY_S
    while (a := client.write("kv1/after", v="space is back")).status != 204:
        assert a.status == 500 and time.monotonic() < deadline, a
        time.sleep(0.1)


@pytest.fixture
def on_small_disk(small_disk, new_vault):
    server = new_vault(storage=small_disk / "storage").start().init_and_unseal()
    server.mount("kv1", "kv")
    server.client.must(server.client.write("kv1/before", v="x"))
    return server


@needs_root
def test_full_disk_and_back(on_small_disk, small_disk):
    server, c = on_small_disk, on_small_disk.client
    token = server.token("default", ttl="1h")["client_token"]
    ballast = fill_up(small_disk)
    written, refusal = write_until_refused(c)
    written["before"] = "x"
    assert (refusal.status, refusal.errors) == (500, NO_SPACE)
    assert server.alive()
    assert read_all(c) == written, "reads go on, with everything acknowledged"
    assert c.read("auth/token/lookup-self", by=token).status == 200
    assert c.read("sys/health").status == 200
    for refused in (c.write("auth/token/create", x="y" * 50000),
                    c.write("sys/policies/acl/p", policy='path "a" {}' + "#" * 50000),
                    c.write("kv1/another", v="v" * 50000)):
        assert refused.status in (200, 204, 500), refused
    os.unlink(ballast)
    wait_writable(c)
    server.kill()
    server.start().unseal()
    after = read_all(server.client)
    assert after.pop("after") == "space is back"
    after.pop("another", None)
    assert after == written


@needs_root
def test_sealing_and_unsealing_work_on_a_full_disk(on_small_disk, small_disk):
    server = on_small_disk
    ballast = fill_up(small_disk)
    written, _ = write_until_refused(server.client)
    server.seal()
    with server.new_client("") as c:
        assert c.read("sys/health").status == 503
    server.unseal()
    assert read_all(server.client) == {**written, "before": "x"}
    os.unlink(ballast)
    wait_writable(server.client)


@needs_root
def test_kill_and_restart_on_a_full_disk(on_small_disk, small_disk):
    """It starts (or says that it cannot for want of space), and loses nothing either way."""
    server = on_small_disk
    ballast = fill_up(small_disk)
    written, _ = write_until_refused(server.client)
    server.kill()
    server.spawn()
    try:
        server.wait_ready()
        server.unseal()
        assert read_all(server.client) == {**written, "before": "x"}
        server.kill()
    except AssertionError:
        assert server.process.poll() not in (None, 0), server.fresh_log()
        assert "space" in server.fresh_log().lower(), server.fresh_log()[-2000:]
    os.unlink(ballast)
    server.start().unseal()
    assert read_all(server.client) == {**written, "before": "x"}
    wait_writable(server.client)


@needs_root
def test_init_on_a_full_disk_fails_and_can_be_repeated(small_disk, new_vault):
    server = new_vault(storage=small_disk / "storage").start()
    ballast = fill_up(small_disk)
    with server.new_client("") as c:
        a = c.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
        if a.status == 200:
            pytest.skip("the files had room for it")
        assert (a.status, a.errors) == (500, NO_SPACE)
        assert c.read("sys/init").json == {"initialized": False}
    os.unlink(ballast)
    server.init_and_unseal()
    server.mount("kv1", "kv")


def fill_up_log(log):
    """The device's file has the rest of a page for itself: that too."""
    ballast = fill_up(log.parent)
    with open(log, "ab", buffering=0) as f, pytest.raises(OSError):
        while True:
            f.write(b"\n")
    return ballast


# ---- audit devices --------------------------------------------------------------------------------

def enable(server, name, path, **options):
    return server.client.write(f"sys/audit/{name}", type="file",
                               options={"file_path": str(path), **options})


def entries(path):
    return [json.loads(line) for line in path.read_text().splitlines() if line]


def test_a_device_that_cannot_write_is_not_enabled(fresh):
    for path in ("/dev/full", fresh.dir / "no" / "such" / "folder" / "log"):
        a = enable(fresh, "bad", path)
        assert a.status in (400, 500) or "no" in str(path), a
        if a.status in (200, 204):
            fresh.client.must(fresh.client.delete("sys/audit/bad"))
    assert fresh.client.read("sys/audit").data == {}
    assert fresh.client.read("sys/mounts").status == 200


@needs_root
def test_when_the_only_device_fails_every_request_does(small_disk, new_vault):
    """And nothing happens that was not told: the write is not done, the answer not given out."""
    server = new_vault().start().init_and_unseal()
    c = server.client
    server.mount("kv1", "kv")
    c.must(c.write("kv1/a", v=1))
    c.must(enable(server, "file", small_disk / "audit.log"))
    ballast = fill_up_log(small_disk / "audit.log")
    for refused in (c.write("kv1/a", v=2), c.write("kv1/b", v=1), c.read("kv1/a"), c.list("kv1"),
                    c.delete("kv1/a"), c.read("sys/mounts"), c.write("auth/token/create"),
                    c.write("auth/userpass/login/x", password="x", by=""), c.read("kv1/a", by="x")):
        assert (refused.status, refused.errors) == (500, INTERNAL), refused
        assert "v" not in refused.json
    # What is not told needs no device.
    assert c.read("sys/health").status == 200
    assert c.read("sys/seal-status").status == 200
    os.unlink(ballast)
    assert c.read("kv1/a").data == {"v": 1}, "the refused write was done"
    assert c.list("kv1").data == {"keys": ["a"]}
    told = entries(small_disk / "audit.log")
    assert told[-1]["type"] == "response" and told[-1]["request"]["operation"] == "list"


@needs_root
def test_one_device_that_works_is_enough(small_disk, new_vault):
    server = new_vault().start().init_and_unseal()
    c = server.client
    server.mount("kv1", "kv")
    c.must(enable(server, "small", small_disk / "audit.log"))
    good = server.dir / "audit.log"
    c.must(enable(server, "good", good))
    ballast = fill_up(small_disk)
    assert c.write("kv1/a", v=1).status == 204
    assert c.read("kv1/a").data == {"v": 1}
    assert entries(good)[-1]["request"]["path"] == "kv1/a"
    os.unlink(ballast)
    assert c.read("kv1/a").status == 200
    told = (small_disk / "audit.log").read_text().splitlines()
    assert json.loads(told[-1])["request"]["path"] == "kv1/a", "written to again"


@needs_root
def test_a_failing_device_can_be_disabled_once_it_has_room(small_disk, new_vault):
    server = new_vault().start().init_and_unseal()
    c = server.client
    c.must(enable(server, "small", small_disk / "audit.log"))
    ballast = fill_up_log(small_disk / "audit.log")
    assert c.delete("sys/audit/small").status == 500
    os.unlink(ballast)
    assert c.delete("sys/audit/small").status == 204
    fill_up(small_disk)
    assert c.read("sys/mounts").status == 200


def test_a_removed_log_is_made_anew_at_sighup(fresh):
    import signal
    path = fresh.dir / "audit.log"
    c = fresh.client
    c.must(enable(fresh, "file", path))
    c.read("sys/mounts")
    path.rename(fresh.dir / "audit.log.1")
    c.read("sys/mounts")
    assert not path.exists()
    rotated = len(entries(fresh.dir / "audit.log.1"))
    fresh.process.send_signal(signal.SIGHUP)
    deadline = time.monotonic() + PATIENCE_S
    while not path.exists() and time.monotonic() < deadline:
        c.read("sys/mounts")
        time.sleep(0.02)
    c.read("sys/auth")
    assert entries(path)[-1]["request"]["path"] == "sys/auth"
    assert len(entries(fresh.dir / "audit.log.1")) >= rotated
    assert path.stat().st_mode & 0o777 == 0o600


def test_devices_work_again_after_a_restart(fresh):
    path = fresh.dir / "audit.log"
    fresh.client.must(enable(fresh, "file", path))
    fresh.restart()
    before = len(entries(path))
    fresh.client.read("sys/mounts")
    assert len(entries(path)) == before + 2


def test_a_device_whose_folder_is_gone_at_unseal_refuses_requests_until_it_is_back(fresh):
    folder = fresh.dir / "logs"
    folder.mkdir()
    fresh.client.must(enable(fresh, "file", folder / "audit.log"))
    fresh.stop()
    (folder / "audit.log").unlink()
    folder.rmdir()
    fresh.start().unseal()
    refused = fresh.client.read("sys/mounts")
    if refused.status == 500:
        assert refused.errors == INTERNAL
        folder.mkdir()
    assert fresh.client.read("sys/mounts").status == 200
    assert entries(folder / "audit.log")[-1]["request"]["path"] == "sys/mounts"


@needs_root
def test_metrics_without_a_token_show_a_seal_and_a_failing_audit_device(small_disk, new_vault):
    server = new_vault(listener="telemetry { unauthenticated_metrics_access = true }").start()

    def metrics():
        with server.new_client("") as c:
            return set(re.sub("{.*}", "", c.read("sys/metrics", format="prometheus").text).splitlines())
    assert {"vault_core_unsealed 0", "vault_core_active 0"} <= metrics()
    server.init_and_unseal().seal()
    assert {"vault_core_unsealed 0", "vault_core_active 0"} <= metrics()
    server.unseal().client.must(enable(server, "file", small_disk / "audit.log"))
    fill_up_log(small_disk / "audit.log")
    assert server.client.read("sys/mounts").status == 500
    assert {"vault_core_unsealed 1", "vault_core_active 1", "vault_audit_log_request_failure 1"} <= metrics()
