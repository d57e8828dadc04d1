"""`vault operator raft` and the raft rows of `vault status`, against a mock server."""
import json
import os
import pty
import subprocess

import pytest

from harness.vault import vault_binary
from vault_stub import Stub, envelope

RAFT = "/v1/sys/storage/raft/"
JOIN = f"POST {RAFT}join"
REMOVE = f"PUT {RAFT}remove-peer"
GET_STATE = f"GET {RAFT}autopilot/state"
GET_CONFIG = f"GET {RAFT}autopilot/configuration"
SET_CONFIG = f"PUT {RAFT}autopilot/configuration"
LEADER = "https://leader.invalid:8200"
JOIN_BODY = {"auto_join": "", "auto_join_scheme": "", "auto_join_port": 0, "leader_api_addr": "", "leader_ca_cert": "",
             "leader_client_cert": "", "leader_client_key": "", "retry": False, "non_voter": False}
CONFIG = {"cleanup_dead_servers": True, "dead_server_last_contact_threshold": "2h0m0s", "disable_upgrade_migration": False,
          "last_contact_threshold": "7s", "max_trailing_logs": 50, "min_quorum": 3, "server_stabilization_time": "4s"}
STATE = {"healthy": False, "failure_tolerance": 0, "leader": "oak", "voters": ["oak"], "non_voters": ["elm"], "servers": {
    "oak": {"id": "oak", "name": "oak", "address": "oak:8201", "node_status": "alive", "last_contact": "0s", "last_term": 2,
            "last_index": 9, "healthy": True, "stable_since": "2026-01-02T03:04:05Z", "status": "leader", "version": "2.0.1",
            "node_type": "voter"},
    "elm": {"id": "elm", "name": "elm", "address": "elm:8201", "node_status": "left", "last_contact": "3m0s",
            "status": "non-voter", "version": "2.0.0"}}}
PRETTY_STATE = """\
Healthy:                         false
Failure Tolerance:               0
Leader:                          oak
Voters:
   oak
Non Voters:
   elm
Servers:
   elm
      Name:              elm
      Address:           elm:8201
      Status:            non-voter
      Node Status:       left
      Healthy:           false
      Last Contact:      3m0s
      Last Term:         0
      Last Index:        0
      Version:           2.0.0
   oak
      Name:              oak
      Address:           oak:8201
      Status:            leader
      Node Status:       alive
      Healthy:           true
      Last Contact:      0s
      Last Term:         2
      Last Index:        9
      Version:           2.0.1
      Node Type:         voter

"""
PRETTY_CONFIG = """\
Key                                   Value
---                                   -----
Cleanup Dead Servers                  true
Last Contact Threshold                7s
Dead Server Last Contact Threshold    2h0m0s
Server Stabilization Time             4s
Min Quorum                            3
Max Trailing Logs                     50
Disable Upgrade Migration             false
"""


@pytest.fixture
def server():
    stub = Stub({JOIN: (200, {"joined": True}), REMOVE: (204, None), SET_CONFIG: (204, None),
                 GET_STATE: (200, envelope(STATE)), GET_CONFIG: (200, envelope(CONFIG))})
    yield stub
    stub.close()


