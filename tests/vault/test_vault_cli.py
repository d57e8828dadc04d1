"""The vault command line against a stub: what it asks for, and every byte it prints.

VAULT_BIN names the program (default build/bin/vault); with upstream's the table of outputs checks
itself, but for what is ours alone."""
import base64
import hashlib
import hmac
import json
import os
import pathlib
import pty
import stat
import subprocess
import termios
import time

import pytest

from vault_stub import Stub, envelope

ROOT = pathlib.Path(__file__).parents[2]
VAULT = os.environ.get("VAULT_BIN", str(ROOT / "build" / "bin" / "vault"))
pytestmark = pytest.mark.skipif(not os.access(VAULT, os.X_OK), reason=f"no vault at {VAULT}")

SEALED = {"type": "shamir", "initialized": True, "sealed": True, "t": 3, "n": 5, "progress": 1,
          "nonce": "abc", "version": "1.14.2", "build_date": "2023-08-24T13:19:12Z",
          "migration": False, "recovery_seal": False, "storage_type": "file"}
OPEN = {**SEALED, "sealed": False, "progress": 0, "nonce": "", "cluster_name": "vault-cluster-1",
        "cluster_id": "id"}
LEADER = {"ha_enabled": False, "is_self": False, "active_time": "0001-01-01T00:00:00Z",
          "leader_address": "", "leader_cluster_address": "", "performance_standby": False,
          "performance_standby_last_remote_wal": 0}
AUTH = {"client_token": "hvs.t", "accessor": "acc", "policies": ["default", "dev"],
        "token_policies": ["default", "dev"], "metadata": {"username": "ann"},
        "lease_duration": 2764800, "renewable": True, "entity_id": "", "token_type": "service",
        "orphan": True, "mfa_requirement": None, "num_uses": 0}
KV2 = (200, envelope({"path": "kv/", "type": "kv", "options": {"version": "2"}}))
META = {"created_time": "2023-07-22T05:20:00.123456789Z", "custom_metadata": None,
        "deletion_time": "", "destroyed": False, "version": 1}
META_TABLE = """======= Metadata =======
Key                Value
---                -----
created_time       2023-07-22T05:20:00.123456789Z
custom_metadata    <nil>
deletion_time      n/a
destroyed          false
version            1
"""
TOKEN_TABLE = """Key                    Value
---                    -----
token                  hvs.t
token_accessor         acc
token_duration         768h
token_renewable        true
token_policies         ["default" "dev"]
identity_policies      []
policies               ["default" "dev"]
token_meta_username    ann
"""
NONE = (204, None)


class Cli:
    def __init__(self, home):
        self.home = home
        self.stubs = []

    def stub(self, answers, **kw):
        self.stubs.append(Stub(answers, **kw))
        return self.stubs[-1]

    def env(self, stub, **env):
        return {"PATH": os.environ["PATH"], "HOME": str(self.home), "VAULT_ADDR": stub.url,
                "VAULT_TOKEN": "tok", **env}

    def run(self, stub, *args, stdin="", **env):
        full = {k: v for k, v in self.env(stub, **env).items() if v is not None}
        return subprocess.run([VAULT, *args], env=full, input=stdin, capture_output=True, text=True,
                              timeout=30)


@pytest.fixture
def cli(tmp_path):
    c = Cli(tmp_path)
    yield c
    for s in c.stubs:
        s.close()


