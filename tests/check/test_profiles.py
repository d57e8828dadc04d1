"""Profiles: their files, controls, dependencies, inputs and waivers."""
import shutil

import pytest

PASSES = "describe(1) { it { should eq 1 } }"
FAILS = "describe(1) { it { should eq 2 } }"


def statuses(controls):
    return {name: [result["status"] for result in control["results"]] for name, control in controls.items()}


def profile(check, name, metadata="", controls=f"control('c') {{ {PASSES} }}"):
    check.write(f"{name}/inspec.yml", f"name: {name.split('/')[-1]}\n{metadata}")
    check.write(f"{name}/controls/a.rb", controls)


def refusal(check, *arguments):
    done = check.run("exec", *arguments)
    return done.returncode, done.stderr.removeprefix("stead check: ").strip()


def test_groups_have_subjects_helpers_and_properties(check):
    results = check.results("""
        LIMIT = 3
        def double(n) = 2 * n
        describe 'numbers' do
          subject { [[1, 2], [size]] }
          let(:size) { double(LIMIT) }
          before { @seen = true }
          its('last.first') { should eq 6 }
          its([0]) { is_expected.to eq [1, 2] }
          it('runs hooks') { expect(@seen).to be true }
          context 'when smaller' do
            let(:size) { 1 }
            its(:last) { should eq [1] }
            it('waits') { skip 'later' }
          end
          skip 'by hand'
        end
    """)
    assert [(result["status"], result["code_desc"]) for result in results] == [
        ("passed", "numbers last.first is expected to eq 6"), ("passed", "numbers [0] is expected to eq [1, 2]"),
        ("passed", "numbers runs hooks"), ("passed", "numbers when smaller last is expected to eq [1]"),
        ("skipped", "numbers when smaller waits"), ("skipped", "numbers by hand")]


def test_each_file_keeps_its_own_constants_and_methods(check):
    profile(check, "p", controls="N = 1; def n = 1; control('a') { describe(N) { it { expect([N, n]).to eq [1, 1] } } }")
    check.write("p/controls/more/b.rb", "N = 2; def n = 2; control('b') { describe(n) { it { expect([N, n]).to eq [2, 2] } } }")
    assert statuses(check.controls("p")) == {"a": ["passed"], "b": ["passed"]}


def test_describe_one_reports_what_passes_or_everything(check):
    check.write("test.rb", f"""
        control('some') {{ describe.one {{ {FAILS}; {PASSES} }} }}
        control('none') {{ describe.one {{ {FAILS}; {FAILS} }} }}
        control('skip') {{ describe.one {{ {FAILS}; describe(1) {{ skip 'no' }} }} }}
        control('typo') {{ describe.one {{ {PASSES}; describe(1) {{ it {{ should eqq 1 }} }} }} }}
    """)
    assert statuses(check.controls("test.rb")) == {
        "some": ["passed"], "none": ["failed"] * 2, "skip": ["failed", "skipped"], "typo": ["passed"]}
    assert check.statuses(f"describe.one {{ {FAILS}; {PASSES} }}") == ["passed"]


def test_only_if_skips_a_control_or_a_file(check):
    results = check.results(f"""
        control('a') {{ only_if('no nginx') {{ false }}; describe(registry_key('x')) {{ }} }}
        control('b') {{ only_if {{ true }}; {FAILS} }}
    """)
    assert [(r["status"], r.get("skip_message")) for r in results] == [
        ("skipped", "Skipped control due to only_if condition: no nginx"), ("failed", None)]
    assert check.statuses(f"{FAILS}; only_if {{ false }}; {FAILS}") == ["skipped"] * 2


def test_an_exception_in_a_control_spares_the_others(check):
    first, second = check.results(f"control 'a' do\n{PASSES}\nnil.size\nend\ncontrol('b') {{ {PASSES} }}")
    assert (first["status"], first["code_desc"], second["status"]) == ("failed", "Control Source Code Error test.rb:3", "passed")


def test_a_repeated_id_loses_no_test(check):
    assert check.statuses(f"control('a') {{ {FAILS} }}; control('a') {{ {PASSES} }}") == ["failed", "passed"]


