"""Settings of storage "raft" in the forms that public roles and charts write."""
import json
import socket

import pytest

from harness.ports import free_port
from harness.wait import until
from test_raft_cluster import refused_start

AUTO_JOIN = 'retry_join { auto_join = "provider=none" }\n'


def test_auto_join_stops_a_new_node_only_if_no_block_names_a_node(raft):
    assert "auto_join is not supported" in refused_start(raft.new(block=AUTO_JOIN))
    first = raft.first()
    second = raft.new(block=f'{AUTO_JOIN}retry_join {{ leader_api_addr = "{first.url}" }}').start()
    until(lambda: second.client.read("sys/seal-status").json["initialized"])
    until(lambda: "auto_join is not supported" in second.log)


def test_a_retry_join_that_names_no_node_is_only_warned_of(raft):
    node = raft.first(block='retry_join {}\nretry_join { leader_api_addr = "", leader_tls_servername = "vault" }')
    until(lambda: node.log.count("a retry_join that names no node has no effect") == 2)


def test_a_variable_gives_the_path_that_the_block_lacks(raft):
    node = raft.new()
    node.storage_block = lambda: 'storage "raft" {}\n'
    assert "needs a path" in refused_start(node)
    node.env = {"VAULT_RAFT_PATH": str(node.storage)}
    node.start().init_and_unseal().stop()
    assert (node.storage / "store.db").exists() and "VAULT_RAFT_PATH" not in node.log


def test_responses_name_their_node_if_asked_to(raft):
    names = ["X-Vault-Hostname", "X-Vault-Raft-Node-ID", "X-Own"]
    asked = raft.new("", settings='enable_response_header_hostname = true\nenable_response_header_raft_node_id = "true"',
                     listener='custom_response_headers { "default" = { "X-Own" = ["kept"] } }').start()
    headers = asked.client.read("sys/health").headers
    assert [headers[name] for name in names] == [socket.gethostname(), (asked.storage / "node-id").read_text(), "kept"]
    headers = raft.new().start().client.read("sys/health").headers
    assert [headers[name] for name in names] == [None] * 3


@pytest.mark.parametrize("mistake, said", [("no host", "cluster_addr must be a URL"), ("the API's port", "a port of its own")])
def test_an_unusable_cluster_addr_does_not_stop_a_single_server_with_data(raft, mistake, said):
    new, single = raft.new(), raft.new().talk_at(None).start().init_and_unseal()
    for node in new, single:
        node.talk_at(None if mistake == "no host" else node.port)
        node.settings = 'cluster_addr = "https://:8201"' if mistake == "no host" else ""
    assert said in refused_start(new)
    assert single.restart().health() == 200
    until(lambda: said in single.log)


def test_a_member_with_an_unusable_cluster_addr_is_told_of_that(raft):
    _, member = raft.voters(2)
    member.stop()
    assert "vault server: a listener needs a cluster_address" in refused_start(member.talk_at(member.port))


def test_ha_status_has_the_upgrade_version(raft):
    (node,) = raft.first(settings='reported_version = "1.20.4"').get("sys/ha-status")["nodes"]
    assert node["upgrade_version"] == "1.20.4"


def test_retry_join_may_be_a_string_of_json(raft):
    targets = json.dumps([{"leader_api_addr": raft.first().url}])
    second = raft.new(block=f"retry_join = {json.dumps(targets)}").start()
    until(lambda: second.client.read("sys/seal-status").json["initialized"])


def test_a_cluster_port_that_is_in_use_stops_only_a_new_node_or_a_member(raft):
    new, single, (_, member) = raft.new(), raft.first(), raft.voters(2)
    single.stop()
    member.stop()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for node in new, member:
            assert "in use" in refused_start(node.talk_at(taken.getsockname()[1]))
        assert single.talk_at(taken.getsockname()[1]).start().unseal().health() == 200
    until(lambda: "cannot listen for other nodes" in single.log)


def test_an_unreadable_cluster_address_counts_only_where_it_is_needed(raft):
    listener = 'cluster_address = "https://127.0.0.1:8201"'
    assert raft.new(listener=listener).talk_at(None).start().init_and_unseal().health() == 200
    clustered = raft.new(listener=listener, settings='cluster_addr = "https://127.0.0.1:8201"').talk_at(None)
    assert "an address such as" in refused_start(clustered)


def test_a_node_on_loopback_admits_none_with_another_address(raft):
    first = raft.first()
    far = raft.new(settings='cluster_addr = "https://192.0.2.1:8201"', listener=f'cluster_address = "127.0.0.1:{free_port()}"')
    with pytest.raises(AssertionError, match="no other machine reaches a loopback address"):
        far.talk_at(None).start().join(first)
    assert first.members() == {"n1": True} and not (first.storage / "raft/wal").exists()


def test_the_only_voter_is_told_to_keep_its_directory(raft):
    first = raft.first()
    raft.new().start().join(first, non_voter=True)
    first.stop()
    assert "Keep this directory" in refused_start(first.talk_at(free_port()))


def test_a_copied_node_id_does_not_replace_a_silent_voter(raft):
    first, _, silent = raft.voters(multiplier=1)
    silent.kill()
    with pytest.raises(AssertionError, match="if that member is gone for good"):
        raft.new(silent.node_id).start().join(first)
    assert list(first.members().values()) == [True] * 3
