"""The table of phases, the files that each phase depends on, and the record of what has passed.

scripts/ci-plan and scripts/record share this module. docs/components/ci.md explains the rules.
"""
import dataclasses
import fnmatch
import functools
import hashlib
import json
import os
import pathlib
import re
import stat
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[1]
COSTS = "tests/costs"
RECORD = "tests/record.json"
ALLOWED_SKIPS = "tests/allowed-skips"
PAGE = "docs/tested.md"
# These say how tests are planned, and how they are judged and reported afterwards. A change of them outdates no result.
# The name of the record also covers its temporary copy.
NO_INPUTS = (RECORD, COSTS, ALLOWED_SKIPS, PAGE)
# Only the linters read these.
ONLY_LINTED = (".ci/", "bench/")
# These lie among the tests of one part, and those of other parts use them too.
SHARED = ("tests/rkt/clock.c",)
# In the table's last column, these stand for all parts, and for all files with the whole manual.
ALL_PARTS, ALL_FILES = "all", "files"


@dataclasses.dataclass(frozen=True)
class Cost:
    """A row of the table. A phase without parts is never planned."""
    seconds: int
    cores: int
    build: str
    parts: tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class Pass:
    """The last run of a phase that passed. `skips` counts the skipped tests by their reason."""
    inputs: str
    commit: str
    date: str
    seconds: int
    passed: int
    skips: dict[str, int]


