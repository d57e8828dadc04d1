"""Versions of packages are ordered as their package manager orders them, and an order of other text proves nothing."""
import json
import random
import shutil
import subprocess
from typing import Any

import pytest

# An installed version, a test of it, and the outcome.
PACKAGES = [
    ("1.9.5p2-3+deb11u1", "should cmp >= '1.9.12'", "failed"), ("1.9.5p2-3+deb11u1", "should be >= '1.9.12'", "failed"),
    ("1.9.5p2-3+deb11u1", "should cmp < '1.9.12'", "passed"), ("1.9.5p2-3+deb11u1", "should_not be >= '1.9.12'", "passed"),
    ("1.9.5p2-3", "should be_between('1.9.12', '2')", "failed"), ("1.9.13-1", "should be_between('1.9.2', '2')", "passed"),
    ("1.9.5p2-3", "should satisfy { |version| version >= '1.9.12' }", "failed"),
    ("1.9.5p2-3", "should satisfy { |version| version.to_s >= '1.9.12' }", "failed"),
    ("5.9-1", "should satisfy { |version| '5.10' <= version }", "failed"), ("5.10-1", "should satisfy { |version| '5.9' < version }", "passed"),
    ("5.9-1", "should satisfy { |version| ('5.10' <=> version) == 1 && '5.10'.between?(version, '6') && '5.10' < '5.9' }", "passed"),
    ("1:2.17.0-1", "should cmp >= '2.2.9'", "passed"), ("1:2.17.0-1", "should cmp >= '2.20'", "failed"),
    ("1:2.17.0-1", "should_not cmp < '2.20'", "failed"), ("1:2.17.0-1", "should cmp < '2.20'", "unproven"),
    ("1:2.17.0-1", "should cmp < '1:2.20'", "passed"), ("1:2.17.0-1", "should cmp >= '2:1.0'", "failed"),
    ("3.0-1", "should cmp >= '1:2.0'", "failed"), ("1:2.17.0-1", "should cmp >= 2", "passed"),
    ("2.0~rc1-1", "should cmp >= '2.0'", "failed"), ("2.0-1", "should cmp >= '2.0'", "passed"), ("2.0-1", "should cmp > '2.0'", "failed"),
    ("2.0-1", "should cmp <= '2.0'", "unproven"), ("2.0-1+deb12u9", "should cmp >= '2.0-1+deb12u10'", "failed"),
    ("2.0+really1.5-1", "should cmp >= '1.9'", "unproven"), ("1.9", "should cmp >= 1.10", "unproven"),
    ("2.0-1", "should cmp >= ''", "failed"), ("2.0-1", "should be < 'latest'", "failed"), ("2.0-1", "should_not cmp >= 'v3'", "failed"),
    ("2.0-1", "should eq '2.0-1'", "passed"), ("2.0-1", "should cmp '2.0-1'", "passed"), ("2.0-1", "should be_in ['2.0-1']", "passed"),
    ("2.0-1", "should match(/^2/)", "passed"),
]
# A text or a mode, a test of it, and the outcome.
TEXTS = [
    (0o606, "should cmp <= '0644'", "unproven"), (0o606, "should_not cmp > '0644'", "unproven"), (0o600, "should cmp <= '0644'", "passed"),
    ("1.10", "should cmp > '1.9'", "passed"), ("10\n", "should cmp > '9'", "passed"), ("-5", "should cmp > '-1'", "failed"),
    ("-1", "should cmp > '-5'", "passed"), ("1.9.5p2-3+deb11u1", "should cmp >= '1.9.12'", "unproven"),
    ("", "should cmp < '5'", "unproven"), ("unlimited", "should cmp >= '1024'", "unproven"), ("b", "should_not be < 'a'", "unproven"),
    ("1.9", "should be >= '1.10'", "unproven"), ("1.9", "should be >= '1.8'", "passed"), ("9", "should >= '10'", "unproven"),
    ("9", "should be_between('10', '99')", "unproven"), ("a", "should cmp != 'b'", "passed"),
]
GOSS = [
    ("1.2.3-1", "{semver-constraint: '<1.2.3'}", "failed"), ("1.2.3-1", "{semver-constraint: '>=1.2.3 <2.0.0'}", "passed"),
    ("1.2.3-1+deb12u1", "{semver-constraint: '>=1.2.3-1+deb12u2'}", "failed"), ("1:2.17.0-1", "{semver-constraint: '>=2.20.0'}", "failed"),
    ("1:2.17.0-1", "{semver-constraint: '>=1:2.2'}", "passed"), ("1:2.17.0-1", "{semver-constraint: 2.17.x}", "passed"),
    ("1:2.17.0-1", "{semver-constraint: '<2.20.0'}", "unproven"), ("1.9", "{ge: 1.10}", "unproven"), ("10.1-1", "{ge: 9}", "passed"),
    ("2.0~rc1-1", "{contain-element: {semver-constraint: '>=2.0'}}", "failed"),
]
# Each is older than the next, by the rules of rpm-version(7).
RPM_ASCENDING = ["1.0~rc1-1", "1.0-1", "1.0-1.el9", "1.0-2", "1.0-10", "1.0^git1-1", "1.0a-1", "1.0.1-1", "1.9-1", "1.010-1"]


