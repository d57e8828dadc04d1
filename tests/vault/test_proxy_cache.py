"""The cache of vault proxy and vault agent. src/consul-template/proxy/test_cache.c has its rules case by case."""
import concurrent.futures
import email.utils
import json
import os
import pathlib
import socket
import time

import pytest

from harness.postgres import Postgres, binaries
from harness.ring import silent  # noqa: F401
from harness.vault import VaultServer
from harness.vault_proxy import BY_FILE, LISTENER, VaultProxy
from harness.wait import until

CACHE = BY_FILE + LISTENER + "api_proxy { use_auto_auth_token = true } cache {}"
CREATE = "auth/token/create"
ENTRIES = "vault_agent_cache_entries"


@pytest.fixture(scope="module")
def vault():
    with VaultServer() as v:
        c = v.start().init_and_unseal().client
        v.policy("all", 'path "*" { capabilities = ["create", "read", "update", "delete", "sudo"] }')
        c.must(c.write("sys/auth/approle", type="approle"))
        c.must(c.write("auth/approle/role/app", token_policies="all"))
        v.login = {"role_id": c.read("auth/approle/role/app/role-id").data["role_id"], "secret_id": c.write("auth/approle/role/app/secret-id").data["secret_id"]}
        yield v


@pytest.fixture
def proxy(tmp_path, vault):
    (tmp_path / "token").write_text(vault.token("all")["client_token"])
    with VaultProxy(tmp_path) as p:
        yield p


@pytest.fixture
def c(proxy, vault):
    return proxy.start(CACHE, vault.url)


def is_hit(response):
    return response.headers["X-Cache"] == "HIT"


def lives(vault, token):
    return vault.client.write("auth/token/lookup", token=token).status == 200


def test_a_response_is_cached_for_its_request_and_token_only(c, vault):
    first, again = c.write(CREATE), c.write(CREATE)
    assert (first.headers["X-Cache"], again.headers["X-Cache"], again.body) == ("MISS", "HIT", first.body)
    assert again.headers["Age"].isdigit() and "Age" not in first.headers and again.headers["Content-Type"] == "application/json"
    child, stranger = first.auth["client_token"], vault.token("all")["client_token"]
    others = [c.write(CREATE, ttl="1h"), c.write(CREATE, by=child), c.write(CREATE, by=stranger), c.write(CREATE, by=stranger), c.write(CREATE, headers={"X-Own": "1"})]
    assert len({child, *(other.auth["client_token"] for other in others)}) == 6
    assert c.write(CREATE, by="unknown").status == 403 and is_hit(c.write(CREATE, by=child))
    assert [is_hit(c.write("auth/token/renew-self", by=child)) for _ in range(2)] == [False, False]
    wrapping = c.write("auth/approle/login", vault.login, headers={"X-Vault-Wrap-TTL": "1h"}).json["wrap_info"]["token"]
    assert [c.write("sys/wrapping/unwrap", by=wrapping).status for _ in range(2)] == [200, 400]


def test_the_server_sends_the_fields_that_the_cache_of_hashicorp_needs(vault):
    before = time.time() - 2
    response = vault.client.write("auth/token/revoke-self", by=vault.token("all")["client_token"])
    assert (response.status, response.headers["Content-Type"]) == (204, "application/json")
    assert before <= email.utils.parsedate_to_datetime(response.headers["Date"]).timestamp() <= time.time()


def test_a_token_in_authorization_counts_too(proxy, vault):
    c = proxy.start(LISTENER + "cache {}", vault.url)
    one, other = ({"Authorization": "Bearer " + c.write("auth/approle/login", vault.login, headers={"X-App": name}).auth["client_token"]} for name in "ab")
    assert [is_hit(c.write(CREATE, headers=headers)) for headers in (one, one, other)] == [False, True, False]
    c.must(c.write("auth/token/revoke-self", headers=one))
    assert c.write(CREATE, headers=one).status == 403


def test_a_path_with_two_slashes_at_its_start_is_recognised(c, vault):
    token = c.write(CREATE).auth["client_token"]
    c.must(c.raw("POST", "//v1/auth/token/revoke-self", by=token))
    assert not is_hit(c.write(CREATE))
    wrapping = c.write("auth/approle/login", vault.login, headers={"X-Vault-Wrap-TTL": "1h"}).json["wrap_info"]["token"]
    assert [c.raw("POST", "//v1/sys/wrapping/unwrap", by=wrapping).status for _ in range(2)] == [200, 400]


