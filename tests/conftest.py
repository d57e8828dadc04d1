"""Fixtures of the end-to-end and damage tests. ETCD_BIN names the server under test (default
build/bin/etcd); with Debian's /usr/bin/etcd the same tests check themselves against upstream."""
import gc
import os
import pathlib
import sys
import zlib

os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# gRPC would stop its threads for a fork, and start them in the child too. It can still hang at one, which harness/users.py avoids.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
gc.set_threshold(20000)  # By default, Python would search the thousands of collected tests for garbage again and again.
sys.path.insert(0, str(pathlib.Path(__file__).parent))

import pytest  # noqa: E402

from harness.api import Api  # noqa: E402
from harness.aws import Aws, moto_server  # noqa: E402
from harness.hsm import make_token  # noqa: E402
from harness.build import sanitized  # noqa: E402
from harness.ctl import Ctl  # noqa: E402
from harness.server import Server, etcd_binary  # noqa: E402
from harness.time_limit import TimeLimit  # noqa: E402

# These tests cannot run without etcd. Those of other parts check for their own programs.
NEED_ETCD = [pathlib.Path(__file__).parent / name for name in ("etcd", "crash", "faults", "peers", "tools", "stead")]
# ./dev test gives whole files to workers: what takes longest comes first, so that nobody waits for it at the end.
LONGEST = ["test_database", "test_net_crash", "test_engine", "test_cluster_mixed", "test_cluster", "test_etcdctl_compat",
           "test_locksmith", "test_bad_input"]
TEST_SECONDS = 900  # several times what the longest test takes with sanitizers on a busy machine


def pytest_configure(config):
    config.pluginmanager.register(TimeLimit(TEST_SECONDS))


def pytest_collect_file(file_path):
    is_test = file_path.match("test_*.py")  # pytest 8 also asks about the files beside this one
    if is_test and set(NEED_ETCD) & set(file_path.parents) and not os.access(etcd_binary(), os.X_OK):
        pytest.exit(f"no etcd at {etcd_binary()}: ./dev build makes it, ETCD_BIN names another", 2)


def in_shard(path):
    """With TEST_SHARD=2of3, a third of the files run. The name decides, so a new file moves no other."""
    number, count = map(int, (os.environ.get("TEST_SHARD") or "1of1").split("of"))
    return zlib.crc32(path.name.encode()) % count == number - 1


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if in_shard(item.path)]
    items.sort(key=lambda item: LONGEST.index(item.path.stem) if item.path.stem in LONGEST else len(LONGEST))
    for item in items:
        if (mark := item.get_closest_marker("no_sanitizer")) and sanitized():
            item.add_marker(pytest.mark.skip(**mark.kwargs))


@pytest.fixture(scope="module")
def moto():
    with moto_server() as port:
        yield port


@pytest.fixture
def aws(moto):
    """An account of AWS with nothing but an administrator."""
    with Aws(moto) as account:
        yield account


@pytest.fixture
def new_server():
    """A function that makes servers (not started); all are removed at the end."""
    made = []

    def make(**kw):
        made.append(Server(**kw))
        return made[-1]
    yield make
    for s in made:
        s.remove()


@pytest.fixture
def fresh(new_server):
    """A server of this test alone, with an empty store."""
    return new_server().start()


@pytest.fixture(scope="module")
def shared():
    """One server for the tests of a module that do not mind each other's keys."""
    with Server() as s:
        yield s.start()
        assert s.alive(), "the server died during these tests:\n" + s.log[-4000:]


@pytest.fixture
def api(shared):
    with Api(shared.target) as a:
        yield a


@pytest.fixture
def ctl(shared):
    return Ctl(shared)


@pytest.fixture
def key(request):
    """A prefix no other test uses."""
    return request.node.name.encode() + b"/"


@pytest.fixture(scope="module")
def hsm(tmp_path_factory):
    return make_token(tmp_path_factory.mktemp("hsm"))
