"""The agent as Kubernetes' injector runs it: an init container leaves its token and its leases to a sidecar."""
import json
import socket
import subprocess

import pytest

from harness.ports import free_port
from harness.postgres import Postgres, binaries
from harness.vault import VaultServer, vault_binary
from harness.vault_proxy import VaultProxy
from harness.wait import PATIENCE_S, until

CREATE = "auth/token/create"


@pytest.fixture(scope="module")
def vault():
    with VaultServer() as v:
        c = v.start().init_and_unseal().client
        v.policy("app", 'path "auth/token/*" { capabilities = ["update"] } path "db/*" { capabilities = ["read"] }')
        c.must(c.write("sys/auth/approle", type="approle"))
        c.must(c.write("auth/approle/role/app", token_policies="app", role_id="app", bind_secret_id=False, token_bound_cidrs="127.0.0.1"))
        yield v


class Pod(VaultProxy):
    def __init__(self, directory, vault):
        super().__init__(directory)
        self.url, self.file = vault.url, directory / "stead-agent-cache.1"
        self.persist = dict(type="kubernetes", path=".", service_account_token_file="account")
        self.config = dict(
            auto_auth=dict(method=dict(type="approle", max_backoff="1s", config=dict(role_id_file_path="role")), sink=[dict(type="file", config=dict(path="sink"))]),
            template=[dict(destination="lease", contents='{{ (secret "auth/token/create" "ttl=1h").Auth.ClientToken }}')],
            listener=[dict(type="tcp", address=f"127.0.0.1:{self.ports[0]}", tls_disable=True)],
            cache=dict(use_auto_auth_token="true", persist=self.persist))
        (directory / "role").write_text("app")
        (directory / "account").write_text("the pod's token")

    def take(self):
        """The agent's token and the template's lease. Their files are removed."""
        files = [self.dir / "sink", self.dir / "lease"]
        until(lambda: all(file.exists() for file in files))
        texts = [file.read_text() for file in files]
        for file in files:
            file.unlink()
        return texts

    def once(self, **env):
        (self.dir / "init").write_text(json.dumps(dict(self.config, exit_after_auth=True)))
        return subprocess.run([vault_binary(), "agent", "-config=init"], cwd=self.dir, env={"VAULT_ADDR": self.url, **env},
                              capture_output=True, text=True, timeout=PATIENCE_S)

    def init(self):
        done = self.once()
        assert done.returncode == 0, done.stderr
        return self.take()

    def sidecar(self):
        self.start(json.dumps(self.config), self.url, "agent")
        return self.take()


@pytest.fixture
def pod(tmp_path, vault):
    with Pod(tmp_path, vault) as p:
        yield p


@pytest.mark.parametrize("listens", [True, False])
def test_the_sidecar_takes_over_and_leaves_no_file(pod, listens):
    if not listens:
        del pod.config["listener"]
    first = pod.init()
    assert pod.file.stat().st_mode & 0o777 == 0o600 and not any(text.encode() in pod.file.read_bytes() for text in first)
    assert pod.init() == first and pod.sidecar() == first and "(vault) renewed" in pod.log and "WARN" not in pod.log
    assert pod.stop() == 0 and not pod.file.exists()


@pytest.mark.slow
@pytest.mark.skipif(not binaries(), reason="PostgreSQL is not installed")
def test_a_pod_has_one_database_user(pod, vault):
    c = vault.client
    pod.config["template"][0]["contents"] = '{{ (secret "db/creds/app").LeaseID }}'
    with Postgres() as pg:
        vault.mount("db", "database")
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*", connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        c.must(c.write("db/roles/app", db_name="c", default_ttl=12, creation_statements='CREATE ROLE "{{name}}"'))
        assert pod.init() == pod.sidecar()
        until(lambda: pod.log.count("(vault) renewed") > 1)
        assert int(pg.sql("SELECT count(*) FROM pg_roles WHERE rolname LIKE 'v-%'")) == 1
        c.must(c.delete("sys/mounts/db"))


@pytest.mark.parametrize("revoked, kept", [(0, [False, False]), (1, [True, False])])
def test_what_was_revoked_meanwhile_is_replaced(pod, vault, revoked, kept):
    first = pod.init()
    vault.client.must(vault.client.write("auth/token/revoke-orphan", token=first[revoked]))
    assert [old == new for old, new in zip(first, pod.sidecar())] == kept


def test_a_sealed_vault_loses_nothing(pod, vault):
    pod.persist["keep_after_import"] = True
    first = pod.init()
    vault.seal()
    pod.spawn(json.dumps(pod.config), vault.url, "agent")
    until(lambda: "tried again later" in pod.log)
    assert pod.stop() == 0
    vault.unseal()
    assert pod.sidecar() == first


def test_clients_get_their_cached_responses_after_a_restart(pod, vault):
    pod.sidecar()
    kept, revoked = (pod.client().write(CREATE, ttl=ttl).auth for ttl in ("1h", "2h"))
    assert pod.stop() == 0
    vault.client.must(vault.client.write("auth/token/revoke", token=revoked["client_token"]))
    pod.sidecar()
    until(lambda: "a token is not renewed: status 403" in pod.log and "renewed a token" in pod.log)
    assert pod.client().write(CREATE, ttl="1h").auth == kept
    assert pod.client().write(CREATE, ttl="2h").headers["X-Cache"] == "MISS"


@pytest.mark.parametrize("fault, message", [
    (lambda pod: pod.file.write_bytes(b""), "is damaged"),
    (lambda pod: pod.file.write_bytes(pod.file.read_bytes()[:-1]), "is damaged"),
    (lambda pod: (pod.dir / "account").write_text("another"), "another service account token"),
    (lambda pod: pod.config["auto_auth"]["method"]["config"].update(role_id_file_path="./role"), "other settings"),
    (lambda pod: (pod.dir / "account").write_text("\n"), "read the service account's token"),
    (lambda pod: pod.persist.update(path="none"), "use the directory 'none'"),
])
def test_an_unusable_cache_is_fatal_only_with_exit_on_err(pod, fault, message):
    first = pod.init()
    fault(pod)
    pod.persist["exit_on_err"] = True
    done = pod.once()
    assert done.returncode == 1 and message in done.stderr
    del pod.persist["exit_on_err"]
    assert not set(pod.sidecar()) & set(first) and message in pod.log


def test_variables_set_the_log(pod):
    lines = pod.once(VAULT_LOG_FORMAT="json", VAULT_MAX_RETRIES="many").stderr.splitlines()
    assert {"(vault) took the new token", "VAULT_MAX_RETRIES is not valid; it is ignored"} <= {json.loads(line)["msg"] for line in lines}
    assert pod.once(VAULT_LOG_LEVEL="error").stderr == ""
    pod.config["log_format"] = "json"
    assert pod.once().stderr[0] == "{" != pod.once(VAULT_LOG_FORMAT="standard").stderr[0]


def test_variables_limit_retries_and_time(pod):
    pod.config["template"][0]["contents"] = '{{ secret "none/x" }}'
    assert "asked 1 times in vain" in pod.once(VAULT_MAX_RETRIES="0").stderr
    pod.config["auto_auth"]["method"]["exit_on_err"] = True
    with socket.create_server(("127.0.0.1", port := free_port())):
        pod.spawn(json.dumps(pod.config), f"http://127.0.0.1:{port}", "agent", VAULT_CLIENT_TIMEOUT="100ms")
        assert pod.process.wait(20) == 1 == pod.stop()  # The default is 30 s.
