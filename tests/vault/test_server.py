"""The server as a process: files, settings, signals, start and end, dev mode, TLS."""
import contextlib
import http.client
import json
import os
import signal
import socket
import stat
import ssl
import subprocess
import time

import pytest

from harness.vault import Client, vault_binary
from harness.wait import until


def run_with(server, config):
    server.config_path.write_text(config)
    return subprocess.run([vault_binary(), "server", f"-config={server.config_path}"],
                          capture_output=True, text=True, timeout=20)


def test_files_are_the_owners_alone(fresh):
    fresh.mount("kv1", "kv")
    for path in [fresh.storage, *fresh.storage.rglob("*")]:
        mode = stat.S_IMODE(path.stat().st_mode)
        assert mode & 0o077 == 0, f"{path}: {mode:o}"


@pytest.mark.slow
def test_a_second_server_on_the_same_storage_is_refused(fresh, new_vault):
    other = new_vault(storage=fresh.storage)
    other.spawn()
    assert other.process.wait(20) != 0
    assert str(fresh.storage) in other.log, other.log
    assert fresh.client.read("sys/health").status == 200


@pytest.mark.parametrize("config, said", [
    ("", "storage"), ('storage "file" {}', "path"), ('storage "nothing" { path = "x" }', "nothing"),
    ('storage "file" { path = "DIR/s" }', "listener"),
    ('storage "file" { path = "DIR/s" }\nlistener "tcp" { address = "127.0.0.1:0" }', "tls"),
    ('storage "file" { path = "DIR/s" }\nlistener "tcp" { address = "203.0.113.7:0"\ntls_disable=1 }',
     "203.0.113.7"),
    ('storage "file" { path = "DIR/s" }\nlistener "tcp" { address = "127.0.0.1:0"\n'
     'tls_cert_file = "/none"\ntls_key_file = "/none" }', "/none"),
    ('storage "file" {', ""), ('max_lease_ttl = "x"', "max_lease_ttl")])
def test_bad_settings_end_the_start_with_a_reason(new_vault, config, said):
    server = new_vault()
    r = run_with(server, config.replace("DIR", str(server.dir)))
    assert r.returncode == 1 and said in r.stderr, r
    assert "vault server: " in r.stderr


def test_missing_files_and_flags(new_vault):
    for words in (["-config=/none/such"], ["-nonsense"], [], ["-config"]):
        r = subprocess.run([vault_binary(), "server", *words], capture_output=True, text=True,
                           timeout=20)
        assert r.returncode != 0 and r.stderr, words


def test_settings_in_json(new_vault):
    server = new_vault()
    server.write_config = lambda: server.config_path.write_text(json.dumps({
        "storage": {"file": {"path": str(server.storage)}},
        "listener": [{"tcp": {"address": server.target, "tls_disable": True}}],
        "default_lease_ttl": "1h", "max_lease_ttl": "2h"}))
    server.config_path = server.dir / "vault.json"
    server.start().init_and_unseal()
    assert server.token("default")["lease_duration"] == 3600


def test_sigterm_ends_it_at_once_and_cleanly(fresh):
    fresh.mount("kv1", "kv")
    with socket.create_connection(("127.0.0.1", fresh.port)):  # an idle connection holds nobody up
        began = time.monotonic()
        assert fresh.stop() == 0
        assert time.monotonic() - began < 5
    assert fresh.start().unseal().client.read("kv1/x").status == 404


