"""Once sealed, nothing that was secret is left: not in the process's memory, in no form it may have
had on its way, not in the storage, not in the log or the audit log. And nobody gets a core dump."""
import base64
import os
import pathlib
import re
import socket
import subprocess
import time

import pytest

from harness.reach import need_others_reach
from harness.users import as_user
from harness.vault import b64
from harness.wait import PATIENCE_S

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="reading another process's memory needs "
                                "root")
pytestmark = pytest.mark.no_sanitizer(reason="a sanitizer keeps freed memory")

NOBODY = 65534
CHUNK = 64 << 10
# What the kernel maps for itself and refuses to read.
UNREADABLE = ("[vvar]", "[vsyscall]")


def readable_mappings(pid):
    """(start, end, what it is) of all that can be read."""
    for line in open(f"/proc/{pid}/maps"):
        m = re.match(r"([0-9a-f]+)-([0-9a-f]+) (\S+) \S+ \S+ \S+\s*(.*)", line)
        start, end, flags, what = int(m[1], 16), int(m[2], 16), m[3], m[4].strip()
        # What of a file can only be read is what stands in the file.
        if "r" in flags and what not in UNREADABLE and not (what.startswith("/") and
                                                            flags in ("r--p", "r-xp")):
            yield start, end, f"{what or 'anonymous'} {flags}"


def memory(pid):
    """(address, what it is, bytes) for each mapping, in pieces that overlap: a needle at a border is
    found. Pieces of zeros are left out."""
    overlap = 4096
    zeros = bytes(CHUNK + overlap)
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as mem:
        for start, end, what in readable_mappings(pid):
            for at in range(start, end, CHUNK):
                try:
                    mem.seek(at)
                    data = mem.read(min(CHUNK + overlap, end - at))
                except OSError:
                    break  # a file's mapping beyond its end, or gone meanwhile
                if data != zeros[:len(data)]:
                    yield at, what, data


def forms(secret):
    """raw, hex and base64 at each of the three offsets a longer text can have it at."""
    raw = secret if isinstance(secret, bytes) else secret.encode()
    found = {"raw": raw, "hex": raw.hex().encode(), "HEX": raw.hex().upper().encode()}
    for shift in range(3):
        encoded = base64.b64encode(b"\0" * shift + raw)
        # The first characters and the last depend on the neighbours.
        piece = encoded[4 if shift else 0:len(encoded) - 4]
        found[f"base64+{shift}"] = piece
        found[f"base64url+{shift}"] = piece.translate(bytes.maketrans(b"+/", b"-_"))
    return found


def needles(secrets):
    return [(f"{name} ({form})", text) for name, secret in secrets.items()
            for form, text in forms(secret).items() if len(text) >= 12]


def found_in_memory(pid, secrets):
    found, wanted = [], needles(secrets)
    for at, what, data in memory(pid):
        for name, text in wanted:
            i = data.find(text)
            if i >= 0:
                around = data[max(i - 48, 0):i + 48 + len(text)]
                found.append(f"{name} at {at + i:#x} in {what}: ...{around!r}...")
    return found


def found_in_files(directory, secrets, skip=()):
    found, wanted = [], needles(secrets)
    for path in directory.rglob("*"):
        if path.is_file() and path not in skip:
            data = path.read_bytes()
            found += [f"{name} in {path}" for name, text in wanted if text in data]
    return found


