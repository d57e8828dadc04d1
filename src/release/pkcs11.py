"""Signs with an RSA key in a PKCS#11 token. `stead update token` logs in once, and then signs digests."""
import base64
import contextlib
import re
import socket
import ssl
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pe
from shell import Error, run, stead_fleet

RSA_BYTES = 256
SHA256_BYTES = 32


def is_uri(key: str) -> bool:
    return key.lower().startswith("pkcs11:")


@dataclass
class StandIn:
    """A throw-away key, with a copy of the real certificates in which only the modulus is changed.

    osslsigncode reaches a token only through an engine of OpenSSL, which asks for the PIN again for some keys, and crashes after a
    wrong one. So it signs with the stand-in, and the token's modulus and signature then replace the stand-in's."""
    key: Path
    cert: Path
    modulus: bytes


class Token:
    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.modulus = self.receive()

    def receive(self) -> bytes:
        response = self.connection.recv(RSA_BYTES)
        if len(response) != RSA_BYTES:
            raise Error("the token's key cannot be used")
        return response

    def sign(self, digest: bytes) -> bytes:
        self.connection.send(digest)
        return self.receive()

    def make_stand_in(self, certificates: str, work: Path) -> StandIn:
        key, cert = work / "stand-in.key", work / "stand-in.pem"
        run("openssl", "genrsa", "-out", key, 8 * RSA_BYTES)
        modulus = bytes.fromhex(run("openssl", "rsa", "-in", key, "-noout", "-modulus").decode().removeprefix("Modulus="))
        blocks = re.findall(r"(?s)-----BEGIN CERTIFICATE-----(.*?)-----END", certificates)
        cert.write_text("".join(ssl.DER_cert_to_PEM_cert(base64.b64decode(block).replace(self.modulus, modulus)) for block in blocks))
        return StandIn(key, cert, modulus)

    def sign_again(self, image: pe.Image, stand_in: StandIn) -> bytes:
        """Returns the file that osslsigncode would have made with the token's key."""
        end = image.signature_end()
        before, signature, after = image.data[:end - RSA_BYTES], image.data[end - RSA_BYTES:end], image.data[end:]
        digest = run("openssl", "pkeyutl", "-verifyrecover", "-inkey", stand_in.key, stdin=signature)[-SHA256_BYTES:]
        before = before.replace(stand_in.modulus, self.modulus)
        return pe.Image(before + self.sign(digest) + after).with_checksum()


@contextlib.contextmanager
def open_token(uri: str) -> Iterator[Token]:
    """The other process prints its own errors. It is never killed, but ends when its socket is closed."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    command = [str(stead_fleet()), "update", "token", f"--socket={theirs.fileno()}", uri]
    with subprocess.Popen(command, pass_fds=[theirs.fileno()]), ours:
        theirs.close()
        yield Token(ours)
