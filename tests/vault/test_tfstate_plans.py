"""Rules, approvals and the single use of a plan, as the engine terraform-state enforces them."""
import concurrent.futures
import json
import lzma
import os
import pathlib
import shutil

import pytest

from harness.tfstate import PLAN, Backend, login, set_up, state_text, submit
from harness.vault import b64
from harness.wait import until


class Team:
    """One protected state, with the developer ann and the operator olga."""

    def __init__(self, vault, client, name):
        self.vault, self.client, self.name = vault, client, f"shop/{name}"
        self.ann, self.olga = login(vault, "ann", "developer"), login(vault, "olga", "operator")
        self.rules()

    def rules(self, **rules):
        self.client.must(self.client.write(f"terraform/rules/{self.name}", **rules))

    def plan(self, *actions, by=None, **kw):
        return self.client.must(submit(self.vault, by or self.ann, self.name, *actions, **kw)).data

    def approve(self, plan, by=None):
        return self.client.write(f"terraform/approve/{plan['id']}", hash=plan["hash"], by=by or self.olga)

    def status(self, plan):
        return self.client.read(f"terraform/plan/{plan['id']}").data["status"]

    def tofu(self, plan=None):
        return Backend(self.vault, self.ann, self.name, plan and plan["id"])


@pytest.fixture(scope="module")
def mounted(vault):
    return set_up(vault)


@pytest.fixture
def team(mounted, root, name):
    return Team(mounted, root, name)


def refusal(response):
    assert response.status == 423 and not response.json.get("ID"), response
    return response.json["Info"]


def test_a_held_plan_is_applied_once_after_its_approval(team, root):
    plan = team.plan("create", "delete")
    assert (plan["status"], plan["reasons"]) == ("held", ["t.r1 is deleted"])
    assert "vault_terraform_held_plans 0\n" not in root.read("sys/metrics", format="prometheus").text
    assert f"stead approve {plan['id']}" in refusal(team.tofu(plan).lock())
    assert team.approve({**plan, "hash": "0" * 64}).status == 400
    assert team.approve(plan).data["reviewed_by"]["name"] == "token-olga" and team.approve(plan).status == 200
    t = team.tofu(plan)
    assert [t.lock().status, t.lock().status, team.status(plan)] == [200, 200, "applying"]
    assert t.unlock().status == 200 and team.status(plan) == "used"
    assert "used for an apply already" in refusal(t.lock()) and team.approve(plan).status == 409


def test_of_many_applies_at_once_one_gets_the_plan(team):
    plan = team.plan("create")

    def apply(t):
        return t.lock().status == 200 and t.unlock().status == 200
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(apply, [team.tofu(plan) for _ in range(8)])) == 1


def test_only_the_requester_or_a_named_applier_gets_the_lock(team, vault):
    plan = team.plan("delete")
    team.approve(plan)
    bob = Backend(vault, login(vault, "bob", "developer"), team.name, plan["id"])
    vault.policy("applier", refusal(bob.lock()).partition("policy line: ")[2])
    ci = Backend(vault, login(vault, "ci", "developer", "applier"), team.name, plan["id"])
    bob.id = ci.id
    assert [r.status for r in (ci.lock(), bob.post(state_text(2)), ci.post(state_text(1)))] == [200, 409, 200]


def test_the_restore_of_a_version_revives_no_plan(team, root):
    team.tofu(team.plan("create")).apply(state_text(1))
    used, other = team.plan("create"), team.plan("create")
    team.tofu(used).apply(state_text(2))
    team.rules(protected=False)
    root.must(root.write(f"terraform/restore/{team.name}", version=1))
    assert "used" in refusal(team.tofu(used).lock()) and "stale" in refusal(team.tofu(other).lock())


def check_restore(server, save, restore):
    team = Team(set_up(server), server.client, "db")
    approved, passed = team.plan("delete"), team.plan("create")
    team.approve(approved)
    anonymous = team.plan("create", by=server.root_token)
    backup = save()
    team.tofu(approved).apply(state_text(1))
    restore(backup)
    until(lambda: team.tofu().get().status == 404)
    for plan in approved, passed:
        assert "waits for approval" in refusal(team.tofu(plan).lock())
    assert "makes a new one" in refusal(Backend(server, server.root_token, team.name, anonymous["id"]).lock())
    team.client = server.client
    assert "make sure that it was not applied" in team.approve(approved).data["reasons"][-1]
    team.tofu(approved).apply(state_text(1))


def check_snapshot(server):
    c, path = server.client, "/v1/sys/storage/raft/snapshot"
    headers = {"X-Vault-Token": server.root_token}
    check_restore(server, lambda: c.raw("GET", path, None, headers).body, lambda body: c.must(c.raw("POST", path, body, headers)))