# command line, answers, exit code, stdout, the requests with their bodies
TABLE = [
    (["read", "secret/foo"],
     {"GET /v1/secret/foo": (200, envelope({"bar": "bacon"}, lease_duration=2764800))}, 0,
     "Key                 Value\n---                 -----\n"
     "refresh_interval    768h\nbar                 bacon\n", [("GET /v1/secret/foo", None)]),
    (["read", "/secret/foo/", "a=b c", "d=1"], {"GET /v1/secret/foo": (200, envelope({"x": 1}))}, 0,
     "Key    Value\n---    -----\nx      1\n", [("GET /v1/secret/foo?a=b+c&d=1", None)]),
    (["read", "-field=bar", "secret/foo"], {"GET /v1/secret/foo": (200, envelope({"bar": "x"}))}, 0,
     "x", None),
    (["read", "-format=raw", "secret/foo"], {"GET /v1/secret/foo": (200, b'{"data":{"a":1}}\n')}, 0,
     '{"data":{"a":1}}\n', None),
    (["read", "secret/with space"], {"GET /v1/secret/with%20space": (200, envelope({"x": 1}))}, 0,
     "Key    Value\n---    -----\nx      1\n", None),
    (["list", "secret"], {"GET /v1/secret?list=true": (200, envelope({"keys": ["b", "a/"]}))}, 0,
     "Keys\n----\na/\nb\n", None),
    (["list", "-format=json", "secret"],
     {"GET /v1/secret?list=true": (200, envelope({"keys": ["b", "a/"]}))}, 0,
     '[\n  "b",\n  "a/"\n]\n', None),
    (["list", "-format=json", "secret"], {}, 2, "{}\n", None),
    (["write", "secret/foo", "bar=bacon", "n=1", "n=2"], {"PUT /v1/secret/foo": NONE}, 0,
     "Success! Data written to: secret/foo\n",
     [("PUT /v1/secret/foo", {"bar": "bacon", "n": ["1", "2"]})]),
    (["write", "-f", "transit/keys/foo"], {"PUT /v1/transit/keys/foo": NONE}, 0,
     "Success! Data written to: transit/keys/foo\n", [("PUT /v1/transit/keys/foo", None)]),
    (["delete", "secret/foo"], {"DELETE /v1/secret/foo": NONE}, 0,
     "Success! Data deleted (if it existed) at: secret/foo\n", None),
    (["patch", "secret/foo", "a=1"], {"PATCH /v1/secret/foo": NONE}, 0,
     "Success! Data written to: secret/foo\n", [("PATCH /v1/secret/foo", {"a": "1"})]),
    (["unwrap", "hvs.w"], {"PUT /v1/sys/wrapping/unwrap": (200, envelope({"a": "1"}))}, 0,
     "Key    Value\n---    -----\na      1\n",
     [("PUT /v1/sys/wrapping/unwrap", {"token": "hvs.w"})]),
    # kv
    (["kv", "get", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2,
      "GET /v1/kv/data/x": (200, envelope({"data": {"a": "1"}, "metadata": META}))}, 0,
     f"== Secret Path ==\nkv/data/x\n\n{META_TABLE}\n== Data ==\nKey    Value\n---    -----\n"
     "a      1\n", None),
    (["kv", "get", "-mount=kv", "-version=3", "-field=a", "x"],
     {"GET /v1/sys/internal/ui/mounts/kv": KV2,
      "GET /v1/kv/data/x?version=3": (200, envelope({"data": {"a": "1"}, "metadata": META}))}, 0,
     "1", None),
    (["kv", "get", "kv/gone"],
     {"GET /v1/sys/internal/ui/mounts/kv/gone": KV2,
      "GET /v1/kv/data/gone": (404, envelope({"data": None, "metadata": META}))}, 0,
     f"== Secret Path ==\nkv/data/gone\n\n{META_TABLE}\n", None),
    (["kv", "get", "secret/foo"],
     {"GET /v1/sys/internal/ui/mounts/secret/foo": (200, envelope({"path": "secret/",
                                                                   "options": {"version": "1"}})),
      "GET /v1/secret/foo": (200, envelope({"a": "1"}))}, 0,
     "== Data ==\nKey    Value\n---    -----\na      1\n", None),
    (["kv", "put", "-cas=0", "kv/x", "a=1"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PUT /v1/kv/data/x": (200, envelope(META))}, 0,
     f"== Secret Path ==\nkv/data/x\n\n{META_TABLE}",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None),
      ("PUT /v1/kv/data/x", {"data": {"a": "1"}, "options": {"cas": 0}})]),
    (["kv", "patch", "-remove-data=b", "kv/x", "a=1"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PATCH /v1/kv/data/x": (200, envelope(META))}, 0,
     f"== Secret Path ==\nkv/data/x\n\n{META_TABLE}",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None),
      ("PATCH /v1/kv/data/x", {"data": {"a": "1", "b": None}, "options": {}})]),
    (["kv", "patch", "kv/x", "a=2"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PATCH /v1/kv/data/x": (405, {"errors": []}),
      "GET /v1/kv/data/x": (200, envelope({"data": {"a": "1", "k": "v"}, "metadata": META})),
      "PUT /v1/kv/data/x": (200, envelope(META))}, 0,
     f"== Secret Path ==\nkv/data/x\n\n{META_TABLE}",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None),
      ("PATCH /v1/kv/data/x", {"data": {"a": "2"}, "options": {}}), ("GET /v1/kv/data/x", None),
      ("PUT /v1/kv/data/x", {"data": {"a": "2", "k": "v"}, "options": {"cas": 1}})]),
    (["kv", "list", "kv/"],
     {"GET /v1/sys/internal/ui/mounts/kv": KV2,
      "GET /v1/kv/metadata?list=true": (200, envelope({"keys": ["x"]}))}, 0, "Keys\n----\nx\n", None),
    (["kv", "delete", "-versions=1,2", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PUT /v1/kv/delete/x": NONE}, 0,
     "Success! Data deleted (if it existed) at: kv/delete/x\n",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None),
      ("PUT /v1/kv/delete/x", {"versions": ["1", "2"]})]),
    (["kv", "undelete", "-versions=1", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PUT /v1/kv/undelete/x": NONE}, 0,
     "Success! Data written to: kv/undelete/x\n", None),
    (["kv", "destroy", "-versions=1", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PUT /v1/kv/destroy/x": NONE}, 0,
     "Success! Data written to: kv/destroy/x\n", None),
    (["kv", "rollback", "-version=1", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2,
      "GET /v1/kv/data/x?version=1": (200, envelope({"data": {"a": "1"}, "metadata": META})),
      "GET /v1/kv/data/x": (200, envelope({"data": None, "metadata": {**META, "version": 4}})),
      "PUT /v1/kv/data/x": (200, envelope(META))}, 0,
     f"== Secret Path ==\nkv/data/x\n\n{META_TABLE}",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None), ("GET /v1/kv/data/x", None),
      ("GET /v1/kv/data/x?version=1", None),
      ("PUT /v1/kv/data/x", {"data": {"a": "1"}, "options": {"cas": 4}})]),
    (["kv", "metadata", "put", "-max-versions=5", "-custom-metadata=a=b,c", "kv/x"],
     {"GET /v1/sys/internal/ui/mounts/kv/x": KV2, "PUT /v1/kv/metadata/x": NONE}, 0,
     "Success! Data written to: kv/metadata/x\n",
     [("GET /v1/sys/internal/ui/mounts/kv/x", None),
      ("PUT /v1/kv/metadata/x", {"max_versions": 5, "custom_metadata": {"a": "b,c"}})]),
    (["kv", "enable-versioning", "secret"], {"POST /v1/sys/mounts/secret/tune": NONE}, 0,
     "Success! Tuned the secrets engine at: secret/\n",
     [("POST /v1/sys/mounts/secret/tune", {"options": {"version": "2"}})]),
    # mounts
    (["secrets", "enable", "pki"], {"POST /v1/sys/mounts/pki": NONE}, 0,
     "Success! Enabled the pki secrets engine at: pki/\n", None),
    (["secrets", "disable", "pki"], {"DELETE /v1/sys/mounts/pki": NONE}, 0,
     "Success! Disabled the secrets engine (if it existed) at: pki/\n", None),
    (["secrets", "tune", "-max-lease-ttl=72h", "pki/"], {"POST /v1/sys/mounts/pki/tune": NONE}, 0,
     "Success! Tuned the secrets engine at: pki/\n",
     [("POST /v1/sys/mounts/pki/tune", {"max_lease_ttl": "72h"})]),
    (["auth", "tune", "-user-lockout-threshold=3", "-user-lockout-duration=10m",
      "-user-lockout-counter-reset-duration=1h", "-user-lockout-disable=false", "userpass/"],
     {"POST /v1/sys/auth/userpass/tune": NONE}, 0, "Success! Tuned the auth method at: userpass/\n",
     [("POST /v1/sys/auth/userpass/tune",
       {"user_lockout_config": {"lockout_threshold": "3", "lockout_duration": "10m",
                                "lockout_counter_reset_duration": "1h",
                                "lockout_disable": False}})]),
    (["secrets", "move", "a", "b/"],
     {"POST /v1/sys/remount": (200, envelope({"migration_id": "m1"})),
      "GET /v1/sys/remount/status/m1": (200, envelope({"migration_info": {"status": "success"}}))},
     0, "Started moving secrets engine a/ to b/, with migration ID m1\n"
     "Success! Finished moving secrets engine a/ to b/, with migration ID m1\n",
     [("POST /v1/sys/remount", {"from": "a/", "to": "b/"}),
      ("GET /v1/sys/remount/status/m1", None)]),
    *((["auth", "move", f"{prefix}a", f"{prefix}b/"], {"POST /v1/sys/remount": NONE}, 0,
       f"Success! Moved auth method {prefix}a/ to: {prefix}b/\n", [("POST /v1/sys/remount", {"from": "auth/a/", "to": "auth/b/"})])
      for prefix in ("auth/", "")),
    (["secrets", "list"],
     {"GET /v1/sys/mounts": (200, envelope({"secret/": {"type": "kv", "accessor": "kv_1",
                                                        "description": "d"},
                                            "cubbyhole/": {"type": "cubbyhole",
                                                           "accessor": "c_1"}}))}, 0,
     "Path          Type         Accessor    Description\n"
     "----          ----         --------    -----------\n"
     "cubbyhole/    cubbyhole    c_1         n/a\n"
     "secret/       kv           kv_1        d\n", None),
    (["auth", "enable", "-path=u", "userpass"], {"POST /v1/sys/auth/u": NONE}, 0,
     "Success! Enabled userpass auth method at: u/\n", None),
    (["auth", "disable", "u"], {"DELETE /v1/sys/auth/u": NONE}, 0,
     "Success! Disabled the auth method (if it existed) at: u/\n", None),
    # audit, policies, leases
    (["audit", "enable", "file", "file_path=/x"], {"PUT /v1/sys/audit/file": NONE}, 0,
     "Success! Enabled the file audit device at: file/\n",
     [("PUT /v1/sys/audit/file", {"type": "file", "description": "", "local": False,
                                  "options": {"file_path": "/x"}})]),
    (["audit", "disable", "file"], {"DELETE /v1/sys/audit/file": NONE}, 0,
     "Success! Disabled audit device (if it was enabled) at: file/\n", None),
    (["audit", "list"], {"GET /v1/sys/audit": (200, envelope({}))}, 2,
     "No audit devices are enabled.\n", None),
    (["policy", "list"], {"GET /v1/sys/policies/acl?list=true": (200, envelope(
        {"keys": ["default", "root"]}))}, 0, "default\nroot\n", None),
    (["policy", "read", "App"], {"GET /v1/sys/policies/acl/app": (200, envelope(
        {"name": "app", "policy": "path \"x\" {}\n\n"}))}, 0, 'path "x" {}\n', None),
    (["policy", "delete", "app"], {"DELETE /v1/sys/policies/acl/app": NONE}, 0,
     "Success! Deleted policy: app\n", None),
    (["lease", "revoke", "-sync", "db/1"], {"PUT /v1/sys/leases/revoke": NONE}, 0,
     "Success! Revoked lease: db/1\n",
     [("PUT /v1/sys/leases/revoke", {"sync": True, "lease_id": "db/1"})]),
    (["lease", "revoke", "-force", "-prefix", "db"], {"PUT /v1/sys/leases/revoke-force/db": NONE}, 0,
     "Success! Force revoked any leases with prefix: db\n", None),
    (["lease", "renew", "-increment=1h", "db/1"],
     {"PUT /v1/sys/leases/renew": (200, envelope(None, lease_id="db/1", lease_duration=3600,
                                                 renewable=True))}, 0,
     "Key                Value\n---                -----\nlease_id           db/1\n"
     "lease_duration     1h\nlease_renewable    true\n",
     [("PUT /v1/sys/leases/renew", {"lease_id": "db/1", "increment": 3600})]),
    # tokens
    (["token-renew", "hvs.t", "600"], {"POST /v1/auth/token/renew": (200, envelope(None, auth=AUTH))}, 0, None,
     [("POST /v1/auth/token/renew", {"token": "hvs.t", "increment": 600})]),
    (["token", "create", "-policy=dev", "-ttl=1h"],
     {"POST /v1/auth/token/create": (200, envelope(None, auth=AUTH))}, 0, TOKEN_TABLE,
     [("POST /v1/auth/token/create",
       {"type": "service", "ttl": "1h", "policies": ["dev"], "renewable": True, "no_parent": False,
        "no_default_policy": False, "num_uses": 0})]),
    (["token", "revoke", "-self"], {"PUT /v1/auth/token/revoke-self": NONE}, 0,
     "Success! Revoked token (if it existed)\n", None),
    (["token", "capabilities", "secret/x"],
     {"POST /v1/sys/capabilities-self": (200, envelope({"secret/x": ["update", "read"],
                                                        "capabilities": ["update", "read"]}))}, 0,
     "read, update\n", [("POST /v1/sys/capabilities-self", {"paths": ["secret/x"]})]),
    # operator
    (["status"], {"GET /v1/sys/seal-status": (200, SEALED), "GET /v1/sys/leader": (200, LEADER)}, 2,
     "Key                Value\n---                -----\nSeal Type          shamir\n"
     "Initialized        true\nSealed             true\nTotal Shares       5\n"
     "Threshold          3\nUnseal Progress    1/3\nUnseal Nonce       abc\n"
     "Version            1.14.2\nBuild Date         2023-08-24T13:19:12Z\n"
     "Storage Type       file\nHA Enabled         false\n", None),
    (["status"], {"GET /v1/sys/seal-status": (200, OPEN),
                  "GET /v1/sys/leader": (200, {**LEADER, "ha_enabled": True})}, 0,
     "Key                    Value\n---                    -----\n"
     "Seal Type              shamir\nInitialized            true\n"
     "Sealed                 false\nTotal Shares           5\nThreshold              3\n"
     "Version                1.14.2\nBuild Date             2023-08-24T13:19:12Z\n"
     "Storage Type           file\nCluster Name           vault-cluster-1\n"
     "Cluster ID             id\nHA Enabled             true\nHA Cluster             n/a\n"
     "HA Mode                standby\nActive Node Address    <none>\n", None),
    (["status"], {"GET /v1/sys/seal-status": (200, SEALED),
                  "GET /v1/sys/leader": (503, {"errors": ["Vault is sealed"]})}, 2, None, None),
    (["operator", "init", "-status"], {"GET /v1/sys/init": (200, {"initialized": False})}, 2,
     "Vault is not initialized\n", None),
    (["read", "-field=is_self", "sys/leader"], {"GET /v1/sys/leader": (200, LEADER)}, 0, "false", None),
    (["read", "sys/init"], {"GET /v1/sys/init": (200, {"initialized": True})}, 0,
     "Key            Value\n---            -----\ninitialized    true\n", None),
    (["operator", "seal"], {"PUT /v1/sys/seal": NONE}, 0, "Success! Vault is sealed.\n", None),
    (["operator", "rotate"],
     {"PUT /v1/sys/rotate": NONE, "GET /v1/sys/key-status": (200, envelope(
         {"term": 2, "install_time": "2023-07-22T05:20:00Z", "encryptions": 7}))}, 0,
     "Success! Rotated key\n\nKey Term            2\nInstall Time        22 Jul 23 05:20 UTC\n"
     "Encryption Count    7\n", None),
    (["operator", "unseal", "KEY"],
     {"PUT /v1/sys/unseal": (200, SEALED), "GET /v1/sys/leader": (200, LEADER)}, 0, None,
     [("PUT /v1/sys/unseal", {"key": "KEY", "migrate": False}), ("GET /v1/sys/leader", None)]),
    (["operator", "generate-root", "-decode=AwEC", "-otp=abc"], {}, 0, "bca", []),
    # 2016
    (["mount", "pki"], {"POST /v1/sys/mounts/pki": NONE}, 0,
     "Successfully mounted 'pki' at 'pki'!\n", None),
    (["mount", "postgres"], {"POST /v1/sys/mounts/postgresql": NONE}, 0,
     "Successfully mounted 'postgresql' at 'postgresql'!\n", None),
    (["unmount", "pki"], {"DELETE /v1/sys/mounts/pki": NONE}, 0, "Successfully unmounted 'pki'!\n",
     None),
    (["remount", "a", "b"], {"POST /v1/sys/remount": NONE}, 0,
     "Successfully remounted from 'a' to 'b'!\n", None),
    (["auth-enable", "userpass"], {"POST /v1/sys/auth/userpass": NONE}, 0,
     "Successfully enabled 'userpass' at 'userpass'!\n", None),
    (["revoke", "db/1"], {"PUT /v1/sys/leases/revoke": NONE}, 0,
     "Success! Revoked the secret with ID 'db/1', if it existed.\n", None),
    (["seal"], {"PUT /v1/sys/seal": NONE}, 0, "Vault is now sealed.\n", None),
    (["unseal", "KEY"], {"PUT /v1/sys/unseal": (200, OPEN)}, 0,
     "Sealed: false\nKey Shares: 5\nKey Threshold: 3\nUnseal Progress: 0\nUnseal Nonce: \n",
     [("PUT /v1/sys/unseal", {"key": "KEY"})]),
    (["token-create"], {"POST /v1/auth/token/create": (200, envelope(None, auth=AUTH))}, 0, None,
     None),
    (["policies"], {"GET /v1/sys/policies/acl?list=true": (200, envelope({"keys": ["root"]}))}, 0,
     "root\n", None),
    (["key-status"], {"GET /v1/sys/key-status": (200, {"term": 1, "install_time":
                                                       "2023-07-22T05:20:00Z"})}, 0, None, None),
    # instead of sending
    (["write", "-output-curl-string", "secret/foo", "a=it's"], {}, 0, None, []),
    (["write", "-output-policy", "secret/foo", "a=1"], {}, 0,
     'path "secret/foo" {\n  capabilities = ["create", "update"]\n}\n', []),
    (["kv", "get", "-output-policy", "kv/x"], {"GET /v1/sys/internal/ui/mounts/kv/x": KV2}, 0,
     'path "kv/data/x" {\n  capabilities = ["read"]\n}\n',
     [("GET /v1/sys/internal/ui/mounts/kv/x", None)]),
    (["read", "-output-policy", "sys/seal-backend-status"], {}, 0,
     'path "sys/seal-backend-status" {\n  capabilities = ["read"]\n}\n', []),
    (["secrets", "list", "-output-policy"], {}, 0,
     'path "sys/mounts" {\n  capabilities = ["read"]\n}\n', []),
]


