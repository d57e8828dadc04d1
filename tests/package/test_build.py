"""The packages are built as the guide says, in a root that has no library's headers yet. test_life.py installs them."""
import re
import shutil

import pytest
from machine import BUILD_S, CHECKOUT, ROOT, debs_of

SERVER_BYTES_MAX = 23_000_000  # docs/reference/fleet.md promises this.


@pytest.mark.step
def test_packages_are_built_and_the_checkout_stays_as_it_was(builder):
    shutil.rmtree(debs_of(builder.suite), ignore_errors=True)
    builder.shell.run("export DPKG_DEB_COMPRESSOR_LEVEL=0")  # The fastest level of xz.
    builder.shell.section("Building the packages")
    assert builder.sh(f"cd {CHECKOUT} && git status --porcelain") == ""
    built = builder.path / CHECKOUT[1:] / "build-deb"
    promised = re.findall(r"^Package: (.*)", (ROOT / "debian/control").read_text(), re.M)
    assert sorted(deb.name.partition("_")[0] for deb in built.glob("*.deb")) == sorted(promised)
    assert (built / "apt/InRelease").exists()
    assert len(list(built.glob("*.buildinfo"))) == 1
    shutil.copytree(built, debs_of(builder.suite), ignore=shutil.ignore_patterns("debug", "apt"))


def test_packages_name_what_is_linked_statically(builder):
    linked = {"rkt": ["glibc"], "runner": ["glibc", "openssl"], "check": ["libsodium", "mruby"], "apply": ["libsodium", "mruby"],
              "drill": ["libsodium"]}
    for name, sources in linked.items():
        field = builder.sh(f"dpkg-deb -f {CHECKOUT}/build-deb/stead-{name}_*.deb Built-Using")
        assert sorted(re.findall(r"(\S+) \(= \S+\)", field)) == sources, name


def test_no_rebuild_is_due(builder):
    assert builder.sh(f"cd {CHECKOUT} && scripts/deb-outdated build-deb") == ""


def test_a_servers_packages_are_small(builder):
    def field(package: str, name: str) -> str:
        return builder.sh(f"dpkg-deb -f {CHECKOUT}/build-deb/{package}_*.deb {name}")
    packages = ["stead-fleet", "stead-rkt", *re.findall(r"(stead\S*) \(=", field("stead-fleet", "Depends"))]
    sizes = {package: 1024 * int(field(package, "Installed-Size")) for package in packages}
    assert sum(sizes.values()) <= SERVER_BYTES_MAX, sizes


def test_the_plugins_are_one_file(builder):
    listing = builder.sh(f"dpkg-deb -c {CHECKOUT}/build-deb/stead-rkt_*.deb")
    assert len(re.findall(r"rkt-plugins/\S+ link to ", listing)) == 5


def test_lintian_has_no_errors(builder):
    builder.sh(f"lintian --allow-root --fail-on error {CHECKOUT}/build-deb/*.deb", timeout=BUILD_S)
