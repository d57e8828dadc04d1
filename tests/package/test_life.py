"""The life of the packages that test_build.py made last, on a machine with systemd: the guide from installing to
purging, section by section, and between the sections what it promises.

The upgrade goes to the same programs under a later version number, so it tests what the packages do to services. The packages stay
in /var/cache/stead, so this file can run alone."""
import contextlib
import itertools
import json
import re
import shutil

import pytest
from harness.packaged import blocks, without_tls
from machine import GUIDE, MAINTENANCE, ROOT, Machine, Shell, debs_of, run, typed, until

HOME = "/root/stead"
PACKAGES = re.findall(r"^Package: (.*)", (ROOT / "debian/control").read_text(), re.M)
SERVERS = ["stead-etcd", "stead-vault"]
TOOLS = ["stead-confd", "stead-consul-template", "stead-locksmithd"]
NET = ["stead-skydns", "stead-vulcand", "stead-flanneld"]
FLEET = ["stead-fleet", "stead-backup.timer"]
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qy -o Dpkg::Use-Pty=0"
VAULT = "env VAULT_ADDR=http://127.0.0.1:8200 HOME=/root stead vault"
BALANCED = "busybox wget -qO- http://127.0.0.1:8181/busybox | cmp - /bin/busybox"
EXPOSURE_MAX = 3  # of systemd-analyze security, from 0 to 10
step = pytest.mark.step


@contextlib.contextmanager
def booted(suite, name):
    if not debs_of(suite).exists():
        pytest.skip("test_build.py has made no packages")
    machine = Machine("machine", suite, ["systemd", "systemd-sysv", "dbus", "logrotate", "busybox-static", "iproute2",
                                         "procps", "man-db"], name)
    try:
        shutil.copytree(debs_of(suite), f"{machine.path}{HOME}/build-deb")
        # What apt will want later, when there is no network.
        machine.sh(f"{APT} update && {APT} -d install {HOME}/build-deb/*.deb && {APT} -d install etcd-server etcd-client")
        if refusal := machine.boot():
            pytest.skip(f"no machine boots here: {refusal}")
        yield machine
    finally:
        machine.halt()
        machine.remove()


@pytest.fixture(scope="module")
def m(suite):
    with booted(suite, "copy") as machine:
        turns = itertools.count()

        def answer(question, seen):
            if question.startswith("Unseal Key (will"):
                return re.findall(r"Unseal Key \d: (\S+)", seen)[next(turns) % 5]
            return re.search(r"Root Token: (\S+)", seen)[1] if question.startswith("Token (will") else None
        machine.shell = Shell(machine.enter, HOME, answer)
        yield machine
        machine.shell.end()


def install(m, *packages):
    return m.sh(f"{APT} install " + " ".join(f"{HOME}/build-deb/{p}_*.deb" for p in packages))


def state(m, unit):
    return m.show(unit, "UnitFileState"), m.show(unit, "ActiveState")


def test_every_section_of_the_guide_is_typed(suite):
    tests = "".join(path.read_text() for path in (ROOT / "tests/package").glob("test_*.py"))
    for page in GUIDE, MAINTENANCE:
        for heading in re.findall(r"^## (.*)", page.read_text(), re.M):
            assert not typed.steps_of(page, heading) or f'.section("{heading}")' in tests


@step
def test_debians_etcd_keeps_its_port_and_its_files(m):
    m.sh(f"{APT} install etcd-server etcd-client && etcdctl put whose theirs")
    assert "stead-etcd is not started: this machine has etcd.service" in install(m, "stead", "stead-etcd")
    assert state(m, "stead-etcd") == ("disabled", "inactive")
    m.sh("sed -i 's/:23/:33/' /etc/stead/etcd.yaml && systemctl enable --now stead-etcd")
    assert m.sh("etcdctl --endpoints 127.0.0.1:3379 put whose ours && stead etcdctl get whose --print-value-only") == "OK\ntheirs"
    assert "Remv etcd-client" in m.sh(f"apt-get -s install {HOME}/build-deb/stead-commands_*.deb")
    assert "Inst " not in m.sh(f"apt-get -s install --only-upgrade {HOME}/build-deb/*.deb")
    m.sh(f"{APT} purge stead stead-etcd && etcdctl endpoint health")
    m.sh(f"{APT} purge etcd-server etcd-client && rm -r /var/lib/stead-etcd && userdel stead-etcd")


@step
def test_a_port_in_use_is_left_alone(m):
    m.sh("systemd-run --unit other busybox httpd -f -p 127.0.0.1:8200")
    m.wait_for("ss -Hltn | grep :8200")
    assert "stead-vault is not started: port 8200 is in use" in install(m, "stead", "stead-vault")
    assert state(m, "stead-vault") == ("disabled", "inactive")
    m.sh(f"systemctl stop other && {APT} purge stead stead-vault && userdel stead-vault")


