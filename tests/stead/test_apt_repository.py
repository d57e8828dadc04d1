"""scripts/apt-repository, read by the real apt with a state of its own."""
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from harness.api import ROOT
from harness.guest import make_package


@pytest.fixture
def top():
    # The path of gpg-agent's socket has to be short.
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        top = pathlib.Path(name)
        make_package(top / "debs", "hello")
        publish(top)
        for path in "etc/apt/sources.list.d", "var/lib/apt/lists/partial", "var/cache/apt":
            (top / path).mkdir(parents=True)
        shutil.copy(top / "served/stead.sources", top / "etc/apt/sources.list.d")
        (top / "apt.conf").write_text(f'Dir "{top}"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";\n')
        yield top


def run(top, words, ok, **env):
    done = subprocess.run(words, cwd=top, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env={"PATH": os.environ["PATH"], "HOME": top, "APT_CONFIG": top / "apt.conf", **env})
    assert (done.returncode == 0) == ok, done.stdout
    return done.stdout


def publish(top, repository="served", ok=True, **env):
    return run(top, [ROOT / "scripts/apt-repository", "debs", repository], ok, **env)


def apt(top, *words, ok=True):
    return run(top, ["apt-get", *words], ok)


def test_a_later_repository_has_the_same_key_and_only_the_new_packages(top):
    shutil.rmtree(top / "debs")
    new = make_package(top / "debs", "hello", "2")
    publish(top)
    assert sorted(os.listdir(top / "served")) == ["InRelease", "Packages", new.name, "stead.sources"]
    apt(top, "update")
    apt(top, "download", "hello")
    assert (top / new.name).read_bytes() == new.read_bytes()


def test_a_changed_package_is_refused(top):
    [package] = top.glob("served/*.deb")
    package.write_bytes(package.read_bytes().replace(b"100644", b"100664"))
    apt(top, "update")
    assert "Hash Sum mismatch" in apt(top, "download", "hello", ok=False)


def test_the_users_own_key_signs_and_needs_its_own_sources_file(top):
    try:
        run(top, ["gpg", "--batch", "--passphrase=", "--quick-generate-key", "me@example.com", "ed25519"], True)
        assert "not exactly one" in publish(top, ok=False, STEAD_APT_KEY="other@example.com")
        publish(top, STEAD_APT_KEY="me@example.com")
    finally:
        run(top, ["gpgconf", "--kill", "all"], True)
    assert "is not signed" in apt(top, "update", ok=False)
    shutil.copy(top / "served/stead.sources", top / "etc/apt/sources.list.d")
    apt(top, "update")


def test_a_wrong_directory_is_refused(top):
    for repository, message in (".local", "private key must lie outside"), ("etc", "other files"), ("debs", "packages must lie outside"):
        assert message in publish(top, repository, ok=False)
