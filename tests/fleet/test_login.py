"""`stead login` and what follows it, by ordinary users of a machine that is in no fleet. The tests build on each other."""
import base64
import json
import types

import pytest

from harness.fleet import found, refusal, wait_ready
from harness.machines import Machine, Machines
from harness.rkt import why_no_pods

pytestmark = pytest.mark.slow

ROLES = {"rita": "reader", "dan": "deployer", "ada": "administrator", "nemo": "nothing"}
AUDIT_LOG = "/var/log/stead-vault/people.log"


class Person(Machine):
    """The laptop, as a user without privileges who has a home of their own."""

    def __init__(self, laptop, user):
        super().__init__(laptop.dir, laptop.name, laptop.address)
        self.user = user
        laptop.sh(f"install -d -o 1234 /home/{user}")

    def run(self, *words, **kw):
        home = f"/home/{self.user}"
        return super().run("setpriv", "--reuid=1234", "--regid=1234", "--clear-groups", "env", "-C", home, f"HOME={home}", *words, **kw)

    def login(self, line="stead login"):
        return f"{line} --method userpass username={self.user} password=secret"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        fleet, a, b, c = found(machines, workers="", options=["--services=locksmith"])
        laptop = machines.boot("laptop", servers=False)
        fleet.vault(a, f"audit enable -path=people file file_path={AUDIT_LOG}")
        fleet.vault(a, "auth enable userpass")
        for user, role in ROLES.items():
            fleet.vault(a, f"write auth/userpass/users/{user} password=secret token_ttl=1h token_policies=stead-{role}")
        yield types.SimpleNamespace(fleet=fleet, a=a, b=b, c=c, line=a.sh("stead login"), **{user: Person(laptop, user) for user in ROLES})


def audit_logs(site):
    return "".join(server.sh(f"cat {AUDIT_LOG}", status=None) for server in (site.a, site.b, site.c))


def test_the_authority_is_never_accepted_silently(site):
    rita, line = site.rita, f"stead login {site.a.address}"
    assert "--pin" in refusal(rita, rita.login(line), stdin="yes\n")
    assert "expected certificate authority" in refusal(rita, rita.login(f"{line} --pin {'0' * 32}"))
    at_terminal = f"SHELL=/bin/sh script -qec '{rita.login(line)}' /dev/null"
    assert site.line[-32:] in rita.sh(at_terminal, stdin="no\n", status=1)
    assert rita.sh("ls -A") == ""
    assert "userpass-rita is logged in as reader" in rita.sh(at_terminal, stdin="yes\n")


def test_the_policy_gives_the_role(site):
    assert "as administrator" in site.ada.sh(site.ada.login(site.line))
    site.dan.sh("cat >ca.pem", stdin=site.a.sh("cat /etc/stead/pki/ca.pem"))
    assert "as deployer" in site.dan.sh(site.dan.login(f"stead login {site.b.address} --ca-file ca.pem"))
    assert "none of the policies" in refusal(site.nemo, site.nemo.login(site.line))
    site.dan.sh("openssl x509 -checkend 3600 -in .config/stead/login/client.pem | grep 'will expire'")


def test_a_command_for_servers_does_not_advise_founding_a_fleet(site):
    assert "a login is not enough" in refusal(site.ada, "stead unseal")
    assert "a login is not enough" in refusal(Machine(site.ada.dir, site.ada.name, site.ada.address), "HOME=/home/ada stead unseal")


def test_no_role_has_a_higher_ones_rights(site):
    site.dan.sh("stead etcdctl put /shared/k v; stead vault kv put secret/shared/s a=b")
    assert site.rita.sh("stead etcdctl get --print-value-only /shared/k") == "v"
    for words in "etcdctl put /shared/k w", "vault read secret/data/shared/s":
        assert "permission denied" in refusal(site.rita, f"stead {words}")
    for person in site.rita, site.dan:
        for words in "etcdctl get --prefix /stead/", "etcdctl get --prefix vulcand/hosts/", "vault read stead/unseal":
            assert "permission denied" in refusal(person, f"stead {words}")
        for words in ("token", "backup", "remove c", "logs ssh.service", "login --list", "logout --person userpass-ada", "upgrade",
                      "config get webhook"):
            assert "needs the role administrator" in refusal(person, f"stead {words}")
    assert "stead1-server-" in site.ada.sh("stead etcdctl user list; stead token --role server; stead token --revoke")
    log = audit_logs(site)
    assert "/userpass-rita/reader/remove/c/refused" in log and "/userpass-ada/administrator/token/server/allowed" in log
    site.a.until("journalctl -u stead-fleet | grep 'person=userpass-rita role=reader action=remove target=c outcome=refused'")