def test_a_laptop_runs_no_server_even_after_an_upgrade(suite):
    variable = re.search(r"sudo (\S+) apt-get install stead-fleet", (ROOT / "docs/guides/fleet-remote.md").read_text())[1]
    with booted(suite, "laptop") as laptop:
        for command in f"{variable} {APT} install", f"{APT} install --reinstall":
            assert "Setting up stead-vault" in laptop.sh(f"{command} {HOME}/build-deb/*.deb")
            assert {state(laptop, unit) for unit in SERVERS} == {("disabled", "inactive")}
            assert laptop.sh("ss -Hltn") == ""
        laptop.sh("stead login --help && stead etcdctl version && stead vault version")


@step
def test_installing(m):
    m.shell.section("Installing single parts")
    for unit in SERVERS:
        assert state(m, unit) == ("enabled", "active")
        assert m.sh(f"ps -o user:32= {m.show(unit, 'MainPID')}") == unit
        assert m.sh(f"stat -c '%U %a' /var/lib/{unit}") == f"{unit} 700"
    for unit in "stead", "rkt-metadata", "rkt-api", "rkt-cri", "rkt-gc.timer", "rkt-log-anchor.timer":
        assert state(m, unit) == ("disabled", "inactive")
    assert m.sh("ss -Hltn | awk '{print $4}' | sort").split() == [f"127.0.0.1:{port}" for port in (2379, 2380, 8200)]


def exposure(m, unit):
    return float(re.search(r"exposure level for \S+ ([\d.]+)", m.sh(f"systemd-analyze security {unit}"))[1])


def test_units_are_tight(m):
    for unit in SERVERS:
        assert exposure(m, unit) <= EXPOSURE_MAX
    assert int(m.sh(f"awk '/^VmLck/ {{print $2}}' /proc/{m.show('stead-vault', 'MainPID')}/status")) > 0


def test_the_files_for_monitoring_are_there(m):
    assert m.sh("ls /usr/share/stead/monitoring").split() == ["alerts.yml", "dashboard.json"]


def test_programs_say_the_version_of_their_package(m):
    version = m.sh("dpkg-query -W -f '${Version}' stead")
    assert m.sh("stead --version") == f"stead {version}"
    assert f"(stead {version})" in m.sh("stead vault version")
    assert f'stead_version{{version="{version}"}} 1' in m.sh("busybox wget -qO- http://127.0.0.1:2379/metrics")


def test_the_manual_is_there(m):
    m.sh("man -w stead && test -f /usr/share/bash-completion/completions/stead")
    named = {page for path in [*ROOT.glob("lib/**/*.c"), *ROOT.glob("src/**/*.c")] for page in re.findall(r'"[^"\n]*(docs/[\w/-]+\.md)', path.read_text())}
    assert named, "error texts name pages"
    m.sh("cd /usr/share/doc/stead && ls README.md " + " ".join(named))


@step
def test_the_store(m):
    m.shell.section("Setting up etcd")


def test_a_member_of_a_cluster_refuses_the_data_of_the_installation_and_waits_for_a_leader(m):
    guide = ROOT / "docs/guides/cluster.md"
    settings, commands = without_tls(blocks(guide, "yaml")[0]), blocks(guide, "sh")[1]
    limit = "/run/systemd/system/stead-etcd.service.d"
    m.sh(f"""cp /etc/stead/etcd.yaml /tmp/ && echo {typed.quote(settings.replace('10.0.0.', '127.0.1.'))} >/etc/stead/etcd.yaml
             mkdir -p {limit} && printf '[Service]\\nTimeoutStartSec=5\\n' >{limit}/short.conf && systemctl daemon-reload""")
    try:
        m.sh("systemctl restart stead-etcd", status=1)
        m.wait_for("journalctl -u stead-etcd | grep 'would serve a separate store'")
        m.sh(commands)
        m.wait_for("systemctl status stead-etcd | grep 'waiting for a leader; no connection to http://127.0.1.[23]:2380'")
        pid = m.show("stead-etcd", "MainPID")
        m.wait_for(f"journalctl _PID={pid} | grep 'not ready yet'")  # after twice the time-out
        assert (m.show("stead-etcd", "ActiveState"), m.show("stead-etcd", "MainPID")) == ("activating", pid)
        assert "stead-etcd" not in m.show("multi-user.target", "After")
        assert "stead-etcd is not ready after 10 seconds: waiting for a leader" in m.sh("STEAD_WAIT_S=10 dpkg-reconfigure stead-etcd")
        install(m, "stead-confd", "stead-consul-template", "stead-locksmith")
        m.sh(f"systemctl start {' '.join(TOOLS)} && {APT} purge stead-confd stead-consul-template stead-locksmith")
        m.sh("systemctl reset-failed")
        assert m.show("stead-etcd", "ActiveState") == "activating"
    finally:
        m.sh(f"""systemctl stop stead-etcd && rm -r {limit} && systemctl daemon-reload && mv /tmp/etcd.yaml /etc/stead/
                 cd /var/lib/stead-etcd && if [ -d data.alone ]; then rm -rf data && mv data.alone data; fi
                 systemctl start stead-etcd""")


