"""Our images on a real kubelet: vault under HashiCorp's Helm chart and injector, and etcd under kubeadm's manifest."""
import contextlib
import json
import os
import pathlib
import subprocess

import pytest
import yaml

from harness.images import Layered
from harness.kubelet import NAMESPACE, Cluster, beside, container, pod
from harness.node import Node, push, why_no_node
from harness.own_images import build_images
from harness.ring import program
from originals import original

pytestmark = pytest.mark.slow
IMAGE = dict(repository="vault", tag="latest")
AUTO_JOIN = """
listener "tcp" {
  address       = "[::]:8200"
  tls_cert_file = "/vault/userconfig/tls/cert"
  tls_key_file  = "/vault/userconfig/tls/key"
}
storage "raft" {
  path = "/vault/data"
  retry_join {
    auto_join             = "provider=k8s namespace={{ .Release.Namespace }} label_selector=\\"app.kubernetes.io/instance={{ .Release.Name }},component=server\\""
    leader_tls_servername = "vault"
    leader_ca_cert_file   = "/vault/userconfig/tls/ca"
  }
}
service_registration "kubernetes" {}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    if reason := why_no_node(*beside(apiserver).values()):
        pytest.skip(reason)
    images = build_images(tmp_path_factory.mktemp("images"))
    with Node() as node:
        for name in "vault", "etcd":
            subprocess.run(["skopeo", "--insecure-policy", "copy", "--dest-tls-verify=false", f"oci-archive:{images}/{name}.tar",
                            f"docker://{node.registry}/library/{name}:latest"], check=True)
        c = Cluster(node, apiserver, kubectl)
        c.apply(dict(apiVersion="discovery.k8s.io/v1", kind="EndpointSlice", addressType="IPv4", endpoints=[dict(addresses=[node.address])],
                     metadata=dict(name="api", labels={"kubernetes.io/service-name": "kubernetes"}), ports=[dict(name="https", port=c.api.port)]))
        node.start("skydns", program("skydns"), f"--addr={node.address}:53", "--machines=", "--no-rec", "--domain=cluster.local", f"--kube-api={c.url}",
                   f"--kube-ca-cert={c.api.pki.ca}", f"--kube-cert={c.api.admin_cert}", f"--kube-key={c.api.admin_key}")
        yield c


@pytest.fixture(scope="module")
def chart():
    if not os.environ.get("PEER_HELM") or not os.environ.get("PEER_VAULT_CHART"):
        pytest.skip("set PEER_HELM to the path of helm, and PEER_VAULT_CHART to a checkout of hashicorp/vault-helm")
    return os.environ["PEER_VAULT_CHART"]


class Release:
    def __init__(self, cluster, name):
        self.cluster, self.name, self.until = cluster, name, cluster.node.until
        self.pods, self.key, self.token = [f"{name}-{n}" for n in range(3)], "", ""

    def helm(self, verb, *words, values=None):
        subprocess.run([os.environ["PEER_HELM"], f"--kubeconfig={self.cluster.config}", verb, self.name, *words], input=json.dumps(values),
                       text=True, check=True, env={"HOME": str(self.cluster.node.dir)})

    def sh(self, name, script):
        return self.cluster.sh(name, f"set -e; export VAULT_TOKEN={self.token}; {script}")

    def labelled(self, **labels):
        selector = "".join(f",vault-{name}={value}" for name, value in labels.items())
        found = self.cluster.get(f"{NAMESPACE}/pods?labelSelector=app.kubernetes.io/instance={self.name}{selector}")
        return [item["metadata"]["name"] for item in found["items"]]

    def endpoints(self, service):
        found = self.cluster.get(f"{NAMESPACE}/endpoints/{self.name}-{service}")
        return sorted(address["targetRef"]["name"] for subset in found.get("subsets", []) for address in subset.get("addresses", []))

    def init(self):
        self.until(lambda: self.labelled(initialized="false", sealed="true", active="false") == self.pods)
        for name in self.pods:
            assert not self.cluster.phase(name, "Running")["containerStatuses"][0]["ready"]
        made = json.loads(self.sh(self.pods[0], "vault operator init -key-shares=1 -key-threshold=1 -format=json"))
        self.key, self.token = made["unseal_keys_hex"][0], made["root_token"]
        self.unseal(self.pods[0])

    def unseal(self, name):
        self.until(lambda: name in self.labelled(initialized="true", sealed="true"))
        self.cluster.phase(name, "Running")
        self.sh(name, f"vault operator unseal {self.key}")
        self.cluster.status(name, lambda status: status["containerStatuses"][0]["ready"])

    def active(self):
        """Waits until there are three healthy voters, and the Services agree with them."""
        def settled():
            if len(active := self.endpoints("active")) != 1 or sorted(active + self.endpoints("standby")) != self.pods:
                return None
            state = json.loads(self.sh(active[0], "vault read -format=json sys/storage/raft/autopilot/state"))["data"]
            return state["failure_tolerance"] == 1 and state["servers"][state["leader"]]["address"].startswith(active[0]) and active[0]
        return self.until(settled, 2)


@contextlib.contextmanager
def installed(cluster, chart, name, server, raft, **values):
    release = Release(cluster, name)
    anywhere = dict(required=dict(nodeSelectorTerms=[dict(matchExpressions=[dict(key="kubernetes.io/hostname", operator="Exists")])]))
    for volume in release.pods:
        cluster.node.shell(f"mkdir /var/lib/{volume}")
        cluster.apply(dict(apiVersion="v1", kind="PersistentVolume", metadata=dict(name=volume), spec=dict(
            capacity=dict(storage="10Gi"), accessModes=["ReadWriteOnce"], local=dict(path=f"/var/lib/{volume}"), nodeAffinity=anywhere)))
    server = dict(server, image=IMAGE, affinity="", ha=dict(enabled=True, raft=dict(raft, enabled=True)))
    release.helm("install", chart, "--values=-", values=dict(values, server=server))
    try:
        yield release
    finally:
        for member in release.pods:
            print(cluster.attempt("logs", member).stdout)
        release.helm("uninstall")


@pytest.fixture(scope="module")
def vault(chart, cluster):
    """It has the chart's own configuration, and is joined by hand."""
    if injector := os.environ.get("PEER_VAULT_K8S"):
        push(cluster.node.registry, "injector", Layered({"injector": pathlib.Path(injector).read_bytes()}, Entrypoint=["/injector"]))
    injects = dict(enabled=bool(injector), image=dict(IMAGE, repository="injector"), agentImage=IMAGE)
    with installed(cluster, chart, "vault", {}, {}, injector=injects) as release:
        release.init()
        for name in release.pods[1:]:
            release.sh(name, "vault operator raft join http://vault-0.vault-internal:8200")
            release.unseal(name)
        release.sh(release.active(), "vault secrets enable kv-v2; vault kv put kv-v2/app password=first")
        yield release


