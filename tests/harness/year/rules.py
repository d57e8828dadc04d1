"""What counts as a violation. These rules touch no machine and read no clock."""
import collections
import re

LIE_S = 60  # Status may be wrong for this long.
OUTAGE_S = 30  # Planned work may interrupt a job for this long, which includes an election and vault's lock.
CALM_S = 10  # A path that fails again within this time has not recovered.
# A row is level while it stays below its early values times the first number, plus the second.
ALLOWANCES = {"own memory in MiB": (1.5, 16), "descriptors": (1.5, 20), "disk in MiB": (1.5, 64)}
# Without faults no service takes over another's work, so much less growth is allowed.
STEADY_ALLOWANCES = ALLOWANCES | {"own memory in MiB": (1.1, 2), "descriptors": (1.1, 10)}
# Logs grow until they are rotated: the journal by systemd's rules, and vault's audit log at the documented size in MiB.
ROTATED = {"/var/log/journal": float("inf"), "/var/log/stead-vault": 512}
LOOKS = re.compile(r"stead (doctor|status|logs)|journalctl|systemctl status|df\b|du\b")

Path = tuple[str, str]  # It is a job of the client, and the machine that is asked to do it.


class Timeline:
    """Compares the client's results with what status says on each server."""

    def __init__(self, paths: list[Path]) -> None:
        self.paths = paths
        self.failures: dict[Path, tuple[float, float, str]] = {}  # The first and last time of the latest series, and its last error.
        self.passed: dict[Path, float] = collections.defaultdict(float)
        self.healthy_since: dict[str, float] = {}
        self.down_since: dict[str, float] = {}
        self.lies: dict[Path, str] = {}
        self.member_since: dict[str, float] = collections.defaultdict(float)  # It is infinite while a machine is not in the fleet.
        self.outages: dict[str, float] = {}  # The longest time for which each job has failed on all its paths.
        self.excused: dict[str, float] = {}  # A job's outage does not count before this time, unless the job has worked meanwhile.
        self.counts: collections.Counter[tuple[Path, str]] = collections.Counter()  # How often a path has had an error, or "" for none.

    def result(self, now: float, path: Path, error: str) -> None:
        job = path[0]
        self.counts[path, error] += 1
        if not error:
            self.passed[path] = now
            self.down_since.pop(job, None)
            self.excused.pop(job, None)
            return
        first, last, _ = self.failures.get(path, (now, now, ""))
        self.failures[path] = (now if self.passed[path] - last >= CALM_S else first, now, error)
        if now < self.excused.get(job, 0):
            self.down_since.pop(job, None)
        elif all(other in self.failing() for other in self.paths if other[0] == job):
            self.outages[job] = max(self.outages.get(job, 0), now - self.down_since.setdefault(job, now))

    def status(self, now: float, server: str, healthy: bool) -> None:
        if not healthy:
            self.healthy_since.pop(server, None)
            return
        since = self.healthy_since.setdefault(server, now)
        for path, (first, last, error) in self.failures.items():
            if last - max(first, since, self.member_since[path[1]]) > LIE_S and now - last < CALM_S:
                self.lies[path] = error

    def failing(self) -> dict[Path, str]:
        return {path: error for path, (_, last, error) in self.failures.items() if last > self.passed[path]}

    def works(self, since: float) -> bool:
        return not self.failing() and all(self.passed[path] > since for path in self.paths)


class Ledger:
    """The values that each key may have: the last acknowledged one, or any whose write got no answer."""

    def __init__(self) -> None:
        self.acknowledged: dict[str, str] = {}
        self.unanswered: dict[str, set[str]] = collections.defaultdict(set)
        self.lost: list[str] = []

    def writing(self, key: str, value: str) -> None:
        self.unanswered[key].add(value)

    def written(self, key: str, value: str) -> None:
        self.unanswered[key].discard(value)
        self.acknowledged[key] = value

    def read(self, key: str, value: str | None) -> None:
        if key in self.acknowledged and value != self.acknowledged[key] and value not in self.unanswered[key]:
            self.lost.append(f"{key} is {value} instead of {self.acknowledged.pop(key)}")


def describe(errors: dict[Path, str]) -> str:
    """Names the paths, and each error once."""
    paths = collections.defaultdict(list)
    for path, error in sorted(errors.items()):
        paths[error].append("@".join(path))
    return "; ".join(f"{' '.join(names)} ({error})" for error, names in paths.items())


def commands_in(advice: str) -> list[str]:
    """What a person would type. A command with a placeholder, or one under a condition that only a person can judge, is left out."""
    found = []
    for sentence in re.split(r"(?<=\.)\s+(?=[A-Z0-9])", advice):
        conditional = re.search(r"\b[Ii]f\b(?! (this|it|that) lasts)", sentence)
        for command in re.findall(r"(?<!\w)'([a-z][\w-]*(?: [^']+)?)'(?!\w)", sentence):
            told = re.search(r"\b([Tt]ype|[Rr]un)\b", sentence) and not conditional
            if (told or LOOKS.match(command)) and not re.search(r"(?<![\w.-])[A-Z]{3,}\b", command):
                found.append(command)
    return found


def failed_requests(counts: collections.Counter[tuple[Path, str]]) -> str:
    """Describes the errors among a timeline's counts. It is empty if there is none."""
    return "; ".join(f"{count} of {'@'.join(path)} ({error})" for (path, error), count in sorted(counts.items()) if error)


def restarted(before: dict[tuple[str, str], float], after: dict[tuple[str, str], float]) -> list[str]:
    """The machines on which systemd has restarted a service between two samples."""
    return [row for (table, row), count in sorted(after.items()) if table == "restarts" and count > before.get((table, row), 0)]


def growth(samples: list[dict[tuple[str, str], float]], is_steady: bool = False) -> list[str]:
    """The rows whose every value in the last third of the samples is well above every value in the first third."""
    third, found = len(samples) // 3, []
    for table, row in sorted(samples[-1]) if third else []:
        early, late = ([s[table, row] for s in part if (table, row) in s] for part in (samples[:third], samples[-third:]))
        factor, slack = (STEADY_ALLOWANCES if is_steady else ALLOWANCES).get(table, (1, float("inf")))
        if early and min(late) > max(factor * max(early), ROTATED.get(row.split()[-1], 0)) + slack:
            found.append(f"{row}: {table} grew from {max(early):.0f} to {min(late):.0f}")
    return found
