"""The quota of states and plans, and how far they may fill etcd."""
import concurrent.futures
import os

import pytest

from harness.server import Server
from harness.tfstate import Backend, login, set_up, state_text, submit
from harness.vault import b64
from harness.vault_nodes import stored_bytes
from harness.wait import until

NOISE_BYTES = 300_000


def state():
    return state_text(1, noise=b64(os.urandom(NOISE_BYTES)))


def usage(vault):
    return vault.client.must(vault.client.read("terraform/usage")).data


def warning(vault):
    return vault.client.read("sys/health", check_states="true").json.get("states_limit")


def apply_until_refused(vault, limit):
    """Returns the refusal, which has to come at a lock and after a warning of that limit."""
    t, warnings = Backend(vault, vault.root_token, "a"), []
    while (response := t.lock()).status == 200:
        warnings.append(warning(vault))
        assert [t.post(state()).status, t.unlock().status] == [200, 200]
    assert [warnings[0], warnings[-1], response.status] == [None, limit, 423]
    assert submit(vault, t.token, "a", "create").status == 507
    return response.errors[0]


def test_the_quota_stops_new_work_only_and_its_advice_helps(fresh):
    c = set_up(fresh).client
    assert usage(fresh) == {"used_bytes": 0, "quota_bytes": 0}
    assert [c.write("terraform/config", quota_bytes=n).status for n in (-1, 2_000_000)] == [400, 204]
    running = Backend(fresh, fresh.root_token, "running")
    assert [running.post(state_text(1)).status, running.lock().status] == [409, 200]
    _stale, still_open = (submit(fresh, fresh.root_token, name, "create").data["id"] for name in "ab")
    assert "stead vault write terraform/prune" in apply_until_refused(fresh, "quota")
    assert Backend(fresh, fresh.root_token, "b").lock("state-push").status == 423
    assert [running.post(state()).status, running.unlock().status] == [200, 200]
    gauges = {g["Name"].rpartition("terraform.")[2]: g["Value"] for g in c.read("sys/metrics").json["Gauges"]}
    assert usage(fresh).items() <= gauges.items()
    assert [c.write("terraform/prune", **body).status for body in ({}, {"keep_versions": 0}, {"keep_versions": 1})] == [400, 400, 204]
    assert [plan["id"] for plan in c.read("terraform/plans").data["plans"]] == [still_open]
    assert ["refused" in v for v in c.read("terraform/versions/running").data["versions"]] == [True, False]
    assert usage(fresh)["used_bytes"] == pytest.approx(2 * NOISE_BYTES, rel=0.1) and not warning(fresh)
    Backend(fresh, fresh.root_token, "a").apply(state())


def test_the_count_follows_concurrent_writes_a_restart_and_deletes(fresh):
    def write(name):
        t, text = Backend(fresh, fresh.root_token, name), state()
        t.apply(text)
        t.apply(text)
    set_up(fresh)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(write, "abcdefgh"))
    fresh.kill()
    c = fresh.start().unseal().client
    assert usage(fresh)["used_bytes"] == pytest.approx(8 * NOISE_BYTES, rel=0.06)
    for name in "abcdefgh":
        c.must(c.write(f"terraform/restore/{name}", version=1))
        c.must(c.delete(f"terraform/state/{name}"))
        for version in 1, 2:
            assert usage(fresh)["used_bytes"] > NOISE_BYTES
            c.must(c.call("DELETE", f"terraform/versions/{name}", query={"version": version}))
    assert usage(fresh)["used_bytes"] == 0


def test_a_restored_backup_has_its_own_count(fresh):
    c, t = set_up(fresh).client, Backend(fresh, fresh.root_token, "a")
    for _ in range(3):
        t.apply(state())
    before, backup = usage(fresh), c.must(c.read("sys/storage/raft/snapshot")).body
    c.must(c.write("terraform/prune", keep_versions=1))
    assert usage(fresh) != before
    c.must(c.raw("POST", "/v1/sys/storage/raft/snapshot", backup))
    assert usage(fresh) == before


