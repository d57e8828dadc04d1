"""The packages are built as the guide says, in a root that has no library's headers yet. test_life.py installs them."""
import re
import shutil

import pytest
from machine import BUILD_S, ROOT, Root, Shell, debs_of, run

CHECKOUT = "/build/stead"


@pytest.fixture(scope="module")
def builder(suite):
    """With a repository of the files that git tracks here, as they are now."""
    shutil.rmtree(debs_of(suite), ignore_errors=True)
    root = Root("builder", suite, ["build-essential", "ccache", "git", "lintian"])
    run("bash", "-eo", "pipefail", "-c", 'mkdir -p "$0" && git -c safe.directory="$PWD" ls-files -z | '
        'tar -c --null --ignore-failed-read -T - | tar -x --no-same-owner -C "$0"', f"{root.path}{CHECKOUT}", cwd=ROOT)
    root.sh(f"cd {CHECKOUT} && git init -q && git add -f . && git -c user.name=test -c user.email=test@invalid commit -qm all")
    root.shell = Shell(root.enter, CHECKOUT, seconds=BUILD_S)
    yield root
    root.shell.end()
    root.remove()


@pytest.mark.step
def test_packages_are_built_and_the_checkout_stays_as_it_was(builder):
    builder.shell.run("export DPKG_DEB_COMPRESSOR_LEVEL=0")  # The fastest level of xz.
    builder.shell.section("Building the packages")
    assert builder.sh(f"cd {CHECKOUT} && git status --porcelain") == ""
    built = builder.path / CHECKOUT[1:] / "build-deb"
    promised = re.findall(r"^Package: (.*)", (ROOT / "debian/control").read_text(), re.M)
    assert sorted(deb.name.partition("_")[0] for deb in built.glob("*.deb")) == sorted(promised)
    shutil.copytree(built, debs_of(builder.suite), ignore=shutil.ignore_patterns("debug"))


def test_lintian_has_no_errors(builder):
    builder.sh(f"lintian --allow-root --fail-on error {CHECKOUT}/build-deb/*.deb", timeout=BUILD_S)


def test_meson_installs_without_test_libraries(builder):
    assert "cmocka" not in builder.sh("dpkg-query -W")
    builder.shell.run("export CFLAGS='-O0 -g0 -w'")  # The packages were an optimized build already, and it takes three times as long.
    builder.shell.section("Without packages")
    builder.sh("test -f /usr/local/share/doc/stead/docs/formats/wal.md")
    builder.sh("grep -x 'ExecStart=/usr/local/libexec/stead/bin/etcd .*' /usr/local/lib/systemd/system/stead-etcd.service")
    builder.sh(f"ninja -C {CHECKOUT}/build-local uninstall")
    assert builder.sh("find /usr/local -ipath '*stead*' ! -type d") == ""