def test_the_service_manager_hears_of_start_keys_and_end(new_vault, tmp_path):
    """Type=notify: a unit that never says READY=1 is killed; a sealed server counts as started."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(10)
        server = new_vault(env={"NOTIFY_SOCKET": str(tmp_path / "notify")}).start()
        assert manager.recv(999) == b"READY=1"
        assert manager.recv(999) == b"STATUS=Sealed"
        server.init_and_unseal()
        assert manager.recv(999) == b"STATUS=Unsealed"
        server.seal()
        assert manager.recv(999) == b"STATUS=Sealed"
        assert server.stop() == 0
        assert manager.recv(999) == b"STOPPING=1"


def test_sigterm_while_sealed_and_before_init(new_vault):
    server = new_vault().start()
    assert server.stop() == 0
    server.start().init()
    assert server.stop() == 0


def test_a_start_is_sealed_until_the_keys_come(fresh):
    fresh.stop()
    fresh.start()
    assert fresh.client.read("sys/mounts").status == 503
    assert fresh.client.read("sys/health").status == 503
    fresh.unseal()
    assert fresh.client.read("sys/mounts").status == 200


def test_wrong_shares_do_not_unseal(new_vault):
    server = new_vault().start().init(shares=5, threshold=3)
    with server.new_client("") as c:
        def give(key):
            return c.call("PUT", "sys/unseal", {"key": key})
        for bad in ("", "zz", "00", "ff" * 33 + "00", "00" * 15):
            assert give(bad).status == 400
        give(server.keys[0])
        assert give(server.keys[0]).json["progress"] == 1, "the same share twice is one"
        give(server.keys[1])
        bent = server.keys[2][:10] + ("0" if server.keys[2][10] != "0" else "1") + server.keys[2][11:]
        a = give(bent)
        assert a.status == 400
        status = c.read("sys/seal-status").json
        assert status["sealed"] is True and status["progress"] == 0
        for key in server.keys[2:5]:
            a = give(key)
        assert a.json["sealed"] is False


def test_dev_mode_is_open_at_once(new_vault):
    server = new_vault(dev=True, args=["-dev-root-token-id=my-root"])
    server.env = {"HOME": str(server.dir)}
    server.start()
    with Client(server, "my-root") as c:
        assert c.read("sys/health").status == 200
        c.must(c.write("secret/data/a", data={"x": 1}))
        assert c.read("auth/token/lookup-self").data["policies"] == ["root"]
    assert "Unseal Key: " in server.log and "Root Token: my-root" in server.log
    assert not (server.dir / ".vault-token").exists()
    assert list(server.dir.glob("storage*")) == []


@pytest.mark.parametrize("script, files", [(None, [".vault-token"]), ('cat >"$HOME/$1-token"', ["store-token"]), ("exit 1", [])])
def test_dev_mode_stores_its_token_as_a_login_does(new_vault, tmp_path, script, files):
    if script:
        helper = tmp_path / "helper"
        helper.write_text(f"#!/bin/sh\n{script}\n")
        helper.chmod(0o700)
        (tmp_path / ".vault").write_text(f'token_helper = "{helper}"')
    server = new_vault(dev=True, args=["-dev-root-token-id=my-root", "-dev-no-store-token=false"], env={"HOME": str(tmp_path)}).start()
    assert {path.name: path.read_text() for path in tmp_path.glob("*-token")} == dict.fromkeys(files, "my-root")
    assert ("could not store the root token" in server.log) == (not files)


def test_pid_file(new_vault):
    server = new_vault()
    server.settings = f'pid_file = "{server.dir}/pid"'
    server.start()
    assert int((server.dir / "pid").read_text()) == server.pid
    server.stop()
    assert not (server.dir / "pid").exists()


def test_a_client_certificate_is_asked_for_but_not_required(new_vault):
    server = new_vault(tls=True).start().init_and_unseal()
    assert server.client.read("sys/health").status == 200
    r = subprocess.run(["openssl", "s_client", "-connect", server.target, "-CAfile",
                        str(server.tls.ca)], input="", capture_output=True, text=True, timeout=20)
    assert "Verify return code: 0 (ok)" in r.stdout
    assert "No client certificate CA names sent" in r.stdout or "Acceptable client" in r.stdout
    assert "Requested Signature Algorithms" in r.stdout, "no certificate was asked for"


def test_versions_and_ciphers_of_tls(new_vault):
    server = new_vault(tls=True)
    server.listener = ('tls_max_version = "tls12"\n'
                       '  tls_cipher_suites = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"')
    server.start()

    def handshake(*flags):
        return subprocess.run(["openssl", "s_client", "-connect", server.target, "-CAfile", str(server.tls.ca), *flags],
                              input="", capture_output=True, text=True, timeout=20)
    good = handshake()
    assert "TLSv1.2, Cipher is ECDHE-" in good.stdout and "CHACHA20-POLY1305" in good.stdout, good.stdout
    assert "Cipher is (NONE)" in handshake("-tls1_3").stdout
    assert "Cipher is (NONE)" in handshake("-tls1_2", "-cipher", "ECDHE+AESGCM").stdout


def test_handshakes_beyond_the_time_of_one_turn_are_served_later(new_vault):
    server = new_vault(tls=True).start()
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        server.tls.context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    message = hello.read()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", server.port), timeout=60)) for _ in range(150)]
        server.process.send_signal(signal.SIGSTOP)
        stack.callback(server.process.send_signal, signal.SIGCONT)
        for client in clients:
            client.sendall(message)
        server.process.send_signal(signal.SIGCONT)
        assert [client.recv(1) for client in clients] == [b"\x16"] * 150


def test_a_required_client_certificate(new_vault):
    server = new_vault(tls=True)
    server.listener = (f'tls_client_ca_file = "{server.tls.ca}"\n'
                       "  tls_require_and_verify_client_cert = true")
    cert, key = server.tls.dir / "client.pem", server.tls.dir / "client.key"
    server.tls.issue(cert, key, "client", "extendedKeyUsage=clientAuth")
    context = server.tls.context

    def with_certificate(alpn=None):
        c = context(alpn)
        c.load_cert_chain(cert, key)
        return c
    server.tls.context = with_certificate
    server.start().init_and_unseal()
    assert server.client.read("sys/health").status == 200
    r = subprocess.run(["curl", "-sS", "--cacert", server.tls.ca, server.url + "/v1/sys/health"],
                       capture_output=True, text=True)
    assert r.returncode != 0 and "health" not in r.stdout


def test_sighup_loads_a_new_certificate(new_vault):
    server = new_vault(tls=True).start().init_and_unseal()

    def subject():
        with socket.create_connection(("127.0.0.1", server.port)) as s, \
                server.tls.context().wrap_socket(s, server_hostname="localhost") as t:
            return dict(x[0] for x in t.getpeercert()["subject"])["commonName"]
    assert subject() == "server"
    server.tls.issue(server.tls.cert, server.tls.key, "renewed",
                     "subjectAltName=IP:127.0.0.1,DNS:localhost")
    server.process.send_signal(signal.SIGHUP)
    until(lambda: subject() == "renewed", pause=0.05)
    assert server.client.read("sys/mounts").status == 200


def test_a_broken_new_certificate_keeps_the_old(new_vault):
    server = new_vault(tls=True).start().init_and_unseal()
    server.tls.cert.write_text("garbage")
    before = len(server.log)
    server.process.send_signal(signal.SIGHUP)
    until(lambda: "level=error" in server.log[before:] or "level=warn" in server.log[before:])
    assert server.new_client().read("sys/mounts").status == 200


def test_the_log_names_no_token(fresh):
    """Not even of those that were refused."""
    with fresh.new_client("hvs.refused-token-of-somebody") as c:
        c.read("sys/mounts")
        c.raw("GET", "/v1/sys/../x")
    fresh.client.read("sys/nothing")
    assert "refused-token" not in fresh.log and fresh.root_token not in fresh.log


def test_damage_to_the_storage_is_found_not_served(fresh):
    """A flipped bit anywhere: an error, or the right value; never a wrong one."""
    fresh.mount("kv1", "kv")
    value = "v" * 5000
    for i in range(20):
        fresh.client.must(fresh.client.write(f"kv1/k{i}", v=value, n=i))
    fresh.stop()
    files = [p for p in fresh.storage.rglob("*") if p.is_file() and p.stat().st_size > 4096]
    largest = max(files, key=lambda p: p.stat().st_size)
    size = largest.stat().st_size
    with open(largest, "r+b") as f:
        for at in range(16384 + 100, size, 4096):
            f.seek(at)
            byte = f.read(1)
            f.seek(at)
            f.write(bytes([byte[0] ^ 0x10]))
    fresh.spawn()
    try:
        fresh.wait_ready()
        with fresh.new_client("") as c:
            status = c.call("PUT", "sys/unseal", {"key": fresh.keys[0]})
        if status.status != 200:
            return
        for i in range(20):
            a = fresh.client.read(f"kv1/k{i}")
            assert a.status >= 400 or a.data == {"v": value, "n": i}, a
    except AssertionError:
        if fresh.process.poll() is None:
            raise
        assert fresh.process.returncode > 0, fresh.fresh_log()  # not a signal
    except (OSError, json.JSONDecodeError):
        assert fresh.process.wait(5) > 0, fresh.fresh_log()


def test_a_page_that_is_gone_ends_the_server_with_the_files_name(fresh):
    """The engine reads through a mapping: what is missing there is a signal, not an error."""
    fresh.mount("kv1", "kv")
    for i in range(20):
        fresh.client.must(fresh.client.write(f"kv1/k{i}", v="v" * 5000))
    os.truncate(fresh.storage / "store.db", 8192)
    with pytest.raises((OSError, http.client.HTTPException)):
        for i in range(20):
            fresh.client.read(f"kv1/k{i}")
    assert fresh.process.wait(10) == 7
    assert f"storage '{fresh.storage}/store.db' is damaged" in fresh.log and "backup" in fresh.log


def test_help_and_version():
    assert "-config" in subprocess.run([vault_binary(), "server", "-help"], capture_output=True,
                                       text=True).stdout
    assert subprocess.run([vault_binary(), "version"], capture_output=True,
                          text=True).stdout.startswith("Vault v2.0.")
    assert os.access(vault_binary(), os.X_OK)


def test_who_speaks_tls_to_a_plain_server_is_told_what_to_do(vault):
    said = subprocess.run([vault_binary(), "status"], capture_output=True, text=True,
                          env={"VAULT_ADDR": f"https://127.0.0.1:{vault.port}", "VAULT_MAX_RETRIES": "0"})
    assert f"export VAULT_ADDR=http://127.0.0.1:{vault.port}\n" in said.stderr