def test_a_snapshot_revives_no_approval(fresh):
    check_snapshot(fresh)


def test_a_copy_of_the_file_revives_no_approval(fresh):
    def restore(content):
        fresh.kill()
        (fresh.storage / "store.db").write_bytes(content)
        fresh.start().unseal()
    check_restore(fresh, (fresh.storage / "store.db").read_bytes, restore)


@pytest.mark.slow
def test_a_snapshot_of_raft_revives_no_approval_and_standbys_know_the_status(raft):
    leader, *standbys = raft.voters()
    check_snapshot(leader)
    plan = submit(leader, leader.root_token, "shop/db", "create").data
    assert [node.client.read(f"terraform/plan/{plan['id']}").data["status"] for node in standbys] == ["passed"] * 2


@pytest.mark.slow
def test_a_backup_of_etcd_under_a_running_vault_revives_no_approval(etcd, join):
    def restore(backup):
        etcd.stop()
        shutil.rmtree(etcd.data_dir)
        backup.rename(etcd.data_dir)
        etcd.start()

    def save():
        etcd.stop()
        backup = shutil.copytree(etcd.data_dir, etcd.dir / "backup")
        etcd.start()
        return backup
    check_restore(join(), save, restore)


def test_nobody_approves_their_own_plan(team, vault, root):
    vault.policy("parent", 'path "auth/token/create" { capabilities = ["update"] }')
    eve = login(vault, "eve", "operator", "parent")
    plan = team.plan("delete", by=eve)
    children = [root.must(root.write("auth/token/create", type=kind, by=eve)).auth["client_token"] for kind in ("service", "batch")]
    for token in eve, login(vault, "eve", "operator"), *children:
        assert "you have requested this plan" in team.approve(plan, token).errors[0]
    assert "without an entity" in team.approve(plan, vault.root_token).errors[0]
    assert team.approve(plan, login(vault, "bob", "developer")).status == 403
    assert "no entity" in submit(vault, vault.root_token, team.name, "delete").errors[0]
    assert team.status(plan) == "held"


def test_a_merged_or_deleted_entity_is_not_somebody_else(team, vault, root):
    def entity(token):
        return root.read("auth/token/lookup-self", by=token).data["entity_id"]
    old, new = login(vault, "old", "operator"), login(vault, "new", "operator")
    plan, merged = team.plan("delete", by=old), entity(old)
    root.must(root.delete("identity/entity-alias/id/" + root.read(f"identity/entity/id/{merged}").data["aliases"][0]["id"]))
    root.must(root.write("identity/entity/merge", from_entity_ids=[merged], to_entity_id=entity(new)))
    assert "you have requested this plan" in team.approve(plan, new).errors[0]
    root.must(root.delete(f"identity/entity/id/{entity(new)}"))
    assert "requester has no entity" in team.approve(plan, login(vault, "new", "operator")).errors[0]


def test_a_protected_state_cannot_be_written_another_way(team, root):
    team.tofu(team.plan("create")).apply(state_text(1))
    plan, t = team.plan("create"), team.tofu()
    for operation in "OperationTypeApply", "OperationTypeRefresh", "OperationTypeInvalid", "state-push", "":
        assert "This state is protected" in refusal(t.lock(operation))
    for operation in "state-push", PLAN:
        assert "only for an apply" in refusal(team.tofu(plan).lock(operation))
    assert t.send("POST", "state", "", state_text(2)).status == 409
    assert [r.status for r in (t.lock(PLAN), t.lock(), t.post(state_text(3)), t.unlock())] == [200, 200, 409, 200]
    for response in root.delete(f"terraform/state/{team.name}"), root.write(f"terraform/restore/{team.name}", version=2):
        assert "the state is protected" in response.errors[0]
    assert root.write(f"terraform/rules/{team.name}", protected=False, by=team.ann).status == 403
    assert t.get().body == state_text(1)
    team.rules(protected=False)
    t.apply(state_text(4))


def test_a_plan_is_good_only_for_its_own_state(team, vault):
    below = submit(vault, team.ann, team.name + "/below", "create").data
    assert below["protected"] and "no such plan" in refusal(team.tofu(below).lock())
    t = team.tofu()
    t.query = "?plan=" + below["id"][len(team.name) + 1:]
    assert "not the last part" in refusal(t.lock())
    assert not submit(vault, team.ann, team.name + "x", "delete").data["protected"]