def use_everything(server):
    """Each kind of secret goes in, is used and comes out again; {name: secret}."""
    c, mark = server.client, os.urandom(6).hex()
    secrets = {
        "kv v1 value": f"Kv1-Value-{mark}-very-secret",
        "kv v2 value": f"Kv2-Value-{mark}-very-secret",
        "cubbyhole value": f"Cubby-Value-{mark}-very-secret",
        "transit plaintext": f"Plain-Text-{mark}-very-secret",
        "password": f"Pass-Word-{mark}-very-secret",
        "wrapped value": f"Wrapped-Val-{mark}-very-secret",
        "large value": f"Large-Value-{mark}-very-secret",
        "broken body": f"Broken-Body-{mark}-very-secret",
        "database password": f"Data-Base-{mark}-very-secret",
        "audited header": f"In-A-Header-{mark}-very-secret",
        "root token": server.root_token,
    }
    must = c.must
    server.mount("kv1", "kv")
    server.mount("kv2", "kv-v2")
    server.mount("transit", "transit")
    must(c.write("sys/auth/userpass", type="userpass"))
    must(c.write("sys/auth/approle", type="approle"))
    server.policy("all", 'path "*" { capabilities = ["create","read","update","delete","list"] }')
    for _ in range(5):
        must(c.write("kv1/s", value=secrets["kv v1 value"]))
        assert must(c.read("kv1/s")).data["value"] == secrets["kv v1 value"]
        must(c.write("kv2/data/s", data={"value": secrets["kv v2 value"]}))
        assert must(c.read("kv2/data/s")).data["data"]["value"] == secrets["kv v2 value"]
        must(c.write("cubbyhole/s", value=secrets["cubbyhole value"]))
        assert must(c.read("cubbyhole/s")).data["value"] == secrets["cubbyhole value"]
    must(c.write("transit/keys/k"))
    sealed = must(c.write("transit/encrypt/k", plaintext=b64(secrets["transit plaintext"])))
    opened = must(c.write("transit/decrypt/k", ciphertext=sealed.data["ciphertext"]))
    assert opened.data["plaintext"] == b64(secrets["transit plaintext"])
    must(c.write("transit/keys/shown", exportable=True))
    exported = must(c.read("transit/export/encryption-key/shown")).data["keys"]["1"]
    secrets["transit key"] = base64.b64decode(exported)
    must(c.write("auth/userpass/users/ann", password=secrets["password"], policies="all"))
    login = must(c.write("auth/userpass/login/ann", password=secrets["password"], by=""))
    secrets["login token"] = login.auth["client_token"]
    must(c.read("auth/token/lookup-self", by=secrets["login token"]))
    must(c.write("auth/approle/role/r", token_policies="all"))
    role_id = must(c.read("auth/approle/role/r/role-id")).data["role_id"]
    secret_id = must(c.write("auth/approle/role/r/secret-id")).data["secret_id"]
    secrets["secret id"] = secret_id
    login = must(c.write("auth/approle/login", role_id=role_id, secret_id=secret_id, by=""))
    secrets["approle token"] = login.auth["client_token"]
    wrapped = must(c.write("sys/wrapping/wrap", value=secrets["wrapped value"],
                           headers={"X-Vault-Wrap-TTL": "60"}))
    secrets["wrapping token"] = wrapped.json["wrap_info"]["token"]
    assert must(c.write("sys/wrapping/unwrap", token=secrets["wrapping token"])).data == {
        "value": secrets["wrapped value"]}
    must(c.write("kv1/large", a=secrets["large value"], b="x" * 3_000_000,
                 c=secrets["large value"]))
    assert must(c.read("kv1/large")).data["c"] == secrets["large value"]
    assert c.raw("POST", "/v1/kv1/b", ('{"a":"%s", "b' % secrets["broken body"]).encode()
                 ).status == 400
    c.read("kv1/s", headers={"X-Audited": secrets["audited header"]})
    server.mount("database", "database")
    must(c.write("database/config/pg", plugin_name="postgresql-database-plugin", username="u",
                 connection_url="postgresql://{{username}}:{{password}}@127.0.0.1:1/x",
                 password=secrets["database password"], allowed_roles="*", verify_connection=False))
    must(c.write("database/roles/r", db_name="pg", creation_statements=["x"]))
    assert c.read("database/creds/r").status >= 400
    server.mount("pki", "pki")
    must(c.write("pki/root/generate/internal", common_name="root", key_type="ec"))
    must(c.write("pki/roles/r", allow_any_name=True, enforce_hostnames=False, key_type="ec",
                 ttl="1h"))
    key = must(c.write("pki/issue/r", common_name="a.b")).data["private_key"]
    secrets["issued private key"] = key.splitlines()[2]
    for i, key in enumerate(server.keys):
        secrets[f"unseal key {i + 1}"] = bytes.fromhex(key)
    return secrets


def use_http2(server, secrets):
    """The same token and values in frames and compressed headers."""
    words = ["curl", "-sS", "--http2", "--cacert", server.tls.ca, "-K", "-"]
    for body in ("", f'data = "{{\\"a\\":\\"{secrets["kv v1 value"]}\\"}}"'):
        r = subprocess.run([*words, server.url + "/v1/kv1/s"], capture_output=True, text=True,
                           input=f'header = "X-Vault-Token: {server.root_token}"\n{body}\n')
        assert r.returncode == 0 and "errors" not in r.stdout, r


def settled(pid, secrets, patience_s=5):
    """What stays, once connections have had time to end."""
    deadline = time.monotonic() + patience_s
    while (found := found_in_memory(pid, secrets)) and time.monotonic() < deadline:
        time.sleep(0.2)
    return found


def assert_the_search_finds(server):
    """Half a request lies in memory until its other half comes."""
    marker = "stead-marker-" + os.urandom(8).hex()
    with socket.create_connection(("127.0.0.1", server.port)) as s:
        if server.tls:
            s = server.tls.context().wrap_socket(s, server_hostname="127.0.0.1")
        s.sendall(f"POST /v1/kv1/x HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n{marker}"
                  .encode())
        deadline = time.monotonic() + PATIENCE_S
        while not (found := found_in_memory(server.pid, {"marker": marker})):
            assert time.monotonic() < deadline, "the search itself finds nothing"
        assert "raw" in found[0]
        s.close()
    assert not settled(server.pid, {"marker": marker}), "left behind by a request cut short"


