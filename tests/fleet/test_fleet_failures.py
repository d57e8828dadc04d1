"""The fleet's commands while their writes, syncs or allocations fail (tests/faults/fail.c).

A cycle is a list of commands that ends in the state in which it began, such as a join and a leave. It runs once without a failure,
to learn the state after each command. In the next rounds, a command fails at a call stack that no earlier run has reached, and is
typed again until it succeeds. The rounds end when nothing fails any more, or after ROUNDS_MAX.

FAIL_EVERY_REQUEST=1 adds the sweeps that take long. FAIL_SWEEP=all fails every call stack, each in a run of its own."""
import collections
import contextlib
import difflib
import itertools
import pathlib
import re
import shutil
import signal
import stat
import tarfile
import time
from typing import Callable, Iterator, NamedTuple

import pytest

from harness.failures import EVERY_REQUEST, EXTENT, HANG_S, KINDS, MARKS, Switch, stack
from harness.fleet import Fleet, found
from harness.machines import Machine, Machines
from harness.ring import program

pytestmark = MARKS

ROUNDS_MAX = 10000 if EXTENT == "all" else 40
FILES = ["etc/stead/**/*", "etc/rkt/**/*", "etc/systemd/system/*.wants/*", "var/lib/stead-fleet/machine.json*",
         "var/lib/stead-fleet/ca-key.pem*", "var/backups/stead/*.tar", "home/ada/**/*"]
VARIES = re.compile(r"(?<=-----\n)[\w+/=\n]+(?=-----END)|\b[0-9a-f]{8,}\b|\d{8}T\d{6}Z|(?<=initial-cluster: ).+|(?<=sealed.:) ?\w+")
# The agent makes the roles of quotas, some rounds after the command.
RIGHTS = """stead etcdctl auth status | grep Status
    for user in $(stead etcdctl user list); do stead etcdctl user get $user; done
    for role in $(stead etcdctl role list | grep -v ^stead-quota:); do stead etcdctl role get $role; done
    stead etcdctl get --prefix --keys-only /stead/fleet/
    stead etcdctl member list | cut -d, -f2- | sort
    stead vault policy list; stead vault list auth/stead/certs"""
UNITS = "systemctl is-active stead-{etcd,vault,fleet,skydns} stead-backup.timer || true"
WIPE = "rm -rf /var/lib/stead-{etcd,vault}"
# A backup by the timer would change the files, and a sweep restarts units faster than systemd allows.
SET_UP = r"""cd /etc/systemd; mkdir system/stead-backup.service.d
    printf '[Service]\nExecCondition=false\n' >system/stead-backup.service.d/skip.conf
    printf '[Manager]\nDefaultStartLimitIntervalSec=0\n' >system.conf.d/starts.conf
    systemctl daemon-reload"""
Files = dict[str, tuple[str, str]]


class Command(NamedTuple):
    machine: Machine
    words: str                 # What follows `stead`.
    shows: Callable[[], str]   # The state that is not in the machine's files.
    prepare: str = ""          # A script that runs before it in each round.
    stdin: str = ""
    done: str = ""             # How it refuses if an earlier run has done all the work.
    user: str = ""             # The words that run it as another user than root.


class Site(NamedTuple):
    fleet: Fleet
    a: Machine  # The only server.
    n: Machine  # It is in no fleet.
    kind: str = ""  # What fails.

    def rights(self) -> str:
        return self.a.sh(f"export VAULT_TOKEN={self.fleet.root_token}; {RIGHTS}")

    def rights_and_units(self) -> str:
        return f"{self.rights()}\n{self.n.sh(UNITS)}"


def content(path: pathlib.Path) -> str:
    if path.is_symlink() or path.is_dir():
        return ""
    if path.suffix == ".tar":
        with tarfile.open(path) as tar:
            return " ".join(tar.getnames())
    return VARIES.sub("*", path.read_text())


def files(machine: Machine) -> Files:
    """The mode and owner, and the content, by name. What varies between runs is left out."""
    seen = {}
    for path in itertools.chain.from_iterable(map(machine.root.glob, FILES)):
        with contextlib.suppress(FileNotFoundError):  # The agent has renamed it.
            st = path.lstat()
            seen[VARIES.sub("*", str(path.relative_to(machine.root)))] = f"{stat.filemode(st.st_mode)} {st.st_uid}:{st.st_gid}", content(path)
    return seen


def state(command: Command) -> list[str]:
    lines = [f"{name}: {line}" for name, file in sorted(files(command.machine).items()) for line in "\n".join(file).splitlines()]
    return lines + VARIES.sub("*", command.shows()).splitlines()


