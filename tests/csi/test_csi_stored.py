"""stead-csi goes on with the volumes that it has recorded, as after an upgrade.

volumes-1.tar.xz is from the worker of tests/fleet/worker-v1.tar.xz. Its pod had a static secret and a local volume of 4 MiB, whose
PersistentVolume is volume.json. The volume csi-db has a leased secret from a mock of vault.
"""
import hashlib
import json
import os
import pathlib
import struct
import subprocess
import tarfile
import time
from types import SimpleNamespace
from typing import Any

import pytest

from harness.csi import Driver
from harness.mounts import enter_shared_namespace, mount
from harness.pki import Pki
from harness.ring import program
from harness.wait import until
from test_csi_disk import LOW_MIB, Node, node  # noqa: F401
from vault.auth_stubs import Stub

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")
SAMPLE = pathlib.Path(__file__).parent / "volumes-1.tar.xz"
POD = pathlib.Path("/var/lib/kubelet/pods/e4669538-be56-4c71-9bfb-056fc0bdb56e/volumes/kubernetes.io~csi")
CLAIM = "84e01ea3-a85d-4b3c-97dd-dbe517086d35"
KEYS_TOKEN, DB_TOKEN = "hvs.Vg90YFYBu8sb5i6GAMCrTOitNmjdgkS", "hvs.of-the-database"
KEYS_JWT_SHA256 = "09c73208c0beb800dcef6f4cd690e8e50ddf448b59a9aab402e85a80397f9787"
DUE_S = 50000  # The records count from the machine's boot. At this uptime, each lease is due and has not ended.


def unpack(directory: str | pathlib.Path, part: str) -> None:
    """Puts the content of that directory of the sample there."""
    subprocess.run(["tar", "-xf", SAMPLE, "-C", directory, f"--strip-components={part.count('/') + 1}", part], check=True)


class Vault:
    """It keeps the requests that change something. It renews every lease, but KEYS_TOKEN has lost its right to read."""

    def __init__(self) -> None:
        self.requests: list[tuple[str, str | None, Any]] = []

    def __call__(self, path: str, query: Any, headers: Any, body: Any = None) -> tuple[int, Any]:
        token = headers["X-Vault-Token"]
        if body is not None:
            self.requests.append((path.removeprefix("/v1/"), token, body))
            return 200, dict(lease_duration=86400, auth=dict(client_token="hvs.new", lease_duration=86400, renewable=True))
        if "/mounts/" in path:
            return 200, dict(data=dict(path="secret/", type="kv"))
        if (path, token) == ("/v1/secret/kubernetes/default/keys", "hvs.new"):
            return 200, dict(data=dict(word="changed"))
        return 403, dict(errors=["permission denied"])


def test_secret_volumes_of_format_1_are_kept_valid(tmp_path: pathlib.Path) -> None:
    enter_shared_namespace()
    vault, pki = Vault(), Pki(tmp_path)
    (tmp_path / "clock").write_bytes(struct.pack("q", DUE_S - int(time.monotonic())))
    with Stub(vault, *pki.issue("vault", "vault")) as stub, Driver(SimpleNamespace(url=stub.url, tls=pki)) as driver:
        driver.argv[:0] = ["env", f"LD_PRELOAD={program('rkt-clock.so')}", f"CLOCK_FILE={tmp_path}/clock",
                           f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"]
        mount("-t", "tmpfs", "lib", "/var/lib")
        try:
            for name in "keys", "db":
                (POD / name / "mount").mkdir(parents=True)
                mount("-t", "tmpfs", name, POD / name / "mount")
            unpack("/var/lib", "var/lib")
            unpack(driver.state, "run/stead-csi")
            driver.start()
            word = POD / "keys/mount/word"
            until(lambda: word.read_text() == "changed")
            assert (word.stat().st_mode & 0o777, word.stat().st_uid, word.stat().st_gid) == (0o440, 999, 2000)
            login, = (body for path, _, body in vault.requests if path == "auth/kubernetes/login")
            assert (login["role"], hashlib.sha256(login["jwt"].encode()).hexdigest()) == ("pods", KEYS_JWT_SHA256)
            until(lambda: ("auth/token/revoke-self", KEYS_TOKEN, {}) in vault.requests)

            until(lambda: ("sys/leases/renew", DB_TOKEN, dict(lease_id="database/creds/default.shop/saved")) in vault.requests)
            assert ("auth/token/renew-self", DB_TOKEN, {}) in vault.requests
            assert (POD / "db/mount/url").read_text() == "postgresql://shop:saved@db/shop"
        finally:
            driver.stop()
            subprocess.run(["umount", "-l", "/var/lib"], check=True)


def test_a_size_of_format_1_limits_its_volume(node: Node) -> None:  # noqa: F811
    subprocess.run(["tar", "-xf", SAMPLE, "-C", node.driver.state, "--strip-components=2", f"run/stead-csi/pvc-{CLAIM}.size"], check=True)
    node.pods[CLAIM] = node.start_pod(CLAIM)
    node.api.down = True
    node.leave(LOW_MIB)
    node.start()
    assert node.grow_until_killed(CLAIM, "db") == [CLAIM]
    assert (node.data / f"pvc-{CLAIM}/file").stat().st_size > 4 << 20


def test_a_local_volume_of_format_1_is_deleted_once_it_is_released(node: Node) -> None:  # noqa: F811
    unpack("/var/lib", "var/lib")
    with tarfile.open(SAMPLE) as sample:
        volume = json.load(sample.extractfile("volume.json"))  # type: ignore[arg-type]
    node.api.volumes = {f"pvc-{CLAIM}": volume}
    directory, size = pathlib.Path(f"/var/lib/stead-csi/pvc-{CLAIM}"), node.driver.state / f"pvc-{CLAIM}.size"
    node.start("--node=w", "--data-dir=/var/lib/stead-csi")
    assert until(lambda: size.exists() and size.read_text()) == str(4 << 20) and (directory / "kept").read_text() == "saved\n"
    node.driver.stop()
    volume["status"]["phase"] = "Released"
    node.start()
    until(lambda: not directory.exists())
