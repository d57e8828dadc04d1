"""Releases of a few kilobytes, and throw-away machines that seem to have booted one. Files stand in for their partitions and
firmware variables, and a unit for the firmware and the initrd (docs/formats/release.md)."""
import hashlib
import json
import subprocess
import uuid

MANIFEST_BYTES, PARTITION_BYTES = 16 * 1024, 256 * 1024

# The letter of a slot is the last of the description "stead a", at the offset 22 of its boot entry.
FIRMWARE = r"""#!/bin/bash -e
cd /var/lib/disk
vendor=8be4df61-93ca-11d2-aa0d-00e098032b8c
slot=a
for name in BootOrder BootNext; do
    [ -e efivars/$name-$vendor ] || continue
    printf -v entry Boot%04X "$(od -An -j4 -N2 -tu2 efivars/$name-$vendor)"
    slot=$(dd if="efivars/$entry-$vendor" bs=1 skip=22 count=1 status=none)
done
rm -f efivars/BootNext-$vendor
mkdir /run/stead-os
ln -s "$PWD"/* /run/stead-os/
echo "$slot" >/run/stead-os/slot
"""
UNITS = {
    "firmware.service": "[Unit]\nBefore=stead-update.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
                        "ExecStart=/var/lib/firmware\n[Install]\nRequiredBy=stead-update.service\n",
    # A release whose name begins with "sick" fails this check.
    "health.service": "[Unit]\nBefore=boot-complete.target\n[Service]\nType=oneshot\n"
                      "ExecStart=sh -c '! grep -q ^sick /run/stead-os/root-$(cat /run/stead-os/slot)'\n"
                      "[Install]\nRequiredBy=boot-complete.target\n",
    "stead-update.service.d/disk.conf": "[Service]\nReadWritePaths=/var/lib/disk\n",
}


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()


class Signer:
    """A key for releases, in that directory."""

    def __init__(self, directory):
        self.key = directory / f"{uuid.uuid4()}.key"
        self.openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", self.key)
        self.public = self.openssl("pkey", "-in", self.key, "-pubout")

    @staticmethod
    def openssl(*words, stdin=b""):
        return subprocess.run(["openssl", *words], input=stdin, capture_output=True, check=True).stdout

    def release(self, name, **members):
        """Its files by their names."""
        images = {kind: f"{name} {kind}".ljust(70000) for kind in ("root", "boot")}
        manifest = json.dumps({
            "format": "stead-release-1", "name": name, "architecture": "amd64", **members,
            **{kind: {"size": len(text), "sha256": digest(text)} for kind, text in images.items()},
            "image_sha256": digest(f"image {name}"), "kernel_sha256": digest("kernel"),
            "events": [{"sha256": digest(f"section {name}"), "description": ".linux"}]}).encode()
        return {"release.json": manifest, "release.json.sig": self.openssl("dgst", "-sha256", "-sign", self.key, stdin=manifest),
                **{f"{kind}.img": text.encode() for kind, text in images.items()}}


def store(directory, release):
    directory.mkdir(parents=True, exist_ok=True)
    for name, content in release.items():
        (directory / name).write_bytes(content)


def boot_release(machine, signer, name):
    """From now on the machine runs that release from slot a."""
    release, disk = signer.release(name), machine.root / "var/lib/disk"
    store(disk, {
        "key.pem": signer.public, "root-a": release["root.img"].ljust(PARTITION_BYTES, b"\0"),
        "boot-a": release["boot.img"].ljust(PARTITION_BYTES - MANIFEST_BYTES, b"\0") + release["release.json"].ljust(MANIFEST_BYTES, b"\0"),
        "root-b": bytes(PARTITION_BYTES), "boot-b": bytes(PARTITION_BYTES),
        **{f"boot-{slot}.partition": f"{number} 2048 512 {uuid.uuid4()}\n".encode() for slot, number in (("a", 1), ("b", 3))}})
    (disk / "efivars").mkdir()
    (machine.root / "var/lib/firmware").write_text(FIRMWARE)
    for unit, text in UNITS.items():
        path = machine.root / "etc/systemd/system" / unit
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    machine.sh("chmod +x /var/lib/firmware; systemctl enable firmware health stead-update; systemctl start stead-update")


def status(machine):
    return json.loads(machine.sh("stead update status --json"))
