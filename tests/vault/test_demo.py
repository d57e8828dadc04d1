"""`stead demo vault`, with and without a PostgreSQL."""
import os
import subprocess

import pytest

from harness import postgres
from harness.ring import program

pytestmark = pytest.mark.slow


def demo(pg_bin):
    done = subprocess.run([program("stead"), "demo", "vault"], capture_output=True, text=True, env={**os.environ, "PG_BIN": str(pg_bin)})
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.skipif(not postgres.binaries(), reason="no PostgreSQL: ./dev test fetches one")
def test_a_user_of_postgresql_outlives_the_active_node():
    assert "orders has 42" in demo(postgres.binaries()).partition(" is active after ")[2]


def test_without_postgresql_its_scenes_are_left_out(tmp_path):
    assert demo(tmp_path).count("PostgreSQL is not installed") == 2
