"""The floating address, and vulcand on a worker. The tests build on each other."""
import types
from typing import Iterator

import pytest

from harness.fleet import add_tls_host, found, refusal, wait_tls_host
from harness.machines import Machines
from harness.sandbox import LANDLOCK_ABI

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

ADDRESS = "10.0.0.100"
HOLDS = f"ip address | grep {ADDRESS}"
TRACES = "ls -d /etc/stead/pki/v{ip,ulcand}* /var/lib/stead-fleet/v* /var/lib/stead-vulcand/* || true"
STATES = "systemctl is-active stead-vulcand stead-vip || true"
AS_VULCAND = "stead etcdctl --cert /root/vulcand.pem --key /root/vulcand.pem"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Machines() as machines:
        fleet, a, w = found(machines, "a", "w", ["--services=skydns,vulcand"])
        yield Site(fleet=fleet, a=a, w=w)


def test_only_the_server_gets_the_address(site: Site) -> None:
    assert "the machine w" in refusal(site.a, f"stead config set floating-address {site.w.address}")
    site.w.sh("ip address add 10.0.0.99/24 dev eth0")
    for verdict in "accept", "drop", "reject with icmp type admin-prohibited":
        site.w.sh(f"nft 'add table ip t; add chain ip t i {{ type filter hook input priority 0; ip daddr 10.0.0.99 {verdict}; }}'")
        assert "is in use" in refusal(site.a, "stead config set floating-address 10.0.0.99")
        site.w.sh("nft delete table ip t")
    assert "cannot ask for" in site.a.sh("stead config set --dry-run floating-address 192.0.2.7 2>&1")
    assert site.a.sh(STATES).split() == ["active", "inactive"]
    site.a.sh(f"stead config set floating-address {ADDRESS}")
    site.w.until(f"stead status | grep '^floating *{ADDRESS} on a$'")
    site.w.sh(f"curl -sm 20 {ADDRESS}:8181")
    assert site.w.sh(TRACES) == ""
    assert f"no machine that responds holds {ADDRESS}" in site.a.sh("systemctl stop stead-vip; stead status", status=1)
    site.a.sh(f"stead repair; {HOLDS}")


@pytest.mark.no_sanitizer(reason="a build with a sanitizer has no sandbox")
@pytest.mark.skipif(LANDLOCK_ABI < 1, reason="the kernel has no Landlock")
def test_the_units_allow_the_whole_sandbox(site: Site) -> None:
    site.a.sh(f"stead config set floating-address {ADDRESS}")  # Beside the sanitized tests, this one runs alone.
    for unit, started in ("stead-skydns", "following etcd"), ("stead-vip", "ready"):
        site.a.until(f"journalctl -u {unit} | grep '{started}'")
        assert "left out" not in site.a.sh(f"journalctl -u {unit}")
    site.a.until("test -s /var/lib/stead-skydns/etcd-copy")


def test_the_child_is_confined_under_the_unit(site: Site) -> None:
    """The unit gives both processes filters, so only their number shows the child's own."""
    filters = site.a.sh("""parent=$(systemctl show --value -p MainPID stead-vulcand)
        for pid in $parent $(pgrep -P $parent -x vulcand-proxy); do sed -n 's/^Seccomp_filters://p' /proc/$pid/status; done""")
    parent, child = map(int, filters.split())
    assert child == parent + 1 and "is not confined" not in site.a.sh("journalctl -u stead-vulcand")


def test_a_named_worker_serves_but_cannot_change_routes(site: Site) -> None:
    assert "server" in refusal(site.w, "stead config set balancer-workers w")
    add_tls_host(site.a)
    site.w.sh("nft 'add table inet f; add chain inet f i { type filter hook input priority 0; policy drop; }'; stead firewall --apply")
    site.a.sh("stead config set balancer-workers w")
    wait_tls_host(site.w)
    site.a.until("stead status | grep 'stead firewall --apply'")
    site.w.sh("stead firewall --apply")
    assert "no etcd or vault" in refusal(site.a, f"stead config set names {ADDRESS}")
    site.a.until("stead status")
    site.w.sh(f"cp /etc/stead/pki/vulcand.pem /root; {AS_VULCAND} del vulcand/acme/none")
    assert "permission denied" in refusal(site.w, f"{AS_VULCAND} del vulcand/frontends/none")
    rules = site.w.sh("stead firewall --for ufw")
    assert "443" in rules and "2395" in rules
    site.a.sh("systemctl stop stead-vulcand")
    site.w.until(HOLDS)
    site.a.sh("systemctl start stead-vulcand")


