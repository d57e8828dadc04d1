"""skydns as dig and delv see it: records, changes, forwarding, DNSSEC and transports."""
import base64
import contextlib
import fcntl
import os
import select
import shutil
import signal
import socket
import struct
import subprocess
import urllib.error
import urllib.request
import uuid
from concurrent import futures

import pytest
from cryptography.hazmat.primitives import serialization as form
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from harness.gateway import call
from harness.pki import Pki
from harness.ports import free_port
from harness.ring import needs, program
from harness.server import Server, inherited_environment
from harness.skydns import ANSWERS, D, RECORDS, Keys, Skydns, dig
from harness.v2 import V2
from harness.wait import PATIENCE_S, until

pytestmark = [needs("skydns"), pytest.mark.skipif(not shutil.which("delv"), reason="no dig and delv")]


@pytest.fixture(scope="module")
def store():
    with Server(args=["--enable-v2=true"]) as s:
        s.start()
        yield s


def new_keys(store, v3=True, records=None):
    keys = Keys(store, v3, uuid.uuid4().hex)
    for name, value in (records or {}).items():
        keys.put(name + D, value)
    return keys


@pytest.fixture
def start(tmp_path):
    started = []

    def run(keys, *flags, ready="following etcd", **how):
        started.append(Skydns(tmp_path, *keys.flags, *flags, **how))
        return started[-1].wait_log(ready)
    yield run
    for s in started:
        s.stop()


def test_escapes_in_text_are_decoded_and_mistyped_addresses_are_logged(store, start):
    hosts = ["10.0.0.5:80", "10.0.0.5 ", "http://10.0.0.5/", "10.0.0.256"]
    keys = new_keys(store, records={"t": {"text": r"a\; b\032c\9"}, **{f"h{n}": {"host": host} for n, host in enumerate(hosts)}})
    s = start(keys)
    assert s.dig("t" + D, "TXT").data == [r'"a; b c\\9"']
    for n in range(len(hosts)):
        assert s.dig(f"h{n}" + D).data == [] and keys.key(f"h{n}" + D) in s.log


@pytest.mark.parametrize("v3", [False, True])
def test_records(store, start, v3):
    keys = new_keys(store, v3, RECORDS)
    keys.put("/arpa/in-addr/10/0/0/1", {"host": "web" + D})
    s = start(keys)
    for name, kind, expected in ANSWERS:
        r = s.dig(name + D, kind)
        assert (r.data if r.status == "NOERROR" else r.status) == expected, r.text
    assert s.dig("strip" + D, "SRV").additional == [f"strip{D}. 3600 A 10.0.2.1"]
    assert s.dig("skydns.local", "NS").data == [f"1.ns.dns{D}."]
    assert s.dig("-x", "10.0.0.1").data == [f"web{D}."]
    assert keys.key("bad.web.east" + D) in s.log


def test_keys_as_they_are_written_for_coredns(store, start):
    keys = new_keys(store, records={
        "x.apex.dns": {"host": "10.0.0.1"}, "www": {"host": D[1:]}, "1.a.ns.dns": {"host": "10.0.0.2", "targetstrip": 1},
        "5f0c.shop.east": {"host": "www" + D, "text": "owner", "targetstrip": 1}, ".slash": {"host": "www" + D},
        "1.pool": {"host": "www" + D, "port": 80}, "1.both": {"host": "www" + D, "targetstrip": 1}, "2.both": {"host": "10.0.0.3"},
        "_acme": {"host": "proof" + D}, "proof": {"text": "token"}, "loop": {"host": "loop" + D}})
    s = start(keys)
    for name, kind, expected in [
            ("", "A", ["10.0.0.1"]), ("", "AAAA", []), ("www.", "A", ["10.0.0.1", "skydns.local."]), ("", "NS", [f"a.ns.dns{D}."]),
            ("shop.east.", "CNAME", [f"www{D}."]), ("shop.east.", "TXT", ['"owner"']), ("slash.", "CNAME", [f"www{D}."]),
            ("east.", "CNAME", []), ("pool.", "CNAME", []), ("both.", "CNAME", []),
            ("_acme.", "TXT", ['"token"', f"proof{D}."]), ("loop.", "TXT", [])]:
        r = s.dig(name + D[1:], kind)
        assert (r.status, r.data) == ("NOERROR", expected), (name, kind)


