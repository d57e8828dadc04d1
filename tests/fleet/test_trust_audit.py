"""The logs of a trusted fleet, their copies, and `stead trust audit`. The tests build on each other."""
import base64
import hashlib
import json
import re
import shutil
import subprocess
import types
from pathlib import Path
from typing import Any, Iterator

import pytest

from harness.api import ROOT
from harness.eventlog import boot
from harness.fleet import Fleet, admit, machines_with_tpms, refusal, signed_policy, wait_ready
from harness.images import aci
from harness.machines import Machine
from harness.pods import busybox
from harness.ring import program

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

COPIES = "var/lib/stead-fleet/logs"
RKT_LOG = "var/lib/rkt-log/log.jsonl"
VAULT_LOG = "var/log/stead-vault/fleet-audit.jsonl"
RUN = "stead rkt run --net=none --no-overlay --insecure-options=image /root/app.aci"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with machines_with_tpms("a", "b", "w", certified=False) as (a, b, w):
        for machine in a, b, w:
            machine.tpm.path.chmod(0o666)
        (w.root / "root/app.aci").write_bytes(aci("example.com/app", busybox(), app={"exec": ["/bin/sh", "-c", ":"], "user": "0", "group": "0"}))
        signed_policy(a, "one", a, b, w)
        image = w.sh("stead rkt fetch --full --insecure-options=image /root/app.aci")
        a.sh(f"stead trust allow policy {image}; stead trust sign policy --key key")
        fleet = Fleet(a, "--services=none --trusted --policy policy --policy-key public --allow-unencrypted")
        b.sh(a.sh("stead token --tpm --role server"))
        write_old_log(w.root / RKT_LOG)
        join = a.sh("stead token --tpm")
        assert "remove /etc/rkt/log.d/own.json" in refusal(w, f"mkdir -p /etc/rkt/log.d; touch /etc/rkt/log.d/own.json; {join}")
        w.sh(f"rm /etc/rkt/log.d/own.json; {join}")
        wait_ready(a, b, w)
        yield Site(fleet=fleet, a=a, b=b, w=w)


def write_old_log(path: Path) -> None:
    """Gives a machine a past that fills several segments."""
    lines = [b""]
    for number in range(1, 1500):
        entry = {"line": number, "kind": "configuration", "time": "2020-01-01T00:00:00Z", "source": "s" * 500, "path": "p" * 500,
                 "sha256": "", "counter": 0, "prev": hashlib.sha256(lines[-1]).hexdigest()}
        lines.append(json.dumps(entry).encode() + b"\n")
    path.parent.mkdir()
    path.write_bytes(b"".join(lines))


def audit(server: Machine, *problems: str, since: str = "2021-01-01T00:00:00Z") -> dict[str, Any]:
    done = server.run("stead", "trust", "audit", "--refresh", "--json", f"--since={since}", status=None)
    assert done.returncode < 2, done.stderr
    (server.root / "report.json").write_text(done.stdout)
    machines = {m["name"]: m for m in sorted(json.loads(done.stdout)["machines"], key=lambda m: m["member"])}
    found = [f"{name}: {problem}" for name, m in machines.items() for problem in m["problems"]]
    assert len(found) == len(problems) and all(map(str.startswith, found, problems)), found
    assert done.returncode == bool(problems) and "The last attempt" not in done.stdout
    return machines


def acknowledge(server: Machine) -> None:
    """Acknowledges what the last audit has found."""
    server.sh("stead trust acknowledge policy /report.json; stead trust sign policy --key key; stead trust apply policy")


def now(machine: Machine) -> str:
    return machine.sh("date -u +%FT%T.%NZ")


def starts(machine: dict[str, Any]) -> list[tuple[str, bool]]:
    return [(event["release"], event["proven"]) for event in machine["events"] if event.get("name", "").startswith("example.com/app")]


def test_the_agents_copy_by_themselves(site: Site) -> None:
    site.a.until("sleep 3; stead trust audit | grep '^Machine w, copied at 2'")


@pytest.mark.landing
def test_every_server_says_what_ran(site: Site) -> None:
    site.w.sh(f"{RUN}; stead rkt log record --source=test $'/etc/\\e[2K={'ab' * 32}'")
    for server in site.a, site.b:
        machines = audit(server)
        assert list(machines) == ["a", "b", "w"] and starts(machines["w"]) == [("one", True)]
        assert machines["a"]["vault_first"] == 1 < machines["a"]["vault_last"]
    text = site.b.sh("stead trust audit --since=2021-01-01T00:00:00Z")
    assert "example.com/app" in text and "/etc/?[2K" in text and "2020-01" not in text


