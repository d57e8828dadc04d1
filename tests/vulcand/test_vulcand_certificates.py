"""Certificates from Vault, and OCSP stapling."""
import subprocess

import pytest

from harness.pki import Pki, openssl
from harness.ports import free_port
from harness.ring import needs
from harness.vault import VaultServer
from harness.vulcand import new_backend, new_vulcand  # noqa: F401
from harness.wait import PATIENCE_S, until

pytestmark = [needs("vulcand"), pytest.mark.slow]


def listen(vulcand):
    port = free_port()
    vulcand.put("listeners", Id="tls", Protocol="https", Address={"Network": "tcp", "Address": f"127.0.0.1:{port}"})
    return port


def handshake(port):
    command = ["openssl", "s_client", "-status", "-servername", "web.test", "-connect", f"127.0.0.1:{port}"]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S).stdout


def certificate(port):
    return handshake(port).partition("BEGIN CERTIFICATE")[2].partition("END CERTIFICATE")[0]


def test_a_certificate_renews_and_outlasts_a_sealed_vault_and_a_restart(new_vulcand, tmp_path):  # noqa: F811
    with VaultServer() as vault:
        vault.start().init_and_unseal()
        vault.mount("pki", "pki")
        vault.client.must(vault.client.write("pki/root/generate/internal", common_name="ca", key_type="ec", ttl="24h"), 200)
        vault.client.must(vault.client.write("pki/roles/web", allow_any_name=True, key_type="ec"), 200, 204)
        vault.policy("web", 'path "pki/issue/web" { capabilities = ["update"] }')
        (tmp_path / "token").write_text(vault.token("web")["client_token"] + "\n")
        vulcand = new_vulcand("-vaultAddr", vault.url, "-vaultTokenFile", tmp_path / "token", "-vaultCacheDir", tmp_path / "cache")
        port = listen(vulcand)

        def upsert(ttl):
            vulcand.vctl("host", "upsert", "-name", "web.test", "-vaultPath", "pki/issue/web", "-vaultTTL", ttl)
        upsert("3s")
        first = until(lambda: certificate(port))
        until(lambda: certificate(port) not in ("", first), pause=0.1)
        upsert("1h")
        copy = tmp_path / "cache/web.test.pem"
        until(lambda: '"ttl":3600' in copy.read_text())
        good = until(lambda: (found := certificate(port)) in copy.read_text() and found)
        vault.seal()
        upsert("2h")
        until(lambda: "cannot get a certificate from Vault" in vulcand.log)
        assert certificate(port) == good
        assert vulcand.stop() == 0
        port = listen(vulcand.start())
        upsert("2h")
        assert until(lambda: certificate(port)) == good
        vault.unseal()
        until(lambda: certificate(port) not in ("", good), pause=0.1)


def test_only_a_response_of_the_issuer_is_stapled_until_a_revocation(new_vulcand, new_backend, tmp_path):  # noqa: F811
    pki = Pki(tmp_path)
    cert, key = pki.issue("web", "web.test", "DNS:web.test")
    (tmp_path / "chain").write_text(cert.read_text() + pki.ca.read_text())
    serial = subprocess.check_output(["openssl", "x509", "-noout", "-serial", "-in", cert], text=True).strip().split("=")[1]

    def response(signer, signer_key, revoked=""):
        (tmp_path / "index").write_text(f"{'R' if revoked else 'V'}\t491231000000Z\t{revoked}\t{serial}\tunknown\t/CN=web.test\n")
        openssl("ocsp", "-index", tmp_path / "index", "-CA", pki.ca, "-rsigner", signer, "-rkey", signer_key, "-issuer", pki.ca,
                "-cert", cert, "-no_nonce", "-noverify", "-ndays", "1", "-respout", tmp_path / "response")
        return 200, (tmp_path / "response").read_bytes()
    responses = [response(cert, key)]
    vulcand = new_vulcand()
    port = listen(vulcand)
    vulcand.vctl("host", "upsert", "-name", "web.test", "-cert", tmp_path / "chain", "-privateKey", key, "-ocsp", "-ocspPeriod", "1s",
                 "-ocspResponder", new_backend(lambda *_: responses[-1]))
    until(lambda: "is not signed for" in vulcand.log)
    assert "no response sent" in handshake(port)
    responses.append(response(pki.ca, pki.ca_key))
    until(lambda: "Cert Status: good" in handshake(port), pause=0.1)
    responses.append((500, b""))
    until(lambda: "status 500" in vulcand.log)
    assert "Cert Status: good" in handshake(port)
    responses.append(response(pki.ca, pki.ca_key, revoked="200101000000Z"))
    until(lambda: "no response sent" in handshake(port), pause=0.1)
