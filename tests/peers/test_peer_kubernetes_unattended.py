"""What ran on a server and a worker goes on through drains, policies, upgrades and a reboot. The tests build on each other."""
import json
import re
import types

import pytest

from harness.api import ROOT
from harness.fleet import Fleet, refusal, wait_ready
from harness.kube_machines import booted, publish
from harness.kube_objects import create, deployment, thing, wait_for_pods, web_pod
from originals import original

pytestmark = pytest.mark.slow
ON_W = {"kubernetes.io/hostname": "w"}
PERMIT = "$(dirname $(systemctl show -P ExecStart stead-fleet | grep -o '/[^ ]*' | head -1))/stead-fleet permit-reboot"
PAGE = "curl -fsS -m 3 -H 'Host: web.test' http://10.0.0.1/"
INIT = "--kubernetes --kubernetes-source http://127.0.0.1:8099 --kubernetes-disable metrics-server"


@pytest.fixture(scope="module")
def site():
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w") as (a, w):
        publish(a, "v1.34.99", apiserver, original("PEER_KUBECTL"))
        a.sh("systemd-run --unit=mirror busybox httpd -f -p 127.0.0.1:8099 -h /srv; until curl -s 127.0.0.1:8099 >/dev/null; do sleep 0.1; done")
        assert "v1.34.3 is taken" in refusal(a, f"stead init {INIT}")
        assert "does not name a release of v1.34" in refusal(a, f"echo v1.35.0 >/srv/stable-1.34.txt; stead init {INIT}")
        a.sh("echo v1.34.99 >/srv/stable-1.34.txt")
        fleet = Fleet(a, INIT)
        fleet.join("worker", w)
        a.until("stead kubectl get serviceaccount default")
        path = dict(path="/", pathType="Prefix", backend=dict(service=dict(name="web", port=dict(number=80))))
        create(a, web_pod("web", nodeName="w"), thing("v1", "Service", "web", selector=dict(app="web"), ports=[dict(port=80)]),
               thing("networking.k8s.io/v1", "Ingress", "web", rules=[dict(host="web.test", http=dict(paths=[path]))]),
               dict(apiVersion="v1", kind="Secret", metadata=dict(name="unrelated"), stringData=dict(a="b")))
        a.until(PAGE)
        yield types.SimpleNamespace(a=a, w=w, fleet=fleet)


def uids(site):
    return site.a.sh("stead kubectl get pods -l 'app in (store,solo,moves)' -o jsonpath={..metadata.uid}")


def test_the_default_is_the_newest_patch_and_stays_when_the_command_is_repeated(site):
    assert site.w.sh("ls /var/lib/stead-kubernetes") == "v1.34.99"
    assert "nothing has changed" in site.a.sh(f"echo v1.34.100 >/srv/stable-1.34.txt; stead init {INIT}")


def test_the_fleets_programs_have_room_and_are_killed_last(site):
    for unit in "etcd", "vault", "fleet", "kube-apiserver":
        assert site.a.sh(f"systemctl show -P OOMScoreAdjust stead-{unit}") == "-999"
    for name, reserved_mib in ("a", 1024), ("w", 256):
        status = json.loads(site.a.sh(f"stead kubectl get node {name} -o json"))["status"]
        capacity, allocatable = (int(status[key]["memory"].removesuffix("Ki")) for key in ("capacity", "allocatable"))
        assert capacity - allocatable >= reserved_mib * 1024


def test_a_secrets_files_have_the_pods_group_and_a_url(site):
    site.fleet.vault(site.a, "kv put secret/kubernetes/default/db password=p@ss")
    attributes = dict(path="secret/kubernetes/default/db", mode="0440", url="postgresql://u:$(password)@db/shop")
    create(site.a, web_pod("reader", dict(volumeMounts=[dict(name="db", mountPath="/db")]), securityContext=dict(fsGroup=70),
                           volumes=[dict(name="db", csi=dict(driver="vault.stead", volumeAttributes=attributes))]))
    wait_for_pods(site.a, "reader")
    said = site.a.sh("stead kubectl exec reader -- sh -c 'busybox stat -Lc %a:%u:%g /db/url; busybox cat /db/url'")
    assert said.split() == ["440:0:70", "postgresql://u:p%40ss@db/shop"]
    site.a.sh("stead kubectl delete pod reader --wait=false")


