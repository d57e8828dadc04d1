"""Clusters with storage "raft" that are restored, recovered from a lost quorum, or given another seal."""
import json
import shutil
import subprocess

import pytest

from harness.ports import free_port
from harness.transit_seal import seal_block, serve_keys
from harness.vault import vault_binary
from harness.vault_nodes import active
from harness.vault_raft import RAFT, by_role
from harness.wait import until
from test_raft_cluster import refused_start
from test_snapshot import put_back, take


def write_peers(node, *members, **extra):
    peers = [{"id": m.node_id, "address": f"127.0.0.1:{m.cluster_port}", "non_voter": False, **extra} for m in members]
    (node.storage / "raft/peers.json").write_text(json.dumps(peers, indent=2), newline="\r\n")


def steady(raft, count=3, **kw):
    """Voters that hold no election unless one is asked for."""
    return raft.voters(count, multiplier=600, **kw)


# ---- snapshots ----------------------------------------------------------------------------------

def test_a_snapshot_is_restored_on_all_nodes(raft):
    nodes = steady(raft)
    nodes[0].put("kv/a", x=1)
    snapshot = take(nodes[0].client)
    nodes[0].put("sys/rotate")
    until(lambda: all("oldest_key_term=2" in node.log for node in nodes))
    nodes[0].put("kv/a", x=2)
    assert put_back(nodes[0].client, snapshot).status == 204
    assert [node.get("kv/a") for node in nodes] == [{"x": 1}] * 3
    nodes[1].put("kv/b", x=3)
    assert [node.get("kv/b") for node in by_role(*nodes)] == [{"x": 3}] * 3 and len(nodes[0].members()) == 3


def test_a_snapshot_of_another_vault_needs_force_and_its_shares(raft, fresh):
    fresh.client.must(fresh.client.write(f"{fresh.mount('other', 'kv')}/a", x=1))
    nodes = raft.voters()
    assert "snapshot-force" in put_back(nodes[0].client, take(fresh.client)).errors[0]
    assert put_back(nodes[0].client, take(fresh.client), "-force").status == 204
    until(lambda: [node.health() for node in nodes] == [503] * 3)
    for node in nodes:
        node.knows(fresh).unseal()
    assert [node.get("other/a") for node in by_role(*nodes)] == [{"x": 1}] * 3


@pytest.mark.slow
def test_a_node_that_missed_a_forced_restore_logs_the_cure(raft, fresh):
    *present, absent = raft.voters()
    absent.stop()
    assert put_back(present[0].client, take(fresh.client), "-force").status == 204
    until(lambda: [node.health() for node in present] == [503] * 2)
    active(*(node.knows(fresh).unseal() for node in present))
    absent.start().unseal()
    until(lambda: "missed a restore must join again" in absent.log)


def test_a_restore_without_a_server_makes_a_node_that_is_alone(raft, tmp_path):
    first, second = raft.voters(2)
    first.put("kv/a", x=1)
    (tmp_path / "snap").write_bytes(first.call("GET", f"{RAFT}/snapshot").body)
    first.kill()
    second.kill()
    refused = subprocess.run([*first.command(), f"-restore={tmp_path}/snap"], capture_output=True, text=True)
    assert refused.returncode and "a second cluster" in refused.stderr
    shutil.rmtree(first.storage)
    subprocess.run([*first.command(), f"-restore={tmp_path}/snap"], check=True, capture_output=True)
    assert first.start().unseal().members() == {first.node_id: True}
    shutil.rmtree(second.storage)
    assert second.start().join(first).get("kv/a") == {"x": 1}


def test_migrate_makes_a_copy_of_a_member_that_runs_alone(raft, new_vault, tmp_path):
    first, _ = steady(raft, 2)
    first.put("kv/a", x=1)
    first.kill()
    copy = new_vault()
    (tmp_path / "m.hcl").write_text(f'storage_source "raft" {{ path = "{first.storage}" }}\nstorage_destination "file" {{ path = "{copy.storage}" }}')
    subprocess.run([vault_binary(), "operator", "migrate", f"-config={tmp_path}/m.hcl"], check=True, capture_output=True)
    copy.keys, copy.threshold, copy.root_token = first.keys, 1, first.root_token
    assert copy.start().unseal().client.read("kv/a").data == {"x": 1}