def is_whole(name: str, text: str) -> bool:
    if name.endswith(".json"):
        return text.startswith("{") and text.rstrip().endswith("}")
    return bool(re.fullmatch(r"(-----BEGIN [A-Z ]+-----\n\*-----END [A-Z ]+-----\n*)+", text))


def lasting(find_fault: Callable[[], str]) -> str:
    """The agents work beside the command, so a fault counts only if it stays."""
    deadline = time.monotonic() + HANG_S
    while (fault := find_fault()) and time.monotonic() < deadline:
        time.sleep(0.5)
    return fault


class Switched:
    """A command under the switch. Once that is armed, each nth new call stack fails, and at most `per_run` of them in one run."""

    def __init__(self, command: Command, per_run: int) -> None:
        self.command, self.per_run = command, per_run
        self.counts: collections.Counter[str] = collections.Counter()
        self.faults: list[str] = []
        root = command.machine.root
        self.dir = f"srv/fail-{len(list(root.glob('srv/fail-*')))}"
        (root / self.dir).mkdir()
        shutil.copy(program("fail.so"), root / self.dir)
        self.switch = Switch(root / self.dir)
        (root / self.dir / "switch").chmod(0o666)

    def type(self) -> tuple[int, str]:
        """The exit status, and the messages since the last step began. Standard output is added to the file /root/printed."""
        command, shared = self.command, self.switch.shared
        shared.fired = 0
        done = command.machine.run(*command.user.split(), "env", f"LD_PRELOAD=/{self.dir}/fail.so", f"FAIL_FILE=/{self.dir}/switch",
                                   f"FAIL_NEW_SITES={self.per_run}", "/usr/libexec/stead/bin/stead-fleet", *command.words.split(),
                                   stdin=command.stdin, status=None)
        with open(command.machine.root / "root/printed", "a") as printed:
            printed.write(done.stdout)
        errors = re.sub(r"(?m)^Warning: .*\n", "", done.stderr)
        said = re.split(r"(?m)^(?=\[\d+/\d+\])", errors or done.stdout)[-1]
        if "out of memory" in said and EXTENT != "all":  # The other callers of that function end likewise.
            shared.sites[shared.frames[0] % len(shared.sites)] = shared.frames[0]
        self.counts.update(runs=1, failures=shared.fired, errors=int(done.returncode != 0))
        return done.returncode, said

    def note(self, fault: str) -> None:
        if fault:
            self.faults.append(f"stead {self.command.words}: {fault}\n    after {stack(program('stead-fleet'), self.switch.frames())}")
            print(self.faults[-1])


class Sweep(Switched):
    """All failures of one kind in a command that changes something."""

    def __init__(self, command: Command, kind: str, nth: int, per_run: int) -> None:
        super().__init__(command, per_run)
        self.prepare()
        before = files(command.machine)
        status, said = self.type()
        assert status == 0, said
        self.clean_files, self.clean_state = (before, files(command.machine)), state(command)
        self.switch.arm(kind, nth)

    def prepare(self) -> None:
        if self.command.prepare:
            self.command.machine.sh(self.command.prepare)

    def complete(self) -> int:
        """Types the command until it succeeds, and returns the number of failures."""
        self.prepare()
        shared, failures = self.switch.shared, 0
        while True:
            status, said = self.type()
            fired = shared.fired
            failures += fired
            if status == 0 or (self.command.done and self.command.done in said):
                self.note(lasting(self.judge_state))
                return failures
            if advice := re.search("vault is empty: type '(.*)'", said):  # init has lost the response with vault's keys.
                self.command.machine.sh(advice[1])
            elif not fired:
                self.note(f"does not complete when it is typed again: {said}")
                pytest.fail("\n".join(self.faults), pytrace=False)
            self.note(self.judge_exit(status, said) or lasting(self.judge_files))

    def judge_exit(self, status: int, said: str) -> str:
        if status == 128 + signal.SIGABRT:
            clear = "out of memory" in said
        else:
            clear = status == 1 and bool(re.search(r"(?m)^(stead [a-z -]+|a): [^\s:;]", said))  # unseal names the server.
        return "" if clear else f"exits with {status} and says {said!r}"

    def judge_files(self) -> str:
        """A file is as it was before or after the clean run. Only keys, certificates and JSON have other versions in between."""
        for name, (mode, text) in files(self.command.machine).items():
            known = [clean[name] for clean in self.clean_files if name in clean]
            if mode not in ([file[0] for file in known] or ["-rw------- 0:0"]):
                return f"leaves {name} as {mode}"
            if (mode, text) not in known and not is_whole(name, text):
                return f"leaves {name} with {text!r:.300}"
        return ""

    def judge_state(self) -> str:
        changes = "\n".join(difflib.unified_diff(self.clean_state, state(self.command), n=0, lineterm=""))
        return changes and f"ends in another state:\n{changes:.1500}"