def test_an_upgrade_does_not_wait_for_ever_for_stead_up(m):
    never_ready = "/run/systemd/system/stead.service.d"
    m.sh(f"""mkdir -p {never_ready} && printf '[Service]\\nExecStart=\\nExecStart=sleep infinity\\n' >{never_ready}/sleep.conf
             systemctl daemon-reload && systemctl enable --now --no-block stead""")
    try:
        assert "stead is not ready after 10 seconds" in m.sh("STEAD_WAIT_S=10 dpkg-reconfigure stead")
        assert m.show("stead", "ActiveState") == "activating"
    finally:
        m.sh(f"systemctl disable --now stead && rm -r {never_ready} && systemctl daemon-reload && rmdir /var/lib/stead")


def test_the_store_with_tls_and_a_log_file(m):
    """What its settings suggest works within the bounds of its unit."""
    m.sh("""cd /etc/stead && cp etcd.yaml /tmp/
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout etcd-key.pem -out etcd-cert.pem \\
                -subj /CN=test -addext subjectAltName=IP:127.0.0.1
            cp etcd-cert.pem etcd-ca.pem && chgrp stead-etcd *.pem && chmod 640 *.pem
            sed -i -E '/client-urls/s/http:/https:/; s/^#(client-|  |log-)/\\1/' etcd.yaml""")
    try:
        m.sh("systemctl restart stead-etcd && cd /etc/stead && stead etcdctl --endpoints https://127.0.0.1:2379 "
             "--cacert etcd-ca.pem --cert etcd-cert.pem --key etcd-key.pem put over tls")
        m.sh("logrotate -f /etc/logrotate.d/stead-etcd && zgrep 'ready to serve' /var/log/stead-etcd/etcd.log.1.gz")
    finally:
        m.sh("cd /etc/stead && mv /tmp/etcd.yaml . && rm *.pem && systemctl restart stead-etcd")


@step
def test_the_secrets_server(m):
    m.shell.section("Setting up vault")


def test_its_unit_lets_vault_do_what_needs_the_machine(m):
    """Another program (gpg), the system's log, a temporary file, /proc."""
    m.sh("""cd /tmp && gpg --batch --passphrase '' --quick-gen-key holder@example.com future-default default
            gpg --armor --export holder@example.com >holder.asc
            gpgconf --kill all""")
    m.sh(f"{VAULT} operator rekey -init -key-shares=1 -key-threshold=1 -pgp-keys=/tmp/holder.asc")
    m.sh(f"{VAULT} operator rekey -cancel")
    m.sh(f"{VAULT} audit enable syslog tag=audited && {VAULT} kv get secret/db && {VAULT} audit disable syslog")
    m.wait_for("journalctl -t audited | grep secret/db")
    m.sh(f"{VAULT} operator raft snapshot save /tmp/vault.snap")
    assert json.loads(m.sh(f"{VAULT} read -format=json sys/host-info"))["data"]["memory"]["total"] > 0


def test_the_audit_log_is_rotated_without_a_seal(m):
    m.sh("logrotate -f /etc/logrotate.d/stead-vault")
    m.wait_for(f"{VAULT} kv get secret/db && grep secret/db /var/log/stead-vault/audit.log")
    m.sh(f"cd /var/log/stead-vault && {VAULT} audit verify audit.log.1 audit.log")


@step
def test_pods(m):
    m.shell.section("Running a pod")
    assert state(m, "rkt-gc.timer") == ("enabled", "active")
    m.sh("systemctl start rkt-gc")


