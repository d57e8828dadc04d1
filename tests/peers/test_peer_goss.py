"""The same Goss files, on the same host, judged by Goss and by stead check."""
import json
import os
import pathlib
import re
import shutil

import pytest
from originals import original

from harness import goss_cases
from harness.checked_host import host  # noqa: F401


def attribute(reported):
    """Goss reports some attributes under other names than they have in its files."""
    return {"version": "versions"}.get(reported, reported.lower().replace("-", ""))


def of_goss(host, path, flags=""):
    done = host.run(f"{original('PEER_GOSS')} -g {path} {flags} validate --format json")
    assert done.returncode in (0, 1) and done.stdout.startswith("{"), done.stdout + done.stderr
    return {(result["resource-type"].lower(), result["resource-id"].split(": ")[0], attribute(result["property"])):
            ["passed", "failed", "skipped"][result["result"]] for result in json.loads(done.stdout)["results"]}


def differences(ours, theirs):
    return [(key, ours.get(key), theirs.get(key)) for key in sorted(ours.keys() | theirs.keys()) if ours.get(key) != theirs.get(key)]


def test_each_verdict_is_the_same(host):
    original("PEER_GOSS")
    goss_cases.prepare(host)
    host.mock("systemctl", '[ "$3" = web ]')  # Goss asks it even where systemd does not run.
    theirs = of_goss(host, "goss.yaml", goss_cases.VARS)
    assert len(theirs) > 150
    assert differences(goss_cases.verdicts(host.controls("goss.yaml", goss_cases.VARS)), theirs) == []


def test_the_matchers_in_the_source_of_goss(host):
    source = os.environ.get("PEER_GOSS_SOURCE") or pytest.skip("set PEER_GOSS_SOURCE to a checkout of goss-org/goss 0.4.9")
    paths = [path for path in sorted(pathlib.Path(source).glob("testdata/matching_*.yaml")) if not re.search(r"\bxml:", path.read_text())]
    assert paths
    for path in paths:
        assert differences(goss_cases.verdicts(host.controls(path)), of_goss(host, path)) == [], path


@pytest.mark.parametrize("system", ["alpine3", "centos7", "rockylinux9", "trusty", "wheezy"])
def test_the_integration_tests_of_goss(host, system):
    """They describe other machines, so many fail here, for both. What would reach other hosts, or needs their init, is left out."""
    source = os.environ.get("PEER_GOSS_SOURCE") or pytest.skip("set PEER_GOSS_SOURCE to a checkout of goss-org/goss 0.4.9")
    shutil.copytree(pathlib.Path(source, "integration-tests/goss"), host.path("/mnt/goss"))
    host.setup = f"export OS={system}"
    yaml = pytest.importorskip("yaml", reason="python3-yaml is not installed")
    flags = """--vars goss/vars.yaml --vars-inline '{inline: bar, overwrite: bar}'"""
    rendered = yaml.safe_load(host.output(f"{original('PEER_GOSS')} -g goss/{system}/goss.yaml {flags} render"))
    kept = {kind: entries for kind, entries in rendered.items() if kind not in ("addr", "dns", "http", "service")}
    host.write("/mnt/kept.json", json.dumps(kept))
    selected = f"--controls '/^({'|'.join(kept)}):/'"
    ours = goss_cases.verdicts(host.controls(f"goss/{system}/goss.yaml", f"{flags} {selected}"))
    assert len(ours) > 50 and differences(ours, of_goss(host, "kept.json")) == []
