"""Fixtures of vault's end-to-end tests. VAULT_BIN names the server under test (default
build/bin/vault)."""
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))

import pytest  # noqa: E402

from harness.server import Server  # noqa: E402
from harness.vault import VaultServer, vault_binary  # noqa: E402
from harness.vault_nodes import Node, active  # noqa: E402
from harness.vault_raft import RaftCluster

if not os.access(vault_binary(), os.X_OK):
    pytest.exit(f"no vault at {vault_binary()}: ./dev build makes it, VAULT_BIN names another", 2)


@pytest.fixture
def new_vault():
    """A function that makes servers (not started); all are removed at the end."""
    made = []

    def make(**kw):
        made.append(VaultServer(**kw))
        return made[-1]
    yield make
    for s in made:
        s.remove()


@pytest.fixture
def fresh(new_vault):
    """A server of this test alone, initialised and unsealed, with nothing mounted."""
    return new_vault().start().init_and_unseal()


@pytest.fixture(scope="module")
def vault():
    """One unsealed server for the tests of a module that do not mind each other."""
    with VaultServer() as s:
        yield s.start().init_and_unseal()
        assert s.alive(), "the server died during these tests:\n" + s.log[-4000:]


@pytest.fixture
def root(vault):
    """A client with the root token."""
    with vault.new_client() as c:
        yield c


@pytest.fixture
def name(request):
    """A name no other test uses, good for mounts, roles, keys and users."""
    return "".join(c if c.isalnum() else "-" for c in request.node.name).strip("-").lower()


@pytest.fixture
def raft():
    with RaftCluster() as cluster:
        yield cluster


@pytest.fixture
def etcd():
    with Server() as server:
        yield server.start()


@pytest.fixture
def new_node(etcd):
    """A function that makes servers (not started) whose storage is that etcd, or the one at `address`."""
    made = []

    def make(address=None, **kw):
        made.append(Node(address or etcd.url, **kw))
        return made[-1]
    yield make
    for node in made:
        node.kill()
    for node in made:
        node.remove()


@pytest.fixture
def join(new_node):
    """A function that starts and unseals a node. The first one initializes the storage, mounts kv/ and is active."""
    first = []

    def make(address=None, **kw):
        node = new_node(address, **kw).start()
        if first:
            return node.knows(first[0]).unseal()
        first.append(node)
        active(node.init_and_unseal()).mount("kv", "kv")
        return node
    return make
