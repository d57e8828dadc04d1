"""Resources that ask a program or a server, which are mocks here, apart from perl and ssh-keygen."""
import http.server
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import threading

import pytest

LOGIN = "password: ENV['WORD']"
SYBASE = f"{LOGIN}, server: 's', username: 'u', database: 'd'"
DB2 = "db2_executable_file_path: 'db2', db_instance: 'i', db_name: 'd'"
# Each has the program, its script, an expression and its value. A client goes on only if it has got the password.
CASES = [
    ("sqlcmd", r"""[ "$SQLCMDPASSWORD" = "$WORD" ] && printf 'Changed database.\nA\037B\n-\037-\nx,"y\037-\n'""",
     f"mssql_session(user: 'u', {LOGIN}).query('q').then {{ |r| [r.size, r.rows[0].a, r.row(0).column('B').value] }}",
     """[1, 'x,"y', '-']"""),
    ("sqlcmd", r"printf 'used\037configured\n-\037-\n0\0371\n'", f"mssql_sys_conf('clr_enabled', {LOGIN}).value_configured", "'1'"),
    ("isql", r"""read -r w; [ "$w" = "$WORD" ] && printf 'Password: \n\037Run Value \037\n\037---\037\n\037 7\037\n\n(1 row affected)\n'""",
     f"[sybase_conf('a', {SYBASE}).run_value, sybase_session({SYBASE}).query('q').size]", "['7', 1]"),
    ("db2", 'echo " $1"; exit 1', f"[ibmdb2_session({DB2}).query('select *').lines[2], ibmdb2_conf({DB2}).output[0]]",
     "['select *', 'attach to i']"),
    ("cqlsh", 'read -r w; [ "$w" = "$WORD" ] && echo "$4"', f"""cassandradb_session({LOGIN}).query("'a'").output""", "\"'a'\""),
    ("mongosh", 'echo "$STEAD_URI" | grep -qF //u:se%40same@127.0.0.1:27017/d && echo "$STEAD_COMMAND"',
     f"mongodb_session(user: 'u', {LOGIN}, database: 'd').query(usersInfo: 'a').params['usersInfo']", "'a'"),
    ("sqlplus", r"grep -q SQL92 && printf 'stead-begin\nVALUE\nTRUE\nstead-end\n'", f"oracledb_conf(user: 'u', {LOGIN}).sql92", "'TRUE'"),
    ("zpool", r"[ $4 = a ] || { echo no such pool >&2; exit 1; }; printf 'a\tsize\t1\t-\na\thealth\tONLINE\t-\n'",
     "[zfs_pool('a').health, zfs('a').has_property?({ size: 2 }), zfs('b').exist?]", "['ONLINE', false, false]"),
    ("zfs", r"printf 'a\tmounted\tyes\t-\na\texec\toff\t-\n'", "[zfs_dataset('a').mounted?, zfs_dataset('a').exec]", "[true, 'off']"),
    ("lxc", r"printf 'Status: RUNNING\nPID: 7\nResources:\n  Processes: 2\n'", "lxc('a').then { |c| [c.running?, c.pid, c.resources] }",
     "[true, 7, { 'Processes' => 2 }]"),
    ("auditctl", r"printf 'enabled 2\npid 0\n'", "[linux_audit_system.enabled?, linux_audit_system.running?]", "[true, false]"),
    ("Rscript", '[ $3 != a ] || echo 1.2', "[cran('a').version, cran('b').installed?]", "['1.2', false]"),
    ("opa", """echo '{"result": [{"expressions": [{"value": true}]}]}'""",
     "opa_cli(policy: 'p', data: 'd', query: 'q').allow", "true"),
    ("podman", """echo '{"ID": "1", "Names": "web", "Status": "Up"}'""",
     "[podman.containers.ids, podman_container('web').running?, podman_container('db').exist?]", "[['1'], true, false]"),
    ("podman", """[ $4 = a ] && echo '[{"MountCount": 2}]'""", "[podman_pod('b').exist?, podman_volume('a').mount_count]", "[false, 2]"),
    ("monit", r"printf ' a  OK  Process\n b  Not monitored  Process\n'", "%w[a b].map { |n| service(n).monitored_by?('monit') }",
     "[true, false]"),
    ("firewall-cmd", r"printf 'public\n  icmp-block-inversion: yes\n'", "firewalld.has_icmp_block_inversion_enabled?", "true"),
    ("docker", """[ $1 = inspect ] && echo '[{"Os": "linux", "Mounts": [{"Source": "/s", "Destination": "/d"}]}]' ||
     echo '{"ID": "1", "Names": "a", "Repository": "a", "Tag": "latest"}'""",
     "[docker_image('a')['Os'], *%w[/d /s].map { |path| docker_container('a').has_volume?(path, '/s') }]", "['linux', true, false]"),
    ("lastb", r"printf 'root tty1\nrooted tty1\n'", "user('root').badpasswordattempts", "1"),
]


