"""The encrypted data partition with real firmware and a real kernel. Each test goes on with the machine that the last one has left."""
import os
import time

import pytest

from harness.release_vm import Machine

MIB = 1 << 20
DATA = (1 + 2 * (256 + 512)) * MIB  # Where a new machine's data partition begins.
SIZE = "--size=1800M"
PROMPT = "Recovery key, or Enter"
OWN = "cat /etc/machine-id /etc/hostname; sha256sum /srv/orders"
VOLUME = "cat /run/stead-os/volume; tr A-F a-f </sys/class/tpm/tpm0/pcr-sha256/14"


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("encryption"), {}, {"1": ["--encrypt"], "2": ["--encrypt", "--generation=2"]})
    machine.vms("up", str(os.getpid()))
    try:
        yield machine
    finally:
        machine.vms("down")


def disk(m, offset, size_or_bytes):
    with open(m.dir / "vm" / m.name / "disk.img", "r+b") as file:
        return (os.pread if isinstance(size_or_bytes, int) else os.pwrite)(file.fileno(), size_or_bytes, offset)


def wait_for_generation(m, number):
    m.sh(f"until grep -qsx {number} /var/lib/stead-update/generation; do sleep 1; done")


def test_a_plain_machine_is_converted_through_a_power_cut(m):
    m.release("plain")
    m.vms("disk", "m", "10.0.0.1", "plain", SIZE)
    m.vms("boot", "m")
    m.sh("head -c 60M <(yes secret order) >/srv/orders")
    m.own = m.sh(OWN)
    m.install("1")
    m.reboot()
    m.sh("until [ -e /run/reboot-required ]; do sleep 1; done")
    m.reboot(until="encrypting the data partition")
    middle = disk(m, DATA + 50 * MIB, 4096)
    while disk(m, DATA + 50 * MIB, 4096) == middle:
        assert "panic" not in m.console()
        time.sleep(0.01)
    m.vms("poweroff", "m")
    assert b"secret order" in disk(m, DATA, 300 * MIB)
    m.vms("boot", "m")
    assert m.sh(OWN) == m.own and m.sh("udevadm trigger --settle -s block; systemctl --failed --no-legend; findmnt -no SOURCE /var") == \
        "/dev/mapper/stead-data"
    assert b"secret order" not in disk(m, DATA - 16 * MIB, 300 * MIB)


def test_a_new_tpm_needs_the_recovery_key_once(m):
    m.key, volume = m.sh("cat /run/stead-os/recovery-key"), m.sh(VOLUME)
    assert len(set(volume.split())) == 1
    m.vms("poweroff", "m")
    m.vms("new-tpm", "m")
    m.start(until=PROMPT)
    m.vms("type", "m", "0" * 32)
    m.wait_for_console("damaged\r\n" + PROMPT)
    m.vms("type", "m", m.key)
    m.vms("wait", "m")
    m.sh("while [ -e /run/stead-os/recovered ]; do sleep 1; done")
    assert (m.sh(OWN), m.sh(VOLUME)) == (m.own, volume) and m.key not in m.console()


def change_key_through_a_power_cut(m):
    """Afterwards cryptsetup takes only the new key, and the initrd has measured another volume."""
    own, old, volume = m.sh(OWN), m.sh("cat /run/stead-os/recovery-key"), m.sh(VOLUME)
    m.key = m.sh("sync; stead trust recovery-key --change 2>/dev/null")
    m.reboot(until="MiB have the new key")
    m.vms("poweroff", m.name)
    assert b"stead-reencryption" in (disk(m, DATA, 18), disk(m, DATA - 16 * MIB, 18))
    m.vms("boot", m.name)
    assert (m.sh(OWN), m.sh("stead trust recovery-key")) == (own, m.key) and m.key != old
    assert len(set(m.sh(VOLUME).split()) - set(volume.split())) == 1
    m.sh(f"! echo {old} | cryptsetup open --test-passphrase /run/stead-os/data")
    m.sh(f"echo {m.key} | cryptsetup open --test-passphrase /run/stead-os/data; cat /dev/mapper/stead-data >/dev/null")


def test_the_recovery_key_is_changed_through_a_power_cut(m):
    change_key_through_a_power_cut(m)


def test_an_ended_release_gets_no_data_even_with_the_recovery_key(m):
    m.install("2")
    old_header = disk(m, DATA - 16 * MIB, 16 * MIB)
    m.reboot()
    wait_for_generation(m, 2)
    assert m.state() == ("2", "a", "idle") and m.sh(OWN) == m.own
    m.vms("poweroff", "m")
    disk(m, DATA - 16 * MIB, old_header)
    for offset, image in (MIB, "boot.img"), (257 * MIB, "root.img"):
        disk(m, offset, (m.dir / "www/1" / image).read_bytes())
    m.start(until=PROMPT)
    assert "counter has revoked" in m.console()
    m.vms("type", "m", m.key)
    m.wait_for_console("this release was ended")
    m.vms("poweroff", "m")


def test_with_integrity_a_changed_block_cannot_be_read(m):
    m.name = "n"
    m.release("1")
    m.vms("disk", "n", "10.0.0.2", "1", SIZE, "--integrity")
    # The first boot starts over after a power cut.
    m.start(until="making the encrypted data partition")
    while disk(m, DATA, 4) != b"LUKS":
        assert "panic" not in m.console()
        time.sleep(0.1)
    m.vms("poweroff", "n")
    m.vms("boot", "n")
    assert m.sh("hostname; head -c 4M /run/stead-os/root-b | tr -d '\\0' | wc -c") == "n\n0"
    m.sh("head -c 60M <(yes secret order) >/srv/orders")
    change_key_through_a_power_cut(m)
    assert m.sh("""modprobe loop; cp /run/stead-os/data /tmp/copy; cryptsetup open /tmp/copy copy </run/stead-os/recovery-key
                   blkid -p -o value -s LABEL /dev/mapper/copy""") == "stead-data"
    m.reboot()
    assert "with integrity protection" in m.sh("stead update status")
    last = "tail -c 8M /dev/mapper/stead-data"
    assert m.sh(f"{last} | wc -c") == str(8 * MIB)
    disk(m, 1795 * MIB, b"changed")
    assert "Input/output error" in m.sh(f"blockdev --flushbufs /dev/mapper/stead-data; ! {last} 2>&1 >/dev/null")
