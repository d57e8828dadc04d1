"""Kubernetes' API server keeps its objects in our etcd, over TLS.

The API server serves most reads and watches from its watch cache. That cache is switched off for secrets, so each test
runs twice: through the cache with config maps, and directly against etcd with secrets."""
import itertools
import json
import subprocess

import pytest

from harness.kubernetes_server import ApiServer
from harness.wait import PATIENCE_S
from originals import START_TIMEOUT_S, original

pytestmark = pytest.mark.slow
NAMESPACES = (f"test-{n}" for n in itertools.count())


@pytest.fixture(scope="module")
def kube():
    with ApiServer(original("PEER_KUBE_APISERVER"), ["--watch-cache-sizes=secrets#0"]) as server:
        server.etcd.start()
        yield server.start(START_TIMEOUT_S)
        assert server.alive() and server.etcd.alive()


def new_namespace(kube):
    return kube.call("POST", "/api/v1/namespaces", {"metadata": {"name": next(NAMESPACES)}}, 201)["metadata"]["name"]


class Objects:
    """The objects of one resource in a new namespace. Each carries a value in a label."""

    def __init__(self, kube, resource):
        namespace = new_namespace(kube)
        self.kube = kube
        self.path = f"/api/v1/namespaces/{namespace}/{resource}"
        self.prefix = f"/registry/{resource}/{namespace}/"

    def create(self, name, value="1", status=201):
        return self.kube.call("POST", self.path, {"metadata": {"name": name, "labels": {"value": value}}}, status)

    def get(self, name, status=200):
        return self.kube.call("GET", f"{self.path}/{name}", status=status)

    def update(self, old, value, status=200):
        new = {**old, "metadata": {**old["metadata"], "labels": {"value": value}}}
        return self.kube.call("PUT", f"{self.path}/{name_of(old)}", new, status)

    def delete(self, name, options=None, status=200):
        return self.kube.call("DELETE", f"{self.path}/{name}", options, status)

    def list(self, query="", status=200):
        return self.kube.call("GET", f"{self.path}?{query}", status=status)

    def watch(self, since):
        return self.kube.open("GET", f"{self.path}?watch=true&resourceVersion={since}")


@pytest.fixture(params=["configmaps", "secrets"])
def objects(kube, request):
    return Objects(kube, request.param)


def name_of(item):
    return item["metadata"]["name"]


def version_of(item):
    return item["metadata"]["resourceVersion"]


def events(watch, count):
    """The type, name and value of the next events."""
    found = [json.loads(watch.readline()) for _ in range(count)]
    assert "ERROR" not in [e["type"] for e in found], found
    return [(e["type"], name_of(e["object"]), e["object"]["metadata"]["labels"]["value"]) for e in found]


def test_created_object_is_read_back_and_stored_at_its_version(kube, objects):
    created = objects.create("a")
    assert objects.get("a") == created
    assert objects.create("a", status=409)["reason"] == "AlreadyExists"
    with kube.storage() as etcd:
        assert [kv.mod_revision for kv in etcd.Range(key=f"{objects.prefix}a".encode()).kvs] == [int(version_of(created))]


def test_pages_of_a_list_show_one_revision(objects):
    names = [name_of(objects.create(f"item-{n:02}")) for n in range(25)]
    pages = [objects.list("limit=10")]
    objects.delete("item-15")
    objects.create("item-99")
    while token := pages[-1]["metadata"].get("continue"):
        pages.append(objects.list(f"limit=10&continue={token}"))
    assert [name_of(item) for page in pages for item in page["items"]] == names
    assert [page["metadata"].get("remainingItemCount") for page in pages] == [15, 5, None]
    assert len({version_of(page) for page in pages}) == 1


def test_watch_sees_past_and_new_changes_in_order(objects):
    since = version_of(objects.list())
    created = objects.create("a")
    with objects.watch(since) as watch:
        objects.update(created, "2")
        objects.delete("a")
        assert events(watch, 3) == [("ADDED", "a", "1"), ("MODIFIED", "a", "2"), ("DELETED", "a", "2")]


def test_update_of_an_old_version_is_a_conflict(objects):
    created = objects.create("a")
    updated = objects.update(created, "2")
    assert objects.update(created, "3", status=409)["reason"] == "Conflict"
    assert objects.get("a") == updated


def test_delete_checks_its_precondition_and_removes_the_key(kube, objects):
    created = objects.create("a")
    updated = objects.update(created, "2")
    assert objects.delete("a", {"preconditions": {"resourceVersion": version_of(created)}}, 409)["reason"] == "Conflict"
    objects.delete("a", {"preconditions": {"resourceVersion": version_of(updated)}})
    assert objects.get("a", status=404)["reason"] == "NotFound"
    with kube.storage() as etcd:
        assert etcd.Range(key=f"{objects.prefix}a".encode()).count == 0


def test_kubectl_applies_gets_and_deletes(kube, tmp_path):
    command = [original("PEER_KUBECTL"), f"--server=https://127.0.0.1:{kube.port}", f"--certificate-authority={kube.pki.ca}",
               f"--client-certificate={kube.admin_cert}", f"--client-key={kube.admin_key}", f"--namespace={new_namespace(kube)}"]

    def kubectl(*words, stdin=""):
        done = subprocess.run([*command, *words], input=stdin, env={"HOME": str(tmp_path)}, capture_output=True, text=True,
                              timeout=PATIENCE_S)
        assert done.returncode == 0, done.stderr
        return done.stdout

    for name, value, outcome in (("a", "1", "created"), ("b", "2", "created"), ("a", "3", "configured")):
        manifest = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": value}}
        assert kubectl("apply", "-f", "-", stdin=json.dumps(manifest)) == f"configmap/{name} {outcome}\n"
    assert kubectl("get", "configmaps", "--chunk-size=1", "-o", "jsonpath={.items[*].data.value}") == "3 2"
    kubectl("delete", "configmap", "a")
    assert kubectl("get", "configmaps", "-o", "name") == "configmap/b\n"


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_objects_and_watches_outlast_a_restart_of_etcd(kube, objects, end):
    created = objects.create("a")
    with objects.watch(version_of(created)) as watch:
        objects.create("b")
        assert events(watch, 1) == [("ADDED", "b", "1")]
        getattr(kube.etcd, end)()
        kube.etcd.start()
        kube.wait_ready(START_TIMEOUT_S)
        assert objects.get("a") == created
        assert int(version_of(objects.update(created, "2"))) > int(version_of(created))
        assert events(watch, 1) == [("MODIFIED", "a", "2")]
    assert [name_of(item) for item in objects.list()["items"]] == ["a", "b"]


def test_next_page_of_a_compacted_list_has_expired(kube):
    """This comes last, because a compaction can make the watch caches start anew."""
    secrets = Objects(kube, "secrets")
    for name in "ab":
        secrets.create(name)
    token = secrets.list("limit=1")["metadata"]["continue"]
    with kube.storage() as etcd:
        etcd.Compact(revision=int(version_of(secrets.create("c"))))
    assert secrets.list(f"limit=1&continue={token}", status=410)["reason"] == "Expired"