def evaluate(check, code, value, *flags):
    [result] = check.results(f"describe('') {{ it {{ expect({code}).to eq({value}) }} }}", *flags,
                             env={"PATH": f"{check.directory}/bin:{os.environ['PATH']}", "WORD": "se@same"})
    return result.get("message", result["status"])


@pytest.mark.parametrize(("program", "script", "code", "value"), CASES, ids=[case[0] for case in CASES])
def test_a_client_gives_a_value_or_an_error_without_the_password(check, program, script, code, value):
    check.write(f"bin/{program}", f'#!/bin/sh\ncase "$*" in *same*) exit 9; esac\n{script}').chmod(0o755)
    assert evaluate(check, code, value) == "passed"
    check.write(f"bin/{program}", f"#!/bin/sh\necho refused {'$WORD' * (LOGIN in code)} >&2; exit 8")
    message = evaluate(check, code, value)
    assert "refused" in message and "same" not in message


def test_missing_programs_skip_as_in_inspec(check):
    assert check.statuses("""
        describe(mssql_session.query('q')) { it { should be_empty } }
        describe(zfs('a')) { it { should_not exist } }
        describe(cran('a')) { it { should_not be_installed } }
        describe(cassandradb_conf('/none')) { its('a') { should eq 1 } }""", env={"PATH": "/none"}) == ["skipped"] * 4


def test_configuration_files(check):
    check.write("rabbit", """% A comment.\n[{rabbit, [{ports, [1, -2.5]}, {'a b', <<"50%">>}, {ssl, [{verify, peer}, {on, true}]}]}].""")
    check.write("listener", "A = 'on'")
    assert evaluate(check, "[rabbitmq_config('rabbit').params('rabbit'), oracledb_listener_conf('listener').A]",
                    "[{ 'ports' => [1, -2.5], 'a b' => '50%', 'ssl' => { 'verify' => 'peer', 'on' => true } }, 'on']") == "passed"
    for text in "[{a, 1}", "[a b].", "a = 1", "[" * 999:
        check.write("rabbit", text)
        assert "Unable to parse" in evaluate(check, "rabbitmq_config('rabbit').params('a')", "nil")


@pytest.mark.skipif(not os.path.isdir("/sys/fs/cgroup"), reason="no /sys/fs/cgroup")
def test_the_files_of_a_cgroup(check):
    check.write("cgroup/memory.swap.max", "7\n")
    name = f"../../..{check.directory}/cgroup"
    assert evaluate(check, f"cgroup('{name}').memory.swap.max", "7") == "passed"
    assert "has no memory.none" in evaluate(check, f"cgroup('{name}').memory.none", "nil")


@pytest.mark.skipif(not all(map(shutil.which, ["ssh-keygen", "perl", "dpkg"])), reason="no ssh-keygen, perl or dpkg")
def test_keys_and_packages(check):
    subprocess.run(["ssh-keygen", "-q", "-t", "ecdsa", "-a", "1", "-N", "sesame", "-f", check.directory / "key"], check=True)
    assert evaluate(check, "%w[./key ./key.pub].map { |n| ssh_key(n).then { |k| [k.private?, k.public?, k.type] } }",
                    "[[true, false, 'ecdsa-sha2-nistp256'], [false, true, 'ecdsa-sha2-nistp256']]") == "passed"
    check.write("lib/A/B.pm", "package A::B; our $VERSION = '1.5';")
    assert evaluate(check, "[cpan('A::B', 'lib').version, cpan('A::B').installed?]", "['1.5', false]") == "passed"
    for candidate, latest in ("$(dpkg-query -Wf '${Version}' dpkg)", "true"), ("99", "false"):
        check.write("bin/apt-cache", f"#!/bin/sh\necho Candidate: {candidate}").chmod(0o755)
        assert evaluate(check, "package('dpkg').latest?", latest) == "passed"


