"""A Kubernetes cluster of Nodes, on our etcd.

    with Node() as node:
        cluster = Cluster(node, kube_apiserver, kubectl)
        cluster.apply(pod("hello", container("echo hello")))
        cluster.phase("hello", "Succeeded")
        assert cluster.kubectl("logs", "hello") == "hello\\n"

The control plane is on the first node, and ends with it. join() adds another node of its Lan. The cluster has no DNS of its own,
and the API server has no service.
"""
import json
import pathlib
import subprocess

from harness.kubernetes_server import ApiServer
from harness.node import CGROUPS, PATIENCE_S

PROGRAMS = ["kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"]  # They are beside kube-apiserver.
NAMESPACE = "/api/v1/namespaces/default"
WAITS = "trap 'exit 0' TERM; while :; do sleep 1000 & wait; done"

# kubelet writes these settings of the whole machine where they differ, so a plain file covers each. A user namespace may
# mount proc only while one mount of it has nothing covered.
SETUP = f"""
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \\
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    path=/proc/sys/${{setting%=*}}
    echo "${{setting#*=}}" >"/run/${{path##*/}}"
    mount --bind "/run/${{path##*/}}" "$path"
    [ "$(stat -f -c %T "$path")" = tmpfs ]
done
mkdir /run/proc
mount -t proc proc /run/proc
cd {CGROUPS}
for hierarchy in */; do mkdir "$hierarchy/pods"; done
for file in cpuset.cpus cpuset.mems; do cat cpuset/$file >cpuset/pods/$file; done
"""
# The disk is shared with whatever else runs here, so its free space must not matter. Short periods keep the tests short.
KUBELET = dict(
    apiVersion="kubelet.config.k8s.io/v1beta1", kind="KubeletConfiguration", cgroupDriver="cgroupfs", cgroupRoot="/pods",
    resolvConf="", clusterDomain="cluster.local", authorization=dict(mode="AlwaysAllow"), oomScoreAdj=0,
    failSwapOn=False, imageGCHighThresholdPercent=100, evictionHard={"memory.available": "100Mi", "nodefs.available": "1Mi"},
    containerLogMaxSize="100Ki", containerLogMonitorInterval="3s", syncFrequency="10s", volumeStatsAggPeriod="5s",
    volumePluginDir="/var/lib/plugins")


def container(script=WAITS, name="main", **fields):
    return dict(name=name, image="busybox", imagePullPolicy="IfNotPresent", command=["sh", "-c", script]) | fields


def pod(name, *containers, **spec):
    return dict(apiVersion="v1", kind="Pod", metadata=dict(name=name), spec=dict(containers=containers, restartPolicy="Never") | spec)


def beside(apiserver):
    return {name: pathlib.Path(apiserver).with_name(name) for name in PROGRAMS}


class Cluster:
    def __init__(self, node, apiserver, kubectl):
        self.programs = beside(apiserver)
        self.node, self.kubectl_path, self.config = node, kubectl, node.dir / "kubeconfig"
        self.api = api = node.enter_context(ApiServer(apiserver))
        self.url = f"https://{node.address}:{api.port}"
        api.pki.issue("server", "server", san=f"IP:127.0.0.1,DNS:localhost,IP:{node.address},IP:10.96.0.1")
        api.args = ["--bind-address=0.0.0.0", "--allow-privileged", "--kubelet-preferred-address-types=InternalIP",
                    f"--kubelet-client-certificate={api.admin_cert}", f"--kubelet-client-key={api.admin_key}"]
        api.etcd.start()
        api.start(PATIENCE_S)
        self.write_kubeconfig()
        controller = ["--leader-elect=false", "--secure-port=0"]
        self.start(node, "kube-controller-manager", *controller, f"--service-account-private-key-file={api.signing_key}",
                   f"--root-ca-file={api.pki.ca}", "--flex-volume-plugin-dir=/var/lib/plugins")
        self.start(node, "kube-scheduler", *controller)
        self.join(node)
        node.until(lambda: self.get(f"{NAMESPACE}/serviceaccounts/default") and self.get(f"{NAMESPACE}/configmaps/kube-root-ca.crt"))

    def start(self, node, name, *flags):
        node.start(name, self.programs[name], f"--kubeconfig={self.config}", *flags)

    def join(self, node):
        """Pods take their own node as their name server."""
        node.shell(SETUP)
        (node.dir / "kubelet.json").write_text(json.dumps(dict(
            KUBELET, containerRuntimeEndpoint=f"unix://{node.socket}", clusterDNS=[node.address],
            authentication=dict(x509=dict(clientCAFile=str(self.api.pki.ca))))))
        # With another limit of connections, kube-proxy too would write a setting of the whole machine. The files for its
        # timeouts are missing until the module nf_conntrack is loaded.
        self.start(node, "kube-proxy", "--proxy-mode=iptables", "--cluster-cidr=10.244.0.0/16", "--oom-score-adj=0",
                   "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
        self.start(node, "kubelet", "--config=kubelet.json", f"--node-ip={node.address}")
        node.until(lambda: (found := self.get(f"/api/v1/nodes/{node.name}")) and not found["spec"].get("taints"))

    def write_kubeconfig(self):
        api = self.api
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [dict(name="test", cluster={"server": self.url, "certificate-authority": str(api.pki.ca)})],
            "users": [dict(name="admin", user={"client-certificate": str(api.admin_cert), "client-key": str(api.admin_key)})],
            "contexts": [dict(name="test", context=dict(cluster="test", user="admin"))]}))

    def argv(self, *args):
        return [self.kubectl_path, f"--kubeconfig={self.config}", f"--cache-dir={self.node.dir}/cache", *args]

    def attempt(self, *args, stdin="", env=None):
        return subprocess.run(self.argv(*args), input=stdin, capture_output=True, text=True, timeout=PATIENCE_S, env=env or {})

    def kubectl(self, *args, **how):
        done = self.attempt(*args, **how)
        assert done.returncode == 0, f"kubectl {args}: {done.stdout}{done.stderr}"
        return done.stdout

    def apply(self, *objects):
        self.kubectl("create", "--validate=false", "-f-", stdin=json.dumps(dict(apiVersion="v1", kind="List", items=objects)))

    def sh(self, name, script):
        return self.kubectl("exec", name, "--", "sh", "-c", script)

    def get(self, path):
        """The object, or None if it does not exist. Polling with kubectl would take most of the CPU."""
        with self.api.open("GET", path) as response:
            body = response.read()
        assert response.status in (200, 404), body
        return json.loads(body) if response.status == 200 else None

    def status(self, name, holds=lambda status: True):
        """Waits until the pod's status has the fields that holds() reads and satisfies it, and returns the status."""
        seen = [None]

        def check():
            seen[0] = self.get(f"{NAMESPACE}/pods/{name}")["status"]
            try:
                return holds(seen[0]) and seen[0]
            except LookupError:
                return False
        try:
            return self.node.until(check, 1)
        except AssertionError as error:
            raise AssertionError(f"pod {name}: {error}: {json.dumps(seen[0], indent=1)}") from None

    def phase(self, name, phase):
        status = self.status(name, lambda status: status["phase"] in (phase, "Succeeded", "Failed"))
        assert status["phase"] == phase, status
        return status
