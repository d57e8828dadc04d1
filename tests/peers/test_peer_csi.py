"""stead-csi under a real kubelet and API server, with the rights that a fleet gives it. The tests share one cluster."""
import json
import pathlib
from collections.abc import Iterator
from typing import Any

import pytest

from harness.csi import command, identity, prepare_vault, put, tokens
from harness.kubelet import NAMESPACE, Cluster, beside, container, pod
from harness.node import PATIENCE_S, Node, why_no_node
from harness.vault import ROOT, VaultServer
from originals import original

pytestmark = pytest.mark.slow
CLAIM = dict(accessModes=["ReadWriteOnce"], resources=dict(requests=dict(storage="1Gi")))
MOUNT = dict(name="v", mountPath="/v")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Any]:
    apiserver, kubectl = original("PEER_KUBE_APISERVER"), original("PEER_KUBECTL")
    if reason := why_no_node(*beside(apiserver).values()):
        pytest.skip(reason)
    with Node() as node, VaultServer(tls=True) as vault:
        c: Any = Cluster(node, apiserver, kubectl)
        c.vault, pki = vault, c.api.pki
        c.kubectl("create", "-f", ROOT / "src/fleet/kubernetes/objects/storage.yaml")
        c.kubectl("create", "serviceaccount", "vault")
        c.kubectl("create", "clusterrolebinding", "vault", "--clusterrole=system:auth-delegator", "--serviceaccount=default:vault")
        prepare_vault(vault, kubernetes_host=c.url, kubernetes_ca_cert=pki.ca.read_text(), token_reviewer_jwt=c.kubectl("create", "token", "vault"))
        flags = [f"--vault={vault.url}", f"--vault-ca={vault.tls.ca}", f"--api={c.url}", f"--api-ca={pki.ca}", "--refresh=1s",
                 f"--provisioner-cert={identity(pki, 'provisioner', 'stead:provisioner')}"]
        # The second driver has no kubelet, and competes as a provisioner.
        for name, more in ("node1", []), ("node2", ["--kubelet-dir=/run/second", "--state-dir=/run/second"]):
            node.start(name, *command(f"--node={name}", f"--api-cert={identity(pki, name, f'stead:csi:{name}/O=stead:csi')}", *flags, *more))
        node.until(lambda: "registered with kubelet" in node.log("node1"))
        yield c
        print(node.log("node1"), node.log("node2"))


def pod_with(name: str, volume: dict[str, Any], *mounts: dict[str, Any], **security: int) -> Any:
    return pod(name, container(volumeMounts=[MOUNT, *mounts]), volumes=[dict(volume, name="v")], securityContext=dict(runAsUser=1000) | security)


def secret_pod(name: str, **security: int) -> Any:
    return pod_with(name, dict(csi=dict(driver="vault.stead", volumeAttributes=dict(path=f"secret/{name}"))), **security)


def claim_and_pod(name: str, **spec: Any) -> tuple[Any, Any]:
    return (dict(apiVersion="v1", kind="PersistentVolumeClaim", metadata=dict(name=name), spec=CLAIM | spec),
            pod_with(name, dict(persistentVolumeClaim=dict(claimName=name))))


def await_event(c: Any, name: str, text: str) -> None:
    c.node.until(lambda: any(text in event["message"] for event in c.get(f"{NAMESPACE}/events?fieldSelector=involvedObject.name={name}")["items"]))


def directory_of(c: Any, claim: str) -> pathlib.Path:
    return pathlib.Path(c.node.dir, "lib/stead-csi", c.get(f"{NAMESPACE}/persistentvolumeclaims/{claim}")["spec"]["volumeName"])


def restart_driver(c: Any) -> None:
    c.node.kill("node1")
    c.node.start("node1")


def test_a_secret_follows_vault_until_its_pod_goes(cluster: Any) -> None:
    c = cluster
    put(c.vault, "root", {"key": "0"})
    c.apply(secret_pod("app", fsGroup=2000), secret_pod("root", runAsUser=0))
    await_event(c, "app", "secret/app for the pod default/app: vault has no such secret")
    put(c.vault, "app", {"key": "1"})
    c.phase("app", "Running")
    c.phase("root", "Running")
    assert "Read-only" in c.sh("root", "touch /v/new 2>&1; true")
    c.vault.seal()
    restart_driver(c)
    c.node.kill("kubelet")
    requests = {path: path.stat().st_mtime_ns for path in (c.node.root / "run/stead-csi/volumes").glob("*/request")}
    c.node.start("kubelet")
    c.node.until(lambda: all(path.stat().st_mtime_ns > before for path, before in requests.items()))
    assert len(requests) == 2 and c.sh("app", "cat /v/key") == "1"
    put(c.vault.unseal(), "app", {"key": "2"})
    c.sh("app", "until grep 2 /v/key; do sleep 0.2; done")
    assert len(tokens(c.vault)) == 2
    c.kubectl("delete", "pod", "app", "root")
    c.node.until(lambda: not tokens(c.vault))


