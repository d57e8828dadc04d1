"""What a trusted fleet of one server does about its backups and its clock. The tests build on each other."""
import json
import time
import types
from typing import Iterator

import pytest

from harness.calendar import Calendar
from harness.fleet import Fleet, machines_with_tpms, refusal, signed_policy, wait_ready
from test_backup_s3 import AWS, start_store

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

SETTINGS = "/stead/fleet/settings"
VALUE = "a-value-in-etcd"
SENT = "/root/sent"
UNENCRYPTED = "no backup leaves a trusted fleet unencrypted"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        signed_policy(a, "one", a)
        calendar = Calendar()
        calendar.add(a)
        fleet = Fleet(a, "--trusted --allow-unencrypted --policy policy --policy-key public --services=none")
        a.sh(f"stead etcdctl put /key {VALUE}; mkdir {SENT}")
        yield Site(a=a, fleet=fleet, calendar=calendar)


def test_nothing_leaves_before_there_is_a_key(site: Site) -> None:
    site.a.sh(f"stead backup; echo 'cat >{SENT}/$STEAD_BACKUP_NAME' | stead config set backup-command -")
    assert UNENCRYPTED in refusal(site.a, "stead backup")
    assert site.a.sh(f"ls {SENT}; ls /var/backups/stead | wc -l") == "2"
    site.a.until(f"stead status | grep '{UNENCRYPTED}'")


def test_an_older_fleet_keeps_its_copies_and_its_level_until_it_has_decided(site: Site) -> None:
    a = site.a
    old = json.loads(a.sh(f"stead etcdctl get --print-value-only {SETTINGS}"))
    del old["level"]
    a.sh(f"stead etcdctl put {SETTINGS}", stdin=json.dumps(old))
    a.sh(f"stead backup; grep {VALUE} {SENT}/*.tar; rm {SENT}/*")
    said = a.sh("stead upgrade --dry-run 2>&1")
    assert "until you have set backup-key" in said and "stays at level 0, because its backups" in said
    a.sh("echo none | stead config set backup-key -")
    assert "has level 1 now" in a.sh("stead upgrade 2>&1", stdin="\n".join(site.fleet.keys))
    a.sh(f"stead backup; grep {VALUE} {SENT}/*.tar; mv {SENT}/*.tar /root/plain.tar")


def test_an_expired_release_stays_so_when_the_clock_goes_back(site: Site) -> None:
    a, apply = site.a, "stead trust sign policy --key key; stead trust apply policy --force"
    policy, end_s = json.loads(a.sh("cat policy")), int(time.time()) - 1
    policy["releases"][0]["not_after"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end_s))
    a.sh(f"stead config set suspend-after 1m; cat >policy; {apply}", stdin=json.dumps(policy))
    a.until(f"sleep 2; test $(grep -soP 'time_s\\D+\\K\\d+' /var/lib/stead-fleet/time-floor.json || echo 0) -gt {end_s}")
    site.fleet.vault(a, "operator seal")
    site.calendar.write(a, wrong_by_s=end_s - int(time.time()) - 120)
    a.sh("stead trust check policy")  # This command goes by the clock alone.
    assert "expired" in refusal(a, "stead unseal", stdin="\n".join(site.fleet.keys))
    site.calendar.write(a)
    del policy["releases"][0]["not_after"]
    policy["serial"] += 1
    a.sh(f"cat >policy; {apply}", stdin=json.dumps(policy))
    site.fleet.unseal(a)
    wait_ready(a)


def test_each_copy_is_encrypted_and_the_key_restores_it(site: Site) -> None:
    a = site.a
    start_store(a)
    assert "64 digits" in refusal(a, "echo password | stead config set backup-key -")
    a.sh(r"""openssl rand -hex 32 >other; openssl rand -hex 32 | sed 's/$/\r/' >backup.key; stead config set backup-key - <backup.key
             stead config set backup-s3-ca-file /opt/store.pem; systemctl start stead-backup""")
    path = a.sh("stead backup --keep 1")
    name = path.rpartition("/")[2]
    assert name.endswith(".tar.enc") and a.sh("ls -A /var/backups/stead") == name
    a.sh(f"""cmp {path} {SENT}/{name}; curl -sS --cacert /opt/store.pem https://127.0.0.1:9000/backups/site/{name} | cmp - {path}
             test $(grep -c -e {VALUE} -e backup.json {path}) = 0; test ! -e /var/lib/stead-fleet/backup.part""")
    assert "give --key-file" in refusal(a, f"stead backup --verify {path}")
    assert "another key" in refusal(a, f"stead backup --verify {path} --key-file other")
    assert "anybody may have made it" in refusal(a, "stead backup --verify /root/plain.tar --key-file backup.key")
    a.sh(f"{AWS} stead backup --verify s3://backups/site/{name} --key-file backup.key --extract out; grep {VALUE} out/etcd.db")

    a.sh("""stead config set backup-to s3://backups/new
            for key in backup-{to,key,s3-{endpoint,credentials,ca-file}}; do echo $key $(stead config get $key); done >settings
            stead backup; stead leave --end-fleet""")
    assert "give --key-file" in refusal(a, f"stead restore {path}")
    a.sh("stead restore --set-data-aside --settings settings", stdin="\n".join(site.fleet.keys))
    assert a.sh("stead etcdctl get --print-value-only /key") == VALUE
    a.sh("stead backup --verify $(stead backup) --key-file backup.key")
