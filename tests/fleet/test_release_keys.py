"""Which keys may sign a release: the policy's list, the running release's key, and --key."""
import base64
import json
import struct
import subprocess
import uuid
from pathlib import Path
from typing import Any

import pytest

from harness.fleet import Fleet, machines_with_tpms, refusal, signed_policy
from harness.machines import Machines
from harness.releases import Signer, boot_release, status, store
from harness.ring import program

EMPTY_POLICY = json.dumps({"format": "stead-trust-policy-1", "serial": 0, "required": False, "releases": []})
SETTINGS = "/stead/fleet/settings"
IS_STAGED = "stead update status --json | jq -e '.self.phase == \"staged\" and .self.rollout != \"\"'"


@pytest.fixture(scope="module")
def signers(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Signer]:
    return {name: Signer(tmp_path_factory.mktemp(name)) for name in ("old", "new")}


def add_releases(directory: Path, signers: dict[str, Signer]) -> None:
    """Writes the release NAME and the certificate NAME.pem for each key."""
    for name, signer in signers.items():
        store(directory / name, signer.release(name))
        (directory / f"{name}.pem").write_bytes(signer.openssl("req", "-x509", "-subj", f"/CN={name}", "-key", signer.key))


class Office:
    """A directory with the releases, their certificates and an empty policy."""

    def __init__(self, directory: Path, signers: dict[str, Signer]) -> None:
        self.dir = directory
        add_releases(directory, signers)
        (directory / "policy").write_text(EMPTY_POLICY)

    def stead(self, words: str, exit_status: int = 0) -> str:
        done = subprocess.run([program("stead"), *words.split()], cwd=self.dir, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == exit_status, done.stdout
        return done.stdout

    def policy(self) -> Any:
        return json.loads((self.dir / "policy").read_text())


@pytest.fixture
def office(tmp_path: Path, signers: dict[str, Signer]) -> Office:
    return Office(tmp_path, signers)


def test_exactly_the_listed_keys_count(office: Office) -> None:
    assert "expected --key" in office.stead("update verify new --policy policy", 3)
    office.stead("update verify new --policy policy --key old.pem,new.pem")
    office.stead("trust allow policy --release-key old.pem")
    assert "another key than those that the policy lists" in office.stead("update verify new --policy policy", 1)
    assert "--key does not count" in office.stead("update verify new --policy policy --key new.pem", 3)
    (office.dir / "saved.pem").write_bytes(b"\xef\xbb\xbf" + (office.dir / "new.pem").read_bytes().replace(b"\n", b"\r\n"))
    for certificate in "new.pem", "saved.pem":
        assert "lists 2 release keys" in office.stead(f"trust allow policy --release-key {certificate}")
    for name in "old", "new":
        office.stead(f"update verify {name} --policy policy")
    office.stead("trust allow policy --release-key old.pem --withdraw")
    office.stead("update verify old --policy policy", 1)
    office.stead("update verify new --policy policy")
    assert "if its key has been withdrawn" in office.stead("trust admit policy new --from old", 1)
    assert "old: release.json has been changed" in office.stead("trust admit policy old --from old --key old.pem", 1)
    assert "on a machine that runs it" in office.stead("trust admit policy new --from old --key old.pem", 1)


def test_mistakes_leave_the_list_as_it_is(office: Office, signers: dict[str, Signer]) -> None:
    office.stead("trust allow policy --release-key new.pem")
    before = office.policy()
    (office.dir / "public").write_bytes(signers["old"].public)
    Signer.openssl("req", "-x509", "-subj", "/CN=ec", "-newkey", "ec", "-pkeyopt", "group:P-256", "-noenc", "-keyout", office.dir / "ec.key",
                   "-out", office.dir / "ec.pem")
    for words, exit_status, reason in [
            ("--release-key new.pem --withdraw", 1, "allow another key first"), ("--release-key old.pem --withdraw", 1, "does not list"),
            ("--release-key public", 1, "expected a certificate"), ("--release-key ec.pem", 1, "RSA key of 2048"),
            ("docker.io/a --release-key old.pem", 3, "expected POLICY"), ("docker.io/a --key public --withdraw", 3, "expected POLICY"),
            ("", 3, "expected POLICY")]:
        assert reason in office.stead(f"trust allow policy {words}", exit_status)
        assert office.policy() == before


def test_the_signature_covers_the_list_which_is_omitted_if_empty(office: Office, signers: dict[str, Signer]) -> None:
    key = signers["old"].key
    office.stead(f"trust sign policy --key {key}")
    assert "release_keys" not in office.policy()
    office.stead("trust allow policy --release-key new.pem")
    assert "release key 'new'" in office.stead(f"trust sign policy --key {key}")
    policy = office.policy()
    assert [base64.b64decode(text) for text in policy["release_keys"]] == [Signer.openssl("x509", "-in", office.dir / "new.pem", "-outform", "DER")]
    signature = base64.b64decode(policy.pop("signature"))
    assert signature == Signer.openssl("dgst", "-sha256", "-sign", key, stdin=json.dumps(policy, separators=(",", ":")).encode())


def test_a_disk_is_not_written_with_a_release_of_another_key(office: Office) -> None:
    office.stead("trust allow policy --release-key new.pem")
    for flag in "--policy policy", "--key new.pem":
        assert "signed with another key" in office.stead(f"update disk old image {flag}", 1)
        assert not (office.dir / "image").exists()
        assert "has the release new" in office.stead(f"update disk new image --size 1G --root-size 8M {flag}")
        (office.dir / "image").unlink()


def test_a_renewed_certificate_needs_its_own_entry_in_db(office: Office, signers: dict[str, Signer]) -> None:
    def admit(certificate: bytes) -> str:
        store(office.dir / "next", signer.release("next", certificate=base64.b64encode(certificate).decode()))
        return office.stead("trust admit policy next --from old --db db.esl", 1)

    signer = signers["old"]
    request = ("req", "-x509", "-key", signer.key, "-outform", "DER", "-subj")
    enrolled = signer.openssl("x509", "-in", office.dir / "old.pem", "-outform", "DER")
    x509_type, entry = uuid.UUID("a5c059a1-94e4-4aa7-87b5-ab155c2bf072").bytes_le, bytes(16) + enrolled
    store(office.dir, {"db.esl": x509_type + struct.pack("<III", 28 + len(entry), 0, len(entry)) + entry})
    assert "db.esl lacks the certificate" in admit(signer.openssl(*request, "/CN=old"))
    # These two pass that check, and fail only because the policy is empty.
    assert "no entry of the policy" in admit(enrolled)
    assert "no entry of the policy" in admit(signer.openssl(*request, "/CN=issued", "-CA", office.dir / "old.pem", "-CAkey", signer.key))


def apply(change: str, flags: str = "") -> str:
    """Returns the commands that change the policy, sign it and apply it."""
    return f"{change}; stead trust sign policy --key key; stead trust apply policy --key public {flags}"


@pytest.mark.slow
def test_a_lost_key_is_replaced_in_a_trusted_fleet(signers: dict[str, Signer]) -> None:
    with machines_with_tpms("a", "w", certified=False) as (a, w):
        for m in a, w:
            m.tpm.path.chmod(0o666)
            add_releases(m.root / "srv", signers)
            boot_release(m, signers["old"], "1")
        signed_policy(a, "one", a, w)
        fleet = Fleet(a, "--services=locksmith --trusted --allow-unencrypted --policy policy --policy-key public")
        fleet.join("worker", w)
        assert "another key than the release that this machine runs" in refusal(w, "stead update install /srv/new")
        assert "lacks the key of this server's release" in refusal(a, apply("stead trust allow policy --release-key /srv/new.pem"))
        a.sh(apply("true", "--withdraw-release-key"))
        a.sh(apply("true"))
        w.until("grep release_keys /etc/stead/trust/policy.json")
        for m in a, w:
            assert "those that the policy lists" in refusal(m, "stead update install /srv/old")
            assert "--key does not count" in refusal(m, "stead update install /srv/old --key /srv/old.pem")
            assert "The next boot tries it" in m.sh("stead update install /srv/new")
        assert "those that the policy lists" in refusal(a, "stead update start /srv/old")
        assert "no longer lists release keys" in refusal(a, apply("jq 'del(.release_keys)' policy >next; mv next policy"))

        a.sh("systemctl stop stead-fleet")
        w.sh("systemctl stop stead-fleet; echo >>/etc/stead/trust/policy.json")
        assert "read the fleet's policy" in refusal(w, "stead update install /srv/old")


@pytest.mark.slow
def test_a_rollout_follows_the_list_in_a_fleet_that_is_not_trusted(signers: dict[str, Signer]) -> None:
    with Machines() as machines:
        a, w = machines.boot_all("a", "w")
        for m in a, w:
            add_releases(m.root / "srv", signers)
            boot_release(m, signers["old"], "1")
        assert "The next boot tries it" in w.sh("stead update install /srv/new --key /srv/new.pem")
        store(w.root / "srv/1", signers["old"].release("1"))
        w.sh("stead update install /srv/1")
        Fleet(a, "--services=locksmith").join("worker", w)
        a.sh("""cat >policy; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public
                for name in old new; do stead trust allow policy --release-key /srv/$name.pem; done""", stdin=EMPTY_POLICY)

        def set_level(level: int) -> None:
            a.sh(f"stead etcdctl get --print-value-only {SETTINGS} | jq -c '.level = {level}' | stead etcdctl put {SETTINGS}")
            a.until(f"jq -e '(.settings.level // 0) == {level}' /var/lib/stead-fleet/roster.json")

        store(a.root, {"plain": EMPTY_POLICY.encode()})
        assert "expect --new-firmware' on w" in a.sh("stead trust collect plain --new-firmware a,w 2>&1", status=2)
        assert "cannot be announced for a" in a.sh("stead trust collect plain --new-firmware a 2>&1", status=2)

        set_level(0)
        assert "raise the fleet's level" in refusal(a, apply("true"))
        set_level(1)
        a.sh(apply("true"))

        # Servers go first, and their agents give the turns. So nobody has a turn until both machines have staged the release.
        a.until("stead update status --json | jq -e '[.machines[].phase] == [\"idle\", \"staged\"]'")
        a.sh("systemctl stop stead-update; stead update start /srv/new")
        w.until(IS_STAGED)
        a.sh("systemctl stop stead-fleet; systemctl start stead-update")
        a.until(IS_STAGED)
        a.sh(apply("stead trust allow policy --release-key /srv/new.pem --withdraw"))
        a.sh("systemctl start stead-fleet")
        a.until("stead update status --json | jq -e '.rollout.state == \"stopped\"'")
        assert "not verified with a key that the policy lists now" in status(a)["rollout"]["reason"]
        assert [status(m)["self"]["phase"] for m in (a, w)] == ["staged", "staged"]
