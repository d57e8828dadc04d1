"""A throw-away machine with a kernel of its own: an emulated guest boots a copy of the machine's files, and takes over its address.
QEMU runs within the machine, so it reaches only that network and ends with it."""
import pathlib
import shlex
import shutil
import subprocess
from typing import Any

from harness.machines import Machine
from harness.vm import kernel

INIT = """#!/busybox sh
set -e
/busybox modprobe -a virtio_pci virtio_blk virtio_net virtiofs
/busybox mount -t devtmpfs none /dev
/busybox mount -t ext4 /dev/vda /root
/busybox mount -t virtiofs -o ro usr /root/usr
/busybox ifconfig eth0 {} netmask 255.255.255.0 up
/busybox route add default gw 10.0.0.254
exec /busybox switch_root /root /usr/lib/systemd/systemd --unit=multi-user.target
"""
START = r"""
cd /srv
version=$(ls modules)
mkdir -p /lib/modules initrd/{dev,root}
cp -R modules/$version /lib/modules/
busybox depmod $version
ln -sf /bin/busybox /sbin/modprobe
find /lib/modules/$version -type f -regex '.*/\(virtio\|fuse\|failover\|net_failover\|modules\)[^/]*' | xargs cp --parents -t initrd
install init /bin/busybox initrd/
(cd initrd; find . | busybox cpio -o -H newc) >initrd.cpio
ip address flush eth0
ip link add switch up type bridge
ip tuntap add tap mode tap
for link in eth0 tap; do ip link set $link up master switch; done
PATH+=:/usr/libexec:/usr/lib/qemu
systemd-run -p LimitNOFILE=16384 virtiofsd --socket-path=/srv/usr.sock --rlimit-nofile=0 -o source=/usr,cache=always,sandbox=chroot
"""
# With norandmaps, QEMU translates a library only once for each program.
QEMU = """
systemd-run --unit=qemu --working-directory=/srv qemu-system-x86_64 -nodefaults -display none -no-reboot -serial file:console \
    -machine q35,sata=off,memory-backend=m -object memory-backend-memfd,id=m,size=2G,share=on -m 2G -accel tcg -cpu qemu64,+rdrand,-svm \
    -kernel vmlinuz -initrd initrd.cpio -drive if=virtio,format=raw,cache=unsafe,file=disk \
    -append 'console=ttyS0 quiet panic=-1 norandmaps mitigations=off cryptomgr.notests init_on_alloc=0 audit=0 no_timer_check tsc=reliable {}' \
    -chardev socket,id=usr,path=usr.sock -device vhost-user-fs-pci,chardev=usr,tag=usr \
    -netdev tap,id=net,ifname=tap,script=no,downscript=no -device virtio-net-pci,netdev=net,mac=52:54:00:00:00:{:02x},romfile=
"""
# The kernel is told that its processor has 8 GHz, which is two to four times the truth. Its clock runs slower by that factor.
SLOW_CLOCK = "tsc_early_khz=8000000"


class Guest(Machine):
    """Its commands go through ssh from a neighbour."""

    def __init__(self, machine: Machine, neighbour: Machine) -> None:
        super().__init__(machine.dir, machine.name, machine.address)
        self.neighbour = neighbour

    def run(self, *words: object, **kw: Any) -> Any:
        return self.neighbour.run("ssh", self.address, shlex.join(map(str, words)), **kw)


def boot_as_guest(machine: Machine, neighbour: Machine, slow_clock: bool = False) -> Guest:
    """A fleet's server needs the slow clock. One `stead status` takes up to nine seconds of its emulated processor, which is more than
    the probes may take. All machines of its fleet then need that clock."""
    image, srv, disk = pathlib.Path(kernel()), machine.root / "srv", machine.root.with_name("disk")
    version = image.name.removeprefix("vmlinuz-")
    modules = next(path for lib in ("lib", "usr/lib") if (path := image.parents[1] / lib / "modules" / version).exists())
    for each in machine, neighbour:
        each.start_sshd()
    machine.sh("rm -f /usr/lib/systemd/{system-generators/*,system/*.wants/*udev*}")  # They would only make the guest slower.
    subprocess.run(["mke2fs", "-qt", "ext4", "-E", "nodiscard", "-d", machine.root, disk, "4G"], check=True)
    disk.rename(srv / "disk")
    shutil.copy(image, srv / "vmlinuz")
    shutil.copytree(modules, srv / "modules" / version, symlinks=True)
    (srv / "init").write_text(INIT.format(machine.address))
    machine.sh(START)
    machine.until("test -S /srv/usr.sock")
    machine.sh(QEMU.format(SLOW_CLOCK if slow_clock else "", int(machine.address.split(".")[-1])))
    try:
        neighbour.until(f"ssh -o ConnectionAttempts=60 {machine.address} systemctl is-active multi-user.target")
    finally:
        print(machine.sh("journalctl -o cat -u qemu; tail /srv/console"))
    return Guest(machine, neighbour)
