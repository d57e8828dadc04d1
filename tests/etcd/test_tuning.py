"""Flags that upstream 3.6 added, and the form of --help."""
import pathlib
import re
import socket

import pytest

from harness.marks import needs_ours
from test_flags import etcd

pytestmark = needs_ours


def test_help_fits_a_terminal():
    text = etcd("--help").stdout
    assert "etcd grpc-proxy start" in text and [line for line in text.splitlines() if len(line) > 80] == []


def test_feature_gates_that_do_not_hold_are_named(new_server):
    s = new_server(args=["--feature-gates=CompactHashCheck=false,LeaseCheckpoint=true,InitialCorruptCheck=true,InitialCorruptCheck=false,Other=1,Bare"])
    assert re.findall(r'"gate":"(.*?)"', s.start().log) == ["InitialCorruptCheck=false", "Other=1", "Bare"]


def test_memory_is_locked_or_the_log_says_why_not(new_server):
    s = new_server(args=["--memory-mlock"]).start()
    s.api.Put(key=b"k", value=b"v")
    assert s.api.Hash().hash and s.api.Range(key=b"k").count == 1
    locked = not re.search(r"VmLck:\s+0 kB", pathlib.Path(f"/proc/{s.pid}/status").read_text())
    sanitized = b"__asan_init" in pathlib.Path(s.binary).read_bytes()  # its mlockall does nothing
    assert locked != ("--memory-mlock has no effect" in s.log) or sanitized


def test_ports_are_shared_only_on_request(new_server):
    s = new_server(args=["--socket-reuse-port"]).start()
    for port in s.port, s.peer_port:
        socket.create_server((s.host, port), reuse_port=True).close()
    s.args = []
    with pytest.raises(OSError):
        socket.create_server((s.host, s.restart().port), reuse_port=True).close()
