"""Everything at once: many clients on many parts of one server, with seals in between. In the build with
ThreadSanitizer this is what finds races; elsewhere it shows that nothing is lost or mixed up."""
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.crowd import WORKERS, Crowd

SECONDS = 6


def ok(answer, *statuses):
    assert answer.status in (statuses or (200, 204)), answer
    return answer


def own_secret(client, number, count):
    path = f"kv/own/{number}"
    ok(client.write(path, {"n": count}))
    assert ok(client.read(path)).data == {"n": count}


def shared_versions(client, number, count):
    ok(client.write("kv2/data/shared", {"data": {"by": number}}))
    assert ok(client.read("kv2/data/shared")).data["data"]["by"] in range(WORKERS)


def login_and_leave(client, number, count):
    token = ok(client.write("auth/approle/login", client.approle, by="")).auth["client_token"]
    ok(client.read("auth/token/lookup-self", by=token))
    ok(client.write("auth/token/revoke-self", by=token))
    assert client.read("auth/token/lookup-self", by=token).status == 403


def encrypt(client, number, count):
    cipher = ok(client.write("transit/encrypt/k", plaintext="aGVsbG8=")).data["ciphertext"]
    assert ok(client.write("transit/decrypt/k", ciphertext=cipher)).data["plaintext"] == "aGVsbG8="


def mounts(client, number, count):
    path = f"come-and-go-{number}"
    ok(client.write(f"sys/mounts/{path}", type="kv"))
    ok(client.write(f"{path}/x", a=1))
    ok(client.delete(f"sys/mounts/{path}"))
    assert client.read(f"{path}/x").status == 404


def policies(client, number, count):
    ok(client.write(f"sys/policies/acl/p{number}", policy='path "kv/*" { capabilities = ["read"] }'))
    token = ok(client.write("auth/token/create", policies=[f"p{number}"], ttl="1h")).auth["client_token"]
    assert client.write("kv/never", {"a": 1}, by=token).status == 403
    ok(client.write("auth/token/revoke", token=token))


def once(client, number, count):
    wrapped = ok(client.write("auth/token/create", headers={"X-Vault-Wrap-TTL": "60"},
                              policies=["default"])).json["wrap_info"]["token"]
    answers = [client.write("sys/wrapping/unwrap", token=wrapped).status for _ in range(2)]
    assert answers == [200, 400]


@pytest.fixture
def furnished(fresh):
    with fresh.new_client() as root:
        ok(root.write("sys/mounts/kv", type="kv"))
        ok(root.write("sys/mounts/kv2", type="kv-v2"))
        ok(root.write("sys/mounts/transit", type="transit"))
        ok(root.write("transit/keys/k"))
        ok(root.write("sys/auth/approle", type="approle"))
        ok(root.write("auth/approle/role/r", token_policies="default", token_ttl="1h"))
        role_id = ok(root.read("auth/approle/role/r/role-id")).data["role_id"]
        secret_id = ok(root.write("auth/approle/role/r/secret-id")).data["secret_id"]
        ok(root.write("sys/audit/file", type="file", options={"file_path": str(fresh.dir / "audit.log")}))
    fresh.approle = {"role_id": role_id, "secret_id": secret_id}
    return fresh


@pytest.mark.slow
def test_many_clients_of_many_kinds_do_not_disturb_each_other(furnished):
    crowd = Crowd(furnished.new_client)
    approle = furnished.approle

    def login(client, number, count):
        client.approle = approle
        login_and_leave(client, number, count)

    for what, step in {"own": own_secret, "versions": shared_versions, "login": login, "transit": encrypt,
                       "mounts": mounts, "policies": policies, "wrapping": once}.items():
        crowd.add(what, step)
    crowd.run(SECONDS)
    crowd.check()
    assert furnished.alive()


