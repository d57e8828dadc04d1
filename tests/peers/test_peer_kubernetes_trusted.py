"""Kubernetes in a fleet that was founded with --trusted."""
import json

import pytest

from harness.fleet import Fleet, signed_policy, tpms
from harness.kube_machines import booted, install
from harness.kubelet import beside, container, pod
from harness.lan import lacks
from originals import original

pytestmark = pytest.mark.slow


def test_a_pod_runs_once_the_policy_allows_its_image_and_the_audit_lists_it() -> None:
    if reason := lacks("wireguard"):
        pytest.skip(reason)
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w") as machines, tpms(machines, certified=False) as (a, w):
        for machine in machines:
            machine.tpm.path.chmod(0o666)
            install(machine, "opt/k", apiserver, original("PEER_KUBECTL"), *beside(apiserver).values())
        signed_policy(a, "one", a, w)
        Fleet(a, "--trusted --allow-unencrypted --policy policy --policy-key public --kubernetes=/opt/k "
                 "--kubernetes-disable metrics-server").join("worker", w)
        a.until("stead kubectl get serviceaccount default")
        app = container("busybox sleep 9999", image="example.com/web:1.0") | dict(imagePullPolicy="Never")
        a.sh("stead kubectl create -f -", stdin=json.dumps(pod("web", app, nodeName="w")))
        a.until("sleep 1; stead kubectl get pod web | grep -E 'ErrImageNeverPull|CreateContainerError'")
        image = w.sh("stead rkt image list --full --no-legend --fields=id")
        a.sh(f"stead trust allow policy {image}; stead trust sign policy --key key; stead trust apply policy")
        a.sh("stead kubectl wait --timeout=200s --for=condition=Ready pod web")
        report = {m["name"]: m for m in json.loads(a.sh("stead trust audit --refresh --json"))["machines"]}
        assert [(event["image"], event["proven"]) for event in report["w"]["events"] if event["kind"] == "start"] == [(image, True)]
