"""What stead-check adds to mruby behaves as Ruby does."""
import json
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.api import ROOT

CASES = [line.replace("⏎", "\n").rsplit(" #=> ", 1)
         for line in pathlib.Path(__file__).with_name("ruby_cases.txt").read_text().splitlines()[1:]]
LIBRARIES = ("base64 cgi csv date digest erb fileutils forwardable ipaddr json open3 ostruct pathname securerandom set shellwords stringio "
             "tempfile time timeout tmpdir uri yaml")
PROGRAM = f"%w[{LIBRARIES}].each {{ |name| require name }}\nvalues = []\n" + "".join(
    f"values << lambda do\n({code}\n).inspect\nrescue Exception => e\n\"raised #{{e.class}}\"\nend.call\n" for code, _ in CASES
) + "File.open('values.json', 'w') { |file| file.write(JSON.generate(values)) }\n"


def differences(directory):
    values = json.loads((directory / "values.json").read_text())
    assert len(values) == len(CASES)
    return [f"{code}: {got}, not {wanted}" for (code, wanted), got in zip(CASES, values) if got != wanted]


def test_expressions_have_the_values_of_the_table(check):
    check.results(PROGRAM)
    assert "\n".join(differences(check.directory)) == ""


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ruby"), reason="no ruby to compare with")
def test_the_table_has_the_values_of_ruby(check):
    subprocess.run(["ruby", "-W0", "-Eutf-8:utf-8", check.write("test.rb", PROGRAM)], cwd=check.directory, check=True)
    assert "\n".join(differences(check.directory)) == ""


@pytest.mark.slow
def test_a_pattern_that_backtracks_without_end_is_an_error(check):
    [result] = check.results("describe('a' * 60 + 'bc') { it { should_not match /^(a|aa)+c/ } }")
    assert (result["status"], result["exception"]) == ("failed", "RegexpError")
    assert "test.rb:1: match limit exceeded" in result["message"]


def test_a_repeated_group_can_cover_a_large_file(check):
    assert check.statuses(r"describe('text') { it { expect(('a line' + 10.chr) * 20_000 + 'end').to match /\A(.|\n)*end/ } }") == ["passed"]


def test_bytes_that_are_not_utf8_still_match(check):
    assert check.statuses(r'describe("a\xe9b") { it { should match /a.b/ }; it { should_not match /^a.*b$/ } }') == ["passed", "failed"]


@pytest.mark.parametrize("pattern, cause", [("a{2}+", "write (?:x{n})+"), ("[a[b]", "has no end"), ("(a", "missing closing")])
def test_a_pattern_that_cannot_be_translated_is_refused(check, pattern, cause):
    [result] = check.results(f"describe('a') {{ it {{ should_not match Regexp.new('{pattern}') }} }}")
    assert result["status"] == "failed" and cause in result["message"]


@pytest.mark.parametrize("code, cause", [("$!", "only within 'rescue'"), ("defined?(super)", "not supported"), ("1e20.to_i", "too large")])
def test_what_would_differ_from_ruby_is_refused(check, code, cause):
    [result] = check.results(f"describe('a') {{ it {{ should_not eq({code}) }} }}")
    assert result["status"] == "failed" and cause in result["message"]


def test_each_method_of_the_contract_exists(check):
    owners, source = [], ""
    for line in (ROOT / "src/check/ruby/contract.rbs").read_text().splitlines():
        if found := re.match(r"( *)(?:module|class|def) (self\.)?([\w?]+)", line):
            owners[len(found[1]) // 2:] = [found[3]]
            if line.lstrip().startswith("def "):
                owner = "::".join(owners[:-1]) + (".singleton_class" if found[2] else "")
                source += f"describe({owner}) {{ it {{ should be_method_defined :{found[3]} }} }}\n"
    assert set(check.statuses(source)) == {"passed"}


def test_every_resource_can_be_loaded_on_demand(check):
    assert check.statuses("""
        listed = Stead::Resources.names
        describe('each') { it { expect(listed.reverse.map { |name| Stead::Resources.find(name).name }).to eq listed.reverse } }
        describe('all') { it { Stead::Units.load_all; expect(Stead::Resources.names).to eq listed } }
    """) == ["passed"] * 2


def test_what_a_profile_defines_survives_loading_on_demand(check):
    assert check.statuses("""
        class Mine < Inspec.resource(1)
          name 'directory'
          def mine? = true
        end
        RSpec::Matchers.define(:be_mounted) { match { |actual| actual == 1 } }
        class ::Date
          def mine? = year == 2000
        end
        describe(mount('/')) { it { expect(directory).to be_mine; expect(1).to be_mounted; expect(Date.new(2000)).to be_mine } }
        describe(file('/')) { it { expect(directory).to be_mine } }
    """) == ["passed"] * 2