def test_a_policy_names_the_fleets_programs_as_the_guide_shows(site):
    a = site.a
    # This pod stands for a database, and logs each connection.
    database = web_pod("db", nodeName="w")
    database["spec"]["containers"][0]["command"] = ["sh", "-c", "while :; do busybox nc -l -p 5432 </dev/null >/dev/null && echo called; done"]
    create(a, database, thing("v1", "Service", "db", selector=dict(app="db"), ports=[dict(port=5432)]))
    create(a, thing("networking.k8s.io/v1", "NetworkPolicy", "closed", podSelector={}))
    a.until(f"! {PAGE}")
    [policy] = [text for text in re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/guides/kubernetes.md").read_text(), re.S) if "stead/program" in text]
    a.sh("stead kubectl create -f -", stdin=policy)
    a.until(PAGE)
    wait_for_pods(a, "db")
    # The machine's own name server knows no cluster.
    a.until(f"""echo 'nameserver 10.0.0.254' >/etc/resolv.conf; export VAULT_TOKEN={site.fleet.root_token}
                ! echo password | stead kubernetes database default/shop postgresql://owner@db.default.svc.cluster.local/shop
                stead kubectl logs db | grep called""")
    # A pod that never starts holds up no other.
    stuck = web_pod("stuck", dict(volumeMounts=[dict(name="v", mountPath="/v")]), nodeName="w", volumes=[dict(name="v", configMap=dict(name="typo"))])
    hook = dict(postStart=dict(exec=dict(command=["busybox", "timeout", "8", "busybox", "nslookup", "-type=a", "web.default.svc.cluster.local"])))
    create(a, stuck, thing("networking.k8s.io/v1", "NetworkPolicy", "stuck", podSelector=dict(matchLabels=dict(app="stuck")), policyTypes=["Egress"]),
           web_pod("hooked", dict(lifecycle=hook), nodeName="w"))
    wait_for_pods(a, "hooked")
    assert a.sh("stead kubectl get pod hooked -o jsonpath={..restartCount}") == "0"
    a.sh("stead kubectl delete pod db stuck hooked --wait=false")


def test_a_drain_that_a_budget_forbids_evicts_nothing_and_bound_pods_go_last(site):
    a, w = site.a, site.w
    claim = thing("v1", "PersistentVolumeClaim", "data", accessModes=["ReadWriteOnce"], resources=dict(requests=dict(storage="1Mi")))
    store = web_pod("store", dict(volumeMounts=[dict(name="data", mountPath="/data")]),
                    volumes=[dict(name="data", persistentVolumeClaim=dict(claimName="data"))])
    moves = web_pod("moves")
    moves["spec"]["terminationGracePeriodSeconds"] = 5
    a.sh("stead kubectl cordon a")
    create(a, claim, deployment(store), deployment(moves), deployment(web_pod("solo", nodeSelector=ON_W)),
           thing("policy/v1", "PodDisruptionBudget", "solo", minAvailable=1, selector=dict(matchLabels=dict(app="solo"))))
    a.sh("for name in store moves solo; do stead kubectl rollout status deployment/$name; done; stead kubectl uncordon a")
    a.until("stead kubectl get pdb solo -o jsonpath={.status.currentHealthy} | grep 1")
    before = uids(site)
    assert "no pod was evicted: the disruption budget default/solo demands 1 of 1" in refusal(w, "stead kubernetes drain --timeout 2s")
    assert "w: cannot be drained: the disruption budget default/solo" in a.sh("stead status", status=1)
    assert "the last drain was called off" in refusal(w, PERMIT) and uids(site) == before
    a.sh("stead kubectl delete pdb solo")
    w.until(PERMIT)
    waits = re.findall(r"the pod default/(\w+)", w.sh("stead kubernetes drain 2>&1"))
    ends = a.sh("stead kubectl get events --field-selector reason=Killing -o 'jsonpath={range .items[*]}{.involvedObject.name} {.firstTimestamp} {end}'")
    killed = {name.split("-")[0]: time for name, time in zip(*[iter(ends.split())] * 2)}
    assert waits[0] == "moves" and killed["moves"] < min(killed["store"], killed["solo"])
    w.sh("rm /run/stead-fleet/drained")
    a.sh("stead kubectl delete deployment store moves --wait=false")
    wait_ready(w)


def test_a_drain_without_a_plan_evicts_what_it_may(site):
    a, w = site.a, site.w
    create(a, deployment(web_pod("other", nodeSelector=ON_W)),
           thing("policy/v1", "PodDisruptionBudget", "solo", minAvailable=1, selector=dict(matchLabels=dict(app="solo"))))
    other = a.sh("stead kubectl rollout status deployment/other >&2; stead kubectl get pods -l app=other -o name")
    a.until("stead kubectl get pdb solo -o jsonpath={.status.currentHealthy} | grep 1")
    solo = a.sh("stead kubectl get pods -l app=solo -o name")
    assert "no pod was evicted" not in refusal(w, "stead kubernetes drain --no-plan --timeout 2s")
    a.until(f"! stead kubectl get {other}")
    a.sh("stead kubectl delete pdb solo")
    # After an eviction, the pause lasts even though no budget is left.
    assert "the last drain was called off" in refusal(w, PERMIT) and a.sh("stead kubectl get pods -l app=solo -o name") == solo
    a.sh("stead kubectl delete deployment other solo --wait=false")
    w.sh("rm /run/stead-fleet/drain-blocked.json")
    wait_ready(w)


def test_pods_that_have_ended_hold_up_neither_a_drain_nor_the_check_of_applications(site):
    a, w = site.a, site.w
    # kubelet rejects these, so they end at once. Together they are larger than the largest response that a machine reads.
    ended = [web_pod(f"ended-{number}", nodeName="w", nodeSelector=dict(no="match")) for number in range(24)]
    for pod in ended:
        pod["metadata"].update(labels=dict(app="ended"), annotations=dict(padding="x" * 200_000))
    create(a, *ended)
    a.until("[ $(stead kubectl get pods -l app=ended --field-selector status.phase=Failed -o name | wc -l) = 24 ]")
    w.sh("stead ready && stead kubernetes drain --timeout 30s && rm /run/stead-fleet/drained")
    a.sh("stead kubectl delete pods -l app=ended --wait=false")
    wait_ready(w)


def test_the_signing_keys_come_back_from_a_servers_copy(site):
    before = site.fleet.vault(site.a, "read -format=json -field=data stead/kubernetes")
    site.a.sh("cp /etc/stead/pki/kube-accounts.pem /root; : >/etc/stead/pki/kube-accounts.pem")
    assert "holds no key" not in site.a.sh("stead backup 2>&1; stead repair 2>&1")
    site.a.sh("cmp /root/kube-accounts.pem /etc/stead/pki/kube-accounts.pem; : >/etc/stead/pki/kube-accounts.pem")
    site.fleet.vault(site.a, "delete stead/kubernetes")
    assert "kube-accounts.pem holds no key" in site.a.sh("stead backup 2>&1")
    site.a.sh("cp /root/kube-accounts.pem /etc/stead/pki; stead backup")
    assert site.fleet.vault(site.a, "read -format=json -field=data stead/kubernetes") == before


def test_an_upgrade_updates_the_fleets_objects_but_not_the_operators_changes(site):
    a = site.a
    # The fleet's own requests count as those of the manager "unknown".
    a.sh("""stead kubectl patch clusterrole stead:nodes --field-manager=unknown --type=json -p '[{"op": "remove", "path": "/rules/2"}]'
            stead kubectl patch clusterrole stead:csi --type=json -p '[{"op": "add", "path": "/rules/0/verbs/-", "value": "update"}]'
            stead kubectl delete clusterrole stead:vault-accounts
            stead kubectl delete validatingadmissionpolicybinding stead-csi""")
    # A mirror that is out of date does not take the fleet back.
    said = a.sh("echo v1.34.3 >/srv/stable-1.34.txt; stead kubernetes upgrade 1.34 2>&1", timeout=900)
    assert "runs from /var/lib/stead-kubernetes/v1.34.99" in said
    assert re.findall(r"the (.*) is not updated: (.*)", said) == [("ClusterRole stead:csi", "kubectl-patch has changed it")]
    a.sh("stead kubectl get clusterrole stead:vault-accounts")
    assert "poddisruptionbudgets" in a.sh("stead kubectl get clusterrole stead:nodes -o yaml")
    assert "update" in a.sh("stead kubectl get clusterrole stead:csi -o jsonpath={.rules}")
    assert "stead-csi" not in a.sh("stead kubectl get validatingadmissionpolicybindings")


def test_an_ingress_without_a_secret_serves_while_the_only_vault_is_sealed(site):
    site.a.reboot()
    assert site.a.until(PAGE) == "hello"
    assert "vault is sealed" in site.a.sh("stead status", status=2)
    site.fleet.unseal(site.a)
    assert site.a.until("stead kubectl get secret unrelated -o jsonpath={.data.a}") == "Yg=="


def test_a_backup_without_the_key_of_the_secrets_does_not_count(site):
    site.fleet.vault(site.a, "write stead-transit/keys/kubernetes/config deletion_allowed=true")
    site.fleet.vault(site.a, "delete stead-transit/keys/kubernetes")
    assert "lost the key of Kubernetes' Secrets" in refusal(site.a, "stead backup")
