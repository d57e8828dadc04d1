"""Builds into a registry, and what rkt and the real cosign make of them."""
import json
import os
import re
import subprocess

import pytest

from harness.api import ROOT
from harness.apply import needs_puppet
from harness.bake import project, vault  # noqa: F401
from harness.packaged import blocks
from harness.registry import real_registry
from harness.ring import program
from harness.rkt import Rkt
from harness.web import Answer, Web

COSIGN = os.environ.get("PEER_COSIGN")


@pytest.fixture
def host(project, vault):
    with real_registry(project.dir) as host:
        project.recipe(output={"registry": f"{host}/team"}, image={"cmd": ["/bin/sh", "-c", "cat /motd"]})
        project.flags = [f"--insecure-registry={host}"]
        project.write("key.pub", vault.client.read("transit/keys/images").json["data"]["keys"]["1"]["public_key"])
        yield host


def test_rkt_trusts_what_is_published(project, host):
    published = project.bake()
    assert project.bake() == published.replace("published", "unchanged")
    with Rkt() as rkt:
        rkt("trust", "--skip-fingerprint-review", f"--prefix={host}", project.dir / "key.pub")
        assert "hello" in rkt("run", "--net=none", "--insecure-options=http", f"docker://{host}/team/app:1-1").out


@pytest.mark.slow
@needs_puppet
def test_the_guides_file_is_published_and_verified(project, host):
    guide = ROOT / "docs/guides/bake.md"
    base = json.loads((project.dir / "app.yaml").read_text())["input"]  # The guide's own would need a mirror.
    project.write("app.yaml", re.sub("input: .*", f"input: {json.dumps(base)}", blocks(guide, "yaml")[0]).replace("registry.example.com", host))
    project.write("web.pp", "file { '/motd': content => 'hello' }")
    project.write("web.rb", "describe(file('/motd')) { its('content') { should eq 'hello' } }")
    assert project.bake().startswith(f"published {host}/team/web:1.0-1@")
    export_key = blocks(guide, "sh")[-1].splitlines()[0]
    subprocess.run(export_key.replace("stead vault", str(program("vault"))), shell=True, cwd=project.dir, env=project.env, check=True)
    with Rkt() as rkt:
        rkt("trust", "--skip-fingerprint-review", f"--prefix={host}/team", project.dir / "images.pub")
        rkt("fetch", "--insecure-options=http", f"docker://{host}/team/web:1.0-1")


@pytest.mark.slow
def test_the_tag_is_written_last(project, host):
    project.edit(output={"directory": "out"})
    digest = project.bake().strip().partition("@")[2]
    project.edit(output={"registry": host})
    # A file in the place of the signature's directory makes the registry fail to store it.
    tags = project.dir / "data/docker/registry/v2/repositories/app/_manifests/tags"
    obstacle = tags / f"{digest.replace(':', '-')}.sig/index"
    project.write(obstacle, "")
    project.bake(status=1)
    assert sorted(path.suffix for path in tags.iterdir()) == [".att", ".sig"]
    obstacle.unlink()
    assert project.bake() == f"published {host}/app:1-1@{digest}\n"
    project.edit(version="2", input={"image": f"{host}/app:1-1@{digest}"})
    assert "app:2-1" in project.bake()


@pytest.mark.slow
@pytest.mark.parametrize("in_registry", [True, False])
def test_a_slower_run_does_not_overwrite_a_faster_one(project, host, in_registry):
    if not in_registry:
        project.edit(output={"directory": "out"})
    project.write("app.sh", "mkfifo /tmp/go; echo started; cat /tmp/go >/motd")
    project.write("slow.yaml", (project.dir / "app.yaml").read_text())
    project.write("fast.sh", "touch /motd")
    project.edit(change={"script": "fast.sh"})
    with subprocess.Popen([program("stead-bake"), "slow.yaml", *project.flags], cwd=project.dir, stderr=subprocess.PIPE,
                          env=project.env | {"TMPDIR": str(project.dir)}) as slow:
        assert b"started\n" in slow.stderr
        try:
            published = project.bake()
        finally:
            next(project.dir.glob("stead-bake-*/**/tmp/go")).write_text("")
        assert b"published by another run" in slow.stderr.read()
    assert project.bake() == published.replace("published", "unchanged")


@pytest.mark.parametrize("ping, tags", [(200, 500), (200, 401), (200, 403), (404, 404)])
def test_a_registry_that_fails_is_not_an_empty_one(project, ping, tags):
    with Web({"/v2/": Answer(ping), "/v2/app/tags/list": Answer(tags)}) as web:
        project.recipe(output={"registry": web.host})
        assert "cannot tell" in project.bake("--stale", f"--insecure-registry={web.host}", status=1)
        assert web.asked("tags" if ping == 200 else "v2")


@pytest.mark.slow
@pytest.mark.parametrize("status, code, message", [
    (404, "", ""), (404, "404", "Not Found"), (404, "NOT_FOUND", "artifact app:1-1 not found"),
    (404, "TAG_EXPIRED", "Tag 1-1 was deleted or has expired"), (403, "DENIED", "name unknown or private"), (500, "", "")])
def test_only_the_registrys_own_404_means_absent(project, status, code, message):
    def error(status, code, message):
        body = json.dumps({"errors": [{"code": code, "message": message}]}) if code else ""
        return Answer(status, body.encode(), {"Content-Type": "application/json"})

    with Web({"/v2/": b"", "/v2/app/tags/list": b'{"tags": ["1-1"]}', "/v2/app/manifests/1-1": error(status, code, message),
              "/v2/mirror/app/manifests/1-1": error(404, "MANIFEST_UNKNOWN", "manifest unknown")}) as web:
        project.recipe(output={"registry": web.host})
        project.write(".config/containers/registries.conf",
                      f'[[registry]]\nlocation="{web.host}"\n[[registry.mirror]]\nlocation="{web.host}/mirror"\n')
        project.env["HOME"] = str(project.dir)
        said = project.bake("--stale", f"--insecure-registry={web.host}", status=1)
        assert web.asked("mirror") and ("cannot tell" in said) == (status != 404)


@pytest.mark.slow
@pytest.mark.skipif(not COSIGN, reason="PEER_COSIGN names no cosign")
def test_cosign_accepts_signature_and_attestations(project, host):
    project.bake()
    for words, accepted in [("verify", True), ("verify-attestation --type=slsaprovenance1", True),
                            ("verify-attestation --type=cyclonedx", True), ("verify-attestation --type=spdx", False)]:
        done = subprocess.run([COSIGN, *words.split(), "--key=key.pub", "--insecure-ignore-tlog", f"{host}/team/app:1-1"],
                              cwd=project.dir, env={"HOME": str(project.dir)}, capture_output=True, text=True)
        assert (done.returncode == 0) == accepted, done.stderr
