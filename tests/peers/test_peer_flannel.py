"""The original's flanneld and ours in one network, on our etcd and the original's. PEER_FLANNELD names the original."""
import os
import re

import pytest

from harness.lan import Lan, lacks
from harness.server import etcd_binary, peer_binary

ORIGINAL = os.environ.get("PEER_FLANNELD")


@pytest.mark.skipif(not ORIGINAL, reason="PEER_FLANNELD names no flanneld")
@pytest.mark.parametrize("etcd", ["ours", "original"])
@pytest.mark.parametrize("backend, kind", [("vxlan", "vxlan"), ("host-gw", "veth"), ("udp", "tun"), ("ipip", "ipip"), ("wireguard", "wireguard")])
def test_both_share_a_network_and_ours_takes_over_a_host(etcd, backend, kind):
    binary = etcd_binary() if etcd == "ours" else peer_binary()
    if lacks(kind) or not binary:
        pytest.skip(lacks(kind) or "PEER_ETCD names no etcd")
    with Lan(binary) as lan:
        lan.configure(backend, EnableNFTables=True)
        theirs, ours = lan.host().start(binary=ORIGINAL), lan.host().start()
        ours.reaches(theirs.overlay())
        theirs.reaches(ours.overlay())
        shapes = [re.sub(r'"(PublicIP|VtepMAC|PublicKey)":"[^"]*"', r"\1", lan.get(host.key)) for host in (theirs, ours)]
        assert shapes[0] == shapes[1]
        before = theirs.env
        assert {**before, "SUBNET": ""} == {**ours.env, "SUBNET": ""}
        theirs.kill()
        assert theirs.start(binary=ours.binary).env == before
        theirs.reaches(ours.overlay())
        assert "level=error" not in theirs.fresh_log()
