"""Ten years of `./dev year`, each of which begins with release 0.4. test_upgrade_packages.py describes the variables."""
import os
import subprocess

import pytest

from harness.api import ROOT

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", range(1, 11))
def test_a_year_has_no_finding(seed):
    old, new = (os.environ.get(name) or pytest.skip(f"set {name} to a directory with those packages of stead")
                for name in ("PEER_STEAD_DEBS_0_4", "PEER_STEAD_DEBS"))
    done = subprocess.run([ROOT / "tests/fleet/year.py", f"--seed={seed}", "--from", old, "--packages", new], capture_output=True, text=True)
    assert done.returncode == 0 and f"seed {seed}: 0 findings" in done.stdout, done.stdout + done.stderr
