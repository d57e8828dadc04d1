"""The real `puppet apply` and ours get the same manifest and the same files, in two directories."""
import os
import re
import stat
import subprocess
from pathlib import Path

import pytest

from harness.apply import needs_puppet
from harness.ring import program

CASES = Path(__file__).parent / "beside_puppet"
FACTER = Path(__file__).parents[2] / "src/apply/puppet/lib/facter.rb"
MODULES = Path("/usr/share/puppet/modules")


def run(tool: str, top: Path, manifest: str, status: int) -> None:
    site = top.with_suffix(".pp")
    site.write_text(f"$d = '{top}'\n{manifest}")
    journal = top.with_suffix(".journal")
    journal.mkdir(exist_ok=True)
    command = [str(program("stead-apply"))]
    if tool == "puppet":
        # The real Facter would ask cloud metadata services, so ours is loaded first. Puppet 8 can use it only with legacy facts.
        assert FACTER.is_file()
        command = ["/usr/bin/ruby", "-W0", f"-I{FACTER.parent}", "-rfacter", "/usr/bin/puppet", "apply", "--detailed-exitcodes",
                   "--color=false", "--no-report", "--include_legacy_facts"]
        command += [f"--{name}dir={top.parent}/state-{name}" for name in ("conf", "code", "var", "log", "run", "ssl", "public")]
    result = subprocess.run(["unshare", "--net", *command, f"--modulepath={MODULES}", str(site)], capture_output=True, text=True,
                            env={**os.environ, "LC_ALL": "C.UTF-8", "STEAD_CLIENT_SETTINGS": "", "STEAD_APPLY_JOURNAL_DIR": str(journal)},
                            umask=0o022, timeout=300)
    assert result.returncode == status, f"{tool} in {top}:\n{result.stdout}{result.stderr}"


def describe(path: Path, top: Path) -> tuple[str, int, int, bytes]:
    found = path.lstat()
    content = bytes(path.readlink()) if path.is_symlink() else path.read_bytes() if path.is_file() else b""
    return stat.filemode(found.st_mode), found.st_uid, found.st_gid, re.sub(rb"# HEADER.*\n", b"", content.replace(bytes(top), b""))


def tree(top: Path) -> dict[str, tuple[str, int, int, bytes]]:
    return {str(path.relative_to(top)): describe(path, top) for path in top.rglob("*")}


@pytest.mark.slow
@needs_puppet
@pytest.mark.skipif(os.geteuid() != 0, reason="owners and a network namespace need root")
def test_both_leave_the_same_files_and_accept_each_others(tmp_path: Path) -> None:
    for module in "stdlib", "concat", "inifile", "host_core":
        if not (MODULES / module).exists():
            pytest.skip(f"puppet-module-puppetlabs-{module.replace('_', '-')} is not installed")
    manifest = "".join((CASES / f"{name}.pp").read_text() for name in ("files", "lines", "order"))
    for tool in "puppet", "stead":
        (tmp_path / tool).mkdir()
        subprocess.run(["sh", "-e", CASES / "before.sh"], cwd=tmp_path / tool, umask=0o022, check=True)
        run(tool, tmp_path / tool, manifest + (CASES / "failures.pp").read_text(), 6)
    assert tree(tmp_path / "stead") == tree(tmp_path / "puppet")
    run("stead", tmp_path / "puppet", manifest, 0)
    run("puppet", tmp_path / "stead", manifest, 0)
