"""The unseal keys alone bring a fleet back, and the servers restore what it needs. The tests build on each other."""
import json
import types
from typing import Iterator

import pytest

from harness.calendar import Calendar
from harness.fleet import Fleet, refusal, wait_ready
from harness.machines import Machine, Machines

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

CAS = "cat /etc/stead/pki/ca.pem"
WORK = """stead etcdctl get --print-value-only /shared/k
    VAULT_TOKEN=$(stead vault login -token-only -method=cert -path=stead name=$(hostname)) stead vault kv get -field=v secret/shared/s"""


@pytest.fixture(scope="module", params=["etcd", "raft"])
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Machines() as machines:
        calendar, everyone = Calendar(), machines.boot_all(*"abcw")
        a, b, c, w = everyone
        calendar.add_with_backups(*everyone)
        fleet = Fleet(a, "--services=none", f"--vault-storage={request.param}")
        fleet.join("server", b, c)
        fleet.join("worker", w)
        a.sh("stead etcdctl put /shared/k kept")
        fleet.vault(a, "kv put secret/shared/s v=kept")
        yield Site(machines=machines, calendar=calendar, fleet=fleet, keys="\n".join(fleet.keys), all=everyone, a=a, b=b, c=c, w=w)


def issuers(machine: Machine) -> list[str]:
    """The CAs that it trusts."""
    return machine.sh(CAS).split("-----END CERTIFICATE-----")[:-1]


def wait_issuers(machine: Machine, n: int) -> None:
    machine.until(f"test $({CAS} | grep -c BEGIN) = {n}")


def wait_working(site: Site) -> None:
    """Backups have not been made in the years that were skipped."""
    wait_ready(*site.all)
    assert site.w.until(WORK).split() == ["kept", "kept"]
    site.a.until("stead backup && stead status")


def switch_off_for(site: Site, days: int, *back: Machine) -> None:
    for machine in site.all:
        machine.poweroff()
    site.calendar.skip(days)
    for machine in back or site.all:
        machine.boot()


def test_a_fleet_that_was_off_for_400_days_needs_only_the_keys(site: Site) -> None:
    before = issuers(site.w)
    switch_off_for(site, 400, site.a, site.b, site.w)
    assert "b: unsealed" in site.fleet.unseal(site.a, status=1)
    site.c.boot()
    wait_working(site)
    wait_issuers(site.a, 1)
    assert issuers(site.a) == issuers(site.w) == before


def test_a_running_fleet_takes_no_temporary_ca(site: Site) -> None:
    a, b = site.a, site.b
    send = "curl -sk --cert /etc/stead/pki/machine.pem https://{}:2390/v1/temporary-ca -d '{{}}'"
    wait_issuers(b, 1)
    assert "its certificates are valid" in a.sh(send.format(b.address))
    assert "only a server" in site.w.sh(send.format(b.address))
    assert len(issuers(b)) == 1


def test_deleted_roles_and_policies_and_a_moved_engine_come_back_by_themselves(site: Site) -> None:
    a, vault, before = site.a, site.fleet.vault, issuers(site.a)
    policies = json.loads(vault(a, "policy list -format=json"))
    for words in (*(f"policy delete {name}" for name in policies if name.startswith(("stead-machines", "stead-server", "stead-machine-w."))),
                  "delete stead-pki/roles/client", "secrets move stead-pki elsewhere"):
        vault(a, words)
    a.sh("stead etcdctl role delete stead-worker")
    a.until("stead status >/dev/null || :; VAULT_TOKEN=%s stead vault read stead-pki/roles/client" % site.fleet.root_token)
    wait_working(site)
    assert json.loads(vault(a, "policy list -format=json")) == policies and issuers(a) == before


def test_a_deleted_user_or_login_stays_deleted_until_the_operator_says_otherwise(site: Site) -> None:
    a = site.a
    site.fleet.vault(a, "delete auth/stead/certs/w")
    assert "'stead repair' on a server" in a.until("stead status | grep -A 1 'w has no login in vault'")
    a.sh("stead etcdctl user delete $(stead etcdctl user list | grep ^client.w.)")
    assert "type 'stead repair' on a server" in a.sh("stead status", status=1)
    said = a.sh("stead repair")
    assert "w has its users in etcd again" in said and "w has its login in vault again" in said
    wait_working(site)