def test_revocations_and_cache_clear_evict(proxy, c, vault):
    def clear(kind, value=""):
        return c.raw("POST", "/proxy/v1/cache-clear", json.dumps({"type": kind, "value": value}))
    for evict, left in [(lambda: c.write("auth/token/revoke", token=token), 0), (lambda: c.write("auth/token/revoke-self", by=token), 0),
                        (lambda: c.write("auth/token/revoke-accessor", accessor=auth["accessor"]), 0), (lambda: c.write("auth/token/revoke-orphan", token=token), 1),
                        (lambda: c.write("sys/leases/revoke-prefix/auth/approle/login"), 0), (lambda: c.write("auth/token/revoke", token=token, by="unknown"), 2),
                        (lambda: clear("token", token), 0), (lambda: clear("request_path", "/v1/auth/token"), 1)]:
        c.must(clear("all"), 200)
        auth = c.write("auth/approle/login", vault.login).auth
        token = auth["client_token"]
        c.must(c.write(CREATE, by=token))
        evict()
        assert proxy.metric(ENTRIES) == 1 + left
    assert [is_hit(c.write(CREATE)) for _ in range(2)] == [False, True] and clear("token").status == 400
    c.must(c.write("auth/token/revoke-accessor", accessor=vault.client.write("auth/token/lookup", token=(proxy.dir / "token").read_text()).data["accessor"]))
    assert c.write(CREATE).status == 403


@pytest.mark.slow
def test_a_token_is_renewed_until_vault_refuses(proxy, c, vault):
    token = c.write(CREATE, ttl=12).auth["client_token"]
    until(lambda: "renewed a token" in proxy.log)
    assert vault.client.write("auth/token/lookup", token=token).data["last_renewal"] and is_hit(c.write(CREATE, ttl=12))
    vault.client.must(vault.client.write("auth/token/revoke", token=token))
    until(lambda: proxy.metric(ENTRIES) == 1, pause=0.1)
    assert lives(vault, c.write(CREATE, ttl=12).auth["client_token"])


@pytest.mark.slow
@pytest.mark.skipif(not binaries(), reason="PostgreSQL is not installed")
def test_users_of_a_database(proxy, c, vault):
    with Postgres() as pg:
        vault.mount("db", "database")
        c.must(c.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*", connection_url=f"host={pg.socket} user=owner dbname=postgres"))
        for role, ttl in ("long", "1h"), ("short", 12):
            c.must(c.write(f"db/roles/{role}", db_name="c", default_ttl=ttl, creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"))
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            leases = set(pool.map(lambda client: client.read("db/creds/long").json["lease_id"], [proxy.client() for _ in range(16)]))
        assert len(leases) == 1 and int(pg.sql("SELECT count(*) FROM pg_roles WHERE rolname LIKE 'v-%'")) == 1
        for path in "sys/leases/revoke", "sys/leases/revoke-prefix/db/creds", "sys/leases/revoke-force/db/creds/long":
            lease = c.read("db/creds/long").json["lease_id"]
            c.must(c.write(path, lease_id=lease))
            assert c.read("db/creds/long").json["lease_id"] != lease
        lease = c.read("db/creds/short").json["lease_id"]
        until(lambda: "renewed a lease" in proxy.log)
        assert c.write("sys/leases/lookup", lease_id=lease).data["last_renewal"]
        c.must(c.delete("sys/mounts/db"))
        assert proxy.metric(ENTRIES) == 1


def reply(connection, body):
    text = json.dumps(body).encode()
    connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))


@pytest.mark.parametrize("cacheable", [True, False])
def test_identical_requests_share_only_what_is_cached(proxy, silent, cacheable):
    """The first client has gone when Vault responds. The others are sent on one connection each, before a request that the proxy answers."""
    def send():
        connection = socket.create_connection(("127.0.0.1", proxy.ports[0]), timeout=60)
        connection.sendall(b"PUT /v1/x HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        return connection
    proxy.start(LISTENER + "cache {}", silent.url)
    with send():
        first = silent.accept()
    with send() as second, send() as third:
        assert proxy.metric(ENTRIES) == 0
        reply(first, {"auth": {"client_token": "made-0", "orphan": True, "renewable": cacheable, "lease_duration": 3600}})
        for n in () if cacheable else (1, 2):
            reply(silent.accept(), {"auth": {"client_token": f"made-{n}"}})
        tokens = {json.loads(connection.makefile("rb").read().split(b"\r\n\r\n")[1])["auth"]["client_token"] for connection in (second, third)}
    assert tokens == ({"made-0"} if cacheable else {"made-1", "made-2"})


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may read the memory of a process that leaves no core file")
@pytest.mark.no_sanitizer(reason="a sanitizer's allocator does not zero what is freed")
def test_cached_secrets_are_not_in_memory_in_the_clear(proxy, vault):
    def memory():
        with open(f"/proc/{proxy.process.pid}/mem", "rb", 0) as mem:
            for start, end in ([int(n, 16) for n in line.split()[0].split("-")] for line in maps.splitlines() if line.split()[1] == "rw-p"):
                yield os.pread(mem.fileno(), end - start, start)
    c = proxy.start(CACHE, vault.url, LD_BIND_NOW="1")  # Lazy binding saves registers on the stack.
    token = c.write("auth/approle/login", vault.login).auth["client_token"]
    child = c.write(CREATE, by=token).auth["client_token"]
    assert is_hit(c.write(CREATE, by=token)) and proxy.metric(ENTRIES) == 3
    maps = pathlib.Path(f"/proc/{proxy.process.pid}/maps").read_text()
    secrets = {"token": token, "child": child, "secret id": vault.login["secret_id"], "auto-auth": (proxy.dir / "token").read_text()}
    assert {name for piece in memory() for name, secret in secrets.items() if secret.encode() in piece} == {"auto-auth"}
