"""Nobody fills etcd and stops vault. The tests run in order, with a backend quota of 40 MB."""
import json
import types

import pytest

from harness.fleet import found
from harness.machines import Machines

pytestmark = pytest.mark.slow

KUBERNETES = "/stead/kubernetes/"
LOCK = "00000000-0000-4000-8000-000000000000"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        fleet, a, w = found(machines, servers="a", options=["--services=locksmith"])
        a.sh("stead config set etcd.quota-backend-bytes 40000000")
        yield types.SimpleNamespace(machines=machines, fleet=fleet, a=a, w=w)


def limits(server):
    server.until("[ $(stead etcdctl quota list | grep -c 'B .*B ') = 6 ]")
    return {q["name"]: q["limit_bytes"] for q in json.loads(server.sh("stead etcdctl quota list -w json"))["quotas"]}


def flood(machine, key, size):
    """Overwrites the key until that fails, and returns the error."""
    return machine.sh(f"while head -c {size} /dev/zero | stead etcdctl put {key} 2>&1 >/dev/null; do :; done")


def test_a_worker_uses_up_only_its_share_and_status_tells(site):
    assert limits(site.a)[KUBERNETES] == 20_000_000
    assert "quota exceeded: prefix /skydns/" in flood(site.w, "/skydns/local/flood", 170_000)
    assert "'prefix /skydns/' is over 80% used" in site.a.sh("stead status", status=None)


def test_data_from_before_the_quotas_gets_room_and_an_operators_limit_stays(site):
    site.a.sh(f"""systemctl stop stead-fleet; stead etcdctl quota delete prefix {KUBERNETES}; stead etcdctl quota set prefix vulcand/ 7MB
        for i in $(seq 21); do head -c 1000000 /dev/zero | stead etcdctl put {KUBERNETES}a; done; systemctl start stead-fleet""")
    assert limits(site.a).items() >= {KUBERNETES: 40_000_000, "vulcand/": 7_000_000}.items()


def test_all_together_leave_room_for_vault_and_for_raising_the_quota(site):
    a, token = site.a, f"export VAULT_TOKEN={site.fleet.root_token}\n"
    said = a.sh(token + f"""stead vault secrets enable -path=terraform terraform-state
        send() {{ curl -sk --fail-with-body -u x:$VAULT_TOKEN -X $1 --data-binary @- "https://{a.address}:8200/v1/terraform/$2"; }}
        echo '{{"ID":"{LOCK}","Operation":"OperationTypeApply"}}' | send LOCK lock/a
        for i in $(seq 100); do
            printf '{{"version":4,"serial":%d,"lineage":"a","x":"%s"}}' $i $(head -c 500000 /dev/urandom | base64 -w0) |
                send POST 'state/a?ID={LOCK}' || break
        done; echo " $i" """)
    assert "etcd is too full for states" in said and int(said.split()[-1]) > 2
    a.until("stead status | grep \"tofu's states\"")
    for machine, key in (a, KUBERNETES + "a"), (a, "/shared/a"), (site.w, "vulcand/backends/a"):
        assert "kept for keys without a quota" in flood(machine, key, 300_000)
    a.sh(token + "stead vault kv put secret/a b=c && stead vault token create")
    assert a.sh("stead etcdctl alarm list") == ""
    a.sh(f"stead config set etcd.quota-backend-bytes 80000000 && stead etcdctl put {KUBERNETES}a b")


def test_a_server_joins_although_the_store_takes_over_a_minute_and_has_the_quotas(site):
    site.a.sh("""stead config set etcd.quota-backend-bytes 400000000
        for i in $(seq 80); do head -c 1400000 /dev/urandom | stead etcdctl put /shared/$i; done
        tc qdisc add dev eth0 root tbf rate 15mbit burst 64k latency 50ms""")
    b = site.machines.boot("b")
    assert "waiting: receiving the leader's store" in b.sh(site.fleet.join_line["server"] + " 2>&1")
    assert limits(b) == limits(site.a)
