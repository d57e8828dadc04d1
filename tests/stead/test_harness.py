"""What keeps the tests themselves in bounds: the time limit of each, and the namespaces of a phase."""
import os
import pathlib
import subprocess
import sys
import xml.etree.ElementTree as ET

import pytest

from harness.api import ROOT
from harness.wait import PATIENCE_S, until

CONFTEST = """
from harness.time_limit import TimeLimit
def pytest_configure(config):
    config.pluginmanager.register(TimeLimit(2))
"""
# Every process that they start has the word in its command line.
STUCK = """
import subprocess, threading, pytest

def start(): return subprocess.Popen(["tail", "-f", "/dev/null", "{word}"], env={{}})
def forever(): threading.Event().wait()

@pytest.fixture(scope="module")
def shared(): return start()

@pytest.fixture
def no_end():
    start()
    yield
    forever()

@pytest.fixture
def no_beginning(): start().wait()

def test_call(shared):
    subprocess.run("setsid tail -f /dev/null {word} &", shell=True)
    forever()

def test_setup(no_beginning): pass
def test_teardown(no_end): pass
def test_next(shared): assert shared.poll() is None
"""


def running(word):
    return subprocess.run(["pgrep", "-f", word], capture_output=True, timeout=PATIENCE_S).stdout.split()


@pytest.mark.slow
def test_a_test_that_waits_forever_fails_alone(tmp_path):
    word = str(tmp_path / "word")
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_stuck.py").write_text(STUCK.format(word=word))
    subprocess.run([sys.executable, "-m", "pytest", "--junitxml=report.xml"], cwd=tmp_path, timeout=5 * PATIENCE_S,
                   env={"PATH": os.environ["PATH"], "PYTHONPATH": ROOT / "tests", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})
    said = {case.get("name"): "".join(case.itertext()) for case in ET.parse(tmp_path / "report.xml").iter("testcase")}
    for step, place in ("call", "test_call"), ("setup", "no_beginning"), ("teardown", "no_end"):
        assert f"the {step} took more than 2 s" in said[f"test_{step}"] and f"in {place}\n" in said[f"test_{step}"]
    assert word in said["test_call"].partition("--- killed")[2]
    assert said["test_next"] == ""
    until(lambda: not running(word))


def isolated(seconds, script):
    done = subprocess.run([ROOT / "scripts/isolate", str(seconds), "sh", "-c", script], capture_output=True, text=True,
                          timeout=2 * PATIENCE_S)
    if "no namespaces here" in done.stderr and subprocess.run(["unshare", "--net", "--pid", "--fork", "--mount-proc", "true"]).returncode:
        pytest.skip("namespaces need root or sudo")
    return done


def test_a_phase_has_loopback_only_and_keeps_its_user_and_status():
    done = isolated(PATIENCE_S, "id -u; readlink /proc/self/ns/net; ip -o link show up | cut -d: -f2; exit 7")
    user, network, *links = done.stdout.split()
    assert (done.returncode, int(user), links) == (7, os.getuid(), ["lo"])
    assert network != str(pathlib.Path("/proc/self/ns/net").readlink())


def test_a_phase_ends_in_time_with_all_that_it_has_started(tmp_path):
    word = str(tmp_path / "word")
    assert isolated(1, f"setsid tail -f /dev/null {word} >/dev/null 2>&1 & exec sleep 1000").returncode == 124
    assert not running(word)
