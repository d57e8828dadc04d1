"""What a suspended machine loses in Kubernetes."""
import json

import pytest

from harness.eventlog import boot
from harness.fleet import Fleet, admit, refusal, tpms, wait_ready
from harness.kube_machines import booted, install
from harness.kubelet import beside, container, pod
from harness.machines import Machine
from originals import original

pytestmark = pytest.mark.slow
RECORD = "/stead/fleet/machines/w"
AS_KUBELET = "/opt/k/kubectl --kubeconfig /etc/stead/kubernetes/kubelet.conf"
TAINTS = "stead kubectl get node w -o 'jsonpath={.spec.taints[*].key}'"
BALANCERS = "sleep 1; stead kubectl get clusterrolebinding stead:vulcand:fleet stead:vulcand-reader:fleet -o 'jsonpath={..subjects[*].name}'"
INVOCATION = "systemctl show --value -p InvocationID stead-kube-apiserver"
MARK = "node-restriction.kubernetes.io/stead-suspended"
DENIED = "the machine is suspended"


class Node:
    """Starts a pod with a Secret on the machine. The attributes are commands that use the credentials of kubelet or of that pod."""

    def __init__(self, server: Machine, machine: Machine) -> None:
        name, url = machine.name, f"https://{server.address}:6443"
        app = container("busybox sleep 9999", image="example.com/web:1.0") | dict(volumeMounts=[dict(name="key", mountPath="/key")])
        made = pod(name, app, nodeName=name, volumes=[dict(name="key", secret=dict(secretName="key")),
                                                      dict(name="jwt", projected=dict(sources=[dict(serviceAccountToken=dict(path="jwt", audience="vault"))]))])
        uid = server.sh("stead kubectl create -f - -o 'jsonpath={.metadata.uid}'", stdin=json.dumps(made))
        server.sh(f"stead kubectl wait --timeout=200s --for=condition=Ready pod {name}")
        read = f"curl -sS --fail-with-body --cacert /etc/stead/pki/kube-ca.pem {url}/api/v1/namespaces/default/secrets/key >&2"
        self.make_token = f"{AS_KUBELET} create token default --bound-object-kind Pod --bound-object-name {name} --bound-object-uid {uid}"
        self.read = f"{read} --cert /etc/stead/pki/kubelet.pem"
        self.read_as_pod = f"{read} --oauth2-bearer {machine.sh(self.make_token)}"
        watch = f"curl -sSN --cacert /etc/stead/pki/kube-ca.pem '{url}/api/v1/namespaces/default/secrets?watch&timeoutSeconds=86400&fieldSelector=metadata.name=key'"
        self.watches = dict(kubelet=f"{watch} --cert /etc/stead/pki/kubelet.pem", pod=f"{watch} --oauth2-bearer {machine.sh(self.make_token)}")
        self.log_in = f"stead vault write -field=token auth/kubernetes/login role=pods jwt={machine.sh(f'{self.make_token} --audience vault')}"
        self.renew = f"VAULT_TOKEN={machine.sh(self.log_in)} stead vault token renew"
        self.use_all = f"{self.make_token}; {self.read}; {self.read_as_pod}; {self.log_in}"


def suspend(a: Machine, w: Machine, node: Node, role: str) -> None:
    """It edits a server's record, because of two servers none would be suspended."""
    before = a.sh(INVOCATION)
    w.tpm.measure(4, b"another kernel")
    record = json.loads(a.until(f"sleep 1; stead etcdctl get --print-value-only {RECORD} | grep 'PCR 4'"))
    if role == "server":
        record["attestation"] |= dict(logins="suspended", epoch=record["attestation"].get("epoch", 0) + 1)
        a.sh(f"stead etcdctl put {RECORD}", stdin=json.dumps(record))
    a.until(f"sleep 1; {INVOCATION} | grep . | grep -v {before}; stead kubectl get --raw /readyz")
    w.until(f"sleep 1; ! {node.read}")


@pytest.mark.parametrize("role, storage", [("worker", "etcd"), ("server", "raft")])
def test_a_suspended_node_keeps_its_pods_and_loses_their_secrets(role: str, storage: str) -> None:
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w") as machines, tpms(machines, certified=False) as (a, w):
        for machine in machines:
            install(machine, "opt/k", apiserver, original("PEER_KUBECTL"), *beside(apiserver).values())
        Fleet(a, f"--vault-storage={storage} --kubernetes=/opt/k --kubernetes-disable metrics-server").join(role, w)
        admit(a, "one", a, w)
        a.until("stead kubectl get serviceaccount default")
        a.sh("""stead kubectl create secret generic key --from-literal value=secret; stead config set suspend-after 1m
                stead kubectl create rolebinding edit --clusterrole edit --serviceaccount default:default""")
        good, bad = Node(a, a), Node(a, w)
        a.sh("stead kubectl taint node w own:NoSchedule")
        if role == "worker":
            a.sh("stead config set balancer-workers w")
            a.until(f"{BALANCERS} | grep -F .w.")
        w.sh(bad.use_all)
        for name, watch in bad.watches.items():
            w.sh(f"systemd-run --unit=watch-{name} {watch} -o /root/watch-{name}")
            w.until(f"grep ADDED /root/watch-{name}")

        suspend(a, w, bad, role)
        for name, watch in bad.watches.items():
            w.until(f"! systemctl is-active watch-{name}")
            assert DENIED in w.sh(watch)
        w.until(f"sleep 1; {bad.renew} 2>&1 | grep 'permission denied'")
        a.until(f"sleep 1; {TAINTS} | grep -x 'own {MARK}'")
        for command in bad.read, bad.read_as_pod, bad.make_token:
            assert DENIED in refusal(w, command)
        assert "denies secrets to the pod's Node" in refusal(w, bad.log_in)
        assert "not allowed to modify labels" in refusal(w, f"{AS_KUBELET} label node w {MARK}-")
        a.sh(f"{good.use_all}; {good.renew}")
        if role == "worker":
            a.until(f"{BALANCERS} | grep -vF .w.")
            assert "vulcand.w." not in a.sh("stead etcdctl user list")
        # A new kubelet has no copy of the Secret.
        w.sh("systemctl restart stead-kubelet")
        w.until("sleep 1; journalctl -u stead-kubelet | grep 'MountVolume.SetUp failed for volume .*key'")
        assert a.sh("stead kubectl exec w -- busybox cat /key/value; stead kubectl wait --for=condition=Ready node/w pod/w >&2") == "secret"

        # The API server caches the denial of each request, so this asks for another Secret.
        no_webhook = f"OUTPUT -p tcp -d {a.address} --dport 2390 -j REJECT --reject-with tcp-reset"
        a.sh(f"iptables -I {no_webhook}")
        assert "Internal Server Error" in refusal(w, bad.read.replace("secrets/key", "secrets/other"))
        a.sh(f"{good.use_all}; iptables -D {no_webhook}")

        boot(w.tpm)
        w.until(f"sleep 1; {bad.read}")
        wait_ready(a, w)
        w.sh(bad.use_all)
        a.until(f"{BALANCERS} | grep -F .w.")
        assert a.sh(TAINTS) == "own"

        suspend(a, w, bad, role)
        a.sh("stead remove w --force; systemctl restart stead-fleet")
        wait_ready(a)
        assert DENIED in refusal(w, bad.read)
