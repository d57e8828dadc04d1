"""A year of a trusted fleet, with the maintenance of docs/guides/trust.md. Every server's audit is judged after each event.

A trusted fleet's pod network needs WireGuard, which many kernels of containers lack. So the pods use their machines' network.
"""
import dataclasses
import json
import math
import pathlib
import time
from typing import Any, Callable

from harness.fleet import Fleet
from harness.life.site import PRELOAD, Host
from harness.year import events, history
from harness.year.judge import CHOSEN, HARDWARE, KEYS, UNDOING, Broken, last_words, say
from harness.year.mainboard import Mainboard, System
from harness.year.world import APPLICATION, BUILD, FETCH, POD_PREFIX, SERVERS, START, WORKERS, World, at_once

INIT = "--trusted --allow-unencrypted --policy /root/policy.json --policy-key /root/policy.pub --services skydns,vulcand,locksmith"
NEW_KEY = "cd; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out policy.key; openssl pkey -in policy.key -pubout -out policy.pub"
SIGN = "stead trust sign policy.json --key policy.key"
OPERATORS_FILES = ("policy.json", "policy.key", "policy.pub", "backup.key")
# With an argument, the image only notes its start. The pods use their machines' network, so the lookup has to give a machine's address.
SERVE = '/busybox hostname >>/live/starts; [ -z "$1" ] || exit 0\n' + APPLICATION["root/image/serve"].replace(POD_PREFIX, "10.0.0.")
SHORT_POD = "stead rkt run --net=none --volume=live,kind=host,source=/opt/live --mount=volume=live,target=/live example.com/shop -- once"
# The units of rkt get the same clock as those of stead.
CLOCK = rf"""mkdir /etc/systemd/system/rkt-.service.d
printf '[Service]\nEnvironment={PRELOAD}\n' >/etc/systemd/system/rkt-.service.d/clock.conf"""
# While vault cannot write its log it serves without it, and the audit has to say so.
VAULT_LOGS = "/var/log/stead-vault"


def role(host: Host) -> str:
    return "server" if host.name in SERVERS else "worker"


class TrustedWorld(World):
    auto_unseal = True

    def __init__(self, packages: pathlib.Path | None) -> None:
        super().__init__(packages)
        self.system = System()  # A new machine comes with this system.
        self.boards: dict[str, Mainboard] = {}
        self.former: list[history.Life] = []
        self.files: dict[str, str] = {}  # The operator keeps these outside the fleet.
        self.listed: dict[str, str] = {}  # The policy has these TPMs for the machines.
        self.image = b""

    def lives(self) -> list[history.Life]:
        for board in self.boards.values():
            board.collect_pods()
        return self.former + [life for board in self.boards.values() for life in board.lives]

    def scrap(self, name: str) -> None:
        """Notes that this machine has left the fleet, and switches off its TPM."""
        if board := self.boards.pop(name, None):
            board.collect_pods()
            board.close()
            board.end_life()
            self.former += board.lives

    def blank(self, name: str) -> Host:
        """The machine is new hardware with a new TPM."""
        self.scrap(name)
        host = super().blank(name)
        host.sh(CLOCK)
        self.boards[name] = self.enter_context(Mainboard(host, self.system))
        return host

    def take_files(self, host: Host) -> None:
        """The operator's files are on a machine only while a command needs them."""
        for path in (host.root / "root" / name for name in OPERATORS_FILES):
            if path.exists():
                self.files[path.name] = path.read_text()
                path.unlink()

    def with_files(self, host: Host, commands: str, run: Callable[[Host, str], Any] = Host.sh) -> Any:
        for name, text in self.files.items():
            (host.root / "root" / name).write_text(text)
        result = run(host, f"cd; {commands}")
        self.take_files(host)
        return result

    def delete_from_policy(self, part: str, is_old: Callable[[Any], bool]) -> None:
        policy = json.loads(self.files["policy.json"])
        policy[part] = [entry for entry in policy[part] if not is_old(entry)]
        self.files["policy.json"] = json.dumps(policy)

    def tpms(self) -> set[str]:
        return {machine["ek"] for machine in json.loads(self.files.get("policy.json", "{}")).get("machines", [])}

    def learn_tpm(self, host: Host, run: Callable[[Host, str], Any] = Host.sh) -> None:
        """Lists the machine's new TPM in place of its last one."""
        before = self.tpms()
        self.with_files(host, f"stead trust learn policy.json --role {role(host)} --release {self.system.release}", run)
        self.delete_from_policy("machines", lambda machine: machine["ek"] == self.listed.get(host.name))
        self.listed[host.name], = self.tpms() - before

    def found(self) -> None:
        first, *others = at_once(self.blank, self.names)
        (first.root / "root/image").mkdir()
        (first.root / "root/image/serve").write_text(SERVE + "\n")
        first.sh(BUILD)
        self.image = (first.root / "root/shop.aci").read_bytes()
        for host in first, *others:
            self.learn_tpm(host)
        image_id = first.sh("stead rkt fetch --full --insecure-options=image /root/shop.aci")
        self.with_files(first, f"{NEW_KEY}; stead trust allow policy.json {image_id}; {SIGN}")
        fleet = self.with_files(first, "", lambda host, _: Fleet(host, INIT))
        self.keys, self.token = "\n".join(fleet.keys) + "\n", fleet.root_token
        for host in others:
            host.sh(first.sh(f"stead token --tpm --role {role(host)}"))
        self.with_files(first, "openssl rand -hex 32 >backup.key; stead config set backup-key - <backup.key")
        at_once(self.fetch_image, self.named(SERVERS))
        self.open_shop()

    def fetch_image(self, host: Host) -> None:
        (host.root / "root/shop.aci").write_bytes(self.image)
        host.sh(FETCH)

    def deploy(self, worker: Host) -> None:
        self.fetch_image(worker)
        for path, text in APPLICATION.items():
            if not path.startswith("root/image"):
                text = text.replace("--net=pods", "--net=host").replace("--port 80", "--address @ADDRESS@ --port 80")
                (worker.root / path).write_text(text.replace("@ADDRESS@", worker.address) + "\n")
        worker.sh(START)