def test_status_and_its_page(site):
    site.rita.until("stead status | grep 'healthy: 3 servers'")
    assert sorted(site.rita.sh("stead status --prometheus")) == sorted(site.a.sh("stead status --prometheus"))
    site.dan.sh("stead status --web >web 2>&1 &")
    token = site.dan.until("grep -o 'http://.*' web")[-32:]

    def post(path, **body):
        return site.dan.sh(f"curl -s -H 'Authorization: Bearer {token}' -d @- http://127.0.0.1:2394/api/{path}", stdin=json.dumps(body))

    key = base64.b64encode(b"/shared/new").decode()
    assert '"health"' in post("status") and '"samples"' in post("usage", machine="c")
    assert '"succeeded"' in post("kv/txn", compare=[{"key": key, "version": 0}], success=[{"request_put": {"key": key}}])
    assert "permission denied" in post("kv/range", key="AA==", range_end="AA==")
    assert "/userpass-dan/deployer/edit-key/_shared_new/allowed" in audit_logs(site)


def test_a_backup_is_downloaded_in_pieces(site):
    site.a.sh("for i in 1 2 3; do head -c 1000000 /dev/urandom | stead etcdctl put /big/$i; done")
    name = site.ada.sh("stead backup")
    assert "is complete" in site.ada.sh(f"stead backup --verify {name}")
    assert site.ada.sh(f"sha256sum <{name}") == site.a.sh(f"sha256sum </var/backups/stead/{name}")


def test_with_a_key_only_encrypted_backups_are_downloaded(site):
    site.ada.sh("openssl rand -hex 32 | tee backup.key | stead config set backup-key -")
    name = site.ada.sh("stead backup")
    assert name.endswith(".tar.enc") and "is complete" in site.ada.sh(f"stead backup --verify {name} --key-file backup.key")
    site.ada.sh("stead config unset backup-key")


def test_settings_are_changed_and_audited_without_their_secrets(site):
    ada, secret = site.ada, "cat >/dev/null\n# hush-hush"
    ada.sh("stead config set backup-command -", stdin=secret)
    assert ada.sh("stead config get backup-command") == secret and "(secret)" in ada.sh("stead config list")
    assert "is a secret" in refusal(ada, "stead config set backup-command hush-hush")
    assert "no key" in refusal(ada, "stead config unset backup-command=hush-hush")
    assert "is not set" in refusal(ada, "stead config unset backup-command; stead config get backup-command")
    assert "no machine z" in ada.sh("stead config apply --skip b,z --timeout 9s 2>&1", status=3)
    log = audit_logs(site)
    assert "/userpass-ada/administrator/run/config_set_backup-command_-/allowed" in log
    assert "hush-hush" not in log + site.a.sh("journalctl") and site.a.sh("ls /run/stead-fleet/remote") == ""
    for action, body in ("run", {"command": "leave\n--dry-run"}), ("output", {"id": ".."}):
        assert '"invalid"' in ada.sh(f"cd .config/stead/login; curl -s --cacert ca.pem --cert client.pem -d @- "
                                     f"https://{site.a.address}:2390/v1/people/{action}", stdin=json.dumps(body))


def test_a_rollout_outlasts_its_client(site):
    site.ada.sh("stead config set etcd.log-level info >progress 2>&1 & echo $! >pid")
    logs = site.ada.until("grep -qF '[1/3] restart etcd' progress; kill $(<pid); grep -o 'stead logs .*' progress")
    site.ada.until(f"{logs} | grep 'exit status is 0'")
    assert site.c.sh("stead config get etcd.log-level") == "info"


def test_a_server_without_its_vault_is_passed_over_for_a_command(site):
    site.a.sh("systemctl stop stead-vault")
    wait_ready(site.b, site.c)
    # With a copy of the login, the later tests still ask a first.
    assert site.ada.sh("cp -a .config copy; XDG_CONFIG_HOME=$HOME/copy stead config get etcd.log-level") == "info"
    site.a.sh("systemctl start stead-vault")
    wait_ready(site.a)


def test_an_upgrade_is_followed_while_it_restarts_the_agent(site):
    done = site.ada.run("stead", "upgrade", "--skip=b,c")
    assert done.stderr.count("[1/1] restart") == 1 and "have been restarted" in done.stdout


def numbers(log):
    return [int(words[2]) for words in map(str.split, log.splitlines()) if len(words) == 3 and words[2].isdigit()]


def test_following_a_unit_loses_and_repeats_nothing(site):
    assert sorted(line[0] for line in site.rita.sh("stead logs etcd -n 2").splitlines()) == list("aabbcc")
    assert site.a.sh("stead logs etcd -n 0; stead logs vault --since 2400-01-01T00:00:00Z") == ""
    assert "no log of" in refusal(site.a, "stead logs nothing") and "no machine" in refusal(site.a, "stead logs etcd --machine z")
    site.c.sh("mkfifo /run/in; systemd-run -q --unit count sh -c 'exec cat <>/run/in'; seq 5 >/run/in")
    site.ada.sh("stead logs -f count.service >followed 2>errors & echo $! >pid")
    site.ada.until("grep ' 5$' followed")
    site.c.sh("systemctl stop stead-fleet; seq 6 3000 >/run/in; journalctl --rotate; seq 3001 5000 >/run/in")
    site.ada.until("grep 'logs: c: ' errors")
    site.c.sh("systemctl start stead-fleet")
    assert numbers(site.ada.until("grep -q ' 5000$' followed; kill $(<pid); cat followed")) == list(range(1, 5001))
    assert numbers(site.a.sh("stead logs count.service --since 1h")) == list(range(1, 5001))


