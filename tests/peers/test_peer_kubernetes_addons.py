"""A dual-stack fleet that downloads Kubernetes from a mirror on loopback: what charts expect of it, drains, and an upgrade."""
import base64
import json
import types

import pytest

from harness.fleet import Fleet, refusal
from harness.kube_machines import booted, publish
from harness.kube_objects import create, deployment, thing, wait_for_pods, web_pod
from harness.kubelet import container, pod
from originals import original

pytestmark = pytest.mark.slow
OLD, NEW = "v1.33.4", "v1.34.3"
SOURCE = "http://127.0.0.1:8099/"
INIT = f"--kubernetes={OLD} --kubernetes-source {SOURCE} --kubernetes-disable metrics-server --pod-network 10.8.0.0/16,fd01::/48"
GET = "stead kubectl exec {} -- busybox timeout 5 busybox wget -qO- http://{}/"


@pytest.fixture(scope="module")
def site():
    """Only the server can reach the mirror."""
    old, new, kubectl = original("PEER_KUBE_APISERVER_1_33"), original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    with booted(new, "a", "w") as (a, w):
        for n, machine in enumerate((a, w), 1):
            machine.sh(f"ip address add fd00::{n}/64 dev eth0 nodad; ip route add default via fd00::254")
        publish(a, NEW, new, kubectl)
        a.sh("systemd-run --unit=mirror busybox httpd -f -p 127.0.0.1:8099 -h /srv")
        yield types.SimpleNamespace(a=a, w=w, mirror=publish(a, OLD, old, kubectl))


def test_a_bad_download_changes_nothing(site):
    checksum = site.mirror / "kube-apiserver.sha256"
    good = checksum.read_text()
    for text, options, message in [
        ("0" * 64, "", "kube-apiserver does not have its published checksum"),
        ("<html>", "", "does not begin with a SHA-256 checksum"),
        (good, f"--kubernetes-source {SOURCE}none", "404"),
        (good, "--kubernetes-source http://10.0.0.1:8099", "begins with https://"),
        (good, "--kubernetes=1.29.0", "v1.30 or later"),
        (good, "--kubernetes-disable dns", "none of the addons"),
    ]:
        checksum.write_text(text)
        assert message in refusal(site.a, f"stead init {INIT} {options}")
    checksum.write_text(f"{good.upper()}  kube-apiserver\r\n")
    assert site.a.sh("find /var/lib/stead-kubernetes -type f; test ! -e /etc/stead/pki") == ""


@pytest.fixture(scope="module")
def cluster(site):
    site.fleet = Fleet(site.a, INIT)
    site.fleet.join("worker", site.w)
    site.a.until("stead kubectl get serviceaccount default")
    create(site.a, web_pod("web", nodeName="w"), web_pod("near", nodeName="w"), web_pod("far", nodeName="a"),
           thing("v1", "Service", "web", selector=dict(app="web"), ports=[dict(port=80)], ipFamilyPolicy="RequireDualStack"))
    wait_for_pods(site.a, "web", "near", "far")
    return site


def test_a_worker_gets_its_programs_from_the_server(cluster):
    assert cluster.w.sh(f"ls /var/lib/stead-kubernetes/{OLD}").split() == ["kube-proxy", "kubelet"]
    assert "nothing has changed" in cluster.a.sh(f"stead init {INIT}")


def test_repair_gets_lost_programs_again(cluster):
    lost = f"/var/lib/stead-kubernetes/{OLD}/kube-proxy"
    assert "programs are missing" in cluster.w.sh(f"systemctl stop stead-kube-proxy; rm {lost}; stead doctor", status=None)
    cluster.w.sh(f"stead repair; test -x {lost}; stead ready --wait 4m")


def test_nodes_have_their_subnets_addresses_and_labels(cluster):
    for n, machine, role in (1, cluster.a, "control-plane"), (2, cluster.w, "worker"):
        node = json.loads(cluster.a.sh(f"stead kubectl get node {machine.name} -o json"))
        subnets = machine.sh(". /run/flannel/subnet.env; echo ${FLANNEL_SUBNET/.1\\//.0/} ${FLANNEL_IPV6_SUBNET/::1/::}")
        assert node["spec"]["podCIDRs"] == subnets.split()
        assert [row["address"] for row in node["status"]["addresses"]] == [f"10.0.0.{n}", f"fd00::{n}", machine.name]
        assert {f"node-role.kubernetes.io/{role}", "kubernetes.io/os", "kubernetes.io/arch"} <= set(node["metadata"]["labels"])


