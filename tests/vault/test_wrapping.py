"""Wrapped answers: once, for the time asked, by anyone who holds the token."""
import base64
import json
import subprocess
import threading
import time

import pytest

INVALID = ["wrapping token is not valid or does not exist"]
WRAP = {"X-Vault-Wrap-TTL": "60"}


@pytest.fixture(scope="module")
def served(vault):
    vault.mount("kv1", "kv")
    vault.mount("kv2", "kv-v2")
    c = vault.client
    c.must(c.write("kv1/a", v="wrapped value"))
    c.must(c.write("sys/auth/userpass", type="userpass"))
    c.must(c.write("auth/userpass/users/ann", password="pw"))
    return vault


def wrapped(client, path="kv1/a", headers=WRAP):
    a = client.must(client.read(path, headers=headers), 200)
    assert a.json["data"] is None and a.json["auth"] is None and a.json["request_id"] == ""
    assert a.json["lease_id"] == "" and a.json["lease_duration"] == 0
    assert "wrapped value" not in a.text
    return a.json["wrap_info"]


def test_who_wraps_a_secret_id_learns_its_accessor(served, root):
    root.must(root.write("sys/auth/approle", type="approle"))
    root.must(root.write("auth/approle/role/r"))
    for route, fields in ("secret-id", {}), ("custom-secret-id", {"secret_id": "chosen"}):
        info = root.write(f"auth/approle/role/r/{route}", fields, headers=WRAP).json["wrap_info"]
        assert info["wrapped_accessor"] == root.write("sys/wrapping/unwrap", token=info["token"]).data["secret_id_accessor"]


def test_an_answer_is_kept_and_given_once(served, root):
    info = wrapped(root)
    assert info["ttl"] == 60 and info["creation_path"] == "kv1/a"
    looked = root.write("sys/wrapping/lookup", token=info["token"], by="").data
    assert looked["creation_ttl"] == 60 and looked["creation_path"] == "kv1/a"
    whole = root.write("sys/wrapping/unwrap", token=info["token"])
    assert whole.data == {"v": "wrapped value"} and whole.json["lease_duration"] == 2764800
    assert whole.json["request_id"] != "" and whole.json["wrap_info"] is None
    again = root.write("sys/wrapping/unwrap", token=info["token"])
    assert (again.status, again.errors) == (400, INVALID)
    assert root.write("sys/wrapping/lookup", token=info["token"]).status == 400


def test_the_token_opens_itself(served, root):
    info = wrapped(root)
    assert root.write("sys/wrapping/unwrap", by=info["token"]).data == {"v": "wrapped value"}
    assert root.write("sys/wrapping/unwrap", by=info["token"]).status in (400, 403)


def test_the_old_way_through_the_cubbyhole(served, root):
    info = wrapped(root)
    a = root.read("cubbyhole/response", by=info["token"])
    assert a.status == 200 and "wrapped value" in a.data["response"]


def test_the_token_is_good_for_nothing_else(served, root):
    info = wrapped(root)
    for path in ("kv1/a", "sys/mounts", "auth/token/lookup-self"):
        a = root.read(path, by=info["token"])
        assert a.status in (400, 403), a


def test_only_one_of_many_at_once_gets_it(served, root):
    for _ in range(5):
        token, got = wrapped(root)["token"], []
        barrier = threading.Barrier(6)

        def worker():
            with served.new_client() as c:
                barrier.wait()
                a = c.write("sys/wrapping/unwrap", token=token)
                got.append(a.status)

        threads = [threading.Thread(target=worker) for _ in range(6)]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        assert sorted(got) == [200] + [400] * 5


def test_it_ends(served, root):
    info = wrapped(root, headers={"X-Vault-Wrap-TTL": "1s"})
    time.sleep(1.5)
    a = root.write("sys/wrapping/unwrap", token=info["token"])
    assert (a.status, a.errors) == (400, INVALID)


def test_a_login_is_wrapped_with_its_auth(served, root):
    a = root.write("auth/userpass/login/ann", password="pw", by="", headers=WRAP)
    info = a.json["wrap_info"]
    assert a.json["auth"] is None and info["wrapped_accessor"]
    inner = root.must(root.write("sys/wrapping/unwrap", by=info["token"])).auth
    assert inner["accessor"] == info["wrapped_accessor"]
    assert root.read("auth/token/lookup-self", by=inner["client_token"]).status == 200


def test_nothing_and_errors_are_not_wrapped(served, root):
    assert root.write("kv1/b", v=1, headers=WRAP).status == 204
    for a in (root.read("kv1/none", headers=WRAP), root.read("sys/nowhere", headers=WRAP)):
        assert a.status == 404 and "wrap_info" not in a.json
    assert root.read("sys/mounts", by="x", headers=WRAP).status == 403


def test_bare_answers_are_not_wrapped(served, root):
    assert root.read("sys/health", headers=WRAP).json["initialized"] is True
    assert root.read("sys/seal-status", headers=WRAP).json["sealed"] is False


def test_wrap_gives_back_what_it_was_given(served, root):
    value = {"a": 1, "b": [1, {"c": None}], "ttl": "9s", "token": "not mine"}
    info = root.must(root.write("sys/wrapping/wrap", value, headers=WRAP)).json["wrap_info"]
    assert root.write("sys/wrapping/unwrap", token=info["token"]).data == value


