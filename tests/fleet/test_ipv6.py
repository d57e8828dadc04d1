"""A server and a worker that have only IPv6, whose names and addresses change. The tests build on each other."""
import types

import pytest

from harness.fleet import Fleet, refusal, wait_ready
from harness.fleet_pods import add_image, fetch_in_pod, start_web
from harness.machines import Machines

pytestmark = pytest.mark.slow

FLOATING = "curl -sm 2 http://[fd00::200]:8181/none | grep 'not found'"
CURL = "curl -fsS --cacert /etc/stead/pki/ca.pem --cert /etc/stead/pki/client.pem"


@pytest.fixture(scope="module")
def site():
    """b is in no fleet."""
    with Machines() as machines:
        a, w, b = machines.boot_all("a", "w", "b", prefix="fd00::")
        fleet = Fleet(a, "--services=flannel,skydns,vulcand")
        w.sh(fleet.join_line["worker"] + " --address FD00:0::02")
        add_image(a, w)
        yield types.SimpleNamespace(fleet=fleet, a=a, w=w, b=b, keys="\n".join(fleet.keys))


def set_names(server, names):
    server.sh(f"stead config set names {names}")


def test_what_cannot_work_is_refused_before_any_change(site):
    site.b.sh("ip address add 10.0.0.3/32 dev lo")
    for command, reason in [
        ("stead init --pod-network 10.8.0.0/16", "needs an IPv6 network"),
        ("stead init --pod-network 10.8.0.0/16,fd01::/48", "eth0 needs both"),
        ("stead init --kubernetes /opt --pod-network fd00:10:96::/48", "overlaps the network of Kubernetes"),
        (site.fleet.join_line["worker"] + " --address 10.0.0.3", "have IPv6 addresses"),
    ]:
        assert reason in refusal(site.b, command)
    assert not (site.b.root / "var/lib/stead-fleet/machine.json").exists()


def test_status_and_doctor_find_nothing(site):
    assert '"fd00::2"' in site.a.sh("stead status --json")
    assert "not checked: the MTU" not in site.w.sh("stead doctor")


def test_a_pod_is_reached_by_name_and_through_the_load_balancer(site):
    site.a.sh("""stead vctl backend upsert -id web; stead vctl frontend upsert -id web -b web -route 'Path("/")'""")
    start_web(site.w)
    assert "from w" in fetch_in_pod(site.a)
    assert site.b.sh("curl -fsS http://[fd00::1]:8181/") == "from w"


def test_clients_use_a_further_name_and_an_address_that_arrives_later(site):
    a, w = site.a, site.w
    set_names(a, "Fleet.test,10.0.0.100,fd00::100")
    a.until("openssl s_client -connect 127.0.0.1:8200 </dev/null | openssl x509 -text | grep 10.0.0.100")
    a.sh("ip address add 10.0.0.100/24 dev eth0; ip address add fd00::100/64 dev eth0 nodad preferred_lft 0")
    w.sh("ip address add 10.0.0.2/24 dev eth0; echo fd00::1 fleet.test >>/etc/hosts")
    for host in "fleet.test", "10.0.0.100":
        for rest in "2379/health", "8200/v1/sys/health", "2390/v1/hello -d {}":
            w.until(f"{CURL} https://{host}:{rest}")
    assert "403" in refusal(w, f"{CURL} https://10.0.0.100:8200/v1/sys/metrics")


def test_vault_sees_the_clients_own_address_at_a_further_one(site):
    for bound, status in ("fd00::1,10.0.0.100,fd00::100,127.0.0.1", "403"), ("10.0.0.2,fd00::2", "200"):
        site.fleet.vault(site.a, f"write auth/token/roles/bound token_bound_cidrs={bound}")
        token = site.fleet.vault(site.a, "token create -role=bound -policy=default -field=token")
        for host in "10.0.0.100", "[fd00::100]":
            assert status == site.w.sh(f"{CURL} -o /dev/null -w '%{{http_code}}' -H 'X-Vault-Token: {token}' "
                                       f"https://{host}:8200/v1/auth/token/lookup-self", status=None)
    site.a.sh("""grep -rq '"remote_address":"10.0.0.2"' /var/log/stead-vault""")


def test_an_address_that_is_no_longer_listed_is_closed(site):
    a = site.a
    a.sh("ip address del fd00::100/64 dev eth0")
    set_names(a, "fleet.test")
    a.until("! { ss -ltn | grep -E '10.0.0.100:(2379|8200)' || openssl x509 -text -in /etc/stead/pki/vault.pem | grep 10.0.0.100; }")


def test_a_copy_of_a_disk_does_not_take_over_its_running_original(site):
    for original in site.w, site.a:
        files = original.sh("tar -cC / var/lib/stead-fleet/{machine,roster}.json etc/stead/pki | base64")
        site.b.sh("base64 -d | tar -xC /", stdin=files)
        assert f"still runs at {original.address}" in refusal(site.b, "stead move")
        site.b.sh("rm -r /var/lib/stead-fleet /etc/stead/pki")


def test_both_share_a_floating_address(site):
    site.a.sh("stead config set floating-address FD00:0::200; stead config set balancer-workers w")
    site.w.until("systemctl is-active stead-vip && systemctl is-active stead-vulcand")
    site.b.until(FLOATING)


def test_a_worker_moves_while_its_pod_runs(site):
    site.w.sh("ip address add fd00::22/64 dev eth0 nodad; ip address del fd00::2/64 dev eth0")
    assert "stead move" in site.w.sh("stead doctor", status=None) and "stead move" in refusal(site.w, "stead leave")
    assert "at fd00::22 now" in site.w.sh("stead move")
    assert "already" in site.w.sh("stead move")
    assert "from w" in fetch_in_pod(site.a)


def test_the_only_server_boots_at_another_address_and_its_worker_follows(site):
    subnet = site.a.sh("grep SUBNET /run/flannel/subnet.env")
    site.a.poweroff()
    site.b.until(FLOATING)
    site.a.boot("fd00::11")
    assert "unseal keys" in refusal(site.a, "stead move")
    assert "could not be told" not in site.a.sh("stead move", stdin=site.keys)
    assert site.a.sh("grep SUBNET /run/flannel/subnet.env") == subnet
    wait_ready(site.w)
    site.w.sh("systemctl stop stead-vip")
    site.b.until(FLOATING)


def test_a_backup_is_restored_elsewhere_and_the_worker_is_told_where(site):
    site.a.sh("stead etcdctl put /shared/k v; stead backup")
    (site.b.root / "root/backup.tar").write_bytes(max((site.a.root / "var/backups/stead").glob("*.tar")).read_bytes())
    assert "still responds at fd00::11" in refusal(site.b, "stead restore /root/backup.tar")
    site.a.poweroff()
    # A machine that cannot hold the floating address is restored all the same.
    site.b.sh("mv /dev/net/tun{,.away}; stead restore /root/backup.tar; mv /dev/net/tun{.away,}", stdin=site.keys)
    site.w.until(FLOATING)
    site.w.sh("stead move --server fd00::3")
    assert site.w.until("stead etcdctl get --print-value-only /shared/k") == "v"
