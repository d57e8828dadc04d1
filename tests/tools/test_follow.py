"""A follower's copy stays current whatever happens to the connection and the store."""
import os
import queue
import shutil
import subprocess
import threading

import pytest

from harness.ports import free_port
from harness.server import etcd_binary, peer_binary

PROGRAM = os.path.join(os.path.dirname(etcd_binary()), "follow-keys")
PROGRAM = PROGRAM if os.access(PROGRAM, os.X_OK) else os.path.join(os.path.dirname(os.environ.get("OUR_ETCDCTL", PROGRAM)), "follow-keys")
pytestmark = pytest.mark.skipif(not os.access(PROGRAM, os.X_OK), reason=f"no {PROGRAM}: a build with -Dtests=true makes it")
PATIENCE_S = 20


class Follower:
    def __init__(self, endpoints, *prefixes):
        self.process = subprocess.Popen([PROGRAM, endpoints, *prefixes], stdout=subprocess.PIPE, text=True)
        self.lines = queue.Queue()
        threading.Thread(target=lambda: [self.lines.put(line.rstrip("\n")) for line in self.process.stdout], daemon=True).start()

    def until(self, *wanted):
        """Reads until all of these lines have come; what came on the way."""
        seen = []
        while not set(wanted) <= set(seen):
            seen.append(self.lines.get(timeout=PATIENCE_S))
        return seen


@pytest.fixture
def follow():
    made = []

    def start(*args):
        made.append(Follower(*args))
        return made[-1]
    yield start
    for f in made:
        f.process.kill()
        f.process.wait()


@pytest.fixture(params=["ours", "upstream"])
def server(request, new_server):
    if request.param == "ours":
        return new_server().start()
    if not peer_binary():
        pytest.skip("Debian's etcd-server is not installed")
    return new_server(binary=peer_binary()).start()


def test_it_reads_and_sees_each_change(server, follow):
    for first in range(0, 2100, 100):  # more than a page
        server.api.Txn(success=[{"request_put": {"key": b"/a/%04d" % i, "value": b"v"}} for i in range(first, first + 100)])
    server.api.Put(key=b"/b/x", value=b"not followed")
    f = follow(server.target, "/a/", "/c/")
    assert [line for line in f.until("read 2100") if not line.startswith("error ")] == [*("put /a/%04d=v" % i for i in range(2100)), "read 2100"]
    server.api.Put(key=b"/a/0001", value=b"new")
    f.until("put /a/0001=new", "changed 2100")
    server.api.Put(key=b"/b/x", value=b"still not")
    server.api.DeleteRange(key=b"/a/0002")
    assert "/b/" not in " ".join(f.until("gone /a/0002", "changed 2099"))
    server.api.Put(key=b"/c/1", value=b"")
    f.until("put /c/1=")


@pytest.mark.slow
def test_a_restart_loses_nothing(server, follow):
    server.api.Put(key=b"/a/1", value=b"one")
    f = follow(server.target, "/a/")
    f.until("read 1")
    server.kill()
    assert any(line.startswith("error ") for line in [f.lines.get(timeout=PATIENCE_S)])
    server.start()
    server.api.Put(key=b"/a/2", value=b"two")
    seen = f.until("put /a/2=two")
    assert not [line for line in seen if "/a/1" in line], "what has not changed is not told again"


def test_what_was_compacted_meanwhile_is_read_anew(server, follow):
    for i in range(3):
        server.api.Put(key=b"/a/%d" % i, value=b"old")
    f = follow(server.target, "/a/")
    f.until("read 3")
    os.kill(f.process.pid, 19)  # it sleeps over the changes
    server.kill()
    server.start()
    server.api.DeleteRange(key=b"/a/0")
    revision = [server.api.Put(key=b"/a/1", value=b"%d" % i).header.revision for i in range(5)][-1]
    server.api.Compact(revision=revision)
    os.kill(f.process.pid, 18)
    seen = f.until("gone /a/0", "put /a/1=4")
    assert "put /a/1=3" not in seen and "put /a/2=old" not in seen


def test_another_store_in_its_place_is_noticed(server, follow):
    """A member whose data was lost, or restored from an older backup, answers with lower revisions."""
    for i in range(20):
        server.api.Put(key=b"/a/1", value=b"%d" % i)
    f = follow(server.target, "/a/")
    f.until("read 1")
    server.api.Put(key=b"/a/1", value=b"watched")
    f.until("put /a/1=watched")
    server.kill()
    shutil.rmtree(server.data_dir)
    server.start()
    server.api.Put(key=b"/a/1", value=b"fresh")
    f.until("put /a/1=fresh")


def test_it_moves_to_the_endpoint_that_answers(server, follow, new_server):
    server.api.Put(key=b"/a/1", value=b"one")
    f = follow(f"127.0.0.1:{free_port()},{server.target}", "/a/")
    f.until("read 1")