def test_the_servers_of_rkt_start_and_stop(m):
    assert m.sh("dpkg -S /etc/stead/rkt-cri.env").startswith("stead-rkt:") and m.show("rkt-cri", "Delegate") == "yes"
    m.sh("cp /etc/stead/rkt-cri.env /tmp/ && echo ARGUMENTS=--wrong >>/etc/stead/rkt-cri.env && ! systemctl start rkt-cri")
    m.wait_for("journalctl -t rkt-cri | grep wrong")
    m.sh("echo ARGUMENTS=--listen=/run/rkt/other.sock >>/etc/stead/rkt-cri.env && systemctl start rkt-cri rkt-api && mv /tmp/rkt-cri.env /etc/stead/")
    assert m.sh("stat -c '%F %U %a' /run/rkt/other.sock") == "socket root 600"
    as_the_api = "systemd-run -q --pipe -p DynamicUser=yes -p SupplementaryGroups=rkt"
    assert "example.com/busybox" in m.sh(f"{as_the_api} stead rkt image list")
    m.sh("systemctl stop rkt-cri rkt-api")
    assert [m.show(unit, "Result") for unit in ("rkt-cri", "rkt-api")] == ["success"] * 2


def test_a_member_of_the_group_fetches_images(m):
    m.sh(f"useradd -m -G rkt member && cd {HOME} && "
         "stead rkt image build --name=example.com/theirs --exec=/bin/busybox --output=/tmp/theirs.aci root && chmod 644 /tmp/theirs.aci")
    m.sh("runuser -u member -- stead rkt --insecure-options=image fetch /tmp/theirs.aci")
    assert "example.com/theirs" in m.sh("stead rkt image list")


@step
def test_the_tools(m):
    m.shell.section("Enabling locksmith, confd and consul-template")
    assert [state(m, unit) for unit in TOOLS[1:]] == [("disabled", "inactive")] * 2
    m.sh("""echo 'template { contents = "{{ key `/greeting` }}"  destination = "/etc/other.conf" }' >>/etc/stead/consul-template.hcl
            echo 'LOCKSMITHD_REBOOT_COMMAND="touch /run/rebooted"' >>/etc/stead/locksmithd.env
            touch /run/reboot-required
            systemctl enable --now stead-consul-template stead-locksmithd""")
    m.wait_for("grep hello /etc/other.conf && test -e /run/rebooted")
    assert m.sh("cat /etc/machine-id") in m.sh("stead locksmithctl status")
    m.sh("rm /run/reboot-required && systemctl restart stead-locksmithd")
    m.wait_for("stead locksmithctl status | grep 'Available: 1'")


@step
def test_a_check_finds_the_runner_and_reads_an_archive(m):
    install(m, "stead-check", "stead-runner")
    assert "1 successful, 0 failures" in m.sh("""
        cd "$(mktemp -d)" && echo "describe(package('stead-check')) { it { should be_installed } }" >a.rb
        tar -czf a.tgz a.rb && stead check exec a.tgz --no-color""")


@step
def test_felt_says_that_it_needs_a_browser(m):
    install(m, "stead-felt")
    scenario = '{"steps": [{"action": "open_url", "value": "http://127.0.0.1/"}]}'
    assert "install the package chromium" in m.sh(f"echo '{scenario}' | stead felt --test /dev/stdin 2>&1 || test $? = 1")


@step
def test_a_drill_finds_its_files_and_the_runner(m):
    install(m, "stead-drill")
    assert "is valid" in m.sh("stead drill validate etcd-leader --var machines=local://")
    assert "local://: no faults" in m.sh("stead drill status")


@step
def test_names_balancing_and_the_network(m):
    m.shell.section("Enabling DNS, load balancing and the pod network")
    m.sh("""stead vctl frontend upsert -id web -b web -route 'Path("/busybox")'
            stead etcdctl put /coreos.com/network/config '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'
            ip link add lan0 type veth peer name lan1 && ip address add 192.0.2.1/24 dev lan0 && ip link set lan0 up
            echo FLANNELD_IFACE=lan0 >>/etc/stead/flanneld.env && systemctl start stead-flanneld
            systemd-run --unit announced -p KillMode=mixed stead announce --name web.skydns.local --backend web \\
                --address 127.0.0.1 --port 8099 --drain 0s busybox httpd -f -p 127.0.0.1:8099 -h /bin""")
    m.wait_for("busybox nslookup -type=a web.skydns.local 127.0.0.1 | grep -A1 '^Name:' | grep 127.0.0.1")
    m.wait_for(BALANCED)
    m.sh("grep FLANNEL_SUBNET=10.5. /run/flannel/subnet.env && ip link show flannel.1")
    for unit in NET:
        assert exposure(m, unit) <= EXPOSURE_MAX, unit
    for unit in "stead-skydns", "stead-vulcand":
        assert m.sh(f"grep -c ^{unit}: /etc/passwd && ps -o user:32= {m.show(unit, 'MainPID')}").split() == ["1", unit]
    m.sh("test -d /etc/rkt/net.d -a -d /etc/rkt/auth.d")


