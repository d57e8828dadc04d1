"""The throw-away machines on which the fleet is tested."""
import os
import pathlib
import re
import subprocess

import pytest

from harness.api import ROOT
from harness.machines import Machines, script
from harness.wait import until


@pytest.fixture
def machines():
    with Machines() as made:
        yield made


def test_machine_looks_as_after_installing_the_packages(machines):
    one = machines.boot("one")
    one.until("systemctl is-active stead-etcd && systemctl is-active stead-vault")
    assert one.sh("hostname; stat -c %U /var/lib/stead-etcd").split() == ["one", "stead-etcd"]
    assert one.sh("systemctl --failed --no-legend") == ""
    private = set(re.findall(r"/etc/stead/(\S+)", (ROOT / "debian/rules").read_text()))
    assert set(one.sh("find /etc/stead -type f -perm 600 -printf '%f\n'").split()) == private
    # A shutdown stops and continues all processes.
    one.sh("(until grep -q stopped /proc/$$/status; do sleep 0.05; done; sleep 0.1; kill -CONT $$) & kill -STOP $$")
    one.sh(f"touch /usr/{machines.dir.name}")
    assert not os.path.exists(f"/usr/{machines.dir.name}")


@pytest.mark.slow
def test_data_and_network_survive_a_reboot_and_a_power_cut(machines):
    one, two = machines.boot("one"), machines.boot("two", servers=False)
    one.until("stead etcdctl put key value")
    boots = {one.boot_id()}
    one.reboot()
    boots.add(one.boot_id())
    one.poweroff()
    two.run("ping", "-c1", "-W0.2", one.address, status=1)
    one.boot()
    assert len(boots | {one.boot_id()}) == 3
    assert one.until("stead etcdctl get key --print-value-only") == "value"
    two.until(f"ping -c1 -W1 {one.address}")
    assert two.sh("systemctl is-active stead-etcd", status=3) == "inactive"


@pytest.mark.slow
def test_all_is_removed_when_the_owner_is_killed(machines, tmp_path):
    lab = tmp_path / "lab"
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as owner:
        script("up", lab, owner.pid)
        script("boot", lab, "one", "10.0.0.1", "--no-servers")
        cgroups = (lab / "cgroups").read_text().split()
        owner.kill()
    until(lambda: not lab.exists())
    assert not any(pathlib.Path(group).exists() for group in cgroups)


@pytest.mark.slow
def test_pods_of_two_machines_reach_each_other_over_flannel(machines):
    one, two = machines.boot_all("one", "two")
    one.sh("""sed -i '/^listen-client-urls/s/127.0.0.1/0.0.0.0/' /etc/stead/etcd.yaml; systemctl restart stead-etcd
        stead etcdctl put /coreos.com/network/config '{"Network":"10.244.0.0/16","Backend":{"Type":"vxlan"}}'""")
    for machine in one, two:
        machine.sh("""sed -i s/127.0.0.1/10.0.0.1/ /etc/stead/flanneld.env; systemctl start stead-flanneld
            echo '{"name":"pods","type":"flannel","delegate":{"isDefaultGateway":true}}' >/etc/rkt/net.d/10-pods.conf
            cd; mkdir image; cp /bin/busybox image/; echo "from $(hostname)" >image/index.html
            stead rkt image build --name=example.com/web --version=1 --output=web.aci image /busybox
            stead rkt fetch --insecure-options=image ./web.aci""")
    one.sh("echo 'ARGUMENTS=--net=pods example.com/web -- httpd -f -h /' >/etc/stead/pods/web.env; systemctl start rkt-pod@web")
    address = one.until(r"stead rkt list | grep -o '10\.244[0-9.]*'")
    assert "from one" in two.until(f"stead rkt run --net=pods example.com/web -- wget -qO- http://{address}/")
    # Only the settings of the machine's own network can be written.
    assert one.sh("for d in /proc/sys /proc/sys/net /sys; do findmnt -no VFS-OPTIONS $d | tail -n1 | cut -c1-2; done").split() == ["ro", "rw", "ro"]


@pytest.mark.slow
def test_vulcand_waits_for_the_routes_of_flannel_but_not_for_ever(machines):
    one, gave_up = machines.boot("one"), "journalctl -b -u stead-vulcand | grep -c 'starts without it' || true"
    # Without a network's configuration, flanneld never becomes ready.
    one.sh("systemctl enable stead-flanneld stead-vulcand; systemctl start --no-block stead-flanneld; systemctl start stead-vulcand")
    one.until(f"test $({gave_up}) = 1")
    assert one.sh("systemctl reload stead-vulcand; systemctl is-active stead-flanneld", status=3) == "activating"
    one.sh("""stead etcdctl put /coreos.com/network/config '{"Network":"10.244.0.0/16","Backend":{"Type":"vxlan"}}'
        mkdir /etc/systemd/system/stead-flanneld.service.d
        printf '[Service]\\nExecStartPre=/bin/sleep 1\\n' >/etc/systemd/system/stead-flanneld.service.d/slow.conf""")
    one.reboot()
    one.until("systemctl is-active stead-flanneld && systemctl is-active stead-vulcand")
    ready, started = one.sh("""systemctl show --value -p ActiveEnterTimestampMonotonic stead-flanneld
        systemctl show --value -p ExecMainStartTimestampMonotonic stead-vulcand""").split()
    # On an overloaded host, even this flanneld may take too long.
    assert int(ready) < int(started) or one.sh(gave_up) == "1"


@pytest.mark.slow
def test_reloads_in_quick_succession_end_with_the_newest_vulcand(machines):
    one = machines.boot("one")
    one.sh("""systemctl start stead-vulcand; program=$(readlink /proc/$(systemctl show --value -p MainPID stead-vulcand)/exe)
        for n in $(seq 20); do cp $program $program.new; mv $program.new $program; systemctl reload stead-vulcand; done""")
    one.until("! ls -l /proc/[0-9]*/exe 2>/dev/null | grep 'vulcand (deleted)'")
    assert one.sh("systemctl is-active stead-vulcand; systemctl show --value -p NRestarts stead-vulcand").split() == ["active", "0"]


@pytest.mark.slow
def test_consul_template_outlasts_a_reload_while_it_reads_its_settings(machines):
    one = machines.boot("one")
    one.sh("""rm /etc/stead/consul-template.hcl; mkfifo /etc/stead/consul-template.hcl
        systemctl start stead-consul-template; systemctl reload stead-consul-template || true""")
    one.until("systemctl show -p NRestarts stead-consul-template | grep -x NRestarts=1")
    one.until("systemctl is-active stead-consul-template")