def test_custom_resources_skip_fail_and_reach_the_target(check):
    profile(check, "p", controls="""
        %w[ok skip fail late].each { |mode| describe(probe(mode, path: '/')) { its('type') { should_not eq 'file' } } }
        describe(elsewhere) { it { should exist } }
        describe(inspec.profile.file('a.txt')) { it { should eq 'text' } }
    """)
    check.write("p/files/a.txt", "text")
    check.write("p/libraries/a.rb", """
        require_relative 'z/base'
        require 'json'
        class Probe < Base
          name 'probe'
          def initialize(mode, path:)
            @mode, @path = mode, path
            return skip_resource('skipped') if mode == 'skip'
            raise Inspec::Exceptions::ResourceFailed, 'broken' if mode == 'fail'
          end

          def type = @mode == 'late' ? fail_resource('too late') : Stead.call('stat', path: @path)['type']
        end
        class Elsewhere < Inspec.resource(1)
          name 'elsewhere'
          supports platform: 'windows'
        end
    """)
    check.write("p/libraries/z/base.rb", "class Base < Inspec.resource(1); end")
    results = [control["results"][0] for control in check.controls("p").values()]
    assert [(r["status"], r.get("message") or r.get("skip_message", "")[:24]) for r in results] == [
        ("passed", ""), ("skipped", "skipped"), ("failed", "broken"), ("failed", "too late"), ("skipped", "Resource `elsewhere` is "),
        ("passed", "")]
    assert (results[0]["resource_class"], results[0]["resource_params"]) == ("probe", '["ok", {:path=>"/"}]')


@pytest.mark.parametrize("flags, runs", [([], 1), (["--no-backend-cache"], 2)])
def test_a_request_is_sent_once(check, flags, runs):
    source = "describe(1) { it { 2.times { expect(Stead.call('run', shell: 'echo x | tee -a log')['body'].chomp!).to eq 'x' } } }"
    assert check.statuses(source, *flags) == ["passed"]
    assert (check.directory / "log").read_text() == "x\n" * runs


def test_all_files_are_parsed_before_any_runs(check):
    profile(check, "p", controls="File.open('ran', 'w').close")
    check.write("p/controls/b.rb", "control 'b' do\n  title 'x' 1\nend\n")
    code, message = refusal(check, "p")
    assert code == 102 and message.startswith("p/controls/b.rb:2: syntax error")
    assert not (check.directory / "ran").exists()


@pytest.mark.parametrize("metadata, message", [
    ("depends:\n- name: d\n  path: ../d\n", "p/inspec.yml:4: d does not exist"),
    ("depends:\n- name: d\n  path: .\n", "p/inspec.yml:3: the dependency 'd' depends on itself"),
    ("supports:\n- platform-famly: debian\n", "p/inspec.yml:3: supports has no condition 'platform-famly'; did you mean"),
    ("inputs:\n- name: a\n  type: text\n", "p/inspec.yml:3: the input 'a' has the unknown type text"),
    ("inputs:\n- name: a\n  type: Array\n  value: 1\n", "the input 'a' has to be of type Array"),
    ("inputs:\n- name: a\n  required: true\n", "the input 'a' is required"),
    ("inputs: 3\n", "p/inspec.yml:2: inputs has to be a list"),
    ("title: [\n", "p/inspec.yml: line 3"),
])
def test_a_mistake_in_inspec_yml_has_its_line(check, metadata, message):
    profile(check, "p", metadata)
    code, said = refusal(check, "p")
    assert code == 102 and message in said


def test_an_exception_before_all_controls_fails_the_profile(check):
    profile(check, "p", controls=f"title 'x'\nnothing('x')\n{PASSES}")
    assert refusal(check, "p") == (102, "p/controls/a.rb:2: unknown resource, matcher or method 'nothing'")


@pytest.mark.parametrize("supports, code", [("- platform: windows\n- os-family: linux", 0), ("- platform-name: windows", 101),
                                            ("- platform-family: unix\n  release: 0.1*", 101)])
def test_supports_selects_platforms(check, supports, code):
    profile(check, "p", f"supports:\n{supports}\n")
    assert check.run("exec", "p").returncode == code


def test_files_as_windows_saves_them_give_the_same_result(check):
    check.write("p/inspec.yml", b"\xef\xbb\xbfname: p\r\ninputs:\r\n- name: a\r\n  value: x\r\n")
    check.write("p/controls/a.rb", b"\xef\xbb\xbfdescribe <<~T do\r\n  #{input('a')}\r\nT\r\n  it { should eq \"x\\n\" }\r\nend\r\n")
    assert check.run("exec", "p").returncode == 0
    check.write("p/controls/a.rb", PASSES.encode("utf-16"))
    assert refusal(check, "p") == (102, "p/controls/a.rb is in UTF-16; save it as UTF-8")


