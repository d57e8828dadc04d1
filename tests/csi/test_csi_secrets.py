"""Volumes of vault.stead, with our vault, PostgreSQL, and mocks of kubelet and of the API server's token review."""
import concurrent.futures
import json
import os
import pathlib
import shutil
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from harness.csi import Driver, prepare_vault, put, set_role, tokens
from harness.mounts import enter_shared_namespace
from harness.postgres import Postgres, binaries
from harness.users import as_user
from harness.vault import VaultServer
from harness.wait import PATIENCE_S, until
from vault.auth_stubs import Stub, b64url

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")
FAILING = 'failing{kind="secrets"}'


def jwt(serial: str) -> str:
    claims = {"aud": ["vault"], "jti": serial, "kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web", "uid": "u1"},
                                                                 "node": {"name": f"node{serial}"}}}
    return ".".join(b64url(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims, "signature"))


class Reviews:
    """It confirms every token but "expired", and holds "slow" back until `release` is set."""

    def __init__(self) -> None:
        self.holding, self.release = threading.Event(), threading.Event()

    def __call__(self, path: str, query: Any, headers: Any, body: Any) -> tuple[int, Any]:
        if "user" in body["spec"]:
            return 201, {"status": {"allowed": False, "denied": body["spec"]["user"] == "system:node:node-denied"}}
        if body["spec"]["token"] == jwt("slow"):
            self.holding.set()
            self.release.wait(PATIENCE_S)
        return 201, {"status": {"authenticated": body["spec"]["token"] != jwt("expired"), "audiences": ["vault"],
                                "user": {"username": "system:serviceaccount:shop:web", "uid": "u1"}}}


@pytest.fixture
def reviews() -> Reviews:
    return Reviews()


@pytest.fixture
def vault(reviews: Reviews) -> Iterator[VaultServer]:
    with Stub(reviews) as stub, VaultServer(tls=True) as server:
        prepare_vault(server, kubernetes_host=stub.url, token_reviewer_jwt="reviewer")
        put(server, "app", {"key": "first-value"})
        yield server


@pytest.fixture
def driver(vault: VaultServer) -> Iterator[Driver]:
    enter_shared_namespace()
    with Driver(vault) as d:
        yield d.start()
        assert not [secret for secret in ("first-value", "hvs.", jwt("1")) if secret in d.log]


@pytest.fixture(scope="module")
def pg() -> Iterator[Postgres]:
    if not binaries():
        pytest.skip("PostgreSQL is not installed")
    with Postgres() as server:
        yield server


def publish(driver: Driver, name: str = "v", serial: str = "1", timeout: float = PATIENCE_S, fs_group: str = "", **attributes: str) -> pathlib.Path:
    token = {"csi.storage.k8s.io/serviceAccount.tokens": json.dumps({"vault": {"token": jwt(serial)}})} if serial else {}
    return driver.call("Publish", name, timeout, capability={"mount": {"group": fs_group}},
                       attributes=[dict(key=k, value=v) for k, v in ({"path": "secret/app"} | token | attributes).items()])


def files(target: pathlib.Path) -> dict[str, str]:
    return {path.name: path.read_text() for path in target.iterdir() if not path.name.startswith("..")}


