"""stead-csi with a mock kubelet, and the settings of vault that it expects."""
import functools
import pathlib
import re
import socket
import subprocess
from typing import Any

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from harness.mounts import mount, remove_folder
from harness.pki import Pki
from harness.ports import free_port
from harness.process import Process, scratch_dir
from harness.ring import program
from harness.vault import ROOT
from harness.wait import PATIENCE_S, until


def command(*flags: str) -> list[str]:
    """The driver gets only the capabilities of its unit."""
    capabilities = re.findall(r"CAP_(\w+)", (ROOT / "dist/stead-csi.service.in").read_text())
    return ["setpriv", "--bounding-set=-all" + "".join(f",+{name.lower()}" for name in capabilities),
            str(pathlib.Path(program("stead-csi")).resolve()), *flags]


def identity(pki: Pki, name: str, subject: str) -> pathlib.Path:
    """Writes one file with a certificate and its key."""
    path: pathlib.Path = pki.dir / f"kube-{name}.pem"
    path.write_text("".join(part.read_text() for part in pki.issue(name, subject)))
    return path


def set_role(vault: Any, name: str = "pods", **fields: str) -> None:
    vault.client.must(vault.client.write(f"auth/kubernetes/role/{name}", bound_service_account_names="*", audience="vault",
                                         bound_service_account_namespaces="*", token_policies="pods", **fields))


def prepare_vault(vault: Any, **config: str) -> None:
    root = vault.start().init_and_unseal().client
    vault.mount("secret", "kv", options={"version": "2"})
    vault.mount("old", "kv")
    vault.policy("pods", "".join(f'path "{path}/*" {{ capabilities = ["read"] }}\n' for path in ("secret/data", "old", "database")))
    root.must(root.write("sys/auth/kubernetes", type="kubernetes"))
    root.must(root.write("auth/kubernetes/config", config, disable_local_ca_jwt=True))
    set_role(vault)


def put(vault: Any, name: str, data: dict[str, Any]) -> None:
    vault.client.must(vault.client.write(f"secret/data/{name}", data=data))


def tokens(vault: Any) -> list[str]:
    """The accessors of all tokens but root's."""
    own = vault.client.read("auth/token/lookup-self").data["accessor"]
    return [key for key in vault.client.list("auth/token/accessors").data["keys"] if key != own]


@functools.cache
def message(name: str) -> Any:
    encoded = subprocess.check_output(["protoc", f"-I{ROOT}/src/csi", "--descriptor_set_out=/dev/stdout", "csi.proto"])
    pool = descriptor_pool.DescriptorPool()
    pool.Add(descriptor_pb2.FileDescriptorSet.FromString(encoded).file[0])
    return message_factory.MessageFactory(pool).GetPrototype(pool.FindMessageTypeByName(f"csi.{name}"))


class Driver(Process):
    """Its API server is down. The caller must be in a mount namespace of its own."""

    def __init__(self, vault: Any) -> None:
        self.dir: pathlib.Path = scratch_dir("csi")
        self.log_path, self.state, self.pods = self.dir / "log", self.dir / "state", self.dir / "pods"
        self.state.mkdir()
        self.pods.mkdir()
        mount("-t", "tmpfs", "state", self.state)
        pki = Pki(self.dir)
        self.argv = command("--node=node1", f"--kubelet-dir={self.dir}", f"--state-dir={self.state}", f"--data-dir={self.dir}/data",
                            f"--vault={vault.url}", f"--vault-ca={vault.tls.ca}", "--refresh=1s", f"--api-ca={pki.ca}",
                            f"--api=https://127.0.0.1:{free_port()}", f"--api-cert={identity(pki, 'csi', 'node1')}")

    def spawn(self) -> None:
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            self.process: Any = subprocess.Popen(self.argv, stderr=log)

    def wait_ready(self, timeout: float) -> None:
        until(lambda: "serving" in self.fresh_log() or not self.alive(), timeout)
        assert self.alive(), self.log

    def close_clients(self) -> None:
        """Each call has its own connection."""

    def remove(self) -> None:
        status, log = self.stop(), self.log
        print(log)
        remove_folder(self.dir)
        assert status == 0

    def call(self, verb: str, name: str, timeout: float = PATIENCE_S, **fields: Any) -> pathlib.Path:
        """The verb is Publish or Unpublish. Returns the volume's target."""
        request = message(f"{verb}Request")(id=name, target=str(self.pods / name), **fields)
        with grpc.insecure_channel(f"unix:{self.dir}/plugins_registry/vault.stead.sock", [("grpc.use_local_subchannel_pool", 1)]) as channel:
            channel.unary_unary(f"/csi.v1.Node/Node{verb}Volume")(request.SerializeToString(), timeout=timeout)
        return self.pods / name

    def metric(self, name: str) -> int:
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(self.state / "metrics.sock"))
            s.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            return int(s.makefile().read().split(f"\nstead_csi_{name} ")[1].split()[0])
