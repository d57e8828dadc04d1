"""Goss's files. tests/peers/test_peer_goss.py gives the same cases to Goss itself."""
import pytest

from harness import checked_servers, goss_cases
from harness.checked_host import AS_ANN, host  # noqa: F401


def test_every_type_and_matcher(host):
    goss_cases.prepare(host)
    controls = host.controls("goss.yaml", goss_cases.VARS)
    wrong = [f"{control['id']}: {[result.get('message') for result in control['results']]}" for control in controls
             if any(result["status"] == "failed" for result in control["results"]) != (":fail" in control["id"])]
    assert not wrong, "\n".join(wrong)
    assert sorted(key for key, status in goss_cases.verdicts(controls).items() if status == "skipped") == [
        ("file", "absent", "owner"), ("file", "fail_exists", "mode"), ("file", "skipped", "exists"), ("http", "fail_status", "body")]
    assert len({control["id"].split(":")[0] for control in controls}) == 15


@pytest.mark.parametrize("text, message", [
    ("files:\n  /a: {exists: true}", "goss.yaml:3: there is no type 'files'"),
    ("file:\n  /a:\n    exists: true\n    ownr: root", "goss.yaml:6: File has no attribute 'ownr'"),
    ("file:\n  /a: {exists: true, skip: perhaps}", "goss.yaml:4: skip has to be true or false"),
    ("port:\n  tpc:22: {listening: false}", "goss.yaml:4: a port is written as"),
    ("command: {}", "goss.yaml:3: 'command' is already given in goss.yaml:1"),
    ("gossfile:\n  none.yaml: {}", "goss.yaml:4: no file matches none.yaml"),
    ("gossfile:\n  goss.yaml: {}", "includes itself"),
    ("# {{.Vars.none}}", "goss.yaml:3"),
    ("file: [", "not valid YAML"),
    ("---\nfile: {}", "line 3: a second document"),
])
def test_a_mistake_is_found_before_anything_runs(host, text, message):
    host.write("/mnt/goss.yaml", f"command:\n  touch ran: {{exit-status: 0}}\n{text}\n")
    done = host.run("stead-check validate -g goss.yaml")
    assert done.returncode == 78 and message in done.stderr, done.stderr
    assert not host.path("/mnt/ran").exists()


@pytest.mark.parametrize("attributes, message", [
    ("mode: '0644'", "goss.yaml:2: exists: a value is missing"),
    ("exists: true, size: {not: {gte: 1}}", "goss.yaml:2: size: there is no matcher 'gte'"),
    ("exists: true, size: {gt: 1, lt: 5000}", "goss.yaml:2: size: one matcher is expected"),
    ("exists: true, contents: ['!/(/']", "goss.yaml:2: contents: "),
])
def test_a_wrong_expectation_is_reported_at_once_and_fails_alone(host, attributes, message):
    host.write("/mnt/goss.yaml", f"file:\n  /etc/passwd: {{{attributes}}}\n  /etc: {{exists: true}}\n")
    done = host.run("stead-check validate")
    assert done.returncode == 1 and message in done.stderr and message in done.stdout
    assert "1 successful control, 1 control failure" in done.stdout


@pytest.mark.parametrize("action, text", [
    ('get (findStringSubmatch `(a)(x)?(c)` "bac") "3"', "c"), ('get (findStringSubmatch `(a)(x)?(c)` "bac") "2"', ""),
    ('len (findStringSubmatch `x` "a")', "0"), ('getEnv "STEAD_UNSET" "other"', "other"), (".Vars.ratio", "0.5"), (".Vars.flag", "false")])
def test_what_a_template_gives(check, action, text):
    check.write("goss.yaml", f"command:\n  a:\n    exec: echo '<{{{{{action}}}}}>' >shown\n    exit-status: 0\n")
    done = check.run("validate", "--vars-inline", "{ratio: 0.5, flag: false}")
    assert done.returncode == 0 and (check.directory / "shown").read_text() == f"<{text}>\n", done.stderr


@pytest.mark.parametrize("action, message", [('readFile "none"', "none: no such file"), ('findStringSubmatch `(` "a"', "the pattern is wrong")])
def test_a_function_that_fails_stops_the_run(check, action, message):
    check.write("goss.yaml", f"command:\n  touch ran: {{exit-status: 0}}\n# {{{{{action}}}}}\n")
    done = check.run("validate")
    assert done.returncode == 78 and message in done.stderr.lower() and not (check.directory / "ran").exists()


def test_what_only_seems_so_fails(host):
    host.setup = "cp /bin/sleep ended; sh -c './ended 0.2 & exec sleep 600' &\nuntil pgrep -r Z ended >/dev/null; do sleep 0.01; done"
    host.write("/mnt/goss.yaml", "process: {ended: {running: true}}\npackage: {web*: {installed: false}}\nmount: {/none: {exists: false}}")
    assert list(goss_cases.verdicts(host.controls("goss.yaml")).values()) == ["failed"] * 3


def test_validate_has_the_exit_codes_of_goss(host):
    host.write("/mnt/goss.yaml", "\ufeffuser:\r\n  eve:\r\n    exists: false\r\n    uid: 1\r\n")
    host.write("/mnt/fails.json", '{\n\t"user": {"eve": {"exists": true}}\n}')
    assert host.output("for c in validate 'validate -g fails.json' 'exec goss.yaml' 'exec fails.json'; do"
                       " stead-check $c >/dev/null; echo $?; done").split() == ["0", "1", "101", "100"]


def test_a_failure_names_its_line_and_no_content(host):
    host.write("/etc/secret", "password = hunter2\n")
    host.write("/mnt/goss.yaml", "file:\n  /etc/secret:\n    title: The secret\n    exists: true\n    contents: [password, token]\n")
    shown = host.run("stead-check validate").stdout
    assert "The secret" in shown and 'unmet patterns: ["token"]' in shown and "goss.yaml:5" in shown and "hunter2" not in shown


def test_a_command_runs_for_each_entry_and_each_retry(host):
    host.write("/mnt/goss.yaml", """command:
  a: {exec: echo >>count; wc -l <count, exit-status: 0, stdout: 1}
  b: {exec: echo >>count; wc -l <count, exit-status: 0, stdout: 4, retry_count: 5, retry_delay: 1ms}""")
    host.output("stead-check validate")
    assert host.path("/mnt/count").read_text() == "\n" * 4


def test_what_cannot_be_known_is_no_pass(host):
    host.setup = checked_servers.start()
    host.write("/etc/private/a", "").parent.chmod(0o700)
    host.path("/var/lib/dpkg/status").unlink()
    host.write("/mnt/goss.yaml", """file: {/etc/private/a: {exists: false}}
package: {web: {installed: false}}
dns:
  broken.test: {resolvable: false, server: 127.0.0.1, timeout: 60000}
  CNAME:loop.test: {resolvable: false, server: 127.0.0.1, timeout: 60000}
  db.test: {resolvable: false, server: "127.0.0.1:54"}""")
    results = [result for control in host.controls("goss.yaml", prefix=AS_ANN) for result in control["results"]]
    assert len(results) == 5 and all("exception" in result for result in results), results
