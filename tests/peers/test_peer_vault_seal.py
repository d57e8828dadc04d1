"""The life of a server with the seal "transit", on ours and on HashiCorp's: initialization, recovery keys and each migration.
Each uses the other as its key service. The responses are equal, except for what differences/ lists."""
import base64
import re
import shutil
import subprocess

import pytest

from compare import Comparison, Text
from harness.transit_seal import seal_block, serve_keys, wait_unsealed
from harness.vault import VaultServer, inherited_environment
from originals import VAULT_ENVIRONMENT, OriginalVault, release

pytestmark = pytest.mark.slow

UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f-]{27}")
WRONG = ["11" * 32 + "01", "22" * 32 + "02"]
VARYING = {"nonce", "verification_nonce", "otp", "encoded_token", "encoded_root_token", "root_token", "cluster_name", "cluster_id",
           "migration_done_at_epoch", "build_date", "server_time_utc", "keys", "keys_base64", "recovery_keys", "recovery_keys_base64"}
GOOD = {"recovery_shares": 3, "recovery_threshold": 2}
BAD_INITS = {
    "secret shares": {**GOOD, "secret_shares": 3, "secret_threshold": 2},
    "secret threshold": {**GOOD, "secret_threshold": 2},
    "pgp keys": {**GOOD, "pgp_keys": ["x"]},
    "nothing": {},
    "no threshold": {"recovery_shares": 3},
    "threshold of one": {"recovery_shares": 3, "recovery_threshold": 1},
    "threshold above shares": {"recovery_shares": 2, "recovery_threshold": 3},
    "too many shares": {"recovery_shares": 256, "recovery_threshold": 3},
    "too few pgp keys": {**GOOD, "recovery_pgp_keys": ["x"]},
}
BAD_REKEYS = {
    "nothing": {},
    "threshold above shares": {"secret_shares": 2, "secret_threshold": 3},
    "backup without pgp keys": {"secret_shares": 2, "secret_threshold": 2, "backup": True},
    "too few pgp keys": {"secret_shares": 2, "secret_threshold": 2, "pgp_keys": ["x"]},
}


def shape(value):
    return f"{len(value)} items" if isinstance(value, list) else "some" if value else value


class Life:
    """Sends requests to one server and keeps the stable part of each response under a name."""

    def __init__(self, server, service, cli):
        self.server, self.service, self.cli = server, service, cli
        self.base, self.seen, self.keys = server.settings, {}, []

    def start(self, *blocks):
        if self.server.process:
            self.server.stop()
        self.server.settings = self.base + "".join(blocks)
        self.server.start()

    def block(self, key, **settings):
        return seal_block(self.service, key, **settings)

    def ask(self, name, line, body=None):
        method, path = line.split()
        response = self.server.client.call(method, path, body)
        got = response.json or {}
        stable = {k: shape(v) if k in VARYING else v for k, v in got.items()}
        if "errors" in got:
            stable["errors"] = [UUID.sub("UUID", text) for text in got["errors"]]
        assert name not in self.seen
        self.seen[name] = {"HTTP status": response.status, **stable}
        return got

    def give(self, name, path, keys, **more):
        return [self.ask(f"{name} {i + 1}", f"PUT sys/{path}", {"key": key, **more}) for i, key in enumerate(keys)][-1]

    def run(self, name, *words, own=False):
        """Runs HashiCorp's command line, or the one that belongs to the server."""
        env = {**inherited_environment(), **VAULT_ENVIRONMENT, "HOME": str(self.server.dir), "VAULT_ADDR": self.server.url,
               "VAULT_TOKEN": self.server.root_token or ""}
        done = subprocess.run([self.server.binary if own else self.cli, *words], env=env, capture_output=True, text=True, check=False)
        text = re.sub(r"(?m)^((?:Cluster \w+|Build Date|Unseal Nonce|(?:Recovery )?Key \d:|Initial Root Token:) +)\S+", r"\1…", done.stdout)
        self.seen[name] = {"exit code": done.returncode, "stdout": Text(UUID.sub("UUID", text))}
        return done.stdout

    def opened(self, name):
        wait_unsealed(self.server)
        self.ask(f"{name}/status", "GET sys/seal-status")
        assert self.server.client.read("cubbyhole/kept").data == {"a": "b"}

    def keep(self, token, keys):
        self.server.root_token, self.keys = token, keys
        self.server.close_clients()
        wait_unsealed(self.server).client.must(self.server.client.write("cubbyhole/kept", a="b"))


