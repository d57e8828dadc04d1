"""The fleet's side of a release's data partition, with made-up files of its initrd. The tests build on each other."""
import hashlib
import json
import re
import types

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from harness.apply import catalog, resource
from harness.eventlog import boot
from harness.fleet import Fleet, admit, machines_with_tpms, refusal, wait_ready
from harness.monitored import issue_scraper
from harness.releases import MANIFEST_BYTES, Signer, store
from harness.wait import until

pytestmark = pytest.mark.slow

OS = "/run/stead-os"
DEPOSIT = "/run/stead-fleet/deposit.json"
ROSTER = "/var/lib/stead-fleet/roster.json"
MOUNT_ETC = f"""mkdir -p {OS} /var/lib/stead-os /etc/demo/opaque; cd /etc/demo; touch replaced removed opaque/file private same pipe
    cp -a /etc {OS}/release-etc; : >{OS}/release-etc/machine-id
    mount -t tmpfs data /var/lib/stead-os; cd /var/lib/stead-os; mkdir etc work; cp /etc/machine-id etc
    mount -t overlay -o lowerdir={OS}/release-etc,upperdir=$PWD/etc,workdir=$PWD/work etc /etc"""


def key_of(volume):
    return hashlib.sha256(volume).digest()[:16].hex("-", 2)


def boot_with(machine, volume, encrypted=True):
    """Does what the initrd does, and restarts the agent."""
    machine.sh(f"systemctl stop stead-fleet; mkdir -p {OS}; rm -f {OS}/volume {OS}/recovery-key {DEPOSIT}")
    boot(machine.tpm)
    machine.tpm.measure(14, volume)
    machine.volume = machine.tpm.pcr(14).hex()
    if encrypted:
        machine.sh(f"cd {OS}; echo {machine.volume} >volume; echo {key_of(volume)} >recovery-key; chmod 400 recovery-key")
    machine.sh("systemctl reset-failed; systemctl start stead-fleet")


@pytest.fixture(scope="module")
def site():
    """The server a is encrypted. The worker w awaits its conversion."""
    with machines_with_tpms("a", "w", certified=False) as (a, w):
        a.sh("stead trust learn old-policy --pcrs 4,7,14")
        a.sh(f"groupadd prometheus; {MOUNT_ETC}")
        w.sh(MOUNT_ETC)
        boot_with(a, b"a")
        boot_with(w, b"constant", encrypted=False)
        fleet = Fleet(a, "--services=locksmith")
        admit(a, "one", a, w)
        fleet.join("worker", w)
        yield types.SimpleNamespace(fleet=fleet, a=a, w=w)


def pinned(site, name):
    return next(m["tpm"].get("volume") for m in json.loads(site.a.sh("stead trust machines --json")) if m["name"] == name)


def test_learn_moves_pcr_14_from_the_release_to_the_machine(site):
    a = site.a
    assert "names this machine's volume" in refusal(a, "stead trust check old-policy >&2")
    assert "leave it out of --pcrs" in refusal(a, "stead trust learn old-policy --pcrs 4,14")
    policy = json.loads(a.sh("stead trust learn old-policy >&2; stead trust check old-policy >&2; cat old-policy"))
    assert policy["machines"][0]["volume"] == a.volume and "14" not in policy["releases"][1]["pcrs"]
    policy = json.loads(a.sh("cat policy"))
    assert [m.get("volume") for m in policy["machines"]] == [a.volume, None] and len(policy["releases"]) == 1
    del policy["machines"][0]["volume"]
    assert "changed since" in refusal(a, "cat >edited; stead trust check edited --key public", stdin=json.dumps(policy))


