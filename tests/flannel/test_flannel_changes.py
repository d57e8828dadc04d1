"""flanneld after changes by an operator: copied files, reservations, new configurations, and what others have left."""
import contextlib
import json
import shutil

import pytest

from harness.lan import ETCD, PREFIX, Lan, Namespace, lacks
from harness.ring import program
from harness.wait import until

pytestmark = pytest.mark.skipif(bool(lacks("vxlan")), reason=lacks("vxlan") or "")
NETWORK = {"Network": "10.5.0.0/16"}


@pytest.fixture
def lan(request):
    with Lan(v2=getattr(request, "param", "v3") == "v2") as made:
        made.configure("vxlan")
        yield made


def test_a_copy_of_the_state_does_not_take_the_subnet(lan):
    a, b = lan.host().start(), lan.host()
    before = a.env
    for path in a.dir.glob("subnet.env*"):
        shutil.copy(path, b.dir)
    assert b.start().env["SUBNET"] != before["SUBNET"]
    assert a.env == before and json.loads(lan.get(a.key))["PublicIP"] == a.ip


def test_a_copied_wireguard_key_is_reported(lan):
    if lacks("wireguard"):
        pytest.skip(lacks("wireguard"))
    lan.configure("wireguard")
    a, b = lan.host().start(), lan.host()
    shutil.copy(a.dir / "wgkey", b.dir)
    assert "this host's WireGuard key" in b.start().log


def test_a_reservation_for_a_running_host_applies_at_its_next_start(lan):
    lan.configure("vxlan", SubnetMax="10.5.9.0")
    a = lan.host().start()
    old = a.key
    lan.put(f"{PREFIX}/subnets/10.5.200.0-24", {"PublicIP": a.ip})
    assert a.logs("ignoring a lease").key == old
    a.stop()
    assert a.start().env["SUBNET"] == "10.5.200.1/24" and lan.get(old) == ""


@pytest.mark.parametrize("variable, stale", [("SUBNET", "198.18.7.7"), ("IPV6_SUBNET", "2001:db8::77")])
def test_a_route_that_the_original_left_is_preceded_and_kept(lan, variable, stale):
    lan.configure("host-gw", EnableIPv6=True, IPv6Network="fd00:5::/48")
    a, b = lan.host(), lan.host().start()
    subnet = b.env[variable].replace(".1/", ".0/").replace("::1/", "::/")
    a.net.run("ip", "route", "add", subnet, "via", stale)
    assert "level=error" not in a.start().log
    a.reaches(b.overlay(variable))
    b.stop()
    lan.ctl("del", "--prefix", f"{PREFIX}/subnets/{b.key.rsplit('/', 1)[1]}")
    until(lambda: f"via {stale} " in a.net.run("ip", "route", "get", b.overlay(variable)))


@pytest.mark.skipif(not shutil.which("iptables-nft"), reason="needs iptables")
def test_forward_rules_are_recognized_after_iptables_restore(lan):
    a = lan.host()
    a.net.shell("iptables-nft -P FORWARD DROP")
    a.start().stop()
    a.net.shell("rules=$(iptables-nft-save -t filter); echo \"$rules\" | iptables-nft-restore")
    assert a.start().net.run("iptables-nft", "-S", "FORWARD").count("-j ACCEPT") == 2


def test_a_running_host_refuses_a_mistaken_configuration(lan):
    a = lan.host().start("--public-ip=10.9.9.9")
    before = a.env
    for config, said in [({**NETWORK, "Backends": {"Type": "vxlan"}}, "unknown members: Backends"),
                         ({**NETWORK, "Backend": {"Type": "vxlan", "VIN": 2}}, "unknown members: VIN"), (NETWORK, "has no Backend"),
                         ({"Network": "10.0.0.0/8", "Backend": {"Type": "vxlan"}}, "own address")]:
        lan.put(f"{PREFIX}/config", config)
        a.logs(f"is not used.*{said}")
    assert a.env == before


def test_a_restart_with_another_vni_removes_only_the_old_device(lan):
    a = lan.host().start()
    a.stop()
    a.net.shell("ip link add flannel.9 type vxlan id 9 dstport 8472")
    lan.configure("vxlan", {"VNI": 2})
    links = a.start().net.run("ip", "link")
    assert [n for n in (1, 2, 9) if f"flannel.{n}" in links] == [2, 9]


def test_the_network_may_cover_the_hosts_but_its_subnets_may_not(lan):
    lan.configure("vxlan", Network="198.0.0.0/8")
    a = lan.host()
    assert a.spawn().logs(f"the address {a.ip} of eth0 is among those for pods").process.wait() == 1
    lan.configure("vxlan", Network="198.0.0.0/8", SubnetMin="198.19.0.0")
    a.start().reaches(lan.host().start().overlay())


def test_two_networks_cannot_share_a_subnet_file(lan):
    a, second = lan.host().start(), lan.host()
    second.net, second.subnet_file = a.net, a.subnet_file
    assert second.spawn("--etcd-prefix=/other").logs("its own --subnet-file").process.wait() == 1