def tokens(site: Site) -> list[Command]:
    def shows() -> str:
        """Whether the last token that was printed admits a machine."""
        line = re.findall("stead join .*", (site.a.root / "root/printed").read_text())[-1]
        return site.n.sh(f"{line} --dry-run 2>&1 | head -n 1")
    return [Command(site.a, "token", shows), Command(site.a, "token --revoke", shows)]


def backup(site: Site) -> list[Command]:
    """Exactly the files that the record names remain: the new backup, and the last one that vault has confirmed to be complete."""
    verify = """file=$(tail -n 1 /root/printed); stead backup --verify $file >&2
        grep -c $file /var/lib/stead-fleet/backup.json
        { grep -o '/var/backups/stead/[^"]*[.]tar' /var/lib/stead-fleet/backup.json | sort -u; ls /var/backups/stead/*; } | sort | uniq -u"""
    return [Command(site.a, "backup --keep 1", lambda: site.a.sh(verify))]


def config(site: Site) -> list[Command]:
    return [Command(site.a, f"config {words}", lambda: site.a.sh("stead config list"))
            for words in ("set skydns.extra-domains example.test", "unset skydns.extra-domains")]


def repair(site: Site) -> list[Command]:
    damage = "systemctl disable --now stead-skydns; rm /etc/stead/client.env; cp /usr/share/stead/settings/skydns.env /etc/stead"
    return [Command(site.a, "repair", lambda: site.a.sh(UNITS), damage)]


def unseal(site: Site) -> list[Command]:
    return [Command(site.a, "unseal", lambda: site.a.sh("stead vault status | grep Sealed"),
                    "systemctl restart stead-vault", "\n".join(site.fleet.keys))]


def firewall(site: Site) -> list[Command]:
    site.a.sh("nft 'table inet filter { chain input { type filter hook input priority 0; policy drop; iifname { lo, eth0 } accept; }; }'")
    return [Command(site.a, f"firewall --apply --for nftables {words}", lambda: site.a.sh("nft list table inet filter"))
            for words in ("--from 10.0.0.0/24", "--remove")]


def login(site: Site) -> list[Command]:
    token = site.fleet.vault(site.a, "token create -field=token -display-name=ada -policy=stead-reader")
    site.n.sh("install -d -o 1234 /home/ada")
    ada = "setpriv --reuid=1234 --regid=1234 --clear-groups env -C /home/ada HOME=/home/ada"

    def shows() -> str:
        return site.n.sh(f"{ada} stead config list >&2 && echo logged in || true")
    return [Command(site.n, site.a.sh("stead login").removeprefix("stead ") + " -", shows, stdin=token, user=ada),
            Command(site.n, "logout", shows, user=ada)]


def join(site: Site, role: str) -> Command:
    return Command(site.n, site.a.sh(f"stead token --ttl 24h --role {role}").removeprefix("stead "), site.rights_and_units, WIPE)


def worker(site: Site) -> list[Command]:
    return [join(site, "worker"), Command(site.n, "leave", site.rights_and_units)]


def server(site: Site) -> list[Command]:
    return [join(site, "server"), Command(site.n, "leave", site.rights_and_units)]


def remove(site: Site) -> list[Command]:
    return [join(site, "worker"), Command(site.a, "remove --force n", site.rights, done="no machine"),
            Command(site.n, "leave --local", lambda: site.n.sh(UNITS))]


def move(site: Site) -> list[Command]:
    site.n.sh(f"ip address replace 10.0.0.33/24 dev eth0; stead {join(site, 'worker').words}")
    site.n.sh(f"stead move --address 10.0.0.33; stead move --address {site.n.address}")  # A machine remembers its former addresses.
    record = """stead etcdctl get /stead/fleet/machines/n | grep -o '"address":[^,]*'"""
    return [Command(site.n, f"move --address {address}", lambda: site.a.sh(record)) for address in ("10.0.0.33", site.n.address)]


def rotate_ca(site: Site) -> list[Command]:
    vault = f"VAULT_TOKEN={site.fleet.root_token} stead vault"
    prepare = f"cp /etc/stead/pki/ca.pem /root; {vault} read -field=default stead-pki/config/issuers >/root/issuer"
    check = f"""cd /etc/stead/pki; cmp -s ca.pem /root/ca.pem || echo new; openssl verify -CAfile ca.pem client.pem etcd.pem
        {vault} list stead-pki/issuers | grep -cf /root/issuer || true"""
    return [Command(site.a, "rotate-ca", lambda: site.a.sh(check), prepare)]


def upgrade(site: Site) -> list[Command]:
    starts = "systemctl show --value -p InvocationID stead-{etcd,vault,fleet,skydns} | grep ."
    return [Command(site.a, "upgrade", lambda: site.a.sh(f"stead ready --wait 4m; {starts} | grep -vcf /root/starts"),
                    f"{starts} >/root/starts", "\n".join(site.fleet.keys))]


