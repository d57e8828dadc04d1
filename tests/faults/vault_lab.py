"""Three vault nodes in a Lab, each with a disk of its own, and a capture of the packets between them."""
import contextlib
import http.client
import os
import socket
import subprocess
import threading

from faults.lab import Lab, run
from harness.disk import fill_up
from harness.postgres import Postgres
from harness.server import Server
from harness.vault import Client
from harness.vault_nodes import Node
from harness.vault_raft import RAFT, RaftNode
from harness.wait import until

NODES = 3
ETCD = NODES  # Its place in the lab.
PATIENCE_S = 120  # What must happen counts as never only after this time.
DISK_BYTES = 1 << 30  # A tmpfs takes memory only for what is written.
ETH_P_ALL, SO_RCVBUFFORCE = 3, 33


class LabClient(Client):
    def _connect(self):
        return http.client.HTTPConnection(self.server.host, self.server.port, timeout=self.timeout)


class Disk:
    """A tmpfs, which is made smaller to fill it."""

    def __init__(self, path):
        self.path = path
        path.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", "disk", path)

    def _resize(self, size):
        """It fails if more than that is in use by now."""
        return subprocess.run(["mount", "-o", f"remount,size={size}", self.path], capture_output=True).returncode == 0

    def _used(self):
        fs = os.statvfs(self.path)
        return (fs.f_blocks - fs.f_bfree) * fs.f_frsize

    @contextlib.contextmanager
    def leaves(self, free_bytes):
        until(lambda: self._resize(self._used() + (free_bytes or 1 << 20)))
        if not free_bytes:
            fill_up(self.path)
        yield
        (self.path / "ballast").unlink(missing_ok=True)
        assert self._resize(DISK_BYTES)


class InLab:
    """A server that runs in a namespace of the lab."""

    def settle(self, place):
        self.place, self.host = place, Lab.address(place)
        self.disk = Disk(self.dir / "disk")
        return self

    def command(self):
        return [*Lab.inside(self.place), *super().command()]


class LabEtcd(InLab, Server):
    def settle(self, place):
        self.data_dir = self.dir / "disk/data"
        return super().settle(place)


class VaultInLab(InLab):
    def settle(self, place):
        self.storage = self.dir / "disk/data"
        self.env["TMPDIR"] = str(self.dir / "disk")  # With storage "etcd", the node keeps its copy there.
        return super().settle(place).talk_at(8201)

    @property
    def target(self):
        return f"{self.host}:{self.port}"

    def write_config(self):
        super().write_config()
        self.config_path.write_text(self.config_path.read_text().replace("127.0.0.1:", f"{self.host}:"))

    def new_client(self, token=None):
        return LabClient(self, self.root_token if token is None else token)

    def ask(self, method, path, body=None, by=None, timeout=2):
        """The response, or None if there was none. The connection is new, so that the request is never sent twice."""
        with LabClient(self, self.root_token, timeout) as c, contextlib.suppress(OSError, http.client.HTTPException):
            return c.call(method, path, body, by=by)
        return None

    def says(self, path, status):
        answer = self.ask("GET", path)
        return answer is not None and answer.status == status

    def unseal(self):
        """Repeats it, because the storage may be slow to respond."""
        def unsealed():
            answer = self.ask("PUT", "sys/unseal", {"key": self.keys[0]}, timeout=PATIENCE_S)
            return answer and answer.status == 200 and not answer.json["sealed"]
        until(unsealed, PATIENCE_S, 0.1)
        return self


class LabRaftNode(VaultInLab, RaftNode):
    pass


class LabEtcdNode(VaultInLab, Node):
    pass


def served(answer):
    return answer is not None and answer.status != 307 and answer.status < 500


class World:
    def __init__(self, storage):
        self.lab = Lab(NODES + 1)
        self.pg = Postgres()
        self.etcd = LabEtcd().settle(ETCD) if storage == "etcd" else None
        self.nodes = [self._node(i).settle(i) for i in range(NODES)]
        self.servers = [*self.nodes, *filter(None, [self.etcd])]

    def _node(self, i):
        if self.etcd:
            return LabEtcdNode(self.etcd.url)
        return LabRaftNode(f"n{i}", "trailing_logs = 200", multiplier=1)  # A node that was away needs a snapshot.

    def init(self):
        """That cannot be repeated, so the short timeouts of storage "etcd" come afterwards."""
        if self.etcd:
            self.etcd.start(PATIENCE_S)
        self.nodes[0].start(PATIENCE_S).init().stop()
        for node in self.nodes if self.etcd else []:
            node.block.update(lock_timeout="2s", request_timeout="2s")
        return self.nodes[0]

    def join(self):
        first, *others = (node.start(PATIENCE_S) for node in self.nodes)
        first.unseal()
        for node in others:
            node.knows(first)
        if not self.etcd:
            self.put(f"{RAFT}/autopilot/configuration", server_stabilization_time="0s")
        for node in others:
            assert self.etcd or until(lambda: node.ask_to_join(first).status == 200, PATIENCE_S, 0.1)
            node.unseal()
        if not self.etcd:
            until(lambda: list(first.members().values()) == [True] * NODES, PATIENCE_S)

    def call(self, method, path, body=None, by=None):
        """Repeats a request until some node has served it."""
        return until(lambda: next(filter(served, (n.ask(method, path, body, by) for n in self.nodes)), None), PATIENCE_S, 0.1)

    def put(self, path, **fields):
        """Repeats it after a refusal too, which may come of a database that was slow."""
        def done():
            answer = self.call("POST", path, fields)
            return answer.status in (200, 204) or "already in use" in answer.text or print(path, answer)
        until(done, PATIENCE_S, 1)

    def active(self):
        return until(lambda: next((n for n in self.nodes if n.says("sys/health", 200)), None), PATIENCE_S, 0.05)

    def others(self, node):
        return [n for n in self.nodes if n is not node]

    def remove(self):
        for server in self.servers:
            server.kill()
            run("umount", server.disk.path)
        self.pg.remove()
        for server in self.servers:
            server.remove()


class Capture(threading.Thread):
    """Looks for the secrets in each packet of the lab. Clients talk without TLS, which shows that a secret would be found."""

    def __init__(self):
        super().__init__(daemon=True)
        self.secrets, self.between_servers, self.with_clients, self.bytes = [], set(), set(), 0
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL))
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
        self.start()

    def run(self):
        servers = {socket.inet_aton(Lab.address(i)) for i in range(NODES + 1)}
        while True:
            packet, (_, _, kind, *_) = self.socket.recvfrom(1 << 17)
            internal = packet[12:16] in servers and packet[16:20] in servers
            if internal and kind == socket.PACKET_OUTGOING:  # It was seen on its way into the bridge.
                continue
            self.bytes += internal and len(packet)
            (self.between_servers if internal else self.with_clients).update(s for s in self.secrets if s in packet)
