"""Certificates from the fleet's own vault, at the floating address. The tests build on each other."""
import types
from typing import Iterator

import pytest

from harness.fleet import found
from harness.machines import Machines

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

ADDRESS = "10.0.0.100"
PKI = "https://127.0.0.1:2392/v1/pki"
ROLE = "write pki/roles/web allowed_domains=example.test allow_subdomains=true key_type=any"
CURL = "curl -sSm 20 --cacert /root/ca.pem"


def route(site: Site, name: str) -> None:
    site.a.sh(f"""echo {ADDRESS} {name} >>/etc/hosts
        stead vctl frontend upsert -id {name} -route 'Host("{name}")' -json '{{"Backends":[{{"Status":404}}]}}'""")


def advice(site: Site, problem: str) -> str:
    return str(site.a.until(f"stead status | grep -A1 '^PROBLEM  {problem}'"))


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Machines() as machines:
        fleet, a, w = found(machines, "a", "w", ["--services=vulcand"])
        for words in ("secrets enable pki", "write -field=certificate pki/root/generate/internal common_name=Root key_type=ec >/root/ca.pem",
                      f"{ROLE} ttl=24h", f"write pki/config/cluster path={PKI}"):
            fleet.vault(a, words)
        for setting in ("vulcand.acmeCaFile /etc/stead/pki/ca.pem", f"vulcand.acmeDirectory {PKI}/acme/directory", f"floating-address {ADDRESS}",
                        "balancer-workers w"):
            a.sh(f"stead config set {setting}")
        yield Site(fleet=fleet, a=a, w=w)


def test_the_status_names_a_port_that_another_program_has(site: Site) -> None:
    site.w.sh("systemd-run --unit other --socket-property ListenStream=0.0.0.0:80 true")
    site.a.sh("""stead vctl listener upsert -id http -proto http -addr 0.0.0.0:80
        stead vctl listener upsert -id https -proto https -addr 0.0.0.0:443
        stead vctl listener upsert -id only-a -proto http -addr 10.0.0.1:81""")
    assert "ss -lnp" in advice(site, "w: vulcand reports: the listener http cannot open 0.0.0.0:80")
    site.w.sh("systemctl stop other.socket")
    site.a.until("stead status")
    assert "use vctl on a server" in site.w.sh("stead vctl listener rm -id http", status=1)


def test_the_advice_leads_from_a_forgotten_step_to_a_certificate(site: Site) -> None:
    route(site, "www.example.test")
    assert "stead vctl acme ls" in advice(site, "a, w: vulcand reports: ACME fails for www.example.test")
    assert "no ACME directory" in site.w.sh("stead vctl acme ls")
    site.fleet.vault(site.a, "write pki/config/acme enabled=true default_directory_policy=role:web allowed_roles=web")
    site.w.sh("stead vctl acme retry")
    for machine in site.a, site.w:
        site.a.until(f"{CURL} --connect-to ::{machine.address}: https://www.example.test")
    site.a.until("stead status")


def test_a_worker_orders_and_responds_alone(site: Site) -> None:
    site.a.sh(f"""systemctl stop stead-vulcand; echo {ADDRESS} alone.example.test >>/etc/hosts
        stead etcdctl put vulcand/hosts/alone.example.test/host '{{"Settings":{{"AutoCert":{{}}}}}}'""")
    site.a.until(f"{CURL} https://alone.example.test")
    site.a.sh("systemctl start stead-vulcand")


def test_an_expired_certificate_is_named_and_then_renewed(site: Site) -> None:
    site.fleet.vault(site.a, f"{ROLE} ttl=15s")  # No certificate is renewed within its first minute.
    route(site, "short.example.test")
    assert "stead vctl acme ls" in advice(site, ".*has expired: acme/short.example.test")
    site.fleet.vault(site.a, f"{ROLE} ttl=24h")
    site.a.until(f"sleep 1; {CURL} https://short.example.test; stead status")


def test_a_worker_serves_its_certificates_after_a_power_cut_of_all(site: Site) -> None:
    (site.w.root / "root/ca.pem").write_text((site.a.root / "root/ca.pem").read_text())
    site.a.poweroff()
    site.w.poweroff()
    site.w.boot()
    site.w.until(f"{CURL} --connect-to ::{ADDRESS}: https://www.example.test")
