"""The engine terraform-state as an http backend. tests/peers/test_peer_plan.py has the real OpenTofu."""
import concurrent.futures
import json
import os

import pytest

from harness.tfstate import PLAN, Backend, login, set_up, state_text
from harness.vault import b64
from harness.vault_raft import by_role

PIECE = 256 << 10


@pytest.fixture(scope="module")
def tokens(vault):
    set_up(vault)
    return {"ann": login(vault, "ann", "developer"), "bob": login(vault, "bob", "developer"), "olga": login(vault, "olga", "operator")}


@pytest.fixture
def state(name):
    return f"shop/{name}"


@pytest.fixture
def tofu(vault, tokens, state):
    """A function that begins one command of that person."""
    return lambda person="ann": Backend(vault, tokens.get(person, person), state)


def versions(client, state):
    return client.must(client.read(f"terraform/versions/{state}")).data["versions"]


def large_state(serial, size):
    return state_text(serial, filler=os.urandom(size // 2).hex())


def test_a_state_comes_back_byte_for_byte_and_requests_may_be_repeated(tofu, root, state):
    t, text = tofu(), b'{ "serial": 1,\n "lineage": "one", "deep": ' + b"[" * 500 + b"]" * 500 + b"}\n"
    assert t.get().status == 404
    assert [r.status for r in (t.lock(), t.lock(), t.post(text), t.post(text), t.unlock(), t.unlock())] == [200] * 6
    assert t.get().body == text
    assert [(v["version"], v["serial"], v["written_by"]["name"]) for v in versions(root, state)] == [(1, 1, "token-ann")]
    assert state[5:] in root.list("terraform/state/shop").data["keys"] and root.list("terraform/state").data["keys"] == ["shop/"]


@pytest.mark.parametrize("size", [PIECE - 1, PIECE, PIECE + 1, 3 * PIECE])
def test_states_around_the_size_of_a_piece(tofu, size):
    text = state_text(1, filler=os.urandom(size).hex()[:size - len(state_text(1, filler=""))])
    tofu().apply(text)
    assert len(text) == size and tofu().get().body == text


def test_basic_authentication_and_lock_are_only_for_the_backend(vault, tokens, root):
    vault.mount("kv", "kv")
    root.must(root.write("kv/state/a", x=1))
    basic = {"Authorization": "Basic " + b64("x:" + vault.root_token)}
    for path in "kv/state/a", "terraform/versions/a", "terraform/plan/a/state/b", "missing/state/a", "sys/mounts":
        assert root.read(path, by="", headers=basic).status == 403
    for path in "kv/lock/a", "terraform/state/a", "terraform/rules/a/lock/b":
        assert root.call("LOCK", path, {"ID": "x"}).status == 405
    assert root.read("kv/state/a").data == {"x": 1}
    for bad in "Basic", "Basic !", "Basic " + b64("no colon"), "Basic " + b64("x:"), "Basic " + b64("x:wrong"):
        assert root.read("terraform/state/a", by="", headers={"Authorization": bad}).status == 403


def test_a_team_reaches_only_its_own_states(vault, tokens):
    t = Backend(vault, tokens["ann"], "bank/db")
    assert [r.status for r in (t.get(), t.lock(), t.post(state_text(1)), t.unlock())] == [403] * 4
    assert Backend(vault, tokens["ann"], "shop/./db").get().status == 400


def test_a_refused_lock_names_the_real_holder(tofu, root, state):
    first = tofu("ann")
    first.lock()
    refused = tofu("bob").lock()
    assert (refused.status, refused.json["ID"], refused.json["Who"]) == (423, first.id, "claimed@host")
    assert "token-ann (entity " in refused.json["Info"] and f"force-unlock {first.id}" in refused.json["Info"]
    lock = root.read(f"terraform/lock/{state}").data
    assert (lock["locked"], lock["held_by"]["name"], lock["client_who"]) == (True, "token-ann", "claimed@host")


def test_knowing_the_id_of_a_lock_is_not_holding_it(tofu):
    holder, other = tofu("ann"), tofu("bob")
    holder.lock()
    other.id = holder.id
    assert [r.status for r in (other.lock(), other.post(state_text(1)), other.unlock())] == [423, 409, 403]


def test_force_unlock_is_a_right_of_its_own(tofu, root, state):
    holder = tofu("ann")
    holder.lock()
    assert tofu("bob").force_unlock(holder.id).status == 403
    assert tofu("bob").send("UNLOCK", "lock").status == 403
    assert tofu("olga").force_unlock("another").status == 409
    assert tofu("olga").send("UNLOCK", "lock", "?ID=another").status == 409
    assert tofu("olga").force_unlock(holder.id).data == {"released": True, "forced": True}
    releases = (lambda: tofu("ann").force_unlock(holder.id), lambda: tofu("olga").send("UNLOCK", "lock"),
                lambda: tofu("ann").send("UNLOCK", "lock"), lambda: tofu("ann").send("UNLOCK", "lock", f"?ID={holder.id}"),
                lambda: root.write(f"terraform/force-unlock/{state}", id=holder.id))
    for release in releases:
        assert holder.lock().status == 200 and release().data["released"]


@pytest.mark.parametrize("lock, on_state, lacks", [
    ('"update", "delete"', '"read"', '"update" on terraform/state/'),
    ('"update"', '"read", "update"', '"delete" on terraform/lock/')])
def test_a_token_that_could_not_finish_is_refused_at_the_lock(vault, tofu, name, lock, on_state, lacks):
    vault.policy(name, f'path "terraform/lock/*" {{ capabilities = [{lock}] }}\npath "terraform/state/*" {{ capabilities = [{on_state}] }}')
    t = tofu(login(vault, "rita", name))
    refused = t.lock()
    assert refused.status == 423 and "ID" not in refused.json and lacks in refused.json["Info"]
    assert t.lock(PLAN).status == (200 if "delete" in lock else 423)


def test_a_token_with_few_uses_is_refused_at_the_lock(vault, tofu):
    assert "too few uses left" in tofu(vault.token("developer", num_uses=2)["client_token"]).lock().json["Info"]
    tofu(vault.token("developer", num_uses=100)["client_token"]).apply(state_text(1))


def test_a_sealed_vault_lets_the_client_try_again_whatever_the_state_holds(fresh):
    t = Backend(fresh, fresh.root_token, "a")
    fresh.seal()
    assert t.post(state_text(1, values=[0] * 1_000_001)).status == 503


def test_of_many_who_lock_at_once_one_wins(tofu):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(lambda t: t.lock().status, [tofu() for _ in range(8)])) == [200] + [423] * 7


def test_refused_writes_are_kept_aside_and_can_be_restored(tofu, root, state):
    tofu().apply(state_text(5))
    t, planner = tofu(), tofu()
    texts = [state_text(4), state_text(6, "two"), state_text(7), large_state(8, 2 * PIECE), state_text(9)]
    t.lock()
    responses = [t.post(texts[0]), t.post(texts[1]), t.send("POST", "state", "", texts[2])]
    tofu("olga").force_unlock(t.id)
    responses += [t.post(texts[3])]
    planner.lock(PLAN)
    responses += [planner.post(texts[4]), planner.post(texts[4])]
    assert [r.status for r in responses] == [409] * 6 and "kept aside as version 6" in responses[-1].errors[0]
    assert [v.get("refused") for v in versions(root, state)] == [
        None, "it has an older serial", "it has another lineage", "it came without the ID of a lock",
        "the writer does not hold the lock", "the lock was taken for a plan"]
    assert [t.get(f"?version={n}").body for n in range(2, 7)] == texts and t.get().body == state_text(5)
    assert root.write(f"terraform/restore/{state}", version=5).errors == ["the state is locked"]
    planner.unlock()
    assert root.write(f"terraform/restore/{state}", version=5).data == {"version": 7}
    assert t.get().body == texts[3] and t.get("?version=5").status == 400


def test_refused_writes_have_a_limit_that_blocks_no_good_write(tofu, root, state):
    t = tofu()
    assert ["NOT kept" in t.post(state_text(n)).errors[0] for n in range(17)] == [False] * 16 + [True]
    t.apply(state_text(1))
    root.must(root.delete(f"terraform/versions/{state}", version=1))
    assert "kept aside" in t.post(state_text(20)).errors[0]


def test_what_is_no_state_is_not_stored(tofu, root, state):
    t = tofu()
    t.lock()
    assert t.post(state_text(1), md5=b64(b"0" * 16)).errors == ["the body does not match its Content-MD5"]
    assert [t.post(body).status for body in (b"", b"{}", state_text(1)[:-1])] == [400] * 3
    assert [t.send("LOCK", "lock", "", body).status for body in (b"", b"[", b'{"ID":"\\u001b"}', b" " * 20000)] == [400] * 4
    assert versions(root, state) == []


def test_a_deleted_state_keeps_its_history(tofu, root, state):
    tofu().apply(state_text(1))
    assert root.delete(f"terraform/versions/{state}", version=1).status == 409
    assert tofu("ann").send("DELETE", "state").status == 403
    assert tofu("olga").send("DELETE", "state", "?version=1").status == 400
    assert tofu("olga").send("DELETE", "state").status == 200 and tofu().get().status == 404
    root.must(root.write(f"terraform/restore/{state}", version=1))
    root.must(root.delete(f"terraform/versions/{state}", version=1))
    assert tofu().get().body == state_text(1)


def test_history_is_limited_and_leaves_no_pieces_behind(new_vault):
    server = set_up(new_vault(settings="raw_storage_endpoint = true").start().init_and_unseal())
    c = server.client
    storage = "sys/raw/logical/" + c.read("sys/mounts").data["terraform/"]["uuid"]
    t = Backend(server, server.root_token, "a")
    t.post(state_text(0))
    c.must(c.write("terraform/config", max_versions=3))
    for serial in range(1, 6):
        t.apply(state_text(serial))
    assert [v["serial"] for v in versions(c, "a")] == [0, 3, 4, 5]
    c.must(c.write("terraform/config", max_history_bytes=PIECE))
    text = large_state(6, 3 * PIECE)
    t.apply(text)
    t.apply(text)
    assert [v["serial"] for v in versions(c, "a")] == [0, 6]
    assert len(c.list(f"{storage}/blob").data["keys"]) == 2 and c.list(f"{storage}/upload").status == 404
    assert c.write("terraform/config", max_versions=0).status == 400


def test_a_usual_state_takes_a_fraction_of_its_size_in_the_storage(fresh):
    resources = [{"mode": "managed", "type": "aws_instance", "name": f"web_{n}", "provider": 'provider["hashicorp/aws"]',
                  "instances": [{"schema_version": 1, "attributes": {"id": f"i-{n * 7919:017x}", "instance_type": "t3.micro"}}]} for n in range(10000)]
    t, text, store = Backend(set_up(fresh), fresh.root_token, "a"), state_text(1, resources=resources), fresh.storage / "store.db"
    before = store.stat().st_size
    t.apply(text)
    assert t.get().body == text and store.stat().st_size - before < len(text) / 4


def test_a_lock_outlives_the_server_and_nothing_is_in_clear(fresh):
    log = fresh.dir / "audit"
    set_up(fresh).client.must(fresh.client.write("sys/audit/file", type="file", options={"file_path": str(log)}))
    token = login(fresh, "ann", "developer")
    t, text = Backend(fresh, token, "shop/db"), state_text(1, marker_key="marker_value", number=918273645546)
    t.lock()
    assert "vault_terraform_locks 1\n" in fresh.client.read("sys/metrics", format="prometheus").text
    fresh.kill()
    fresh.start()
    assert [t.get().status, t.lock().status, t.post(text).status] == [503] * 3
    fresh.unseal()
    assert t.post(text).status == 200 and t.get().body == text and t.unlock().status == 200
    entries = [e for e in map(json.loads, log.read_text().splitlines()) if e["type"] == "response" and "shop" in e["request"]["path"]]
    assert [(e["request"]["operation"], e["request"]["path"].split("/")[1], e["auth"]["display_name"]) for e in entries] == [
        ("update", "lock", "token-ann"), ("update", "state", "token-ann"), ("read", "state", "token-ann"), ("delete", "lock", "token-ann")]
    written = log.read_bytes() + fresh.log.encode() + (fresh.storage / "store.db").read_bytes()
    assert not [secret for secret in ("marker_", "918273645546", token, b64("anyone:" + token)) if secret.encode() in written]


@pytest.mark.slow
def test_a_state_of_20_mb_in_a_file(tofu):
    text = state_text(1, resources=[{"a": i % 10} for i in range(2_000_000)])
    tofu().apply(text)
    assert len(text) > 20e6 and tofu().get().body == text


@pytest.mark.slow
def test_a_state_of_20_mb_in_etcd_reaches_the_next_node(join):
    first, second = set_up(join()), join()
    text = large_state(1, 20 << 20)
    Backend(first, first.root_token, "a").apply(text)
    first.stop()
    assert Backend(by_role(second)[0], first.root_token, "a").get().body == text


@pytest.mark.slow
def test_a_standby_forwards_and_a_lock_survives_a_failover_with_raft(raft):
    leader, *standbys = raft.voters()
    set_up(leader)
    t, text = Backend(standbys[0], login(leader, "ann", "developer"), "shop/db"), large_state(1, 20 << 20)
    assert t.lock().status == 200 and t.post(text).status == 200
    leader.kill()
    t.server = by_role(*standbys)[1]
    assert t.get().body == text and Backend(t.server, t.token, t.name).lock().status == 423
    assert t.post(state_text(2)).status == 200 and t.unlock().status == 200
