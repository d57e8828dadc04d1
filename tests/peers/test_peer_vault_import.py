"""vault operator import on what HashiCorp's Vault has written, in each of its storages."""
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile

import pytest

from harness.ports import free_ports
from harness.server import Server
from harness.transit_seal import seal_block, serve_keys, wait_unsealed
from harness.vault import VaultServer
from harness.vault_source import run_import, start_imported
from harness.wait import until
from originals import OriginalVault

pytestmark = pytest.mark.slow
PATIENCE_S = 120
READS = ["kv1/before", "kv1/_x", "kv1/a/déjà vu", "kv1/large", "kv1/last", "moved/config", "moved/metadata/a/b", "moved/data/a/b",
         "moved/metadata/empty", "upgraded/data/old", "upgraded/metadata/old", "sys/mounts/kv1/tune", "sys/mounts/moved/tune",
         "sys/auth/userpass/tune", "sys/auth/token/tune", "sys/audit", "identity/oidc/config"]


class Original(OriginalVault):
    """stanza takes the place of the file storage."""
    stanza = None

    def write_config(self):
        super().write_config()
        if self.stanza:
            text = self.config_path.read_text().replace("disable_clustering = true", "")
            self.config_path.write_text(self.stanza + text[text.index("listener"):])

    def unseal(self):
        super().unseal()
        until(lambda: self.client.read("sys/health").status == 200, PATIENCE_S)
        return self


def rekey(old, shares, threshold):
    c = old.client
    nonce = c.must(c.write("sys/rekey/init", secret_shares=shares, secret_threshold=threshold)).json["nonce"]
    for key in old.keys[:old.threshold]:
        result = c.must(c.write("sys/rekey/update", key=key, nonce=nonce)).json
    old.keys, old.threshold = result["keys_base64"], threshold


def fill(old):
    """Writes under three terms, before and after a rekey."""
    c = old.client

    def write(path, /, **body):
        c.must(c.write(path, body))
    write("sys/audit/quiet", type="file", description="nowhere", options={"file_path": "discard"})
    old.mount("kv1", "kv", description="the first", config={"default_lease_ttl": "1h", "max_lease_ttl": "2h", "listing_visibility": "unauth",
                                                           "audit_non_hmac_request_keys": ["a"], "passthrough_request_headers": ["X-A"]})
    write("sys/auth/userpass", type="userpass", local=True, config={"token_type": "batch"})
    write("sys/auth/userpass/tune", user_lockout_config={"lockout_threshold": "7", "lockout_duration": "3m",
                                                         "lockout_counter_reset_duration": "4m"})
    write("identity/oidc/config", issuer="https://vault.example")  # Backends differ in the path that they store it at.
    write("kv1/before", n=12345678901234567890123, text="<é>\n", nested={"a": [1.50, None]})
    write("sys/rotate")
    old.mount("kv2", "kv", options={"version": "2"})
    until(lambda: c.write("kv2/config", max_versions=4, delete_version_after="87600h").status in (200, 204), PATIENCE_S)
    for n in range(1, 7):
        write("kv2/data/a/b", data={"n": n})
    write("kv2/delete/a/b", versions=[4])
    write("kv2/destroy/a/b", versions=[5])
    write("kv2/metadata/a/b", cas_required=True, custom_metadata={"owner": "me", "empty": "x"})
    write("kv2/metadata/empty", max_versions=2)
    write("sys/remount", **{"from": "kv2", "to": "moved"})
    until(lambda: c.read("moved/config").status == 200, PATIENCE_S)
    rekey(old, 4, 3)
    old.mount("upgraded", "kv")
    write("upgraded/old", v=1)
    write("sys/mounts/upgraded/tune", options={"version": "2"})
    until(lambda: c.read("upgraded/data/old").status == 200, PATIENCE_S)
    write("sys/rotate")
    for name, value in {"_x": 1, "a/déjà vu": 2, "large": "x" * 800_000, "last": 3}.items():
        write(f"kv1/{name}", v=value)


def seen(client):
    found = {path: client.must(client.read(path)).data for path in READS}
    found["versions"] = [(r.status, r.json.get("data")) for r in (client.read("moved/data/a/b", version=n) for n in range(1, 8))]
    found["hash"] = client.must(client.write("sys/audit-hash/quiet", input="x")).json["hash"]
    status = client.read("sys/seal-status").json
    found["status"] = [status[name] for name in ("t", "n", "cluster_name", "cluster_id")]
    mounts = {**client.read("sys/mounts").data, **client.read("sys/auth").data}
    found["mounts"] = {path: [m[name] for name in ("type", "uuid", "accessor", "description", "local")]
                       for path, m in mounts.items() if m["type"] != "agent_registry"}
    return found


def holds(expected, found):
    """Older releases show fewer members than ours."""
    if isinstance(expected, dict) and isinstance(found, dict):
        return {k: holds(expected[k], v) for k, v in found.items() if k in expected}
    if isinstance(expected, (list, tuple)) and isinstance(found, type(expected)) and len(expected) == len(found):
        return type(found)(map(holds, expected, found))
    return found


def assert_imports(old, source, expected):
    with VaultServer() as new:
        done = run_import(new, source, old.keys)
        assert done.returncode == 0, done
        assert holds(expected, seen(start_imported(new, old.keys[1:], old.root_token))) == expected


