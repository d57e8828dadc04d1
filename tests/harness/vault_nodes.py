"""Several vault servers on one etcd, and a relay that can cut one of them off."""
import contextlib
import http.client
import socket
import threading

from harness.vault import VaultServer
from harness.wait import until

# Far longer than a loaded machine stands still, so that a node loses the lock only when a test takes it away.
PATIENT = {"lock_timeout": "240s", "request_timeout": "60s"}


def etcd_block(name, address, **settings):
    lines = "".join(f'  {key} = "{value}"\n' for key, value in {"address": address, **settings}.items())
    return f'{name} "etcd" {{\n{lines}}}\n'


class ClusterNode(VaultServer):
    """A server with any storage that several share."""
    cluster_port = None

    def talk_at(self, port):
        """Gives it a cluster_addr, or another one."""
        self.cluster_port = port
        return self

    def write_config(self):
        super().write_config()
        if self.cluster_port:
            address = f"127.0.0.1:{self.cluster_port}"
            text = self.config_path.read_text().replace('listener "tcp" {\n', f'listener "tcp" {{\n  cluster_address = "{address}"\n', 1)
            self.config_path.write_text(f'{text}cluster_addr = "https://{address}"\n')

    def health(self, **query):
        """The status code, or None if the node does not respond."""
        with self.new_client("") as c, contextlib.suppress(OSError, http.client.HTTPException):
            return c.read("sys/health", **query).status
        return None

    def knows(self, other):
        """Takes the key shares and the root token of a server with the same data."""
        self.keys, self.threshold, self.root_token = other.keys, other.threshold, other.root_token
        self.close_clients()
        return self

    def leader(self):
        return self.client.read("sys/leader").json.get("leader_address")


class Node(ClusterNode):
    """etcd is the address setting, and block has the other settings of the storage block."""

    def __init__(self, etcd, block=None, **kw):
        super().__init__(**kw)
        self.etcd, self.block = etcd, {"ha_enabled": "true", **PATIENT, **(block or {})}

    def storage_block(self):
        return etcd_block("storage", self.etcd, **self.block)


def active(*nodes):
    """Waits until one of the nodes is active and the others know it, and returns it."""
    def found():
        leaders = [n for n in nodes if n.health() == 200]
        return len(leaders) == 1 and all(n.leader() == leaders[0].url for n in nodes) and leaders[0]
    return until(found)


def end_lease_of_lock(etcd, prefix="/vault/"):
    """Does at once what etcd does after the lock's timeout."""
    (lock,) = etcd.api.Range(key=f"{prefix}state/lock".encode()).kvs
    etcd.api.LeaseRevoke(ID=lock.lease)


class Relay:
    """Passes connections on to a port of loopback. Each direction can be held up, and goes on where it stopped."""

    def __init__(self, port):
        self.to = port
        self.requests, self.responses = threading.Event(), threading.Event()
        self.mend()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self):
        self.requests.clear()
        self.responses.clear()

    def mend(self):
        self.requests.set()
        self.responses.set()

    def reset(self):
        """Ends the connections that are open. What was held up is lost."""
        for s in self._sockets[1:]:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, _ = self._listener.accept()
                try:
                    far = socket.create_connection(("127.0.0.1", self.to))
                except ConnectionRefusedError:
                    near.close()
                    continue
                self._sockets += [near, far]
                for way in (near, far, self.requests), (far, near, self.responses):
                    threading.Thread(target=self._carry, args=way, daemon=True).start()

    @staticmethod
    def _carry(source, target, passes):
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                passes.wait()
                target.sendall(piece)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.reset()
        self.mend()
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        for s in self._sockets:
            s.close()


def stored_bytes(etcd):
    """The size of vault's log and snapshot, without etcd's history."""
    listed = etcd.api.Range(key=b"/vault/", range_end=b"/vault0", keys_only=True)
    return sum(len(etcd.api.Range(key=kv.key, revision=listed.header.revision).kvs[0].value) for kv in listed.kvs)