def test_a_checkpoint_neither_wears_the_tpm_nor_passes_for_an_anchor(site: Site) -> None:
    w = site.w
    w.sh("stead rkt log key >log.pem")
    before = w.tpm.tool("nvread", "0x1726b74"), (w.root / RKT_LOG).read_bytes()
    audit(site.a)
    assert (w.tpm.tool("nvread", "0x1726b74"), (w.root / RKT_LOG).read_bytes()) == before
    line = json.loads(site.a.sh(f"cat /{COPIES}/machines/w.*/record.json"))["checkpoint"]["line"]
    assert "was rewritten" in refusal(w, f"cat /{RKT_LOG} - >longer; stead rkt log verify --key=log.pem longer", stdin=line)


def test_tpm2_checkquote_accepts_a_checkpoint(site: Site, tmp_path: Path) -> None:
    audit(site.a)
    checkpoint = json.loads(site.a.sh(f"cat /{COPIES}/machines/a.*/record.json"))["checkpoint"]
    entry, key = json.loads(checkpoint["line"]), next(site.a.root.glob(f"{COPIES}/keys/a.*"))
    for name in "quote", "quoteSignature":
        (tmp_path / name).write_bytes(base64.b64decode(entry[name]))
    time_ns = int(site.a.sh(f"date -d {entry['time']} +%s%N"))
    covered = (f"{entry['prev']}{time_ns:016x}{hashlib.sha256(entry['nonce'].encode()).hexdigest()}"
               f"{checkpoint['size']:016x}{checkpoint['vault_seq']:016x}{checkpoint['vault_hash']}")
    for data, status in (covered, 0), (covered + "00", 1):
        done = subprocess.run(["tpm2_checkquote", "-u", str(key), "-m", "quote", "-s", "quoteSignature", "-g", "sha256",
                               "-q", hashlib.sha256(bytes.fromhex(data)).hexdigest()], cwd=tmp_path, capture_output=True, check=False)
        assert done.returncode == status, done.stderr


def test_vaults_copy_spans_long_lines_a_rotation_and_failovers(site: Site) -> None:
    a, b = site.a, site.b
    site.fleet.vault(a, "kv put secret/large -", stdin=json.dumps({str(n): "x" for n in range(9000)}))
    for old, new in (a, b), (b, a):
        old.sh(f"systemctl stop stead-vault; mv /{VAULT_LOG} /{VAULT_LOG}.1")
        new.until(f"VAULT_TOKEN={site.fleet.root_token} stead vault kv put secret/small a=b")
        old.sh("systemctl start stead-vault")
        wait_ready(a, b)
    audit(b)
    for server in a, b:
        copy = b"".join(path.read_bytes() for path in sorted(b.root.glob(f"{COPIES}/machines/{server.name}.*/vault-*")))
        assert copy.startswith((server.root / f"{VAULT_LOG}.1").read_bytes()) and b"secret/small" in copy.replace(b"data/", b"")


