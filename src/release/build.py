"""stead update build: from a list of packages to a signed release."""
import contextlib
import json
import os
import platform
import re
import tempfile
from dataclasses import dataclass
from pathlib import Path

import bootstrap
import initrd
import manifest
import package_list
import pe
import rootfs
import sign
from shell import MIB, Error, Progress, require, require_root, round_up, run, sha256_of

TOOLS = {"mmdebstrap": "mmdebstrap", "mksquashfs": "squashfs-tools", "veritysetup": "cryptsetup-bin", "objcopy": "binutils",
         "lz4": "lz4", "depmod": "kmod"}
SUITES = ("bookworm", "trixie")
BLOCK = 4096
STUB = "usr/lib/systemd/boot/efi/linuxx64.efi.stub"
# The kernel's command line. A failed boot must reboot instead of ending in a shell or a halt, and systemd must not mount partitions that
# it discovers.
COMMAND_LINE = "panic=10 systemd.crash_reboot systemd.gpt_auto=0"
# Credentials from the firmware or a hypervisor can set root's password, and nothing measures them. With `gpt`, the kernel uses the
# second partition table if a power cut during a conversion has torn the first.
COMMAND_LINE_ENCRYPTED = "systemd.import_credentials=no gpt"
COMMAND_LINE_MAX = 1800  # The kernel cuts its command line off at 2047 bytes, and the root's hash comes last.


@dataclass
class Options:
    list_file: Path
    directory: Path
    name: str
    key: str | None
    cert: Path
    suite: str | None
    mirrors: list[str]
    files: Path | None
    cmdline: str
    cache: Path | None
    tree: Path | None
    encrypt: bool
    generation: int | None


def check_cmdline(text: str) -> None:
    if not re.fullmatch("[ -~]*", text) or len(text) > COMMAND_LINE_MAX or text.count('"') % 2:
        raise Error(f"--cmdline must be at most {COMMAND_LINE_MAX} printable ASCII characters, with quotes in pairs")
    for word in text.split():
        if word.partition("=")[0] in ("--", "panic", "root", "init", "rdinit", "stead.root"):
            raise Error(f"--cmdline cannot have '{word}', because the release decides how it boots")


def read_kernel(root: Path) -> tuple[str, bytes]:
    """Returns the version and the file of the installed kernel."""
    kernels = sorted(root.glob("boot/vmlinuz-*"))
    if len(kernels) != 1:
        raise Error(f"a release needs one kernel, but the packages have {len(kernels)}: {' '.join(path.name for path in kernels)}")
    return kernels[0].name.removeprefix("vmlinuz-"), kernels[0].read_bytes()


def make_root_image(root: Path, image: Path, epoch: int) -> str:
    """Makes the root image. Returns what the initrd needs to verify it: the dm-verity root hash, and the number of blocks before the hash
    tree."""
    run("mksquashfs", root, image, "-comp", "lz4", "-noappend", "-no-progress", "-exit-on-error", "-xattrs", "-mkfs-time", epoch,
        "-all-time", epoch)
    size = round_up(image.stat().st_size, BLOCK)
    os.truncate(image, size)
    said = run("veritysetup", "format", "--no-superblock", "--salt=-", "--hash=sha256", f"--data-block-size={BLOCK}",
               f"--hash-block-size={BLOCK}", f"--data-blocks={size // BLOCK}", f"--hash-offset={size}", image, image)
    root_hash = re.search(r"Root hash:\s*([0-9a-f]{64})", said.decode())
    if not root_hash:
        raise Error("veritysetup did not print the root hash")
    return f"{root_hash[1]},{size // BLOCK}"


def make_uki(stub: Path, sections: dict[str, bytes], unsigned: Path, epoch: int, work: Path) -> None:
    flags = []
    addresses = pe.Image(stub.read_bytes()).addresses_for([len(content) for content in sections.values()])
    for (name, content), address in zip(sections.items(), addresses):
        (work / name).write_bytes(content)
        flags += ["--add-section", f"{name}={work / name}", "--change-section-vma", f"{name}={address:#x}"]
    run("objcopy", "--strip-all", *flags, stub, unsigned)
    # The timestamp in the PE header is set here, because the objcopy of Debian 12 ignores SOURCE_DATE_EPOCH.
    unsigned.write_bytes(pe.Image(unsigned.read_bytes()).with_time(epoch))


def unpack_tree(tree: Path, root: Path, encrypt: bool) -> None:
    bootstrap.extract(tree.absolute(), root)
    installed = run("chroot", root, "dpkg-query", "--show", "--showformat=${Package},${Provides},").decode().replace(",", " ").split()
    if missing := package_list.with_needs([], installed, encrypt):
        raise Error(f"{tree} lacks packages that a release needs: {' '.join(missing)}")


