"""flanneld enforces the network policies of a mock API server on real packets, between pods that the CNI plugins have connected."""
import concurrent.futures
import contextlib
import ctypes
import json
import os
import pathlib
import select
import socket
import struct
import subprocess
from typing import Any, Callable, Iterator

import pytest

from harness.kube_api import KubeApi
from harness.lan import Lan, Namespace, lacks
from harness.ring import program
from harness.wait import PATIENCE_S, until

pytestmark = [pytest.mark.skipif(bool(lacks("vxlan")), reason=lacks("vxlan") or ""),
              pytest.mark.skipif(not os.path.exists("/proc/sys/net/bridge"), reason="needs the module br_netfilter")]
TCP, UDP, SCTP = socket.IPPROTO_TCP, socket.IPPROTO_UDP, socket.IPPROTO_SCTP
LOST_S = 0.1  # A packet that is allowed arrives within the system call that sends it.
BOTH = ["Ingress", "Egress"]
TABLE = "table inet flannel-policy"


def within(net: Namespace, make: Callable[[], Any]) -> Any:
    def run() -> Any:
        with open(f"/proc/{net.anchor.pid}/ns/net") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0
        return make()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(run).result()


def arrives(source: Any, target: Any, address: str, port: int, protocol: int, wait_s: float) -> bool:
    """SCTP is sent as a bare header, because the kernel may lack its sockets."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    kind = {TCP: socket.SOCK_STREAM, UDP: socket.SOCK_DGRAM, SCTP: socket.SOCK_RAW}[protocol]
    client, server = (within(end.net, lambda: socket.socket(family, kind, protocol)) for end in (source, target))
    with client, server:
        client.setblocking(False)
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        server.bind(("", port))
        if address.startswith("fe80"):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        if protocol == TCP:
            server.listen()
            client.connect_ex((address, port))
        else:
            client.sendto(struct.pack("!HH8x", 1, port), (address, port if protocol == UDP else 0))
        return bool(select.select([server], [], [], wait_s)[0])


def allowed(source: Any, target: Any, port: int = 80, protocol: int = TCP, via: str = "") -> bool:
    return all(arrives(source, target, ip, port, protocol, PATIENCE_S) for ip in ([via] if via else [target.ip, target.ip6]))


def dropped(source: Any, target: Any, port: int = 80, protocol: int = TCP, via: str = "") -> bool:
    return not any(arrives(source, target, ip, port, protocol, LOST_S) for ip in ([via] if via else [target.ip, target.ip6]))


def app(name: str) -> dict[str, Any]:
    return {"podSelector": {"matchLabels": {"app": name}}}


def pod_object(name: str, node: str, *ips: str) -> dict[str, Any]:
    return {"metadata": {"namespace": "shop", "name": name, "uid": "u1", "labels": {"app": name}},
            "status": {"podIPs": [{"ip": ip} for ip in ips]},
            "spec": {"nodeName": node, "containers": [{"ports": [{"name": "http", "containerPort": 80}]}]}}


class Pod:
    def __init__(self, host: Any, name: str, kubernetes: bool = True, uid: str = "", namespace: str = "shop") -> None:
        """Without a UID, the plugin cannot name the pod to flanneld, as other plugins cannot."""
        self.net, plugins = host.lan.namespace(), pathlib.Path(program("flanneld")).parent / "rkt-plugins"
        self.net.shell("echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad")
        conf = {"cniVersion": "1.0.0", "name": "pods", "type": "flannel", "subnetFile": str(host.subnet_file), "dataDir": f"{host.dir}/flannel",
                "ipam": {"dataDir": f"{host.dir}/networks"},
                "delegate": {"isDefaultGateway": True, "hairpinMode": True} | ({"kubernetes": True} if kubernetes else {})}
        result = subprocess.check_output(input=json.dumps(conf).encode(), args=host.net.argv(
            "env", "CNI_COMMAND=ADD", f"CNI_CONTAINERID={name}", f"CNI_NETNS=/proc/{self.net.anchor.pid}/ns/net", "CNI_IFNAME=eth0",
            f"CNI_ARGS=IgnoreUnknown=1;K8S_POD_NAMESPACE={namespace};K8S_POD_NAME={name};K8S_POD_UID={uid}", f"CNI_PATH={plugins}", plugins / "flannel"))
        self.ip, self.ip6 = (item["address"].split("/")[0] for item in json.loads(result)["ips"])
        self.object = pod_object(name, host.ip, self.ip, self.ip6)


class Cluster:
    """A node is named by its address. The first one has the pods db, web and other."""

    def __init__(self, lan: Lan) -> None:
        self.lan, self.api = lan, lan.cleanup.enter_context(within(lan.switch, lambda: KubeApi(host=lan.etcd.host)))
        for name in "shop", "kube-system":
            self.api.put("namespaces", {"metadata": {"name": name, "labels": {"name": name}}})
        self.host = self.node()
        self.db, self.web, self.other = (self.pod(self.host, name) for name in ("db", "web", "other"))

    def node(self) -> Any:
        host = self.lan.host()
        host.net.shell("echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad")
        return host.start("--ip-masq", "--healthz-port=8080", "--iptables-resync=1", f"--network-policy-api={self.api.url}",
                          f"--network-policy-node={host.ip}", f"--network-policy-cni-dir={host.dir}")

    def pod(self, host: Any, name: str) -> Pod:
        pod = Pod(host, name)
        self.api.put("pods", pod.object)
        return pod

    def metric(self, name: str) -> int:
        return int(self.host.get("/metrics").split(f"\nflannel_policy_{name} ")[1].split()[0])

    def change(self, kind: str, item: dict[str, Any], event: str = "MODIFIED") -> None:
        """Waits until the first node has new rules."""
        before = self.metric("changes_total")
        self.api.put(kind, item, event)
        until(lambda: self.metric("changes_total") > before)

    def policy(self, name: str, event: str = "MODIFIED", **spec: Any) -> None:
        self.change("networkpolicies", {"metadata": {"namespace": "shop", "name": name}, "spec": app(name) | spec}, event)


@pytest.fixture
def c() -> Iterator[Cluster]:
    with Lan() as lan:
        lan.configure("vxlan", EnableIPv6=True, IPv6Network="fd00:5::/48")
        yield Cluster(lan)


def test_there_is_a_table_only_while_there_is_a_policy(c: Cluster) -> None:
    until(lambda: c.metric("current"))
    assert not c.api.asked("pods|namespaces")
    for _ in range(2):
        assert TABLE not in c.host.net.shell("nft list tables") and c.metric("pods") == 0 and allowed(c.web, c.db)
        c.policy("db")
        assert dropped(c.web, c.db) and allowed(c.db, c.web) and allowed(c.host, c.db)
        c.policy("db", "DELETED")
    assert {request.query["fieldSelector"] for request in c.api.asked("pods")} == {"status.phase!=Succeeded,status.phase!=Failed"}


@pytest.mark.slow
def test_ingress_on_one_bridge_and_between_hosts(c: Cluster) -> None:
    second = c.node()
    far, stranger = c.pod(second, "far"), c.pod(second, "stranger")
    until(lambda: c.host.routes() and second.routes())
    peers = {"podSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": ["web", "far"]}]}}
    ports = [{"port": "http"}, {"protocol": "UDP", "port": 250, "endPort": 260}, {"protocol": "SCTP", "port": 9}]
    c.policy("db", policyTypes=BOTH, ingress=[{"from": [peers], "ports": ports}])
    for friend, other in (c.web, c.other), (far, stranger):
        assert all(allowed(friend, c.db, port, protocol) for port, protocol in [(80, TCP), (250, UDP), (260, UDP), (9, SCTP)])
        assert all(dropped(friend, c.db, port, protocol) for port, protocol in [(250, TCP), (249, UDP), (261, UDP), (10, SCTP)])
        assert allowed(other, c.web) and dropped(other, c.db) and dropped(c.db, friend)
    c.change("pods", far.object | {"status": far.object["status"] | {"phase": "Succeeded"}})
    assert dropped(far, c.db) and allowed(c.web, c.db)


@pytest.mark.slow
def test_egress_to_the_node_its_name_server_and_beyond(c: Cluster) -> None:
    near, excepted = c.lan.host(), c.lan.host()
    assert allowed(c.web, excepted)
    blocks = [{"ipBlock": {"cidr": "0.0.0.0/0", "except": [f"{excepted.ip}/32"]}}, {"ipBlock": {"cidr": "::/0", "except": [f"{excepted.ip6}/128"]}}]
    c.policy("web", policyTypes=["Egress"], egress=[{"to": blocks, "ports": [{"port": 80}]}])
    assert allowed(c.web, near) and dropped(c.web, excepted) and allowed(c.web, c.host) and dropped(c.web, c.host, 53, UDP)
    dns = {"namespaceSelector": {"matchLabels": {"name": "kube-system"}}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}
    c.policy("web", egress=[{"to": [dns]}])
    assert allowed(c.web, c.host, 53, UDP) and allowed(c.web, c.host, 53) and allowed(c.host, c.web)
    assert dropped(c.web, c.host) and dropped(c.web, near, 53, UDP)


def test_a_service_counts_as_its_pod(c: Cluster) -> None:
    service = "10.96.0.1"
    c.host.net.shell(f"""nft 'table ip proxy {{
        chain pre {{ type nat hook prerouting priority -100; ip daddr {service} dnat to {c.db.ip}; }}
        chain post {{ type nat hook postrouting priority 99; ip saddr {c.db.ip} ip daddr {c.db.ip} masquerade; }}; }}'""")
    c.policy("db", policyTypes=BOTH, ingress=[{"from": [app("web")]}])
    c.policy("web", egress=[{"to": [app("db")]}])
    assert allowed(c.web, c.db, via=service) and allowed(c.db, c.db, via=service) and dropped(c.other, c.db, via=service)


