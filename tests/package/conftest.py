"""PACKAGE_DEBIAN names the releases, between spaces. The tests of a file follow one another on one machine."""
import os

import pytest

from harness.time_limit import TimeLimit

SUITES = (os.environ.get("PACKAGE_DEBIAN") or "bookworm trixie").split()
TEST_SECONDS = 2 * 3600  # a test may make a root and compile everything in it


def pytest_configure(config):
    config.pluginmanager.register(TimeLimit(TEST_SECONDS))


@pytest.fixture(scope="module", params=SUITES)
def suite(request):
    if os.geteuid() != 0:
        pytest.skip("clean roots need root")
    return request.param


broken = set()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.failed and item.get_closest_marker("step"):
        broken.add((item.path, item.callspec.params["suite"]))
    if report.failed and report.when == "call" and "m" in item.funcargs:
        report.sections.append(("the machine's journal", item.funcargs["m"].sh("journalctl -n 25 --no-hostname", status=None)))


def pytest_runtest_setup(item):
    if (item.path, item.callspec.params["suite"]) in broken:
        pytest.skip("an earlier step has failed")
