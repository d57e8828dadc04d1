"""What happens to a fleet in a year. Each event ends with nothing broken that the fleet could not mend itself."""
import math
import pathlib
import random
import re
import time
from typing import Callable, Iterable

from harness.life.load import Sample, measure
from harness.life.site import Host
from harness.year import faults, plan, rules
from harness.year.faults import Fault
from harness.year.judge import CHOSEN, HARDWARE, KEYS, RECOVER_S, UNDOING, Broken, Judge, last_words, say, within
from harness.year.world import SERVERS, WORKERS, at_once

DAY_S = 86400
STEP_S, STEPS = 30 * DAY_S // 4, 4  # A certificate is due after three days and ends after nine, so a step renews it and ends none.
OFF_S = 15  # Leases and locks of a machine without power end within this time.
TURN_S = 330  # The next machine must have rebooted after this time, since locksmithd pauses for five minutes at most.
STOPPED_S = 45  # With a planted fault, reboots count as stopped if there was none for this long.
SETTINGS = ["etcd.snapshot-count 20000", "vault.default_lease_ttl 240h", "vulcand.serverReadTimeout 50s", "skydns.rcache-ttl 30",
            "flannel.FLANNELD_IPTABLES_RESYNC 10", "names fleet.test"]
# During these, no job may stop on all machines.
PLANNED = ("month", "reboots", "upgrade", "setting", "rotate-ca", "cut", "replace", "absurd", "rollout", "budget", *plan.TRAPS,
           "release", "firmware", "retire", "replace-all", "clear-tpm", "replace-tpm", "remove", "refused-boot", "policy-key")
TRAP_UNIT = """[Unit]
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=bash -e /opt/trap
[Install]
WantedBy=sysinit.target
"""
ON_A_MACHINE: dict[str, Callable[[Host], Iterable[Fault]]] = {
    "stop": faults.units, "drop": faults.ports, "full": faults.full, "read-only": faults.read_only,
    "boot-stop": lambda host: faults.units(host, at_boot=True), "boot-drop": faults.ports, "boot-read-only": faults.read_only}


def boot_id(host: Host) -> str:
    """It is empty while the machine boots."""
    return host.attempt("systemctl -q is-active multi-user.target; cat /proc/sys/kernel/random/boot_id").stdout.strip()


