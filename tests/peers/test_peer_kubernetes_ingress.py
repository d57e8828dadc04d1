"""A fleet serves Ingresses and Services of the type LoadBalancer. The tests build on each other."""
import types
from typing import Iterator

import pytest

from harness.fleet import Fleet
from harness.kube_machines import booted
from originals import original
from test_peer_kubernetes_addons import create, thing, wait_for_pods, web_pod
from test_peer_kubernetes_enable import install_all

pytestmark = pytest.mark.slow
Site = types.SimpleNamespace

GET = "curl -fsm 5 -H Host:web.test"
SHOWS = "test \"$(stead kubectl get ingress web -o jsonpath={{.status..ip}})\" = '{}'"
API = "curl -si --cacert /etc/stead/pki/kube-ca.pem --cert /root/kube-vulcand.pem https://127.0.0.1:2393/api/v1"
LIST_SECRETS = f"{API}/namespaces/stead-balancers/secrets"
COPIES = "test $(stead kubectl get secrets -n stead-balancers -o name | wc -l) = {}"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with booted(original("PEER_KUBE_APISERVER"), "a", "w") as (a, w):
        for machine in a, w:
            install_all(machine)
        Fleet(a, "--kubernetes /opt/kubernetes").join("worker", w)
        a.until("stead kubectl get serviceaccount default")
        create(a, web_pod("web", nodeName="a"))
        wait_for_pods(a, "web")
        yield Site(a=a, w=w)


def test_an_ingress_without_a_class_is_served(site: Site) -> None:
    site.a.sh("stead kubectl expose pod web --port=80 --type=LoadBalancer; stead kubectl create ingress web --rule='web.test/*=web:80'")
    assert site.w.until(f"{GET} {site.a.address}") == "hello"
    site.a.until(SHOWS.format(site.a.address))
    assert "port 443" in site.a.sh("stead firewall --for ufw")


def test_an_ingress_does_not_reach_loopback(site: Site) -> None:
    site.a.sh("stead kubectl create service externalname local --external-name localhost")
    for port, path in (8182, "/v2/status"), (10248, "/healthz"):
        site.a.sh(f"curl -fs localhost:{port}{path}; stead kubectl create ingress p{port} --rule='p{port}.test/*=local:{port}'")
        status = site.w.until(f"curl -so /dev/null -w %{{http_code}} -H Host:p{port}.test {site.a.address}{path} | grep -v 404")
        assert status in ("502", "503")
    site.a.until("stead status >/root/status && grep 'vulcand refuses k8s:default.local:' /root/status")
    assert "its address is loopback" in site.a.sh("stead vctl route ls -refused")
    site.a.sh("stead kubectl delete ingress p8182 p10248")


def test_a_named_worker_serves_the_floating_addresses(site: Site) -> None:
    site.a.sh("stead config set balancer-workers w")
    site.a.until(SHOWS.format(f"{site.a.address} {site.w.address}"))
    assert site.a.until(f"{GET} {site.w.address}") == "hello"
    site.a.sh("stead config set floating-address 10.0.0.100; stead config set floating-pool 10.0.0.112/28")
    site.a.until(SHOWS.format("10.0.0.100"))
    for address in "10.0.0.100", "10.0.0.112":
        assert site.w.until(f"{GET} {address}") == "hello"
    site.a.until("stead status")


def test_the_worker_reads_only_the_secrets_of_routes(site: Site) -> None:
    site.a.sh("stead kubectl create ingress tls --rule='tls.test/*=web:80,tls=used'")
    for secret, unit in ("unused", "ca"), ("used", "first"), ("used", "renewed"):
        site.a.sh(f"""cd /root; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout k -out c \
            -subj /OU={unit}/CN=tls.test -addext subjectAltName=DNS:tls.test
            stead kubectl create secret tls {secret} --cert c --key k --dry-run=client -o yaml | stead kubectl apply -f -""")
        if secret == "used":
            site.w.until(f"openssl s_client -connect 127.0.0.1:443 -servername tls.test </dev/null | grep 'OU *= *{unit}'")
    site.a.sh(COPIES.format(1))
    site.w.sh("cp /etc/stead/pki/kube-vulcand.pem /root")
    for path in "secrets", "configmaps", "namespaces/default/secrets/unused":
        assert " 403" in site.w.sh(f"{API}/{path}").splitlines()[0]
    for program, resource in ("vulcand", "ingresses"), ("vip", "services"):
        for machine, status in (site.a, 0), (site.w, 1):
            user = machine.sh(f"openssl x509 -noout -subject -in /etc/stead/pki/kube-{program}.pem").split("=")[-1].strip()
            site.a.sh(f"stead kubectl auth can-i patch {resource} --subresource=status --as={user}", status=status)
    assert "forbidden" not in site.w.sh("journalctl -u stead-vulcand -u stead-vip --since=-10s")