def make_release(options: Options, job: bootstrap.Bootstrap, ids: dict[str, int], key: sign.Key | None, out: Path, work: Path) -> None:
    progress = Progress(5 if options.key else 4)
    generation = (options.generation or 1) if options.encrypt else 0
    root = work / "root"
    if options.tree:
        progress.step(f"Unpacking {options.tree}")
        unpack_tree(options.tree, root, options.encrypt)
    else:
        progress.step(f"Installing the packages of Debian {job.suite}")
        bootstrap.unpack(job, root, work, options.cache)
    progress.step("Preparing the root and the initrd")
    packages = run("chroot", root, "dpkg-query", "--show", "--showformat=${Package}=${Version}\n")
    (out / "packages.txt").write_bytes(packages)
    version, kernel = read_kernel(root)
    stub_version = int(run("chroot", root, "dpkg-query", "--show", "--showformat=${Version}", "systemd-boot-efi")[:3])
    rootfs.finish(root, options.name, sign.public_key(options.cert), options.files, ids, job.epoch)
    if generation:
        rootfs.add_generation(root, generation)
    ramdisk = initrd.make(root, version, work)
    progress.step("Writing root.img")
    verity = make_root_image(root, out / "root.img", job.epoch)
    progress.step("Writing the kernel image")
    fixed = f"{COMMAND_LINE} {COMMAND_LINE_ENCRYPTED}" if generation else COMMAND_LINE
    cmdline = f"{options.cmdline} {fixed} stead.root={verity}".strip()
    # The kernel is the last section, because it may use the memory that follows it.
    sections = {".osrel": (root / "usr/lib/os-release").read_bytes(), ".cmdline": cmdline.encode(), ".initrd": ramdisk, ".linux": kernel}
    make_uki(root / STUB, sections, out / sign.UKI, job.epoch, work)
    certificates = "".join(re.findall(r"(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n",
                                      options.cert.read_text(errors="replace") + "\n"))
    notes = sign.Notes(options.name, generation, job.epoch, stub_version, certificates, sha256_of(out / "root.img"), sha256_of(out / sign.UKI))
    (out / sign.NOTES).write_text(json.dumps(vars(notes), indent=2) + "\n")
    if key:
        progress.step("Signing")
        sign.sign(out, notes, key)


def make_directory(options: Options, job: bootstrap.Bootstrap, ids: dict[str, int], key: sign.Key | None, directory: Path) -> None:
    """The directory appears only when the release is complete."""
    directory.parent.mkdir(parents=True, exist_ok=True)
    with (tempfile.TemporaryDirectory(prefix="stead-release-", dir=os.environ.get("TMPDIR") or "/var/tmp") as work,
          tempfile.TemporaryDirectory(prefix=f".{directory.name}-", dir=directory.parent) as beside):
        out = Path(beside, "release")
        out.mkdir()
        make_release(options, job, ids, key, out, Path(work).resolve())
        run("sync", *out.iterdir(), out)
        out.rename(directory)


def check_options(options: Options, suite: str) -> None:
    if not manifest.NAME.fullmatch(options.name):
        raise Error("--name must be 1 to 64 letters, digits and characters of ._+~-")
    if not options.tree and suite not in SUITES:
        raise Error(f"--suite must be {' or '.join(SUITES)}")
    if options.generation is not None and not (options.encrypt and 1 <= options.generation <= manifest.MAX_GENERATION):
        raise Error(f"--generation needs --encrypt, and a number from 1 to {manifest.MAX_GENERATION}")
    check_cmdline(options.cmdline)
    if options.files:
        rootfs.check_files(options.files)
    if options.directory.exists() and any(options.directory.iterdir()):
        raise Error(f"{options.directory} is not empty")
    if os.uname().machine != "x86_64":
        raise Error("releases can only be made on and for amd64")


def build(options: Options) -> None:
    listed = package_list.parse(options.list_file.read_bytes(), str(options.list_file))
    epoch = bootstrap.source_date_epoch()
    if options.tree and (listed.packages or listed.debs or options.suite or options.mirrors or options.cache):
        raise Error("--tree installs nothing, so it excludes --suite, --mirror, --cache and packages in the list")
    suite = options.suite or platform.freedesktop_os_release().get("VERSION_CODENAME") or ""
    check_options(options, suite)
    debs = bootstrap.find_debs(listed.debs, options.list_file.parent)
    require({"openssl": "openssl"})
    directory = options.directory.resolve()
    with sign.open_key(options.key) if options.key else contextlib.nullcontext() as key:
        sign.check_certificate(options.cert, key)
        require({**TOOLS, **sign.TOOLS} if key else TOOLS)
        require_root()
        job = bootstrap.Bootstrap(suite, [] if options.tree else bootstrap.sources_for(options.mirrors, suite),
                                  package_list.with_needs(listed.packages, list(debs), options.encrypt), list(debs.values()), epoch)
        make_directory(options, job, listed.ids, key, directory)
    size = sum(path.stat().st_size for path in directory.iterdir())
    print(f"The release {options.name} is in {options.directory} ({round_up(size, MIB) // MIB} MiB).")
    if not options.key:
        print(f"It still needs 'stead update sign'. Its digest is {sha256_of(directory / sign.NOTES)}.")