@pytest.mark.skipif(bool(why_no_pods()), reason=f"{why_no_pods()}")
def test_a_pod_is_found_by_its_name_or_its_apps(site):
    site.c.sh("""cd /root; mkdir image; cp /bin/busybox image/; echo '/busybox seq 4000; /busybox sleep 999' >image/script
        stead rkt image build --name=example.com/till --version=1 --output=till.aci image /busybox sh /script
        stead rkt fetch --insecure-options=image ./till.aci
        echo 'ARGUMENTS=--net=none example.com/till' >/etc/stead/pods/shop.env; systemctl start rkt-pod@shop""")
    site.rita.until("stead logs shop -n 1 | grep '^c/.*/till .* 4000$'")
    assert numbers(site.rita.sh("stead logs till -n 3500")) == list(range(501, 4001))


def test_a_root_token_brings_missing_policies_and_outlasts_a_logout(site):
    site.fleet.vault(site.a, "policy delete stead-deployer")
    assert "as administrator" in site.nemo.sh(f"{site.line} -", stdin=site.fleet.root_token)
    assert site.nemo.sh("stead logout >&2; find . -type f -printf '%f\n' | sort").split() == ["ca.pem", "roster.json"]
    site.fleet.vault(site.a, "policy read stead-deployer")


def test_logins_end_and_leave_no_users(site):
    site.nemo.sh("stead login -", stdin=site.ada.sh("stead vault token create -policy=stead-reader -ttl=6s -field=token"))
    site.ada.sh("stead logout --person userpass-dan")
    assert "permission denied" in refusal(site.dan, "stead etcdctl get /shared/k")
    assert "403" in refusal(site.dan, "stead vault token lookup")
    site.dan.until("stead status 2>&1 | grep 'was revoked'")
    token = site.rita.sh("cat .vault-token; stead logout >&2")
    assert "403" in refusal(site.a, f"VAULT_TOKEN={token} stead vault token lookup")
    site.rita.sh(f"{site.rita.login()}; {site.rita.login(f'stead login {site.a.address}')}")
    site.a.until("[ $(stead etcdctl user list | grep -c ^person:) = 2 ]")
    assert [line.split()[0] for line in site.a.sh("stead login --list").splitlines()] == ["userpass-ada", "userpass-rita"]


def test_a_laptop_behind_nat_uses_a_name_for_everything(site):
    nemo = site.nemo
    laptop, line = Machine(nemo.dir, nemo.name, nemo.address), site.line.replace(site.a.address, "fleet.test") + " -"
    laptop.sh(f"""echo 10.0.0.60 fleet.test >>/etc/hosts
        nft 'add table ip t; add chain ip t o {{ type nat hook output priority -100; }}
             add rule ip t o ip daddr 10.0.0.60 dnat to {site.b.address}; add rule ip t o ip daddr 10.0.0.0/24 drop'""")
    try:
        assert "stead config set names" in refusal(nemo, line, stdin=site.fleet.root_token)
        site.a.sh("stead config set names fleet.test")
        for port in 2379, 2390, 8200:
            laptop.until(f"openssl s_client -connect fleet.test:{port} </dev/null | openssl x509 -text | grep DNS:fleet.test")
        nemo.sh(line, stdin=site.fleet.root_token)
        nemo.sh("stead logs etcd -n 1; stead etcdctl get /shared/k; stead vault token lookup; stead logout")
        nemo.sh("stead login -; stead logout", stdin=site.fleet.root_token)
    finally:
        laptop.sh("nft delete table ip t")


def test_a_new_authority_is_followed(site):
    site.a.sh("stead rotate-ca")
    site.rita.sh("stead etcdctl get /shared/k; stead vault token lookup")
    site.ada.sh(site.ada.login())


def test_a_server_that_is_off_is_passed_over_and_removed(site):
    assert "still responds" in refusal(site.ada, "stead remove a --dry-run")
    site.a.poweroff()
    site.rita.sh("stead vault token lookup; stead etcdctl get /shared/k")
    logs = site.rita.run("stead", "logs", "etcd", "-n1", status=1)
    assert len(logs.stdout.splitlines()) == 2 and "logs: a: " in logs.stderr
    assert "a has been removed" in site.ada.sh("stead remove a")


def test_what_needs_unseal_keys_is_refused(site):
    for words in "upgrade", "config set vault.log_level debug":
        said = refusal(site.ada, f"stead {words}")
        assert "as root on a server" in said and "[1/" not in said


def test_without_vault_or_a_quorum_status_works_and_changes_do_not(site):
    site.b.sh("systemctl stop stead-vault")
    site.c.sh("systemctl restart stead-vault")
    assert "cannot be audited" in refusal(site.ada, "stead token")
    assert "SEALED" in site.rita.sh("stead status", status=2)
    site.c.sh("systemctl stop stead-etcd")
    site.b.sh("systemctl restart stead-fleet")
    site.rita.until("stead status | grep 'NO QUORUM'")
    site.rita.sh("stead logs etcd")