def test_a_copy_is_pruned_to_its_share(site: Site) -> None:
    """A former machine's sparse file leaves 1.8 MB for each member."""
    former = site.b.root / COPIES / "machines/former"
    former.mkdir()
    with open(former / f"rkt-{0:020}.jsonl", "wb") as sparse:
        sparse.truncate(shutil.disk_usage(former).total // 10 - 3 * 1_800_000)
    audit(site.b, "former: its logs are missing")
    shutil.rmtree(former)
    w = audit(site.b)["w"]
    assert "has pruned" in w["notes"][0] and starts(w) == [("one", True)]
    assert sum(path.stat().st_size for path in site.b.root.glob(f"{COPIES}/machines/w.*/rkt-*")) < 1_350_000


@pytest.mark.parametrize("change, flag, status, message", [
    (":", "", 0, "All logs are"),
    ("mv keys mine", "--keys=mine", 0, "All logs are"),
    ("for f in $(ls machines/w.*/rkt-* | tail -1) $(ls machines/a.*/vault-* | tail -1); do printf '{' >>$f; done", "", 0, "All logs are"),
    (":", "--max-age=0s", 1, "is stale"),
    ("sed -i s/example.com/example.org/ machines/w.*/rkt-*", "", 1, "was changed"),
    ("sed -i '$d' $(ls machines/w.*/rkt-* | tail -1)", "", 1, "it was cut"),
    ("rm $(ls machines/w.*/rkt-* | head -1)", "", 1, "it was cut"),
    ("sed -i s/small/other/ machines/b.*/vault-*", "", 1, "was changed"),
    ("sed -i '$d' machines/b.*/vault-*", "", 1, "vault's log: it was cut"),
    ("sed -i 1d machines/b.*/vault-*", "", 1, "vault's log: it was cut"),
    ("sed -i 's/\"vault_seq\":/&1/' machines/b.*/record.json", "", 1, "was rewritten"),
    ("sed -i 's/\"time_s\":/&1/' machines/w.*/record.json", "", 1, "signed for another request"),
    ("rm -r machines/w.* keys/w.*", "", 1, "its logs are missing"),
    ("cp keys/a.* keys/w.*", "", 1, "another machine's"),
    ("rm policies/*", "", 1, "no policy allows"),
    ("sed -i s/one/two/ policies/*", "", 2, "has been changed"),
    ("rm -r ./*", "", 2, "has no members.json"),
])
def test_a_laptop_finds_what_was_done_to_the_copies(site: Site, tmp_path: Path, change: str, flag: str, status: int, message: str) -> None:
    copy = shutil.copytree(site.b.root / COPIES, tmp_path / "logs")
    subprocess.run(["bash", "-ec", f"{change}; sleep {int('age' in flag)}"], cwd=copy, check=True)
    done = subprocess.run([program("stead"), "trust", "audit", ".", *flag.split()], cwd=copy, capture_output=True, text=True, check=False)
    end = done.stdout.rpartition("\n\n")[2] + done.stderr
    assert done.returncode == status and message in end, end


def test_the_guides_command_packs_copies_that_nothing_writes_to(site: Site, tmp_path: Path) -> None:
    (lock, pack), = re.findall(r"`(flock \S+) (tar .*?)`", (ROOT / "docs/guides/trust.md").read_text())
    audit(site.b)
    site.b.sh(f"cd /root; {lock} {pack}")
    subprocess.run(["tar", "-xzf", site.b.root / "root/logs.tar.gz"], cwd=tmp_path, check=True)
    subprocess.run([program("stead"), "trust", "audit", "--since=2021-01-01T00:00:00Z", "logs"], cwd=tmp_path, capture_output=True, check=True)
    assert site.b.sh(f"{lock} sh -c 'timeout -s KILL 3 stead trust audit --refresh >&2; echo $?'") == "137"


@pytest.mark.no_sanitizer(reason="its shadow memory exceeds the limit")
def test_old_policies_do_not_stay_in_memory(site: Site, tmp_path: Path) -> None:
    audit(site.b)  # Beside a run with sanitizers, this test runs alone.
    policy = json.loads(site.a.sh("cat policy"))
    policy["machines"] = [{"ek": f"{n:064x}"[::-1], "role": "worker"} for n in range(1000)]
    text = site.a.sh("cat >large; stead trust sign large --key key >&2; cat large", stdin=json.dumps(policy))
    copy = shutil.copytree(site.b.root / COPIES, tmp_path / "logs")
    first = next(copy.glob("policies/*"))
    for n in range(200):
        first.with_name(f"{n}{first.name}").write_text(text)
    subprocess.run(["prlimit", "--data=50000000", program("stead-fleet"), "trust", "audit", copy], capture_output=True, check=True)


def test_another_history_replaces_no_copy(site: Site) -> None:
    a, log = site.a, site.w.root / RKT_LOG
    site.w.sh(RUN)
    audit(a)
    good = log.read_bytes()
    for other in b"".join(good.splitlines(keepends=True)[:-1]), good.replace(b"example.com", b"example.org"):
        log.write_bytes(other)
        assert starts(audit(a, "w: rkt's log does not continue its copy")["w"]) == [("one", True)] * 2
    assert "cannot copy the logs of w" in a.sh("stead status || true")
    log.write_bytes(good)
    assert starts(audit(site.b, "w: rkt's log does not continue its copy")["w"]) == [("one", True)] * 2
    audit(a, "w: rkt's log does not continue its copy")
    assert "cannot copy" not in a.sh("stead status || true")
    acknowledge(a)
    audit(a)


def test_starts_name_the_release_of_their_boot(site: Site) -> None:
    a, w = site.a, site.w
    w.poweroff()
    boot(w.tpm, b"kernel 2")
    w.boot()
    w.sh(f"systemctl start stead-fleet; {RUN}")
    assert starts(audit(a, "w: its last checkpoint is from a system", "w: at 2")["w"])[-1] == ("", True)
    admit(a, "two", w)
    a.until("grep -q '\"two\"' /etc/stead/trust/policy.json")
    assert [release for release, _ in starts(audit(a)["w"])] == ["one", "one", "two"]


def test_a_start_that_was_removed_before_its_copy_is_missed(site: Site) -> None:
    site.w.sh(f"cp /{RKT_LOG} before; {RUN}; cp before /{RKT_LOG}")
    audit(site.a, "w: PCR 15 shows that an entry is missing")
    site.w.sh(RUN)


def test_an_emptied_record_of_the_tpm_begins_no_new_log(site: Site) -> None:
    signer = site.w.sh(f"cat /{RKT_LOG}.tpm; : >/{RKT_LOG}.tpm; systemctl restart stead-fleet")
    wait_ready(site.w)
    audit(site.a, "w: PCR 15 shows")
    assert site.w.sh(f"cat /{RKT_LOG}.tpm") == signer


def test_an_acknowledged_refusal_begins_a_new_copy_and_keeps_the_old(site: Site) -> None:
    site.w.sh(f"mv /{RKT_LOG} .")
    audit(site.a, "w: rkt's log does not continue its copy", "w: PCR 15 shows")
    acknowledge(site.a)
    assert starts(audit(site.a)["w"]) == [] and site.a.sh("stead trust audit | grep -c '^Former machine w'") == "2"
    site.w.sh(RUN)
    assert starts(audit(site.a)["w"]) == [("two", True)]


def test_entries_that_vault_has_rotated_away_are_named(site: Site) -> None:
    put = f"VAULT_TOKEN={site.fleet.root_token} stead vault kv put secret/small a=b"
    site.a.sh(f"""exec 9</run/stead-fleet/log-copier.lock; flock 9; {put}; rm /{VAULT_LOG}; systemctl reload stead-vault
                  until test -s /{VAULT_LOG}; do {put}; done""")
    audit(site.a, "a: vault's log lacks the entries")


def test_a_block_that_a_power_cut_has_zeroed_leaves_only_a_gap(site: Site) -> None:
    a, since = site.a, now(site.a)
    put = f"VAULT_TOKEN={site.fleet.root_token} stead vault kv put secret/small a=b"
    a.sh(f"""exec 9</run/stead-fleet/log-copier.lock; flock 9; end=$(stat -c %s /{VAULT_LOG}); {put}
             dd if=/dev/zero of=/{VAULT_LOG} bs=1 seek=$((end + 9)) count=99 conv=notrunc""")
    audit(a, "a: vault's log lacks the entries", since=since)
    audit(a, since=now(a))


def test_a_vault_that_serves_unlogged_fails_the_audit(site: Site) -> None:
    a, since = site.a, now(site.a)
    site.fleet.vault(a, "audit disable stead-fleet")
    audit(a, "a: vault was not writing", since=since)
    assert "vault is not writing" in a.sh("stead status || true")
    site.fleet.vault(a, f"audit enable -path=stead-fleet file file_path=/{VAULT_LOG} mode=0640 auxiliary=true "
                        "chain=true chain_per_node=true rotate_bytes=64000000 rotate_max_files=7")
    audit(a, "a: vault was not writing", since=since)
    audit(a, since=now(a))


def test_the_settings_are_watched_and_a_copy_outlives_its_machine(site: Site) -> None:
    wait_ready(site.w)
    site.w.sh("rm /etc/rkt/log.d/*")
    site.a.until("sleep 2; stead status | grep 'rkt may not log its pods'")
    site.w.sh(f"stead repair; grep require /etc/rkt/log.d/*; {RUN} --name=last-app; stead leave; rmdir /etc/rkt/log.d")
    assert site.a.sh("stead etcdctl get --prefix /stead/trust/ledger/").count('"kind":"removal"') == 3
    for server in site.b, site.a:
        assert "last-app" in server.sh("stead trust audit --refresh --json || true")
    assert site.a.sh("stead trust audit --refresh | grep -c '^Former machine w, copied at 2'") == "3"
