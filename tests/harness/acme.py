"""An ACME client (RFC 8555) that can also send what a real one would not, and the hosts that it proves control of."""
import base64
import contextlib
import datetime
import hashlib
import hmac
import http.server
import json
import pathlib
import socket
import socketserver
import ssl
import struct
import tempfile
import threading
import urllib.parse

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

from harness.ports import free_port
from harness.wait import until

A, CNAME, TXT = 1, 5, 16
DER, PEM = serialization.Encoding.DER, serialization.Encoding.PEM


def b64(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


def new_key():
    return ec.generate_private_key(ec.SECP256R1())


def jwk_of(key):
    point = key.public_key().public_numbers()
    return {"crv": "P-256", "kty": "EC", "x": b64(point.x.to_bytes(32, "big")), "y": b64(point.y.to_bytes(32, "big"))}


def signed(key, header, payload):
    """key is a private key, or the bytes of a MAC key. The payload None makes a POST-as-GET."""
    parts = b64({"alg": "HS256" if isinstance(key, bytes) else "ES256", **header}), "" if payload is None else b64(payload)
    text = ".".join(parts).encode()
    if isinstance(key, bytes):
        signature = hmac.digest(key, text, "sha256")
    else:
        signature = b"".join(n.to_bytes(32, "big") for n in utils.decode_dss_signature(key.sign(text, ec.ECDSA(hashes.SHA256()))))
    return {"protected": parts[0], "payload": parts[1], "signature": b64(signature)}


def csr(names, key=None, common_name=None, extensions=()):
    """A name that is a string is a domain."""
    subject = [x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "Unproven")]
    subject += [x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)] if common_name else []
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(subject))
    for extension in (x509.SubjectAlternativeName([x509.DNSName(n) if isinstance(n, str) else n for n in names]), *extensions):
        builder = builder.add_extension(extension, False)
    return b64(builder.sign(key or new_key(), hashes.SHA256()).public_bytes(DER))


def names_of(certificate):
    return sorted(str(name.value) for name in certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)


def problem(response):
    """The status and the last word of the type."""
    assert response.headers["Content-Type"] == "application/problem+json", response
    return response.status, response.json["type"].removeprefix("urn:ietf:params:acme:error:")


def enable(server, mount, hosts, **config):
    """Mounts a CA that is an ACME server for the hosts. Its role web is for names below example.test."""
    c = server.client
    server.mount(mount, "pki", config={"max_lease_ttl": "87600h", "allowed_response_headers": ["Replay-Nonce", "Link", "Location"]})
    c.must(c.write(f"{mount}/root/generate/internal", common_name="Root", key_type="ec", ttl="8760h", issuer_name="root"))
    c.must(c.write(f"{mount}/roles/web", allowed_domains="example.test", allow_subdomains=True, allow_ip_sans=False, key_type="any", ttl="48h"))
    c.must(c.write(f"{mount}/config/cluster", path=f"{server.url}/v1/{mount}"))
    c.must(c.write(f"{mount}/config/acme", {"enabled": True, "dns_resolver": hosts.resolver, "challenge_permitted_ip_ranges": hosts.address, **config}))


