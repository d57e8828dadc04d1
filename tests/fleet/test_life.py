"""A fleet's ordinary life. The tests share a fleet, and run in this order. test_life_raft.py repeats some with vault's other storage."""
import json
import re
import types

import pytest

from harness.api import ROOT
from harness.calendar import Calendar
from harness.fleet import Fleet, add_tls_host, refusal, voters, wait_problem, wait_ready, wait_tls_host
from harness.machines import Machines

pytestmark = pytest.mark.slow

STORAGE = "etcd"
SERIAL = "openssl x509 -noout -serial -in /etc/stead/pki/skydns.pem"
LOGIN = "stead vault login -no-print -method=cert -path=stead name=$HOSTNAME"


@pytest.fixture(scope="module")
def world(request):
    with Machines() as machines:
        calendar, storage = Calendar(), request.module.STORAGE
        a, b, c, w = machines.boot_all("a", "b", "c", "w")
        calendar.add(a, b, c, w)
        fleet = Fleet(a, "--vault-storage", storage)
        fleet.join("server", b, c)
        fleet.join("worker", w)
        for path in "shared/s", "machines/w/s", "machines/a/s":
            fleet.vault(a, f"kv put secret/{path} at={path}")
        a.sh("stead etcdctl put /shared/k v")
        yield types.SimpleNamespace(machines=machines, calendar=calendar, fleet=fleet, storage=storage, a=a, b=b, c=c, w=w)


def test_three_commands_make_three_healthy_servers(world):
    wait_ready(world.a, world.b, world.c, world.w)
    assert voters(world.b) == ["a", "b", "c"]
    assert world.storage in world.c.sh("stead vault status | grep 'Storage Type'")
    world.a.sh("test ! -e /var/lib/stead-fleet/ca-key.pem -a ! -e /run/stead-fleet/init.json")
    assert "already" in world.a.sh("stead init") and "already" in world.w.sh(world.fleet.join_line["worker"])
    # A copy of the disk has the files without the address.
    for machine, command in (world.a, "stead init"), (world.w, world.fleet.join_line["worker"]):
        assert f"but not its address {machine.address}:" in refusal(machine, f"unshare --net {command}")


def test_the_guides_first_commands_work_as_typed(world):
    section = (ROOT / "docs/guides/fleet.md").read_text().partition("## Storing keys and secrets")[2].partition("\n## ")[0]
    on_a_server, on_a_worker, *_ = re.findall(r"```sh\n(.*?)```", section, re.S)
    world.a.sh(on_a_server.replace("vault login ", "vault login - "), stdin=world.fleet.root_token)
    assert re.search(r"password +secret", world.w.sh(on_a_worker.replace("NAME", "w")))
    assert world.w.sh("stead etcdctl get --print-value-only /shared/greeting") == "hello"


def test_an_operators_seal_key_is_adopted_and_another_does_not_replace_it(world):
    a, b, c = world.a, world.b, world.c
    set_key = "echo VULCAND_SEAL_KEY={} >>/etc/stead/vulcand.env"
    a.sh(set_key.format("a1" * 32) + "; systemctl restart stead-vulcand")
    add_tls_host(a)
    for server in b, c:
        wait_tls_host(server)
    b.sh(set_key.format("b2" * 32))
    wait_problem(b, "is not the fleet")
    assert b.sh("cat /etc/stead/pki/vulcand-seal.key") == "a1" * 32
    assert len(json.loads(world.fleet.vault(a, "list -format=json stead/vulcand"))) == 3
    for server in a, b:
        assert "a1" * 32 not in server.sh("sed -i /^VULCAND_SEAL/d /etc/stead/vulcand.env; journalctl")


def test_a_worker_has_only_its_own_rights(world):
    w = world.w
    assert w.sh("stead etcdctl get --print-value-only /shared/k") == "v"
    for words in "put /shared/k x", "get --prefix /stead/", "put /skydns/config {}", "member add x --peer-urls https://10.0.0.9:2380":
        assert "permission denied" in refusal(w, f"stead etcdctl {words}")
    w.sh(LOGIN)
    assert [w.sh(f"stead vault kv get -field=at secret/{path}") for path in ("shared/s", "machines/w/s")] == ["shared/s", "machines/w/s"]
    for words in "kv get secret/machines/a/s", "read stead/unseal", "list stead-pki/keys":
        assert "permission denied" in refusal(w, f"stead vault {words}")
    refusal(w, "stead vault login -method=cert -path=stead name=server.a")


