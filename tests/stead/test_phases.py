"""./dev test fails when tests that it should have run did not run, and stops at Ctrl-C."""
import pathlib
import signal
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]
PYTEST_SELECTS_NOTHING = "run_pytest() { return 5; }; "


@pytest.mark.parametrize("phases, failed", [
    ("together 'phase one true' 'phase two true; false'", 0),
    ("together 'phase one false; phase two false' 'phase three true'", 2),
    ("together 'phase one true' 'kill -KILL $BASHPID; phase two true'", 1),
    ("together 'echo $NOT_SET; phase one true' 'phase two true'", 1),
    ("queue 2 'phase one false' 'phase two false' 'phase three true' 'phase four false'", 3),
    ("queue 1 'kill -KILL $BASHPID' 'phase two false'", 2),
    ("touch $1/build.log; build_once build true && phase one true", 1),  # The shell that began this build was killed.
    ("build_plain() { :; }; scripts/conda-peers() { :; }; need_prometheus() { die no; }; run_named peers", 1),
    ("build_asan() { :; }; together 'with_asan eval \"phase one true; exit 1\"'", 1),
    ("build_tsan() { :; }; phase() { [ $1 != etcd-tsan ] || exit 1; }; together phase_tsan", 1),
    (PYTEST_SELECTS_NOTHING + "parts build '' 'not slow' vault", 1),
    (PYTEST_SELECTS_NOTHING + "parts build '' 'slow and no_sanitizer' vault", 0),
])
def test_failures_are_counted(tmp_path, phases, failed):
    script = f'source ./dev --help; REPORTS=$1; {{ {phases}; }} || true; scripts/count-tests "$1"'
    done = subprocess.run(["bash", "-c", script, "bash", tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert (done.stdout.splitlines()[-1], done.returncode) == (f"0 passed, {failed} failed", min(failed, 1)), done.stderr


def test_a_queue_runs_each_script_once_and_two_at_a_time(tmp_path):
    """The first two scripts need each other: a named pipe opens only when both ends do."""
    script = """source ./dev --help; REPORTS=$1; cd "$1"; mkfifo pipe
        queue 2 'echo one >pipe' 'cat pipe >>ran' 'echo two >>ran' "echo 'three  $' >>ran\""""
    subprocess.run(["bash", "-c", script, "bash", tmp_path], cwd=ROOT, capture_output=True, check=True, timeout=60)
    assert sorted((tmp_path / "ran").read_text().splitlines()) == ["one", "three  $", "two"]


def test_a_test_that_was_interrupted_by_the_time_limit_does_not_count_as_passed(tmp_path):
    (tmp_path / "part.junit.xml").write_text('<testsuite><testcase classname="a" name="b"/><testcase time="0.000"/></testsuite>')
    (tmp_path / "failed-phases").write_text("part\n")
    done = subprocess.run([ROOT / "scripts/count-tests", tmp_path], capture_output=True, text=True)
    assert (done.stdout.splitlines()[-2:], done.returncode) == (["failed: phase part", "1 passed, 1 failed"], 1), done.stderr


def test_no_phase_begins_after_ctrl_c(tmp_path):
    """The runner signals the process group, as a terminal does. Like pytest, it catches the signal and exits with a status."""
    script = """source ./dev --help; BUILD_DIR=$1 ISOLATED=(env)
        runner() { bash -c 'trap "exit 2" INT; kill -INT 0; sleep 60'; }
        phase_first() { together 'phase one runner; phase two touch "$BUILD_DIR/ran"'; }
        phase_second() { phase three touch "$BUILD_DIR/ran"; }
        begin_reports; test_phases first second"""
    done = subprocess.run(["env", "--default-signal=INT", "bash", "-c", script, "bash", tmp_path], cwd=ROOT,
                          start_new_session=True, capture_output=True, text=True)
    assert not (tmp_path / "ran").exists()
    assert (done.stderr.splitlines()[-1], done.returncode) == (f"dev: interrupted; the logs are in {tmp_path}/reports", -signal.SIGINT)


def in_dev(script, *arguments):
    return subprocess.run(["bash", "-c", f"source ./dev --help >/dev/null; {script}", "bash", *arguments], cwd=ROOT,
                          capture_output=True, text=True, timeout=60)


def test_phases_are_packed_by_the_table(tmp_path):
    """The two that share the machine need each other: a named pipe opens only when both ends do."""
    (tmp_path / "costs").write_text("# comment\n\nshort 1 1 1 build-x -\nlong-* 9 1 3 build-x -\n* 5 2 4 - -\n")
    done = in_dev("""REPORTS=$1 COSTS=costs JOBS=4; cd "$1"; mkfifo pipe
        build_x() { echo build >>ran; }
        phase_alone() { echo "alone $WORKERS" >>ran; }
        phase_long() { echo "long $WORKERS $SHARD" >pipe; }
        phase_short() { cat pipe >>ran; }
        pack short long-2of3 alone""", tmp_path)
    assert (tmp_path / "ran").read_text().splitlines() == ["build", "alone 8", "long 6 2of3"], done.stderr


@pytest.mark.parametrize("ci, status", [("", 0), ("true", 1)])
def test_a_server_that_cannot_be_fetched_fails_ci(tmp_path, ci, status):
    done = in_dev('CI=$2 ROOT=$1 PEER_NGINX=$1/none; unpack() { false; }; need_nginx && true', tmp_path, ci)
    assert done.returncode == status and "could not fetch nginx" in done.stderr


def test_the_build_ends_when_an_installation_beside_it_fails(tmp_path):
    """A process that was left would keep the standard error open until the time limit."""
    done = in_dev("""BUILD_DIR=$1; mkfifo "$1/begun"; exec 7>&2; need() { :; }
        build_plain() { sh -c 'echo >"$0/begun"; exec sleep 100' "$BUILD_DIR"; }
        verb_setup() { read -r <"$BUILD_DIR/begun"; die "no mirror"; }
        verb_test""", tmp_path)
    assert done.returncode == 1 and "no mirror" in done.stderr


@pytest.mark.parametrize("name", ["peers-4of3", "peers-0of3", "crash-1of2", "none-asan"])
def test_a_phase_that_would_run_nothing_is_refused(name):
    assert in_dev('check_arguments test "$1"', name).returncode == 3


@pytest.mark.parametrize("phase", ["phase lint verb_lint", "run_named linters"])
def test_linters_that_lack_the_history_are_skipped_and_have_not_passed(tmp_path, phase):
    done = in_dev(f"""REPORTS=$1; export GIT_DIR=$1/git; git init -q
        build_for_lint() {{ :; }}; build_plain() {{ :; }}
        for name in banned arrows size docs web ruby padding; do eval "scripts/lint-$name() {{ :; }}"; done
        {phase} || true""", tmp_path)
    assert "skipped: lint-new: this clone lacks commit" in done.stderr and (tmp_path / "skipped-phases").exists()


def test_a_second_run_leaves_the_reports_of_the_first_alone(tmp_path):
    done = in_dev('BUILD_DIR=$1; (begin_reports); begin_reports; touch "$REPORTS/first.log"; (begin_reports)', tmp_path)
    assert done.returncode == 1 and "another ./dev test" in done.stderr and (tmp_path / "reports/first.log").exists()


def test_a_moved_checkout_is_configured_anew(tmp_path):
    done = in_dev("""BUILD_DIR=$1/build OPTIMIZATION= CFLAGS= calls=$1/calls
        env() { mkdir -p "$BUILD_DIR"; touch "$BUILD_DIR/build.ninja"; echo "$ROOT" >>"$calls"; }
        for ROOT in /old /old /new /new; do configure_plain false; done""", tmp_path)
    assert (tmp_path / "calls").read_text().split() == ["/old", "/new"], done.stderr