def test_link_local_addresses_are_filtered_too(c: Cluster) -> None:
    c.db.net.shell("ip addr add fe80::db/64 dev eth0")
    c.host.net.shell("ip addr add fe80::1/64 dev cni0")
    until(lambda: "fe80" in c.web.net.shell("ip addr show eth0 -tentative"))
    assert allowed(c.web, c.db, via="fe80::db") and allowed(c.db, c.host, via="fe80::1")
    c.policy("db")
    assert dropped(c.web, c.db, via="fe80::db")
    c.policy("db", policyTypes=["Egress"])
    assert dropped(c.db, c.host, via="fe80::1")


@pytest.mark.slow
def test_an_isolated_pod_starts_closed_and_pods_of_rkt_stay_open(c: Cluster) -> None:
    earlier = Pod(c.host, "earlier", kubernetes=False)
    c.api.put("pods", pod_object("new", c.host.ip))
    c.policy("new", egress=[{"to": [app("db")]}])
    new, later = Pod(c.host, "new"), Pod(c.host, "later", kubernetes=False)
    assert allowed(earlier, c.web, protocol=UDP) and allowed(later, earlier) and allowed(c.host, new)
    assert allowed(c.host, c.host, via=c.host.env["SUBNET"].split("/")[0])
    assert dropped(new, c.web) and dropped(c.web, new) and c.metric("starting_pods") == 1
    c.change("pods", new.object)
    assert allowed(new, c.db) and dropped(new, c.web) and c.metric("starting_pods") == 0


