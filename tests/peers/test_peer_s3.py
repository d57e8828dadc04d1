"""A fleet's backups in SeaweedFS, which runs on a machine's loopback and checks every signature."""
import json
import os
import shutil

import pytest

from harness.fleet import found, refusal
from harness.machines import Machines
from originals import original

pytestmark = pytest.mark.slow

ENDPOINT, SECRET = "http://127.0.0.1:8333", "hush/a+b"
AWS = f"AWS_ENDPOINT_URL={ENDPOINT} AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY={SECRET}"
CURL = f"curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 -u id:{SECRET} -H x-amz-content-sha256:UNSIGNED-PAYLOAD"
USERS = {"identities": [{"name": "fleet", "credentials": [{"accessKey": "id", "secretKey": SECRET}], "actions": ["Admin", "Read", "Write"]}]}
# It passes requests from port 8334 to the store, and changes one letter of each backup.
DAMAGING_PROXY = """
import http.client, http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        store = http.client.HTTPConnection("127.0.0.1", 8333)
        store.request("PUT", self.path, b"X" + self.rfile.read(int(self.headers["Content-Length"]))[1:], dict(self.headers))
        response = store.getresponse()
        self.send_response(response.status)
        self.end_headers()
        self.wfile.write(response.read())
http.server.HTTPServer(("127.0.0.1", 8334), Handler).serve_forever()
"""


def configure(server, endpoint=ENDPOINT, secret=SECRET):
    server.sh(f"stead config set backup-s3-endpoint {endpoint}")
    server.sh("stead config set backup-s3-credentials -", stdin=f"id:{secret}\n")


@pytest.fixture(scope="module")
def fleet():
    weed = original("PEER_SEAWEEDFS")
    with Machines() as machines:
        made, a = found(machines, servers="a", workers="", options=["--services=none"])
        shutil.copy(weed, a.root / "opt/weed")
        a.sh("cat >/opt/proxy.py; systemd-run python3 /opt/proxy.py", stdin=DAMAGING_PROXY)
        a.sh("cat >/opt/users.json; systemd-run -u weed /opt/weed server -dir=/srv -ip=127.0.0.1 -master.telemetry=false -master.peers=none "
             "-master.volumeSizeLimitMB=64 -volume.max=32 -volume.minFreeSpace=0 -s3 -s3.config=/opt/users.json -s3.port.iceberg=0",
             stdin=json.dumps(USERS))
        a.until(f"{CURL} -X PUT {ENDPOINT}/backups")
        a.until(f"{CURL} -T /etc/passwd {ENDPOINT}/backups/other")
        configure(a)
        a.sh("stead config set backup-to s3://backups/site/")
        yield made, a


@pytest.mark.parametrize("fault, response", [({"secret": "hush"}, "403 SignatureDoesNotMatch"), ({"endpoint": "http://127.0.0.1:8334"}, "400")])
def test_an_upload_that_the_store_refuses_keeps_the_file_and_shows_in_status(fleet, fault, response):
    _, a = fleet
    configure(a, **fault)
    a.sh(f"test -s '{a.sh('stead backup', status=1)}'")
    said = a.sh("stead status --json", status=1)
    assert f"not copied: backup-to: the store responds with {response}" in said and "hush" not in said


def test_what_cannot_be_fetched_is_explained(fleet):
    _, a = fleet
    for variables, key, message in ((AWS, "none", "404 NoSuchKey"), (AWS, "site/", "name one backup"), (AWS, "other", "s3://backups/other: "),
                                    (AWS + "x", "other", "403"), (f"AWS_ENDPOINT_URL={ENDPOINT}", "other", "set AWS_ACCESS_KEY_ID")):
        assert message in refusal(a, f"{variables} stead backup --verify s3://backups/{key}")


def test_a_fleet_is_restored_from_the_store(fleet):
    made, a = fleet
    configure(a)
    a.sh("for i in 1 2 3; do head -c 900000 /dev/urandom | base64 | stead etcdctl put large$i; done; stead etcdctl put k saved")
    status = json.loads(a.sh("systemctl start stead-backup; stead status --json"))
    location = "s3://backups/site/" + os.path.basename(status["backup"]["file"])
    assert a.sh(f"{AWS} setpriv --reuid 65534 stead backup --verify {location}").startswith(f"{location} is complete")
    a.sh("stead etcdctl put k later; stead leave --end-fleet; systemctl stop stead-vault; rm -r /var/backups/stead /var/log/stead-vault")
    a.sh(f"{AWS} stead restore --set-data-aside {location}", stdin="\n".join(made.keys))
    assert a.sh("stead etcdctl get k --print-value-only; find /var/tmp -name 'stead-backup-*'") == "saved"
    a.sh("test -s /var/log/stead-vault/fleet-audit.jsonl")