def test_a_converted_machine_is_pinned_to_its_volume(site):
    a, w = site.a, site.w
    assert pinned(site, "w") is None
    boot_with(w, b"first")
    wait_ready(w)
    first = w.volume
    # An agent that starts challenges at once, so its vote has the first reason before the second arises.
    a.sh("systemctl stop stead-fleet")
    boot_with(w, b"constant", encrypted=False)
    a.sh("systemctl start stead-fleet")
    a.until(f"(stead status || true) | grep 'server a: .*record has the volume {first[:12]}.* not encrypted'")
    boot_with(w, b"second")
    a.until(f"(stead status || true) | grep 'record has the volume {first[:12]}.* another one'")
    assert pinned(site, "w") == first


def test_the_policys_volume_replaces_the_pinned_one(site):
    a, w = site.a, site.w
    admit(a, "one", w)
    wait_ready(w)
    assert pinned(site, "w") == w.volume
    boot_with(w, b"constant", encrypted=False)
    assert "the disk is plain" in refusal(w, "stead trust learn policy")
    boot_with(w, b"third")
    assert "the policy has the volume" in refusal(w, "stead trust check policy >&2")
    w.tpm.measure(14, b"later")
    assert "does not name" in refusal(w, "stead trust learn policy")
    boot_with(w, b"second")
    wait_ready(w)


def test_a_periodic_quote_pins_a_volume_too(site):
    a, key = site.a, "/stead/fleet/machines/w"
    record = json.loads(a.sh(f"systemctl stop stead-fleet; stead etcdctl get --print-value-only {key}"))
    del record["tpm"]["volume"]
    a.sh(f"stead etcdctl put {key}; systemctl start stead-fleet", stdin=json.dumps(record))
    until(lambda: pinned(site, "w") == site.w.volume, 30)
    wait_ready(a)


def status_of(site, name):
    return next(m for m in json.loads(site.a.sh("stead status --json || true"))["machines"] if m["name"] == name)


def post_key(site, **body):
    url = f"https://{site.a.address}:2390/v1/recovery-key"
    return json.loads(site.w.sh(f"curl -sk --cert /etc/stead/pki/machine.pem {url} -d @-", stdin=json.dumps(body)))


def test_only_an_operator_reads_the_deposited_keys(site):
    a, w, fetch = site.a, site.w, f"VAULT_TOKEN={site.fleet.root_token} stead trust recovery-key"
    assert "'stead trust recovery-key'" in site.fleet.output and key_of(b"a") not in site.fleet.output
    assert w.sh("stead trust recovery-key") == a.sh(f"{fetch} w") == key_of(b"second") and a.sh(f"{fetch} a") == key_of(b"a")
    assert "no recovery key of x" in refusal(a, f"{fetch} x") and "administrator" in refusal(a, "stead trust recovery-key w")
    path = f"stead/recovery-keys/w/{w.volume}"
    for machine, login in (a, "server.a"), (a, "a"), (w, "w"):
        token = machine.sh(f"stead vault write -field=token auth/stead/login name={login}")
        for words in f"read {path}", f"write {path} key=x", f"delete {path}":
            assert "permission denied" in refusal(machine, f"VAULT_TOKEN={token} stead vault {words}")
    assert post_key(site, volume=w.volume, key=key_of(b"wrong")) == {"deposited": True}
    assert "malformed" in post_key(site, volume="../a", key=key_of(b"wrong"))["message"]
    assert a.sh(f"{fetch} w") == key_of(b"second") and key_of(b"second") not in a.sh("journalctl") + w.sh("journalctl")


def test_status_warns_until_a_key_is_deposited_also_with_the_logins_of_release_0_3(site):
    a = site.a
    site.fleet.vault(a, f"delete stead/recovery-keys/a/{a.volume}")
    site.fleet.vault(a, "write auth/stead/certs/server.a token_policies=stead-server")
    a.sh(f"cd {OS}; echo 'The TPM is missing.' >disk-warning; cp recovery-key good; echo bad >recovery-key; rm {DEPOSIT}")
    a.until("stead status | grep 'recovery key is not.*malformed'")
    assert "The TPM is missing." in a.sh("stead status") and status_of(site, "a")["recovery_key_deposited"] is False
    a.sh(f"cd {OS}; mv good recovery-key; rm disk-warning {DEPOSIT}")
    until(lambda: status_of(site, "a")["recovery_key_deposited"], 30)
    assert "recovery" in site.fleet.vault(a, "read -field=token_policies auth/stead/certs/server.a")


