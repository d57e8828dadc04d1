"""`stead firewall` on three servers, each behind another firewall that drops all but SSH."""
import concurrent.futures

import pytest

from harness.fleet import Fleet, refusal
from harness.guest import add_tools, add_web_image
from harness.machines import Machines

pytestmark = pytest.mark.slow
PODS = "10.244.0.0/14"
APPLY = f"stead firewall --apply --role server --from 10.0.0.0/29,fd00::/64 --pod-network {PODS},fd00:1::/48"
TURN_ON = {
    "nftables": """echo 'flush ruleset
        table inet filter {
            chain input { type filter hook input priority 0; policy drop; tcp dport 22 accept; }
            chain forward { type filter hook forward priority 0; policy drop; }
        }
        table ip second {
            chain in { type filter hook input priority 5; tcp dport 22 accept; counter drop; }
            chain guard { type filter hook forward priority 5; tcp dport 25 drop; }
        }' >/etc/nftables.conf; nft -f /etc/nftables.conf""",
    "ufw": "ufw allow 22/tcp; ufw allow 8181/tcp; ufw --force enable",
    "firewalld": """echo '<zone target="DROP"><service name="ssh"/></zone>' >/etc/firewalld/zones/public.xml
        systemctl kill -s HUP dbus; systemctl start firewalld; firewall-cmd --add-interface eth0""",
}


def on_each(machines, work):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(pool.map(work, machines))


def prepare(machine):
    add_tools(machine)
    add_web_image(machine)
    machine.sh(f"busybox httpd -p 22; busybox httpd -p 23\n{TURN_ON[machine.name]}\n{APPLY}")


@pytest.fixture(scope="module")
def world():
    with Machines() as machines:
        servers = machines.boot_all(*TURN_ON, servers=False)
        on_each(servers, prepare)
        Fleet(servers[0]).join("server", *servers[1:])
        yield servers, machines.boot("stranger", "10.0.0.100", servers=False)


def open_ports(client, server):
    said = client.sh("for p in 22 23 53 80 2379 2390 8181; do "
                     f"timeout 2 bash -c \": </dev/tcp/{server.address}/$p\" && echo $p & done; wait")
    return set(map(int, said.split()))


def test_a_pod_reaches_the_other_pods_by_name(world):
    servers, _ = world
    for m in servers:
        m.sh(f"systemd-run stead announce --name {m.name}.skydns.local --port 80 stead rkt run --net=pods example.com/web")
    for m, other in zip(servers, servers[1:] + servers[:1]):
        m.until(f"busybox nslookup -type=a {other.name}.skydns.local 127.0.0.1")
        assert other.name in m.sh(f"stead rkt run --net=pods --dns={m.address} example.com/web --exec /bin/busybox -- "
                                  f"timeout 20 /bin/busybox wget -qO- http://{other.name}.skydns.local/")


def test_a_second_run_follows_the_listeners_and_strangers_reach_only_those_and_ssh(world):
    servers, stranger = world
    servers[0].sh("stead vctl listener upsert -id web -proto http -addr 0.0.0.0:80")
    on_each(servers, lambda m: m.sh("stead firewall --apply"))  # It remembers --from.
    assert on_each(servers, lambda m: open_ports(stranger, m)) == [{22, 80, 8181}] * 3
    rules = on_each(servers, lambda m: m.sh("nft list ruleset"))
    assert "fd00:1::" not in "".join(rules) and rules[0].count("jump stead-") == 3


def test_a_run_that_drops_the_listeners_of_the_last_one_says_so(world):
    (nftables, *_), _ = world
    assert "last run" not in nftables.sh("stead firewall --apply --listeners 80,443 2>&1")
    assert "the last run had --listeners 80,443" in nftables.sh("stead firewall --apply 2>&1")
    assert "last run" not in nftables.sh("stead firewall 2>&1")