def publish_user(driver: Driver, vault: VaultServer, pg: Postgres, ttl: str, max_ttl: str) -> pathlib.Path:
    root = vault.client
    vault.mount("database", "database")
    root.must(root.write("database/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*",
                         connection_url=f"postgresql://owner@/postgres?host={urllib.parse.quote(str(pg.socket), '')}"))
    root.must(root.write("database/roles/shop.db", db_name="c", default_ttl=ttl, max_ttl=max_ttl,
                         creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"))
    return publish(driver, path="database/creds/shop.db")


def test_each_key_is_a_read_only_file(driver: Driver, vault: VaultServer) -> None:
    data = {"text": "ä\n", "number": 5, "empty": "", "data": {"a": [True]}}
    put(vault, "data/app", data)
    vault.client.must(vault.client.write("old/app", data))
    for path in "secret/data/app", "/old/app":
        target = publish(driver, path=path)
        assert files(target) == {"text": "ä\n", "number": "5", "empty": "", "data": '{"a":[true]}'}
        assert os.statvfs(target).f_flag & os.ST_RDONLY
        assert subprocess.check_output([*as_user(1000), "cat", "number"], cwd=target) == b"5"
        driver.call("Unpublish", "v")
        assert not driver.call("Unpublish", "v").exists()
    until(lambda: not tokens(vault) and not os.listdir(driver.state / "volumes"))


def test_files_have_the_pods_group_a_mode_an_owner_and_a_url(driver: Driver, vault: VaultServer) -> None:
    def access(path: pathlib.Path) -> tuple[int, int, int]:
        return path.stat().st_mode & 0o777, path.stat().st_uid, path.stat().st_gid
    assert access(publish(driver, "group", fs_group="70") / "key") == (0o444, 0, 70)
    target = publish(driver, fs_group="70", mode="0600", owner="999", url="postgresql://u:$(key)@db/$shop")
    assert files(target)["url"] == "postgresql://u:first-value@db/$shop"
    put(vault, "app", {"key": "a@b/ä"})
    until(lambda: (target / "url").read_text() == "postgresql://u:a%40b%2F%C3%A4@db/$shop")
    assert access(target / "key") == access(target / "url") == (0o600, 999, 70)


@pytest.mark.slow
def test_files_are_swapped_only_when_the_secret_changes(driver: Driver, vault: VaultServer) -> None:
    put(vault, "same", {"a": "b"})
    same, target = publish(driver, "same", path="secret/same"), publish(driver)
    version = os.readlink(same / "..data")
    for data in {"key": "first-value", "more": "2"}, {"more": "2"}:
        put(vault, "app", data)
        until(lambda: (target / "more").exists() and len(os.listdir(target)) == len(data) + 2)
        assert files(target) == data
    assert os.readlink(same / "..data") == version and len(tokens(vault)) == 2


def test_a_failed_first_mount_names_its_cause_and_leaves_nothing(driver: Driver, vault: VaultServer) -> None:
    put(vault, "slash", {"../a": "b"})
    put(vault, "many", {str(n): "" for n in range(1025)})
    cases: dict[str, dict[str, Any]] = {
        "unknown key 'pth'": dict(pth="a"), "must name a secret": dict(path="/"), "no such secret": dict(path="secret/none"),
        "octal": dict(mode="256"), "such as": dict(mode="04755"), "number of a user": dict(owner="www"),
        "no key of the secret": dict(url="$(other)"), "url has a": dict(url="$(key"),
        "permission denied": dict(path="sys/mounts"), "role nobody": dict(role="nobody"), "tokenRequests": dict(serial=""),
        "log in .*403": dict(serial="expired"), "not a file name": dict(path="secret/slash"), "1024 keys": dict(path="secret/many"),
        "file name as the ID": dict(name="..")}
    for cause, attributes in cases.items():
        with pytest.raises(grpc.RpcError, match=cause):
            publish(driver, **attributes)
        assert not (driver.pods / "v").is_mount() and not tokens(vault) and not os.listdir(driver.state / "volumes")
    vault.seal()
    with pytest.raises(grpc.RpcError, match="sealed"):
        publish(driver)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["sealed", "forbidden", "deleted", "expired"])
def test_a_mounted_volume_outlasts_a_fault(driver: Driver, vault: VaultServer, fault: str) -> None:
    target, root, serial = publish(driver), vault.client, fault
    publish(driver, serial=serial)
    {"sealed": vault.seal, "forbidden": lambda: root.delete("sys/policies/acl/pods"), "deleted": lambda: root.delete("secret/data/app"),
     "expired": lambda: root.write("auth/token/revoke-accessor", accessor=tokens(vault)[0])}[fault]()
    until(lambda: driver.metric(FAILING))
    assert files(publish(driver, serial=serial)) == files(publish(driver, serial="")) == {"key": "first-value"}
    vault.unseal().policy("pods", 'path "secret/*" { capabilities = ["read"] }')
    put(vault, "app", {"key": "new"})
    publish(driver)
    until(lambda: (target / "key").read_text() == "new" and not driver.metric(FAILING) and len(tokens(vault)) == 1)


@pytest.mark.slow
@pytest.mark.parametrize("token_ttl, token_max, ttl, max_ttl", [("1h", "1h", "6s", "12s"), ("6s", "12s", "1h", "1h"), ("6s", "1h", "18s", "18s")])
def test_a_user_is_renewed_and_then_replaced_in_time(driver: Driver, vault: VaultServer, pg: Postgres, token_ttl: str, token_max: str,
                                                     ttl: str, max_ttl: str) -> None:
    set_role(vault, token_ttl=token_ttl, token_max_ttl=token_max)
    began = time.monotonic()
    target = publish_user(driver, vault, pg, ttl, max_ttl)
    first, (first_token,) = files(target), tokens(vault)
    driver.kill()
    driver.start()
    until(lambda: (target / "username").read_text() != first["username"])
    assert time.monotonic() - began > 6
    for user in first, files(target):
        assert pg.works(user["username"], user["password"])
    until(lambda: first_token not in tokens(vault), pause=0.1)
    assert time.monotonic() - began > (17 if ttl == "18s" else 10)


@pytest.mark.slow
def test_old_and_new_users_are_revoked_after_a_seal_and_a_restart(driver: Driver, vault: VaultServer, pg: Postgres) -> None:
    target = publish_user(driver, vault, pg, "1h", "1h")
    users = [files(target)["username"]]
    driver.kill()
    logins = driver.state / "volumes/v/logins"  # This is its state after a crash during a swap.
    logins.write_text(logins.read_text().replace('"current":true', '"current":false'))
    driver.start()
    until(lambda: "obtained" in driver.fresh_log())
    users.append(files(target)["username"])
    vault.seal()
    assert not driver.call("Unpublish", "v").exists()
    until(lambda: driver.metric(FAILING))
    assert driver.stop() == 0 and len(set(users)) == 2 and all(map(pg.has, users))
    driver.start()
    vault.unseal()
    until(lambda: not driver.metric("secrets") and not any(map(pg.has, users)), pause=0.1)


def test_a_republish_restores_lost_state(driver: Driver, vault: VaultServer) -> None:
    publish(driver)
    driver.stop()
    shutil.rmtree(driver.state / "volumes")
    put(vault, "app", {"key": "new"})
    target = publish(driver.start())
    until(lambda: (target / "key").read_text() == "new")


def test_a_slow_call_holds_up_no_other(driver: Driver, reviews: Reviews) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = pool.submit(publish, driver, "slow", "slow")
        assert reviews.holding.wait(PATIENCE_S)
        assert files(publish(driver)) and not slow.done()
        reviews.release.set()
        assert files(slow.result())


def test_a_pod_that_goes_during_its_login_leaves_nothing(driver: Driver, vault: VaultServer, reviews: Reviews) -> None:
    with pytest.raises(grpc.RpcError, match="DEADLINE"):
        publish(driver, serial="slow", timeout=1)
    target = driver.call("Unpublish", "v")
    reviews.release.set()
    until(lambda: not driver.metric("secrets"))
    assert not target.exists() and not tokens(vault)


@pytest.mark.parametrize("flag, status, cause", [("--node=A b", 2, "--node"), ("--data-dir=data", 2, "absolute"), ("word", 2, "unexpected"),
                                                 ("--node=second", 1, "vault.stead.sock")])
def test_a_wrong_start_leaves_the_running_driver_alone(driver: Driver, flag: str, status: int, cause: str) -> None:
    done = subprocess.run([*driver.argv, flag], capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == status and cause in done.stderr
    assert files(publish(driver))


def test_the_tokens_of_one_node_can_be_revoked_by_prefix(driver: Driver, vault: VaultServer) -> None:
    def paths() -> list[str]:
        return sorted(root.write("auth/token/lookup-accessor", accessor=token).data["path"].removeprefix("auth/kubernetes/") for token in tokens(vault))

    root = vault.client
    publish(driver)
    config = root.read("auth/kubernetes/config").data
    assert "leases_by_node" not in config
    root.must(root.write("auth/kubernetes/config", config, token_reviewer_jwt="reviewer", leases_by_node=True))
    for serial in "1", "12", "/../1":
        token = root.must(root.write("auth/kubernetes/login", role="pods", jwt=jwt(serial))).json["auth"]["client_token"]
        root.must(root.write("auth/token/renew", token=token))
    assert root.write("auth/kubernetes/login", role="pods", jwt=jwt("-denied")).status == 403
    assert paths() == ["login", "login", "login/node1", "login/node12"]
    root.must(root.write("sys/leases/revoke-prefix/auth/kubernetes/login/node1"))
    assert paths() == ["login", "login", "login/node12"]
