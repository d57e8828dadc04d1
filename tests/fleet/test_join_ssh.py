"""`stead join --ssh`. The machines have this build, so their packages only bring back the command `stead`."""
import os
import subprocess

import pytest

from harness.api import ROOT
from harness.fleet import Fleet, refusal
from harness.guest import add_tools, make_package
from harness.machines import Machines

pytestmark = pytest.mark.slow
PARTS = "announce etcd flannel fleet locksmith rkt skydns vault vulcand".split()


@pytest.fixture(scope="module")
def world():
    with Machines() as machines:
        a, *hosts = machines.boot_all(*"abc", servers=False)
        for machine in a, *hosts:
            machine.start_sshd()
        for host in hosts:
            host.sh("""mv /usr/bin/stead /opt
                mkdir -p /etc/apt/{apt.conf,sources.list,preferences}.d /var/{lib,cache,log}/apt /var/lib/dpkg
                touch /var/lib/dpkg/status""")
        make_package(a.root / "opt/debs", "stead", postinst="cp /opt/stead /usr/bin")
        for part in PARTS:
            make_package(a.root / "opt/debs", f"stead-{part}", depends="stead")
        a.sh(f"printf 'Host %s\\nHostName %s\\n' b {hosts[0].address} c {hosts[1].address} >/root/.ssh/config")
        Fleet(a, "--services flannel --pod-network 10.64.0.0/16")
        yield a, *hosts


def test_no_host_is_changed_unless_all_pass_the_check(world):
    a, b, _ = world
    for words, message in {"b c:23": "Connection refused", f"b {b.address}": "the same machine", "b --packages /srv": "has no stead_",
                           "b -- -oProxyCommand": "must not begin", "b stead1-worker-1-2": "its own token", "": "expected 1 to"}.items():
        assert message in refusal(a, f"stead join --packages /opt/debs --ssh {words}")
    assert "its apt cannot install" in refusal(a, "stead join --ssh b")
    assert "b would get the packages" in a.sh("stead join --ssh b --packages /opt/debs --dry-run")
    b.sh("test ! -e /usr/bin/stead")


def test_a_host_installs_from_its_apt_through_sudo_and_no_argument_has_the_token(world):
    a, _, c = world
    add_tools(c)
    subprocess.run([ROOT / "scripts/apt-repository", a.root / "opt/debs", c.root / "srv/apt"], check=True,
                   env={"PATH": os.environ["PATH"], "XDG_DATA_HOME": a.root, "STEAD_APT_URL": "file:/srv/apt"})
    c.sh("""cp /srv/apt/stead.sources /etc/apt/sources.list.d
        useradd -mp '*' ops; cp -r /root/.ssh ~ops; chown -R ops ~ops; echo 'ops ALL=NOPASSWD: ALL' >/etc/sudoers""")
    a.sh("strace -f --seccomp-bpf -e execve -vs 9999 -o /root/trace stead join --ssh ops@c")
    trace = a.sh("cat /root/trace")
    assert "BatchMode" in trace and "stead1-" not in trace + c.sh("stead ready; journalctl")


def test_workers_join_from_files_and_a_member_is_left_alone(world):
    a, b, c = world
    a.sh("stead join --ssh b c --packages /opt/debs")
    state = "stead ready; cat /var/lib/stead-fleet/machine.json; systemctl show -p MainPID stead-fleet"
    before = b.sh(state), c.sh(state)
    a.sh("stead join --ssh b c")
    assert (b.sh(state), c.sh(state)) == before
    assert "is the worker b" in refusal(a, "stead join --ssh --role server b")


def test_servers_join_and_a_firewall_is_opened_only_on_request(world):
    a, b, c = world
    for host in b, c:
        host.sh("stead leave")
    rules = b.sh("""nft 'table inet filter { chain input {
        type filter hook input priority 0; policy drop; ct state established accept; tcp dport 22 accept; }; }'; nft list ruleset""")
    join = "stead join --ssh --role server b c"
    for words, message in {"": "give '--firewall CIDR", "--firewall 10.9.0.0/24": "leaves out a", "--firewall lan": "no address",
                           "--clients 10.9.0.0/24": "needs --firewall"}.items():
        assert message in refusal(a, f"{join} {words}")
    a.sh(f"{join} --firewall keep --dry-run; {join} --firewall 10.0.0.0/24 --dry-run")
    assert b.sh("nft list ruleset") == rules
    assert a.sh(f"{join} --firewall 10.0.0.0/24 --clients 10.9.0.0/24 2>&1").count("/etc/nftables.conf") == 1
    rules = b.sh("nft list table inet filter")
    assert "10.64.0.0/16" in rules and "10.9.0.0/24" in rules and "8181" not in rules
    a.until("stead status")
    assert a.sh("stead etcdctl member list").count("false") == 3
