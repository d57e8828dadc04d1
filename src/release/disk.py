"""stead update disk: partitions an image file or a disk, and puts a release into slot a."""
import errno
import fcntl
import hashlib
import os
import re
import shutil
import stat
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

import layout
import manifest
import sign
from shell import MIB, Error, Progress, is_directory, require, require_root, run, sha256_of, stead_fleet, walk

TOOLS = {"sfdisk": "fdisk", "mke2fs": "e2fsprogs"}
DEFAULT_IMAGE_SIZE = 16 << 30
# Partition tables, file systems, RAID, LVM and LUKS all keep their signatures within this distance of an end of the disk.
ENDS = 4 * MIB
# The size of the headers of an encrypted data partition: a LUKS2 header, which the superblock of dm-integrity may follow.
HEADERS = 17 * MIB
# Where the directories of a machine are on its data partition.
PLACES = {"etc": "lib/stead-os/etc", "root": "root", "home": "home", "srv": "srv", "opt": "opt", "var": "."}
DIRECTORIES = {**{place: 0o755 for place in PLACES.values()}, "root": 0o700, "lib/stead-os/work": 0o700, "log/journal": 0o755,
               "tmp": 0o1777}
HOSTNAME = re.compile(r"(?=.{1,64}$)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")


@dataclass
class Options:
    release: Path
    target: Path
    size: int | None
    root_size: int
    files: Path | None
    hostname: str | None
    integrity: bool
    erase: bool
    policy: Path | None
    key: Path | None


def copy_files(tree: Path, data: Path) -> None:
    """Files that belong to the tree's owner become root's. Write permission for others is dropped, because sshd refuses such files."""
    owner = tree.stat()
    for source in walk(tree):
        top, *rest = source.relative_to(tree).parts
        info = source.lstat()
        if top not in PLACES or not (rest or is_directory(source)):
            raise Error(f"{source}: a machine's own files must be in the directories {', '.join(PLACES)}")
        target = data.joinpath(PLACES[top], *rest)
        if str(target.relative_to(data)) in DIRECTORIES and is_directory(source):
            continue
        if stat.S_ISDIR(info.st_mode) and not target.is_symlink():
            target.mkdir(exist_ok=True)
        elif os.path.lexists(target):
            raise Error(f"{source} would replace something else on the data partition")
        elif stat.S_ISREG(info.st_mode) or stat.S_ISLNK(info.st_mode):
            shutil.copyfile(source, target, follow_symlinks=False)
        else:
            raise Error(f"{source} is no file, directory or link")
        os.lchown(target, 0 if info.st_uid == owner.st_uid else info.st_uid, 0 if info.st_gid == owner.st_gid else info.st_gid)
        if not target.is_symlink():
            target.chmod(info.st_mode & 0o755)


def make_data(data: Path, files: Path | None, hostname: str | None) -> None:
    for name, mode in DIRECTORIES.items():
        (data / name).mkdir(parents=True, exist_ok=True)
        (data / name).chmod(mode)
    if hostname is not None:
        if not HOSTNAME.fullmatch(hostname):
            raise Error("--hostname must be at most 64 small letters, digits, hyphens and dots")
        (data / PLACES["etc"] / "hostname").write_text(hostname + "\n")
    if files:
        copy_files(files, data)


def is_behind_loop_device(path: Path) -> bool:
    return any(file.read_bytes() == bytes(path.resolve()) + b"\n" for file in Path("/sys/block").glob("loop*/loop/backing_file"))


