"""The seals pkcs11 and awskms work within the sandbox of vault's unit."""
import json
import os

import pytest

from harness.machines import Machines

pytestmark = pytest.mark.slow

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
# It stands in for KMS, and returns what it is given. tests/vault has the tests of the protocol.
KMS = """import http.server, json
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        assert "Credential=unit/" in self.headers["Authorization"]
        given = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"CiphertextBlob": given.get("Plaintext"), "Plaintext": given.get("CiphertextBlob")}).encode())
http.server.HTTPServer(("127.0.0.1", 4599), Handler).serve_forever()"""
SETUP = f"""cd /var/lib/stead-vault
mkdir -p tokens /etc/systemd/system/stead-vault.service.d
export SOFTHSM2_CONF=$PWD/softhsm.conf
echo "directories.tokendir = $PWD/tokens" >$SOFTHSM2_CONF
printf '[Service]\\nEnvironment=SOFTHSM2_CONF=%s AWS_EC2_METADATA_DISABLED=true\\n' $SOFTHSM2_CONF >/etc/systemd/system/stead-vault.service.d/seal.conf
printf '[default]\\naws_access_key_id = unit\\naws_secret_access_key = s\\n' >/etc/stead/aws
printf %032d 1 >key
softhsm2-util --init-token --free --label vault --pin 1234 --so-pin officer
softhsm2-util --import key --aes --token vault --pin 1234 --label unseal --id 01
chown -R stead-vault . /etc/stead/aws
systemctl daemon-reload
systemd-run python3 -c '{KMS}'"""
PKCS11 = f'seal "pkcs11" {{ lib = "{SOFTHSM}" token_label = "vault" key_label = "unseal" pin = "1234" }}\n'
AWSKMS = 'seal "awskms" { kms_key_id = "k" region = "us-east-1" endpoint = "http://127.0.0.1:4599" shared_creds_filename = "/etc/stead/aws" }\n'
VAULT = "VAULT_ADDR=http://127.0.0.1:8200 stead vault"


@pytest.mark.skipif(not os.path.exists(SOFTHSM), reason="softhsm2 is not installed")
def test_the_unit_migrates_to_each_seal_and_unseals_by_it():
    with Machines() as machines:
        m = machines.boot("a", servers=False)
        made = json.loads(m.sh(f"systemctl start stead-vault; {VAULT} operator init -key-shares=1 -key-threshold=1 -format=json"))
        m.sh(SETUP)
        m.until(": </dev/tcp/127.0.0.1/4599")
        config = m.root / "etc/stead/vault.hcl"
        packaged = config.read_text()
        for kind, blocks in ("pkcs11", PKCS11), ("awskms", PKCS11.replace("{", '{ disabled = "true"') + AWSKMS):
            config.write_text(packaged + blocks)
            m.sh(f"systemctl restart stead-vault; {VAULT} operator unseal -migrate {made['unseal_keys_hex'][0]}; systemctl restart stead-vault")
            assert json.loads(m.until(f"{VAULT} status -format=json"))["type"] == kind