def hiding(site, name):
    return {file["path"].removeprefix("/etc/"): file["kind"] for file in status_of(site, name)["hiding"]["files"]}


def apply(machine, *resources, flags="", status=2):
    return machine.sh(f"cat >site.json; stead apply --catalog=site.json {flags} 2>&1 && s=0 || s=$?; test $s = {status}", stdin=catalog(*resources))


def test_a_fresh_machine_hides_nothing_also_without_records(site):
    assert status_of(site, "w")["hiding"] == status_of(site, "a")["hiding"] == {"files": [], "count": 0, "complete": True}
    site.a.sh("rm -r /var/lib/stead-fleet/written")
    assert hiding(site, "a") == {}
    site.a.sh("sed -i 's/^max-learners: 6/max-learners: 5/' /etc/stead/etcd.yaml")
    assert hiding(site, "a") == {"stead/etcd.yaml": "replaced"}
    site.a.sh("sed -i 's/^max-learners: 5/max-learners: 6/' /etc/stead/etcd.yaml")


def test_status_shows_each_way_to_hide_a_file(site):
    site.w.sh("""cd /etc; echo x >>demo/replaced; rm demo/removed; rm -r demo/opaque; mkdir demo/opaque; chmod 600 demo/private
                 touch demo/same demo/new; rm demo/pipe; mkfifo demo/pipe; install -D /dev/null tmpfiles.d/var.conf
                 cd systemd/system; install -D /dev/null ../system.control/debug-shell.service; ln -s /srv rescue.target.d
                 systemctl mask rescue.service serial-getty@x.service; systemctl enable getty@tty9.service; echo '#' >emergency.service
                 mkdir -p own.service.d stead-.service.d; touch own.service own.service.d/a.conf stead-.service.d/a.conf""")
    assert hiding(site, "w") == {
        "demo/replaced": "replaced", "demo/removed": "removed", "demo/opaque/file": "removed", "demo/private": "permissions",
        "demo/pipe": "replaced", "tmpfiles.d/var.conf": "override", "systemd/system/rescue.service": "mask",
        "systemd/system/serial-getty@x.service": "mask", "systemd/system/emergency.service": "override",
        "systemd/system/stead-.service.d/a.conf": "drop-in", "systemd/system/rescue.target.d": "drop-in",
        "systemd/system.control/debug-shell.service": "override"}
    assert re.search(r"w: hides files of its release: /etc/.* and 9 more", " ".join(site.a.sh("stead status").split()))
    assert "\nstead_fleet_hiding_files 12\n" in site.a.sh(f"curl -sk {issue_scraper(site.fleet, site.a)} https://{site.w.address}:2390/metrics")


def logged(machine):
    """The entries since the last call, by their paths."""
    entries = [json.loads(line) for line in machine.sh("cat /var/lib/rkt-log/log.jsonl").splitlines()]
    new, machine.seen = entries[getattr(machine, "seen", 0):], len(entries)
    return {entry["path"]: (entry["source"], entry["sha256"]) for entry in new if entry["kind"] == "configuration" and entry["pcr"]}


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def test_stead_config_is_measured_and_does_not_excuse_an_edit(site):
    a, path = site.a, "/etc/stead/locksmithd.env"
    a.sh("mkdir -p /etc/rkt/log.d; cat >/etc/rkt/log.d/log.json",
         stdin=json.dumps({"rktKind": "log", "rktVersion": "v1", "mode": "require", "tpm": "/etc/stead/tpm"}))
    site.w.sh(f"sed -i '1i # mine' {path}")
    a.sh("stead config set locksmith.REBOOT_STRATEGY off")
    config = json.loads(a.sh(f"cat {ROSTER}"))["settings"]["config"]
    a.until(f"grep '{ROSTER}.*{sha256(json.dumps(config, separators=(',', ':')))}' /var/lib/rkt-log/log.jsonl")
    assert logged(a)[path] == ("stead config", sha256(a.sh(f"grep ^REBOOT_STRATEGY {path}") + "\n"))
    assert hiding(site, "a") == {} and "stead/locksmithd.env" in hiding(site, "w")