def test_a_worker_cannot_write_stub_zones_even_in_an_upgraded_fleet(world):
    dns = "/skydns/local/skydns/dns"
    assert "permission denied" in refusal(world.w, f"stead etcdctl put {dns}/stub/test/ns {{}}")
    # This leaves the role as release 0.3 made it.
    world.a.sh(f"""stead etcdctl role revoke-permission stead-worker /skydns/local/ {dns}/stub/
        stead etcdctl role revoke-permission stead-worker {dns}/stub/ {dns}/stub0
        stead etcdctl role revoke-permission stead-worker {dns}/stub0 /skydns/local0
        stead etcdctl role grant-permission stead-worker readwrite /skydns/local/ /skydns/local0
        systemctl restart stead-fleet""")
    world.w.until(f"(stead etcdctl del {dns}/stub/test/ns 2>&1 || true) | grep 'permission denied'")
    world.w.sh(f"stead etcdctl del {dns}/ns/none && stead etcdctl del {dns}/stub0 && stead etcdctl get --prefix /skydns/local/")
    assert "permission denied" in refusal(world.w, f"stead etcdctl del --prefix {dns}/")
    wait_ready(world.a)


def test_of_machines_that_ask_different_servers_for_one_address_one_is_admitted(world):
    proof = dict(type="token", secret=world.fleet.join_line["worker"][-32:])
    servers, requests = dict(x=world.a, y=world.b, z=world.c), ""
    for name, server in servers.items():
        world.w.sh(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /root/{name}.key -out /root/{name}.pem "
                   f"-subj /CN={name} -addext basicConstraints=CA:FALSE")
        body = json.dumps(dict(name=name, address="10.0.0.99", role="worker", proof=proof))
        requests += f"curl -sk --cert /root/{name}.pem --key /root/{name}.key https://{server.address}:2390/v1/join -d '{body}' &\n"
    world.w.sh(requests + "wait")
    admitted = re.findall(r"/([xyz])$", world.a.sh("stead etcdctl get --prefix --keys-only /stead/fleet/machines/"), re.M)
    assert len(admitted) == 1
    world.a.sh(f"stead remove {admitted[0]}")


def test_certificates_renew_themselves_and_the_ca_is_rotated(world):
    a, w = world.a, world.w
    serial = w.sh(SERIAL)
    add_tls_host(a, days=1)
    world.calendar.skip(4)
    a.until("stead status | grep 'vulcand reports: .*certificate has expired'")
    add_tls_host(a)
    w.until(f"test $({SERIAL}) != {serial}")
    old = w.sh("cp /etc/stead/pki/client.pem /root/old.pem; cat /etc/stead/pki/ca.pem")
    a.sh("stead rotate-ca")
    new = w.sh("cat /etc/stead/pki/ca.pem")
    assert new != old and new.count("BEGIN") == 1
    w.until("stead etcdctl get /shared/k")
    w.until("! stead etcdctl --cert /root/old.pem --key /root/old.pem --command-timeout 1s get /shared/k")
    assert len(world.fleet.vault(a, "list -format=yaml stead-pki/keys").splitlines()) == 1
    assert "authority" in refusal(world.w, world.fleet.join_line["worker"])


def test_an_upgrade_restarts_all_and_stops_at_the_first_that_is_not_healthy(world):
    def pids():
        return [m.sh("systemctl show --value -p MainPID stead-fleet stead-skydns stead-vault | grep -v '^0*$'").split()
                for m in (world.a, world.b, world.c, world.w)]

    before = pids()
    world.b.sh("stead upgrade")
    after = pids()
    assert all(old != new for machine in zip(before, after) for old, new in zip(*machine, strict=True))
    world.c.sh("systemctl stop stead-vulcand")
    assert "c is not healthy: stead-vulcand is inactive" in refusal(world.a, "stead upgrade --timeout 5s")
    assert pids() == after
    world.c.sh("systemctl start stead-vulcand")


def test_a_server_that_reboots_is_unsealed_by_the_others(world):
    world.a.sh("stead ready --to-stop --wait 1m")
    world.a.reboot()
    wait_ready(world.a)


