"""The servers of a CheckedHost. This runs as a program in its namespaces.

HTTP is on 127.0.0.1:8080, DNS on 127.0.0.1:53, and with a certificate and key as arguments HTTPS on 127.0.0.1:8443."""
import http.server
import os
import socket
import ssl
import struct
import sys
import threading


def start(*tls_files):
    """Returns the shell command that starts the servers, and ends once they listen."""
    return f"({sys.executable} -IS {os.path.abspath(__file__)} {' '.join(map(str, tls_files))} &) | read -r ready"


def name(text):
    return b"".join(bytes([len(label)]) + label.encode() for label in text.split(".")) + b"\0"


RECORDS = {
    (name("db.test"), 1): [bytes([127, 0, 0, 1])],
    (name("db.test"), 28): [bytes.fromhex("20010db8000000000001000000000001")],
    (name("db.test"), 15): [b"\0\x0a\x04mail\xc0\x0c"],
    (name("db.test"), 2): [name("ns.test")],
    (name("db.test"), 16): [b"\x05hello\x05world"],
    (name("db.test"), 257): [b"\0\x05issueca.test"],
    (name("www.test"), 5): [name("db.test")],
    (name("_pg._tcp.test"), 33): [struct.pack(">3H", 1, 2, 5432) + name("db.test")],
    (name("1.0.0.127.in-addr.arpa"), 12): [name("db.test")],
    (name("loop.test"), 5): [b"\xc0\x27"],
}


def serve_dns(server):
    while True:
        query, client = server.recvfrom(512)
        end = query.index(b"\0", 12) + 1
        kind = int.from_bytes(query[end:end + 2], "big")
        found = RECORDS.get((query[12:end], kind), [])
        code = 2 if query[12:end] == name("broken.test") else 0 if any(query[12:end] == known for known, _ in RECORDS) else 3
        answers = b"".join(b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 0, len(data)) + data for data in found)
        server.sendto(query[:2] + struct.pack(">5H", 0x8580 | code, 1, len(found), 0, 0) + query[12:end + 4] + answers, client)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    RESPONSES = {"/moved": b"302 Found\r\nLocation: /echo\r\nContent-Length: 0\r\n\r\n",
                 "/away": b"302 Found\r\nLocation: http://web.test:8080/echo\r\nContent-Length: 0\r\n\r\n",
                 "/missing": b"404 Not Found\r\nContent-Length: 0\r\n\r\n",
                 "/chunks": b"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\none\r\n4\r\n two\r\n0\r\n\r\n",
                 "/short": b"200 OK\r\nContent-Length: 10\r\n\r\nabc"}

    def do_GET(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        body = f"{self.command} {self.path}\nlogin {self.headers['Authorization']}\ntag {self.headers['X-Tag']}\nbody {sent}\n".encode()
        echo = b"200 OK\r\nx-served-by: test\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        self.wfile.write(b"HTTP/1.1 " + self.RESPONSES.get(self.path, echo))
        self.close_connection = True

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    def server_bind(self):
        self.socket.bind(self.server_address)  # The base class would look up its own name.


def main():
    dns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    dns.bind(("127.0.0.1", 53))
    servers = [Server(("127.0.0.1", 8080), Handler)]
    if sys.argv[1:]:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*sys.argv[1:])
        servers.append(Server(("127.0.0.1", 8443), Handler))
        servers[1].socket = tls.wrap_socket(servers[1].socket, server_side=True)
    for server in servers:
        threading.Thread(target=server.serve_forever).start()
    print("ready", flush=True)
    serve_dns(dns)


if __name__ == "__main__":
    main()
