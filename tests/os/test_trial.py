"""Trials on a virtual machine with real firmware. Each test begins with the release 1 in slot a, and all but the last end so."""
import hashlib
import json
import os
import time

import pytest

from harness.release_vm import WAIT_S, WEB, Machine

HEALTH_CHECK = """[Unit]
Before=boot-complete.target
[Service]
Type=oneshot
ExecStart=/usr/bin/test ! -e /root/sick
"""
# The files by which the releases differ; a text that begins with an arrow is a link.
TREES = {
    "1": {},
    "2": {"etc/motd": "two\n", "usr/lib/sysusers.d/new.conf": "u uuidd -\n", "usr/lib/systemd/system/health.service": HEALTH_CHECK,
          "usr/lib/systemd/system/boot-complete.target.requires/health.service": "->../health.service", "var/lib/new/": ""},
    "hangs": {"usr/sbin/init": "#!/bin/sh\necho init hangs\nexec sleep infinity\n"},
}


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("trial"), TREES)
    machine.vms("up", str(os.getpid()))
    try:
        machine.release("1")
        machine.vms("boot", "m", "10.0.0.1", "1")
        yield machine
    finally:
        machine.vms("down")


def assert_measured(m, name):
    release = json.loads((m.dir / "www" / name / "release.json").read_text())
    pcr = bytes(32)
    for event in release["events"]:
        pcr = hashlib.sha256(pcr + bytes.fromhex(event["sha256"])).digest()
    assert m.sh("cat /sys/class/tpm/tpm0/pcr-sha256/11").lower() == pcr.hex()
    assert release["image_sha256"] in m.sh("od -An -v -tx1 /sys/kernel/security/tpm0/binary_bios_measurements | tr -d ' \\n'")


def test_the_first_boot_is_verified_and_measured_as_release_json_says(m):
    assert m.state() == ("1", "a", "idle")
    log = m.sh("dmesg")
    assert "Secure boot enabled" in log and "Initramfs unpacking failed" not in log
    assert m.sh("systemctl --failed --no-legend") == ""
    assert_measured(m, "1")


def test_a_kernel_that_the_firmware_refuses(m):
    pcrs = "cat /sys/class/tpm/tpm0/pcr-sha256/{0,2,4,7}"
    before = m.sh(pcrs).split()
    m.install("2")
    m.sh("printf changed | dd of=/run/stead-os/boot-b bs=1 seek=10M conv=fsync")
    m.reboot()
    assert "Access Denied" in m.console() and "slot b" not in m.console()
    assert m.state() == ("1", "a", "failed")
    # The firmware measures the attempt too, so attestation fails until the next boot.
    assert [new == old for new, old in zip(m.sh(pcrs).split(), before)] == [True, True, False, True]


def test_a_damaged_root(m):
    m.install("2")
    m.sh("printf changed | dd of=/run/stead-os/root-b bs=1 seek=2000 conv=fsync")
    m.reboot()
    assert "slot b" in m.console() and "is corrupted" in m.console()
    assert m.state() == ("1", "a", "failed")


def test_an_init_that_hangs(m):
    m.install("hangs")
    # The guard would otherwise wait five minutes longer than the trial.
    m.sh("systemctl stop stead-update; grep '^b ' /var/lib/stead-update/trial; echo b 15 >/var/lib/stead-update/trial")
    m.reboot()
    assert "init hangs" in m.console() and "the trial was not kept within 15 s" in m.console()
    assert m.state() == ("1", "a", "failed")


def test_an_unhealthy_trial(m):
    m.sh("touch /root/sick")
    m.install("2", "--trial-time 40s")
    m.reboot(until="slot a")
    m.vms("wait", "m")
    assert "slot b" in m.console() and "was not kept" not in m.console()
    assert m.state() == ("1", "a", "failed")
    assert "boot-complete.target" in m.sh("stead update status; rm /root/sick")


def test_a_power_cut_during_the_write(m):
    # The rest of root.img never comes, so the write has begun and cannot end. The slot has another release, or nothing would be fetched.
    m.release("hangs")
    slow = m.dir / "www/cgi-bin/hangs"
    slow.parent.mkdir()
    slow.write_text(f"""#!/bin/sh
        printf 'Content-Type: application/octet-stream\\r\\n\\r\\n'
        [ $PATH_INFO = /root.img ] || exec cat {m.dir}/www/hangs$PATH_INFO
        head -c 40M {m.dir}/www/hangs/root.img; touch {m.dir}/begun; exec sleep infinity""")
    slow.chmod(0o755)
    m.sh(f"stead update install {WEB}/cgi-bin/hangs &>/root/install.log </dev/null &")
    deadline = time.monotonic() + WAIT_S
    while not (m.dir / "begun").exists():
        assert time.monotonic() < deadline, m.sh("cat /root/install.log")
        time.sleep(0.5)
    m.vms("poweroff", "m")
    m.vms("boot", "m")
    assert m.sh("stead update status") == "This machine runs the release '1' from slot a. The other slot has none."


def test_a_power_cut_during_the_trial(m):
    m.install("2")
    m.reboot(until="stead-data: ")
    m.vms("poweroff", "m")
    assert "slot b" in m.console()
    m.vms("boot", "m")
    assert m.state() == ("1", "a", "failed")


def test_a_healthy_trial_is_kept_with_the_machines_files_and_boots_with_a_full_disk(m):
    own = "cat /etc/machine-id /etc/hostname; id -u alice; stat -c %U /srv/orders"
    m.sh("useradd alice; install -o stead-etcd /dev/null /srv/orders")
    before = m.sh(own)
    m.install("2")
    m.reboot()
    m.sh("while [ -e /var/lib/stead-update/trial ]; do sleep 2; done")
    assert m.state() == ("2", "b", "idle")
    assert m.sh(own) == before
    assert m.sh("cat /etc/motd; id -u uuidd; stat -c %F /var/lib/new") == "two\n440\ndirectory"
    assert_measured(m, "2")
    m.sh("""for size in 256M 16M 1M 64K 4K; do while fallocate -l $size /var/full$((n += 1)); do :; done; done; sync
            [ $(stat -f -c %a /var) = 0 ] && ! head -c 1M /dev/zero >/var/more""")
    m.reboot()
    assert m.state() == ("2", "b", "idle")
    assert m.sh(own) == before
