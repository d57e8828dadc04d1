"""Ten years of `./dev year` that begin with release 0.4, and three of a trusted fleet. test_upgrade_packages.py describes the variables."""
import os
import subprocess

import pytest

from harness.api import ROOT

pytestmark = pytest.mark.slow


def packages(variable):
    return os.environ.get(variable) or pytest.skip(f"set {variable} to a directory with those packages of stead")


def play(seed, *flags):
    done = subprocess.run([ROOT / "tests/fleet/year.py", f"--seed={seed}", "--packages", packages("PEER_STEAD_DEBS"), *flags],
                          capture_output=True, text=True)
    assert done.returncode == 0 and f"seed {seed}: 0 findings" in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize("seed", range(1, 11))
def test_a_year_has_no_finding(seed):
    play(seed, "--from", packages("PEER_STEAD_DEBS_0_4"))


@pytest.mark.parametrize("seed", range(1, 4))
def test_a_trusted_year_has_no_finding(seed):
    play(seed, "--trusted")
