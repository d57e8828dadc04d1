"""`rkt cri`: the series that kubelet serves at /metrics/cadvisor."""
import json
import pathlib
import time

from grpc import StatusCode
from test_cri import refused, waiting, write_network

from harness.cri import POD, Cri, message, pairs
from harness.wait import until


def scrape(cri):
    """Returns {(name, container): (labels, value)}. kubelet drops a series that does not fit its descriptor."""
    keys = {d.name: d.label_keys for d in cri.ListMetricDescriptors().descriptors}
    found = {}
    for pod in cri.ListPodSandboxMetrics().pods:
        for metric in [*pod.metrics, *(metric for container in pod.containers for metric in container.metrics)]:
            labels = dict(zip(keys[metric.name], metric.label_values, strict=True))
            assert (metric.name, labels["container"]) not in found and metric.HasField("value")
            assert (metric.type == 0) == metric.name.endswith("_total")
            found[metric.name, labels["container"]] = labels, metric.value.value
    return found


def test_series_have_the_names_and_labels_of_cadvisor(rkt, host):
    with Cri(rkt, host=host) as cri:
        write_network(cri)
        before = int(time.time()) - 1
        sandbox = cri.sandbox(namespaces=dict(network=POD), metadata=dict(name="web", uid="1", namespace_name="shop"))
        limits = dict(memory_limit_in_bytes=64 << 20, cpu_shares=102, cpu_quota=50000, cpu_period=100000)
        container = waiting(cri, sandbox, "head -c 9000000 /dev/zero | tee /file > /dev/shm/f; ", resources=limits, metadata=dict(name="main"))
        cri.exited(cri.start(sandbox, "true"))
        until(lambda: scrape(cri).get(("container_fs_usage_bytes", "main"), ({}, 0))[1] >= 9000000)
        found = scrape(cri)
        assert {name for _, name in found} == {"", "main"}
        labels, used = found["container_memory_working_set_bytes", "main"]
        assert 9000000 <= used <= 64 << 20 and labels.pop("image")
        assert labels == dict(container="main", pod="web", namespace="shop", name=container, id=f"/rkt/{sandbox}.{container}")
        values = {name.removeprefix("container_"): value for (name, of), (_, value) in found.items() if of}
        assert [values[f"spec_{name}"] for name in ("memory_limit_bytes", "cpu_shares", "cpu_quota", "cpu_period")] == [*limits.values()]
        assert before <= values["start_time_seconds"] <= values["last_seen"] <= time.time()
        assert values["cpu_usage_seconds_total"] <= time.time() - before and values["threads"] >= 1 and values["oom_events_total"] == 0
        assert values["memory_cache"] >= 9000000 and "cpu_cfs_throttled_periods_total" in values
        labels, sent = found["container_network_transmit_bytes_total", ""]
        assert (labels["interface"], labels["pod"], labels["image"]) == ("eth0", "web", "")
        assert sent <= cri.PodSandboxStats(id=sandbox).stats[0].on_linux.network.default_interface.tx_bytes.value
        cri.StopPodSandbox(id=sandbox)
        assert not scrape(cri)


def test_cadvisor_learns_whose_a_cgroup_is(rkt):
    def ask(service, response, id=""):
        call = cri.channel.unary_unary(f"/containerd.services.{service}", message("IdRequest").SerializeToString, message(response).FromString)
        return call(message("IdRequest")(id=id))

    def describe(id):
        found = ask("containers.v1.Containers/Get", "CadvisorContainerResponse", id).container
        assert found.image and json.loads(found.spec.json)
        return {label.key: label.value for label in found.labels}

    def process(id):
        return ask("tasks.v1.Tasks/Get", "CadvisorTaskResponse", id).process.pid

    with Cri(rkt) as cri:
        assert ask("version.v1.Version/Version", "IdResponse").id
        sandbox = cri.sandbox(labels=pairs(pod="web"))
        own, container = sandbox.replace("-", "").zfill(64), cri.create(sandbox, "exec sleep 1000", labels=pairs(name="main"))
        assert describe(own) == {"pod": "web", "io.cri-containerd.kind": "sandbox"}
        assert describe(container) == {"name": "main", "io.cri-containerd.kind": "container"}
        assert process(own) == int((rkt.folder(sandbox) / "pid").read_text())
        for call, id in (process, container), (describe, "0" * 64), (describe, "f" * 64), (process, "0" * 61 + "/.."):
            with refused(StatusCode.NOT_FOUND):
                call(id)
        cri.StartContainer(id=container)
        assert container in pathlib.Path(f"/proc/{process(container)}/cgroup").read_text()