def test_the_fleet_comes_back_after_a_month_without_power(world):
    everyone = world.a, world.b, world.c, world.w
    for machine in everyone:
        machine.poweroff()
    world.calendar.skip(31)
    for machine in everyone:
        machine.boot()
    world.w.until("journalctl -b -u stead-flanneld | grep 'certificate.*expired'")
    world.fleet.unseal(world.b)
    wait_ready(*everyone)
    assert world.w.until("stead etcdctl get --print-value-only /shared/k") == "v"
    assert world.w.until(f"{LOGIN}; stead vault kv get -field=at secret/shared/s") == "shared/s"


def test_a_signer_whose_clock_is_ahead_spoils_no_certificate_and_is_named(world):
    everyone = world.a, world.b, world.c, world.w
    signer = getattr(world, json.loads(world.a.until("stead status --json"))["vault"]["active"])
    serials = [machine.sh(SERIAL) for machine in everyone]
    world.calendar.write(signer, 5 * 86400)
    world.calendar.ahead_s += 4 * 86400
    for machine in set(everyone) - {signer}:
        world.calendar.write(machine)
    for machine in everyone:
        wait_problem(machine, "old ones are kept.* h ahead")
        machine.sh("stead etcdctl get /shared/k")
    assert [machine.sh(SERIAL) for machine in everyone] == serials
    for machine in signer, world.w:
        assert re.findall(r"PROBLEM +(.*): its clock", machine.sh("stead status", status=1)) == [signer.name]
    world.calendar.write(signer)
    for machine, serial in zip(everyone, serials):
        machine.until(f"test $({SERIAL}) != {serial}")


def test_the_fleet_comes_back_after_it_has_run_with_a_date_far_ahead(world):
    everyone = world.a, world.b, world.c, world.w
    for machine in everyone:
        machine.poweroff()
    world.calendar.skip(-800)  # This is also long before its CA was made.
    for machine in everyone:
        machine.boot()
    assert "stead unseal" in world.a.until("stead status | grep -A1 'certificates are not valid yet'")
    world.fleet.unseal(world.b)
    wait_ready(*everyone)
    assert "date in the future" in world.a.until("stead status")
    assert world.w.until(f"{LOGIN}; stead vault kv get -field=at secret/shared/s") == "shared/s"


def test_a_server_without_its_data_founds_nothing(world):
    a = world.a
    parts = [("etcd", "data"), ("etcd", "data/member/wal")] if world.storage == "etcd" else [("vault", "data")]
    for name, part in parts:
        path = f"/var/lib/stead-{name}/{part}"
        a.sh(f"systemctl stop stead-{name}; mv {path} /var/lib/away")
        refusal(a, f"systemctl start stead-{name}")
        cause = f"{name}'s data is not in {path}"
        assert cause in refusal(a, "stead ready") and cause in world.b.sh("stead status", status=None)
        # The fleet's own state may be on the same disk.
        hidden = f"mount -t tmpfs none /var/lib/stead-fleet; /usr/libexec/stead/bin/stead-fleet guard {name}"
        assert cause in refusal(a, f"unshare --mount sh -ec '{hidden}'")
        a.sh(f"systemctl stop stead-{name}; test ! -e {path}; mv /var/lib/away {path}; stead repair")
        wait_ready(a)


def test_a_second_cluster_gets_no_clients_and_its_server_joins_again(world):
    """Without the guard, the server behaves as one of release 0.3."""
    a, b, w = world.a, world.b, world.w
    name = "etcd" if world.storage == "etcd" else "vault"
    drop_ins = f"/run/systemd/system/stead-{name}.service.d"
    a.sh(f"""systemctl stop stead-fleet stead-{name}; rm -r /var/lib/stead-{name}/data
        mkdir {drop_ins}; ln -s /dev/null {drop_ins}/fleet-guard-{name}.conf; systemctl daemon-reload; systemctl start stead-{name}
        rm -r {drop_ins}; systemctl daemon-reload""")
    if name == "etcd":
        b.until("stead etcdctl put /shared/k v")
        w.sh("systemctl restart stead-fleet; for i in 1 2 3 4 5 6; do stead etcdctl put /skydns/local/n$i {}; done")
        assert len(b.sh("stead etcdctl --endpoints https://127.0.0.1:2379 get --prefix --keys-only /skydns/local/n").split()) == 6
        assert "1 of 3 voters" in refusal(b, "stead ready --to-stop")
        assert "second cluster" in refusal(a, "stead backup --without-quorum")
        a.sh("systemctl start stead-fleet")
        a.until("! systemctl is-active stead-etcd")
    else:
        a.sh("""stead vault operator unseal $(stead vault operator init -key-shares=1 -key-threshold=1 | sed -n 's/^Unseal Key 1: //p')
            systemctl start stead-fleet""")
        # The record alone proves nothing, because the last agent may have seen its vault stop.
        a.until("stead ready 2>&1 | grep 'second cluster'")
        b.until("""stead etcdctl get /stead/fleet/machines/a | grep '"sealed":true'""")
    cause = f"{name} is a second cluster"
    assert cause in refusal(a, "stead ready") and cause in w.sh("stead status", status=None)
    a.sh("stead leave")
    a.sh(b.sh("stead token --role server"))
    assert voters(a) == ["a", "b", "c"]
    if world.storage == "raft":
        b.sh("stead ready --to-stop --wait 1m")  # A new node of vault votes after ten seconds.


