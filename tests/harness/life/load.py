"""One fleet under a steady load, and what its services use over time."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import re
import time

from harness.life.player import Player
from harness.life.script import Event
from harness.life.site import Host

LIFE = """features tls-host=1 machines=5
init m0 0
join-server m1 0
join-server m2 0
join-worker m3 0
join-worker m4 0
heal m0 0"""
INIT_OPTIONS = "--cert-ttl 15m"  # Each certificate is renewed twelve times an hour.
PERIODS = 8  # With the start, the tables have nine columns of figures.
# This is the pace of each machine's client, and what it sends to each service in a round. Starting the clients of a round costs more
# CPU time than serving their requests, so rounds are few and large.
ROUND_S, REQUESTS = 15, 60
DIRECTORIES = "/var/lib/stead-* /var/log/stead-* /var/log/journal /run/stead-fleet"
MEMORY, DESCRIPTORS, DISK, RESTARTS = "own memory in MiB", "descriptors", "disk in MiB", "restarts"

Sample = dict[tuple[str, str], float]  # The keys are a table and a row.


def measure(host: Host) -> Sample:
    sample: Sample = collections.defaultdict(float)
    units = f"{host.name}.machine/boot/payload/system.slice"
    for group in (*host.cgroups.glob(f"{units}/stead-*.service"), *host.cgroups.glob(f"{units}/rkt-cri.service")):
        row = f"{host.name} {group.stem}"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, IndexError):  # A backup or a child has ended meanwhile.
            for pid in sorted(map(int, (group / "cgroup.procs").read_text().split())):
                rollup = pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text()
                sample[MEMORY, row] += int(re.findall(r"^Anonymous: +(\d+)", rollup, re.M)[0]) / 1024
                sample[DESCRIPTORS, row] += len(os.listdir(f"/proc/{pid}/fd"))
    # stead-csi's reserve has an upper limit, and follows the free space of the host's disk up to it.
    for kib, path in map(str.split, host.attempt(f"du -sk --exclude=/var/lib/stead-csi/reserve {DIRECTORIES}").stdout.splitlines()):
        sample[DISK, f"{host.name} {path}"] = int(kib) / 1024
    sample[RESTARTS, host.name] = sum(map(int, host.sh("systemctl show --value -p NRestarts 'stead-*.service' 'rkt-*.service'").split()))
    return sample


def tables(samples: dict[str, Sample]) -> str:
    lines = []
    for table in MEMORY, DESCRIPTORS, DISK, RESTARTS:
        lines += ["", f"| {table} | {' | '.join(samples)} |", "|---|" + "--:|" * len(samples)]
        for key in sorted({key for sample in samples.values() for key in sample if key[0] == table}):
            cells = [f"{round(sample[key], 1):g}" if key in sample else "-" for sample in samples.values()]
            if table != DISK or set(cells) != {"0"}:
                lines.append(f"| {key[1]} | {' | '.join(cells)} |")
    return "\n".join(lines)


def work_until(player: Player, host: Host, end: float) -> collections.Counter[str]:
    rounds: collections.Counter[str] = collections.Counter()
    while (began := time.monotonic()) < end:
        done = player.clients.work(host, REQUESTS)
        rounds["failed" if done.returncode else "good"] += 1
        if done.returncode:
            print(f"{time.strftime('%T')} {host.name}: {done.stderr}", flush=True)
        time.sleep(max(0, min(began + ROUND_S, end) - time.monotonic()))
    player.clients.write(host)
    return rounds


def endure(player: Player, seconds: int) -> None:
    """Prints the tables. No round of work may fail, no service may restart, and the invariants hold at the end."""
    members = [host for host in player.site.hosts.values() if host.stage == "member"]
    samples: dict[str, Sample] = {}
    rounds: collections.Counter[str] = collections.Counter()
    began, player.doing = time.monotonic(), "the load"
    try:
        with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
            for at_s in (seconds * period / PERIODS for period in range(PERIODS + 1)):
                rounds = sum(pool.map(lambda host: work_until(player, host, began + at_s), members), rounds)
                column = f"{at_s / 60:.4g} min"
                samples[column] = {key: value for host in members for key, value in measure(host).items()}
                print(f"{column}: {rounds['good']} good rounds, {rounds['failed']} failed", flush=True)
    finally:
        print(tables(samples), flush=True)
    first, *_, last = samples.values()
    assert rounds["good"] and not rounds["failed"], f"{rounds['failed']} of {rounds.total()} rounds have failed"
    assert all(first[RESTARTS, host.name] == last[RESTARTS, host.name] for host in members), "a service has restarted"
    player.verify_data(must_read=True)
    for action in "backup", "check":
        player.play(Event(action, "m0"))
    assert player.last_backup, "the fleet makes no backup"