def test_the_chart_passes_its_own_test(vault):
    vault.helm("test")


def test_the_active_service_follows_a_failover_and_the_pod_returns(vault, cluster):
    old = vault.active()
    address = cluster.status(old)["podIP"]
    cluster.kubectl("delete", "pod", old)
    new, = vault.until(lambda: set(vault.endpoints("active")) - {old})
    vault.until(lambda: '"is_self":true' in vault.sh(new, "timeout 5 wget -qO- http://vault-active:8200/v1/sys/leader || :"))
    vault.sh(new, "vault kv put -address=http://vault-active:8200 kv-v2/later a=b")
    vault.unseal(old)
    assert cluster.status(old)["podIP"] != address and vault.active() == new
    assert vault.sh(old, "vault kv get -field=a kv-v2/later") == "b"


def test_all_pods_return_with_new_addresses(vault, cluster):
    cluster.kubectl("delete", "pod", *vault.pods)
    for name in vault.pods:
        vault.unseal(name)
    assert vault.sh(vault.active(), "vault kv get -field=password kv-v2/app") == "first"


def test_an_injected_sidecar_keeps_the_token_and_the_lease_and_revokes_them(vault, cluster):
    if not os.environ.get("PEER_VAULT_K8S"):
        pytest.skip("set PEER_VAULT_K8S to a static build of hashicorp/vault-k8s")
    server = vault.active()
    vault.sh(server, """vault auth enable kubernetes
        vault write auth/kubernetes/config kubernetes_host=https://$KUBERNETES_SERVICE_HOST
        vault write auth/kubernetes/role/app bound_service_account_names=default bound_service_account_namespaces=default policies=app
        echo 'path "kv-v2/*" { capabilities = ["read"] } path "auth/token/create" { capabilities = ["update"] }' | vault policy write app -""")
    vault.until(lambda: vault.endpoints("agent-injector-svc"))
    app = pod("app", container(), initContainers=[container("cat /vault/secrets/token /vault/secrets/lease", "first")])
    app["metadata"]["annotations"] = {f"vault.hashicorp.com/{key}": value for key, value in {
        "agent-inject": "true", "role": "app", "agent-cache-enable": "true", "agent-cache-exit-on-err": "true", "agent-init-first": "true",
        "agent-inject-token": "true", "agent-revoke-on-shutdown": "true", "log-level": "debug", "log-format": "json",
        "agent-inject-secret-app": "kv-v2/data/app",
        "agent-inject-template-lease": '{{ (secret "auth/token/create" "ttl=1h").Auth.ClientToken }}'}.items()}
    cluster.apply(app)
    cluster.status("app", lambda status: status["phase"] != "Pending")
    print(cluster.kubectl("logs", "app", "-c", "vault-agent-init"))
    vault.until(lambda: "(vault) renewed" in cluster.kubectl("logs", "app", "-c", "vault-agent"))
    assert cluster.sh("app", "cat /vault/secrets/token /vault/secrets/lease") == cluster.kubectl("logs", "app", "-c", "first")
    assert "data: map[password:first]" in cluster.sh("app", "cat /vault/secrets/app")
    assert '"password":"first"' in cluster.sh("app", "wget -qO- http://127.0.0.1:8200/v1/kv-v2/data/app")

    def tokens():
        return len(json.loads(vault.sh(server, "vault list -format=json auth/token/accessors")))
    assert tokens() == 3
    cluster.kubectl("delete", "pod", "app")
    assert tokens() == 1


