"""The matchers, their texts, and the mistakes that must not pass."""
import pytest

THING = """
class Thing < Inspec.resource(1)
  name 'thing'
  def exist? = true
  def broken? = false
  def owned_by?(user) = user == 'root'
  def has_rule?(options) = options == { port: 22 }
  def size = 6
  def to_s = 'Thing'
end
class Settings < Inspec.resource(1)
  name 'settings'
  def method_missing(name, *) = { format: 'raw' }[name]
end
""".replace("\n", "; ")

# The actual value, what follows `cmp`, and the verdict.
CMP = [
    ('"YES"', '"yes"', True), ('"yes"', '"no"', False), ('"1.10"', '> "1.9"', True), ('"b!"', '> "a!"', True),
    ('"1.9"', '>= "1.10"', False), ('"a"', '!= "b"', True), ('""', '< "0"', False),
    ("12", "(/^1/)", True), ('"abc"', "(/^b/)", False), ('"abc"', "!= /^b/", True), ("nil", "(/.*/)", False),
    ("2", '"2"', True), ("420", '"644"', False), ("10", '> "9"', True), ("0", '"0"', True), ("-1", '"-1"', True),
    ("true", '"TRUE"', True), ("false", '"true"', False), ("false", '"False"', True),
    ('"true"', "true", True), ('"True"', "true", False), ('"false"', "true", False), ("nil", "false", False),
    ('"2"', "2", True), ('"02"', "2", False), ('"1.0"', "1", False), ('"2\\n"', "2", True), ('"10"', ">= 9", True),
    ('"18446744073692774399"', "> 1", True), ('"1"', "1.0", True), ("1", "1.0", True), ('"x"', "0.0", False), ("nil", "0.0", False),
    (":a", '"A"', True), ("420", '"0644"', True), ("420", '"0640"', False), ("384", '<= "0644"', True),
    ("nil", '""', False), ("%w[a b]", "(%w[A B])", False), ("%w[a b]", "(%w[a b])", True), ('"yes"', '!= "YES"', False),
    ("%w[YES]", '"yes"', True), ("%w[a]", "(%w[a])", True), ("nil", "nil", True),
    ('"000"', "0", True), ('"-0"', "0", True), ('"00"', "!= 0", False), ('"00"', "< 1", True), ("0", '"-00"', True), ("%w[00]", "0", True),
    ('"1_000"', "1000.0", True), ('" 1.5 "', "> 1.0", True), ('"1e2"', "100.0", True), ('"1."', "1.0", True), ('".5"', "0.5", True),
    ("[]", "!= 0", True), ("[]", "0", False), ("[1, 2]", "!= 0", True), ("[0, 0]", "!= 0", False), ("18", '"00022"', True),
]