class Api(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        self.send_response(200 if body or self.headers["Authorization"] == "Basic dTpw" else 401)
        self.end_headers()
        self.wfile.write(json.dumps({"result": body, "nodes": {"1": {"name": "n", "plugins": [{"name": "x"}]}}}).encode())

    def do_POST(self):
        self.do_GET()


def test_http_clients(check):
    with http.server.HTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        url = f"'http://127.0.0.1:{server.server_port}'"
        check.write("data", "yes")
        for code, value in [
            (f"elasticsearch(url: {url}, username: 'u', password: 'p').then {{ |e| [e.node_count, e.plugin_list] }}", "[1, [['x']]]"),
            (f"opa_api(url: {url}, data: 'data').allow", "'yes'"),
            (f"Net::HTTP.get_response(URI({url})).then {{ |r| [r.code, r.is_a?(Net::HTTPClientError), r['SERVER'][0]] }}",
             "['401', true, 'B']"),
            (f"Net::HTTP.start('127.0.0.1', {server.server_port}, read_timeout: 9) "
             "{ |h| h.request(Net::HTTP::Get.new('/').tap { |r| r.basic_auth('u', 'p') }) }.class", "Net::HTTPOK"),
        ]:
            assert evaluate(check, code, value) == "passed"
        assert "status 401" in evaluate(check, f"elasticsearch(url: {url}).node_count", "0")
        check.write("image/etc/os-release", "ID=debian")
        assert "needs a local target" in evaluate(check, f"Net::HTTP.get(URI({url}))", "''", "-t", "dir://image")
        server.shutdown()


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="no ssh-keygen")
def test_a_key_is_read_itself_with_its_passphrase(check):
    for flags in "-t ed25519 -N '' -f plain", "-t ecdsa -b 384 -m PEM -N sesame -f pem":
        subprocess.run(["ssh-keygen", "-q", *shlex.split(flags)], cwd=check.directory, check=True)
    (check.directory / "pem.pub").rename(check.directory / "plain.pub")
    assert evaluate(check, "[ssh_key('./plain').type, ssh_key('./pem', 'sesame').key_length]", "['ssh-ed25519', 384]") == "passed"
    assert "incorrect passphrase" in evaluate(check, "ssh_key('./pem', 'wrong').key_length", "384")


def test_another_service_manager_is_refused(check):
    assert evaluate(check, "systemd_service('a', '/bin/systemctl').name", "'a'") == "passed"
    assert "own service manager" in evaluate(check, "systemd_service('a', 'systemctl --user').installed?", "false")


def test_an_undefined_decision_is_unproven(check):
    check.write("bin/opa", "#!/bin/sh\necho {}").chmod(0o755)
    assert "undefined" in evaluate(check, "opa_cli(policy: 'p', data: 'd', query: 'q').allow", "nil", "--strict")


@pytest.mark.parametrize("ending", ["kill -KILL $PPID", "kill -INT 0", "kill -TERM 0"])
def test_temporary_files_end_with_a_killed_run(check, ending):
    (check.directory / "tmp").mkdir()
    check.write("a.rb", f"Tempfile.new; Tempfile.create('kept'); Open3.capture3({{ 'WORD' => 'sesame' }}, '{ending}')")
    subprocess.run([check.program, "exec", "a.rb"], cwd=check.directory, env={**os.environ, "TMPDIR": "tmp"},
                   capture_output=True, start_new_session=True, check=False)
    assert [path.name[:4] for path in (check.directory / "tmp").iterdir()] == ["kept"]


def test_an_empty_tmpdir_means_tmp(check):
    [result] = check.results("describe(Dir.tmpdir) { it { should eq '/tmp' } }", env={"TMPDIR": ""})
    assert result["status"] == "passed", result


def test_timeout_lengthens_no_limit(check):
    assert evaluate(check, "Timeout.timeout(1e6) { command('true').exit_status }", "0") == "passed"
    assert "timed out" in evaluate(check, "Timeout.timeout(99) { command('sleep 9', timeout: 0.05).stdout }", "''")


def test_timeout_ends_a_command(check):
    assert "execution expired" in evaluate(check, "Timeout.timeout(0.05) { command('sleep 999').stdout }", "''")


def test_temporary_files_end_with_the_run(check):
    [result] = check.results("describe(file(Tempfile.new.path)) { it { should exist } }")
    assert result["status"] == "passed" and not pathlib.Path(result["resource_id"]).exists()
