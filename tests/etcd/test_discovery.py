"""Members that DNS tells of each other. Each test runs as a program in a network of its own, with a name server there."""
import pathlib
import subprocess
import sys

if __name__ == "__main__":
    sys.path[0] = str(pathlib.Path(__file__).parents[1])

import pytest

from harness.cluster import Cluster
from harness.ctl import Ctl, our_etcdctl
from harness.dns import Dns, run_apart, why_not
from harness.marks import needs_ours
from harness.pki import Pki
from harness.server import Server, peer_binaries

DOMAIN = "example.test"
# 3.4 takes records of members with TLS only.
PEERS = {version: binary for version, binary in peer_binaries().items() if version != "3.4"}
HOSTS = {f"h{i}.{DOMAIN}": "127.0.0.1" for i in range(3)}


def told_of(domain, cluster, *more):
    for m in cluster.members:
        m.flag, m.cluster = "--discovery-srv", domain
        m.args = [*m.args, *more]


def speak_tls(cluster):
    for m in cluster.members:
        url = m.peer_url.replace("http:", "https:")
        m.args = [*m.args, "--peer-auto-tls", f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}"]


def places(cluster):
    return [(host, m.peer_port) for host, m in zip(HOSTS, cluster.members)]


def names(cluster, member):
    return sorted(line.split(", ")[2] for line in cluster.ctl(member).lines("member", "list"))


def form(binaries=(None, None, None), service="_etcd-server._tcp.", more=(), tls=False):
    """They find each other, agree, and never ask again."""
    with Cluster(binaries=binaries) as c:
        with Dns(dict(HOSTS), {service + DOMAIN: places(c)}) as dns:
            told_of(DOMAIN, c, *more)
            if tls:
                speak_tls(c)
            c.start()
            c.wait_leader()
            c.ctl(c[0])("put", "greeting", "hello")
            assert c.ctl(c[2]).lines("get", "greeting") == ["greeting", "hello"]
            c.wait_equal()
            for m in c.members:
                assert names(c, m) == ["n0", "n1", "n2"]
            dns.services, dns.asked = {}, []
            c[0].restart()
            assert c.ctl(c[0]).lines("get", "greeting") == ["greeting", "hello"]
            assert not [name for name in dns.asked if name.startswith("_")]


def three_members():
    form()


def a_suffix():
    form(service="_etcd-server-blue._tcp.", more=["--discovery-srv-name=blue"])


def with_tls():
    form(service="_etcd-server-ssl._tcp.", tls=True)


def with_upstream(version):
    form([None, PEERS[version], None])


def refused():
    with Cluster(1) as c, Dns(dict(HOSTS), {}) as dns:
        member, service = c[0], f"_etcd-server._tcp.{DOMAIN}"
        told_of(DOMAIN, c)
        for records, why in (
                ({}, f"error querying DNS SRV records for _etcd-server: lookup {service}: Unknown host"),
                ({service: [("h1." + DOMAIN, 1)]}, "cannot find local etcd member"),
                ({f"_etcd-server-ssl._tcp.{DOMAIN}": places(c)}, "scheme mismatch"),
                ({service: [*places(c), ("gone." + DOMAIN, 1)]}, "lookup 'gone.example.test.'")):
            dns.services = records
            member.spawn()
            assert member.wait_exit() > 0
            assert why in member.fresh_log(), member.fresh_log()
            assert not list(member.data_dir.glob("member/wal/*"))
        dns.services = {service: places(c)}
        member.start().api.Put(key=b"k", value=b"v")


def clients():
    """etcdctl finds members too, and can insist on certificates for the domain."""
    host, plain, secure = "h1." + DOMAIN, f"_etcd-client._tcp.{DOMAIN}", f"_etcd-client-ssl-blue._tcp.{DOMAIN}"
    with Server() as open_, Server(scheme="https") as closed, Dns(dict(HOSTS), {}) as dns:
        pki = Pki(closed.dir)
        cert, key = pki.issue("server", "server", san=f"DNS:{DOMAIN}")
        closed.args = ["--cert-file", str(cert), "--key-file", str(key)]
        dns.services = {plain: [(host, open_.start().port)], secure: [(host, closed.start().port)]}
        ctl = Ctl(open_, binary=our_etcdctl())
        ctl.flags = [f"--discovery-srv={DOMAIN}"]
        ctl("put", "greeting", "hello")
        assert ctl.lines("get", "greeting") == ["greeting", "hello"]
        assert f"http://{host}:{open_.port}, " in ctl("endpoint", "status")
        p = ctl.run("get", "greeting", "--insecure-discovery=false")
        assert p.returncode == 1 and "ignoring discovered insecure endpoint" in p.stderr

        ctl.flags += ["--discovery-srv-name=blue", f"--cacert={pki.ca}"]
        assert "certificate" in ctl.run("get", "greeting", "--command-timeout=1s").stderr  # it names no h1
        assert ctl("get", "greeting", "--insecure-discovery=false") == ""

        ctl.flags = ["--discovery-srv=gone.test"]
        p = ctl.run("get", "greeting")
        assert p.returncode == 1 and "dns lookup errors" in p.stderr
        assert "etcdctl version" in ctl("version")


