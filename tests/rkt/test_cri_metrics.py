"""`rkt cri --metrics-address`."""
import http.client
import re
import socket

import grpc
import pytest

from harness.cri import Cri
from harness.pods import WAITS


def get(port, path):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request("GET", path)
    with connection.getresponse() as response:
        return response.status, response.read().decode()


def test_metrics_count_sandboxes_containers_and_calls(rkt):
    with Cri(rkt, "--metrics-address=127.0.0.1:0") as cri:
        port = int(re.search(r"for metrics.*port\W+(\d+)", cri.log)[1])
        sandbox = cri.sandbox()
        cri.StopPodSandbox(id=cri.sandbox())
        cri.run(sandbox, "true")
        cri.create(sandbox, "true")
        for _ in range(2):
            cri.start(sandbox, WAITS)
        with pytest.raises(grpc.RpcError):
            cri.StartContainer(id="f" * 64)
        lines = get(port, "/metrics")[1].splitlines()
        assert get(port, "/")[0] == 404
    start = 'grpc_method="StartContainer",grpc_service="runtime.v1.RuntimeService",grpc_type="unary"'
    assert {'rkt_cri_sandboxes{state="ready"} 1', 'rkt_cri_sandboxes{state="not_ready"} 1', "rkt_cri_sandboxes_unreadable 0",
            'rkt_cri_containers{state="created"} 1', 'rkt_cri_containers{state="running"} 2', 'rkt_cri_containers{state="exited"} 1',
            f'grpc_server_handled_total{{grpc_code="OK",{start}}} 3', f'grpc_server_handled_total{{grpc_code="NotFound",{start}}} 1',
            f"grpc_server_handling_seconds_count{{{start}}} 4"} <= set(lines)


def test_an_address_that_cannot_be_used_is_refused(rkt):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for address, reason in ("1338", "expected HOST:PORT"), (f"127.0.0.1:{taken.getsockname()[1]}", "in use"):
            refusal = rkt("cri", f"--listen={rkt.dir}/cri.sock", f"--metrics-address={address}", status=None)
            assert refusal.status != 0 and "--metrics-address" in refusal.err and reason in refusal.err
