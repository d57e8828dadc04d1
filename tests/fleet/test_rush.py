"""A server that many machines ask for admission at once."""
import json

import pytest

from harness.fleet import Fleet
from harness.machines import Machines

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def site():
    """The server, a blank machine, its line for joining, and a command that asks whether it may join and prints the status."""
    with Machines() as machines:
        a, w = machines.boot_all(*"aw", servers=False)
        line = Fleet(a, "--services none").join_line["worker"]
        body = {"name": "w", "address": w.address, "role": "worker", "dry_run": True,
                "proof": {"type": "token", "secret": line.split("-")[-1]}}
        yield a, w, line, f"curl -sk -o /dev/null -w '%{{http_code}}\\n' -d '{json.dumps(body)}' https://{a.address}:2390/v1/join"


def test_successive_requests_share_connections_to_etcd_and_vault(site):
    a, w, _, ask = site

    def opened():
        return int(a.sh("grep ^Tcp: /proc/net/snmp | tail -n 1").split()[5])
    before = opened()
    assert w.sh(f"{ask}'#[1-100]'").split() == ["200"] * 100
    assert opened() - before < 100


def test_a_request_that_has_waited_long_is_refused_as_busy_and_a_join_waits_its_turn(site):
    a, w, line, ask = site
    a.sh("systemctl kill -s STOP stead-vault")
    # One of these is refused at once, because four from its address are under way.
    w.sh(f"cd; for i in 1 2 3 4 5; do {ask} >>statuses 2>&1 </dev/null & done")
    w.until("grep 429 ~/statuses")
    w.sh(f"cd; {line} >joined 2>&1 </dev/null &")
    w.until("test $(wc -l <~/statuses) = 5")
    a.sh("systemctl kill -s CONT stead-vault")
    assert w.sh("cat ~/statuses").split().count("429") >= 3
    w.until("grep 'w is a worker' ~/joined")
    assert "waiting: 10.0.0.1: too many requests" in w.sh("cat ~/joined")
