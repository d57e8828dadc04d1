"""Members that meet at another store: --discovery (v2) and --discovery-token (v3). The service is always one on loopback."""
import urllib.request

import pytest

from harness.cluster import QUICK, Cluster, Member
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours
from harness.pki import Pki
from harness.server import Server, peer_binaries, peer_binary
from harness.v2 import V2 as V2Client

pytestmark = needs_ours
WAITING = "waiting for more"
# Who serves the v2 API: binaries by name; None is ours.
V2_SERVERS = {"ours": None, **({"upstream": peer_binary()} if peer_binary() else {})}


class V2(Server):
    def __init__(self, binary):
        super().__init__(binary=binary, args=["--enable-v2=true"])

    def tell(self, member, token):
        member.flag, member.cluster = "--discovery", f"{self.url}/v2/keys/{token}"

    def set_size(self, token, size):
        put = urllib.request.Request(f"{self.url}/v2/keys/{token}/_config/size", f"value={size}".encode(), method="PUT")
        urllib.request.urlopen(put, timeout=20).close()

    def enrol(self, token, name, value):
        V2Client(self).set(f"/{token}/{name}", value)


class V3(Server):
    def tell(self, member, token):
        member.flag, member.cluster = "--discovery-token", token
        member.args = [*member.args, "--discovery-endpoints", self.target]

    def set_size(self, token, size):
        self.api.Put(key=f"/_etcd/registry/{token}/_config/size".encode(), value=str(size).encode())

    def enrol(self, token, name, value):
        self.api.Put(key=f"/_etcd/registry/{token}/members/{name}".encode(), value=value.encode())


@pytest.fixture(scope="module", params=["v3", *(f"v2-{name}" for name in V2_SERVERS)])
def service(request):
    with V3() if request.param == "v3" else V2(V2_SERVERS[request.param[3:]]) as s:
        yield s.start()


def meeting(service, token, size, binaries):
    c = Cluster(binaries=binaries)
    service.set_size(token, size)
    for m in c.members:
        service.tell(m, token)
    return c


def refusal(service, token, name="late", peer_port=None, state="new"):
    with Member(name=name, args=QUICK) as m:
        m.args = [*m.args, f"--listen-peer-urls={m.peer_url}"]  # peer_port may be in use
        m.peer_port, m.state = peer_port or m.peer_port, state
        service.tell(m, token)
        assert m.spawn().wait_exit() != 0 and not m.data_dir.exists()
        return m.log


def agree(c):
    c.wait_leader()
    c.ctl(c[0])("put", "greeting", "hello")
    assert c.ctl(c[2]).lines("get", "greeting") == ["greeting", "hello"]


@pytest.mark.slow
def test_three_members_meet_and_no_others(service):
    with meeting(service, "three", 3, [None] * 3) as c:
        c[0].spawn().wait_log(WAITING)
        assert "found duplicate name" in refusal(service, "three", name="n0")
        assert "found duplicate id" in refusal(service, "three", peer_port=c[0].peer_port)
        assert c[0].stop() == 0  # and its registration is good for the next start
        agree(c.start())
        assert "cluster is full" in refusal(service, "three")
        assert "member add" in refusal(service, "three", state="existing")
        service.set_size("three", "spoiled")
        assert "is not asked" in c[0].restart().fresh_log()
        service.set_size("three", 3)
        c[1].kill()
        c[1].data_dir = c[1].dir / "empty"
        assert c[1].spawn().wait_exit() != 0 and "has already been bootstrapped" in c[1].fresh_log()


def test_the_size_must_be_said(service):
    assert "size key not found" in refusal(service, "unknown")
    service.set_size("bad", "three")
    assert "size key is bad" in refusal(service, "bad")


def test_a_waiting_member_counts_those_that_came_first(service):
    """The others only register, and the one that comes too late has the lower id."""
    with meeting(service, "first", 2, [None] * 3) as c:
        c[0].spawn().wait_log(WAITING)
        for name, m in ("f", c[1]), ("1", c[2]):
            service.enrol("first", name, f"{m.name}={m.peer_url}")
        c[0].wait_log("found all needed peers")
        assert f"n0={c[0].peer_url},n1={c[1].peer_url}" in c[0].log and c[2].peer_url not in c[0].log