def test_stead_apply_is_measured_and_explains_exactly_what_it_wrote(site):
    a = site.a
    a.sh("cd /etc/demo; printf early >same; echo by hand >pipe")
    resources = [resource("File[/etc/demo/replaced]", content="new"), resource("File[/etc/demo/removed]", ensure="absent"),
                 resource("File[/etc/demo/private]", content="tulip", mode="0600", owner="daemon"), resource("File[/srv/file]", content=""),
                 resource("File[/etc/demo/same]", content="early"), resource("File[/etc/demo/pipe]", mode="0600"),
                 resource("File[/etc/demo/opaque/file]", mode="0600"),
                 resource("User[tom]", ensure="present"), resource("Service[rescue]", enable="mask"),
                 resource("Exec[odd]", command="/bin/touch /run/odd /etc/$(printf '\\377')", unless="/bin/test -e /run/odd")]
    apply(a, *resources, flags="--noop")
    assert logged(a) == {} and set(hiding(site, "a")) == {"demo/same", "demo/pipe"}
    apply(a, *resources)
    entries, salt = logged(a), a.sh("cat /var/lib/stead-fleet/apply-salt")
    assert entries["catalog"] == ("stead apply, salted", sha256(salt + sha256(json.dumps(resources, separators=(",", ":")))))
    assert entries["/etc/demo/private"] == ("stead apply, salted", sha256(salt + sha256("tulip")))
    assert [entries[path][1] for path in ("/etc/demo/replaced", "/etc/demo/removed", "/srv/file")] == [sha256("new"), "", sha256("")]
    assert "salted" in entries["/etc/shadow"][0] and set(hiding(site, "a")) == {"demo/pipe"}
    apply(a, *resources, status=0)
    a.sh("cd /etc/demo; echo x | tee -a replaced private")
    assert logged(a) == {} and set(hiding(site, "a")) == {"demo/pipe", "demo/replaced", "demo/private"}
    apply(a, resource("File[/srv/file]", content={"__ptype": "Sensitive", "__pvalue": "tulip"}))
    assert logged(a)["/srv/file"] == entries["/etc/demo/private"]
    a.sh("stead rkt log anchor; stead rkt log key >log.key; stead rkt log verify --key=log.key /var/lib/rkt-log/log.jsonl")


def test_a_required_log_that_fails_refuses_changes(site):
    a = site.a
    a.sh("sed -i s,/etc/stead/tpm,/absent, /etc/rkt/log.d/log.json")
    assert "requires" in apply(a, resource("File[/srv/refused]", content=""), status=4)
    assert "old settings" in refusal(a, "stead config unset locksmith.REBOOT_STRATEGY")
    a.sh("test ! -e /srv/refused; grep ^REBOOT_STRATEGY.*off /etc/stead/locksmithd.env; rm -r /etc/rkt/log.d")


def test_the_search_is_bounded(site):
    site.w.sh("cd /etc/systemd/system; mkdir x.service.d; cd x.service.d; seq -f %g.conf 11000 | xargs touch")
    found = status_of(site, "w")["hiding"]
    assert len(found["files"]) == 32 and 100 < found["count"] < 10000 and not found["complete"]


