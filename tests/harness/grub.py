"""A model of Debian's /boot, and of what shim, GRUB and Linux measure when they start from it."""
import hashlib
import socket
import struct
import uuid

from .eventlog import EV_IPL, EV_NO_ACTION, SHA256, eventlog

EV_EVENT_TAG, EV_EFI_VARIABLE, EV_EFI_APPLICATION = 6, 0x80000001, 0x80000003
HEADER = b"MZ".ljust(60, b"\0") + struct.pack("<I4s20xH62x", 64, b"PE", 0x20b)


def efi_program(code):
    """Returns a signed file, and those of its bytes that are measured."""
    return HEADER + b"csum" + bytes(76) + struct.pack("<II", 240 + len(code), 9) + code + b"signature", HEADER + bytes(76) + code


def read_events(log):
    """Yields the PCR, type, SHA-256 digest and data of each measured event."""
    sizes = dict(struct.iter_unpack("<HH", log[60:60 + 4 * log[56]]))
    at = 32 + log[28]
    while at < len(log):
        pcr, kind, count = struct.unpack_from("<III", log, at)
        at, digests = at + 12, {}
        for _ in range(count):
            digests[log[at]] = log[at + 2:at + 2 + sizes[log[at]]]
            at += 2 + sizes[log[at]]
        start, at = at + 4, at + 4 + struct.unpack_from("<I", log, at)[0]
        if kind != EV_NO_ACTION:
            yield pcr, kind, digests[SHA256], log[start:at]


def replay(tpm, log):
    """Resets the TPM, extends it as the event log says, and stores that."""
    def send(path, *commands):
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(path))
            for command in commands:
                s.sendall(command)
                assert s.recv(99)[:10][-4:] == bytes(4)

    send(f"{tpm.path}.ctrl", struct.pack(">II", 2, 0))  # CMD_INIT
    send(tpm.path, struct.pack(">HIIH", 0x8001, 12, 0x144, 0),  # TPM2_Startup, then TPM2_PCR_Extend
         *(struct.pack(">HIIIII5xIH32s", 0x8002, 65, 0x182, pcr, 9, 0x40000009, 1, SHA256, digest) for pcr, _, digest, _ in read_events(log)))
    (tpm.dir / "events").write_bytes(log)
    return tpm.dir / "events"


def measure(tpm, events):
    """The same for events of PCR, type, measured bytes and data."""
    return replay(tpm, eventlog([]) + b"".join(struct.pack("<IIIH32sI", pcr, kind, 1, SHA256, hashlib.sha256(measured).digest(), len(data)) + data
                                               for pcr, kind, measured, data in events))


class Disk:
    """prefix is the path of /boot within its file system. With stub, Linux measures its inputs too."""

    def __init__(self, directory, prefix="/boot", stub=False):
        self.dir, self.prefix, self.stub = directory, prefix, stub
        self.uuid, self.options, self.versions, self.measured = uuid.uuid4(), "ro quiet", [], {}
        self.write("grub/grubenv", b"#" * 1024)
        self.write_program("efi/EFI/debian/grubx64.efi", "grub 1")
        self.install("6.1.0-9-amd64")

    def write(self, name, data):
        (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
        (self.dir / name).write_bytes(data)

    def write_program(self, name, code):
        data, self.measured[name] = efi_program(code.encode())
        self.write(name, data)

    def cmdline(self, version):
        return f"{self.prefix}/vmlinuz-{version} root=UUID={self.uuid} {self.options}"

    def bodies(self):
        def body(version, indent):
            lines = f"echo\t'Loading Linux {version} ...'", f"linux\t{self.cmdline(version)}", f"initrd\t{self.prefix}/initrd.img-{version}"
            return "{\n" + "".join(f"{indent}\t{line}\n" for line in lines) + indent + "}"

        return body(self.versions[0], ""), "{\n" + "".join(f"\tmenuentry '{v}' " + body(v, "\t") + "\n" for v in self.versions) + "}"

    def install(self, version):
        """What apt does for a kernel."""
        self.versions = [version, *(v for v in self.versions[:1] if v != version)]
        self.write_program(f"vmlinuz-{version}", version)
        self.write(f"initrd.img-{version}", uuid.uuid4().bytes)
        first, submenu = self.bodies()
        self.write("grub/grub.cfg", (f"menuentry 'Debian' --class os $menuentry_id_option 'gnulinux-simple-{self.uuid}' {first}\n"
                                     f"submenu 'Advanced' $menuentry_id_option 'gnulinux-advanced-{self.uuid}' {submenu}\n").encode())

    def boot(self, tpm, secure=True, entry="Debian"):
        def command(text, label="grub_cmd"):
            return 8, EV_IPL, text.encode(), f"{label}: {text}\0".encode()

        def file(name, device=""):
            return 9, EV_IPL, (self.dir / name).read_bytes(), f"{device}{self.prefix}/{name}\0".encode()

        version, (first, submenu) = self.versions[0], self.bodies()
        state = (uuid.UUID("8be4df61-93ca-11d2-aa0d-00e098032b8c").bytes_le + struct.pack("<QQ", 10, 1) +
                 "SecureBoot".encode("utf-16-le") + bytes([secure]))
        path, initrd = "\\EFI\\debian\\grubx64.efi\0".encode("utf-16-le"), file(f"initrd.img-{version}")
        inputs = (f"BOOT_IMAGE={self.cmdline(version)}\0".encode("utf-16-le"), initrd[2]) if self.stub else ()
        return measure(tpm, [
            (0, EV_IPL, b"firmware", b""), (2, EV_IPL, b"cards", b""), (7, EV_EFI_VARIABLE, state, state),
            (4, EV_EFI_APPLICATION, self.measured["efi/EFI/debian/grubx64.efi"], struct.pack("<32xHH", 0x404, 4 + len(path)) + path),
            file("grub/grub.cfg", "(hd0,gpt2)"), file("grub/grubenv", "(hd0,gpt2)"), (9, EV_IPL, b"font", b"(memdisk)/fonts/unicode.pf2\0"),
            *(command(f"insmod module{n}") for n in range(100)),
            command(f"menuentry Debian --class os --id gnulinux-simple-{self.uuid} {first}"),
            command(f"submenu Advanced --id gnulinux-advanced-{self.uuid} {submenu}"),
            command(f"setparams {entry}"), command(f"echo Loading Linux {version} ..."), command(f"linux {self.cmdline(version)}"),
            file(f"vmlinuz-{version}"), *[(4, EV_EFI_APPLICATION, self.measured[f"vmlinuz-{version}"], bytes(32))] * secure,
            command(self.cmdline(version), "kernel_cmdline"), command(f"initrd {self.prefix}/initrd.img-{version}"), initrd,
            *((9, EV_EVENT_TAG, measured, bytes(8)) for measured in inputs)])
