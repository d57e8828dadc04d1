"""Years of `./dev year` with the seed of this run and the next one. test_upgrade_packages.py describes the variables."""
import os
import pathlib
import subprocess

import pytest

from harness.api import ROOT
from harness.kubelet import beside
from harness.seed import seed_from

pytestmark = pytest.mark.slow
STEADY_MINUTES = 10  # Twelve months make two hours.


def packages(variable):
    return os.environ.get(variable) or pytest.skip(f"set {variable} to a directory with those packages of stead")


@pytest.fixture
def kubernetes(tmp_path, monkeypatch):
    """The year wants all of Kubernetes' programs in one directory."""
    apiserver, kubectl = (pathlib.Path(os.environ.get(variable) or pytest.skip(f"set {variable} to the path of that program"))
                          for variable in ("PEER_KUBE_APISERVER", "PEER_KUBECTL"))
    for name, path in {"kube-apiserver": apiserver, "kubectl": kubectl, **beside(apiserver)}.items():
        (tmp_path / name).symlink_to(path.absolute())
    monkeypatch.setenv("KUBERNETES_BIN", str(tmp_path))


def play(offset, *flags):
    seed = seed_from() + offset
    done = subprocess.run([ROOT / "tests/fleet/year.py", f"--seed={seed}", "--packages", packages("PEER_STEAD_DEBS"), *flags],
                          capture_output=True, text=True)
    print(done.stdout, done.stderr)
    assert done.returncode == 0 and f"seed {seed}: 0 findings" in done.stdout


@pytest.mark.parametrize("offset", [0, 1])
def test_a_plain_year_has_no_finding(offset):
    play(offset, "--from", packages("PEER_STEAD_DEBS_0_4"))


@pytest.mark.parametrize("offset", [0, 1])
def test_a_trusted_year_has_no_finding(offset):
    play(offset, "--trusted")


@pytest.mark.parametrize("offset, servers", [(0, 3), (1, 1)])
def test_a_year_with_kubernetes_has_no_finding(kubernetes, offset, servers):
    play(offset, "--kubernetes", f"--servers={servers}")


def test_steady_load_fails_no_request_and_leaks_nothing(kubernetes):
    play(0, "--kubernetes", f"--steady={STEADY_MINUTES}")
