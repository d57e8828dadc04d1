"""The resources that ask the kernel or a program, on a host with the test's own processes, mounts and network."""
import base64
import json
import shutil
import socket
import sys

import pytest

from harness import checked_servers, postgres
from harness.checked_host import AS_ANN, host  # noqa: F401
from harness.pki import Pki

START_NAPPER = f"cp /bin/sleep /mnt/napper\n{AS_ANN} /mnt/napper 600 &\nuntil grep -qx napper /proc/$!/comm; do :; done\n"


def test_commands_and_the_system(host):
    host.write("/run/systemd/container", "lxc\n")
    host.holds("""
        command('echo out; echo err >&2; exit 3') | stdout | eq "out\\n"
        command('echo out; echo err >&2; exit 3') | stderr | eq "err\\n"
        command('echo out; echo err >&2; exit 3') | exit_status | eq 3
        command('sh') | exist
        command('no-such-program') | not exist
        command('echo -p secret -q', redact_regex: /(-p ).*( -q)/).to_s | eq 'Command: `echo -p REDACTED -q`'
        bash('[[ a == a ]]') | exit_status | eq 0
        os_env('PATH') | split | include '/mnt/bin'
        os_env('UNSET') | content | be_nil
        os | name | eq 'debian'
        os | release | eq '12.11'
        os[:family] | eq 'debian'
        os | be_debian
        os | not be_redhat
        platform | be_in_family 'unix'
        virtualization | role | eq 'guest'
    """)
    host.cannot_know("command('sleep 60', timeout: 0.05) | stdout | eq ''", "timed out")
    host.cannot_know("command('no-such-program|sort') | stdout | eq ''\nbash('/no/such') | stdout | eq ''", "printed nothing")
    host.cannot_know("command('echo (') | stdout | eq ''\nbash('echo (') | exit_status | eq 0", "cannot parse")


def test_ssh_uses_the_shell_of_the_user_who_logs_in(host):
    host.setup = "mount -t tmpfs none /var/cache"
    host.mock("ssh", 'for last; do :; done; HOME=/mnt SSH_CLIENT=x exec sh -c "$last"')
    host.mock("sudo", 'shift 2; SUDO_USER=ann exec "$@"')
    host.write("/mnt/.bashrc", "echo welcome\n")
    for root, ann, flags, shell in [("bash", "sh", "", "sh"), ("bash", "sh", "-t ssh://web.test", "bash"), ("sh", "bash", "-t ssh://web.test", "sh"),
                                    ("sh", "fish", "-t ssh://web.test --sudo", "bash")]:
        host.write("/etc/passwd", f"root:x:0:0::/root:/bin/{root}\nann:x:1000:1000::/mnt:/bin/{ann}\n")
        host.holds(f"""command('basename $0') | stdout | eq "{shell}\\n"
                       yaml(command: 'echo a: $(basename $0)') | a | eq '{shell}'""", flags=flags)
    host.write("/mnt/goss.yaml", "command:\n  'test $0 = /bin/sh': {exit-status: 0}\n")
    host.output("stead-check exec goss.yaml -t ssh://web.test --sudo")


def test_a_second_package_database_does_not_hide_the_systems_own(host):
    host.write("/mnt/image/lib/apk/db/installed", "P:telnetd\nV:1\nA:x86_64\n\nP:web\nV:7\nA:x86_64\n\n")
    host.write("/mnt/image/var/lib/dpkg/status", host.path("/var/lib/dpkg/status").read_text())
    claims = "package('telnetd') | be_installed\npackages(/telnet/) | be_installed\npackage('web-doc') | be_installed\n"
    host.holds(claims + "crontab | commands | be_empty", flags="-t dir://image")
    host.write("/mnt/image/etc/os-release", "ID=alpine\n")
    host.holds(claims + "package('web') | version | eq '7'", flags="-t dir://image")
    host.write("/mnt/image/var/lib/rpm/rpmdb.sqlite", "")
    for release, manager in ('ID=rocky\nID_LIKE="rhel fedora"', "rpm"), ("ID=unheard", "rpm"), ("ID=arch", "pacman"):
        host.write("/mnt/image/etc/os-release", release + "\n")
        host.cannot_know(claims, manager, flags="-t dir://image")
    host.write("/etc/os-release", "ID=fedora\n")
    host.mock("rpm", "echo telnetd 1-1 noarch")
    host.setup = "mount --bind /mnt/image/var/lib /var/lib"
    host.holds(claims + "package('telnetd-1') | be_installed")


