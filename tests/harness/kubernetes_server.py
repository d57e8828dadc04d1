"""A kube-apiserver on loopback, with our etcd as its storage. Both connections use TLS with client certificates."""
import contextlib
import http.client
import json
import ssl
import subprocess

import grpc

from harness.api import Api
from harness.pki import Pki, openssl
from harness.ports import free_port
from harness.process import Process, scratch_dir
from harness.server import Server
from harness.wait import PATIENCE_S, until


class ApiServer(Process):
    """The administrator's certificate serves the tests and kubectl. args: further flags."""

    def __init__(self, binary, args=()):
        self.binary, self.args = binary, list(args)
        self.dir = scratch_dir("kubernetes")
        self.log_path = self.dir / "log"
        self.port = free_port()
        self.pki = Pki(self.dir)
        self.cert, self.key = self.pki.issue("server", "server")
        self.admin_cert, self.admin_key = self.pki.issue("admin", "admin/O=system:masters")
        self.signing_key = self.dir / "service-accounts.pem"
        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", self.signing_key)
        self.etcd = Server(scheme="https", args=[f"--cert-file={self.cert}", f"--key-file={self.key}",
                                                 f"--trusted-ca-file={self.pki.ca}", "--client-cert-auth"])

    def spawn(self):
        # The endpoint reconciler is off because it refuses a loopback address.
        command = [self.binary, f"--etcd-servers={self.etcd.url}", f"--etcd-cafile={self.pki.ca}", f"--etcd-certfile={self.cert}",
                   f"--etcd-keyfile={self.key}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   f"--secure-port={self.port}", "--endpoint-reconciler-type=none", f"--cert-dir={self.dir}",
                   f"--tls-cert-file={self.cert}", f"--tls-private-key-file={self.key}", f"--client-ca-file={self.pki.ca}",
                   "--authorization-mode=RBAC", "--profiling=false", "--service-cluster-ip-range=10.96.0.0/24",
                   f"--service-account-issuer=https://127.0.0.1:{self.port}", f"--service-account-key-file={self.signing_key}",
                   f"--service-account-signing-key-file={self.signing_key}", *self.args]
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.dir, env={})

    def wait_ready(self, timeout):
        def ready():
            assert self.alive(), "kube-apiserver ended:\n" + self.log[-4000:]
            with contextlib.suppress(OSError), self.open("GET", "/readyz") as response:
                return response.status == 200
        until(ready, timeout, pause=0.2)

    def close_clients(self):
        """Each request has a connection of its own, so none is left to close."""

    def remove(self):
        super().remove()
        self.etcd.remove()

    @contextlib.contextmanager
    def open(self, method, path, body=None):
        """The response, with its body still to be read."""
        context = ssl.create_default_context(cafile=self.pki.ca)
        context.load_cert_chain(self.admin_cert, self.admin_key)
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=context)) as c:
            c.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
            yield c.getresponse()

    def call(self, method, path, body=None, status=200):
        """The decoded body of a response that must have this status."""
        with self.open(method, path, body) as response:
            text = response.read()
        assert response.status == status, text
        return json.loads(text)

    def storage(self):
        """A client of the etcd."""
        return Api(self.etcd.target, grpc.ssl_channel_credentials(self.pki.ca.read_bytes(), self.key.read_bytes(), self.cert.read_bytes()))
