"""`rkt cri` after a crash of itself or of the machine, in races, and on a full disk."""
import ctypes
import fcntl
import os
import re
import signal
import time

import pytest

import test_cri
from harness.cri import EXITED, NOT_READY, POD, Cri
from harness.mounts import full_disk, small_disk
from harness.wait import until

cri, waiting, write_network = test_cri.cri, test_cri.waiting, test_cri.write_network


def exchange(one, other):
    """Puts a directory in place of a file, or back, with no moment at which there is neither."""
    at_cwd, rename_exchange = -100, 2
    assert ctypes.CDLL(None).renameat2(at_cwd, bytes(one), at_cwd, bytes(other), rename_exchange) == 0


def remove_all(rkt, cri):
    def is_empty():
        for sandbox in cri.ListPodSandbox().items:
            cri.StopPodSandbox(id=sandbox.id)
            cri.RemovePodSandbox(id=sandbox.id)
        return all(path.parent.name == "embryo" for path in rkt.data.glob("pods/*/*"))
    until(is_empty)


@pytest.mark.slow
@pytest.mark.parametrize("method", "RunPodSandbox CreateContainer StartContainer StopContainer RemoveContainer StopPodSandbox RemovePodSandbox".split())
def test_a_server_that_is_killed_during_a_call_leaks_nothing(rkt, host, method):
    with Cri(rkt, host=host) as cri:
        write_network(cri)
        for ms in 0, 1, 2, 4, 8, 16, 32:
            sandbox = cri.sandbox(namespaces=dict(network=POD))
            container = (cri.create if method == "StartContainer" else cri.start)(sandbox, "exec sleep 1000")
            request = dict(RunPodSandbox=dict(config=cri.sandbox_config(namespaces=dict(network=POD))),
                           CreateContainer=dict(sandbox_id=sandbox, config=cri.container_config("true")))
            call = getattr(cri, method)(later=True, **request.get(method, dict(id=sandbox if "Sandbox" in method else container)))
            time.sleep(ms / 1000)
            cri.process.kill()
            call.exception()
            cri.end(signal.SIGKILL)
            cri.serve()
            for one in cri.ListContainers().containers:
                assert one.id != container or method == "StartContainer" or cri.status(one.id).started_at
                cri.RemoveContainer(id=one.id)
            remove_all(rkt, cri)
            assert not list(rkt.dir.glob("leases/pods/10.*"))


@pytest.mark.parametrize("place", ["prepare", "prepared", "exited-garbage", "garbage"])
def test_a_new_server_removes_a_sandbox_that_was_half_made_or_half_removed(rkt, cri, place):
    sandbox, other = cri.sandbox(), rkt.pod(a=["/bin/true"])
    cri.StopPodSandbox(id=sandbox)
    cri.end()
    rkt.folder(sandbox).rename(rkt.data / "pods" / place / sandbox)
    cri.serve()
    until(lambda: rkt.folder(sandbox) is None)
    assert rkt.folder(other)


@pytest.mark.parametrize("pattern", ["cri-sandbox", "cri-container", "*"])
def test_files_that_a_power_cut_has_emptied(rkt, cri, pattern):
    sandbox = cri.sandbox(on_linux=dict(cgroup_parent="/rkt"))
    waiting(cri, sandbox)
    cri.StopPodSandbox(id=sandbox)
    cri.end()
    for path in rkt.folder(sandbox).rglob(pattern):
        if path.is_file() and not path.is_symlink():
            os.truncate(path, 0)
    cri.serve()
    item, = cri.ListPodSandbox().items
    assert (item.id, item.state) == (sandbox, NOT_READY) and item.metadata.name and item.metadata.uid and item.metadata.namespace_name
    assert all(c.state == EXITED for c in cri.ListContainers().containers)
    cri.RemovePodSandbox(id=sandbox)
    assert rkt.folder(sandbox) is None


@pytest.mark.parametrize("victim", ["job", "server"])
def test_a_container_that_was_half_made_or_half_removed_goes(rkt, cri, victim):
    sandbox = cri.sandbox()
    folder, kept, half_made = rkt.folder(sandbox), cri.create(sandbox, "true"), cri.create(sandbox, "true")
    (folder / "appsinfo" / half_made / "cri-container").unlink()
    (folder / "appsinfo" / ("a" * 64)).mkdir()
    with open(folder / "mutable") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        call = cri.CreateContainer(sandbox_id=sandbox, config=cri.container_config("true"), later=True)
        until(cri.children)
        if victim == "job":
            os.kill(cri.children()[0], signal.SIGKILL)
            assert call.exception()
        else:
            cri.end(signal.SIGKILL)
            cri.serve()
    until(lambda: os.listdir(folder / "appsinfo") == [kept])
    assert rkt("app", "list", "--no-legend", sandbox).out.split() == [kept, "created"] and not list(folder.rglob(f"{half_made}*"))