class Events:
    """Each kind of event is a method."""

    def __init__(self, judge: Judge, packages: pathlib.Path | None) -> None:
        self.judge, self.world, self.record, self.packages = judge, judge.world, judge.record, packages
        self.samples: list[Sample] = []
        self.disks: set[tuple[Host, str]] = set()

    @property
    def first(self) -> Host:
        return self.world.hosts[SERVERS[0]]

    def play(self, event: plan.Event) -> None:
        self.event, self.record.event, began = event, f"{event.kind} {event.target}".strip(), time.monotonic()
        method = "trap" if event.kind in plan.TRAPS else "harm" if event.kind in ON_A_MACHINE else event.kind.replace("-", "_")
        try:
            getattr(self, method)()
            self.settle()
        finally:
            outages = self.judge.close_event(planned=event.kind in PLANNED)
            say(f"{self.record.event}: {time.monotonic() - began:.0f} s{outages}")

    def settle(self) -> None:
        self.judge.settle()

    def choose(self, names: Iterable[str], groups: dict[str, str] | None = None) -> str:
        name = plan.choose(self.event, [((groups or {}).get(name, ""), name) for name in names])
        self.record.event = f"{self.event.kind} {name}"
        say(f"{self.record.event} ...")
        return name

    def choose_fault(self, found: dict[str, Fault]) -> tuple[str, Fault]:
        name = self.choose(found, {name: fault.group for name, fault in found.items()})
        return name, found[name]

    # The course of time

    def month(self) -> None:
        self.record.month += 1
        for _ in range(STEPS):
            self.await_renewals()
            self.world.skip(STEP_S)
        self.await_renewals()
        self.world.run_timers()
        self.take_sample()

    def measure(self) -> Sample:
        return {key: value for sample in at_once(measure, self.world.named()) for key, value in sample.items()}

    def take_sample(self) -> None:
        self.samples.append(self.measure())

    def await_renewals(self) -> None:
        if not within(RECOVER_S, lambda: not self.world.expiring(STEP_S + DAY_S // 2)):
            raise Broken(f"{self.world.expiring(STEP_S + DAY_S // 2)[:3]} and others are not renewed; {self.judge.summary()}")

    def await_reboots(self, waiting: dict[Host, str], patience_s: int, together: bool = False) -> None:
        """Requests reboots, and takes the machines that have had theirs out of `waiting`, until none is left or none follows.

        A machine that finds the lock taken doubles its pause, so five that ask together need many minutes. Otherwise, each is asked
        as soon as the last has booted, and still holds the lock.
        """
        def one_is_back() -> bool:
            return any([waiting.pop(host) for host in asked if boot_id(host) not in ("", waiting[host])])

        while waiting:
            asked = list(waiting)[:None if together else 1]
            for host in asked:
                host.attempt(f"grep -q {waiting[host]} /proc/sys/kernel/random/boot_id; touch /run/reboot-required")
            if not within(patience_s, one_is_back, pause_s=1.5):
                return

    def boot_ids(self, first: list[Host]) -> dict[Host, str]:
        hosts = random.Random(self.event.draw).sample(self.world.named(), len(self.world.names))
        return {host: host.boot_id() for host in sorted(hosts, key=lambda host: host not in first)}

    def reboots(self, waiting: dict[Host, str] | None = None) -> None:
        waiting = self.boot_ids([]) if waiting is None else waiting
        self.await_reboots(waiting, TURN_S, together=self.event.target == plan.TOGETHER)
        if waiting:
            raise Broken(f"{next(iter(waiting)).name} does not reboot; {self.judge.summary()}")

    # The operator's own work

    def upgrade(self) -> None:
        assert self.packages
        self.judge.must(CHOSEN, self.first, "stead backup")
        for host in self.world.named():
            host.stage_packages(self.packages)
            # apt would miss the libraries, because a machine has the host's files but not its list of packages.
            self.judge.must(CHOSEN, host, "dpkg --force-depends,confold,unsafe-io --install /opt/packages/*.deb; rm -r /opt/packages")
            if host.name in SERVERS:
                self.judge.must(CHOSEN, host, "stead ready --wait 4m")
        self.judge.must(CHOSEN, self.first, "stead upgrade")
        self.world.packages = self.packages

    def setting(self) -> None:
        self.judge.must(CHOSEN, self.first, f"stead config set {self.choose(SETTINGS)}")

    def rotate_ca(self) -> None:
        self.judge.must(CHOSEN, self.first, "stead rotate-ca")

    # Power and hardware

    def cut(self) -> None:
        host = self.world.hosts[self.choose(self.world.names)]
        host.power(False)
        time.sleep(OFF_S)
        host.power(True)

    def cut_all(self, days: int = 0) -> None:
        at_once(lambda host: host.power(False), self.world.named())
        self.world.skip(days * DAY_S)
        needs_keys = not self.world.auto_unseal or self.world.expiring(0)  # Only the keys replace expired certificates.
        at_once(lambda host: host.power(True), self.world.named())
        if needs_keys:
            self.give_keys()
        if days:
            self.await_renewals()
            self.world.run_timers()

    def give_keys(self) -> None:
        booted = time.monotonic()
        if not within(rules.LIE_S, lambda: "old" not in self.judge.health(booted) and "stead unseal" in str(self.judge.problems())):
            self.record.find("no advice", f"status does not ask for the keys: {self.judge.summary()}")
        self.judge.must(KEYS, self.first, "stead unseal")

    def off(self) -> None:
        self.cut_all(int(self.choose([self.event.target if self.event.target.isdigit() else "400"])))

    def join(self, server: Host, host: Host) -> None:
        line = re.findall(r"stead join \S+ \S+", self.judge.must(HARDWARE, server, "stead token --role server"))[0]
        self.judge.must(HARDWARE, host, line)
        self.judge.timeline.member_since[host.name] = time.monotonic()

    def replace(self) -> None:
        self.replace_server(self.choose(SERVERS))

    def replace_server(self, name: str) -> None:
        other = next(host for host in self.world.named(SERVERS) if host.name != name)
        self.world.hosts[name].power(False)
        time.sleep(OFF_S)
        self.judge.must(HARDWARE, other, f"stead remove {name}")
        self.judge.timeline.member_since[name] = math.inf
        self.join(other, self.world.blank(name))
        self.world.run_timers()

    def restore(self) -> None:
        """All servers are lost. The client rests from the backup until then, so the backup must have all its writes."""
        with self.judge.client.paused():
            content = self.first.sh(f"base64 {self.judge.must(CHOSEN, self.first, 'stead backup').strip()}")
            at_once(lambda host: host.power(False), self.world.named(SERVERS))
        first, *others = at_once(self.world.blank, SERVERS)
        first.sh("base64 -d >/root/backup", stdin=content)
        self.restore_on(first)
        self.judge.timeline.member_since.update({host.name: math.inf for host in others})
        for host in others:
            self.join(first, host)
        self.world.run_timers()

    def restore_on(self, first: Host) -> None:
        self.judge.must(HARDWARE, first, "stead restore /root/backup")

    # Blind faults

    def undo(self, host: Host, fault: Fault, saved: str = "") -> None:
        if fault.undo and (done := self.judge.type(UNDOING, host, fault.undo, saved + "\n")).returncode != 0:
            raise Broken(f"the fault cannot be undone: {last_words(done)}")

    def harm(self) -> None:
        name, fault = self.choose_fault({f"{host.name} {fault.name}": fault for host in self.world.named()
                                         for fault in ON_A_MACHINE[self.event.kind](host)})
        host = self.world.hosts[name.split()[0]]
        if self.event.kind == "full" and (host, fault.name) not in self.disks:
            host.power(False)
            faults.add_disk(host, fault.name)
            self.disks.add((host, fault.name))
            host.power(True)
            self.judge.settle()
        host.sh(fault.plant)
        self.judge.observe()
        self.judge.follow_advice(UNDOING)
        self.undo(host, fault)

    def inflict(self, found: Iterable[Fault]) -> tuple[Fault, str] | None:
        """Returns the fault and what its undoing needs, or nothing if the fleet has refused it."""
        _, fault = self.choose_fault({fault.name: fault for fault in found})
        saved = self.world.admin(fault.look)
        if (done := self.judge.run(self.first, fault.plant)).returncode != 0:
            say(f"    refused: {last_words(done)}")
            # A rollout that has stopped half way may leave something to undo.
            refused = time.monotonic()
            within(rules.LIE_S, lambda: "old" not in self.judge.health(refused))
            self.judge.follow_advice(UNDOING)
            return None
        if fault.name == f"mount {faults.USERS_MOUNT}":  # The fault itself has deleted the client's secrets.
            with self.judge.client.paused():
                self.judge.client.ledgers["vault"] = rules.Ledger()
        self.judge.observe()
        return fault, saved

    def delete(self) -> None:
        if planted := self.inflict(faults.objects(self.world)):
            self.judge.follow_advice(UNDOING)
            # The advice may change once the fleet has restored what it can.
            advised = time.monotonic()
            if not planted[0].undo and not within(rules.LIE_S, lambda: self.judge.health(advised) == {"healthy"}):
                self.judge.follow_advice(UNDOING)
            # A server whose own user is gone has no right to undo that.
            self.undo(self.world.hosts[SERVERS[f".{SERVERS[0]}." in planted[0].name]], *planted)

    def absurd(self) -> None:
        if planted := self.inflict(faults.settings(self.world)):
            self.find_spread("the setting was rolled out", SERVERS + WORKERS)
            self.undo(self.first, *planted)

    def find_spread(self, how: str, names: list[str]) -> None:
        """What takes machines in turn must stop at the first one that it harms."""
        def harmed() -> dict[rules.Path, str]:
            failing = {path: error for path, error in self.judge.failing().items() if path[1] in names}
            return {path: error for path, error in failing.items() if sum(other[0] == path[0] for other in failing) > 1}

        if not within(rules.OUTAGE_S, lambda: not harmed()):
            self.record.find("spread", f"{how} until this failed: {rules.describe(harmed())}")

    def trap(self) -> None:
        """All machines of a role get a fault that begins with their next boot, as from an edited firewall or a bad update."""
        roles = {"servers": self.world.named(SERVERS), "workers": self.world.named(WORKERS)}
        name, fault = self.choose_fault({f"{role} {fault.name}": fault for role, hosts in roles.items()
                                         for fault in ON_A_MACHINE[self.event.kind](hosts[0])})
        hosts = roles[name.split()[0]]
        for host in hosts:
            (host.root / "opt/trap").write_text(fault.plant)
            host.sh("cat >/etc/systemd/system/trap.service; systemctl enable --no-reload trap", stdin=TRAP_UNIT)
        waiting = self.boot_ids(hosts)
        self.await_reboots(waiting, STOPPED_S)
        self.judge.observe()
        sprung = [host.name for host in hosts if host not in waiting]
        say(f"    booted into the fault: {' '.join(sprung) or 'none'}")
        self.find_spread("machines rebooted into the fault", sprung)
        for host in hosts:
            (host.root / "opt/trap").write_text("")
        for host in hosts:
            if boot_id(host) != waiting.get(host):
                host.wait()
                self.undo(host, fault)
                if self.event.kind == "boot-read-only":  # Each service has a copy of the mount from its start.
                    self.record.typed[UNDOING] += 1
                    host.reboot()
                    self.judge.must(UNDOING, host, "stead ready --wait 2m")
        self.reboots(waiting)
