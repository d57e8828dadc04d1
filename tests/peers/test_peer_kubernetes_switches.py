"""Services at the nodes' addresses, a database in the cluster, and addons that are switched later. The tests build on each other."""
import re
import types

import pytest

from harness import shop
from harness.api import ROOT
from harness.fleet import Fleet, refusal
from harness.kube_machines import booted, install
from harness.kube_objects import create, deployment, thing, wait_for_pods, web_pod
from harness.kubelet import beside
from harness.packaged import blocks
from originals import original

pytestmark = pytest.mark.slow
PAGE = "curl -fsS -m 3 -H 'Host: web.test' http://10.0.0.1/"
STORED = "stead etcdctl get /stead/kubernetes/secrets/default/password --print-value-only | grep -ac {} || :"


@pytest.fixture(scope="module")
def site():
    apiserver = original("PEER_KUBE_APISERVER")
    with booted(apiserver, "a", "w", "stranger") as (a, w, stranger):
        for machine in a, w:
            install(machine, "opt/k", apiserver, original("PEER_KUBECTL"), *beside(apiserver).values())
        fleet = Fleet(a, "--kubernetes=/opt/k --close-firewall --kubernetes-disable encryption,ingress,vault-login")
        fleet.join("worker", w)
        a.until("stead kubectl get serviceaccount default")
        create(a, web_pod("web", nodeName="w"), thing("v1", "Service", "web", selector=dict(app="web"), ports=[dict(port=80)]))
        wait_for_pods(a, "web")
        yield types.SimpleNamespace(a=a, w=w, stranger=stranger, fleet=fleet)


def balancer(name, port, **spec):
    return thing("v1", "Service", name, type="LoadBalancer", selector=dict(app="web"), ports=[dict(port=port, targetPort=80)], **spec)


def addresses(name):
    return f"stead kubectl get service {name} -o jsonpath={{.status.loadBalancer.ingress[*].ip}}"


def addons(site, options):
    return site.a.sh(f"VAULT_TOKEN={site.fleet.root_token} stead kubernetes addons {options}", timeout=900)


def test_a_service_is_served_at_each_nodes_address_and_its_node_port_stays_closed(site):
    create(site.a, balancer("mail", 2525))
    for machine in site.a, site.w:
        assert site.stranger.until(f"curl -fsm 2 {machine.address}:2525") == "hello"
    assert site.a.sh(addresses("mail")) == "10.0.0.1 10.0.0.2"
    node_port, cluster_ip = site.a.sh("stead kubectl get service mail -o 'jsonpath={..nodePort} {.spec.clusterIP}'").split()
    site.stranger.sh(f"ip route add {cluster_ip} via {site.a.address}")
    for target in f"{site.a.address}:{node_port}", f"{cluster_ip}:2525":
        assert site.w.sh(f"curl -fsm 5 {target}") == "hello"
        site.stranger.sh(f"curl -fsm 2 {target}", status=28)
    site.a.sh(f"stead config set firewall-ports {node_port}")
    site.stranger.until(f"curl -fsm 2 {site.a.address}:{node_port}")


def test_a_local_service_is_listed_at_its_pods_node_and_keeps_the_ingress_off_its_port(site):
    create(site.a, balancer("local", 80, externalTrafficPolicy="Local"))
    site.a.until(f'sleep 1; test "$({addresses("local")})" = {site.w.address}')
    assert site.stranger.until(f"curl -fsm 2 {site.w.address}") == "hello"
    assert "default/local has the port 80 or 443" in refusal(site.a, "stead kubernetes addons --enable ingress")
    site.a.sh("stead kubectl delete service local")


def test_a_service_takes_no_port_from_the_machines_or_another_service(site):
    a = site.a
    site.w.sh("systemd-run busybox httpd -f -p 2222")
    create(a, balancer("ssh", 22), balancer("own", 2222), balancer("second", 2525))
    for name, why in ("ssh", "need the port 22/TCP"), ("second", "another Service has the port"):
        a.until(f"sleep 1; stead kubectl describe service {name} | grep '{why}'")
        assert a.sh(addresses(name)) == ""
    assert a.until(f"sleep 1; {addresses('own')} | grep 10") == "10.0.0.1"
    a.sh("stead kubectl delete service mail ssh own")
    a.until(f"sleep 1; {addresses('second')} | grep 10")
    a.sh("stead config set node-load-balancer false")
    a.until(f"sleep 1; ! {addresses('second')} | grep 10")


def test_status_notes_the_end_of_life_of_programs_from_a_directory(site):
    assert "Kubernetes 1.34 no longer gets patches" in site.a.until("sleep 1; stead status")


def test_encryption_is_turned_on_and_off_with_the_stored_secrets(site):
    a = site.a
    a.sh("stead kubectl create secret generic password --from-literal=a=sesame")
    assert "set VAULT_TOKEN" in refusal(a, "stead kubernetes addons --enable encryption")
    assert "both enabled and disabled" in refusal(a, "stead kubernetes addons --enable ingress --disable ingress")
    assert re.search(r"^encryption +on$", addons(site, "--enable encryption"), re.M)
    assert (a.sh(STORED.format("sesame")), a.sh(STORED.format("k8s:enc:kms"))) == ("0", "1")
    a.sh("systemd-run -u switch stead kubernetes addons --disable encryption")
    a.until("grep -q '\"plain_writes\": true' /var/lib/stead-fleet/roster.json; systemctl stop switch")
    assert re.search(r"^encryption +unfinished$", addons(site, ""), re.M) and "has not finished" in a.until("! stead status")
    assert "unfinished" not in addons(site, "--disable encryption,suspension")
    assert a.sh(STORED.format("sesame")) == "1"
    a.sh("systemctl restart stead-vault stead-kube-apiserver")
    assert a.until("set -o pipefail; stead kubectl get secret password -o jsonpath={.data.a} | base64 -d") == "sesame"
    site.fleet.unseal(a)


