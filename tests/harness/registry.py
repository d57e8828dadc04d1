"""Debian's docker-registry on a free port of loopback, its data in a folder of the test's."""
import contextlib
import os
import socket
import subprocess

import pytest

from .ports import free_ports
from .rkt import ROOT
from .wait import until

REGISTRY = next((p for p in (os.environ.get("PEER_REGISTRY"), "/usr/bin/docker-registry",
                             ROOT / ".cache/peer/usr/bin/docker-registry") if p and os.access(p, os.X_OK)), None)


@contextlib.contextmanager
def real_registry(folder):
    """Yields its HOST:PORT."""
    if not REGISTRY:
        pytest.skip("no docker-registry: ./dev setup test unpacks it")
    port, = free_ports(1)
    host = f"127.0.0.1:{port}"
    (folder / "config.yml").write_text(
        f"version: 0.1\nlog: {{level: error}}\nstorage: {{filesystem: {{rootdirectory: {folder}/data}}}}\n"
        f"http: {{addr: '{host}'}}\n")
    process = subprocess.Popen([REGISTRY, "serve", folder / "config.yml"], stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL)

    def listens():
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0
    try:
        until(listens)
        yield host
    finally:
        process.kill()
        process.wait()