def install(check: Any, versions: list[str]) -> None:
    """Makes an image in which the package pN has the Nth version."""
    check.write("image/etc/os-release", "ID=debian\n")
    check.write("image/var/lib/dpkg/status", "".join(
        f"Package: p{i}\nStatus: install ok installed\nArchitecture: all\nVersion: {version}\n\n" for i, version in enumerate(versions)))


def outcome(result: dict[str, Any]) -> str:
    assert "exception" not in result, result
    assert ("unproven" in result) == ("remedy" in result)
    return "unproven" if "unproven" in result else str(result["status"])


def test_the_matchers_order_a_packages_version(check: Any) -> None:
    install(check, [version for version, _, _ in PACKAGES])
    source = "".join(f"describe(package('p{i}')) {{ its('version') {{ {test} }} }}\n" for i, (_, test, _) in enumerate(PACKAGES))
    results = check.results(source, "-t", "dir://image")
    assert [(version, test, outcome(result)) for (version, test, _), result in zip(PACKAGES, results)] == PACKAGES


def test_an_order_of_other_text_is_unproven(check: Any) -> None:
    results = check.results("".join(f"describe({json.dumps(text)}) {{ it {{ {test} }} }}\n" for text, test, _ in TEXTS))
    assert [(text, test, outcome(result)) for (text, test, _), result in zip(TEXTS, results)] == TEXTS


def test_a_goss_file_orders_a_packages_version(check: Any) -> None:
    install(check, [version for version, _, _ in GOSS])
    check.write("goss.yaml", "package:\n" + "".join(f"  p{i}: {{installed: true, versions: {test}}}\n" for i, (_, test, _) in enumerate(GOSS)))
    controls = check.controls("goss.yaml", "-t", "dir://image")
    assert [(version, test, outcome(controls[f"package:p{i}"]["results"][1])) for i, (version, test, _) in enumerate(GOSS)] == GOSS


def test_the_table_of_packages_orders_versions_without_their_epochs(check: Any) -> None:
    install(check, ["1:1.9.5-1", "1.9.13-1"])
    old, with_epoch = check.results("""
        describe(packages(/p/).where { version < '1.9.12' }) { its('names') { should eq ['p0'] } }
        describe(packages(/p0/)) { its('versions') { should cmp < '1:1.0' } }
    """, "-t", "dir://image")
    assert outcome(old) == "passed"
    assert with_epoch["status"] == "failed" and "epoch" in with_epoch["message"]


def test_rpms_versions_have_rpms_order(check: Any) -> None:
    [result] = check.results(f"""
        texts = {json.dumps(RPM_ASCENDING)}
        orders = texts.map {{ |text| texts.map {{ |other| Stead::PackageVersion.of(text, 'rpm') <=> other }} }}
        describe(orders) {{ it {{ should eq texts.each_index.map {{ |i| texts.each_index.map {{ |k| i <=> k }} }} }} }}
    """)
    assert outcome(result) == "passed", result


def random_part(rng: random.Random) -> str:
    pieces = ["0", "1", "2", "9", "10", "01", "99999999999999999999", ".", ".", "~", "~", "+", "a", "Z", "rc"]
    return "".join(rng.choices(pieces, k=rng.randrange(4)))


@pytest.mark.skipif(not shutil.which("dpkg"), reason="no dpkg")
def test_whole_versions_have_the_order_of_dpkg(check: Any) -> None:
    rng = random.Random(1)
    pairs = []
    for _ in range(300):
        # The two versions share a beginning, because most random pairs would differ in their first character.
        start = f"1{random_part(rng)}{rng.choice(['', '', '-1'])}"
        upstreams = [start + random_part(rng) for _ in range(2)] if rng.random() < 0.7 else [start, start]
        pairs.append([f"{rng.choice('0000000001')}:{upstream}-{random_part(rng) or '0'}" for upstream in upstreams])
    script = 'while read a b; do for o in lt eq gt; do dpkg --compare-versions "$a" $o "$b" && echo $o && break; done; done'
    orders = subprocess.run(["sh", "-c", script], input="".join(f"{a} {b}\n" for a, b in pairs), text=True, capture_output=True,
                            check=True).stdout.split()
    assert len(orders) == len(pairs) and set(orders) == {"lt", "eq", "gt"}
    install(check, [installed.removeprefix("0:") for installed, _ in pairs])
    results = check.results("".join(f"describe(package('p{i}').version) {{ it {{ should cmp < '{other}' }}; it {{ should be > '{other}' }} }}\n"
                                    for i, (_, other) in enumerate(pairs)), "-t", "dir://image")
    names = {("passed", "failed"): "lt", ("failed", "failed"): "eq", ("failed", "passed"): "gt"}
    ours = [names[outcome(less), outcome(greater)] for less, greater in zip(results[::2], results[1::2])]
    assert list(zip(pairs, ours)) == list(zip(pairs, orders))
