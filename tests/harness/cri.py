"""`rkt cri` on a socket of its own, and a client whose messages are built from src/rkt/cri/cri.proto.

    with Cri(rkt) as cri:
        sandbox = cri.sandbox()
        container = cri.start(sandbox, "echo hello")
        assert cri.exited(container).exit_code == 0 and cri.output(container) == "hello\\n"

Any call is a method: cri.ContainerStatus(id=container). Sandboxes have the host's network unless they ask for their own.
"""
import functools
import itertools
import pathlib
import signal
import subprocess
import tempfile

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from harness.images import Layered, write_layout
from harness.pods import busybox
from harness.rkt import ROOT, TIMEOUT_S
from harness.wait import until

POD, CONTAINER, NODE, TARGET = range(4)
CREATED, RUNNING, EXITED = range(3)
READY, NOT_READY = range(2)
FILES = {"etc": None, "etc/passwd": b"root:x:0:0::/root:/bin/sh\nweb:x:33:44::/var/www:/bin/sh\n",
         "etc/group": b"root:x:0:\nadm:x:4:web\nwww:x:44:\n"}

# The request and the response of each method.
RUNTIME = dict(
    Version="Empty VersionResponse", Status="RuntimeStatusRequest RuntimeStatusResponse", RuntimeConfig="Empty RuntimeConfigResponse",
    UpdateRuntimeConfig="Empty Empty", RunPodSandbox="RunSandboxRequest IdResponse", StopPodSandbox="IdRequest Empty",
    RemovePodSandbox="IdRequest Empty", PodSandboxStatus="StatusRequest SandboxStatusResponse",
    ListPodSandbox="ListSandboxesRequest ListSandboxesResponse", CreateContainer="CreateContainerRequest IdResponse",
    StartContainer="IdRequest Empty", StopContainer="StopContainerRequest Empty", RemoveContainer="IdRequest Empty",
    ListContainers="ListContainersRequest ListContainersResponse", ContainerStatus="StatusRequest ContainerStatusResponse",
    UpdateContainerResources="UpdateResourcesRequest Empty", ReopenContainerLog="IdRequest Empty",
    ExecSync="ExecSyncRequest ExecSyncResponse", Exec="ExecRequest UrlResponse", Attach="AttachRequest UrlResponse",
    PortForward="PortForwardRequest UrlResponse", ContainerStats="IdRequest ContainerStatsResponse",
    ListContainerStats="ListContainerStatsRequest ContainerStatsResponse", GetContainerEvents="Empty ContainerEvent",
    PodSandboxStats="IdRequest SandboxStatsResponse", ListPodSandboxStats="ListSandboxStatsRequest SandboxStatsResponse",
    ListMetricDescriptors="Empty MetricDescriptorsResponse", ListPodSandboxMetrics="Empty SandboxMetricsResponse",
    CheckpointContainer="IdRequest Empty")
IMAGES = dict(ListImages="ListImagesRequest ListImagesResponse", ImageStatus="ImageRequest ImageStatusResponse",
              PullImage="PullImageRequest IdResponse", RemoveImage="ImageRequest Empty", ImageFsInfo="Empty ImageFsInfoResponse")


@functools.cache
def _pool():
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"-I{ROOT}/src/rkt/cri", f"--descriptor_set_out={out.name}", "cri.proto"], check=True)
        pool = descriptor_pool.DescriptorPool()
        pool.Add(descriptor_pb2.FileDescriptorSet.FromString(out.read()).file[0])
    return pool


@functools.cache
def message(name):
    return message_factory.MessageFactory(_pool()).GetPrototype(_pool().FindMessageTypeByName(f"cri.{name}"))


def pairs(**values):
    return [dict(key=key, value=value) for key, value in values.items()]