def git(*arguments: str) -> str:
    """Its output. Raises ValueError with git's message if it fails."""
    done = subprocess.run(["git", "-c", f"safe.directory={ROOT}", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(f"git {' '.join(arguments)}: {done.stderr.strip() or 'nothing was found'}")
    return done.stdout


# ---- the table ----------------------------------------------------------------------------------

def parse_table(text: str, parts: list[str]) -> dict[str, Cost]:
    """The rows by their names. A part without a row for its sanitized tests gets one that depends on all parts."""
    table = {}
    for number, line in enumerate(text.splitlines(), 1):
        if row := re.fullmatch(r"([^#\s]+)\s+(\d+)\s+([12])\s+\d+\s+(\S+)\s+(\S+)\s*(#.*)?", line):
            table[row[1]] = Cost(int(row[2]), int(row[3]), row[4], () if row[5] == "-" else tuple(row[5].split(",")))
        elif line.partition("#")[0].strip():
            raise ValueError(f"{COSTS}:{number}: expected a phase, seconds, cores (1 or 2), workers, a build and parts")
    for part in parts:
        for pattern, cost in list(table.items()):
            if fnmatch.fnmatch(f"{part}-asan", pattern):
                table.setdefault(f"{part}-asan", dataclasses.replace(cost, parts=(part, ALL_PARTS)))
    if missing := {"quick", "lint", *(cost.build for cost in table.values())} - {"-", *table}:
        raise ValueError(f"{COSTS} has no row for {', '.join(sorted(missing))}")
    if unknown := {part for cost in table.values() for part in cost.parts} - {*parts, ALL_PARTS, ALL_FILES}:
        raise ValueError(f"{COSTS} names parts that do not exist: {', '.join(sorted(unknown))}")
    return table


@functools.cache
def table() -> dict[str, Cost]:
    return parse_table((ROOT / COSTS).read_text(), sorted(part_directories()))


def planned_phases() -> list[str]:
    """All phases that a release needs, in the order of the table."""
    return [name for name, cost in table().items() if cost.parts]


# ---- what a phase depends on --------------------------------------------------------------------

@functools.cache
def files() -> dict[str, bytes]:
    """The contents of the checkout's files, also of those that are not committed yet."""
    found = {}
    for name in git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]:
        path = ROOT / name
        if name.startswith(NO_INPUTS):
            continue
        if path.is_symlink():
            found[name] = os.fsencode(os.readlink(path))
        elif path.is_file():
            found[name] = path.read_bytes()
    return found


def directory_of(name: str) -> str:
    """src/vault for src/vault/core/route.c, and nothing for a file that lies less deep."""
    words = name.split("/")
    return "/".join(words[:2]) if len(words) > 2 else ""


@functools.cache
def part_directories() -> dict[str, set[str]]:
    """The directories of each part, as tests/PART/meson.build declares them. The part lib has all of lib/."""
    found = {"lib": {f"lib/{path.name}" for path in ROOT.glob("lib/*/")}}
    for path in ROOT.glob("tests/*/meson.build"):
        for kind, words in re.findall(r"^part_(modules|tests) = '(.*)'", path.read_text(), re.M):
            tops = ["tests"] if kind == "tests" else ["lib", "src"]
            found.setdefault(path.parent.name, set()).update(f"{top}/{word}" for top in tops for word in words.split())
    return found


@functools.cache
def included_directories() -> dict[str, set[str]]:
    """For each directory, those whose headers its C files include."""
    found: dict[str, set[str]] = {}
    for name, content in files().items():
        if name.endswith((".c", ".h")):
            modules = {module.decode() for module in re.findall(rb'#include "([\w-]+)/', content)}
            found.setdefault(directory_of(name), set()).update(f"{top}/{module}" for top in ("lib", "src") for module in modules)
    return found


def directories_used_by(parts: tuple[str, ...]) -> set[str]:
    """The directories of these parts, and all that they include, directly or through others."""
    used: set[str] = set()
    waiting = [directory for part in parts for directory in part_directories()[part]]
    while waiting:
        directory = waiting.pop()
        if directory not in used:
            used.add(directory)
            waiting += included_directories().get(directory, ())
    return used


def is_manual(name: str) -> bool:
    return name.startswith("docs/") or (name.endswith(".md") and "/" not in name)


@functools.cache
def inputs(parts: tuple[str, ...]) -> list[str]:
    """The files on which a phase with these parts depends.

    Only what is known to be unrelated is left out: the directories of other parts, the modules of lib/ that are not included, the
    tests that only other phases run, and the pages of the manual that none of its tests names."""
    if ALL_FILES in parts:
        return sorted(files())
    unrelated: set[str] = set()
    if ALL_PARTS not in parts:
        unrelated = set().union(*part_directories().values()) - directories_used_by(parts)
        unrelated |= {"tests/os", "tests/package", "tests/peers", "tests/year"}
    code = [name for name in files() if not is_manual(name) and not name.startswith(ONLY_LINTED)
            and (directory_of(name) not in unrelated or name in SHARED)]
    tests = b"".join(files()[name] for name in code if name.startswith("tests/") and name.endswith(".py"))
    named = {page.decode() for page in re.findall(rb"[\w-]+\.md\b", tests)}
    return sorted(code + [name for name in files() if is_manual(name) and name.rpartition("/")[2] in named])


@functools.cache
def file_hash(name: str) -> bytes:
    executable = (ROOT / name).lstat().st_mode & stat.S_IXUSR
    return hashlib.sha256(os.fsencode(name) + (b"\0x" if executable else b"\0-") + files()[name]).digest()


def inputs_hash(phase: str) -> str:
    """It changes when one of the phase's files is changed, added, renamed or removed."""
    return hashlib.sha256(b"".join(map(file_hash, inputs(table()[phase].parts)))).hexdigest()[:32]


@functools.cache
def modified_ns(name: str) -> int:
    return (ROOT / name).lstat().st_mtime_ns


def inputs_stamp(phase: str) -> str:
    """Unlike the hash, it also changes when a file is changed and then restored, as by git stash."""
    times = [modified_ns(name) for name in inputs(table()[phase].parts)]
    return hashlib.sha256(f"{inputs_hash(phase)} {times}".encode()).hexdigest()[:32]


# ---- the record ---------------------------------------------------------------------------------

def read_record() -> dict[str, Pass]:
    """Empty if nothing has passed yet. Raises ValueError if the file is damaged, as by a conflict of a merge."""
    try:
        return {name: Pass(**entry) for name, entry in json.loads((ROOT / RECORD).read_text()).items()}
    except FileNotFoundError:
        return {}
    except (ValueError, TypeError, AttributeError) as error:
        raise ValueError(f"{RECORD} is damaged ({error}); take either side of a conflict, or the file of an earlier commit") from error


def has_passed(phase: str, record: dict[str, Pass]) -> bool:
    """Whether it has passed with the files as they are now."""
    return phase in record and record[phase].inputs == inputs_hash(phase)
