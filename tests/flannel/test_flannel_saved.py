"""flanneld with --state-dir, on a host that boots while etcd is unreachable."""
import json
import pathlib
import shutil

import pytest

from harness.lan import Lan, lacks
from harness.wait import until

pytestmark = pytest.mark.skipif(bool(lacks("vxlan")), reason=lacks("vxlan") or "")


@pytest.fixture
def lan():
    with Lan() as made:
        made.configure("vxlan", EnableIPv6=True, IPv6Network="fd00:5::/48")
        yield made


def start(host):
    return host.start("--state-dir", host.dir / "state")


def cut_off(host):
    host.net.shell("nft 'table ip cut { chain out { type filter hook output priority 0; tcp dport 2379 reject with tcp reset; }; }'")


def reconnect(host):
    host.net.shell("nft delete table ip cut")


def power_off(host):
    host.stop()
    host.net.shell(f"ip link delete flannel.1; ip link delete flannel-v6.1; rm {host.subnet_file}*")
    cut_off(host)


def test_the_saved_lease_carries_traffic_and_is_confirmed_later(lan):
    peer, host = lan.host().start(), start(lan.host())
    before, mark = host.env, host.dir / "subnet.env.unconfirmed"
    power_off(host)
    assert start(host).env == before and mark.exists()
    for variable in "SUBNET", "IPV6_SUBNET":
        peer.reaches(host.overlay(variable))
    reconnect(host)
    until(lambda: not mark.exists())
    assert host.env == before


def test_a_subnet_that_has_gone_to_another_host_is_given_up(lan):
    host = start(lan.host())
    old, state = host.env["SUBNET"], host.dir / "state/state.json"
    power_off(host)
    key = json.loads(state.read_text())["own"]
    theirs = {**json.loads(lan.get(key)), "PublicIP": "198.18.9.9", "PublicIPv6": "2001:db8::99"}
    lan.put(key, theirs)
    reconnect(start(host))
    until(lambda: host.env.get("SUBNET", old) != old)
    host.stop()
    assert json.loads(lan.get(key)) == theirs and json.loads(state.read_text())["own"] != key
    assert old in (host.dir / "subnet.env.unconfirmed").read_text()


@pytest.mark.parametrize("length, logged", [(None, "using an interface"), (50, "ignoring the saved state")], ids=["copied", "damaged"])
def test_a_state_that_is_not_the_hosts_is_not_used(lan, length, logged):
    first, host = start(lan.host()), lan.host()
    state = shutil.copytree(first.dir / "state", host.dir / "state") / "state.json"
    state.write_text(state.read_text()[:length])
    cut_off(host)
    reconnect(host.spawn("--state-dir", state.parent).logs(logged))
    assert host.logs("msg=ready").env["SUBNET"] != first.env["SUBNET"] and "using the saved lease" not in host.log
    first.reaches(host.overlay())


def test_the_state_of_release_0_4_is_used(lan):
    """It is that of the second host, which knew the subnet of the first."""
    _, host = lan.host(), lan.host()
    (host.dir / "state").mkdir()
    shutil.copy(pathlib.Path(__file__).with_name("state-1.json"), host.dir / "state/state.json")
    cut_off(host)
    assert (start(host).env["SUBNET"], host.env["IPV6_SUBNET"]) == ("10.5.38.1/24", "fd00:5:0:1a::1/64")
    until(lambda: host.routes() == {"10.5.49.0/24"})