def test_a_waiting_member_stops_without_data(service):
    with meeting(service, "stopped", 2, [None]) as c:
        c[0].spawn().wait_log(WAITING)
        assert c[0].stop() == 0 and not c[0].data_dir.exists()


@pytest.mark.parametrize("flag, words", [
    ("--discovery-user=root", "give both"), ("--discovery-password=secret", "give both"),
    ("--discovery-insecure-transport=false", "write https://")])
def test_contradicting_flags_are_refused(shared, flag, words):
    with Member(args=[flag]) as m:
        V2.tell(shared, m, "contradicting")
        assert m.spawn().wait_exit() != 0 and words in m.log and "secret" not in m.log


def test_a_v2_service_with_users():
    with V2(None) as service, Member(args=QUICK) as m:
        service.args.append("--bcrypt-cost=4")
        service.start().set_size("t", 1)
        root = V2Client(service, "root:se:cret")
        for request in ("PUT", "/auth/users/root", {"user": "root", "password": "se:cret"}), ("PUT", "/auth/enable"), ("DELETE", "/auth/roles/guest"):
            assert root.ask(*request).status < 300
        service.tell(m, "t")
        m.args = [*m.args, "--discovery-user=root:wrong"]
        assert m.spawn().wait_exit() != 0 and "size key" not in m.log and not m.data_dir.exists()
        m.args += ["--discovery-user=root:se:cret"]
        assert "se:cret" not in m.start().log
        assert [(n["key"], n["value"]) for n in root.get("/t")["nodes"]] == [(f"/t/{m.api.Status().header.member_id:x}", f"default={m.peer_url}")]


@pytest.mark.slow
def test_the_service_may_come_and_go(service):
    with meeting(service, "patient", 2, [None] * 2) as c:
        c[0].spawn().wait_log(WAITING)
        service.kill()
        try:
            c[1].spawn().wait_log("cannot be reached")
        finally:
            service.start()
        for m in c.members:
            m.wait_ready(60)


@pytest.mark.slow
@pytest.mark.parametrize("server", V2_SERVERS)
def test_upstreams_members_and_ours_found_one_cluster(server):
    theirs = list(peer_binaries().values())
    if not theirs:
        pytest.skip("no other etcd here")
    with V2(V2_SERVERS[server]) as service, meeting(service.start(), "mixed", 3, [theirs[-1], None, theirs[-1]]) as c:
        agree(c.start())
        assert len({s["header"]["cluster_id"] for s in c.statuses()}) == 1


def test_a_url_without_the_v2_api_is_refused():
    with V3(args=["--enable-v2=false"]) as service:
        service.tell = lambda member, token: V2.tell(service, member, token)
        assert "no v2 API answers there" in refusal(service.start(), "x")


@pytest.mark.slow
def test_a_service_with_tls_and_users(tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    tls = [f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}", "--client-cert-auth", "--bcrypt-cost=4"]
    with V3(scheme="https", args=tls) as service, Member() as m:
        ctl = Ctl(service.start(), binary=our_etcdctl(), flags=[f"--cacert={pki.ca}", f"--cert={cert}", f"--key={key}"])
        for words in ("put /_etcd/registry/t/_config/size 1", "user add root:secret", "auth enable"):
            ctl(*words.split())
        service.tell(m, "t")
        m.args += [f"--discovery-cert={cert}", f"--discovery-key={key}", "--discovery-insecure-transport=false", "--discovery-dial-timeout=200ms"]
        m.spawn().wait_log("certificate")
        assert m.stop() == 0
        m.args += [f"--discovery-cacert={pki.ca}", "--discovery-dial-timeout=20s", "--discovery-user=root:wrong"]
        assert m.spawn().wait_exit() != 0 and "authentication failed" in m.fresh_log()
        m.args += ["--discovery-user=root", "--discovery-password=secret"]
        assert "secret" not in m.start().log
        stored = ctl.lines("--user=root:secret", "get", "--prefix", "/_etcd/registry/t/members/")
        assert stored == [f"/_etcd/registry/t/members/{m.api.Status().header.member_id:x}", f"default={m.peer_url}"]
