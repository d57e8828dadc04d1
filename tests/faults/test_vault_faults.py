"""Clusters of vault under faults. Each fault comes once, or again and again for VAULT_FAULTS_SECONDS."""
import os
import pathlib
import subprocess
import sys

import pytest

from faults.lab import why_not
from harness.marks import needs_ours
from harness.postgres import binaries
from harness.seed import seed_from
from harness.vault import vault_binary

SECONDS = os.environ.get("VAULT_FAULTS_SECONDS", "0")
SEED = str(seed_from("FAULTS_SEED"))


@pytest.mark.skipif(why_not() is not None, reason=f"no network of its own: {why_not()}")
@pytest.mark.skipif(binaries() is None, reason="PostgreSQL is not installed")
@pytest.mark.skipif(not os.access(vault_binary(), os.X_OK), reason="vault is not built")
@pytest.mark.parametrize("storage", ["raft", pytest.param("etcd", marks=needs_ours)])
def test_what_clients_were_told_stays_true(storage):
    life = subprocess.run([sys.executable, pathlib.Path(__file__).with_name("vault_life.py"), storage, SEED, SECONDS],
                          capture_output=True, text=True, check=False)
    assert life.returncode == 0, life.stdout + life.stderr[-6000:]
    print(life.stdout)
