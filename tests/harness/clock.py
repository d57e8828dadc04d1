"""A CRI server whose clock a test can put forward (tests/rkt/clock.c)."""
import os
import pathlib
import struct
from unittest import mock

from harness.cri import Cri
from harness.rkt import rkt_binary


class CriWithClock(Cri):
    ahead = 0

    def serve(self):
        self.write_clock()
        preload = dict(LD_PRELOAD=str(pathlib.Path(rkt_binary()).with_name("rkt-clock.so")), CLOCK_FILE=str(self.rkt.dir / "clock"),
                       ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
        with mock.patch.dict(os.environ, preload):
            return super().serve()

    def write_clock(self):
        with open(os.open(self.rkt.dir / "clock", os.O_WRONLY | os.O_CREAT), "wb") as file:  # It is mapped, and must not shrink.
            file.write(struct.pack("q", self.ahead))

    def skip(self, seconds):
        """What has reached the server is handled at the old time, and the timers that are due have run afterwards."""
        self.Version()
        self.ahead += seconds
        self.write_clock()
        self.Version()
        self.Version()