def service_hosts(cluster):
    v4, v6 = cluster.a.sh("stead kubectl get service web -o jsonpath={.spec.clusterIPs[*]}").split()
    return v4, f"[{v6}]"


def test_a_service_responds_under_both_domains_and_in_both_families(cluster):
    for host in "web", "web.default.svc.cluster.local", "web.default.svc.skydns.local", *service_hosts(cluster):
        assert cluster.a.until(GET.format("far", host)) == "hello"
    lookup = "busybox nslookup -type=a kubernetes.default.svc.cluster.local kube-dns.kube-system.svc.cluster.local"
    assert "10.96.0.1\n" in cluster.a.sh(f"stead kubectl exec near -- {lookup}") + "\n"


def test_a_network_policy_is_enforced(cluster):
    for allowed, denied in ("far", "near"), ("near", "far"):
        create(cluster.a, thing("networking.k8s.io/v1", "NetworkPolicy", "web", podSelector=dict(matchLabels=dict(app="web")),
                                ingress=[{"from": [dict(podSelector=dict(matchLabels=dict(app=allowed)))]}]))
        for host in service_hosts(cluster):
            cluster.a.until("! " + GET.format(denied, host))
            assert cluster.a.sh(GET.format(allowed, host)) == "hello"
        cluster.a.sh("stead kubectl delete networkpolicy web")


def test_an_approved_request_is_signed_but_cannot_speak_for_others(cluster):
    a, name = cluster.a, "stead:kube-apiserver"
    csr = a.sh(f"openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /root/key.pem -subj /CN={name}")
    create(a, thing("certificates.k8s.io/v1", "CertificateSigningRequest", "one", request=base64.b64encode(csr.encode()).decode(),
                    signerName="kubernetes.io/kube-apiserver-client", usages=["client auth"]))
    a.sh("stead kubectl certificate approve one")
    a.until("stead kubectl get csr one -o jsonpath={.status.certificate} | base64 -d | grep . >>/root/key.pem")
    for file, user in ("/root/key.pem", name), ("kube-proxy.pem", "system:kube-proxy"), ("kube-apiserver.pem", "ann"):
        review = a.sh(f"cd /etc/stead/pki; curl -fsS --cacert kube-ca.pem --cert {file} -H 'X-Remote-User: ann' --json {{}} "
                      "https://127.0.0.1:2393/apis/authentication.k8s.io/v1/selfsubjectreviews")
        assert json.loads(review)["status"]["userInfo"]["username"] == user


def test_only_an_administrator_reaches_the_host_through_a_pod(cluster):
    a, as_ann = cluster.a, "--as=ann --dry-run=server"
    a.sh("""stead kubectl create clusterrolebinding ann --clusterrole=edit --user=ann; stead kubectl create namespace open
        stead kubectl label namespace open pod-security.kubernetes.io/enforce=privileged""")
    contexts = dict(privileged=True), dict(capabilities=dict(add=["SYS_ADMIN"])), dict(seccompProfile=dict(type="Unconfined"))
    mains = [dict(ports=[dict(containerPort=1, hostPort=6443)]), dict(livenessProbe=dict(httpGet=dict(host="127.0.0.1", port=8182)))]
    pods = [web_pod("x", main) for main in mains + [dict(securityContext=context) for context in contexts]]
    pods += [web_pod("x", **spec) for spec in (dict(hostPID=True), dict(hostNetwork=True), dict(volumes=[dict(name="v", hostPath=dict(path="/"))]),
                                               dict(initContainers=[container(name="first", securityContext=contexts[0])]))]
    job = dict(spec=dict(template=dict(spec=pod("x", container(), hostIPC=True)["spec"])))
    bad = [*pods, *map(deployment, pods), thing("batch/v1", "CronJob", "x", schedule="@daily", jobTemplate=job)]
    said = create(a, *bad, options=as_ann, status=1)
    assert (said.stdout, said.stderr.count("only an administrator may use")) == ("", len(bad)), said.stderr
    create(a, *bad, options="--dry-run=server")
    create(a, *bad, options=f"{as_ann} -n open")
    good = web_pod("x", dict(ports=[dict(containerPort=80)], securityContext=dict(capabilities=dict(add=["CHOWN"])), livenessProbe=dict(tcpSocket=dict(port=80))))
    create(a, good, deployment(good), options=as_ann)
    assert "may use kube-system" in create(a, good, options=f"{as_ann} -n kube-system", status=1).stderr
    diverting = thing("v1", "Service", "etcd", ports=[dict(port=2379)], externalIPs=[a.address])
    assert "may use externalIPs" in create(a, diverting, options=f"{as_ann} -n open", status=1).stderr
    create(a, thing("v1", "Service", "plain", ports=[dict(port=80)]), options=as_ann)
    create(a, deployment(web_pod("host", hostPID=True, nodeSelector=dict(no="where"))))
    a.until("stead kubectl get pods -l app=host -o name | grep .")
    a.sh("stead kubectl --as=ann label deployment host seen=yes")
    assert "only an administrator" in refusal(a, "stead kubectl --as=ann set image deployment/host main=other")
    a.sh("stead kubectl delete deployment host")


