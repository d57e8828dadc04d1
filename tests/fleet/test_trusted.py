"""`stead init --trusted`, on machines with a software TPM each. The tests build on each other."""
import json
import shutil
import types

import pytest

from harness.calendar import Calendar
from harness.eventlog import boot
from harness.fleet import Fleet, machines_with_tpms, refusal, signed_policy, wait_ready
from harness.images import aci
from harness.lan import lacks
from harness.pods import busybox

pytestmark = pytest.mark.slow

TRUSTED = "--trusted --policy policy --policy-key public"
SEALED_KEY = "/var/lib/stead-vault/tpm-seal"
RUN = "stead rkt run --net=none --no-overlay --insecure-options=image /root/app.aci"


@pytest.fixture(scope="module")
def site():
    with machines_with_tpms("a", "b", "w", certified=False) as (a, b, w):
        for machine in a, b, w:
            machine.tpm.path.chmod(0o666)
            (machine.root / "root/app.aci").write_bytes(aci("example.com/app", busybox(), app=dict(exec=["/bin/sh", "-c", "echo ran"], user="0", group="0")))
        signed_policy(a, "one", a, b, w)
        yield types.SimpleNamespace(a=a, b=b, w=w)


def encrypt(machine):
    """Does what the initrd of an encrypted release does."""
    machine.tpm.measure(14, machine.name.encode())
    machine.sh(f"""mkdir -p /etc/tmpfiles.d
                   echo 'f /run/stead-os/volume 0644 - - - {machine.tpm.pcr(14).hex()}\\n' >/etc/tmpfiles.d/volume.conf
                   systemd-tmpfiles --create volume.conf""")


def power_on(machine):
    boot(machine.tpm)
    machine.tpm.path.chmod(0o666)
    machine.tpm.measure(14, machine.name.encode())
    machine.boot()


def replace_tpm(machine):
    machine.poweroff()
    machine.tpm.tool("changeeps")
    machine.tpm.clear()
    power_on(machine)


def cut_power(*machines):
    for machine in machines:
        machine.poweroff()
    for machine in machines:
        power_on(machine)
    wait_ready(*machines)


def test_a_refused_founding_leaves_nothing(site):
    a, init = site.a, f"stead init --services=none {TRUSTED}"
    assert "need --trusted" in refusal(a, "stead init --allow-unencrypted")
    assert "needs --policy" in refusal(a, "stead init --trusted")
    assert "no verified, encrypted disk" in refusal(a, init)
    assert 'seal "tpm"' in a.sh(f"{init} --allow-unencrypted --dry-run 2>&1")
    boot(a.tpm, b"kernel 2")
    assert "PCR 4 is" in refusal(a, f"{init} --allow-unencrypted")
    boot(a.tpm)
    a.tpm.path.chmod(0o666)
    encrypt(a)
    a.sh("sed '/required/s/true/false/' policy >optional")
    assert "has been changed" in refusal(a, f"{init} --policy optional")
    assert '"required": true' in refusal(a, f"stead trust sign optional --key key; {init} --policy optional")
    if lacks("wireguard"):
        assert "lacks the module wireguard" in refusal(a, f"stead init {TRUSTED}")
    a.sh("test ! -e /var/lib/stead-fleet/machine.json; test ! -e /etc/stead/trust/policy.json")


def test_one_command_founds_and_one_joins(site):
    a = site.a
    site.fleet = Fleet(a, "--services=locksmith", TRUSTED)
    assert "nothing has changed" in a.sh(f"stead init {TRUSTED}")
    assert "1h" in a.sh("stead config get suspend-after")
    for machine, role in (site.b, "server"), (site.w, "worker"):
        line = a.sh(f"stead token --tpm --role {role}")
        assert f"{a.address}: the machine has no verified, encrypted disk" in refusal(machine, line)
        encrypt(machine)
        machine.sh(line)
    wait_ready(a, site.b, site.w)
    assert "would not unseal" not in a.until("stead status")
    assert '"required": true' in refusal(a, "stead trust apply optional --force")
    for server in a, site.b:
        server.run("grep", "-rlF", "-D", "skip", "-e", site.fleet.keys[0], "/etc/stead", "/var/lib", "/var/log", status=1)


def test_a_worker_follows_the_policys_images(site):
    a, w = site.a, site.w
    w.sh("rm /etc/rkt/trust-policy; stead repair")
    assert "the trust policy lists neither" in refusal(w, RUN)
    image = w.sh("stead rkt fetch --full --insecure-options=image /root/app.aci")
    a.sh(f"stead trust allow policy {image}; stead trust sign policy --key key; stead trust apply policy")
    w.until(f"grep {image} /etc/stead/trust/policy.json")
    assert "ran" in w.sh(RUN)


