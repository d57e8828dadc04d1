"""The command line, the reporters, the exit codes, and several targets at once."""
import json
import os
import pathlib
import re
import subprocess
import tarfile
import xml.etree.ElementTree as ElementTree

import pytest

PASSES = "describe(1) { it { should eq 1 } }"


@pytest.fixture
def demo(check):
    check.write("demo/inspec.yml", "name: demo\ntitle: Demo\nversion: 0.1.0\n")
    check.write("demo/controls/a.rb", """
        title 'Section'
        control 'c1' do
          impact 'high'
          title 'One'
          desc 'why'
          desc 'fix', "\\n  how\\n    to\\n"
          tag 'x', sev: 'hi'
          ref 'Doc', url: 'https://example.invalid'
          describe 'Name' do
            it { should eq 'Name' }
            its('size') { should be > 10 }
          end
        end
        control 'c2' do
          only_if('no thing') { false }
        end
        control('empty') { }
        describe 'Other' do
          it { should match(/^O/) }
        end
    """)
    return "demo"


def test_the_cli_reporter_has_inspecs_layout(check, demo):
    done = check.run("exec", demo, "--chef-license", "accept-silent", "--no-create-lockfile")
    assert (done.returncode, done.stderr) == (100, "")
    assert re.sub(r"ID: [0-9a-f-]{36}", "ID: UUID", done.stdout) == """
Profile:   Demo (demo)
Version:   0.1.0
Target:    local://
Target ID: UUID

  ×  c1: One (1 failed)
     ✔  Name is expected to eq "Name"
     ×  Name size is expected to be > 10
     expected: > 10
          got:   4
  ↺  c2: No-op
     ↺  Skipped control due to only_if condition: no thing

  Other
     ✔  is expected to match /^O/
     Controls without tests here: empty

Profile Summary: 0 successful controls, 1 control failure, 1 control skipped
Test Summary: 2 successful, 1 failure, 1 skipped
"""
    assert "\x1b[38;5;9m  ×  c1: One (1 failed)\x1b[0m\n" in check.run("exec", demo, "--color").stdout
    assert "  N/R  c2" in check.run("exec", demo, "--enhanced-outcomes").stdout


def test_the_json_reporter_has_inspecs_members(check, demo):
    [profile] = check.report(demo)["profiles"]
    first, second, empty, anonymous = profile["controls"]
    assert re.fullmatch(r"\(generated from a\.rb:18 [0-9a-f]{32}\)", anonymous["id"])
    assert profile["groups"] == [{"id": "controls/a.rb", "controls": ["c1", "c2", "empty", anonymous["id"]], "title": "Section"}]
    assert (profile["name"], profile["status"], len(profile["sha256"]), "license" in profile) == ("demo", "loaded", 64, False)
    results, code = first.pop("results"), first.pop("code")
    assert first == {
        "id": "c1", "title": "One", "desc": "why", "descriptions": [{"label": "default", "data": "why"}, {"label": "fix", "data": "how\n  to"}],
        "impact": 0.7, "refs": [{"url": "https://example.invalid", "ref": "Doc"}], "tags": {"x": None, "sev": "hi"},
        "source_location": {"line": 2, "ref": "demo/controls/a.rb"}, "waiver_data": {}}
    assert code.startswith("control 'c1' do\n") and code.endswith("  end\nend\n")
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:]{8}[-+]\d\d:\d\d", results[0]["start_time"]) and results[0]["run_time"] >= 0
    assert (second["title"], second["results"][0]["resource"], empty["results"]) == (None, "No-op", [])


def test_junit2_and_prometheus_go_to_their_files(check, demo):
    check.write("demo/controls/b.rb", "control('c3') { title 'T'; describe(\"<'\\e\\xff\") { it { raise 'boom' } } }")
    done = check.run("exec", demo, "--reporter", "junit2:out/a.xml", "prometheus:a.prom")
    assert (done.returncode, done.stdout) == (100, "")
    [suite] = ElementTree.parse(check.directory / "out/a.xml").getroot()
    assert [suite.get(name) for name in ("name", "tests", "id", "errors", "failures", "skipped", "hostname")] == [
        "demo", "5", "1", "1", "1", "1", "local://"]
    assert [(case.get("classname"), [child.tag for child in case]) for case in suite.iter("testcase")] == [
        ("demo.c1", []), ("demo.c1", ["failure"]), ("demo.Anonymous", ["skipped"]), ("demo.Anonymous", []), ("demo.c3", ["failure"])]
    assert suite.find("testcase/failure").attrib == {"message": "expected: > 10\n     got:   4", "type": "Name"}
    assert {'stead_check_up{target="local://"} 1', 'stead_check_tests{target="local://",profile="demo",status="failed"} 2',
            'stead_check_control_failed{target="local://",profile="demo",control="c1"} 1'} <= set(
                (check.directory / "a.prom").read_text().splitlines())


def test_a_terminal_gets_no_control_characters(check):
    done = check.run("exec", check.write("test.rb", 'describe("a\\e[2J\\u009b\\r") { it { raise "b\\a" } }'))
    assert "a\\x1b[2J\\x9b\\x0d" in done.stdout and "b\\x07" in done.stdout


