"""The services' metrics, the audit log and backup-command, on one fleet of two servers."""
import json

import pytest

from harness.fleet import found, refusal
from harness.machines import Machines
from harness.monitored import issue_scraper

pytestmark = pytest.mark.slow

AUDIT_LOG = "/var/log/stead-vault/fleet-audit.jsonl"


@pytest.fixture(scope="module")
def fleet():
    with Machines() as machines:
        yield found(machines, servers="ab", workers="", options=["--services=flannel,locksmith,skydns"])


def test_a_page_of_metrics_fails_with_its_service_and_comes_back(fleet):
    made, a, _ = fleet
    code = f"curl -s -o /dev/null -w '%{{http_code}}' {issue_scraper(made, a)} https://{a.address}:2390/metrics/"
    for job, unit in ("flannel", "flanneld"), ("skydns", "skydns"), ("locksmith", "locksmithd"):
        assert a.sh(f"systemctl stop stead-{unit}; {code}{job}; systemctl start stead-{unit}") == "503"
        a.until(f"{code}{job} | grep 200")
    assert a.sh(f"{code}vulcand") == "404"
    assert "flanneld" not in a.sh("ss -ltnp")


def test_each_server_has_an_audit_log(fleet):
    made, a, b = fleet
    made.vault(a, "kv put secret/card number=4111111111111111")
    assert "secret/data/card" in made.vault(a, "audit who secret/")
    b.until(f"VAULT_TOKEN={made.root_token} stead vault kv get secret/card; grep secret/data/card {AUDIT_LOG}")
    assert "4111111111111111" not in a.sh(f"cat {AUDIT_LOG}")


def test_an_invalid_configuration_of_skydns_is_a_warning_that_hides_no_other(fleet):
    made, a, _ = fleet
    a.sh("""stead etcdctl put /skydns/config '{"ttl": "many"}'""")
    a.until("stead status | grep 'skydns reports: cannot apply the flags and /skydns/config'; stead ready")
    a.sh(f"mv {AUDIT_LOG} {AUDIT_LOG}.kept; ln -s /dev/full {AUDIT_LOG}; systemctl reload stead-vault")
    a.until(f"VAULT_TOKEN={made.root_token} stead vault secrets list; stead status | grep 'a: one of vault.s devices cannot write'")
    a.sh(f"mv {AUDIT_LOG}.kept {AUDIT_LOG}; systemctl reload stead-vault; stead etcdctl del /skydns/config")
    a.until("stead status >/tmp/status; ! grep -e 'skydns reports' -e 'audit log' /tmp/status")


def test_the_fleets_audit_device_gives_way_to_the_operators_and_its_failure_is_shown(fleet):
    made, a, _ = fleet
    a.sh(f"ln -sf /dev/full {AUDIT_LOG}; systemctl reload stead-vault")
    a.until("(stead status || true) | grep 'devices cannot write its audit log'")
    made.vault(a, "kv put secret/while-full k=v")
    a.sh(f"rm {AUDIT_LOG}; systemctl reload stead-vault")
    made.vault(a, "audit enable file file_path=/var/log/stead-vault/audit.log")
    assert "Read /var/log/stead-vault/audit.log" in made.vault(a, "audit who secret/ 2>&1")
    a.sh(f"ln -sf /dev/full {AUDIT_LOG}; systemctl reload stead-vault")
    a.until(f"VAULT_TOKEN={made.root_token} stead vault secrets list; stead status | grep 'a: one of vault.s devices cannot write'")
    a.sh(f"rm {AUDIT_LOG}; systemctl reload stead-vault")
    a.until("stead status")


def test_a_command_gets_each_backup_and_its_failure_is_shown(fleet):
    _, a, _ = fleet

    def use(command):
        a.sh("stead config set backup-command -", stdin=command + "\n")
    use("false hush | cat")
    assert "saved, but not copied: backup-command: it has exited with 1" in refusal(a, "stead backup")
    status = a.sh("stead status --json", status=1)
    assert "not copied" in status and "hush" not in status
    a.sh(f"test -s {json.loads(status)['backup']['file']}")
    use('cat >"/srv/$STEAD_BACKUP_NAME"; ! grep -s hus[h] /proc/$$/cmdline # hush')
    a.sh("systemctl start stead-backup; cd /srv; cmp stead-* /var/backups/stead/$(ls); stead status")
    assert a.sh("stat -c %a /srv/stead-*") == "600"
