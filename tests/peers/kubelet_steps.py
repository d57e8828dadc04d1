"""What users do with kubectl. Each step asserts what must hold with any runtime, and returns details to compare.

The steps of PARALLEL run at once, each with pods of its own. Those of SERIAL follow one by one.
"""
import contextlib
import http.client
import re
import subprocess

from compare import Text
from harness.kubelet import NAMESPACE, WAITS, container, pod
from harness.node import ADDRESS
from harness.wait import until

PARALLEL, SERIAL = {}, {}
SERVES = "httpd -p 8080 -h /www; " + WAITS
SHARED = dict(volumes=[dict(name="shared", emptyDir={})])
MOUNTED = dict(volumeMounts=[dict(name="shared", mountPath="/shared")])


def step(table):
    return lambda function: table.setdefault(function.__name__, function)


def first(status):
    return status["containerStatuses"][0]


def ending(state):
    return {key: state["terminated"].get(key) for key in ("exitCode", "reason", "message")}


def command(script):
    return {"exec": dict(command=["sh", "-c", script])}


def running(c, name, *containers, **spec):
    c.apply(pod(name, *containers or [container()], **spec))
    return c.phase(name, "Running")


def output(c, name, *containers, **spec):
    c.apply(pod(name, *containers, **spec))
    c.phase(name, "Succeeded")
    return c.kubectl("logs", name)


def page(host, port):
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host, port, timeout=5)) as connection:
        connection.request("GET", "/")
        return connection.getresponse().read() == b"It works!\n"


@step(PARALLEL)
def deployment_and_service(c):
    labels, web = dict(app="web"), container(SERVES, readinessProbe=dict(httpGet=dict(port=8080), periodSeconds=2, timeoutSeconds=30))
    c.apply(dict(apiVersion="apps/v1", kind="Deployment", metadata=dict(name="web"), spec=dict(
        replicas=2, selector=dict(matchLabels=labels), template=dict(metadata=dict(labels=labels), spec=dict(containers=[web])))))
    c.kubectl("expose", "deployment/web", "--port=80", "--target-port=8080", "--type=NodePort")
    c.kubectl("rollout", "status", "deployment/web")
    service = c.get(f"{NAMESPACE}/services/web")["spec"]
    c.node.until(lambda: page(service["clusterIP"], 80) and page(ADDRESS, service["ports"][0]["nodePort"]))
    c.kubectl("set", "env", "deployment/web", "RELEASE=2")
    c.kubectl("rollout", "status", "deployment/web")
    assert output(c, "client", container(f"until wget -qO- {service['clusterIP']} 2>/dev/null; do sleep 1; done")) == "It works!\n"


@step(PARALLEL)
def init_container_and_sidecar(c):
    sidecar = container("echo sidecar >>/shared/order; " + WAITS, "sidecar", restartPolicy="Always", **MOUNTED,
                        startupProbe=dict(command("grep sidecar /shared/order"), periodSeconds=1, failureThreshold=300, timeoutSeconds=30))
    assert output(c, "init", container("cat /shared/order", **MOUNTED), **SHARED,
                  initContainers=[container("echo init >/shared/order", "init", **MOUNTED), sidecar]) == "init\nsidecar\n"
    return [ending(one["state"]) for one in c.status("init")["initContainerStatuses"]]


@step(PARALLEL)
def probes(c):
    often = dict(periodSeconds=2, timeoutSeconds=30, failureThreshold=1)
    status = running(c, "probes", container(
        SERVES, startupProbe=dict(often, tcpSocket=dict(port=8080), failureThreshold=300),
        readinessProbe=command("test -e /ready") | often, livenessProbe=command("test ! -e /sick") | often), restartPolicy="Always")
    assert not first(status)["ready"]
    c.sh("probes", "touch /ready")
    c.status("probes", lambda s: first(s)["ready"])
    c.attempt("exec", "probes", "--", "touch", "/sick")
    c.status("probes", lambda s: first(s)["restartCount"] == 1 and first(s)["state"]["running"])
    c.sh("probes", "test ! -e /ready")


@step(PARALLEL)
def hooks_and_grace_period(c):
    hooks = dict(postStart=command("echo started >>/host/hooks"), preStop=command("echo stopping >>/host/hooks"))
    script = "trap 'echo TERM >>/host/hooks' TERM; touch /host/trapped; while :; do sleep 1000 & wait; done"
    running(c, "hooks", container(script, lifecycle=hooks, volumeMounts=[dict(name="host", mountPath="/host")]),
            volumes=[dict(name="host", hostPath=dict(path=str(c.node.dir / "hooks"), type="DirectoryOrCreate"))])
    c.node.until((c.node.dir / "hooks/trapped").exists)
    c.kubectl("delete", "pod/hooks", "--grace-period=15")
    assert (c.node.dir / "hooks/hooks").read_text() == "started\nstopping\nTERM\n"


