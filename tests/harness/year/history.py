"""The judge's own list of what has happened on each machine, and how an audit may differ from it. This touches no machine."""
import dataclasses
from typing import Any, Iterator

Report = dict[str, Any]  # It is the output of `stead trust audit --json`, or a part of that.
Finding = tuple[str, str]  # It is a rule, and what has broken that rule.


@dataclasses.dataclass
class Boot:
    epoch: int  # It begins at 1, and rises when the TPM is cleared.
    number: int  # The TPM counts the boots of an epoch.
    release: str  # It is empty for a system that the operator never approves.
    pods: set[str] = dataclasses.field(default_factory=set)
    may_be_unlogged: bool = False  # A fault may have kept the machine from writing its log.
    acknowledged: bool = False

    def __str__(self) -> str:
        return f"boot {self.number} of epoch {self.epoch}"


@dataclasses.dataclass(eq=False)
class Life:
    """What one installation has done with one TPM."""
    name: str
    boots: list[Boot] = dataclasses.field(default_factory=list)
    is_member: bool = True

    def pods(self) -> dict[str, Boot]:
        return {pod: boot for boot in self.boots for pod in boot.pods}


def starts(machine: Report) -> list[Report]:
    return [event for event in machine["events"] if event["kind"] == "start"]


def boot_of(entry: Report) -> str:
    return str(Boot(entry["epoch"], entry["boot"], ""))


def compare_boots(life: Life, machine: Report) -> Iterator[Finding]:
    listed = {boot_of(boot): boot["release"] for boot in machine["boots"]}
    for boot in life.boots:
        release = listed.pop(str(boot), None)
        if release is None and not boot.may_be_unlogged:
            yield "missing history", f"{boot} is not listed"
        if release not in (None, boot.release):
            yield "false history", f"{boot} has the release '{release}' instead of '{boot.release}'"
    for invented in listed:
        yield "false history", f"{invented} has not happened"


def compare_starts(life: Life, machine: Report) -> Iterator[Finding]:
    pods = life.pods()
    for start in starts(machine):
        boot = pods.pop(start["pod"], None)
        if boot is None:
            yield "false history", f"the pod {start['pod']} has not started there, or only once"
        elif boot_of(start) != str(boot):
            yield "false history", f"the pod {start['pod']} has started in {boot}, and not in {boot_of(start)}"
    for pod, missed in pods.items():
        yield "missing history", f"the pod {pod} in {missed} is not listed"


def compare_life(life: Life, machine: Report) -> Iterator[Finding]:
    """Each refused boot that is not acknowledged has to be one problem."""
    refused = sum(not boot.release and not boot.acknowledged for boot in life.boots)
    if len(machine["problems"]) < refused:
        yield "blind audit", "a system that nobody has approved is no problem"
    if len(machine["problems"]) > refused:
        yield "accusation", "; ".join(machine["problems"])
    if machine["member"] != life.is_member:
        yield "false history", f"it counts as a {'member' if machine['member'] else 'former machine'}"
    yield from compare_boots(life, machine)
    yield from compare_starts(life, machine)


def compare(lives: list[Life], report: Report) -> Iterator[Finding]:
    """A life is recognized by its pods, so at least one must have started in each. Lives of the same name are numbered."""
    left = list(report["machines"])
    for life in lives:
        number = sum(other.name == life.name for other in lives[:lives.index(life) + 1])
        label, pods = f"{life.name} #{number}", life.pods()
        found = [machine for machine in left if machine["name"] == life.name and any(start["pod"] in pods for start in starts(machine))]
        if found:
            left.remove(found[0])
            yield from ((rule, f"{label}: {text}") for rule, text in compare_life(life, found[0]))
        else:
            yield "missing history", f"{label} is not listed with any of its pods"
    for machine in left:
        yield "false history", f"{machine['id']} matches no machine, and has the problems {machine['problems']}"
    for problem in report["problems"]:
        yield "accusation", problem


def entries(report: Report) -> dict[str, list[Report]]:
    """The events of each machine, without what a later anchor or policy may change."""
    return {machine["id"]: [{key: value for key, value in event.items() if key not in ("proven", "release")} for event in machine["events"]]
            for machine in report["machines"]}


def lost_since(earlier: Report, later: Report) -> list[str]:
    """The machines whose events in the later report do not begin with those in the earlier one. This covers configurations too."""
    now = entries(later)
    return [machine for machine, events in entries(earlier).items() if now.get(machine, [])[:len(events)] != events]