def test_a_pod_has_its_rules_when_it_is_attached_and_waits_for_no_other(c: Cluster) -> None:
    Pod(c.host, "before-any-policy", uid="u1")
    for name in "stuck", "free", "new":
        c.api.put("pods", pod_object(name, c.host.ip))
    c.api.put("networkpolicies", {"metadata": {"namespace": "shop", "name": "stuck"}, "spec": app("stuck") | {"policyTypes": BOTH}})
    c.api.put("networkpolicies", {"metadata": {"namespace": "shop", "name": "new"}, "spec": app("new") | {"egress": [{"to": [app("db")]}]}})
    until(lambda: c.metric("starting_pods") == 2)
    free, new = Pod(c.host, "free", uid="u1"), Pod(c.host, "new", uid="u1")
    assert allowed(free, c.web) and allowed(c.web, free) and allowed(new, c.db) and dropped(new, c.web) and dropped(free, new)
    assert c.metric("starting_pods") == 1
    # In a namespace without a policy, a pod does not even wait until the API has told of it.
    assert allowed(Pod(c.host, "unheard", uid="u1", namespace="other"), c.web)


@pytest.mark.slow
def test_no_pod_is_attached_before_flanneld_knows_its_policies(c: Cluster) -> None:
    c.api.put("pods", pod_object("new", c.host.ip))
    c.policy("new")
    # This is the state after a reboot.
    c.host.stop()
    c.host.net.run("nft", f"delete {TABLE}")
    c.api.refuse("pods")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        new, successor = (threads.submit(Pod, c.host, name, uid=uid) for name, uid in (("new", "u1"), ("next", "u2")))
        c.api.put("pods", pod_object("next", c.host.ip))
        c.host.start().logs("cannot follow pods")
        assert not concurrent.futures.wait([new, successor], 1).done
        c.api.refuse()
        assert dropped(c.web, new.result()) and allowed(new.result(), c.web) and not successor.done()
        c.api.put("pods", pod_object("next", c.host.ip) | {"metadata": {"namespace": "shop", "name": "next", "uid": "u2"}})
        assert allowed(c.web, successor.result())


