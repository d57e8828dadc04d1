"""One short life of a fleet, which every change has to pass: `./dev test fleet-landing`. Each command does its main job once, and
the other files have its failures. The tests build on each other."""
import json
import tarfile
import types
from typing import Iterator

import pytest

from harness.fleet import Fleet, add_tls_host, refusal, voters, wait_ready, wait_tls_host
from harness.fleet_pods import add_image, fetch_in_pod, start_web
from harness.machines import Machines
from harness.monitored import issue_scraper
from harness.releases import Signer, boot_release, status, store

pytestmark = [pytest.mark.slow, pytest.mark.landing]
Site = types.SimpleNamespace

FLOATING = "10.0.0.100"
AS_ADA = "setpriv --reuid=1234 --regid=1234 --clear-groups env -C /home/ada HOME=/home/ada"
FIREWALL = "table inet filter { chain input { type filter hook input priority 0; policy drop; ct state established accept; }; }"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """The servers a and b, and the worker w."""
    with Machines() as machines:
        a, b, w = machines.boot_all("a", "b", "w")
        fleet = Fleet(a)
        fleet.join("server", b)
        fleet.join("worker", w)
        yield Site(fleet=fleet, keys="\n".join(fleet.keys), a=a, b=b, w=w)


def test_a_pod_is_reached_by_its_name_and_through_the_load_balancer(site: Site) -> None:
    add_image(site.a, site.w)
    site.a.sh("""stead vctl backend upsert -id web; stead vctl frontend upsert -id web -b web -route 'Path("/")'""")
    start_web(site.w)
    assert "from w" in fetch_in_pod(site.a)
    assert site.b.sh(f"curl -fsS http://{site.a.address}:8181/") == "from w"


def test_status_doctor_and_the_metrics_show_a_healthy_fleet(site: Site) -> None:
    a = site.a
    assert "The fleet is healthy: 2 servers and 1 worker." in a.until("stead status --all")
    seen = json.loads(site.w.sh("stead status --json"))
    assert [(machine["name"], machine["state"]) for machine in seen["machines"]] == [(name, "healthy") for name in "abw"]
    assert "ok       pods' network\n" in a.sh("stead doctor")
    scraper, pages = issue_scraper(site.fleet, a), ""
    for group in json.loads(a.sh("stead status --prometheus")):
        if group["targets"][0].startswith(f"{a.address}:"):
            pages += a.sh(f"curl -sSf {scraper} https://{group['targets'][0]}{group['labels']['__metrics_path__']}")
    for metric in "stead_fleet_rounds_total ", "etcd_server_has_leader 1", "flannel_ready 1", "skydns_etcd_current 1":
        assert metric in pages
    version = a.sh("stead --version").removeprefix("stead ")
    for metric in "stead_fleet_info", "stead_version", "vault_build_info", "flannel_build_info", "skydns_build_info", "vulcand_build_info":
        assert f'{metric}{{version="{version}"}} 1' in pages


def test_a_setting_reaches_its_machines_and_is_taken_back(site: Site) -> None:
    a, w = site.a, site.w
    assert "did you mean etcd.quota-backend-bytes" in refusal(a, "stead config set etcd.quota-backend-byte 1")
    a.sh("stead config set --role worker locksmith.REBOOT_STRATEGY off")
    w.sh("grep -i disabled /run/update-engine/coordinator.conf")
    assert "locksmith.REBOOT_STRATEGY" in a.sh("stead config list")
    a.sh("stead config unset --role worker locksmith.REBOOT_STRATEGY")
    w.until("grep etcd-lock /run/update-engine/coordinator.conf")


def test_a_worker_serves_the_floating_address_behind_its_firewall(site: Site) -> None:
    a, w = site.a, site.w
    add_tls_host(a)
    a.sh(f"stead config set floating-address {FLOATING}; stead config set balancer-workers w")
    wait_tls_host(w)
    w.sh(f"nft '{FIREWALL}'; stead firewall --apply --from 10.0.0.0/24")
    assert "443" in w.sh("stead firewall --for ufw")
    a.until(f"stead status | grep '^floating *{FLOATING} on'")
    assert site.b.sh(f"curl -fsS http://{FLOATING}:8181/; curl -fsS http://{w.address}:8181/").split() == ["from", "w"] * 2
    assert "stead" not in w.sh("stead firewall --remove --apply >&2; nft list table inet filter; nft delete table inet filter")


