"""etcd grpc-proxy --endpoints-auto-sync-interval: the proxy follows the list of members."""
import grpc
import pytest

from harness.cluster import Cluster
from harness.marks import needs_ours
from harness.wait import PATIENCE_S, until
from test_grpc_proxy import Proxy

pytestmark = needs_ours

SYNC = ["--endpoints-auto-sync-interval=20ms"]


def value_of(proxy):
    try:
        return proxy.api.Range(key=b"k", serializable=True, timeout=PATIENCE_S).kvs[0].value
    except (grpc.RpcError, IndexError):
        return None


@pytest.mark.slow
def test_the_proxy_goes_on_at_a_member_that_it_was_not_told_of():
    with Cluster() as c:
        leader = c.start().wait_leader()
        given, leaving = c.followers()
        leader.api.Put(key=b"k", value=b"v")
        with Proxy(given, args=SYNC) as p:
            for member in leader, leaving:
                p.wait_log(f'"added an endpoint","endpoint":"{member.url}"', PATIENCE_S)
            c.leave(leaving)
            p.wait_log(f'"removed an endpoint","endpoint":"{leaving.target}"', PATIENCE_S)
            until(lambda: leader.api.Range(key=b"k", serializable=True).kvs)
            given.kill()
            until(lambda: value_of(p) == b"v")
            p.wait_log(f'"connected to a member","endpoint":"{leader.target}"', PATIENCE_S)


def test_only_urls_that_are_like_the_first_endpoint_are_taken(new_server):
    server = new_server()
    server.args = ["--advertise-client-urls", f"https://127.0.0.1:{server.port + 1},unix://member:1,http://localhost:{server.port}"]
    with Proxy(server.start(), args=SYNC) as p:
        p.wait_log(f'"added an endpoint","endpoint":"http://localhost:{server.port}"', PATIENCE_S)
        assert p.log.count("added an endpoint") == 1
