"""The images that ./dev image makes, of the build under test."""
import pathlib
import shutil
import subprocess

import pytest

from harness.api import ROOT
from harness.vault import vault_binary


def build_images(directory, *names, **how):
    """Writes NAME.tar into the directory, and returns that."""
    build = pathlib.Path(vault_binary()).resolve().parents[1]
    programs = [f"{build}/bin/{name}" for name in ("vault-agent", "etcd", "etcdctl", "etcdutl")]
    if missing := [name for name in ("busybox", "dumb-init", "gpg", "pkill", "skopeo", *programs) if not shutil.which(name)]:
        pytest.skip(f"needs {', '.join(missing)}")
    if not (build / "meson-info").exists() or b"san.so" in subprocess.check_output(["readelf", "-d", vault_binary()]):
        pytest.skip("images are made of a build directory without sanitizers")
    subprocess.run([ROOT / "scripts/image", build, directory, *names], check=True, **how)
    return directory