@step(PARALLEL)
def back_off(c):
    c.apply(pod("crash", container("echo crashing; exit 3"), restartPolicy="Always"))
    status = c.status("crash", lambda s: first(s)["restartCount"] and first(s)["lastState"]["terminated"])
    c.node.until(lambda: c.get(f"{NAMESPACE}/events?fieldSelector=involvedObject.name=crash,reason=BackOff")["items"])
    c.node.until(lambda: c.attempt("logs", "crash").stdout == "crashing\n")
    assert ending(first(status)["lastState"]) == dict(exitCode=3, reason="Error", message=None)


@step(PARALLEL)
def out_of_memory(c):
    c.apply(pod("oom", container("sleep 3; exec dd if=/dev/zero of=/dev/null bs=200M", resources=dict(limits=dict(memory="32Mi")))))
    end = ending(first(c.phase("oom", "Failed"))["state"])
    # On a busy machine containerd 1.6 often learns of the exit before it learns the reason.
    assert end["exitCode"] == 137 and (end["reason"] == "OOMKilled" or c.node.containerd), end


@step(PARALLEL)
def failures_to_start(c):
    c.apply(pod("no-program", container(command=["/missing"])), pod("no-image", container(image=f"{c.node.registry}/missing")),
            pod("no-root", container(securityContext=dict(runAsNonRoot=True))))
    c.status("no-image", lambda s: first(s)["state"]["waiting"]["reason"] in ("ErrImagePull", "ImagePullBackOff"))
    c.status("no-root", lambda s: first(s)["state"]["waiting"]["reason"] == "CreateContainerConfigError")
    end = ending(first(c.phase("no-program", "Failed"))["state"])
    assert "/missing" in end.pop("message")
    return end


@step(PARALLEL)
def termination_messages(c):
    c.apply(pod("message", container("echo -n written >/dev/termination-log; exit 1", "a", securityContext=dict(runAsUser=33)),
                container("echo logged; exit 2", "b", terminationMessagePolicy="FallbackToLogsOnError")))
    ends = [ending(one["state"]) for one in c.phase("message", "Failed")["containerStatuses"]]
    assert ends == [dict(exitCode=1, reason="Error", message="written"), dict(exitCode=2, reason="Error", message="logged\n")]


@step(PARALLEL)
def exec_and_attach(c):
    running(c, "exec", container("read line; echo got $line", stdin=True, workingDir="/www", env=[dict(name="A", value="b c")]))
    for websockets in "true", "false":
        done = c.attempt("exec", "-i", "exec", "--", "sh", "-c", "wc -c; echo $A $PWD >&2; exit 7", stdin="x" * 300000,
                         env={"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": websockets})
        assert (done.returncode, done.stdout, done.stderr.splitlines()[0]) == (7, "300000\n", "b c /www")
    missing = c.attempt("exec", "exec", "--", "/missing")
    assert "/missing" in missing.stderr
    c.kubectl("attach", "-i", "exec", stdin="this\n")
    c.phase("exec", "Succeeded")
    assert c.kubectl("logs", "exec") == "got this\n"
    return {"exit code for a missing program": missing.returncode}


@step(PARALLEL)
def logs(c):
    text = output(c, "logs", container("echo one; head -c 40000 /dev/zero | tr '\\0' x; echo; echo; echo -n last"))
    assert text.rstrip("\n") == "one\n" + "x" * 40000 + "\n\nlast"
    assert re.match(r"\d{4}-\S+Z one\n", c.kubectl("logs", "logs", "--timestamps"))
    return {"end": text[-5:], "terminal": output(c, "terminal", container("tty; echo $TERM >&2", tty=True, stdin=True))}


@step(PARALLEL)
def log_rotation(c):
    running(c, "rotation", container("seq 5000; until [ -e /go ]; do sleep 1; done; echo after; " + WAITS))
    folder, = c.node.dir.glob("log/pods/default_rotation_*/main")
    c.node.until(lambda: len(list(folder.iterdir())) > 1)
    c.sh("rotation", "touch /go")
    c.node.until(lambda: c.attempt("logs", "rotation").stdout.endswith("after\n"))
    files = sorted(folder.iterdir(), key=lambda path: (path.name == "0.log", path.name))
    assert [line.split()[3] for path in files for line in path.read_text().splitlines()] == [*map(str, range(1, 5001)), "after"]