def test_skydns_reads_a_key_through_its_group_and_waits_for_its_address(m):
    m.sh("""cd /etc/stead && cp skydns.env /tmp/
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout dot.key -out dot.crt -subj /CN=test
            chgrp stead-skydns dot.key && chmod 640 dot.key
            echo 'ARGUMENTS=-etcd3 -dot-addr 192.0.2.53:853 -dot-cert /etc/stead/dot.crt -dot-key /etc/stead/dot.key' >>skydns.env""")
    try:
        m.sh("systemctl restart stead-skydns", status=1)
        until("systemd's usual limit of 5 starts is passed", lambda: int(m.show("stead-skydns", "NRestarts")) > 5)
        m.sh("ip address add 192.0.2.53/24 dev lan0")
        m.wait_for("openssl s_client -connect 192.0.2.53:853 </dev/null | grep 'subject=CN *= *test'")
    finally:
        m.sh("cd /etc/stead && mv /tmp/skydns.env . && rm dot.* && systemctl restart stead-skydns")
        m.sh("ip address flush dev lan0 to 192.0.2.53/32")


def test_the_status_lines_say_what_the_services_wait_for(m):
    def wait_for_status(unit, text):
        m.wait_for(f"systemctl status {unit} | grep 'Status:.*{text}'")
    m.sh("stead etcdctl get --print-value-only /coreos.com/network/config >/tmp/config && stead etcdctl del /coreos.com/network/config")
    try:
        m.sh(f"systemctl stop stead-etcd && systemctl restart --no-block {' '.join(NET)}")
        for unit in NET:
            wait_for_status(unit, "127.0.0.1:2379: connection refused")
        m.sh("systemctl start stead-etcd")
        wait_for_status("stead-flanneld", "there is no key /coreos.com/network/config")
    finally:
        m.sh(f"systemctl start stead-etcd && stead etcdctl put /coreos.com/network/config </tmp/config && systemctl start {' '.join(NET)}")
    until("the lines are cleared", lambda: not any(m.show(unit, "StatusText") for unit in NET))


def restart_vulcand(m):
    """On a fast machine these tests would pass systemd's limit of 5 starts in 10 seconds."""
    m.sh("systemctl reset-failed stead-vulcand && systemctl restart stead-vulcand")


def test_the_access_log_is_rotated(m):
    m.sh("""sed -i 's,^ARGUMENTS=",&-accessLog /var/log/stead-vulcand/access.log ,' /etc/stead/vulcand.env""")
    restart_vulcand(m)
    logged = f"{BALANCED} && grep busybox /var/log/stead-vulcand/access.log"
    m.wait_for(logged)
    m.sh("logrotate -f /etc/logrotate.d/stead-vulcand && grep busybox /var/log/stead-vulcand/access.log.1")
    m.wait_for(logged)


@pytest.fixture
def begin_request(m):
    """A function that sends a request through vulcand. Its response comes once /run/slow/go exists, and goes to /run/slow/out."""
    m.sh("""mkdir -p /run/slow /srv/slow/cgi-bin && cd /srv/slow/cgi-bin
            echo '#!/bin/sh
                touch /run/slow/began; until [ -e /run/slow/go ]; do sleep 0.1; done; printf "\\r\\ndone"' >slow
            chmod +x slow && systemd-run --unit slow busybox httpd -f -p 127.0.0.1:8098 -h /srv/slow
            stead vctl backend upsert -id slow -readTimeout 1h && stead vctl server upsert -b slow -id one -url http://127.0.0.1:8098
            stead vctl frontend upsert -id slow -b slow -route 'PathRegexp("/cgi-bin/.*")'""")
    m.wait_for("busybox wget -O- http://127.0.0.1:8181/cgi-bin/ 2>&1 | grep 403")  # httpd's response, not vulcand's 404 or 502

    def begin():
        m.sh("systemd-run --collect busybox wget -qO /run/slow/out http://127.0.0.1:8181/cgi-bin/slow")
        m.wait_for("test -e /run/slow/began")
    yield begin
    m.sh("systemctl stop slow && rm -r /run/slow /srv/slow")
    restart_vulcand(m)


def reload_vulcand(m):
    old = m.show("stead-vulcand", "MainPID")
    m.sh("systemctl reload stead-vulcand")
    until("the new process serves", lambda: m.show("stead-vulcand", "MainPID") != old)
    return old


