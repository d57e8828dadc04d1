"""Data folders that earlier versions wrote: images and pods go on as they were. One for each version of the format."""
import pathlib
import platform
import shutil
import subprocess
import tarfile

import pytest

from harness.cri import EXITED, NOT_READY, Cri

STORED = pathlib.Path(__file__).parent / "stored"
POD = "e928f15a-418d-49e6-9612-8bb2796ca5bf"
SANDBOX, KUBERNETES_UID = "4e4aaa9b-963b-4745-8108-739fb766a641", "e4669538-be56-4c71-9bfb-056fc0bdb56e"


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored image is for amd64")
def test_data_of_format_1_goes_on(rkt):
    with tarfile.open(STORED / "version-1.tar.xz") as t:
        t.extraction_filter = lambda member, _: member  # owners and modes as they were
        t.extractall(rkt.data, numeric_owner=True)
    rkt.uuids.add(POD)
    assert "example.com/hello:1.0" in rkt("image", "list").out
    key = rkt("image", "list", "--fields=id", "--full", "--no-legend").out.strip()
    assert "successfully verified" in (said := rkt("image", "verify", key)).out + said.err
    assert rkt("status", POD).out.startswith("state=prepared\n")
    assert "hello from before" in rkt("run-prepared", "--net=none", POD).out
    assert "hello from before" in rkt("--insecure-options=image", "run", "--net=none", "example.com/hello").out
    rkt("rm", POD)


@pytest.fixture
def cri(rkt, host):
    """It has /var/lib/rkt and /var/lib/cni of a fleet's worker, whose power was cut while kubelet's pod `shop` ran."""
    sample = STORED / "cri-1.tar.xz"
    subprocess.run(["tar", "-xf", sample, "-C", rkt.data, "--strip-components=1", "rkt"], check=True)
    host.run("tar", "-xf", sample, "-C", "/var/lib", "--exclude=10.244.1.2", "--exclude=stead-probe", "cni")  # Those are the agent's.
    try:
        with Cri(rkt, host=host) as server:
            yield server
    finally:
        # The harness kills the PIDs of pods that are left, and this pod's are from another machine.
        shutil.rmtree(rkt.data / "pods/run" / SANDBOX, ignore_errors=True)


def test_a_sandbox_of_format_1_is_reported_and_removed(cri, host):
    sandbox, = cri.ListPodSandbox().items
    assert (sandbox.id, sandbox.state, sandbox.metadata.name, sandbox.metadata.uid) == (SANDBOX, NOT_READY, "shop", KUBERNETES_UID)
    assert {pair.key: pair.value for pair in sandbox.labels}["app"] == "shop"
    assert {pair.key: pair.value for pair in sandbox.annotations}["note"] == "saved"
    containers = {container.metadata.name: cri.status(container.id) for container in cri.ListContainers().containers}
    assert {name: (c.state, c.exit_code, c.reason) for name, c in containers.items()} == {"ends": (EXITED, 3, "Error"),
                                                                                          "runs": (EXITED, 255, "Unknown")}
    runs = containers["runs"]
    assert (runs.started_at // 10**9, runs.log_path) == (1799418001, f"/var/log/pods/default_shop_{KUBERNETES_UID}/runs/0.log")
    assert {"/data", "/keys"} < {mount.container_path for mount in runs.mounts}
    assert "10.244.1.3" in host.run("ls", "/var/lib/cni/networks/pods")
    cri.RemovePodSandbox(id=SANDBOX)
    assert not cri.rkt.folder(SANDBOX) and "10.244.1.3" not in host.run("ls", "/var/lib/cni/networks/pods")


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored image is for amd64")
def test_a_layered_image_of_format_1_runs_under_cri(cri):
    image, = cri.ListImages().images
    assert image.repo_tags == ["example.com/hello:1.0"]
    assert cri.run(cri.sandbox(), None, image=image.id) == "hello from before"
