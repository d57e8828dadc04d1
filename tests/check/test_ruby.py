"""What stead-check adds to mruby behaves as Ruby does."""
import json
import pathlib
import shutil
import subprocess

import pytest

CASES = [line.rsplit(" #=> ", 1) for line in pathlib.Path(__file__).with_name("ruby_cases.txt").read_text().splitlines()[1:]]
PROGRAM = "%w[json yaml set date shellwords].each { |name| require name }\nvalues = []\n" + "".join(
    f"values << begin\n({code}).inspect\nrescue Exception => e\n\"raised #{{e.message}}\"\nend\n" for code, _ in CASES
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
