"""One vault server on free loopback ports, with its storage, configuration and log in a temporary
directory, and a client of the HTTP API with no library in between.

    with VaultServer() as vault:
        vault.start().init_and_unseal()
        answer = vault.client.write("secret/a", {"x": 1})
        assert answer.status == 204
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import time
import urllib.parse

from harness.ports import free_ports
from harness.process import SCRATCH, START_TIMEOUT_S, Process, scratch_dir  # noqa: F401
from harness.users import as_user

ROOT = pathlib.Path(__file__).resolve().parents[2]
CALL_TIMEOUT_S = 180  # some calls look for the primes of an RSA key of 4096 bits, which takes a random time
# These switch off the update check of HashiCorp's Vault, its usage reports, and its search for a cloud and a desktop keyring.
VAULT_ENVIRONMENT = {"CHECKPOINT_DISABLE": "1", "OPTOUT_LICENSE_REPORTING": "true", "AWS_EC2_METADATA_DISABLED": "true",
                     "DBUS_SESSION_BUS_ADDRESS": "disabled:"}


def vault_binary():
    return os.environ.get("VAULT_BIN", str(ROOT / "build/bin/vault"))


def inherited_environment():
    """VAULT_x, BAO_x and AWS_x are configuration: only a test may set them."""
    return {k: v for k, v in os.environ.items() if not k.startswith(("VAULT_", "BAO_", "AWS_")) or k in VAULT_ENVIRONMENT}


class Answer:
    """status, headers, and the body: text, or json where it is."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body

    @property
    def text(self):
        return self.body.decode(errors="replace")

    @property
    def json(self):
        return json.loads(self.body) if self.body else None

    @property
    def data(self):
        return self.json["data"]

    @property
    def auth(self):
        return self.json["auth"]

    @property
    def errors(self):
        return self.json["errors"]

    @property
    def warnings(self):
        return (self.json or {}).get("warnings") or []

    def __repr__(self):
        return f"<{self.status} {self.text[:500]!r}>"


class Client:
    """Any method of HTTP/1.1 on one kept connection; not for several threads."""

    def __init__(self, server, token=None, timeout=CALL_TIMEOUT_S):
        self.server = server
        self.token = token
        self.timeout = timeout
        self._connection = None

    def _connect(self):
        if self.server.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.server.port, timeout=self.timeout,
                                               context=self.server.tls.context())
        return http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=self.timeout)

    def _headers(self, by, headers):
        token = self.token if by is None else by
        return {**({"X-Vault-Token": token} if token else {}), **(headers or {})}

    def raw(self, method, target, body=None, headers=None, by=None):
        """target is what stands in the request line. by: the token, "" for none, where it is not
        the client's."""
        headers = self._headers(by, headers)
        for last in (False, True):
            fresh = self._connection is None
            if fresh:
                self._connection = self._connect()
            try:
                self._connection.request(method, target, body=body, headers=headers)
                r = self._connection.getresponse()
                answer = Answer(r.status, r.headers, r.read())
                if r.will_close:
                    self.close()
                return answer
            except (ConnectionError, http.client.HTTPException, ssl.SSLError):
                self.close()
                # A kept connection may have been closed meanwhile; a new one has no excuse.
                if fresh or last:
                    raise

    def call(self, method, path, body=None, headers=None, by=None, query=None):
        target = "/v1/" + urllib.parse.quote(path)
        if query:
            target += "?" + urllib.parse.urlencode(query, doseq=True)
        content = None if body is None else json.dumps(body).encode()
        return self.raw(method, target, content, headers, by)

    def read(self, path, /, by=None, headers=None, **query):
        return self.call("GET", path, headers=headers, by=by, query=query)

    def list(self, path, /, by=None, **query):
        return self.call("LIST", path, by=by, query=query)

    def write(self, path, body=None, /, by=None, headers=None, **fields):
        return self.call("POST", path, {**(body or {}), **fields}, headers, by)

    def patch(self, path, body, /, by=None):
        return self.call("PATCH", path, body, {"Content-Type": "application/merge-patch+json"}, by)

    def delete(self, path, /, by=None, **query):
        return self.call("DELETE", path, by=by, query=query)

    def must(self, answer, *statuses):
        assert answer.status in (statuses or (200, 204)), answer
        return answer

    def close(self):
        if self._connection:
            self._connection.close()
            self._connection = None

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()