@pytest.mark.parametrize("args,answers,code,out,asked", TABLE,
                         ids=[" ".join(row[0])[:60] for row in TABLE])
def test_command(cli, args, answers, code, out, asked):
    stub = cli.stub(answers)
    done = cli.run(stub, *args)
    assert done.returncode == code, done.stderr
    if out is not None:
        assert done.stdout == out
    if asked is not None:
        assert [(f"{a['method']} {a['path']}", a["body"]) for a in stub.asked] == asked


ERRORS = [
    (["read", "secret/none"], {}, 2, "No value found at secret/none\n"),
    (["list", "secret"], {"GET /v1/secret?list=true": (200, envelope({"x": 1}))}, 2,
     "No entries found at secret\n"),
    (["write", "secret/x"], {}, 1, "Must supply data or use -force\n"),
    (["write", "secret/x", "a=1"], {"PUT /v1/secret/x": (403, {"errors": ["permission denied"]})}, 2,
     "Error writing data to secret/x: Error making API request.\n\nURL: PUT {url}/v1/secret/x\n"
     "Code: 403. Errors:\n\n* permission denied\n"),
    (["read", "secret/x"], {"GET /v1/secret/x": (503, {"errors": ["Vault is sealed"]})}, 2,
     "Error reading secret/x: Error making API request.\n\nURL: GET {url}/v1/secret/x\n"
     "Code: 503. Errors:\n\n* Vault is sealed\n"),
    (["read", "secret/x"], {"GET /v1/secret/x": (502, b"<html>bad</html>")}, 2,
     "Error reading secret/x: Error making API request.\n\nURL: GET {url}/v1/secret/x\n"
     "Code: 502. Raw Message:\n\n<html>bad</html>\n"),
    (["read", "-field=no", "secret/x"], {"GET /v1/secret/x": (200, envelope({"a": 1}))}, 1,
     'Field "no" not present in secret\n'),
    (["read", "-format=xml", "secret/x"], {}, 1, "Invalid output format: xml\n"),
    (["read"], {}, 1, "Not enough arguments (expected at least 1, got 0)\n"),
    (["policy", "read", "nope"], {}, 2, "No policy named: nope\n"),
    (["operator", "rekey", "-nonce=x", "KEY"],
     {"GET /v1/sys/rekey/init": (200, {"started": False})}, 1,
     'No rekey is in progress. Start a rekey process by running "vault operator\nrekey -init".\n'),
    (["lease", "revoke", "-force", "x"], {}, 1,
     "Specifying -force requires also specifying -prefix\n"),
    (["raed", "x"], {}, 127, 'vault: unknown command "raed"; did you mean "read"?\n'),
    (["read", "-feild=x", "y"], {}, 1, "unknown flag '-feild'; did you mean '--field'?\n"),
    (["events"], {}, 1, "vault events is not supported by this vault\n"),
]


