"""`--close-firewall` on machines with public addresses, as a stranger and the operator meet it. The tests build on each other."""
import types

import pytest

from harness.fleet import Fleet, refusal, wait_ready
from harness.guest import add_web_image
from harness.machines import Machines

pytestmark = pytest.mark.slow
PUBLIC = "198.51.100."
PORTS = 22, 23, 53, 80, 2222, 2379, 2380, 2390, 8080, 8181, 8182, 8200, 8201
PAGE = "timeout 20 /bin/busybox wget -qO-"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        a, b, v, w, stranger = machines.boot_all("a", "b", "v", "w", "stranger", prefix=PUBLIC)
        for machine in a, v, stranger:
            machine.start_sshd()
        for machine in a, v, w:
            add_web_image(machine)
            machine.sh("systemd-run busybox httpd -f -p 23")
        # The operator's SSH is on another port, and the command is typed through it.
        a.sh("echo Port 2222 >>/etc/ssh/sshd_config; systemctl restart ssh")
        operator = types.SimpleNamespace(sh=lambda line, **kw: stranger.sh(f"ssh -p 2222 {a.address} {line} 2>&1", **kw))
        fleet = Fleet(operator, "--close-firewall")
        fleet.join("server", b)
        fleet.join("worker", v, w)
        yield types.SimpleNamespace(a=a, b=b, v=v, w=w, stranger=stranger, fleet=fleet, machines=machines)


def open_ports(client, address):
    said = client.sh(f"for p in {' '.join(map(str, PORTS))}; do timeout 2 bash -c \": </dev/tcp/{address}/$p\" && echo $p & done; wait")
    return set(map(int, said.split()))


def wait_open(client, machine, port, is_open=True):
    client.until(f"{'' if is_open else '!'} timeout 1 bash -c ': </dev/tcp/{machine.address}/{port}'")


def test_a_stranger_reaches_only_ssh_the_load_balancer_and_a_servers_agent(site):
    assert open_ports(site.stranger, site.a.address) == {2222, 2390, 8181}
    assert open_ports(site.stranger, site.v.address) == {22}
    assert open_ports(site.v, site.a.address) >= {23, 53, 2379, 8200}
    assert "NOERROR" in site.v.sh(f"dig +time=2 @{site.a.address} skydns.local SOA")
    site.stranger.sh(f"dig +time=1 +tries=1 @{site.a.address} skydns.local SOA", status=9)
    assert "healthy" in site.a.until("stead status")


def test_only_the_missing_wireguard_is_warned_of(site):
    for said in site.fleet.output, site.a.sh("stead doctor", status=None):
        assert "neither encrypted nor authenticated" in said and "has not closed its ports" not in said


def test_pods_of_two_workers_reach_each_other_and_a_stranger_reaches_only_a_published_port(site):
    v, w, stranger = site.v, site.w, site.stranger
    v.sh("systemd-run stead announce --name v.skydns.local --port 80 stead rkt run --net=pods example.com/web")
    pod = w.until("dig +short @127.0.0.1 v.skydns.local | grep ^10")
    assert "v" in w.until(f"stead rkt run --net=pods --dns={w.address} example.com/web --exec /bin/busybox -- {PAGE} http://v.skydns.local/")
    # A neighbour can route to the pods' network.
    stranger.sh(f"ip route add 10.244.0.0/14 via {v.address}")
    assert open_ports(stranger, pod) == set()
    # As the gateway, it even gets the responses if it claims an address of that network.
    stranger.sh("ip address add 10.247.255.9/32 dev eth0")
    site.b.sh(f"ip route replace default via {stranger.address}")
    stranger.sh(f"curl -skm 2 --interface 10.247.255.9 https://{site.b.address}:8200/v1/sys/health", status=28)
    v.sh("""cd /root; stead rkt image build --name=example.com/published --port=http:tcp:80 --output=published.aci root /bin/busybox httpd -f -h /www
        stead rkt --insecure-options=image fetch published.aci; systemd-run stead rkt run --port=http:8080 example.com/published""")
    assert stranger.until(f"curl -fsm 2 {v.address}:8080") == "v"


def test_the_rules_follow_ssh_the_listeners_and_the_settings(site):
    a, stranger = site.a, site.stranger
    a.sh("stead vctl listener upsert -id web -proto http -addr 0.0.0.0:80")
    wait_open(stranger, site.b, 80)
    # Neither a stopped agent nor a damaged roster keeps SSH from being followed.
    a.sh("""systemctl stop stead-fleet; cd /var/lib/stead-fleet; cp roster.json /root; echo damaged >roster.json
        sed -i s/2222/2200/ /etc/ssh/sshd_config; systemctl restart ssh""")
    stranger.until(f"ssh -o ConnectTimeout=2 -p 2200 {a.address} true")
    a.sh("cp /root/roster.json /var/lib/stead-fleet; systemctl start stead-fleet; stead config set --role worker firewall-ports 23,60000-61000/udp")
    wait_open(stranger, site.w, 23)
    assert 23 not in open_ports(stranger, a.address)
    a.sh(f"stead config set firewall-clients {stranger.address}")
    wait_open(stranger, a, 8200)
    a.sh("stead config unset firewall-clients; stead config unset --role worker firewall-ports")
    wait_open(stranger, site.w, 23, is_open=False)