def test_an_internal_class_has_its_own_floating_address(site: Site) -> None:
    parameters = {"kind": "ConfigMap", "scope": "Namespace", "namespace": "kube-system", "name": "internal"}
    create(site.a, thing("networking.k8s.io/v1", "IngressClass", "internal", controller="stead/vulcand", parameters=parameters))
    site.a.sh("""stead config set internal-address 10.0.0.101; stead config set floating-address 10.0.0.100,10.0.0.101
        stead kubectl create ingress inner --class internal --rule='inner.test/*=web:80'
        stead kubectl -n kube-system create configmap internal --from-literal bind-address=10.0.0.101""")
    for machine in site.a, site.w:
        machine.until("stead vctl route ls | grep 'inner.test.*10.0.0.101'")
    assert site.w.until("curl -fsm 5 -H Host:inner.test 10.0.0.101") == "hello"
    for address in "10.0.0.100", site.a.address, site.w.address:
        assert site.w.until(f"curl -so /dev/null -w %{{http_code}} -H Host:inner.test {address}") == "404"
    site.a.sh(SHOWS.format("10.0.0.100"))


def test_a_lost_claim_is_a_note_and_no_problem(site: Site) -> None:
    site.a.sh("stead kubectl create namespace late; stead kubectl -n late create ingress web --rule='web.test/x*=web:80'")
    assert "the namespace default has claimed" in site.w.until("stead vctl route ls -refused | grep late/web")
    site.a.until("stead status >/root/status && grep 'vulcand refuses Ingress late/web' /root/status")
    site.a.sh("stead kubectl -n stead-balancers get configmaps -o custom-columns=H:.data.stead-host,O:.data.stead-owner | grep 'web.test *default'")


def test_a_vulcand_without_routes_gives_way(site: Site) -> None:
    """It reaches the API server through the agent, and would otherwise serve its copy of the routes."""
    site.a.sh("""systemctl kill -s STOP stead-fleet; trap 'systemctl kill -s CONT stead-fleet' EXIT
        systemctl stop stead-vulcand; rm /var/lib/stead-vulcand/kubernetes-copy
        systemctl start stead-vulcand; curl -f localhost:8182/v2/status; curl -i localhost:8182/v2/ready | grep ' 503'
        ! ip address | grep 10.0.0.100""")
    site.a.until("curl -f localhost:8182/v2/ready")


def test_the_servers_restore_a_deleted_binding(site: Site) -> None:
    site.a.sh("stead kubectl delete clusterrolebinding stead:vulcand-reader:fleet")
    site.a.until("sleep 3; stead kubectl get clusterrolebinding stead:vulcand-reader:fleet")


def test_its_certificate_loses_its_rights(site: Site) -> None:
    assert " 200" in site.w.sh(f"{LIST_SECRETS} | head -1")
    site.a.sh("stead config unset balancer-workers")
    site.w.until(f"{LIST_SECRETS} | grep '^HTTP.* 403'")
    site.a.until(COPIES.format(0))


def test_only_an_administrator_opens_other_ports(site: Site) -> None:
    group, schema = "gateway.networking.k8s.io", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    definition = thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"gateways.{group}", group=group, scope="Namespaced",
                       names=dict(kind="Gateway", plural="gateways"),
                       versions=[dict(name="v1", served=True, storage=True, schema=dict(openAPIV3Schema=schema))])
    definition["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved"}
    create(site.a, definition)
    site.a.until("stead kubectl get gateways")
    site.a.sh("stead kubectl create role g --verb=create --resource=gateways; stead kubectl create rolebinding g --role=g --user=ann")
    for port, options, status in (22, "", 0), (443, "--as=ann", 0), (22, "--as=ann", 1):
        gateway = thing(f"{group}/v1", "Gateway", "g", listeners=[dict(port=port)])
        done = create(site.a, gateway, options=f"--dry-run=server {options}", status=status)
    assert "only an administrator" in done.stderr
