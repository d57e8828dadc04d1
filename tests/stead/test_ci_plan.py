"""Only a real pass is recorded, a change outdates the phases that depend on it, and CI and ./dev release run what is outdated."""
import fnmatch
import json
import os
import pathlib
import re
import runpy
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]
ROWS = [line.partition("#")[0].split() for line in (ROOT / "tests/costs").read_text().splitlines()]
PHASES = {row[0]: row[5].split(",") for row in ROWS if row and row[5] != "-"}


def test_dev_knows_every_phase_of_the_table_and_no_shard_is_missing():
    named = [name for name in PHASES if name != "quick"]
    subprocess.run(["bash", "-c", 'source ./dev --help >/dev/null; check_arguments test "$@"', "bash", *named], cwd=ROOT, check=True)
    for name, count in {(name.rpartition("-")[0], int(name[-1])) for name in PHASES if name[-3:-1] == "of"}:
        assert {f"{name}-{number + 1}of{count}" for number in range(count)} <= set(PHASES)


def test_a_phase_depends_on_the_parts_whose_programs_it_runs():
    declared = {path.parent.name: dict(re.findall(r"^part_(\w+) = '(.*)'", path.read_text(), re.M))
                for path in ROOT.glob("tests/*/meson.build")}
    for name, parts in PHASES.items():
        if "-asan" in name and not {"all", "files"} & set(parts) and parts != ["lib"]:
            patterns = declared[parts[0]]["programs"].split()
            used = {part for part, values in declared.items() for module in values.get("modules", "").split()
                    if any(fnmatch.fnmatch(module, pattern) or pattern == f"stead-{module}" for pattern in patterns)}
            assert used <= set(parts), name


@pytest.fixture
def plan(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "scripts")
    return runpy.run_path(str(ROOT / "scripts/ci-plan"))


def test_the_sanitized_tests_of_each_part_fit_into_ci_after_a_change_of_100_files(plan):
    table = plan["phases"].table()
    budget_s = plan["BUDGET_S"] - table["quick"].seconds - 100 * plan["LINT_FILE_S"]
    assert [name for name in PHASES if "-asan" in name and name not in plan["fit"]([name], table, budget_s)] == []


def test_the_phase_that_types_the_guides_which_no_test_names_depends_on_the_whole_manual():
    assert "files" in PHASES["stead-asan"]


def test_a_build_is_paid_once_and_two_phases_share_the_cores(plan):
    rows = "quick 1 2 2 - -\nlint 100 2 2 - -\nbuild-x 1000 2 2 - -\na 50 1 1 build-x all\nb 30 1 1 build-x all\nc 30 1 1 - all"
    assert plan["duration"](["b", "c", "a", "lint"], plan["phases"].parse_table(rows, [])) == 1000 + 100 + 60


# CI has room for one of these phases beside the linters.
SMALL = """quick 2370 2 2 - -
lint 0 2 2 - files
whole 100 2 2 - all
lib-asan 100 2 2 - lib
one-asan 100 2 2 - one
two-asan 100 2 2 - two
rkt-asan 100 2 2 - -
* 0 2 2 - -
"""
FILES = {
    "tests/costs": SMALL,
    "tests/allowed-skips": "# A comment.\nwhole  no * kernel\n",
    "tests/one/meson.build": "part_modules = 'one'\npart_tests = 'one'\n",
    "tests/one/test_a.py": 'GUIDE = "docs/guides/one.md"\n',
    "tests/two/meson.build": "part_modules = 'two'\npart_tests = 'two'\n",
    "tests/rkt/meson.build": "part_tests = 'rkt'\n",
    "src/one/a.c": '#include "near/a.h"\n',
    "src/two/a.c": "",
    "lib/near/a.c": '#include "far/a.h"\n',
    "lib/far/a.h": "",
    "lib/unused/a.h": "",
    "docs/guides/one.md": "",
    "scripts/tsan-tests": "",
    ".gitignore": "/build*/\n__pycache__/\n",
}
EVERY = ["lint", "whole", "lib-asan", "one-asan", "two-asan"]
# ./dev with phases that only say that they ran. A file in build/ with a phase's name holds more commands for it.
DEV = r"""source ./dev --help >/dev/null
    ISOLATED=(env)
    need() { :; }; verb_setup() { :; }; find_peers() { :; }; build_plain() { [ ! -f build/build ] || source build/build; }
    build_packages() { echo packages >>build/ran; }
    test_case() { echo "<testcase classname='file' name='$1'>${2:-}</testcase>"; }
    junit() { echo "<testsuite>$(test_case a)$(test_case b "${2:-}")</testsuite>" >"$REPORTS/$1.junit.xml"; }
    work() { echo "$1" >>build/ran; junit "$1"; [ ! -f "build/$1" ] || source "build/$1"; }
    phase_whole() { phase whole work whole; }
    asan_part() { phase "$1-asan" work "$1-asan"; }
    verb_lint() { work lint; }
    main "$@" """