@pytest.mark.slow
def test_a_policy_names_other_hosts_by_their_addresses_or_their_programs(c: Cluster) -> None:
    second, third = c.node(), c.node()
    until(lambda: len(c.host.routes()) >= 2 and second.routes() and third.routes())
    assert allowed(second, c.db) and allowed(third, c.db)
    c.policy("db", ingress=[{"from": [{"ipBlock": {"cidr": f"{second.ip}/32"}}, {"ipBlock": {"cidr": f"{second.ip6}/128"}}]}])
    assert allowed(second, c.db) and dropped(third, c.db)
    programs = {"programs.stead/ingress": f"192.0.2.200, {third.ip}", "programs.stead/vault": second.ip}
    c.api.put("namespaces", {"metadata": {"name": "kube-system", "annotations": programs}})
    c.policy("db", ingress=[{"from": [{"namespaceSelector": {}}]}])
    assert dropped(second, c.db) and dropped(third, c.db)
    ingress = [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"stead/program": "ingress"}}}]
    c.policy("db", ingress=[{"from": ingress, "ports": [{"port": "http"}]}], egress=[{"to": ingress}])
    assert allowed(third, c.db) and dropped(third, c.db, 81) and dropped(second, c.db) and dropped(c.web, c.db)
    assert allowed(c.db, third) and dropped(c.db, second)


@pytest.mark.slow
def test_the_rules_outlast_flanneld_the_api_server_and_a_flush(c: Cluster) -> None:
    c.policy("db", ingress=[{"from": [app("web")]}])
    rules = c.host.net.shell(f"nft list {TABLE}")
    c.api.refuse("networkpolicies", "pods")
    c.host.logs("status 503")
    for command in "flush ruleset", f"flush {TABLE}", "flush chain inet flannel-policy forward":
        c.host.net.run("nft", command)
        until(lambda: c.host.net.attempt("nft", f"list {TABLE}").stdout == rules)
    for kind in "networkpolicies", "pods", "namespaces":
        c.host.stop()
        c.api.refuse(kind)
        c.host.start().logs(f"cannot follow {kind}")
        assert allowed(c.web, c.db) and dropped(c.other, c.db) and c.metric("current") == c.metric("changes_total") == 0
    c.api.refuse()
    until(lambda: c.metric("current"))
    c.api.put("pods", pod_object("unrelated", "far", "10.6.0.1"))
    until(lambda: c.metric("pods") == 4 and not c.metric("pending"))
    assert c.metric("changes_total") == 1 and c.host.net.shell(f"nft list {TABLE}") == rules
    c.host.stop()
    c.host.start("--ip-masq").logs(f"nft delete {TABLE}")


@pytest.mark.slow
def test_no_packet_passes_while_large_rulesets_replace_each_other(c: Cluster) -> None:
    for n in range(3000):
        c.api.put("pods", pod_object(f"p{n}", "far", f"10.0.{n // 256}.{n % 256}", f"fd00::{n}"))
    c.policy("all", podSelector={})
    send = f"import socket\ns = socket.socket(type=socket.SOCK_DGRAM)\nwhile True: s.sendto(b'', ('{c.db.ip}', 99))"
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(within(c.db.net, lambda: socket.socket(type=socket.SOCK_DGRAM)))
        server.bind(("", 99))
        stack.callback(stack.enter_context(subprocess.Popen(c.web.net.argv("/usr/bin/python3", "-c", send))).kill)
        for port in range(70, 100):
            assert not select.select([server], [], [], 0)[0]
            c.policy("all", podSelector={}, ingress=[{"from": [{"podSelector": {}}], "ports": [{"protocol": "UDP", "port": port}]}])
        assert select.select([server], [], [], PATIENCE_S)[0] and "level=error" not in c.host.log


def test_problems_are_reported(c: Cluster) -> None:
    c.policy("db", ingress=[{"methods": ["GET"]}])
    c.host.logs("shop/db allows nothing: a rule: 'methods' is unknown")
    assert dropped(c.web, c.db) and c.metric("invalid") == 1
    c.host.net.shell("echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables")
    c.host.logs("load the module br_netfilter")


@pytest.mark.parametrize("flags,message", [
    ("node=a", "need --network-policy-api"), ("api=https://127.0.0.1:1", "--network-policy-node"), ("node=a api=127.0.0.1:1", "expected a URL"),
    ("node=a api=https://127.0.0.1:1 cafile=/nonexistent", "/nonexistent")])
def test_wrong_flags_stop_the_start(tmp_path: pathlib.Path, flags: str, message: str) -> None:
    with contextlib.closing(Namespace()) as net:
        done = net.attempt(program("flanneld"), f"--subnet-file={tmp_path}/env", *(f"--network-policy-{flag}" for flag in flags.split()))
    assert done.returncode > 0 and message in done.stderr
