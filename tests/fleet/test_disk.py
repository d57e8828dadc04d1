"""The encrypted data partition, on a loop device with swtpm, cryptsetup and sfdisk. tests/os/test_encryption.py boots it."""
import contextlib
import gzip
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import uuid

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from harness.releases import Signer, store
from harness.ring import program
from harness.swtpm import Swtpm

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/loop-control"), reason="it needs loop devices")]
MIB = 1 << 20
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
PARTITIONS = ("boot-a", "root-a", "boot-b", "root-b", "data")
STRACE_ALONE = ("env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-o/dev/null")
STRACE = (*STRACE_ALONE, "-f")
SECRET = b"the orders of the shop " * 50000
# A container's kernel may lack the device mapper. This stands in for it with files. It decrypts only the first block, except for the old
# key of a reencryption. What is then written with the new key reaches the disk at the next `dmsetup remove`.
DMSETUP = """#!/usr/bin/python3
import os, sys
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
os.chdir("/run/stead-os")
def cipher(key, at):
    return Cipher(algorithms.AES(bytes.fromhex(key)), modes.XTS((at // 512).to_bytes(16, "little")))
if sys.argv[1] == "create":
    table, old = input(), sys.argv[2].endswith("-old")
    _, sectors, _, _, key, _, device, offset, *_ = table.split()
    with open(device, "rb") as disk, open("data-old" if old else "data-open", "wb") as out:
        disk.seek(int(offset) * 512)
        out.writelines(cipher(key, at).decryptor().update(disk.read(4096)) for at in range(0, int(sectors) * 512 if old else 1, 4096))
        out.truncate(int(sectors) * 512)
    if not old:
        with open("table", "w") as file:
            file.write(table)
elif os.path.exists("data-old"):
    _, sectors, _, _, key, _, device, offset, *_ = open("table").read().split()
    with open(device, "r+b") as disk, open("data-open", "rb", buffering=0) as new:
        for at in range(0, int(sectors) * 512, 4096):
            try:
                written = new.seek(at, os.SEEK_DATA) == at
            except OSError:
                break
            if written:
                disk.seek(int(offset) * 512 + at)
                disk.write(cipher(key, at).encryptor().update(new.read(4096)))
    os.remove("data-old")
"""
INSIDE = """mount -t tmpfs none tmp; mkdir -p tmp/stead; ln -s "$0" tmp/stead/tpm; mount -t overlay -o lowerdir=tmp:/etc none /etc
mount --bind run /run; mount --bind lib /var/lib; exec "$@" """


def tool(*words, **how):
    return subprocess.run(words, check=True, capture_output=True, env={"PATH": PATH}, **how).stdout


