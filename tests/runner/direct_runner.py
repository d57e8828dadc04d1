"""stead-runner on two pipes, without its client, so that a test chooses its flags and every byte of a request."""
import json
import os
import struct
import subprocess

from harness.ring import program
from harness.runner import WAIT_S

ANN, BOB, STAFF = 1000, 1001, 50
ACCOUNTS = {"etc/passwd": "root:x:0:0::/run/root:\nann:x:1000:1000::/run/ann:\nbob:x:1001:1001::/none:\n",
            "etc/group": "root:x:0:\nstaff:x:50:ann\nann:x:1000:\n"}


def frame(head, body=b""):
    return struct.pack(">II", len(head), len(body)) + head + body


def put(path, text="", mode=None, owner=None):
    """Writes a file and the directories above it. Without a text, it makes a directory."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text) if text else path.mkdir(exist_ok=True)
    if owner is not None:
        os.chown(path, owner, owner)
    path.chmod(mode if mode is not None else 0o644 if text else 0o755)
    return path


class DirectRunner:
    """Calling it sends one request, and returns the response. A body is the member "body" in both directions, as bytes."""

    def __init__(self, *flags, wrapper=(), **kw):
        self.process = subprocess.Popen([*wrapper, program("stead-runner"), *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE, **kw)
        self.read()

    def read(self):
        head_size, body_size = struct.unpack(">II", self.process.stdout.read(8))
        head, body = json.loads(self.process.stdout.read(head_size)), self.process.stdout.read(body_size)
        return {**head, "body": body} if body else head

    def send(self, op, body=b"", **members):
        self.process.stdin.write(frame(json.dumps({"op": op, **members}, default=str).encode(), body))
        self.process.stdin.flush()

    def __call__(self, op, **members):
        self.send(op, **members)
        return self.read()

    def sh(self, command, **members):
        """The output of a command that has to succeed."""
        response = self("run", shell=command, **members)
        assert response.get("status") == 0, response
        return response.get("body", b"").decode().strip()

    def close(self):
        if self.process.returncode is None:
            self.process.communicate(timeout=WAIT_S)