def test_a_key_outlasts_its_machines_membership(site):
    site.w.sh("rm -r /etc/systemd/system/x.service.d; stead leave")
    assert site.w.sh("stead trust recovery-key") in site.a.sh(f"VAULT_TOKEN={site.fleet.root_token} stead trust recovery-key w").split()


def test_a_joining_server_is_told_to_keep_its_key_and_deposits_it(site):
    boot_with(site.w, b"reinstalled")
    admit(site.a, "one", site.w)
    assert "'stead trust recovery-key'" in site.w.sh(site.fleet.join_line["server"])
    until(lambda: status_of(site, "w")["recovery_key_deposited"], 30)
    assert site.a.sh(f"VAULT_TOKEN={site.fleet.root_token} stead trust recovery-key w") == key_of(b"reinstalled")
    assert [path for path in hiding(site, "w") if "etcd" in path or "vault" in path] == []


def boot_release_with(machine, key):
    """Like boot_with, but with the true PCR 14 of that key, and with all that `recovery-key --change` needs of a release."""
    machine.sh(f"systemctl stop stead-fleet; rm -f {OS}/next-recovery-key {OS}/pcrs {OS}/disk-warning {DEPOSIT}")
    boot(machine.tpm, more=[(11, b"section")])
    # The initrd's command saves the PCRs, and then finds no key for this empty partition.
    machine.sh(f"cd {OS}; truncate -s 20M data data-open; touch locked; ! stead update unlock </dev/null; rm locked")
    machine.tpm.extend(14, HKDF(hashes.SHA256(), 32, b"stead-data", b"pcr").derive(bytes.fromhex(key.replace("-", ""))))
    machine.volume = machine.tpm.pcr(14).hex()
    machine.sh(f"cd {OS}; echo {machine.volume} >volume; echo {key} >recovery-key; systemctl reset-failed; systemctl start stead-fleet")


def test_a_changed_key_is_in_vault_first_and_its_volume_replaces_the_pinned_one(site, tmp_path):
    a, w, old = site.a, site.w, key_of(b"old")
    fetch, change = f"VAULT_TOKEN={site.fleet.root_token} stead trust recovery-key w 2>/dev/null", "stead trust recovery-key --change"
    w.sh("stead leave")
    manifest = Signer(tmp_path).release("1", generation=1)["release.json"]
    store(w.root / "release", {"slot": b"a", "generation": b"1", "boot-a": bytes(1 << 17) + manifest.ljust(MANIFEST_BYTES, b"\0"),
                               "boot-b": bytes(1 << 18)})
    store(w.root / "release/efivars", {"SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c": bytes([6, 0, 0, 0, 1]),
                                       "StubPcrKernelImage-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f": b""})
    w.sh(f"cp -r /release/* {OS}; truncate -s 1M {OS}/root-b")
    boot_release_with(w, old)
    admit(a, "two", w)
    site.fleet.join("worker", w)
    until(lambda: status_of(site, "w")["recovery_key_deposited"], 30)
    a.sh("systemctl stop stead-fleet")
    assert "vault must have the new key first" in refusal(w, change)
    w.sh(f"test ! -e {OS}/next-recovery-key; cmp -n 15M {OS}/data /dev/zero")
    a.sh("systemctl start stead-fleet")
    wait_ready(a, w)
    assert "pinned another volume" in post_key(site, volume="1" * 64, key=old, replaces="2" * 64)["message"]
    w.sh("systemctl mask --runtime --now stead-locksmithd")
    new = w.sh(f"{change} 2>/dev/null")
    w.sh("rm /run/reboot-required; systemctl unmask --runtime stead-locksmithd; systemctl start stead-locksmithd")
    until(lambda: a.sh(fetch).split() == [old, new], 30)
    boot_release_with(w, new)
    until(lambda: pinned(site, "w") == w.volume and a.sh(fetch) == new, 60)
    wait_ready(w)
    current = w.volume
    boot_release_with(w, old)
    a.until(f"(stead status || true) | grep 'record has the volume {current[:12]}.* another one'")
