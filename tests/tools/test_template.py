"""Templates give what Go's own text/template gives: outputs, and errors with their place.

GO: the go command (default: the one on the PATH; Debian's package golang-go). Without it these tests are skipped;
lib/template has its own."""
import json
import os
import re
import shutil
import subprocess
import sys

import pytest

from harness.api import ROOT
from harness.server import etcd_binary

HERE = ROOT / "tests/tools/template"
pytestmark = pytest.mark.slow  # Go first compiles its standard library.
sys.path.insert(0, str(HERE))

import cases  # noqa: E402
import generate  # noqa: E402

OURS = os.path.join(os.path.dirname(etcd_binary()), "template-render")
GENERATED = 3000
# What Go's versions say differently, and what is a slip of theirs: "reflect: call of reflect.Value.Type on zero Value".
WORDS = [(r"(incompatible types for comparison|non-comparable type).*", r"\1"), (r"(error calling \w+): reflect: .*", r"\1: "),
         (r"unexpected (right paren|\"\)\" in command)$", "unexpected )"),
         (r"(error calling len): len of nil pointer", r"\1: "), (r"^(template: t:\d+):\d+: (?!executing)", r"\1: ")]
RANGE_OVER_NUMBER = re.compile(r"range can't iterate over -?\d+$")


@pytest.fixture(scope="module")
def go(tmp_path_factory):
    """Go's renderer and its version."""
    command = os.environ.get("GO") or shutil.which("go")
    if not command:
        pytest.skip("no go here: Debian's golang-go brings it, GO names another")
    if not os.access(OURS, os.X_OK):
        pytest.skip(f"no {OURS}: a build with -Dtests=true makes it")
    program = tmp_path_factory.mktemp("go") / "render"
    env = {**os.environ, "GOCACHE": str(ROOT / ".cache/go"), "GOTOOLCHAIN": "local", "GOFLAGS": "", "GO111MODULE": "off", "CGO_ENABLED": "0"}
    subprocess.run([command, "build", "-o", program, HERE / "render.go"], check=True, env=env)
    said = subprocess.run([command, "version"], check=True, text=True, capture_output=True, env=env).stdout
    return program, tuple(map(int, re.search(r"go(\d+)\.(\d+)", said).groups()))


def render(program, jobs):
    done = subprocess.run([program], input="\n".join(map(json.dumps, jobs)), text=True, check=True, capture_output=True)
    return [json.loads(line) for line in done.stdout.split("\n") if line]


def plain(error):
    for pattern, text in WORDS:
        error = re.sub(pattern, text, error, flags=re.S)
    return error


def same_error(ours, theirs):
    """Go quotes the values that are redacted here."""
    parts = re.split(r"\[redacted (?:\[\]|\[string\]|[^]])*\]", plain(ours))
    return re.fullmatch(".*".join(map(re.escape, parts)), plain(theirs), flags=re.S)


def compare(go, texts, **more):
    jobs = [{"text": text, "data": cases.DATA, **more} for text in texts]
    ours, theirs = render(OURS, jobs), render(go[0], jobs)
    assert len(ours) == len(theirs) == len(jobs) > 0
    different = [(job["text"], our, their) for job, our, their in zip(jobs, ours, theirs)
                 if not (our["out"] == their["out"] and same_error(our["err"], their["err"]))
                 and not (go[1] < (1, 22) and RANGE_OVER_NUMBER.search(their["err"]))]  # a later Go can
    assert not different, "\n".join(map(str, different[:10]))


@pytest.mark.parametrize("group", ["OUTPUT", "TRIM", "BLOCKS", "TEMPLATES", "FIELDS", "FUNCTIONS", "COMPARE", "PRINTF", "BROKEN", "REAL", "TIMES"])
def test_templates_give_what_go_gives(go, group):
    compare(go, getattr(cases, group))


def test_what_later_versions_brought(go):
    known = [text for text, since in cases.NEWER if go[1] >= since]
    if not known:
        pytest.skip("this Go is older than all of it")
    compare(go, known)


@pytest.mark.parametrize("missing", ["default", "zero", "error"])
def test_missing_keys(go, missing):
    compare(go, cases.MISSING, missing=missing)


def test_what_is_refused_is_refused(go):
    jobs = [{"text": text, "data": cases.DATA} for text in cases.REFUSED]
    for program in (OURS, go[0]):
        assert all(done["err"] for done in render(program, jobs)), program


def test_random_templates_give_what_go_gives(go):
    seed = int(os.environ.get("SEED", "1"))
    compare(go, generate.templates(seed, GENERATED))
