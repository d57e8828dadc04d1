"""A life as `fleet_sim --print` writes it: a line of features, and then lines of ACTION MACHINE NUMBER."""
import dataclasses
import re

COMMANDS = ("init", "join-server", "join-worker", "leave", "repair", "remove", "restore", "upgrade", "backup", "reboot")
FAULTS = ("crash", "boot", "empty-disk", "full-disk", "partition", "block-dns", "wrong-clock", "clone")
ACTIONS = (*COMMANDS, *FAULTS, "write", "wait", "heal", "check")
SWITCHES = ("tls-host", "kubernetes", "attestation", "manual-unseal")
MACHINES_MAX = 200  # They share a /24 with a clone and the gateway.


@dataclasses.dataclass(frozen=True)
class Event:
    action: str
    machine: str
    number: int = 0

    def __str__(self) -> str:
        return f"{self.action} {self.machine} {self.number}"


@dataclasses.dataclass
class Life:
    storage: str
    switches: set[str]
    machines: list[str]
    events: list[Event]

    def has(self, action: str, machine: str) -> bool:
        return any((event.action, event.machine) == (action, machine) for event in self.events)


def parse(text: str) -> Life:
    """A switch that is not named is off, and # begins a comment. Raises ValueError."""
    first, *lines = [line for raw in text.splitlines() if (line := " ".join(raw.split("#")[0].split()))] or [""]
    if not re.fullmatch(rf"features( (storage=(etcd|raft)|machines=\d+|({'|'.join(SWITCHES)})=[01]))+", first):
        raise ValueError(f"expected a line of features, not '{first}'")
    features = dict(word.split("=") for word in first.split()[1:])
    count = int(features.get("machines", 0))
    if not 1 <= count <= MACHINES_MAX:
        raise ValueError(f"expected machines=1 to {MACHINES_MAX}")
    life = Life(features.get("storage", "etcd"), {name for name in SWITCHES if features.get(name) == "1"},
                [f"m{i}" for i in range(count)], [])
    for line in lines:
        words = re.fullmatch(r"(\S+) (\S+) (-?\d+)", line)
        if not words or words[1] not in ACTIONS or words[2] not in life.machines or (int(words[3]) < 0 and words[1] != "wrong-clock"):
            raise ValueError(f"expected ACTION MACHINE NUMBER, not '{line}'")
        life.events.append(Event(words[1], words[2], int(words[3])))
    if not life.events or (life.events[0].action, life.events[0].machine) != ("init", "m0"):
        raise ValueError("a life begins with 'init m0'")
    return life
