"""`stead update build` with Debian's mirror. Only `./dev test os` runs this directory."""
import hashlib
import os
import shutil
import subprocess
import types
import urllib.parse

import pytest

from harness.api import ROOT
from harness.ring import program

PACKAGES = "linux-image-cloud-amd64\nopenssh-server\ncryptsetup-bin\nfdisk\nour debs/*.deb\n"
POSTINST = """#!/bin/sh -e
useradd --system --user-group shop
install -d -o shop -g shop -m 750 '/var/lib/shop/old orders'
chgrp shop /usr/bin/shop
chmod 2755 /usr/bin/shop
"""


def sh(script, cwd):
    return subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


def build(top, lines, directory, *flags, signed=True, **how):
    (top / "list").write_bytes(lines.encode())
    return subprocess.run([program("stead"), "update", "build", top / "list", top / directory, "--name", "1", "--cert", top / "cert",
                           *(["--key", top / "key"] if signed else []), *flags], capture_output=True, text=True, **how)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    top = tmp_path_factory.mktemp("build")
    sh("""openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Company -keyout key -out cert 2>/dev/null
          mkdir -p shop/DEBIAN shop/usr/bin 'our debs'; echo true >shop/usr/bin/shop; install /dev/null shop/DEBIAN/postinst""", top)
    (top / "shop/DEBIAN/postinst").write_text(POSTINST)
    (top / "shop/DEBIAN/control").write_text("Package: shop\nVersion: 1\nArchitecture: all\nDepends: passwd\nMaintainer: x\nDescription: x\n")
    sh("dpkg-deb --root-owner-group --build shop 'our debs/shop_1.deb'", top)
    without_id = build(top, PACKAGES, "none", "--cache", top / "cache")
    first = build(top, PACKAGES + "id shop 500\n", "first", "--cache", top / "cache")
    assert first.returncode == 0, first.stderr
    sh("unsquashfs -q -n -d root first/root.img", top)
    yield types.SimpleNamespace(top=top, root=top / "root", without_id=without_id)
    shutil.rmtree(top)


def test_an_account_without_a_fixed_id_fails_the_build_and_leaves_nothing(site):
    assert site.without_id.returncode == 1 and site.without_id.stderr.endswith("add to the list:\n  id shop 500\n")
    assert not list(site.top.glob("*none*"))


def test_a_release_cannot_encrypt_without_stead(site):
    done = build(site.top, PACKAGES + "id shop 500\n", "none", "--cache", site.top / "cache", "--encrypt")
    assert done.returncode == 1 and "needs the package stead-fleet" in done.stderr


def test_accounts_have_their_fixed_ids(site):
    assert "\nshop:x:500:500:" in (site.root / "etc/passwd").read_text()
    assert "\ntss:x:420:\n" in (site.root / "etc/group").read_text()
    assert sh("stat -c '%u %g %a' usr/bin/shop", site.root) == "0 500 2755\n"
    sh("systemd-tmpfiles --create --root=$PWD $PWD/usr/lib/tmpfiles.d/stead-os.conf", site.root)
    assert sh("stat -c '%u %g %a' 'var/lib/shop/old orders'", site.root) == "500 500 750\n"


def test_nothing_of_one_machine_or_of_the_mirror_is_in_it(site):
    assert (site.root / "etc/machine-id").read_text() == ""
    assert (site.root / "etc/ssh/sshd_config").exists() and not list(site.root.glob("etc/ssh/ssh_host_*"))
    assert not (site.root / "etc/hostname").exists()
    mirror = urllib.parse.urlsplit(sh(". scripts/debian-mirror; debian_mirror", ROOT)).netloc
    assert sh(f"grep -rlF -e '{mirror}' -e '{site.top}' root/etc root/var root/usr/lib/stead-os first/packages.txt || [ $? = 1 ]", site.top) == ""


def test_the_signatures_verify(site):
    sh("""openssl dgst -sha256 -verify root/usr/lib/stead-os/key.pem -signature first/release.json.sig first/release.json
          mcopy -i first/boot.img ::EFI/BOOT/BOOTX64.EFI uki; sbverify --cert cert uki""", site.top)


def test_a_second_build_that_is_signed_apart_gives_the_same_bytes(site):
    def digests(name):
        return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in (site.top / name).iterdir()}

    (site.top / "other tmp").mkdir()
    done = build(site.top, "\ufeffid shop 500\r\nour debs/shop_1.deb # ours\r\nopenssh-server\r\nlinux-image-cloud-amd64\r\n"
                 "fdisk\r\ncryptsetup-bin\r\n", "second", signed=False,
                 umask=0o077, cwd="/", env={**os.environ, "TZ": "Asia/Tokyo", "TMPDIR": str(site.top / "other tmp")})
    assert done.returncode == 0, done.stderr
    sh("""openssl pkey -in key -aes256 -passout pass:sesame -out locked; openssl genrsa -out other 2048
          cp -r second changed; echo >>changed/root.img""", site.top)
    update = f"unshare --net {program('stead')} update"
    for words, reason in (("disk second image", "still needs 'stead update sign'"), ("sign second --key other", "does not belong"),
                          ("sign second --key locked", "passphrase does not open"), ("sign changed --key key", "has changed since"),
                          ("sign first --key key", "signed already")):
        assert reason in sh(f"! {update} {words} 2>&1 <<<wrong", site.top)
    assert done.stdout.split()[-1] == sh(f"{update} sign second --key locked <<<sesame", site.top).split()[-1]
    assert digests("second") == digests("first")
    assert not list((site.top / "other tmp").iterdir())