@pytest.mark.slow
def test_a_subnet_file_that_was_overwritten_stays_and_a_missing_one_returns(lan):
    a = lan.host().start("--healthz-port=8080")
    before = a.env
    a.subnet_file.write_text("DOCKER_OPTS=x\n")
    a.net.shell("ip link del flannel.1")
    until(lambda: "flannel.1" in a.net.run("ip", "link"))
    assert a.get("/readyz") == "flanneld is ready" and a.env == {"DOCKER_OPTS": "x"}
    a.subnet_file.unlink()
    a.net.shell("ip link del flannel.1")
    until(lambda: a.env == before)


@pytest.mark.slow
@pytest.mark.parametrize("lan", ["v3", "v2"], indirect=True)
def test_the_password_comes_from_the_environment_and_is_never_logged(lan, monkeypatch):
    if lan.v2:
        for path, body in [("users/root", '{"user":"root","password":"right-secret"}'), ("enable", ""), ("roles/guest", None)]:
            request = ["-X", "DELETE", "-u", "root:right-secret"] if body is None else ["-X", "PUT", "-d", body]
            lan.switch.run("curl", "-sf", "--noproxy", "*", *request, f"{ETCD}/v2/auth/{path}")
    else:
        for command in ("user add root:right-secret", "role add root", "user grant-role root root", "auth enable"):
            lan.ctl(*command.split())
    monkeypatch.setenv("FLANNELD_ETCD_PASSWORD", "wrong-secret")
    a = lan.host().spawn("--etcd-username=root", "-v=9").logs("cannot follow etcd")
    assert a.stop() == 0 and not a.env
    monkeypatch.setenv("FLANNELD_ETCD_PASSWORD", "right-secret")
    assert a.start().env and "-secret" not in a.log


@pytest.mark.parametrize("lan, prefix", [("v3", "//coreos.com//network/"), ("v2", "coreos.com/./network")], indirect=["lan"])
def test_what_templates_leave_in_a_command_line_is_ignored(lan, prefix):
    a = lan.host().start(f"--etcd-endpoints={ETCD},", f"--etcd-prefix={prefix}", "")
    assert lan.get(a.key)


def test_iface_can_reach_takes_the_source_address_of_the_route(lan):
    a = lan.host()
    a.net.shell("ip addr add 192.0.2.1/24 dev eth0; ip route add 203.0.113.0/24 via 192.0.2.9")
    assert json.loads(lan.get(a.start("--iface-can-reach=203.0.113.1").key))["PublicIP"] == "192.0.2.1"


def test_a_static_route_to_a_peers_subnet_stays_and_is_reported(lan):
    a, b = lan.host(), lan.host().start()
    subnet = b.env["SUBNET"].replace(".1/", ".0/")
    a.net.shell(f"ip route add {subnet} via 198.18.255.1 proto static")
    a.spawn().logs(f"did not make is in the place of the route to {subnet}")
    assert not a.routes() and "proto static" in a.net.run("ip", "route", "show", subnet)
    a.net.shell(f"ip route del {subnet}")
    until(lambda: a.routes() == {subnet})


@pytest.mark.parametrize("flags, address", [
    (["--iface-regex=^192\\.0"], "192.0.2.1"), (["--iface-regex=^none", "--iface-regex=^up"], "192.0.2.1"),
    (["--iface-regex=^up", "--iface=eth0"], "198.18.0.2")])
def test_iface_regex_matches_addresses_and_names_after_iface(lan, flags, address):
    a = lan.host()
    a.net.shell("ip link add up1 up type veth peer name end1; ip link set end1 up; ip addr add 192.0.2.1/24 dev up1")
    assert json.loads(lan.get(a.start(*flags).key))["PublicIP"] == address


def test_what_cannot_work_is_named_and_takes_no_subnet(lan):
    for backend, options, members, flags, words in [
            ("host-gw", {}, {}, ["--public-ip=192.0.2.1"], "does not work through NAT"),
            ("vxlan", {"MTU": 100}, {}, [], "MTU of 100 is too small"),
            ("vxlan", {}, {}, ["--iface-regex=("], "--iface-regex '\\('"),
            ("udp", {}, {"EnableIPv6": True, "IPv6Network": "fd00:5::/48"}, [], "does not carry IPv6"),
            ("extension", {"PreStartupCommand": "ls /no/such/file"}, {}, [], "No such file")]:
        lan.configure(backend, options, **members)
        a = lan.host().spawn(*flags).logs(words)
        a.stop()
        assert not a.env and not lan.ctl("get", "--prefix", f"{PREFIX}/subnets/"), words


def test_a_command_that_hangs_does_not_delay_the_stop(lan):
    a = lan.host()
    (a.dir / "hang").write_text(f"touch {a.dir}/began; exec sleep 600")
    lan.configure("extension", {"PreStartupCommand": f"sh {a.dir}/hang"})
    a.spawn()
    until((a.dir / "began").exists)
    assert a.stop() == 0


@pytest.mark.parametrize("word, message", [
    ("--kube-subnet-mgr", "not supported"), ("--subnet-file=", "must not be empty"), ("--subnet-lease-ttl=1500ms", "whole seconds"),
    ("--public-ip=2001:db8::1", "of that family"), ("--iface-can-reach=name", "not an IP address"), ("false", "--flag=false")])
def test_wrong_flags_end_with_status_2(tmp_path, word, message):
    with contextlib.closing(Namespace()) as net:
        done = net.attempt(program("flanneld"), f"--subnet-file={tmp_path}/env", "--ip-masq", word)
    assert done.returncode == 2 and message in done.stderr