def test_pruning_spares_a_running_apply_and_needs_an_operator(fresh):
    c, ann = set_up(fresh).client, login(fresh, "ann", "developer")
    for serial in 1, 2:
        Backend(fresh, ann, "shop/a").apply(state_text(serial))
    c.must(c.write("terraform/rules/shop"))
    plan = submit(fresh, ann, "shop/a", "create").data["id"]
    t = Backend(fresh, ann, "shop/a", plan)
    assert t.lock().status == 200
    assert [c.write("terraform/prune", by=by, keep_versions=1).status for by in (ann, login(fresh, "olga", "operator"))] == [403, 204]
    assert [t.get().body, t.post(state_text(3)).status, t.unlock().status] == [state_text(2), 200, 200]
    assert c.read(f"terraform/plan/{plan}").data["status"] == "used"


@pytest.mark.slow
def test_many_changes_are_summed_long_before_the_minute_ends(new_vault):
    vault = new_vault(settings="raw_storage_endpoint = true").start()
    vault.init_and_unseal()
    c, t = set_up(vault).client, Backend(vault, vault.root_token, "a")
    for serial in range(70):
        t.apply(state_text(serial))
    before, raw = usage(vault), "sys/raw/logical/" + c.read("sys/mounts").data["terraform/"]["uuid"]
    until(lambda: c.read(f"{raw}/config/usage").status == 200, patience=20)
    assert usage(vault) == before


@pytest.mark.slow
def test_the_default_quota_holds_after_a_failover_and_leaves_room_for_uncounted_data(join):
    with Server(args=["--quota-backend-bytes=40000000"]) as etcd:
        first = set_up(join(etcd.start().url))
        second = join(etcd.url, settings="raw_storage_endpoint = true")
        assert "their quota is 4.8 MiB" in apply_until_refused(first, "quota")
        before, c, t = usage(first), second.client, Backend(second, first.root_token, "a")
        first.stop()
        until(lambda: c.read("sys/health").status == 200)
        assert usage(second) == before and t.lock().status == 423
        raw = "sys/raw/logical/" + c.read("sys/mounts").data["terraform/"]["uuid"]
        changes = c.list(f"{raw}/usage").json.get("data", {"keys": []})["keys"]
        for key in *(f"usage/{name}" for name in changes), "config/usage":  # Release 0.3 has none of these.
            c.must(c.delete(f"{raw}/{key}"))
        t.apply(state())
        assert usage(second)["quota_bytes"] == 2 * before["used_bytes"]


@pytest.mark.slow
@pytest.mark.parametrize("max_versions", [2, 100])
def test_an_endless_apply_leaves_room_in_etcd(join, max_versions):
    quota = 56 << 20
    with Server(args=[f"--quota-backend-bytes={quota}"]) as etcd:
        vault = set_up(join(etcd.start().url))
        c, endless = vault.client, Backend(vault, vault.root_token, "endless")
        c.must(c.write("terraform/config", quota_bytes=quota, max_versions=max_versions))
        assert endless.lock().status == 200
        assert "compact etcd" in apply_until_refused(vault, "etcd")
        while (response := endless.post(state())).status == 200:
            pass
        assert response.status == 507 and "compact etcd" in response.errors[0]
        assert endless.unlock().status == 200 and login(vault, "ann", "developer")
        c.must(c.write("kv/a", x=1))
        assert etcd.api.Status().dbSizeInUse < 0.875 * quota  # vault's reserve begins there.
        c.must(c.write("terraform/prune", keep_versions=1))
        until(lambda: stored_bytes(etcd) < quota / 5)
        etcd.api.Compact(revision=etcd.api.Status().header.revision, physical=True)
        until(lambda: etcd.api.Status().dbSizeInUse < quota / 2)  # The figure moves when etcd commits its backend.
        endless.apply(state())