def test_a_pod_mounts_a_claim_and_the_secrets_of_its_namespace(cluster):
    def mounting(name, space, *more):
        volumes = [dict(name="secret", csi=dict(driver="vault.stead", volumeAttributes=dict(path=f"secret/kubernetes/{space}/db"))), *more]
        cluster.fleet.vault(cluster.a, f"kv put secret/kubernetes/{space}/db password=of-{space}")
        return web_pod(name, dict(volumeMounts=[dict(name=v["name"], mountPath=f"/{v['name']}") for v in volumes]), volumes=volumes,
                       nodeSelector={"kubernetes.io/hostname": "w"})

    create(cluster.a, thing("v1", "PersistentVolumeClaim", "data", accessModes=["ReadWriteOnce"], resources=dict(requests=dict(storage="1Mi"))),
           mounting("own", "default", dict(name="data", persistentVolumeClaim=dict(claimName="data"))), mounting("other", "open"))
    wait_for_pods(cluster.a, "own")
    cluster.a.sh("stead kubectl exec own -- busybox cp -L /secret/password /data/copy")
    assert cluster.w.sh("find /var/lib/stead-csi -name copy | xargs cat") == "of-default"
    cluster.a.until("stead kubectl events --for pod/other | grep 'permission denied'")
    cluster.a.sh("stead kubectl delete pod own other; stead kubectl delete pvc data")
    cluster.w.until("! find /var/lib/stead-csi -name copy | grep .")


def test_secrets_are_encrypted_and_a_running_api_server_needs_no_vault(cluster):
    a, read = cluster.a, "stead kubectl --request-timeout=10s get secret word -o jsonpath={.data.is} | base64 -d | grep -x bacon"
    cluster.fleet.vault(a, "operator seal")
    a.sh(f"systemctl restart stead-fleet; stead kubectl create secret generic word --from-literal=is=bacon; {read}")
    stored = a.sh("stead etcdctl get /stead/kubernetes/secrets/default/word | grep -ao -e bacon -e k8s:enc:kms:v2")
    assert stored == "k8s:enc:kms:v2"
    cluster.fleet.unseal(a)
    a.sh("stead ready --wait 4m")


def test_a_command_survives_the_renewal_of_kubelets_certificates(cluster):
    a, w, pid = cluster.a, cluster.w, "systemctl show -p MainPID stead-kubelet"
    script = "echo >/began; until [ -e /go ]; do echo working; busybox sleep 1; done; echo >/ended"
    a.sh(f"systemd-run --unit=migration stead kubectl exec web -- sh -c '{script}'")
    a.until("stead kubectl exec web -- busybox cat /began")
    before = w.sh(f"rm /etc/stead/pki/kubelet.pem; {pid}")
    w.until("test -e /etc/stead/pki/kubelet.pem; flock /run/stead-fleet/certificates* true")
    assert w.sh(pid) == before and a.sh("systemctl is-active migration") == "active"
    w.sh("rm /etc/stead/pki/kubelet-server.pem")
    a.until("! systemctl is-active migration")
    a.until("stead kubectl exec web -- sh -c 'echo >/go; test -e /ended'")


def test_a_kubelet_with_the_flags_of_release_0_3_restarts_for_its_certificate(cluster):
    w, pid = cluster.w, "systemctl show -p MainPID stead-kubelet"
    before = w.sh(f"{pid}; cd /etc/stead; sed -i.kept /^KUBELET_FLAGS=/d kubernetes.env; rm pki/kubelet.pem")
    w.until(f"[ $({pid}) != {before} ]")
    w.sh("mv /etc/stead/kubernetes.env{.kept,}; systemctl restart stead-kubelet; stead ready --wait 4m")


def test_enable_restores_a_deleted_node_and_restarts_no_other_machine(cluster):
    pids = "systemctl show -p MainPID stead-kubelet stead-fleet"
    before = cluster.w.sh(pids), cluster.a.sh("stead kubectl get node a -o jsonpath={.spec.podCIDRs}")
    create(cluster.a, *(dict(apiVersion="v1", kind="Secret", metadata=dict(name=f"s{n}")) for n in range(200)))
    assert "200 are done" in cluster.a.sh("stead kubectl delete node a; stead kubernetes enable 2>&1")
    assert (cluster.w.sh(pids), cluster.a.sh("stead kubectl get node a -o jsonpath={.spec.podCIDRs}")) == before
    wait_for_pods(cluster.a, "far")