def test_auto_join_with_tls_and_http_probes(chart, cluster):
    cert, key = cluster.api.pki.issue("vault", "vault", san="IP:127.0.0.1,DNS:vault")
    cluster.kubectl("create", "secret", "generic", "tls", f"--from-file=cert={cert},key={key},ca={cluster.api.pki.ca}")
    server = dict(extraVolumes=[dict(type="secret", name="tls")], extraEnvironmentVars=dict(VAULT_CACERT="/vault/userconfig/tls/ca"),
                  readinessProbe=dict(path="/v1/sys/health?standbyok=true"),
                  livenessProbe=dict(enabled=True, initialDelaySeconds=5, path="/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204"))
    with installed(cluster, chart, "vault-tls", server, dict(config=AUTO_JOIN, setNodeId=True), injector=dict(enabled=False),
                   **{"global": dict(tlsDisable=False)}) as release:
        release.init()
        for name in release.pods[1:]:
            release.unseal(name)
        old = release.active()
        release.sh(old, "vault operator step-down")
        release.until(lambda: release.active() != old)
        # A node that has lost its disk finds a standby as well as the active node. The signal is that of the chart's preStop.
        cluster.attempt("exec", old, "--", "sh", "-c", "rm -r /vault/data/*; kill -SIGTERM $(pidof vault)")
        status = cluster.status(old, lambda status: status["containerStatuses"][0]["restartCount"] == 1)
        assert status["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 0
        release.until(lambda: "will join the cluster" in cluster.kubectl("logs", old))
        release.unseal(old)
        release.active()


def test_etcd_runs_under_the_manifest_of_kubeadm(cluster):
    node, kubeadm = cluster.node, cluster.programs["kubelet"].with_name("kubeadm")
    if not kubeadm.exists():
        pytest.skip("needs kubeadm beside kube-apiserver")
    api = dict(apiVersion="kubeadm.k8s.io/v1beta4")
    # Without a version, kubeadm would ask the internet for the latest.
    (node.dir / "kubeadm.yaml").write_text(yaml.dump_all([
        dict(api, kind="InitConfiguration", localAPIEndpoint=dict(advertiseAddress=node.address), nodeRegistration=dict(criSocket=f"unix://{node.socket}")),
        dict(api, kind="ClusterConfiguration", kubernetesVersion=node.shell(f"{kubeadm} version -o short").strip(), certificatesDir="/var/lib/pki",
             etcd=dict(local=dict(imageRepository="docker.io/library", imageTag="latest")))]))
    manifest = node.shell(f"""unshare --mount sh -ec 'mount -t tmpfs none /etc
        for phase in "certs etcd-ca" "certs etcd-server" "certs etcd-peer" "etcd local"; do {kubeadm} init phase $phase --config=kubeadm.yaml >&2; done
        cat /etc/kubernetes/manifests/etcd.yaml'""")
    cluster.apply(dict(yaml.safe_load(manifest), metadata=dict(name="etcd")))
    cluster.status("etcd", lambda status: status["containerStatuses"][0]["ready"])
    tls = [f"--{flag}=/var/lib/pki/etcd/{file}" for flag, file in (("cacert", "ca.crt"), ("cert", "server.crt"), ("key", "server.key"))]
    assert cluster.kubectl("exec", "etcd", "--", "etcdctl", *tls, "put", "a", "b") == "OK\n"
    cluster.kubectl("exec", "etcd", "--", "etcdctl", *tls, "snapshot", "save", "backup.db")
    assert json.loads(cluster.kubectl("exec", "etcd", "--", "etcdutl", "snapshot", "status", "backup.db", "-w", "json"))["revision"] == 2
