"""Booted machines: accounts, packages and services with the real tools, and a fleet with its timer, drift and pods."""
import json
import re

import pytest

from harness.api import ROOT
from harness.apply import catalog, needs_puppet, resource
from harness.fleet import Fleet
from harness.fleet_pods import add_image
from harness.machines import Machines
from harness.packaged import blocks

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def fleet():
    with Machines() as machines:
        a, w = machines.boot_all("a", "w", prefix="fd00::")
        made = Fleet(a)
        made.join("worker", w)
        for machine in a, w:
            machine.start_sshd()
        add_image(w)
        yield made, a, w


def converge(a, *resources):
    a.sh("cat >/root/one.json", stdin=catalog(*resources))
    for flags, status in ("--noop", 2), ("", 2), ("", 0):
        a.sh(f"stead apply --catalog /root/one.json --fleet=worker {flags}", status=status)


def test_accounts(fleet):
    _, a, w = fleet
    w.sh("pwconv")
    converge(a, resource("User[ann]", uid="1500", gid=1600, groups=["adm"], managehome=True, password="$6$a$b", expiry="2040-01-02"),
             resource("Group[shop]", gid=1600))
    converge(a, resource("User[ann]", groups="staff", comment="Ann B", shell="/bin/bash"))
    assert w.sh("id -G ann; getent passwd ann; stat -c %U ~ann; grep ^ann: /etc/shadow | cut -d: -f2,8").split("\n") == [
        "1600 4 50", "ann:x:1500:1600:Ann B:/home/ann:/bin/bash", "ann", "$6$a$b:25568"]
    converge(a, resource("User[ann]", groups=[], membership="inclusive"), resource("Group[shop]", members=["bin"]))
    assert w.sh("id -G ann; getent group shop") == "1600\nshop:x:1600:bin"
    converge(a, resource("User[ann]", ensure="absent", managehome=True), resource("Group[shop]", ensure="absent"))
    w.sh("! getent group shop && test ! -e /home/ann")


def test_packages(fleet):
    _, a, w = fleet
    w.sh(r"""mkdir -p /var/{lib/{dpkg,apt/lists},cache/apt,log/apt} /etc/apt /srv/p/{DEBIAN,etc}; cd /srv; echo /etc/shop >p/DEBIAN/conffiles
        head='Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: a\nDescription: a\n'
        printf "${head}Status: install ok installed\n" base 1 >/var/lib/dpkg/status
        for v in 1 2; do
            echo $v >p/etc/shop; printf "$head" shop $v | tee p/DEBIAN/control >>Packages; dpkg-deb -b p $v.deb
            printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $v.deb $(stat -c %s $v.deb) "$(sha256sum $v.deb)" >>Packages
        done
        echo 'deb [trusted=yes] file:/srv ./' >/etc/apt/sources.list; apt-get update""")
    for parameters, state in [({}, "ii 2"), ({"ensure": "1", "mark": "hold"}, "hi 1"), ({"ensure": "latest", "mark": "none"}, "ii 2"),
                              ({"ensure": "absent"}, "rc 2"), ({"ensure": "purged"}, ""), ({"provider": "dpkg", "source": "/srv/1.deb"}, "ii 1")]:
        converge(a, resource("Package[shop]", **parameters))
        assert w.sh("dpkg-query -W -f '${db:Status-Abbrev}${Version}' shop || true") == state


def test_services(fleet):
    _, a, w = fleet
    for word, ensure, enable, state in [(1, "running", True, "active enabled 1"), (2, True, False, "active disabled 1 2"),
                                        (3, "stopped", None, "inactive disabled 1 2")]:
        unit = f"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=sh -c 'echo {word} >>/srv/starts'\n[Install]\nWantedBy=default.target\n"
        converge(a, resource("Service[shop]", ensure=ensure, enable=enable),
                 resource("File[/etc/systemd/system/shop.service]", content=unit, notify="Service[shop]"))
        assert w.sh("echo $(systemctl is-active shop) $(systemctl is-enabled shop) $(cat /srv/starts)") == state
    converge(a, resource("Service[stead-confd]", enable="mask"))
    assert w.sh("readlink /etc/systemd/system/stead-confd.service") == "/dev/null"


