"""The events of a year, as a seed determines them."""
import dataclasses
import random

FAULTS = ("stop", "drop", "full", "read-only", "delete", "absurd")
TRAPS = ("boot-stop", "boot-drop", "boot-read-only")  # These are planted for the next boot, and then reboots are requested.
INCIDENTS = ("setting", "rotate-ca", "cut", "cut-all", "off", "replace", "restore")
KINDS = ("month", "reboots", "upgrade", *INCIDENTS, *FAULTS, *TRAPS)
TOGETHER = "together"  # Once a year, all machines ask for their reboots at the same moment.
# With Kubernetes, a month has one of these, by the number of servers. A lone server can be replaced only by a restore.
ON_ANY_CLUSTER = ("reboots", "cut-all", "rollout", "budget", "setting", "rotate-ca", "stop", "drop", "restore")
WITH_KUBERNETES = {3: (*ON_ANY_CLUSTER, "cut", "replace", f"reboots {TOGETHER}"), 1: (*ON_ANY_CLUSTER, "setting", "stop", "drop")}
# In a trusted fleet, a month has one event of each of these two lists. A trap is drawn in place of "".
OF_ANY_FLEET = ("setting", "rotate-ca", "cut", "cut-all", "off", *FAULTS, "")
OF_TRUST = ("release", "firmware", "retire", "replace-all", "clear-tpm server", "clear-tpm worker", "replace-tpm", "remove", "refused-boot",
            "policy-key", "restore", "reboots")
IN_ORDER = ("release", "retire", "replace-all")  # So no server is left that has seen the first release approved.
TRUSTED_KINDS = tuple(dict.fromkeys(text.split()[0] for text in ("month", *OF_ANY_FLEET, *TRAPS, "replace", *OF_TRUST) if text))


@dataclasses.dataclass(frozen=True)
class Event:
    kind: str
    draw: int  # It chooses among the targets that are found when the event is due.
    target: str = ""  # If this is set, only targets that contain it are candidates.


def year(seed: int, rounds: int, upgrade: bool) -> list[Event]:
    """Fewer rounds give the beginning of the same year. The upgrade is early, because an old release's faults cannot be mended."""
    rng = random.Random(seed)
    events: list[Event] = []
    while sum(event.kind == "month" for event in events) < rounds:
        incidents = rng.sample([*INCIDENTS, "setting", *[""] * 4], 12)
        faults = rng.sample(FAULTS * 2, 12)
        reboots = rng.sample([*TRAPS, f"reboots {TOGETHER}", *["reboots"] * 8], 12)
        for kinds in zip(incidents, faults, reboots):
            events += [single(text, rng.getrandbits(32)) for text in ("month", *kinds) if text]
    starts = [i for i, event in enumerate(events) if event.kind == "month"] + [len(events)]
    return [events[0], *[Event("upgrade", 0)] * upgrade, *events[1:starts[rounds]]]


def kubernetes_kinds(servers: int) -> tuple[str, ...]:
    return ("month", *dict.fromkeys(text.split()[0] for text in WITH_KUBERNETES[servers]))


def kubernetes_year(seed: int, rounds: int, servers: int) -> list[Event]:
    """Twelve months have every kind. Fewer rounds give the beginning of the same year."""
    rng = random.Random(seed)
    events: list[Event] = []
    while len(events) < 2 * rounds:
        for drawn in rng.sample(WITH_KUBERNETES[servers], 12):
            events += [single(text, rng.getrandbits(32), kubernetes_kinds(servers)) for text in ("month", drawn)]
    return events[:2 * rounds]


def steady_year(rounds: int, minutes: int) -> list[Event]:
    """Each month has so many minutes of load in place of an event."""
    return [Event("month", 0), Event("steady", 0, str(minutes))] * rounds


def trusted_year(seed: int, rounds: int) -> list[Event]:
    """Twelve months have every event of both lists. Fewer rounds give the beginning of the same year."""
    rng = random.Random(seed)
    events: list[Event] = []
    while len(events) < 3 * rounds:
        ordered = iter(IN_ORDER)
        of_trust = [next(ordered) if text in IN_ORDER else text for text in rng.sample(OF_TRUST, 12)]
        of_any_fleet = [text or rng.choice(TRAPS) for text in rng.sample(OF_ANY_FLEET, 12)]
        for drawn in zip(of_trust, of_any_fleet):
            events += [single(text, rng.getrandbits(32), TRUSTED_KINDS) for text in ("month", *drawn)]
    return events[:3 * rounds]


def single(text: str, seed: int, kinds: tuple[str, ...] = KINDS) -> Event:
    """Reads "KIND [TARGET]". Raises ValueError."""
    kind, _, target = text.partition(" ")
    if kind not in kinds:
        raise ValueError(f"unknown event '{kind}' ({' '.join(kinds)})")
    return Event(kind, random.Random(f"{seed} {text}").getrandbits(32), target)


def choose(event: Event, targets: list[tuple[str, str]]) -> str:
    """Draws a group and then one of its targets, so that a large group does not crowd out the others. Raises LookupError."""
    fitting = [pair for pair in targets if pair[1] == event.target] or [pair for pair in targets if event.target in pair[1]]
    if not fitting:
        raise LookupError(f"no target contains '{event.target}': {', '.join(sorted(name for _, name in targets))}")
    rng = random.Random(event.draw)
    chosen = rng.choice(sorted({group for group, _ in fitting}))
    return rng.choice(sorted({name for group, name in fitting if group == chosen}))
