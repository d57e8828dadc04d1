"""Backups in an S3 store with a CA of its own. tests/peers has a real store, which checks the signatures too."""
import pytest

from harness.fleet import found, refusal
from harness.machines import Machine, Machines

# It keeps the objects in memory, and lists two on a page.
STORE = """
import http.server, ssl, urllib.parse
objects = {"site/notes.txt": b"", "other/stead-1-z-20200101T000000Z.tar": b"", "site/stead-1-z-20200101T000000Z.tar": b""}
class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def do_PUT(self):
        objects[self.path.removeprefix("/backups/")] = self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(b"")
    def do_GET(self):
        path, _, query = self.path.removeprefix("/backups/").partition("?")
        if path:
            return self.reply(objects[path])
        asked = dict(urllib.parse.parse_qsl(query))
        after = asked.get("continuation-token", "").removesuffix("+=")
        keys = sorted(key for key in objects if key.startswith(asked.get("prefix", "")) and key > after)
        more = f"true</IsTruncated><NextContinuationToken>{keys[1]}+=</NextContinuationToken>" if keys[2:] else "false</IsTruncated>"
        listed = "".join(f"<Contents><Key>{key}</Key></Contents>" for key in keys[:2])
        self.reply(f"<ListBucketResult><IsTruncated>{more}{listed}</ListBucketResult>".encode())
server = http.server.HTTPServer(("127.0.0.1", 9000), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("/opt/store.pem", "/opt/store.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"""
AWS = "AWS_ENDPOINT_URL=https://127.0.0.1:9000 AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=key AWS_CA_BUNDLE=/opt/store.pem"


def start_store(a: Machine) -> None:
    """Starts the store, and gives the fleet all of its settings but the CA."""
    a.sh("""cd /opt; cat >store.py
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout store.key -out store.pem -subj /CN=store \
            -addext subjectAltName=IP:127.0.0.1
        systemd-run python3 /opt/store.py
        stead config set backup-s3-endpoint https://127.0.0.1:9000; stead config set backup-to s3://backups/site
        echo id:key | stead config set backup-s3-credentials -""", stdin=STORE)
    a.until("curl -sSf --cacert /opt/store.pem https://127.0.0.1:9000/backups/site/notes.txt")


@pytest.mark.slow
def test_a_store_with_a_private_ca_takes_backups_and_lists_them() -> None:
    with Machines() as machines:
        _, a = found(machines, servers="a", workers="", options=["--services=none"])
        start_store(a)
        assert "certificate" in refusal(a, "stead backup")
        a.sh("stead config set backup-s3-ca-file /opt/store.pem; systemctl start stead-backup")
        newest = a.sh("stead backup").rpartition("/")[2]
        a.sh("stead leave --end-fleet")
        listed = a.sh(f"{AWS} stead restore s3://backups/site/", status=None).splitlines()
        assert len(listed) == 3 and "20200101" in listed[0] and listed[2] == f"s3://backups/site/{newest}"
        assert "is complete" in a.sh(f"{AWS} stead backup --verify {listed[2]}")
        assert "has none" in refusal(a, f"{AWS} stead restore s3://backups/empty/")