def test_every_list_has_the_revocations_answered_before_it(fresh):
    """Lists are built when they are asked for, while others revoke and ask too; and after a crash."""
    fresh.mount("pki", "pki")
    ok(fresh.client.write("pki/root/generate/internal", common_name="ca", key_type="ec"))
    ok(fresh.client.write("pki/roles/r", allow_any_name=True, key_type="ec", ttl="1h"))

    def revoke(c):
        serial = ok(c.write("pki/issue/r", common_name="a")).data["serial_number"]
        ok(c.write("pki/revoke", serial_number=serial))
        return bytes.fromhex(serial.replace(":", ""))

    def revoke_and_look(_):
        with fresh.new_client() as c:
            serial = revoke(c)
            assert serial in ok(c.read("pki/crl", by="")).body
            return serial

    with ThreadPoolExecutor(12) as pool:
        serials = [*pool.map(revoke_and_look, range(120)), revoke(fresh.client)]
    fresh.kill()
    fresh.start().unseal()
    crl = ok(fresh.client.read("pki/crl")).body
    assert all(serial in crl for serial in serials)


def test_a_large_body_outlives_its_connection(furnished):
    """Senders reset their connections while their requests wait for a worker."""
    value = "x" * 1_000_000
    body = f'{{"v":"{value}"}}'

    def send_and_go(n):
        with socket.create_connection(("127.0.0.1", furnished.port)) as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            s.sendall(f"PUT /v1/kv/large/{n} HTTP/1.1\r\nHost: x\r\nX-Vault-Token: {furnished.root_token}\r\n"
                      f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            if n:
                time.sleep(n / 200)
            else:
                assert b" 204 " in s.recv(100)

    with ThreadPoolExecutor(24) as pool:
        list(pool.map(send_and_go, range(24)))
    for name in ok(furnished.client.list("kv/large")).data["keys"]:
        assert ok(furnished.client.read(f"kv/large/{name}")).data == {"v": value}


@pytest.mark.slow
def test_logins_by_password_hold_nobody_up(furnished):
    """A bcrypt takes 0.1 s of a processor; who reads something small must not wait for those before."""
    furnished.client.write("sys/auth/userpass", type="userpass")
    crowd = Crowd(furnished.new_client)

    def login(client, number, count):
        # A name of its own each time: five failures of one would lock it.
        answer = client.write(f"auth/userpass/login/nobody-{threading.get_ident()}-{count}", password="wrong")
        assert answer.status == 400, answer

    for i in range(6):
        crowd.add(f"login-{i}", login)
    for t in crowd.threads:
        t.start()
    waits = []
    with furnished.new_client() as c:
        time.sleep(0.5)
        for _ in range(100):
            began = time.monotonic()
            ok(c.read("sys/mounts"))
            waits.append(time.monotonic() - began)
    crowd.ending.set()
    for t in crowd.threads:
        t.join(120)
    assert not crowd.wrong, crowd.wrong[:5]
    # Behind the logins it would be the number of callers times 0.1 s, by the number of processors.
    assert sorted(waits)[50] < 0.1, sorted(waits)[50]


def test_a_seal_under_load_ends_every_request_with_an_answer(furnished):
    crowd = Crowd(furnished.new_client)

    def either(client, number, count):
        answer = client.write(f"kv/either/{number}", {"n": count})
        assert answer.status in (204, 503), answer

    crowd.add("either", either)
    for t in crowd.threads:
        t.start()
    with furnished.new_client() as root:
        for _ in range(3):
            time.sleep(0.3)
            ok(root.write("sys/seal"))
            time.sleep(0.1)
            furnished.unseal()
    crowd.ending.set()
    for t in crowd.threads:
        t.join(60)
    assert not crowd.wrong, crowd.wrong[:5]
    assert furnished.alive()


@pytest.mark.slow
def test_the_server_ends_cleanly_after_all_that(furnished):
    """ThreadSanitizer and LeakSanitizer speak at the end, through the exit status."""
    test_many_clients_of_many_kinds_do_not_disturb_each_other(furnished)
    furnished.stop()
    assert "ThreadSanitizer" not in furnished.log
