"""A time limit for every test: a plugin for pytest, which the conftest.py files register.

The set-up, the test itself and the teardown may each take that long. Then the stacks of all threads and the list of the
processes that were started go into the report, those processes are killed, the test is interrupted and fails, and the
run goes on. TEST_SECONDS sets another limit; 0 means none, for a debugger."""
import contextlib
import os
import pathlib
import signal
import sys
import threading
import traceback
import uuid

import pytest

MARK = "STEAD_TEST_STEP"  # in the environment, where it tells whose a process is that has lost its parent
AGAIN_S = 10              # an interrupted test may wait again, in a `finally` or at the end of a `with`


def read(pid, name):
    """A file in /proc, or nothing where the process has ended or is another user's."""
    try:
        return pathlib.Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def children(pid):
    with contextlib.suppress(OSError):
        return {int(child) for task in os.listdir(f"/proc/{pid}/task") for child in read(pid, f"task/{task}/children").split()}
    return set()


def processes(mark, spared):
    """The children of this process but the spared ones, all whose mark begins so, and all below either."""
    entry = f"\0{MARK}={mark}".encode()
    found = children(os.getpid()) - spared
    found |= {int(pid) for pid in os.listdir("/proc") if pid.isdigit() and entry in b"\0" + read(pid, "environ")}
    new = found
    while new := set().union(*map(children, new)) - found:
        found |= new
    return sorted(found)


def kill(pids):
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGKILL)


def describe(pids):
    stacks = sys._current_frames()
    parts = []
    for thread in threading.enumerate():
        if thread is not threading.current_thread() and thread.ident in stacks:
            frames = [f for f in traceback.extract_stack(stacks[thread.ident])
                      if not {"_pytest", "pluggy"} & set(f.filename.split("/"))]
            parts.append(f"--- {thread.name}\n" + "".join(traceback.format_list(frames)))
    commands = {pid: read(pid, "cmdline").replace(b"\0", b" ").decode(errors="replace")[:200] for pid in pids}
    return "".join([*parts, "--- killed\n", *(f"{pid} {command}\n" for pid, command in commands.items())])


class TimeLimit:
    def __init__(self, seconds):
        self.seconds = float(os.environ.get("TEST_SECONDS") or seconds)
        self.run = f"{uuid.uuid4().hex}/"
        self.ended = threading.Event()
        self.stood = None  # where the step was when its time was up
        self.any_expired = False

    def interrupt(self, *_):
        if not self.ended.is_set():
            pytest.fail("interrupted by the time limit")

    def watch(self, mark, spared, in_main):
        pause = self.seconds or None
        while not self.ended.wait(pause):
            pids = processes(mark, spared)
            self.stood = self.stood or describe(pids)
            self.any_expired = True
            kill(pids)
            if in_main:
                signal.pthread_kill(threading.main_thread().ident, signal.SIGALRM)
            pause = min(self.seconds, AGAIN_S)

    def step(self):
        """What earlier steps have started is spared: it belongs to fixtures, which other tests may share."""
        os.environ[MARK] = mark = self.run + uuid.uuid4().hex
        in_main = threading.current_thread() is threading.main_thread()  # Python gives signals to no other
        if in_main:
            signal.signal(signal.SIGALRM, self.interrupt)
        self.ended.clear()
        watcher = threading.Thread(target=self.watch, args=(mark, children(os.getpid()), in_main), daemon=True)
        watcher.start()
        try:
            yield
        finally:
            self.ended.set()
            watcher.join()

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_setup(self):
        yield from self.step()

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_call(self):
        yield from self.step()

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_teardown(self):
        yield from self.step()

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self):
        """It fails even if it has caught the interruption, or was content once its processes had ended."""
        report = (yield).get_result()
        if self.stood:
            report.outcome = "failed"
            report.longrepr = f"time limit: the {report.when} took more than {self.seconds:g} s\n{self.stood}"
            self.stood = None

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self):
        """A fixture that was interrupted has not ended what it had started."""
        if self.any_expired:
            kill(processes(self.run, set()))
