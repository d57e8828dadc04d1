"""The tools reach etcd through a Unix socket."""
import subprocess

import pytest

from harness.ring import confd, needs, program, until  # noqa: F401
from harness.server import inherited_environment

pytestmark = [needs("confd"), needs("locksmithctl")]


@pytest.fixture
def store(new_server):
    s = new_server()
    s.socket = f"unix://{s.dir}/socket"
    s.args = ["--listen-client-urls", f"{s.url},{s.socket}"]
    return s.start()


def test_confd_follows_keys(confd, store):  # noqa: F811
    c = confd("-backend", "etcdv3", "-node", store.socket)
    c.add("a", '{{getvs "/app/*"}}')
    c.start("-watch")
    until(lambda: c.read("a") == "[]")
    store.api.Put(key=b"/app/k", value=b"v")
    until(lambda: c.read("a") == "[v]")


def test_locksmithctl_takes_a_lock(store):
    subprocess.run([program("locksmithctl"), f"-endpoint={store.socket}", "lock", "machine"], check=True, env=inherited_environment())
    assert b"machine" in store.api.Range(key=b"\0", range_end=b"\0").kvs[0].value
