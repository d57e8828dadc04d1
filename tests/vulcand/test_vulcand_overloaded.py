"""vulcand with an overloaded etcd, which accepts a connection at once and is slow to finish its handshake."""
import pytest

from harness.ring import needs
from harness.server import Server
from harness.slow_start import SlowStart
from harness.vulcand import new_vulcand
from test_vulcand_acme import New

__all__ = ["new_vulcand"]
pytestmark = needs("vulcand")


@pytest.mark.slow
def test_it_starts_and_its_api_writes(new_vulcand: New, fresh: Server) -> None:
    with SlowStart(fresh.port) as relay:
        v = new_vulcand(etcd=relay)
        status, body = v.api("POST", "backends", {"Backend": {"Id": "b", "Type": "http"}})
        assert status == 200, body
