"""etcdctl lock and elect among signals and lost leases."""
import contextlib
import os
import pathlib
import signal

import pytest

from harness.api import prefix_end
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours
from harness.server import metric
from harness.wait import PATIENCE_S, until

pytestmark = needs_ours
COMMAND = ["--", "sh", "-c", "echo $$; exec sleep 600"]
RENEWALS = "etcd_debugging_lease_renewed_total"


@pytest.fixture
def spawn(shared):
    started = []

    def run(*words):
        started.append(Ctl(shared, our_etcdctl(), [f"--dial-timeout={PATIENCE_S}s"]).spawn(*words))
        return started[-1]
    yield run
    for process in started:
        with process:
            process.kill()


@contextlib.contextmanager
def command_of(process):
    """The process id of COMMAND, once it runs."""
    pid = int(process.stdout.readline())
    handle = os.pidfd_open(pid)
    try:
        yield pid
    finally:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(handle, signal.SIGKILL)
        os.close(handle)


def queue(api, key):
    return api.Range(key=key, range_end=prefix_end(key), sort_target="CREATE").kvs


def test_sigterm_reaches_the_command_and_frees_the_lock(api, spawn, key):
    holder = spawn("lock", key.decode(), "--ttl=300", *COMMAND)
    with command_of(holder):
        holder.terminate()
        assert holder.wait(PATIENCE_S) == 128 + signal.SIGTERM and not queue(api, key)


def test_a_command_that_cannot_start_frees_the_lock(api, spawn, key):
    assert spawn("lock", key.decode(), "--ttl=300", "/no/such/program").wait(PATIENCE_S) == 1 and not queue(api, key)


def test_a_waiter_that_is_interrupted_or_loses_its_place_runs_nothing(api, spawn, key):
    name = key.decode().rstrip("/")
    api.Put(key=key + b"holder")
    for interrupted in True, False:
        waiter = spawn("lock", name, "--ttl=300", "echo", "ran")
        place, = until(lambda: queue(api, key)[1:])
        if interrupted:
            waiter.send_signal(signal.SIGINT)
        else:
            api.LeaseRevoke(ID=place.lease)
            api.DeleteRange(key=key + b"holder")
        assert waiter.wait(PATIENCE_S) == 1 and waiter.stdout.read() == ""
        assert [kv.key for kv in queue(api, key)] == [key + b"holder"] * interrupted


def test_an_observer_prints_what_the_leader_proclaims(api, spawn, key):
    api.Put(key=key + b"1", value=b"first")
    observer = spawn("elect", "-l", key.decode().rstrip("/"))
    assert [observer.stdout.readline() for _ in range(2)] == [f"{key.decode()}1\n", "first\n"]
    api.Put(key=key + b"2", value=b"waiting")
    api.Put(key=key + b"1", value=b"second")
    assert [observer.stdout.readline() for _ in range(2)] == [f"{key.decode()}1\n", "second\n"]


@pytest.mark.slow
def test_a_lock_outlasts_a_restart_and_its_holder_learns_of_its_loss(shared, spawn, key):
    holder = spawn("lock", key.decode(), "--ttl=9")
    assert holder.stdout.readline().startswith(key.decode())
    shared.restart()
    until(lambda: metric(shared, RENEWALS) > 0)
    shared.api.LeaseRevoke(ID=queue(shared.api, key)[0].lease)
    assert holder.wait(PATIENCE_S) == 1 and "session expired" in holder.stderr.read()


@pytest.mark.slow
def test_the_lease_is_renewed_after_the_command_was_stopped_and_continued(shared, spawn, key):
    holder = spawn("lock", key.decode(), "--ttl=6", *COMMAND)
    with command_of(holder) as pid:
        os.kill(pid, signal.SIGSTOP)
        until(lambda: "State:\tT" in pathlib.Path(f"/proc/{pid}/status").read_text())
        os.kill(pid, signal.SIGCONT)
        before = metric(shared, RENEWALS)
        until(lambda: metric(shared, RENEWALS) >= before + 2 or not queue(shared.api, key))
        assert queue(shared.api, key), "the lock was lost while its command ran"


@pytest.mark.slow
def test_sigterm_reaches_the_command_after_the_lease_is_lost(api, spawn, key):
    holder = spawn("lock", key.decode(), "--ttl=6", *COMMAND)
    with command_of(holder):
        api.LeaseRevoke(ID=queue(api, key)[0].lease)
        assert "lease expired while the command runs" in holder.stderr.readline()
        holder.terminate()
        assert holder.wait(PATIENCE_S) == 128 + signal.SIGTERM
