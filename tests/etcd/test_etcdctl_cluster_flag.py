"""etcdctl --cluster, against a mock of a cluster whose members have not published their client URLs yet."""
import concurrent.futures
import subprocess

import grpc
import pytest

from harness.ctl import our_etcdctl

ONE_MEMBER_WITHOUT_URLS = bytes([0x12, 2, 0x08, 1])  # MemberListResponse{members: [{ID: 1}]}


@pytest.fixture(scope="module")
def endpoint():
    member_list = grpc.unary_unary_rpc_method_handler(lambda request, context: ONE_MEMBER_WITHOUT_URLS)
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(1),
                         [grpc.method_handlers_generic_handler("etcdserverpb.Cluster", {"MemberList": member_list})])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield f"127.0.0.1:{port}"
    server.stop(0).wait()


@pytest.mark.parametrize("command", ["endpoint health", "endpoint status", "endpoint hashkv", "defrag"])
def test_a_command_that_reaches_no_member_fails(endpoint, command):
    done = subprocess.run([our_etcdctl(), "--endpoints", endpoint, *command.split(), "--cluster"],
                          capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "no member has published a client URL yet" in done.stderr
