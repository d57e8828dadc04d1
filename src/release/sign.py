"""stead update sign: the one step that needs the private key. It needs neither root nor a network."""
import contextlib
import getpass
import hashlib
import json
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import manifest
import pe
import pkcs11
from shell import MIB, Error, require, round_up, run, sha256_of

TOOLS = {"openssl": "openssl", "osslsigncode": "osslsigncode", "mkfs.fat": "dosfstools", "mcopy": "mtools"}
# Until it is signed, a release has these files in place of boot.img and release.json, so nothing can install it.
UKI, NOTES = "unsigned.efi", "unsigned.json"
Key = Path | pkcs11.Token


@dataclass
class Notes:
    """What the build leaves for the signing."""
    name: str
    generation: int
    epoch: int
    stub_version: int
    certificate: str
    root_sha256: str
    uki_sha256: str


@contextlib.contextmanager
def open_key(name: str) -> Iterator[Key]:
    """Opens the key that --key names, and asks for its PIN or passphrase."""
    if pkcs11.is_uri(name):
        with pkcs11.open_token(name) as token:
            yield token
        return
    secret = Path(name).read_bytes()
    if b"ENCRYPTED" in secret:
        passphrase = getpass.getpass(f"Passphrase of {name}: ") if sys.stdin.isatty() else sys.stdin.readline().rstrip("\r\n")
        try:
            secret = run("openssl", "pkey", "-in", name, "-passin", "stdin", stdin=f"{passphrase}\n".encode())
        except Error:
            raise Error(f"the passphrase does not open {name}") from None
    with open(os.memfd_create("key"), "wb", buffering=0) as memory:
        memory.write(secret)
        yield Path(f"/proc/{os.getpid()}/fd/{memory.fileno()}")


def public_key(cert: Path) -> bytes:
    if b"-----BEGIN CERTIFICATE-----" not in cert.read_bytes():
        raise Error(f"{cert} is not a certificate in PEM")
    return run("openssl", "x509", "-in", cert, "-noout", "-pubkey")


def is_certificate_of(cert: Path, key: Key) -> bool:
    public = public_key(cert)
    if isinstance(key, pkcs11.Token):
        return key.modulus in run("openssl", "pkey", "-pubin", "-outform", "DER", stdin=public)
    return run("openssl", "pkey", "-in", key, "-pubout") == public


def check_certificate(cert: Path, key: Key | None) -> None:
    """Its key must be RSA with 2048 bits, the only kind that all firmware supports."""
    if key and not is_certificate_of(cert, key):
        raise Error(f"{cert} is not a certificate of --key")
    if not re.search(rb"\(2048 bit\)\s+Modulus", run("openssl", "pkey", "-pubin", "-noout", "-text", stdin=public_key(cert))):
        raise Error(f"the key of {cert} is not an RSA key of 2048 bits")


def read_notes(directory: Path) -> Notes:
    if not (directory / NOTES).exists():
        signed = (directory / "release.json.sig").exists()
        raise Error(f"{directory} is signed already" if signed else f"{directory} was not made by 'stead update build'")
    try:
        notes = Notes(**json.loads((directory / NOTES).read_bytes()))
    except (ValueError, TypeError):
        raise Error(f"{directory / NOTES} is damaged") from None
    if any(type(getattr(notes, name)) is not kind for name, kind in Notes.__annotations__.items()) or not manifest.NAME.fullmatch(notes.name):
        raise Error(f"{directory / NOTES} is damaged")
    for name, digest in ("root.img", notes.root_sha256), (UKI, notes.uki_sha256):
        if sha256_of(directory / name) != digest:
            raise Error(f"{directory / name} has changed since the build")
    return notes


def make_boot_image(uki: Path, image: Path, epoch: int) -> None:
    size = round_up(uki.stat().st_size * 101 // 100 + MIB // 4, MIB)
    if size > manifest.MAX_BOOT_SIZE:
        raise Error("the kernel and the initrd are larger than a boot partition")
    variables = {"SOURCE_DATE_EPOCH": str(epoch), "MTOOLS_SKIP_CHECK": "1"}
    image.unlink(missing_ok=True)
    run("mkfs.fat", "--invariant", "-C", image, size // 1024)
    run("mmd", "-i", image, "::EFI", "::EFI/BOOT", env=variables)
    run("mcopy", "-i", image, uki, "::EFI/BOOT/BOOTX64.EFI", env=variables)


def sign_image(unsigned: Path, signed: Path, key: Key, cert: Path, epoch: int) -> None:
    if isinstance(key, pkcs11.Token):
        stand_in = key.make_stand_in(cert.read_text(), signed.parent)
        sign_image(unsigned, signed, stand_in.key, stand_in.cert, epoch)
        signed.write_bytes(key.sign_again(pe.Image(signed.read_bytes()), stand_in))
    else:
        run("osslsigncode", "sign", "-h", "sha256", "-time", epoch, "-key", key, "-certs", cert, "-in", unsigned, "-out", signed)


def sign_bytes(data: bytes, key: Key) -> bytes:
    if isinstance(key, pkcs11.Token):
        return key.sign(hashlib.sha256(data).digest())
    return run("openssl", "dgst", "-sha256", "-sign", key, stdin=data)


def sign(directory: Path, notes: Notes, key: Key) -> None:
    """Signs a release. Signing can be repeated after an interruption."""
    boot, described = directory / "boot.img", directory / "release.json"
    with tempfile.TemporaryDirectory(prefix="stead-sign-") as work:
        cert, uki = Path(work, "cert"), Path(work, "BOOTX64.EFI")
        cert.write_text(notes.certificate)
        if not is_certificate_of(cert, key):
            raise Error("the key does not belong to the certificate with which the release was built")
        sign_image(directory / UKI, uki, key, cert, notes.epoch)
        make_boot_image(uki, boot, notes.epoch)
        image = pe.Image(uki.read_bytes())
    kernel = pe.Image(image.loaded(image.sections[-1]))
    release = manifest.Manifest(notes.name, manifest.File((directory / "root.img").stat().st_size, notes.root_sha256),
                                manifest.File(boot.stat().st_size, sha256_of(boot)), notes.generation)
    certificate = run("openssl", "x509", "-outform", "DER", stdin=notes.certificate.encode())
    described.write_bytes(manifest.encode(release, image.authenticode(), kernel.authenticode(), image.events(notes.stub_version), certificate))
    (directory / "release.json.sig").write_bytes(sign_bytes(described.read_bytes(), key))
    run("sync", *directory.iterdir(), directory)
    for name in NOTES, UKI:
        (directory / name).unlink()


def sign_command(directory: Path, key: str) -> None:
    require(TOOLS)
    notes, digest = read_notes(directory), sha256_of(directory / NOTES)
    with open_key(key) as opened:
        sign(directory.absolute(), notes, opened)
    print(f"The release {notes.name} is signed. Its build had the digest {digest}.")