def test_an_emptied_record_does_not_open_the_ports_to_everybody(world):
    (nftables, *_), _ = world
    nftables.sh("cp /etc/stead/firewall.json /root; : >/etc/stead/firewall.json")
    try:
        assert "firewall.json is empty" in refusal(nftables, "stead firewall --apply")
    finally:
        nftables.sh("cp /root/firewall.json /etc/stead")


def test_the_advice_makes_the_rules_of_nftables_last(world):
    (nftables, other, _), _ = world
    advice = nftables.run("stead", "firewall").stderr.splitlines()[-1]
    nftables.sh(f"truncate -s -1 /etc/nftables.conf; {advice}; nft -f /etc/nftables.conf")  # Some editors write no last newline.
    assert open_ports(other, nftables) >= {22, 53, 2379, 2390}


def test_mistakes_are_refused(world):
    (nftables, _, firewalld), stranger = world
    for options, message in {"--from 10.0.0.1": "leaves out", "--from lan": "no address", "--role worker": "is a server",
                             "--listeners 0": "a port is", "--services dns": "no optional"}.items():
        assert message in refusal(nftables, f"stead firewall --apply {options}")
    assert "needs --from" in refusal(stranger, "stead firewall --role worker --clients ::1")
    assert "give --role" in refusal(stranger, "stead firewall")
    assert "found neither" in refusal(stranger, "stead firewall --role worker --apply")
    assert "could close a port" in refusal(firewalld, f"firewall-cmd --add-port 2222/tcp; {APPLY}")
    firewalld.sh("firewall-cmd --remove-port 2222/tcp")


def test_removal_leaves_the_operators_rules(world):
    servers, stranger = world
    assert PODS in servers[2].sh("firewall-cmd --list-sources")
    on_each(servers, lambda m: m.sh("stead firewall --remove --apply"))
    assert servers[2].sh("firewall-cmd --list-sources") == ""
    assert on_each(servers, lambda m: open_ports(stranger, m)) == [{22}, {22, 8181}, {22}]
    assert "stead" not in servers[0].sh("nft list ruleset; nft -f /etc/nftables.conf") + servers[1].sh("ufw show added")


def zone_of_pods(machine):
    return machine.sh(f"firewall-cmd --get-zone-of-source {PODS} 2>&1 || true")


@pytest.mark.parametrize("zone", ["trusted", "public"])
def test_a_pod_network_that_the_operator_has_bound_to_a_zone_stays_there(world, zone):
    (*_, firewalld), _ = world
    firewalld.sh(f"firewall-cmd --permanent --zone {zone} --add-source {PODS}; firewall-cmd --reload; {APPLY}")
    assert zone_of_pods(firewalld) == zone
    firewalld.sh("stead firewall --remove --apply")
    assert zone_of_pods(firewalld) == zone
    firewalld.sh(f"firewall-cmd --permanent --zone {zone} --remove-source {PODS}; firewall-cmd --reload")


def test_the_pods_follow_the_default_zone_until_the_rules_are_removed(world):
    (*_, firewalld), _ = world
    assert "warning" not in firewalld.sh(f"{APPLY} 2>&1; firewall-cmd --set-default-zone work; {APPLY} 2>&1")
    assert zone_of_pods(firewalld) == "work"
    firewalld.sh("firewall-cmd --set-default-zone public; stead firewall --remove --apply")
    assert zone_of_pods(firewalld) == "no zone"


@pytest.mark.parametrize("binding", ["source 10.0.0.0/8; firewall-cmd --reload", "interface pods"])
def test_the_operator_chooses_among_several_zones(world, binding):
    (*_, firewalld), _ = world
    said = firewalld.sh(f"firewall-cmd --permanent --zone trusted --add-{binding}; {APPLY} 2>&1")
    assert f"--zone ZONE --add-source {PODS}" in said
    assert zone_of_pods(firewalld) == "no zone"
    firewalld.sh(f"firewall-cmd --permanent --zone trusted --remove-{binding}")
