"""What the commands share: their error, other programs, progress, and small operations on files."""
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

MIB = 1 << 20
# Nothing of the caller's locale, time zone or tools' settings may reach a release.
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "TZ": "UTC"}
PROXY_VARIABLES = ("http_proxy", "https_proxy", "no_proxy")


class Error(Exception):
    """A failure whose text is for the operator."""


class Progress:
    """Numbers the steps of a command on the standard error."""

    def __init__(self, steps: int) -> None:
        self.steps = steps
        self.done = 0

    def step(self, text: str) -> None:
        self.done += 1
        print(f"[{self.done}/{self.steps}] {text}", file=sys.stderr, flush=True)


def environment(more: Mapping[str, str]) -> dict[str, str]:
    return {**ENVIRONMENT, **{name: os.environ[name] for name in PROXY_VARIABLES if name in os.environ}, **more}


def run(*words: object, stdin: bytes = b"", env: Mapping[str, str] | None = None) -> bytes:
    """Returns the program's output. If it fails, the error quotes the end of its messages."""
    done = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, env=environment(env or {}), check=False)
    if done.returncode:
        said = (done.stderr.strip() or done.stdout.strip()).decode(errors="replace").splitlines()[-15:]
        program = words[2] if words[0] == "chroot" else words[0]
        raise Error("\n  ".join([f"{program} failed with status {done.returncode}:", *said]))
    return done.stdout


def require(packages: Mapping[str, str]) -> None:
    """Fails if a program is missing. PACKAGES maps each program to the Debian package that has it."""
    missing = sorted({package for program, package in packages.items() if not shutil.which(program, path=ENVIRONMENT["PATH"])})
    if missing:
        raise Error(f"some tools are missing: apt-get install {' '.join(missing)}")


def stead_fleet() -> Path:
    """Returns the program stead-fleet, which lies beside this one."""
    return Path(sys.argv[0]).absolute().with_name("stead-fleet")


def require_root() -> None:
    if os.geteuid() != 0:
        raise Error("this command needs root")


def sha256_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def walk(top: Path) -> list[Path]:
    """Everything below a directory, sorted, parents first. Links are not followed."""
    found = []
    for path in sorted(top.iterdir()):
        found.append(path)
        if is_directory(path):
            found += walk(path)
    return found


def is_directory(path: Path) -> bool:
    return not path.is_symlink() and path.is_dir()


def remove(path: Path) -> None:
    if is_directory(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def round_up(number: int, unit: int) -> int:
    return -(-number // unit) * unit
