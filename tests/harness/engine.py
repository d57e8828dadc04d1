"""Pods for rkt-stage1 alone: folders as `rkt prepare` makes them, from Debian's busybox, in a private data
folder, with nothing else of rkt involved.

    with Pods() as pods:
        pod = pods.make(["sh", "-c", "exit 3"])
        assert pod.run().returncode == 3
"""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import uuid

from harness.mounts import remove_folder
from harness.process import scratch_dir

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUSYBOX = "/bin/busybox"
CGROUPS = pathlib.Path("/sys/fs/cgroup")
TIMEOUT_S = 60


def engine_binary():
    return os.environ.get("RKT_STAGE1", os.environ.get("RKT_BIN", str(ROOT / "build/bin/rkt")) + "-stage1")


def probe_binary():
    """The program that tries to break out (tests/rkt/probe.c)."""
    return os.environ.get("RKT_PROBE", str(pathlib.Path(engine_binary()).parent / "rkt-probe"))


def why_not():
    """Why pods cannot run here, or None."""
    if os.geteuid() != 0:
        return "pods need root"
    if not pathlib.Path(BUSYBOX).exists():
        return f"{BUSYBOX} is missing (busybox-static)"
    if subprocess.run(["unshare", "-mpuin", "--fork", "true"], capture_output=True).returncode:
        return "this kernel lets us make no namespaces"
    return None


def app(command, name="app", **settings):
    """An app of a pod's manifest. settings: members of its section app; mounts; readOnlyRootFS."""
    outer = {k: settings.pop(k) for k in ("mounts", "readOnlyRootFS") if k in settings}
    section = {"exec": command, "user": "0", "group": "0",
               "environment": [{"name": "PATH", "value": "/bin"}]} | settings
    return {"name": name, "image": {"id": "sha512-" + "a" * 128}, "app": section} | outer


def isolator(name, **value):
    return {"name": name, "value": value}


class Pod:
    def __init__(self, pods, apps, volumes, trees):
        self.uuid = str(uuid.uuid4())
        self.dir = pods.data / "pods/run" / self.uuid
        for a in apps:
            info = self.dir / "appsinfo" / a["name"]
            info.mkdir(parents=True)
            (info / "treeStoreID").write_text("".join(f"{t}\n" for t in trees))
        manifest = {"acVersion": "0.8.11", "acKind": "PodManifest", "apps": apps, "volumes": volumes,
                    "isolators": None, "annotations": None, "ports": []}
        (self.dir / "pod").write_text(json.dumps(manifest))

    def call(self, verb, *words, net="none", program=None, wrapper=(), **kw):
        """An engine's process, not waited for."""
        flags = [f"--net={net}"] if verb in ("run", "fly") else []
        kw = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
              "text": True} | kw
        return subprocess.Popen([*wrapper, program or engine_binary(), verb, *flags, *words], cwd=self.dir, **kw)

    def finish(self, process, text=None):
        out, err = process.communicate(text, timeout=TIMEOUT_S)
        return subprocess.CompletedProcess(process.args, process.returncode, out, err)

    def run(self, *flags, **kw):
        text = kw.pop("input", None)
        if text is not None:
            kw["stdin"] = subprocess.PIPE
        return self.finish(self.call("run", *flags, self.uuid, **kw), text)

    def start(self, *flags, **kw):
        """Runs it until the first app has printed "up"."""
        process = self.call("run", *flags, self.uuid, **kw)
        self.await_log("up")
        return process

    def enter(self, *command, app="app", **kw):
        pid = f"--pid={(self.dir / 'pid').read_text()}"
        return self.finish(self.call("enter", pid, f"--appname={app}", "--", *command, **kw))

    def stop(self, *flags):
        return self.finish(self.call("stop", *flags, self.uuid))

    def gc(self):
        return self.finish(self.call("gc", self.uuid))

    def log(self, app="app"):
        """What it printed, without times."""
        path = self.dir / "logs" / app
        lines = path.read_text().splitlines() if path.exists() else []
        return [line.split(" ", 3)[3] for line in lines]

    def await_log(self, line, app="app"):
        end = time.monotonic() + TIMEOUT_S
        while line not in self.log(app):
            assert time.monotonic() < end, f"no '{line}' in {self.log(app)}"
            time.sleep(0.005)

    def status(self, app="app"):
        path = self.dir / "stage1/rootfs/rkt/status" / app
        return int(path.read_text()) if path.exists() else None

    def cgroups(self):
        """Folders of its control groups that exist."""
        return sorted(CGROUPS.glob(f"*/rkt/{self.uuid}.*")) + sorted(CGROUPS.glob(f"rkt/{self.uuid}.*"))


class Pods(contextlib.ExitStack):
    def __enter__(self):
        super().__enter__()
        self.data = scratch_dir("engine")
        self.callback(remove_folder, self.data)
        self.tree("busybox", self.busybox)
        return self

    def tree(self, name, fill):
        """A rendered tree, filled by a function that gets its rootfs."""
        root = self.data / "cas/tree" / name / "rootfs"
        root.mkdir(parents=True)
        root.chmod(0o755)
        fill(root)
        return name

    @staticmethod
    def busybox(root):
        for folder in ("bin", "etc", "tmp", "home"):
            (root / folder).mkdir()
        (root / "tmp").chmod(0o1777)
        shutil.copy(BUSYBOX, root / "bin/busybox")
        if os.path.exists(probe_binary()):
            shutil.copy(probe_binary(), root / "bin/probe")
        applets = subprocess.run([BUSYBOX, "--list"], capture_output=True, text=True, check=True)
        for applet in applets.stdout.split():
            if applet != "busybox":
                (root / "bin" / applet).symlink_to("busybox")
        (root / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\nweb:x:33:34::/:/bin/sh\n")
        (root / "etc/group").write_text("root:x:0:\nstaff:x:50:\n")

    def make(self, *apps, volumes=None, trees=("busybox",)):
        """A pod of apps, each a command or what app() gives."""
        apps = [a if isinstance(a, dict) else app(a) for a in apps]
        pod = Pod(self, apps, volumes, trees)
        self.callback(self.clean, pod)
        return pod

    @staticmethod
    def clean(pod):
        ppid = pod.dir / "ppid"
        if ppid.exists() and pod.stop("--force").returncode == 0:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(ppid.read_text()), signal.SIGKILL)
        pod.gc()