def test_rows_are_whole_however_they_are_reached(host):
    host.setup = START_NAPPER
    host.write("/etc/shadow", "ann:*:19000:0:90:7:::\n")
    ways = "raw_data[0]", "params[0]", "entries[0]", "entries[0].to_h"
    fields = [("users.where(uid: 1000)", "maxdays", "90"), ("groups.where(gid: 4)", "members_array", "%w[ann bob]"),
              ("processes('napper').where", "user", "'ann'"), ("passwd.uids(0)", "user", "'root'"),
              ("packages('web-doc').where", "version", "'2.4.0'"), ("users.where(uid: 1001)", "groupname", "'staff'")]
    host.holds("".join(f"[{table}.{way}[{key}]] | eq [{value}]\n" for table, field, value in fields for way in ways
                       for key in (f":{field}", f"'{field}'")) + "users.raw_data[2] | keys | include :warndays")
    host.cannot_know("".join(f"users | satisfy {{ |all| all.raw_data[3]{use} }}\n" for use in ("[:maxdays]", ".fetch(:maxdays, 0)", ".values")),
                     "bob is not in /etc/shadow")
    host.cannot_know("users | satisfy { |all| all.uids(1000).where { maxdays == '90' } }", "never true")


def test_a_row_keeps_its_keys_and_is_read_by_strings_and_symbols(host):
    host.write("/etc/shadow", "ann:*:19000:0:90:7:::\n")
    claims = ["passwd.entries[0].to_h | keys | include 'uid'", "passwd.entries[0].to_h | not have_key(:none)"]
    for key in ":uid", "'uid'":
        for table, uid in ("passwd.uids(0)", "'0'"), ("users.uids(1000)", "1000"), ("users.uids(1001)", "1001"):
            row = f"{table}.entries[0].to_h"
            claims.append(f"[{row}.fetch({key}, 7), {row}.dig({key}), *{row}.values_at({key}), {row}.key?({key})] | eq [{uid}, {uid}, {uid}, true]")
        claims += [f"passwd.entries[0].to_h | include({key}, {key} => '0')", f"passwd.entries[0].to_h.slice({key}) | eq({{ {key} => '0' }})"]
    host.holds("\n".join(claims))


def test_a_lazy_column_may_fill_all_rows_at_once(check):
    assert check.statuses("""
        class Things < Inspec.resource(1)
          name 'things'
          FilterTable.create.register_column(:sizes, field: :size, lazy: ->(_, _, table) { table.raw_data.each { |row| row[:size] = 1 } })
                     .install_filter_methods_on_resource(self, :rows)
          def rows = [{}, {}]
        end
        describe(things) { its('raw_data') { should eq [{ size: 1 }] * 2 } }
    """) == ["passed"]


def test_processes_agree_with_ps(host):
    host.setup = START_NAPPER
    host.holds("""
        processes('napper') | users | eq %w[ann]
        processes('napper') | commands | eq ['/mnt/napper 600']
        processes('napper') | pids | eq [command('pgrep -x napper').stdout.to_i]
        processes('napper') | time | eq %w[00:00:00]
        processes('napper') | tty | eq %w[?]
        processes('napper').where { rss > 0 && vsz > 0 && cpu && mem && label } | exist
        processes('napper') | be_running
        processes('napper 600') | entries.length | eq 1
        processes('napp') | not exist
        processes(/napp/).where { user == 'root' } | not exist
        processes(/claims/) | not exist
    """)


def test_hidden_processes_are_no_pass(host):
    host.setup = "mount -t proc -o hidepid=2 proc /proc"
    host.cannot_know("processes('sh') | exist", "hidepid", prefix=AS_ANN)


@pytest.mark.no_sanitizer(reason="the sanitizer reads /proc")
def test_nothing_is_known_without_proc(host):
    # The program finds its runner by this link.
    host.setup = "mount -t tmpfs none /proc; mkdir /proc/self; ln -s /mnt/bin/stead-check /proc/self/exe"
    host.cannot_know("""
        processes('sh') | exist
        port(22) | be_listening
        kernel_parameter('kernel.ostype') | value | be_nil
        kernel_module('udf') | be_loaded
        mount('/') | be_mounted
        file('/proc/cmdline') | exist
    """, "/proc is not mounted")


