"""The list from which a release is made, and what booting adds to it. Pure."""
import codecs
import re
from dataclasses import dataclass, field

import accounts
from shell import Error

PACKAGE = re.compile(r"[a-z0-9][a-z0-9+.-]+(=[0-9][A-Za-z0-9.+~:-]*)?")
ACCOUNT = re.compile(r"id\s+([A-Za-z_][A-Za-z0-9_.-]*)\s+([0-9]{1,9})")
# The packages that every release needs to boot. The library names are Debian 12's, which Debian 13 provides too.
FOR_BOOTING = ("systemd", "systemd-sysv", "systemd-boot-efi", "systemd-resolved", "udev", "dbus", "kmod", "dmsetup", "e2fsprogs",
               "netbase", "libtss2-esys-3.0.2-0")
FOR_ENCRYPTING = ("cryptsetup-bin", "fdisk")
# Each of these packages is added unless the list has a package that its pattern matches.
UNLESS_LISTED = {"linux-image-amd64": "linux-image-.*", "busybox": "busybox-static", "systemd-timesyncd": "chrony|ntpsec|openntpd"}


@dataclass
class PackageList:
    packages: list[str] = field(default_factory=list)  # NAME or NAME=VERSION
    debs: list[str] = field(default_factory=list)  # Paths as they are written, which may have wildcards.
    ids: dict[str, int] = field(default_factory=dict)


def add_id(ids: dict[str, int], name: str, number: int) -> None:
    if name in accounts.FIXED or name in ids:
        raise Error(f"{name} already has the id {accounts.FIXED.get(name) or ids[name]}")
    if number not in accounts.LISTED_IDS:
        raise Error(f"an id must be from {accounts.LISTED_IDS[0]} to {accounts.LISTED_IDS[-1]}")
    if number in ids.values():
        raise Error(f"the id {number} is taken")
    ids[name] = number


def parse(data: bytes, file_name: str) -> PackageList:
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    result = PackageList()
    for number, whole in enumerate(data.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace").splitlines(), 1):
        line = re.sub(r"(^|\s)#.*", "", whole).strip()
        try:
            if line.endswith(".deb"):
                result.debs.append(line)
            elif account := ACCOUNT.fullmatch(line):
                add_id(result.ids, account[1], int(account[2]))
            elif PACKAGE.fullmatch(line):
                result.packages.append(line)
            elif line:
                raise Error(f"{line[:80]!r} is not NAME, NAME=VERSION, FILE.deb or 'id NAME NUMBER'")
        except Error as error:
            raise Error(f"{file_name}, line {number}: {error}") from None
    return result


def with_needs(packages: list[str], names_of_debs: list[str], encrypt: bool = False) -> list[str]:
    """Returns the packages to install, in an order that does not depend on the order of the list."""
    names = {package.partition("=")[0] for package in packages} | set(names_of_debs)
    defaults = [name for name, pattern in UNLESS_LISTED.items() if not any(re.fullmatch(pattern, other) for other in names)]
    if "chrony" in names:  # NTS verifies the time server's certificate, and recommended packages are not installed.
        defaults.append("ca-certificates")
    return sorted({*packages, *({*FOR_BOOTING, *(FOR_ENCRYPTING if encrypt else ()), *defaults} - names)})
