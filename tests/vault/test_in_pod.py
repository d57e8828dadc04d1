"""service_registration and auto_join, against a mock of Kubernetes' API. tests/peers/test_peer_vault_helm.py has a real cluster."""
import http.server
import json
import os
import ssl
import threading
import urllib.parse

import pytest

from harness.pki import Pki
from harness.wait import until
from test_raft_cluster import refused_start

REGISTRATION = 'service_registration "kubernetes" { namespace = "team" pod_name = "overridden" }\n'
MOUNT = 'mount -t tmpfs none /run; mkdir -p /run/secrets/kubernetes.io; ln -s "$0" /run/secrets/kubernetes.io/serviceaccount; exec "$@"'


class Handler(http.server.BaseHTTPRequestHandler):
    def respond(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(json.dumps(body))))
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        self.server.listed = urllib.parse.unquote_plus(self.path)
        self.respond(200, {"items": self.server.pods})

    def do_PATCH(self):
        patch = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.awake.wait()
        if self.headers["Authorization"] != "Bearer good":
            return self.respond(403, {"message": "pods is forbidden"})
        self.server.labels[self.path.removeprefix("/api/v1/namespaces/team/pods/")] = patch["metadata"]["labels"]
        self.respond(200, {})


class Api(http.server.ThreadingHTTPServer):
    def __init__(self, account):
        super().__init__(("127.0.0.1", 0), Handler)
        self.account, self.pods, self.labels, self.awake = account, [], {}, threading.Event()
        pki, context = Pki(account), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*pki.issue("server", "server"))
        self.socket = context.wrap_socket(self.socket, server_side=True)
        (account / "ca.crt").write_text(pki.ca.read_text())
        (account / "token").write_text("good")
        self.awake.set()

    def start_pod(self, node):
        command = node.command
        node.command = lambda: ["unshare", "--mount", "env", "KUBERNETES_SERVICE_HOST=127.0.0.1", f"KUBERNETES_SERVICE_PORT={self.server_port}",
                                f"VAULT_K8S_POD_NAME={node.node_id}", "sh", "-ec", MOUNT, self.account, *command()]
        return node.start()

    def await_labels(self, node, *true):
        wanted = {f"vault-{name}": str(name in true).lower() for name in ("initialized", "sealed", "active", "perf-standby")}
        until(lambda: wanted.items() <= self.labels.get(node.node_id, {}).items())


@pytest.fixture
def kube(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root, to mount a service account's files")
    with Api(tmp_path) as api:
        threading.Thread(target=api.serve_forever, args=[0.01]).start()
        yield api
        api.awake.set()
        api.shutdown()


def auto_join(text, more=""):
    return f"retry_join {{\nauto_join = {json.dumps(text)}\n{more}\n}}"


@pytest.mark.slow
def test_labels_follow_the_state(raft, kube):
    first, second = (kube.start_pod(raft.new(settings=REGISTRATION)) for _ in range(2))
    kube.await_labels(first, "sealed")
    assert kube.labels["n1"]["vault-version"] == first.client.read("sys/health").json["version"]
    first.init()
    kube.await_labels(first, "initialized", "sealed")
    first.unseal().put("sys/storage/raft/autopilot/configuration", server_stabilization_time="0s")
    kube.await_labels(first, "initialized", "active")
    kube.await_labels(second.join(first), "initialized")
    until(lambda: first.members()["n2"])
    first.put("sys/step-down")
    kube.await_labels(second, "initialized", "active")
    kube.await_labels(first, "initialized")
    second.stop()
    kube.await_labels(second, "initialized", "sealed")


def test_labels_are_retried_with_the_current_token_and_hold_up_nothing(raft, kube):
    (kube.account / "token").write_text("old")
    kube.awake.clear()
    node = kube.start_pod(raft.new(settings=REGISTRATION)).init_and_unseal()
    node.mount("kv", "kv")
    kube.awake.set()
    until(lambda: "status 403: pods is forbidden" in node.log)
    (kube.account / "token").write_text("good")
    kube.await_labels(node, "initialized", "active")


@pytest.mark.parametrize("block, message", [
    ('service_registration "consul" {}', "only the type"),
    ('service_registration "kubernetes" {}', "namespace or VAULT_K8S_NAMESPACE"),
    (REGISTRATION.replace("overridden", "../x"), "pod_name or VAULT_K8S_POD_NAME"),
    (REGISTRATION, "this is not a pod"),
])
def test_a_registration_that_cannot_work_is_warned_of(raft, block, message):
    node = raft.new(settings=block + "\n", env={"KUBERNETES_SERVICE_HOST": ""}).start()
    until(lambda: message in node.log)


@pytest.mark.slow
@pytest.mark.parametrize("option, field, port", [("", "podIP", "{}"), ("host_network = true", "hostIP", '"{}"')])
def test_auto_join_waits_for_a_ready_pod(raft, kube, option, field, port):
    first, ready = raft.first(), {"phase": "Running", field: "127.0.0.1"}
    kube.pods = [{"status": ready | fault} for fault in
                 ({"phase": "Pending"}, {"conditions": [{"type": "Ready", "status": "False"}]}, {field: ""}, {field: "localhost"})]
    second = kube.start_pod(raft.new(block=auto_join(f'provider=k8s label_selector="app=vault,tier in (a)" {option} field_selector=a=b',
                                                     f'auto_join_scheme = "http"\nauto_join_port = {port.format(first.port)}')))
    until(lambda: "no ready pod matches" in second.log)
    assert kube.listed == "/api/v1/namespaces/default/pods?labelSelector=app=vault,tier in (a)&fieldSelector=a=b"
    kube.pods += [{"status": ready | {field: "::1"}}, {"status": ready}]
    until(lambda: second.client.read("sys/seal-status").json["initialized"])
    second.knows(first).unseal()
    assert "n2" in first.members() and "has no effect" not in second.log


@pytest.mark.parametrize("text, more, message", [
    ("provider=other key=hunter2", "", "with any provider but k8s"),
    ('provider=k8s label_selector="hunter2', "", "expected KEY=VALUE"),
    ("provider=k8s provider=k8s", "", "each key once"),
    ("provider=k8s kubeconfig=/file", "", "kubeconfig is not supported"),
    ("provider=k8s namespace=a/b", "", "not a valid name"),
    ("provider=k8s host_network=perhaps", "", "true or false"),
    ("provider=k8s", 'auto_join_scheme = "ftp"', "http or https"),
    ("provider=k8s", "auto_join_port = 65536", "up to 65535"),
    ("provider=k8s", "", "this is not a pod"),
])
def test_an_auto_join_that_cannot_work_stops_a_new_node(raft, text, more, message):
    said = refused_start(raft.new(block=auto_join(text, more), env={"KUBERNETES_SERVICE_HOST": ""}))
    assert message in said and "hunter2" not in said