@pytest.mark.parametrize("v3", [False, True])
def test_changes_apply(store, start, v3):
    keys = new_keys(store, v3, {"a": {"host": "10.0.0.9"}, "2.web": {"host": "10.0.0.2"}})
    s, port = start(keys), free_port()
    assert s.dig("web" + D).data == ["10.0.0.2"]
    keys.put("1.web" + D, {"host": "10.0.0.1"}, ttl=900)
    until(lambda: len(s.dig("web" + D).data) == 2)
    until(lambda: 30 < int(s.dig("1.web" + D).answer[0].split()[1]) <= 901)
    keys.delete("1.web" + D)
    until(lambda: s.dig("web" + D).data == ["10.0.0.2"])
    keys.put("/config", {"ttl": 5, "dns_addr": f"127.0.0.1:{port}"})
    until(lambda: dig(port, "web" + D).answer == [f"web{D}. 5 A 10.0.0.2"])
    keys.put("/config", {"ttl": "many"})
    s.wait_log("the previous settings stay")
    assert dig(port, "web" + D).data == ["10.0.0.2"]


@pytest.mark.slow
def test_the_ttl_falls_with_the_time_that_a_lease_has_left(store, start):
    keys, seen = new_keys(store), set()
    s = start(keys)
    keys.put("a" + D, {"host": "10.0.0.1"}, ttl=29)

    def has_fallen():
        seen.update(int(line.split()[1]) for line in s.dig("a" + D).answer)
        return len(seen - {5}) > 1  # Until etcd has told the lease's time, the TTL is 5.
    until(has_fallen, pause=0.2)
    assert max(seen) <= 29


@pytest.mark.slow
def test_hidden_v2_keys_are_served_by_their_own_names(start):
    def ask(name, kind="A"):
        r = s.dig(name + D, kind)
        return r.data if r.status == "NOERROR" else r.status
    with Server(args=["--enable-v2=true"]) as own:
        keys = new_keys(own.start(), False, {"1.web": {"host": "10.0.0.1"}, "a._http._tcp.web": {"host": "1.web" + D, "port": 80},
                                             "bad._http._tcp.web": "{", "_b.web": {"host": "10.0.0.2"}, "alias": {"host": "_b.web" + D}})
        s, http = start(keys), [f"10 100 80 1.web{D}."]
        for name, kind, expected in [
                ("_http._tcp.web", "SRV", http), ("a._HTTP._tcp.web", "SRV", http), ("*._http._tcp.web", "SRV", http), ("_tcp.web", "SRV", []),
                ("_ftp._tcp.web", "SRV", "NXDOMAIN"), ("b._http._tcp.web", "SRV", "NXDOMAIN"), ("_http._tcp.*", "SRV", []),
                ("web", "A", ["10.0.0.1"]), ("alias", "A", ["10.0.0.2", f"_b.web{D}."]), ("_b.web", "HINFO", []),
                ("x._b.web", "A", "NXDOMAIN"), (r"_b.\.\..1.web", "A", "NXDOMAIN")]:
            until(lambda: ask(name, kind) != "SERVFAIL")  # A read has a time limit.
            assert ask(name, kind) == expected, name
        keys.delete("_b.web" + D)
        until(lambda: ask("_b.web") == "NXDOMAIN", pause=0.2)
        assert ask("_http._tcp.web", "SRV") == http and s.log.count(keys.key("bad._http._tcp.web" + D)) == 1
        own.stop()
        assert ask("_new.web") == "SERVFAIL"
        assert ask("_http._tcp.web", "SRV") == http


@pytest.mark.slow
def test_a_cached_hidden_name_does_not_wait_for_an_etcd_that_is_away(start):
    def is_read_again():
        for number, label in enumerate([b"\2_a", b"\1b"]):
            client.sendto(struct.pack(">6H", number, 0, 1, 0, 0, 0) + label + b"\6skydns\5local\0\0\1\0\1", ("127.0.0.1", s.port))
        assert [client.recv(512)[-1] for _ in range(2)] == [1, 2]  # The second query would overtake one that waits.
        if not select.select([silent], [], [], 0.1)[0]:
            return False
        with silent.accept()[0] as connection:
            return b"/_a" in connection.recv(512)
    with Server(args=["--enable-v2=true"]) as own, socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(PATIENCE_S)
        keys = new_keys(own.start(), False, {"_a": {"host": "10.0.0.1"}, "b": {"host": "10.0.0.2"}})
        s = start(keys)
        until(lambda: s.dig("_a" + D).data)
        own.stop()
        assert s.dig("_new" + D).status == "SERVFAIL"
        with socket.create_server(("127.0.0.1", int(own.url.rpartition(":")[2]))) as silent:
            until(is_read_again)
        own.start()
        keys.put("_a" + D, {"host": "10.0.0.3"})
        until(lambda: s.dig("_a" + D).data == ["10.0.0.3"])