@step(PARALLEL)
def ports(c):
    running(c, "ports", container(SERVES, ports=[dict(containerPort=8080, hostPort=8081)]))
    c.node.until(lambda: page(ADDRESS, 8081))
    for websockets in "true", "false":
        with subprocess.Popen(c.argv("port-forward", "ports", ":8080"), stdout=subprocess.PIPE, text=True,
                              env={"KUBECTL_PORT_FORWARD_WEBSOCKETS": websockets}) as forward:
            try:
                port = int(re.search(r":(\d+) ->", forward.stdout.readline())[1])
                c.node.until(lambda: page("127.0.0.1", port))
            finally:
                forward.kill()


@step(PARALLEL)
def volumes(c):
    c.kubectl("create", "configmap", "settings", "--from-literal=colour=red")
    c.kubectl("create", "secret", "generic", "password", "--from-literal=word=open")
    (c.node.dir / "host-file").write_text("host")
    sources = dict(config=dict(configMap=dict(name="settings")), secret=dict(secret=dict(secretName="password")),
                   disk=dict(emptyDir={}), memory=dict(emptyDir=dict(medium="Memory")),
                   host=dict(hostPath=dict(path=str(c.node.dir / "host-file"))))
    mounts = [dict(name=name, mountPath=f"/v/{name}") for name in sources] + [
        dict(name="config", mountPath="/etc/colour", subPath="colour"), dict(name="disk", mountPath="/v/memory/sub", subPath="sub")]
    running(c, "volumes", container(volumeMounts=mounts), volumes=[dict(source, name=name) for name, source in sources.items()])
    assert c.sh("volumes", "echo -n sub >/v/memory/sub/f; touch /v/config/f || cat /v/config/colour /v/secret/word /v/host /v/disk/sub/f "
                           "/var/run/secrets/kubernetes.io/serviceaccount/namespace") == "redopenhostsubdefault"
    c.kubectl("patch", "configmap/settings", "-p", '{"data": {"colour": "blue"}}')
    c.sh("volumes", "until grep -q blue /v/config/colour; do sleep 1; done; grep red /etc/colour")


@step(PARALLEL)
def debug_container(c):
    running(c, "debug", container("touch /mark; " + WAITS))
    c.kubectl("debug", "debug", "--image=busybox", "--target=main", "--container=debugger", "--profile=general", "--",
              "sh", "-c", "until ls /proc/1/root/mark 2>/dev/null; do sleep 1; done")
    c.status("debug", lambda s: s["ephemeralContainerStatuses"][0]["state"]["terminated"])
    assert c.kubectl("logs", "debug", "-c", "debugger") == "/proc/1/root/mark\n"


@step(PARALLEL)
def resizing(c):
    running(c, "resize", container(resources=dict(limits=dict(cpu="500m", memory="64Mi"), requests=dict(cpu="10m", memory="32Mi"))))
    c.kubectl("patch", "pod/resize", "--subresource=resize", "-p",
              '{"spec": {"containers": [{"name": "main", "resources": {"limits": {"cpu": "700m", "memory": "96Mi"}}}]}}')
    status = c.status("resize", lambda s: first(s)["resources"]["limits"] == dict(cpu="700m", memory="96Mi"))
    assert first(status)["restartCount"] == 0
    assert c.sh("resize", "cd /sys/fs/cgroup; cat memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us") == f"{96 << 20}\n70000\n"
    return first(status)["resources"]


@step(PARALLEL)
def eviction(c):
    # kubelet forgets the reason if the container then exits with 0.
    script = "trap 'exit 1' TERM; head -c 8000000 /dev/zero >/large; sleep 1000 & wait"
    c.apply(pod("evicted", container(script, resources=dict(limits={"ephemeral-storage": "4Mi"}))))
    assert c.phase("evicted", "Failed")["reason"] == "Evicted"


@step(PARALLEL)
def statistics(c):
    running(c, "stats", container("head -c 2000000 /dev/zero >/file; " + WAITS, resources=dict(limits=dict(memory="64Mi"))))

    def measured():
        summary = c.get("/api/v1/nodes/node1/proxy/stats/summary")
        with contextlib.suppress(LookupError, StopIteration):
            found = next(one for one in summary["pods"] if one["podRef"]["name"] == "stats")
            main = found["containers"][0]
            # kubelet measures volumes by a timer of its own.
            if found["volume"] and main["rootfs"]["usedBytes"] >= 2000000 and main["cpu"]["usageCoreNanoSeconds"] \
                    and "usageNanoCores" in main["cpu"]:
                return summary["node"], found, main
    node, found, main = c.node.until(measured, 3)
    assert 0 < main["memory"]["workingSetBytes"] < 64 << 20 and node["runtime"]["imageFs"]["usedBytes"] > 0
    return {"pod": dict.fromkeys(found), **{part: dict.fromkeys(main[part]) for part in ("cpu", "memory", "rootfs", "logs")}}


