"""Settings of storage "raft" in the forms that public roles and charts write."""
import json
import socket

import pytest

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
