"""Whether our etcd and upstream's start or refuse, for every case of etcd_flags.py. PEER_ETCD_3_7 names upstream's, and
PEER_ETCD_3_6 the one for flags that 3.7 has removed. What differs is listed in differences/etcd_flags.py."""
import http.client
import re
import socket
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import etcd_flags
import etcd_releases
from compare import Comparison
from harness.pki import Pki, openssl
from harness.ports import free_ports
from harness.server import READY, Server, etcd_binary
from harness.wait import until
from originals import START_TIMEOUT_S, release

pytestmark = pytest.mark.slow

AT_ONCE = 4  # Most of a start is spent waiting for the election.
DEFAULT_PORTS = threading.Lock()  # A case with an empty list of URLs may listen on them.


@pytest.fixture(params=["3.7", "3.6"])
def upstream(request):
    return etcd_releases.upstream(request.param)


@pytest.fixture
def places(tmp_path):
    """What the cases name in braces."""
    pki = Pki(tmp_path)
    cert, key = pki.issue("member", "member")
    (tmp_path / "index").touch()
    (tmp_path / "conf").write_text(f"[ca]\ndefault_ca=d\n[d]\ndatabase={tmp_path}/index\ndefault_md=sha256\ndefault_crl_days=1\n")
    openssl("ca", "-config", tmp_path / "conf", "-cert", pki.ca, "-keyfile", pki.ca_key, "-gencrl", "-out", tmp_path / "crl")
    with socket.create_server(("127.0.0.1", 0)) as sink:
        yield {"ca": pki.ca, "cert": cert, "key": key, "crl": tmp_path / "crl", "sink": sink.getsockname()[1]}


class Attempt(Server):
    def __init__(self, binary, case, places):
        super().__init__(binary)
        self.spare_port = free_ports(1)[0]
        places = dict(places, client=self.port, peer=self.peer_port, spare=self.spare_port, dir=self.dir)
        self.args = [arg.format(**places) for arg in case.args]
        self.env = {name: value.format(**places) for name, value in case.env.items()}
        self.serves_tls = re.search(r'listen-client-http-urls(=|: ")https', f"{case.args}{case.file}")
        if case.file:
            (self.dir / "etcd.yaml").write_bytes(case.file.format(**places).encode())
            self.args.append("--config-file=etcd.yaml")

    def command(self):
        return [self.binary, *self.args]

    def answers(self):
        connection = http.client.HTTPConnection(self.host, self.port, timeout=1)
        try:
            connection.request("GET", "/version")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def speaks_tls(self):
        """A handshake that is refused with an alert counts too."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        try:
            with socket.create_connection((self.host, self.spare_port), 1) as peer, context.wrap_socket(peer):
                return True
        except OSError as error:
            return "alert" in str(error)

    def outcome(self):
        """A case may move the log or the port, but not both."""
        if not self.alive():
            return "refuses" if self.process.returncode else "exits with 0"
        if self.serves_tls and not self.speaks_tls():
            return None  # Upstream says that it is ready before it checks its certificate and its cipher suites.
        return "starts" if READY in self.log or self.answers() else None


def outcome(binary, case, places):
    with DEFAULT_PORTS if re.search(r"listen-\S*=$", case.name) else threading.Lock(), Attempt(binary, case, places) as attempt:
        return until(attempt.spawn().outcome, START_TIMEOUT_S, pause=0.03)


def test_the_table_has_every_flag(upstream):
    for binary in upstream, etcd_binary():
        said = subprocess.run([binary, "--help"], check=True, capture_output=True, text=True).stdout
        listed = set(re.findall(r"^ {2,6}--([a-z0-9-]+)", said, re.M))
        assert len(listed) > 50 and listed - set(etcd_flags.EVERY) - etcd_flags.NO_SETTINGS == set()


def test_both_start_or_both_refuse(upstream, places):
    version = release(upstream, "--version")
    comparison = Comparison("etcd flags", version)
    cases = list(etcd_flags.cases(version))
    with ThreadPoolExecutor(AT_ONCE) as pool:
        results = list(pool.map(lambda case: [outcome(binary, case, places) for binary in (etcd_binary(), upstream)], cases))
    assert results.count(["starts", "starts"]) > len(cases) / 3
    for case, (ours, theirs) in zip(cases, results):
        comparison.add(case.name, {"etcd": ours}, {"etcd": theirs})
    comparison.check()
