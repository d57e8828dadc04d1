"""Commands that take long in a large store outlast etcdctl's default timeout. The member is a mock."""
import concurrent.futures
import subprocess

import grpc
import pytest

from harness.ctl import our_etcdctl


@pytest.mark.parametrize("command, has_deadline", [
    ("defrag", False), ("compaction --physical 3", False),
    ("defrag --command-timeout=1m", True), ("compaction --physical 3 --command-timeout=1m", True), ("compaction 3", True)])
def test_only_a_given_timeout_ends_long_maintenance(command, has_deadline):
    seconds = []
    note = grpc.unary_unary_rpc_method_handler(lambda request, context: seconds.append(context.time_remaining()) or b"")
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [
        grpc.method_handlers_generic_handler("etcdserverpb.Maintenance", {"Defragment": note}),
        grpc.method_handlers_generic_handler("etcdserverpb.KV", {"Compact": note})])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        subprocess.run([our_etcdctl(), f"--endpoints=127.0.0.1:{port}", *command.split()], timeout=60, check=True)
    finally:
        server.stop(0).wait()
    assert [left is not None and left < 3600 for left in seconds] == [has_deadline]