def test_kernel(host):
    host.setup = "echo 1234 >/proc/sys/net/core/somaxconn"
    host.write("/etc/modprobe.d/a.conf", "install usb-storage /bin/true\nblacklist dccp\n# install udf /bin/true\ninstall sctp /sbin/insmod x\n")
    host.write("/etc/modprobe.d/b.conf", "install sctp /bin/false\n")
    host.write("/run/modprobe.d/a.conf", "install udf /bin/false\n")
    host.holds("""
        kernel_parameter('net.core.somaxconn') | value | eq 1234
        kernel_parameter('net/core/somaxconn') | value | eq 1234
        kernel_parameter('kernel.ostype') | value | eq 'Linux'
        kernel_parameter('kernel.none') | value | be_nil
        kernel_module('usb_storage') | be_disabled
        kernel_module('dccp') | be_blacklisted
        kernel_module('dccp') | not be_disabled
        kernel_module('sctp') | not be_disabled
        kernel_module('udf') | not be_disabled
        kernel_module('no_such_module') | not be_loaded
    """)


def test_mounts_agree_with_findmnt(host):
    host.setup = "mkdir -p '/mnt/my disk'; mount -t tmpfs -o nodev below '/mnt/my disk'; mount -t tmpfs -o noexec,mode=750 above '/mnt/my disk'"
    host.setup += "\nmkdir -p /mnt/a/b; mount -t tmpfs early /mnt/a/b; mount -t tmpfs late /mnt/a; mkdir /mnt/a/b"
    options = host.output("findmnt -n -o OPTIONS '/mnt/my disk'").split()[-1].split(",")
    host.holds(f"""
        mount('/mnt/my disk') | be_mounted
        mount('/mnt/my disk') | options | eq {options}
        mount('/mnt/my disk') | device | eq 'above'
        mount('/mnt/my disk') | count | eq 2
        mount('/mnt/my disk') | be_mounted.with(type: 'tmpfs', options: {{ noexec: true, mode: 750 }})
        file('/mnt/my disk') | not be_mounted.with(options: {{ nodev: true }})
        mount('/mnt/bin') | not be_mounted
        mount('/mnt/a/b') | not be_mounted
    """)


def test_services(host):
    host.write("/etc/init.d/web", "#!/bin/sh\nexit 0\n", 0o755)
    host.write("/etc/init.d/idle", "#!/bin/sh\nexit 3\n", 0o755)
    host.write("/etc/rc2.d/S01web", "")
    host.write("/etc/init.d/openrc", "#!/bin/sh\n", 0o755)
    host.write("/etc/runlevels/default/openrc", "")
    host.write("/etc/service/supervised/run", "")
    host.cannot_know("service('supervised') | be_running", "runit")
    host.holds("""
        service('openrc') | be_enabled
        service('web') | be_installed
        service('web') | be_enabled
        service('web') | be_running
        service('idle') | not be_enabled
        sysv_service('idle') | not be_running
        systemd_service('none') | not be_installed
        service('none') | not be_running
    """)
    host.write("/etc/init.d/mute", "#!/bin/sh\necho Usage: start or stop >&2; exit 3\n", 0o755)
    host.write("/etc/systemd/system/app.service", "[Service]\n")
    host.cannot_know("service('mute') | be_running\nservice('app') | be_running", "cannot be known, because")


def test_systemd_is_not_believed_where_it_lags(host):
    host.path("/run/systemd/system").mkdir(parents=True)
    host.mock("systemctl", """[ $1 = is-enabled ] && echo enabled && exit
        printf '%s\\n' LoadState=loaded UnitFileState=disabled ActiveState=deactivating MainPID=7""")
    host.holds("service('web') | be_enabled")
    host.cannot_know("service('web') | be_running", "deactivating")


def test_an_ipv6_socket_may_take_ipv4(host):
    if not socket.has_dualstack_ipv6():
        pytest.skip("the kernel has no IPv6")
    host.write("/mnt/listen.py", """import os, socket, time
kept = [socket.create_server((address, port), family=socket.AF_INET6, dualstack_ipv6=port != 82)
        for address, port in [("::", 81), ("::", 82), ("::ffff:127.0.0.1", 83)]]
os.closerange(0, 3)
time.sleep(600)""")
    host.setup = f"{sys.executable} listen.py &\nuntil ss -Hltn | grep -q :83; do sleep 0.01; done"
    host.holds("""
        port(81) | addresses | eq %w[0.0.0.0 ::]
        port(81) | protocols | include 'tcp'
        port('0.0.0.0', 82) | not be_listening
        port('127.0.0.1', 83) | be_listening
    """, prefix=AS_ANN)
    host.cannot_know("port(81) | processes | include 'x'", "hidden", prefix="unshare --pid --fork --mount-proc")