class Repository:
    def __init__(self, directory):
        self.dir = directory
        for name in ("scripts", "build"):
            (directory / name).mkdir()
        for name in ("dev", "scripts/ci-plan", "scripts/count-tests", "scripts/phases.py", "scripts/record", "scripts/test-phases"):
            shutil.copy(ROOT / name, directory / name)
        self.run("git", "init", "-q")
        self.commit(FILES)

    def run(self, *command, **variables):
        return subprocess.run(["env", "--default-signal=INT", *command], cwd=self.dir, env={"PATH": os.environ["PATH"], **variables},
                              capture_output=True, text=True, start_new_session=True)

    def write(self, files):
        for name, text in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_text(text)

    def commit(self, files, *flags):
        self.write(files)
        self.run("git", "add", ".")
        self.run("git", "-c", "user.name=test", "-c", "user.email=test@invalid", "commit", "--allow-empty", "-m", "change",
                 *flags).check_returncode()
        return self.run("git", "rev-parse", "HEAD").stdout

    def dev(self, *words, **variables):
        """The exit status, and the phases that ran."""
        self.write({"build/ran": ""})
        self.done = self.run("bash", "-c", DEV, "bash", *words, **variables)
        return self.done.returncode, (self.dir / "build/ran").read_text().split()

    def due(self):
        return self.run("scripts/record", "due").stdout.split()

    def record(self):
        return json.loads((self.dir / "tests/record.json").read_text())


@pytest.fixture
def repo(tmp_path):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    return Repository(tmp_path)


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    made = Repository(tmp_path_factory.mktemp("released"))
    status, ran = made.dev("release")
    assert (status, sorted(ran[:-1]), ran[-1]) == (0, sorted(EVERY), "packages"), made.done.stderr
    made.commit({})
    return made


@pytest.fixture
def passed(released):
    """A repository in which every phase has passed."""
    head = released.run("git", "rev-parse", "HEAD").stdout.strip()
    yield released
    released.run("git", "reset", "--hard", head)
    released.run("git", "clean", "-fdx")
    (released.dir / "build").mkdir()


@pytest.mark.parametrize("path, due", [
    ("src/one/a.c", "lint whole one-asan"), ("src/two/new.c", "lint whole two-asan"), ("tests/two/test_b.py", "lint whole two-asan"),
    ("lib/far/a.h", "lint whole lib-asan one-asan"), ("lib/unused/a.h", "lint whole lib-asan"),
    ("docs/guides/one.md", "lint whole one-asan"), ("NEWS.md", "lint"), ("tests/peers/test_a.py", "lint whole"),
    ("tests/harness/a.py", " ".join(EVERY)), ("a-new-kind/of/file", " ".join(EVERY)), ("bench/a.c", "lint"), (".ci/run", "lint"),
    ("tests/fuzz/corpus/a.learned", " ".join(EVERY)), ("tests/rkt/clock.c", " ".join(EVERY)), ("build/a.o", "")])
def test_a_change_outdates_the_phases_that_depend_on_it(passed, path, due):
    passed.write({path: "changed"})
    assert passed.due() == due.split()


def test_a_script_that_can_no_longer_be_run_is_a_change(passed):
    (passed.dir / "dev").chmod(0o644)
    assert passed.due() == EVERY


def test_a_removed_or_renamed_file_is_a_change(passed):
    (passed.dir / "src/two/a.c").rename(passed.dir / "src/two/b.c")
    assert "two-asan" in passed.due()
    (passed.dir / "src/two/b.c").unlink()
    assert "two-asan" in passed.due()