def test_a_dead_server_is_replaced_under_its_name_and_address(world):
    a, b = world.a, world.b
    assert "still responds" in refusal(a, "stead remove b")
    b.destroy()
    assert "would lose its quorum" in refusal(world.c, "stead leave")
    a.sh("stead remove b")
    assert voters(a) == ["a", "c"] and ".b." not in a.sh("stead etcdctl user list")
    world.calendar.machines.remove(b)
    world.b = world.machines.boot("b", b.address)
    world.calendar.add(world.b)
    world.b.sh(a.sh("stead token --role server"))
    assert voters(world.b) == ["a", "b", "c"]


def test_a_removed_machine_loses_its_pod_subnet_but_not_its_reservation(world):
    a, subnets = world.a, "/coreos.com/network/subnets/"
    record = dict(name="gone", address="10.0.0.98", role="worker", key="1" * 64, removing=False, sealed=False)
    value, listing = json.dumps(dict(PublicIP=record["address"])), f"stead etcdctl get --prefix --keys-only {subnets}"
    before = set(a.sh(listing).split())
    leased, reserved, *_ = {f"{subnets}10.244.{i}.0-24" for i in range(1, 20)} - before
    a.sh(f"""stead etcdctl put /stead/fleet/machines/gone '{json.dumps(record)}'
        stead etcdctl put {leased} '{value}' --lease $(stead etcdctl lease grant 3600 | cut -d' ' -f2)
        stead etcdctl put {reserved} '{value}'
        stead remove --force gone""")
    assert set(a.sh(listing).split()) == before | {reserved}
    a.sh(f"stead etcdctl del {reserved}")


def test_machines_leave_until_one_server_has_the_data(world):
    for machine in world.w, world.a, world.c:
        said = machine.sh("stead leave")
        assert ("still in /var/lib/stead-etcd/" in said) == (machine is not world.w)
        assert ("/var/lib/stead-vault" in said) == (machine is not world.w and world.storage == "raft")
        # An active vault steps down first, so no lock in etcd has to expire.
        assert f"//{machine.address}:" not in world.b.sh("stead vault status -format=json", status=None)
        machine.sh("cd /usr/share/stead/settings; for f in *.*; do cmp $f /etc/stead/$f; done; test -z $(ls /etc/stead/pki)")
    wait_ready(world.b)
    assert voters(world.b) == ["b"] and "only server" in refusal(world.b, "stead leave")
    world.b.until(f"stead vault status -format=json | grep '\"leader_address\": *\"https://{world.b.address}:'")
    assert world.fleet.vault(world.b, "kv get -field=at secret/shared/s") == "shared/s"


def test_a_lone_server_survives_a_clock_that_was_years_behind(world):
    b, calendar = world.b, world.calendar

    def renew_at(days):
        serial = b.sh(SERIAL)
        calendar.write(b, days * 86400)
        b.until(f"test $({SERIAL}) != {serial}")

    def boot_at(days):
        b.poweroff()
        calendar.write(b, days * 86400)
        b.boot()
        world.fleet.unseal(b)
        wait_ready(b)

    renew_at(-800)
    boot_at(0)
    # The guide's way out for certificates of etcd and vault that have expired: the date is corrected while vault runs.
    renew_at(800)
    boot_at(800)
    calendar.write(world.w, -20 * 365 * 86400)
    assert "date is before 2026" in refusal(world.w, "rm -rf /var/lib/stead-{etcd,vault}/*; stead init --services none")
    world.w.sh("test -z $(ls /etc/stead/pki)")