def test_ports(host):
    host.setup = checked_servers.start()
    host.holds("""
        port(8080) | be_listening
        port(8080).raw_data[0]['process'] | match(/python/)
        port(8081) | not be_listening
        port(8080) | addresses | eq %w[127.0.0.1]
        port(53) | protocols | eq %w[udp]
        port(8080) | processes | include(/python/)
        Inspec::Resources::LinuxPorts.new(inspec).info.map { _1['process'] if _1['port'] == 8080 }.compact | include(/python/)
        port(8080) | pids | eq [command('ss -Hltnp').stdout[/pid=(\\d+)/, 1].to_i]
        port('0.0.0.0', 8080) | not be_listening
        port.where { protocol =~ /tcp/ } | ports | eq [8080]
        port(8080).where { address !~ /^127/ } | entries | be_empty
    """)
    host.cannot_know("port(8080) | processes | include 'x'", "Only root", prefix=AS_ANN)


@pytest.mark.parametrize("base", ["http://localhost:8080", "localhost:8080", "https://localhost:8443"])
def test_http(host, base):
    if base.startswith("https") and not shutil.which("curl"):
        pytest.skip("curl is not installed")
    host.setup = checked_servers.start(*Pki(host.dir).issue("server", "server"))
    login = "ssl_verify: false, auth: { user: 'ann', pass: 'se\"cret' }"
    host.holds(f"""
        http('{base}/echo', ssl_verify: false) | status | eq 200
        http('{base}/echo', ssl_verify: false) | headers.X-Served-By | eq 'test'
        http('{base}/missing', ssl_verify: false) | status | eq 404
        http('{base}/moved', ssl_verify: false) | status | eq 302
        http('{base}/chunks', ssl_verify: false) | body | eq 'one two'
        http('{base}/e', ssl_verify: false, params: {{ q: 'a b' }}, headers: {{ 'X-Tag' => 'x' }}) | body | match(/e.q=a%20b.*tag x/m)
        http('{base}/e', ssl_verify: false, method: 'POST', data: "@a\\n\\"b") | body | match(/^POST.*body @a\\n"b/m)
        http('{base}/moved', {login}, max_redirects: 1) | body | include '{base64.b64encode(b'ann:se"cret').decode()}'
        http('{base}/away', {login}, max_redirects: 1) | body | include 'login None'
        http('http://ann:secret@localhost/').to_s | not include 'secret'
    """)
    host.cannot_know(f"http('{base[:-1]}9/') | status | eq 200\nhttp('{base}/short') | body | match(/x/)", "")


def test_iptables(host):
    if not shutil.which("iptables-nft", path="/usr/sbin") or host.run("iptables-nft -S && ip6tables-nft -S").returncode:
        pytest.skip("iptables is not installed, or the kernel lacks nf_tables")
    for name in ("iptables", "ip6tables"):
        host.mock(name, f'exec {name}-nft "$@"')
    host.setup = "iptables -P FORWARD DROP; iptables -A INPUT -i lo -j ACCEPT"
    host.holds("""
        iptables | have_rule('-P FORWARD DROP')
        iptables(chain: 'INPUT') | have_rule('-A INPUT -i lo -j ACCEPT')
        iptables(table: 'filter', chain: 'INPUT') | not have_rule('-P FORWARD DROP')
        ip6tables | not have_rule('-P FORWARD DROP')
    """)
    host.cannot_know("iptables | have_rule('-P INPUT ACCEPT')", "exited with status", prefix=AS_ANN)


