"""The servers' challenges, and suspensions. The tests build on each other. core/test_verdict.c has the rules' other cases."""
import json
import re
import time
import types
from typing import Iterator

import pytest

from harness.eventlog import boot
from harness.fleet import Fleet, admit, machines_with_tpms, refusal, wait_ready
from harness.kube_machines import IMAGE
from harness.machines import Machine
from harness.monitored import issue_scraper

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

LOGIN = "stead vault login -token-only -method=cert -path=stead name={}"
READ = "stead etcdctl get /shared/key"
RECORDS = "stead etcdctl get --prefix /stead/fleet/machines/ -w json"
SUBNETS = "stead etcdctl get --prefix --keys-only /coreos.com/network/subnets/"
GRACE_S = 10  # A refusal has to last a sixth of suspend-after.


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with machines_with_tpms(*"abcw", certified=False) as (a, b, c, w):
        fleet = Fleet(a, "--services=flannel,skydns,locksmith")
        fleet.join("server", b, c)
        fleet.join("worker", w)
        admit(a, "one", a, b, c, w)
        for path in "shared/key", "machines/w/key":
            fleet.vault(a, f"kv put secret/{path} value=secret")
        yield Site(fleet=fleet, a=a, b=b, c=c, w=w, scraper=issue_scraper(fleet, a))


def metric(site: Site, machine: Machine, name: str) -> int:
    return int(site.a.sh(f"curl -sk {site.scraper} https://{machine.address}:2390/metrics | grep '^stead_fleet_{name} '").split()[1])


def epochs(site: Site) -> list[int]:
    return [m.get("attestation", {}).get("epoch", 0) for m in json.loads(site.a.sh("stead trust machines --json"))]


def wait_status(site: Site, pattern: str) -> None:
    site.a.until(f"sleep 2; stead status | grep '{pattern}'")


def wait_locked_out(machine: Machine) -> None:
    machine.until(f"sleep 1; {READ} 2>&1 | grep 'permission denied'; {LOGIN.format(machine.name)} 2>&1 | grep 'no chain matching'")


def wait_restored(site: Site, machine: Machine) -> None:
    site.a.until("sleep 2; stead status >&2")
    wait_ready(machine)
    machine.sh(f"{READ}; VAULT_TOKEN=$({LOGIN.format(machine.name)}) stead vault kv get secret/shared/key")


def test_the_setting_needs_every_agent(site: Site) -> None:
    site.w.sh("systemctl stop stead-fleet")
    assert "w would be suspended" in refusal(site.a, "stead config set suspend-after 1m")
    site.w.sh("systemctl start stead-fleet")
    site.a.sh("stead config set suspend-after 1m")


def test_machines_that_pass_cost_no_writes(site: Site) -> None:
    site.a.until("sleep 1; test $(stead trust machines | grep -c 'Z  one$') = 4")
    wait_ready(site.a, site.b, site.c, site.w)
    records, passed = json.loads(site.a.sh(RECORDS))["kvs"], metric(site, site.a, 'attestations_total.*passed"}')
    site.a.until(f"sleep 1; test $(curl -sk {site.scraper} https://{site.a.address}:2390/metrics | sed -n 's/.*passed\"}} //p') -gt {passed + 6}")
    assert json.loads(site.a.sh(RECORDS))["kvs"] == records