def test_file_storage():
    with Original() as old:
        outdated = old.start().init_and_unseal(3, 2).keys
        fill(old)
        expected = seen(old.client)
        old.stop()
        assert_imports(old, old.storage, expected)
        with VaultServer() as new:
            assert "do not open the source" in run_import(new, old.storage, outdated).stderr


def on_raft(old):
    old.storage.mkdir()
    (port,) = free_ports(1)
    old.listener = f'cluster_address = "127.0.0.1:{port}"'
    old.stanza = (f'storage "raft" {{\n path = "{old.storage}"\n performance_multiplier = 1\n}}\n'
                  f'api_addr = "{old.url}"\ncluster_addr = "https://127.0.0.1:{port}"\n')
    return old


@pytest.fixture(params=["transit", "awskms"])
def auto_seal(request):
    """The text of a seal block."""
    if request.param == "awskms":
        aws = request.getfixturevalue("aws")
        settings = {**aws.admin, "kms_key_id": aws.kms_key(), "endpoint": aws.url, "region": "us-east-1"}
        yield 'seal "awskms" {\n' + "".join(f'{name} = "{value}"\n' for name, value in settings.items()) + "}\n"
        return
    with VaultServer() as service:
        yield seal_block(serve_keys(service.start().init_and_unseal(), "k"), "k")


def test_a_source_under_an_auto_seal_with_autopilot(auto_seal, tmp_path):
    autopilot = "sys/storage/raft/autopilot/configuration"
    with Original() as old, VaultServer() as new:
        old.settings += auto_seal
        made = on_raft(old).start().client.call("PUT", "sys/init", {"recovery_shares": 3, "recovery_threshold": 2}).json
        shares, c = made["recovery_keys"][1:], old.new_client(made["root_token"])
        until(lambda: c.read("sys/health").status == 200, PATIENCE_S)
        c.must(c.write(autopilot, cleanup_dead_servers=True, min_quorum=3, dead_server_last_contact_threshold="90m"))
        snapshot = tmp_path / "backup.snap"
        snapshot.write_bytes(c.must(c.read("sys/storage/raft/snapshot")).body)
        new.storage_block = lambda: f'storage "raft" {{ path = "{new.storage}" }}\n'
        assert "copy its seal block" in run_import(new, snapshot, shares).stderr
        new.settings = re.sub(r"127.0.0.1:\d+", f"127.0.0.1:{new.port}", auto_seal)
        assert "decrypt the source's keys with seal" in run_import(new, snapshot, shares).stderr
        new.settings = auto_seal
        assert "do not open the source" in run_import(new, snapshot, [shares[0], "00" * 32 + shares[1][-2:]]).stderr
        done = run_import(new, snapshot, [f"Recovery Key 1: {share}" for share in shares])
        assert done.returncode == 0, done
        new.start()
        for share in shares:
            c.must(new.client.call("PUT", "sys/unseal", {"key": share, "migrate": True}))
        assert wait_unsealed(new.restart()).client.read(autopilot, by=made["root_token"]).data == c.read(autopilot).data


def test_raft_snapshot_and_directory(tmp_path):
    with Original() as old:
        fill(on_raft(old).start().init_and_unseal(3, 2))
        expected = seen(old.client)
        (tmp_path / "backup.snap").write_bytes(old.client.must(old.client.read("sys/storage/raft/snapshot")).body)
        assert_imports(old, tmp_path / "backup.snap", expected)
        with VaultServer() as new:
            assert "in use by a running Vault" in run_import(new, old.storage, old.keys).stderr
        old.kill()
        assert_imports(old, old.storage, expected)


def test_etcd_storage():
    with Original() as old, Server() as etcd:
        old.stanza = f'storage "etcd" {{\n address = "{etcd.start().url}"\n etcd_api = "v3"\n path = "team/vault"\n}}\n'
        fill(old.start().init_and_unseal(3, 2))
        assert_imports(old, f"{etcd.url}/team/vault", seen(old.client))


@pytest.mark.parametrize("kind", ["raft", "file"])
def test_recorded_data_passes_its_checks(kind, tmp_path):
    """The directory has raft.snap and file.tar.gz, their shares and requests in raft.json and file.json, and the program check."""
    if not os.environ.get("VAULT_IMPORT_FIXTURES"):
        pytest.skip("set VAULT_IMPORT_FIXTURES to a directory with data that HashiCorp's Vault has written, and its checks")
    directory = pathlib.Path(os.environ["VAULT_IMPORT_FIXTURES"])
    fixture = json.loads((directory / f"{kind}.json").read_text())
    with tarfile.open(directory / "file.tar.gz") as tar:
        tar.extractall(tmp_path)
    settings = "".join(f'{name} = "{value}"\n' for name, value in fixture["server_settings"].items())
    with VaultServer(tls=True, settings=settings) as new:
        done = run_import(new, directory / "raft.snap" if kind == "raft" else tmp_path / "data", fixture["shares"], "-accept-omissions")
        assert done.returncode == 0, done
        assert [line for line in done.stdout.splitlines() if line.endswith("/")] == [], done.stdout
        checked = subprocess.run([sys.executable, directory / "check", directory / f"{kind}.json", new.start().url],
                                 capture_output=True, text=True)
        assert checked.returncode == 0, checked.stdout + checked.stderr
