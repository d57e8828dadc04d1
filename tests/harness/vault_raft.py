"""vault servers with storage "raft", and clusters of them."""
import contextlib
import http.client

from harness.ports import free_port
from harness.vault_nodes import ClusterNode, active
from harness.wait import until

RAFT = "sys/storage/raft"


class RaftNode(ClusterNode):
    """block is further text of the storage block. The multiplier makes a needless election on a loaded machine rare;
    None leaves the default."""

    def __init__(self, node_id, block="", multiplier=3, **kw):
        super().__init__(**kw)
        self.node_id, self.block, self.multiplier = node_id, block, multiplier
        self.talk_at(free_port())

    def storage_block(self):
        name = f'  node_id = "{self.node_id}"\n' if self.node_id else ""
        timing = "" if self.multiplier is None else f"  performance_multiplier = {self.multiplier}\n"
        return f'storage "raft" {{\n  path = "{self.storage}"\n{name}{timing}  {self.block}\n}}\n'

    def ask_to_join(self, other, **fields):
        with self.new_client("") as c:
            return c.write(f"{RAFT}/join", leader_api_addr=other.url, **fields)

    def join(self, other, **fields):
        answer = self.ask_to_join(other, **fields)
        assert answer.status == 200 and answer.json == {"joined": True}, answer
        return self.knows(other).unseal()

    def call(self, method, path, body=None, **kw):
        """Repeats a request until a leader has served it. A write may thus be made twice."""
        def served():
            with self.new_client() as c, contextlib.suppress(OSError, http.client.HTTPException):
                answer = c.call(method, path, body, **kw)
                return answer if answer.status not in (307, 500, 503) else None
            return None
        return until(served)

    def put(self, path, **fields):
        answer = self.call("POST", path, fields)
        assert answer.status in (200, 204), answer
        return answer

    def get(self, path):
        """The data, or None if there is nothing."""
        answer = self.call("GET", path)
        assert answer.status in (200, 404), answer
        return answer.data if answer.status == 200 else None

    def members(self):
        """For each node_id, whether it votes."""
        return {s["node_id"]: s["voter"] for s in self.get(f"{RAFT}/configuration")["config"]["servers"]}


class RaftCluster:
    """Makes nodes, and ends them all. The keywords are the defaults for RaftNode."""

    def __init__(self, **defaults):
        self.defaults, self.nodes = defaults, []

    def new(self, node_id=None, **kw):
        """A node that is not started."""
        self.nodes.append(RaftNode(f"n{len(self.nodes) + 1}" if node_id is None else node_id, **{**self.defaults, **kw}))
        return self.nodes[-1]

    def first(self, **kw):
        """An unsealed node that is alone. It has kv/, and lets new nodes vote at once."""
        node = self.new(**kw).start().init_and_unseal()
        node.mount("kv", "kv")
        node.put(f"{RAFT}/autopilot/configuration", server_stabilization_time="0s")
        return node

    def voters(self, count=3, **kw):
        """A cluster of so many voters. The active node comes first."""
        nodes = [self.first(**kw)]
        nodes += [self.new(**kw).start().join(nodes[0]) for _ in range(count - 1)]
        until(lambda: list(nodes[0].members().values()) == [True] * count)
        return by_role(*nodes)

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.remove()


def by_role(*nodes):
    """The nodes, once one of them is active, with that one first."""
    leader = active(*nodes)
    return [leader, *(n for n in nodes if n is not leader)]