VIEWS = {
    "user": "id", "environment": "env | cut -d= -f1 | grep -v ^WEB_ | sort", "home": "echo $HOME", "umask": "umask",
    "status": "grep -E '^(Cap|NoNewPrivs|Seccomp:|SigBlk)' /proc/self/status", "host name": "hostname",
    "resolver": "grep ^[a-z] /etc/resolv.conf | sort", "first process": "cat /proc/1/comm",
    "mounts": "awk '{print $2, substr($4, 1, 2)}' /proc/mounts | grep -v ^/sys/fs/cgroup/ | sort",
    "devices": "ls /dev | grep -xE 'core|fd|full|kmsg|mqueue|null|ptmx|pts|u?random|shm|std.*|tty|zero'",
    "shared memory": "df /dev/shm | awk '{print $2}'", "links": "ls /sys/class/net | grep -xE 'lo|eth0'"}
CONTEXTS = {
    "default": {}, "privileged": dict(privileged=True),
    "restricted": dict(runAsUser=1000, runAsGroup=2000, readOnlyRootFilesystem=True, allowPrivilegeEscalation=False,
                       capabilities=dict(drop=["ALL"], add=["NET_BIND_SERVICE"]), seccompProfile=dict(type="RuntimeDefault"))}


@step(PARALLEL)
def view(c):
    script = "".join(f"{script}; echo ---; " for script in VIEWS.values())
    output(c, "view", *(container(script, name, securityContext=context) for name, context in CONTEXTS.items()),
           securityContext=dict(fsGroup=3000))
    return {name: dict(zip(VIEWS, map(Text, c.kubectl("logs", "view", "-c", name).split("---\n")))) for name in CONTEXTS}


@step(PARALLEL)
def shared_namespaces(c):
    running(c, "shared", container("touch /dev/shm/mark; " + SERVES), shareProcessNamespace=True,
            initContainers=[container(name="other", restartPolicy="Always")])
    c.kubectl("exec", "shared", "-c", "other", "--", "sh", "-c", "until pidof httpd; do sleep 1; done; ls /dev/shm/mark")
    script = "hostname; for kind in net pid ipc; do readlink /proc/self/ns/$kind; done"
    assert output(c, "host", container(script), hostNetwork=True, hostPID=True, hostIPC=True) == c.node.shell(script)


def survives(c, program):
    """One container goes on while the program is down, and another ends meanwhile."""
    name, folder = f"survives-{program}", c.node.dir / f"survives-{program}"
    mounts = dict(volumeMounts=[dict(name="host", mountPath="/host")])
    before = running(c, name, container(SERVES, "a"), container("until [ -e /host/go ]; do sleep 0.2; done; touch /host/gone; exit 5", "b", **mounts),
                     volumes=[dict(name="host", hostPath=dict(path=str(folder), type="DirectoryOrCreate"))])
    c.status(name, lambda s: all(one["ready"] for one in s["containerStatuses"]))
    c.node.kill(program)
    try:
        (folder / "go").touch()
        until(lambda: (folder / "gone").exists() and page(before["podIP"], 8080))
    finally:
        c.node.start(program)
    after = c.status(name, lambda s: s["containerStatuses"][1]["state"]["terminated"]["exitCode"] == 5)
    assert (after["podIP"], first(after)["containerID"], first(after)["restartCount"]) == (before["podIP"], first(before)["containerID"], 0)
    c.node.until(lambda: c.attempt("exec", name, "-c", "a", "--", "hostname").stdout == name + "\n")


@step(SERIAL)
def restart_of_the_runtime(c):
    survives(c, "runtime")


@step(SERIAL)
def restart_of_kubelet(c):
    survives(c, "kubelet")


@step(SERIAL)
def deletion(c):
    c.kubectl("delete", "deployments,pods", "--all")
    c.node.until(lambda: not c.get(f"{NAMESPACE}/pods")["items"] and not c.node.cri.ListContainers().containers)
    c.node.until(lambda: "veth" not in c.node.shell("ls /sys/class/net") and not list(c.node.dir.glob("lib/cni/networks/pods/10.*")))
    c.node.until(lambda: "/var/lib/kubelet/pods" not in c.node.shell("cat /proc/mounts"))
