"""CI keeps its budget, starves no phase, and has one plan for one commit."""
import importlib.machinery
import importlib.util
import os
import pathlib
import random
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]
LOADER = importlib.machinery.SourceFileLoader("ci_plan", str(ROOT / "scripts/ci-plan"))
ci = importlib.util.module_from_spec(importlib.util.spec_from_loader("ci_plan", LOADER))
LOADER.exec_module(ci)

PARTS = [path.parent.name for path in sorted(ROOT.glob("tests/*/meson.build")) if "\npart_modules" in path.read_text()]
TABLE = ci.read_table((ROOT / ci.COSTS).read_text(), [*PARTS, "lib"])
DEEP = [name for name, cost in TABLE.items() if cost.due]
# What is left after a large change, one of 200 C files.
BUDGET_S = ci.BUDGET_S - TABLE["quick"].seconds - TABLE["lint"].seconds - 200 * ci.LINT_FILE_S
# Only one of these phases fits into a round.
SMALL = f"""quick {ci.BUDGET_S - 150} 2 2 - -
lint 0 2 2 - -
first 100 2 2 - rotation
package 100 2 2 - debian/
*-asan 100 2 2 - -
"""


@pytest.mark.parametrize("share", [0, 0.3, 1])
def test_every_phase_comes_round_within_the_budget_however_much_changes(share):
    chance, plan, last = random.Random(1), ci.Plan([], [], []), dict.fromkeys(DEEP, 0)
    for number in range(200):
        before = plan
        plan = ci.next_plan(plan, {n for n in DEEP if "rotation" not in TABLE[n].due and chance.random() < share}, TABLE, BUDGET_S)
        assert 0 < ci.duration(plan.runs, TABLE) <= BUDGET_S
        assert before.overdue[:1] in ([], plan.runs[:1]), "this phase is too long for CI, and needs more shards"
        last.update(dict.fromkeys(plan.runs, number))
        assert [name for name in DEEP if number - last[name] > len(DEEP)] == []


def test_dev_knows_every_phase_of_the_table_and_no_shard_is_missing():
    subprocess.run(["bash", "-c", 'source ./dev --help >/dev/null; check_arguments test "$@"', "bash", *DEEP], cwd=ROOT, check=True)
    for name, count in {(name.rpartition("-")[0], int(name[-1])) for name in DEEP if name[-3:-1] == "of"}:
        assert {f"{name}-{number + 1}of{count}" for number in range(count)} <= set(DEEP)


def test_a_build_is_paid_once_and_two_phases_share_the_cores():
    table = ci.read_table(SMALL + "build-x 1000 2 2 - -\na 50 1 1 build-x a\nb 30 1 1 build-x b\nc 30 1 1 - c", [])
    assert ci.duration(["b", "c", "a", "first"], table) == 1000 + 100 + 60


class Repository:
    def __init__(self, directory):
        self.dir = directory
        (directory / "scripts").mkdir()
        shutil.copy(ROOT / "scripts/ci-plan", directory / "scripts")
        self.run("git", "init", "-q")
        self.commit(0, {"tests/tools/meson.build": "part_modules = 'confd'\npart_tests = 'tools'\n"})

    def run(self, *command, **variables):
        return subprocess.run(command, cwd=self.dir, env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True)

    def commit(self, hour, files):
        for name, text in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_text(text)
        self.run("git", "add", ".")
        self.run("git", "-c", "user.name=test", "-c", "user.email=test@invalid", "commit", "--allow-empty", "-m", "change",
                 GIT_COMMITTER_DATE=f"{1_800_000_000 + 3600 * hour} +0000").check_returncode()
        return self.run("git", "rev-parse", "HEAD").stdout

    def plan(self):
        """What runs, and what goes first in the next round."""
        return [line.partition(": ")[2] for line in self.run("scripts/ci-plan").stdout.splitlines()[1:3]]


@pytest.fixture
def repo(tmp_path):
    return Repository(tmp_path)


@pytest.mark.parametrize("path, runs", [("src/confd/a.c", "tools-asan"), ("tests/tools/test_a.py", "tools-asan"), ("README.md", "first"),
                                        ("lib/base/a.c", "lib-asan"), ("debian/rules", "package"), ("tests/new/meson.build", "new-asan")])
def test_what_has_changed_goes_first(repo, path, runs):
    repo.commit(10, {ci.COSTS: SMALL, path: "part_modules = 'new'\npart_tests = 'new'\n"})
    assert repo.plan()[0] == runs


def test_what_was_left_out_goes_first_in_the_next_round(repo):
    repo.commit(10, {ci.COSTS: SMALL, "src/confd/a.c": "1"})
    correction = repo.commit(12, {"README.md": ""})
    assert (repo.plan(), repo.run("scripts/ci-plan", "seed").stdout) == (["tools-asan", "first"], "1000\n")
    repo.commit(20, {"src/confd/a.c": "2"})
    assert (repo.plan(), repo.run("scripts/ci-plan", "seed").stdout) == (["first", "tools-asan package"], "2000\n")
    assert repo.run("scripts/ci-plan", "base").stdout == correction
    repo.commit(30, {})
    assert repo.plan() == ["tools-asan", "package lib-asan"]


def test_a_wrong_table_is_named_and_stops_no_later_round(repo):
    repo.commit(10, {ci.COSTS: SMALL + "second 100 3 2 - rotation\n"})
    done = repo.run("scripts/ci-plan")
    assert done.returncode == 1 and "tests/costs:6: expected" in done.stderr
    repo.commit(20, {ci.COSTS: SMALL})
    assert repo.plan()[0] == "first"
