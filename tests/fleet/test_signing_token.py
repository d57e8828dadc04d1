"""`stead trust sign` and `stead update sign` with keys in a token of SoftHSM."""
import base64
import hashlib
import json
import os
import struct
import subprocess
from pathlib import Path

import pytest

from harness.api import ROOT
from harness.hsm import PIN, SOFTHSM
from harness.ring import program

POLICY = json.dumps({"format": "stead-trust-policy-1", "serial": 0, "required": True,
                     "releases": [{"name": name, "pcrs": {"4": name * 64}} for name in "123"]})
KEYS = f"""
    mkdir tokens; echo "directories.tokendir = $PWD/tokens" >conf
    for token in keys spare; do softhsm2-util --init-token --free --label $token --pin {PIN} --so-pin officer; done
    openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Company -keyout rsa.key -out rsa.pem
    openssl genpkey -algorithm RSA -out other.key
    for bits in 256 384; do openssl genpkey -algorithm EC -pkeyopt group:P-$bits -out p$bits.key; done
    id=10; for key in rsa other p256 p384; do softhsm2-util --import $key.key --token keys --pin {PIN} --label $key --id $((id++)); done
    GNUTLS_PIN={PIN} p11tool --login --write --load-privkey rsa.key --label always --mark-sign --mark-always-authenticate pkcs11:token=keys
"""


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not os.path.exists(SOFTHSM):
        pytest.skip("softhsm2 is not installed")
    folder = tmp_path_factory.mktemp("keys")
    subprocess.run(["bash", "-ec", KEYS], cwd=folder, env={**os.environ, "SOFTHSM2_CONF": str(folder / "conf")}, check=True, capture_output=True)
    return folder


class Office:
    """A directory with a policy. URIs of `counted` go through moody_hsm.c, which logs each login."""

    def __init__(self, directory: Path, keys: Path) -> None:
        self.dir, self.keys = directory, keys
        self.env = {**os.environ, "SOFTHSM2_CONF": str(keys / "conf"), "MOODY_LIB": SOFTHSM, "MOODY_DIR": str(directory)}
        (directory / "policy").write_text(POLICY)
        (directory / "log").touch()

    def stead(self, words: str, stdin: str = "", status: int = 0) -> str:
        done = subprocess.run([program("stead"), *words.split()], cwd=self.dir, env=self.env, input=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True)
        assert done.returncode == status and PIN not in done.stdout and "a-wrong-pin" not in done.stdout, done.stdout
        return done.stdout

    def logins(self) -> int:
        return (self.dir / "log").read_text().split().count("login")


def counted(path: str) -> str:
    return f"pkcs11:{path}?module-path={Path(program('stead')).with_name('moody-hsm.so')}"


@pytest.fixture
def office(tmp_path: Path, keys: Path) -> Office:
    return Office(tmp_path, keys)


@pytest.mark.parametrize("label, key, logins", [("rsa", "rsa", 1), ("p256", "p256", 1), ("always", "rsa", 5)])
def test_a_policy_is_signed_with_one_question(office: Office, label: str, key: str, logins: int) -> None:
    said = office.stead(f"trust sign policy --key {counted(f'token=keys;object={label}')}", f"{PIN}\n")
    assert said.count("PIN of the token") == 1 and office.logins() == logins
    policy = json.loads((office.dir / "policy").read_text())
    (office.dir / "signature").write_bytes(base64.b64decode(policy.pop("signature")))
    subprocess.run(["openssl", "dgst", "-sha256", "-prverify", office.keys / f"{key}.key", "-signature", office.dir / "signature"],
                   input=json.dumps(policy, separators=(",", ":")), text=True, check=True, capture_output=True)
    assert len({release["signature"] for release in policy["releases"]}) == 3


def test_the_pin_may_be_in_a_file_or_a_variable(office: Office) -> None:
    (office.dir / "pin").write_text(f"\ufeff{PIN}\r\n")
    for source in "pin", f"file:{office.dir}/pin", f"file://{office.dir}/pin":
        assert "PIN" not in office.stead(f"trust sign policy --key pkcs11:token=keys;id=%10?pin-source={source}")
    office.env["STEAD_PKCS11_PIN"] = PIN
    assert "PIN" not in office.stead("trust sign policy --key pkcs11:token=keys;object=rsa;type=public")


