#!/usr/bin/python3
"""Plays a year of a fleet on booted machines, and judges it by a client outside. It needs root, and exits with 1 after any finding."""
import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))

from harness import kube_machines, machines, shop  # noqa: E402
from harness.life.load import tables  # noqa: E402
from harness.year import plan, rules  # noqa: E402
from harness.year.client import FleetClient  # noqa: E402
from harness.year.events import Events  # noqa: E402
from harness.year.judge import CHOSEN, HARDWARE, KEYS, REPAIR, UNDOING, Broken, Judge, Record, say  # noqa: E402
from harness.year.kubernetes import ShopClient, ShopEvents, ShopWorld  # noqa: E402
from harness.year.steady import SteadyEvents  # noqa: E402
from harness.year.trusted import TrustedEvents, TrustedWorld  # noqa: E402
from harness.year.world import World  # noqa: E402


def find_kubernetes() -> str:
    """Names Kubernetes' programs to the harness. Returns why this host cannot run them with the application, or ""."""
    directory = pathlib.Path(os.environ.get("KUBERNETES_BIN", "/nonexistent")).resolve()
    programs = {"PEER_KUBE_APISERVER": str(directory / "kube-apiserver"), "PEER_KUBECTL": str(directory / "kubectl")}
    if not all(map(shutil.which, programs.values())):
        return "KUBERNETES_BIN must name a directory with kube-apiserver, kubectl and Kubernetes' other programs"
    os.environ.update(programs)
    return kube_machines.host_lacks(programs["PEER_KUBE_APISERVER"]) or shop.host_lacks()


def draw(args: argparse.Namespace) -> tuple[tuple[str, ...], list[plan.Event]]:
    """Returns the kinds of events that this fleet can have, and the seed's year."""
    if args.steady:
        return (), plan.steady_year(args.rounds, args.steady)
    if args.kubernetes:
        return plan.kubernetes_kinds(args.servers), plan.kubernetes_year(args.seed, args.rounds, args.servers)
    if args.trusted:
        return plan.TRUSTED_KINDS, plan.trusted_year(args.seed, args.rounds)
    return plan.KINDS, plan.year(args.seed, args.rounds, bool(args.old))


def parse() -> tuple[argparse.Namespace, list[plan.Event]]:
    parser = argparse.ArgumentParser(prog="./dev year", description=__doc__, allow_abbrev=False,
                                     epilog=f"events: {' '.join(plan.KINDS)}; with Kubernetes: {' '.join(plan.kubernetes_kinds(3))}; "
                                            f"in a trusted fleet: {' '.join(plan.TRUSTED_KINDS)}")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="it determines the events (default 1)")
    parser.add_argument("--rounds", type=int, default=12, metavar="N", help="months to play (default 12)")
    fleet = parser.add_mutually_exclusive_group()
    fleet.add_argument("--kubernetes", action="store_true",
                       help="run an application with a database on Kubernetes, whose programs are in the directory $KUBERNETES_BIN")
    fleet.add_argument("--trusted", action="store_true", help="found a trusted fleet on machines with software TPMs, and judge its audit too")
    parser.add_argument("--servers", type=int, choices=(1, 3), default=3, help="with --kubernetes, the number of machines (default 3)")
    parser.add_argument("--steady", type=int, metavar="MINUTES",
                        help="with --kubernetes, give each month so many minutes of load in place of an event, and let no request fail")
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--packages", type=pathlib.Path, default=ROOT / "build-deb", metavar="DIR", help="judge these .deb files")
    source.add_argument("--build", type=pathlib.Path, metavar="DIR", help="judge this finished build instead of packages")
    parser.add_argument("--from", type=pathlib.Path, dest="old", metavar="DIR", help="found the fleet with these .deb files, and upgrade it")
    parser.add_argument("--only", action="append", metavar="EVENT",
                        help="play this instead of a year: an event as a finding names it, or its beginning; may be repeated")
    parser.add_argument("--plan", action="store_true", help="only print the events")
    parser.add_argument("--journals", type=pathlib.Path, metavar="DIR", help="save the machines' status and journals here after each finding")
    args = parser.parse_args()
    if args.rounds < 1:
        parser.error("--rounds is at least 1")
    if args.old if args.kubernetes else args.servers != 3:
        parser.error("--servers needs --kubernetes, which goes without --from")
    if args.steady is not None and (args.steady < 1 or not args.kubernetes or args.only):
        parser.error("--steady is at least 1, needs --kubernetes, and goes without --only")
    if args.trusted and args.old:
        parser.error("--trusted goes without --from")
    kinds, year = draw(args)
    try:
        events = [plan.single(text, args.seed, kinds) for text in args.only or []] or year
    except ValueError as error:
        parser.error(str(error))
    if args.kubernetes and not args.plan and (reason := find_kubernetes()):
        parser.error(f"--kubernetes: {reason}")
    if args.plan:
        print(*(f"{event.kind} {event.target}".strip() for event in events), sep="\n")
        parser.exit()
    if args.build:
        args.packages = None
        if args.old or not (args.build / "bin/stead-demo-machines").exists():
            parser.error("--build needs a finished build, and goes without --from")
    if not args.old and any(event.kind == "upgrade" for event in events):
        parser.error("an upgrade needs --from")
    for directory in args.packages, args.old:
        if directory and not list(directory.glob("stead-fleet_*.deb")):
            parser.error(f"{directory} has no package stead-fleet")
    tools = ["busybox", "cc", "nft", "openssl"] + ["swtpm", "tpm2_pcrextend"] * args.trusted
    if lacking := [name for name in tools if not shutil.which(name)]:
        parser.error(f"it needs {', '.join(lacking)}")
    return args, events


