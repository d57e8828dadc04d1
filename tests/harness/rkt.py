"""rkt with a data folder and configuration of its own, images made of Debian's busybox, and a count of
what pods leave behind.

    with Rkt() as rkt:
        uuid = rkt.pod(hello=["/bin/busybox", "echo", "hi"])
        assert "hi" in rkt("run-prepared", "--net=none", uuid).out
        rkt("gc", "--grace-period=0s")
        assert rkt.left_behind() == []
"""
import contextlib
import ctypes
import functools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import uuid as uuids

from harness import vm
from harness.mounts import mount_points, remove_folder
from harness.process import scratch_dir
from harness.users import as_user

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUSYBOX = "/bin/busybox"
IN_VMS = os.environ.get("RKT_STAGE1") == "kvm"  # Pods that name no stage1 then run in emulated virtual machines.
TIMEOUT_S = vm.GUEST_TIMEOUT_S if IN_VMS else 60
WAIT_READY = f"--wait-ready={TIMEOUT_S - 10}s"
PR_SET_CHILD_SUBREAPER = 36
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def rkt_binary():
    return os.environ.get("RKT_BIN", str(ROOT / "build/bin/rkt"))


@functools.cache
def why_no_pods():
    """What this machine lacks for pods, or None."""
    if os.geteuid() != 0:
        return "pods need root"
    if not os.access(BUSYBOX, os.X_OK):
        return "busybox-static is not installed"
    if not shutil.which("unshare"):
        return "unshare is not installed"
    if IN_VMS and vm.why_no_vms():
        return vm.why_no_vms()
    made = subprocess.run(["unshare", "-mpuin", "--fork", "mount", "-t", "tmpfs", "x", "/mnt"], capture_output=True,
                          text=True)
    return None if made.returncode == 0 else f"namespaces are refused here: {made.stderr.strip()}"


class Result:
    """What a finished command said."""

    def __init__(self, status, out, err):
        self.status = status
        self.out = out
        self.err = err

    @property
    def json(self):
        return json.loads(self.out)

    def __repr__(self):
        return f"status {self.status}\n--- stdout\n{self.out}\n--- stderr\n{self.err}"


def busybox_root(where):
    """A root directory with busybox under all its names."""
    (where / "bin").mkdir(parents=True)
    shutil.copy(BUSYBOX, where / "bin/busybox")
    for name in subprocess.check_output([BUSYBOX, "--list"], text=True).split():
        if name != "busybox":
            (where / "bin" / name).symlink_to("busybox")
    for name in ("etc", "tmp", "proc", "sys", "dev", "root"):
        (where / name).mkdir()
    (where / "etc/passwd").write_text("root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n")
    (where / "etc/group").write_text("root:x:0:\nnogroup:x:65534:\n")
    return where


