"""Mounts as users have them: systemd makes all of them shared, so that they propagate between namespaces."""
import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import subprocess

CLONE_NEWNS = 0x20000
# Put before a command, it runs that in a mount namespace of its own, whose mounts are shared but not with ours.
OWN_MOUNTS = ["unshare", "-m", "--propagation", "private", "sh", "-c", 'mount --make-rshared / && exec "$@"', "sh"]


def mount(*args):
    subprocess.run(["mount", *args], check=True)


def enter_shared_namespace():
    """Moves the calling thread into such a namespace for good."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "unshare")
    mount("--make-rprivate", "/")
    mount("--make-rshared", "/")


def mount_points(below="/"):
    """Those in that folder, oldest first."""
    lines = pathlib.Path("/proc/thread-self/mountinfo").read_text().splitlines()
    points = [re.sub(r"\\(\d{3})", lambda m: chr(int(m[1], 8)), line.split(" ")[4]) for line in lines]
    return [p for p in points if pathlib.Path(p).is_relative_to(os.path.realpath(below))]


def remove_folder(folder):
    """Removes a test's folder, but never what a mount in it shows."""
    for point in mount_points(folder):
        subprocess.run(["mount", "--make-rprivate", point], capture_output=True)
        subprocess.run(["umount", "-l", point], capture_output=True)
    assert mount_points(folder) == []
    shutil.rmtree(folder, ignore_errors=True)


@contextlib.contextmanager
def small_disk(folder):
    """Covers the folder with a file system of 32 MiB."""
    mount("-t", "tmpfs", "-o", "size=32m,mode=755", "x", folder)
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


@contextlib.contextmanager
def full_disk(folder, free=0):
    """Fills a small_disk, apart from so many bytes."""
    assert os.path.ismount(folder)
    room = os.statvfs(folder)
    (folder / "filler").write_bytes(bytes(room.f_bavail * room.f_frsize - free))
    try:
        yield
    finally:
        (folder / "filler").unlink()
