"""Members on overloaded machines, which accept a connection at once and are slow to finish its handshake."""
import pytest

from harness.cluster import Cluster, Member
from harness.ctl import Ctl, our_etcdctl
from harness.slow_start import SlowStart


class SlowMember(Member):
    """The other members reach it only through a relay."""

    peer_scheme = "https"
    relay = None

    @property
    def peer_url(self):
        return f"https://{self.relay.target}"

    def command(self):
        return [*super().command(), "--initial-advertise-peer-urls", self.peer_url]


@pytest.mark.slow
def test_members_whose_handshakes_are_all_slow_form_a_cluster():
    with Cluster(0) as cluster:
        a, b = cluster.members = [SlowMember(name=name, args=("--peer-auto-tls",)) for name in "ab"]
        with SlowStart(a.peer_port) as a.relay, SlowStart(b.peer_port) as b.relay:
            cluster.tell()
            cluster.start().wait_leader()
            a.api.Put(key=b"k", value=b"v")
            assert b.api.Range(key=b"k").kvs[0].value == b"v"


@pytest.mark.slow
@pytest.mark.parametrize("count, flags, status", [(1, [], 0), (3, [], 0), (1, ["--dial-timeout=2s"], 1)])
def test_etcdctl_waits_for_a_slow_handshake_unless_it_is_given_a_dial_timeout(new_server, count, flags, status):
    server = new_server().start()
    with SlowStart(server.port) as relay:
        ctl = Ctl(server, our_etcdctl())
        ctl.flags = ["--endpoints=" + ",".join([relay.target] * count), "--command-timeout=15s", *flags]
        done = ctl.run("put", "k", "v")
    assert done.returncode == status, done.stderr


@pytest.mark.slow
def test_a_command_without_a_time_limit_waits_for_a_slow_handshake_too(new_server):
    server = new_server().start()
    with SlowStart(server.port) as relay:
        ctl = Ctl(server, our_etcdctl())
        ctl.flags = [f"--endpoints={relay.target}"]
        done = ctl.run("defrag")
    assert done.returncode == 0, done.stderr