def open_target(path: Path) -> BinaryIO:
    """Opens a file or a whole disk that exists, unless it is in use. QEMU locks its images, and the kernel what it has mounted."""
    info = path.stat()
    if not (stat.S_ISREG(info.st_mode) or stat.S_ISBLK(info.st_mode)):
        raise Error(f"{path} is neither a file nor a disk")
    if stat.S_ISBLK(info.st_mode) and Path(f"/sys/dev/block/{os.major(info.st_rdev)}:{os.minor(info.st_rdev)}/partition").exists():
        raise Error(f"{path} is a partition; name the whole disk")
    try:
        with open(os.open(path, os.O_RDWR | os.O_EXCL), "r+b") as probe:
            fcntl.lockf(probe, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno in (errno.EBUSY, errno.EAGAIN):
            raise Error(f"{path} is in use") from None
        raise
    if is_behind_loop_device(path):
        raise Error(f"{path} is in use by a loop device")
    # The device is reopened without O_EXCL, because mke2fs and sfdisk open it exclusively themselves.
    return path.open("r+b", buffering=0)


def has_data(target: BinaryIO, size: int, is_disk: bool) -> bool:
    """Checks for existing data. A file is read whole except for its holes, and a disk only at both ends."""
    if is_disk:
        return any(any(os.pread(target.fileno(), ENDS, offset)) for offset in (0, max(size - ENDS, 0)))
    offset = 0
    while offset < size:
        try:
            offset = os.lseek(target.fileno(), offset, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:
                return False
            raise
        chunk = os.pread(target.fileno(), MIB, offset)
        if chunk != bytes(len(chunk)):
            return True
        offset += MIB
    return False


def write_at(target: BinaryIO, offset: int, data: bytes) -> None:
    done = 0
    while done < len(data):
        done += os.pwrite(target.fileno(), data[done:], offset + done)


def copy_image(source: Path, expected: manifest.File, target: BinaryIO, offset: int) -> None:
    digest = hashlib.sha256()
    with source.open("rb") as file:
        for start in range(0, expected.size, MIB):
            chunk = file.read(min(MIB, expected.size - start))
            digest.update(chunk)
            write_at(target, offset + start, chunk)
    if digest.hexdigest() != expected.sha256:
        raise Error(f"{source} changed while it was copied")


def pack_first_files(data: Path, options: Options) -> bytes:
    """Only the machine itself can make its encrypted partition. Its first boot takes the files from the empty slot b."""
    header = b"stead-first-files-1\n" + (b"integrity\n" if options.integrity else b"")
    # A run of zeros marks the end of the archive, and compression keeps such runs out of its content.
    packed = header.ljust(512, b"\0") + run("tar", "-cz", "--numeric-owner", "-C", data, ".") + bytes(2 * MIB)
    if len(packed) > options.root_size:
        raise Error("for a release that encrypts, --files must be smaller than --root-size")
    return packed


def write(options: Options, target: BinaryIO, size: int, described: bytes, data: Path | bytes, progress: Progress) -> None:
    """The partition table is erased first and written last, so that an unfinished disk does not boot."""
    release = manifest.decode(described)
    partitions = layout.plan(size, options.root_size, release)
    boot_a, root_a, boot_b, root_b, var = partitions.values()
    progress.step("Writing slot a")
    for offset in (0, size - MIB, boot_b.start, boot_b.start + boot_b.size - MIB, root_b.start):
        write_at(target, offset, bytes(MIB))
    os.fsync(target.fileno())
    copy_image(options.release / "root.img", release.root, target, root_a.start)
    copy_image(options.release / "boot.img", release.boot, target, boot_a.start)
    write_at(target, boot_a.start + boot_a.size - manifest.MAX_SIZE, described.ljust(manifest.MAX_SIZE, b"\0"))
    progress.step("Making the data partition")
    if isinstance(data, bytes):
        write_at(target, var.start, bytes(HEADERS))
        write_at(target, root_b.start, data)
    else:
        run("mke2fs", "-q", "-F", "-t", "ext4", "-b", "4096", "-L", "stead-data", "-E", f"offset={var.start},nodiscard", "-d", data,
            options.target.absolute(), f"{var.size // 1024}k")
    os.fsync(target.fileno())
    progress.step("Writing the partition table")
    run("sfdisk", "--quiet", "--wipe=never", "--wipe-partitions=never", options.target.absolute(),
        stdin=layout.sfdisk_script(partitions).encode())


def verify(directory: Path) -> bytes:
    """Returns release.json, if the images are those that it describes."""
    if (directory / sign.NOTES).exists():
        raise Error(f"{directory} still needs 'stead update sign'")
    with (directory / "release.json").open("rb") as file:
        described = file.read(manifest.MAX_SIZE + 1)
    release = manifest.decode(described)
    for path, expected in ((directory / "root.img", release.root), (directory / "boot.img", release.boot)):
        if path.stat().st_size != expected.size or sha256_of(path) != expected.sha256:
            raise Error(f"{path} does not have the size and checksum that release.json gives")
    return described


def check_signature(options: Options, described: bytes) -> None:
    """Leaves it to stead-fleet which keys may sign a release."""
    flags = [f"--{name}={path}" for name, path in (("policy", options.policy), ("key", options.key)) if path]
    if not flags:
        return
    said = run(stead_fleet(), "update", "verify", *flags, options.release.absolute())
    if hashlib.sha256(described).hexdigest().encode() not in said:
        raise Error("release.json has changed while it was verified")


def write_existing(options: Options, described: bytes, data: Path | bytes, progress: Progress) -> None:
    is_disk = options.target.is_block_device()
    if is_disk and options.size:
        raise Error("--size is for image files; a disk is used whole")
    with open_target(options.target) as target:
        present = target.seek(0, os.SEEK_END)
        size = options.size or present or DEFAULT_IMAGE_SIZE
        layout.plan(size, options.root_size, manifest.decode(described))
        if not options.erase and has_data(target, present, is_disk):
            raise Error(f"{options.target} has data; --erase destroys them")
        if not is_disk:
            target.truncate(0)
            target.truncate(size)
        write(options, target, size, described, data, progress)


def write_new(options: Options, described: bytes, data: Path | bytes, progress: Progress) -> None:
    if options.target.resolve().parent.is_relative_to("/dev") and not options.target.resolve().is_relative_to("/dev/shm"):
        raise Error(f"there is no disk {options.target}")
    size = options.size or DEFAULT_IMAGE_SIZE
    # Only the owner may read the image file, because the machine will keep its secrets in it.
    with open(os.open(options.target, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600), "r+b", buffering=0) as target:
        try:
            target.truncate(size)
            write(options, target, size, described, data, progress)
        except BaseException:
            options.target.unlink()
            raise


def install(options: Options) -> None:
    require(TOOLS)
    require_root()
    progress = Progress(4)
    with tempfile.TemporaryDirectory(prefix="stead-disk-") as work:
        data = Path(work, "data")
        make_data(data, options.files, options.hostname)
        progress.step("Verifying the release")
        described = verify(options.release)
        check_signature(options, described)
        release = manifest.decode(described)
        if options.integrity and not release.generation:
            raise Error("--integrity needs a release that was built with --encrypt")
        content: Path | bytes = pack_first_files(data, options) if release.generation else data
        (write_existing if options.target.exists() else write_new)(options, described, content, progress)
    print(f"{options.target} has the release {release.name} in slot a.")
    if release.generation:
        print("Its first boot encrypts the data partition. That needs Secure Boot, and a TPM that has been cleared if it served another disk.")