def test_what_a_profile_prints_stays_out_of_the_report(check):
    done = check.run("exec", check.write("test.rb", f"puts 'hello'; {PASSES}"), "--reporter", "json")
    assert json.loads(done.stdout)["profiles"] and done.stderr == "hello\n"


@pytest.mark.parametrize("source, distinct, plain", [
    (PASSES, 0, 0), ("describe(1) { it { should eq 2 }; skip 'x' }", 100, 1), ("describe(1) { it { should eq 1 }; skip 'x' }", 101, 0),
    ("control('nothing') { }", 101, 0), ("control 'x' do", 102, 1)])
def test_exit_codes(check, source, distinct, plain):
    path = check.write("test.rb", source)
    assert (check.run("exec", path).returncode, check.run("exec", path, "--no-distinct-exit").returncode) == (distinct, plain)


@pytest.mark.parametrize("arguments, cause", [
    ("shell", "'shell' is not supported"), ("test.rb", "unknown command"), ("exec", "exec needs a profile"),
    ("exec nothing", "no such file"), ("exec test.rb --overwrite", "does not take"), ("vendor", "with an inspec.yml"),
    ("exec test.rb --reporter yaml", "no reporter 'yaml'"), ("exec test.rb --reporter cli json", "only one reporter"),
    ("exec test.rb --reporter json:test.rb/x", "write test.rb/x"), ("exec test.rb --password x", "use a key"),
    ("exec test.rb --contrls a", "did you mean"), ("exec test.rb --input a", "NAME=VALUE"), ("exec test.rb --input-file no.yml", "no.yml"),
    ("exec test.rb -t winrm://x", "a target is"), ("exec test.rb --targets-file empty", "names no target"),
    ("exec test.rb --target=", "--target is empty"), ("exec test.rb --reporter json:x junit2:./x", "only one reporter"),
    ("exec test.rb -i key", "--key-files needs a target"),
    ("exec test.rb --format json", "does not take --format"), ("detect --controls a", "does not take --controls"),
])
def test_what_cannot_be_done_is_refused(check, arguments, cause):
    check.write("test.rb", PASSES)
    check.write("empty", "# nothing\n")
    done = check.run(*arguments.split())
    assert done.returncode == 1 and cause in done.stderr


@pytest.mark.parametrize("arguments", [("test.rb", "-t", ""), ("test.rb", "--input-file", ""), ("",)])
def test_an_unset_variable_of_a_script_does_not_pass(check, arguments):
    check.write("test.rb", PASSES)
    done = check.run("exec", *arguments)
    assert done.returncode == 1 and "is empty" in done.stderr


def test_the_results_of_all_profiles_do_not_share_the_name_inspec(check):
    if not os.access(f"{check.program}-fleet", os.X_OK):
        pytest.skip("no stead-check-fleet")
    done = check.run("exec", "p/inspec.yml", "--fleet")
    assert done.returncode == 1 and "give its directory" in done.stderr


@pytest.mark.parametrize("arguments, status, usage", [
    ("", 0, "COMMAND"), ("--help", 0, "COMMAND"), ("help", 0, "COMMAND"), ("help nope", 0, "COMMAND"), ("help vendor", 0, "vendor [PROFILE]"),
    ("exec none.rb --help", 0, "exec PROFILE..."), ("-t local://", 1, "COMMAND")])
def test_help_is_that_of_the_command_and_a_missing_command_is_a_failure(check, arguments, status, usage):
    done = check.run(*arguments.split())
    assert done.returncode == status and done.stdout.startswith(f"Usage: stead-check {usage} [FLAGS]\n") and "--reporter" in done.stdout


def test_a_bare_name_is_a_shipped_profile_unless_a_file_has_it(check):
    assert check.run("check", "stead-machine").returncode == 0
    check.write("stead-machine/inspec.yml", "name: mine")
    check.write("stead-machine/controls/a.rb", "control('mine') { describe(1) { it { should eq 1 } } }")
    assert list(check.controls("stead-machine")) == ["mine"]


@pytest.mark.parametrize("kind", [tarfile.FIFOTYPE, tarfile.CHRTYPE, tarfile.LNKTYPE])
def test_an_archive_with_a_special_file_is_refused(check, kind):
    with tarfile.open(check.directory / "p.tar", "w") as archive:
        archive.add(check.write("inspec.yml", "name: p"), "inspec.yml")
        entry = tarfile.TarInfo("controls/a.rb")
        entry.type, entry.linkname = kind, "inspec.yml" if kind == tarfile.LNKTYPE else ""
        archive.addfile(entry)
    done = check.run("exec", "p.tar")
    assert done.returncode == 102 and "controls/a.rb in the archive is not a regular file" in done.stderr


def test_check_reads_a_profile_without_running_it(check, demo):
    check.write("demo/controls/b.rb", "File.open('ran', 'w').close\ndescribe regsitry('x') do end")
    done = check.run("check", demo)
    assert (done.returncode, done.stdout) == (0, "warning: demo/controls/b.rb:2: unknown resource 'regsitry'\ndemo is valid.\n")
    assert not (check.directory / "ran").exists()
    check.write("demo/controls/b.rb", "end")
    done = check.run("check", demo, "--format", "json")
    assert done.returncode == 1 and json.loads(done.stdout)["errors"][0]["msg"].startswith("demo/controls/b.rb:1: ")


