"""The faults delay and clock, which need a kernel of their own. The guest boots the host's /usr, read-only. Its network has no way out,
and no NTP server that could hide a wrong undo. The controller runs on the host, without the right to set the clock."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import pytest

from harness.drill import Drill, experiment, fault, shell, step
from harness.ports import free_port
from harness.ring import needs, program
from harness.vm import GUEST_TIMEOUT_S, kernel, why_no_vms
from harness.wait import until

pytestmark = [needs("stead-drill"), pytest.mark.vm, pytest.mark.slow]
TIMESYNCD = "/lib/systemd/systemd-timesyncd"
needs_timesyncd = pytest.mark.skipif(not os.path.exists(TIMESYNCD), reason="systemd-timesyncd is not installed")
MODULES = """virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci fuse virtiofs veth sch_prio sch_netem
    libcrc32c nfnetlink nf_tables failover net_failover virtio_net virtio_blk""".split()
EARLY = "[Unit]\nDefaultDependencies=no\nBefore=sysinit.target shutdown.target\nConflicts=shutdown.target\n[Service]\n"
FILES = {
    "init": """#!/busybox sh
        for module in /modules/*; do /busybox insmod $module; done
        /busybox mkdir -p /usr /proc /sys /run /tmp /var/cache /var/lib
        /busybox mount -t virtiofs -o ro usr /usr
        /busybox mount -t devtmpfs none /dev
        /busybox mount -t ext4 /dev/vda /var/lib
        /busybox mkdir -p /var/lib/systemd/timesync
        /busybox chown 9:9 /var/lib/systemd/timesync
        /busybox ln -s usr/bin usr/sbin usr/lib usr/lib64 /
        /busybox ifconfig eth0 10.0.2.15 netmask 255.255.255.0
        SYSTEMD_UNIT_PATH=/units:/run/systemd/system:/run/systemd/transient SYSTEMD_GENERATOR_PATH=/none \\
            exec /lib/systemd/systemd --unit=login.service""",
    "etc/passwd": "root:x:0:0::/work:/bin/sh\nsystemd-timesync:x:9:9::/:/bin/false",
    "etc/machine-id": "1" * 32,
    "etc/systemd/timesyncd.conf": "[Time]\nNTP=127.0.0.1\nFallbackNTP=\nSaveIntervalSec=1",
    "units/sysinit.target": "[Unit]\nDefaultDependencies=no\nBefore=shutdown.target\nConflicts=shutdown.target",
    "units/shutdown.target": "[Unit]\nDefaultDependencies=no",
    "units/reboot.service": "[Unit]\nDefaultDependencies=no\nRequires=shutdown.target\nAfter=shutdown.target\n[Service]\nExecStart=/busybox reboot -f",
    "units/systemd-timesyncd.service": f"{EARLY}Type=notify\nExecStart={TIMESYNCD}",
    "units/save-clock.service": f"{EARLY}RemainAfterExit=yes\nExecStop=/busybox hwclock -uw",
    "units/login.service": "[Unit]\nWants=systemd-timesyncd.service save-clock.service\n[Service]\nStandardOutput=tty\n"
                           "ExecStartPost=echo booted\nExecStart=/busybox nc -ll -p 22 -e /work/login",
    "work/login": '#!/bin/sh\ncd /work; read -r line; HOME=/work PATH=/work:$PATH exec ssh "$(echo $line | base64 -d)" 2>/dev/console',
    "work/ssh": '#!/bin/sh\nfor last; do :; done; SSH_CONNECTION="10.0.2.2 1 10.0.2.15 22" exec sh -c "$last"',
    "work/self.json": json.dumps(experiment(fault("clock", machine="ssh://self", offset=60), machines="ssh://self")),
}
SSH = f"""#!{sys.executable} -S
import base64, os, select, socket, sys
guest = socket.create_connection(("127.0.0.1", int(os.environ["GUEST_PORT"])))
guest.sendall(base64.b64encode(sys.argv[-1].encode()) + b"\\n")
sources = [guest, 0]
while True:
    if guest in select.select(sources, [], [])[0]:
        os.write(1, guest.recv(4096) or sys.exit())
    elif data := os.read(0, 65536):
        guest.sendall(data)
    else:
        guest.shutdown(socket.SHUT_WR)
        sources.pop()
"""


def look(script):
    return step("process", "look", path="ssh", arguments=[script]) | {"type": "probe"}


def ping(address):
    return look(f"/busybox ping -c 3 -i 0.2 {address} | sed -nE 's/.*max = ([0-9]+).*/\\1/p'")


def on_guest(kind, duration=600, **settings):
    return fault(kind, duration, machine="ssh://guest", **settings)