@pytest.mark.slow
@pytest.mark.parametrize("v3", [False, True])
def test_systemd_is_told_of_readiness_once_etcd_has_been_read_or_has_failed(store, start, tmp_path, v3):
    keys, env = new_keys(store, v3, {"a": {"host": "10.0.0.1"}}), {"NOTIFY_SOCKET": str(tmp_path / "notify")}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(env["NOTIFY_SOCKET"])
        systemd.settimeout(PATIENCE_S)
        s = start(keys, ready="", env=env)
        assert systemd.recv(512) == b"READY=1" and "following etcd" in s.log
        start(keys, "-machines", f"127.0.0.1:{free_port()}", ready="", env=env)
        assert systemd.recv(512).startswith(b"STATUS=127.0.0.1:") and systemd.recv(512) == b"READY=1"


def test_systemd_is_warned_of_a_damaged_key_that_a_late_etcd_names(start, tmp_path):
    env = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
    write_key(tmp_path / "K", 15)
    (tmp_path / "K.private").write_text("")
    with Server() as own, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(env["NOTIFY_SOCKET"])
        systemd.settimeout(PATIENCE_S)
        keys = new_keys(own.start())
        keys.put("/config", {"dnssec": str(tmp_path / "K")})
        own.stop()
        s = start(keys, ready="cannot read etcd", env=env)
        own.start()
        told = iter(lambda: systemd.recv(512).decode(), None)
        warning = next(line for line in told if line.startswith("STATUS=warning: "))
        assert f"cannot apply the flags and {keys.key('/config')}: dnssec '{tmp_path}/K'" in warning
        write_key(tmp_path / "K", 15)
        s.process.send_signal(signal.SIGHUP)
        assert next(told) == "STATUS=" and s.dig("skydns.local", "DNSKEY").data


def test_etcd_away(start):
    with Server() as own:
        own.start()
        keys = new_keys(own, records={"a": {"host": "10.0.0.1"}})
        s = start(keys)
        own.stop()
        assert s.wait_log("cannot follow").dig("a" + D).data == ["10.0.0.1"]
        late = start(keys, ready="cannot read etcd")
        assert late.dig("none" + D).status == "SERVFAIL"
        own.start()
        until(lambda: late.dig("none" + D).status == "NXDOMAIN")


@pytest.mark.slow
@pytest.mark.parametrize("v3", [False, True])
def test_answers_follow_a_restored_etcd(start, tmp_path, v3):
    def answers():
        return {name: s.dig(name + D).data for name in ("same", "changed", "deleted", "lost", "new")}
    one, two, three = ({"host": f"10.0.0.{i}"} for i in (1, 2, 3))
    with Server(args=["--enable-v2=true"]) as own:
        own.start()
        keys = new_keys(own, v3, {"2.same": two, "changed": one, "deleted": one})
        own.stop()
        shutil.copytree(own.data_dir, tmp_path / "backup")
        own.start()
        s = start(keys)
        keys.delete("deleted" + D)
        for i in range(20):  # The restored etcd stays behind this revision.
            keys.put(f"{i}.lost" + D, one)
        keys.put("/config", {"ttl": 5})
        keys.put("changed" + D, two)
        until(lambda: answers() == {"same": ["10.0.0.2"], "changed": ["10.0.0.2"], "deleted": [], "lost": ["10.0.0.1"], "new": []})
        own.stop()
        shutil.rmtree(own.data_dir)
        shutil.copytree(tmp_path / "backup", own.data_dir)
        own.start()
        keys.put("new" + D, three)
        until(lambda: answers() == {"same": ["10.0.0.2"], "changed": ["10.0.0.1"], "deleted": ["10.0.0.1"], "lost": [], "new": ["10.0.0.3"]})
        keys.put("1.same" + D, one)
        until(lambda: sorted(s.dig("same" + D).answer) == [f"same{D}. 3600 A 10.0.0.{i}" for i in (1, 2)])


def test_what_the_original_reads_leniently(store, start):
    far = new_keys(store)
    far.put("a.far.test", {"host": "192.0.2.1"})
    origin = start(far, "-domain", "far.test")
    s = start(new_keys(store), "-machines", store.url + ",", "-verbose", "true", "-rcache-ttl", "-1", "-nameservers", f"127.0.0.1:{origin.port}",
              env={"SKYDNS_NDOTS": "two", "SKYDNS_SYSTEMD": "no"})
    assert s.dig("a.far.test").data == ["192.0.2.1"] and "SKYDNS_NDOTS" in s.log and "name=a.far.test" in s.log
    origin.stop()
    assert s.dig("a.far.test").status == "SERVFAIL"
    assert s.dig("authors.bind", "CH", "TXT").data == ['"stead"']
    assert start(far, "-verbose", "false", ready="-flag=false").refusal() == 2


