"""Fills our server as the tests of the import fill HashiCorp's, exports it, and sends the same requests to it and to the result.

The result is served by HashiCorp's Vault, and by ours after an import. The latter needs no original.
"""
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tarfile

import pytest

import test_peer_vault_import_access as access
import test_peer_vault_import_engines as engines
from harness.vault import Tls, VaultServer
from harness.vault_source import EXPORTABLE, run_export, run_import, start_imported
from originals import OriginalVault
from test_peer_vault_import import fill, holds, seen

pytestmark = pytest.mark.slow


@pytest.fixture
def old():
    with VaultServer(tls=True, settings=EXPORTABLE + "raw_storage_endpoint = true") as server:
        yield server.start().init_and_unseal(3, 2)


@pytest.fixture(params=[OriginalVault, VaultServer])
def new(request):
    with request.param() as server:
        yield server


def move(old, new, *flags):
    """Leaves both servers running."""
    old.stop()
    directory = new.storage if isinstance(new, OriginalVault) else new.dir / "exported"
    done = run_export(old, directory, old.keys, *flags)
    assert done.returncode == 0, done.stdout + done.stderr
    if directory != new.storage:
        done = run_import(new, directory, old.keys)
        assert done.returncode == 0, done.stdout + done.stderr
    new.tls = old.tls
    start_imported(new, old.keys[-old.threshold:], old.root_token)
    old.start().unseal()


def test_mounts_and_kv(new, old):
    fill(old)
    move(old, new)
    found = seen(new.client)
    assert found == holds(found, seen(old.client))
    assert new.client.list("moved/metadata").data["keys"] == ["a/", "empty"]
    assert new.client.write("moved/data/a/b", data={"n": 7}, options={"cas": 6}).data["version"] == 7


@pytest.mark.parametrize("name", engines.PARTS)
def test_engines_and_methods(new, old, name):
    with contextlib.ExitStack() as stack:
        source = engines.Source(old, stack)
        engines.PARTS[name](source)
        move(old, new)
        engines.assert_alike(source, new, old)


@pytest.mark.parametrize("name", "settings tokens wrapping identity mfa logins certificates".split())
def test_access(new, old, name):
    source = access.Source(old)
    getattr(access, name)(source)
    # Our batch tokens end with the move, and the leases of tokens get new names.
    source.requests = [r for r in source.requests if "'hvb." not in repr(r) and not r[2].startswith("sys/leases/lookup/auth/")]
    move(old, new)
    access.assert_alike(source, (old, new))


@pytest.mark.parametrize("kind", ["raft", "file"])
def test_recorded_data_passes_its_checks_back_in_vault(kind, tmp_path):
    if not os.environ.get("VAULT_IMPORT_FIXTURES"):
        pytest.skip("set VAULT_IMPORT_FIXTURES to a directory with data that HashiCorp's Vault has written, and its checks")
    directory = pathlib.Path(os.environ["VAULT_IMPORT_FIXTURES"])
    fixture = json.loads((directory / f"{kind}.json").read_text())
    with tarfile.open(directory / "file.tar.gz") as tar:
        tar.extractall(tmp_path)
    settings = "".join(f'{name} = "{value}"\n' for name, value in fixture["server_settings"].items())
    with OriginalVault() as theirs, VaultServer(settings=settings + EXPORTABLE) as ours:
        done = run_import(ours, directory / "raft.snap" if kind == "raft" else tmp_path / "data", fixture["shares"])
        assert done.returncode == 0, done.stdout + done.stderr
        done = run_export(ours, theirs.storage, fixture["shares"])
        assert done.returncode == 0, done.stdout + done.stderr
        theirs.tls, theirs.settings = Tls(theirs.dir / "tls"), theirs.settings + settings
        checked = subprocess.run([sys.executable, directory / "check", directory / f"{kind}.json", theirs.start().url],
                                 capture_output=True, text=True)
        print(checked.stdout)
        assert checked.returncode == 0, checked.stderr + theirs.fresh_log()[-2000:]
