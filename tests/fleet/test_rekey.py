"""A rekey in a fleet whose vault has Raft storage. The tests build on each other."""
import json
import types

import pytest

from harness.fleet import found, wait_ready
from harness.machines import Machines

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def site():
    """The server c has missed the rekey."""
    with Machines() as machines:
        fleet, a, b, c = found(machines, "abc", "", ["--services=none", "--vault-storage=raft"])
        wait_ready(a, b, c)
        a.until("stead status")
        c.sh("systemctl stop stead-fleet stead-vault")
        old = fleet.keys
        nonce = json.loads(fleet.vault(a, "operator rekey -init -key-shares=3 -key-threshold=3 -format=json"))["nonce"]
        for key in old[:3]:
            said = fleet.vault(a, f"operator rekey -nonce={nonce} -format=json -", stdin=key)
        fleet.keys = json.loads(said)["keys_base64"]
        yield types.SimpleNamespace(fleet=fleet, a=a, b=b, c=c, old=old)


def test_each_running_server_reports_it(site):
    assert "a, b: vault has been rekeyed" in site.a.sh("stead status", status=1)


def test_old_keys_that_open_a_joining_server_do_not_replace_the_new_ones(site):
    a, c = site.a, site.c
    site.fleet.unseal(a, status=1)
    c.sh("""sed -i 's/"stage": *"member"/"stage": "joining"/' /var/lib/stead-fleet/machine.json; systemctl start stead-vault""")
    assert "c: unsealed" in c.sh("stead unseal", stdin="\n".join(site.old))
    assert site.fleet.keys[0] in site.fleet.vault(a, "read -field=keys stead/unseal")