@pytest.mark.parametrize("uri, pin, status, reason, logins", [
    ("token=keys;object=rsa", "a-wrong-pin", 1, "refused the PIN", 1),
    ("token=keys;object=rsa", "", 3, "the PIN is empty", 0),
    (f"token=keys;object=rsa;pin-value={PIN}", "", 3, "other users can read", 0),
    ("token=keys;object=rsa;pin-source=absent", "", 1, "pin-source: No such file", 0),
    ("tokn=keys", PIN, 3, "expected a URI", 0),
    ("object=rsa", PIN, 1, "several tokens match", 0),
    ("token=absent", PIN, 1, "no token matches", 0),
    ("token=keys", PIN, 1, "several private keys match", 1),
    ("token=keys;object=absent", PIN, 1, "no private key matches", 1),
    ("token=keys;object=p384", PIN, 1, "neither P-256 nor RSA 2048", 1)])
def test_a_mistake_costs_at_most_one_login(office: Office, uri: str, pin: str, status: int, reason: str, logins: int) -> None:
    assert reason in office.stead(f"trust sign policy --key {counted(uri)}", f"{pin}\n{pin}\n", status)
    assert office.logins() == logins and (office.dir / "policy").read_text() == POLICY


def test_the_last_try_of_a_token_is_not_used(office: Office) -> None:
    (office.dir / "final-try").touch()
    assert "would lock the token" in office.stead(f"trust sign policy --key {counted('token=keys;object=rsa')}", f"{PIN}\n", 1)
    assert office.logins() == 0


def test_the_guides_commands_work(office: Office) -> None:
    commands = (ROOT / "docs/guides/signing-keys.md").read_text().split("```sh\n")[1].partition("```")[0]
    script = f"""mkdir tokens; echo "directories.tokendir = $PWD/tokens" >conf; cp {office.keys}/p256.key policy.key; mv policy policy.json
                 softhsm2-util --init-token --free --label signing --pin {PIN} --so-pin officer
                 stead() {{ {program("stead")} "$@"; }}
                 {commands}"""
    env = {**office.env, "SOFTHSM2_CONF": str(office.dir / "conf"), "GNUTLS_PIN": PIN}
    assert "Serial 1:" in subprocess.check_output(["bash", "-ec", script], cwd=office.dir, env=env, input=f"{PIN}\n", text=True)


def efi_program(section: bytes) -> bytes:
    """Returns the least PE32+ file that osslsigncode signs. Its one section is .linux."""
    section = section.ljust(len(section) + -len(section) % 512, b"\0")
    optional = struct.pack("<H30xII16xII4xH38xI", 0x20b, 4096, 512, 8192, 512, 10, 16).ljust(240, b"\0")
    headers = (struct.pack("<2s58xI4sHH12xHH", b"MZ", 64, b"PE", 0x8664, 1, len(optional), 2) + optional +
               struct.pack("<8s4I16x", b".linux", len(section), 4096, len(section), 512))
    return headers.ljust(512, b"\0") + section


def unsigned_release(directory: Path, certificate: Path) -> None:
    """Writes what `stead update build` leaves without --key."""
    root, uki = bytes(4096), efi_program(efi_program(b"kernel"))
    directory.mkdir()
    (directory / "root.img").write_bytes(root)
    (directory / "unsigned.efi").write_bytes(uki)
    (directory / "unsigned.json").write_text(json.dumps({
        "name": "1", "generation": 0, "epoch": 1704067200, "stub_version": 252, "certificate": certificate.read_text(),
        "root_sha256": hashlib.sha256(root).hexdigest(), "uki_sha256": hashlib.sha256(uki).hexdigest()}))


@pytest.mark.slow
def test_a_release_has_the_same_bytes_as_with_the_key_in_a_file(office: Office) -> None:
    def files(name: str) -> dict[str, str]:
        return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in (office.dir / name).iterdir()}

    for name in "file", "rsa", "always":
        unsigned_release(office.dir / name, office.keys / "rsa.pem")
    unsigned = files("rsa")
    for label, pin, reason in ("rsa", "a-wrong-pin", "refused the PIN"), ("other", PIN, "does not belong"), ("p256", PIN, "needs an RSA key"):
        assert reason in office.stead(f"update sign rsa --key {counted(f'token=keys;object={label}')}", f"{pin}\n{pin}\n", 1)
    assert office.logins() == 3 and files("rsa") == unsigned
    office.stead(f"update sign file --key {office.keys}/rsa.key")
    for label in "rsa", "always":
        assert office.stead(f"update sign {label} --key pkcs11:token=keys;object={label}", f"{PIN}\n").count("PIN of the token") == 1
        assert files(label) == files("file")
    office.stead(f"update verify rsa --key {office.keys}/rsa.pem")
