"""README, the tour and the guides: each command works as it stands there, and says what the page says. A guide that needs
more than an empty home folder is typed by a test of its own, as those of vault and rkt are in test_guide.py of each."""
import re
import shutil
import subprocess

import pytest

from harness.api import ROOT
from harness.marks import needs_peer
from harness.packaged import blocks
from harness.server import peer_binary, scratch_dir
from harness.typed import programs_under_test, steps_of, type_page, types_a_page


@pytest.fixture
def home():
    folder = scratch_dir("page")
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def guides_without_a_test():
    """So that a new guide is typed without anybody thinking of it."""
    tests = [path.read_text() for path in (*ROOT.glob("tests/*/test_*.py"), ROOT / "tests/package/machine.py")]
    guides = [str(path.relative_to(ROOT)) for path in sorted(ROOT.glob("docs/guides/*.md"))]
    return [page for page in guides if not any(f'"{page}"' in text for text in tests)]


def test_every_guide_has_a_test_or_commands_to_type():
    assert [page for page in guides_without_a_test() if not steps_of(ROOT / page)] == []


@pytest.mark.slow
@types_a_page
@pytest.mark.parametrize("page,section", [
    ("docs/guides/network.md", "Announcing a service without a fleet"), ("docs/guides/tour.md", "Running stead up with TLS"),
    ("docs/guides/tour.md", "Trying etcd"), ("docs/guides/tour.md", "Trying vault"),
    ("docs/guides/cluster.md", "Trying a cluster on one machine"), ("docs/guides/cluster.md", "Adding, replacing and removing members"),
    ("docs/guides/update.md", None),
    ("docs/guides/network.md", "Publishing a DNS record"), ("docs/guides/network.md", "Trying flannel on one machine"),
    ("docs/guides/tools.md", "Rebooting machines in turn"), ("docs/guides/tools.md", "Rendering files with confd"),
    ("docs/guides/tools.md", "Rendering secrets with consul-template"),
    ("docs/guides/cluster.md", "Discovering the first members"),
    *((page, None) for page in guides_without_a_test())])
def test_commands_work_as_typed(page, section, home):
    type_page(page, home, section=section)


@pytest.mark.slow
@types_a_page
@pytest.mark.parametrize("section", ["Running a first test", "Writing a profile", "Making sure that a pass proves something",
                                     "Checking sshd's effective settings", "Running a Goss file"])
def test_checking_works_as_typed(section, home):
    """tests/fleet/test_status.py types the section "Checking a fleet"."""
    type_page("docs/guides/check.md", home, section=section)


def test_the_drill_with_a_fault_is_valid(home):
    """It needs a fleet to run. The page's path is given in parts, so that guides_without_a_test() still has it typed."""
    [experiment] = [text for text in blocks(ROOT / "docs" / "guides" / "drill.md", "yaml") if "type: fault" in text]
    (home / "fault.yaml").write_text(experiment)
    said = subprocess.check_output([programs_under_test() / "stead", "drill", "validate", "fault.yaml"], cwd=home, text=True)
    assert said == "fault.yaml is valid.\n"


@types_a_page
def test_readme_works_as_typed(home):
    """Its store is the service of the package; here stead up stands in for that."""
    type_page("README.md", home, before="stead up --dir ~/node --services etcd >log 2>&1 & until stead etcdctl endpoint health; do :; done")


def test_readme_names_commands_that_other_tests_type():
    """Those that take many minutes: they stand in the guide to installing, which the tests of the packages type, or are verbs of ./dev."""
    typed = [step.command for step in steps_of(ROOT / "docs" / "guides" / "install.md")]
    verbs = re.findall(r"^  (\w+) ", subprocess.check_output([ROOT / "dev", "--help"], text=True), re.M)
    fenced = re.findall(r"^```(\w*)\n(.*?)^```$", (ROOT / "README.md").read_text(), re.M | re.S)
    commands = [line.partition("  #")[0].strip() for kind, text in fenced if not kind for line in text.splitlines()]
    assert commands and [c for c in commands if c not in typed and c.removeprefix("./dev ").split()[0] not in verbs] == []


@pytest.mark.slow
@types_a_page
@needs_peer
def test_moving_works_as_typed(home, new_server):
    """The page begins with a snapshot of upstream's etcd and the data directory it has left."""
    theirs = new_server(binary=peer_binary()).start()
    for name, state in (b"web1", b"up"), (b"web2", b"up"), (b"web2", b"down"):
        theirs.api.Put(key=b"machines/" + name, value=state)
    (home / "backup.db").write_bytes(b"".join(r.blob for r in theirs.api.snapshot()))
    theirs.api.Put(key=b"later", value=b"")
    theirs.kill()
    theirs.data_dir.rename(home / "old.etcd")
    type_page("docs/guides/cluster-migration.md", home)


@types_a_page
@pytest.mark.parametrize("says,good", [
    ("$ echo one\none\n", True),
    ("$ echo one\ntwo\n", False),
    ("$ echo one; echo two\none\n", False),
    ("$ echo one; echo two\n...\ntwo\n", True),
    ("$ false || echo took 5 ms\ntook ... ms\n", True),
    # Numbers of this run stand for those of the page, and are the same each time.
    ("$ N=$(od -An -tx8 -N8 /dev/urandom); echo $N\n694d5765fc71500b\n$ [ 694d5765fc71500b = $N ] && echo same\nsame\n", True),
    ("$ echo 0123456789ab\nffffffffffff\n$ echo 0123456789ac\nffffffffffff\n", False),
    # What goes on is left running, and the next terminal knows what was exported.
    ("$ export A=b\n$ echo up; exec sleep 1000\nup\n$ echo $A\nb\n", True),
    ("$ cat <<'END'\nx\nEND\nx\n", True),
    ("$ echo 'one\ntwo' # don't\none\ntwo\n", True),
    # What fails has to be shown.
    ("$ echo oh; false\n...\n", False),
    ("$ echo oh; false\noh\n", True),
    # What is typed at a command stands below it, or behind the prompt of a container's shell.
    ("$ X=$(sed s/o/a/) name=-\nno\n$ echo $X\nna\n", True),
    ("$ read -p '/ # ' x && echo $x $x\n/ # twice\ntwice twice\n", True),
])
def test_a_page_is_held_to_its_word(home, says, good):
    page = home / "page.md"
    page.write_text(f"```console\n{says}```\n")
    if good:
        type_page(page, home)
    else:
        with pytest.raises(AssertionError, match="the page"):
            type_page(page, home)
