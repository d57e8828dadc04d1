"""The life of three nodes with storage "raft", ours and HashiCorp's. The same requests and the same commands of HashiCorp's
command line get equal results, except for what differences/ lists."""
import json
import re
import subprocess

import pytest

from compare import Comparison, Text
from harness.ports import free_port
from harness.vault import inherited_environment
from harness.vault_raft import RAFT, RaftCluster, by_role
from harness.wait import until
from originals import START_TIMEOUT_S, VAULT_ENVIRONMENT, original, release

pytestmark = pytest.mark.slow

SETTINGS = """
disable_mlock = true
telemetry { prometheus_retention_time = "0s" }
enable_response_header_hostname = true
enable_response_header_raft_node_id = true
"""
HEADERS = ["Location", "Cache-Control", "X-Vault-Hostname", "X-Vault-Raft-Node-ID"]
NO_FORWARDING = {"X-Vault-No-Request-Forwarding": "1"}
# Only the type of these is compared.
VARYING = {"request_id", "cluster_name", "cluster_id", "build_date", "server_time_utc", "echo_duration_ms", "clock_skew_ms", "nonce",
           "raft_committed_index", "raft_applied_index", "last_contact", "last_term", "last_index", "stable_since", "last_echo",
           "last_request_forwarding_heartbeat_ms", "replication_primary_canary_age_ms"}
VARYING_ROWS = re.compile(r"(?m)^( *(?:Cluster (?:Name|ID)|Build Date|Raft \w+ Index|Last (?:Contact|Term|Index):) +)\S+")
TIME = re.compile(r"2\d{3}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d| [+-]\d{4} \w+)")
HEALTH_QUERIES = ["", "standbyok", "standbyok=true", "standbyok=1", "standbyok=false", "standbyok=yes", "perfstandbyok=true",
                  "activecode=204", "standbycode=200", "standbycode=x", "standbyok=true&activecode=299", "performancestandbycode=200",
                  "sealedcode=204", "uninitcode=204", "sealedcode=204&uninitcode=200", "haunhealthycode=200", "removedcode=200"]
READS = ["sys/leader", "sys/seal-status", "sys/init", "sys/ha-status", f"{RAFT}/configuration", f"{RAFT}/autopilot/state",
         f"{RAFT}/autopilot/configuration", "kv/a", "kv/none", "kv?list=true"]
REDIRECTED = ["sys/metrics", "sys/host-info", "sys/config/state/sanitized", "sys/in-flight-req", "sys/monitor", f"{RAFT}/snapshot"]
AUTOPILOT_SETTINGS = {
    "cleanup without a quorum": {"cleanup_dead_servers": True},
    "cleanup too early": {"cleanup_dead_servers": True, "min_quorum": 3, "dead_server_last_contact_threshold": "5s"},
    "no duration": {"last_contact_threshold": "soon"},
    "numbers as strings": {"min_quorum": "3", "max_trailing_logs": "250", "last_contact_threshold": "600"},
    "upgrade migration": {"disable_upgrade_migration": False},
    "nothing": {},
}
COMMANDS = ["status", "operator members", "operator raft list-peers", "operator raft autopilot get-config",
            "operator raft autopilot state -format=pretty",
            "operator raft autopilot set-config -min-quorum=3", "kv get kv/a", "kv put kv/b x=1"]


