"""Challenges and suspensions while TPMs, networks and clocks fail, with vault on Raft storage. The tests build on each other."""
import time
from typing import Iterator

import pytest
from test_trust_suspension import GRACE_S, LOGIN, READ, Site, epochs, wait_locked_out, wait_restored, wait_status

from harness.calendar import Calendar
from harness.eventlog import boot
from harness.fleet import Fleet, admit, machines_with_tpms, wait_ready
from harness.machines import Machine

pytestmark = pytest.mark.slow
YEAR_S = 365 * 24 * 3600
CERTIFICATE = "/etc/stead/pki/locksmith.pem"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with machines_with_tpms(*"abcw", certified=False) as (a, b, c, w):
        calendar = Calendar()
        calendar.add(c, w)
        fleet = Fleet(b, "--vault-storage=raft --services=locksmith")
        fleet.join("server", a, c)
        fleet.join("worker", w)
        admit(a, "one", a, b, c, w)
        fleet.vault(a, "kv put secret/shared/key value=secret")
        a.sh("stead config set suspend-after 1m")
        wait_ready(a, b, c, w)
        yield Site(fleet=fleet, calendar=calendar, a=a, b=b, c=c, w=w)


def renew(machine: Machine) -> None:
    machine.sh(f"rm {CERTIFICATE}")
    machine.until(f"sleep 1; test -e {CERTIFICATE}")


def test_the_server_with_the_active_vault_is_suspended_and_returns_after_a_reboot(site: Site) -> None:
    b = site.b
    site.fleet.vault(site.a, "operator raft list-peers | grep '^b .*leader'")
    b.tpm.measure(4, b"another kernel")
    wait_locked_out(b)
    renew(site.w)
    b.poweroff()
    boot(b.tpm)
    b.boot()
    wait_restored(site, b)


def test_a_slow_tpm_that_is_locked_out_passes(site: Site) -> None:
    before = epochs(site)
    site.w.tpm.lock_out()
    with site.w.tpm.slowed(0.2) as commands:
        renew(site.w)
        time.sleep(3 * GRACE_S)
        assert "challenges" not in site.a.sh("stead status")
    assert commands and epochs(site) == before


def test_status_follows_a_tpm_that_hangs_and_then_goes(site: Site) -> None:
    w = site.w
    with w.tpm.frozen():
        wait_status(site, "w: is not attested: .*did not respond within 10 s")
        w.sh(f"{READ}; {LOGIN.format('w')}")
        w.tpm.kill()
    wait_status(site, "w: is not attested: .*has gone away")
    boot(w.tpm.start())
    wait_restored(site, w)


def test_a_server_that_is_cut_off_is_suspended_and_suspends_nobody(site: Site) -> None:
    a, b, c, w = epochs(site)
    site.c.link(False)
    site.a.until("sleep 2; stead trust machines --json | grep suspended")
    renew(site.w)
    site.c.link(True)
    wait_restored(site, site.c)
    assert epochs(site) == [a, b, c + 2, w]


@pytest.mark.parametrize("name, wrong_by_s", [("w", YEAR_S), ("w", -YEAR_S), ("c", YEAR_S), ("c", -YEAR_S)])
def test_a_wrong_clock_fails_no_challenge(site: Site, name: str, wrong_by_s: int) -> None:
    machine = getattr(site, name)
    site.calendar.write(machine, wrong_by_s)
    time.sleep(3 * GRACE_S)
    records = site.a.until("stead trust machines --json")
    site.calendar.write(machine)
    wait_restored(site, machine)
    assert "verdict" not in records