@pytest.mark.slow
def test_migrate_refuses_a_member_that_never_got_its_data(raft, tmp_path):
    first, unreachable = raft.first(), raft.new(multiplier=1)
    unreachable.env = {"VAULT_CLUSTER_ADDR": f"https://127.0.0.1:{free_port()}"}
    unreachable.start().ask_to_join(first)
    unreachable.client.write("sys/unseal", key=first.keys[0])
    unreachable.kill()
    (tmp_path / "m.hcl").write_text(f'storage_source "raft" {{ path = "{unreachable.storage}" }}\nstorage_destination "file" {{ path = "{tmp_path}/copy" }}')
    done = subprocess.run([vault_binary(), "operator", "migrate", f"-config={tmp_path}/m.hcl"], capture_output=True, text=True)
    assert done.returncode == 2 and "has not received any data" in done.stderr and not (tmp_path / "copy").exists()


# ---- peers.json ---------------------------------------------------------------------------------

def test_one_node_recovers_from_a_lost_quorum_and_refuses_the_others(raft):
    first, second, third = raft.voters()
    first.put("kv/a", x=1)
    until(lambda: (r := third.client.read("kv/a", headers={"X-Vault-No-Request-Forwarding": "1"})).status == 200 and r)
    for node in first, second, third:
        node.kill()
    peer = {"ID": third.node_id, "Address": f"127.0.0.1:{third.cluster_port}", "non_voter": None}
    (third.storage / "raft/peers.json").write_text(json.dumps([peer], indent=2), encoding="utf-8-sig", newline="\r\n")
    assert active(third.start().unseal()).get("kv/a") == {"x": 1}
    assert third.members() == {third.node_id: True} and not (third.storage / "raft/peers.json").exists()
    first.start().unseal()
    until(lambda: "recovered by peers.json" in first.log)
    third.put("kv/b", x=2)
    first.kill()
    shutil.rmtree(first.storage)
    assert first.start().join(third).get("kv/b") == {"x": 2}


@pytest.mark.slow
def test_the_old_cluster_gives_way_to_a_recovered_one_until_told_otherwise(raft):
    *old, survivor = raft.voters()
    survivor.stop()
    old[0].put("kv/late", x=1)
    write_peers(survivor, survivor)
    active(survivor.start().unseal())
    until(lambda: all(node.health() == 530 and node.client.read("sys/seal-status").json["sealed"] for node in old))
    survivor.put("kv/a", x=1)
    survivor.kill()
    for node in old:
        assert node.client.write("kv/a", x=2).status == 503
        node.kill()
        assert "delete raft/superseded" in refused_start(node)
        (node.storage / "raft/superseded").unlink()
        node.start().unseal()
    assert active(*old).get("kv/late") == {"x": 1}


@pytest.mark.slow
def test_a_recovery_supersedes_the_others_only_once_it_has_a_leader(raft):
    nodes = first, second, third = raft.voters()

    def recover(node):
        node.kill()
        write_peers(node, *nodes)
        node.start().unseal()
    recover(third)
    until(lambda: "only one of the two" in third.log)
    first.put("kv/a", x=1)
    recover(second)
    until(lambda: (first.storage / "raft/superseded").exists())
    recover(first)
    assert first.restart().get("kv/a") == {"x": 1}


def test_all_nodes_get_new_addresses(raft):
    nodes = raft.voters()
    nodes[0].put("kv/a", x=1)
    for node in nodes:
        node.kill()
        node.talk_at(free_port())
    for node in nodes:
        write_peers(node, *nodes)
        node.start().unseal()
    active(*nodes).put("kv/b", x=2)
    assert [(node.get("kv/a"), node.get("kv/b")) for node in nodes] == [({"x": 1}, {"x": 2})] * 3


def test_a_wrong_peers_file_changes_nothing(raft):
    first, second = raft.voters(2)
    second.kill()
    peers = second.storage / "raft/peers.json"
    for members, extra, why in (([first], {}, "must list this node"), ([second], {"id": "n9"}, 'no member has the id "n9"'),
                                ([second], {"non_voter": True}, "must list a voter"), ([second], {"non_voter": "false"}, "true or false"),
                                ([first, second], {"address": "127.0.0.1:1"}, "is there twice")):
        write_peers(second, *members, **extra)
        assert why in refused_start(second) and peers.exists()
    peers.unlink()
    assert len(second.start().unseal().members()) == 2


