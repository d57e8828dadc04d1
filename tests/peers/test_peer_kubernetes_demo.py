"""`stead demo kubernetes` with the real programs, and what it leaves of itself."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from harness.kube_machines import host_lacks
from harness.machines import script
from harness.node import CGROUPS
from harness.process import scratch_dir
from harness.ring import program
from harness.rkt import DEFAULT_PATH
from originals import original

pytestmark = pytest.mark.slow
# The settings that kubelet and kube-proxy would like to change, and the mounts, links and rules.
LOOK = """
cd /proc/sys
grep . vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/hostname kernel/keys/root_max* \
    net/ipv4/ip_forward net/ipv4/conf/all/route_localnet
cat /proc/self/mountinfo
ip -o link
iptables-save | grep -v '^#'
"""


def machine():
    return subprocess.run(["sh", "-c", LOOK], capture_output=True, text=True, env={"PATH": DEFAULT_PATH}).stdout


def traces(name):
    """The cgroups that are named after the demo's directory, and the processes in them."""
    found = [path for path, _, _ in os.walk(CGROUPS) if name in path]
    for file in pathlib.Path("/proc").glob("[0-9]*/cgroup"):
        with contextlib.suppress(OSError):
            found += [file] if name in file.read_text() else []
    return found


@pytest.mark.parametrize("interrupt", [False, True], ids=["whole", "ctrl-c"])
def test_the_demo_holds_and_leaves_nothing(interrupt, request):
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    if reason := host_lacks(apiserver) or script("check", status=None).stderr:
        pytest.skip(reason)
    tmp, before, said = scratch_dir("demo"), machine(), ""
    request.addfinalizer(lambda: shutil.rmtree(tmp))
    # A proxy and a kubeconfig of the user's must not matter.
    env = {"PATH": f"{os.path.dirname(kubectl)}:{DEFAULT_PATH}", "KUBERNETES_BIN": os.path.dirname(apiserver), "TMPDIR": tmp,
           "http_proxy": "http://127.0.0.1:1", "https_proxy": "http://127.0.0.1:1", "KUBECONFIG": "/dev/null",
           **{name: os.environ.get(name, "") for name in ("PG_BIN", "PEER_OPENSSH_SERVER")}}
    with subprocess.Popen(["env", "--default-signal=INT", program("stead"), "demo", "kubernetes"], env=env, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as demo:
        for line in demo.stdout:
            said += line
            if ("# stead init" if interrupt else "# stead kubectl set image") in line:
                [name] = os.listdir(tmp)
                assert machine() == before
                if interrupt:
                    os.killpg(demo.pid, signal.SIGINT)
    assert demo.returncode == (130 if interrupt else 0), said
    assert interrupt or " served, 0 failed" in said and "version 2, database user v-" in said
    assert interrupt or said.count("The drill has passed") == 3 or "They are left out" in said
    assert (machine(), traces(name), os.listdir(tmp)) == (before, [], [])