class Tls:
    """A certification authority of the test and a certificate for 127.0.0.1 and localhost."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.ca, self.ca_key = self.dir / "ca.pem", self.dir / "ca.key"
        self.cert, self.key = self.dir / "server.pem", self.dir / "server.key"
        self._openssl("req", "-x509", *self._new_key(self.ca_key), "-days", "2",
                      "-addext", "keyUsage=critical,keyCertSign,cRLSign",  # Python 3.13 wants it
                      "-subj", "/CN=test authority", "-out", str(self.ca))
        self.issue(self.cert, self.key, "server", "subjectAltName=IP:127.0.0.1,DNS:localhost")

    @staticmethod
    def _openssl(*words):
        subprocess.run(["openssl", *words], check=True, capture_output=True)

    @staticmethod
    def _new_key(path):
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-keyout", str(path)]

    def issue(self, cert, key, name, extension):
        request, extensions = self.dir / f"{name}.csr", self.dir / f"{name}.ext"
        extensions.write_text(extension + "\n")
        self._openssl("req", *self._new_key(key), "-subj", f"/CN={name}", "-out", str(request))
        self._openssl("x509", "-req", "-in", str(request), "-CA", str(self.ca),
                      "-CAkey", str(self.ca_key), "-CAcreateserial", "-days", "2",
                      "-extfile", str(extensions), "-out", str(cert))

    def context(self, alpn=None):
        c = ssl.create_default_context(cafile=str(self.ca))
        if alpn:
            c.set_alpn_protocols(alpn)
        return c


class VaultServer(Process):
    """settings: further text of the configuration file. dev: `server -dev`, in memory and unsealed."""

    def __init__(self, tls=False, settings="", listener="", dev=False, args=(), env=None,
                 storage=None, log_level="info"):
        self.binary = vault_binary()
        self.dir = scratch_dir("vault")
        self.storage = pathlib.Path(storage) if storage else self.dir / "storage"
        self.log_path = self.dir / "log"
        self.config_path = self.dir / "vault.hcl"
        self.settings, self.listener = settings, listener
        self.dev, self.args, self.env = dev, list(args), env or {}
        self.log_level = log_level
        self.tls = Tls(self.dir / "tls") if tls else None
        (self.port,) = free_ports(1)
        self.as_user = None  # a number; needs root
        self.keys, self.root_token, self.threshold = [], None, 0
        self._client = None

    # ---- where it is ----------------------------------------------------------------------------

    @property
    def target(self):
        return f"127.0.0.1:{self.port}"

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.target}"

    @property
    def client(self):
        """With the root token, once there is one."""
        if not self._client:
            self._client = Client(self, self.root_token)
        return self._client

    def new_client(self, token=None):
        return Client(self, self.root_token if token is None else token)

    # ---- life -----------------------------------------------------------------------------------

    def storage_block(self):
        return f'storage "file" {{\n  path = "{self.storage}"\n}}\n'

    def write_config(self):
        tls = (f'tls_cert_file = "{self.tls.cert}"\n  tls_key_file = "{self.tls.key}"'
               if self.tls else "tls_disable = true")
        self.config_path.write_text(
            self.storage_block() +
            f'listener "tcp" {{\n  address = "{self.target}"\n  {tls}\n  {self.listener}\n}}\n'
            f'log_level = "{self.log_level}"\n{self.settings}\n')

    def command(self):
        if self.dev:
            return [self.binary, "server", "-dev", "-dev-no-store-token",
                    f"-dev-listen-address={self.target}", *self.args]
        return [self.binary, "server", f"-config={self.config_path}", *self.args]

    def spawn(self):
        """Starts the process without waiting for anything."""
        if not self.dev:
            self.write_config()
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen([*as_user(self.as_user, self.as_user), *self.command()], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL, cwd=self.dir,
                                            env={**inherited_environment(), **self.env})
        return self

    def wait_ready(self, timeout=START_TIMEOUT_S):
        deadline = time.monotonic() + timeout
        while True:
            with self.new_client("") as c, contextlib.suppress(OSError, http.client.HTTPException):
                if c.read("sys/seal-status").status == 200:
                    return
            if self.process.poll() is not None:
                raise AssertionError(f"vault ended with {self.process.returncode}:\n" +
                                     self.fresh_log()[-4000:])
            if time.monotonic() > deadline:
                raise AssertionError(f"no answer in {timeout} s:\n" + self.fresh_log()[-4000:])
            time.sleep(0.01)

    def restart(self):
        """Started again, and unsealed when the keys are known."""
        self.stop()
        self.start()
        return self.unseal() if self.keys else self

    def close_clients(self):
        if self._client:
            self._client.close()
            self._client = None

    # ---- seal -----------------------------------------------------------------------------------

    def init(self, shares=1, threshold=1):
        with self.new_client("") as c:
            r = c.must(c.call("PUT", "sys/init", {"secret_shares": shares,
                                                  "secret_threshold": threshold}), 200).json
        self.keys, self.threshold = r["keys"], threshold
        self.root_token = r["root_token"]
        self.close_clients()
        return self

    def unseal(self):
        with self.new_client("") as c:
            for key in self.keys[:self.threshold]:
                status = c.must(c.call("PUT", "sys/unseal", {"key": key}), 200).json
        assert not status["sealed"], status
        return self

    def init_and_unseal(self, shares=1, threshold=1):
        return self.init(shares, threshold).unseal()

    def seal(self):
        c = self.client
        c.must(c.call("PUT", "sys/seal"), 204)

    # ---- shortcuts ------------------------------------------------------------------------------

    def mount(self, path, kind, **fields):
        c = self.client
        c.must(c.write(f"sys/mounts/{path}", type=kind, **fields), 200, 204)
        return path

    def policy(self, name, text):
        c = self.client
        c.must(c.write(f"sys/policies/acl/{name}", policy=text), 200, 204)
        return name

    def token(self, *policies, **fields):
        """A new token's auth block."""
        c = self.client
        return c.must(c.write("auth/token/create", policies=list(policies), **fields), 200).auth


def b64(data):
    return base64.b64encode(data if isinstance(data, bytes) else data.encode()).decode()