class Machine:
    """It is installed with the release 0, which does not encrypt. A release's name begins with its generation."""

    def __init__(self, top, tpm, signer):
        self.top, self.tpm, self.signer, self.os = top, tpm, signer, top / "run/stead-os"
        store(top / "own/srv", {"orders": SECRET})
        store(top / "bin", {"dmsetup": DMSETUP.encode()})
        (top / "bin/dmsetup").chmod(0o755)
        for name in "tmp", "lib", "run":
            (top / name).mkdir()
        tool(program("stead-release"), "disk", self.release("0"), top / "disk", "--size=618M", "--root-size=20M", "--files", top / "own")
        self.loop = tool("losetup", "--find", "--show", "--partscan", top / "disk").decode().strip()

    def release(self, name):
        store(self.top / name, self.signer.release(name, generation=int(name[0])))
        return self.top / name

    def run(self, *words, typed="", prefix=(), command="update"):
        return self.inside(*prefix, program("stead-fleet"), command, *words, typed=typed)

    def inside(self, *words, typed=""):
        return subprocess.run(["unshare", "--mount", "sh", "-ec", INSIDE, self.tpm.path, *words],
                              cwd=self.top, input=typed, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={**os.environ, "PATH": f"{self.top}/bin:{PATH}"})

    def update(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def power_on(self, name, slot, firmware="company", tpm=True):
        """What the firmware, the stub and the initrd's script do."""
        self.tpm.power_cycle(orderly=False)
        self.tpm.measure(7, firmware.encode())
        self.tpm.measure(11, f"section {name}".encode())
        tool("partx", "--update", self.loop)
        shutil.rmtree(self.top / "run")
        (self.top / "run/systemd/system").mkdir(parents=True)
        store(self.os, {"slot": slot.encode(), "locked": b"", "generation": name[0].encode(), "key.pem": self.signer.public,
                        **{f"boot-{slot}.partition": f"{n} 2048 512 {uuid.UUID(int=n)}\n".encode() for slot, n in (("a", 1), ("b", 3))}})
        store(self.os / "efivars", {"SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c": bytes([6, 0, 0, 0, firmware != "off"]),
                                    **({"StubPcrKernelImage-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f": b""} if tpm else {})})
        for link, device in {"disk": self.loop, **{link: f"{self.loop}p{n}" for n, link in enumerate(PARTITIONS, 1)}}.items():
            (self.os / link).symlink_to(device)

    def boot(self, name, slot, typed="", **hardware):
        """Returns the state of the partition, and leaves what was printed in self.console."""
        self.power_on(name, slot, **hardware)
        done = self.run("unlock", typed=typed)
        self.console = done.stdout
        return "locked" if done.returncode else "open" if (self.os / "volume").exists() else "plain"

    def header(self, new=None):
        with open(self.os / "data", "r+b") as data:
            return data.write(new) if new else data.read(16 * MIB)

    def key(self):
        return (self.os / "recovery-key").read_text()

    def decrypted(self):
        """The file system, by the volume key that cryptsetup gives for the recovery key."""
        dump = tool("cryptsetup", "luksDump", "-q", "--dump-volume-key", "--key-file=-", self.os / "data", input=self.key().strip().encode())
        aes, data = algorithms.AES(bytes.fromhex(dump.decode().split("MK dump:")[1])), (self.os / "data").read_bytes()[16 * MIB:]
        return b"".join(Cipher(aes, modes.XTS((at // 512).to_bytes(16, "little"))).decryptor().update(data[at:at + 4096])
                        for at in range(0, len(data), 4096))


@pytest.fixture(scope="module")
def signer(tmp_path_factory):
    return Signer(tmp_path_factory.mktemp("key"))


@contextlib.contextmanager
def armed_machine(top, signer, chip=None):
    with Swtpm(chip).start() as tpm:
        m = Machine(top, tpm, signer)
        try:
            m.power_on("0", "a")
            m.plain = (m.os / "data").read_bytes()
            m.update("install", m.release("1"))
            yield m
        finally:
            tool("losetup", "--detach", m.loop)
            (top / "disk").unlink()


@pytest.fixture
def armed(tmp_path, signer):
    with armed_machine(tmp_path, signer) as m:
        yield m


@pytest.fixture
def kept(armed):
    assert armed.boot("1", "b") == "plain", armed.console
    armed.update("keep")
    return armed


@pytest.fixture
def m(kept):
    assert kept.boot("1", "b") == "open", kept.console
    return kept


def test_a_trial_can_fall_back_and_the_boot_after_it_converts(armed):
    m = armed
    assert m.boot("1", "b", firmware="off") == "plain" and "Secure Boot is off" in (m.os / "obstacle").read_text()
    assert m.boot("1", "b", tpm=False) == "locked" and "no TPM" in m.console
    assert m.boot("1", "b") == "plain" and "will be encrypted" in m.update("status")
    assert m.tpm.pcr(14) == hashlib.sha256(bytes(32) + hashlib.sha256(b"plain").digest()).digest()
    m.update("keep")
    assert (m.top / "run/reboot-required").exists() and (m.os / "data").read_bytes() == m.plain
    assert m.boot("1", "b") == "open", m.console
    assert m.decrypted() == m.plain and SECRET[:40] not in (m.os / "data").read_bytes()
    volume, key = (m.os / "volume").read_text(), m.key()
    assert m.boot("1", "b") == "open" and (m.tpm.pcr(14).hex() + "\n", m.key()) == (volume, key)
    assert json.loads(m.update("status", "--json"))["self"]["encrypted"] is True
    # The running system cannot unseal.
    assert "only the initrd" in m.run("unlock").stdout
    (m.os / "locked").touch()
    assert "not in the state that the key is bound to" in m.run("unlock").stdout


def test_a_trial_shows_a_tpm_that_cannot_seal(armed):
    armed.tpm.tool("changeauth", "-c", "owner", "password")
    assert armed.boot("1", "b") == "plain" and "asks for a password" in (armed.os / "obstacle").read_text()
    assert not (armed.os / "recovery-key").exists()


def test_a_bad_sector_prevents_a_conversion_and_an_odd_size_does_not(kept):
    m = kept
    tool("sfdisk", "--no-reread", "-N5", m.loop, input=f",{len(m.plain) // 512 + 3}".encode())
    m.power_on("1", "b")
    done = m.run("unlock", prefix=(*STRACE, "-P", f"{m.loop}p5", "-einject=read:error=EIO:when=5"))
    assert done.returncode == 0 and "sector that cannot be read" in (m.os / "obstacle").read_text()
    assert m.boot("1", "b") == "open" and m.decrypted() == m.plain


@pytest.mark.parametrize("call", ["wait4", "fsync"])
def test_a_conversion_goes_on_after_being_killed_at_each_step(kept, call):
    """Each boot gets one step further. With fsync, the steps are those of cryptsetup and sfdisk."""
    m = kept
    for step in range(1, 30):
        m.power_on("1", "b")
        m.run("unlock", prefix=(*STRACE, f"-etrace={call}", f"-einject={call}:signal=KILL:when={step}"))
        if (m.os / "volume").exists():
            break
    assert step > 4 and m.boot("1", "b") == "open", m.console
    assert m.decrypted() == m.plain


def test_only_an_installed_release_under_the_same_firmware_gets_the_key(m):
    assert m.boot("1.1", "a") == "locked" and "never installed here" in m.console
    assert m.boot("1", "b", firmware="another") == "locked" and "Secure Boot keys have changed" in m.console
    assert m.boot("1", "b", firmware="off") == "locked" and "Secure Boot is off" in m.console
    m.power_on("1", "b")
    m.tpm.measure(12, b"init=/bin/sh")
    assert "has added a command line" in m.run("unlock").stdout
    # The TPM decides, whatever the disk says of the key.
    header, sealed_for = m.header(), m.tpm.pcr(11).hex()
    m.power_on("1.1", "a")
    m.header(header.replace(sealed_for.encode(), m.tpm.pcr(11).hex().encode()))
    assert "not in the state that the key is bound to" in m.run("unlock").stdout


def test_an_emptied_generation_is_reported_with_what_to_write(m):
    m.update("keep")
    record = m.top / "lib/stead-update/generation"
    record.write_text("")
    assert "write this release's generation, 1, into it" in m.run("keep").stdout
    record.write_text("1\n")
    m.update("keep")


def test_a_higher_generation_ends_the_lower_ones_even_with_their_header(m):
    assert "at least --generation 1" in m.run("install", m.release("0")).stdout
    m.update("install", m.release("1.1"))
    assert m.boot("1.1", "a") == "open"
    m.update("keep")
    assert (m.boot("1", "b"), m.boot("1.1", "a")) == ("open", "open")
    m.tpm.measure(11, b"a phase of the running system")
    m.update("install", m.release("2"))
    old = m.header()
    assert m.boot("1.1", "b") == "open" and "measured another release" in m.run("keep").stdout
    assert (m.boot("1", "b"), m.boot("1.1", "a"), m.boot("2", "b")) == ("locked", "open", "open")
    m.update("keep")
    assert "The other slot has none" in m.update("status") and "--generation 2" in m.run("install", m.release("1.1")).stdout
    assert (m.boot("2", "b"), m.boot("1.1", "a")) == ("open", "locked")
    m.header(old)
    assert m.boot("1.1", "a") == "locked" and "counter has revoked" in m.console
    m.tpm.tool("nvundefine", "0x0164736b")
    m.tpm.tool("nvdefine", "0x0164736b", "--size=8", "--attributes=0x02060016")
    m.tpm.tool("nvincrement", "0x0164736b")
    assert m.boot("1.1", "a") == "locked" and "counter has revoked" in m.console


def test_the_recovery_key_survives_a_missing_and_a_new_tpm(m):
    key, volume = m.key(), (m.os / "volume").read_text().strip()
    assert m.boot("1", "b", typed=key, tpm=False) == "open" and "no TPM" in m.update("status")
    m.tpm.clear()
    assert m.boot("1", "b") == "locked" and "another TPM" in m.console and "'stead trust recovery-key NAME'" in m.console
    assert m.boot("1", "b", typed=f"123\n{'0' * 32}\n {key.strip().upper().replace('-', ' ')}\r\n") == "open"
    assert "32 of the digits" in m.console and "reveals no file system" in m.console and key[:9] not in m.console.lower()
    m.update("keep")
    assert "Warning" not in m.update("status")
    assert m.boot("1", "b") == "open" and m.tpm.pcr(14).hex() == volume
    # Stored volumes and policies depend on this derivation.
    digest = HKDF(hashes.SHA256(), 32, b"stead-data", b"pcr").derive(bytes.fromhex(key.replace("-", "")))
    assert volume == hashlib.sha256(bytes(32) + digest).hexdigest()


def test_what_release_0_4_has_sealed_still_opens_and_can_be_updated(tmp_path, signer):
    """The sample has a software TPM, the recovery key, and of the partition the header, the sealed keys and the first block of data."""
    sample = tmp_path / "sample"
    sample.mkdir()
    tool("tar", "-xf", pathlib.Path(__file__).with_name("sealed-disk-v1.tar.xz"), "-C", sample)
    with armed_machine(tmp_path, signer, sample / "tpm") as m:
        m.header((sample / "data").read_bytes())
        assert m.boot("1", "b") == "open" and m.key() == (sample / "recovery-key").read_text(), m.console
        m.update("keep")
        m.update("install", m.release("1.1"))
        assert (m.boot("1.1", "a"), m.boot("1", "b"), m.boot("1.2", "a")) == ("open", "open", "locked")


def test_a_recovery_without_secure_boot_seals_nothing(m):
    assert m.boot("1", "b", typed=m.key(), firmware="off") == "open"
    assert m.run("keep").returncode == 1 and "cannot be sealed: Secure Boot is off" in m.update("status")
    assert m.boot("1", "b") == "open"


def test_a_plain_or_another_partition_is_refused(m):
    key, header = m.key(), m.header()
    m.header(m.plain[:MIB])
    assert m.boot("1", "b") == "locked" and "belongs to another data partition" in m.console
    m.header(header)
    m.tpm.clear()
    (m.top / "label").write_bytes(b"x" * 32)
    m.tpm.tool("nvdefine", "0x01766f6c", "--size=1", "--attributes=ownerread|ownerwrite", "--policy", m.top / "label")
    assert m.boot("1", "b", typed=key) == "locked" and "belongs to another data partition" in m.console


def test_a_damaged_header_and_a_lockout_do_not_stop_a_boot(m):
    m.header(bytes(15 * MIB + 4096))
    m.tpm.lock_out()
    assert m.boot("1", "b") == "open", m.console
    m.update("install", m.release("1.1"))
    m.power_on("1", "b")
    m.tpm.kill()
    assert "disable the failing TPM" in m.run("unlock").stdout
    m.tpm.start()


def request_change(m):
    """Returns the new key."""
    done = m.run("recovery-key", "--change", command="trust")
    assert done.returncode == 0, done.stdout
    return done.stdout.splitlines()[0] + "\n"


def cut_power_in_change(m, write, path):
    """Boots until the nth write to that file of /run/stead-os."""
    m.power_on("1", "b")
    device = f"{m.loop}p5" if path == "data" else f"/run/stead-os/{path}"
    done = m.run("unlock", prefix=(*STRACE_ALONE, "-P", device, "-etrace=write", f"-einject=write:signal=KILL:when={write}"))
    assert m.inside("dmsetup", "remove").returncode == 0
    return done.returncode != 0


def test_a_changed_key_opens_the_disk_and_the_old_one_does_not(m):
    old, volume, before = m.key(), (m.os / "volume").read_text(), (m.os / "data").read_bytes()
    m.update("install", m.release("1.1"))
    assert "an update is under way" in m.run("recovery-key", "--change", command="trust").stdout
    assert m.boot("1", "b") == "open"
    new = request_change(m)
    assert request_change(m) == new != old and m.key() == old and (m.top / "run/reboot-required").exists()
    m.update("keep")
    assert "The other slot has none" in m.update("status") and "old recovery key opens the disk until" in m.update("status")
    assert "has to reboot first" in m.run("install", m.release("1.1")).stdout
    requested = (m.os / "data").read_bytes()
    assert m.boot("1", "b") == "open" and m.key() == new and new[:9] not in m.console, m.console
    assert m.tpm.pcr(14).hex() + "\n" == (m.os / "volume").read_text() != volume and "Warning" not in m.update("status")
    after = (m.os / "data").read_bytes()
    assert m.decrypted() == m.plain and all(before[at:at + 16] != after[at:at + 16] for at in range(16 * MIB, len(after), 4096))
    assert m.boot("1", "b") == "open" and "changing" not in m.console
    assert m.boot("1", "b", typed=old, tpm=False) == "locked" and "reveals no file system" in m.console
    assert m.boot("1", "b", typed=new, tpm=False) == "open"
    # Whoever has the old key can edit an earlier copy of the disk, so that copy must not get the new key.
    m.header(requested)
    assert m.boot("1", "b", typed=new + old) == "locked" and "counter has revoked" in m.console
    assert m.console.count("belongs to another data partition") == 2 and (m.os / "data").read_bytes() == requested


def test_a_change_goes_on_after_a_power_cut_at_each_write(m):
    old, new = m.key(), request_change(m)
    assert cut_power_in_change(m, 1, "data") and cut_power_in_change(m, 2, "data") and cut_power_in_change(m, 1, "data-open")
    assert m.boot("1", "b", typed=old, tpm=False) == "locked" and "only the new key can finish it" in m.console
    # The record of the fourth chunk is torn, and then that chunk itself.
    assert cut_power_in_change(m, 4, "data")
    tool("dd", "if=/dev/urandom", f"of={m.os}/data", "bs=1M", "seek=3", "count=1", "conv=fsync")
    assert cut_power_in_change(m, 2, "data-open")
    tool("dd", "if=/dev/urandom", f"of={m.os}/data", "bs=1M", "seek=29", "count=1", "conv=fsync")
    # Each boot writes the marker first. Twelve more records follow, and then the last record, the header, two erasures and two seals.
    assert cut_power_in_change(m, 14, "data")
    for write in 3, 4, 5, 6, 2:
        assert cut_power_in_change(m, write, "data")
    assert m.boot("1", "b") == "open" and m.key() == new, m.console
    assert m.decrypted() == m.plain


def test_the_new_key_finishes_a_change_after_the_tpm_was_cleared(m):
    new = request_change(m)
    assert cut_power_in_change(m, 3, "data-open")
    m.tpm.clear()
    assert m.boot("1", "b", typed=new) == "open", m.console
    m.update("keep")
    assert m.boot("1", "b") == "open" and m.key() == new and m.decrypted() == m.plain


def test_a_stored_journal_is_finished(m):
    """The sample is step 2 for a volume of 12 MiB. Its chunk was chosen to encrypt to zeros, which keeps the file small."""
    def encrypted(key, start, end):
        aes = algorithms.AES(HKDF(hashes.SHA256(), 64, b"stead-data", b"aes-xts-plain64").derive(bytes.fromhex(key)))
        return b"".join(Cipher(aes, modes.XTS((at // 512).to_bytes(16, "little"))).encryptor().update(m.plain[at:at + 4096])
                        for at in range(start, end, 4096))

    old, new = "11" * 16, "22" * 16
    record = gzip.decompress(pathlib.Path(__file__).with_name("reencryption-journal-v1.gz").read_bytes())
    m.header(b"stead-reencryption-1\n".ljust(2 * MIB, b"\0") + record.ljust(14 * MIB, b"\0")
             + encrypted(new, 0, 4 * MIB) + bytes(4 * MIB) + encrypted(old, 8 * MIB, 12 * MIB))
    m.tpm.clear()
    assert m.boot("1", "b", typed=new + "\n") == "open", m.console
    volume = m.decrypted()
    assert volume[:4 * MIB] == m.plain[:4 * MIB] and volume[8 * MIB:12 * MIB] == m.plain[8 * MIB:12 * MIB]
    assert hashlib.sha256(volume[4 * MIB:8 * MIB]).hexdigest() == "1df9dcc1c3abbf03a48fc30d04d95dae8731ad3f6f98b0b4a42cd11f219e66e6"


def test_a_change_that_cannot_begin_leaves_the_old_key_and_says_so(m):
    old, new = m.key(), request_change(m)
    m.power_on("1", "b")
    assert m.run("unlock", prefix=(*STRACE, "-P", "/run/stead-os/data-open", "-einject=read:error=EIO:when=5")).returncode == 0
    m.update("keep")
    assert "the recovery key was not changed: the disk has a sector that cannot be read" in m.update("status") and m.key() == old
    assert m.boot("1", "b") == "open" and m.key() == old
    m.update("install", m.release("1.1"))
    assert m.boot("1.1", "a", typed=new + old, firmware="another") == "open" and "was abandoned" in m.console
    assert m.key() == old and m.decrypted() == m.plain


def test_a_damaged_request_asks_for_the_old_key(m):
    old = m.key()
    request_change(m)
    m.header(bytes(15 * MIB))
    assert m.boot("1", "b", typed=old) == "open" and "try the old key" in m.console
    m.update("keep")
    assert m.boot("1", "b") == "open" and m.key() == old


def test_a_change_that_was_begun_at_the_console_survives_a_power_cut(m):
    old, new = m.key(), request_change(m)
    assert m.boot("1", "b", typed=old, firmware="another") == "open"
    m.update("keep")
    assert m.boot("1", "b", typed=new) == "open", m.console
    assert m.boot("1", "b", typed=new, firmware="another") == "open" and "try a newer key" in m.console
    assert m.decrypted() == m.plain