@pytest.mark.parametrize("args,answers,code,err", ERRORS, ids=[" ".join(r[0]) for r in ERRORS])
def test_error(cli, args, answers, code, err):
    stub = cli.stub(answers)
    done = cli.run(stub, *args)
    assert (done.returncode, done.stderr, done.stdout) == (code, err.format(url=stub.url), "")


@pytest.mark.parametrize("given,shown", [
    ("http://ann:plum@HOST", "Stepped down: http://***@HOST"), ("ann:plum:@plum@HOST", "'***@HOST'"),
    ("http://ann:pl/u#m@HOST", "http://***@HOST"), ("ftp://ann@HOST", "'ftp://***@HOST'"), ("ftp://HOST/a:b@c", "'ftp://HOST/a:b@c'"),
    ("ftp://ann:/plum@HOST", "'ftp://***@HOST'"), ("ftp://ann:p@l/um@HOST", "'ftp://***@HOST'")])
def test_an_address_is_shown_without_its_password(cli, given, shown):
    stub = cli.stub({"PUT /v1/sys/step-down": NONE})
    host = stub.url.removeprefix("http://")
    done = cli.run(stub, "operator", "step-down", VAULT_ADDR=given.replace("HOST", host))
    assert shown.replace("HOST", host) in done.stdout + done.stderr


@pytest.mark.parametrize("form", ["table", "json"])
def test_the_nodes_to_unseal_are_shown_without_their_passwords(cli, form):
    stub = cli.stub({"GET /v1/sys/seal-status": NONE})
    done = cli.run(stub, "operator", "unseal", f"-format={form}", "-nodes=" + stub.url.replace("://", "://ann:plum@"), "share")
    for said in done.stdout, done.stderr:
        assert stub.url.replace("://", "://***@") in said and "plum" not in said


