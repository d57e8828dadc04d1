"""Runs shell scripts as the apps of pods, from an image of busybox, and reads what they print.

    pods = Pods(rkt)
    pod = pods.start(*pods.app("trap 'echo got it' USR1; " + WAITS))
    pod.process.send_signal(signal.SIGUSR1)
    assert pod.line() == "got it"
"""
import functools
import itertools
import pathlib
import re
import subprocess

from harness.images import Layered, aci, write_layout
from harness.rkt import BUSYBOX, TIMEOUT_S, Result

WAITS = "echo up; while :; do sleep 0.02; done"
PREFIX = re.compile(r"(?m)^\[ *[\d.]+\] [\w-]+\[\d+\]: ")


@functools.cache
def busybox():
    """Debian's static shell has all other tools built in."""
    return {"bin": None, "bin/sh": pathlib.Path(BUSYBOX).read_bytes()}


class Pod:
    """A pod whose `rkt run` is a child of the test."""

    def __init__(self, process, uuid_file):
        self.process, self.uuid_file = process, uuid_file

    @property
    def uuid(self):
        return self.uuid_file.read_text()

    def line(self):
        """The next line that an app prints, or "" at the pod's end."""
        return PREFIX.sub("", self.process.stdout.readline()).strip()

    def end(self):
        self.process.wait(TIMEOUT_S)
        return Result(self.process.returncode, PREFIX.sub("", self.process.stdout.read()), self.process.stderr.read())


class Pods:
    """With a Host of harness.net the pods have its default network, and otherwise none."""

    def __init__(self, rkt, host=None):
        self.rkt, self.host, self.numbers = rkt, host, itertools.count()

    def app(self, script, *flags, **section):
        """The words of `rkt run` for an ACI. Keywords are members of its section `app`."""
        path = self.rkt.dir / f"{next(self.numbers)}.aci"
        path.write_bytes(aci("example.com/sh", busybox(), pack="", app={"exec": ["/bin/sh"], "user": "0", "group": "0", **section}))
        return [path, *flags, "--", "-c", script, "---"]

    def docker_app(self, script, *flags, **config):
        """The same for an OCI image. Keywords are members of its configuration."""
        image = Layered(busybox(), pack="", Cmd=["/bin/sh", "-c", script], **config)
        return [f"oci:{write_layout(self.rkt.dir / f'oci{next(self.numbers)}', {'1': image})}:1", *flags]

    def begin(self, *words, wrapper=(), **kw):
        """The wrapper is a command that executes rkt. Other keywords are those of Popen."""
        uuid_file = self.rkt.dir / f"uuid{next(self.numbers)}"
        argv = self.rkt.argv("run", "--insecure-options=image", f"--uuid-file-save={uuid_file}", *(() if self.host else ["--net=none"]),
                             *words)
        argv = [*wrapper, *argv]
        self.rkt.started.append(subprocess.Popen(self.host.argv(*argv) if self.host else argv, text=True, stdin=subprocess.DEVNULL,
                                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE, **kw))
        return Pod(self.rkt.started[-1], uuid_file)

    def start(self, *words, apps=1, **kw):
        """Returns when that many apps have printed "up"."""
        pod = self.begin(*words, **kw)
        for _ in range(apps):
            line = pod.line()
            assert line == "up", line or pod.end()
        return pod

    def run(self, *words, status=0, **kw):
        result = self.begin(*words, **kw).end()
        assert result.status == status, result
        return result
