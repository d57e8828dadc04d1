"""Backups and the webhook on a server that has missed a change of a secret setting, or lost a record. The server exists only as files, an
etcd and a mock of vault."""
import json
import os
import types

import grpc
import pytest

from harness.api import Api
from harness.pki import Pki
from harness.roster import needs_roster
from harness.server import Server
from harness.unbooted import Unbooted, own_network
from harness.web import Answer, Web

pytestmark = needs_roster

PORT_ETCD, PORT_VAULT = 2379, 8200
MACHINE = {"name": "a", "address": "10.0.0.1", "role": "server", "key": "a" * 64, "voter": True}
OLD_COPY = {"backup-command": "cat >/run/old", "backup-command.version": "1"}


class Etcd(Server):
    """It listens where a server's etcd does, and is the member of that server."""

    def command(self):
        peer, own = (f"https://{MACHINE['address']}:{port}" for port in (PORT_ETCD + 1, PORT_ETCD))
        return [self.binary, "--name=a", f"--data-dir={self.data_dir}", f"--listen-client-urls={own},https://127.0.0.1:{PORT_ETCD}",
                f"--advertise-client-urls={own}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                f"--initial-cluster=a={peer}", "--peer-auto-tls", *self.args]


class Vault(Web):
    """It has the CA's key, and the version 2 of backup-command."""

    sealed = True

    def answer(self, request):
        if self.sealed:
            return Answer(503, b'{"errors": ["Vault is sealed"]}')
        data = {"value": "cat >/run/new", "version": "2", "keys": ["1"], "key_id": "1"}
        return Answer(body=json.dumps({"auth": {"client_token": "token"}, "data": data}).encode())


class Site(Unbooted):
    def __init__(self, directory, ca, identity, etcd, vault):
        super().__init__(directory, ca, identity)
        self.etcd, self.vault = etcd, vault

    def configure(self, config, copy):
        settings = {"version": 1, "id": "1", "ca": (self.dir / "ca.pem").read_text(), "issuer": "1", "vault_storage": "etcd",
                    "cert_ttl_s": 3600, "pod_network": "10.1.0.0/16", "services": [], "config": config}
        self.etcd.Put(key=b"/stead/fleet/settings", value=json.dumps(settings).encode())
        self.etcd.Put(key=b"/stead/fleet/machines/a", value=json.dumps(MACHINE).encode())
        self.join(settings, [MACHINE])
        if copy is not None:
            (self.state / "secrets.json").write_text(json.dumps(copy))

    def back_up(self, *options, status):
        self.run("backup", "--dir=/run/backups", *options, status=status)
        assert os.listdir(self.dir / "run/backups")
        return json.loads((self.state / "backup.json").read_text())

    def receivers(self):
        return [name for name in ("old", "new") if (self.dir / "run" / name).exists()]


@pytest.fixture
def site(tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("all", "vault.a.aaaaaaaa", san=f"IP:127.0.0.1,IP:{MACHINE['address']}")
    with (own_network(MACHINE["address"]),
          Etcd(args=[f"--cert-file={cert}", f"--key-file={key}"]) as etcd,
          Vault(tls=types.SimpleNamespace(cert=cert, key=key), port=PORT_VAULT) as vault):
        etcd.start()
        with Api(f"127.0.0.1:{PORT_ETCD}", grpc.ssl_channel_credentials(pki.ca.read_bytes())) as api:
            yield Site(tmp_path, pki.ca, (cert, key), api, vault)


@pytest.mark.parametrize("copy", [None, {}, OLD_COPY], ids=["no file", "no command", "old command"])
def test_a_backup_fails_if_the_current_command_cannot_be_had(site, copy):
    site.configure({"secrets": {"backup-command": "2"}}, copy)
    assert "not copied: backup-command: this server has no current copy" in site.back_up(status=1)["error"]
    assert site.receivers() == []


@pytest.mark.parametrize("copy", [None, OLD_COPY], ids=["no file", "old command"])
def test_a_backup_fetches_the_command_before_the_agent_has(site, copy):
    site.configure({"secrets": {"backup-command": "2"}}, copy)
    site.vault.sealed = False
    site.back_up(status=0)
    assert site.receivers() == ["new"]


def test_a_current_command_needs_no_vault(site):
    site.configure({"secrets": {"backup-command": "1"}}, OLD_COPY)
    site.back_up(status=0)
    assert site.receivers() == ["old"]


@pytest.mark.parametrize("command, warning", [("cat >/run/old", None), ("true", "has read 0 of"), ("head -c 1000 >/run/old", "has read 1000 of")])
def test_a_command_that_leaves_input_unread_is_warned_of(site, command, warning):
    site.configure({"secrets": {"backup-command": "1"}}, OLD_COPY | {"backup-command": command})
    said = site.run("backup", "--dir=/run/backups", status=0)
    assert warning in said if warning else "backup-command" not in said


def test_a_command_that_was_unset_gets_no_backup_and_missing_credentials_are_not_called_unset(site):
    store = {"backup-to": "s3://backups/site", "backup-s3-endpoint": "http://127.0.0.1:9000"}
    site.configure({"all": store, "secrets": {"backup-s3-credentials": "2"}}, OLD_COPY)
    error = site.back_up("--without-quorum", status=1)["error"]
    assert site.receivers() == [] and "no current copy of backup-s3-credentials" in error


@pytest.mark.parametrize("record", [None, "", "{}"], ids=["no file", "emptied", "no checked file"])
def test_the_oldest_backup_stays_while_none_is_known_to_be_complete(site, record):
    site.configure({}, None)
    directory = site.dir / "run/backups"
    directory.mkdir()
    oldest, newer = (directory / f"stead-1-a-2020010{day}T000000Z.tar" for day in (1, 2))
    for path in oldest, newer, directory / "notes":
        path.touch()
    if record is not None:
        (site.state / "backup.json").write_text(record)
    made = os.path.basename(site.back_up("--keep=1", status=0)["file"])
    assert sorted(os.listdir(directory)) == ["notes", oldest.name, made]


@pytest.mark.parametrize("secrets, status, messages", [({"webhook": "1"}, 0, 1), ({"webhook": "2"}, 1, 0), ({}, 0, 0)],
                         ids=["current", "changed", "unset"])
def test_only_the_current_webhook_is_called(site, secrets, status, messages):
    with Web({"/old": b""}) as receiver:
        site.configure({"secrets": secrets}, {"webhook": f"{receiver.url}/old", "webhook.version": "1"})
        (site.dir / "run/stead-fleet").mkdir()
        site.run("webhook", status=status)
        assert len(receiver.requests) == messages
