"""Fixtures of rkt's end-to-end tests. RKT_BIN names the program under test (default build/bin/rkt). They run as
root, and skip where the kernel refuses what pods need. Their mounts are shared, as under systemd."""
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))

import pytest  # noqa: E402

from harness.mounts import enter_shared_namespace  # noqa: E402
from harness.net import Host, why_not  # noqa: E402
from harness.rkt import IN_VMS, Rkt, rkt_binary, why_no_pods  # noqa: E402

if not os.access(rkt_binary(), os.X_OK):
    pytest.exit(f"no rkt at {rkt_binary()}: ./dev build makes it, RKT_BIN names another", 2)


def pytest_runtest_setup(item):
    if IN_VMS and (mark := item.get_closest_marker("not_in_vm")):
        pytest.skip(f"does not apply to a virtual machine: {mark.kwargs['reason']}")


@pytest.fixture(scope="session", autouse=True)
def shared_mounts():
    if not why_no_pods():
        enter_shared_namespace()


@pytest.fixture
def rkt():
    """rkt with an empty data folder; at the end nothing may be left of its pods."""
    if why_no_pods():
        pytest.skip(why_no_pods())
    with Rkt() as r:
        yield r
        r("gc", "--grace-period=0s", "--expire-prepared=0s")
        assert r.left_behind() == []


@pytest.fixture
def host():
    """A host with a network of its own; at the end nothing may be left of its pods'."""
    if why_not():
        pytest.skip(why_not())
    with Host() as h:
        yield h
        for pod in h.pods:
            pod.down()
        assert h.settles() == []