def test_the_ingress_policies_and_pod_security_are_switched(site):
    a = site.a
    addons(site, "--enable ingress")
    a.sh("stead kubectl create ingress web --rule 'web.test/*=web:80'")
    site.stranger.until(PAGE)
    create(a, thing("networking.k8s.io/v1", "NetworkPolicy", "closed", podSelector={}))
    a.until(f"! {PAGE}")
    before = set(a.sh("stead kubectl get validatingadmissionpolicies -o name").split())
    addons(site, "--disable network-policy,pod-security")
    a.until(PAGE)
    assert set(a.sh("stead kubectl get validatingadmissionpolicies -o name").split()) < before
    addons(site, "--enable network-policy,pod-security")
    a.until(f"! {PAGE}")
    assert set(a.sh("stead kubectl get validatingadmissionpolicies -o name").split()) == before
    a.sh("stead kubectl delete networkpolicy closed")
    a.sh("stead kubectl -n kube-system create serviceaccount metrics-server")
    addons(site, "--disable ingress,metrics-server")
    a.sh("stead kubectl -n kube-system get serviceaccount metrics-server")
    a.until(f"! {PAGE}; stead status")


def test_a_stock_image_gets_a_user_of_a_database_in_the_cluster_in_a_variable(site):
    a = site.a
    if reason := shop.host_lacks():
        pytest.skip(reason)
    addons(site, "--enable vault-login")
    with shop.Shop() as images:
        images.load(site.w)
    database = web_pod("db", nodeName="w")
    database["spec"]["containers"] = [dict(name="db", image="postgres:17", env=[dict(name="POSTGRES_PASSWORD", value="root")])]
    create(a, database, thing("v1", "Service", "db", selector=dict(app="db"), ports=[dict(port=5432)]))
    a.until("stead kubectl exec db -- pg_isready -h 127.0.0.1")
    a.sh("stead kubectl exec -i db -- psql -U postgres -v ON_ERROR_STOP=1", stdin=blocks(ROOT / "docs/guides/services.md", "sql")[0])
    connect = f"""echo change-me | VAULT_TOKEN={site.fleet.root_token} \
        stead kubernetes database default/shop postgresql://owner@db.default.svc.cluster.local/shop"""
    a.until(connect)
    assert site.fleet.vault(a, "read -field=default_ttl database/roles/default.shop") == "86400"
    [example] = [text for text in blocks(ROOT / "docs/guides/kubernetes.md", "yaml") if "DATABASE_URL" in text]
    site.fleet.vault(a, "write database/roles/default.shop default_ttl=20s max_ttl=40s")
    a.sh(connect)
    assert site.fleet.vault(a, "read -field=default_ttl database/roles/default.shop") == "20"
    a.sh("stead kubectl create -f -", stdin="""
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeName: w
  terminationGracePeriodSeconds: 1
  volumes:
  - name: db
    csi: {driver: vault.stead, volumeAttributes: {path: database/creds/default.shop, url: "postgresql://$(username):$(password)@db/shop"}}
  containers:
  - name: client
    image: example.com/shop:1
    volumeMounts: [{name: db, mountPath: /db}]
""" + re.sub(r"(?m)^", "    ", example.replace("exec my-server", 'psql -Atc "SELECT session_user" $DATABASE_URL; exec sleep 999')))
    first = a.until("sleep 1; stead kubectl logs client | grep ^v-")
    assert a.until(f"sleep 1; stead kubectl logs client | grep ^v- | grep -vF {first}")
    a.sh("stead kubectl delete pod client db --wait=false")


def test_drains_go_without_a_plan_if_the_fleet_says_so_and_leaving_names_what_stays(site):
    a, w = site.a, site.w
    on_w = {"kubernetes.io/hostname": "w"}
    everywhere = deployment(web_pod("everywhere")) | dict(kind="DaemonSet")
    create(a, everywhere, deployment(web_pod("solo", nodeSelector=on_w)), deployment(web_pod("other", nodeSelector=on_w)),
           thing("policy/v1", "PodDisruptionBudget", "solo", minAvailable=1, selector=dict(matchLabels=dict(app="solo"))))
    other = a.sh("stead kubectl rollout status deployment/other >&2; stead kubectl get pods -l app=other -o name")
    a.until("stead kubectl get pdb solo -o jsonpath={.status.currentHealthy} | grep 1")
    a.sh("stead config set plan-drains false")
    w.until("stead config get plan-drains")
    assert "no pod was evicted" not in refusal(w, "stead kubernetes drain --timeout 2s")
    a.until(f"! stead kubectl get {other}")
    a.sh("stead kubectl delete pdb solo")
    assert "DaemonSet" in w.sh("stead leave 2>&1")
