"""Builds a simulation with one bug seeded in at a time, and looks for a life that notices.

A row says what is broken, where, and which text becomes which. The seed that caught it last stands in
mutants.json beside the table and is tried first. A change of the program makes other lives of the same
seeds; then they are searched from 1, and --record writes down what was found.
"""
import argparse
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SLICE = 500  # lives in one run
CPU_SECONDS = 130  # of one process, which needs a few: beyond it a bug has made it loop


def break_it(build, target, folder, source, text):
    """The target with another text in that source: its object stands before the library's."""
    made = next(shlex.split(c["command"]) for c in json.loads((build / "compile_commands.json").read_text())
                if pathlib.Path(build, c["file"]).resolve() == source)
    link = shlex.split(subprocess.check_output(["ninja", "-C", build, "-t", "commands", "-s", target], text=True))
    (folder / "mutant.c").write_text(text)
    flags = made[:made.index("-MD")]  # behind it stand where dependencies go, and the names
    subprocess.run([*flags, "-w", "-g0", "-c", folder / "mutant.c", "-o", folder / "mutant.o"], cwd=build, check=True)
    at = link.index("-o") + 1
    subprocess.run([*link[:at], folder / "sim", "-s", folder / "mutant.o", *link[at + 1:]], cwd=build, check=True)
    return folder / "sim"


def live(program, first, count):
    """A seed of these that fails, with its complaint; or None."""
    run = subprocess.run(["prlimit", f"--cpu={CPU_SECONDS}", program, "--seed", str(first), "--seeds", str(count)],
                         capture_output=True, text=True, check=False)
    if run.returncode == 0:
        return None
    if count > 1:  # alone, so that the complaint is its own
        named = re.search(r"seed (\d+)", run.stderr)
        seeds = [int(named[1])] if named else range(first, first + count)
        return next(filter(None, (live(program, seed, 1) for seed in seeds)), None)
    said = re.search(r"""seed \d+(?:, at [^:]*)?: (.*)|(Assertion .*)|level=fatal.*?msg="([^"]*)""", run.stderr)
    return first, said[said.lastindex] if said else f"signal {-run.returncode}"


def hunt(program, known, seeds):
    tries = [(known, 1)] if known else []
    tries += [(first, min(SLICE, seeds + 1 - first)) for first in range(1, seeds + 1, SLICE)]
    return next(filter(None, (live(program, *t) for t in tries)), None)


def main(table, rows, sources, target, seeds):
    """table: the file that holds the rows; sources: the folder that they name files in."""
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--seeds", type=int, default=seeds, help="lives after which a bug has survived")
    options.add_argument("--build", type=pathlib.Path, default=ROOT / "build", help=f"where {target} was built")
    options.add_argument("--record", action="store_true", help="write down the seeds that caught them")
    options.add_argument("--check", action="store_true", help="only see that each text stands in its file")
    options.add_argument("words", nargs="*", help="only rows that hold all of them")
    args = options.parse_args()
    build, notes = args.build.resolve(), pathlib.Path(table).with_suffix(".json")
    known = json.loads(notes.read_text())
    failed = False
    for what, file, old, new in rows:
        if not all(word in what + file for word in args.words):
            continue
        source = (ROOT / sources / file).resolve()
        text = source.read_text()
        if text.count(old) != 1:
            print(f"{what:70} STALE: {file} holds {text.count(old)} times, not once: {old}")
            failed = True
        if text.count(old) != 1 or args.check:
            continue
        with tempfile.TemporaryDirectory() as folder:
            program = break_it(build, target, pathlib.Path(folder), source, text.replace(old, new))
            caught = hunt(program, known.get(what), args.seeds)
        if caught and live(build / target, caught[0], 1):
            sys.exit(f"mutants: seed {caught[0]} fails without any seeded bug")
        failed |= not caught
        print(f"{what:70}", f"seed {caught[0]}: {caught[1][:110]}" if caught else "SURVIVED", flush=True)
        if caught and args.record:
            known[what] = caught[0]
            notes.write_text(json.dumps({r[0]: known[r[0]] for r in rows if r[0] in known}, indent=1) + "\n")
    sys.exit(failed)