@pytest.mark.parametrize("older, newer", [("one", "two"), ("two", "one")])
def test_ci_begins_with_the_part_that_has_changed_last_and_says_what_is_left(passed, older, newer):
    passed.commit({f"src/{older}/b.c": ""})
    passed.commit({f"src/{newer}/b.c": ""})
    assert passed.run("scripts/ci-plan").stdout.splitlines()[1:] == [f"runs: lint {newer}-asan",
                                                                     f"left for ./dev release: whole {older}-asan"]


@pytest.mark.slow
def test_ci_goes_on_with_the_rest_and_with_new_seeds_once_a_phase_has_passed(passed):
    seed = passed.run("scripts/ci-plan", "seed").stdout
    passed.commit({"src/two/b.c": ""})
    assert passed.run("scripts/ci-plan", "seed").stdout == seed
    assert passed.dev("test", "deep") == (0, ["lint", "two-asan"])
    assert passed.run("scripts/ci-plan", "seed").stdout != seed
    assert passed.dev("test", "deep") == (0, ["lint", "whole"])
    passed.write({"build/lint": "false", "src/two/c.c": ""})
    assert passed.dev("test", "deep") == (1, ["lint"])


def test_the_linters_begin_where_they_have_last_passed_also_after_a_rebase(passed):
    linted = passed.run("git", "rev-parse", "HEAD~").stdout
    passed.commit({"src/two/b.c": ""})
    assert passed.run("scripts/ci-plan", "base").stdout == linted
    passed.run("git", "reset", "--soft", linted.strip())
    rebased = passed.commit({}, "--amend")
    passed.commit({"src/two/c.c": ""})
    assert passed.run("scripts/ci-plan", "base").stdout == rebased


@pytest.mark.parametrize("commands, why", [
    ("false", "has failed"), ("junit whole '<failure/>'", "has failed"), ("echo needs root; return 77", "has not run whole"),
    ("echo 1 >src/two/a.c", "have changed while it ran"), ("echo 1 >src/two/a.c; git checkout src", "have changed while it ran")])
def test_only_a_real_pass_is_recorded(repo, commands, why):
    repo.write({"build/whole": commands})
    assert repo.dev("release", "whole") == (1, ["whole"])
    assert why in repo.done.stderr and not (repo.dir / "tests/record.json").exists()


@pytest.mark.parametrize("words", ["release whole two-asan", "test deep"])
def test_a_file_that_has_changed_since_the_build_is_not_taken_for_tested(repo, words):
    repo.write({"build/build": "echo 1 >src/two/a.c"})
    assert repo.dev(*words.split())[0] == 1 and "changed since this run began" in repo.done.stderr
    assert {"whole", "two-asan"} <= set(repo.due())


@pytest.mark.slow
def test_a_change_during_a_release_spares_the_phases_that_do_not_depend_on_it(repo):
    repo.write({"build/one-asan": "echo 1 >src/two/a.c"})
    assert repo.dev("release", "one-asan", "two-asan", "lib-asan") == (1, ["one-asan", "lib-asan"])
    assert repo.dev("release", "one-asan", "two-asan", "lib-asan") == (0, ["two-asan"])


@pytest.mark.parametrize("name", ["VAULT_BIN", "TWO_BIN", "TWO_CTL_BIN", "VAULT_CRASH_ROUNDS", "LSAN_OPTIONS", "CFLAGS", "SLOW"])
def test_a_run_on_other_programs_or_with_other_tests_is_refused(repo, name):
    assert repo.dev("release", "whole", **{name: "1"}) == (3, [])
    assert f"while {name} is set" in repo.done.stderr


def test_the_variables_of_other_software_are_no_obstacle(repo):
    assert repo.dev("release", "whole", PG_BIN="/a", NVM_BIN="/b") == (0, ["whole"])


@pytest.mark.slow
def test_the_linters_are_not_recorded_for_files_that_they_have_not_read(repo):
    assert repo.dev("release", "lint", "whole", CI_BASE="HEAD") == (1, ["whole", "lint"])
    assert "while CI_BASE is set" in repo.done.stderr and list(repo.record()) == ["whole"]
    repo.write({"src/two/new.c": ""})
    assert repo.dev("release", "lint", "whole") == (1, ["whole", "lint"])
    assert "git add src/two/new.c" in repo.done.stderr
    repo.run("git", "add", ".")
    assert repo.dev("release", "lint", "whole", "lint") == (0, ["lint"])


