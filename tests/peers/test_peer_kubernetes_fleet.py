"""`stead init --kubernetes` and `stead join` on machines that boot systemd: a server and a worker."""
import json
import shutil

import pytest

from harness.fleet import Fleet, refusal
from harness.kube_machines import booted, install
from harness.kubelet import beside, container
from harness.monitored import issue_scraper
from originals import original

pytestmark = pytest.mark.slow
PKI = "/etc/stead/pki"
API = "https://127.0.0.1:2393"


@pytest.fixture(scope="module")
def machines():
    """The server has the programs in /opt/kubernetes, and the worker has its two in /opt/node."""
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    programs = beside(apiserver)
    with booted(apiserver, "a", "w") as (server, worker):
        install(server, "opt/kubernetes", apiserver, kubectl, *programs.values())
        install(worker, "opt/node", programs["kubelet"], programs["kube-proxy"])
        server.sh("ln -s /opt/kubernetes/kubectl /usr/local/bin/")
        yield server, worker


def is_untouched(machine):
    return not any((machine.root / path).exists() for path in ("etc/stead/pki", "var/lib/stead-fleet/machine.json"))


def test_init_refuses_before_any_change(machines):
    server, _ = machines
    server.sh("ln -s /opt/kubernetes /root/closed")
    for options, message in {
        "/opt": "/opt lacks these programs of Kubernetes: kube-apiserver, kube-controller-manager, kube-scheduler, kubelet, kube-proxy",
        "opt/kubernetes": "absolute path",
        "''": "absolute path",
        "'/opt/a b'": "absolute path",
        "/root/closed": "/root is closed to others",
        "/opt/kubernetes --services flannel": "needs flannel and skydns",
        "/opt/kubernetes --services flannel,skydns,kubelet": "'kubelet' is none of",
        "/opt/kubernetes --cert-ttl 9m": "at least 10m",
        "/opt/kubernetes --pod-network 10.96.0.0/14": "overlaps",
    }.items():
        assert message in refusal(server, f"stead init --kubernetes {options}")
    server.sh("systemd-run --unit=taken busybox httpd -f -p 127.0.0.1:2393")
    server.until("curl -s 127.0.0.1:2393")
    assert "another program listens on 127.0.0.1:2393" in refusal(server, "stead init --kubernetes /opt/kubernetes")
    server.sh("systemctl stop taken")
    assert is_untouched(server)


@pytest.fixture(scope="module")
def cluster(machines):
    server, worker = machines
    fleet = Fleet(server, "--kubernetes /opt/kubernetes")
    line = fleet.join_line["worker"]
    assert "/opt/kubernetes lacks these programs of Kubernetes: kubelet, kube-proxy;" in refusal(worker, line)
    assert is_untouched(worker)
    worker.sh(f"{line} --kubernetes /opt/node")
    return server, worker, fleet


def status(machine, identity, url, options="", ca="kube-ca"):
    """The HTTP status of a request with that certificate, which is 0 if TLS fails."""
    return int(machine.sh(f"curl -s -m 60 -o /root/body -w '%{{http_code}}' --cacert {PKI}/{ca}.pem --cert {PKI}/{identity}.pem "
                          f"-H 'Content-Type: application/json' {options} {url}", status=None))


def test_a_deployment_answers_through_its_service_by_name(cluster):
    server, _, _ = cluster
    assert [row.split()[:2] for row in server.sh("kubectl get nodes --no-headers").splitlines()] == [["a", "Ready"], ["w", "Ready"]]
    for name, node in ("web", "w"), ("client", "a"):
        labels = dict(app=name)
        main = container(f"echo {name} >/www/index.html; exec busybox httpd -f -h /www", image="example.com/web:1.0")
        spec = dict(containers=[main], nodeSelector={"kubernetes.io/hostname": node})
        server.sh("kubectl create -f -", stdin=json.dumps(dict(
            apiVersion="apps/v1", kind="Deployment", metadata=dict(name=name),
            spec=dict(selector=dict(matchLabels=labels), template=dict(metadata=dict(labels=labels), spec=spec)))))
    server.sh("kubectl expose deployment web --port=80")
    for client, host in ("client", "web"), ("web", "web.default.svc.skydns.local"):
        assert server.until(f"kubectl exec deploy/{client} -- busybox timeout 20 busybox wget -qO- http://{host}/") == "web"