@pytest.mark.parametrize("served_by", ["the old process", "the new process"])
def test_a_stop_after_a_reload_waits_for_a_request(m, begin_request, served_by):
    if served_by == "the old process":
        begin_request()
        reload_vulcand(m)
    else:
        m.wait_for(f"! test -e /proc/{reload_vulcand(m)}")
        begin_request()
    m.sh("systemctl stop --no-block stead-vulcand")
    m.wait_for("! ss -Hltn | grep :8181")
    m.sh("touch /run/slow/go")
    m.wait_for("systemctl is-active stead-vulcand | grep -xE 'inactive|failed'")
    assert m.show("stead-vulcand", "Result") == "success"
    m.wait_for("grep done /run/slow/out")
    assert "the new binary goes on" not in m.sh("journalctl -u stead-vulcand")


def test_a_crash_is_noticed_while_the_old_process_drains(m, begin_request):
    begin_request()
    reload_vulcand(m)
    m.sh(f"kill -KILL {m.show('stead-vulcand', 'MainPID')}")
    m.wait_for("! systemctl is-active stead-vulcand")
    m.sh("touch /run/slow/go")
    m.wait_for(BALANCED)


@step
def test_the_agent_is_off_outside_a_fleet(m):
    install(m, "stead-fleet")
    assert [state(m, unit) for unit in FLEET] == [("disabled", "inactive")] * len(FLEET)
    assert exposure(m, "stead-fleet") <= EXPOSURE_MAX


@step
def test_stead_finds_the_program_for_plans(m):
    install(m, "stead-plan")
    assert m.sh("stead approve --help").startswith("usage: stead-plan approve")


@step
def test_the_maker_of_releases_finds_its_modules(m):
    install(m, "stead-release")
    assert m.sh("stead update build --help").startswith("usage: stead update build")


@step
def test_apply_finds_its_compiler_and_the_runner(m):
    install(m, "stead-apply")
    m.sh("test -d /etc/stead/apply")  # The guide has the reader save a file there.
    assert "uid=0" in m.sh("stead apply --command id || test $? = 2")
    assert "install the package puppet-agent" in m.sh("stead apply -e 'notice(1)' 2>&1 || test $? = 1")


@step
def test_bake_finds_its_modules(m):
    install(m, "stead-bake")
    assert m.sh("stead bake --help").startswith("usage: stead bake")


@step
def test_the_usual_names(m):
    m.shell.section("Using the original command names")
    assert m.sh("dpkg -L stead-commands | xargs -I{} find {} -maxdepth 0 -xtype l") == ""
    assert m.sh("VAULT_ADDR=http://127.0.0.1:8200 vault kv get -field=password secret/db") == "first"
    m.sh("rkt list && man -w vault")


class Writer:
    """Writes numbers without a pause, and notes those that were acknowledged."""

    def __init__(self, m, name, put, keys):
        self.m, self.name, self.keys = m, name, keys
        script = f"for ((n = 1; ; n++)); do {put} && echo $n >>/run/{name}; done"
        m.sh(f"touch /run/{name} && echo {typed.quote(script)} >/run/{name}.sh && systemd-run --unit {name} bash /run/{name}.sh")
        self.goes_on()

    def acknowledged(self):
        return set(self.m.sh(f"cat /run/{self.name}").split())

    def goes_on(self):
        before = len(self.acknowledged())
        until(f"{self.name} writes", lambda: len(self.acknowledged()) > before + 10)

    def lost(self):
        self.m.sh(f"systemctl stop {self.name}")
        return self.acknowledged() - set(re.findall(r"\d+", self.m.sh(self.keys)))


def make_next_version(m):
    """The same files under a later version."""
    m.sh(f"""cd {HOME}/build-deb
        for deb in *.deb; do
            old=$(dpkg-deb -f $deb Version)
            dpkg-deb -R $deb tree && rm $deb
            sed -i "s/$old/$old.1/g" tree/DEBIAN/control
            dpkg-deb -Znone -b tree . && rm -r tree
        done""")


def runs_a_replaced_program(m, unit):
    return "(deleted)" in m.sh(f"readlink /proc/{m.show(unit, 'MainPID')}/exe")