def test_a_deleted_record_is_noticed_and_a_server_has_a_copy_of_its_own(site: Site) -> None:
    site.a.sh("stead etcdctl del /stead/fleet/machines/c")
    site.a.until("stead status | grep 'voter c has no record'")
    site.a.until("stead doctor | grep 'voter c has no record'")  # status has it from any server's agent, and doctor only from its own.
    assert "delete" not in site.a.sh("stead doctor", status=1).replace("Deleted", "")
    site.c.until("stead doctor | grep 'the servers do not know this machine'")  # Each server's agent has to notice it.
    assert "type 'stead repair' here" in site.c.sh("stead doctor", status=1)
    assert "etcd has the record of c again" in site.c.sh("stead repair")
    wait_working(site)
    assert "3 servers" in site.a.sh("stead status")
    record = site.a.sh("stead etcdctl get --print-value-only /stead/fleet/machines/w")
    site.a.sh("stead etcdctl del /stead/fleet/machines/w")
    site.a.until("stead status | grep 'w has rights in etcd and vault, but no record'")
    site.a.sh("stead etcdctl put /stead/fleet/machines/w", stdin=record)
    wait_working(site)


@pytest.mark.parametrize("has_record", [True, False], ids=["known", "unknown"])
def test_a_server_that_was_off_puts_back_the_newest_settings_and_not_its_own(site: Site, has_record: bool) -> None:
    a, c = site.a, site.c
    c.sh("systemctl stop stead-fleet")
    a.sh("stead config set backup-s3-region eu-west-1")
    site.b.until("grep backup-s3-region /var/lib/stead-fleet/roster.json")
    if not has_record:
        a.sh("stead etcdctl del /stead/fleet/machines/c")
        c.until("stead doctor | grep 'the servers do not know this machine'")
    a.sh("stead etcdctl del /stead/fleet/settings")
    for server in a, site.b:
        server.until(f"curl -sk --cert /etc/stead/pki/machine.pem https://{server.address}:2390/v1/roster -d {{}} | grep 'cannot read from etcd'")
    c.sh("! grep backup-s3-region /var/lib/stead-fleet/roster.json")
    if has_record:
        assert "etcd has the fleet's settings again" in c.sh("stead repair")
    else:
        assert "type 'stead repair' there, and then here again" in c.sh("stead repair 2>&1")
        assert "etcd has the fleet's settings again" in a.sh("stead repair")
        assert "etcd has the record of c again" in c.sh("stead repair")
        wait_working(site)
    assert "backup-s3-region" in a.sh("stead etcdctl get /stead/fleet/settings")
    a.sh("stead config unset backup-s3-region")
    wait_working(site)
    c.until("! grep backup-s3-region /var/lib/stead-fleet/roster.json")


def test_the_keys_restore_the_logins_and_their_own_copy(site: Site) -> None:
    a = site.a
    site.fleet.vault(a, "auth disable stead")
    site.fleet.vault(a, "secrets disable stead")
    assert "Type 'stead unseal'" in a.run("stead", "repair").stderr
    assert "needs 3 unseal keys" in refusal(a, "stead unseal")
    assert "w has its login in vault again" in site.fleet.unseal(a)
    site.b.sh("systemctl restart stead-vault")
    wait_working(site)
    tokens = json.loads(site.fleet.vault(a, "list -format=json auth/token/accessors"))
    assert sum("[root]" in site.fleet.vault(a, f"token lookup -accessor {accessor} || :") for accessor in tokens) == 1


def test_a_deleted_ca_is_reported_spoils_no_backup_and_is_replaced_in_time(site: Site) -> None:
    a, w, before = site.a, site.w, issuers(site.w)
    good = a.sh("stead backup")
    site.fleet.vault(a, "secrets disable stead-pki")
    assert "lost the certificate authority's key" in refusal(a, "stead backup --keep 1")
    a.sh(f"test -e {good}; stead backup --verify /var/backups/stead/*-without-ca.tar")
    a.until("stead status | grep 'issuing a certificate fails'")
    assert issuers(w) == before
    site.calendar.skip(5)
    w.until(f"{CAS} | grep -c BEGIN | grep -x 2 && openssl x509 -in /etc/stead/pki/ca.pem >/root/first && "
            "test $(openssl x509 -noout -subject_hash -in /root/first) = $(openssl x509 -noout -issuer_hash -in /etc/stead/pki/client.pem) && "
            f"! grep -F '{before[0].splitlines()[-1]}' /root/first")
    wait_working(site)
    assert "have replaced the certificate authority" in a.sh("stead status")
    # The operator's own rotation must not stop at finishing that of the servers.
    automatic = issuers(a)
    a.sh("stead rotate-ca")
    assert len(issuers(w)) == 1 and issuers(w)[0].strip() not in map(str.strip, automatic)


