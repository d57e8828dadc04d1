"""`stead update` on one machine, and `stead trust admit`. tests/os has the same with real firmware."""
import hashlib
import json
import subprocess
import types

import pytest

from harness.api import ROOT
from harness.fleet import refusal
from harness.machines import Machines
from harness.releases import Signer, boot_release, digest, status, store
from harness.ring import program


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Machines() as machines:
        yield types.SimpleNamespace(m=machines.boot("m", servers=False), signer=Signer(tmp_path_factory.mktemp("key")))


def test_a_machine_without_a_release_is_told_so(site):
    assert "has not booted a release" in refusal(site.m, "stead update install /srv/2")
    boot_release(site.m, site.signer, "1")
    assert site.m.sh("stead update status") == "This machine runs the release '1' from slot a. The other slot has none."
    assert "the release's directory" in refusal(site.m, "stead update install /srv/2/release.json")


def test_only_a_whole_release_with_the_right_signature_is_installed(site, tmp_path):
    good = site.signer.release("2")
    for change, reason in [
        (Signer(tmp_path).release("2"), "signed with another key"),
        ({"release.json": good["release.json"].replace(b'"2"', b'"3"')}, "has been changed"),
        ({"release.json.sig": b""}, "has been changed"),
        ({"root.img": good["root.img"][:-1] + b"x"}, "root.img does not have the checksum"),
        ({"boot.img": good["boot.img"] + b"x"}, "boot.img: it has 70001 bytes"),
    ]:
        store(site.m.root / "srv/bad", good | change)
        assert reason in refusal(site.m, "stead update install /srv/bad")
        own = status(site.m)["self"]
        assert (own["phase"], own["other_release"]) == ("idle", "")


def test_a_healthy_trial_is_kept(site):
    m, guide = site.m, (ROOT / "docs/guides/update.md").read_text()
    install, reboot = guide.partition("## Updating one machine")[2].split("```")[1].splitlines()[1:]
    store(m.root / "srv/releases/2027.2", site.signer.release("2027.2"))
    assert "The next boot tries it" in m.sh(install) and reboot == "reboot"
    m.reboot()
    m.until("stead update status --json | grep -F '\"phase\":\"idle\"'")
    assert m.sh("stead update status") == "This machine runs the release '2027.2' from slot b. The other slot has '1'."
    assert "already" in m.sh("stead update install /srv/releases/2027.2/")


def extended(*digests):
    value = bytes(32)
    for event in digests:
        value = hashlib.sha256(value + bytes.fromhex(event)).digest()
    return value.hex()


def test_the_next_release_is_admitted_without_a_machine(tmp_path):
    def entry(name):
        events = [(4, digest("firmware")), (4, digest(f"image {name}")), (11, digest(f"section {name}"))]
        return {"name": name, "pcrs": {"0": digest("model"), **{str(n): extended(*(d for pcr, d in events if pcr == n)) for n in (4, 11)}},
                "events": [{"pcr": pcr, "sha256": d, "description": ".linux"} for pcr, d in events]}

    def admit(*words):
        return subprocess.run([program("stead"), "trust", "admit", "policy", *words], cwd=tmp_path, capture_output=True, text=True)

    signer, policy = Signer(tmp_path), tmp_path / "policy"
    for name in "123":
        store(tmp_path / name, signer.release(name))
    policy.write_text(json.dumps({"format": "stead-trust-policy-1", "serial": 1, "required": True, "releases": [entry("1")]}))
    assert "expected --from" in admit("2").stderr
    assert "on a machine that runs it" in admit("3", "--from", "2").stderr
    (tmp_path / "public").write_bytes(signer.public)
    (tmp_path / "other").write_bytes(Signer(tmp_path).public)
    (tmp_path / "cert").write_bytes(signer.openssl("req", "-x509", "-subj", "/CN=company", "-key", signer.key))
    (tmp_path / "3/release.json").write_bytes((tmp_path / "2/release.json").read_bytes())
    for new, old, key in ("3", "1", "public"), ("2", "3", "cert"), ("2", "1", "other"):
        assert "has been changed, or was signed with another key" in admit(new, "--from", old, "--key", key).stderr
    assert "for 1 model" in admit("2", "--from", "1", "--key", "other,cert").stdout
    assert "without --key" in admit("2", "--from", "1").stderr
    assert "already" in admit("2", "--from", "1").stdout
    assert json.loads(policy.read_text())["releases"] == [entry("1"), entry("2")]