class Rkt:
    """Calling it runs rkt. Processes that rkt leaves behind become children of this one, and are found."""

    def __init__(self, binary=None):
        self.binary = binary or rkt_binary()
        self.dir = scratch_dir("rkt")
        self.data = self.dir / "data"
        self.config = self.dir / "etc"
        self.uuids = set()
        self.started = []
        for folder in (self.data, self.config):
            folder.mkdir(mode=0o755)
        if IN_VMS:
            vm.configure(self.config)
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.remove()

    # ---- commands ------------------------------------------------------------------------------

    def argv(self, *args):
        command = next((i for i, word in enumerate(args) if not str(word).startswith("-")), 0) + 1
        if IN_VMS and args[command - 1:command] in [("run",), ("prepare",)] and "--stage1" not in str(args):
            args = (*args[:command], "--stage1-name=kvm", *args[command:])
        return [self.binary, f"--dir={self.data}", f"--local-config={self.config}",
                f"--system-config={self.dir}/usr", *map(str, args)]

    def __call__(self, *args, status=0, env=None, timeout=TIMEOUT_S, user=None, group=None, extra_groups=None, **kw):
        """Runs to the end. status: what is expected; None: anything."""
        if "input" not in kw:
            kw.setdefault("stdin", subprocess.DEVNULL)
        done = subprocess.run([*as_user(user, group, extra_groups), *self.argv(*args)], capture_output=True, text=True, errors="replace",
                              timeout=timeout, env={**os.environ, **(env or {})}, **kw)
        result = Result(done.returncode, done.stdout, done.stderr)
        assert status is None or done.returncode == status, f"rkt {' '.join(map(str, args))}: {result}"
        return result

    def start(self, *args, user=None, group=None, extra_groups=None, **kw):
        """In the background; killed at the end of the test if it still runs."""
        for stream in ("stdout", "stderr"):
            kw.setdefault(stream, subprocess.PIPE)
        kw.setdefault("stdin", subprocess.DEVNULL)
        self.started.append(subprocess.Popen([*as_user(user, group, extra_groups), *self.argv(*args)], text=True, **kw))
        return self.started[-1]

    # ---- pods and images without the help of rkt --------------------------------------------------

    @functools.cached_property
    def tree(self):
        """A rendered tree with busybox; its id."""
        tree = self.data / "cas/tree/busybox"
        busybox_root(tree / "rootfs")
        return "busybox"

    def pod(self, *, manifest=None, **apps):
        """A prepared pod, made by hand: app name -> exec, or a whole section `app`."""
        uuid = str(uuids.uuid4())
        pod = self.data / "pods/prepared" / uuid
        pod.mkdir(parents=True)
        (pod / "pod-created").touch()
        if IN_VMS:
            (pod / "engine").write_text("kvm")
            (pod / "private-users-prepared").write_text("65536:65536")
        sections = []
        for name, app in apps.items():
            app = app if isinstance(app, dict) else {"exec": app}
            info = pod / "appsinfo" / name
            info.mkdir(parents=True)
            (info / "treeStoreID").write_text(self.tree + "\n")
            app = {"user": "0", "group": "0", "environment": [{"name": "PATH", "value": DEFAULT_PATH}], **app}
            image = {"name": "example.com/busybox", "id": "sha512-" + "0" * 64,
                     "labels": [{"name": "version", "value": "1.0"}]}
            sections.append({"name": name, "image": image, "app": app})
        text = {"acVersion": "1.30.0", "acKind": "PodManifest", "apps": sections, "volumes": None,
                "isolators": None, "annotations": [], "ports": [], **(manifest or {})}
        (pod / "pod").write_text(json.dumps(text))
        self.uuids.add(uuid)
        return uuid

    def folder(self, uuid):
        """Where the pod lies now, or None."""
        return next(iter(self.data.glob(f"pods/*/{uuid}")), None)

    def wait(self, uuid, state, timeout=TIMEOUT_S):
        """Until `rkt status` says so."""
        end = time.monotonic() + timeout
        while (line := self("status", uuid).out.split("\n")[0]) != f"state={state}":
            assert time.monotonic() < end, f"{uuid}: {line}, not {state}"
            time.sleep(0.02)

    # ---- what is left -------------------------------------------------------------------------------

    def known_uuids(self):
        return self.uuids | {p.name for p in self.data.glob("pods/*/*")}

    def left_mounts(self):
        return [f"mount {point}" for point in mount_points(self.dir)]

    def left_cgroups(self):
        """Control groups named after a pod of ours; a '-' may be written as systemd does."""
        ids = self.known_uuids()
        for folder, _, _ in os.walk("/sys/fs/cgroup"):
            name = os.path.basename(folder).replace("\\x2d", "-")
            if any(i in name for i in ids):
                yield f"cgroup {folder}"

    def left_processes(self):
        ours = {p.pid for p in self.started if p.poll() is None}
        for child in children(os.getpid()):
            if child not in ours:
                with contextlib.suppress(OSError):
                    words = pathlib.Path(f"/proc/{child}/cmdline").read_bytes().replace(b"\0", b" ")
                    if words and state(child) != "Z":
                        yield f"process {child} {words.decode(errors='replace')}"

    def left_networks(self):
        for folder in self.data.glob("pods/*/*"):
            netns = folder / "netns"
            if netns.exists() and os.path.exists(netns.read_text().strip()):
                yield f"network namespace {netns.read_text().strip()}"

    def left_behind(self):
        """Everything outside the data folder that pods have not given back: texts."""
        reap(but=self.started)
        return [*self.left_mounts(), *self.left_cgroups(), *self.left_processes(), *self.left_networks()]

    # ---- the end ------------------------------------------------------------------------------------

    def remove(self):
        for p in self.started:
            if p.poll() is None:
                p.kill()
            p.wait()
            for stream in (p.stdout, p.stderr):
                if stream:
                    stream.close()
        for pod in (self.data / "pods/run").glob("*"):
            with contextlib.suppress(OSError, ValueError):
                os.kill(int((pod / "pid").read_text()), signal.SIGKILL)
        reap()
        self("gc", "--grace-period=0s", "--expire-prepared=0s", status=None)
        remove_folder(self.dir)


def children(pid):
    with contextlib.suppress(OSError):
        return [int(p) for task in os.listdir(f"/proc/{pid}/task")
                for p in pathlib.Path(f"/proc/{pid}/task/{task}/children").read_text().split()]
    return []


def state(pid):
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]


def reap(but=()):
    """Orphans that came to us and have ended, but not those processes, which somebody waits for."""
    for child in children(os.getpid()):
        with contextlib.suppress(OSError):
            if state(child) == "Z" and child not in {p.pid for p in but}:
                os.waitpid(child, os.WNOHANG)