def test_a_worker_stops_being_a_balancer_and_becomes_one_again(site: Site) -> None:
    a, w = site.a, site.w
    assert "vulcand.w." in a.sh("stead etcdctl user list")
    a.sh("stead config unset balancer-workers")
    a.until("users=$(stead etcdctl user list) && [[ $users != *vulcand.w.* ]]")
    w.until("! systemctl is-active stead-vulcand stead-vip && test ! -e /etc/stead/pki/vulcand.pem")
    a.sh("stead config set balancer-workers w")
    wait_tls_host(w)
    a.until("stead status")


def test_an_administrator_works_through_a_login(site: Site) -> None:
    a, w = site.a, site.w
    token = site.fleet.vault(a, "token create -field=token -display-name=ada -policy=stead-administrator")
    w.sh(f"install -d -o 1234 /home/ada; {AS_ADA} {a.sh('stead login')} -", stdin=token)
    assert "token-ada" in a.sh("stead login --list")
    assert w.sh(f"{AS_ADA} stead config get floating-address") == FLOATING
    assert sorted(line[0] for line in w.sh(f"{AS_ADA} stead logs etcd -n 2").splitlines()) == list("aabb")
    name = w.sh(f"{AS_ADA} stead backup")
    assert "is complete" in w.sh(f"{AS_ADA} stead backup --verify {name}")
    w.sh(f"{AS_ADA} stead status --web >web 2>&1 & echo $! >pid")
    secret = w.until("grep -o 'http://.*' web")[-32:]
    assert '"health"' in w.sh(f"curl -s -H 'Authorization: Bearer {secret}' -d {{}} http://127.0.0.1:2394/api/status; kill $(<pid)")
    w.sh(f"{AS_ADA} stead logout")
    assert "person:" not in a.sh("stead etcdctl user list")


def test_the_authority_is_rotated(site: Site) -> None:
    old = site.w.sh("cat /etc/stead/pki/ca.pem")
    site.a.sh("stead rotate-ca")
    new = site.w.sh("cat /etc/stead/pki/ca.pem")
    assert new != old and new.count("BEGIN") == 1
    wait_ready(site.a, site.b, site.w)


def test_a_worker_moves_while_its_pod_runs(site: Site) -> None:
    w, address = site.w, "10.0.0.33"
    w.sh(f"ip address del {w.address}/24 dev eth0; ip address add {address}/24 dev eth0; ip route replace default via 10.0.0.254")
    assert f"at {address} now" in w.sh(f"stead move --address {address}")
    assert "from w" in fetch_in_pod(site.a)


def test_a_rollout_arms_the_worker_and_is_withdrawn(site: Site, tmp_path_factory: pytest.TempPathFactory) -> None:
    a, w, signer = site.a, site.w, Signer(tmp_path_factory.mktemp("key"))
    w.sh("systemctl stop stead-locksmithd")  # It would reboot the machine.
    for machine in a, w:
        store(machine.root / "srv/2", signer.release("2"))
        boot_release(machine, signer, "1")
    a.until("stead update start --dry-run /srv/2 | grep 'would go to 2 of'")
    a.sh("stead update start --skip a /srv/2")
    w.until("ls /run/stead-os/efivars/BootNext-* /run/reboot-required")
    assert status(a)["rollout"]["turns"] == ["w"] and "'2'" in a.sh("stead update status")
    a.sh("stead update stop")
    w.until("! ls /run/stead-os/efivars/BootNext-*")


def test_a_dead_worker_is_removed_and_a_server_leaves(site: Site) -> None:
    a = site.a
    assert "still responds" in refusal(a, "stead remove --dry-run w")
    site.w.destroy()
    assert "w has been removed" in a.sh("stead remove w")
    assert ".w." not in a.sh("stead etcdctl user list")
    site.b.sh("stead leave")
    assert site.b.sh("find /etc/stead/pki /var/lib/stead-fleet -mindepth 1") == ""
    wait_ready(a)
    assert voters(a) == ["a"]


def test_the_last_server_is_upgraded_lost_and_restored_on_another_machine(site: Site) -> None:
    a, b = site.a, site.b
    a.sh("stead etcdctl put /shared/k saved")
    site.fleet.vault(a, "kv put secret/shared/db password=saved")
    assert "are healthy" in a.sh("stead upgrade", stdin=site.keys)
    (b.root / "root/backup").write_bytes((a.root / a.sh("stead backup")[1:]).read_bytes())
    with tarfile.open(b.root / "root/backup") as backup:
        assert f"stead {json.load(backup.extractfile('backup.json'))['release']}" == a.sh("stead --version")
    a.destroy()
    b.sh("stead restore --set-data-aside /root/backup", stdin=site.keys)
    wait_ready(b)
    assert voters(b) == ["b"]
    assert b.sh("stead etcdctl get --print-value-only /shared/k") == site.fleet.vault(b, "kv get -field=password secret/shared/db") == "saved"
    wait_tls_host(b)
