"""Whole pods on a host of the test's own: their address, their ports, and the host's firewall."""
import pathlib
import shutil
import subprocess
import sys

import pytest

from harness.pods import WAITS, Pods
from harness.wait import until

SERVES = "while :; do echo hello | nc -l -p 80; done & until netstat -ltn | grep -q ':80 '; do sleep 0.01; done; " + WAITS

# Sends from one socket for ever, as clients of statsd and syslog do.
SENDER = """
import contextlib, socket, sys, time
s = socket.socket(type=socket.SOCK_DGRAM)
while True:
    with contextlib.suppress(OSError):  # A packet to 127.0.0.1 has no route while the rules change.
        s.sendto(b"x", (sys.argv[1], 8125))
    print("sent", flush=True)
    time.sleep(0.02)
"""
RECEIVER = "import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('', 8125)); s.recv(1)"
UNDELIVERED = "awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp"  # It counts datagrams for ports where nobody listens.


@pytest.fixture
def pods(rkt, host):
    yield Pods(rkt, host)
    for process in rkt.started:
        process.terminate()
        process.wait()
    host.run(*rkt.argv("gc", "--grace-period=0s"))


def test_the_pods_name_resolves_to_its_address(pods):
    script = "echo $(hostname -i) $(grep -c other /etc/hosts)"
    assert pods.run("--net=default:IP=172.16.28.9", *pods.app(script)).out == "172.16.28.9 0\n"
    assert pods.run("--net=default:IP=172.16.28.10", "--hostname=box", "--hosts-entry=192.0.2.7=other",
                    *pods.docker_app(script)).out == "172.16.28.10 1\n"
    assert pods.run("--net=none", *pods.app(script)).out == "127.0.0.1 0\n"


@pytest.mark.parametrize("users", [[], ["--private-users"]])
def test_a_low_port_that_no_image_declares_is_forwarded(pods, host, users):
    pods.start(*users, "--port=80-tcp:8080", *pods.app(SERVES))
    assert host.ask("127.0.0.1", 8080) == "hello"


def test_as_many_ports_as_the_limit_allows_are_forwarded(pods, host):
    ports = [f"--port={1000 + i}-tcp:127.0.0.1:{20000 + i}" for i in range(255)] + ["--port=80-tcp:8080"]
    pods.start(*ports, *pods.app(SERVES))
    assert host.ask("127.0.0.1", 8080) == "hello"
    assert "more than 256 forwarded ports" in pods.run(*ports, "--port=81-tcp:8081", *pods.app("true"), status=254).err


def test_a_network_that_failed_is_not_listed(rkt, pods):
    (rkt.config / "net.d").mkdir()
    (rkt.config / "net.d/bad.conf").write_text('{"name": "bad", "type": "ptp", "ipam": {"type": "host-local", "subnet": "x"}}')
    pods.run("--net=bad", *pods.app("true"), status=254)
    row = rkt("list", "--no-legend").out
    assert "ip4" not in row and "\nnetworks=\n" in rkt("status", row[:8]).out


def test_private_users_own_their_network_and_no_more(pods):
    sysctl = [{"name": "os/unix/sysctl", "value": {"net.ipv4.ip_default_ttl": "33"}}]
    script = "ping -c 1 172.16.28.1 >/dev/null && cat /proc/sys/net/ipv4/ip_default_ttl && ls /sys/class/net && ! ip link set eth0 down 2>&-"
    words = pods.run("--private-users", *pods.app(script, isolators=sysctl)).out.split()
    assert words[0] == "33" and "eth0" in words


@pytest.mark.parametrize("name", ["80", "0-tcp", "80-xyz", "65536-tcp", "90-80-tcp"])
def test_a_port_needs_a_name_or_a_number_and_a_protocol(rkt, name):
    said = rkt("prepare", "--insecure-options=image", f"--port={name}:8080", *Pods(rkt).app("true"), status=254)
    assert "--port=80-tcp:8080 forwards" in said.err


def send(host, address, netns=None):
    sender = subprocess.Popen(host.argv(sys.executable, "-c", SENDER, address, netns=host.inside(netns)), stdout=subprocess.PIPE)
    host.servers.append(sender)
    assert sender.stdout.readline()


@pytest.mark.parametrize("address", ["192.0.2.1", "127.0.0.1"])
def test_a_steady_udp_sender_reaches_whoever_has_the_port(rkt, pods, host, address):
    outside = host.neighbour()
    host.shell("nft 'add table ip t; add chain ip t c { type nat hook input priority 0; }; add rule ip t c ct state new counter'")
    send(host, address, outside if address == "192.0.2.1" else None)
    for _ in range(2):
        pod = pods.start("--port=8125-udp:8125", *pods.app(WAITS))
        until(lambda: int(rkt("enter", pod.uuid, "/bin/sh", "-c", UNDELIVERED).out) > 0)
        pod.process.terminate()
        pod.end()
    host.run(sys.executable, "-c", RECEIVER)
    host.shell("nft delete table ip t")


def test_flows_to_that_port_of_other_machines_stay(pods, host):
    if not pathlib.Path("/proc/net/nf_conntrack").exists():
        pytest.skip("this kernel does not list its flows in /proc")
    host.neighbour()
    pods.start(*pods.app(WAITS))  # Its rules make the kernel track flows.
    host.shell("echo 3600 >/proc/sys/net/netfilter/nf_conntrack_udp_timeout")
    host.run(sys.executable, "-c", "import socket; socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', ('192.0.2.2', 8125))")
    pods.start("--port=8125-udp:8125", *pods.app(WAITS))
    assert "dst=192.0.2.2" in host.shell("cat /proc/net/nf_conntrack")


FIREWALLS = {
    "iptables": "iptables -P FORWARD DROP; iptables -A FORWARD -s 172.17.0.0/16 -j ACCEPT",
    "nft": "nft 'add table inet mine; add chain inet mine fw { type filter hook forward priority 0; policy drop; }'",
}


@pytest.mark.parametrize("tool", FIREWALLS)
def test_a_firewall_that_drops_is_named_with_commands_that_work(pods, host, tool):
    if not shutil.which(tool) or (tool == "iptables" and "nf_tables" not in host.run("iptables", "--version")):
        pytest.skip(f"there is no {tool} for nftables")
    outside = host.neighbour()
    assert "firewall" not in pods.run(*pods.app("true")).err
    host.shell(FIREWALLS[tool])
    said = pods.run(*pods.app("true")).err
    assert 'has the policy DROP and no rule for network "default"' in said
    assert "firewall" not in pods.run("--net=default-restricted", *pods.app("true")).err
    host.shell("\n".join(line for line in said.splitlines() if line.startswith(f"  {tool} ")))
    pod = pods.start("--port=80-tcp:8080", *pods.app(f"ping -c 1 -W 60 192.0.2.2 >/dev/null || exit; {SERVES}"))
    assert host.ask("192.0.2.1", 8080, netns=outside) == "hello"
    pod.process.terminate()
    assert "firewall" not in pod.end().err
    host.shell("nft flush ruleset")