def test_a_changed_worker_that_never_asks_loses_its_secrets_but_not_its_pods(site: Site) -> None:
    a, w = site.a, site.w
    w.sh(f"""{IMAGE} systemd-run --unit=web stead announce --ttl 5s --name web.skydns.local --port 80 \
             stead rkt run --net=pods example.com/web:1.0 -- sh -c 'echo hello >/www/index.html; busybox httpd -f -h /www'""")
    pod = w.until("stead rkt list | grep -oP 'ip4=\\K[0-9.]+'")
    a.until(f"curl -sm 20 {pod}")
    token, subnets = w.sh(LOGIN.format("w")), a.sh(SUBNETS)
    w.tpm.measure(4, b"another kernel")
    wait_status(site, "w: is not attested: suspended; server .: .*PCR 4 is")
    wait_locked_out(w)
    for path in "shared/key", "machines/w/key":
        w.until(f"VAULT_TOKEN={token} stead vault read secret/data/{path} 2>&1 | grep 'permission denied'")
    assert "no chain matching" in refusal(w, f"VAULT_TOKEN={token} stead vault token renew")
    w.until("stead ready 2>&1 | grep 'not attested: suspended'")
    assert re.search("not attested: suspended.*\n.*'stead trust check", refusal(w, "stead doctor >&2"))
    assert re.findall(r"The (\w+ \w+) is not attested now: (\w+)", a.sh("stead trust machines")) == [("worker w", "suspended")]
    assert [metric(site, a, "machines_unattested"), metric(site, a, "machines_suspended"), metric(site, w, "unattested")] == [1, 1, 1]
    assert w.sh(f"{SUBNETS} --cert /etc/stead/pki/flannel.pem --key /etc/stead/pki/flannel.pem") == subnets
    assert a.sh(f"curl -sm 20 {pod}") == "hello"
    boot(w.tpm)
    wait_restored(site, w)
    w.sh(f"VAULT_TOKEN={token} stead vault kv get secret/machines/w/key; systemctl stop web")


def test_a_server_with_a_dead_tpm_is_suspended_and_the_others_work(site: Site) -> None:
    a, c = site.a, site.c
    c.tpm.kill()
    wait_status(site, "c: is not attested: .*no quote: .*/etc/stead/tpm")
    wait_locked_out(c)
    assert re.search("The server c is not attested now: .*no quote", a.sh("stead trust machines"))
    c.until(f"{LOGIN.format('server.c')} 2>&1 | grep 'no chain matching'")
    assert "suspended" in refusal(c, "stead config unset suspend-after")
    c.until(f"curl -sk --cert /etc/stead/pki/machine.pem https://{a.address}:2390/v1/usage -d {{}} | grep 'c is suspended'")
    site.w.sh("rm /etc/stead/pki/locksmith.pem")
    site.w.until("test -e /etc/stead/pki/locksmith.pem")
    wait_ready(a, site.b, site.w)
    boot(c.tpm.start())
    wait_restored(site, c)


def test_a_worker_that_was_off_returns_without_certificates_after_a_power_cut(site: Site) -> None:
    servers = site.a, site.b, site.c
    site.w.poweroff()
    site.a.until("sleep 1; stead trust machines --json | grep suspended")
    for name in "client", "flannel", "skydns", "locksmith":
        (site.w.root / f"etc/stead/pki/{name}.pem").unlink()
    for server in servers:
        server.poweroff()
    for server in servers:
        server.boot()
    site.fleet.unseal(site.a)
    wait_ready(*servers)
    assert metric(site, site.a, "machines_suspended") == 1 and "client.w." not in site.a.sh("stead etcdctl user list")
    site.w.boot()
    wait_restored(site, site.w)
    assert epochs(site) == [0, 0, 2, 4]


def test_a_policy_that_refuses_all_suspends_none(site: Site) -> None:
    a, before = site.a, epochs(site)
    right, wrong = a.tpm.pcr(4).hex(), "1" * 64
    apply = "sed -i s/{}/{}/ policy; stead trust sign policy --key key; stead trust apply policy --force"
    a.sh(apply.format(right, wrong))
    wait_status(site, "Too much of the fleet fails")
    time.sleep(3 * GRACE_S)
    assert metric(site, a, "machines_unattested") == 4
    a.sh(apply.format(wrong, right))
    wait_restored(site, site.w)
    assert epochs(site) == before


def test_unsetting_restores_the_logins_and_keeps_the_verdict(site: Site) -> None:
    site.w.tpm.measure(4, b"another kernel")
    wait_locked_out(site.w)
    site.a.sh("stead config unset suspend-after")
    site.w.until(f"{READ}; {LOGIN.format('w')}")
    assert re.search("w: is not attested: .*PCR 4 is", site.a.sh("stead status", status=1))