def initialize(life):
    life.start(life.block("one"))
    life.ask("new/status", "GET sys/seal-status")
    life.ask("new/health", "GET sys/health")
    life.ask("new/unseal", "PUT sys/unseal", {"key": WRONG[0]})
    for name, body in BAD_INITS.items():
        life.ask(f"init/{name}", "PUT sys/init", body)
    got = life.ask("init/good", "PUT sys/init", GOOD)
    life.keep(got["root_token"], got["recovery_keys"])
    life.opened("init")
    life.ask("init/again", "PUT sys/init", GOOD)
    life.seen["init/settings"] = {"seals": life.server.client.read("sys/config/state/sanitized").data.get("seals")}


def seal_by_hand(life):
    life.ask("by hand/unseal while open", "PUT sys/unseal", {"key": life.keys[0]})
    life.server.seal()
    life.ask("by hand/sealed", "GET sys/seal-status")
    life.ask("by hand/migrate", "PUT sys/unseal", {"key": life.keys[0], "migrate": True})
    life.give("by hand/wrong", "unseal", WRONG)
    life.give("by hand/twice", "unseal", [life.keys[0]] * 2)
    life.ask("by hand/reset", "PUT sys/unseal", {"reset": True})
    life.give("by hand/right", "unseal", life.keys[1:])
    life.opened("by hand")


def generate_root(life):
    started = life.ask("root/start", "PUT sys/generate-root/attempt", {})
    life.give("root/wrong", "generate-root/update", WRONG, nonce=started["nonce"])
    life.ask("root/cancel", "DELETE sys/generate-root/attempt")
    started = life.ask("root/start again", "PUT sys/generate-root/attempt", {})
    encoded = life.give("root/right", "generate-root/update", life.keys[:2], nonce=started["nonce"])["encoded_token"]
    token = bytes(a ^ b for a, b in zip(base64.b64decode(encoded + "=="), started["otp"].encode())).decode()
    assert life.server.client.read("auth/token/lookup-self", by=token).data["policies"] == ["root"]


def rekey_recovery(life):
    at = "rekey-recovery-key"
    life.ask("recovery/idle", f"GET sys/{at}/init")
    life.ask("recovery/idle update", f"PUT sys/{at}/update", {"key": life.keys[0], "nonce": "x"})
    life.ask("recovery/idle verification", f"GET sys/{at}/verify")
    life.ask("recovery/idle verify", f"PUT sys/{at}/verify", {"key": life.keys[0], "nonce": "x"})
    life.ask("recovery/no backup", "GET sys/rekey/recovery-key-backup")
    for name, body in BAD_REKEYS.items():
        life.ask(f"recovery/{name}", f"PUT sys/{at}/init", body)
    body = {"secret_shares": 4, "secret_threshold": 2, "require_verification": True}
    nonce = life.ask("recovery/start", f"PUT sys/{at}/init", body)["nonce"]
    life.ask("recovery/start twice", f"PUT sys/{at}/init", body)
    life.ask("recovery/the other rekey", "GET sys/rekey/init")
    life.ask("recovery/other nonce", f"PUT sys/{at}/update", {"key": life.keys[0], "nonce": "x"})
    life.give("recovery/wrong", f"{at}/update", WRONG, nonce=nonce)
    new = life.give("recovery/right", f"{at}/update", life.keys[:2], nonce=nonce)
    life.ask("recovery/verification", f"GET sys/{at}/verify")
    life.give("recovery/verify", f"{at}/verify", new["keys"][2:], nonce=new["verification_nonce"])
    life.keys = new["keys"]
    life.opened("recovery")