@pytest.fixture
def vault(server, tmp_path):
    def run(*words, stdout=subprocess.PIPE, **env):
        return subprocess.run([vault_binary(), *words], env={"VAULT_ADDR": server.url, "VAULT_TOKEN": "t", **env}, cwd=tmp_path,
                              stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
    return run


@pytest.fixture
def raft(vault):
    return lambda *words, **more: vault("operator", "raft", *words, **more)


def rows(done):
    return [" ".join(line.split()) for line in done.stdout.splitlines()[2:]]


@pytest.mark.parametrize("words, members", [
    ([], {}),
    ([LEADER], {"leader_api_addr": LEADER}),
    (["-retry", LEADER], {"leader_api_addr": LEADER, "retry": True}),
    (["-non-voter", LEADER], {"leader_api_addr": LEADER, "non_voter": True}),
    (["-leader-ca-cert=@pem", "-leader-client-cert=cert", "-leader-client-key=key"],
     {"leader_ca_cert": "one\ntwo\n", "leader_client_cert": "cert", "leader_client_key": "key"}),
    (["-leader-ca-cert=ca", "-leader-client-cert=@pem", "-leader-client-key=@pem"],
     {"leader_ca_cert": "ca", "leader_client_cert": "one\ntwo\n", "leader_client_key": "one\ntwo\n"}),
    (["a=b provider=mock"], {"auto_join": "a=b provider=mock", "auto_join_scheme": "https", "auto_join_port": 8200}),
    (["-auto-join-scheme=http", "-auto-join-port=81", "provider=mock"],
     {"auto_join": "provider=mock", "auto_join_scheme": "http", "auto_join_port": 81}),
])
def test_join_sends_its_flags(raft, server, tmp_path, words, members):
    (tmp_path / "pem").write_text("one\ntwo\n")
    done = raft("join", *words)
    assert (done.returncode, done.stdout) == (0, "Key       Value\n---       -----\nJoined    true\n")
    assert [a["body"] for a in server.asked] == [JOIN_BODY | members]


def test_join_that_is_still_retrying_succeeds(raft, server):
    server.answers[JOIN] = (200, {"joined": False})
    done = raft("join", "-retry", LEADER)
    assert (done.returncode, rows(done)) == (0, ["Joined false"])
    assert json.loads(raft("join", "-retry", "-format=json", LEADER).stdout) == {"joined": False}
    assert raft("join", "-retry", "-format=yaml", LEADER).stdout == "joined: false\n"


@pytest.mark.parametrize("words, message", [
    (["join", "-leader-client-key=@absent", LEADER], "leader client key"),
    (["join", "-leader-ca-cert=@/dev/null", LEADER], "is empty"),
    (["join", "-auto-join-scheme=ftp", "provider=mock"], "http or https"),
    (["join", "-auto-join-port=65536", "provider=mock"], "auto-join-port"),
    (["join", "-auto-join-port=81", LEADER], "provider="),
    (["join", "-auto-join-scheme=http", LEADER], "provider="),
    (["remove-peer", " "], "id is required"),
    (["remove-peer", "-dr-token=x", "elm"], "dr-token"),
    (["autopilot", "set-config", "-min-quorum=-1"], "min-quorum"),
    (["autopilot", "set-config", "-last-contact-threshold=soon"], "expected a duration"),
    (["autopilot", "set-config", "-last-contact-threshold="], "expected a duration"),
    (["autopilot", "set-config", "-last-contact-threshold=200000d"], "expected a duration"),
])
def test_wrong_use_sends_nothing(raft, server, words, message):
    done = raft(*words)
    assert (done.returncode, done.stdout, server.asked) == (1, "", [])
    assert message in done.stderr


@pytest.mark.parametrize("words, route, response, message", [
    (["join", LEADER], JOIN, (500, {"errors": ["no leader"]}), "* no leader"),
    (["join", LEADER], JOIN, (204, None), "whether it joined"),
    (["remove-peer", "elm"], REMOVE, (400, {"errors": ["last voter"]}), "* last voter"),
    (["autopilot", "set-config", "-min-quorum=1"], SET_CONFIG, (400, {"errors": ["too few"]}), "* too few"),
    (["autopilot", "state"], GET_STATE, (404, {"errors": []}), "No autopilot"),
    (["autopilot", "get-config"], GET_CONFIG, (200, envelope()), "No autopilot"),
])
def test_failure_of_the_server_exits_with_2(raft, server, words, route, response, message):
    server.answers[route] = response
    done = raft(*words)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr


def test_remove_peer_claims_no_removal_after_a_warning(raft, server):
    done = raft("remove-peer", "elm")
    assert (done.returncode, done.stdout, done.stderr) == (0, "Peer removed successfully!\n", "")
    assert server.asked[0]["body"] == {"server_id": "elm"}
    server.answers[REMOVE] = (200, envelope(warnings=["no node has that id"]))
    done = raft("remove-peer", "elm")
    assert (done.returncode, done.stdout) == (0, "")
    assert "no node has that id" in done.stderr


def test_list_peers_shows_role_and_vote(raft, server):
    server.answers[f"GET {RAFT}configuration"] = (200, envelope({"config": {"index": 0, "servers": [
        {"node_id": "oak", "address": "oak:8201", "leader": True, "voter": True},
        {"node_id": "elm", "address": "elm:8201", "leader": False, "voter": False}]}}))
    assert rows(raft("list-peers")) == ["oak oak:8201 leader true", "elm elm:8201 follower false"]


@pytest.mark.parametrize("command, pretty", [("state", PRETTY_STATE), ("get-config", PRETTY_CONFIG)], ids=["state", "config"])
def test_autopilot_is_pretty_on_request_and_on_a_terminal(raft, command, pretty):
    assert raft("autopilot", command, "-format=pretty").stdout == pretty
    master, terminal = pty.openpty()
    with os.fdopen(master) as screen:
        done = raft("autopilot", command, stdout=terminal)
        os.write(terminal, b"end\n")
        assert done.returncode == 0
        assert "".join(iter(screen.readline, "end\n")) == pretty
    os.close(terminal)


@pytest.mark.parametrize("command, path", [("state", "state"), ("get-config", "configuration")])
def test_autopilot_keeps_the_output_of_release_0_2_for_scripts(raft, vault, command, path):
    path = f"sys/storage/raft/autopilot/{path}"
    assert raft("autopilot", command).stdout == vault("read", path).stdout != ""
    response = json.loads(vault("read", "-format=json", path).stdout)
    assert response.items() <= json.loads(raft("autopilot", command, "-format=json").stdout).items()


def test_autopilot_json_has_the_members_of_upstream(raft):
    assert CONFIG.items() <= json.loads(raft("autopilot", "get-config", "-format=json").stdout).items()
    state = json.loads(raft("autopilot", "state", "-format=json").stdout)
    assert {"Healthy": False, "FailureTolerance": 0, "Leader": "oak", "Voters": ["oak"], "NonVoters": ["elm"],
            "RedundancyZones": None, "Upgrade": None, "OptimisticFailureTolerance": 0}.items() <= state.items()
    assert state["Servers"]["elm"] == {
        "ID": "elm", "Name": "elm", "Address": "elm:8201", "NodeStatus": "left", "LastContact": "3m0s", "LastTerm": 0,
        "LastIndex": 0, "Healthy": False, "StableSince": "", "Status": "non-voter", "Version": "2.0.0", "UpgradeVersion": "",
        "RedundancyZone": "", "NodeType": ""}


@pytest.mark.parametrize("data", [{}, [], "x", {"servers": [1]}, {"servers": {"a": 1}, "voters": 2, "leader": {}}])
@pytest.mark.parametrize("form", ["pretty", "json"])
def test_autopilot_survives_a_malformed_state(raft, server, data, form):
    server.answers[GET_STATE] = (200, envelope(data))
    assert raft("autopilot", "state", f"-format={form}").returncode == 0


@pytest.mark.parametrize("words, body", [
    ([], {}),
    (["-cleanup-dead-servers=false", "-min-quorum=0"], {"cleanup_dead_servers": False, "min_quorum": 0}),
    (["-cleanup-dead-servers", "-min-quorum=3", "-max-trailing-logs=5", "-last-contact-threshold=90",
      "-dead-server-last-contact-threshold=2d", "-server-stabilization-time=1m", "-disable-upgrade-migration"],
     {"cleanup_dead_servers": True, "min_quorum": 3, "max_trailing_logs": 5, "last_contact_threshold": "1m30s",
      "dead_server_last_contact_threshold": "48h0m0s", "server_stabilization_time": "1m0s", "disable_upgrade_migration": True}),
])
def test_set_config_sends_only_the_given_flags(raft, server, words, body):
    done = raft("autopilot", "set-config", *words)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert [a["body"] for a in server.asked] == [body]


@pytest.mark.parametrize("status, leader, code, last_rows", [
    ({"sealed": True, "removed_from_cluster": True}, (503, {"errors": ["Vault is sealed"]}), 2,
     ["Removed From Cluster true", "HA Enabled true"]),
    ({"sealed": False, "removed_from_cluster": False},
     (200, {"ha_enabled": True, "leader_address": LEADER, "leader_cluster_address": "https://oak:8201",
            "raft_committed_index": 9, "raft_applied_index": 8}), 0,
     ["Removed From Cluster false", "HA Enabled true", "HA Cluster https://oak:8201", "HA Mode standby",
      f"Active Node Address {LEADER}", "Raft Committed Index 9", "Raft Applied Index 8"]),
    ({"sealed": False, "warnings": ["careful"]}, (200, {"ha_enabled": False}), 0, ["HA Enabled false", "Warnings [careful]"]),
])
def test_status_has_the_rows_of_a_raft_node(vault, server, status, leader, code, last_rows):
    server.answers |= {"GET /v1/sys/seal-status": (200, {"storage_type": "raft", **status}), "GET /v1/sys/leader": leader}
    done = vault("status")
    shown = rows(done)
    assert (done.returncode, shown[shown.index("Storage Type raft") + 1:]) == (code, last_rows)


@pytest.mark.parametrize("line, offered", [("autopilot s", ["set-config", "state"]), ("join -non-v", ["-non-voter"]),
                                           ("autopilot set-config -min", ["-min-quorum"])])
def test_completion_offers_commands_and_flags(vault, line, offered):
    done = vault(COMP_LINE=f"vault operator raft {line}")
    assert sorted(word.rstrip("=") for word in done.stdout.split()) == offered
