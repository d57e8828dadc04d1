"""The start of a member: a first one that fails, its ids, data that contradict the settings, and what "ready" means."""
import hashlib
import http.client
import http.server
import json
import pathlib
import re
import shutil
import socket
import subprocess
import threading

import pytest

from harness.api import ROOT
from harness.cluster import QUICK, Cluster, Member, eventually
from harness.ctl import Ctl, our_etcdctl
from harness.disk import disk_of
from harness.marks import needs_ours
from harness.packaged import blocks, without_tls
from harness.ports import free_ports
from harness.server import READY, Server, etcd_binary

pytestmark = needs_ours
GUIDE = ROOT / "docs/guides/cluster.md"
SEPARATE = "would serve a separate store"


def refusal(member):
    assert member.spawn().wait_exit() > 0
    return member.fresh_log()


def ids(member):
    header = member.api.Status().header
    return header.cluster_id, header.member_id


def etcdutl(*words):
    subprocess.run([pathlib.Path(etcd_binary()).with_name("etcdutl"), *words], check=True, timeout=60)


@pytest.fixture
def taken():
    """A URL at which somebody else listens."""
    with socket.create_server(("127.0.0.1", 0)) as other:
        yield f"http://127.0.0.1:{other.getsockname()[1]}"


# ---- a first start that fails ----------------------------------------------------------------------

MISTAKES = [
    ("--listen-client-urls={taken}", "in use"),
    ("--listen-client-http-urls={taken}", "in use"),
    ("--listen-metrics-urls={taken}", "in use"),
    ("--listen-metrics-urls={m.url}", "in use"),
    ("--listen-metrics-urls=127.0.0.1:1", "expected http://"),
    ("--listen-client-urls=http://192.0.2.1:2379", "assign requested address"),
    ("--listen-client-urls=https://{m.target}", "give --cert-file"),
    ("--listen-client-urls=https://{m.target} --cert-file=missing.pem --key-file=missing.pem", "missing.pem"),
    ("--listen-peer-urls=https://127.0.0.1:{m.peer_port}", "give --peer-cert-file"),
    ("--access-log=no/log", "--access-log"),
    ("--auth-token=jwt,sign-method=RS256,pub-key=missing.pem", "--auth-token"),
    ("--auto-compaction-retention=long", "--auto-compaction-retention"),
    ("--proxy=on", "there are no proxies"),
]
MISTAKES_OF_SEVERAL = [("--listen-peer-urls={taken}", "in use"), ("--listen-peer-urls={m.url}", "in use")]
MISTAKES_IN_THE_LIST = [("--name=nobody", "couldn't find local name"),
                        ("--initial-advertise-peer-urls=http://127.0.0.1:1", "must list the same URLs")]


def make_mistakes(m, mistakes, taken):
    for flags, says in mistakes:
        m.args = flags.format(m=m, taken=taken).split()
        assert says in refusal(m), flags
        assert not m.data_dir.exists(), flags
    m.args = QUICK


def test_a_failed_first_start_alone_leaves_nothing(taken):
    with Server() as s:
        make_mistakes(s, MISTAKES, taken)
        s.peer_port, = free_ports(1)
        assert s.start().api.MemberList().members[0].peerURLs == [f"http://127.0.0.1:{s.peer_port}"]


