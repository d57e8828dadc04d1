"""`stead demo net`: flannel, rkt, announce, skydns and vulcand together."""
import os
import subprocess

import pytest

from harness.lan import lacks
from harness.ring import program
from harness.rkt import why_no_pods
from harness.wait import until

WHY_NOT = why_no_pods() or lacks("vxlan")
pytestmark = pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT or "")


def demo(directory, *wrapper):
    done = subprocess.run([*wrapper, program("stead"), "demo", "net"], capture_output=True, text=True, timeout=600,
                          env={**os.environ, "TMPDIR": str(directory)})
    assert done.returncode == 0, done.stdout + done.stderr
    assert not list(directory.iterdir())
    return done.stdout


@pytest.mark.slow
def test_a_host_is_lost_and_no_request(tmp_path):
    assert "  0 of " in demo(tmp_path)
    until(lambda: str(tmp_path) not in subprocess.check_output(["ps", "-eww", "-o", "args"], text=True))


def test_without_namespaces_it_is_left_out(tmp_path):
    assert "the part net is left out" in demo(tmp_path, "setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin")