class Account:
    """It sends to `client`, whichever host a URL names. The directory lies below the mount, as "roles/web/acme" does."""

    def __init__(self, server, mount, directory="acme", key=None):
        self.client, self.base = server.client, f"{server.url}/v1/{mount}/{directory}"
        self.key, self.url, self.nonce = key or new_key(), None, None

    def send(self, method, url, message=None):
        response = self.client.raw(method, urllib.parse.urlsplit(url).path, message and json.dumps(message),
                                   {"Content-Type": "application/jose+json"}, by="")
        self.nonce = response.headers["Replay-Nonce"]
        return response

    def message(self, to, payload=None, **header):
        if not self.nonce:
            self.send("HEAD", f"{self.base}/new-nonce")
        signer = {"kid": self.url} if self.url else {"jwk": jwk_of(self.key)}
        return signed(self.key, {"nonce": self.nonce, "url": to, **signer, **header}, payload)

    def post(self, to, payload=None, **header):
        to = to if "://" in to else f"{self.base}/{to}"
        return self.send("POST", to, self.message(to, payload, **header))

    def must(self, to, payload=None):
        return self.client.must(self.post(to, payload), 200, 201)

    def binding(self, eab):
        key = base64.urlsafe_b64decode(eab["key"] + "==")
        return {"externalAccountBinding": signed(key, {"kid": eab["id"], "url": f"{self.base}/new-account"}, jwk_of(self.key))}

    def register(self, eab=None, **fields):
        self.url = self.must("new-account", {**(self.binding(eab) if eab else {}), **fields}).headers["Location"]
        return self

    @property
    def id(self):
        return self.url.rpartition("/")[2]

    def ask(self, *names, kind="dns"):
        return self.post("new-order", {"identifiers": [{"type": kind, "value": name} for name in names]})

    def order(self, *names, kind="dns"):
        response = self.client.must(self.ask(*names, kind=kind), 201)
        return {**response.json, "url": response.headers["Location"]}

    def challenge(self, authorization, kind):
        """The challenge, with the host and the key authorization that it is about."""
        found = self.must(authorization).json
        [challenge] = [c for c in found["challenges"] if c["type"] == kind]
        thumbprint = b64(hashlib.sha256(json.dumps(jwk_of(self.key), separators=(",", ":")).encode()).digest())
        return {**challenge, "host": found["identifier"]["value"], "proof": f"{challenge['token']}.{thumbprint}", "authorization": authorization}

    def attempt(self, challenge):
        """Returns "valid", or the last word of the first attempt's problem."""
        def outcome():
            [now] = [c for c in self.must(challenge["authorization"]).json["challenges"] if c["type"] == challenge["type"]]
            return "valid" if now["status"] == "valid" else now.get("error", {}).get("type", "").rpartition(":")[2]
        self.must(challenge["url"], {})
        return until(outcome, pause=0.03)

    def ready(self, hosts, *names, kind="dns", by="dns-01"):
        order = self.order(*names, kind=kind)
        for authorization in order["authorizations"]:
            challenge = self.challenge(authorization, by)
            hosts.meet(challenge)
            assert self.attempt(challenge) == "valid"
        return order

    def finalize(self, order, request):
        chain = self.must(self.must(order["finalize"], {"csr": request}).json["certificate"])
        assert chain.headers["Content-Type"] == "application/pem-certificate-chain" and chain.text.count("BEGIN") == 2
        return x509.load_pem_x509_certificate(chain.body)

    def certificate(self, hosts, *names, key=None):
        return self.finalize(self.ready(hosts, *names), csr(names, key))

    def revoke(self, certificate, **fields):
        return self.post("revoke-cert", {"certificate": b64(certificate.public_bytes(DER)), **fields})


def wire_name(text):
    return b"".join(bytes([len(label)]) + label.encode() for label in text.split(".")) + b"\0"