def first_server(site: Site, words: str, stdin: str = "", done: str = "") -> list[Command]:
    n = site.n
    shows = f"export VAULT_TOKEN=$(sed -n 's/^Initial Root Token: //p' /root/printed | tail -n 1); {RIGHTS}; {UNITS}"
    shows += "; find /run/stead-fleet -name 'init.json*' -o -name 'root-token*'"
    if site.kind != "allocation":  # That can lose the response with a root token, which then stays and is known to nobody.
        shows += "; stead vault list auth/token/accessors | tail -n +3 | xargs -n 1 stead vault token lookup -accessor | grep -F '[root]'"
    return [Command(n, words, lambda: n.sh(shows), WIPE, stdin, done), Command(n, "leave --end-fleet", lambda: n.sh(UNITS))]


def init(site: Site) -> list[Command]:
    return first_server(site, "init --services=skydns")


def restore(site: Site) -> list[Command]:
    """vault is stopped for the backup, so that no restore has to wait for its lock."""
    site.n.sh(f"""{WIPE}; stead init --services=skydns >/root/printed; systemctl stop stead-vault
        mv $(stead backup) /root/backup; stead leave --end-fleet""")
    keys = re.findall(r"Unseal Key \d+: (\S+)", (site.n.root / "root/printed").read_text())
    return first_server(site, "restore /root/backup", "\n".join(keys), "has finished")


# For each cycle: the most failures in one run, and the n of "each nth call stack" for allocations. A command that gets over a
# failure would need a whole round for the next one, so the slow cycles take several in a run.
CYCLES = {tokens: (1, 1), backup: (1, 3), config: (10, 10), repair: (1, 2), unseal: (10, 3), login: (1, 2), firewall: (1, 1),
          worker: (10, 3), server: (10, 10), remove: (10, 6), move: (10, 6), rotate_ca: (50, 20), upgrade: (30, 20), init: (30, 10),
          restore: (30, 20)}
WITHOUT_SYNCS = [tokens, unseal]
QUICK = [(tokens, "write"), (backup, "sync"), (worker, "sync")]
EVERY = [(cycle, kind) for cycle in CYCLES for kind in KINDS if kind != "sync" or cycle not in WITHOUT_SYNCS]


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Machines() as machines:
        fleet, a = found(machines, "a", "", ["--services=skydns"])
        n = machines.boot("n", servers=False)
        for machine in a, n:
            machine.sh(SET_UP)
        yield Site(fleet, a, n)


@pytest.mark.parametrize("cycle, kind", EVERY if EVERY_REQUEST else QUICK)
def test_a_command_fails_clearly_and_completes_when_it_is_typed_again(site: Site, cycle: Callable[[Site], list[Command]], kind: str) -> None:
    per_run, nth = (1, 1) if EXTENT == "all" else CYCLES[cycle]
    site.n.sh("stead leave || stead leave --end-fleet")
    sweeps = [Sweep(command, kind, nth if kind == "allocation" else 1, per_run) for command in cycle(site._replace(kind=kind))]
    for _ in range(ROUNDS_MAX):
        if not sum(sweep.complete() for sweep in sweeps):
            break
    for sweep in sweeps:
        print(f"\n{kind} in stead {sweep.command.words:.30}: {dict(sweep.counts)}")
    assert not [fault for sweep in sweeps for fault in sweep.faults]
    assert any(sweep.counts["failures"] for sweep in sweeps)


@pytest.mark.parametrize("kind", ["allocation", "write"] if EVERY_REQUEST else ["write"])
@pytest.mark.parametrize("words", ["status", "doctor", "ready"] if EVERY_REQUEST else ["ready"])
def test_no_failure_lets_a_machine_with_a_stopped_service_pass(site: Site, words: str, kind: str) -> None:
    check = Switched(Command(site.a, words, str), per_run=1)
    site.n.sh("stead leave || stead leave --end-fleet")
    site.a.until(f"stead {words}")
    site.a.sh("systemctl stop stead-skydns")
    try:
        site.a.until(f"! stead {words}")
        check.switch.arm(kind, 3 if kind == "allocation" and EXTENT != "all" else 1)  # A run waits a second for the stopped service.
        while True:
            status, said = check.type()
            clear = "out of memory" in said if status == 128 + signal.SIGABRT else status in (1, 2, 3) and bool(said)
            check.note("" if clear else f"exits with {status} and says {said!r}")
            if not check.switch.shared.fired:
                break
    finally:
        site.a.sh("systemctl start stead-skydns")
    print(f"\n{kind} in stead {words}: {dict(check.counts)}")
    assert not check.faults
    assert check.counts["failures"]
