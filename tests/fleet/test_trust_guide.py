"""The commands of docs/guides/trust.md, in a fleet that is unsealed by hand. The tests build on each other."""
import re
import shutil
import types

import pytest

from harness.api import ROOT
from harness.calendar import Calendar
from harness.eventlog import boot
from harness.fleet import Fleet, machines_with_tpms, refusal, wait_ready

pytestmark = pytest.mark.slow

GUIDE, REFERENCE = ((ROOT / f"docs/{part}/trust.md").read_text() for part in ("guides", "reference"))
KEY, LEARN, SIGN, _, _, _, TOKEN = re.findall(r"```sh\n(.*?)```", GUIDE, re.S)
APPLY = SIGN + re.search(r"`(stead trust apply policy.json --key policy.pub)`", GUIDE)[1]
SEAL = re.search(r"```sh\n(cat >>/etc/stead/vault.hcl.*?)```", REFERENCE, re.S)[1]
ADMIT = f"cd /root; stead trust learn policy.json; {APPLY}"


@pytest.fixture(scope="module")
def site():
    with machines_with_tpms("a", "b", "w") as (a, b, w):
        calendar = Calendar()
        calendar.add(a, b, w)
        yield types.SimpleNamespace(fleet=Fleet(a, "--services=locksmith --manual-unseal"), calendar=calendar, a=a, b=b, w=w)


def restart(site, kernel, days=0):
    """All that a power cut of that length does to the TPMs and the services."""
    servers = "stead-fleet stead-etcd stead-vault"
    units = {site.w: "stead-fleet", site.b: servers, site.a: servers}
    for machine, names in units.items():
        machine.sh(f"systemctl stop {names}; systemctl reset-failed")
        boot(machine.tpm, kernel)
        machine.tpm.path.chmod(0o666)
    site.calendar.skip(days)
    for machine, names in reversed(units.items()):
        machine.sh(f"systemctl start {names}")


def test_the_policy_is_made_and_a_server_joins(site):
    a, b, w = site.a, site.b, site.w
    site.fleet.join("worker", w)
    for machine, line, following in zip((a, b, w), LEARN.splitlines(), (b, w, a), strict=True):
        machine.sh(f"cd /root; {line}")
        shutil.copy(machine.root / "root/policy.json", following.root / "root")
    assert "attestation is required" in a.sh(f"cd /root; {KEY}{APPLY}")
    b.sh(a.sh(TOKEN))
    assert "b: unsealed" in site.fleet.unseal(a)
    wait_ready(a, b)


def test_the_servers_unseal_themselves_after_a_long_power_cut(site):
    for server in site.b, site.a:
        server.tpm.path.chmod(0o666)
        server.sh("groupadd -f tss\n" + SEAL.replace("/dev/tpmrm0", "/etc/stead/tpm"), stdin="\n".join(site.fleet.keys))
        server.until("test -e /var/lib/stead-vault/tpm-seal")
    restart(site, b"kernel 1", days=20)
    wait_ready(site.a, site.b, site.w)


def test_a_policy_brings_back_a_fleet_that_was_refused_until_its_certificates_ended(site):
    a = site.a
    restart(site, b"kernel 2", days=20)
    a.until("stead status --all | grep 'b.*: is not attested: .*PCR 4 is'")
    said = refusal(a, "stead unseal --force >&2", stdin="\n".join(site.fleet.keys))
    assert "a: unsealed" in said and "b: it was not sent the keys" in said
    refusal(a, "stead etcdctl --command-timeout 300ms get key")
    a.sh(ADMIT)
    wait_ready(a, site.b, site.w)


def test_a_policy_brings_back_a_refused_fleet_whose_certificates_are_not_valid_yet(site):
    a = site.a
    restart(site, b"kernel 3", days=-2)
    a.until("stead status --all | grep 'b.*: is not attested: .*PCR 4 is'")
    assert "a: unsealed" in refusal(a, "stead unseal --force >&2", stdin="\n".join(site.fleet.keys))
    refusal(a, "stead etcdctl --command-timeout 300ms get key")
    a.sh(ADMIT)
    wait_ready(a, site.b, site.w)
