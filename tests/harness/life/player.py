"""The operator of a life, and its invariants. A broken invariant raises AssertionError."""
import collections
import contextlib
import dataclasses
import pathlib
import re
import time
from typing import Any, Callable, Iterator

from harness.life.clients import CALL_SERVICE, Clients, read_roster, read_status, verify_one_cluster
from harness.life.script import Event, Life
from harness.life.site import KILLED, KUBERNETES, Done, Host, Site, unavailable

WAIT_MAX_S = 12  # It includes a round of a worker's agent.
SETTLE_S = 45  # Elections, vault's lock and the proxies' pause after a failure all end within this time.
HEAL_S = 240  # A command may wait a minute for one step, and a refused renewal pauses for half a minute.
KEEP_QUORUM = ("join-server", "leave", "repair", "remove", "upgrade", "clone")
WHILE_OFF = ("boot", "remove", "restore", "upgrade", "backup", "wait", "heal", "check")
INIT_FLAGS = {"manual-unseal": "--manual-unseal", "kubernetes": f"--kubernetes /{KUBERNETES}"}
DONE, SKIPPED = "done", "skipped"


def eventually(seconds: float, complaint: Callable[[], str]) -> None:
    """Repeats the function until it has nothing to complain of. Its last call begins after that time."""
    end = time.monotonic() + seconds
    while True:
        late = time.monotonic() > end
        if not (text := complaint()):
            return
        assert not late, f"after {seconds} s: {text}"
        time.sleep(1)


def outcome(done: Done) -> str:
    assert done.returncode < 126 or done.returncode == KILLED, f"a command has crashed with {done.returncode}: {done.stderr}"
    return {0: DONE, KILLED: "killed"}.get(done.returncode) or "refused: " + " ".join(done.stderr.splitlines()[-2:])


@dataclasses.dataclass
class Backup:
    content: bytes
    servers: list[str]
    clients: Clients
    rehearsed: bool = False


