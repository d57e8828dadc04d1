"""./dev test fails when tests that it should have run did not run."""
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]
PYTEST_SELECTS_NOTHING = "run_pytest() { return 5; }; "


@pytest.mark.parametrize("phases, failed", [
    ("together 'phase one true' 'phase two true; false'", 0),
    ("together 'phase one false; phase two false' 'phase three true'", 2),
    ("together 'phase one true' 'kill -KILL $BASHPID; phase two true'", 1),
    ("together 'echo $NOT_SET; phase one true' 'phase two true'", 1),
    (PYTEST_SELECTS_NOTHING + "parts build '' 'not slow' vault", 1),
    (PYTEST_SELECTS_NOTHING + "parts build '' 'slow and no_sanitizer' vault", 0),
])
def test_failures_are_counted(tmp_path, phases, failed):
    script = f'source ./dev --help; source scripts/test-phases; REPORTS=$1; {{ {phases}; }} || true; scripts/count-tests "$1"'
    done = subprocess.run(["bash", "-c", script, "bash", tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert (done.stdout.splitlines()[-1], done.returncode) == (f"0 passed, {failed} failed", min(failed, 1)), done.stderr
