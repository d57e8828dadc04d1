"""What transit makes is used with another library, and the other way round. HashiCorp's Vault refuses the same requests, some with
500 or in other words."""
import base64
import hmac
import os
import subprocess

import pytest
from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, utils
from cryptography.hazmat.primitives.ciphers import aead

from harness.vault import CALL_TIMEOUT_S, VAULT_ENVIRONMENT, b64

TEXT = b"some text"
INPUT = b64(TEXT)
PEM, DER = serialization.Encoding.PEM, serialization.Encoding.DER


def public_pem(key):
    return key.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()


def payload(text):
    """The bytes behind vault:vN:, in either alphabet."""
    return base64.urlsafe_b64decode(text.split(":")[2] + "==")


def oaep(digest):
    return padding.OAEP(padding.MGF1(digest), digest, None)


@pytest.fixture(scope="module")
def c(vault):
    """The key aes has three versions, of which the first is disallowed."""
    vault.mount("transit", "transit")
    c = vault.client
    for name, fields in {"aes": dict(exportable=True), "closed": {}, "derived": dict(derived=True), "hmac": dict(type="hmac", key_size=40),
                         "ec": dict(type="ecdsa-p256", exportable=True), "ed": dict(type="ed25519", exportable=True),
                         "rsa": dict(type="rsa-2048", exportable=True)}.items():
        c.must(c.write(f"transit/keys/{name}", fields))
    for _ in range(2):
        c.must(c.write("transit/keys/aes/rotate"))
    c.must(c.write("transit/keys/aes/config", min_decryption_version=2, min_encryption_version=2))
    return c


def exported(c, kind, name, **query):
    return c.must(c.read(f"transit/export/{kind}/{name}/1", **query)).data["keys"]["1"]


@pytest.fixture(scope="module")
def rsa_key(c):
    return serialization.load_pem_private_key(exported(c, "signing-key", "rsa").encode(), None)


REFUSED = [
    ("keys/new", dict(convergent_encryption=True), "requires derivation"),
    ("keys/new", dict(auto_rotate_period="59m"), "at least an hour"),
    ("keys/new", dict(key_size=32), "key_size is not valid"),
    ("keys/new", dict(type="hmac", key_size=31), "invalid key_size 31"),
    ("keys/new/rotate", {}, "key not found"),
    ("keys/new/config", {}, "no existing key named new"),
    ("keys/aes/config", dict(min_decryption_version=-1), "cannot be negative"),
    ("keys/aes/config", dict(min_encryption_version=4), "latest key version is 3"),
    ("keys/aes/config", dict(min_decryption_version=3), "must be greater than or equal to min decryption version"),
    ("keys/aes/config", dict(auto_rotate_period="59m"), "at least an hour"),
    ("keys/aes/trim", {}, "missing min_available_version"),
    ("keys/aes/trim", dict(min_available_version=3), "cannot be greater than"),
    ("keys/closed/trim", dict(min_available_version=1), "minimum encryption version is not set"),
    ("keys/new/import", dict(type="aes256-gcm96", public_key="x"), "does not support public_key import"),
    ("keys/new/import", dict(type="ed25519", derived=True, public_key="x"), "public key"),
    ("keys/new/import", dict(type="ecdsa-p256", public_key="x"), "PEM"),
    ("keys/new/import", dict(ciphertext=INPUT, hash_function="md5"), "unknown hash function"),
    ("keys/new/import", dict(ciphertext=INPUT, convergent_encryption=True), "convergent encryption"),
    ("keys/new/import", dict(ciphertext=INPUT, auto_rotate_period="1h"), "allow_rotation must be set"),
    ("keys/new/import_version", dict(ciphertext=INPUT), "no key found with name new"),
    ("encrypt/new", dict(plaintext=INPUT, convergent_encryption=True), "context is required"),
    ("encrypt/new", dict(plaintext=INPUT, type="none"), "unknown key type"),
    ("encrypt/new", dict(plaintext=INPUT, type="ed25519"), "not supported for this operation"),
    ("encrypt/aes", dict(plaintext=INPUT, key_version=-1), "is negative"),
    ("encrypt/aes", dict(plaintext=INPUT, key_version=1), "less than the minimum encryption key version"),
    ("encrypt/aes", dict(plaintext=INPUT, key_version=4), "higher than the latest key version"),
    ("encrypt/aes", dict(batch_input=[]), "missing batch input"),
    ("encrypt/aes", dict(batch_input=[dict(plaintext=INPUT, key_version="2")]), "expected type 'int'"),
    ("encrypt/aes", dict(batch_input=[dict(plaintext=INPUT, key_version=2.5)]), "invalid syntax"),
    ("encrypt/aes", dict(batch_input=[{}]), "missing plaintext"),
    ("encrypt/ec", dict(plaintext=INPUT), "not supported for key type"),
    ("encrypt/rsa", dict(plaintext=b64(bytes(191))), "message too long"),
    ("encrypt/rsa", dict(plaintext=INPUT, associated_data=INPUT), "non-AEAD"),
    ("encrypt/derived", dict(plaintext=INPUT), "missing 'context'"),
    ("encrypt/derived", dict(plaintext=INPUT, context="!"), "base64"),
    ("encrypt/derived", dict(batch_input=[dict(plaintext=INPUT, context=INPUT), dict(plaintext=INPUT)]), "in all the request blocks or in none"),
    ("datakey/plaintext/aes", dict(bits=100), "invalid bit length"),
    ("hmac/aes", dict(input=INPUT, key_version=1), "too old"),
    ("hmac/aes", dict(input=INPUT, key_version=4), "does not exist"),
    ("sign/ec", dict(input="!"), "base64"),
    ("sign/rsa", dict(input=INPUT, hash_algorithm="none"), "requires both prehashed=true"),
    ("sign/rsa", dict(input=INPUT, signature_algorithm="none"), "unsupported rsa signature algorithm"),
    ("sign/rsa", dict(input=INPUT, salt_length=-2), "salt length is invalid"),
    ("sign/rsa", dict(input=INPUT, salt_length=223), "salt length 223 is invalid"),
    ("verify/ec", dict(input=INPUT, signature="a", hmac="b"), "provide one of"),
    ("verify/ec", dict(batch_input=[dict(input=INPUT, signature="a"), dict(input=INPUT, hmac="b")]), "must all provide"),
    ("cache-config", dict(size=9), "greater or equal to 10"),
]