def test_a_running_pod_resolves_names_after_its_machine_has_moved(cluster):
    server, worker, _ = cluster
    for old, new in ("10.0.0.2", "10.0.0.22"), ("10.0.0.22", "10.0.0.2"):
        worker.sh(f"""route=$(ip route show default); ip address del {old}/24 dev eth0; ip address add {new}/24 dev eth0
            ip route add $route; stead move""")
        assert server.until("kubectl exec deploy/web -- busybox timeout 20 busybox wget -qO- http://web/") == "web"
        server.until("stead status")


def test_a_crashing_pod_degrades_the_fleet_and_has_a_log(cluster):
    server, _, _ = cluster
    spec = dict(containers=[container("echo boom; exit 1", image="example.com/web:1.0")], nodeName="w")
    server.until("kubectl get serviceaccount default")
    server.sh("kubectl create -f -", stdin=json.dumps(dict(apiVersion="v1", kind="Pod", metadata=dict(name="crash"), spec=spec)))
    server.until("kubectl get pod crash | grep -E 'Error +[2-9]'")
    said = server.sh("stead status || true; stead logs default/crash; kubectl delete pod crash")
    assert "PROBLEM  w: the application default/crash" in said and "boom" in said


def test_a_setting_reaches_each_kubelet(cluster):
    server, _, _ = cluster
    server.sh("stead config set kubelet.maxPods 50")
    server.until("kubectl get nodes -o jsonpath={..capacity.pods} | grep -x '50 50'")


def test_the_agents_pass_on_the_metrics_of_kubernetes(cluster):
    server, _, fleet = cluster
    scraper = issue_scraper(fleet, server)
    prefixes = {"rkt-cri": "rkt_cri_", "kube-apiserver": "apiserver_request_total", "kubelet": "kubelet_", "kube-proxy": "kubeproxy_",
                "kube-scheduler": "scheduler_", "kube-controller-manager": "workqueue_", "csi": "csi_"}
    groups = [group for group in json.loads(server.sh("stead status --prometheus")) if group["labels"]["job"] in prefixes]
    assert len(groups) == 11
    for group in groups:
        page = server.sh(f"curl -sSk --fail-with-body {scraper} https://{group['targets'][0]}{group['labels']['__metrics_path__']}")
        assert prefixes[group["labels"]["job"]] in page


def test_doctor_names_a_network_that_takes_the_place_of_the_fleets(cluster):
    _, worker, _ = cluster
    said = worker.sh("cd /etc/cni/net.d; cp 10-pods.conflist 05-other.conflist; stead doctor || true; rm 05-other.conflist")
    assert "05-other.conflist comes before" in said and "comes before" not in worker.sh("stead doctor", status=None)


def test_a_worker_is_its_own_node_and_nothing_else(cluster):
    _, worker, _ = cluster
    assert status(worker, "kubelet", f"{API}/api/v1/nodes/w") == 200
    assert status(worker, "kubelet-server", f"{API}/api") == 401
    for identity in "kubelet", "kube-proxy", "kube-skydns", "kube-flannel", "kube-csi":
        assert status(worker, identity, f"{API}/api/v1/secrets") == 403
        assert status(worker, identity, f"{API}/api/v1/nodes/a", "-X DELETE") == 403
    csr = worker.sh("openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /root/key.pem "
                    "-subj /O=system:masters/CN=system:node:a -addext subjectAltName=IP:10.0.0.1")

    def sign(identity):
        (worker.root / "root/request").write_text(json.dumps(dict(csrs={identity: csr})))
        return status(worker, "machine", "https://10.0.0.1:2390/v1/sign", "-d @/root/request", ca="ca")

    for identity in "kube-admin", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-etcd", "kube-exec", "kube-provisioner":
        assert sign(identity) == 403
    assert sign("kubelet") == 200
    cert = json.loads(worker.sh("cat /root/body"))["certs"]["kubelet"]
    assert worker.sh("openssl x509 -noout -subject -nameopt RFC2253 -ext subjectAltName", stdin=cert).split() == [
        "subject=CN=system:node:w,O=system:nodes", "X509v3", "Subject", "Alternative", "Name:", "IP", "Address:10.0.0.2"]
    for path in "account-key", "kubernetes/transit", "kubernetes/run":
        assert status(worker, "machine", f"https://10.0.0.1:2390/v1/{path}", "-d {}", ca="ca") == 403