def test_headers_carry_token_namespace_and_wrapping(cli):
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))})
    cli.run(stub, "read", "-wrap-ttl=60s", "-header=X-Own=1,2", "secret/x", VAULT_NAMESPACE="ns1")
    headers = {k.lower(): v for k, v in stub.asked[0]["headers"].items()}
    assert headers["x-vault-token"] == "tok"
    assert headers["x-vault-request"] == "true"
    assert headers["x-vault-namespace"] == "ns1"
    assert headers["x-vault-wrap-ttl"] == "60s"


def test_a_token_may_end_with_a_newline_but_no_header_may_contain_one(cli):
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))})
    for env in ({"VAULT_TOKEN": "hidden\nline"}, {"VAULT_NAMESPACE": "hidden\n"}):
        done = cli.run(stub, "read", "secret/x", **env)
        assert done.returncode == 2 and "contains a newline" in done.stderr and "hidden" not in done.stderr
    assert cli.run(stub, "read", "secret/x", VAULT_TOKEN="tok\r\n").returncode == 0
    assert [asked["headers"]["X-Vault-Token"] for asked in stub.asked] == ["tok"]


def test_what_has_no_effect_is_named(cli):
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))})

    def warning(**env):
        done = cli.run(stub, "read", "-field=a", "secret/x", **env)
        assert (done.returncode, done.stdout) == (0, "1")
        return done.stderr
    for name in ("VAULT_HEADERS", "VAULT_SRV_LOOKUP"):
        assert warning(**{name: "1"}) == f"WARNING! {name} has no effect here\n"


def test_a_token_helper_keeps_the_token(cli, tmp_path):
    stub = cli.stub({"GET /v1/auth/token/lookup-self": (200, envelope({"id": "secret", "policies": []}))})
    helper = tmp_path / "helper"
    helper.write_text('#!/bin/sh\nif [ "$1" = store ]; then cat >"$0.kept"; else cat "$0.kept"; fi\n')
    helper.chmod(0o700)
    (tmp_path / ".vault").write_text(f'token_helper = "{helper}"')
    assert cli.run(stub, "login", "secret").returncode == 0
    cli.run(stub, "token", "lookup", VAULT_TOKEN="")
    assert stub.asked[-1]["headers"]["X-Vault-Token"] == "secret"
    helper.write_text("#!/bin/sh\nexit 1\n")
    assert cli.run(stub, "login", "secret").returncode == 2
    assert not (tmp_path / ".vault-token").exists()
    (tmp_path / ".vault").write_text('token_helper = "')
    assert "no token_helper is used" in cli.run(stub, "login", "secret").stderr


def test_the_rate_of_requests_is_limited(cli):
    stub, began = cli.stub({}), time.monotonic()
    cli.run(stub, "kv", "get", "secret/x", VAULT_RATE_LIMIT="4:1")
    assert len(stub.asked) == 2 and time.monotonic() - began >= 0.25


def test_a_redirect_is_followed_once_with_body_and_token(cli):
    active = cli.stub({"PUT /v1/secret/x": NONE})
    standby = cli.stub({"PUT /v1/secret/x": (307, None, {"Location": f"{active.url}/v1/secret/x"})})
    done = cli.run(standby, "write", "secret/x", "a=1")
    assert done.returncode == 0
    assert active.asked[0]["body"] == {"a": "1"}
    assert active.asked[0]["headers"]["X-Vault-Token"] == "tok"


def test_retries_only_when_told_to(cli):
    answers = [(500, {"errors": ["x"]}), (200, envelope({"a": 1}))]
    stub = cli.stub({"GET /v1/secret/x": list(answers)})
    assert cli.run(stub, "read", "secret/x").returncode == 2
    stub = cli.stub({"GET /v1/secret/x": list(answers)})
    assert cli.run(stub, "read", "secret/x", VAULT_MAX_RETRIES="1").returncode == 0
    assert len(stub.asked) == 2


def test_a_unix_socket_is_an_address(cli, tmp_path):
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))}, unix=str(tmp_path / "s"))
    assert cli.run(stub, "read", "-field=a", "secret/x").stdout == "1"


def test_tls_checks_the_certificate_and_its_name(cli, tmp_path):
    key, cert = tmp_path / "key.pem", tmp_path / "cert.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key,
                    "-out", cert, "-days", "2", "-subj", "/CN=vault.example",
                    "-addext", "subjectAltName=DNS:vault.example"], check=True, capture_output=True)
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))}, tls=(cert, key))
    read = ["read", "-field=a"]
    assert cli.run(stub, *read, "secret/x").returncode == 2
    assert cli.run(stub, *read, f"-ca-cert={cert}", "secret/x").returncode == 2
    assert cli.run(stub, *read, f"-ca-cert={cert}", "-tls-server-name=vault.example",
                   "secret/x").stdout == "1"
    assert cli.run(stub, *read, "secret/x", VAULT_CACERT_BYTES=cert.read_text(),
                   VAULT_TLS_SERVER_NAME="vault.example").stdout == "1"
    assert cli.run(stub, *read, "secret/x", VAULT_SKIP_VERIFY="true").stdout == "1"


def test_a_socket_that_is_missing_is_named(tmp_path):
    done = subprocess.run([VAULT, "status"], env={"HOME": str(tmp_path), "VAULT_ADDR": "unix:///none/vault.sock", "VAULT_MAX_RETRIES": "0"},
                          capture_output=True, text=True)
    assert done.returncode == 1 and "connect to the socket /none/vault.sock" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")
def test_who_names_an_authority_trusts_no_other(cli, tmp_path):
    """The server's certificate is one of the system's authorities, in a file and by its hash."""
    def openssl(*words):
        return subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True, text=True).stdout
    system = tmp_path / "system"
    system.mkdir()
    for name in "server", "other":
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", tmp_path / f"{name}.key", "-days", "2",
                "-out", tmp_path / f"{name}.pem", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1")
    server, other = tmp_path / "server.pem", tmp_path / "other.pem"
    for name in "ca-certificates.crt", openssl("x509", "-in", server, "-noout", "-hash").strip() + ".0":
        (system / name).write_text(server.read_text())
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"a": 1}))}, tls=(server, tmp_path / "server.key"))
    def read(**env):
        inside = f"mount --bind {system} /etc/ssl/certs; exec {VAULT} read -field=a secret/x"
        return subprocess.run(["unshare", "--mount", "sh", "-ec", inside],
                              env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "VAULT_ADDR": stub.url, **env},
                              capture_output=True, text=True, timeout=20)
    assert read().stdout == "1"
    assert read(VAULT_CACERT=str(server)).stdout == "1"
    assert read(VAULT_CAPATH=str(tmp_path)).stdout == "1"
    (tmp_path / "others").mkdir()
    (tmp_path / "others/other.pem").write_text(other.read_text())
    for env in ({"VAULT_CACERT": str(other)}, {"VAULT_CACERT_BYTES": other.read_text()}, {"VAULT_CAPATH": str(tmp_path / "others")}):
        done = read(**env)
        assert done.returncode == 2 and "certificate" in done.stderr, done


