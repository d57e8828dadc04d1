"""A whole Debian as an image: pushed by skopeo to a real registry, pulled and run as docker://."""
import subprocess

import pytest

from harness.registry import real_registry
from harness.rkt import ROOT, why_no_pods

LOOSE = "--insecure-options=image,http"
DEBIAN = ROOT / ".cache/debian.tar"  # the same for every run of the tests
SCRIPT = """
set -e
. /etc/os-release; echo "$ID"
perl -e 'print 6 * 7, "\\n"'
useradd --create-home ann
su ann -c 'id -un; touch ~/hers; echo $HOME'
dpkg --verify base-files && echo unchanged
"""


@pytest.fixture(scope="module")
def debian():
    """A root file system by mmdebstrap, from the distribution's mirror."""
    if why_no_pods():
        pytest.skip(why_no_pods())
    if not DEBIAN.exists():
        pytest.skip("no .cache/debian.tar: ./dev test rkt fetches it")
    return DEBIAN


@pytest.mark.slow
def test_debian_runs_from_a_registry(rkt, debian, tmp_path):
    image = tmp_path / "debian.tar"
    rkt("image", "build", "--format=oci", "--name=example.com/debian", "--version=12", f"--output={image}", debian,
        timeout=600)
    with real_registry(tmp_path) as host:
        subprocess.run(["skopeo", "copy", "-q", "--insecure-policy", "--dest-tls-verify=false",
                        f"oci-archive:{image}", f"docker://{host}/debian:12"], check=True)
        ran = rkt(LOOSE, "run", "--net=none", "--uuid-file-save", tmp_path / "uuid", f"docker://{host}/debian:12", "--",
                  "/bin/bash", "-c", SCRIPT, timeout=600)
    said = rkt("logs", (tmp_path / "uuid").read_text().strip()).out.splitlines()
    assert said == ["debian", "42", "ann", "/home/ann", "unchanged"], ran.err
    assert rkt("image", "list", "--no-legend", "--fields=name").out.endswith("debian:12\n")
