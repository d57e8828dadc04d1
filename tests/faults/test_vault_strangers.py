"""The cluster port of vault serves only nodes that were unsealed with the cluster's keys."""
import contextlib
import os
import socket
import ssl
import subprocess

import pytest

from harness.ports import free_port
from harness.server import Server
from harness.vault import vault_binary
from harness.vault_nodes import Node, active
from harness.vault_raft import RaftCluster
from harness.wait import PATIENCE_S, until

pytestmark = pytest.mark.skipif(not os.access(vault_binary(), os.X_OK), reason="vault is not built")

REQUEST = b"POST /forward HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


@pytest.fixture(params=["raft", "etcd"])
def new_cluster(request):
    """A function that makes a cluster of so many nodes with keys of its own. The active node comes first."""
    with contextlib.ExitStack() as stack:
        def on_etcd(count):
            etcd = stack.enter_context(Server()).start()
            first, *others = (stack.enter_context(Node(etcd.url)).talk_at(free_port()).start() for _ in range(count))
            active(first.init_and_unseal())
            active(first, *(node.knows(first).unseal() for node in others))
            return [first, *others]
        yield on_etcd if request.param == "etcd" else stack.enter_context(RaftCluster()).voters


def listens(node):
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", node.cluster_port)):
        return True
    return False


def test_a_client_without_the_key_of_the_cluster_gets_no_response(new_cluster, tmp_path):
    """With TLS 1.3 a client learns only at its first read that it was refused."""
    own = tmp_path / "own.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=stranger", "-keyout", own, "-out", own],
                   check=True, capture_output=True)
    for node in new_cluster(2):
        until(lambda: listens(node))
        for certificate in None, own:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            if certificate:
                context.load_cert_chain(certificate)
            with socket.create_connection(("127.0.0.1", node.cluster_port), PATIENCE_S) as plain:
                with contextlib.suppress(ssl.SSLError, ConnectionError), context.wrap_socket(plain) as s:
                    s.sendall(REQUEST)
                    assert s.recv(4096) == b""
        with socket.create_connection(("127.0.0.1", node.cluster_port), PATIENCE_S) as s, contextlib.suppress(ConnectionError):
            s.sendall(REQUEST)
            response = s.recv(4096)
            assert not response.startswith(b"HTTP/") or b"HTTPS" in response, response


def test_a_node_of_another_cluster_gets_no_response(new_cluster):
    """Our node takes the address at which the stranger expects the active node of its own cluster."""
    (ours,), (gone, stranger) = new_cluster(1), new_cluster(2)
    stranger.kill()
    gone.kill()
    ours.talk_at(gone.cluster_port).restart()
    active(ours).policy("ours", "# Nothing.")
    until(lambda: listens(ours))

    def refused():
        """A node logs only the first failure, which on a busy machine may be a timeout."""
        stranger.restart()
        assert stranger.client.read("sys/policies/acl/ours", by=ours.root_token).status in (307, 500, 503)
        return "certificate" in stranger.fresh_log()
    until(refused)


def test_the_key_share_of_another_cluster_lets_no_node_in(new_cluster):
    (ours,), (theirs,) = new_cluster(1), new_cluster(1)
    with RaftCluster() as raft, Node(getattr(ours, "etcd", "")).talk_at(free_port()) as on_etcd:
        if isinstance(ours, Node):
            new = on_etcd.start()
        else:
            new = raft.new("new").start()
            assert new.ask_to_join(ours).status == 200
        assert new.client.write("sys/unseal", key=theirs.keys[0]).status == 400
        assert new.health() == 503 and not listens(new)
        assert len(ours.client.read("sys/ha-status").json["nodes"]) == 1
        assert active(ours, new.knows(ours).unseal())
