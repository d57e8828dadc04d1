"""The same Goss files, on the same host, judged by Goss and by stead check."""
import json
import os
import pathlib
import re

import pytest
from originals import original

from harness import goss_cases
from harness.checked_host import host  # noqa: F401


def of_goss(host, path, flags=""):
    done = host.run(f"{original('PEER_GOSS')} -g {path} {flags} validate --format json")
    assert done.returncode in (0, 1) and done.stdout.startswith("{"), done.stdout + done.stderr
    return {(result["resource-type"].lower(), result["resource-id"].split(": ")[0], result["property"]):
            ["passed", "failed", "skipped"][result["result"]] for result in json.loads(done.stdout)["results"]}


def differences(ours, theirs):
    return {key: (ours.get(key), theirs.get(key)) for key in ours.keys() | theirs.keys() if ours.get(key) != theirs.get(key)}


def test_each_verdict_is_the_same(host):
    original("PEER_GOSS")
    goss_cases.prepare(host)
    host.mock("service", 'exec /etc/init.d/"$1" "$2"')
    theirs = of_goss(host, "goss.yaml", goss_cases.VARS)
    assert len(theirs) > 150
    assert differences(goss_cases.verdicts(host.controls("goss.yaml", goss_cases.VARS)), theirs) == {}


def test_the_matchers_in_the_source_of_goss(host):
    source = os.environ.get("PEER_GOSS_SOURCE") or pytest.skip("set PEER_GOSS_SOURCE to a checkout of goss-org/goss")
    paths = [path for path in sorted(pathlib.Path(source).glob("testdata/matching_*.yaml")) if not re.search(r"\bxml:", path.read_text())]
    assert paths
    for path in paths:
        assert differences(goss_cases.verdicts(host.controls(path)), of_goss(host, path)) == {}, path