def is_cordoned(cluster):
    return cluster.a.sh("stead kubectl get node w -o jsonpath={.spec.unschedulable}") == "true"


def test_a_server_restarts_its_other_programs_as_the_old_version_until_its_turn(cluster):
    a = cluster.a
    create(a, deployment(web_pod("held", nodeSelector={"kubernetes.io/hostname": "a"})),
           thing("policy/v1", "PodDisruptionBudget", "held", minAvailable=1, selector=dict(matchLabels=dict(app="held"))))
    a.sh("stead kubectl rollout status deployment/held")
    assert "disruption budget" in a.run("stead", "kubernetes", "upgrade", NEW, "--drain-timeout=1s", status=1, timeout=900).stderr
    a.sh("stead kubectl delete deployment,pdb held; systemctl restart stead-kube-scheduler; stead ready --wait 4m")
    for unit, version in ("apiserver", NEW), ("scheduler", OLD):
        assert version in a.sh(f"readlink /proc/$(systemctl show -P MainPID stead-kube-{unit})/exe")
    assert "cannot go back" in refusal(a, f"stead kubernetes upgrade {OLD}")


def test_an_upgrade_waits_for_a_disruption_budget(cluster):
    a, versions = cluster.a, "stead kubectl get nodes -o jsonpath={..kubeletVersion} | grep -o 'v1[.0-9]*'"
    create(a, deployment(web_pod("guarded", nodeSelector={"kubernetes.io/hostname": "w"})),
           thing("policy/v1", "PodDisruptionBudget", "guarded", minAvailable=1, selector=dict(matchLabels=dict(app="guarded"))))
    old = a.sh("stead kubectl rollout status deployment/guarded >&2; stead kubectl get pods -l app=guarded -o name")
    assert "disruption budget" in a.run("stead", "kubernetes", "upgrade", NEW, "--drain-timeout=5s", status=1, timeout=900).stderr
    assert a.sh(versions).split() == [NEW, OLD] and a.sh(f"stead kubectl get {old} -o name") == old
    cluster.w.sh("stead ready --wait 4m")
    assert not is_cordoned(cluster)
    pids = "systemctl show -p MainPID stead-kube-apiserver stead-kubelet"
    assert a.sh(pids) == a.sh(f"stead kubectl delete pdb guarded >&2; stead kubernetes upgrade {NEW} >&2; {pids}", timeout=900)
    assert a.sh(versions).split() == [NEW, NEW] and not is_cordoned(cluster)
    assert old not in a.sh("stead kubectl get pods -o name") and a.sh(GET.format("far", "web")) == "hello"
    assert a.sh("ls /var/lib/stead-kubernetes") == cluster.w.sh("ls /var/lib/stead-kubernetes") == NEW
    assert "cannot go back" in refusal(a, f"stead kubernetes upgrade {OLD}")


def test_a_drain_keeps_the_operators_cordon_and_awaits_replacements(cluster):
    cluster.a.sh("stead kubectl cordon w")
    create(cluster.a, deployment(web_pod("pinned", nodeName="w")))
    cluster.a.sh("stead kubectl rollout status deployment/pinned")
    cluster.w.sh("stead kubernetes drain")
    cluster.a.sh("stead kubectl delete deployment pinned")
    cluster.w.until("stead ready 2>&1 | grep 'guarded.* has 0 ready pods, and had 1'")
    cluster.a.sh("stead kubectl scale deployment guarded --replicas=0")
    cluster.w.sh("stead ready --wait 4m")
    assert is_cordoned(cluster) and "running" in cluster.w.sh("stead rkt list")
    said = cluster.w.sh("""dir=/var/lib/stead-fleet; cp -a $dir /root/state; mount -t tmpfs -o size=1m none $dir; cp -a /root/state/. $dir
        ! cp /dev/zero $dir; stead kubernetes drain --timeout 5s 2>&1; ! stead doctor; umount $dir""")
    assert "nothing will wait" in said and "du -sh /var/lib/stead-csi/*" in said
    assert "pvc-1 stays here" in cluster.w.sh("mkdir /var/lib/stead-csi/pvc-1; stead leave 2>&1")
    assert "running" not in cluster.w.sh("stead rkt list")
    assert "pods keep running" in cluster.a.sh("stead leave --end-fleet")