class Cri:
    """With a Host of harness.net, the server runs in its network."""

    def __init__(self, rkt, *flags, host=None):
        self.rkt, self.flags, self.host, self.numbers = rkt, flags, host, itertools.count()
        self.socket, self.cni, self.logs = (rkt.dir / name for name in ("cri.sock", "cni", "logs"))
        self.logs.mkdir(exist_ok=True)
        self.process = self.channel = None

    def __enter__(self):
        return self.serve()

    def __exit__(self, *exc):
        if self.process.poll() is not None:
            self.serve()
        try:
            for sandbox in self.ListPodSandbox().items:
                self.RemovePodSandbox(id=sandbox.id)
        finally:
            status = self.end()
        assert status == 0 and "Sanitizer" not in self.log and "runtime error" not in self.log, self.log

    @property
    def log(self):
        return (self.rkt.dir / "cri.log").read_text()

    def serve(self):
        argv = self.rkt.argv("cri", f"--listen={self.socket}", f"--cni-conf-dir={self.cni}", "--cgroup-driver=cgroupfs",
                             f"--registry-config-dir={self.rkt.dir}/certs.d", *self.flags)
        with open(self.rkt.dir / "cri.log", "a") as log:
            served = self.log.count("serving")
            self.process = subprocess.Popen(self.host.argv(*argv) if self.host else argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.rkt.started.append(self.process)
        until(lambda: self.log.count("serving") > served or self.process.poll() is not None)
        assert self.process.poll() is None, self.log
        self.channel = grpc.insecure_channel(f"unix:{self.socket}", [("grpc.max_receive_message_length", 16 << 20),
                                                                     ("grpc.use_local_subchannel_pool", 1)])
        return self

    def end(self, number=signal.SIGTERM):
        self.channel.close()
        self.process.send_signal(number)
        return self.process.wait(TIMEOUT_S)

    def children(self):
        """The processes of the jobs and commands that run."""
        return [int(pid) for pid in pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()]

    def __getattr__(self, method):
        """The keyword `deadline` is in seconds. With `later` the result is a future."""
        if method not in RUNTIME | IMAGES:
            raise AttributeError(method)
        request, response = map(message, (RUNTIME | IMAGES)[method].split())
        kind = self.channel.unary_stream if method == "GetContainerEvents" else self.channel.unary_unary
        call = kind(f"/runtime.v1.{'Runtime' if method in RUNTIME else 'Image'}Service/{method}", request.SerializeToString,
                    response.FromString)
        return lambda deadline=TIMEOUT_S, later=False, **fields: (call.future if later else call)(request(**fields), timeout=deadline)

    @functools.cached_property
    def image(self):
        """Its /bin/sh is busybox, and it has the user web."""
        return self.add_image()

    def add_image(self, **config):
        image = Layered(busybox() | FILES, pack="", **config)
        self.rkt("fetch", "--insecure-options=image", f"oci:{write_layout(self.rkt.dir / f'oci{next(self.numbers)}', {'1': image})}:1")
        return image.config

    def sandbox_config(self, *, namespaces=None, privileged=False, on_linux=None, **config):
        security = dict(namespace_options={"network": NODE, **(namespaces or {})}, privileged=privileged)
        return {"metadata": dict(name="pod", uid=str(next(self.numbers)), namespace_name="default"), "log_directory": str(self.logs),
                "on_linux": {"security_context": security, **(on_linux or {})}, **config}

    def sandbox(self, **config):
        sandbox = self.RunPodSandbox(config=self.sandbox_config(**config)).id
        self.rkt.uuids.add(sandbox)
        return sandbox

    def container_config(self, script, *, security=None, resources=None, image=None, **config):
        """script is for the shell, or None for the image's command."""
        name = f"c{next(self.numbers)}"
        return {"metadata": dict(name=name), "image": dict(image=image or self.image), "log_path": f"{name}.log",
                "command": ["/bin/sh", "-c", script] if script else [], "on_linux": dict(security_context=security, resources=resources),
                **config}

    def create(self, sandbox, script, **config):
        return self.CreateContainer(sandbox_id=sandbox, config=self.container_config(script, **config)).id

    def start(self, sandbox, script, **config):
        container = self.create(sandbox, script, **config)
        self.StartContainer(id=container)
        return container

    def status(self, container):
        return self.ContainerStatus(id=container).status

    def exited(self, container):
        until(lambda: self.status(container).state == EXITED)
        return self.status(container)

    def output(self, container):
        """Both streams of the log, as kubectl shows them."""
        lines = (line.split(" ", 3) for line in pathlib.Path(self.status(container).log_path).read_text().splitlines())
        return "".join(text + "\n" * (tag == "F") for _, _, tag, text in lines)

    def run(self, sandbox, script, **config):
        """Runs a container to its end, and returns its output."""
        container = self.start(sandbox, script, **config)
        self.exited(container)
        return self.output(container).strip()