def test_forwarding(store, start):
    far = new_keys(store)
    far.put("www.far.test", {"host": "192.0.2.1", "ttl": 1})
    far.put("big.far.test", {"text": "x" * 3000})
    origin, port = start(far, "-domain", "far.test"), free_port()
    keys = new_keys(store, records={"out": {"host": "www.far.test"}})
    s = start(keys, "-nameservers", f"127.0.0.1:{port},127.0.0.1:{origin.port}", "-rtimeout", "20s", port=port)  # The first is itself.
    assert s.dig("www.far.test").data == ["192.0.2.1"]
    assert s.dig("out" + D, "+tcp").data == ["192.0.2.1", "www.far.test."]
    assert s.dig("big.far.test", "TXT").data[0].count("x") == 3000
    assert s.dig("none.far.test").status == "NXDOMAIN"
    assert s.log.count("this server itself") == 1
    keys.put("ns.far.test.stub.dns" + D, {"host": "127.0.0.1", "port": origin.port})
    assert start(keys, "-stubzones", "-no-rec").dig("www.far.test").data == ["192.0.2.1"]
    closed = start(keys, "-nameservers", f"127.0.0.1:{origin.port}", "-forward-for", "10.0.0.0/8")
    assert closed.dig("www.far.test").status == "REFUSED"
    origin.stop()
    assert s.dig("none.far.test").status == "NXDOMAIN"
    until(lambda: "Stale Answer" in s.dig("www.far.test").text, pause=0.2)
    assert s.dig("www.far.test").data == ["192.0.2.1"]
    assert s.dig("new.far.test").status == "SERVFAIL"


@pytest.fixture
def name_server():
    """A socket on which the test plays a name server."""
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        server.settimeout(PATIENCE_S)
        yield server


def test_a_server_that_rejects_edns_is_asked_without_it(store, start, name_server):
    """RFC 6891, section 6.2.2. Such a server may leave the question out. The client uses TCP, and so waits on its connection."""
    s = start(new_keys(store), "-nameservers", f"127.0.0.1:{name_server.getsockname()[1]}", "-rtimeout", "60s")
    with futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(s.dig, "a.test", "+tcp")
        query, source = name_server.recvfrom(512)
        assert query[10:12] == b"\0\1"
        name_server.sendto(query[:2] + struct.pack(">5H", 0x8181, 0, 0, 0, 0), source)
        query, source = name_server.recvfrom(512)
        assert query[10:12] == b"\0\0"
        name_server.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, 1, 0, 0) + query[12:] +
                           struct.pack(">3HIH4B", 0xC00C, 1, 1, 60, 4, 192, 0, 2, 1), source)
        assert asked.result().data == ["192.0.2.1"]


def test_a_silent_name_server_is_given_up_after_rtimeout(store, start, name_server):
    s = start(new_keys(store), "-nameservers", f"127.0.0.1:{name_server.getsockname()[1]}", "-rtimeout", "20ms")
    assert s.dig("a.test").status == "SERVFAIL" and b"\1a\4test\0" in name_server.recv(512)


def test_a_response_with_another_id_or_question_is_ignored(store, start):
    with socket.socket(type=socket.SOCK_DGRAM) as server, socket.socket(type=socket.SOCK_DGRAM) as client:
        server.bind(("127.0.0.1", 0))
        server.settimeout(PATIENCE_S)
        client.settimeout(PATIENCE_S)
        s = start(new_keys(store), "-nameservers", f"127.0.0.1:{server.getsockname()[1]}", "-rtimeout", "60s")
        question = b"\1a\4test\0\0\1\0\1"
        for _ in range(2):
            client.sendto(struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + question, ("127.0.0.1", s.port))
        query, source = server.recvfrom(512)
        number = int.from_bytes(query[:2], "big")
        for n, asked, last in (number ^ 1, question, 1), (number, question.replace(b"a", b"b"), 2), (number, question, 3):
            server.sendto(struct.pack(">6H", n, 0x8180, 1, 1, 0, 0) + asked + struct.pack(">3HIH4B", 0xC00C, 1, 1, 60, 4, 10, 0, 0, last), source)
        assert [client.recv(512)[-1] for _ in range(2)] == [3, 3]