def provide_tools(args: argparse.Namespace, scratch: pathlib.Path) -> None:
    """The harness finds its programs by these variables. Neither packages nor a build without tests have the clock."""
    for package in args.packages.glob("*.deb") if args.packages else []:
        subprocess.run(["dpkg-deb", "--extract", package, scratch], check=True)
    if (scratch / "lib").exists():  # Debian 12 has its units there.
        shutil.copytree(scratch / "lib", scratch / "usr/lib", symlinks=True, dirs_exist_ok=True)
    script = args.build / "bin/stead-demo-machines" if args.build else next(scratch.rglob("stead-demo-machines"))
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", scratch / "clock.so", ROOT / "tests/rkt/clock.c"], check=True)
    os.environ.update({"STEAD_DEMO_MACHINES_BIN": str(script.resolve()), "RKT_CLOCK.SO_BIN": str(scratch / "clock.so")})


def make_world(args: argparse.Namespace, packages: pathlib.Path | None) -> tuple[World, type[Events]]:
    if args.kubernetes:
        return ShopWorld(packages, args.servers), SteadyEvents if args.steady else ShopEvents
    if args.trusted:
        return TrustedWorld(packages), TrustedEvents
    return World(packages), Events


def live(args: argparse.Namespace, events: list[plan.Event], record: Record, packages: pathlib.Path | None) -> None:
    """Founds a fleet, and takes events from the list and plays them until none is left or the fleet is broken."""
    def save_journals() -> None:
        if args.journals and len(record.findings) > known:
            args.journals.mkdir(parents=True, exist_ok=True)
            texts = (f"--- {h.name}\n{h.attempt('timeout 30 stead status --json').stdout}\n{h.journal(5000)}" for h in world.hosts.values())
            (args.journals / f"finding-{known + 1}").write_text("".join(texts))

    world, player_type = make_world(args, packages)
    with world:
        player, known, record.event = None, len(record.findings), "founding"
        try:
            say("founding ...")
            world.found()
            world.run_timers()
            judge = Judge(world, record, ShopClient(world) if isinstance(world, ShopWorld) else FleetClient(world))
            founded = player_type(judge, args.packages)
            founded.settle()
            judge.close_event(planned=False)
            player = founded
            while events:
                player.play(events.pop(0))
                save_journals()
                known = len(record.findings)
        except Broken as error:
            record.find("broken", str(error))
        except (AssertionError, LookupError, OSError, ValueError, subprocess.SubprocessError) as error:
            traceback.print_exc()
            record.find("not judged", " ".join(str(error).split())[-400:])
        save_journals()
        if not player:
            events.clear()  # A second founding would fail like the first.
        elif player.samples:
            print(tables({f"month {i + 1}": sample for i, sample in enumerate(player.samples)}) if len(player.samples) > 2 else "")
            record.event = "month"
            for text in rules.growth(player.samples, bool(args.steady)):
                record.find("growth", text)


def main() -> int:
    (args, events), record, began = parse(), Record(), time.monotonic()
    with tempfile.TemporaryDirectory(prefix="stead-year-", dir="/var/tmp") as scratch:
        provide_tools(args, pathlib.Path(scratch))
        if (check := machines.script("check", status=None)).returncode != 0:
            sys.exit(check.stderr.strip())
        live(args, events, record, args.old or args.packages)
        while events:
            live(args, events, record, args.old if any(event.kind == "upgrade" for event in events) else args.packages)
    print("\ncommands typed:", ", ".join(f"{record.typed[cause]} for {cause}" for cause in (CHOSEN, HARDWARE, UNDOING, KEYS, REPAIR)))
    for number, finding in enumerate(record.findings, 1):
        print(f"{number}. {finding}")
    print(f"seed {args.seed}: {len(record.findings)} findings in {(time.monotonic() - began) / 60:.0f} min")
    return bool(record.findings)


if __name__ == "__main__":
    sys.exit(main())
