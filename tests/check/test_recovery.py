"""An error in a library, or outside controls, costs only the controls that need what has failed, and is always reported."""
import shutil

import pytest

PASSES = "describe(1) { it { should eq 1 } }"


def outcomes(check, *flags):
    return {name: " ".join("error" if "exception" in result else result["status"] for result in control["results"])
            for name, control in check.controls("p", *flags).items()}


@pytest.mark.parametrize("mistake", ["Parslet::Parser", "nil.size", "raise 'no'"])
def test_a_failed_library_fails_its_users(check, mistake):
    check.write("p/libraries/own.rb", f"""
        {mistake}
        class Own < Inspec.resource(1)
          name 'file'
        end
        def helper = 1
        RSpec::Matchers.define(:be_linux) {{ match {{ false }} }}""")
    check.write("p/controls/a.rb", f"""
        control('resource') {{ describe(file('/none')) {{ it {{ should_not exist }} }} }}
        control('matcher') {{ describe(os) {{ it {{ should be_linux }} }} }}
        control('helper') {{ helper }}
        control('constant') {{ Own rescue {PASSES} }}
        control('other') {{ tag 't'; {PASSES} }}""")
    selected = {"other": "passed", "(error in p/libraries/own.rb:1)": "error"}
    assert outcomes(check) == dict.fromkeys(["resource", "matcher", "helper", "constant"], "error") | selected
    assert outcomes(check, "--tags", "t") == outcomes(check, "--controls", "other") == selected


def test_a_file_goes_on_without_a_gem(check):
    check.write("p/inspec.yml", "gem_dependencies: [{name: a_gem}]")
    check.write("p/libraries/own.rb", "require 'a_gem'\ndef plain = 1\ndef fancy = AGem.new")
    check.write("p/libraries/prepared.rb", "begin; require 'other'; rescue LoadError; FALLBACK = 1; end")
    check.write("p/controls/a.rb", f"require 'a_gem'\ncontrol('a') {{ plain + FALLBACK; {PASSES} }}\ncontrol('b') {{ fancy }}")
    assert outcomes(check) == {"a": "passed", "b": "error", "(error in p/libraries/own.rb:1)": "error"}


def test_only_require_loads_a_library_in_a_subdirectory(check):
    check.write("p/libraries/a/unused.rb", "this is ( no Ruby")
    check.write("p/libraries/a/part.rb", "class Part < Base; end")
    check.write("p/libraries/b.rb", "class Base; end\nrequire 'a/part'\nclass Process < Inspec.resource(1)\n  name 'own'\nend")
    check.write("p/controls/a.rb", f"control('a') {{ [Part, own]; {PASSES} }}")
    assert outcomes(check) == {"a": "passed"}


def test_a_file_goes_on_after_a_failed_assignment_or_test(check):
    check.write("p/controls/a.rb", f"""
        good = command('echo 1 | tee -a {check.directory}/runs').stdout.to_i
        control('before') {{ {PASSES} }}
        port = input('none')
        derived = [
        port]
        describe file(nil) do
          it {{ should exist }}
        end
          control('direct') {{ {PASSES} if port }}
        control('derived') {{ describe(1) {{ it {{ should_not eq derived }} }} }}
        control('after') {{ port(1); describe(good) {{ it {{ should eq 1 }} }} }}""")
    found = outcomes(check)
    assert [found.pop(name) for name in ("before", "direct", "derived", "after")] == ["passed", "error", "error", "passed"]
    assert list(found.values()) == ["error"] * 3
    assert (check.directory / "runs").read_text() == "1\n"


@pytest.mark.parametrize("mistake", ["list = nil.size", "list << nil.size", "@list = nil.size", "only_if { nil.size }",
                                     "x = nil.size\nx ||= 1", "x = nil.each { list << 1 }", "`true`\nx = nil.size",
                                     "nil.each do\n  describe(1) { }\n  list << 1\nend"])
def test_a_failure_that_could_change_later_controls_fails_them(check, mistake):
    check.write("p/controls/a.rb", f"list = []\ncontrol('a') {{ {PASSES} }}\n{mistake}\ncontrol('b') {{ {PASSES} }}")
    assert outcomes(check) == {"a": "passed", "b": "error"}


def test_an_overlay_names_controls_that_its_base_lacks(check):
    check.write("base/controls/a.rb", f"control('old') {{ {PASSES} }}")
    check.write("p/inspec.yml", "depends: [{name: base, path: ../base}]")
    check.write("p/controls/a.rb", f"include_controls('base') {{ control('new') {{ {PASSES} }}; control('gone') {{ impact 0 }} }}")
    assert outcomes(check) == {"old": "passed", "new": "passed", "gone": "error"}


def test_erb_in_inspec_yml_runs_only_from_a_directory(check):
    check.write("p/inspec.yml", "name: <%= ENV.fetch('NAME') %>")
    check.write("p/controls/a.rb", PASSES)
    assert check.report("p", env={"NAME": "given"})["profiles"][0]["name"] == "given"
    assert "p/inspec.yml: " in check.run("exec", "p").stderr
    assert "ERB is not supported" in check.run("exec", shutil.make_archive(check.directory / "p", "tar", check.directory / "p")).stderr
