"""Passes that prove nothing are visible in every report, and --strict makes failures of them."""
import json
import os
from xml.etree import ElementTree

import pytest

MISSING = "describe(file('/nope')) { its('content') { should_not match /x/ } }"
SSHD = "sshd_config('sshd')"
UNPROVEN = [
    MISSING,
    "describe(1) { it { cmp 1 } }",
    "describe(command('find . ! -user nope | wc -l')) { its('stdout.strip') { should eq '0' } }",
    "describe(command('find /nope | wc -l')) { its('stdout.strip') { should eq '0' }; its('stdout') { should match(/^0/) } }",
    "describe('finding') { it { should match '' }; it { should match(//) } }",
    "describe(file('/nope')) { it { should_not match /x/ } }",
    "describe.one { describe(1) { it { should eq 1 } }; describe(1) { it { should eqq 1 } } }",
    "describe(command('find . -nope')) { its('stdout') { should be_empty } }",
    "describe(command('ls --nope | sort').stdout.lines) { it { should be_empty } }",
    "describe(file('/nope')) { it { should_not be_more_permissive_than('0600') }; its('owner') { should cmp != 'x' } }",
    "describe(directory('/nope')) { it { should_not be_writable.by('others') }; its('mode') { should be_nil } }",
    "describe(file('/')) { its('content') { should_not match /x/ } }",
    "describe(user('nope')) { its('uid') { should_not eq 0 } }",
    "describe(group('nope')) { its('members') { should be_empty } }",
    "describe(package('nope')) { its('version') { should_not eq '1' } }",
    "describe(kernel_parameter('no.pe')) { its('value') { should_not eq 1 } }",
    "describe(mount('/nope')) { its('type') { should_not eq 'nfs' } }",
    "describe(command('grep x /nope')) { its('stdout') { should eq '' }; its('exit_status') { should_not eq 0 } }",
    "describe(command('grep -s x /nope')) { its('stdout') { should be_empty } }",
    "describe(command('nope 2>/dev/null')) { its('exit_status') { should_not eq 0 } }",
    "describe(command('cat /etc/passwd /nope')) { its('stdout') { should_not match /^nope/ } }",
    "describe(command('nope | sort').stdout.lines) { it { should eq [] } }",
    "describe(parse_config(command('nope').stdout)) { its('key') { should be_nil } }",
    "text = file('/nope').content.to_s; 2.times { describe(text) { it { should_not include 'x' } } }",
    "bad = ['/nope'].select { |path| file(path).suid }; describe('files') { it { expect(bad).to be_empty } }",
    "describe('text') { text = file('/nope').content; it { expect(text).not_to eq 'x' } }",
    "describe('text') { subject { file('/nope').content.to_s.lines.count }; it { should eq 0 } }",
    f"describe.one {{ {MISSING}; describe(1) {{ it {{ should eq 2 }} }} }}",
    "describe(command('cat /nope 2>&1')) { its('stdout') { should_not match /secret/ } }",
    "describe(command('echo a; kill -9 $$')) { its('stdout') { should_not match /secret/ } }",
    "describe(command('nope')) { its('stderr') { should_not match /secret/ } }",
    "describe(ini(content: command('cat /nope').stdout)) { its('key') { should_not eq 1 } }",
    "conf = parse_config_file('/nope'); 2.times { describe('key') { it { expect(conf.params['key']).to be_nil } } }",
    "describe(user('nope')) { its('maxdays') { should_not eq 1 } }",
    "describe(bond('nope')) { its('mode') { should_not eq 'x' }; its('interfaces') { should_not cmp 'x' } }",
    "describe('two') { it { expect(file('/nope').content).not_to eq 'x'; expect(file('/other')).not_to exist } }",
    "describe(file('/nope').content.to_s.empty?) { it { should eq true } }",
    "describe('text') { it { expect(file('/nope').content.to_s !~ /x/).to be true } }",
    "describe(command('cat /nope').stdout.include?('x')) { it { should eq false } }",
    "describe(command('cat /nope 2>&1').stdout) { it { should_not match /secret/ } }",
    *(f"describe(command('cat /nope {discard}')) {{ its('stdout') {{ should eq '' }} }}" for discard in ("2>/dev/null", "2> /dev/null", "2>&-")),
    "describe(command('grep -qs x /nope')) { its('exit_status') { should_not eq 0 } }",
    "describe(command('grep -s root /etc/passwd /nope')) { its('stdout') { should_not match /secret/ } }",
    "describe(command('grep x / | sort')) { its('stdout') { should eq '' } }",
    "describe(command('cat /nope').result.stdout) { it { should eq '' } }",
    "describe(crontab('nope')) { its('commands') { should_not include 'x' }; its('commands') { should be_empty } }",
    *([] if os.path.exists("/sys/fs/selinux") else ["describe(selinux) { its('policy') { should_not eq 'x' } }"]),
    f"describe({SSHD}.Ciphers) {{ it {{ should_not match /cbc/ }} }}",
    f"describe({SSHD}.MACs) {{ it {{ should_not match /md5/ }} }}",
    f"describe({SSHD}.PasswordAuthentication) {{ it {{ should_not eq 'yes' }} }}",
    f"describe({SSHD}.params['kexalgorithms'].to_a - ['good']) {{ it {{ should be_empty }} }}",
    f"describe({SSHD}) {{ it {{ expect(subject.Ciphers.to_s.include?('cbc')).to be false }} }}",
    "describe(login_defs('sshd').UMASK) { it { should_not eq '022' } }",
]
PROVEN = [
    "describe(command('grep -c ^nope /etc/passwd')) { its('stdout.strip') { should eq '0' } }",
    "describe('') { it { should match '' } }",
    f"describe({SSHD}) {{ its('Ciphers') {{ should be_nil }}; its('PermitEmptyPasswords') {{ should_not eq 'yes' }} }}",
    f"describe({SSHD}.params['denyusers'].to_a) {{ it {{ should be_empty }} }}",
    f"conf = {SSHD}; describe(conf.Ciphers) {{ it {{ should be_nil }} }}; describe(conf.UseDNS) {{ it {{ should_not eq 'yes' }} }}",
    "describe(command('grep ^nope /etc/passwd 2>/dev/null')) { its('stdout') { should eq '' } }",
    "describe(command('echo disabled; false 2>/dev/null')) { its('stdout') { should_not match /enabled/ } }",
    "describe(command('getent passwd nope')) { its('exit_status') { should_not eq 0 } }",
    "describe(command('exit 2')) { its('exit_status') { should eq 2 } }",
    "describe(command('true').result.stdout.empty?) { it { should eq true } }",
    "describe(file('/nope')) { it { should_not exist } }",
    "describe('gone') { subject { file('/nope') }; it { should_not exist }; its('mode') { should be_nil } }",
    "describe(file('/nope').exist?) { it { should eq false } }",
    "describe(directory('/nope')) { it { should_not be_writable }; it { should_not exist } }",
    "describe(package('nope')) { it { should_not be_installed } }",
    "describe(mount('/nope')) { it { should_not be_mounted } }",
    "describe(file('/etc/passwd')) { its('content') { should_not match /^nope/ } }",
    "describe(command('grep ^nope /etc/passwd')) { its('stdout') { should eq '' }; its('exit_status') { should_not eq 0 } }",
    "describe(command('cat /etc/passwd /nope')) { its('stdout') { should match /root/ } }",
    "describe(['/nope'].select { |path| file(path).file? || file(path).symlink? }) { it { should be_empty } }",
    "describe(command('echo egrep: warning: old >&2; false')) { its('stdout') { should be_empty } }",
    "describe(command('echo syntax is ok >&2')) { its('stdout') { should be_empty } }",
    "file('/nope').content; describe(file('/etc/passwd')) { its('suid') { should eq false } }",
    "describe(file('/nope').content || 'a') { it { should eq 'a' } }; describe(command('true').stdout) { it { should eq '' } }",
    f"describe.one {{ {MISSING}; describe(file('/nope')) {{ it {{ should_not exist }} }} }}",
]