# ---- seals --------------------------------------------------------------------------------------

@pytest.fixture
def transit(fresh):
    return seal_block(serve_keys(fresh, "k", "other"), "k")


def init_with_recovery_key(node):
    given = node.client.must(node.client.write("sys/init", recovery_shares=1, recovery_threshold=1)).json
    node.keys, node.threshold, node.root_token = given["recovery_keys"], 1, given["root_token"]
    node.close_clients()
    return node


def test_nodes_with_a_transit_seal_join_and_open_by_themselves(raft, transit):
    first = raft.new(settings=transit).start()
    second = raft.new(settings=transit, block=f'retry_join {{ leader_api_addr = "{first.url}" }}').start()
    third = raft.new(settings=transit).start()
    init_with_recovery_key(first)
    assert third.ask_to_join(first).json == {"joined": True} and not third.client.read("sys/seal-status").json["sealed"]
    active(first, second, third)
    for node in first, second, third:
        node.kill()
    active(*(node.start() for node in (first, second, third)))


def test_a_join_needs_the_same_seal(raft, transit, fresh):
    first = init_with_recovery_key(raft.new(settings=transit).start())
    assert "mismatching seal types between raft leader (transit) and follower (shamir)" in raft.new().start().ask_to_join(first).errors[0]
    assert "does not open the cluster's root key" in raft.new(settings=seal_block(fresh, "other")).start().ask_to_join(first).errors[0]
    assert first.members() == {"n1": True}


def migrate_seal(node):
    return node.client.must(node.client.write("sys/unseal", key=node.keys[0], migrate=True)).json


def test_the_seal_is_migrated_one_node_at_a_time(raft, transit):
    nodes = raft.voters()
    nodes[0].put("kv/a", x=1)
    nodes[2].stop()
    nodes[2].settings = transit
    status = migrate_seal(nodes[2].start())
    assert (status["type"], status["sealed"], status["migration"]) == ("transit", False, False)
    for node in nodes[0], nodes[1]:
        until(lambda: node.client.read("kv/a", headers={"X-Vault-No-Request-Forwarding": "1"}).status == 200)
        node.stop()
        node.settings = transit
        node.start()
        active(*nodes)
    assert nodes[0].get("kv/a") == {"x": 1}


@pytest.mark.slow
def test_vaults_runbook_gives_migrate_to_each_standby(raft, transit):
    nodes = raft.voters()
    nodes[0].put("kv/a", x=1)
    for settings, kind in (transit, "transit"), (transit.replace("{", '{\ndisabled = "true"', 1), "shamir"):
        leader, *standbys = by_role(*nodes)
        for node in *standbys, leader:
            if node is leader:
                node.put("sys/step-down")
            until(lambda: node.client.read("kv/a", headers={"X-Vault-No-Request-Forwarding": "1"}).status == 200)
            node.stop()
            node.settings = settings
            node.start().client.must(node.client.write("sys/unseal", key=node.keys[0], migrate=node is not leader))
            active(*nodes)
        assert {(s["type"], s["migration"]) for s in (node.client.read("sys/seal-status").json for node in nodes)} == {(kind, False)}


@pytest.mark.slow
def test_the_node_that_completes_the_quorum_migrates_the_seal(raft, transit):
    nodes = raft.voters(2, multiplier=1)
    for node in nodes:
        node.kill()
        node.settings, node.multiplier = transit, 1 if node is nodes[0] else 3
    status = migrate_seal(nodes[0].start())
    assert status["migration"] and not status["sealed"] and "could not take the lead" in status["warnings"][0]
    assert not migrate_seal(nodes[1].start())["migration"]
    until(lambda: not nodes[0].client.read("sys/seal-status").json["migration"])


@pytest.mark.slow
def test_the_link_keeps_its_key_until_a_member_that_was_away_has_the_new_one(raft):
    first, second, third = raft.voters()
    third.stop()
    first.put("sys/rotate")
    first.put("kv/a", x=1)
    second.stop()
    assert "oldest_key_term=2" not in first.log
    active(first, third.start().unseal(), second.start().unseal())
    until(lambda: all("oldest_key_term=2" in node.log for node in (first, second, third)))
    assert raft.new().start().join(first).get("kv/a") == {"x": 1}