def write_initramfs(directory):
    root, image = directory / "root", pathlib.Path(kernel())
    for name, text in FILES.items():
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
def guest(tmp_path_factory):
    if why := why_no_vms() or not all(map(shutil.which, ("nft", "busybox", "/lib/systemd/systemd"))) and "needs nftables, busybox and systemd":
        pytest.skip(why)
    directory = tmp_path_factory.mktemp("vm")
    write_initramfs(directory)
    subprocess.run(["mkfs.ext4", "-q", directory / "disk", "8M"], check=True)
    port = free_port()
    drill = Drill(directory, "setpriv", "--bounding-set=-sys_time", "--inh-caps=-sys_time", program("stead-drill"))
    drill.env |= {"PATH": f"{directory}:{drill.env['PATH']}", "GUEST_PORT": str(port)}
    (directory / drill.write(SSH, "ssh")).chmod(0o755)
    server = "/usr/libexec/virtiofsd --shared-dir=/usr --cache=always"
    if not os.path.exists(server.split()[0]):
        server = "/usr/lib/qemu/virtiofsd -o source=/usr,cache=always"
    with subprocess.Popen(["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
                           f"mount -t tmpfs none /run; mount --bind -o ro /usr /usr; {server} --socket-path=socket"], cwd=directory) as files:
        try:
            until((directory / "socket").exists)
            # With random addresses, QEMU would translate each program anew whenever it starts.
            with subprocess.Popen([*f"""qemu-system-x86_64 -accel tcg -m 512 -nodefaults -display none -serial file:console
                -object memory-backend-memfd,id=memory,size=512M,share=on -numa node,memdev=memory -chardev socket,id=usr,path=socket
                -nic user,model=virtio-net-pci,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:{port}-:22 -drive file=disk,format=raw,if=virtio
                -device vhost-user-fs-pci,chardev=usr,tag=usr -initrd initramfs""".split(),
                                   "-kernel", kernel(), "-append", "console=ttyS0 quiet mitigations=off norandmaps"], cwd=directory) as qemu:
                try:
                    until(lambda: drill.has("console") and "booted" in drill.read("console"), GUEST_TIMEOUT_S)
                    yield drill
                finally:
                    qemu.kill()
        finally:
            files.kill()


def ask(guest, script):
    return subprocess.check_output([guest.dir / "ssh", script], env=guest.env, stdin=subprocess.DEVNULL, text=True, timeout=GUEST_TIMEOUT_S)


def play(guest, *method, status=0):
    """Returns what each look has printed."""
    with guest.started(experiment(*method, machines="ssh://guest"), "--recovery-timeout=1") as process:
        assert process.wait(GUEST_TIMEOUT_S) == status, guest.read("log")
    return [run["output"]["stdout"].strip() for run in guest.journal["run"] if run["activity"]["name"] == "look"]


def observed(guest):
    return [entry["before_undo"]["seen"] for entry in guest.journal["stead"]["faults"] if entry["state"] == "undone"]


def clock(guest):
    """Returns the offset in minutes, and the state of the daemon."""
    daemon, now = ask(guest, "systemctl is-active systemd-timesyncd; date +%s").split()
    return round((int(now) - time.time()) / 60), daemon


def reboot(command):
    return shell("reboot", f"""n=$(grep -c booted console); ssh '{command}' >/dev/null 2>&1 &
        while [ $(grep -c booted console) = $n ]; do sleep 0.2; done; kill $! || true""")


def test_only_the_selected_packets_are_delayed_and_only_our_qdisc_is_deleted(guest):
    ask(guest, """ip netns add peer; ip link add one up type veth peer name two netns peer
        printf 'address add %s dev one\\n' 10.9.0.1/24 'fd09::1/64 nodad' | ip -batch -
        printf 'link set two up\\naddress add %s dev two\\n' 10.9.0.2/24 10.9.0.3/24 'fd09::2/64 nodad' | ip -n peer -batch -""")
    *times_ms, restored, longest, foreign = play(
        guest, on_guest("delay", delay="400ms", peers="10.9.0.2, fd09::2"), ping("10.9.0.2"), ping("fd09::2"), ping("10.9.0.3"), step("undo"),
        ping("10.9.0.2"), look("nft list tables; tc qdisc show dev one"),
        on_guest("delay", delay="10s"), look("tc qdisc; tc qdisc replace dev one root handle 5: pfifo"), step("undo"), look("tc qdisc"), status=1)
    assert [int(ms) // 400 for ms in times_ms] == [1, 1, 0, 0] and longest.count("delay 10s") == 2
    assert restored.startswith("qdisc noqueue 0:") and "qdisc pfifo 5: dev one" in foreign and "qdisc fq_codel 0: dev eth0" in foreign
    assert observed(guest) == ["packets delayed: 6", "its qdisc on one is gone"]


def test_the_controller_is_recognized_behind_ssh(guest):
    assert "its clock is the controller's" in ask(guest, "stead-drill run self.json 2>&1")


@needs_timesyncd
def test_the_clock_is_set_back_even_if_the_daemon_has_saved_it_but_not_if_it_was_corrected(guest):
    status, *_ = play(guest, on_guest("clock", offset="1h"), look("stead-drill status"),
                      look("systemctl start systemd-timesyncd; until find /var/lib/systemd/timesync/clock -mmin -1 | grep .; do sleep 1; done"),
                      look("systemctl stop systemd-timesyncd"), step("undo"),
                      on_guest("clock", offset=-60, may_end=True), look("date -s '60 seconds'"))
    assert clock(guest) == (0, "active") and re.search(r"is undone in ([5-9]|10)m", status)
    assert ["instead of" in text for text in observed(guest)] == [False, True]


@needs_timesyncd
def test_the_clock_is_off_until_its_deadline(guest):
    play(guest, on_guest("clock", 30, offset="-30m"), shell("die", "kill -9 $PPID"), status=-9)
    assert clock(guest) == (-30, "inactive")
    ask(guest, "while systemctl list-units --all | grep -q stead-deferred; do sleep 2; done")
    assert clock(guest) == (0, "active")


@needs_timesyncd
def test_a_shutdown_does_not_save_the_wrong_time(guest):
    play(guest, on_guest("clock", offset="1h", may_end=True), reboot("systemctl start --job-mode=replace-irreversibly reboot.service"))
    assert clock(guest) == (0, "active")


@needs_timesyncd
def test_a_wrong_time_that_outlasts_a_crash_is_not_called_undone(guest):
    play(guest, on_guest("clock", offset="1h", may_end=True), reboot("/busybox hwclock -uw; /busybox reboot -f"), status=4)
    assert clock(guest) == (60, "active") and "still off by +3" in guest.read("log") and "keeps trying" not in guest.read("log")
    ask(guest, "date -s '1 hour ago'")
