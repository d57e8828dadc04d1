"""Objects for a fleet's Kubernetes, with the image that kube_machines loads."""
import json

from harness.kubelet import container, pod

SERVES = "echo hello >/www/index.html; exec busybox httpd -f -h /www"


def create(machine, *objects, options="", **kw):
    return machine.run("bash", "-c", f"stead kubectl create {options} -f -", stdin="\n".join(map(json.dumps, objects)), **kw)


def thing(version, kind, name, **spec):
    return dict(apiVersion=version, kind=kind, metadata=dict(name=name), spec=spec)


def web_pod(name, main=None, **spec):
    made = pod(name, container(SERVES, image="example.com/web:1.0", **main or {}), restartPolicy="Always", terminationGracePeriodSeconds=1, **spec)
    return made | dict(metadata=dict(name=name, labels=dict(app=name)))


def deployment(template):
    meta = template["metadata"]
    return thing("apps/v1", "Deployment", meta["name"], selector=dict(matchLabels=meta["labels"]), template=dict(metadata=meta, spec=template["spec"]))


def wait_for_pods(machine, *names):
    machine.sh(f"stead kubectl wait --timeout=200s --for=condition=Ready pod {' '.join(names)} || ! stead kubectl get events")
