"""A disk that can be filled: a small tmpfs."""
import contextlib
import subprocess

import pytest

from harness.process import scratch_dir


@contextlib.contextmanager
def disk_of(size_mb):
    path = scratch_dir("small-disk")
    made = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_mb}m", "tmpfs", path], capture_output=True, text=True)
    if made.returncode != 0:
        path.rmdir()
        pytest.skip(f"cannot mount a tmpfs here: {made.stderr.strip()}")
    try:
        yield path
    finally:
        subprocess.run(["umount", "-l", path], check=True)
        path.rmdir()


def fill_up(path):
    """Takes all the space there is."""
    ballast = path / "ballast"
    with open(ballast, "ab", buffering=0) as f:
        for size in (1 << 20, 4096, 1):
            with contextlib.suppress(OSError):
                while True:
                    f.write(b"x" * size)
    return ballast