def test_a_taken_port_moves_the_address_and_status_says_so(site: Site) -> None:
    site.a.until("curl -f localhost:8182/v2/ready")
    site.w.sh(f"{HOLDS}; systemd-run --unit=squatter --socket-property=ListenStream=8099 true")
    site.a.sh("stead vctl listener upsert -id taken -proto http -net tcp -addr :8099")
    site.a.until(HOLDS)
    site.a.until("stead status | grep 'w: .*\\(failed-listener\\|cannot open :8099\\)'")
    site.a.sh("stead vctl listener rm -id taken; systemctl stop stead-vulcand")
    site.w.until(HOLDS)
    site.a.sh("systemctl start stead-vulcand")


def test_a_frozen_vulcand_loses_the_address_and_status_says_so(site: Site) -> None:
    site.w.sh(f"{HOLDS}; systemctl kill -s STOP stead-vulcand")
    site.a.until(HOLDS)
    site.a.until("stead status | grep 'w: stead-vip reports: check'")
    assert "stead-vip reports: check" in site.w.sh("stead doctor", status=None)
    site.w.sh("systemctl kill -s CONT stead-vulcand")


def test_the_check_follows_an_api_that_the_operator_has_moved(site: Site) -> None:
    site.a.sh(f"sed -i 's/-apiInterface 127.0.0.1/-apiInterface {site.a.address}/' /etc/stead/vulcand.env; systemctl restart stead-vulcand")
    site.w.until(HOLDS)
    site.w.sh("systemctl stop stead-vulcand")
    site.a.until(HOLDS)
    site.w.sh("systemctl start stead-vulcand")


def test_the_new_settings_reach_the_worker(site: Site) -> None:
    site.a.sh("stead config set --role worker vulcand.acmeEmail ops@example.com")
    site.a.sh(f"stead config set --role worker skydns.SKYDNS_NAMESERVERS 'tls://{site.a.address}#dns.test'")
    assert "ops@example.com" in site.w.sh("cat /proc/$(systemctl show --value -p MainPID stead-vulcand)/cmdline")
    assert "#dns.test" in site.w.sh("cat /proc/$(systemctl show --value -p MainPID stead-skydns)/environ")


def test_an_emptied_seal_key_does_not_change_the_key_of_the_floating_address(site: Site) -> None:
    before = site.a.sh("""cd /etc/stead/pki; cat vip.key; cp vulcand-seal.key /root
        systemctl stop stead-fleet; systemctl restart stead-vault; : >vulcand-seal.key; systemctl start stead-fleet""")
    try:
        site.a.until("journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show --value -p InvocationID stead-fleet) | grep 'a round has failed'")
        assert site.a.sh("cat /etc/stead/pki/vip.key") == before
    finally:
        site.fleet.unseal(site.a)
    site.a.until("cmp /root/vulcand-seal.key /etc/stead/pki/vulcand-seal.key; stead status")


def test_a_worker_that_is_taken_off_the_list_keeps_nothing(site: Site) -> None:
    site.w.sh("touch /var/lib/stead-vulcand/kubernetes-copy{,.1.tmp}")
    site.a.sh("stead config unset balancer-workers")
    site.w.until(f'test -z "$({TRACES})"; {AS_VULCAND} get vulcand/x 2>&1 | grep "permission denied"')
    assert site.w.sh(STATES).split() == ["inactive", "inactive"]
    site.a.until(f"{HOLDS}; stead status")


def test_a_worker_that_has_lost_its_state_joins_and_serves_again(site: Site) -> None:
    site.a.sh("stead config set balancer-workers w")
    wait_tls_host(site.w)
    site.w.sh("systemctl stop stead-{fleet,vulcand,vip,skydns}; rm -r /var/lib/stead-{fleet,vulcand,skydns}/*")
    site.w.reboot()
    assert "no state in" in site.w.sh("stead doctor", status=None)
    site.a.sh("stead remove w; stead config unset balancer-workers")
    site.w.sh(site.fleet.join_line["worker"])
    assert site.w.sh(TRACES) == ""
    site.a.sh("stead config set balancer-workers w")
    wait_tls_host(site.w)
    site.a.until("stead status")


def test_a_removed_worker_gives_the_address_up_and_leaves_no_copy(site: Site) -> None:
    site.a.sh("stead config set balancer-workers w; systemctl stop stead-vip")
    site.w.until(f"{HOLDS}; ls /var/lib/stead-{{skydns,vulcand}}/etcd-copy")
    assert "vulcand.w" not in site.a.sh("stead remove --force w; stead etcdctl user list")
    site.w.until(f"! {HOLDS}")
    assert site.w.sh(f"stead leave --local >&2; test ! -e /var/lib/stead-skydns; {TRACES}") == ""
    assert "names a former w" in refusal(site.w, site.fleet.join_line["worker"])
