"""Audit devices that fail while the server runs: no secret leaves unless one of them has taken the entry."""
import contextlib
import json
import socket

import pytest

from harness.vault import CALL_TIMEOUT_S


class Receiver:
    """A Unix socket of the test: a stream for the device socket, or datagrams for syslog."""

    def __init__(self, path, kind):
        self.path, self.kind = path, kind
        self.options = {"socket_path": str(path)} if kind == "syslog" else {"socket_type": "unix", "address": str(path)}
        self.open = contextlib.ExitStack()

    def __enter__(self):
        self.socket = self.open.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM if self.kind == "syslog" else socket.SOCK_STREAM))
        self.socket.settimeout(CALL_TIMEOUT_S)
        self.socket.bind(str(self.path))
        if self.kind == "socket":
            self.socket.listen()
        return self

    def __exit__(self, *_):
        self.open.close()
        self.path.unlink()

    def entries_of(self, request_id):
        """The types of the request's entries, once that of its response has come."""
        lines = self.open.enter_context(self.open.enter_context(self.socket.accept()[0]).makefile("rb")) if self.kind == "socket" else None
        found = []
        while "response" not in found:
            line = lines.readline() if lines else self.socket.recv(65536)
            entry = json.loads(line[line.index(b"{"):])
            found += [entry["type"]] if entry["request"]["id"] == request_id else []
        return found


@pytest.mark.parametrize("kind", ["socket", "syslog"])
def test_secrets_are_withheld_while_the_only_receiver_is_away(fresh, kind):
    c, receiver = fresh.client, Receiver(fresh.dir / "receiver", kind)
    c.must(c.write("cubbyhole/a", password="plum"))
    c.must(c.write("sys/audit/a", type=kind, options=receiver.options), 400)
    with receiver:
        c.must(c.write("sys/audit/a", type=kind, options=receiver.options))
        assert receiver.entries_of(c.read("cubbyhole/a").json["request_id"]) == ["request", "response"]
    assert "plum" not in c.must(c.read("cubbyhole/a"), 500).text
    c.must(c.write("cubbyhole/a", password="pear"), 500)
    assert c.read("sys/health").json["audit_failing"]
    with receiver:
        read = c.must(c.read("cubbyhole/a"))
        assert read.data == {"password": "plum"} and receiver.entries_of(read.json["request_id"]) == ["request", "response"]
        c.must(c.write("sys/audit/b", type="file", options={"file_path": str(fresh.dir / "audit.log")}))
    assert c.must(c.read("cubbyhole/a")).json["request_id"] in (fresh.dir / "audit.log").read_text()
    assert c.read("sys/health", check_audit="true").json["audit_degraded"]
    c.must(c.delete("sys/audit/a"))


@pytest.mark.parametrize("kind, options, message", [
    ("file", {"chain_per_node": "true"}, "needs chain=true"), ("file", {"chain": "true", "format": "jsonx"}, "needs format=json"),
    ("file", {"mode": "rw"}, "invalid syntax"), ("file", {"rotate_bytes": "1000"}, "rotate_max_files"),
    ("file", {"rotate_bytes": "1000", "rotate_max_files": "1001"}, "from 1 to 1000"),
    ("file", {"file_path": "stdout", "chain": "true"}, "needs a file"),
    ("socket", {"chain": "true"}, "needs a device of type file"), ("socket", {"socket_type": "sctp"}, "unknown socket_type"),
    ("socket", {"write_timeout": "soon"}, "no duration"), ("syslog", {"facility": "none"}, "invalid syslog facility")])
def test_a_device_with_wrong_options_is_not_enabled(root, tmp_path, kind, options, message):
    place = {"file_path": str(tmp_path / "a.log")} if kind == "file" else Receiver(tmp_path / "a", kind).options
    assert message in root.must(root.write("sys/audit/a", type=kind, options=place | options), 400).text
    assert root.read("sys/audit").data == {} and not list(tmp_path.iterdir())


def test_the_standard_output_gets_the_policies_of_an_entity_and_the_id_of_a_lease(fresh):
    c = fresh.client
    fresh.mount("ssh", "ssh")
    c.must(c.write("ssh/roles/r", key_type="otp", default_user="ann", cidr_list="127.0.0.1/32"))
    c.must(c.write("sys/auth/userpass", type="userpass"))
    c.must(c.write("auth/userpass/users/ann", password="pw"))
    auth = c.write("auth/userpass/login/ann", password="pw").auth
    c.must(c.write(f"identity/entity/id/{auth['entity_id']}", policies=fresh.policy("ssh", 'path "ssh/*" { capabilities = ["update"] }')))
    c.must(c.write("sys/audit/a", type="file", options={"file_path": "stdout"}))
    made = c.must(c.write("ssh/creds/r", by=auth["client_token"], ip="127.0.0.1")).json
    request, response = (json.loads(line) for line in fresh.log.splitlines() if line.startswith("{") and made["request_id"] in line)
    assert request["auth"]["identity_policies"] == response["auth"]["identity_policies"] == ["ssh"]
    assert response["response"]["secret"]["lease_id"] == made["lease_id"] and made["data"]["key"] not in fresh.log
