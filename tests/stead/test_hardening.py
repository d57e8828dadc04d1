"""Every installed program is linked and compiled with the toolchain's protections."""
import functools
import json
import platform
import re
import subprocess
from pathlib import Path

import pytest

from harness.ring import program

pytestmark = pytest.mark.no_sanitizer(reason="a build with a sanitizer is never installed, and goes without these protections")
BUILD = Path(program("stead")).resolve().parents[1]
IS_AMD64 = platform.machine() == "x86_64"
CONTROL_FLOW_FLAG = "-fcf-protection=full" if IS_AMD64 else "-mbranch-protection=standard"
# A function that is called through a pointer must begin with such an instruction. Older disassemblers print those of arm64 as hints.
LANDING_PAD = re.compile(r"endbr64|bti\s+c|paciasp|hint\s+#0x(22|19)")
# On amd64, a large stack frame is allocated page by page, and each page is touched.
STACK_PROBES = [
    bytes.fromhex("4881ec00100000 48830c2400"),  # gcc: sub $0x1000,%rsp; orq $0,(%rsp)
    bytes.fromhex("4881ec00100000 800c2400"),  # gcc 16: sub $0x1000,%rsp; orb $0,(%rsp)
    bytes.fromhex("4881ec00100000 48c7042400000000"),  # clang: sub $0x1000,%rsp; movq $0,(%rsp)
]


def is_elf(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


def installed_programs() -> list[str]:
    """Returns the compiled programs that meson would install, as far as they are built."""
    listing = BUILD / "meson-info/intro-installed.json"
    if not listing.exists():
        return []
    paths = [Path(source).resolve() for source in json.loads(listing.read_text())]
    built = [path for path in paths if path.is_relative_to(BUILD / "bin") and path.is_file()]
    return sorted(str(path.relative_to(BUILD / "bin")) for path in built if is_elf(path))


def output(*command: str | Path) -> str:
    return subprocess.run(["env", "LC_ALL=C", *command], stdout=subprocess.PIPE, text=True, check=True).stdout


@functools.cache
def compiler() -> str:
    return str(json.loads((BUILD / "meson-info/intro-compilers.json").read_text())["host"]["c"]["id"])


def first_instruction_of_main(path: Path) -> str:
    (address,) = re.findall(r"^(\w+) [Tt] main$", output("nm", "--no-sort", path), re.M)
    start = int(address, 16)
    listing = output("objdump", "--disassemble", "--no-show-raw-insn", f"--start-address={start}", f"--stop-address={start + 4}", path)
    return listing.partition("<main>:\n")[2].splitlines()[0]


@pytest.mark.parametrize("name", installed_programs())
def test_a_program_is_position_independent_with_full_relro_and_no_executable_stack(name: str) -> None:
    headers = output("readelf", "--wide", "--file-header", "--program-headers", "--dynamic", BUILD / "bin" / name)
    assert re.search(r"Type: +DYN", headers)
    assert re.search(r"\(FLAGS_1\).* PIE", headers)
    assert "GNU_RELRO" in headers
    assert re.search(r"\(FLAGS_1\).* NOW", headers)
    assert re.findall(r"GNU_STACK(?: +0x\w+){5} +([RWE ]{3})", headers) == ["RW "]
    assert "TEXTREL" not in headers


@pytest.mark.parametrize("name", installed_programs())
def test_a_program_shows_the_protections_of_its_stack_and_control_flow(name: str) -> None:
    path = BUILD / "bin" / name
    content = path.read_bytes()
    assert b"__stack_chk_fail" in content
    # The program's own note says nothing, because the linker drops it if one object lacks it, as those of Debian 12's C library do.
    assert LANDING_PAD.search(first_instruction_of_main(path))
    # On arm64, only frames of over 64 KiB have probes, so only the flags below can tell.
    if IS_AMD64:
        assert any(probe in content for probe in STACK_PROBES)


def test_every_source_is_compiled_with_the_protections() -> None:
    """A program does not show this for each of its functions, and a static one has the C library's protections too."""
    listing = BUILD / "compile_commands.json"
    if not listing.exists():
        pytest.skip("the programs are not in a build directory")
    wanted = {"-fstack-protector-strong", CONTROL_FLOW_FLAG}
    # On arm64, clang protects against stack clashes only from version 18 on.
    if IS_AMD64 or compiler() == "gcc":
        wanted.add("-fstack-clash-protection")
    unwanted = {"-fno-stack-protector", "-fno-stack-clash-protection", "-fcf-protection=none", "-mbranch-protection=none"}
    entries = [entry for entry in json.loads(listing.read_text()) if entry["output"].startswith(("lib/", "src/", "bin/"))]
    assert entries
    for entry in entries:
        assert set(entry["command"].split()) & (wanted | unwanted) == wanted, entry["file"]
