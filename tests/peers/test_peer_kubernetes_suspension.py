"""What a suspended machine loses in Kubernetes."""
import json

import pytest

from harness.eventlog import boot
from harness.fleet import Fleet, admit, refusal, tpms, wait_ready
from harness.kube_machines import booted, install
from harness.kubelet import beside, container, pod
from originals import original

pytestmark = pytest.mark.slow
RECORD = "/stead/fleet/machines/w"
AS_KUBELET = "/opt/k/kubectl --kubeconfig /etc/stead/kubernetes/kubelet.conf"
TAINTS = "stead kubectl get node w -o 'jsonpath={.spec.taints[*].key}'"
MARK = "node-restriction.kubernetes.io/stead-suspended"


def test_a_suspended_node_keeps_its_pods_and_gets_no_tokens() -> None:
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w") as machines, tpms(machines, certified=False) as (a, w):
        for machine in machines:
            install(machine, "opt/k", apiserver, original("PEER_KUBECTL"), *beside(apiserver).values())
        Fleet(a, "--kubernetes=/opt/k --kubernetes-disable metrics-server").join("worker", w)
        admit(a, "one", a, w)
        a.until("stead kubectl get serviceaccount default")
        token = {}
        for name in "aw":
            made = pod(name, container("busybox sleep 9999", image="example.com/web:1.0"), nodeName=name)
            uid = a.sh("stead kubectl create -f - -o 'jsonpath={.metadata.uid}'", stdin=json.dumps(made))
            token[name] = f"{AS_KUBELET} create token default --bound-object-kind Pod --bound-object-name {name} --bound-object-uid {uid}"
        a.sh("""stead kubectl wait --timeout=200s --for=condition=Ready pod w; stead kubectl taint node w own:NoSchedule
                stead config set suspend-after 1m; stead config set balancer-workers w""")
        balancers = "stead kubectl get clusterrolebinding stead:vulcand:fleet -o 'jsonpath={.subjects[*].name}'"
        a.until(f"{balancers} | grep -F .w.")
        w.until("systemctl is-active stead-vulcand")
        w.sh(token["w"])

        # Of two machines, the server would suspend none.
        w.tpm.measure(4, b"another kernel")
        record = json.loads(a.until(f"sleep 1; stead etcdctl get --print-value-only {RECORD} | grep 'PCR 4'"))
        record["attestation"] |= dict(logins="suspended", epoch=1)
        a.sh(f"stead etcdctl put {RECORD}", stdin=json.dumps(record))
        w.until(f"sleep 1; {token['w']} 2>&1 | grep 'the machine is suspended'")
        a.sh(token["a"])
        assert a.sh(TAINTS).split() == ["own", MARK]
        assert "not allowed to modify labels" in refusal(w, f"{AS_KUBELET} label node w {MARK}-")
        a.until(f"{balancers} | grep -vF .w.")
        assert "vulcand.w." not in a.sh("stead etcdctl user list")
        assert a.sh("stead kubectl exec w -- busybox echo runs") == "runs"

        boot(w.tpm)
        w.until(f"sleep 1; {token['w']}")
        a.until(f"{balancers} | grep -F .w.")
        assert a.sh(TAINTS) == "own"
        wait_ready(w)