def test_the_certificates_of_kubernetes_and_of_the_fleet_are_no_good_to_each_other(cluster):
    server, _, _ = cluster
    etcd = "https://127.0.0.1:2379/version"
    assert status(server, "client", etcd, ca="ca") == 200
    for identity in "kube-admin", "kube-apiserver", "kubelet":
        assert status(server, identity, etcd, ca="ca") == 0
        assert status(server, identity, "https://10.0.0.1:2390/v1/roster", "-d {}", ca="ca") == 401
    assert status(server, "kube-admin", f"{API}/api") == 200
    assert status(server, "kube-admin", f"{API}/api", ca="ca") == 0
    for identity in "client", "agent", "kube-etcd":
        assert status(server, identity, f"{API}/api") == 401
    get = f"stead etcdctl --cert {PKI}/kube-etcd.pem --key {PKI}/kube-etcd.pem get --keys-only"
    assert server.sh(f"{get} /stead/kubernetes/minions/w") == "/stead/kubernetes/minions/w"
    assert "permission denied" in refusal(server, f"{get} /stead/fleet/settings")


def test_kubelet_serves_its_renewed_certificate(cluster):
    server, _, _ = cluster
    server.sh(f"rm {PKI}/kubelet-server.pem")
    served = "openssl s_client -connect 10.0.0.1:10250 </dev/null 2>/dev/null | openssl x509"
    server.until(f'new=$(openssl x509 -in {PKI}/kubelet-server.pem); [ "$({served})" = "$new" ]')


def test_a_program_that_runs_but_does_not_serve_is_not_healthy(cluster):
    server, _, _ = cluster
    for unit in "stead-kube-apiserver", "stead-kube-scheduler", "stead-kubelet", "stead-kube-proxy":
        server.sh(f"stead ready --wait 4m; systemctl kill --kill-whom=main -s STOP {unit}")
        message = server.sh("stead status", status=None)
        server.sh(f"systemctl kill --kill-whom=main -s CONT {unit}")
        assert f"{unit} is not ready" in message
    server.sh("stead ready --wait 4m")


def test_a_removed_machine_loses_its_node_and_cannot_make_another(cluster):
    server, worker, _ = cluster
    server.sh("stead remove --force w")
    assert server.sh("kubectl get nodes -o name") == "node/a"
    assert status(worker, "kubelet", "https://10.0.0.1:6443/api/v1/nodes", """-d '{"metadata": {"name": "w"}}'""") == 403
    assert "a Node is made by 'stead join'" in worker.sh("cat /root/body")
    worker.sh("stead leave --local")
    assert worker.sh("systemctl is-active stead-kubelet", status=None) == "inactive"
    assert worker.sh(f"find {PKI} /etc/stead/kubernetes -type f") == ""


def test_the_api_server_reaches_etcd_after_the_ca_is_rotated(cluster):
    server, _, _ = cluster
    server.sh("stead rotate-ca; systemctl restart stead-etcd")
    server.until("kubectl --request-timeout=5s label --overwrite node a rotated=yes")
    server.sh("stead ready --wait 4m")


def test_a_restore_brings_the_cluster_back_on_another_machine(cluster):
    server, blank, fleet = cluster
    blank.sh("stead leave --local")
    server.sh("install -d -o 1234 /home/ada")
    server.sh(f"setpriv --reuid=1234 --regid=1234 --clear-groups env -C /home/ada HOME=/home/ada {server.sh('stead login')} -",
              stdin=fleet.root_token)
    assert "person:" in server.sh("kubectl get clusterrolebindings -o wide")
    server.sh("kubectl create secret generic kept --from-literal=word=hello; cp $(stead backup) /root/backup")
    token = server.sh("kubectl create token default")
    shutil.copy(server.root / "root/backup", blank.root / "root")
    server.poweroff()
    install(blank, "opt/all", *(server.root / "opt/kubernetes").iterdir())
    blank.sh("stead restore --kubernetes /opt/all /root/backup", stdin="\n".join(fleet.keys) + "\n")
    assert blank.sh("/opt/all/kubectl get nodes --no-headers").split()[:2] == ["w", "Ready"]
    assert blank.sh("/opt/all/kubectl get secret kept -o jsonpath={.data.word} | base64 -d") == "hello"
    assert "person:" not in blank.sh("/opt/all/kubectl get clusterrolebindings -o wide")
    whoami = f"/opt/all/kubectl --kubeconfig=/dev/null -s {API} --certificate-authority={PKI}/kube-ca.pem --token={token} auth whoami"
    assert "system:serviceaccount:default:default" in blank.sh(whoami)