def test_values_come_from_stdin_and_files(cli, tmp_path):
    stub = cli.stub({"PUT /v1/secret/x": NONE})
    (tmp_path / "f").write_text("from file\n")
    cli.run(stub, "write", "secret/x", f"a=@{tmp_path}/f", "b=-", "c=\\@d", stdin="in\n")
    assert stub.asked[0]["body"] == {"a": "from file\n", "b": "in\n", "c": "@d"}
    cli.run(stub, "write", "secret/x", "-", stdin='{"n": 12345678901234567890, "l": [1]}')
    assert '"n":12345678901234567890' in stub.asked[1]["text"]


# {}: where a value comes from, as an argument, of a name, or as a file's own name.
@pytest.mark.parametrize("command", [
    "kv put secret/x {arg}", "kv put secret/x a=1 b={arg}", "kv patch secret/x {arg}",
    "kv patch secret/x a={arg}", "write secret/x {arg}", "write secret/x a={arg}",
    "write -force secret/x {arg}", "patch secret/x a={arg}", "delete secret/x {arg}",
    "read secret/x a={arg}", "policy write app {file}", "policy-write app {file}", "login {arg}",
    "login -method=userpass username=a password={arg}", "transit import transit/keys/k {arg}",
    "operator generate-root -nonce=n -", "operator generate-root -decode=- -otp=abc",
    "operator rekey -nonce=n -", "operator generate-root -init -pgp-key={name}",
    "operator rekey -init -key-shares=1 -key-threshold=1 -pgp-keys={name}",
    "operator init -key-shares=1 -key-threshold=1 -root-token-pgp-key={name}",
])
@pytest.mark.parametrize("blank", ["", "\n", " \r\n\t\n"], ids=["nothing", "line", "blanks"])
def test_an_empty_pipe_or_file_puts_nothing_in_a_values_place(cli, tmp_path, command, blank):
    """From an unset variable, a failed command, a file that was never filled."""
    empty = tmp_path / "empty"
    empty.write_text(blank)
    under_way = (200, {"started": True, "nonce": "n", "progress": 0, "required": 1, "t": 1, "n": 1})
    for source in ({"arg": "-", "file": "-", "name": empty},
                   {"arg": f"@{empty}", "file": empty, "name": empty}):
        stub = cli.stub({"GET /v1/sys/internal/ui/mounts/secret/x": (200, envelope(
            {"path": "secret/", "options": {"version": "2"}})),
            "GET /v1/sys/seal-status": (200, {"initialized": False, "sealed": True}),
            "GET /v1/sys/generate-root/attempt": under_way, "GET /v1/sys/rekey/init": under_way})
        done = cli.run(stub, *command.format(**source).split(), stdin=blank)
        assert done.returncode != 0 and "is empty" in done.stderr, done
        assert {a.split()[0] for a in stub.requests()} <= {"GET"}, stub.requests()


@pytest.mark.parametrize("command", [
    "write secret/x store=@{}", "write secret/x a=1 store=@{}", "write secret/x @{}",
    "policy write p {}", "write secret/x store=-", "kv put secret/x store=@{}",
])
def test_bytes_that_are_no_text_are_not_sent(cli, tmp_path, command):
    keystore = tmp_path / "k"
    keystore.write_bytes(b'{"store": "\376\355"}')
    stub = cli.stub({"GET /v1/sys/internal/ui/mounts/secret/x": (200, envelope(
        {"path": "secret/", "options": {"version": "2"}}))})
    done = subprocess.run([VAULT, *command.format(keystore).split()], env=cli.env(stub),
                          input=keystore.read_bytes(), capture_output=True, timeout=30)
    assert done.returncode != 0 and b"UTF-8" in done.stderr and b"base64" in done.stderr, done
    assert b"\376" not in done.stderr
    assert {a.split()[0] for a in stub.requests()} <= {"GET"}, stub.requests()


def test_a_deleted_version_shows_when_it_was_deleted(cli):
    stub = cli.stub({
        "GET /v1/sys/internal/ui/mounts/secret/x": (200, envelope(
            {"path": "secret/", "options": {"version": "2"}})),
        "GET /v1/secret/data/x": (404, envelope({"data": None, "metadata": {
            "version": 1, "deletion_time": "2023-07-22T05:20:00Z"}}))})
    done = cli.run(stub, "kv", "get", "secret/x")
    assert done.returncode == 0 and "deletion_time    2023-07-22T05:20:00Z" in done.stdout, done
    assert cli.run(stub, "kv", "get", "-field=a", "secret/x").returncode == 2


def test_an_empty_string_is_typed(cli):
    stub = cli.stub({"PUT /v1/secret/x": NONE})
    assert cli.run(stub, "write", "secret/x", "a=").returncode == 0
    assert cli.run(stub, "write", "-f", "secret/x").returncode == 0
    assert [a["body"] for a in stub.asked] == [{"a": ""}, None]


def test_login_keeps_the_token_for_later(cli, tmp_path):
    stub = cli.stub({"PUT /v1/auth/userpass/login/ann": (200, envelope(None, auth=AUTH)),
                     "GET /v1/secret/x": (200, envelope({"a": 1}))})
    done = cli.run(stub, "login", "-method=userpass", "username=ann", "password=-", stdin="pw\n",
                   VAULT_TOKEN=None)
    assert done.returncode == 0, done.stderr
    assert done.stdout == (
        "Success! You are now authenticated. The token information displayed below\n"
        "is already stored in the token helper. You do NOT need to run \"vault login\"\n"
        "again. Future Vault requests will automatically use this token.\n\n" + TOKEN_TABLE)
    assert stub.asked[0]["body"] == {"password": "pw"}
    token = tmp_path / ".vault-token"
    assert token.read_text() == "hvs.t"
    assert stat.S_IMODE(token.stat().st_mode) == 0o600
    cli.run(stub, "read", "secret/x", VAULT_TOKEN=None)
    assert stub.asked[1]["headers"]["X-Vault-Token"] == "hvs.t"
    assert cli.run(stub, "print", "token", VAULT_TOKEN=None).stdout == "hvs.t\n"


def test_login_by_token_looks_it_up(cli, tmp_path):
    stub = cli.stub({"GET /v1/auth/token/lookup-self": (200, envelope(
        {"id": "hvs.root", "accessor": "acc", "policies": ["root"], "ttl": 0,
         "renewable": False}))})
    done = cli.run(stub, "login", "-", stdin="hvs.root\n", VAULT_TOKEN=None)
    assert done.returncode == 0, done.stderr
    assert stub.asked[0]["headers"]["X-Vault-Token"] == "hvs.root"
    assert "token_duration       ∞\n" in done.stdout
    assert (tmp_path / ".vault-token").read_text() == "hvs.root"
    done = cli.run(stub, "auth", "hvs.root", VAULT_TOKEN=None)
    assert done.stdout == ("Successfully authenticated! You are now logged in.\n"
                           "token: hvs.root\ntoken_duration: 0\ntoken_policies: [root]\n")


def test_login_token_only_stores_nothing(cli, tmp_path):
    stub = cli.stub({"PUT /v1/auth/approle/login": (200, envelope(None, auth=AUTH))})
    done = cli.run(stub, "login", "-method=approle", "-token-only", "role_id=r", "secret_id=s")
    assert (done.stdout, done.stderr) == ("hvs.t", "")
    assert not (tmp_path / ".vault-token").exists()


