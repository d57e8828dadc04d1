"""What kind of build is under test."""
import functools
import pathlib

from harness.rkt import rkt_binary
from harness.server import etcd_binary
from harness.vault import vault_binary


@functools.cache
def sanitized():
    """Whether one of the programs under test was built with AddressSanitizer."""
    programs = map(pathlib.Path, (etcd_binary(), vault_binary(), rkt_binary()))
    return any(path.is_file() and b"__asan_init" in path.read_bytes() for path in programs)