def test_the_servers_rotate_the_ca_before_it_expires(site: Site) -> None:
    a, w = site.a, site.w
    old, = issuers(w)
    switch_off_for(site, 3650 - 300)
    site.fleet.unseal(a)
    wait_issuers(w, 2)
    wait_working(site)
    assert issuers(w)[0] == old and "have made the next certificate authority" in a.sh("stead status")
    new = issuers(w)[1].strip()
    site.calendar.skip(200)
    w.until(f"openssl x509 -in /etc/stead/pki/ca.pem | grep -F '{new.splitlines()[-1]}'")
    wait_working(site)
    assert len(issuers(w)) == 2
    site.calendar.skip(101)
    wait_issuers(w, 1)
    wait_working(site)
    assert issuers(w)[0].strip() == new


def test_a_fleet_comes_back_after_its_ca_has_expired_and_so_does_its_backup(site: Site) -> None:
    a, w = site.a, site.w
    backup = (a.root / a.sh("stead backup")[1:]).read_bytes()
    switch_off_for(site, 3700)
    site.fleet.unseal(a)
    wait_working(site)

    for server in a, site.b, site.c:
        server.destroy()
    site.calendar.machines = [w]
    site.a = site.machines.boot("a", a.address)
    site.all = [site.a, w]
    site.calendar.add_with_backups(site.a)
    (site.a.root / "root/backup").write_bytes(backup)
    assert "Copy /etc/stead/pki/ca.pem to each old worker" in site.a.sh("stead restore /root/backup", stdin=site.keys)
    w.sh("cat >/etc/stead/pki/ca.pem", stdin=site.a.sh(CAS) + "\n")
    wait_working(site)


@pytest.fixture
def alone() -> Iterator[Site]:
    with Machines() as machines:
        calendar, a = Calendar(), machines.boot("a")
        calendar.add_with_backups(a)
        yield Site(calendar=calendar, fleet=Fleet(a, "--services=none"), all=[a], a=a)


@pytest.mark.parametrize("storage", ["etcd", "raft"])
def test_the_only_server_needs_only_the_keys_after_damage_to_a_certificates_file(storage: str) -> None:
    with Machines() as machines:
        a = machines.boot("a")
        fleet = Fleet(a, "--services=none", f"--vault-storage={storage}")
        # The first size empties the file, and the second cuts its key.
        for name, size in ("etcd", "0"), ("vault", "0"), ("vault", "-40"), ("agent", "0"):
            a.sh(f"systemctl stop stead-fleet; truncate -s {size} /etc/stead/pki/{name}.pem")
            a.poweroff()
            a.boot()
            fleet.unseal(a)
            a.until(f"cd /etc/stead/pki; stead ready && openssl pkey -noout -in {name}.pem && openssl verify -CAfile ca.pem {name}.pem")
        a.until("stead status")


def test_the_only_server_restores_its_own_user_in_etcd(alone: Site) -> None:
    a = alone.a
    a.sh("stead etcdctl put /shared/k kept; stead etcdctl user delete $(stead etcdctl user list | grep ^client.a.)")
    assert "permission denied" in refusal(a, "stead etcdctl get /shared/k")
    said = a.sh("stead repair 2>&1")
    assert "a has its users in etcd again" in said and "Warning" not in said, said
    assert a.sh("test ! -e /run/stead-fleet/etcd-root.pem && stead etcdctl get --print-value-only /shared/k") == "kept"
    a.sh("stead etcdctl user revoke-role $(stead etcdctl user list | grep ^client.a.) root")
    a.sh("stead repair && stead etcdctl user list")
    wait_ready(a)


def test_the_operators_rotation_does_not_use_the_ca_that_the_servers_have_made(alone: Site) -> None:
    switch_off_for(alone, 3650 - 300)
    alone.fleet.unseal(alone.a)
    alone.a.until("stead status | grep 'have made the next certificate authority'")
    before = [text.strip() for text in issuers(alone.a)]
    alone.a.sh("stead rotate-ca")
    wait_issuers(alone.a, 1)
    new, = issuers(alone.a)
    assert new.strip() not in before


def test_a_clock_that_was_years_ahead_costs_no_key_and_needs_no_restore(alone: Site) -> None:
    a = alone.a
    first, = json.loads(alone.fleet.vault(a, "list -format=json stead-pki/keys"))
    for days in 15 * 365, -15 * 365:
        switch_off_for(alone, days)
        assert "The fleet has a new certificate authority" in alone.fleet.unseal(a)
        a.until("stead ready && stead etcdctl put /shared/k v")
        assert first in alone.fleet.vault(a, "list -format=json stead-pki/keys")


def test_backups_while_vault_is_sealed_displace_each_other_but_not_the_last_one_before(alone: Site) -> None:
    a = alone.a
    a.sh("systemctl mask --now stead-backup.timer; stead backup")
    checked = a.sh("stead backup")
    a.sh("systemctl restart stead-vault; stead backup --keep 1")
    newest = a.sh("stead backup --keep 1")
    assert a.sh("ls /var/backups/stead/*").split() == [checked, newest]
