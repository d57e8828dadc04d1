#!/usr/bin/python3
"""Plays lives of the fleet's simulation on booted machines. It needs root, and exits with 1 if a life breaks an invariant."""
import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("BUILD_DIR", "build")
sys.path.insert(0, str(ROOT / "tests"))
os.environ.setdefault("ETCD_BIN", str(BUILD / "bin/etcd"))  # The harness finds the other programs beside it.

from harness import machines  # noqa: E402
from harness.life import load  # noqa: E402
from harness.life.player import leave_out, played  # noqa: E402
from harness.life.script import Life, parse  # noqa: E402


def duration(text: str) -> int:
    if not re.fullmatch(r"[1-9]\d*[smh]", text):
        raise ValueError
    return int(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]


def choose_lives(args: argparse.Namespace) -> dict[str, Life]:
    """The lives by their titles. Raises ValueError, OSError or CalledProcessError."""
    if args.life or args.duration:
        if any(value is not None for value in (args.seed, args.lives, args.machines, args.events)):
            raise ValueError("--life and --duration go without --seed, --lives, --machines and --events")
        return {str(args.life): parse(args.life.read_text())} if args.life else {"the long life": parse(load.LIFE)}
    if args.lives is not None and args.lives < 1:
        raise ValueError("--lives is at least 1")
    first = 1 if args.seed is None else args.seed
    sizes = "".join(f" --{name} {value}" for name in ("machines", "events") if (value := getattr(args, name)) is not None)
    return {flags: parse(subprocess.check_output([BUILD / "src/fleet/sim/fleet_sim", "--print", *flags.split()], text=True))
            for flags in (f"--seed {seed}{sizes}" for seed in range(first, first + (args.lives or 1)))}


def run(title: str, life: Life, args: argparse.Namespace) -> str:
    """Returns the line for the summary."""
    missing = "".join(f"; LEFT OUT {what}" for what in leave_out(life))
    print(f"{title}: {len(life.machines)} machines, {', '.join([life.storage, *sorted(life.switches)])}{missing}", flush=True)
    try:
        with played(life, title, args.packages, load.INIT_OPTIONS if args.duration else "") as player:
            if args.duration:
                load.endure(player, args.duration)
    except (AssertionError, subprocess.SubprocessError):
        traceback.print_exc()
        return f"FAILED {title}{missing}"
    return f"passed {title}: {', '.join(f'{n} {result}' for result, n in player.outcomes.most_common())}{missing}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, metavar="N", help="of the first life (default 1)")
    parser.add_argument("--lives", type=int, metavar="N", help="how many seeds to play (default 1)")
    parser.add_argument("--machines", type=int, metavar="N", help="in each life (default: the generator's choice)")
    parser.add_argument("--events", type=int, metavar="N", help="in each life (default: the generator's choice)")
    parser.add_argument("--life", type=pathlib.Path, metavar="FILE", help="play this life instead")
    parser.add_argument("--packages", type=pathlib.Path, metavar="DIR", help="install these .deb files instead of the build")
    parser.add_argument("--duration", type=duration, metavar="2h",
                        help="keep five machines, or the fleet that --life leaves, under load for this long, and print what they use")
    args = parser.parse_args()
    if args.packages and not list(args.packages.glob("stead-fleet_*.deb")):
        parser.error(f"{args.packages} has no package stead-fleet")
    if lacking := [name for name in ("busybox", "curl", "openssl") if not shutil.which(name)]:
        parser.error(f"the clients need {', '.join(lacking)}")
    try:
        lives = choose_lives(args)
        if (check := machines.script("check", status=None)).returncode != 0:
            parser.error(check.stderr.strip())
    except (ValueError, OSError, subprocess.CalledProcessError) as error:
        parser.error(str(error))
    summary = [run(title, life, args) for title, life in lives.items()]
    print(*summary, sep="\n")
    return any(line.startswith("FAILED") for line in summary)


if __name__ == "__main__":
    sys.exit(main())