# The subject, the matcher, the verdicts of `should` and `should_not`, and the matcher's text.
MATCHERS = [
    ('"bin"', 'eq "bin"', "pf", 'eq "bin"'), ("1", 'eq "1"', "fp", 'eq "1"'), ("1", "eql 1.0", "fp", "eql 1.0"),
    (":a", "equal :a", "pf", "equal :a"), ("true", "be true", "pf", "equal true"), ("1", "be", "pf", "be"),
    ("420", 'cmp "0644"', "pf", 'cmp == "0644"'), ("22", "cmp >= 22", "pf", "cmp >= 22"),
    ("6", "be > 10", "fp", "be > 10"), ("nil", "be > 10", "ff", "be > 10"), ('"6"', "be <= 10", "ff", "be <= 10"),
    ("1", "== 1", "pf", "== 1"), ('"a"', "!~ /a/", "fp", "!~ /a/"),
    ("[0, 1]", "cmp != 0", "ff", "cmp != 0"),
    ('"x"', "cmp > 1", "ff", "cmp > 1"), ("nil", "cmp <= 4", "ff", "cmp <= 4"), ("[0, 1]", "cmp 0", "ff", "cmp == 0"), ("[1, 2]", "cmp 0", "fp", "cmp == 0"),
    ('"abc"', "match(/^a/)", "pf", "match /^a/"), ('"abc"', 'match "a.c"', "pf", 'match "a.c"'), ("nil", "match(/a/)", "fp", "match /a/"),
    ("%w[cbc ctr]", "match(/cbc/)", "ff", "match /cbc/"), ("%w[ctr]", "match(/cbc/)", "fp", "match /cbc/"), ("1", "match(/1/)", "ff", "match /1/"),
    ('"abc"', 'include "a"', "pf", 'include "a"'), ("%w[a b]", 'include "a", "c"', "ff", 'include "a" and "c"'),
    ("%w[ab]", "include(/b/)", "pf", "include /b/"), ("nil", 'include "a"', "ff", 'include "a"'),
    ("({ a: 1, b: 2 })", "include(a: 1)", "pf", "include {:a=>1}"), ("({ a: 1 })", "include(a: 2)", "fp", "include {:a=>2}"),
    ("({ a: 1 })", "include :a", "pf", "include :a"), ("[5]", "include(be > 4)", "pf", "include be > 4"),
    ('"a"', "be_in %w[a b]", "pf", 'be in "a" and "b"'), ("%w[a c]", "be_in %w[a b d]", "ff", 'be in "a", "b", and "d"'),
    ("%w[c]", "be_in %w[a]", "fp", 'be in "a"'),
    ("[]", "be_empty", "pf", "be empty"), ("nil", "be_empty", "ff", "be empty"), ("nil", "be_nil", "pf", "be nil"),
    ("0", "be_truthy", "pf", "be truthy"), ("nil", "be_falsey", "pf", "be falsey"), ("1", "be_a Integer", "pf", "be a kind of Integer"),
    ("thing", "exist", "pf", "exist"), ("thing", "be_broken", "fp", "be broken"), ("nil", "exist", "ff", "exist"),
    ("thing", 'be_owned_by "x"', "fp", 'be owned by "x"'), ("thing", "have_rule(port: 22)", "pf", "have rule {:port=>22}"),
    ("thing", "have_attributes(size: 6)", "pf", "have attributes {:size=>6}"),
    ("[1, 2]", "all(be < 3)", "pf", "all be < 3"), ("[1, 4]", "all(be < 3)", "ff", "all be < 3"), ("nil", "all(be < 3)", "ff", "all be < 3"),
    ("[1, 1]", "contain_duplicates", "pf", "contain duplicates"), ("nil", "contain_duplicates", "ff", "contain duplicates"),
    ("[2, 1]", "match_array [1, 2]", "pf", "contain exactly 1 and 2"), ("[1, 1]", "contain_exactly(1)", "fp", "contain exactly 1"),
    ("%w[ab a]", "contain_exactly(/a/, /b/)", "pf", "contain exactly /a/ and /b/"),
    ("4", "satisfy { |n| n.even? }", "pf", "satisfy block"), ("4", "be_within(1).of(5)", "pf", "be within 1 of 5"),
    ("4", "be_between(1, 4).exclusive", "fp", "be between 1 and 4 (exclusive)"),
    ('"ab"', 'start_with "a"', "pf", 'start with "a"'), ("[1, 2]", "end_with 1", "fp", "end with 1"),
    ("2", "eq(1).or eq(2)", "pf", "eq 1 or eq 2"), ("2", "eq(2).and be < 2", "ff", "eq 2 and be < 2"),
]

MESSAGES = [
    ('"root"', 'should eq "bin"', '\nexpected: "bin"\n     got: "root"\n\n(compared using ==)\n'),
    ("384", 'should cmp "0644"', "\nexpected: 0644\n     got: 0600\n\n(compared using `cmp` matcher)\n"),
    ("6", "should be > 10", "expected: > 10\n     got:   6"),
    ('"x"', "should match(/y/)", 'expected "x" to match /y/'),
    ("thing", 'should be_owned_by "x"', 'expected `Thing.owned_by?("x")` to be truthy, got false'),
    ("1", "expect(1).to eq(2), 'own message'", "own message"),
]

# A test's source, and a part of its error.
MISTAKES = [
    ("describe(1) { it { should_not cmp === 1 } }", "cmp needs a value"), ("describe('a') { it { should_not cmp =~ /a/ } }", "matcher"),
    ("describe(thing) { it { should_not eq 'x' } }", "name a property"), ("describe(thing) { it { should_not cmp 0 } }", "name a property"),
    ("describe(1) { it { expect { false }.to be_truthy } }", "not expect { ... }"),
    ("describe(1) { it { begin; should eq 2; rescue Exception; end } }", "a 'rescue' has hidden"),
    ("describe(1) { it { expect { raise 'other' }.to raise_error(TypeError) } }", "other"),
    ("describe thnig do it { should exist } end", "unknown resource, matcher or method 'thnig'; did you mean 'thing'?"),
    ("describe thing do it { should_not be_borken } end", "unknown matcher 'be_borken'"),
    ("describe settings do it { should_not be_enabled } end", "unknown matcher 'be_enabled'"),
    ("describe thing do it { should_not eqq 1 } end", "'eqq'"),
    ("describe thing do its('sise') { should_not eq 1 } end", "has no property 'sise'; did you mean 'size'?"),
    ("describe thing do its('size.nope') { should_not eq 1 } end", "nope"),
    ("describe thing do it { shuold exist } end", "did you mean 'should'?"),
    ("describe thing do it { be_nil } end", "asserts nothing"),
    ("describe thing do it { } end", "asserts nothing"),
    ("describe thing do it 'works' end", "asserts nothing"),
    ("describe thing do should exist end", "exist"),
    ("describe thing do it { should } end", "has no matcher"),
    ("describe thing do it { should exist; expect(1 == 2) } end", "has no matcher"),
    ("describe thing do it { expect(1).too eq 1 } end", "not by 'too'"),
    ("describe thing do it { should true } end", "expected a matcher"),
    ("describe thing do it { should_not cmp } end", "cmp needs a value"),
    ("describe thing do it { should_not include } end", "include needs a value"),
    ("describe thing do it { should_not be_within(1) } end", "needs .of"),
    ("describe thing do it { should_not be_broken.by('x') } end", "has no '.by'"),
    ("describe thing do it { should_not match(/x/) } end", "name a property"),
    ("describe settings.where(name: 1, &{}.merge(a: 1)[:b]) do it { should be_nil } end", "cannot receive keywords alone"),
    ("describe thing do it { should exist; raise 'boom' } end", "boom"),
    ("describe thing do it { (should be_borken) rescue nil } end", "unknown matcher"),
    ("describe thing do it { should eq input('unset') } end", "has no value"),
    ("describe thing do it { require 'aws-sdk' } end", "gems are not supported"),
    ("describe thing do it { require 'nokogiri'; should_not be_a Nokogiri } end", "uninitialized constant Nokogiri"),
    ("describe thing", "needs a subject and a block"),
    ("def deep = deep; deep", "tack"),
    ("impact 7", "impact is a number from 0 to 1"),
]


