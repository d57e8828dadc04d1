"""An error in a library, or outside controls, costs only the controls that need what has failed, and is always reported."""
import shutil

import pytest

PASSES = "describe(1) { it { should eq 1 } }"


def outcomes(check, *flags, loads=False):
    return {name: " ".join("error" if "exception" in result else result["status"] for result in control["results"])
            for name, control in check.controls("p", *flags, loads=loads).items()}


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
    selected = {"other": "passed"}
    assert outcomes(check) == dict.fromkeys(["resource", "matcher", "helper", "constant"], "error") | selected
    assert outcomes(check, "--tags", "t") == outcomes(check, "--controls", "other") == selected


def test_a_file_goes_on_without_a_gem(check):
    check.write("p/inspec.yml", "gem_dependencies: [{name: a_gem}]")
    check.write("p/libraries/own.rb", "require 'a_gem'\ndef plain = 1\ndef fancy = AGem.new")
    check.write("p/libraries/prepared.rb", "begin; require 'other'; rescue LoadError; FALLBACK = 1; end")
    check.write("p/controls/a.rb", f"require 'a_gem'\ncontrol('a') {{ plain + FALLBACK; {PASSES} }}\ncontrol('b') {{ fancy }}")
    assert outcomes(check) == {"a": "passed", "b": "error"}


def test_every_report_has_the_error_and_the_other_controls(check):
    check.write("p/libraries/own.rb", "raise 'broken'")
    check.write("p/controls/a.rb", f"control('fine') {{ title 't'; {PASSES} }}")
    for reporter in "cli", "json", "junit2", "html", "prometheus":
        done = check.run("exec", "p", "--reporter", reporter)
        assert (done.returncode, done.stderr) == (102, "stead check: p/libraries/own.rb:1: broken\n")
        assert "fine" in done.stdout and ('_up{target="local://"} 0' if reporter == "prometheus" else "broken") in done.stdout


def test_a_library_may_rescue_the_failure_of_another(check):
    check.write("p/libraries/a.rb", "begin; require 'b'; rescue RuntimeError; FALLBACK = 1; end")
    check.write("p/libraries/b.rb", "raise 'no'")
    check.write("p/controls/a.rb", f"control('a') {{ FALLBACK; {PASSES} }}")
    assert outcomes(check, loads=True) == {"a": "passed"}


@pytest.mark.parametrize("unused", ["this is ( no Ruby", "require 'a_gem'", "exit 1", b"\xff\xfe",
                                    "class Half < Inspec.resource(1)\n  name 'file'\n  nil.size\nend"])
def test_libraries_in_subdirectories_are_loaded_if_they_can_be(check, unused):
    check.write("p/libraries/a/unused.rb", unused)
    check.write("p/libraries/a/first.rb", "class First; end")
    check.write("p/libraries/a/part.rb", "class Part < Base; end")
    check.write("p/libraries/b.rb", "class Base < First; end\nrequire 'a/part'\nclass Process < Inspec.resource(1)\n  name 'own'\nend")
    check.write("p/controls/a.rb", f"control('a') {{ [Part, own, file('/').mode]; {PASSES} }}")
    done = check.run("exec", "p")
    assert done.returncode == 0 and "left out: p/libraries/a/unused.rb" in done.stderr and "part.rb" not in done.stderr


def test_a_library_fails_each_control_that_requires_it(check):
    check.write("p/libraries/a/half.rb", "BAD = []\nBAD << nil.size")
    check.write("p/controls/a.rb", "%w[a b].each { |id| control(id) { describe(1) { it { require 'a/half'; should_not be_in BAD } } } }")
    assert outcomes(check) == {"a": "error", "b": "error"}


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
    for command in "check", "vendor":
        done = check.run(command, "p", env={"NAME": "given"})
        assert done.returncode == 1 and "ERB is code" in done.stdout + done.stderr
    assert "ERB is not supported" in check.run("exec", shutil.make_archive(check.directory / "p", "tar", check.directory / "p")).stderr