def test_a_failure_withdraws_the_pass_of_the_same_files(passed):
    passed.write({"build/lint": "false"})
    assert passed.dev("test", "deep") == (1, ["lint"])
    assert passed.due() == ["lint"]


@pytest.mark.parametrize("phase, reason, status", [("whole", "no such kernel", 0), ("whole", "PEER_X names nothing", 1),
                                                   ("one-asan", "no such kernel", 1)])
def test_a_skip_is_recorded_and_only_a_listed_one_is_a_pass_for_a_release(repo, phase, reason, status):
    repo.write({f"build/{phase}": f"""junit {phase} '<skipped message="{reason}"/>'"""})
    assert repo.dev("release", phase) == (status, [phase])
    assert (repo.record()[phase]["passed"], repo.record()[phase]["skips"]) == (1, {reason: 1})
    assert (reason in repo.run("scripts/record").stdout) == bool(status)


def test_the_page_says_what_each_phase_lacks_and_outdates_none(passed):
    def rows():
        passed.run("scripts/record", "page").check_returncode()
        text = (passed.dir / "docs/tested.md").read_text()
        assert text.startswith("Before.\n") and text.endswith("After.\n")
        return re.search(r"\d+ of \d+ phases", text)[0], dict(re.findall(r"^\| `(.*)` \|[-\d ]*\| (.*) \|$", text, re.M))

    passed.write({"docs/tested.md": "Before.\n<!-- From here on made by scripts/record. -->\n<!-- Up to here made by scripts/record. -->\nAfter.\n"})
    assert rows() == ("5 of 5 phases", dict.fromkeys(EVERY, "2 | 0 | passed")) and passed.due() == []
    record = passed.record()
    record["lib-asan"]["skips"], record["vm-2of2"] = {"PEER_X names nothing": 3}, record["whole"]
    passed.write({"src/two/b.c": "", "tests/record.json": json.dumps(record),
                  "tests/costs": "os 1 2 2 - all\nvm-1of2 1 2 2 - all\nvm-2of2 1 2 2 - all\n" + SMALL})
    assert rows() == ("1 of 7 phases", {
        "os": "| | no pass is recorded", "vm": "2 | 0 | only 1 of its 2 parts have passed", "one-asan": "2 | 0 | passed",
        "lib-asan": "2 | 3 | passed, but has left out tests",
        **dict.fromkeys(["lint", "whole", "two-asan"], "2 | 0 | passed before the last changes")})


@pytest.mark.slow
def test_a_release_goes_on_where_it_was_stopped_and_builds_packages_only_at_the_end(repo):
    repo.write({"build/one-asan": """bash -c 'trap "exit 2" INT; kill -INT 0; sleep 60'""", "build/lint": "false"})
    status, before = repo.dev("release")
    assert status != 0 and before == ["whole", "lib-asan", "one-asan"]
    repo.write({"build/one-asan": ""})
    assert repo.dev("release") == (1, ["one-asan", "two-asan", "lint"])
    repo.write({"build/lint": ""})
    assert repo.dev("release") == (0, ["lint", "packages"])
    assert repo.run("scripts/record").returncode == 0


def test_what_a_killed_run_has_left_of_the_record_stops_no_release(passed):
    passed.write({"tests/record.json.new": "{"})
    assert passed.dev("release") == (0, ["packages"])


def test_a_release_is_made_of_a_commit(passed):
    passed.write({"bench/a.c": ""})
    assert passed.dev("release") == (1, []) and "bench/" in passed.done.stderr


@pytest.mark.parametrize("name, text, message", [
    ("tests/costs", SMALL + "second 100 3 2 - all\n", "tests/costs:9: expected"),
    ("tests/costs", SMALL + "second 100 2 2 - three\n", "parts that do not exist: three"),
    ("tests/record.json", "<<<<<<< HEAD\n", "tests/record.json is damaged")], ids=["row", "part", "record"])
def test_a_wrong_table_or_record_is_named(passed, name, text, message):
    passed.write({name: text})
    done = passed.run("scripts/ci-plan")
    assert done.returncode == 1 and message in done.stderr