def test_detect_and_version(check):
    check.write("root/etc/os-release", 'ID=rocky\nID_LIKE="rhel centos fedora"\nVERSION_ID="9.4"\n')
    found = json.loads(check.run("detect", "-t", f"dir://{check.directory}/root", "--format", "json").stdout)
    assert (found["name"], found["release"], found["families"][:2]) == ("rocky", "9.4", ["redhat", "linux"])
    assert re.fullmatch(r"\d+\.\d+\.\d+\n", check.run("version").stdout)
    assert check.run("--version").stdout.partition("+")[0].strip() == check.run("version").stdout.strip()


def test_a_lost_connection_is_an_error_that_no_rescue_hides(check):
    check.write("test.rb", f"""
        {PASSES}
        begin
          Stead.call('run', shell: 'kill -9 $PPID')
        rescue Exception
          nil
        end
    """)
    done = check.run("exec", "test.rb", "--reporter", "json", "junit2:x", "prometheus:p")
    assert done.returncode == 1 and json.loads(done.stdout)["error"] in done.stderr
    assert "errors='1'" in (check.directory / "x").read_text()
    assert 'stead_check_up{target="local://"} 0' in (check.directory / "p").read_text()


def roots(check, *names):
    for name in names:
        check.write(f"{name}/name", name)
    return [f"dir://{check.directory}/{name}" for name in names]


def test_a_slow_target_holds_up_no_other(check):
    """The first target ends only after the last, which starts only when another has made room."""
    targets = roots(check, "slow", "good", "bad")
    check.write("targets", ("\ufeff# machines\r\n" + "\r\n".join(targets[1:] + [f"dir://{check.directory}/none"])).encode())
    check.write("test.rb", """
        name = Stead.call('read', path: '/name')['body']
        File.open('done', 'w').close if name == 'bad'
        sleep 0.01 until name != 'slow' || File.exist?('done')
        describe(name) { it { should_not eq 'bad' } }
    """)
    done = check.run("exec", "test.rb", "-t", targets[0], "--targets-file", "targets", "--parallel", "2", "--reporter", "cli", "json:j")
    assert done.returncode == 1
    assert done.stdout.endswith("Target Summary: 2 successful, 1 with failures, 0 with skips, 1 not checked\n")
    documents = [json.loads(line) for line in (check.directory / "j").read_text().splitlines()]
    assert [document["platform"]["target"] for document in documents[:3]] == targets and "error" in documents[3]


def test_a_target_that_never_ends_is_given_up(check):
    done = check.run("exec", check.write("test.rb", "sleep 600"), "--target-timeout", "50ms")
    assert done.returncode == 1 and "no result within the time of --target-timeout" in done.stderr


@pytest.mark.slow
def test_a_command_is_stopped_at_its_time_limit(check):
    source = "describe(Stead.call('run', argv: %w[sleep 600])) { its('timed_out') { should be true } }"
    assert check.statuses(source, "--command-timeout", "1") == ["passed"]


def test_the_flags_for_ssh_reach_it(check):
    check.write("bin/ssh", "#!/bin/sh\nprintf '%s\\n' \"$@\" >>arguments\necho 'no way' >&2\nexit 255\n").chmod(0o755)
    done = check.run("detect", "-t", "ssh://web1.invalid", "-i", "k1", "k2", "--user", "u", "-p", "2222", "--ssh-config-file", "conf",
                     "--bastion-host", "b.invalid", "--bastion-user", "j", env={"PATH": f"{check.directory}/bin:/usr/bin:/bin"})
    assert done.returncode == 1 and "no way" in done.stderr
    assert {"-ik1", "-ik2", "-oUser=u", "-oPort=2222", "-Fconf", "-oProxyJump=j@b.invalid"} <= set(
        (check.directory / "arguments").read_text().splitlines())


def test_the_demo_passes(check):
    demo = pathlib.Path(check.program).with_name("stead-demo-check")
    done = subprocess.run([demo], env={**os.environ, "TMPDIR": str(check.directory)}, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "6 of 6 checks held" in done.stdout, done.stdout + done.stderr
    assert list(check.directory.iterdir()) == []


def test_a_timer_makes_private_reports_and_readable_metrics(check):
    usual = check.write("a.rb", "describe(1) { it { should eq 1 } }").stat().st_mode & 0o777
    check.write("html", "").chmod(0o640)
    check.run("exec", "a.rb", "--reporter", "json:out/json", "prometheus:out/metrics", "html:html", env={"STEAD_CHECK_UNIT": "a"})
    modes = [(check.directory / name).stat().st_mode & 0o777 for name in ("out", "out/json", "out/metrics", "html")]
    (check.directory / "usual").mkdir()
    assert modes == [(check.directory / "usual").stat().st_mode & 0o777, 0o600, usual, 0o640]