def test_cmp_follows_its_table(check):
    source = "".join(f"describe({actual}) {{ it {{ should cmp {rest} }}; it {{ should_not cmp {rest} }} }}\n" for actual, rest, _ in CMP)
    results = check.results(source)
    assert [result for result in results if "exception" in result] == []
    verdicts = [(a["status"], b["status"]) for a, b in zip(results[::2], results[1::2])]
    assert len(verdicts) == len(CMP)
    assert [row for row, got in zip(CMP, verdicts) if got != (("passed", "failed") if row[2] else ("failed", "passed"))] == []


def test_matchers_give_their_verdicts_and_texts(check):
    results = check.results(THING + "".join(f"describe('X') {{ subject {{ {value} }}; it {{ should {matcher} }}; it {{ should_not {matcher} }} }}\n"
                                            for value, matcher, _, _ in MATCHERS))
    assert len(results) == 2 * len(MATCHERS)
    for (value, matcher, verdicts, text), plain, negated in zip(MATCHERS, results[::2], results[1::2]):
        assert "exception" not in plain, plain
        assert (value, matcher, plain["status"][0] + negated["status"][0]) == (value, matcher, verdicts)
        assert (plain["code_desc"], negated["code_desc"]) == (f"X is expected to {text}", f"X is expected not to {text}")


def test_failures_have_rspecs_messages(check):
    results = check.results(THING + "".join(f"describe({value}) {{ it {{ {test} }} }}\n" for value, test, _ in MESSAGES))
    assert [result["message"] for result in results] == [message for _, _, message in MESSAGES]


def test_a_mistake_is_an_error_with_file_and_line(check):
    check.write("test.rb", THING + "".join(f"control '{i}' do\n{source}\nend\n" for i, (source, _) in enumerate(MISTAKES)))
    controls = check.controls("test.rb")
    for i, (source, cause) in enumerate(MISTAKES):
        [result] = controls[str(i)]["results"]
        assert result["status"] == "failed" and "exception" in result, (source, result)
        assert result["message"].startswith(f"test.rb:{3 * i + 2}: ") and cause in result["message"], (source, result["message"])


def test_rescue_does_not_hide_a_failed_expectation(check):
    assert check.statuses("describe(1) { it { (should eq 2) rescue nil } }") == ["failed"]


def test_a_property_may_have_the_name_of_a_function_of_ruby(check):
    assert check.statuses(THING + "describe(settings) { its('format') { should eq 'raw' }; its('rand') { should be_nil } }") == ["passed"] * 2


@pytest.mark.parametrize("value, status, text", [(6, "passed", None), (7, "failed", "7 leaves 1")])
def test_a_profile_can_define_matchers(check, value, status, text):
    [result] = check.results(f"""
        RSpec::Matchers.define :be_a_multiple do |factor|
          chain(:plus) {{ |rest| @rest = rest }}
          match {{ |actual| expect(remainder).to eq @rest }}
          failure_message {{ |actual| "#{{actual}} leaves #{{remainder}}" }}
          define_singleton_method(:remainder) {{ actual % factor }}
        end
        describe({value}) {{ it {{ should be_a_multiple(3).plus(0) }} }}
    """)
    assert (result["status"], result.get("message"), result["code_desc"]) == (status, text, f"{value} is expected to be a multiple 3")