@pytest.mark.parametrize("form, inner", [("gztar", "."), ("zip", "p")])
def test_an_archive_runs_like_its_directory(check, form, inner):
    profile(check, "src/p", "depends:\n- name: d\n  url: https://example.invalid/d.tar.gz\n", "include_controls 'd'")
    check.write("src/p/inspec.lock", "depends:\n- name: d\n  resolved_source:\n    sha256: abc123\n")
    profile(check, "src/p/vendor/abc123", controls=f"control('c') {{ {FAILS} }}")
    archive = shutil.make_archive(check.directory / "p", form, check.directory / ("src/p" if inner == "." else "src"), inner)
    assert statuses(check.controls(archive)) == statuses(check.controls("src/p")) == {"c": ["failed"]}
    with open(archive, "r+b") as file:
        file.truncate(150)
    code, message = refusal(check, archive)
    assert code == 102 and "not a whole tar or zip archive" in message


@pytest.mark.parametrize("wrapper, expected", [
    ("include_controls 'base'", {"a": ["passed"], "b": ["failed"]}),
    ("include_controls('base') { skip_control 'b' }", {"a": ["passed"]}),
    ("require_controls('base') { control 'b' }", {"b": ["failed"]}),
    ("require_controls('base') { control('b') { impact 1 } }", {"b": ["failed"]}),
    (f"include_controls('base') {{ control('b') {{ {PASSES} }} }}", {"a": ["passed"], "b": ["passed"]}),
    ("control('own') { describe(SHARED) { it { should eq 1 } } }", {"own": ["passed"]}),
])
def test_a_wrapper_chooses_controls_of_its_dependency(check, wrapper, expected):
    profile(check, "base", controls=f"control('a') {{ {PASSES} }}; control('b') {{ {FAILS} }}")
    check.write("base/libraries/shared.rb", "SHARED = 1")
    profile(check, "p", "depends:\n- name: base\n  path: ../base\n", wrapper)
    assert statuses(check.controls("p")) == expected


def test_requiring_an_unknown_control_is_an_error(check):
    profile(check, "base")
    profile(check, "p", "depends:\n- name: base\n  path: ../base\n", "require_controls 'base' do\n control 'x'\nend")
    assert refusal(check, "p") == (102, "p/controls/a.rb:2: the profile base has no control 'x'")


def test_a_dependency_that_has_failed_is_not_hidden_by_rescue(check):
    profile(check, "base", controls="raise 'broken'")
    profile(check, "p", "depends:\n- path: base\n", f"{PASSES}; include_controls('base') rescue nil")
    assert refusal(check, "p") == (102, "base/controls/a.rb:1: broken")
    (check.directory / "base/controls").rename(check.directory / "base/control")
    assert refusal(check, "p") == (102, "p/controls/a.rb:1: base has no controls")
    profile(check, "p", "depends:\n- path: base\n- path: base\n")
    assert refusal(check, "p") == (102, "p/inspec.yml:4: two dependencies have the name 'base'")


@pytest.mark.parametrize("source, expected", [
    (f"control('a') {{ return }}; control('b') {{ {FAILS} }}", ["failed"]),
    (f"control('a') {{ {FAILS}; raise Inspec::Exceptions::ResourceSkipped, 'x' }}", ["failed", "skipped"]),
    (f"{PASSES}; describe(1) {{ }}", ["passed", "skipped"]), ("describe.one { }", ["failed"]), (f"# Old line ends.\r{FAILS}", ["failed"]),
    ("describe %w[a].select { |word| word.include? 'a' } do it { should be_empty } end", ["failed"])])
def test_no_test_is_dropped_in_silence(check, source, expected):
    assert check.statuses(source) == expected


def test_a_waived_control_runs_no_command(check):
    check.write("w.yml", "9.10: {run: false}")
    source = f"control('9.10') {{ command('touch {check.directory}/ran').stdout }}; control('9.1') {{ {FAILS} }}"
    assert check.statuses(source, "--waiver-file", "w.yml") == ["skipped", "failed"]
    assert not (check.directory / "ran").exists()