def test_contradicting_tls_flags_are_refused():
    with Server() as s:
        make_mistakes(s, [("--client-cert-auth", "needs --trusted-ca-file"), ("--cert-file=c.pem", "--cert-file and --key-file"),
                          ("--peer-key-file=k.pem", "--peer-cert-file and --peer-key-file"),
                          ("--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", "is above"),
                          ("--tls-min-version=TLS1.3 --cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "cannot be chosen"),
                          ("--client-cert-auth false", "'false' is not a valid flag")], None)


def test_a_log_that_is_older_than_the_store_is_refused(fresh):
    log, older, newer = fresh.data_dir / "member/wal", fresh.dir / "older", fresh.dir / "newer"
    fresh.stop()
    subprocess.run(["cp", "-a", "--sparse=always", log, older], check=True)
    fresh.start().api.Put(key=b"k", value=b"v")
    fresh.stop()
    log.rename(newer)
    older.rename(log)
    assert "restore both from the same place" in refusal(fresh)
    log.rename(older)
    newer.rename(log)
    assert fresh.start().api.Range(key=b"k").kvs[0].value == b"v"


def test_a_failed_founding_leaves_nothing(taken):
    with Cluster(2) as c:
        no_scheme = ("--initial-cluster=n0={m.peer_url},n1=127.0.0.1:1", "expected http://")
        make_mistakes(c[0], [*MISTAKES, *MISTAKES_OF_SEVERAL, *MISTAKES_IN_THE_LIST, no_scheme], taken)
        c.start()


@pytest.mark.slow
def test_a_failed_joining_leaves_nothing(taken):
    with Cluster(1).start() as c:
        m = c.add(learner=True)
        nobody, = free_ports(1)
        make_mistakes(m, [*MISTAKES, *MISTAKES_OF_SEVERAL, *MISTAKES_IN_THE_LIST,
                          (f"--initial-cluster=n0=http://127.0.0.1:{nobody},n1={m.peer_url}", "who belongs to the cluster"),
                          (f"--initial-cluster={m.cluster},n2=http://127.0.0.1:{nobody}", "member count is unequal")], taken)
        m.start().stop()
        shutil.rmtree(m.data_dir)
        make_mistakes(m, [("", "has already been bootstrapped")], taken)


def test_a_failed_first_start_takes_no_place_at_the_discovery_service(fresh, taken):
    fresh.api.Put(key=b"/_etcd/registry/t/_config/size", value=b"2")
    with Member() as m:
        m.flag, m.cluster, m.env = "--discovery-token", "t", {"ETCD_DISCOVERY_ENDPOINTS": fresh.target}
        make_mistakes(m, MISTAKES + MISTAKES_OF_SEVERAL, taken)
        assert fresh.api.Status().header.revision == 2
        m.spawn().wait_log("waiting for more")
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((m.host, m.port), timeout=20)
        with pytest.raises(OSError, match="in use"):  # nobody takes its port while it waits
            socket.create_server((m.host, m.port))


def test_a_first_start_on_a_full_disk_makes_no_member():
    with disk_of(8) as disk, Server() as s:
        s.data_dir = disk / "data"
        assert "make room" in refusal(s)
        subprocess.run(["mount", "-o", "remount,size=200m", disk], check=True)
        s.peer_port, = free_ports(1)
        assert s.start().api.MemberList().members[0].peerURLs == [f"http://127.0.0.1:{s.peer_port}"]


def leave_an_empty_log(m, cluster_id, member_id):
    """It joins at a mock that tells it these ids, and sends it nothing."""
    class Members(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps([{"id": 1, "peerURLs": [url]}, {"id": member_id, "peerURLs": [m.peer_url]}]).encode()
            self.send_response(200 if self.path == "/members" else 503)
            self.send_header("X-Etcd-Cluster-ID", f"{cluster_id:x}")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Members) as mock:
        threading.Thread(target=mock.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{mock.server_port}"
        m.cluster, m.state = f"other={url},{m.name}={m.peer_url}", "existing"
        m.spawn().wait_log("serving peer traffic")
        m.kill()
        mock.shutdown()
    m.cluster, m.state = f"{m.name}={m.peer_url}", "new"


def test_an_empty_log_of_another_cluster_is_not_taken():
    with Member() as m:
        leave_an_empty_log(m, 5, 7)
        assert "holds no entries" in refusal(m)
        (m.data_dir / "member/wal").rename(m.dir / "wal")
        m.start().api.Put(key=b"k")


def test_a_first_start_alone_that_was_cut_off_keeps_the_ids_that_it_drew():
    cluster_id = int.from_bytes(hashlib.sha1((7).to_bytes(8, "big")).digest()[:8], "big")  # of member 7 alone
    with Member(args=["--random-cluster-token"]) as m:
        leave_an_empty_log(m, cluster_id, 7)
        assert ids(m.start()) == ids(m.restart()) == (cluster_id, 7)


# ---- machines with the package ---------------------------------------------------------------------

class Machine(Server):
    """Runs on the package's settings, then on those that the guide gives the machine at that place."""

    def __init__(self):
        super().__init__()
        self.settings = self.localized((ROOT / "dist/settings/etcd.yaml").read_text(), [self])

    @property
    def peer_url(self):
        return f"http://{self.host}:{self.peer_port}"

    def localized(self, text, machines):
        """The text with ports and directories of this test."""
        text = text.replace("http://127.0.0.1:2379,", "").replace("/var/lib/stead-etcd", str(self.dir))
        text = re.sub(r"(?<=name)(:? )a\b", rf"\g<1>{'abc'[machines.index(self)]}", text)
        text = re.sub(r"=http://10\.0\.0\.(\d):2380", lambda x: "=" + machines[int(x[1]) - 1].peer_url, text)
        return re.sub(r"(127|10)\.0\.0\.1:(2379|2380)\b",
                      lambda x: f"{self.host}:{self.port if x[2] == '2379' else self.peer_port}", text)

    def follow_the_guide(self, machines):
        self.settings = self.localized(without_tls(blocks(GUIDE, "yaml")[0]), machines)

    def command(self):
        (self.dir / "etcd.yaml").write_text(self.settings)
        return [self.binary, "--config-file", self.dir / "etcd.yaml"]


@pytest.fixture
def machines():
    with Machine() as a, Machine() as b, Machine() as c:
        yield [a, b, c]


def assert_one_store(machines):
    for m in machines:
        m.spawn()
    for m in machines:
        m.wait_ready()
    machines[0].api.Put(key=b"all", value=b"agree")
    assert [m.api.Range(key=b"all").count for m in machines] == [1, 1, 1]


@pytest.mark.slow
def test_installations_have_their_own_ids_and_become_one_cluster(machines):
    first = [ids(m.start()) for m in machines]
    assert len({x for pair in first for x in pair}) == 6
    assert ids(machines[0].restart()) == first[0]
    for m in machines:
        m.stop()
        m.follow_the_guide(machines)
        m.settings += "random-cluster-token: true\n"
        assert SEPARATE in refusal(m) and f"move '{m.data_dir}' aside" in refusal(m)
        m.data_dir.rename(m.dir / "data.alone")
    assert_one_store(machines)


@pytest.mark.slow
def test_a_restore_on_each_machine_gives_one_store_or_none(machines, fresh):
    backup = fresh.dir / "store.db"
    fresh.api.Put(key=b"k", value=b"v")
    Ctl(fresh, our_etcdctl())("snapshot", "save", backup)
    flags = without_tls(blocks(GUIDE, "sh")[2]).partition("restore /var/lib/stead-etcd/store.db")[2].replace("\\", "")
    for m in machines:
        m.follow_the_guide(machines)
        etcdutl("snapshot", "restore", backup, "--data-dir", m.data_dir)
        assert SEPARATE in refusal(m)
        m.data_dir.rename(m.dir / "data.wrong")
        etcdutl("snapshot", "restore", backup, *m.localized(flags, machines).split())
    assert_one_store(machines)
    assert machines[2].api.Range(key=b"k").count == 1


def test_a_given_token_makes_the_ids():
    with Server(args=["--initial-cluster-token=t"]) as s:
        given = ids(s.start())
        s.stop()
        shutil.rmtree(s.data_dir)
        s.args.append("--random-cluster-token")
        assert ids(s.start()) == given


# ---- settings that have changed --------------------------------------------------------------------

def test_a_member_alone_refuses_a_list_of_several_until_it_has_had_others():
    with Cluster(2) as c:
        m, several = c[0], c[0].cluster
        m.cluster = alone = f"{m.name}={m.peer_url}"
        m.start().api.Put(key=b"k", value=b"v")
        m.stop()
        m.cluster = several
        assert SEPARATE in refusal(m)
        m.cluster = alone
        c.ctl(m.start())("member", "add", "n1", "--learner", f"--peer-urls={c[1].peer_url}")
        m.cluster = several
        c.ctl(m.restart())("member", "remove", c.id_of(c[1]))
        assert m.restart().api.Range(key=b"k").count == 1


def test_a_member_alone_that_has_run_with_a_list_of_several_goes_on():
    """As release 0.2 has left it, or --force-new-cluster."""
    with Cluster(2) as c:
        m, several = c[0], c[0].cluster
        m.cluster = f"{m.name}={m.peer_url}"
        m.start().stop()
        m.cluster, m.args = several, ["--force-new-cluster"]
        m.start().stop()
        m.args = []
        assert "this member is alone in its cluster" in m.start().fresh_log()


@pytest.mark.slow
@pytest.mark.parametrize("mistake", ["address", "token"])
def test_a_member_that_was_founded_with_a_mistake_says_how_to_correct_it(mistake):
    with Cluster(3) as c:
        m, right = c[0], c[0].cluster
        if mistake == "address":
            m.cluster = right.replace(c[2].peer_url, "http://127.0.0.1:1")
        else:
            m.args = [*QUICK, "--initial-cluster-token=mistyped"]
        for _ in range(2):  # the same settings are no contradiction
            m.spawn()
            eventually(lambda: "no stream from a member" in m.fresh_log())
            m.stop()
        m.cluster, m.args = right, QUICK
        assert "has never had a leader" in refusal(m)
        m.data_dir.rename(m.dir / "aside")
        c.start()
        m.args = [*QUICK, "--initial-cluster-token=stale"]
        m.restart()


@pytest.mark.slow
def test_a_replaced_member_does_not_found_its_cluster_again():
    with Cluster(3).start() as c:
        m = c.leave(c[2])
        c.members.append(m)
        m.wait_exit()
        m.data_dir.rename(m.dir / "aside")
        c.wait_leader()
        c.change(c.ctl(), "add", m.name, f"--peer-urls={m.peer_url}")
        eventually(lambda: all(", unstarted," in c.ctl(x)("member", "list") for x in c[:2]))
        assert "--initial-cluster-state existing" in refusal(m)
        assert not m.data_dir.exists()
        m.state = "existing"
        m.start()


def test_a_member_that_was_added_founds_no_cluster_of_its_own():
    with Cluster(1).start() as c:
        m = c.add()
        m.state = "new"
        assert "--initial-cluster-state existing" in refusal(m)
        assert not m.data_dir.exists()
        m.state = "existing"
        m.start()


def test_another_token_is_not_reported_as_a_wrong_address():
    with Cluster(2) as c:
        c[1].args = [*QUICK, "--initial-cluster-token=mistyped"]
        for m in c.members:
            m.spawn()
        eventually(lambda: all(m.log.count("412: cluster ID mismatch") > 1 for m in c.members))
        assert not any("another member answers" in m.log for m in c.members)


@pytest.mark.slow
def test_a_copy_of_another_members_data_is_refused():
    with Cluster(2).start() as c:
        for m in c.members:
            m.stop()
        c[1].data_dir = c[0].data_dir
        assert "are those of member 'n0'" in refusal(c[1])


# ---- a member that is alone ------------------------------------------------------------------------

def test_a_member_at_loopback_adds_none_on_another_machine():
    """In a network of its own, where the machine has the address 192.0.2.1."""
    if subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode:
        pytest.skip("cannot make a network namespace here")
    with Cluster(1) as c:
        m = c[0]
        m.prefix = ["unshare", "--net", "sh", "-ec", 'ip link set lo up; ip address add 192.0.2.1/32 dev lo; exec "$@"', "_"]
        m.start()

        def run(*words):
            return subprocess.run(["nsenter", f"--target={m.pid}", "--net", *words], text=True, timeout=20,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

        def member(*words):
            return run(our_etcdctl(), f"--endpoints={m.url}", "member", *words)

        advice = f"member update {member('list').split(',')[0]} --peer-urls"
        for host in "192.0.2.2", "[2001:db8::2]", "b.invalid":
            assert advice in member("add", "b", f"--peer-urls=http://{host}:2380")
        assert advice in run("curl", "-s", "--noproxy", "*", "-H", "Content-Type: application/json",
                             "-d", '{"peerURLs": ["http://192.0.2.2:2380"]}', f"{m.url}/v2/members")
        for host in "127.0.0.2", "localhost", "[::1]", "192.0.2.1":
            added = re.match(r"Member +(\w+) added", member("add", "b", "--learner", f"--peer-urls=http://{host}:2380"))
            assert "removed" in member("remove", added[1])
        assert "updated" in member(*advice.split()[1:], f"http://192.0.2.1:{m.peer_port}")
        assert "added" in member("add", "b", "--peer-urls=http://192.0.2.2:2380")


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def test_a_member_alone_accepts_no_raft_messages(fresh):
    cluster_id, member_id = ids(fresh)

    def ask(method, path, body=b""):
        port = http.client.HTTPConnection(fresh.host, fresh.peer_port, timeout=20)
        port.request(method, path, body, {"X-Server-Version": "3.5.0", "X-Etcd-Cluster-ID": f"{cluster_id:x}"})
        return port.getresponse().status

    term = fresh.api.Status().raftTerm
    for sender in 7, member_id:  # a heartbeat of a later term
        ask("POST", "/raft", b"\x08\x08\x10" + varint(member_id) + b"\x18" + varint(sender) + b"\x20\x63")
    assert fresh.api.Status().raftTerm == term
    fresh.wait_log("this cluster has no other member")
    assert [ask("POST", "/leases"), ask("POST", "/leases/internal"), ask("GET", "/members/hashkv", b"{}")] == [412] * 3
    assert [ask("GET", "/members"), ask("GET", "/version")] == [200] * 2


# ---- ready -----------------------------------------------------------------------------------------

@pytest.mark.slow
def test_a_member_is_ready_once_it_has_caught_up_with_a_leader(tmp_path):
    with Cluster(3).start() as c, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        def hear(text):
            """What it says up to that."""
            said = ""
            while text not in said:
                said += manager.recv(4096).decode() + "\n"
            return said

        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(20)
        m = c[0]
        m.stop()
        c.wait_leader()
        c[1].api.Put(key=b"missed", value=b"v")
        c[1].stop(), c[2].stop()
        m.env = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
        m.spawn()
        said = hear("EXTEND_TIMEOUT_USEC=") + hear("EXTEND_TIMEOUT_USEC=")
        assert "STATUS=waiting for a leader" in said and c[1].peer_url in said and "READY=1" not in said
        assert READY not in m.fresh_log() and "published local member" not in m.fresh_log()
        assert m.api.Range(key=b"missed", serializable=True).count == 0 and not m.api.Status().leader
        assert m.page("/livez").startswith("ok") and "true" in m.page("/health?serializable=true")
        c[1].spawn(), c[2].spawn()
        hear("READY=1")
        assert m.api.Range(key=b"missed", serializable=True).count == 1
        hear("STATUS=serving clients")
        c[1].kill(), c[2].kill()
        assert "EXTEND" not in hear("STATUS=waiting for a leader")


def test_the_log_names_the_version_that_the_cluster_has():
    with Cluster(2).start() as c:
        for m in c.members:
            m.wait_log("enabled capabilities for version")
            version = json.loads(m.page("/version"))["etcdcluster"]
            assert re.findall(r'"cluster-version":"(.*?)"', m.log) == [version.removesuffix(".0")] * 2