class Player:
    """Each action is a method that takes the machine and the number, and returns its outcome."""

    def __init__(self, site: Site, init_options: str) -> None:
        self.site, self.life, self.init_options = site, site.life, init_options
        self.clients = Clients(self.life.switches)
        self.outcomes: collections.Counter[str] = collections.Counter()
        self.unseal_keys = ""
        self.founded = False
        self.last_backup: Backup | None = None
        self.restoring: Host | None = None
        self.interrupted: dict[Event, None] = {}  # These commands leave no stage behind.
        self.doing = "the boot"

    def play(self, event: Event) -> None:
        began, host = time.monotonic(), self.site.hosts[event.machine]
        self.doing = f"event {self.outcomes.total() + 1}, '{event}'"
        result = SKIPPED
        if host.on or event.action in WHILE_OFF:
            before = self.quorums() if event.action in KEEP_QUORUM else set()
            result = getattr(self, event.action.replace("-", "_"))(host, event.number)
            if result == DONE:
                self.verify_quorums(before)
        if result == "killed" and event.action in ("repair", "upgrade"):
            self.interrupted[Event(event.action, event.machine)] = None
        self.outcomes[result.split(":")[0]] += 1
        print(f"{time.strftime('%T')} {event}: {result} ({time.monotonic() - began:.0f} s)", flush=True)

    def servers(self, but: Host | None = None) -> list[Host]:
        """The running machines that take themselves for servers. Those without a fault come first."""
        found = [h for h in self.site.hosts.values() if h.on and h is not but and (h.stage, h.role) == ("member", "server")]
        return sorted(found, key=lambda h: bool(h.cut_off or h.disk_full or h.ahead_s or h.emptied_key))

    def server(self, wanted: Host | None = None, but: Host | None = None) -> Host | None:
        """The server to type on: the wanted machine if it is one, and otherwise preferably one that reaches a quorum."""
        servers = self.servers(but)
        return wanted if wanted in servers else next(filter(read_roster, servers), servers[0] if servers else None)

    def roster(self) -> list[Any]:
        return next(filter(None, map(read_roster, self.servers())), [])

    # Commands

    def init(self, host: Host, steps: int) -> str:
        if self.founded or host.name != "m0":
            return SKIPPED
        flags = " ".join(flag for switch, flag in INIT_FLAGS.items() if switch in self.life.switches)
        token = f"env VAULT_TOKEN={self.clients.root_token}" if self.clients.root_token else ""
        done = host.command(f"{token} stead init --vault-storage={self.life.storage} {flags} {self.init_options}", steps, self.unseal_keys)
        if printed := re.search(r"^Initial Root Token: (\S+)$", done.stdout, re.M):
            self.clients.root_token = printed[1]
            self.unseal_keys = "".join(re.findall(r"^Unseal Key \d+: (\S+\n)", done.stdout, re.M))
        if done.returncode == 0:
            self.clients.set_up(host)
            if host.tpm:
                host.sh("""cd /root; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public
                           stead trust sign policy --key key; stead trust apply policy --key public""")
            self.founded = True
        return outcome(done)

    def join(self, host: Host, steps: int, role: str) -> str:
        if not self.founded or not (server := self.server(but=host)):
            return SKIPPED
        token = server.command(f"stead token --role {role}")
        line = re.search(r"stead join \S+ \S+", token.stdout)
        return outcome(host.command(line[0], steps) if line else token)

    def join_server(self, host: Host, steps: int) -> str:
        return self.join(host, steps, "server")

    def join_worker(self, host: Host, steps: int) -> str:
        return self.join(host, steps, "worker")

    def leave(self, host: Host, steps: int) -> str:
        return outcome(host.command("stead leave", steps))

    def repair(self, host: Host, steps: int) -> str:
        return outcome(host.command("stead repair", steps))

    def remove(self, host: Host, steps: int) -> str:
        server = self.server(but=host)
        return outcome(server.command(f"stead remove --force {host.name}", steps)) if server else SKIPPED

    def upgrade(self, host: Host, steps: int) -> str:
        server = self.server(host)
        return outcome(server.command("stead upgrade", steps, self.unseal_keys)) if server else SKIPPED

    def backup(self, host: Host, steps: int) -> str:
        if not self.founded or not (server := self.server(host)):
            return SKIPPED
        done = server.command("stead backup", steps)
        if done.returncode == 0:
            servers = [m["name"] for m in server.state("roster.json")["machines"] if m["role"] == "server"]
            self.last_backup = Backup((server.root / done.stdout.strip().lstrip("/")).read_bytes(), servers, self.clients.snapshot())
        return outcome(done)

    def restore(self, host: Host, steps: int) -> str:
        if not (backup := self.last_backup):
            return SKIPPED
        name = host.name if host.name in backup.servers else backup.servers[0]
        for lost in [h.name for h in self.site.hosts.values() if h.role == "server" or h.name == name]:
            self.site.blank(lost)
        self.clients, self.restoring = backup.clients.snapshot(), self.site.hosts[name]
        return self.restore_on(self.restoring, steps)

    def restore_on(self, host: Host, steps: int) -> str:
        assert self.last_backup
        (host.root / "root/backup").write_bytes(self.last_backup.content)
        result = outcome(host.command("stead restore /root/backup", steps, self.unseal_keys))
        assert result == DONE or (steps and result == "killed"), f"the last backup does not restore: {result}\n{host.journal()}"
        if host is self.restoring and host.stage == "member":
            self.restoring = None
        return result

    def reboot(self, host: Host, _: int) -> str:
        before = self.quorums()
        done = host.command("stead ready --to-stop")
        if done.returncode == 0:
            host.sh("systemctl stop 'stead-*.service'")
            self.verify_quorums(before, but=host)
            host.restart()
        return outcome(done)

    def write(self, host: Host, _: int) -> str:
        # Any other machine may still have the etcd that its package has started.
        if not self.founded or host.stage != "member":
            return SKIPPED
        refusing = {"etcd", "vault"} - self.clients.write(host)
        return f"refused: by {' and '.join(sorted(refusing))}" if refusing else DONE

    def wait(self, _: Host, seconds: int) -> str:
        time.sleep(min(seconds, WAIT_MAX_S))
        return DONE

    # Faults

    def crash(self, host: Host, _: int) -> str:
        host.power(False)
        return DONE

    def boot(self, host: Host, _: int) -> str:
        if host.on:
            return SKIPPED
        host.power(True)
        return DONE

    def empty_disk(self, host: Host, _: int) -> str:
        if host not in self.servers() or host.emptied_key == host.key:
            return SKIPPED
        host.empty_disk()
        return DONE

    def full_disk(self, host: Host, _: int) -> str:
        host.fill_disk(True)
        return DONE

    def partition(self, host: Host, _: int) -> str:
        host.partition(True)
        return DONE

    def block_dns(self, host: Host, _: int) -> str:
        host.sh("nft 'add table inet life; add chain inet life dns { type filter hook input priority 0; }; "
                "add rule inet life dns udp dport 53 drop'")
        return DONE

    def wrong_clock(self, host: Host, seconds: int) -> str:
        host.set_clock(seconds)
        return DONE

    def clone(self, host: Host, _: int) -> str:
        if host.stage != "member":
            return SKIPPED
        listed = any(m["key"] == host.key and not m["removing"] for m in self.roster())
        with host.clone() as copy:
            self.repair(copy, 0)
            self.leave(copy, 0)
        if listed and (roster := self.roster()):
            assert any((m["key"], m["address"], m["removing"]) == (host.key, host.address, False) for m in roster), \
                f"a clone has displaced {host.name}"
        return DONE

    # Healing

    def heal(self, host: Host, _: int) -> str:
        for put_back in [h for h in self.site.hosts.values() if h.end_faults()]:
            # etcd may wait for other servers' data, so all start before any is repaired.
            put_back.sh("systemctl reset-failed; systemctl start --no-block stead-etcd stead-vault")
            self.interrupted[Event("repair", put_back.name)] = None
        result = self.init(self.site.hosts["m0"], 0)
        assert self.founded, f"'stead init' does not finish: {result}"
        if self.restoring:
            self.restore_on(self.restoring, 0)
        eventually(HEAL_S, lambda: self.mend() or self.failing_work())
        self.verify_data(must_read=True)
        return DONE

    def mend(self) -> str:
        """Does once what the manual and the messages say. Returns what was wrong."""
        hosts = self.site.hosts
        server = self.server()
        assert server, "no server is left"
        for event in [e for e in self.interrupted if e.action == "repair"]:
            del self.interrupted[event]
            self.repair(hosts[event.machine], 0)
        status = read_status(server)
        if "stead unseal" in str(status["problems"]):
            server.command("stead unseal", stdin=self.unseal_keys)
        if roster := read_roster(server):
            typed = [f"{h.name}: {result}" for h in hosts.values() if (result := self.mend_membership(h, roster))]
            if typed:
                print(f"    {'; '.join(typed)}", flush=True)
                return "; ".join(typed)
        for problem in status["problems"]:
            for command in re.findall(r"'(stead backup|stead repair|systemctl start stead-backup)'", problem.get("advice", "")):
                for name in problem["machines"] or [server.name]:
                    hosts[name].command(command)
        if status["health"] != "healthy":
            return f"the fleet is {status['health']}: {status['problems']}"
        if self.interrupted:
            self.interrupted.clear()
            result = self.upgrade(server, 0)
            assert result == DONE, f"a healthy fleet is not upgraded: {result}"
            return "it has only just been upgraded"
        return ""

    def mend_membership(self, host: Host, roster: list[Any]) -> str:
        """Returns the command that this machine needed, with its outcome, or nothing."""
        def addresses(machines: list[Any]) -> set[str]:
            return {m["address"] for m in machines if m["role"] == "server"}

        record = next((m for m in roster if m["name"] == host.name), None)
        if record and (record["key"] != host.key or record["removing"]):
            return "remove " + self.remove(host, 0)
        if host.stage == "none":
            return ""
        if host.stage == "joining" and "'stead leave'" not in (result := self.join(host, 0, host.role)):
            return "join " + result
        if not addresses(roster) & addresses(host.state("roster.json").get("machines", [])):
            return "leave --local " + outcome(host.command("stead leave --local"))
        return "" if record and host.stage == "member" else "leave " + self.leave(host, 0)

    # Invariants

    def quorums(self, but: Host | None = None) -> set[str]:
        """The stores that take a write."""
        stores: set[str] = set()
        for server in self.servers(but):
            if self.founded and len(stores) < 2:
                stores |= self.clients.write(server)
        return stores

    def verify_quorums(self, before: set[str], but: Host | None = None) -> None:
        # These faults can stop a server at any moment, so the command may not be the cause.
        if before and not any(h.role == "server" and (h.disk_full or h.ahead_s) for h in self.site.hosts.values()):
            eventually(SETTLE_S, lambda: "; ".join(f"the command has cost {store} its quorum" for store in before - self.quorums(but)))

    def failing_work(self) -> str:
        members = [self.site.hosts[m["name"]] for m in self.roster() if not m["removing"]]
        for host in members:
            if (done := self.clients.work(host)).returncode != 0:
                return f"status is healthy, but clients fail on {host.name}: {done.stderr}"
        return "" if members else "status is healthy, but etcd cannot be read"

    def verify_data(self, must_read: bool) -> bool:
        """Returns whether any server could be read."""
        verify_one_cluster(self.servers())
        read = {server.name: self.clients.verify(server) for server in self.servers()}
        assert not must_read or all(read.values()), f"the writes cannot be read on every server: {read}"
        return any(read.values())

    def rehearse(self, backup: Backup) -> None:
        """Restores the backup in a network of its own."""
        with Site(dataclasses.replace(self.life, events=[]), self.site.packages) as site:
            host = site.blank(backup.servers[0])
            self.restore_on(host, 0)
            assert backup.clients.verify(host), "the restored backup cannot be read"
            if "kubernetes" in self.life.switches:  # Its pods have to start first.
                host.until(CALL_SERVICE)
            done = backup.clients.work(host)
            assert done.returncode == 0, f"clients fail on the restored backup: {done.stderr}\n{host.journal()}"
        backup.rehearsed = True

    def check(self, host: Host, _: int) -> str:
        if not self.founded:
            return SKIPPED
        eventually(SETTLE_S, lambda: self.failing_work() if any(read_status(s)["health"] == "healthy" for s in self.servers()) else "")
        if self.last_backup and not self.last_backup.rehearsed:
            self.rehearse(self.last_backup)
        return DONE if self.verify_data(must_read=False) else "partial: the writes cannot be read now"


def leave_out(life: Life) -> list[str]:
    """Takes from the life what cannot be provided here, and returns that with the reasons."""
    reasons = unavailable()
    missing = sorted((life.switches | {event.action for event in life.events}) & set(reasons))
    life.switches -= set(missing)
    life.events = [event for event in life.events if event.action not in missing]
    return [f"{name} ({reasons[name]})" for name in missing]


@contextlib.contextmanager
def played(life: Life, title: str, packages: pathlib.Path | None = None, init_options: str = "") -> Iterator[Player]:
    """Plays the life, and gives its player while the machines still run. A failure prints the journals, the title and the event."""
    with Site(life, packages) as site:
        player = Player(site, init_options)
        try:
            policy = ""
            # m0 is the last, so it has the policy that lists all TPMs.
            for host in map(site.blank, reversed(life.machines)):
                if host.tpm:
                    policy = host.sh(f"""cd /root; {'cat >policy' if policy else ':'}
                                         stead trust learn policy --role server --release one >&2; cat policy""", stdin=policy)
            for event in life.events:
                player.play(event)
            yield player
        except Exception as error:
            print(f"{site.journals()}\nFAILED {title} at {player.doing}: {error}", flush=True)
            raise
