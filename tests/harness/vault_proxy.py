"""A `vault proxy` or a `vault agent` with listeners, and clients of them."""
import http.client
import socket
import subprocess
import types

from harness.ports import free_ports
from harness.vault import CALL_TIMEOUT_S, VAULT_ENVIRONMENT, Client, inherited_environment, vault_binary
from harness.wait import PATIENCE_S, until

LISTENER = 'listener "tcp" { address = "127.0.0.1:PORT0" tls_disable = true }\n'
BY_FILE = 'auto_auth { method "token_file" { config { token_file_path = "token" } } }\n'


class UnixClient(Client):
    def __init__(self, path):
        super().__init__(None)
        self.path = path

    def _connect(self):
        connection = http.client.HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(CALL_TIMEOUT_S)
        connection.sock.connect(str(self.path))
        return connection


class VaultProxy:
    """It runs in the directory, so that configurations can name files by relative paths. PORT0 to PORT3 stand for free ports."""

    def __init__(self, directory):
        self.dir, self.ports, self.process, self.clients = directory, free_ports(4), None, []

    @property
    def log(self):
        return (self.dir / "log").read_text()

    def spawn(self, config, address, command="proxy", binary=None, descriptors=None, **env):
        limit = ["prlimit", f"--nofile={descriptors}"] if descriptors else []
        for index, port in enumerate(self.ports):
            config = config.replace(f"PORT{index}", str(port))
        (self.dir / "conf").write_text(config)
        with open(self.dir / "log", "wb") as log:
            self.process = subprocess.Popen([*limit, binary or vault_binary(), command, "-config=conf", "-log-level=debug"], cwd=self.dir, stdout=log,
                                            stderr=log, env={**inherited_environment(), **VAULT_ENVIRONMENT, "HOME": str(self.dir), "VAULT_ADDR": address, **env})
        return self

    def start(self, config, address, command="proxy", binary=None, **env):
        """Returns a client of the first listener, once the program listens and has logged in if it is to."""
        def is_ready():
            assert self.process.poll() is None, self.log
            words = ("took the new token", "authentication successful") if "method" in config else ("listening on", "Api Address")
            return any(word in self.log for word in words)
        self.spawn(config, address, command, binary, **env)
        until(is_ready)
        return self.client()

    def client(self, index=0, tls=None, socket_name=None):
        self.clients.append(UnixClient(self.dir / socket_name) if socket_name else Client(types.SimpleNamespace(port=self.ports[index], tls=tls)))
        return self.clients[-1]

    def metric(self, name, command="proxy"):
        with self.client() as client:
            lines = client.raw("GET", f"/{command}/v1/metrics?format=prometheus").text.splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(name + " "))

    def stop(self):
        """Returns the exit status."""
        for client in self.clients:
            client.close()
        if not self.process:
            return 0
        self.process.terminate()
        try:
            return self.process.wait(PATIENCE_S)
        finally:
            self.process.kill()
            self.process = None

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        status = self.stop()
        assert kind or status == 0, self.log