@pytest.mark.parametrize("path, fields, message", REFUSED, ids=[f"{path} {message}" for path, _, message in REFUSED])
def test_a_refused_write_changes_no_key(c, path, fields, message):
    before = c.read("transit/keys/aes").data
    assert message in c.must(c.write(f"transit/{path}", fields), 400).text
    assert c.read("transit/keys/new").status == 404 and c.read("transit/keys/aes").data == before


@pytest.mark.parametrize("path, message", [
    ("export/encryption-key/closed", "not exportable"), ("export/hmac-key/closed", "not exportable"),
    ("export/encryption-key/ec", "encryption not supported"), ("export/signing-key/aes", "signing not supported"),
    ("export/public-key/aes", "public key"), ("export/none/aes", "invalid export type"), ("export/encryption-key/aes/1", "version"),
    ("export/encryption-key/aes/4", "does not exist"), ("export/encryption-key/aes/x", "invalid key version"),
    ("backup/closed", "exporting is disallowed"), ("backup/aes", "plaintext backup is disallowed"),
    ("byok-export/rsa/closed", "not exportable"), ("byok-export/closed/aes", "must be a rsa key"),
    ("byok-export/none/aes", "no such destination key"), ("byok-export/rsa/none", "no such source key"), ("byok-export/rsa/aes/1", "version")])
def test_a_key_leaves_only_if_it_may(c, path, message):
    assert message in c.must(c.read(f"transit/{path}"), 400, 500).errors[0]


def test_a_key_is_deleted_only_if_it_may(c, name):
    assert "not found" in c.must(c.delete(f"transit/keys/{name}"), 400).text
    c.must(c.write(f"transit/keys/{name}"))
    assert "deletion is not allowed" in c.must(c.delete(f"transit/keys/{name}"), 400).text
    c.must(c.write(f"transit/keys/{name}/config", deletion_allowed=True))
    c.must(c.delete(f"transit/keys/{name}"))
    assert c.read(f"transit/keys/{name}").status == 404


