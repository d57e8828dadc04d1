"""Three servers with dual stack and Raft storage, each at the second address of its interface."""
import types

import pytest

from harness.fleet import Fleet, refusal, voters, wait_ready
from harness.fleet_pods import add_image, fetch_in_pod, start_web
from harness.machines import Machines

pytestmark = pytest.mark.slow


def start_client(machine, dns):
    machine.sh(f"systemd-run -u client -p Delegate=yes stead rkt run --service=client --net=pods --dns={dns} example.com/web -- httpd -f")
    machine.until("stead rkt enter client /busybox true")


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        a, b, c = servers = machines.boot_all("a", "b", "c")
        for n, server in enumerate(servers, 1):
            server.address = f"10.0.0.1{n}"
            server.sh(f"ip address add {server.address}/24 dev eth0; ip address add fd00::{n}/64 dev eth0 nodad")
        a.sh("echo 'max-txn-ops: 777' >>/etc/stead/etcd.yaml")
        fleet = Fleet(a, "--address", a.address, "--services=flannel,skydns --vault-storage=raft --pod-network=fd01::/48,10.8.0.0/16")
        for server in b, c:
            server.sh(f"{fleet.join_line['server']} --address {server.address}")
        yield types.SimpleNamespace(fleet=fleet, a=a, b=b, c=c)


def test_pods_reach_each_other_over_both_families(site):
    add_image(site.a, site.b)
    start_web(site.b)
    v4, v6 = site.b.sh(". /run/flannel/subnet.env; echo ${FLANNEL_SUBNET%1/*}2 [${FLANNEL_IPV6_SUBNET%1/*}2]").split()
    assert "from b" in fetch_in_pod(site.a, v4) and "from b" in fetch_in_pod(site.a, v6)


def test_a_server_that_has_lost_its_address_moves_and_keeps_its_settings(site):
    b = site.b
    start_client(b, "10.0.0.12")
    site.fleet.vault(site.a, "kv put secret/k v=1")
    b.sh("sed -i 's/^max-learners: .*/max-learners: 5/' /etc/stead/etcd.yaml")
    settings, subnets = b.sh("cat /etc/stead/etcd.yaml"), b.sh("cat /run/flannel/subnet.env")
    site.a.until(f"! VAULT_TOKEN={site.fleet.root_token} stead vault operator raft list-peers | grep false")
    b.sh("ip address del 10.0.0.12/24 dev eth0; mkdir -p /etc/stead/pki/vault.pem.new/in-the-way")
    assert "vault.pem" in refusal(b, "stead move")
    b.sh("rm -r /etc/stead/pki/vault.pem.new; stead move")
    assert "777" in settings and b.sh("cat /etc/stead/etcd.yaml") == settings.replace("10.0.0.12", "10.0.0.2")
    assert b.sh("cat /run/flannel/subnet.env") == subnets
    assert voters(b) == ["a", "b", "c"]


def test_a_running_pod_follows_the_move_and_a_new_one_with_the_old_address_degrades_the_fleet(site):
    a, b = site.a, site.b
    assert b.until("stead rkt enter client /busybox wget -qO- http://web.skydns.local/") == "from b"
    a.until("stead status")
    b.sh("systemctl stop client; systemctl reset-failed")
    start_client(b, "10.0.0.12")
    b.sh("stead ready --wait 1m")
    assert "PROBLEM  b: a former address is the DNS server of the pod client" in a.sh("stead status", status=1)


def test_the_first_server_moves_to_an_address_that_another_had(site):
    a = site.a
    a.sh("stead config set flannel.FLANNELD_HEALTHZ_IP 10.0.0.11")
    a.sh("ip address add 10.0.0.12/24 dev eth0; stead move --address 10.0.0.12")
    assert a.sh("grep -F 10.0.0.11 /etc/stead/flanneld.env").startswith("FLANNELD_HEALTHZ_IP=")
    wait_ready(site.b, site.c)
    site.b.until("! stead status | grep 'former address'")
    assert "10.0.0.12:8201" in site.fleet.vault(site.c, "operator raft list-peers")
    assert site.fleet.vault(a, "kv get -field=v secret/k") == "1"


def test_a_server_whose_place_was_taken_stops_its_etcd(site):
    key = "/stead/fleet/machines/c"
    site.a.sh(f"stead etcdctl get --print-value-only {key} | sed s/10.0.0.13/10.0.0.99/ | stead etcdctl put {key}")
    site.c.until("! systemctl is-active stead-etcd")
