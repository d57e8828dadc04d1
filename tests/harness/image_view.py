"""What a container of an image has under any CRI runtime, as /proc shows it from outside."""
import contextlib
import dataclasses
import hashlib
import itertools
import os
import pathlib
import stat
import uuid
from collections.abc import Iterator
from typing import Any

import grpc

from harness.cri import CONTAINER, EXITED, NODE, message, pairs
from harness.images import digest
from harness.node import PATIENCE_S
from harness.wait import until

View = dict[str, str]
SANDBOX_CONFIG_FIELD = b"\x1a"  # of CreateContainerRequest. containerd needs it, and our cri.proto leaves it out.
NAMESPACES = dict(network=NODE, pid=CONTAINER)
# These come from the runtime, and not from the image.
RUNTIME_PATHS = {"/proc", "/sys", "/dev", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/etc/mtab", "/.dockerenv"}
RUNTIME_VARIABLES = {"AC_APP_NAME", "container", "SHELL", "HOSTNAME", "VIEW"}


@dataclasses.dataclass
class Published:
    """The document that a tag names, its Content-Type, and all that it refers to by digest."""
    top: bytes
    kind: str
    blobs: dict[str, bytes]


def describe(path: str, info: os.stat_result) -> str:
    words = [stat.filemode(info.st_mode), f"{info.st_uid}:{info.st_gid}"]
    if stat.S_ISREG(info.st_mode):
        data = pathlib.Path(path).read_bytes()
        words.append(repr(data)[1:] if len(data) < 20 else hashlib.sha1(data).hexdigest())
    elif stat.S_ISLNK(info.st_mode):
        words.append(os.readlink(path))
    elif info.st_rdev:
        words.append(f"{os.major(info.st_rdev)},{os.minor(info.st_rdev)}")
    return " ".join(words + [f"{name}={os.getxattr(path, name, follow_symlinks=False).hex()}"
                             for name in sorted(os.listxattr(path, follow_symlinks=False))])


def tree(root: str, path: str, inodes: dict[tuple[int, int], str]) -> Iterator[tuple[str, str]]:
    try:
        info = os.lstat(root + path)
    except FileNotFoundError:
        yield path, "listed, but not there"
        return
    first = inodes.setdefault((info.st_dev, info.st_ino), path)
    yield path, describe(root + path, info) if first == path or stat.S_ISDIR(info.st_mode) else f"same as {first}"
    for name in sorted(os.listdir(root + path)) if stat.S_ISDIR(info.st_mode) else ():
        if (below := os.path.join(path, name)) not in RUNTIME_PATHS:
            yield from tree(root, below, inodes)


def process_view(process: pathlib.Path) -> View:
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    variables = (text.partition("=") for text in (process / "environ").read_text().split("\0")[:-1])
    return {"user": f"{status['Uid'].split()[0]}:{status['Gid'].split()[0]}", "groups": status["Groups"].strip(),
            "argv": "|".join((process / "cmdline").read_text().split("\0")[:-1]), "cwd": os.readlink(process / "cwd"),
            **{f"${name}": value for name, _, value in variables if name not in RUNTIME_VARIABLES},
            **dict(tree(f"{process}/root", "/", {}))}


class Viewer:
    """Runs images from a Registry of harness.web, one after the other in one sandbox. An image's command has to keep running."""

    def __init__(self, cri: Any, registry: Any, proc: pathlib.Path = pathlib.Path("/proc")) -> None:
        self.cri, self.registry, self.proc, self.numbers = cri, registry, proc, itertools.count()
        self.config = cri.sandbox_config(namespaces=NAMESPACES)
        self.sandbox = cri.RunPodSandbox(config=self.config, deadline=PATIENCE_S).id

    def pull(self, image: Published) -> str:
        name = f"image{next(self.numbers)}"
        self.registry.blobs = image.blobs
        self.registry.manifests = {f"{name}/{reference}": (image.kind, data)
                                   for reference, data in {**image.blobs, "1": image.top, digest(image.top): image.top}.items()}
        return str(self.cri.PullImage(image=dict(image=f"{self.registry.host}/{name}:1"), deadline=PATIENCE_S).id)

    def create(self, image: str, mark: str) -> str:
        """kubelet names the image's user in its request."""
        known = self.cri.ImageStatus(image=dict(image=image)).image
        user = dict(run_as_username=known.username) if known.username else dict(run_as_user=dict(value=known.uid.value))
        config = self.cri.container_config(None, image=image, envs=pairs(VIEW=mark), security=dict(namespace_options=NAMESPACES, **user))
        request = message("CreateContainerRequest")(sandbox_id=self.sandbox, config=config).SerializeToString()
        request += SANDBOX_CONFIG_FIELD + message("RunSandboxRequest")(config=self.config).SerializeToString()[1:]
        response = self.cri.channel.unary_unary("/runtime.v1.RuntimeService/CreateContainer")(request, timeout=PATIENCE_S)
        return str(message("IdResponse").FromString(response).id)

    def find(self, container: str, mark: str) -> pathlib.Path | None:
        """The container's process, once it has executed the command."""
        for process in self.proc.glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if container in (process / "cgroup").read_text() and mark.encode() in (process / "environ").read_bytes():
                    return process
        return None

    def view(self, image: Published) -> View:
        """If the image does not run, the only key is "refused"."""
        mark = uuid.uuid4().hex
        with contextlib.ExitStack() as stack:
            try:
                container = self.create(self.pull(image), mark)
                stack.callback(self.cri.RemoveContainer, id=container, deadline=PATIENCE_S)
                self.cri.StartContainer(id=container, deadline=PATIENCE_S)
            except grpc.RpcError as failure:
                assert failure.code() not in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE), failure
                return {"refused": failure.details()}
            until(lambda: self.find(container, mark) or self.cri.status(container).state == EXITED)
            process = self.find(container, mark)
            return process_view(process) if process else {"refused": "the command has ended"}
