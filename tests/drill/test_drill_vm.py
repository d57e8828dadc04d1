"""The faults delay and clock, which need a kernel of their own. The guest boots the host's /usr, read-only, and has no network."""
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.drill import experiment, fault, shell, step
from harness.ring import needs, program
from harness.vm import GUEST_TIMEOUT_S, kernel, why_no_vms
from harness.wait import until

pytestmark = [needs("stead-drill"), pytest.mark.vm, pytest.mark.slow]
MODULES = """virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci fuse virtiofs veth sch_prio sch_netem
    libcrc32c nfnetlink nf_tables""".split()
FILES = {
    "init": """#!/busybox sh
        for module in /modules/*; do /busybox insmod $module; done
        /busybox mkdir /usr /proc /sys /run /tmp /var /var/cache
        /busybox mount -t virtiofs -o ro usr /usr
        /busybox ln -s usr/bin usr/sbin usr/lib usr/lib64 /
        SYSTEMD_UNIT_PATH=/units:/run/systemd/system SYSTEMD_GENERATOR_PATH=/none exec /lib/systemd/systemd --unit=test.service""",
    "etc/passwd": "root:x:0:0::/work:/bin/sh",
    "etc/machine-id": "1" * 32,
    "units/sysinit.target": "[Unit]",
    "units/chrony.service": "[Service]\nExecStart=sleep infinity",
    "units/test.service": "[Unit]\nWants=chrony.service\nAfter=chrony.service\n[Service]\nExecStart=sh /work/test\nStandardOutput=tty",
    "work/ssh": '#!/bin/sh\nfor last; do :; done; SSH_CONNECTION="10.9.0.9 1 10.9.0.1 22" exec sh -c "$last"',
    # The hardware clock is the witness, and also what a reboot would start from.
    "work/clock": "#!/bin/sh\nread up _ </proc/uptime; read rtc </sys/class/rtc/rtc0/since_epoch\n"
                  "echo $(($(sed -n 's/^btime //p' /proc/stat) + ${up%.*} - rtc)) $(systemctl is-active chrony)",
    "work/test": """cd /work; export PATH=/work:$PATH HOME=/work
        ip netns add peer; ip link add one up type veth peer name two netns peer
        printf 'address add %s dev one\\n' 10.9.0.1/24 'fd09::1/64 nodad' | ip -batch -
        printf 'link set two up\\naddress add %s dev two\\n' 10.9.0.2/24 10.9.0.3/24 'fd09::2/64 nodad' | ip -n peer -batch -
        for name in delay clock killed after; do stead-drill run $name.json; printf 'journal %s ' $name; paste -s journal.json; done >/dev/ttyS1
        echo o >/proc/sysrq-trigger""",
}


def look(script):
    return shell("look", script, "probe")


def ping(address):
    return look(f"/busybox ping -c 3 -i 0.2 {address} | sed -nE 's/.*max = ([0-9]+).*/\\1/p'")


def on_guest(kind, duration=600, **settings):
    return fault(kind, duration, machine="ssh://guest", **settings)


METHODS = {
    "delay": [on_guest("delay", delay="400ms", peers="10.9.0.2, fd09::2"), ping("10.9.0.2"), ping("fd09::2"), ping("10.9.0.3"), step("undo"),
              ping("10.9.0.2"), look("nft list tables; tc qdisc show dev one"),
              on_guest("delay", delay="1ms"), look("tc qdisc replace dev one root handle 5: pfifo"), step("undo"), look("tc qdisc show dev one")],
    "clock": [on_guest("clock", offset="1h"), look("clock"), look("stead-drill status"), step("undo"), look("clock"),
              on_guest("clock", offset=-60), look("date -s '60 seconds' >&2"), step("undo"), look("clock")],
    "killed": [on_guest("clock", 30, offset="-30m"), look("clock"), shell("die", "kill -9 $PPID")],
    "after": [look("while [ -L /run/stead-drill-clock ]; do sleep 1; done; clock")],
}