@step
def test_upgrading_loses_no_write_and_no_pod(m):
    make_next_version(m)
    m.sh("echo 'ARGUMENTS=\"example.com/busybox -- httpd -f -p 8080 -h /bin\"' >/etc/stead/pods/web.env && "
         "systemctl start rkt-metadata rkt-pod@web")
    address = re.search(r"ip4=([\d.]+)", m.sh("stead rkt status web"))[1]
    serves = f"busybox wget -qO- http://{address}:8080/busybox | cmp - /bin/busybox"
    m.wait_for(serves)
    pod = m.show("rkt-pod@web", "MainPID")
    writers = [Writer(m, "keys", "stead etcdctl put n/$n $n", "stead etcdctl get --prefix n/ --keys-only"),
               Writer(m, "secrets", f"{VAULT} kv put secret/n/$n n=$n", f"{VAULT} kv list secret/n")]

    upgrade, *restart = typed.steps_of(MAINTENANCE, "Upgrading the packages")  # .section("Upgrading the packages"), in steps
    m.shell.type(upgrade)
    assert all(m.sh(f"dpkg-query -W -f '${{Version}}' {p}").endswith(".1") for p in PACKAGES)
    for unit in "stead-etcd", "rkt-metadata", *TOOLS, "stead-skydns", "stead-flanneld":
        assert m.show(unit, "ActiveState") == "active" and not runs_a_replaced_program(m, unit), unit
    m.wait_for("readlink /proc/$(systemctl show --value -p MainPID stead-vulcand)/exe | grep 'vulcand$'")
    assert m.show("stead-vulcand", "NRestarts") == "0"
    m.wait_for(BALANCED)
    m.sh("systemctl stop announced")
    assert runs_a_replaced_program(m, "stead-vault")
    assert {state(m, unit) for unit in ("stead", *FLEET)} == {("disabled", "inactive")}
    for writer in writers:
        writer.goes_on()
    for command in restart:
        m.shell.type(command)
    assert not runs_a_replaced_program(m, "stead-vault")
    for writer in writers:
        writer.goes_on()
        assert writer.lost() == set()

    m.sh("grep -x 'auto-compaction-retention: 24h' /etc/stead/etcd.yaml && stead etcdctl put /greeting again")
    m.wait_for("grep again /etc/app.conf && grep again /etc/other.conf")
    assert m.show("rkt-pod@web", "MainPID") == pod
    m.sh(serves)
    assert m.sh("stead rkt enter web /bin/busybox echo inside") == "inside"
    m.sh("systemctl stop rkt-pod@web && rm /etc/stead/pods/web.env")
    assert m.show("rkt-pod@web", "Result") == "success"


@step
def test_removed_and_installed_again_it_goes_on_with_its_data(m):
    m.sh(f"{APT} remove stead")
    assert m.sh("pgrep -af '^/usr/.*libexec/stead'", status=1) == ""
    m.sh("test ! -e /usr/libexec/stead && logrotate -f /etc/logrotate.d/stead-*")
    install(m, *PACKAGES)
    assert m.sh("etcdctl get greeting --print-value-only") == "hello"
    assert re.search(r"Initialized +true\nSealed +true", m.sh(f"{VAULT} status", status=2))


@step
def test_after_a_boot_the_services_are_back(m):
    m.shell.end()
    m.halt()
    assert m.boot() is None
    m.shell = Shell(m.enter, HOME)
    assert {m.show(unit, "ActiveState") for unit in SERVERS + TOOLS} == {"active"}
    assert m.sh("etcdctl get greeting --print-value-only") == "hello"


def test_a_purge_leaves_the_data_and_nothing_else(m):
    *purge, destroy, users = typed.steps_of(MAINTENANCE, "Removing the packages")  # .section("Removing the packages"), in steps
    m.sh("touch /var/lib/stead-vulcand/kubernetes-copy")
    for command in purge:
        m.shell.type(command)
    ours = "find /etc /usr /var/lib /var/log -xdev \\( -name '*stead*' -o -name 'rkt*' \\) -prune -print | sort"
    assert m.sh(ours).split() == ["/var/lib/rkt", "/var/lib/stead-etcd", "/var/lib/stead-vault", "/var/log/stead-etcd",
                                  "/var/log/stead-vault", "/var/log/stead-vulcand"]
    m.sh("test -s /var/lib/stead-etcd/data/member/snap/db && test -s /var/lib/stead-vault/data/store.db")
    m.shell.type(destroy)
    m.shell.type(users)
    assert m.sh(ours) == ""


@pytest.fixture(scope="module")
def worker(suite, m):
    """A second machine, with a cable to the first."""
    with booted(suite, "worker") as w:
        run("ip", "link", "add", "eth0", "netns", m.init, "type", "veth", "peer", "name", "eth0", "netns", w.init)
        for i, machine in enumerate((m, w), 1):
            machine.sh(f"ip address add 10.0.0.{i}/24 dev eth0 && ip link set eth0 up && ip route add default via 10.0.0.254")
        yield w


@step
def test_a_fleet(m, worker):
    m.shell.section("Installing for a fleet")
    # Only what stead-fleet asks for.
    wanted = set(re.findall(r"stead[\w-]*", worker.sh(f"dpkg-deb -f {HOME}/build-deb/stead-fleet_*.deb Depends Recommends")))
    install(worker, "stead-fleet", *wanted)
    worker.sh(re.search(r"stead join \S+ stead1-worker-\S+", m.sh("stead token"))[0] + " --name w")
    m.sh("stead etcdctl put /shared/greeting hello")
    assert worker.sh("stead etcdctl get /shared/greeting --print-value-only") == "hello"
    assert [state(m, unit) for unit in FLEET] == [("enabled", "active")] * len(FLEET)