def test_a_container_whose_state_cannot_be_read_stays_as_it_was(rkt, cri):
    sandbox = cri.sandbox()
    ended, runs = cri.start(sandbox, "exit 3"), waiting(cri, sandbox)
    cri.exited(ended)
    code = rkt.folder(sandbox) / "stage1/rootfs/rkt/status" / ended
    (rkt.dir / "aside").mkdir()
    exchange(code, rkt.dir / "aside")
    cri.StopContainer(id=runs)
    assert cri.status(ended).exit_code == 3 and "cannot read a pod" in cri.log
    exchange(code, rkt.dir / "aside")


@pytest.mark.parametrize("name", ["cri-sandbox", "ppid"])
def test_a_sandbox_that_a_new_server_cannot_read_is_found_later(rkt, cri, name):
    sandbox = cri.sandbox()
    cri.end()
    path = rkt.folder(sandbox) / name
    path.rename(rkt.dir / "aside")
    path.mkdir()
    cri.serve()
    assert "cannot read a pod" in cri.log
    exchange(path, rkt.dir / "aside")
    until(lambda: [item.id for item in cri.ListPodSandbox(filter=dict(state={})).items] == [sandbox])


def test_the_image_of_a_pod_that_is_no_sandbox_stays_while_it_runs(rkt, cri):
    """kubelet knows of no such pod, not even its own."""
    cri.start(cri.sandbox(), "exec sleep 1000")
    key = rkt("image", "list", "--no-legend", "--fields=id").out.strip()
    other = rkt.start("run", "--net=none", key, "--exec=/bin/sh", "--", "-c", "echo runs; exec sleep 1000")
    assert "runs" in other.stdout.readline()
    error = cri.RemoveImage(image=dict(image=cri.image), later=True).exception()
    assert error and "in use by pod" in error.details() and len(cri.ListImages().images) == 1
    other.terminate()
    other.wait()
    cri.RemoveImage(image=dict(image=cri.image))
    assert not cri.ListImages().images


def test_a_new_server_says_why_it_cannot_remove_a_sandbox(rkt, cri):
    sandbox = cri.sandbox()
    cri.StopPodSandbox(id=sandbox)
    cri.end()
    folder = rkt.folder(sandbox).rename(rkt.data / "pods/exited-garbage" / sandbox)
    (folder / "netns").touch()
    (folder / "net-info.json").mkdir()
    cri.serve()
    until(lambda: "cannot remove a pod" in cri.log)
    (folder / "netns").unlink()
    assert "net-info.json: Is a directory" in cri.log


def test_a_container_that_an_operator_removes_is_gone(rkt, cri):
    sandbox = cri.sandbox()
    container = cri.start(sandbox, "true")
    cri.exited(container)
    rkt("app", "rm", sandbox, f"--app={container}")
    until(lambda: not cri.ListContainers().containers)


@pytest.mark.slow
def test_calls_that_end_a_sandbox_race(rkt, cri):
    for _ in range(8):
        sandbox = cri.sandbox()
        runs, created = cri.start(sandbox, "exec sleep 1000"), cri.create(sandbox, "exec sleep 1000")
        may_fail = [cri.StartContainer(id=created, later=True), cri.CreateContainer(sandbox_id=sandbox, config=cri.container_config("true"), later=True)]
        calls = [cri.StopContainer(id=runs, later=True), cri.RemoveContainer(id=runs, later=True), cri.StopPodSandbox(id=sandbox, later=True),
                 cri.RemovePodSandbox(id=sandbox, later=True)]
        assert [call.exception() for call in calls] == [None] * len(calls)
        for call in may_fail:
            call.exception()
        assert not cri.ListPodSandbox().items and not list(rkt.data.glob("pods/*/*"))


def test_on_a_full_disk_everything_can_be_stopped_and_removed(rkt):
    with small_disk(rkt.data), Cri(rkt) as cri:
        sandbox = cri.sandbox()
        container = waiting(cri, sandbox, "head -c 99999 /dev/zero > /file; ")
        with full_disk(rkt.data):
            cri.end(signal.SIGKILL)
            cri.serve()
            cri.StopContainer(id=container)
            assert (cri.status(container).state, cri.status(container).exit_code) == (EXITED, 137)
            cri.RemoveContainer(id=container)
            cri.RemovePodSandbox(id=sandbox)
        for pages in range(12):
            with full_disk(rkt.data, pages * os.statvfs(rkt.data).f_frsize):
                error = cri.RunPodSandbox(config=cri.sandbox_config(), later=True).exception()
                assert re.search("No space|full", error.details()) if error else len(cri.ListPodSandbox(filter=dict(state={})).items) == 1
                remove_all(rkt, cri)
        assert not error