def write_key(base, algorithm, domain="skydns.local"):
    """Writes the two files of dnssec-keygen, and returns the public key."""
    def raw(n, size=0):
        return n.to_bytes(size or (n.bit_length() + 7) // 8, "big")
    if algorithm == 8:
        n = rsa.generate_private_key(65537, 2048).private_numbers()
        public = b"\3\1\0\1" + raw(n.public_numbers.n)
        fields = dict(zip("PrivateExponent Prime1 Prime2 Exponent1 Exponent2 Coefficient".split(), map(raw, [n.d, n.p, n.q, n.dmp1, n.dmq1, n.iqmp])))
    elif algorithm == 13:
        n = ec.generate_private_key(ec.SECP256R1()).private_numbers()
        public, fields = raw(n.public_numbers.x, 32) + raw(n.public_numbers.y, 32), {"PrivateKey": raw(n.private_value, 32)}
    else:
        key = ed25519.Ed25519PrivateKey.generate()
        public = key.public_key().public_bytes(form.Encoding.Raw, form.PublicFormat.Raw)
        fields = {"PrivateKey": key.private_bytes(form.Encoding.Raw, form.PrivateFormat.Raw, form.NoEncryption())}
    text = base64.b64encode(public).decode()
    base.with_suffix(".key").write_text(f"; a comment\n{domain}. IN DNSKEY 257 3 {algorithm} {text[:20]} {text[20:]}\n")
    base.with_suffix(".private").write_text("".join(f"{name}: {base64.b64encode(value).decode()}\n" for name, value in fields.items()))
    return text


@pytest.mark.parametrize("algorithm", [8, 13, 15])
def test_delv_validates(store, start, tmp_path, algorithm):
    public = write_key(tmp_path / "K", algorithm)
    (tmp_path / "anchor").write_text(f'trust-anchors {{ skydns.local. static-key 257 3 {algorithm} "{public}"; }};\n')
    s = start(new_keys(store, records=RECORDS), "-dnssec", tmp_path / "K")
    for name, kind, exists in [("WEB.east", "SRV", True), ("alias", "A", True), ("*.east", "A", True), ("mixed", "A", True),
                               ("web.east", "AAAA", False), ("none", "A", False), ("a.b.none.east", "TXT", False)]:
        done = subprocess.run(["delv", "@127.0.0.1", "-p", str(s.port), "-a", tmp_path / "anchor", "+root=skydns.local", name + D, kind],
                              capture_output=True, text=True)
        assert ("; fully validated" if exists else "; negative response, fully validated") in done.stdout, (name, done.stderr)


def test_queries_over_tcp_wait_for_their_signatures(store, start, tmp_path):
    write_key(tmp_path / "K", 8)
    s = start(new_keys(store), "-dnssec", tmp_path / "K")
    with socket.create_connection(("127.0.0.1", s.port), PATIENCE_S) as client, client.makefile("rb") as responses:
        for n in range(150):  # They take more time than one burst has.
            query = struct.pack(">6H", n, 0, 1, 0, 0, 1) + b"\3%03d\6skydns\5local\0\0\1\0\1" % n + struct.pack(">B2HIH", 0, 41, 1232, 0x8000, 0)
            client.sendall(struct.pack(">H", len(query)) + query)
        for n in range(150):
            number, flags, _, _, authority = struct.unpack_from(">5H", responses.read(int.from_bytes(responses.read(2), "big")))
            assert (number, flags & 15, authority) == (n, 3, 8)


@pytest.mark.parametrize("etcd_is_away", [False, True])
def test_without_a_usable_configuration_the_flags_apply_and_forwarded_responses_do_not_last(store, start, etcd_is_away):
    far, keys = new_keys(store), new_keys(store, records={"a": {"host": "10.0.0.1"}})
    far.put("a.far.test", {"host": "192.0.2.1"})
    keys.put("/config", {"ttl": "many"})
    flags = ["-nameservers", f"127.0.0.1:{start(far, '-domain', 'far.test').port}", "-rtimeout", "20s"]
    if etcd_is_away:
        s = start(keys, *flags, "-machines", f"127.0.0.1:{free_port()}", ready="cannot read etcd")
    else:
        s = start(keys, *flags)
    assert (s.dig("a.far.test").answer, s.dig("none.far.test").status) == (["a.far.test. 5 A 192.0.2.1"], "SERVFAIL")
    if not etcd_is_away:
        assert s.dig("a" + D).data == ["10.0.0.1"] and keys.key("/config") in s.log
        keys.put("/config", {})
        until(lambda: s.dig("none.far.test").status == "NXDOMAIN")
        assert int(s.dig("a.far.test").answer[0].split()[1]) > 5


def test_sighup_reads_the_key_again_while_the_configuration_is_invalid(store, start, tmp_path):
    def serves(public):
        return public in "".join(s.dig("skydns.local", "DNSKEY").data).replace(" ", "")
    keys, first = new_keys(store), write_key(tmp_path / "K", 15)
    keys.put("/config", {"dnssec": str(tmp_path / "K")})
    s = start(keys)
    until(lambda: serves(first))
    keys.put("/config", "{")
    s.wait_log("the previous settings stay")
    second = write_key(tmp_path / "K", 15)
    s.process.send_signal(signal.SIGHUP)
    until(lambda: serves(second))


@pytest.mark.slow
@pytest.mark.parametrize("v3", [False, True])
def test_skydns_and_announce_give_etcd_a_password(start, v3):
    with Server(args=["--enable-v2=true", "--bcrypt-cost=4"]) as own:
        keys = new_keys(own.start(), v3, {"_a": {"host": "10.0.0.1"}})
        if v3:
            call(own, "/auth/user/add", name="root", password="se:cret")
            call(own, "/auth/user/grant", user="root", role="root")
            call(own, "/auth/enable")
        else:
            for method, path, body in [("PUT", "users/root", {"user": "root", "password": "se:cret"}), ("PUT", "enable", None),
                                       ("DELETE", "roles/guest", None)]:
                assert V2(own, "root:se:cret").ask(method, "/auth/" + path, body).status < 300
        s = start(keys, "-username", "root", env={"ETCD_PASSWORD": "se:cret"})
        until(lambda: s.dig("_a" + D).data == ["10.0.0.1"])
        wrong = start(keys, "-username", "root", "-password", "mistyped", ready="cannot read etcd")
        assert wrong.dig("_a" + D).status == "SERVFAIL" and "mistyped" not in wrong.log
        with subprocess.Popen([program("announce"), f"--endpoints={own.target}", "--user=root", f"--skydns-prefix=/{keys.prefix}", "--name=b" + D,
                               f"--skydns-api=v{3 if v3 else 2}", "--address=10.0.0.2", "--check=none", "--ttl=1h", "cat"],
                              stdin=subprocess.PIPE, env={**inherited_environment(), "ANNOUNCE_PASSWORD": "se:cret"}) as announce:
            until(lambda: s.dig("b" + D).data == ["10.0.0.2"])
        assert announce.returncode == 0
        until(lambda: s.dig("b" + D).status == "NXDOMAIN")


def test_transports_and_metrics(store, start, tmp_path):
    pki, tls, metrics = Pki(tmp_path), free_port(), free_port()
    cert, key = pki.issue("dns", "dns")
    keys = new_keys(store, records={f"{i}.many": {"host": f"10.0.0.{i}"} for i in range(100)})
    s = start(keys, "-dot-addr", f"127.0.0.1:{tls}", "-dot-cert", cert, "-dot-key", key, "-metrics-addr", f"127.0.0.1:{metrics}", host="0.0.0.0")
    assert "tc" in s.dig("many" + D, "+ignore").flags
    assert len(s.dig("many" + D).data) == len(dig(tls, "many" + D, f"+tls-ca={pki.ca}").data) == 100
    assert s.dig("1.many" + D, host="127.0.0.2").data == ["10.0.0.1"]  # dig accepts only a response from that address.
    assert "(good)" in s.dig("1.many" + D, "+cookie").text
    assert s.dig("1.many" + D, "+edns=1", "+noednsneg").status == "BADVERS"
    with urllib.request.urlopen(f"http://127.0.0.1:{metrics}/metrics") as page:
        assert 'skydns_skydns_dns_error_count_total{cause="truncated",system="auth"} 2' in page.read().decode()


@contextlib.contextmanager
def activated(keys, sockets, names, *flags):
    """Runs skydns as systemd does, with the sockets from descriptor 3 on."""
    fds = [fcntl.fcntl(s, fcntl.F_DUPFD_CLOEXEC, 100) for s in sockets]
    moves = " ".join(f"{n}<&{fd}" for n, fd in enumerate(fds, 3))
    with subprocess.Popen(["bash", "-c", f'LISTEN_PID=$$ exec "$@" {moves}', "bash", program("skydns"), "-systemd", "-no-rec", *keys.flags, *flags],
                          env={**inherited_environment(), "LISTEN_FDS": str(len(fds)), "LISTEN_FDNAMES": names},
                          pass_fds=fds, stderr=subprocess.PIPE, text=True) as process:
        for fd in fds:
            os.close(fd)
        try:
            yield process
        finally:
            process.terminate()


def test_systemds_sockets_are_served_also_after_a_new_configuration(store, tmp_path):
    pki, keys, port, tls = Pki(tmp_path), new_keys(store, records={"a": {"host": "10.0.0.1"}}), free_port(), free_port()
    cert, key = pki.issue("dns", "dns")
    with socket.socket(type=socket.SOCK_DGRAM) as udp, socket.create_server(("127.0.0.1", port)) as tcp, \
            socket.create_server(("127.0.0.1", tls)) as secure:
        udp.bind(("127.0.0.1", port))
        with activated(keys, [udp, secure, tcp], "dns:tls:dns", "-dot-cert", cert, "-dot-key", key) as process:
            for ttl in 7, 8:
                keys.put("/config", {"ttl": ttl, "dns_addr": f"127.0.0.{ttl}:{port}"})
                expected = [f"a{D}. {ttl} A 10.0.0.1"]
                until(lambda: dig(port, "a" + D).answer == expected)
                assert dig(port, "a" + D, "+tcp").answer == dig(tls, "a" + D, f"+tls-ca={pki.ca}").answer == expected
        assert process.returncode == 0


@pytest.mark.parametrize("families, names, message", [
    ([], "", "no UDP or TCP sockets"), ([socket.AF_UNIX], "", "neither UDP nor TCP"), ([socket.AF_INET], "tls", "needs -dot-cert")])
def test_wrong_sockets_of_systemd_stop_the_start(store, families, names, message):
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(family)) for family in families]
        with activated(new_keys(store), sockets, names) as process:
            assert message in process.communicate(timeout=PATIENCE_S)[1] and process.returncode == 1