def test_a_plan_ends_when_the_state_moves_or_its_time_is_over(team, vault):
    first, second = team.plan("create"), team.plan("delete")
    team.approve(second)
    team.tofu(first).apply(state_text(1))
    assert "stale" in refusal(team.tofu(second).lock())
    assert "has changed" in submit(vault, team.ann, team.name, "create", state_version=0).errors[0]
    team.rules(plan_ttl=1)
    short = team.plan("create")
    until(lambda: team.status(short) == "expired", pause=0.1)
    assert "has expired" in refusal(team.tofu(short).lock())


def test_stricter_rules_hold_a_plan_that_had_passed(team):
    plan = team.plan("create")
    team.rules(hold_all=True)
    assert plan["status"] == "passed" and "waits for approval" in refusal(team.tofu(plan).lock())
    team.approve(plan)
    team.tofu(plan).apply(state_text(1))


def test_a_rejected_plan_stays_rejected(team, root):
    plan = team.plan("create", file=b"same")
    assert root.write(f"terraform/reject/{plan['id']}", comment="no\x1b[2J").data["comment"] == "no?[2J"
    assert team.plan("create", file=b"same")["status"] == "rejected" and "rejected" in refusal(team.tofu(plan).lock())


def test_a_killed_apply_leaves_a_way_on(team):
    plan = team.plan("create")
    killed = team.tofu(plan)
    killed.lock()
    killed.post(state_text(1))
    assert team.tofu().lock(PLAN).json["ID"] == killed.id
    assert team.tofu().force_unlock(killed.id).status == 200 and team.status(plan) == "interrupted"
    team.tofu(team.plan("create")).apply(state_text(2))


def test_bad_plans_and_rules_are_refused(team, vault, root):
    for wrong in {"state": "shop/other"}, {"plan_sha256": "0" * 64}, {"format": 2}, {"changes": [{"action": "delete"}]}:
        assert submit(vault, team.ann, team.name, **wrong).status == 400
    for wrong in {"hold_delete": True}, {"plan_ttl": 0}, {"max_changes": -1}, {"hold_all": "maybe"}:
        assert root.write(f"terraform/rules/{team.name}", **wrong).status == 400


def test_the_list_has_only_what_the_caller_may_read(team, vault, root):
    ours, theirs = team.plan("create"), submit(vault, team.olga, "bank/db", "create").data
    listed = [plan["id"] for plan in root.read("terraform/plans", by=team.ann).data["plans"]]
    assert ours["id"] in listed and theirs["id"] not in listed
    assert root.read(f"terraform/plan-file/{theirs['id']}", by=team.ann).status == 403


def test_a_state_has_a_limited_number_of_plans(team, vault, root):
    plans = [team.plan("create") for _ in range(32)]
    assert "32 open plans" in submit(vault, team.ann, team.name, "create").errors[0]
    root.must(root.write(f"terraform/reject/{plans[5]['id']}", by=team.ann))
    team.plan("create")
    assert [root.read(f"terraform/plan/{plan['id']}").status for plan in plans[4:7]] == [200, 404, 200]


@pytest.mark.parametrize("changes", [1, 6000])
@pytest.mark.parametrize("content", [bytes, os.urandom])
def test_a_summary_and_its_file_come_back_whether_or_not_their_pieces_shrink(team, root, changes, content):
    file = content(600_000)
    plan = team.plan(*["create"] * changes, file=file)
    assert len(json.loads(root.read(f"terraform/plan/{plan['id']}").data["summary"])["changes"]) == changes
    assert root.read(f"terraform/plan-file/{plan['id']}").data == {"file": b64(file)}


def test_records_of_format_1_open(new_vault):
    """The store has a version, a refused write, rules, and the lock of an approved plan that is being applied."""
    server = new_vault()
    server.keys = ["154fcd217362fa921e03eee9bdd4bf65c12bd8012b7b940dc95cda38cb2c1237"]
    server.threshold, server.root_token = 1, "hvs.ssz0gS41ZxvJDi0aKY3cbqrD"
    server.storage.mkdir(mode=0o700)
    packed = pathlib.Path(__file__).with_name("stores") / "terraform-state-1.db.xz"
    (server.storage / "store.db").write_bytes(lzma.decompress(packed.read_bytes()))
    c, t = server.start().unseal().client, Backend(server, server.root_token, "shop/db")
    assert [t.get().body, t.get("?version=2").body] == [state_text(1), state_text(2)]
    lock = c.read("terraform/lock/shop/db").data
    assert c.read(f"terraform/plan/{lock['plan']}").data["reviewed_by"]["name"] == "token-olga"
    assert c.read(f"terraform/plan-file/{lock['plan']}").data == {"file": "ZmlsZQ=="}
    assert t.force_unlock(lock["id"]).data["forced"] and "protected" in refusal(t.lock())