@pytest.mark.parametrize("body, code", [(None, 0), ({"errors": []}, 0), (b"<html>Not Found</html>", 2)])
def test_a_proxys_404_is_not_taken_for_a_delete_of_nothing(cli, body, code):
    done = cli.run(cli.stub({"DELETE /v1/secret/foo": (404, body)}), "delete", "secret/foo")
    assert (done.returncode, "Success!" in done.stdout) == (code, code == 0), done


def test_the_unseal_key_is_asked_for_without_echo(cli):
    stub = cli.stub({"PUT /v1/sys/unseal": (200, OPEN), "GET /v1/sys/leader": (200, LEADER)})
    master, slave = pty.openpty()
    child = subprocess.Popen([VAULT, "operator", "unseal"], env=cli.env(stub), stdin=slave,
                             stdout=slave, stderr=slave)
    seen = b""
    while b"hidden): " not in seen:
        seen += os.read(master, 1000)
    assert not termios.tcgetattr(master)[3] & termios.ECHO, "who answers at once is shown"
    os.write(master, b"secretkey\n")
    assert child.wait(timeout=10) == 0
    os.close(slave)
    os.set_blocking(master, False)
    try:
        while chunk := os.read(master, 10000):
            seen += chunk
    except (BlockingIOError, OSError):
        pass
    assert seen.startswith(b"Unseal Key (will be hidden): ")
    assert b"secretkey" not in seen
    assert stub.asked[0]["body"]["key"] == "secretkey"
    os.close(master)


def test_the_curl_string_has_no_token(cli):
    stub = cli.stub({})
    done = cli.run(stub, "write", "-output-curl-string", "secret/foo", "a=it's")
    assert "X-Vault-Token: $(vault print token)" in done.stdout
    assert """-d '{"a":"it'"'"'s"}'""" in done.stdout
    assert done.stdout.endswith(f"{stub.url}/v1/secret/foo\n")


def test_operator_init_prints_keys_and_advice(cli):
    stub = cli.stub({"GET /v1/sys/seal-status": (200, SEALED), "PUT /v1/sys/init": (
        200, {"keys": ["aa", "bb"], "keys_base64": ["AA=", "BB="], "root_token": "hvs.x"})})
    done = cli.run(stub, "operator", "init", "-n=2", "-t", "2")
    assert done.stdout == """Unseal Key 1: AA=
Unseal Key 2: BB=

Initial Root Token: hvs.x

Vault initialized with 2 key shares and a key threshold of 2. Please securely
distribute the key shares printed above. When the Vault is re-sealed,
restarted, or stopped, you must supply at least 2 of these keys to unseal it
before it can start servicing requests.

Vault does not store the generated root key. Without at least 2 keys to
reconstruct the root key, Vault will remain permanently sealed!

It is possible to generate new unseal keys, provided you have a quorum of
existing unseal keys shares. See "vault operator rekey" for more information.
"""
    assert stub.asked[1]["body"]["secret_shares"] == 2
    made = json.loads(cli.run(stub, "operator", "init", "-format=json").stdout)
    assert made["unseal_keys_b64"] == ["AA=", "BB="] and made["root_token"] == "hvs.x"
    done = cli.run(stub, "init", "-key-shares=2", "-key-threshold=2")
    assert done.stdout.startswith("Unseal Key 1 (hex)   : aa\nUnseal Key 1 (base64): AA=\n")


def test_json_has_upstreams_members(cli):
    stub = cli.stub({"GET /v1/secret/x": (200, envelope({"b": "<1>", "a": [1]}, warnings=["w"]))})
    done = cli.run(stub, "read", "secret/x", "-format", "json")
    assert done.stdout == """{
  "request_id": "11111111-2222-3333-4444-555555555555",
  "lease_id": "",
  "lease_duration": 0,
  "renewable": false,
  "data": {
    "a": [
      1
    ],
    "b": "\\u003c1\\u003e"
  },
  "warnings": [
    "w"
  ]
}
"""
    assert done.stderr == ""


def test_a_typed_value_ends_before_enter(cli):
    """Or nobody could log in with a password that was set that way."""
    stub = cli.stub({"PUT /v1/secret/x": NONE})
    master, slave = pty.openpty()
    child = subprocess.Popen([VAULT, "write", "secret/x", "password=-"], env=cli.env(stub),
                             stdin=slave, stdout=subprocess.DEVNULL)
    os.write(master, b"two words\n\x04")
    assert child.wait(10) == 0
    assert stub.asked[0]["body"] == {"password": "two words"}
    os.close(master)
    os.close(slave)


def test_policies_are_written_from_stdin_and_formatted(cli, tmp_path):
    stub = cli.stub({"PUT /v1/sys/policies/acl/app": NONE})
    done = cli.run(stub, "policy", "write", "App", "-", stdin='path "x" {}')
    assert done.stdout == "Success! Uploaded policy: app\n"
    assert stub.asked[0]["body"] == {"policy": 'path "x" {}'}
    f = tmp_path / "p.hcl"
    f.write_text('path "x" {\ncapabilities=["read"]\n}\n')
    done = cli.run(stub, "policy", "fmt", str(f))
    assert done.stdout == f"Success! Formatted policy: {f}\n"
    assert f.read_text() == 'path "x" {\n  capabilities = ["read"]\n}\n'


def test_completion_offers_commands_flags_and_paths(cli):
    stub = cli.stub({"GET /v1/sys/internal/ui/mounts": (200, envelope({"secret": {
        "secret/": {}, "pki/": {}}, "auth": {}})),
        "GET /v1/secret/?list=true": (200, envelope({"keys": ["foo", "bar/"]}))})

    def offered(line):
        return cli.run(stub, COMP_LINE=line).stdout.split()
    assert "read" in offered("vault re") and "write" not in offered("vault re")
    assert offered("vault kv meta") == ["metadata"]
    assert "-field" in offered("vault read -fi")
    assert offered("vault read se") == ["secret/"]
    assert offered("vault read secret/f") == ["secret/foo"]


def test_completion_is_installed_once(cli, tmp_path):
    stub = cli.stub({})
    rc = tmp_path / ".bashrc"
    rc.write_text("alias x=y\n")
    cli.run(stub, "-autocomplete-install")
    cli.run(stub, "-autocomplete-install")
    assert rc.read_text().count("complete -o nospace -C") == 1
    cli.run(stub, "-autocomplete-uninstall")
    assert rc.read_text() == "alias x=y\n"


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
def test_completion_is_not_installed_in_an_empty_home():
    """The root is read-only, so that a failure leaves no /.bashrc behind."""
    done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount -n -o remount,bind,ro / && exec "$@"', "sh", VAULT, "-autocomplete-install"],
                          env={**os.environ, "HOME": ""}, capture_output=True, text=True)
    assert done.returncode == 1 and "HOME is not set" in done.stderr, done.stderr


