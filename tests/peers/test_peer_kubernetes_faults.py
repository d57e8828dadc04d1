"""A fleet's Kubernetes through the removal of a worker, a power cut with a sealed vault, and a pod that fills the disk."""
import json
import types

import pytest

from harness.fleet import Fleet
from harness.kube_machines import booted, install
from harness.kube_objects import create, deployment, thing, wait_for_pods, web_pod
from harness.kubelet import beside
from originals import original

pytestmark = pytest.mark.slow
READ = "stead kubectl --request-timeout=10s get secret {} -o jsonpath={{.data.is}} | base64 -d | grep -x bacon"


@pytest.fixture(scope="module")
def cluster():
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w") as (a, w):
        for machine in a, w:
            install(machine, "opt/kubernetes", apiserver, original("PEER_KUBECTL"), *beside(apiserver).values())
        fleet = Fleet(a, "--kubernetes /opt/kubernetes --kubernetes-disable ingress")
        fleet.join("worker", w)
        a.until("stead kubectl get serviceaccount default")
        yield types.SimpleNamespace(a=a, w=w, fleet=fleet)


def mounting(name, volume, **spec):
    return web_pod(name, dict(volumeMounts=[dict(name="v", mountPath="/v")]), volumes=[dict(volume, name="v")], **spec)


def test_the_pods_of_a_removed_machine_lose_their_logins(cluster):
    a, secret = cluster.a, "secret/kubernetes/default/db"
    cluster.fleet.vault(a, f"kv put {secret} password=bacon")
    create(a, *(mounting(f"on-{node}", dict(csi=dict(driver="vault.stead", volumeAttributes=dict(path=secret))), nodeName=node) for node in "aw"))
    wait_for_pods(a, "on-a", "on-w")
    kept, lost = (json.loads(machine.sh("cat /run/stead-csi/volumes/*/logins"))[0]["token"] for machine in (a, cluster.w))
    cluster.w.poweroff()
    a.sh(f"VAULT_TOKEN={lost} stead vault token renew; stead remove w")
    a.until(f"VAULT_TOKEN={lost} stead vault token renew 2>&1 | grep 'permission denied'")
    a.sh(f"VAULT_TOKEN={kept} stead vault token renew; stead kubectl delete pod on-a")


def test_status_names_a_pod_that_stays_pending(cluster):
    a = cluster.a
    create(a, web_pod("nowhere", nodeSelector=dict(no="where")), *(web_pod(f"gated{n}", schedulingGates=[dict(name="a.test/gate")]) for n in range(20)))
    a.until("stead kubectl get pod nowhere -o yaml | grep Unschedulable")
    assert "nowhere" not in a.sh("stead status", status=None)
    long_ago = json.dumps(dict(status=dict(conditions=[dict(type="PodScheduled", lastTransitionTime="2020-01-01T00:00:00Z")])))
    a.sh(f"stead kubectl patch pod nowhere --subresource=status -p '{long_ago}'")
    assert "default/nowhere is pending: 0/1 nodes are available" in " ".join(a.sh("! stead status").split())
    a.sh("stead ready; stead kubectl delete pod nowhere")


def test_pods_are_created_after_a_power_cut_while_vault_is_sealed(cluster):
    a = cluster.a
    a.sh("stead kubectl create secret generic old --from-literal=is=bacon")
    a.poweroff()
    a.boot()
    a.until("stead kubectl get --raw /healthz")
    create(a, deployment(web_pod("late")))
    a.sh("stead kubectl rollout status --timeout=200s deployment/late")
    a.sh("stead kubectl create secret generic new --from-literal=is=bacon")
    assert "sealed" in a.sh("! stead kubectl get secret old 2>&1")
    cluster.fleet.unseal(a)
    a.until(READ.format("old"))
    a.sh("systemctl restart stead-kube-apiserver; stead ready --wait 4m")
    a.sh(READ.format("new"))


def test_a_pod_cannot_fill_the_disk_of_etcd(cluster):
    a, free = cluster.a, "df -m --output=avail /small | tail -n 1"
    a.sh("""systemctl stop stead-etcd; mkdir /small; mount -t tmpfs -o size=2g none /small
        for dir in stead-etcd stead-csi; do cp -a /var/lib/$dir /small; mount --bind /small/$dir /var/lib/$dir; done
        systemctl start stead-etcd; stead ready --wait 4m""")
    create(a, thing("v1", "PersistentVolumeClaim", "data", accessModes=["ReadWriteOnce"], resources=dict(requests=dict(storage="1Mi"))),
           mounting("greedy", dict(persistentVolumeClaim=dict(claimName="data"))), web_pod("bystander"))
    wait_for_pods(a, "greedy", "bystander")
    a.until("test -s /var/lib/stead-csi/reserve")
    a.sh("! stead kubectl exec greedy -- busybox cp /dev/zero /v/zeros")
    a.until(f"[ $({free}) -ge 250 ]")
    assert "killed a pod" in a.sh("journalctl -u stead-csi; stead etcdctl put after one")
    # The rest is taken at once, as a database does for a new file.
    a.sh(f"fallocate -l $(( $({free}) - 2 ))M $(echo /small/stead-csi/pvc-*)/more")
    a.until(f"[ $({free}) -ge 200 ]")
    a.sh("stead kubectl delete pod greedy; stead kubectl delete pvc data")
    a.until(f"[ $({free}) -ge 1500 ]")
    assert a.sh("stead kubectl get pod bystander -o jsonpath={..restartCount}") == "0"
