"""`stead config` and the maintenance window, on a fleet that begins with one server. The tests build on each other."""
import re
import time
import types

import pytest

from harness.fleet import Fleet, refusal
from harness.machines import Machines

pytestmark = pytest.mark.slow

TRIAL = "/var/lib/stead-fleet/config-trial.json"
SECRETS = "/var/lib/stead-fleet/secrets.json"
FILES = "cat /etc/stead/*.{env,yaml,hcl}"
QUOTA = "etcd.quota-backend-bytes"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        a, w, b = machines.boot_all(*"awb")
        fleet = Fleet(a, "--services=locksmith,skydns,vulcand")
        fleet.join("worker", w)
        yield types.SimpleNamespace(fleet=fleet, a=a, w=w, b=b, keys="\n".join(fleet.keys))


def pid(machine, service):
    return machine.sh(f"systemctl show --value -p MainPID stead-{service}")


def window(hours_from_now):
    return time.strftime("'%a %H:%M 2h'", time.gmtime(time.time() + 3600 * hours_from_now))


def test_bad_input_and_a_dry_run_change_nothing(site):
    before = site.a.sh(FILES)
    for words, said in {"etcd.quota-backend-byte 1": f"did you mean {QUOTA}", f"{QUOTA} 8GB": "whole number",
                        "--role worker vault.ui true": "no worker", "kubelet.maxPods 9": "no machine",
                        "webhook x": "is a secret", "maintenance-window Sat": "HH:MM"}.items():
        assert said in refusal(site.a, f"stead config set {words}")
    assert "[2/2] restart skydns of the worker w" in site.a.sh("stead config set --dry-run skydns.rcache 5")
    assert site.a.sh("stead config list") == "" and site.a.sh(FILES) == before


def test_a_value_is_read_as_editors_save_it(site):
    for key, value in ("maintenance-window", "Sat 02:00 4h"), ("backup-command", "cd /tmp\ncat >copy"):
        site.a.sh(f"stead config set {key} -", stdin=f"\ufeff{value} \n\n".replace("\n", "\r\n"))
        assert site.a.sh(f"stead config get {key} | cat -A; stead config unset {key} >&2") == value.replace("\n", "$\n") + "$"
    assert "control character" in refusal(site.a, "stead config set names -", stdin="a.test\nb.test\n")


def test_a_lone_server_survives_a_setting_that_breaks_its_etcd(site):
    a = site.a
    a.sh("sed -i 's/^auto-compaction-retention: 24h/auto-compaction-retention: 48h/' /etc/stead/etcd.yaml")
    before, vault = a.sh(FILES), pid(a, "vault")
    assert "old settings, and is healthy" in refusal(a, "stead config set etcd.auto-compaction-retention soon")
    assert a.sh("stead config list") == "" and a.sh(FILES) == before
    a.sh(f"stead config set {QUOTA} 3000000000; grep '^auto-compaction-retention: 48h' /etc/stead/etcd.yaml")
    assert '"quota":3000000000' in a.sh("stead status --json") and pid(a, "vault") == vault
    assert "No service had to restart" in a.sh(f"stead config set {QUOTA} 3000000000")


def test_the_advice_for_a_full_etcd_raises_a_stored_quota(site):
    a = site.a
    a.sh(f"stead config set --role server {QUOTA} 16777216")
    assert "space exceeded" in refusal(a, "for i in {1..40}; do head -c 750000 /dev/urandom | base64 | stead etcdctl put /stead/big/$i; done")
    advice = refusal(a, f"stead config set {QUOTA} 4000000000")
    key, file = re.search(r"line that begins with (\S+) in (\S+),", advice).groups()
    a.sh(f"sed -i 's/^{key}.*/{key} 4000000000/' {file}")
    a.sh("\n".join(re.findall(r"[Tt]ype '(.*?)'", advice)).replace("BYTES", "4000000000"))
    assert '"quota":4000000000' in a.until("stead status --json")
    a.sh("stead etcdctl del --prefix /stead/big/")


def test_vault_is_unsealed_again_and_vulcand_gets_its_flag(site):
    site.a.sh("stead config set vault.log_level -; stead ready", stdin="warn\n" + site.keys)
    site.a.sh("stead config set vulcand.maxConnections 999")
    assert "-maxConnections=999" in site.a.sh(f"cat /proc/{pid(site.a, 'vulcand')}/cmdline")


def test_a_skipped_machine_is_shown_and_catches_up(site):
    a, w = site.a, site.w
    a.sh("stead config set --role worker --skip w locksmith.REBOOT_STRATEGY off")
    assert "settings of locksmith differ" in a.sh("stead status", status=1)
    a.sh("stead config apply; stead status; grep ^REBOOT_STRATEGY=etcd-lock /etc/stead/locksmithd.env")
    w.sh("grep -i disabled /run/update-engine/coordinator.conf")
    a.sh("stead config unset --role worker locksmith.REBOOT_STRATEGY")
    w.sh("grep ^REBOOT_STRATEGY=etcd-lock /etc/stead/locksmithd.env")


