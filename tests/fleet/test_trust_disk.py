"""The fleet's side of a release's data partition, with made-up files of its initrd. The tests build on each other."""
import hashlib
import json
import types

import pytest

from harness.eventlog import boot
from harness.fleet import Fleet, admit, machines_with_tpms, refusal, wait_ready

pytestmark = pytest.mark.slow

OS = "/run/stead-os"


def key_of(volume):
    return hashlib.sha256(volume).digest()[:16].hex("-", 2)


def boot_with(machine, volume, encrypted=True):
    """Does what the initrd does, and restarts the agent."""
    machine.sh(f"systemctl stop stead-fleet; mkdir -p {OS}; rm -f {OS}/volume {OS}/recovery-key")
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
    for volume, encrypted, reason in (b"constant", False, "not encrypted"), (b"second", True, "another one"):
        boot_with(w, volume, encrypted)
        a.until(f"(stead status || true) | grep 'record has the volume {first[:12]}.* {reason}'")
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