def test_ssh_by_socket_activation_is_open_and_a_users_program_of_that_name_is_not(site):
    site.w.sh(r"""printf '[Socket]\nListenStream=2222\n' >/etc/systemd/system/ssh.socket
        printf '[Service]\nExecStart=sleep 1000\n' >/etc/systemd/system/ssh.service
        install /usr/bin/python3 /opt/sshd; systemd-run --uid=nobody /opt/sshd -m http.server 8080
        until curl -so /dev/null 127.0.0.1:8080; do sleep 0.1; done; systemctl daemon-reload; systemctl start ssh.socket""")
    wait_open(site.stranger, site.w, 2222)
    assert open_ports(site.stranger, site.w.address) == {2222}


def test_the_rules_return_after_a_flush_a_stop_and_a_reboot(site):
    v, stranger = site.v, site.stranger
    v.sh("nft flush ruleset")
    wait_open(stranger, v, 2390, is_open=False)
    v.sh("systemctl stop stead-firewall; nft list table inet stead-firewall")
    v.until("systemctl is-active stead-firewall")
    v.reboot()
    assert open_ports(stranger, v.address) == {22}
    started = v.sh("systemctl show -P ActiveEnterTimestampMonotonic stead-firewall; systemctl show -P InactiveExitTimestampMonotonic stead-fleet")
    assert int(started.split()[0]) < int(started.split()[1])
    v.sh("systemctl mask --now stead-firewall")
    # Just after the reboot, a probe may fail too.
    site.a.until("said=$(! stead status) && grep 'close the firewall' <<<$said")
    v.sh("systemctl unmask stead-firewall")
    wait_ready(v)
    assert "found neither ufw" in refusal(v, "stead firewall --apply")


def test_a_boot_with_a_damaged_roster_stays_closed(site):
    v = site.v
    v.sh("systemctl stop stead-fleet; cd /var/lib/stead-fleet; cp roster.json /root; echo damaged >roster.json")
    v.reboot()
    v.sh("systemd-run busybox httpd -f -p 23")
    wait_open(site.a, v, 23)
    assert open_ports(site.stranger, v.address) == {22}
    v.sh("cp /root/roster.json /var/lib/stead-fleet")
    wait_ready(v)


def test_machines_move_to_a_second_address_which_the_kernel_would_not_choose(site):
    for machine, address in (site.v, f"{PUBLIC}33"), (site.b, f"{PUBLIC}22"):
        machine.sh(f"ip address add {address}/24 dev eth0; stead move --address {address}")
        site.a.until(f"! nft list set inet stead-firewall machines4 | grep -w {machine.address}")
        assert machine.sh(f"curl -fskm 5 https://{site.a.address}:8200/v1/sys/health?standbyok=true")
    site.a.until("stead status")


def test_a_machine_closes_alone_and_opens_when_it_leaves(site):
    a, w, stranger = site.a, site.w, site.stranger
    a.sh("stead config unset close-firewall")
    wait_open(stranger, a, 2379)
    wait_open(stranger, w, 23)
    assert f"{a.address} is a public address, and stead has not closed its ports" in a.sh("stead doctor", status=None)
    w.sh(f"{site.fleet.join_line['worker']} --close-firewall")
    assert 23 not in open_ports(stranger, w.address)
    assert "OPENS ALL PORTS" in w.sh("stead leave 2>&1") and 23 in open_ports(stranger, w.address)
    assert "has not closed its ports" in w.sh(f"{site.fleet.join_line['worker']} 2>&1")


def test_a_machine_that_cannot_obey_refuses_the_setting(site):
    site.w.sh("mv /usr/sbin/nft /opt")
    said = refusal(site.a, "stead config set close-firewall true")
    assert " w: " in said and "needs the package nftables" in said
    site.w.sh("stead leave")
    assert "needs the package nftables" in refusal(site.w, f"{site.fleet.join_line['worker']} --close-firewall")
    for key, value in ("firewall-ports", "70000"), ("firewall-clients", "laptop"), ("close-firewall", "yes"):
        assert "expected" in refusal(site.a, f"stead config set {key} {value}")
    assert "no worker nosuch" in refusal(site.a, r"printf 'firewall-ports 25\nbalancer-workers nosuch\n' >/root/two; stead config load /root/two")
    assert "firewall-ports" not in site.a.sh("stead config list")
    site.a.sh("stead config set close-firewall true")
    wait_open(site.stranger, site.a, 2379, is_open=False)