def test_a_service_between_two_restarts_is_stopped_but_not_a_running_job(fleet):
    _, a, w = fleet
    w.sh("systemd-run -u crashing -p Restart=always -p RestartSec=1h false; systemd-run -u job --no-block -p Type=oneshot sleep 1h")
    w.until("systemctl show -p SubState crashing | grep auto-restart")
    converge(a, resource("Service[crashing]", ensure="stopped"), resource("Service[job]", ensure="stopped"))
    assert w.sh("systemctl is-active job crashing || true").split() in (["activating", "inactive"], ["activating", "failed"])


@needs_puppet
def test_the_guides_manifests(fleet, apply):
    made, a, w = fleet
    first, _, secrets = blocks(ROOT / "docs/guides/apply.md", "puppet")  # The second needs modules from elsewhere.
    assert "tokens.conf" in apply.manifest(first, "--noop --show_diff")
    made.vault(a, "kv put secret/shop key=a-key password=a-password")
    a.sh("cat >~/.vault-token", stdin=made.root_token)
    a.sh("cat >/srv/guide.pp", stdin=re.sub("'docker://.*'", "'example.com/web', arguments => ['--', 'sleep', '1000']", secrets))
    a.sh("stead apply /srv/guide.pp --fleet=w", status=2)
    assert w.sh("echo $(cat /etc/shop.key) $(cat /etc/stead/pods/shop.secrets/files/password)") == "a-key a-password"
    a.sh("stead etcdctl del --prefix /stead/apply/reports/guide/")


@needs_puppet
def test_a_timer_runs_a_pod_with_a_secret_and_status_shows_drift(fleet):
    made, a, w = fleet
    a.sh("cat >/srv/site.pp", stdin=r"""if $facts['stead']['role'] == 'worker' { stead::pod { 'shop':
        image => 'example.com/web', options => ['--net=none'], secrets => { 'key' => ['secret/shop', 'key'] },
        arguments => ['--user=1000', '--', 'sh', '-c', 'read k </run/secrets/key; echo "has $k"; exec /busybox sleep 1000'] } }
        file { '/etc/motd': content => $trusted['certname'] }""")
    a.sh("mkdir /etc/stead/apply; echo ARGUMENTS=/srv/site.pp --fleet >/etc/stead/apply/site.env; cat >~/.vault-token", stdin=made.root_token)
    a.sh("systemctl enable --now stead-apply@site.timer; systemctl stop stead-apply@site.timer")
    for key in "first-key", "second-key":
        made.vault(a, f"kv put secret/shop key={key}")
        a.sh("systemctl start stead-apply@site || { journalctl -u stead-apply@site; false; }")
        w.until(f"journalctl -u rkt-pod@shop | grep 'has {key}'")
    assert "second-key" not in a.sh("journalctl -u stead-apply@site; stead etcdctl get --prefix /stead/apply")
    assert w.sh("cat /etc/motd; echo edited >/etc/motd") == "w"
    a.sh("stead apply /srv/site.pp --fleet --noop", status=2)
    assert re.search(r"apply +site, .* ago: 1 passed, 1 drifted \(w\)", a.sh("stead status", status=None))
    assert json.loads(a.sh("stead status --json", status=None))["applies"][-1]["machines"][1]["failing"] == ["File[/etc/motd]"]
    a.sh("mv /srv/site.pp /srv/moved.pp; ! systemctl start stead-apply@site; systemctl reset-failed stead-apply@site")
    assert a.sh("stead etcdctl get --prefix /stead/apply/reports/site/").count("journalctl -u stead-apply@site' on a") == 2
    w.sh("stead etcdctl get --prefix /stead/apply/ 2>&1 | grep 'permission denied'")
    for image, state in ("/srv/none.aci", "fetch the image"), ("example.com/web", "stays up"):
        assert w.sh("systemctl is-active rkt-pod@shop") == "active"
        pod = f"stead::pod {{ shop: image => '{image}', options => ['--net=none'], arguments => ['--', 'sleep', '2'] }}"
        assert re.search(f"Error: .*{state}", a.sh(f'stead apply --fleet=w -e "{pod}" 2>&1', status=None))
    a.sh("stead apply --fleet=w -e \"stead::pod { shop: image => none, ensure => absent }\"", status=2)
    assert w.sh("ls /etc/stead/pods; systemctl is-active rkt-pod@shop || true") in ("inactive", "failed")