def test_the_metrics_follow_their_variables_and_health_follows_etcd(new_server, start):
    def page(path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=PATIENCE_S) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as e:
            return e.code, ""

    etcd, port = new_server(), free_port()
    start(Keys(etcd, True), "-metrics-addr", f"127.0.0.1:{port}", ready="metrics enabled",
          env={"PROMETHEUS_PATH": "/m", "PROMETHEUS_NAMESPACE": "site", "PROMETHEUS_SUBSYSTEM": "dns2"})
    assert (page("/health")[0], page("/metrics")[0]) == (503, 404) and "\nsite_dns2_" in page("/m")[1]
    etcd.start()
    until(lambda: page("/health")[0] == 200)


@pytest.mark.parametrize("v3", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_it_starts_from_its_copy_with_the_configuration(store, start, tmp_path, v3):
    keys = new_keys(store, v3, {"a": {"host": "10.0.0.1"}})
    keys.put("/config", {"ttl": 9})
    start(keys, "-state-dir", tmp_path).stop()
    s = start(keys, "-state-dir", tmp_path, "-machines", f"127.0.0.1:{free_port()}", ready="last known records")
    assert s.dig("a" + D).answer == [f"a{D}. 9 A 10.0.0.1"] and "cannot read etcd" not in s.log


WILDCARDS = {
    "*": {"host": "10.0.0.9"}, "5f0c.*.apps": {"host": "10.0.0.1", "port": 80, "text": "owner", "targetstrip": 1},
    "own.apps": {"host": "10.0.0.2"}, "x.empty.apps": {"text": "x"}, "_hidden.apps": {"text": "h"},
    "77aa.*.cdn": {"host": "shop.apps" + D, "targetstrip": 1}, "*.loop": {"host": "again.loop" + D}}


@pytest.mark.parametrize("v3", [pytest.param(False, marks=pytest.mark.slow), True])
def test_wildcard_keys_stand_for_missing_names(store, start, v3):
    keys = new_keys(store, v3, WILDCARDS)
    s = start(keys)
    for name, kind, expected in [
            ("shop.apps.", "A", ["10.0.0.1"]), ("a.b.apps.", "TXT", ['"owner"']), ("shop.apps.", "AAAA", []), ("shop.apps.", "HINFO", []),
            ("a.b.apps.", "SRV", [f"10 100 80 a.b.apps{D}."]), ("own.apps.", "A", ["10.0.0.2"]), ("x.own.apps.", "A", "NXDOMAIN"),
            ("empty.apps.", "A", []), ("_hidden.apps.", "A", []), ("x._hidden.apps.", "A", "NXDOMAIN"), ("_other.apps.", "A", ["10.0.0.1"]),
            ("*.apps.", "A", ["10.0.0.1", "10.0.0.2"]), ("none.any.apps.", "A", []), ("*.none.apps.", "A", "NXDOMAIN"),
            ("a.b.cdn.", "CNAME", [f"shop.apps{D}."]), ("a.cdn.", "A", ["10.0.0.1", f"shop.apps{D}."]), ("a.loop.", "A", []),
            ("other.", "A", ["10.0.0.9"]), ("", "NS", [])]:
        r = s.dig(name + D[1:], kind)
        assert (r.data if r.status == "NOERROR" else r.status) == expected, r.text
    keys.delete("*" + D)
    until(lambda: s.dig("other" + D).status == "NXDOMAIN")


def test_each_domain_has_its_own_zone_and_key_and_wildcards_validate(store, start, tmp_path):
    keys = new_keys(store, records={**WILDCARDS, "1.ns.dns": {"host": "10.0.5.1"}})
    for name, host in ("www.signed", "a.apps" + D), ("1.ns.dns.signed", "10.0.5.2"), ("www.plain", "a.apps" + D), ("*", "10.0.0.7"):
        keys.put(name + ".test", {"host": host})
    for n, domain in enumerate([D[1:], "signed.test"]):
        (tmp_path / domain).write_text(f'trust-anchors {{ {domain}. static-key 257 3 15 "{write_key(tmp_path / f"K{n}", 15, domain)}"; }};\n')
    s = start(keys, "-extra-domains", "Signed.test,plain.test.,empty.test", "-dnssec", f"{tmp_path}/K0,{tmp_path}/K1")
    for name, kind, exists in [("a.b.apps" + D, "SRV", True), ("a.cdn" + D, "A", True), ("a.apps" + D, "AAAA", False),
                               ("x.own.apps" + D, "A", False), ("*.none.apps" + D, "A", False), ("www.signed.test", "CNAME", True),
                               ("a.none.signed.test", "A", False)]:
        domain = ".".join(name.split(".")[-2:])
        done = subprocess.run(["delv", "@127.0.0.1", "-p", str(s.port), "-a", tmp_path / domain, "+root=" + domain, name, kind],
                              capture_output=True, text=True)
        assert ("; fully validated" if exists else "; negative response, fully validated") in done.stdout, (name, done.stderr)
    responses = [s.dig(name, "+dnssec") for name in ("www.signed.test", "www.plain.test", "www.empty.test")]
    assert [(r.status, r.text.count("RRSIG"), "ad" in r.flags) for r in responses] == [
        ("NOERROR", 2, True), ("NOERROR", 1, False), ("NXDOMAIN", 0, False)]
    assert responses[2].authority[0].startswith(f"empty.test. 60 SOA ns.dns{D}.")
    assert [s.dig(name, "NS").data for name in ("signed.test", "plain.test")] == [["1.ns.dns.signed.test."], [f"1.ns.dns{D}."]]
    keys.put("/config", {"extra_domains": ["signed.test", "new.test"]})
    until(lambda: s.dig("new.test", "SOA").data)


def test_names_of_one_label(store, start):
    keys = new_keys(store)
    keys.put("test", {"host": "192.0.2.1"})
    far = f"-nameservers=127.0.0.1:{start(keys, '-domain', 'test').port}"
    s = start(keys, far)
    assert s.dig("test.").status == "NXDOMAIN" and s.dig("test.", "SOA").data
    assert start(keys, far, "-ndots", "0").dig("test.").data == ["192.0.2.1"]


def test_tls_goes_to_the_next_server_and_no_key_turns_it_off(store, start, tmp_path):
    pki, port, far, keys = Pki(tmp_path), free_port(), new_keys(store), new_keys(store)
    cert, key = pki.issue("dns", "dns")
    far.put("big.far.test", {"text": "x" * 40000})
    start(far, "-domain", "far.test", "-dot-addr", f"127.0.0.1:{port}", "-dot-cert", cert, "-dot-key", key)
    s = start(keys, f"-nameservers=tls://127.0.0.1:{free_port()},tls://127.0.0.1:{port}", "-nameservers-ca-cert", pki.ca, "-rtimeout=20s")
    keys.put("/config", {"nameservers": [f"127.0.0.1:{free_port()}"]})
    assert s.wait_log("both here and in -nameservers").dig("big.far.test", "TXT").data[0].count("x") == 40000


@pytest.mark.parametrize("flag,message", [
    ("-nameservers=tls://127.0.0.1,127.0.0.1", "all servers or none"), ("-nameservers=tls://dns.test", "expected tls://IP"),
    ("-nameservers=tls://", "expected tls://IP"), ("-nameservers=tls://[::1]#.test", "expected tls://IP"),
    ("-nameservers-ca-cert=ca.pem", "needs tls://"), ("-extra-domains=local", "overlaps"), ("-domain=a,b", "-extra-domains"),
    ("-extra-domains=" + ",".join("abcdefghijklmnop"), "more than 16")])
def test_wrong_domains_and_name_servers_stop_the_start(store, start, flag, message):
    assert start(new_keys(store), flag, ready=message).refusal() == 1


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
def test_resolv_conf_is_followed_unless_it_is_pointed_at_this_machine(store, start, tmp_path):
    conf, script = tmp_path / "resolv.conf", tmp_path / "confined"
    conf.touch()
    script.write_text(f"""#!/bin/sh
        exec unshare -mn sh -ec 'ip link set lo up; mount --bind {conf} /etc/resolv.conf; exec "$0" "$@"' {program("skydns")} "$@"\n""")
    script.chmod(0o700)
    s = start(new_keys(store), "-nameservers=", binary=script, ready="no usable name server")
    for address in "127.0.0.53", "192.0.2.1":
        conf.write_text(f"nameserver {address}\n")
        s.wait_log(f"first={address}:53")
    conf.write_text("nameserver 127.0.0.1\n")
    with pytest.raises(subprocess.TimeoutExpired):
        s.process.wait(2.5)
    assert s.log.count("new name servers") == 2