def test_what_may_have_left_stays_marked_and_what_is_trimmed_stays_gone(c, name):
    key = f"transit/keys/{name}"
    c.must(c.write(key))
    for value in True, False:
        c.must(c.write(f"{key}/config", exportable=value, allow_plaintext_backup=value, auto_rotate_period="1h", min_decryption_version=0))
    assert c.read(key).data.items() >= dict(exportable=True, allow_plaintext_backup=True, auto_rotate_period=3600, min_decryption_version=1).items()
    c.must(c.write(f"{key}/rotate"))
    c.must(c.write(f"{key}/config", min_decryption_version=2, min_encryption_version=2))
    c.must(c.write(f"{key}/trim", min_available_version=2))
    for path, field in ("trim", "min_available_version"), ("config", "min_decryption_version"):
        c.must(c.write(f"{key}/{path}", {field: 1}), 400)
    c.must(c.write(f"{key}/config", min_encryption_version=0), 400)
    assert "already exists" in c.write("transit/restore", backup=c.read(f"transit/backup/{name}").data["backup"]).errors[0]


def test_the_size_of_the_cache_is_kept(c):
    c.must(c.write("transit/cache-config", size=10))
    assert c.read("transit/cache-config").data == {"size": 10}


def test_a_partly_failed_batch_has_the_status_that_was_asked_for(c):
    batch = [{"plaintext": INPUT}, {"plaintext": "!"}]
    results = c.must(c.write("transit/encrypt/aes", batch_input=batch, partial_failure_response_code=207), 207).data["batch_results"]
    assert ["ciphertext" in result for result in results] == [True, False] and results[1]["error"]
    c.must(c.write("transit/encrypt/aes", batch_input=batch, partial_failure_response_code=600), 400)
    c.must(c.write("transit/encrypt/aes", batch_input=batch[1:], partial_failure_response_code=207), 400)


@pytest.mark.parametrize("kind, cipher", [("aes128-gcm96", aead.AESGCM), ("aes256-gcm96", aead.AESGCM), ("chacha20-poly1305", aead.ChaCha20Poly1305)])
def test_an_exported_key_decrypts_elsewhere(c, name, kind, cipher):
    c.must(c.write(f"transit/keys/{name}", type=kind, exportable=True))
    sealed = payload(c.write(f"transit/encrypt/{name}", plaintext=INPUT, associated_data=b64("label")).data["ciphertext"])
    assert cipher(base64.b64decode(exported(c, "encryption-key", name))).decrypt(sealed[:12], sealed[12:], b"label") == TEXT
    mac = payload(c.write(f"transit/hmac/{name}/sha2-384", input=INPUT).data["hmac"])
    assert mac == hmac.digest(base64.b64decode(exported(c, "hmac-key", name)), TEXT, "sha384")


@pytest.mark.parametrize("fields, scheme", [
    (dict(signature_algorithm="pkcs1v15"), padding.PKCS1v15()),
    *((dict(salt_length=asked), padding.PSS(padding.MGF1(hashes.SHA256()), size)) for asked, size in [("hash", 32), (20, 20), ("auto", 222)])])
def test_rsa_signatures_verify_in_both_directions(c, rsa_key, fields, scheme):
    rsa_key.public_key().verify(payload(c.write("transit/sign/rsa", fields, input=INPUT).data["signature"]), TEXT, scheme, hashes.SHA256())
    signature = "vault:v1:" + b64(rsa_key.sign(TEXT, scheme, hashes.SHA256()))
    assert [c.write("transit/verify/rsa", fields, input=text, signature=signature).data["valid"] for text in (INPUT, b64("other"))] == [True, False]


@pytest.mark.parametrize("bits, size", [(256, 32), (384, 48), (521, 66)])
def test_a_signature_for_jws_has_two_numbers_of_the_curves_size(c, name, bits, size):
    c.must(c.write(f"transit/keys/{name}", type=f"ecdsa-p{bits}"))
    raw = payload(c.write(f"transit/sign/{name}", input=INPUT, marshaling_algorithm="jws").data["signature"])
    assert len(raw) == 2 * size
    serialization.load_pem_public_key(exported(c, "public-key", name).encode()).verify(
        utils.encode_dss_signature(int.from_bytes(raw[:size], "big"), int.from_bytes(raw[size:], "big")), TEXT, ec.ECDSA(hashes.SHA256()))