def test_the_servers_need_no_keys_after_a_power_cut_or_for_an_upgrade(site):
    cut_power(site.a, site.b)
    before = site.a.sh("systemctl show -p MainPID stead-vault")
    site.a.until("stead status")
    site.a.sh("stead upgrade")
    assert site.a.sh("systemctl show -p MainPID stead-vault") != before


def test_a_server_with_a_cleared_tpm_returns_and_seals_vaults_key_again(site):
    b, before = site.b, site.b.sh(f"sha256sum {SEALED_KEY}")
    b.poweroff()
    b.tpm.clear()
    power_on(b)
    wait_ready(site.a, b)
    b.until(f"test \"$(sha256sum {SEALED_KEY})\" != '{before}'")
    cut_power(site.a, b)


def test_the_audit_passes_after_a_tpm_was_replaced(site):
    a, w = site.a, site.w
    signed_policy(a, "one", w)
    a.sh("stead trust audit --refresh")
    w.sh("systemctl mask stead-fleet")
    replace_tpm(w)
    w.sh(f"{RUN}; {RUN}; systemctl unmask stead-fleet; systemctl start stead-fleet")  # These starts precede the agent's.
    a.until("stead trust audit --refresh | grep 'its TPM was replaced'")
    policy = json.loads(a.sh("cat policy"))
    warning = w.sh("cat >policy; stead trust learn policy 2>&1", stdin=json.dumps(policy))
    assert f"{policy['machines'][2]['ek'][:12]} has the same volume" in warning and "--role server" in warning
    policy = json.loads(w.sh("cat policy"))
    apply = "cat >policy; stead trust sign policy --key key; stead trust apply policy >&2"
    assert "delete it from the policy" in refusal(a, apply, stdin=json.dumps(policy))
    del policy["machines"][2]
    a.sh(apply, stdin=json.dumps(policy))
    wait_ready(w)
    w.sh(f"{RUN}; grep example.com/app /var/lib/rkt-log/log.jsonl.[0-9]*")
    assert a.until("stead trust audit --refresh >audit; grep -q '^Former machine w' audit; cat audit").count("example.com/app") == 4


def test_a_cloned_disk_is_not_ready(site):
    shutil.copytree(site.w.root / "var/lib/stead-fleet", site.b.root / "clone")
    clone = "unshare -m sh -ec 'mount --bind /clone /var/lib/stead-fleet; stead ready'"
    assert f"no interface of this machine has {site.w.address}" in refusal(site.b, clone)


def test_a_server_leaves_and_is_restored(site):
    a, b = site.a, site.b
    b.sh(f"""test -e {SEALED_KEY}; stead leave; test ! -e {SEALED_KEY}; test ! -L /etc/rkt/trust-policy
             rm -r /etc/stead/trust; ! grep '^seal' /etc/stead/vault.hcl""")
    assert b.sh("ls /var/lib/stead-fleet") == "logs"
    a.sh("stead backup; cp /var/backups/stead/*.tar /root/backup")
    (b.root / "root/backup").write_bytes((a.root / "root/backup").read_bytes())
    a.poweroff()
    replace_tpm(b)
    said = b.sh("""touch /run/stead-os/recovery-key; stead restore --set-data-aside /root/backup
                   cp /etc/rkt/trust-policy/policy.json policy""", stdin="\n".join(site.fleet.keys))
    assert "stead trust recovery-key" in said and "does not list the TPM" in said and "to your latest policy" in said
    shutil.copy(a.root / "key", b.root)
    b.sh("stead trust learn policy --role server; stead trust sign policy --key key; stead trust apply policy --force")
    cut_power(b)


def test_a_new_signing_key_needs_a_new_seal(site):
    b = site.b
    b.sh("rm key")
    signed_policy(b, "one")
    advice = "systemctl restart stead-vault; stead unseal"
    assert advice in b.sh("stead trust apply policy --key public --replace-key --force")
    b.until("stead status --all | grep 'would not unseal'")
    b.sh(advice, stdin="\n".join(site.fleet.keys))
    cut_power(b)


def test_the_audit_notices_a_failing_disk_and_a_wrong_clock(site):
    b = site.b
    b.until("stead trust audit --refresh | grep '^Machine b, copied at 2'")
    copies = "/var/lib/stead-fleet/logs/machines"
    assert "Read-only" in refusal(b, f"unshare -m sh -ec 'mount -o bind,ro {copies} {copies}; stead trust audit --refresh'")
    calendar = Calendar()
    calendar.add(b)
    calendar.write(b, wrong_by_s=-3600)
    b.sh("stead trust audit | grep '^  b\\..*is stale'")