def test_confd_and_consul_template_find_the_fleet_on_a_worker(m, worker):
    """A worker has no etcd of its own, so the packaged settings must not name one."""
    install(worker, "stead-confd", "stead-consul-template")
    try:
        worker.sh("""echo '{{getv "/shared/greeting"}}' >/etc/confd/templates/a.tmpl
            printf '[template]\\nsrc = "a.tmpl"\\ndest = "/run/a"\\nkeys = ["/shared/greeting"]\\n' >/etc/confd/conf.d/a.toml
            echo 'template { contents = "{{ key `/shared/greeting` }}"  destination = "/run/b" }' >>/etc/stead/consul-template.hcl
            systemctl start stead-confd stead-consul-template""")
        worker.wait_for("grep -x hello /run/a && grep -x hello /run/b")
    finally:
        worker.sh(f"rm -f /etc/confd/*/a.* && {APT} purge stead-confd stead-consul-template")


def test_a_fleets_status_and_backup_have_the_version_of_the_packages(m, worker):
    version = m.sh("stead --version").removeprefix("stead ")  # make_next_version has renamed the packages since it was checked.
    m.wait_for("stead status")
    assert [machine["version"] for machine in json.loads(worker.sh("stead status --json"))["machines"]] == [version] * 2
    assert json.loads(m.sh("tar -xOf $(stead backup) backup.json"))["release"] == version


@step
def test_an_upgrade_leaves_a_fleet_as_it_was(m, worker):
    settings = "cat /etc/stead/*.{env,yaml,hcl}"
    for machine in m, worker:
        before = machine.sh(settings)
        make_next_version(machine)
        said = machine.sh(f"{APT} install --only-upgrade {HOME}/build-deb/*.deb")
        assert ("type 'stead upgrade'" in said) == (machine is m) and "is not ready" not in said
        assert machine.sh(settings) == before
        machine.sh("stead ready --wait 4m")
        assert state(machine, "stead-fleet") == ("enabled", "active") and not runs_a_replaced_program(machine, "stead-fleet")
    assert runs_a_replaced_program(m, "stead-vault") and not runs_a_replaced_program(m, "stead-etcd")
    assert {state(worker, unit) for unit in (*SERVERS, "stead-vulcand", "stead-backup.timer")} == {("disabled", "inactive")}
    assert worker.sh("stead etcdctl get /shared/greeting --print-value-only") == "hello"


def test_a_purge_leaves_nothing_of_a_fleet_that_the_machine_has_left(m, worker):
    worker.sh("stead leave")
    assert "still in a fleet" not in worker.sh(f"{APT} purge stead '~n^stead-'")
    worker.sh("test ! -e /etc/stead && test ! -e /var/lib/stead-fleet")


@step
def test_a_purge_keeps_the_keys_of_a_machine_that_is_in_a_fleet(m, worker):
    m.sh("""mkdir /run/systemd/system/stead-kubelet.service.d && cd $_
            printf '[Service]\\nEnvironmentFile=\\nExecStart=\\nExecStart=sleep infinity\\n' >sleep.conf
            systemctl enable --now stead-kubelet""")
    assert m.sh("stead vip --version").startswith("stead-vip ") and m.show("stead-vip", "UnitFileState") == "disabled"
    assert m.sh("stead csi --version").startswith("stead-csi ") and m.show("stead-csi", "UnitFileState") == "disabled"
    assert "this machine is still in a fleet" in m.sh(f"{APT} purge stead '~n^stead-'")
    m.sh("test -s /etc/stead/pki/machine.pem && test -s /var/lib/stead-fleet/machine.json")
    assert m.sh("pgrep -af '^/usr/.*libexec/stead'", status=1) == ""
    assert m.show("stead-kubelet", "ActiveState") == "inactive"
    assert m.sh("find /etc/systemd -name 'stead*'") == ""


def test_installed_again_it_waits_for_a_repair_and_goes_on_with_its_data(m, worker):
    assert "stead-etcd is not started: this machine is in a fleet" in install(m, *PACKAGES)
    assert {state(m, unit) for unit in SERVERS} == {("disabled", "inactive")}
    m.sh("stead repair")
    assert {state(m, unit) for unit in SERVERS + NET + FLEET} == {("enabled", "active")}
    assert m.sh("stead etcdctl get /shared/greeting --print-value-only") == "hello"