def test_the_input_with_the_highest_priority_wins(check):
    declared = "".join(f"- name: {name}\n  value: metadata\n" for name in "bcdef")
    profile(check, "base", f"inputs:\n{declared}- name: g\n  type: String\n", """
        values = %w[a b c d e].map { |name| input(name, value: 'control') } << input('f', value: 'urgent', priority: 60)
        describe(values + [input('g'), input('h'), input('i')[:k]]) do
          it { should eq ['control', 'metadata', 'wrapper', 'file', 'flag', 'urgent', '22', 22, [true]] }
        end
    """)
    wrapped = "".join(f"- name: {name}\n  value: wrapper\n  profile: base\n" for name in "cde")
    profile(check, "p", f"depends:\n- name: base\n  path: ../base\ninputs:\n{wrapped}", "include_controls 'base'")
    check.write("inputs.yml", "d: file\ne: file\n")
    done = check.run("exec", "p", "--input", "e=flag", "f=flag", "g=22", "h=22", "i={k: [true]}", "typo=1", "--input-file", "inputs.yml")
    assert done.returncode == 0, done.stdout
    assert done.stderr == "stead check: warning: no profile has used the input 'typo'\n"


def test_a_skip_after_a_test_does_not_hide_its_failure(check):
    check.write("a.rb", "describe(1) { after { skip }; it { should eq 2 } }")
    assert check.run("exec", "a.rb").returncode == 100


def test_a_sensitive_input_is_in_no_report(check):
    profile(check, "p", "inputs:\n- name: password\n  sensitive: true\n", """
        title input('password')
        control "c-#{input('password')}" do
          tag account: [input('password').strip]
          ref 'x', url: input('password')
          desc input('password'), 'a label'
          describe('a') { it { should match(/#{input('password')}/) } }
          describe("login #{input('password')}") { it { should eq 'x' * 95 + input('password') + 'y' * 300 } }
          describe(1) { it { raise "wrong: #{[input('password')]}" } }
        end
    """)
    check.write("inputs.yml", "password: |\n  hunt\"e/r2\n")
    done = check.run("exec", "p", "--input-file", "inputs.yml", "--reporter", "cli", "json:j", "junit2:x")
    texts = [done.stdout, (check.directory / "j").read_text(), (check.directory / "x").read_text()]
    assert done.returncode == 100 and all("***" in text and "hunt" not in text for text in texts)


def test_waivers_skip_but_never_pass(check):
    check.write("test.rb", "".join(f"control('{name}') {{ {FAILS} }}\n" for name in ("off", "on", "old", "1.1")))
    check.write("w.yml", """
        "off": {justification: ticket 7, run: false, expiration_date: 2999-01-01}
        "on": {justification: known}
        old: {justification: late, run: false, expiration_date: "2020-01-01"}
        1.1: {run: "false"}
    """)
    controls = check.controls("test.rb", "--waiver-file", "w.yml")
    assert statuses(controls) == {"off": ["skipped"], "on": ["failed"], "old": ["failed"], "1.1": ["skipped"]}
    assert controls["off"]["results"][0]["skip_message"] == "Skipped control due to waiver condition: ticket 7"
    assert controls["off"]["waiver_data"] == {
        "justification": "ticket 7", "run": False, "expiration_date": "2999-01-01", "skipped_due_to_waiver": True, "message": ""}
    assert controls["old"]["waiver_data"]["message"].startswith("Waiver expired on 2020-01-01")
    assert list(check.controls("test.rb", "--waiver-file", "w.yml", "--filter-waived-controls")) == ["on", "old"]


@pytest.mark.parametrize("line, cause", [("expiration_date: soon", "cannot read the date"), ("expiration_date: 2026-02-30", "cannot read"),
                                         ("expiration-date: 2020-01-01", "unknown key"), ("run: never", "run is true or false")])
def test_a_mistake_in_a_waiver_is_a_usage_error(check, line, cause):
    check.write("w.yml", f"c:\n  justification: x\n  {line}\n")
    code, message = refusal(check, check.write("test.rb", PASSES), "--waiver-file", "w.yml")
    assert code == 1 and message.startswith(f"w.yml:3: {cause}")


def test_controls_are_selected_by_id_and_tag(check):
    check.write("test.rb", f"""
        control('ssh-1') {{ tag 'net'; {PASSES} }}
        control('ssh-2') {{ tag severity: 'high', nist: ['AC-3']; {PASSES} }}
        control('os-1') {{ {PASSES} }}
    """)
    assert list(check.controls("test.rb", "--controls", "/^ssh/")) == ["ssh-1", "ssh-2"]
    assert list(check.controls("test.rb", "--controls=os-1", "ssh-1")) == ["ssh-1", "os-1"]
    assert list(check.controls("test.rb", "--tags", "net", "/^AC/")) == ["ssh-1", "ssh-2"]
    assert refusal(check, "test.rb", "--controls", "os-1", "ssh") == (1, "local://: --controls ssh matches no control")
    assert refusal(check, "test.rb", "--tags", "low") == (1, "local://: --tags low matches no control")