def test_every_command_has_help(cli):
    stub = cli.stub({})
    top = cli.run(stub, "-help")
    assert top.returncode == 0 and top.stdout.startswith("Usage: vault <command> [args]\n")
    for command in ("read", "kv metadata put", "operator rekey", "secrets", "mount"):
        done = cli.run(stub, *command.split(), "-h")
        assert done.returncode == 0, command
        assert done.stdout.startswith(f"Usage: vault {command} "), command
    assert not stub.asked


def test_no_answer_is_an_error_with_the_url(cli):
    stub = cli.stub({})
    url = stub.url
    stub.close()
    cli.stubs.remove(stub)
    done = cli.run(stub, "status")
    assert done.returncode == 1
    assert done.stderr.startswith(f'Error checking seal status: Get "{url}/v1/sys/seal-status": ')


def chained(n, key=bytes(32)):
    """n lines of an audit log with chain=true (docs/formats/audit-chain.md)."""
    lines, prev = [], "0" * 64
    for seq in range(1, n + 1):
        text = '{"time":"t%d","chain":{"seq":%d,"prev":"%s' % (seq, seq, prev)
        text += '","mac":"%s' % hmac.new(key, text.encode(), hashlib.sha256).hexdigest()
        prev = hashlib.sha256(text.encode()).hexdigest()
        lines.append(text + '","hash":"%s"}}' % prev)
    return lines


def test_audit_verify_finds_what_was_done_to_a_log(cli, tmp_path):
    stub = cli.stub({})
    log, key = tmp_path / "audit.log", tmp_path / "key"
    key.write_text("00" * 32 + "\n")
    good = chained(5)

    def verify(lines, *flags):
        log.write_text("".join(line + "\n" for line in lines))
        return cli.run(stub, "audit", "verify", *flags, str(log))
    done = verify(good, f"-key=@{key}")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("Success! 5 entries, 1 to 5, are unchanged.\n")
    assert verify(good).returncode == 0
    for bad in (good[:2] + good[3:], [good[1], good[0], *good[2:]],
                [good[0].replace("t1", "tX"), *good[1:]]):
        done = verify(bad)
        assert done.returncode == 2 and "line " in done.stderr, done.stderr
    done = verify(chained(5, b"x" * 32), f"-key=@{key}")
    assert done.returncode == 2 and "was not written by this device" in done.stderr
    assert cli.run(stub, "audit", "verify", "-key=abc", str(log)).returncode == 1
    assert cli.run(stub, "audit", "verify", str(tmp_path / "none")).returncode == 1
    assert not stub.asked


def test_transit_import_wraps_the_key(cli, tmp_path):
    key = tmp_path / "rsa.pem"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    public = subprocess.run(["openssl", "rsa", "-in", key, "-pubout"], check=True,
                            capture_output=True, text=True).stdout
    stub = cli.stub({"GET /v1/transit/wrapping_key": (200, envelope({"public_key": public})),
                     "PUT /v1/transit/keys/mine/import": NONE})
    own = base64.b64encode(b"k" * 32).decode()
    (tmp_path / "own").write_text(own + "\n")
    done = cli.run(stub, "transit", "import", "transit/keys/mine", f"@{tmp_path}/own",
                   "type=aes256-gcm96")
    assert done.returncode == 0, done.stderr
    body = stub.asked[1]["body"]
    blob = base64.b64decode(body["ciphertext"])
    assert (body["type"], body["hash_function"], len(blob)) == ("aes256-gcm96", "SHA256", 256 + 40)
    (tmp_path / "first").write_bytes(blob[:256])
    aes = subprocess.run(["openssl", "pkeyutl", "-decrypt", "-inkey", key, "-in", tmp_path / "first",
                          "-pkeyopt", "rsa_padding_mode:oaep", "-pkeyopt", "rsa_oaep_md:sha256"],
                         check=True, capture_output=True).stdout
    (tmp_path / "second").write_bytes(blob[256:])
    plain = subprocess.run(["openssl", "enc", "-d", "-id-aes256-wrap-pad", "-K", aes.hex(),
                            "-iv", "A65959A6", "-in", tmp_path / "second"],
                           check=True, capture_output=True).stdout
    assert plain == b"k" * 32


def test_policy_explain_prints_the_servers_words(cli):
    stub = cli.stub({"PUT /v1/sys/policies/explain": (200, envelope(
        {"allowed": False, "explanation": "denied: no rule matches"}))})
    done = cli.run(stub, "policy", "explain", "-capability=update", "secret/x")
    assert done.stdout == "denied: no rule matches\n"
    assert stub.asked[0]["body"] == {"path": "secret/x", "capability": "update"}


def test_rekey_takes_a_key_from_stdin_and_prints_the_new_ones(cli):
    started = {"nonce": "n1", "started": True, "t": 2, "n": 2, "progress": 0, "required": 1,
               "pgp_fingerprints": None, "backup": False, "verification_required": False}
    stub = cli.stub({"GET /v1/sys/rekey/init": (200, started), "PUT /v1/sys/rekey/update": (
        200, {"nonce": "n1", "complete": True, "keys": ["aa", "bb"], "keys_base64": ["AA=", "BB="],
              "pgp_fingerprints": None, "backup": False, "verification_required": False})})
    done = cli.run(stub, "operator", "rekey", "-nonce=n1", "-", stdin="KEY\n")
    assert done.returncode == 0, done.stderr
    assert stub.asked[1]["body"] == {"key": "KEY", "nonce": "n1"}
    assert done.stdout.startswith("\nKey 1: AA=\nKey 2: BB=\n\nOperation nonce: n1\n\n"
                                  "Vault unseal keys rekeyed with 2 key shares")
    done = cli.run(stub, "operator", "rekey", "-", stdin="KEY\n")
    assert (done.returncode, done.stderr) == (
        1, "Missing nonce value: specify it via the -nonce flag\n")
    done = cli.run(stub, "operator", "rekey", "-status")
    assert "Rekey Progress           0/1\n" in done.stdout


def test_generate_root_shows_progress_and_decodes(cli):
    attempt = {"nonce": "n1", "started": True, "progress": 0, "required": 1, "complete": False,
               "encoded_token": "", "encoded_root_token": "", "pgp_fingerprint": "", "otp": "",
               "otp_length": 3}
    stub = cli.stub({"GET /v1/sys/generate-root/attempt": (200, attempt),
                     "PUT /v1/sys/generate-root/update": (200, {
                         **attempt, "progress": 1, "complete": True, "encoded_token": "AwEC"})})
    done = cli.run(stub, "operator", "generate-root", "-nonce=n1", "KEY")
    assert done.stdout == ("Nonce            n1\nStarted          true\nProgress         1/1\n"
                           "Complete         true\nEncoded Token    AwEC\nOTP Length       3\n")
    assert len(cli.run(stub, "operator", "generate-root", "-generate-otp").stdout) == 3
    done = cli.run(stub, "operator", "generate-root", "-decode=-", "-otp=abc", stdin="AwEC\n")
    assert done.stdout == "bca"
