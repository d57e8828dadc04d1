"""vault's metrics as Prometheus reads them, and a cluster's life that makes most of them appear."""
import re

from harness.vault_raft import by_role
from harness.wait import until

OPEN = "telemetry { unauthenticated_metrics_access = true }"
LABEL = r'(\w+)="((?:[^"\\]|\\.)*)"'


class Page:
    def __init__(self, node):
        with node.new_client("") as c:
            text = c.must(c.read("sys/metrics", headers={"Accept": "application/openmetrics-text;version=1.0.0"})).text
        types = re.findall(r"^# TYPE (\w+) (\w+)$", text, re.M)
        lines = [re.fullmatch(rf"(\w+)({{(?:{LABEL},?)+}})? (\S+)", line) for line in text.splitlines() if line[0] != "#"]
        self.types, self.series = dict(types), [(m[1], dict(re.findall(LABEL, m[2] or "")), float(m[5])) for m in lines]
        assert len(self.types) == len(types) and len({m.group(1, 2) for m in lines}) == len(lines)

    def sum(self, name, /, **labels):
        """None if no series matches."""
        values = [value for found, has, value in self.series if found == f"vault_{name}" and labels.items() <= has.items()]
        return sum(values) if values else None

    def shapes(self):
        """For each name, its type and the names of its labels."""
        return {name: (self.types[name], sorted(labels)) for name, labels, _ in self.series if name in self.types}


def live(nodes):
    """Uses a cluster of RaftCluster.voters, and returns the active node's page once it has counted everything."""
    first, second, *_ = by_role(*nodes)
    first.put("sys/audit/file", type="file", options={"file_path": "discard"})
    first.put("sys/auth/people", type="userpass")
    first.put("auth/people/users/ann", password="p", policies="team", token_ttl="90m")
    first.policy("team", 'path "kv/*" { capabilities = ["read"] }')
    first.put(f"{first.mount('ssh', 'ssh')}/roles/r", key_type="otp", default_user="u", cidr_list="127.0.0.0/8")
    first.put("ssh/creds/r", ip="127.0.0.1")
    second.put("kv/a", x=1)
    assert first.get("kv/a") and not first.get("kv/b")
    first.put("auth/token/create", ttl="1s", policies=["default"])
    first.put("auth/token/renew", token=first.put("auth/people/login/ann", password="p").auth["client_token"])
    late = "token_count_by_policy token_count_by_auth token_count_by_ttl token_count secret_kv_count identity_entity_alias_count identity_entity_count"
    return until(lambda: (page := Page(first)).sum("expire_lease_expiration") and all(map(page.sum, late.split())) and page)
