"""A CA of vault's, judged by others: openssl verify, curl in a mutual-TLS exchange, openssl's CRL
check."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest

from harness.ports import free_ports
from harness.wait import until

ROOT = pathlib.Path(__file__).resolve().parents[2]
VAULT = pathlib.Path(os.environ.get("VAULT_BIN", ROOT / "build/bin/vault"))

pytestmark = [
    pytest.mark.skipif(not os.access(VAULT, os.X_OK), reason=f"no vault at {VAULT}"),
    pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed"),
    pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed"),
]


class Vault:
    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}/v1/"

    def raw(self, method, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        ask = urllib.request.Request(self.url + path, data, {"X-Vault-Token": "root"}, method=method)
        with urllib.request.urlopen(ask, timeout=10) as answer:
            return answer.read().decode()

    def write(self, path, **body):
        text = self.raw("POST", path, body)
        return json.loads(text)["data"] if text else None


def responds(vault):
    try:
        vault.raw("GET", "sys/health")
    except OSError:
        return False
    return True


@contextlib.contextmanager
def process(*args, **kw):
    p = subprocess.Popen(args, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **kw)
    try:
        yield p
    finally:
        p.kill()
        p.wait()


@pytest.fixture
def vault(tmp_path):
    port = free_ports(1)[0]
    with process(str(VAULT), "server", "-dev", "-dev-root-token-id=root", "-dev-no-store-token",
                 f"-dev-listen-address=127.0.0.1:{port}", env={**os.environ, "HOME": str(tmp_path)}):
        v = Vault(port)
        until(lambda: responds(v))
        yield v


def run(*args, cwd):
    return subprocess.run([str(a) for a in args], cwd=cwd, capture_output=True, text=True, timeout=30)


def make_cas(v, d):
    """Root in pki/, intermediate in int/, with root.pem and int.pem in d."""
    for path in "pki", "int":
        v.write(f"sys/mounts/{path}", type="pki", config={"max_lease_ttl": "87600h"})
    root = v.write("pki/root/generate/internal", common_name="Example Root", ttl="87600h", key_type="ec")
    csr = v.write("int/intermediate/generate/internal", common_name="Example Int", key_type="ec")["csr"]
    inter = v.write("pki/root/sign-intermediate", csr=csr, common_name="Example Int", ttl="43800h")
    v.write("int/intermediate/set-signed", certificate=inter["certificate"] + "\n" + root["certificate"])
    v.write("int/roles/web", allowed_domains="example.com", allow_subdomains=True, key_type="ec")
    (d / "root.pem").write_text(root["certificate"] + "\n")
    (d / "int.pem").write_text(inter["certificate"] + "\n")


def issue(v, d, name):
    """name.pem, name.key and name.full, the certificate with its intermediate."""
    got = v.write("int/issue/web", common_name=f"{name}.example.com", ttl="1h")
    (d / f"{name}.pem").write_text(got["certificate"] + "\n")
    (d / f"{name}.key").write_text(got["private_key"] + "\n")
    (d / f"{name}.full").write_text(got["certificate"] + "\n" + got["ca_chain"][0] + "\n")
    return got


def verify(d, name, *more):
    return run("openssl", "verify", "-x509_strict", *more, "-CAfile", "root.pem", "-untrusted", "int.pem",
               f"{name}.pem", cwd=d)


def test_certificates_serve_both_sides_of_mutual_tls(vault, tmp_path):
    make_cas(vault, tmp_path)
    for name in "server", "client":
        issue(vault, tmp_path, name)
        assert verify(tmp_path, name).returncode == 0
    port = free_ports(1)[0]
    curl = ["curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", "root.pem", "--retry", "20",
            "--retry-connrefused", "--retry-delay", "1", "--resolve", f"server.example.com:{port}:127.0.0.1",
            f"https://server.example.com:{port}/"]
    with process("openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", "server.pem", "-key",
                 "server.key", "-cert_chain", "int.pem", "-CAfile", "root.pem", "-Verify", "3", "-verify_return_error", "-www",
                 cwd=tmp_path):
        shown = run(*curl, "--cert", "client.full", "--key", "client.key", cwd=tmp_path)
        assert (shown.returncode, shown.stdout) == (0, "200"), shown.stderr
        assert run(*curl, cwd=tmp_path).returncode != 0, "without a certificate nobody gets in"


def test_revoked_certificate_is_refused_by_its_crl(vault, tmp_path):
    make_cas(vault, tmp_path)
    serial = issue(vault, tmp_path, "a")["serial_number"]
    issue(vault, tmp_path, "b")
    vault.write("int/revoke", serial_number=serial)
    (tmp_path / "int.crl").write_text(vault.raw("GET", "int/crl/pem") + "\n")
    refused = verify(tmp_path, "a", "-crl_check", "-CRLfile", "int.crl")
    assert refused.returncode != 0 and "certificate revoked" in refused.stderr
    assert verify(tmp_path, "b", "-crl_check", "-CRLfile", "int.crl").returncode == 0
    with pytest.raises(urllib.error.HTTPError) as e:
        vault.write("int/issue/web", common_name="evil.org")
    assert json.loads(e.value.read())["errors"] == ["common name evil.org not allowed by this role"]
