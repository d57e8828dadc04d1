"""A worker changes only its own subnet, names and backends, and a removed machine leaves none. The tests run in order."""
import json
import re
import types

import pytest

from harness.fleet import found, refusal
from harness.machines import Machines

pytestmark = pytest.mark.slow

SUBNETS, NAMES, BACKENDS, RECORDS = "/coreos.com/network/subnets/", "/skydns/local/app/", "vulcand/backends/web/", "/stead/owners/"
AS_FLANNEL = "--cert /etc/stead/pki/flannel.pem --key /etc/stead/pki/flannel.pem"
AS_LOCKSMITH = "--etcd-certfile /etc/stead/pki/locksmith.pem --etcd-keyfile /etc/stead/pki/locksmith.pem"
LOCKS = "/coreos.com/updateengine/rebootlock/"


@pytest.fixture(scope="module")
def site():
    """The server a and the worker w, which both announce the service web."""
    with Machines() as machines:
        fleet, a, w = found(machines, servers="a", options=["--services=flannel,locksmith"])
        for machine in a, w:
            announce(a, machine)
        yield types.SimpleNamespace(machines=machines, fleet=fleet, a=a, w=w)


def keys(server, *prefixes):
    return set(server.sh("\n".join(f"stead etcdctl get --prefix --keys-only {prefix}" for prefix in prefixes)).split())


def instance(machine):
    return f"/{machine.address.replace('.', '-')}-80-"


def announce(server, machine):
    machine.sh(f"systemd-run --unit web stead announce --name web.app.local --backend web --address {machine.address} --port 80 --check none --ttl 1h")
    server.until(f"stead etcdctl get --prefix --keys-only {NAMES} | grep {instance(machine)}")


def subnet(machine):
    return SUBNETS + machine.until(". /run/flannel/subnet.env; echo $FLANNEL_SUBNET").replace(".1/", ".0-")


def keys_of(server, machine):
    return {key for key in keys(server, NAMES, BACKENDS) if instance(machine) in key} | {subnet(machine)}


def set_rights(server, value):
    server.sh(f"stead config set worker-rights {value}")


def ask_as_old_server(site):
    body = dict(name="old", address="10.0.0.99", role="server", dry_run=True, proof=dict(type="token", secret=site.fleet.join_line["server"][-32:]))
    return site.w.sh(f"curl -sk https://{site.a.address}:2390/v1/join -d '{json.dumps(body)}'")


def test_a_worker_changes_only_its_own_keys(site):
    site.a.sh(f"stead etcdctl put {NAMES}db '{json.dumps(dict(host=site.w.address))}'")
    others = keys_of(site.a, site.a) | {NAMES + "db"}
    assert len(others) == 4
    for key in others:
        etcdctl = f"stead etcdctl {AS_FLANNEL if key.startswith(SUBNETS) else ''}"
        assert site.w.sh(f"{etcdctl} get {key}")
        for words in f"put {key} {{}}", f"del {key}":
            assert "permission denied" in refusal(site.w, f"{etcdctl} {words}")
    site.w.sh(f"""lease=$(stead etcdctl lease grant 60 | cut -d' ' -f2)
        stead etcdctl put {NAMES}mine {{}}; stead etcdctl put {NAMES}mine {{}} --lease $lease
        stead etcdctl lease keep-alive --once $lease; stead etcdctl del {NAMES}mine""")
    assert "too old" in ask_as_old_server(site)


def test_running_services_keep_their_keys_when_shared_rights_end(site):
    a, w, before = site.a, site.w, subnet(site.w)
    set_rights(a, "shared")
    a.until(f'test -z "$(stead etcdctl role list | grep stead-owned; stead etcdctl get --prefix {RECORDS})"')
    w.sh(f"stead etcdctl put {NAMES}db --ignore-value")
    assert "roster" in ask_as_old_server(site)
    set_rights(a, "own")
    a.until("stead etcdctl role get stead-owned.flannel | grep subnets")
    assert "permission denied" in refusal(w, f"stead etcdctl del {NAMES}db")
    w.sh("systemctl stop web; systemctl restart stead-flanneld")
    assert keys_of(a, w) == {before}
    announce(a, w)


