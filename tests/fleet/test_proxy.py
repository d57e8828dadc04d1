"""Which member of etcd the agent's proxy gives a client."""
import json

import pytest

from harness.fleet import Fleet
from harness.machines import Machines

pytestmark = pytest.mark.slow
OWN, PROXY = (f"stead etcdctl --endpoints https://127.0.0.1:{port}" for port in (2379, 2391))


@pytest.fixture(scope="module")
def servers():
    with Machines() as machines:
        a, b, c = machines.boot_all(*"abc", servers=False)
        c.sh("mkdir /var/lib/stead-etcd; mount -t tmpfs -o size=600m small /var/lib/stead-etcd")
        Fleet(a, "--services none").join("server", b, c)
        c.until(f"{OWN} put k v")
        yield a, b, c


def members(machine, etcdctl):
    lines = machine.sh(f"for i in 1 2 3 4 5 6; do {etcdctl} endpoint status -w json; done").splitlines()
    return {json.loads(line)[0]["Status"]["header"]["member_id"] for line in lines}


def test_a_member_with_a_full_disk_is_avoided_until_it_has_room(servers):
    a, _, c = servers
    [full] = members(c, OWN)
    c.sh("cd /var/lib/stead-etcd; fallocate -l $(df -B1 --output=avail . | tail -1) filler")
    c.until(f"head -c 1400000 /dev/zero | {OWN} put big 2>&1 | grep 'space exceeded'")
    assert full not in members(a, PROXY)
    c.sh("rm /var/lib/stead-etcd/filler")
    a.until(f"{PROXY} endpoint status -w json | grep 'member_id.:{full}'")


def test_connections_to_a_silent_server_are_closed(servers):
    a = servers[0]
    a.sh("""exec 3<>/dev/tcp/127.0.0.1/2392 4<>/dev/tcp/127.0.0.1/2392
        stead vault status -address=https://127.0.0.1:2392 -ca-cert=/etc/stead/pki/ca.pem
        trap 'nft delete table ip cut' EXIT
        nft 'table ip cut { chain i { type filter hook input priority 0; tcp dport 8200 drop; tcp sport 8200 drop; }; }'
        echo unacknowledged >&3
        timeout 50 sh -c 'cat <&3; cat <&4'""")


def test_a_member_without_a_leader_is_the_last_resort(servers):
    a, b, c = servers
    c.sh("nft 'table ip cut { chain i { type filter hook input priority 0; tcp dport 2380 drop; tcp sport 2380 drop; }; }'")
    c.until(f"{OWN} endpoint status | grep 'no leader'")
    a.until(f"{OWN} put k v")
    assert not members(a, PROXY) & members(c, OWN)
    b.poweroff()
    a.until(f"{OWN} endpoint status | grep 'no leader'")
    assert a.sh(f"{PROXY} get --consistency s --print-value-only k") == "v"