class Life:
    """Keeps the stable part of each result under a name. Addresses are replaced by the names of their nodes."""

    def __init__(self, cluster, cli, is_original):
        self.cluster, self.cli, self.is_original, self.seen = cluster, cli, is_original, {}

    def new(self):
        node = self.cluster.new(multiplier=10 if self.is_original else 30)  # The first node has to stay active.
        node.settings = f'{SETTINGS}api_addr = "{node.url}"\n'
        if self.is_original:
            node.binary, node.env = self.cli, {**VAULT_ENVIRONMENT, "HOME": str(node.dir)}
            node.storage.mkdir()
        return node.start(START_TIMEOUT_S)

    def named(self, text):
        for node in self.cluster.nodes:
            text = re.sub(rf"127\.0\.0\.1:{node.port}\b", f"{node.node_id}:api", text)
            text = re.sub(rf"127\.0\.0\.1:{node.cluster_port}\b", f"{node.node_id}:cluster", text)
        return TIME.sub("TIME", re.sub(r"127\.0\.0\.1:\d+", "nobody", text))

    def stable(self, value):
        if isinstance(value, dict):
            return {k: type(v).__name__ if k in VARYING else self.stable(v) for k, v in value.items()}
        if isinstance(value, list):
            return sorted(map(self.stable, value), key=lambda v: str(v.get("api_address") or v.get("node_id") if isinstance(v, dict) else v))
        return self.named(value) if isinstance(value, str) else value

    def ask(self, name, node, line, body=None, **kw):
        method, target = line.split()
        with node.new_client() as client:
            response = client.raw(method, f"/v1/{target}", json.dumps(body) if isinstance(body, dict) else body, **kw)
        got = response.json if response.headers["Content-Type"] == "application/json" else None
        assert name not in self.seen
        self.seen[name] = self.stable({"HTTP status": response.status, **{h: response.headers[h] for h in HEADERS}, **(got or {})})

    def run(self, name, node, line):
        """Runs HashiCorp's command line, and the one that belongs to the node if the command can be repeated."""
        env = {**inherited_environment(), **VAULT_ENVIRONMENT, "HOME": str(node.dir), "VAULT_ADDR": node.url,
               "VAULT_TOKEN": node.root_token or "", "VAULT_MAX_RETRIES": "0"}
        for prefix, program in [("command", self.cli), ("own command", node.binary)][:2 if line in COMMANDS else 1]:
            done = subprocess.run([program, *line.split()], env=env, cwd=self.cluster.nodes[0].dir, capture_output=True, text=True,
                                  check=False)
            lines = re.sub(r" +", " ", re.sub(r"-{3,}", "---", self.named(VARYING_ROWS.sub(r"\1…", done.stdout)))).split("\n")
            # The order of members follows their ports.
            self.seen[f"{prefix}/{name}"] = {"exit code": done.returncode, "stdout": Text("\n".join(sorted(lines)))}

    def look(self, state, node):
        for query in HEALTH_QUERIES:
            self.ask(f"{state}/health?{query}", node, f"GET sys/health?{query}")
        self.ask(f"{state}/health by HEAD", node, "HEAD sys/health")
        for path in READS:
            self.ask(f"{state}/{path}", node, f"GET {path}")
        self.run(f"{state}/status", node, "status")

    def unseal(self, node):
        """HashiCorp's Vault is still sealed when it responds to the share that completes a join."""
        node.client.must(node.client.write("sys/unseal", key=node.keys[0]), 200)
        until(lambda: not node.client.read("sys/seal-status").json["sealed"], START_TIMEOUT_S)

    def settle(self):
        """Waits until all nodes vote, are healthy, and have told the active node of themselves."""
        first, nodes = self.cluster.nodes[0], self.cluster.nodes

        def settled():
            state = first.get(f"{RAFT}/autopilot/state")
            return (state and state["healthy"] and state["failure_tolerance"] == 1 and len(state["voters"]) == len(nodes)
                    and len(first.get("sys/ha-status")["nodes"]) == len(nodes) and all(n.health(standbyok="true") == 200 for n in nodes))
        until(settled, START_TIMEOUT_S, pause=0.1)


def found(life):
    first = life.new()
    life.look("new", first)
    life.unseal(first.init())
    by_role(first)
    first.mount("kv", "kv")
    first.put("kv/a", x="1")
    life.ask("alone/autopilot", first, f"GET {RAFT}/autopilot/configuration")
    life.ask("alone/leader", first, "GET sys/leader")
    first.put(f"{RAFT}/autopilot/configuration", server_stabilization_time="1s", last_contact_threshold="10m")


def join(life):
    first, second, third = life.cluster.nodes[0], life.new(), life.new()
    life.ask("join/no address", second, f"POST {RAFT}/join", {})
    life.ask("join/nobody there", second, f"POST {RAFT}/join", {"leader_api_addr": f"http://127.0.0.1:{free_port()}"})
    life.ask("join/a new node", second, f"POST {RAFT}/join", {"leader_api_addr": third.url})
    life.ask("join/good", second, f"POST {RAFT}/join", {"leader_api_addr": first.url + "/"})
    life.look("joining", second)
    life.unseal(second.knows(first))
    by_role(first, second)
    life.run("join", third, f"operator raft join {first.url}")
    life.unseal(third.knows(first))
    life.settle()
    life.ask("join/again", second, f"POST {RAFT}/join", {"leader_api_addr": first.url})
    life.ask("join/a member without an address", second, f"POST {RAFT}/join", {})