def test_programs_that_are_mocked(host):
    host.mock("firewall-cmd", """case "$*" in
        --state|*=public\\ --query-service=ssh) ;;
        --get-default-zone) echo public;;
        --get-zones) echo drop public;;
        --get-active-zones) printf 'public\\n  interfaces: eth0\\n';;
        *--list-all) printf 'public (active)\\n  target: default\\n  services: ssh http\\n  rich rules:\\n\\trule drop\\n';;
        *=none\\ *) echo INVALID_ZONE >&2; exit 112;;
        *) exit 1;; esac""")
    host.mock("auditctl", """[ "$1" = -s ] && echo 'enabled 2' && exit
        echo '-w /etc/passwd -p wa -k identity'; echo '-a always,exit -F arch=b64 -S chmod,fchmod -F auid>=1000 -F key=perm'""")
    container = json.dumps({"ID": "a" * 64, "Names": "web", "Image": "reg:5000/nginx:1.2", "Status": "Up 2 hours", "Command": '"nginx"'})
    image = json.dumps({"ID": "sha256:" + "b" * 64, "Repository": "alpine", "Tag": "latest"})
    host.mock("docker", f"[ $1 = ps ] && echo '{container}' || echo '{image}'")
    host.mock("iptables", "echo '# Warning: iptables-legacy tables present' >&2; echo -P INPUT DROP")
    host.mock("iptables-legacy", "echo -P INPUT ACCEPT; echo -A INPUT -j LOG; echo -A OUTPUT -j LOG")
    host.setup = "mount -t tmpfs none /var/spool; mkdir -p /var/spool/cron/crontabs; echo @daily job >/var/spool/cron/ann"
    host.holds("""
        crontab('ann') | commands | eq %w[job]
        iptables(chain: 'INPUT') | retrieve_rules | eq ['-P INPUT DROP', '-A INPUT -j LOG']
        firewalld.raw_data[0]['rich_rules'] | eq ['rule drop']
        firewalld | be_running
        firewalld | have_zone('drop')
        firewalld | have_service_enabled_in_zone('ssh')
        firewalld | not have_port_enabled_in_zone('80/tcp', 'public')
        firewalld.where { zone == 'public' } | services | eq [%w[ssh http]]
        auditd.file('/etc/passwd') | permissions | eq [%w[w a]]
        auditd.syscall('fchmod').where { arch == 'b64' } | key | eq %w[perm]
        auditd.syscall('open') | not exist
        auditd.status('enabled') | eq '2'
        docker_container('web') | be_running
        docker_container(name: 'web') | repo | eq 'reg:5000/nginx'
        docker_container('web') | command | eq 'nginx'
        docker_container('db') | not exist
        docker_image('alpine') | exist
        docker_image('alpine:3') | not exist
    """)
    host.mock("docker", "echo 'Cannot connect' >&2; exit 1")
    host.cannot_know("firewalld | have_port_enabled_in_zone('80/tcp', 'none')\ndocker_container('db') | exist", "exited with status")


@pytest.mark.slow
def test_postgres_session(host):
    if not postgres.binaries():
        pytest.skip("PostgreSQL is not installed")
    host.mock("psql", f'echo "$@" >>/mnt/arguments; exec {postgres.binaries()}/psql "$@"' if (postgres.binaries() / "psql").exists()
              else f'echo "$@" >>/mnt/arguments; exec {shutil.which("psql")} "$@"')
    with postgres.Postgres() as server:
        server.sql("CREATE USER ann PASSWORD 'it''s $ecret'")
        session = f"postgres_session('ann', %s, nil, nil, '{server.socket}').query(%s, ['postgres'])"
        host.holds(session % ('"it\'s $ecret"', "\"SELECT '$(id)' UNION SELECT 'b' ORDER BY 1\"") + " | lines | match_array %w[$(id) b]")
        host.cannot_know(session % ("'wrong'", "'SELECT 1'") + " | output | eq '0'", "authentication failed")
        host.cannot_know(session % ('"it\'s $ecret"', "'SELEKT'") + " | output | eq '0'", "syntax error")
        refused = session % ('"it\'s $ecret"', "'TABLE pg_authid'") + " | output | "
        host.expect(f"{refused}match(/^ERROR: +permission denied/)\n{refused}include 'ERROR'", ["passed", "error"])
        host.expect(refused + "match(/ERROR: +syntax/)", ["failed", "error"])
        host.cannot_know(refused + "match(/on/)", "permission denied")
        host.cannot_know(session % ("'wrong'", "'SELECT 1'") + " | output | match(/ERROR/i)", "authentication failed")
    assert "ecret" not in host.path("/mnt/arguments").read_text()


def test_mysql_session_keeps_the_password_out_of_arguments_and_results(host):
    host.mock("mariadb", '[ "$MYSQL_PWD" = secret ] || { echo Access denied >&2; exit 1; }; echo "$@"; cat')
    claim = "mysql_session('ann', 'secret', 'db').query('SELECT 1', 'app') | lines | eq ['--user=ann --host=db --database=app --silent', 'SELECT 1']"
    host.holds(claim)
    assert "secret" not in json.dumps(host.results(claim)[0][1:])
    host.cannot_know("mysql_session('ann', 'wrong').query('SELECT 1') | output | eq '1'", "Access denied")