class Hosts:
    """A name server by which every name has `address`, and on demand the web servers of that address.

    Each test file takes a loopback address of its own, because the ports 80 and 443 are given."""

    def __init__(self, address):
        self.address, self.port = address, free_port()
        self.resolver = f"127.0.0.1:{self.port}"
        self.texts, self.aliases, self.pages, self.certificates, self.fetched = {}, {}, {}, {}, []
        self.servers, self.stack = {}, contextlib.ExitStack()

    def resolve(self, query, limit):
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        name, (kind,), records = ".".join(labels).lower(), struct.unpack_from(">H", query, at + 1), []
        if name in self.aliases:
            records.append((name, CNAME, wire_name(self.aliases[name])))
            name = self.aliases[name]
        if kind == A and not name.startswith("missing."):
            records.append((name, A, socket.inet_aton(self.address)))
        records += [(name, TXT, bytes([len(text)]) + text.encode()) for text in self.texts.get(name, []) if kind == TXT]
        body = b"".join(wire_name(owner) + struct.pack(">HHIH", of, 1, 0, len(data)) + data for owner, of, data in records)
        cut = len(body) > limit
        return query[:2] + struct.pack(">5H", 0x8780 if cut else 0x8580, 1, 0 if cut else len(records), 0, 0) + query[12:at + 5] + (b"" if cut else body)

    def serve(self, kind, address, handler):
        server = type("Server", (kind,), {"allow_reuse_address": True, "daemon_threads": True, "request_queue_size": 64,
                                          "handle_error": lambda *_: None})
        try:
            running = self.stack.enter_context(server(address, handler))
        except PermissionError:
            pytest.skip(f"port {address[1]} needs root")
        threading.Thread(target=running.serve_forever, args=(0.1,), daemon=True).start()
        self.stack.callback(running.shutdown)
        return running

    def __enter__(self):
        def datagram(request, client, _):
            request[1].sendto(self.resolve(request[0], 400), client)

        def stream(connection, *_):
            (length,) = struct.unpack(">H", connection.recv(2, socket.MSG_WAITALL))
            response = self.resolve(connection.recv(length, socket.MSG_WAITALL), 60000)
            connection.sendall(struct.pack(">H", len(response)) + response)
        self.serve(socketserver.UDPServer, ("127.0.0.1", self.port), datagram)
        self.serve(socketserver.TCPServer, ("127.0.0.1", self.port), stream)
        return self

    def __exit__(self, *exc):
        self.stack.close()

    def web(self):
        """pages has a body or a (status, location) for each path. None makes the server keep silent."""
        hosts = self

        class Page(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                hosts.fetched.append((self.headers["Host"], self.path))
                page = hosts.pages.get(self.path, (404, ""))
                if page is None:
                    self.rfile.read()
                    return
                self.send_response(200 if isinstance(page, str) else page[0])
                if not isinstance(page, str):
                    self.send_header("Location", page[1])
                self.end_headers()
                self.wfile.write(page.encode() if isinstance(page, str) else b"")

            def log_message(self, *_):
                pass

        def secure(connection, *rest):
            context = self.context("unused.test", [])
            context.sni_callback = lambda tls, name, _: setattr(tls, "context", self.certificates.get(name, context))
            with context.wrap_socket(connection, server_side=True) as tls:
                Page(tls, *rest)
        if not self.servers:
            self.servers = {port: self.serve(socketserver.ThreadingTCPServer, (self.address, port), handler) for port, handler in ((80, Page), (443, secure))}
        return self

    @staticmethod
    def context(host, extensions, protocols=("acme-tls/1",), others=()):
        key, name, now = new_key(), x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, host)]), datetime.datetime.now(datetime.timezone.utc)
        builder = x509.CertificateBuilder(name, name, key.public_key(), 1).not_valid_before(now).not_valid_after(now + datetime.timedelta(1))
        for extension, critical in [(x509.SubjectAlternativeName([x509.DNSName(n) for n in (host, *others)]), False), *extensions]:
            builder = builder.add_extension(extension, critical)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            pem = pathlib.Path(folder, "pem")
            pem.write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(PEM) +
                            key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
            context.load_cert_chain(pem)
        context.set_alpn_protocols(protocols)
        return context

    def meet(self, challenge, critical=True, **tls):
        digest = hashlib.sha256(challenge["proof"].encode()).digest()
        if challenge["type"] == "dns-01":
            self.texts.setdefault(f"_acme-challenge.{challenge['host']}", []).append(b64(digest))
        elif challenge["type"] == "http-01":
            self.web().pages[f"/.well-known/acme-challenge/{challenge['token']}"] = challenge["proof"] + "\n"
        else:
            extension = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.5.5.7.1.31"), b"\x04\x20" + digest)
            self.web().certificates[challenge["host"]] = self.context(challenge["host"], [(extension, critical)], **tls)