def serve(life):
    for role, node in zip(("active", "standby"), life.cluster.nodes):
        life.look(role, node)
        life.ask(f"{role}/write", node, "POST kv/b", {"x": "2"})
        life.ask(f"{role}/no token", node, "GET kv/a", by="")
        life.ask(f"{role}/members without a token", node, f"GET {RAFT}/configuration", by="")
        life.ask(f"{role}/step-down without a token", node, "PUT sys/step-down", by="")
        life.ask(f"{role}/step-down by GET", node, "GET sys/step-down")
        life.ask(f"{role}/write, not forwarded", node, "POST kv/b?a=b%20c", {"x": "2"}, headers=NO_FORWARDING)
        life.ask(f"{role}/read, not forwarded", node, "GET sys/policies/acl/none", headers=NO_FORWARDING)
        life.ask(f"{role}/X-Vault-Forward", node, "GET kv/a", headers={"X-Vault-Forward": "active-node"})
        life.ask(f"{role}/remove nobody", node, f"POST {RAFT}/remove-peer", {})
        life.ask(f"{role}/remove a stranger", node, f"POST {RAFT}/remove-peer", {"server_id": "n9"})
        life.ask(f"{role}/challenge for nobody", node, f"PUT {RAFT}/bootstrap/challenge", {})
        life.ask(f"{role}/restore no snapshot", node, f"POST {RAFT}/snapshot", b"no snapshot")
        for line in COMMANDS[1:]:
            life.run(f"{role}/{line}", node, line)
        life.run(f"{role}/snapshot save", node, f"operator raft snapshot save {role}.snap")
    first, standby = life.cluster.nodes[:2]
    for path in REDIRECTED:
        life.ask(f"redirect/{path}", standby, f"GET {path}")
    life.ask("standby/seal", standby, "PUT sys/seal")
    for name, body in AUTOPILOT_SETTINGS.items():
        life.ask(f"autopilot/{name}", first, f"POST {RAFT}/autopilot/configuration", body)
    life.ask("autopilot/result", first, f"GET {RAFT}/autopilot/configuration")


def restart(life):
    third = life.cluster.nodes[2]
    third.stop()
    life.look("sealed", third.start(START_TIMEOUT_S))
    life.unseal(third)
    life.settle()


def remove(life):
    first, _, third = life.cluster.nodes
    life.run("remove-peer", first, f"operator raft remove-peer {third.node_id}")
    until(lambda: third.client.read("sys/seal-status").json["sealed"], START_TIMEOUT_S)
    life.look("removed", third)
    life.ask("removed/join", third, f"POST {RAFT}/join", {"leader_api_addr": first.url})
    life.ask("removed/unseal", third, "PUT sys/unseal", {"key": third.keys[0]})


def restore(life):
    first, second, _ = life.cluster.nodes
    for role, node in ("standby", second), ("active", first):
        first.put("kv/a", x="changed")
        life.run(f"{role}/snapshot restore", node, "operator raft snapshot restore active.snap")
        if life.seen[f"command/{role}/snapshot restore"]["exit code"] == 0:
            until(lambda: first.get("kv/a") == {"x": "1"}, START_TIMEOUT_S)


def step_down(life):
    _, standby = by_role(*life.cluster.nodes[:2])
    life.run("step-down", standby, "operator step-down")
    life.seen["command/step-down"]["stdout"] = life.seen["command/step-down"]["stdout"].replace(standby.node_id, "standby")


def test_three_nodes_give_the_same_responses():
    cli = original("PEER_VAULT")
    lives = []
    for is_original in True, False:
        with RaftCluster() as cluster:
            lives.append(Life(cluster, cli, is_original))
            for stage in found, join, serve, restart, remove, restore, step_down:
                stage(lives[-1])
    comparison = Comparison("vault raft", release(cli, "version"))
    for name, their in lives[0].seen.items():
        comparison.add(name, lives[1].seen[name], their)
    comparison.check()