@needs_root
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_nothing_is_left_in_memory_once_sealed(new_vault, tls):
    server = new_vault(tls=tls).start().init_and_unseal(shares=3, threshold=2)
    secrets = use_everything(server)
    assert_the_search_finds(server)
    if tls:
        use_http2(server, secrets)
    # Connections that stay open keep buffers: secrets went through these.
    idle = [server.new_client() for _ in range(3)]
    for c in idle:
        c.must(c.write("kv1/s", value=secrets["kv v1 value"]))
        c.must(c.read("kv2/data/s"))
        c.must(c.read("cubbyhole/s"))
    server.seal()
    found = settled(server.pid, secrets)
    assert not found, "\n".join(found)
    for c in idle:
        assert c.read("kv1/s").status == 503
        c.close()


@needs_root
def test_nothing_of_a_request_is_left_once_its_connection_is_closed(new_vault):
    """Open, but idle: tokens and values of past requests are gone from buffers (keys in use and
    the cache, which is sealed away with them, are not looked for)."""
    server = new_vault().start().init_and_unseal()
    secrets = use_everything(server)
    server.close_clients()
    looked_for = {k: v for k, v in secrets.items()
                  if k in ("transit plaintext", "password", "wrapping token", "unseal key 1",
                           "root token", "login token", "secret id", "wrapped value")}
    found = settled(server.pid, looked_for)
    assert not found, "\n".join(found)


def test_storage_and_logs_hold_no_secret(new_vault):
    server = new_vault(log_level="trace").start().init_and_unseal(shares=3, threshold=2)
    audit = server.dir / "audit.log"
    server.client.must(server.client.write("sys/audit/file", type="file",
                                           options={"file_path": str(audit)}))
    secrets = use_everything(server)
    c = server.client
    # Refused and failing requests must not talk either.
    c.write("auth/userpass/login/ann", password=secrets["password"] + "x", by="")
    c.raw("POST", "/v1/kv1/broken", ('{"value":"%s"' % secrets["kv v1 value"]).encode())
    c.read("kv1/s", by=secrets["login token"] + "x")
    c.call("PUT", "sys/unseal", {"key": server.keys[0] + "00"}, by="")
    server.seal()
    server.stop()
    assert audit.stat().st_size > 10000, "the audit device wrote nothing"
    found = found_in_files(server.dir, secrets)
    assert not found, "\n".join(found)


def test_no_core_dump_is_possible(fresh):
    limits = open(f"/proc/{fresh.pid}/limits").read()
    core = re.search(r"Max core file size +(\d+|unlimited) +(\d+|unlimited)", limits)
    assert core.groups() == ("0", "0")


@needs_root
def test_libraries_are_bound_before_there_are_secrets(new_vault):
    """Whoever starts it, with any environment: the same process, its words and name unchanged."""
    server = new_vault(env={"LD_BIND_NOW": ""}).start()
    proc = pathlib.Path(f"/proc/{server.pid}")
    assert b"LD_BIND_NOW=1" in proc.joinpath("environ").read_bytes().split(b"\0")
    assert proc.joinpath("cmdline").read_text().split("\0")[:-1] == server.command()
    assert proc.joinpath("comm").read_text() == pathlib.Path(server.binary).name[:15] + "\n"
    assert "stay on the stack" not in server.log


@needs_root
def test_without_proc_it_serves_and_says_what_is_missing(new_vault):
    server = new_vault()
    whole = server.command()
    server.command = lambda: ["unshare", "-m", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh", *whole]
    server.start().init_and_unseal()
    assert "stay on the stack" in server.log and "LD_BIND_NOW=1" in server.log


@needs_root
def test_another_process_of_the_same_user_cannot_look(new_vault):
    """Not dumpable: /proc/PID/mem and ptrace are root's, whoever runs the server."""
    server = new_vault()
    need_others_reach(server.binary)
    server.dir.chmod(0o777)
    server.as_user = NOBODY
    server.start()
    seen = subprocess.run([*as_user(NOBODY, NOBODY), "head", "-c1", f"/proc/{server.pid}/environ"], capture_output=True, text=True)
    assert seen.returncode != 0 and "Permission denied" in seen.stderr


def test_keys_are_locked_into_memory(fresh):
    status = open(f"/proc/{fresh.pid}/status").read()
    locked = int(re.search(r"VmLck:\s+(\d+) kB", status)[1])
    assert locked > 0 or "could not be locked" in fresh.log or "may be swapped" in fresh.log