@pytest.mark.parametrize("flags, status", [([], "passed"), (["--strict"], "failed")])
def test_which_passes_are_unproven(check, flags, status):
    cases = UNPROVEN + PROVEN
    check.write("sshd", "MACs -hmac-sha1\nUseDNS No\n")
    check.write("test.rb", "".join(f"control '{number}' do\n{code}\nend\n" for number, code in enumerate(cases)))
    got = {cases[int(number)]: {(result["status"], "unproven" in result) for result in control["results"]}
           for number, control in check.controls("test.rb", *flags).items()}
    assert got == {code: {(status, True) if code in UNPROVEN else ("passed", False)} for code in cases}


def test_a_value_outside_any_control_is_tracked(check):
    results = check.results("describe(file('/nope').content) { it { should be_nil } }\ndescribe(nil) { it { should be_nil } }")
    assert [result.get("unproven") for result in results] == ["/nope does not exist", None]


def test_an_expected_absence_excuses_no_other_subject(check):
    results = check.results(f"describe(file('/other')) {{ it {{ should_not exist }}; {MISSING} }}")
    assert [result.get("unproven") for result in results] == [None, "/nope does not exist"]


def test_a_sensitive_describe_hides_the_reason(check):
    [result] = check.results("describe(command('cat /hush').stdout, :sensitive) { it { should eq '' } }", "--strict")
    assert result["status"] == "failed" and "hush" not in json.dumps(result)


@pytest.mark.parametrize("flags, code, failures", [([], 0, 0), (["--strict"], 100, 3)])
def test_every_reporter_shows_unproven_tests_and_profiles(check, flags, code, failures):
    check.write("top/inspec.yml", "name: top\ndepends:\n" + "".join(f"- path: ../{name}\n" for name in ("other", "forgotten", "pack")))
    check.write("top/controls/a.rb", f"include_controls 'other'\n{MISSING}")
    for name, more, file in [("other", "supports: [{platform: windows}]", "controls"), ("forgotten", "", "controls"),
                             ("pack", "", "libraries")]:
        check.write(f"{name}/inspec.yml", f"name: {name}\n{more}")
        check.write(f"{name}/{file}/a.rb", MISSING if file == "controls" else "")
    names = ["json", "junit2", "html", "prometheus"]
    done = check.run("exec", "top", *flags, "--reporter", "cli", *[f"{name}:{name}" for name in names])
    reports = {name: (check.directory / name).read_text() for name in names}
    assert done.returncode == code, done.stderr
    assert "\nUnproven: 1 test, 2 profiles" in done.stdout and f" {failures} failures" in done.stdout.splitlines()[-1]
    for text in (done.stdout, reports["json"], reports["junit2"], reports["html"]):
        assert "/nope does not exist" in text and "other does not support" in text and "forgotten ran no test" in text
    assert len(ElementTree.fromstring(reports["junit2"]).findall(".//failure")) == failures
    assert [line[-1] for line in reports["prometheus"].splitlines() if line.startswith("stead_check_unproven")] == list("1110")


def test_a_profile_whose_controls_are_all_skipped_is_unproven(check):
    check.write("test.rb", f"only_if {{ false }}\n{MISSING}")
    assert [check.run("exec", "test.rb", *flags).returncode for flags in ([], ["--strict"], ["--strict", "--no-distinct-exit"])] == [
        101, 100, 1]