def names_of_a_peer():
    """A pod behind two services has two PTR records, and its wildcard certificate fits only one."""
    source = "127.0.0.7"
    with Server() as s, Dns({"m.clients.test": source, "m.peers.test": source}, {}) as dns:
        pki = Pki(s.dir)
        cert, key = pki.issue("peer", "peer", san="DNS:*.peers.test")
        s.args = [f"--listen-peer-urls=https://{s.host}:{s.peer_port}", f"--peer-cert-file={cert}", f"--peer-key-file={key}",
                  f"--peer-trusted-ca-file={pki.ca}"]
        curl = ["curl", "-sfk", "--http1.1", "--interface", source, "--cert", cert, "--key", key, f"https://{s.host}:{s.peer_port}/version"]
        s.start()
        assert subprocess.run(curl).returncode == 0
        del dns.hosts["m.peers.test"]
        assert subprocess.run(curl).returncode != 0
        s.wait_log("the certificate's names: *.peers.test; the address's names: m.clients.test")


def proxies():
    """The gateway and the gRPC proxy find members as etcdctl does, but insist on certificates unless they are told not to."""
    host, plain, secure = "h1." + DOMAIN, f"_etcd-client._tcp.{DOMAIN}", f"_etcd-client-ssl-blue._tcp.{DOMAIN}"

    class Proxy(Server):
        def command(self):
            return [self.binary, self.name, "start", "--listen-addr", self.target, "--discovery-srv", DOMAIN, *self.args]

        def wait_ready(self, timeout):
            self.wait_log("ready to proxy" if self.name == "gateway" else "started gRPC proxy", timeout)

    with Server() as open_, Server(scheme="https") as closed, Server(scheme="https") as stranger, Dns(dict(HOSTS), {}) as dns:
        pki = Pki(closed.dir)
        for server, name in ((closed, DOMAIN), (stranger, host)):
            cert, key = pki.issue(name, "server", san=f"DNS:{name},IP:127.0.0.1")
            server.args = ["--cert-file", str(cert), "--key-file", str(key)]
        dns.services = {plain: [(host, open_.start().port)], secure: [(host, s.start().port) for s in (stranger, closed)]}
        open_.api.Put(key=b"k", value=b"open")
        Ctl(closed, flags=[f"--cacert={pki.ca}"])("put", "k", "closed")
        for name, authority, scheme in (("gateway", "--trusted-ca-file", "https"), ("grpc-proxy", "--cacert", "http")):
            with Proxy(name=name) as p:
                assert p.spawn().wait_exit() == 1 and "taken with --insecure-discovery" in p.log
                p.args = ["--insecure-discovery"]
                assert p.start().api.Range(key=b"k").kvs[0].value == b"open"
            with Proxy(name=name, scheme=scheme, args=["--discovery-srv-name=blue", f"{authority}={pki.ca}"]) as p:
                ctl = Ctl(p.start(), flags=[f"--cacert={pki.ca}"] * (scheme == "https"))
                assert [ctl.lines("get", "k") for _ in range(2)] == [["k", "closed"]] * 2
                assert f"{host}:{stranger.port}" in p.log
        with Proxy(name="gateway", args=["--discovery-srv-name=blue"]) as p:
            assert p.spawn().wait_exit() == 1 and "no member has shown a certificate" in p.log


@pytest.mark.slow
@needs_ours
@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
@pytest.mark.parametrize("scene", [["three_members"], ["a_suffix"], ["with_tls"], ["refused"], ["clients"], ["proxies"],
                                   ["names_of_a_peer"], *(["with_upstream", version] for version in PEERS)], ids=" ".join)
def test_discovery_by_dns(scene):
    done = run_apart([sys.executable, __file__, *scene])
    assert done.returncode == 0, done.stdout + done.stderr[-6000:]


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