def test_an_ephemeral_volume_is_deleted_but_not_a_mount_in_it(cluster: Any) -> None:
    c = cluster
    c.apply(pod_with("job", dict(ephemeral=dict(volumeClaimTemplate=dict(spec=CLAIM))), dict(MOUNT, mountPath="/sub", subPath="a"),
                     dict(MOUNT, mountPath="/ro", readOnly=True), fsGroup=2000))
    c.phase("job", "Running")
    assert c.sh("job", "touch /sub/f; stat -c %u:%g /ro/a/f; chmod 0 /sub/f; ! touch /ro/g") == "1000:2000\n"
    directory = directory_of(c, "job-v")
    c.kubectl("patch", "pv", directory.name, "-p", json.dumps(dict(spec=dict(persistentVolumeReclaimPolicy="Retain"))))
    c.kubectl("delete", "pod", "job")
    c.node.until(lambda: c.get(f"/api/v1/persistentvolumes/{directory.name}")["status"]["phase"] == "Released")
    inner = f"/var/lib/stead-csi/{directory.name}/a"
    c.node.shell(f"test -e {inner}/f; mount -t tmpfs other {inner}; touch {inner}/kept")
    c.kubectl("patch", "pv", directory.name, "-p", json.dumps(dict(spec=dict(persistentVolumeReclaimPolicy="Delete"))))
    c.node.until(lambda: "it is a mount point" in c.node.log("node1"))
    c.node.shell(f"test -e {inner}/kept; umount {inner}")
    c.node.until(lambda: not c.get(f"/api/v1/persistentvolumes/{directory.name}"))
    assert not directory.exists()


def test_a_lost_directory_does_not_come_up_empty(cluster: Any) -> None:
    c = cluster
    claim, user = claim_and_pod("db")
    c.apply(claim, user)
    c.phase("db", "Running")
    c.sh("db", "echo rows >/v/table")
    c.kubectl("delete", "pod", "db")
    directory = directory_of(c, "db")
    moved = directory.rename(directory.with_name("moved"))
    restart_driver(c)
    c.apply(user)
    await_event(c, "db", "does not exist")
    assert not directory.exists()
    moved.rename(directory)
    c.phase("db", "Running")
    assert c.sh("db", "cat /v/table") == "rows\n"


def test_a_node_can_only_mark_its_own_volumes(cluster: Any) -> None:
    def error(node: str, verb: str, *args: str) -> str:
        return str(cluster.attempt(f"--as=stead:csi:{node}", "--as-group=stead:csi", verb, "pv", volume, "--dry-run=server", *args).stderr)

    cluster.apply(*claim_and_pod("own"))
    cluster.phase("own", "Running")
    volume = directory_of(cluster, "own").name
    assert "only its own" in error("node2", "label", "--overwrite", "local.stead/node=node2")
    assert "only its own" in error("node2", "delete")
    assert "only a released" in error("node1", "delete")
    changes: list[Any] = [dict(labels={"local.stead/node": "node2"}), dict(annotations={"a": "b"}), dict(annotations={"local.stead/created": None}),
                          dict(finalizers=None), dict(ownerReferences=[dict(apiVersion="v1", kind="Node", name="n", uid="u")])]
    for patch in dict(spec=dict(claimRef=None)), *(dict(metadata=change) for change in changes):
        assert "may only add" in error("node1", "patch", "--type=merge", "-p", json.dumps(patch))


def test_a_claim_that_cannot_be_served_gets_an_event(cluster: Any) -> None:
    cluster.apply(*claim_and_pod("shared", accessModes=["ReadWriteMany"]))
    await_event(cluster, "shared", "ReadWriteMany is not supported")


def test_a_registration_without_the_api_server_is_repeated(cluster: Any) -> None:
    cluster.api.kill()
    restart_driver(cluster)
    cluster.node.until(lambda: "the registration has failed" in cluster.node.log("node1"))
    cluster.api.start(PATIENCE_S)
    put(cluster.vault, "late", {"key": "1"})
    cluster.apply(secret_pod("late"))
    cluster.phase("late", "Running")
