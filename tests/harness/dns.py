"""A name server on 127.0.0.1, and a place of its own where it may have port 53.

    if why_not(): skip
    run_apart([sys.executable, __file__])   # a network of its own, whose resolver is 127.0.0.1

and there:

    with Dns({"h.test": "127.0.0.1"}, {"_etcd-server._tcp.test": [("h.test", 2380)]}) as dns: ...
"""
import functools
import ipaddress
import pathlib
import socket
import struct
import subprocess
import tempfile
import threading

A, PTR, SRV = 1, 12, 33
NO_SUCH_NAME = 3


def _name(text):
    return b"".join(bytes([len(part)]) + part.encode() for part in text.split(".") if part) + b"\0"


def _question(packet):
    """(name, type, the question's bytes)"""
    parts, at = [], 12
    while packet[at]:
        parts.append(packet[at + 1:at + 1 + packet[at]].decode())
        at += 1 + packet[at]
    return ".".join(parts).lower(), struct.unpack_from(">H", packet, at + 1)[0], packet[12:at + 5]


class Dns:
    """hosts: addresses by name; services: (host, port) by name. Both may change while it runs; asked: what it was."""

    def __init__(self, hosts, services):
        self.hosts, self.services, self.asked = hosts, services, []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        self.thread = threading.Thread(target=self.serve)

    def records(self, name, kind):
        if kind == A and name in self.hosts:
            return [socket.inet_aton(self.hosts[name])]
        if kind == PTR:
            return [_name(host) for host, address in self.hosts.items() if ipaddress.ip_address(address).reverse_pointer == name]
        if kind == SRV:
            return [struct.pack(">3H", 0, 0, port) + _name(host) for host, port in self.services.get(name, [])]
        return []

    def answer(self, packet):
        name, kind, question = _question(packet)
        self.asked.append(name)
        found = self.records(name, kind)
        code = 0 if found or name in self.hosts or name in self.services else NO_SUCH_NAME
        return packet[:2] + struct.pack(">5H", 0x8580 | code, 1, len(found), 0, 0) + question + b"".join(
            b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 0, len(data)) + data for data in found)

    def serve(self):
        while True:
            packet, client = self.socket.recvfrom(4096)
            if not packet:
                return
            self.socket.sendto(self.answer(packet), client)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *exc):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.sendto(b"", self.socket.getsockname())
        self.thread.join()
        self.socket.close()


def run_apart(args):
    """The finished process, in a network of its own where 127.0.0.1 answers for all names."""
    script = 'ip link set lo up; mount --bind "$1" /etc/resolv.conf; shift; exec "$@"'
    with tempfile.TemporaryDirectory() as folder:
        conf = pathlib.Path(folder, "resolv.conf")
        conf.write_text("nameserver 127.0.0.1\n")
        return subprocess.run(["unshare", "--user", "--map-root-user", "--net", "--mount", "sh", "-ec", script, "sh",
                               conf, *args], capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)


@functools.cache
def why_not():
    """What this machine refuses, or None."""
    try:
        made = run_apart(["true"])
    except OSError as e:
        return str(e)
    return f"no network of its own: {made.stderr.strip()}" if made.returncode else None
