"""release.json, as docs/formats/release.md describes it. Pure."""
import base64
import json
import re
from dataclasses import dataclass

from shell import Error

FORMAT = "stead-release-1"
ARCHITECTURE = "amd64"
NAME = re.compile(r"[A-Za-z0-9._+~-]{1,64}")
MAX_SIZE = 16 << 10  # The limit on release.json, which has to fit into the end of a boot partition.
MAX_GENERATION = 2**31 - 1  # A generation must fit into 31 bits, because the initrd's shell compares generations.
BOOT_PARTITION_SIZE = 256 << 20
MAX_BOOT_SIZE = BOOT_PARTITION_SIZE - MAX_SIZE


@dataclass
class File:
    size: int
    sha256: str


@dataclass
class Manifest:
    name: str
    root: File
    boot: File
    generation: int  # The generation is 0 if the release does not encrypt the data partition.


def encode(release: Manifest, image_sha256: str, kernel_sha256: str, events: list[dict[str, str]], certificate: bytes) -> bytes:
    members: dict[str, object] = {"format": FORMAT, "name": release.name, "architecture": ARCHITECTURE, "root": vars(release.root),
                                  "boot": vars(release.boot), "image_sha256": image_sha256, "kernel_sha256": kernel_sha256, "events": events}
    members["certificate"] = base64.b64encode(certificate).decode()
    if release.generation:
        members["generation"] = release.generation
    return json.dumps(members, indent=2).encode() + b"\n"


def decode_file(member: object, name: str) -> File:
    match member:
        case {"size": int(size), "sha256": str(sha256)} if size > 0 and re.fullmatch("[0-9a-f]{64}", sha256):
            return File(size, sha256)
    raise Error(f"release.json has no size and checksum of {name}")


def decode(data: bytes) -> Manifest:
    if len(data) > MAX_SIZE:
        raise Error(f"release.json is larger than {MAX_SIZE} bytes")
    try:
        members = json.loads(data.decode())
    except (ValueError, RecursionError):
        raise Error("release.json is not JSON") from None
    if not isinstance(members, dict) or members.get("format") != FORMAT:
        raise Error(f"release.json is not in the format {FORMAT}")
    if not isinstance(members.get("name"), str) or not NAME.fullmatch(members["name"]):
        raise Error("release.json has no valid name")
    if members.get("architecture") != ARCHITECTURE:
        raise Error(f"the release is not for {ARCHITECTURE}")
    generation = members.get("generation", 0)
    if not isinstance(generation, int) or not 0 <= generation <= MAX_GENERATION:
        raise Error("release.json has no valid generation")
    release = Manifest(members["name"], decode_file(members.get("root"), "root.img"), decode_file(members.get("boot"), "boot.img"),
                       generation)
    if release.boot.size > MAX_BOOT_SIZE:
        raise Error("boot.img is larger than a boot partition")
    return release