def test_each_context_has_its_own_public_key(c, name):
    c.must(c.write(f"transit/keys/{name}", type="ed25519", derived=True))
    one, other = (c.read(f"transit/keys/{name}", context=b64(context)).data["keys"]["1"]["public_key"] for context in "ab")
    signature = c.write(f"transit/sign/{name}", input=INPUT, context=b64("a")).data["signature"]
    ed25519.Ed25519PublicKey.from_public_bytes(base64.b64decode(one)).verify(payload(signature), TEXT)
    assert one != other and not c.write(f"transit/verify/{name}", input=INPUT, context=b64("b"), signature=signature).data["valid"]


@pytest.mark.parametrize("key", ["ec", "ed"])
def test_exports_in_der_belong_together(c, key):
    private = serialization.load_der_private_key(base64.b64decode(exported(c, "signing-key", key, format="der")), None)
    assert private.public_key().public_bytes(DER, serialization.PublicFormat.SubjectPublicKeyInfo) == base64.b64decode(
        exported(c, "public-key", key, format="der"))


def test_imported_public_keys_verify_and_do_not_sign(c, name):
    key, first, second = f"transit/keys/{name}", *(ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    for kind in "ecdsa-p384", "ed25519":
        c.must(c.write(f"{key}/import", type=kind, public_key=public_pem(first)), 400, 500)
    c.must(c.write(f"{key}/import", type="ecdsa-p256", public_key=public_pem(first)))
    c.must(c.write(f"{key}/import_version", public_key=public_pem(second)))
    for version in 1, 3:
        c.must(c.write(f"{key}/import_version", public_key=public_pem(second), version=version), 400, 500)
    signature = b64(first.sign(TEXT, ec.ECDSA(hashes.SHA256())))
    assert [c.write(f"transit/verify/{name}", input=INPUT, signature=f"vault:v{n}:{signature}").data["valid"] for n in (1, 2)] == [True, False]
    assert "does not contain a private part" in c.write(f"transit/sign/{name}", input=INPUT).errors[0]
    assert "does not allow rotation" in c.write(f"{key}/rotate").errors[0]
    assert c.read(key).data.items() >= dict(imported_key=True, imported_key_allow_rotation=False, latest_version=2).items()


@pytest.mark.parametrize("digest", [hashes.SHA1(), hashes.SHA256(), hashes.SHA512()], ids=lambda digest: digest.name)
def test_keys_are_wrapped_for_an_imported_public_key(c, name, rsa_key, digest):
    def opened(source):
        found = {}
        for version, text in c.must(c.read(f"transit/byok-export/{name}/{source}", hash=digest.name.upper())).data["keys"].items():
            blob = base64.b64decode(text)
            found[version] = keywrap.aes_key_unwrap_with_padding(rsa_key.decrypt(blob[:256], oaep(digest)), blob[256:])
        return found

    c.must(c.write(f"transit/keys/{name}/import", type="rsa-2048", public_key=public_pem(rsa_key)))
    plain = c.read("transit/export/encryption-key/aes").data["keys"]
    assert {version: b64(key) for version, key in opened("aes").items()} == plain and sorted(plain) == ["2", "3"]
    assert public_pem(serialization.load_der_private_key(opened("ec")["1"], None)).strip() == exported(c, "public-key", "ec").strip()

    sealed = c.write(f"transit/encrypt/{name}", plaintext=INPUT).data["ciphertext"]
    assert rsa_key.decrypt(payload(sealed), oaep(hashes.SHA256())) == TEXT
    assert "does not have a private counterpart" in c.write(f"transit/decrypt/{name}", ciphertext=sealed).errors[0]


@pytest.mark.slow  # The wrapping key has 4096 bits.
def test_the_command_line_imports_keys_and_versions(c, vault, name, tmp_path):
    def run(command, key, material, *words):
        return subprocess.run([vault.binary, "transit", command, f"transit/keys/{key}", b64(material), *words], capture_output=True,
                              env={**VAULT_ENVIRONMENT, "HOME": str(tmp_path), "VAULT_ADDR": vault.url, "VAULT_TOKEN": vault.root_token},
                              timeout=CALL_TIMEOUT_S).returncode

    first, second = os.urandom(32), os.urandom(32)
    assert run("import", name, first, "exportable=true") == run("import-version", name, second) == 0
    assert run("import", name, second) and run("import-version", name, second[1:])
    assert c.read(f"transit/export/encryption-key/{name}").data["keys"] == {"1": b64(first), "2": b64(second)}