def rekey_root(life):
    life.ask("rekey/idle", "GET sys/rekey/init")
    life.ask("rekey/verification", "PUT sys/rekey/init", {"secret_shares": 1, "secret_threshold": 1, "require_verification": True})
    life.ask("rekey/pgp keys", "PUT sys/rekey/init", {"secret_shares": 1, "secret_threshold": 1, "pgp_keys": ["x"]})
    nonce = life.ask("rekey/start", "PUT sys/rekey/init", {"secret_shares": 5, "secret_threshold": 3})["nonce"]
    life.give("rekey/wrong", "rekey/update", WRONG, nonce=nonce)
    life.give("rekey/right", "rekey/update", life.keys[:2], nonce=nonce)
    life.start(life.block("one"))
    life.opened("rekey")


def migrate(life, name, *blocks):
    life.start(*blocks)
    life.ask(f"{name}/pending", "GET sys/seal-status")
    life.run(f"{name}/vault status", "status")
    life.run(f"{name}/own vault status", "status", own=True)
    life.ask(f"{name}/without the flag", "PUT sys/unseal", {"key": life.keys[0]})
    life.give(f"{name}/wrong", "unseal", WRONG, migrate=True)
    life.ask(f"{name}/first", "PUT sys/unseal", {"key": life.keys[0], "migrate": True})
    life.run(f"{name}/vault operator unseal", "operator", "unseal", "-migrate", life.keys[1])
    life.opened(name)
    life.ask(f"{name}/one share too many", "PUT sys/unseal", {"key": life.keys[2], "migrate": True})


def migrations(life):
    migrate(life, "to another", life.block("one", disabled="true"), life.block("two"))
    life.seen["to another/settings"] = {"seals": life.server.client.read("sys/config/state/sanitized").data.get("seals")}
    life.start(life.block("two"))
    life.opened("old block removed")
    migrate(life, "to shares", life.block("two", disabled="true"))
    life.start(life.block("two", disabled="true"))
    life.ask("disabled block left/sealed", "GET sys/seal-status")
    life.ask("disabled block left/migrate", "PUT sys/unseal", {"key": life.keys[0], "migrate": True})
    life.ask("disabled block left/reset", "PUT sys/unseal", {"reset": True})
    life.give("disabled block left/unseal", "unseal", life.keys[2:])
    life.opened("disabled block left")
    migrate(life, "to transit", life.block("one"))
    life.start(life.block("one"))
    life.opened("restart")


def commands(life, own):
    """The command line on new storage."""
    name = "own commands" if own else "commands"
    life.server.stop()
    shutil.rmtree(life.server.storage)
    life.start(life.block("one"))
    life.run(f"{name}/status before", "status", own=own)
    life.run(f"{name}/init with key shares", "operator", "init", "-key-shares=1", "-key-threshold=1", own=own)
    said = life.run(f"{name}/init", "operator", "init", own=own)
    life.keep(re.search(r"Root Token: (\S+)", said)[1], re.findall(r"Recovery Key \d: (\S+)", said))
    life.run(f"{name}/status", "status", own=own)
    for target in ("barrier", "recovery"):
        said = life.run(f"{name}/rekey {target}", "operator", "rekey", f"-target={target}", "-init", own=own)
        for i, key in enumerate(life.keys[:3]):
            life.run(f"{name}/rekey {target} {i + 1}", "operator", "rekey", f"-target={target}", f"-nonce={UUID.search(said)[0]}", key,
                     own=own)


def test_a_transit_seal_gives_the_same_responses():
    with OriginalVault() as theirs, VaultServer() as ours, OriginalVault() as their_keys, VaultServer() as our_keys:
        for service in (their_keys, our_keys):
            serve_keys(service.start().init_and_unseal(), "one", "two")
        lives = Life(theirs, our_keys, theirs.binary), Life(ours, their_keys, theirs.binary)
        for life in lives:
            for stage in (initialize, seal_by_hand, generate_root, rekey_recovery, rekey_root, migrations):
                stage(life)
            commands(life, own=False)
            commands(life, own=True)
        comparison = Comparison("vault seal", release(theirs.binary, "version"))
    for name, their in lives[0].seen.items():
        comparison.add(name, lives[1].seen[name], their)
    comparison.check()
