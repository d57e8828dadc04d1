"""Compares `stead trust learn --next-boot` with real boots of Debian's shim, GRUB and kernel under OVMF.

PEER_GRUB lists directories, separated by colons. Each has these packages of one Debian release, unpacked with `dpkg -x`: grub-common,
grub-efi-amd64-bin, grub-efi-amd64-signed, shim-signed, and two versions of the cloud kernel.
"""
import base64
import contextlib
import gzip
import os
import pathlib
import shutil
import subprocess
from typing import Iterator

import pytest

from harness.grub import replay
from harness.ring import program
from harness.swtpm import Swtpm
from harness.wait import until

WAIT_S = 900
UUID = "11111111-2222-3333-4444-555555555555"
INIT = """#!/busybox sh
/busybox mount -t securityfs none /sys
echo "<log>$(/busybox gzip </sys/tpm0/binary_bios_measurements | /busybox base64)<log>"
/busybox sleep 9999
"""
QEMU = """qemu-system-x86_64 -nodefaults -display none -no-reboot -machine q35,smm=on,sata=off -m 384 -serial file:console
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd
    -drive if=pflash,format=raw,file=variables.fd -global driver=cfi.pflash01,property=secure,value=on
    -drive if=virtio,format=raw,file=esp.img -drive if=virtio,format=raw,file=root.img -global ICH9-LPC.disable_s3=1
    -chardev socket,id=tpm,path=tpm.socket -tpmdev emulator,id=tpm,chardev=tpm -device tpm-crb,tpmdev=tpm"""
# It stands in for grub-probe, which needs a mounted disk.
PROBE = f"""#!/bin/sh
case "$*" in *=fs_uuid*) echo {UUID};; *=fs*) echo ext2;; *=device*) echo /dev/vdb;; esac
"""


class Machine:
    def __init__(self, top: pathlib.Path, packages: pathlib.Path, secure: bool) -> None:
        self.top, self.packages = top, packages
        (top / "init").write_text(INIT)
        (top / "probe").write_text(PROBE)
        self.sh(rf"""mkdir -p sys tpm root/usr/share root/boot/grub root/boot/efi/EFI/BOOT root/boot/efi/EFI/debian
            printf '#!/bin/sh\necho ${{1#%s}}\n' $PWD/root >relpath; chmod +x init probe relpath; cp {shutil.which("busybox")} .
            cp /usr/share/OVMF/OVMF_VARS_4M{".ms" * secure}.fd variables.fd
            cp -r {packages}/usr/share/grub root/usr/share; cd root/boot
            cp -r {packages}/usr/lib/grub/x86_64-efi grub; rm -rf grub/*/monolithic
            printf '# GRUB Environment Block\n{"#" * 999}' >grub/grubenv
            cp {packages}/usr/lib/shim/shimx64.efi.signed efi/EFI/BOOT/BOOTX64.EFI
            cp {packages}/usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed efi/EFI/BOOT/grubx64.efi
            printf 'search.fs_uuid {UUID} root\nset prefix=($root)/boot/grub\nconfigfile $prefix/grub.cfg\n' >efi/EFI/debian/grub.cfg""")

    def sh(self, commands: str, status: int = 0) -> str:
        done = subprocess.run(["bash", "-ec", commands], cwd=self.top, capture_output=True, text=True, errors="replace", timeout=WAIT_S)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    def install(self, kernel: pathlib.Path, version: str) -> None:
        """Does what apt does, with GRUB's own scripts."""
        self.sh(f"""cp {kernel} root/boot/vmlinuz-{version}; echo {version} >version
            ls -d init busybox sys version | busybox cpio -o -H newc >root/boot/initrd.img-{version}
            export pkgdatadir=$PWD/root/usr/share/grub grub_probe=$PWD/probe grub_mkrelpath=$PWD/relpath LANG=C GRUB_DISTRIBUTOR=Debian \
                GRUB_DEVICE=/dev/vdb GRUB_DEVICE_BOOT=/dev/vdb GRUB_TIMEOUT=0 GRUB_TERMINAL_OUTPUT=gfxterm GRUB_RECOVERY_TITLE=recovery \
                GRUB_CMDLINE_LINUX_DEFAULT='quiet console=ttyS0 panic=-1 cryptomgr.notests acpi_osi="Windows 2015"'
            for script in 00_header 10_linux 41_custom; do
                sed "s, /vmlinu.-[*],,g; s,/boot/,$PWD/root&,g" {self.packages}/etc/grub.d/$script >script; sh script
            done >root/boot/grub/grub.cfg""")

    @contextlib.contextmanager
    def running(self, command: str) -> Iterator[None]:
        with subprocess.Popen(command.split(), cwd=self.top) as process:
            try:
                yield
            finally:
                process.kill()

    def boot(self) -> bytes:
        """Returns the event log."""
        self.sh(f"""rm -f *.img tpm.socket; : >console; mke2fs -q -t ext4 -U {UUID} -d root root.img 128M
                    mformat -C -T 32768 -i esp.img; mcopy -s -i esp.img root/boot/efi/EFI ::""")
        with self.running("swtpm socket --tpm2 --tpmstate dir=tpm --ctrl type=unixio,path=tpm.socket"):
            until((self.top / "tpm.socket").exists)
            with self.running(QEMU):
                until(lambda: (self.top / "console").read_bytes().count(b"<log>") == 2, WAIT_S, pause=0.5)
        return gzip.decompress(base64.b64decode((self.top / "console").read_bytes().split(b"<log>")[1]))


@pytest.mark.skipif("PEER_GRUB" not in os.environ, reason="set PEER_GRUB as this file describes")
@pytest.mark.parametrize("secure", [True, False])
@pytest.mark.parametrize("packages", os.environ.get("PEER_GRUB", "").split(":"))
def test_the_boot_after_a_kernel_update_is_as_predicted(tmp_path: pathlib.Path, packages: str, secure: bool) -> None:
    machine = Machine(tmp_path, pathlib.Path(packages).resolve(), secure)
    old, new = sorted(machine.packages.glob("boot/vmlinuz-*"))
    with Swtpm().start() as tpm:
        trust = f"{program('stead')} trust {{}} policy --tpm {tpm.path} --event-log {tpm.dir}/events"
        machine.install(old, "6.1.0-9-amd64")
        if not (tmp_path / "old.log").write_bytes(machine.boot()) and not secure:
            pytest.skip("the kernel has no event log, as with GRUB 2.06 without Secure Boot")
        machine.install(new, "6.1.0-10-amd64")
        (tmp_path / "new.log").write_bytes(machine.boot())
        replay(tpm, (tmp_path / "old.log").read_bytes())
        machine.sh(trust.format("learn --next-boot root/boot"))
        machine.sh(trust.format("check"), status=1)
        replay(tpm, (tmp_path / "new.log").read_bytes())
        assert "release 'linux-6.1.0-10-amd64'" in machine.sh(trust.format("check"))
