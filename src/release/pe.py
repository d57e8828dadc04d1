"""EFI programs: their sections, and what firmware and systemd-stub measure of them. Pure."""
import hashlib
import struct
from dataclasses import dataclass

from shell import Error, round_up

# The sections of a release in the order in which systemd-stub measures them, each with the first version of the stub that does.
MEASURED = {".linux": 252, ".osrel": 252, ".cmdline": 252, ".initrd": 252, ".sbat": 254}
PAGE = 4096


@dataclass
class Section:
    name: str
    size: int
    address: int
    raw_size: int
    offset: int


class Image:
    """A PE32+ file."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        try:
            header, = struct.unpack_from("<I", data, 0x3c)
            signature, count, optional_size, magic = struct.unpack_from("<4s2xH12xH2xH", data, header)
            if (data[:2], signature, magic) != (b"MZ", b"PE\0\0", 0x20b):
                raise struct.error
            self.optional: int = header + 24
            self.base: int = struct.unpack_from("<Q", data, self.optional + 24)[0]
            self.header_size: int = struct.unpack_from("<I", data, self.optional + 60)[0]
            self.signature_size: int = struct.unpack_from("<I", data, self.optional + 148)[0]
            rows = [struct.unpack_from("<8s4I", data, self.optional + optional_size + 40 * index) for index in range(count)]
            self.sections = [Section(row[0].rstrip(b"\0").decode(errors="replace"), *row[1:]) for row in rows]
            if any(section.offset + section.raw_size > len(data) for section in self.sections):
                raise struct.error
        except struct.error:
            raise Error("the kernel or its stub is not a 64-bit EFI program") from None

    def authenticode(self) -> str:
        """The SHA-256 digest that is signed, and by which firmware extends PCR 4. It leaves out the checksum and the signatures."""
        checksum, certificates = self.optional + 64, self.optional + 144
        digest = hashlib.sha256(self.data[:checksum] + self.data[checksum + 4:certificates] +
                                self.data[certificates + 8:self.header_size])
        for section in sorted(self.sections, key=lambda section: section.offset):
            digest.update(self.data[section.offset:section.offset + section.raw_size])
        hashed = self.header_size + sum(section.raw_size for section in self.sections)
        digest.update(self.data[hashed:len(self.data) - self.signature_size])
        return digest.hexdigest()

    def with_time(self, seconds: int) -> bytes:
        """Returns the file with that timestamp in its header, and with the now invalid checksum cleared."""
        data = bytearray(self.data)
        struct.pack_into("<I", data, self.optional - 16, seconds)
        struct.pack_into("<I", data, self.optional + 64, 0)
        return bytes(data)

    def with_checksum(self) -> bytes:
        """Returns the file with the right checksum in its header. Its length has to be even, as that of a signed file is."""
        data = bytearray(self.data)
        struct.pack_into("<I", data, self.optional + 64, 0)
        total = sum(memoryview(data).cast("H"))
        while total >> 16:
            total = (total & 0xffff) + (total >> 16)
        struct.pack_into("<I", data, self.optional + 64, total + len(data))
        return bytes(data)

    def signature_end(self) -> int:
        """Returns where the PKCS#7 structure of a signed file ends. It follows a header of 8 bytes, and has its length in its bytes 2 and 3."""
        start = len(self.data) - self.signature_size + 8
        return start + 4 + int.from_bytes(self.data[start + 2:start + 4], "big")

    def loaded(self, section: Section) -> bytes:
        return self.data[section.offset:section.offset + min(section.size, section.raw_size)].ljust(section.size, b"\0")

    def events(self, stub_version: int) -> list[dict[str, str]]:
        """The extensions of PCR 11: for each section its name with a NUL, and then its content."""
        by_name = {section.name: section for section in self.sections}
        return [{"sha256": hashlib.sha256(data).hexdigest(), "description": name}
                for name, since in MEASURED.items() if name in by_name and stub_version >= since
                for data in (name.encode() + b"\0", self.loaded(by_name[name]))]

    def addresses_for(self, sizes: list[int]) -> list[int]:
        """Returns the addresses at which sections of these sizes fit behind the existing ones."""
        addresses = []
        end = self.base + max(section.address + section.size for section in self.sections)
        for size in sizes:
            addresses.append(round_up(end, PAGE))
            end = addresses[-1] + size
        return addresses
