"""The comparison itself notices differences, and keeps their list true. These tests need no original."""
import pytest

from compare import Comparison, Text, findings
from differences.row import Difference


@pytest.mark.parametrize("ours,theirs,expected", [
    ({"a": [1, {"b": None}]}, {"a": [1, {"b": None}]}, []),
    ({"a": [1, {"b": 2}]}, {"a": [1, {"b": 3}]}, ["a.1.b: 2 instead of 3"]),
    ({"a": None}, {"b": None}, ["a: extra", "b: missing"]),
    ({"a": [1]}, {"a": [1, 2]}, ["a: [1] instead of [1, 2]"]),
    ({"a": 0}, {"a": False}, ["a: 0 instead of false"]),
    ({"out": Text("a\nb")}, {"out": Text("a\nc\n")}, ["out: adds 'b'", "out: lacks 'c'", "out: lacks ''"]),
])
def test_findings_name_the_place_and_the_values(ours, theirs, expected):
    assert list(findings(ours, theirs)) == expected


@pytest.mark.parametrize("rows,expected", [
    ([Difference("why", ["re*"], ["a: 1 instead of *"])], []),
    ([Difference("why", ["read"], ["a: 1 instead of 2"], ("3.5",))], []),
    ([], ["not listed: read: a: 1 instead of 2"]),
    ([Difference("why", ["read"], ["a: 1 instead of 2"], ("3.4",))], ["not listed: read: a: 1 instead of 2"]),
    ([Difference("why", ["read"], ["a: 1 instead of 2", "b: extra"])], ["listed, but gone: b: extra (why)"]),
    ([Difference("why", ["read", "write"], ["a: 1 instead of 2"])], ["listed, but gone: write (why)"]),
])
def test_unlisted_and_vanished_differences_fail(rows, expected):
    comparison = Comparison("suite", "3.5", {"suite": rows})
    comparison.add("read", {"a": 1}, {"a": 2})
    comparison.add("write", {"a": 1}, {"a": 1})
    assert comparison.problems() == expected
    if expected:
        with pytest.raises(pytest.fail.Exception):
            comparison.check()