def test_a_worker_moves_to_its_reservation(site):
    a, w, reserved = site.a, site.w, SUBNETS + "10.244.200.0-24"
    a.sh(f"stead etcdctl put {reserved} '{json.dumps(dict(PublicIP=w.address))}'")
    w.sh("systemctl restart stead-flanneld")
    assert subnet(w) == reserved and keys(a, SUBNETS) == {reserved, subnet(a)}
    a.sh(f"stead etcdctl del {reserved}")
    a.until(f"stead etcdctl get {reserved} | grep PublicIP")


def test_doctor_finds_rights_that_belong_to_no_machine(site):
    users, logins = ["client.gone.0123abcd", "flannel.w.0123abcd"], ["gone", "server.w"]
    for user in *users, "client.my.app", "mine.gone.0123abcd":
        site.a.sh(f"stead etcdctl user add --no-password {user}")
    for login in *logins, "my_app":
        site.fleet.vault(site.a, f"write auth/stead/certs/{login} certificate=@/etc/stead/pki/ca.pem")
    said = site.a.sh("stead doctor", status=None)
    assert re.findall(r"(\S+) belongs to no machine", said) == users + logins, said
    site.a.sh("\n".join([f"export VAULT_TOKEN={site.fleet.root_token}", *re.findall("still runs, type '(.*?)'", said)]))
    assert "ok       users and logins" in site.a.sh("stead doctor", status=None)


def holders(server, group=""):
    """The number of free reboot locks, and the host of each holder that has one, or else its ID."""
    value = json.loads(server.sh(f"stead etcdctl get --print-value-only {LOCKS}{group}semaphore"))
    return value["semaphore"], sorted(value["tickets"][holder].get("host", holder) for holder in value["holders"])


def take_locks(a, w):
    """Both take a reboot lock. A third is held under the worker's name, which proves nothing."""
    a.sh(f"""stead locksmithctl set-max 3; stead locksmithctl lock; stead locksmithctl lock w
        stead etcdctl put {LOCKS}rollout "'stead upgrade' on a"; stead etcdctl put {LOCKS}groups/damaged/semaphore x""")
    w.sh(f"stead locksmithctl {AS_LOCKSMITH} lock; stead locksmithctl {AS_LOCKSMITH} --group db lock")
    assert holders(a) == (0, ["a", "w", "w"])


def test_a_removed_worker_leaves_only_what_others_need(site):
    a, w = site.a, site.w
    take_locks(a, w)
    a.sh("stead backup --dir /root/backup")
    site.backed_up = keys_of(a, w)
    puts = "".join(f"put {NAMES}n{i} {{}}\n" for i in range(70))
    w.sh("stead etcdctl txn", stdin=f"\n{puts}put {BACKENDS}backend {{}}\nput {BACKENDS}servers/1 {{}}\n\n\n")
    assert len(keys(a, NAMES + "n")) == 70
    staying = keys_of(a, a)
    a.sh("stead remove --force w")
    assert keys(a, SUBNETS, NAMES, BACKENDS) == staying | {NAMES + "db", BACKENDS + "backend"}
    assert keys(a, RECORDS + SUBNETS, RECORDS + NAMES, RECORDS + BACKENDS) == {RECORDS + key for key in staying}
    assert (holders(a), holders(a, "groups/db/")) == ((1, ["a", "w"]), (1, []))
    assert keys(a, LOCKS + "rollout")
    a.sh("stead locksmithctl unlock w")


def test_a_restore_deletes_the_keys_of_the_old_server(site):
    b, = site.machines.boot_all("b")
    (b.root / "root/backup.tar").write_bytes(next((site.a.root / "root/backup").glob("*.tar")).read_bytes())
    site.a.sh("systemctl stop stead-fleet stead-vault stead-etcd")
    b.sh("stead restore /root/backup.tar", stdin="\n".join(site.fleet.keys) + "\n")
    assert keys(b, SUBNETS, NAMES, BACKENDS) == site.backed_up | {NAMES + "db", subnet(b)}
    assert "stead-owned.client" in b.sh("stead etcdctl role list")
    assert holders(b) == (1, ["w", "w"]) and not keys(b, LOCKS + "rollout")
