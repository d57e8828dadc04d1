"""Describes how two results differ, and holds those findings against the list in differences/.

A finding is one line of text that says what ours does:

    data.ttl: 3600 instead of 72000
    mount_type: missing
    data.period: extra
    stdout: lacks 'a line'
    stdout: adds 'a line'
"""
import difflib
import json
import re

import pytest

from differences import DIFFERENCES


class Text(str):
    """The output of a program, which is compared line by line."""


def findings(ours, theirs, path=""):
    """The findings between two values made of dictionaries, lists, scalars and Text."""
    def below(key):
        return f"{path}.{key}" if path else str(key)

    if isinstance(ours, dict) and isinstance(theirs, dict):
        for key in sorted({*ours, *theirs}):
            if key in ours and key in theirs:
                yield from findings(ours[key], theirs[key], below(key))
            else:
                yield f"{below(key)}: {'extra' if key in ours else 'missing'}"
    elif isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        for index, pair in enumerate(zip(ours, theirs)):
            yield from findings(*pair, below(index))
    elif isinstance(ours, Text) and isinstance(theirs, Text):
        a, b = ours.split("\n"), theirs.split("\n")
        for kind, a_from, a_to, b_from, b_to in difflib.SequenceMatcher(None, a, b, autojunk=False).get_opcodes():
            if kind != "equal":
                yield from (f"{path}: adds {line!r}" for line in a[a_from:a_to])
                yield from (f"{path}: lacks {line!r}" for line in b[b_from:b_to])
    elif json.dumps(ours) != json.dumps(theirs):  # To Python, 0 equals False and 1 equals 1.0.
        yield f"{path}: {json.dumps(ours)} instead of {json.dumps(theirs)}"


def matches(pattern, text):
    """A star stands for any text, and every other character for itself."""
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), text, re.S) is not None


class Comparison:
    """The findings of one suite against one release of the original."""

    def __init__(self, suite, release, differences=DIFFERENCES):
        self.title = f"{suite} against release {release}"
        self.rows = [row for row in differences[suite] if not row.releases or release in row.releases]
        self.found = []

    def add(self, case, ours, theirs):
        self.found += [(case, finding) for finding in dict.fromkeys(findings(ours, theirs))]

    def problems(self):
        """A line for each finding that no row lists, and for each case and each finding of a row that was not seen."""
        lines, listed = [], set()
        for row in self.rows:
            seen = [(case, finding) for case, finding in self.found
                    if any(matches(p, case) for p in row.cases) and any(matches(p, finding) for p in row.findings)]
            listed.update(seen)
            for column, patterns in enumerate((row.cases, row.findings)):
                lines += [f"listed, but gone: {p} ({row.reason})" for p in patterns if not any(matches(p, s[column]) for s in seen)]
        return lines + [f"not listed: {case}: {finding}" for case, finding in dict.fromkeys(self.found) if (case, finding) not in listed]

    def check(self):
        if problems := self.problems():
            pytest.fail("\n".join([f"{self.title} does not agree with tests/peers/differences:", *problems]), pytrace=False)
