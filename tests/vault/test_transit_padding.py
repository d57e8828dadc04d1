"""RSA keys of transit with the padding of PKCS #1 v1.5, against OpenSSL's command."""
import base64
import json
import subprocess

from harness.vault import b64


def test_pkcs1_padding_in_each_direction(vault, root, tmp_path):
    vault.mount("transit", "transit")
    root.must(root.write("transit/keys/k", type="rsa-2048", exportable=True))
    (tmp_path / "key").write_text(root.read("transit/export/encryption-key/k").data["keys"]["1"])

    def openssl(direction, data):
        return subprocess.run(["openssl", "pkeyutl", direction, "-inkey", tmp_path / "key", "-pkeyopt", "rsa_padding_mode:pkcs1"],
                              input=data, check=True, capture_output=True).stdout

    def opened(data):
        return openssl("-decrypt", base64.b64decode(data["ciphertext"].split(":")[2]))

    old = {"padding_scheme": "pkcs1v15"}
    assert opened(root.write("transit/encrypt/k", old, plaintext=b64("a")).data) == b"a"
    assert opened(root.write("transit/encrypt/k", batch_input=[{**old, "plaintext": b64("b")}]).data["batch_results"][0]) == b"b"
    key = root.write("transit/datakey/plaintext/k", old).data
    assert b64(opened(key)) == key["plaintext"]

    theirs = "vault:v1:" + b64(openssl("-encrypt", b"c"))
    assert root.write("transit/decrypt/k", old, ciphertext=theirs).data["plaintext"] == b64("c")
    assert root.write("transit/decrypt/k", ciphertext=theirs).status == 400
    oaep = root.write("transit/rewrap/k", ciphertext=theirs, decrypt_padding_scheme="pkcs1v15").data["ciphertext"]
    assert root.write("transit/decrypt/k", ciphertext=oaep).data["plaintext"] == b64("c")
    assert opened(root.write("transit/rewrap/k", ciphertext=oaep, encrypt_padding_scheme="pkcs1v15").data) == b"c"

    # The number 1 decrypts to itself, which has no padding. It must not be rewrapped as random bytes.
    unpadded = "vault:v1:" + b64((1).to_bytes(256, "big"))
    assert root.write("transit/rewrap/k", ciphertext=unpadded, decrypt_padding_scheme="pkcs1v15").status == 400
    assert "unknown padding" in root.write("transit/encrypt/k", plaintext="", padding_scheme="none").errors[0]
    assert "padding scheme" in root.write("transit/encrypt/aes", old, plaintext="").errors[0]


def test_a_backup_of_the_original_is_restored(vault, root):
    path = vault.mount("restore", "transit")
    policy = {"name": "k", "type": 0, "latest_version": 1, "exportable": True, "keys": {}}
    backup = {"policy": policy, "archived_keys": {"keys": []}}
    assert "missing" in root.write(f"{path}/restore", backup=b64(json.dumps(backup))).errors[0]
    policy["keys"]["1"] = {"key": b64(bytes(range(32)))}
    root.must(root.write(f"{path}/restore", backup=b64(json.dumps(backup))))
    assert root.read(f"{path}/export/encryption-key/k").data["keys"] == {"1": b64(bytes(range(32)))}