def test_rewrap_keeps_the_origin_and_ends_the_old(served, root):
    first = wrapped(root)
    second = root.must(root.write("sys/wrapping/rewrap", token=first["token"])).json["wrap_info"]
    assert second["creation_path"] == "kv1/a" and second["token"] != first["token"]
    assert root.write("sys/wrapping/unwrap", token=first["token"]).status == 400
    assert root.write("sys/wrapping/unwrap", token=second["token"]).data == {"v": "wrapped value"}


def test_other_tokens_are_no_wrapping_tokens(served, root):
    plain = served.token("default")["client_token"]
    for token in (plain, "hvs.none"):
        a = root.write("sys/wrapping/unwrap", token=token)
        assert (a.status, a.errors) == (400, INVALID), a
    assert root.read("auth/token/lookup-self", by=plain).status == 200, "it was not spent"


def test_a_policy_may_demand_wrapping(served, root):
    served.policy("wrapped-only", '''path "kv1/a" {
        capabilities = ["read"] min_wrapping_ttl = "10s" max_wrapping_ttl = "90s" }''')
    t = served.token("wrapped-only")["client_token"]
    for ttl, status in ((None, 403), ("5", 403), ("100", 403), ("60", 200), ("90s", 200)):
        headers = {"X-Vault-Wrap-TTL": ttl} if ttl else None
        assert root.read("kv1/a", by=t, headers=headers).status == status, ttl


def test_a_wrapped_answer_survives_a_restart(fresh):
    fresh.mount("kv1", "kv")
    c = fresh.client
    c.must(c.write("kv1/a", v=1))
    info = c.read("kv1/a", headers=WRAP).json["wrap_info"]
    fresh.restart()
    assert fresh.client.write("sys/wrapping/unwrap", token=info["token"]).data == {"v": 1}


# ---- as a JWT ---------------------------------------------------------------------------------------

JWT = {**WRAP, "X-Vault-Wrap-Format": "jwt"}


def decoded(part):
    return base64.urlsafe_b64decode(part + "=" * (-len(part) % 4))


def der(tag, content):
    n = len(content)
    return bytes([tag]) + (bytes([n]) if n < 128 else bytes([0x81, n])) + content


def der_number(raw):
    raw = raw.lstrip(b"\0")
    return der(2, raw if raw[0] < 128 else b"\0" + raw)


def signed_by(token, x, y, directory):
    """ES512 (RFC 7518 section 3.4), as openssl sees it."""
    text, signature = token.rsplit(".", 1)
    signature = decoded(signature)
    point = b"\0\x04" + int(x).to_bytes(66, "big") + int(y).to_bytes(66, "big")
    algorithm = der(0x30, bytes.fromhex("06072a8648ce3d0201" "06052b81040023"))
    (directory / "key.der").write_bytes(der(0x30, algorithm + der(3, point)))
    (directory / "signature").write_bytes(
        der(0x30, der_number(signature[:66]) + der_number(signature[66:])))
    return subprocess.run(
        ["openssl", "dgst", "-sha512", "-keyform", "DER", "-verify", directory / "key.der",
         "-signature", directory / "signature"], input=text.encode(),
        capture_output=True).returncode == 0


def test_a_wrapping_token_as_jwt_is_signed_and_opens(served, root, tmp_path):
    info = wrapped(root, headers=JWT)
    header, claims = (json.loads(decoded(p)) for p in info["token"].split(".")[:2])
    assert header == {"alg": "ES512", "typ": "JWT"}
    assert claims["type"] == "wrapping" and claims["accessor"] == info["accessor"]
    assert claims["exp"] - claims["iat"] == 60 and claims["nbf"] <= claims["iat"]
    key = root.read("sys/wrapping/pubkey", by="").data
    assert key["jwt_curve"] == "p521"
    assert signed_by(info["token"], key["jwt_x"], key["jwt_y"], tmp_path)
    assert not signed_by(info["token"], key["jwt_x"], key["jwt_x"], tmp_path)
    for how in ({"token": info["token"]}, {"token": claims["jti"]}):
        assert root.write("sys/wrapping/lookup", how, by="").data["creation_path"] == "kv1/a"
    again = root.must(root.write("sys/wrapping/rewrap", token=info["token"], headers=JWT), 200)
    second = again.json["wrap_info"]["token"]
    assert second.count(".") == 2
    assert root.write("sys/wrapping/unwrap", token=info["token"]).status == 400
    assert root.write("sys/wrapping/unwrap", by=second).data == {"v": "wrapped value"}


def test_a_jwt_of_somebody_else_is_refused(served, root, new_vault):
    other = new_vault().start().init_and_unseal()
    other.mount("kv1", "kv")
    other.client.must(other.client.write("kv1/a", v="theirs"))
    foreign = other.client.read("kv1/a", headers=JWT).json["wrap_info"]["token"]
    own = wrapped(root, headers=JWT)["token"]
    bent = own[:-4] + ("AAAA" if own[-4:] != "AAAA" else "BBBB")
    for token in (foreign, bent):
        r = root.write("sys/wrapping/unwrap", token=token)
        assert (r.status, r.errors) == (400, ["wrapping token signature could not be validated"])
    assert root.write("sys/wrapping/unwrap", token=own).status == 200


def test_what_a_client_wraps_itself_is_not_signed(served, root):
    info = root.must(root.write("sys/wrapping/wrap", {"a": 1}, headers=JWT)).json["wrap_info"]
    assert info["token"].startswith("hvs.")
