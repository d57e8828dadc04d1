"""A real kubelet runs its pods with `rkt cri` and with containerd. kubelet_steps.py has what is done with both clusters."""
import concurrent.futures
import os
import re
import subprocess

import pytest

from compare import Comparison
from harness.kubelet import Cluster, beside
from harness.node import Node, why_no_node
from kubelet_steps import PARALLEL, SERIAL
from originals import original, release

pytestmark = pytest.mark.slow
STEPS = PARALLEL | SERIAL
CRITEST_PASSES = 98  # Of the others of its 113, nine need AppArmor, five are benchmarks, and one needs an image of the internet.


def need_node(*programs):
    if reason := why_no_node(*programs):
        pytest.skip(reason)


def run_steps(containerd, apiserver, kubectl):
    """A finished future for each step."""
    with Node(containerd) as node:
        cluster = Cluster(node, apiserver, kubectl)
        results = {}
        for steps, workers in (PARALLEL, len(PARALLEL)), (SERIAL, 1):
            with concurrent.futures.ThreadPoolExecutor(workers) as pool:
                results |= {name: pool.submit(step, cluster) for name, step in steps.items()}
        return results


@pytest.fixture(scope="module")
def runs():
    """The clusters mostly wait, so both run at once."""
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    need_node(*beside(apiserver).values())
    runtimes = {"rkt": None}
    if os.environ.get("PEER_CONTAINERD"):
        need_node("runc")
        runtimes["containerd"] = original("PEER_CONTAINERD")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return {name: pool.submit(run_steps, path, apiserver, kubectl) for name, path in runtimes.items()}


@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("runtime", ["rkt", "containerd"])
def test_step(runs, runtime, step):
    if runtime == "containerd":
        original("PEER_CONTAINERD")
    runs[runtime].result()[step].result()


def test_both_runtimes_show_the_same(runs):
    comparison = Comparison("rkt cri beside containerd", release(original("PEER_CONTAINERD"), "--version"))
    for step in STEPS:
        both = [runs[runtime].result()[step] for runtime in ("rkt", "containerd")]
        if not any(future.exception() for future in both):  # test_step reports those.
            comparison.add(step, *(future.result() for future in both))
    comparison.check()


def test_critest():
    critest, mirror = original("PEER_CRITEST"), os.environ.get("PEER_CRITEST_MIRROR")
    if not mirror:
        pytest.skip("set PEER_CRITEST_MIRROR to the root directory of a docker-registry that has critest's images")
    need_node()
    with Node(mirror=mirror) as node:
        # A mirror that is made without the internet cannot have the digest that this one test names.
        done = subprocess.run(node.argv(f"TMPDIR={node.dir}", critest, f"--runtime-endpoint=unix://{node.socket}", "--ginkgo.no-color",
                                        f"--image-endpoint=unix://{node.socket}", "--ginkgo.skip=public image with digest"),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == 0, done.stdout[-8000:]
    assert int(re.search(r"(\d+) Passed", done.stdout)[1]) >= CRITEST_PASSES
