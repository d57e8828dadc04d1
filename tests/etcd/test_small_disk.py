"""A member that cannot start for want of room says how much it wants, and that much is enough."""
import re
import subprocess

import pytest

from harness.marks import needs_ours
from harness.server import Server

pytestmark = needs_ours
APART = ["unshare", "--map-root-user", "--mount"]


class OnSmallDisk(Server):
    def __init__(self, size):
        super().__init__()
        self.size = size
        self.data_dir.mkdir()

    def command(self):
        return [*APART, "sh", "-c", f'mount -t tmpfs -o size={self.size},mode=700 small {self.data_dir} && exec "$@"', "sh", *super().command()]


def test_it_says_how_much_room_it_wants(tmp_path):
    if subprocess.run([*APART, "mount", "-t", "tmpfs", "small", tmp_path], capture_output=True).returncode:
        pytest.skip("cannot mount a tmpfs here")
    for size in ("4k", "20k", "8m"):
        with OnSmallDisk(size) as s:
            assert s.spawn().wait_exit() != 0
            wanted = re.search(r"has \d MiB free, and a member wants at least (\d+) MiB", s.log)
            assert wanted, s.log
    with OnSmallDisk(wanted[1] + "m") as s:
        s.start().api.Put(key=b"k", value=b"v")
        assert s.api.Range(key=b"k").kvs[0].value == b"v"