class TrustedEvents(events.Events):
    world: TrustedWorld

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.reports: dict[str, history.Report] = {}  # These are the servers' last audits.
        self.reported: set[history.Finding] = set()

    def typing(self, cause: str) -> Callable[[Host, str], str]:
        return lambda host, line: self.judge.must(cause, host, line)

    def publish(self, cause: str, server: Host, flags: str = "") -> None:
        self.world.with_files(server, SIGN, self.typing(cause))
        self.world.with_files(server, f"stead trust apply policy.json {flags}", self.typing(cause))

    def other_server(self, host: Host) -> Host:
        return next(server for server in self.world.named(SERVERS) if server is not host)

    def choose_host(self, names: list[str]) -> Host:
        """An event may name a role instead of a machine."""
        return self.world.hosts[self.choose(f"{name} {role(self.world.hosts[name])}" for name in names).split()[0]]

    # The audit

    def start_pod(self, host: Host) -> None:
        if (done := host.attempt(SHORT_POD)).returncode != 0:
            self.record.find("no start", f"{host.name} does not start the allowed image: {last_words(done)}")

    def audit(self, server: Host) -> history.Report:
        done = server.attempt("stead trust audit --refresh --json")
        if done.returncode not in (0, 1):
            raise Broken(f"the audit ends with {done.returncode} on {server.name}: {last_words(done)}")
        report: history.Report = json.loads(done.stdout)
        has_problems = any(part["problems"] for part in (report, *report["machines"]))
        if done.returncode != has_problems:
            self.record.find("false history", f"the audit's exit status {done.returncode} on {server.name} contradicts its problems")
        return report

    def judge_audits(self) -> None:
        """Each server must show the judge's list, and all that any server has shown before. A finding is recorded only once."""
        at_once(self.start_pod, [board.host for board in self.world.boards.values()])
        earlier, self.reports = self.reports, dict(zip(SERVERS, at_once(self.audit, self.world.named(SERVERS))))
        found: dict[history.Finding, list[str]] = {}
        for server, report in self.reports.items():
            lost = {machine for other in earlier.values() for machine in history.lost_since(other, report)}
            changed = [("changed history", f"{machine} lacks events that an earlier audit has shown") for machine in sorted(lost)]
            for finding in *history.compare(self.world.lives(), report), *changed:
                found.setdefault(finding, []).append(server)
        for (rule, text), servers in found.items():
            if (rule, text) not in self.reported:
                self.record.find(rule, f"{text} (on {' '.join(servers)})")
        self.reported |= set(found)

    def acknowledge(self, cause: str) -> None:
        self.world.with_files(self.first, "stead trust audit --json >report.json || [ $? = 1 ]", self.typing(cause))
        self.world.with_files(self.first, "stead trust acknowledge policy.json report.json", self.typing(cause))
        self.publish(cause, self.first)

    def settle(self) -> None:
        super().settle()
        if VAULT_LOGS in self.record.event:
            self.acknowledge_unlogged_requests()
        self.judge_audits()

    def acknowledge_unlogged_requests(self) -> None:
        problems = [problem for machine in self.audit(self.first)["machines"] for problem in machine["problems"]]
        if problems and all("vault" in problem for problem in problems):
            say(f"    acknowledged: {problems}")
            self.acknowledge(UNDOING)

    def trap(self) -> None:
        before = {name: len(board.boots) for name, board in self.world.boards.items()}
        super().trap()
        # A boot whose log was read-only until the next one has left no entry. The last boot of each machine has had no fault.
        for name, board in self.world.boards.items():
            for boot in board.boots[before[name]:-1]:
                boot.may_be_unlogged = self.event.kind == "boot-read-only"

    # New software and keys

    def release(self) -> None:
        self.approve(dataclasses.replace(self.world.system, kernel=self.world.system.kernel + 1))

    def firmware(self) -> None:
        self.approve(dataclasses.replace(self.world.system, firmware=self.world.system.firmware + 1))

    def approve(self, system: System) -> None:
        """One machine boots the new system before the policy has it, and the others follow."""
        pioneer = self.choose_host(self.world.names)
        waiting = self.boot_ids([pioneer])
        self.world.system = system
        for board in self.world.boards.values():
            board.system = system
        self.reboots({pioneer: waiting.pop(pioneer)})
        self.world.with_files(pioneer, f"stead trust learn policy.json --release {system.release}", self.typing(CHOSEN))
        self.publish(CHOSEN, self.other_server(pioneer))
        self.reboots(waiting)

    def retire(self) -> None:
        self.world.delete_from_policy("releases", lambda release: release["name"] != self.world.system.release)
        self.publish(CHOSEN, self.first)

    def policy_key(self) -> None:
        """vault's seal depends on the key, so each server needs the unseal keys once."""
        self.world.with_files(self.first, NEW_KEY)
        self.publish(CHOSEN, self.first, "--key policy.pub --replace-key")
        for server in self.world.named(SERVERS):
            self.judge.must(KEYS, server, "systemctl restart stead-vault; stead unseal")

    def refused_boot(self) -> None:
        """Somebody chooses the wrong entry of the boot menu. The audit must accuse that boot until it is acknowledged."""
        host = self.choose_host(self.world.names)
        board = self.world.boards[host.name]
        board.system = dataclasses.replace(self.world.system, approved=False)
        host.reboot()
        refused = board.boots[-1]
        self.start_pod(host)
        if host.attempt("stead ready").returncode == 0:
            self.record.find("false health", f"{host.name} is ready with a system that nobody has approved")
        board.system = self.world.system
        self.record.typed[UNDOING] += 1
        host.reboot()
        self.settle()
        self.acknowledge(UNDOING)
        refused.acknowledged = True

    # Hardware

    def clear_tpm(self) -> None:
        """A firmware update has cleared it. No server has copied the last start yet, and nobody types a command."""
        host = self.choose_host(self.world.names)
        self.start_pod(host)
        self.world.boards[host.name].next_tpm = "cleared"
        self.reboots({host: host.boot_id()})

    def replace_tpm(self) -> None:
        host = self.choose_host(self.world.names)
        host.power(False)
        time.sleep(events.OFF_S)
        self.world.boards[host.name].next_tpm = "new"
        host.power(True)
        self.world.learn_tpm(host, self.typing(HARDWARE))
        self.publish(HARDWARE, self.other_server(host))

    def join(self, server: Host, host: Host) -> None:
        self.world.learn_tpm(host, self.typing(HARDWARE))
        self.publish(HARDWARE, server)
        self.judge.must(HARDWARE, host, self.judge.must(HARDWARE, server, f"stead token --tpm --role {role(host)}"))
        if host.name in SERVERS:
            self.world.fetch_image(host)
        else:
            self.world.deploy(host)
        self.judge.timeline.member_since[host.name] = time.monotonic()

    def replace_all(self) -> None:
        *others, last = (host.name for host in self.boot_ids([]) if host.name in SERVERS)
        for name in others:
            self.replace_server(name)
            self.judge.settle()  # No audit runs in between, so the new servers must get the copies by themselves.
        self.replace_server(last)

    def remove(self) -> None:
        """A worker leaves or is thrown out just after a start. The audit is also judged before another worker takes its name."""
        name, way = self.choose(f"{name} {way}" for name in WORKERS for way in ("leave", "force")).split()
        host = self.world.hosts[name]
        self.start_pod(host)
        if way == "leave":
            self.judge.must(HARDWARE, host, "stead leave")
        else:
            self.judge.must(HARDWARE, self.first, f"stead remove --force {name}")
        self.judge.timeline.member_since[host.name] = math.inf
        host.power(False)
        self.world.scrap(host.name)
        self.judge_audits()
        self.join(self.first, self.world.blank(host.name))

    def restore_on(self, first: Host) -> None:
        self.world.with_files(first, "stead restore --key-file backup.key /root/backup", self.typing(HARDWARE))
        self.world.learn_tpm(first, self.typing(HARDWARE))
        self.publish(HARDWARE, first)
        self.world.fetch_image(first)