def test_a_machine_that_was_off_takes_the_settings_when_it_boots(site):
    a, w = site.a, site.w
    w.poweroff()
    a.sh("stead config set --skip w locksmith.LOCKSMITHD_LOGIN_DELAY 1m; stead config set --skip w skydns.rcache-ttl 9")
    w.boot()
    w.until(f"grep -x all /run/stead-fleet/settings-fetched && test ! -e {TRIAL}")
    assert "-rcache-ttl=9" in w.sh(f"cat /proc/{pid(w, 'skydns')}/cmdline")
    a.until("stead status")


def test_a_command_that_is_stopped_holds_no_lock_of_the_agent(site):
    a = site.a
    script = """set -m; systemctl kill -s STOP stead-etcd
        stead config list >/dev/null 2>&1 &
        until ls -l /proc/$!/fd | grep -q roster.lock; do sleep 0.01; done
        kill -TSTP $!; sleep 0.2; systemctl kill -s CONT stead-etcd
        until grep -q '^State:.T' /proc/$!/status; do sleep 0.01; done
        ls -l /proc/$!/fd; bg; wait -f $!"""
    assert "roster.lock" not in a.sh(script)
    a.until("stead status")


def test_a_machine_that_hears_nothing_undoes_the_setting_itself(site):
    a, w = site.a, site.w
    before = w.sh(FILES)
    w.sh("""mkdir /etc/systemd/system/stead-skydns.service.d; cd $_
        printf '[Service]\\nExecStartPost=+sh -c "until test -e /run/go; do sleep 0.1; done"' >gate.conf; systemctl daemon-reload""")
    a.sh("systemd-run -u set stead config set --role worker --timeout 5s skydns.rcache 5")
    w.until("grep rcache=5 /etc/stead/skydns.env")
    a.sh("systemctl stop set")
    assert "'stead config' on a" in refusal(w, "touch /run/go; /usr/libexec/stead/bin/stead-fleet permit-reboot")
    w.until(f"test ! -e {TRIAL}")
    assert w.sh(FILES) == before
    a.sh("stead config set --role worker skydns.rcache 5")
    assert "-rcache=5" in w.sh(f"cat /proc/{pid(w, 'skydns')}/cmdline")


def test_the_window_and_the_reboot_lock_hold_maintenance(site):
    a, w = site.a, site.w
    a.sh(f"stead config set maintenance-window {window(5)}")
    assert "opens in" in refusal(a, "stead upgrade")
    a.sh("stead upgrade --now --from w")
    w.until("stead config get maintenance-window")
    w.sh("""printf 'LOCKSMITHD_REBOOT_COMMAND="touch /root/rebooted"\\nLOCKSMITHD_RETRY_INTERVAL=200ms\\n' >>/etc/stead/locksmithd.env
        touch /run/reboot-required; systemctl restart stead-locksmithd""")
    w.until("journalctl -u stead-locksmithd | grep 'maintenance window'")
    assert "note     w: waits for the maintenance window to reboot" in a.until("stead status")
    assert "Available: 1" in a.sh("stead locksmithctl status")
    a.sh(f"stead config set --role worker maintenance-window {window(-1)}")
    w.sh("systemctl restart stead-fleet")
    w.until("test -e /root/rebooted")
    assert "w holds the reboot lock" in refusal(a, "stead upgrade --from w --timeout 1s")
    assert "w holds the reboot lock" in refusal(a, "stead config set --timeout 5s locksmith.LOCKSMITHD_DEBUG true")
    a.sh("stead config set --skip w locksmith.LOCKSMITHD_DEBUG true; stead config unset --skip w locksmith.LOCKSMITHD_DEBUG")


def test_a_new_server_gets_settings_and_secrets_and_gives_them_up(site):
    a, b = site.a, site.b
    before = b.sh(FILES)
    a.sh("echo 'true hunter2' | stead config set backup-command -")
    assert "hunter2" not in a.sh("stead config list; stead etcdctl get /stead/fleet/settings")
    site.fleet.join("server", b)
    assert b.sh("grep -c quota-backend-bytes /etc/stead/etcd.yaml") == "1"
    b.until(f"grep hunter2 {SECRETS}")
    assert b.sh("stead config get backup-command") == "true hunter2"
    b.sh("sed -i s/=999/=7/ /etc/stead/vulcand.env; stead repair; grep =999 /etc/stead/vulcand.env")
    a.sh("stead config unset backup-command")
    b.until(f"! grep hunter2 {SECRETS}")
    b.sh(f"stead leave; test ! -e {SECRETS}")
    assert b.sh(FILES) == before
