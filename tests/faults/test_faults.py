"""Clusters of processes that suffer, as long as FAULTS_SECONDS says: new lives, with the seeds from FAULTS_SEED on."""
import os
import pathlib
import subprocess
import sys

import pytest

from faults.lab import why_not
from harness.marks import needs_ours
from harness.seed import seed_from

LIFE_S = 40
SECONDS = int(os.environ.get("FAULTS_SECONDS", "120"))
SEED = seed_from("FAULTS_SEED")
SEEDS = range(SEED, SEED + max(1, round(SECONDS / LIFE_S)))


@needs_ours
@pytest.mark.skipif(why_not() is not None, reason=f"no network of its own: {why_not()}")
@pytest.mark.parametrize("seed", SEEDS, ids=lambda seed: f"seed{seed}")
def test_what_clients_were_told_stays_true(seed):
    life = subprocess.run([sys.executable, pathlib.Path(__file__).with_name("life.py"), str(seed),
                           str(min(SECONDS, LIFE_S))], capture_output=True, text=True, check=False)
    assert life.returncode == 0, life.stdout + life.stderr[-6000:]
    print(life.stdout)