def write_initramfs(directory):
    root, image = directory / "root", pathlib.Path(kernel())
    experiments = {f"work/{name}.json": json.dumps(experiment(*method, machines="ssh://guest")) for name, method in METHODS.items()}
    for name, text in (FILES | experiments).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text + "\n")
        (root / name).chmod(0o755 if text.startswith("#!") else 0o644)
    (root / "modules").mkdir()
    for number, name in enumerate(MODULES):
        for path in image.parents[1].glob(f"**/{image.name.removeprefix('vmlinuz-')}/**/{name}.ko*"):
            shutil.copy(path, root / f"modules/{number:02}{path.name}")
    shutil.copy(shutil.which("busybox"), root)
    for name in "stead-drill", "stead-runner":
        shutil.copy(program(name), root / "work")
    subprocess.run("find . | busybox cpio -o -H newc >../initramfs", shell=True, cwd=root, check=True)


@pytest.fixture(scope="module")
def journals(tmp_path_factory):
    if why := why_no_vms() or not all(map(shutil.which, ("nft", "busybox", "/lib/systemd/systemd"))) and "needs nftables, busybox and systemd":
        pytest.skip(why)
    directory = tmp_path_factory.mktemp("vm")
    write_initramfs(directory)
    server = "/usr/libexec/virtiofsd --shared-dir=/usr --cache=always"
    if not os.path.exists(server.split()[0]):
        server = "/usr/lib/qemu/virtiofsd -o source=/usr,cache=always"
    with subprocess.Popen(["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
                           f"mount -t tmpfs none /run; mount --bind -o ro /usr /usr; {server} --socket-path=socket"], cwd=directory) as files:
        try:
            until((directory / "socket").exists)
            # With random addresses, QEMU would translate each program anew whenever it starts.
            subprocess.run([*"""qemu-system-x86_64 -accel tcg -m 512 -nodefaults -display none -no-reboot -serial stdio -serial file:journals
                -object memory-backend-memfd,id=memory,size=512M,share=on -numa node,memdev=memory -chardev socket,id=usr,path=socket
                -device vhost-user-fs-pci,chardev=usr,tag=usr -initrd initramfs""".split(),
                            "-kernel", kernel(), "-append", "console=ttyS0 quiet panic=-1 mitigations=off norandmaps"],
                           cwd=directory, stdin=subprocess.DEVNULL, timeout=2 * GUEST_TIMEOUT_S, check=True)
        finally:
            files.kill()
    return {name: json.loads(text) for name, text in re.findall(r"^journal (\w+) (.*)", (directory / "journals").read_text(), re.M)}


def seen(journal):
    return [run["output"]["stdout"].strip() for run in journal["run"] if run["activity"]["name"] == "look"]


def observed(journal):
    return [entry["before_undo"]["seen"] for entry in journal["stead"]["faults"] if entry["state"] == "undone"]


def test_only_the_selected_packets_are_delayed_and_only_our_qdisc_is_deleted(journals):
    *times_ms, restored, _, foreign = seen(journals["delay"])
    assert [int(ms) // 400 for ms in times_ms] == [1, 1, 0, 0]
    assert restored.startswith("qdisc noqueue 0:") and foreign.startswith("qdisc pfifo 5:")
    assert observed(journals["delay"]) == ["packets delayed: 6", "its qdisc on one is gone"]


def test_the_clock_is_off_until_its_undo_or_its_deadline(journals):
    ahead, status, undone, _, corrected = seen(journals["clock"])
    clocks = map(str.split, [ahead, undone, corrected, *seen(journals["killed"]), *seen(journals["after"])])
    assert [(round(int(offset) / 60), daemon) for offset, daemon in clocks] == [(60, "inactive"), (0, "active"), (0, "active"), (-30, "inactive"), (0, "active")]
    assert re.search(r"is undone in ([5-9]|10)m", status)
    assert ["instead of" in text for text in observed(journals["clock"])] == [False, True]
