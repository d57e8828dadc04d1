"""Logs and policies for fleets that are too large or too old to boot. An ordinary key stands in for the machines' TPMs.

As a program, it takes the place of the agents on a trusted fleet's only server: synthetic_logs.py MACHINES DAYS
"""
import base64
import functools
import hashlib
import http.server
import json
import socket
import ssl
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

KEY = ec.generate_private_key(ec.SECP256R1())
PUBLIC = KEY.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
COUNTER_NAME = b"\0\x0b" + hashlib.sha256(struct.pack(">IHIHH", 0x01726b74, 0xb, 0x22060016, 0, 8)).digest()
FIRST_DAY_S = 1_600_000_000
DAYS_PER_KERNEL = 14


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def compact(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def sign(data: bytes) -> str:
    return base64.b64encode(KEY.sign(data, ec.ECDSA(hashes.SHA256()))).decode()


def sized(data: bytes) -> bytes:
    return struct.pack(">H", len(data)) + data


@functools.cache
def ek_of(name: str) -> str:
    return sha256(name.encode()).hex()


@functools.cache
def pcr_of(kernel: int, name: str = "") -> str:
    """PCR 4 for that kernel, or with a machine's name its PCRs 8 and 9."""
    return sha256(f"{kernel} {name}".encode()).hex()


def policy_text(serial: int, names: list[str], kernels: list[int], acknowledged: list[dict[str, str]]) -> str:
    """A signed policy for machines with GRUB."""
    policy: dict[str, Any] = {
        "format": "stead-trust-policy-1", "serial": serial, "required": True, "ek_cas": [],
        "machines": [{"ek": ek_of(name), "role": "worker", "comment": name} for name in names],
        "releases": [{"name": f"kernel {kernel}", "pcrs": {"4": pcr_of(kernel)},
                      "machines": [f"{ek_of(name)[:12]} {pcr_of(kernel, name)} {pcr_of(kernel, name)}" for name in names]} for kernel in kernels]}
    if acknowledged:
        policy["acknowledged"] = acknowledged
    return json.dumps({**policy, "signature": sign(compact(policy))}, indent=2)


def write_policy(copies: Path, serial: int, text: str) -> None:
    for directory in "keys", "policies", "machines":
        (copies / directory).mkdir(parents=True, exist_ok=True)
    (copies / f"keys/policy.{'0' * 12}.pub").write_bytes(PUBLIC)
    (copies / f"policies/{serial:012}.{'0' * 12}.json").write_text(text)


def write_daily_policies(copies: Path, names: list[str], days: int) -> None:
    for day in range(days):
        kernel = day // DAYS_PER_KERNEL
        write_policy(copies, 100 + day, policy_text(100 + day, names, [kernel, kernel + 1], []))


class Log:
    """One machine's log of what ran."""

    def __init__(self, name: str) -> None:
        self.name, self.lines = name, [b""]
        self.boots = self.counter = self.kernel = 0
        self.pcr = bytes(32)

    def boot(self, kernel: int) -> None:
        self.boots, self.kernel, self.pcr = self.boots + 1, kernel, bytes(32)

    def time_s(self) -> int:
        return FIRST_DAY_S + len(self.lines)

    def line(self, kind: str, counter: int, **members: str) -> bytes:
        return compact({"line": len(self.lines), "kind": kind, "time": time.strftime("%FT%TZ", time.gmtime(self.time_s())), **members,
                        "boot": self.boots, "pcr": self.pcr.hex(), "counter": counter, "prev": sha256(self.lines[-1]).hex()}) + b"\n"

    def start(self) -> None:
        self.lines.append(self.line("start", self.counter, pod=ek_of(self.name)[:32], app="app", name="example.com/app", image=f"sha512-{'0' * 64}",
                                    digest="", signer="", manifest="0" * 64, stage1=""))
        self.pcr = sha256(self.pcr + sha256(self.lines[-1]))

    def anchor_line(self, nonce: str, checkpoint: bytes) -> bytes:
        covered = sha256(sha256(self.lines[-1]) + struct.pack(">Q", self.time_s() * 10**9) + sha256(nonce.encode()) + checkpoint)
        pcrs = bytes(4 * 32) + bytes.fromhex(pcr_of(self.kernel)) + bytes(3 * 32) + bytes.fromhex(pcr_of(self.kernel, self.name)) * 2 + bytes(4 * 32)
        head = sized(b"") + sized(covered) + struct.pack(">QI13x", 0, self.boots)
        quote = b"\xffTCG\x80\x18" + head + b"\0\0\0\1\0\x0b\3\xff\xfb\0" + sized(sha256(pcrs + self.pcr))
        count = b"\xffTCG\x80\x14" + head + sized(COUNTER_NAME) + struct.pack(">HHQ", 0, 8, self.counter + 1)
        return self.line("anchor", self.counter + 1, nonce=nonce, pcrs=base64.b64encode(pcrs).decode(), quote=base64.b64encode(quote).decode(),
                         quoteSignature=sign(quote), certification=base64.b64encode(count).decode(), certificationSignature=sign(count))

    def anchor(self) -> None:
        self.lines.append(self.anchor_line("", b""))
        self.counter += 1

    def checkpoint(self, nonce: str) -> dict[str, Any]:
        size = sum(map(len, self.lines))
        return {"line": self.anchor_line(nonce, struct.pack(">QQ32x", size, 0)).decode(), "size": size, "vault_seq": 0, "vault_hash": "0" * 64}

    def write_copy(self, copies: Path, first_line: int = 1) -> str:
        """Writes a server's copy, which is pruned up to that line, and returns its ID."""
        log_id, start = f"{self.name}.{'0' * 12}", sum(map(len, self.lines[:first_line]))
        request = {"machine": log_id, "ek": ek_of(self.name), "time_s": int(time.time()), "rkt": start}
        directory = copies / "machines" / log_id
        directory.mkdir()
        (directory / f"rkt-{start:020}.jsonl").write_bytes(b"".join(self.lines[first_line:]))
        (directory / "record.json").write_bytes(compact({"request": request, "checkpoint": self.checkpoint(sha256(compact(request)).hex())}))
        (copies / f"keys/{log_id}.pem").write_bytes(PUBLIC)
        return log_id


def log_of_days(name: str, days: int) -> Log:
    """The machine boots each new kernel, and starts two pods."""
    log = Log(name)
    for kernel in range(days // DAYS_PER_KERNEL + 1):
        log.boot(kernel)
        log.start()
        log.start()
        log.anchor()
    return log


def serve(machines: int, days: int) -> None:
    """Adds workers at 10.9.0.0/16 to the roster, and responds for them and for the server, whose agent has to be stopped."""
    copies, prefix = Path("/var/lib/stead-fleet/logs"), "/stead/fleet/machines/"
    server = json.loads(subprocess.check_output(["stead", "etcdctl", "get", "--prefix", "--print-value-only", prefix]))
    Path("/worker.pem").write_bytes(KEY.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    subprocess.run("openssl req -x509 -key /worker.pem -subj /CN=worker >>/worker.pem", shell=True, check=True)
    key = sha256(KEY.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)).hex()
    roster = [{"name": f"w{n}", "address": f"10.9.{n // 200}.{n % 200 + 1}", "role": "worker", "key": key} for n in range(machines - 1)]
    roster.append(server)
    logs = {}
    write_daily_policies(copies, [machine["name"] for machine in roster], days)
    for machine in roster:
        name = machine["name"]
        machine["tpm"] = {"ek": ek_of(name), "since_s": int(time.time())}
        (copies / f"keys/{name}.{sha256((machine['key'] + ' ' + ek_of(name)).encode()).hex()[:12]}.pem").write_bytes(PUBLIC)
        logs[machine["address"]] = log_of_days(name, days)
    for at in range(0, machines, 100):
        puts = "".join(f"put {prefix}{machine['name']} {json.dumps(json.dumps(machine))}\n" for machine in roster[at:at + 100])
        subprocess.run(["stead", "etcdctl", "txn"], input=f"\n{puts}\n\n".encode(), stdout=subprocess.DEVNULL, check=True)
    subprocess.run("ip route add local 10.9.0.0/16 dev lo".split(), check=True)
    server_tls, worker_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_tls.load_cert_chain("/etc/stead/pki/machine.pem")
    worker_tls.load_cert_chain("/worker.pem")

    class Agent(http.server.BaseHTTPRequestHandler):
        def setup(self) -> None:
            tls = server_tls if self.request.getsockname()[0] == server["address"] else worker_tls
            self.request = tls.wrap_socket(self.request, server_side=True)
            super().setup()

        def do_POST(self) -> None:
            log, body = logs[self.connection.getsockname()[0]], json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if "nonce" in body:
                response = compact(log.checkpoint(body["nonce"]))
            else:
                response = compact({"data": base64.b64encode(b"".join(log.lines)[body["from"]:body["to"]]).decode()})
            self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(response), response))

    agents = http.server.HTTPServer(("", 2390), Agent)
    agents.socket.listen(socket.SOMAXCONN)
    Path("/serving").touch()
    agents.serve_forever()


if __name__ == "__main__":
    serve(int(sys.argv[1]), int(sys.argv[2]))
